#include "server/herd/fetch_times.h"

#include <stdatomic.h>
#include <stdlib.h>

/* If a fetch takes longer than LONGEST_MS, it has failed, and the next store is an independent write. The
 * clocks of two workers never differ by AHEAD_MS. */
enum { PLACES = 1 << 14, LONGEST_MS = 60 * 1000, AHEAD_MS = 1000 };

struct fetch_times {
    /* | hash: 24 | keys: 8 | time in ms: 32 |, or 0 if the place is free */
    _Atomic uint64_t places[PLACES];
};

struct fetch_times *fetch_times_new(void)
{
    return calloc(1, sizeof(struct fetch_times));
}

void fetch_times_free(struct fetch_times **times)
{
    free(*times);
    *times = NULL;
}

/* Returns how long ago the miss was noted. This may have happened in another worker, whose clock may be
 * slightly ahead. */
static uint32_t age_of(uint64_t place, instant steady)
{
    uint32_t ms = (uint32_t)steady.ms - (uint32_t)place;

    return ms < UINT32_MAX - AHEAD_MS ? ms : 0;
}

static bool is_of(uint64_t place, uint64_t hash)
{
    return place != 0 && place >> 40 == hash >> 40;
}

void fetch_times_missed(struct fetch_times *t, uint64_t hash, uint32_t keys, instant steady)
{
    _Atomic uint64_t *at = &t->places[hash % PLACES];
    uint64_t place = atomic_load_explicit(at, memory_order_relaxed);

    if (is_of(place, hash) && age_of(place, steady) <= LONGEST_MS)
        return;
    if (keys > FETCH_KEYS_MAX)
        keys = FETCH_KEYS_MAX;
    atomic_store_explicit(at, hash >> 40 << 40 | (uint64_t)keys << 32 | (uint32_t)steady.ms,
                          memory_order_relaxed);
}

struct fetch_time fetch_times_take(struct fetch_times *t, uint64_t hash, instant steady)
{
    _Atomic uint64_t *at = &t->places[hash % PLACES];
    uint64_t place = atomic_load_explicit(at, memory_order_relaxed);
    const struct fetch_time unknown = {0, 1};
    uint32_t ms;

    if (!is_of(place, hash))
        return unknown;
    atomic_store_explicit(at, 0, memory_order_relaxed);
    ms = age_of(place, steady);
    if (ms > LONGEST_MS)
        return unknown;
    return (struct fetch_time){ms > 0 ? ms : 1, (uint8_t)(place >> 32)};
}
