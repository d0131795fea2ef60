/* node_memory.h - converts between the option maxmemory and the items that fit into it
 * (docs/MEMORY.md#how-much-memory-a-node-takes). */
#ifndef CORRAL_BENCH_SIM_NODE_MEMORY_H
#define CORRAL_BENCH_SIM_NODE_MEMORY_H

#include "bench/sim/trace.h"
#include "server/evict/evict.h"

enum { SIZE_UNKNOWN_BYTES = 1024 }; /* assumed for the keys and values of a trace without sizes */

/* Returns the bytes that an item needs besides its key and value. */
unsigned node_item_overhead(const struct sim_trace *, const struct evict_type *);
/* Returns the bytes that all nodes together have for items, including their overhead. It may be 0. */
double node_room(const struct sim_trace *, const struct evict_type *, double maxmemory);
/* The inverse: returns the maxmemory of each node, rounded up to MB. */
uint64_t node_maxmemory(const struct sim_trace *, const struct evict_type *, double room);
/* Returns the room that all keys of the trace need. */
double node_room_for_all(const struct sim_trace *, const struct evict_type *, double packed);
/* Returns the policy of the Corral that was recorded, or NULL if there is none or it cannot be simulated. */
const struct evict_type *node_policy(const struct sim_trace *);

#endif
