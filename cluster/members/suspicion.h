/* suspicion.h - computes how long a suspect node has time to object before it is declared dead
 *
 * The curve is from Lifeguard (Dadgar, Phillips, Currey, arXiv 1707.00788, IV-B). If only one node suspects
 * another, its own network may be the fault, so the time is long. Each further node that suspects the same
 * node shortens the time, by the logarithm, down to the minimum. */
#ifndef CORRAL_SUSPICION_H
#define CORRAL_SUSPICION_H

#include <stdint.h>

/* Returns the minimum: mult * max(1, log10(nodes)) * period. */
int64_t suspicion_min_us(unsigned mult, uint32_t nodes, int64_t period_us);
/* Returns `max_us` without confirmations, and `min_us` if there are `wanted` confirmations or more. A
 * confirmation is a further node that suspects the same one. */
int64_t suspicion_span_us(int64_t min_us, int64_t max_us, unsigned confirmations, unsigned wanted);

#endif
