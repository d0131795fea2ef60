/* fetching.h - remembers which keys clients are loading now, and which of these fetches a delete has
 * overtaken.
 *
 * An ordinary client that misses a key loads the value from its database and stores it, often over another
 * connection than the one that missed. So a fetch belongs to the key. For each key, this table knows how many
 * clients were sent to load it. All of them count as under way until as many values have come back, or until
 * they have taken too long.
 *
 *          | a client is sent | a value comes              | the key is deleted
 *   -------+------------------+----------------------------+-------------------
 *   quiet  | fresh            | new                        | quiet
 *   fresh  | fresh            | new                        | old
 *   old    | mixed            | old                        | old
 *   mixed  | mixed            | new if proven, see below   | old
 *
 * quiet: no fetch is under way. fresh: the key was not deleted since the first one began. old: all fetches
 * began before the last delete, so their values may be older than it. mixed: some began before it, and some
 * after it. The key becomes quiet when the last fetch has ended.
 *
 * The node cannot see from which fetch a value comes. If a connection has missed the key after the delete,
 * its next value counts as new, unless the connection is *shared* by several threads. It is known to be
 * shared once it has stored a value that another connection had missed, or two values for two misses at the
 * same time. The old fetches still count as under way. So if the node has believed the wrong value, the next
 * one deletes it. Any other value of a mixed key only counts as new when it has come more often than there
 * are old fetches: then at least one of them began after the delete.
 *
 * An old value is refused if it is a copy: a rule says so, or the key was not deleted but invalidated, alone
 * or with a group of keys. For this, each fetch remembers how many drops of groups came before it.
 *
 * The table has a fixed size. If too many keys are being loaded at the same time, it forgets the oldest, and
 * their values are stored like any other. Any thread may call these functions, also under the lock of a
 * shard. They take the lock of a stripe, and no other lock under it. */
#ifndef CORRAL_FETCHING_H
#define CORRAL_FETCHING_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "protocol/bytes.h"
#include "server/base/clock.h"

enum {
    FETCHING_SETS = 4096,
    FETCHING_WAYS = 4, /* keys in a set */
    FETCHING_CHANGES = 1 << 17,
};

struct fetching_rows;
struct fetching {
    /* For each set one byte for each of its keys, 0 if the place is free. */
    _Atomic uint32_t tags[FETCHING_SETS];
    _Atomic uint32_t flushes; /* how often all keys were deleted at the same time */
    struct fetching_rows *rows;
    /* For keys with a rule: how many changes there were, and the number of the last change of each key, by
     * its hash. If two keys share a place, a value may be refused for nothing. */
    _Atomic uint64_t time, flushed, changed[FETCHING_CHANGES];
};

/* Returns NULL if memory is short. */
struct fetching *fetching_new(void);
void fetching_free(struct fetching **fetching);

/* What the callers know about a request, and about keys of this kind. */
struct fetching_by {
    uint64_t key; /* the hash of the key, which includes the database */
    uint64_t client;
    uint32_t turn; /* differs for each batch of requests of each client; 0: unknown */
    instant now;
    bool trusts; /* a value may count as new because of the connection over which it comes */
    /* The client has missed the key after its last change. The caller may know this although the table only
     * counts this fetch. */
    bool in_time;
    bool copies; /* somebody has said that such values can be loaded again */
    /* Values of a mixed key are not refused, because the caller lets them live only briefly. */
    bool limited;
    uint64_t drops;   /* the number of the last drop of any group of keys (groups/groups.h) */
    uint64_t dropped; /* the number of the last drop that concerns this key; 0: none */
    unsigned first;   /* number of clients that may load the key before others wait; 0 and 1 are the same */
    span late;        /* after this time, a fetch is overdue, and more clients are sent */
    bool one;         /* only one more at a time */
    /* So long a request waits for fetches that were overtaken, or for a client that may be its own. */
    span brief;
    span most; /* after this time, a fetch counts as lost */
    /* The first value usually comes this long after the miss; 0: unknown. A request that cannot wait for so
     * long does not wait at all. */
    span took;
    span patience; /* how long this request may wait */
    bool waits;    /* the request has been waiting for this key */
    instant began; /* if it has: since when */
    /* Before clients load a key, they read it again over the same connection, for example after they have
     * locked it */
    bool looks_twice;
};

