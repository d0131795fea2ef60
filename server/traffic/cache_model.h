/* cache_model.h - replays the sampled events of one node in caches of other sizes and policies, for `corral
 * advise`.
 *
 * The application reacts only to the misses of the real node. The model adds what it would have done
 * otherwise: (1) If a cache misses a key that the node has, it gets the key with its stored size, and a fresh
 * TTL. (2) The writes after a miss of the node are a fill. They do not reach the caches that had a hit. (3)
 * If the application fills hashes field by field, a missing field is a miss. A cache has the fields that were
 *     read since it last lacked the key, and the weight of the item follows their number.
 * (4) The caches begin empty, but the node does not. A cache with room for all items of the node has each key
 *     that the node has at its first read. In other cases, a miss at a first read is *uncertain* until the
 * cache is full, because it might be a hit after a longer time. */
#ifndef CORRAL_CACHE_MODEL_H
#define CORRAL_CACHE_MODEL_H

#include "server/evict/sample_event.h"
#include "server/evict/shadow.h"

enum { MODEL_CACHES_MAX = 30 };

/* These count the sampled reads since the start. */
struct model_counts {
    double reads, key_misses, field_misses; /* of the real node */
    struct {
        double misses, uncertain;
    } caches[MODEL_CACHES_MAX];
};

struct cache_model;

/* `keys` is about the most sampled keys that the node has. The scale of a kind only says whether the cache is
 * larger than the node. Returns NULL if there is not enough memory. */
struct cache_model *cache_model_new(const struct shadow_kind *kinds, unsigned count, uint32_t keys);
void cache_model_free(struct cache_model **);

/* `bytes` is the room for the sampled items and their index. `holds_all`: the items of the node would fit. */
void cache_model_set_room(struct cache_model *, unsigned cache, double bytes, bool holds_all);
/* If the node has never evicted a key, a larger one would not have more keys. */
void cache_model_set_evicting(struct cache_model *, bool has_evicted);

/* Takes a reply of CORRAL SAMPLE READ. Returns false if the sample has outgrown the model or the memory. Then
 * start again with a smaller one. */
bool cache_model_replay(struct cache_model *, struct slice events);
const struct model_counts *cache_model_counts(const struct cache_model *);
/* Returns the share of its room that a cache uses, or 1 if it has evicted a key. */
double cache_model_fill_level(const struct cache_model *, unsigned cache);
void cache_model_check(const struct cache_model *);

#endif
