/* replay_host.h - the simulated cache that a policy works for, with an array for each property of a key.
 *
 * replay.c uses this file to run any policy through its evict_type. replay_compiled.c is compiled once for
 * each policy, and includes the source of the policy. Functions that call a policy get the type as an
 * argument. If the type is a constant, the compiler can inline these calls, and also the functions that the
 * policy calls.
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

#define REPLAY_INLINE static inline __attribute__((always_inline, unused))

/* One byte for each key contains nearly everything that a hit needs. */
enum { REPLAY_HITS = 3, REPLAY_QUEUE = 4, REPLAY_RESIDENT = 8 };
_Static_assert((int)REPLAY_HITS == (int)EVICT_HITS_MAX && (int)EVICT_QUEUES_MAX == 2, "they fit");

enum { REPLAY_GHOST_LISTS_MAX = 8 };

struct replay_link {
    uint32_t newer, older; /* neighbours in the queue */
};

struct replay_queue {
    uint32_t newest, oldest;
};

/* A policy that is compiled into its own loop; see replay_compiled.c. */
struct replay_compiled {
    /* the same policy, but its ghost lists use arrays by key instead of fingerprints */
    const struct evict_type *type;
    /* Requests n keys and returns the number of misses. All weights are 1, or the sizes if `weighted` is set.
     * If there are sizes, adds those of the misses to *missed_bytes. */
    uint64_t (*many)(struct replay *, const uint32_t *keys, const uint32_t *sizes, size_t n, bool weighted,
                     uint64_t *missed_bytes);
};

struct replay {
    const struct evict_type *type;
    const struct replay_compiled *compiled; /* NULL: use the same code as the server */
    struct evict_policy *policy;
    struct evict_host host;
    /* the memory of host.nodes. For compiled policies, the marks are in front of the nodes
     * (bench/dense/server/evict/evict_list.h) */
    uint8_t *nodes_block;
    uint64_t capacity, held, evicted;
    uint32_t unique;
    uint8_t *state;            /* by key */
    uint32_t *weights;         /* by key; NULL if all are 1 */
    struct replay_link *links; /* by key; NULL if the policy has no queues */
    struct replay_queue queues[EVICT_QUEUES_MAX];
    /* For any(): the items in the cache in any order, and the index of each one. */
    uint32_t *residents, *place;
    uint32_t resident_count;
    /* by key, one for each ghost list of a compiled policy (bench/dense/) */
    uint32_t *ghosts[REPLAY_GHOST_LISTS_MAX];
    unsigned ghost_lists;
    const uint64_t *stamps;  /* by key, if a compiled policy has some. Only for prefetching */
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

/* The replay that this thread is creating. The create() function of its policy uses it. */
extern _Thread_local struct replay *replay_being_made;
/* Returns a zeroed array by key for one ghost list of that replay, which also frees it. Returns NULL if there
 * is not enough memory. */
uint32_t *replay_new_ghost_array(void);

/* In replay_auto.c: used if the type is replay_auto. */
bool replay_make_auto(struct replay *, uint64_t seed);
/* Reports a request to the shadows. This may switch the replay to another policy. */
enum replay_told { REPLAY_TOLD_HIT, REPLAY_TOLD_MISSED, REPLAY_TOLD_STORED };
void replay_tell(struct replay *, uint32_t key, uint32_t weight, enum replay_told);
/* Sets the capacity of the shadows to that of the replay. Does nothing if there are no shadows. */
void replay_set_shadow_capacities(struct replay *);

REPLAY_INLINE uint64_t replay_mix(uint64_t x)
{
    x = (x ^ (x >> 31)) * UINT64_C(0x7FB5D329728EA185);
    x = (x ^ (x >> 27)) * UINT64_C(0x81DADEF4BC2DD44D);
    return x ^ (x >> 33);
}

/* The inverse of replay_mix(), for the ghost lists of compiled policies. If a policy gives them anything but
 * the hash of a key, it can only be simulated with --as-served. */
REPLAY_INLINE uint32_t replay_key_of(uint64_t x)
{
    x = (x ^ (x >> 33)) * UINT64_C(0x4D6DFF26C61D8485);
    x = (x ^ (x >> 27) ^ (x >> 54)) * UINT64_C(0x4C5FF4596F4A2F4D);
    CHECK(x >> 28 == 0); /* so the first shift of replay_mix() had no effect */
    return (uint32_t)x;
}

/* For compiled policies: returns the mark of a node. */
REPLAY_INLINE uint8_t *replay_mark(const uint64_t *nodes, evict_id id)
{
    return (uint8_t *)(uintptr_t)nodes - 1 - id;
}

/* ---- functions that a policy calls ---- */

REPLAY_INLINE void host_enqueue(struct replay *r, uint32_t id, unsigned queue)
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

REPLAY_INLINE unsigned host_queue_of(const struct replay *r, uint32_t id)
{
    return (r->state[id] & REPLAY_QUEUE) != 0;
}

REPLAY_INLINE void host_dequeue(struct replay *r, uint32_t id)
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

REPLAY_INLINE evict_id host_oldest(struct replay *r, unsigned queue)
{
    uint32_t oldest = r->queues[queue].oldest, next = r->links[oldest].newer;

    __builtin_prefetch(&r->links[next], 1); /* the policy will need it next */
    __builtin_prefetch(&r->state[next], 1);
    return oldest;
}

REPLAY_INLINE unsigned host_hits(const struct replay *r, evict_id id)
{
    return r->state[id] & REPLAY_HITS;
}

REPLAY_INLINE void host_set_hits(struct replay *r, evict_id id, unsigned hits)
{
    r->state[id] = (uint8_t)((r->state[id] & (REPLAY_RESIDENT | REPLAY_QUEUE)) | (int)hits);
}

REPLAY_INLINE void host_requeue(struct replay *r, evict_id id, unsigned queue, unsigned hits)
{
    host_dequeue(r, id);
    host_enqueue(r, id, queue);
    host_set_hits(r, id, hits);
}

REPLAY_INLINE uint32_t host_weight(const struct replay *r, evict_id id)
{
    return r->weights != NULL ? r->weights[id] : 1;
}

REPLAY_INLINE int64_t host_expires(const struct replay *r, evict_id id)
{
    return r->expires != NULL && r->expires[id] != 0 ? r->expires[id] : INT64_MAX;
}

REPLAY_INLINE unsigned host_cost(const struct replay *r, evict_id id)
{
    return r->costs != NULL ? r->costs[id] : 0;
}

REPLAY_INLINE evict_id host_any(const struct replay *r, uint64_t rng)
{
    if (r->resident_count == 0)
        return EVICT_NOBODY;
    return r->residents[((rng >> 32) * r->resident_count) >> 32];
}

REPLAY_INLINE uint64_t host_hash(const struct replay *r, uint32_t key)
{
#ifdef EVICT_HOST_INLINED
    (void)r;
    return replay_mix(key);
#else
    return r->hashes != NULL ? r->hashes[key] : replay_mix(key);
#endif
}

/* Return whether queues or a list of items are kept. If the policy may change (replay_auto), both are always
 * kept. */
REPLAY_INLINE bool host_has_queues(const struct replay *r, const struct evict_type *type)
{
#ifdef EVICT_HOST_INLINED
    (void)r;
    return type->queues > 0;
#else
    (void)type;
    return r->links != NULL;
#endif
}

REPLAY_INLINE bool host_has_list(const struct replay *r, const struct evict_type *type)
{
#ifdef EVICT_HOST_INLINED
    (void)r;
    return type->queues == 0 && !type->linked;
#else
    (void)type;
    return r->residents != NULL;
#endif
}

/* ---- requests ---- */

REPLAY_INLINE void replay_leave(struct replay *r, const struct evict_type *type, uint32_t key,
                                enum evict_reason why)
{
    uint32_t weight = host_weight(r, key);

