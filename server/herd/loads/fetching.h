/* fetching.h - remembers which keys clients are loading now, and which of these fetches a delete has
 * overtaken.
 *
 * An ordinary client that misses a key loads the value from its database and stores it, often over another
 * connection than the one that missed. So a fetch belongs to the key. For each key, this table knows how many
 * clients were sent to load it. All of them count as under way until as many values have come back, or until
 * they have taken too long.
 *
 * From these counts, it decides which readers wait, and which values are too old (stale_sets.h).
 *
 * A *load* is all fetches of a key from its first miss to its first value. If a load brings no value, or
 * takes longer than usual for its kind, the table remembers this for the next load of the same key.
 *
 * The table has a fixed size. If too many keys are being loaded at the same time, the oldest are left to
 * forgotten.h. Any thread may call these functions, also under the lock of a shard. They take the lock of a
 * set, and under it only that of forgotten.h. */
#ifndef CORRAL_FETCHING_H
#define CORRAL_FETCHING_H

#include <stdatomic.h>
#include <stdint.h>

#include "protocol/bytes.h"
#include "server/base/atomic_max.h"
#include "server/base/clock.h"
#include "server/herd/fill_profiles.h"
#include "server/herd/loads/forgotten.h"
#include "server/herd/loads/pools.h"
#include "server/base/recent_keys.h"

enum {
    FETCHING_SETS = 4096,
    FETCHING_WAYS = 4,       /* keys in a set */
    FETCHING_NAME_MAX = 512, /* see fetching_each_name() */
    FETCHING_CHANGES = 1 << 16,
    FETCHING_COUNTED = 4,    /* misses of one load that count for its kind */
    FETCHING_LOST_AFTER = 4, /* a fetch counts as lost after it has taken so many times as long as expected */
};

struct fetching {
    /* For each set one byte for each of its keys, 0 if the place is free. */
    _Atomic uint32_t tags[FETCHING_SETS];
    _Atomic uint32_t flushes; /* how often all keys were deleted at the same time */
    struct fetching_rows *rows;
    struct pools *pools;
    struct forgotten *forgotten;
    /* Until these times, values may come for loads that only another process knew; see moving_loads.h. */
    _Atomic int64_t lost_until_ms, unknown_until_ms, restarted_until_ms;
    _Atomic bool lacks_member;
    _Atomic int64_t flushed_ms;
    _Atomic uint64_t time, flushed; /* `time` counts the changes of keys with a rule */
    /* Keys share these places. A value may be refused for nothing if two other keys of its place change. */
    struct fetching_changes {
        _Atomic uint64_t last, others; /* time << 8 | tag of the last change, and the last with another tag */
    } changed[FETCHING_CHANGES];
    struct recent_keys deleted;
    struct recent_keys stale_fills; /* more commands of such a fill may follow; command/fills/open_fills.h */
};

/* Returns NULL if memory is short. */
struct fetching *fetching_new(void);
void fetching_free(struct fetching **fetching);

/* The unanswered misses of the connection over which a value comes, compared with the key's last change. */
enum fetching_own {
    OWN_UNKNOWN, /* they are not counted, because the key has no rule */
    OWN_NONE,
    OWN_FRESH, /* the last one came after the change */
    OWN_OLD    /* all came before it */
};

/* What the callers know about a request, and about keys of this kind. */
struct fetching_by {
    uint64_t key;      /* the hash of the key, which includes the database */
    struct slice name; /* only needed if the key can move to another node, like `db` */
    uint8_t db;
    uint64_t client;
    uint8_t address;      /* see addresses.h */
    uint64_t transaction; /* differs for each transaction and script; 0: the request is part of none */
    instant now;
    bool pooled; /* values of this kind often come over another connection than their miss */
    enum own_lock lock;
    bool is_optional;      /* the miss is that of a field, which may never get a value */
    bool is_value;         /* the request stores a value. Only then are the next fields set */
    bool tagged;           /* it has tags */
    bool replaces;         /* the key has a different one */
    bool partial;          /* it may be only some fields of a hash, */
    bool adds_fields;      /* and its miss may have brought other fields already */
    bool may_be_uncounted; /* it may answer a miss that the table does not count */
    bool serves_many;      /* several threads use its connection */
    bool was_shared;       /* fetching_is_shared(), before this value has shown anything */
    enum fetching_own own;
    bool missed_twice; /* at least two of these misses came after the connection's last value */
    bool copies;       /* somebody has said that such values can be loaded again */
    bool limited;      /* the key has a max-age */
    uint64_t drops;    /* the number of the last drop of any group of keys (groups/groups.h) */
    uint64_t dropped;  /* the number of the last drop that concerns this key; 0: none */
    unsigned first;    /* number of clients that may load the key before others wait; 0 and 1 are the same */
    span late;         /* after this time, a fetch is overdue, and more clients are sent */
    bool one;          /* only one more at a time */
    bool backs_off;    /* each of them gets twice the time of the one before */
    bool expects_slow; /* the rule has a `lease` or a long `park` */
    /* So long a request waits for fetches that were overtaken, or for a client that may be its own. */
    span brief;
    span for_itself;  /* the rule may allow a longer wait for such a client */
    span lost_after;  /* after this time, no reader waits for a fetch */
    span longest;     /* lease-max-ms */
    bool tracks_slow; /* a rule or a drop shows that the key is a copy */
    /* The first value usually comes this long after the miss; 0: unknown. A request that cannot wait for so
     * long does not wait at all. */
    span took;
    span slowest;     /* with a rule: how long the slowest keys of this kind take */
    span max_wait;    /* how long this request may wait */
    bool takes_old;   /* the request gets an old value instead of waiting, so it loses no time */
    bool refreshes;   /* the key still has a value; see refresh.h */
    bool blocked;     /* the request cannot wait, because its connection is needed for other requests */
    bool polls;       /* the request occupies no connection while it waits; see polls.h */
    bool teaches;     /* if this miss begins a load, the caller wants to learn from it (fill_profiles.h) */
    uint32_t waiting; /* how many requests wait for the key */
    bool waits;       /* the request has been waiting for this key */
    instant began;    /* if it has: since when */
    /* Before clients load a key, they read it again over the same connection, for example after they have
     * locked it */
    bool looks_twice;
    const struct store *store; /* knows the time of `dropped`; NULL: it was just now */
};

