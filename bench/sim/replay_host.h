/* replay_host.h - the simulated cache that a policy works for, with an array for each property of a key.
 *
 * Rules:
 * 1. The id of an item is its key and never changes.
 * 2. After each call, the total weight of the items does not exceed the capacity.
 * 3. Data that a policy does not use (nodes, queues, the list of items) is not kept. So the measured time is
 *    the time of the policy. */
#ifndef CORRAL_BENCH_REPLAY_HOST_H
#define CORRAL_BENCH_REPLAY_HOST_H

#include "bench/sim/replay.h"
#include "server/base/check.h"

/* One byte for each key contains nearly everything that a hit needs. */
enum { REPLAY_HITS = 3, REPLAY_QUEUE = 4, REPLAY_RESIDENT = 8 };
static_assert((int)REPLAY_HITS == (int)EVICT_HITS_MAX && (int)EVICT_QUEUES_MAX == 2, "they fit");

struct replay_link {
    uint32_t newer, older; /* neighbours in the queue */
};

struct replay_queue {
    uint32_t newest, oldest;
};

struct replay {
    const struct evict_type *type;
    struct evict_policy *policy;
    struct evict_host host;
    uint64_t capacity, held, evicted;
    uint32_t unique;
    uint8_t *state;            /* by key */
    uint32_t *weights;         /* by key; NULL if all are 1 */
    struct replay_link *links; /* by key; NULL if the policy has no queues */
    struct replay_queue queues[EVICT_QUEUES_MAX];
    /* For any(): the items in the cache in any order, and the index of each one. */
    uint32_t *residents, *place;
    uint32_t resident_count;
    uint32_t *next_use;      /* by key; NULL if the next requests are unknown */
    int64_t *expires;        /* by key; NULL if no key expires */
    uint8_t *costs;          /* by key, as classes of evict_cost.h; NULL if all are unknown */
    const uint64_t *hashes;  /* by key; the array belongs to the caller. NULL: use replay_mix() */
    struct shadows *shadows; /* only for replay_auto, otherwise NULL */
    struct evict_auto *autos;
    int64_t now;
    void (*watcher)(void *arg, uint32_t victim);
    void *watcher_arg;
};

/* Removes an item that is in the cache. */
void replay_leave(struct replay *, uint32_t key, enum evict_reason);

/* In replay_auto.c: used if the type is replay_auto. */
bool replay_make_auto(struct replay *, uint64_t seed);
/* Reports a request to the shadows. This may switch the replay to another policy. */
enum replay_told { REPLAY_TOLD_HIT, REPLAY_TOLD_MISSED, REPLAY_TOLD_STORED };
void replay_tell(struct replay *, uint32_t key, uint32_t weight, enum replay_told);
/* Sets the capacity of the shadows to that of the replay. Does nothing if there are no shadows. */
void replay_set_shadow_capacities(struct replay *);

static inline uint64_t replay_mix(uint64_t x)
{
    x = (x ^ (x >> 31)) * UINT64_C(0x7FB5D329728EA185);
    x = (x ^ (x >> 27)) * UINT64_C(0x81DADEF4BC2DD44D);
    return x ^ (x >> 33);
}

/* ---- functions that a policy calls ---- */

static inline void host_enqueue(struct replay *r, uint32_t id, unsigned queue)
{
    struct replay_queue *q = &r->queues[queue];
    struct replay_link *link = &r->links[id];

    r->state[id] =
        (uint8_t)((r->state[id] & (REPLAY_RESIDENT | REPLAY_HITS)) | (queue != 0 ? REPLAY_QUEUE : 0));
    link->newer = EVICT_NOBODY;
    link->older = q->newest;
    if (q->newest != EVICT_NOBODY)
        r->links[q->newest].newer = id;
    else
        q->oldest = id;
    q->newest = id;
}

static inline unsigned host_queue_of(const struct replay *r, uint32_t id)
{
    return (r->state[id] & REPLAY_QUEUE) != 0;
}

static inline void host_dequeue(struct replay *r, uint32_t id)
{
    const struct replay_link *link = &r->links[id];
    struct replay_queue *q = &r->queues[host_queue_of(r, id)];

    if (link->newer != EVICT_NOBODY)
        r->links[link->newer].older = link->older;
    else
        q->newest = link->older;
    if (link->older != EVICT_NOBODY)
        r->links[link->older].newer = link->newer;
    else
        q->oldest = link->newer;
}

static inline evict_id host_oldest(struct replay *r, unsigned queue)
{
    uint32_t oldest = r->queues[queue].oldest, next = r->links[oldest].newer;

    __builtin_prefetch(&r->links[next], 1); /* the policy will need it next */
    __builtin_prefetch(&r->state[next], 1);
    return oldest;
}

static inline unsigned host_hits(const struct replay *r, evict_id id)
{
    return r->state[id] & REPLAY_HITS;
}

static inline void host_set_hits(struct replay *r, evict_id id, unsigned hits)
{
    r->state[id] = (uint8_t)((r->state[id] & (REPLAY_RESIDENT | REPLAY_QUEUE)) | (int)hits);
}

static inline void host_requeue(struct replay *r, evict_id id, unsigned queue, unsigned hits)
{
    host_dequeue(r, id);
    host_enqueue(r, id, queue);
    host_set_hits(r, id, hits);
}

static inline uint32_t host_weight(const struct replay *r, evict_id id)
{
    return r->weights != NULL ? r->weights[id] : 1;
}

static inline int64_t host_expires(const struct replay *r, evict_id id)
{
    return r->expires != NULL && r->expires[id] != 0 ? r->expires[id] : INT64_MAX;
}

static inline unsigned host_cost(const struct replay *r, evict_id id)
{
    return r->costs != NULL ? r->costs[id] : 0;
}

static inline evict_id host_any(const struct replay *r, uint64_t rng)
{
    if (r->resident_count == 0)
        return EVICT_NOBODY;
    return r->residents[((rng >> 32) * r->resident_count) >> 32];
}

static inline uint64_t host_hash(const struct replay *r, uint32_t key)
{
    return r->hashes != NULL ? r->hashes[key] : replay_mix(key);
}

#endif
