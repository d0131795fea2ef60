/* replay_compiled.c - compiles a policy and its simulated cache together, so that the simulation is faster.
 *
 * This file is compiled once for each row of server/evict/policies.def, for example with -DPOLICY=lru and
 * -DPOLICY_SOURCE='"server/evict/policy_lru.c"'. The source of the policy is the same as in the server. Two
 * things are different: calls between the policy and the cache are inlined, and ghost lists are arrays by
 * key, because the compiler searches headers in bench/dense/ first.
 * tests/unit/bench/sim/test_replay_compiled.c checks that both versions evict the same keys.
 *
 * A trace contains the next keys, so their data can be prefetched. Otherwise, the simulation of a large cache
 * would mostly wait for memory. */
#define EVICT_HOST_INLINED
#include "bench/sim/replay_host.h"

#include <stddef.h>

REPLAY_INLINE struct replay *replay_of(const struct evict_host *host)
{
    return (struct replay *)(uintptr_t)((const char *)host - offsetof(struct replay, host));
}
REPLAY_INLINE evict_id evict_host_oldest(const struct evict_host *host, unsigned queue)
{
    return host_oldest(replay_of(host), queue);
}
REPLAY_INLINE void evict_host_requeue(const struct evict_host *host, evict_id id, unsigned queue,
                                      unsigned hits)
{
    host_requeue(replay_of(host), id, queue, hits);
}
REPLAY_INLINE unsigned evict_host_hits(const struct evict_host *host, evict_id id)
{
    return host_hits(replay_of(host), id);
}
REPLAY_INLINE void evict_host_set_hits(const struct evict_host *host, evict_id id, unsigned hits)
{
    host_set_hits(replay_of(host), id, hits);
}
REPLAY_INLINE uint32_t evict_host_weight(const struct evict_host *host, evict_id id)
{
    return host_weight(replay_of(host), id);
}
REPLAY_INLINE int64_t evict_host_expires(const struct evict_host *host, evict_id id)
{
    return host_expires(replay_of(host), id);
}
REPLAY_INLINE unsigned evict_host_cost(const struct evict_host *host, evict_id id)
{
    return host_cost(replay_of(host), id);
}
REPLAY_INLINE uint64_t evict_host_hash(const struct evict_host *host, evict_id id)
{
    return host_hash(replay_of(host), id);
}
REPLAY_INLINE evict_id evict_host_any(const struct evict_host *host, uint64_t rng)
{
    return host_any(replay_of(host), rng);
}

/* The program also contains the server's version of the policy. Therefore this version needs another name. */
#define JOIN_(a, b)               a##b
#define JOIN(a, b)                JOIN_(a, b)
#define TYPE                      JOIN(compiled_, POLICY)
#define evict_wtinylfu_doorkeeper JOIN(TYPE, _doorkeeper)
#include POLICY_SOURCE

#include "server/evict/evict_list.h"

/* Prefetches in two steps: first the data of a key that comes later, then the neighbours in its list when the
 * node has arrived (see evict_list.h). If a node contains something else, the address is wrong, but this is
 * harmless. */
REPLAY_INLINE void fetch_ahead(const struct replay *r, uint32_t far, uint32_t near)
{
    uint64_t *nodes = r->host.nodes;

    __builtin_prefetch(&r->state[far], 1);
    if (TYPE.linked) {
        __builtin_prefetch(&nodes[far], 1);
        __builtin_prefetch(replay_mark(nodes, far), 1);
        __builtin_prefetch(&nodes[node_prev(nodes, near)], 1);
        __builtin_prefetch(&nodes[node_next(nodes, near)], 1);
    }
    if (TYPE.queues > 0)
        __builtin_prefetch(&r->links[far], 1);
#if defined(CORRAL_EVICT_GHOST_H) || defined(CORRAL_EVICT_PRINTS_H)
    for (unsigned i = 0; i < r->ghost_lists; i++)
        __builtin_prefetch(&r->ghosts[i][far], 1);
#endif
#ifdef CORRAL_EVICT_STAMPS_H
    if (r->stamps != NULL)
        __builtin_prefetch(&r->stamps[far], 1);
#endif
}

/* Used for the last few keys, so that the main loop does not have to check whether there are more keys to
 * prefetch. */
static __attribute__((noinline)) bool ask_one(struct replay *r, uint32_t key, uint32_t weight, bool weighted)
{
    return replay_ask(r, &TYPE, key, weight, weighted);
}

REPLAY_INLINE uint64_t ask_many(struct replay *r, const uint32_t *keys, const uint32_t *sizes, size_t n,
                                bool weighted, uint64_t *missed_bytes)
{
    enum { NEAR = 8, FAR = 20 };
    uint64_t misses = 0, missed = 0;
    size_t i = 0;

    for (; i + FAR < n; i++) {
        uint32_t size = sizes != NULL ? sizes[i] : 0;
        bool hit;

        fetch_ahead(r, keys[i + FAR], keys[i + NEAR]);
        hit = replay_ask(r, &TYPE, keys[i], weighted ? size : 1, weighted);
        misses += !hit;
        missed += hit ? 0 : size;
    }
    for (; i < n; i++) {
        uint32_t size = sizes != NULL ? sizes[i] : 0;
        bool hit = ask_one(r, keys[i], weighted ? size : 1, weighted);

        misses += !hit;
        missed += hit ? 0 : size;
    }
    *missed_bytes += missed;
    return misses;
}

static uint64_t many(struct replay *r, const uint32_t *keys, const uint32_t *sizes, size_t n, bool weighted,
                     uint64_t *missed_bytes)
{
    if (weighted)
        return ask_many(r, keys, sizes, n, true, missed_bytes);
    if (sizes != NULL)
        return ask_many(r, keys, sizes, n, false, missed_bytes);
    return ask_many(r, keys, NULL, n, false, missed_bytes);
}

extern const struct replay_compiled JOIN(replay_compiled_, POLICY);
const struct replay_compiled JOIN(replay_compiled_, POLICY) = {.type = &TYPE, .many = many};
