/* shadow.h - small simulated caches without values. They estimate the misses of other policies or sizes.
 *
 * They see a sample of the requests of the real cache. After Waldspurger, Park, Garthwaite, Ahmad:
 * "Efficient MRC construction with SHARDS", FAST 2015. A key is in the sample if a number computed from
 * its hash is below a threshold. So the shadows see either all requests for a key or none. If R is the
 * part of the keys in the sample, a shadow with R times the size behaves like the whole cache. R is a
 * power of 1/2 and depends on the number of items: the shadow with the same policy and relative size as
 * the real cache has at most `items` keys, and more than a quarter of that when it is full. If the real
 * cache is small enough, R is 1, and the shadows see all keys.
 *
 * Only the real cache determines what a request does. If it is a hit there, the weight of the item is
 * known. Then shadows without this item store it, because in their case the client would have loaded and
 * stored it. If it is a miss in the real cache, nothing is known until the client stores the value. This
 * store does not count as another use of the key.
 *
 * The figures belong to a window: each call of shadows_age() makes older events count less. The caller
 * must make all calls under one lock. Almost all memory is allocated when the shadows are made. Only the
 * ghosts of the policies grow later. */
#ifndef CORRAL_SHADOW_H
#define CORRAL_SHADOW_H

#include "server/evict/evict.h"

struct shadows;

enum { SHADOWS_MAX = 15, SHADOW_ITEMS_MIN = 64 };

/* Which items a policy may evict. The others stay. If they fill the cache, no new item is stored. */
enum shadow_scope { SHADOW_EVICTS_NONE, SHADOW_EVICTS_EXPIRING, SHADOW_EVICTS_ALL };

/* Describes one of the shadows. */
struct shadow_kind {
    const struct evict_type *type;
    enum shadow_scope scope;
    double scale; /* its size in relation to the real cache */
};

/* A shadow of scale 1 has at most `items` keys. Returns NULL if there is not enough memory. */
struct shadows *shadows_new(const struct shadow_kind *kinds, unsigned count, uint32_t items, uint64_t seed);
void shadows_free(struct shadows **);

/* A hash is in the sample if the result is below shadows_threshold(). */
static inline uint32_t shadow_draw(uint64_t hash)
{
    return (uint32_t)((hash * UINT64_C(0x9FB21C651E98DF25)) >> 32);
}
/* Returns the threshold. It is at most 2^32, which means that all keys are in the sample. It changes by
 * powers of two. */
uint64_t shadows_threshold(const struct shadows *);
/* Returns R, the part of all keys that is in the sample. */
double shadows_rate(const struct shadows *);

/* Sets the weight that the real cache could store with the policy of this shadow, without considering the
 * scale and R. */
void shadows_set_capacity(struct shadows *, unsigned number, uint64_t capacity);
/* Replaces the policy of a shadow. This shadow is empty afterwards, and its window starts again. Returns
 * false if there is not enough memory. Then nothing has changed. */
bool shadows_set_kind(struct shadows *, unsigned number, const struct shadow_kind *kind);

/* Call the following functions when something happens to a sampled key in the real cache. Keys that are
 * not (or no longer) in the sample are ignored. `expires` is in ms, 0 if the item never expires. */
struct shadow_item {
    uint64_t hash;
    uint32_t weight;
    uint8_t db;
    int64_t expires;
};
void shadows_hit(struct shadows *, const struct shadow_item *item, int64_t now);
/* A client has asked for the key, but the cache did not have it. Only `hash` and `db` of the item are
 * known. */
void shadows_missed(struct shadows *, const struct shadow_item *item, int64_t now);
void shadows_stored(struct shadows *, const struct shadow_item *item, int64_t now);
/* The item exists and has got another expiry. */
void shadows_expiry_changed(struct shadows *, const struct shadow_item *item);
/* The item has another weight, for example because it was compressed. This is no use of it. */
void shadows_resized(struct shadows *, uint64_t hash, uint32_t weight);
void shadows_dropped(struct shadows *, uint64_t hash);
void shadows_flushed(struct shadows *);
void shadows_flushed_db(struct shadows *, uint8_t db);
/* Counts reads, no matter whether their keys are in the sample. */
void shadows_count_reads(struct shadows *, uint64_t reads);
/* Returns true if a shadow has the key, and sets `out`. Drops the key if it has expired. */
bool shadows_find(struct shadows *, uint64_t hash, int64_t now, struct shadow_item *out);
/* Without this call, expired keys stay until they are used or evicted. It looks at all keys. */
void shadows_drop_expired(struct shadows *, int64_t now);

/* ---- the window ---- */

/* Multiplies all counters by `keep`. */
void shadows_age(struct shadows *, double keep);
void shadows_forget_window(struct shadows *);

struct shadow_stats {
    double reads;     /* sampled reads, hits and misses. Reads of expired keys do not count */
    double all_reads; /* from shadows_count_reads() */
    double misses;    /* misses of this shadow */
    /* 0..1, corrected as in the paper, because very hot keys may be in the sample or not */
    double hit_ratio;
    /* the error of hit_ratio is smaller than this in six of seven samples. But a small cache may behave
     * differently from a large one: with loops and scans, the error may be twice as large */
    double error;
    uint64_t items;      /* current number of items */
    uint64_t held, room; /* weight of the items, and the highest possible weight */
    bool full;           /* the shadow has evicted items since it was made, emptied or enlarged */
};
void shadows_stats(const struct shadows *, unsigned number, struct shadow_stats *out);
uint64_t shadows_items(const struct shadows *, unsigned number); /* current number of items */
/* Returns the number of reads that were a hit in only one of the two shadows. */
double shadows_disagreed(const struct shadows *, unsigned a, unsigned b);
uint64_t shadows_bytes(const struct shadows *);
/* Returns the heap memory that the policy needs for each byte of the shadow's capacity. The memory of a
 * new, empty policy does not count. */
double shadows_overhead(const struct shadows *, unsigned number);
void shadows_check(const struct shadows *);

#endif
