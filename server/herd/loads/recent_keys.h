/* recent_keys.h - remembers when something last happened to a key, for example a delete.
 *
 * The table has a fixed size, so a key may replace another one. Any thread may use it without a lock. Zero
 * bytes are an empty table. */
#ifndef CORRAL_RECENT_KEYS_H
#define CORRAL_RECENT_KEYS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "server/base/clock.h"

enum { RECENT_KEYS = 1 << 13, RECENT_TIME_BITS = 40 };
#define RECENT_TIME_MASK ((UINT64_C(1) << RECENT_TIME_BITS) - 1)

struct recent_keys {
    _Atomic uint64_t words[RECENT_KEYS]; /* the upper bits of a key's hash, and the steady clock */
};

static inline void recent_keys_note(struct recent_keys *recent, uint64_t key, instant now)
{
    atomic_store_explicit(&recent->words[key % RECENT_KEYS],
                          (key & ~RECENT_TIME_MASK) | ((uint64_t)now.ms & RECENT_TIME_MASK),
                          memory_order_relaxed);
}

/* Returns true if the key was noted less than `within` before `now`, or later. */
static inline bool recent_keys_has(const struct recent_keys *recent, uint64_t key, instant now, span within)
{
    uint64_t word = atomic_load_explicit(&recent->words[key % RECENT_KEYS], memory_order_relaxed);
    uint64_t earliest = (uint64_t)(now.ms - within.ms + 1);

    return word != 0 && (word ^ key) <= RECENT_TIME_MASK &&
           ((word - earliest) & RECENT_TIME_MASK) < RECENT_TIME_MASK / 2;
}

static inline void recent_keys_remove(struct recent_keys *recent, uint64_t key)
{
    atomic_store_explicit(&recent->words[key % RECENT_KEYS], 0, memory_order_relaxed);
}

#endif
