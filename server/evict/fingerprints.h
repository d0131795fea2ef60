/* fingerprints.h - remembers which keys were evicted lately, in 4.4 bytes for each key.
 *
 * This is a FIFO of fingerprints. Its size is limited by the total weight of the evicted items. To save
 * memory, it is not exact in two ways. First, it takes about one new key in 70,000 for one that it remembers.
 * Second, the oldest entries are not removed one by one, but in groups of 1/448 of the capacity. If you need
 * the exact order, use ghost.h, which needs three times as much memory. */
#ifndef CORRAL_EVICT_PRINTS_H
#define CORRAL_EVICT_PRINTS_H

#include <stddef.h>
#include <stdint.h>

struct fingerprints;

enum { PRINT_TAG_BITS = 3 };

/* The result of a lookup. */
struct print {
    bool found;
    uint8_t tag;
    uint64_t age; /* the weight that was added since the key's group began, including the key */
};

/* Remembers items with a total weight of up to `capacity`. Returns NULL if there is not enough memory. */
struct fingerprints *fingerprints_new(uint64_t capacity);
/* The same, but each key has a tag and an age. The bits of the tag are taken from the fingerprint, so about
 * one new key in 9,000 is confused. */
struct fingerprints *prints_new_tagged(uint64_t capacity);
void fingerprints_free(struct fingerprints **);
/* Adds a key. All 64 bits of the hash must be well mixed. */
void prints_add_tagged(struct fingerprints *, uint64_t hash, uint32_t weight, unsigned tag);
static inline void fingerprints_add(struct fingerprints *p, uint64_t hash, uint32_t weight)
{
    prints_add_tagged(p, hash, weight, 0);
}
/* Loads the memory that fingerprints_add() and fingerprints_take() will need for this hash. */
void fingerprints_prefetch(const struct fingerprints *fingerprints, uint64_t hash);
/* Looks up a key, and removes it. `weight` is the current weight of the item. */
struct print prints_take_tagged(struct fingerprints *, uint64_t hash, uint32_t weight);
static inline bool fingerprints_take(struct fingerprints *p, uint64_t hash, uint32_t weight)
{
    return prints_take_tagged(p, hash, weight).found;
}
/* Looks up a key, and sets these bits in its tag. The result has the old tag. */
struct print prints_set_tag_bits(struct fingerprints *, uint64_t hash, unsigned bits);
/* Changes the capacity, and removes surplus entries. */
void fingerprints_set_capacity(struct fingerprints *, uint64_t capacity);
uint64_t fingerprints_weight(const struct fingerprints *);
/* Returns the number of entries. This counts all of them, so it is slow. */
uint64_t fingerprints_count(const struct fingerprints *);
size_t fingerprints_bytes(const struct fingerprints *);
/* Returns true while a large table is so empty that new entries often cause page faults. */
bool fingerprints_are_untouched(const struct fingerprints *);
void fingerprints_check(const struct fingerprints *);

#endif
