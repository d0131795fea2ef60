#include "bench/sim/node_memory.h"
#include "bench/sim/replay.h"

#include <math.h>
#include <string.h>

enum { MB = 1 << 20, NODE_BYTES = 8 * MB }; /* a node takes 4 MB, and 1 MB for each thread */

unsigned node_item_overhead(const struct sim_trace *t, const struct evict_type *type)
{
    return (type->linked || type == &replay_auto ? 29u : 19u) + (t->ttls != NULL ? 4 : 0);
}

/* The store keeps a share of its log free for evicted items that it has not compacted yet (store/room.c). */
static double usable_share(const struct evict_type *type)
{
    return 1 - (type->queues > 0 ? 1 / 128.0 : type->linked || type == &replay_auto ? 1 / 36.0 : 1 / 12.0);
}

const struct evict_type *node_policy(const struct sim_trace *t)
{
    static const char prefix[] = "allkeys-";
    const char *name = t->facts.policy + strlen(prefix);

    if (strcmp(t->facts.server, "corral") != 0 || strncmp(t->facts.policy, prefix, strlen(prefix)) != 0)
        return NULL;
    return strcmp(name, replay_auto.name) == 0 ? &replay_auto : evict_type_find(name);
}

/* Returns what a node needs for itself and its clients. A recorded Corral has told this. */
static double own_bytes(const struct sim_trace *t)
{
    const struct evict_type *type = node_policy(t);

    if (type == NULL || t->facts.reserved == 0)
        return NODE_BYTES;
    return fmax(t->facts.maxmemory - (t->facts.maxmemory - t->facts.reserved) / usable_share(type), 0);
}

double node_room(const struct sim_trace *t, const struct evict_type *type, double maxmemory)
{
    return fmax(maxmemory - own_bytes(t), 0) * usable_share(type) * fmax(t->facts.nodes, 1);
}

uint64_t node_maxmemory(const struct sim_trace *t, const struct evict_type *type, double room)
{
    return (uint64_t)ceil((room / fmax(t->facts.nodes, 1) / usable_share(type) + own_bytes(t)) / MB) * MB;
}

double node_room_for_all(const struct sim_trace *t, const struct evict_type *type, double packed)
{
    double bytes = t->has_sizes ? (double)t->footprint : (double)t->unique * SIZE_UNKNOWN_BYTES;

    return (bytes * packed + (double)t->unique * node_item_overhead(t, type)) / t->sample;
}
