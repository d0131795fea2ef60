/* fills.h - turns the traffic of one cache into requests that are valid for caches of all sizes.
 *
 * A server's log contains a write after each of its misses. A larger cache would have had a hit there, and
 * got no write. A smaller one would have got writes that the log lacks. So:
 * 1. A write shortly after a read of its key is a fill. It takes effect only if the simulated cache lacks the
 *    key.
 * 2. A read that no write follows was a hit. If it misses in the simulation, the key is stored with its last
 *    size and TTL.
 * 3. Such a read stores nothing if the server cannot have had the key, because it was deleted, had expired,
 * or a lookup has not found it. */
#ifndef CORRAL_BENCH_SIM_FILLS_H
#define CORRAL_BENCH_SIM_FILLS_H

#include "bench/sim/trace.h"

enum {
    FILL_MS = 2000,            /* the longest time from a miss to its fill */
    MEMCACHED_CLOCK_MS = 1000, /* its keys expire up to this much too early or too late */
};

/* The operations of the trace are `enum traffic_op` before, and `enum sim_op` afterwards. Each request gets a
 * size and a TTL. The times must be sorted, and in milliseconds. Returns false if memory is short. */
bool fills_find(struct sim_trace *);

#endif
