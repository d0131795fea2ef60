/* hidden_deletes.h - finds the deletes that memcached has logged as reads.
 *
 * Its log has no line for a delete in the binary protocol, for the delete of a missing key, or for any delete
 * in older versions. It shows only their lookups. But the server counts them, and they leave a pattern:
 * 1. A hit was a delete if the key then misses, too soon for an eviction or its TTL.
 * 2. A miss was a delete if no fill follows it.
 * No more reads are changed than the server has counted deletes. */
#ifndef CORRAL_BENCH_SIM_HIDDEN_DELETES_H
#define CORRAL_BENCH_SIM_HIDDEN_DELETES_H

#include "bench/sim/trace.h"

/* The operations must still be `enum traffic_op`. Sets `false_reads`. Returns false if memory is short. */
bool hidden_deletes_find(struct sim_trace *);

#endif
