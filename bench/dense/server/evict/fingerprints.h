/* fingerprints.h - a faster version of server/evict/fingerprints.h for replays in corral-sim: fingerprints of
 * evicted keys, which are small consecutive numbers.
 *
 * The compiler finds this file instead of server/evict/fingerprints.h when it builds a policy into a replay
 * (replay_compiled.c). The epochs are the same: each one ends after a certain weight, and is dropped as a
 * whole. But each hash is turned back into its key, whose epoch is in an array by key. So two keys are never
 * confused, no bucket overflows, and a lookup is a single load that can be prefetched. Rules (1) and (2) of
 * fingerprints.c apply. Its other rules are about the hash table. */
#ifndef CORRAL_EVICT_PRINTS_H
#define CORRAL_EVICT_PRINTS_H

#include "bench/sim/replay_host.h"

#include <stdlib.h>

enum { PRINT_EPOCHS = 896, PRINT_GRAINS = 448, PRINT_TAG_BITS = 3 };

struct print {
    bool found;
    uint8_t tag;
    uint64_t age;
};

struct fingerprints {
    /* by key; the array belongs to the replay. The epoch in which the key was added + 1, or 0 if the key was
     * not added or was taken */
    uint32_t *epochs;
    uint8_t *tags; /* by key, or NULL */
    uint64_t capacity, weight, grain, added;
    uint32_t oldest, newest; /* as in fingerprints.c, but with 2^32 epochs. No replay has so many evictions */
    uint64_t epoch_weight[PRINT_EPOCHS], began_at[PRINT_EPOCHS];
};

static inline void prints_set_grain(struct fingerprints *p, uint64_t capacity)
{
    p->capacity = capacity;
    p->grain = capacity > PRINT_GRAINS ? (capacity + PRINT_GRAINS - 1) / PRINT_GRAINS : 1;
}

static inline struct fingerprints *fingerprints_new(uint64_t capacity)
{
    struct fingerprints *p = calloc(1, sizeof(*p));

    if (p == NULL)
        return NULL;
    if ((p->epochs = replay_new_ghost_array()) == NULL) {
        free(p);
        return NULL;
    }
    prints_set_grain(p, capacity);
    return p;
}

static inline void fingerprints_free(struct fingerprints **pp)
{
    if (*pp != NULL)
        free((*pp)->tags);
    free(*pp);
    *pp = NULL;
}

static inline struct fingerprints *prints_new_tagged(uint64_t capacity)
{
    struct fingerprints *p = fingerprints_new(capacity);

    if (p != NULL && (p->tags = calloc((size_t)replay_being_made->unique + 1, 1)) == NULL)
        fingerprints_free(&p);
    return p;
}

REPLAY_INLINE void prints_begin_epoch(struct fingerprints *p)
{
    p->newest++;
    CHECK(p->newest < UINT32_MAX);
    p->began_at[p->newest % PRINT_EPOCHS] = p->added;
}

REPLAY_INLINE void prints_drop_oldest_epoch(struct fingerprints *p)
{
    uint64_t *weight = &p->epoch_weight[p->oldest % PRINT_EPOCHS];

    p->weight -= *weight;
    *weight = 0;
    if (p->oldest == p->newest)
        prints_begin_epoch(p);
    p->oldest++;
}

REPLAY_INLINE void prints_fit(struct fingerprints *p, uint64_t weight)
{
    while (p->weight > 0 && p->weight + weight > p->capacity)
        prints_drop_oldest_epoch(p);
}

REPLAY_INLINE void fingerprints_add(struct fingerprints *p, uint64_t hash, uint32_t weight)
{
    uint64_t *epoch = &p->epoch_weight[p->newest % PRINT_EPOCHS];

    if (weight > p->capacity)
        return;
    if (p->weight + weight > p->capacity) {
        prints_fit(p, weight);
        epoch = &p->epoch_weight[p->newest % PRINT_EPOCHS];
    }
    p->epochs[replay_key_of(hash)] = p->newest + 1;
    p->weight += weight;
    p->added += weight;
    *epoch += weight;
    if (*epoch < p->grain)
        return;
    if (p->newest - p->oldest == PRINT_EPOCHS - 1)
        prints_drop_oldest_epoch(p);
    prints_begin_epoch(p);
}

REPLAY_INLINE void prints_add_tagged(struct fingerprints *p, uint64_t hash, uint32_t weight, unsigned tag)
{
    p->tags[replay_key_of(hash)] = (uint8_t)tag;
    fingerprints_add(p, hash, weight);
}

REPLAY_INLINE void fingerprints_prefetch(const struct fingerprints *p, uint64_t hash)
{
    __builtin_prefetch(&p->epochs[replay_key_of(hash)]);
}

REPLAY_INLINE bool fingerprints_take(struct fingerprints *p, uint64_t hash, uint32_t weight)
{
    uint32_t key = replay_key_of(hash), epoch = p->epochs[key];
    uint64_t *left;

    if (epoch <= p->oldest) /* the value is the number of the epoch + 1 */
        return false;
    p->epochs[key] = 0;
    left = &p->epoch_weight[(epoch - 1) % PRINT_EPOCHS];
    if (weight > *left)
        weight = (uint32_t)*left; /* the item has grown since it was evicted */
    *left -= weight;
    p->weight -= weight;
    return true;
}

REPLAY_INLINE struct print prints_set_tag_bits(struct fingerprints *p, uint64_t hash, unsigned bits)
{
    uint32_t key = replay_key_of(hash), epoch = p->epochs[key];
    struct print print = {0};

    if (epoch > p->oldest) {
        print = (struct print){true, p->tags[key], p->added - p->began_at[(epoch - 1) % PRINT_EPOCHS]};
        p->tags[key] |= (uint8_t)bits;
    }
    return print;
}

REPLAY_INLINE struct print prints_take_tagged(struct fingerprints *p, uint64_t hash, uint32_t weight)
{
    struct print print = prints_set_tag_bits(p, hash, 0);

    (void)fingerprints_take(p, hash, weight);
    return print;
}

static inline void fingerprints_set_capacity(struct fingerprints *p, uint64_t capacity)
{
    prints_set_grain(p, capacity);
    prints_fit(p, 0);
}

static inline uint64_t fingerprints_weight(const struct fingerprints *p)
{
    return p->weight;
}

static inline size_t fingerprints_bytes(const struct fingerprints *p)
{
    return sizeof(*p);
}

static inline void fingerprints_check(const struct fingerprints *p)
{
    uint64_t weight = 0;

    CHECK(p->oldest <= p->newest && p->newest - p->oldest < PRINT_EPOCHS);
    CHECK(p->weight <= p->capacity);
    for (unsigned i = 0; i < PRINT_EPOCHS; i++)
        weight += p->epoch_weight[i];
    CHECK(weight == p->weight);
}

#endif
