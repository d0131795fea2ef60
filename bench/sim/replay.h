/* replay.h - runs the requests of a trace through an eviction policy.
 *
 * It simulates the smallest possible cache: keys and weights without values. Keys are consecutive numbers
 * from 1, so a lookup is an array access. Nearly all of the time is spent in the policy. */
#ifndef CORRAL_BENCH_REPLAY_H
#define CORRAL_BENCH_REPLAY_H

#include "server/evict/auto.h"

#define REPLAY_NEVER UINT32_MAX /* as a next use */

struct replay;

enum {
    REPLAY_WEIGHTS = 1, /* without this flag, every weight is 1 */
    REPLAY_FUTURE = 2,  /* the caller will call replay_know() */
    REPLAY_EXPIRY = 4,  /* the caller will call replay_set_expiry() */
    REPLAY_COSTS = 8,   /* the caller will call replay_set_cost() */
};

/* Use this as the type to simulate allkeys-auto, which chooses between several policies. */
extern const struct evict_type replay_auto;
enum { REPLAY_SHADOW_ITEMS = 2048 }; /* the default of the option shadow-items */

/* Keys are 1..unique. Returns NULL if there is not enough memory. */
struct replay *replay_new(const struct evict_type *type, uint64_t capacity, uint32_t unique, uint64_t seed,
                          unsigned with);
void replay_free(struct replay **);
/* Prefetches data for the next requests. `keys` begins with the current key, and has REPLAY_AHEAD more. */
enum { REPLAY_AHEAD = 16 };
void replay_expect(const struct replay *, const uint32_t *keys);
/* Requests a key, and stores it on a miss. Returns true on a hit. An item that weighs more than the capacity
 * is never stored. If a hit has another weight, the item changes its size. */
bool replay_get(struct replay *, uint32_t key, uint32_t weight);
/* Like replay_get(), for many keys. Returns the number of misses. With REPLAY_WEIGHTS, the weights are the
 * sizes. If `sizes` is not NULL, adds the sizes of the misses to *missed_bytes. */
uint64_t replay_many(struct replay *, const uint32_t *keys, const uint32_t *sizes, size_t n,
                     uint64_t *missed_bytes);
/* A client stores the key without reading it first. Returns true if the key was in the cache. */
bool replay_put(struct replay *, uint32_t key, uint32_t weight);
bool replay_holds(const struct replay *, uint32_t key);
/* Sets the hashes of the keys 0..unique. Call this before the first request. The array still belongs to the
 * caller. Without this call, the hash is calculated from the number of the key. */
void replay_set_hashes(struct replay *, const uint64_t *hashes);
/* Calls `watcher` for each evicted key, in order. */
void replay_watch(struct replay *, void (*watcher)(void *arg, uint32_t victim), void *arg);
/* Sets when the key will be requested next. Call this before its current request. */
void replay_know(struct replay *, uint32_t key, uint32_t next_use);
/* Sets the cost of loading the key from now on, in any unit; 0 if it is unknown. */
void replay_set_cost(struct replay *, uint32_t key, uint64_t cost);
/* Returns what replay_know() has set, for policies that know the future. ctx is that of the evict_host. */
uint32_t replay_next_use(const void *ctx, evict_id id);
/* Sets when the key expires; 0 for never. The caller must notice this and call replay_drop(). */
void replay_set_expiry(struct replay *, uint32_t key, int64_t expires);
int64_t replay_expiry(const struct replay *, uint32_t key);
/* Sets the current time in the same unit. Only replay_auto uses it. */
void replay_set_time(struct replay *, int64_t now);
/* Deletes a key. Returns false if it was not in the cache. */
bool replay_drop(struct replay *, uint32_t key);
void replay_set_capacity(struct replay *, uint64_t capacity);
uint64_t replay_held(const struct replay *);    /* total weight of the items */
uint64_t replay_evicted(const struct replay *); /* number of evicted items */
/* memory that the policy has allocated, without its nodes */
size_t replay_policy_bytes(const struct replay *);
/* the same with the nodes of so many items, and with the shadows of replay_auto */
uint64_t replay_metadata_bytes(const struct replay *, uint64_t items);
/* Return the shadows and the state of replay_auto, or NULL for other types. */
const struct shadows *replay_shadows(const struct replay *);
const struct evict_auto *replay_autos(const struct replay *);
void replay_check(const struct replay *);

#endif
