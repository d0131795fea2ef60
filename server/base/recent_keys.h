/* recent_keys.h - remembers when something last happened to a key, for example a delete.
 *
 * The table has a fixed size and is set-associative, so a key may replace the oldest one of its set. Any
 * thread may use it without a lock. Zero bytes are an empty table. */
#ifndef CORRAL_RECENT_KEYS_H
#define CORRAL_RECENT_KEYS_H

#include <stdatomic.h>
#include <stdint.h>

#include "server/base/clock.h"

enum { RECENT_SETS = 2048, RECENT_WAYS = 4, RECENT_TIME_BITS = 40 };
#define RECENT_TIME_MASK ((UINT64_C(1) << RECENT_TIME_BITS) - 1)

struct recent_keys {
    _Atomic uint64_t words[RECENT_SETS][RECENT_WAYS]; /* the upper bits of a hash, and the steady clock */
};

/* Returns the word of this key, or else the oldest one of its set. */
static inline _Atomic uint64_t *recent_keys_word(struct recent_keys *recent, uint64_t key)
{
    _Atomic uint64_t *set = recent->words[key % RECENT_SETS], *oldest = set;

    for (_Atomic uint64_t *word = set; word < set + RECENT_WAYS; word++) {
        if (*word != 0 && (*word ^ key) <= RECENT_TIME_MASK)
            return word;
        if ((*word & RECENT_TIME_MASK) < (*oldest & RECENT_TIME_MASK))
            oldest = word;
    }
    return oldest;
}

static inline void recent_keys_note(struct recent_keys *recent, uint64_t key, instant now)
{
    atomic_store_explicit(recent_keys_word(recent, key),
                          (key & ~RECENT_TIME_MASK) | ((uint64_t)now.ms & RECENT_TIME_MASK),
                          memory_order_relaxed);
}

/* Returns true if the key was noted less than `within` before `now`, or later. */
static inline bool recent_keys_has(struct recent_keys *recent, uint64_t key, instant now, span within)
{
    uint64_t word = *recent_keys_word(recent, key), earliest = (uint64_t)(now.ms - within.ms + 1);

    return word != 0 && (word ^ key) <= RECENT_TIME_MASK &&
           ((word - earliest) & RECENT_TIME_MASK) < RECENT_TIME_MASK / 2;
}

/* Returns how long ago the key was noted. Call it only after recent_keys_has(). */
static inline uint32_t recent_keys_age_ms(struct recent_keys *recent, uint64_t key, instant now)
{
    int32_t ms = (int32_t)((uint64_t)now.ms - *recent_keys_word(recent, key));

    return ms > 0 ? (uint32_t)ms : 0;
}

static inline void recent_keys_remove(struct recent_keys *recent, uint64_t key)
{
    _Atomic uint64_t *word = recent_keys_word(recent, key);

    if ((*word ^ key) <= RECENT_TIME_MASK)
        *word = 0;
}

#endif
