/* forgotten.h - keys that clients may be loading, although fetching.h does not count these loads.
 *
 * That table has a fixed size, gives up on slow loads, and leaves out kinds of keys that are rarely stored.
 * Their values may still come, and must be refused if a delete or an invalidation has overtaken them.
 *
 * - Bloom filters hold the keys. There is one for each period in which loads time out, and it knows how many
 *   groups had been dropped before its first load. A false positive can only cost a value whose group has
 *   just been dropped.
 * - A table holds those keys that were also deleted, and are known to be copies. It has long fingerprints,
 *   because a false positive could cost any value. If it is full, all forgotten keys with a rule count as
 *   deleted.
 *
 * Keys are hashes. Any thread may call these functions, and they take no other lock under their own. */
#ifndef CORRAL_FORGOTTEN_H
#define CORRAL_FORGOTTEN_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#include "server/base/clock.h"

enum {
    FORGOTTEN_PERIODS = 8,
    FORGOTTEN_WORDS = 1 << 14, /* of each filter */
    FORGOTTEN_SETS = 1 << 12,
    FORGOTTEN_WAYS = 8,
};

/* Zero bytes are an empty one. */
struct forgotten {
    /* The words of one key in all filters share a cache line. */
    alignas(64) _Atomic uint64_t words[FORGOTTEN_WORDS][FORGOTTEN_PERIODS];
    struct forgotten_delete {
        _Atomic uint64_t key;
        _Atomic int64_t until_ms;
    } deletes[FORGOTTEN_SETS][FORGOTTEN_WAYS];
    struct forgotten_period {
        _Atomic int64_t until_ms;
        _Atomic uint32_t drops;
    } periods[FORGOTTEN_PERIODS];
    _Atomic int64_t longest_ms; /* for how long after its miss a value is expected; set by the owner */
    _Atomic int64_t until_ms;   /* the end of the last period */
    _Atomic int64_t all_deleted_until_ms;
    pthread_mutex_t lock; /* for changes of anything but single words */
};

/* All forgotten loads of one key. */
struct forgotten_load {
    instant until;   /* no value is expected from then on; ms 0: there is no load */
    uint32_t drops;  /* the lower half of the number of the last drop before the first miss */
    bool is_deleted; /* the key is a copy, and was deleted since */
};

void forgotten_add(struct forgotten *forgotten, uint64_t key, struct forgotten_load load, instant now);
struct forgotten_load forgotten_find(const struct forgotten *forgotten, uint64_t key, bool has_rule,
                                     instant now);
/* Call this when a key is deleted that is known to be a copy. */
void forgotten_deleted(struct forgotten *forgotten, uint64_t key, instant now);
/* Call this when all keys are deleted. It concerns only those with a rule. */
void forgotten_flushed(struct forgotten *forgotten);

static inline bool forgotten_is_empty(const struct forgotten *forgotten, instant now)
{
    return now.ms >= atomic_load_explicit(&forgotten->until_ms, memory_order_relaxed);
}

/* Returns until when the value for this miss is expected. */
static inline instant forgotten_deadline(const struct forgotten *forgotten, instant missed)
{
    return after(missed, (span){atomic_load_explicit(&forgotten->longest_ms, memory_order_relaxed)});
}

#endif
