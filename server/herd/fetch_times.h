/* fetch_times.h - measures how long clients need to load missing keys, without leases.
 *
 * A client that misses a key loads it elsewhere and stores it. The time between the miss and the store is the
 * time of the fetch, in milliseconds. It is only measured while the eviction policy needs it (allkeys-cost).
 *
 * An application usually loads all keys that one request has missed with one query. So the table also notes
 * how many keys share the time.
 *
 * The table has a fixed size, and the hash of a key chooses its place. If two keys have the same place, a
 * fetch is sometimes not measured, but its time never counts for the other key. Any thread may call these
 * functions. They take no lock. */
#ifndef CORRAL_FETCH_TIMES_H
#define CORRAL_FETCH_TIMES_H

#include <stdint.h>

#include "server/base/clock.h"

struct fetch_times;

enum { FETCH_KEYS_MAX = 255 };

struct fetch_time {
    uint32_t ms;   /* since the miss, at least 1. 0: unknown */
    uint32_t keys; /* how many keys that request has missed, from 1 to FETCH_KEYS_MAX */
};

/* Returns NULL if memory is short. */
struct fetch_times *fetch_times_new(void);
void fetch_times_free(struct fetch_times **times);

/* Notes that a request has missed this key, as one of `keys`. Only the first miss counts, until the key is
 * stored or the entry is too old. */
void fetch_times_missed(struct fetch_times *times, uint64_t hash, uint32_t keys, instant steady);
/* Call this when the key is stored. */
struct fetch_time fetch_times_take(struct fetch_times *times, uint64_t hash, instant steady);

#endif
