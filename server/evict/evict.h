/* evict.h - the interface between an eviction policy and the store: the policy chooses which item to
 * evict.
 *
 * A policy only decides. It never touches a value, reads a clock, or allocates memory on a hit. The
 * program that owns the items is called the host (struct evict_host). It may be a shard of the store or a
 * simulator that replays traces, and both use the same policies. The host makes all calls to one policy
 * under one lock, so policies contain no code for threads.
 *
 * There are two kinds of policies:
 *
 *   with queues (fifo, clock, s3fifo, adaptive): they need no memory for each item.
 *     The host keeps the items in FIFO queues; `queues` says how many. A hit only
 *     raises the hit bits of the item (0..3). The host does this without
 *     calling the policy.
 *   linked (all others, except random): the host provides one 64-bit node for
 *     each id. The policy uses these nodes for its lists (see evict_list.h).
 *
 * The host must call the functions for an item in this order:
 *   arriving -> (victim -> gone)* -> admitted -> (touched | resized | moved)* -> gone
 * It calls victim() only if the existing items plus the new one are larger than the capacity. After that,
 * it must call gone(EVICT_EVICTED) with the returned id.
 *
 * Weights are bytes in a server. In a simulator, each item may weigh 1. */
#ifndef CORRAL_EVICT_H
#define CORRAL_EVICT_H

#include <stddef.h>
#include <stdint.h>

/* Identifies an item in the cache. Linked policies use it as an index for the nodes, so it has 28 bits at
 * most. 0 means no item. For policies with queues, it has no further meaning. */
typedef uint32_t evict_id;
enum { EVICT_NOBODY = 0, EVICT_HITS_MAX = 3, EVICT_QUEUES_MAX = 2 };

enum evict_reason {
    EVICT_EVICTED, /* the policy has chosen the item, and may keep its key as a ghost */
    /* deleted by a client, or expired. The key may still be popular, so the policy may keep it as a ghost */
    EVICT_INVALIDATED,
    EVICT_REMOVED /* flushed or moved away. The policy forgets the item */
};

/* The functions and data that the host provides to a policy. The kind of policy that needs them is in
 * brackets. */
struct evict_host {
    void *ctx;
    /* Returns the oldest item of a queue, or EVICT_NOBODY if the queue is empty. The policy passes only the
     * latest result to the other functions, and returns no other item as its victim. (with queues) */
    evict_id (*oldest)(void *ctx, unsigned queue);
    /* Moves an item to the newest end of a queue and replaces its hit bits. The item may get another id.
     * Then the old one is no longer valid. (with queues) */
    void (*requeue)(void *ctx, evict_id id, unsigned queue, unsigned hits);
    /* Returns the hits since the bits were last replaced, at most EVICT_HITS_MAX. */
    unsigned (*hits)(void *ctx, evict_id id);
    void (*set_hits)(void *ctx, evict_id id, unsigned hits);
    /* Returns the weight of the item, as last passed to admitted() or resized(). */
    uint32_t (*weight)(void *ctx, evict_id id);
    /* Returns when the item expires, in ms, or INT64_MAX if it never does. (ttl) */
    int64_t (*expires)(void *ctx, evict_id id);
    /* Returns the hash that was passed to admitted(). (wtinylfu) */
    uint64_t (*hash)(void *ctx, evict_id id);
    /* Returns an item, chosen by the random number `rng`. All items must have the same chance. Returns
     * EVICT_NOBODY if there is none. (random) */
    evict_id (*any)(void *ctx, uint64_t rng);
    /* Returns how expensive it was to load the item just now, as a class of evict_cost.h. Returns 0 if
     * there is no new information. The policy remembers the last class. NULL: the host never knows the
     * cost. (cost) */
    unsigned (*cost)(void *ctx, evict_id id);
    /* One node for each id. The nodes never move, and they are 0 for ids that are not in use. (linked) */
    uint64_t *nodes;
};

/* Policies call the host through these functions. */
static inline evict_id evict_host_oldest(const struct evict_host *host, unsigned queue)
{
    return host->oldest(host->ctx, queue);
}
static inline void evict_host_requeue(const struct evict_host *host, evict_id id, unsigned queue,
                                      unsigned hits)
{
    host->requeue(host->ctx, id, queue, hits);
}
static inline unsigned evict_host_hits(const struct evict_host *host, evict_id id)
{
    return host->hits(host->ctx, id);
}
static inline void evict_host_set_hits(const struct evict_host *host, evict_id id, unsigned hits)
{
    host->set_hits(host->ctx, id, hits);
}
static inline uint32_t evict_host_weight(const struct evict_host *host, evict_id id)
{
    return host->weight(host->ctx, id);
}
static inline int64_t evict_host_expires(const struct evict_host *host, evict_id id)
{
    return host->expires(host->ctx, id);
}
static inline unsigned evict_host_cost(const struct evict_host *host, evict_id id)
{
    return host->cost != NULL ? host->cost(host->ctx, id) : 0;
}
static inline uint64_t evict_host_hash(const struct evict_host *host, evict_id id)
{
    return host->hash(host->ctx, id);
}
static inline evict_id evict_host_any(const struct evict_host *host, uint64_t rng)
{
    return host->any(host->ctx, rng);
}

/* Each policy defines its own. It begins with the pointer `host`. */
struct evict_policy;
struct fingerprints;

struct evict_config {
    uint64_t capacity; /* total weight that the host wants to keep */
    /* seed for the random numbers of the policy. The same seed leads to the same decisions */
    uint64_t seed;
};