enum { FETCHING_BURST_PART = 10 }; /* readers within a tenth of the load time count as simultaneous */

/* Returns true if a load that usually takes so long will end within `ms`, even if it is a little slower. */
static inline bool fetching_fits(int64_t took_ms, int64_t ms)
{
    return took_ms + took_ms / 8 <= ms;
}

/* Returns true if several threads are known to use the client's connection. */
static inline bool fetching_is_shared(const struct fetching *fetching, const struct fetching_by *by)
{
    return by->pooled || pools_marks(fetching->pools, by->client) != 0;
}

/* Returns true if the key was dropped with a group after the drop whose number has this lower half. */
static inline bool fetching_was_dropped(const struct fetching_by *by, uint32_t drops)
{
    return by->dropped != 0 && (int32_t)((uint32_t)by->dropped - drops) > 0;
}

enum fetching_answer {
    FETCH_SENT,  /* the client loads the key */
    FETCH_AGAIN, /* the client is loading it already, and has only asked again */
    FETCH_WAIT,  /* other clients are loading it; `until` says when to ask again */
    /* The same, but perhaps this client is loading it, and has only asked again, for example because it has
     * locked the key. So it must ask again at `until` even if other requests wait in front of it. */
    FETCH_WAIT_FOR_ITSELF,
    FETCH_SENT_ALL, /* the client loads the key, and all that wait must ask again: its pool is too small */
    FETCH_SENT_LATE /* the client loads the key, because no value has come in time */
};
struct fetching_miss {
    instant until;
    /* Only the first misses of a load count for the kind of the key, so that one key cannot decide for all.
     * The others repeat them, and so do those of later loads until there is a value. */
    bool counts, repeats;
    bool wasted_wait; /* the request has waited in vain, and this is news about the key */
};
/* Call this a moment before fetching_missed(), so that its cache misses overlap. */
void fetching_prefetch(struct fetching *fetching, uint64_t key);
/* Call this when a client has missed the key. If `may_wait` is false, the client never waits. */
enum fetching_answer fetching_missed(struct fetching *fetching, const struct fetching_by *by, bool may_wait,
                                     struct fetching_miss *miss);

/* The same for a miss that is unlikely to begin a load. Its value is judged, but no reader waits for it. */
void fetching_missed_quietly(struct fetching *fetching, const struct fetching_by *by);
/* The same for a first miss, which needs no time limits in `by`. Returns false if the key has a row. */
bool fetching_missed_first(struct fetching *fetching, const struct fetching_by *by, bool *counts);

/* Adds a fetch to a load whose first value has come (reload.h). No reader waits for it. */
void fetching_reload(struct fetching *fetching, const struct fetching_by *by);

/* Call this if no reader should wait for the client's value. If it `has_miss`, this may still come. */
void fetching_left(struct fetching *fetching, uint64_t key, uint64_t client, bool has_miss);
/* Call this when the client's connection closes. Returns false if it was not loading the key. */
bool fetching_disconnected(struct fetching *fetching, uint64_t key, uint64_t client);
/* Returns true if a client was sent to refresh the key after `earliest`, and no value has come since. */
bool fetching_refreshes(struct fetching *fetching, uint64_t key, instant earliest);
/* Call this when the value has changed. If a client is refreshing it, this counts like a delete. */
void fetching_overtake_refresh(struct fetching *fetching, uint64_t key);
/* Returns true if the client is loading the key. */
bool fetching_has(struct fetching *fetching, uint64_t key, uint64_t client);

/* Returns true if a request for this key would have to wait. Changes nothing. */
bool fetching_is_loaded(struct fetching *fetching, const struct fetching_by *by);

/* Returns true if no load of the key is under way, or if all of them are overdue. */
bool fetching_is_idle(struct fetching *fetching, const struct fetching_by *by);

