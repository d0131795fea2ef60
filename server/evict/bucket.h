/* bucket.h - one cache line of a hash table, whose entries are all compared at once. */
#ifndef CORRAL_EVICT_BUCKET_H
#define CORRAL_EVICT_BUCKET_H

#include <stdint.h>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

enum { SLOTS = 16 };

struct bucket {
    uint32_t entry[SLOTS];
};
static_assert(sizeof(struct bucket) == 64, "one cache line");

#ifdef __SSE2__
static inline __m128i four_near(const uint32_t *entries, uint32_t from, uint32_t bits, uint32_t limit)
{
    __m128i four = _mm_loadu_si128((const __m128i *)(const void *)entries);
    __m128i distance =
        _mm_and_si128(_mm_sub_epi32(_mm_set1_epi32((int)from), four), _mm_set1_epi32((int)bits));

    return limit == 1 ? _mm_cmpeq_epi32(distance, _mm_setzero_si128())
                      : _mm_cmplt_epi32(distance, _mm_set1_epi32((int)limit));
}
#endif

/* Returns a mask of the slots for which these `bits` of `from - entry` are below `limit`. Unless `limit` is
 * 1, `bits` must not contain the highest bit. */
static inline unsigned slots_near(const struct bucket *b, uint32_t from, uint32_t bits, uint32_t limit)
{
#ifdef __SSE2__
    __m128i low =
        _mm_packs_epi32(four_near(b->entry, from, bits, limit), four_near(b->entry + 4, from, bits, limit));
    __m128i high = _mm_packs_epi32(four_near(b->entry + 8, from, bits, limit),
                                   four_near(b->entry + 12, from, bits, limit));

    return (unsigned)_mm_movemask_epi8(_mm_packs_epi16(low, high));
#else
    unsigned slots = 0;

    for (unsigned i = 0; i < SLOTS; i++)
        slots |= (unsigned)(((from - b->entry[i]) & bits) < limit) << i;
    return slots;
#endif
}

#endif
