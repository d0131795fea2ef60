/* pick.h - chooses the key of the next request at random.
 *
 * The table is built once and shared by all threads. Each thread has its own state for random numbers. Zipf
 * uses the alias method: for any exponent, a choice needs one random number and one lookup. The most popular
 * keys are spread over all key numbers, so they were not written one after the other. */
#ifndef CORRAL_BENCH_LOAD_PICK_H
#define CORRAL_BENCH_LOAD_PICK_H

#include <stdint.h>

enum pick_kind { PICK_UNIFORM, PICK_ZIPF };

struct pick_table;

/* `exponent` is only used by zipf, 0 < exponent <= 5. Returns NULL if there is not enough memory. */
struct pick_table *pick_table_new(enum pick_kind kind, uint32_t keys, double exponent);
void pick_table_free(struct pick_table **t);

/* Returns 64 random bits and updates *rng, which can have any start value. */
static inline uint64_t rng_roll(uint64_t *rng)
{
    /* A Weyl sequence: each number is multiplied by a changed copy of itself, with a result of 128 bits. This
     * takes a few cycles, and the quality is good enough for a Zipf distribution over a million choices. */
    unsigned __int128 wide;

    *rng += UINT64_C(0xa0761d6478bd642f);
    wide = (unsigned __int128)*rng * (*rng ^ UINT64_C(0xe7037ed1a0b428db));
    return (uint64_t)(wide >> 64) ^ (uint64_t)wide;
}

uint32_t pick_next(const struct pick_table *t, uint64_t *rng); /* 0 .. keys-1 */

#endif