/* Returns true if a value that comes now may be refused, because the key or some group was invalidated while
 * a client was loading the key. */
bool fetching_may_be_old(struct fetching *fetching, const struct fetching_by *by);

/* Each verdict is stricter than the one before. */
enum stale_verdict {
    VALUE_STORE,
    VALUE_PROBATION, /* store it for at most lease-max-ms */
    VALUE_IGNORE,    /* keep the cached value, which is a fresh one of the same stampede */
    VALUE_DELETE,    /* delete a different cached value, because either may be the newer one */
    VALUE_PURGE,     /* delete even an equal one, because it may have replaced a writer's */
};
struct fetching_value {
    enum stale_verdict verdict;
    bool answers;    /* the key had an open miss */
    bool is_old;     /* it was probably loaded before a delete */
    bool late;       /* its connection has only missed the key before a change */
    bool ends_fetch; /* the miss is recent. Only then is the rest set */
    struct fill_sample sample;
    /* One value of a load reports that too many clients have loaded the key, and if their connections have
     * kept them from waiting, or their transactions. */
    enum { CROWD_NONE, CROWD_LOADED, CROWD_BLOCKED, CROWD_ATOMIC } crowd;
    enum lock_sign sign;
    unsigned spare; /* how many other fetches are under way */
    instant last_miss;
    span slowest; /* how long the slowest recent load of this key took until its first value */
};
/* Call this when a client stores a value. `value` has no data if it is unknown. */
struct fetching_value fetching_stored(struct fetching *fetching, const struct fetching_by *by,
                                      struct slice value);
/* The same for the usual case, in which there is nothing to decide or to learn. Returns false if this is not
 * such a case. Then call fetching_stored(). */
bool fetching_stored_simply(struct fetching *fetching, uint64_t key, uint64_t client, uint64_t drops);
/* Call this when a client deletes the key, whether it exists or not. */
void fetching_deleted(struct fetching *fetching, const struct fetching_by *by);

/* ---- keys that move to another node ---- */

struct row;
/* Removes the row of the key, and copies it. Returns false if no value is expected. */
bool fetching_extract(struct fetching *fetching, const struct fetching_by *by, struct row *row);
/* Adds such a row. Loads that are left from an earlier stay of the key are forgotten. */
void fetching_insert(struct fetching *fetching, const struct fetching_by *by, const struct row *row);
/* Returns until when values may come for forgotten loads of keys with a rule. */
instant fetching_forgets_copies_until(const struct fetching *fetching);
/* Visits the keys whose values may still come. Those longer than FETCHING_NAME_MAX count as forgotten. */
typedef void fetching_visitor(void *arg, uint8_t db, struct slice name);
void fetching_each_name(struct fetching *fetching, instant now, fetching_visitor *visit, void *arg);

/* ---- changes of keys with a rule ---- */

static inline uint64_t fetching_time(const struct fetching *fetching)
{
    return atomic_load_explicit(&fetching->time, memory_order_acquire);
}
/* Returns the byte for a key. It is never 0. */
static inline uint32_t fetching_tag(uint64_t key)
{
    return (uint8_t)(key >> 32) != 0 ? (uint8_t)(key >> 32) : 1;
}
/* Call this when the key was changed or deleted. */
static inline void fetching_changed(struct fetching *fetching, uint64_t key)
{
    struct fetching_changes *place = &fetching->changed[key % FETCHING_CHANGES];
    uint64_t last = place->last, tag = fetching_tag(key);

    do
        atomic_max(&place->others, (uint8_t)last != tag ? last : 0);
    while (!atomic_compare_exchange_weak(&place->last, &last, ++fetching->time << 8 | tag));
}
/* Returns true if the key has changed since fetching_time() returned `time`. */
static inline bool fetching_has_changed(const struct fetching *fetching, uint64_t key, uint64_t time)
{
    const struct fetching_changes *place = &fetching->changed[key % FETCHING_CHANGES];
    uint64_t last = place->last, change = (uint8_t)last == fetching_tag(key) ? last : place->others;

    return change >> 8 > time || fetching->flushed > time;
}
/* Call this when all keys were deleted at the same time. */
static inline void fetching_flushed(struct fetching *fetching)
{
    atomic_max(&fetching->flushed, ++fetching->time);
    fetching->flushed_ms = clock_steady().ms;
    atomic_fetch_add_explicit(&fetching->flushes, 1, memory_order_release);
    forgotten_flushed(fetching->forgotten);
}

/* Returns false if no client loads this key. The result may be true by chance. This takes no lock, and reads
 * 4 bytes, so that ordinary writes stay fast. */
static inline bool fetching_knows(const struct fetching *fetching, uint64_t key)
{
    uint32_t tags = atomic_load_explicit(&fetching->tags[key % FETCHING_SETS], memory_order_relaxed);

    tags ^= fetching_tag(key) * 0x01010101u;
    return ((tags - 0x01010101u) & ~tags & 0x80808080u) != 0; /* one of the bytes is 0 now */
}

#endif