enum fetching_answer {
    FETCH_SENT,  /* the client loads the key */
    FETCH_AGAIN, /* the client is loading it already, and has only asked again */
    FETCH_WAIT,  /* other clients are loading it; *until says when to ask again */
    /* The same, but perhaps this client is loading it, and has only asked again, for example because it has
     * locked the key. So it must ask again at *until even if other requests wait in front of it. */
    FETCH_WAIT_FOR_ITSELF,
    /* The client loads the key, and all that wait for it must ask again, because its pool has too few
     * connections: no value came in time, so this connection was told to load the key, and another thread has
     * used it at once. So threads are waiting for connections, perhaps the one that has the value. */
    FETCH_SENT_ALL,
    FETCH_SENT_LATE /* the client loads the key, because no value has come in time */
};
/* Call this when a client has missed the key. If `may_wait` is false, the client never waits. */
enum fetching_answer fetching_missed(struct fetching *fetching, const struct fetching_by *by, bool may_wait,
                                     instant *until);

/* Call this if the client will not load the key after all. Returns false if it was not loading it. */
bool fetching_left(struct fetching *fetching, uint64_t key, uint64_t client);
/* Returns true if the client is loading the key. */
bool fetching_has(struct fetching *fetching, uint64_t key, uint64_t client);
/* Returns true if only this client loads the key, and if it has read the key again without getting the value.
 */
bool fetching_was_hurried(struct fetching *fetching, uint64_t key, uint64_t client);

/* Returns true if a request for this key would have to wait. Changes nothing. */
bool fetching_is_loaded(struct fetching *fetching, const struct fetching_by *by);

/* Returns true if a value that comes now may be refused, because the key or some group was invalidated while
 * a client was loading the key. */
bool fetching_may_be_old(struct fetching *fetching, const struct fetching_by *by);

struct fetching_value {
    bool fills; /* the value ends a fetch */
    /* The value belongs to the latest misses of the key. All clients of a herd store their values at nearly
     * the same time. If one comes later, its client has probably not asked for the key at all. */
    bool answers;
    bool old;          /* the value may be older than a delete */
    bool refused;      /* the value must not be stored, because it is an old copy */
    bool looked_twice; /* the client that stored it had to wait for itself */
    bool strayed;      /* the client that stored it is not one that missed the key */
    bool first;        /* no value has come since the miss */
    bool in_vain;      /* requests that were waiting for this value had to be sent, too */
    bool gains;        /* others still wait for it. The caller of fetching_stored() sets this field */
    bool unsure;       /* clients were sent one after the other, so `took` may be too long */
    span took;         /* the time since the first of them was sent */
};
/* Call this when a client stores a value. `value` is a hash of it; 0: unknown. */
struct fetching_value fetching_stored(struct fetching *fetching, const struct fetching_by *by,
                                      uint32_t value);
/* Call this when a client deletes the key, whether it exists or not. */
void fetching_deleted(struct fetching *fetching, const struct fetching_by *by);

/* ---- changes of keys with a rule ---- */

static inline uint64_t fetching_time(const struct fetching *fetching)
{
    return atomic_load_explicit(&fetching->time, memory_order_acquire);
}
static inline uint64_t fetching_next_time(struct fetching *fetching)
{
    return atomic_fetch_add_explicit(&fetching->time, 1, memory_order_acq_rel) + 1;
}
/* Call this when the key was changed or deleted. */
static inline void fetching_changed(struct fetching *fetching, uint64_t key)
{
    atomic_store_explicit(&fetching->changed[key % FETCHING_CHANGES], fetching_next_time(fetching),
                          memory_order_release);
}
/* Returns true if the key has changed since fetching_time() returned `time`. */
static inline bool fetching_has_changed(const struct fetching *fetching, uint64_t key, uint64_t time)
{
    return atomic_load_explicit(&fetching->changed[key % FETCHING_CHANGES], memory_order_acquire) > time ||
           atomic_load_explicit(&fetching->flushed, memory_order_acquire) > time;
}
/* Call this when all keys were deleted at the same time. */
static inline void fetching_flushed(struct fetching *fetching)
{
    atomic_store_explicit(&fetching->flushed, fetching_next_time(fetching), memory_order_release);
    atomic_fetch_add_explicit(&fetching->flushes, 1, memory_order_release);
}

/* Returns the byte for a key. It is never 0. */
static inline uint32_t fetching_tag(uint64_t key)
{
    uint32_t tag = (uint32_t)(key >> 32) & 0xff;

    return tag != 0 ? tag : 1;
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