/* A constant of a policy that corral-sim can vary, as in s3fifo:small=0.05. It is a double in struct
 * evict_policy, which evict_new() sets. A node always uses the value of the table. */
struct evict_parameter {
    const char *name;
    size_t offset;
    double value, least, most;
    const char *help;
};
/* clang-format off */
#define EVICT_PARAMETER(field, value, least, most, help) \
    {#field, _Generic(((struct evict_policy *)0)->field, double: offsetof(struct evict_policy, field)), \
     value, least, most, help}
/* clang-format on */

/* Describes a policy. There is one for each row of policies.def. A function may be NULL only if its
 * comment says so. */
struct evict_type {
    const char *name; /* "s3fifo", as in maxmemory-policy allkeys-s3fifo */
    unsigned queues;  /* number of queues that the host must provide. 0 for linked policies and random */
    bool linked;      /* the policy needs host->nodes */
    bool wants_hits;  /* the policy reads the hit bits, so the host must keep them */

    size_t size; /* of its struct evict_policy */

    /* evict_new() calls begin() when everything in the struct except `host` and the parameters is 0. It
     * returns false if there is not enough memory. end() frees what begin() has allocated, also after such a
     * failure. Both may be NULL. */
    bool (*begin)(struct evict_policy *p, const struct evict_config *config);
    void (*end)(struct evict_policy *p);

    /* This key will probably arrive or be evicted soon, so the policy may prefetch its ghost. May be NULL. */
    void (*expects)(const struct evict_policy *p, uint64_t hash);
    /* A read has missed this key. The host may report this late, and may leave it out if it stores the key
     * next. May be NULL. */
    void (*missed)(struct evict_policy *p, uint64_t hash);
    /* Call this before a new item enters the cache. The policy looks for its ghost, adapts itself, and
     * returns the queue for the item (0 if it has no queues). */
    unsigned (*arriving)(struct evict_policy *p, uint64_t hash, uint32_t weight);
    /* The item is in the cache now. `queue` is the queue into which the host has put it. */
    void (*admitted)(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue);
    /* The item that was just admitted was stored although no read had missed its key. Hosts that only fill
     * after misses never call this. May be NULL. */
    void (*unasked)(struct evict_policy *p, uint32_t weight);
    /* Takes over all items from another policy at once. `count` is their number, and `weight` their total
     * weight. Policies with queues find them in queue 0. NULL for linked policies, which learn about each
     * item separately. */
    void (*adopted)(struct evict_policy *p, uint64_t count, uint64_t weight);
    /* The item was hit. NULL if the hit bits are enough for this policy. */
    void (*touched)(struct evict_policy *p, evict_id id);
    /* Returns the item to evict next, or EVICT_NOBODY if there is none. The item stays in the cache until
     * gone(). The work for this must not grow with the number of items, see search_limit.h. */
    evict_id (*victim)(struct evict_policy *p);
    /* The item is being removed. Its id and its node stay valid during this call. */
    void (*gone)(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue,
                 enum evict_reason why);
    /* The item was overwritten by a value of another weight, and keeps its place. May be NULL. */
    void (*resized)(struct evict_policy *p, evict_id id, uint32_t before, uint32_t now, unsigned queue);
    /* The item has a new id. The node at `to` is 0. Only for linked policies. */
    void (*moved)(struct evict_policy *p, evict_id from, evict_id to);
    /* The expiry of the item has changed. NULL except for ttl. */
    void (*expiry_changed)(struct evict_policy *p, evict_id id);
    /* The capacity has changed. The policy reduces its ghosts at once. The host removes surplus items
     * through victim(). NULL if the capacity makes no difference for the policy. */
    void (*set_capacity)(struct evict_policy *p, uint64_t capacity);
    /* Calls `visit` for every item of a linked policy, coldest first. NULL for other policies. */
    void (*each_cold_first)(struct evict_policy *p, void (*visit)(void *arg, evict_id id), void *arg);
    /* Returns how often the item was used lately, for commands that show this. NULL except for lfu. */
    unsigned (*frequency)(const struct evict_policy *p, evict_id id);
    /* Returns the policy's table of fingerprints.h. NULL if it has none. */
    const struct fingerprints *(*fingerprints)(const struct evict_policy *p);
    /* Returns how much other memory the policy uses outside of its struct, for example for ghosts, sketches
     * and heaps. NULL if there is none. */
    size_t (*more_bytes)(const struct evict_policy *p);
    /* Aborts if an invariant does not hold. This looks at all items, so it is slow. */
    void (*check)(const struct evict_policy *p);

    const struct evict_parameter *parameters; /* the last row is {0}. May be NULL */
};

/* Returns NULL if there is not enough memory. `host` must stay valid until evict_free(). */
struct evict_policy *evict_new(const struct evict_type *type, const struct evict_host *host,
                               const struct evict_config *config);
void evict_free(const struct evict_type *type, struct evict_policy **p);
void evict_set_capacity(const struct evict_type *type, struct evict_policy *p, uint64_t capacity);
/* Returns the memory of the policy, which counts towards maxmemory. */
size_t evict_bytes(const struct evict_type *type, const struct evict_policy *p);
/* Returns true while the policy has a new, large ghost table, whose pages are still being touched. */
bool evict_ghost_is_untouched(const struct evict_type *type, const struct evict_policy *p);

/* Returns the policy with this name, for example "lru", or NULL if there is none. In addition to the rows
 * of policies.def there is "wtinylfu-doorkeeper", the variant of wtinylfu that an option selects. */
const struct evict_type *evict_type_find(const char *name);
/* Returns row i of policies.def, or NULL after the last one. */
const struct evict_type *evict_type_at(size_t i);

#endif