    CHECK(r->state[key] & REPLAY_RESIDENT);
    type->gone(r->policy, key, host_hash(r, key), weight, host_queue_of(r, key), why);
    if (host_has_queues(r, type))
        host_dequeue(r, key);
    if (host_has_list(r, type)) {
        uint32_t last = r->residents[--r->resident_count];

        r->residents[r->place[key]] = last;
        r->place[last] = r->place[key];
    }
    if (type->linked && r->compiled != NULL)
        *replay_mark(r->host.nodes, key) = 0;
    r->held -= weight;
    r->state[key] = 0;
}

REPLAY_INLINE void replay_make_room(struct replay *r, const struct evict_type *type, uint32_t weight)
{
    while (r->held + weight > r->capacity) {
        evict_id id = type->victim(r->policy);

        CHECK(id != EVICT_NOBODY);
        replay_leave(r, type, id, EVICT_EVICTED);
        r->evicted++;
        if (r->watcher != NULL)
            r->watcher(r->watcher_arg, id);
    }
}

REPLAY_INLINE void replay_enter(struct replay *r, const struct evict_type *type, uint32_t key,
                                uint32_t weight)
{
    unsigned queue = type->arriving(r->policy, host_hash(r, key), weight);

    replay_make_room(r, type, weight);
    r->state[key] = REPLAY_RESIDENT;
    if (r->weights != NULL)
        r->weights[key] = weight;
    if (host_has_queues(r, type))
        host_enqueue(r, key, queue);
    if (host_has_list(r, type)) {
        r->place[key] = r->resident_count;
        r->residents[r->resident_count++] = key;
    }
    r->held += weight;
    type->admitted(r->policy, key, host_hash(r, key), weight, queue);
}

REPLAY_INLINE void replay_resize(struct replay *r, const struct evict_type *type, uint32_t key,
                                 uint32_t weight)
{
    uint32_t before = r->weights[key];

    r->weights[key] = weight;
    r->held = r->held - before + weight;
    if (type->resized != NULL)
        type->resized(r->policy, key, before, weight, host_queue_of(r, key));
    replay_make_room(r, type, 0);
}

/* Requests a key. Returns true on a hit. If `weighted` is false, every weight is 1. */
REPLAY_INLINE bool replay_ask(struct replay *r, const struct evict_type *type, uint32_t key, uint32_t weight,
                              bool weighted)
{
    uint8_t state = r->state[key];

    if ((state & REPLAY_RESIDENT) == 0) {
        if (weight <= r->capacity)
            replay_enter(r, type, key, weight);
        return false;
    }
    if (type->wants_hits && (state & REPLAY_HITS) < EVICT_HITS_MAX)
        r->state[key] = (uint8_t)(state + 1);
    if (type->touched != NULL)
        type->touched(r->policy, key);
    if (weighted && r->weights[key] != weight)
        replay_resize(r, type, key, weight);
    return true;
}

#endif
