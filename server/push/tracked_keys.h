/* tracked_keys.h - a set of the keys of which clients have copies, in the order in which they were added.
 *
 * Each change and each eviction of a key looks it up here, and most of these keys are not tracked. So this is
 * a hash table with linear probing whose hashes have an array of their own. A lookup that finds nothing reads
 * one cache line, and growing does not visit the keys.
 *
 * The caller locks the set, and owns the keys. A zero-initialized set is empty. */
#ifndef CORRAL_TRACKED_KEYS_H
#define CORRAL_TRACKED_KEYS_H

#include <stdint.h>

#include "server/core/state.h"

enum { TRACKED_INLINE_CLIENTS = 2 };

/* The database is not stored, because clients only get names, as in redis. */
struct tracked {
    struct tracked *prev, *next; /* for DL_APPEND() */
    post_address *to;            /* points to `few`, or to allocated memory */
    post_address few[TRACKED_INLINE_CLIENTS];
    uint32_t to_len, to_cap;
    uint32_t hash; /* of the name */
    uint32_t len;
    uint8_t name[];
};

struct tracked_keys {
    struct tracked *oldest;
    struct tracked **keys;
    uint32_t *hashes; /* 0 in a free slot */
    uint32_t len, slots;
};

/* What the set needs for each key on average. */
enum { TRACKED_KEYS_BYTES_EACH = 2 * (sizeof(struct tracked *) + sizeof(uint32_t)) };

/* Only the low 31 bits of a hash are used. Returns NULL if the key is not in the set. */
struct tracked *tracked_keys_find(const struct tracked_keys *set, uint32_t hash, struct slice name);
/* The set must not have a key of this name. Returns false if there is not enough memory. */
bool tracked_keys_add(struct tracked_keys *set, struct tracked *key);
void tracked_keys_remove(struct tracked_keys *set, struct tracked *key);
/* Empties the set, and appends its keys to the list without visiting them. */
void tracked_keys_move_all(struct tracked_keys *set, struct tracked **list);

#endif
