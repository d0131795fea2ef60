/* backoff.h - how long to wait before the next try after a failure.
 * The maximum grows exponentially: base * 2^attempt, but up to `max_ms`. The delay is a random time between 0
 * and this maximum ("full jitter"). Otherwise requests that have failed together would be tried again at the
 * same time. */
#ifndef CORRAL_ORIGIN_BACKOFF_H
#define CORRAL_ORIGIN_BACKOFF_H

#include <stdint.h>

/* Returns the delay in milliseconds. `attempt` is 0 after the first failure. `rng` is a random number. */
int64_t backoff_ms(unsigned attempt, int64_t base_ms, int64_t max_ms, uint64_t rng);
/* Returns how long `retries` retries can wait in total, at most. */
int64_t backoff_max_ms(unsigned retries, int64_t base_ms, int64_t max_ms);

#endif
