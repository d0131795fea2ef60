/* store_inside.h - the structs of the store that store.c, read.c, edit.c and sampling.c share. */
#ifndef CORRAL_STORE_PRIVATE_H
#define CORRAL_STORE_PRIVATE_H

#include "cluster/slot.h"
#include "server/evict/auto.h"
#include "server/store/copied.h"
#include "server/store/eviction/keep_full.h"
#include "server/store/eviction/keep_watch.h"
#include "server/store/eviction/overdraft.h"
#include "server/store/prefetch_queue.h"

/* events of sampled keys that a worker collects before it sends them to the shadows */
enum { SAMPLE_RING = 32 };

struct sample {
    struct shadow_item item;
    uint8_t event; /* enum sample_op */
};
struct sample_ring {
    uint32_t count;
    uint64_t reads;       /* all reads, also of keys that are not in the sample */
    uint64_t last_queued; /* the hash of the key that was used last, if sample_queue.h has got it; or 0 */
    struct sample samples[SAMPLE_RING];
};

/* The shadows of the store, if there are any; see sampling.h. */
struct sampling {
    /* a key is in the sample if shadow_draw() of its hash is below this. 0: there are no shadows */
    _Atomic uint64_t threshold;
    /* the policy that allkeys-auto has chosen. NULL: the policy is configured, not chosen */
    _Atomic(const struct evict_type *) wanted;
    struct sample_queue *queue;
    /* protects all following fields. A thread that needs several locks takes this one last */
    pthread_mutex_t lock;
    struct shadows *shadows;
    struct evict_auto *autos; /* the first shadows are its candidates */
    bool curve;               /* the last shadows are the points of the curve */
    uint32_t items;
    unsigned count;
    struct shadow_kind kinds[SHADOWS_MAX];
    uint64_t capacities[SHADOWS_MAX]; /* the capacities that the shadows currently have */
    uint64_t built;                   /* how often new shadows were made */
    uint64_t reads;                   /* sampled reads since the window of the curve was last aged */
};

/* The dictionaries of the store, see training.h. */
struct training {
    _Atomic(struct dictionary *) dictionaries[PACK_NUMBERS]; /* by their numbers */
    _Atomic uint64_t bytes;                                  /* memory that they use */
    _Atomic uint64_t freed;                                  /* how many dictionaries were freed */
    _Atomic uint64_t copies_bytes;                           /* of all plain_copies */
    _Atomic bool is_early;                                   /* see store_pack_early() */
    /* protects the following fields. A thread that needs a shard, too, takes this lock first */
    pthread_mutex_t lock;
    enum store_packing mode;
    bool has_packers;             /* all workers and shards have what they need to pack and unpack */
    struct shared_packer *shared; /* for the shards: as many as there are workers, or shards */
    struct store_local *locals;   /* of all workers */
    struct trainer *trainer;      /* exists as soon as packing was on */
};

struct store {
    struct shard *shards;
    uint32_t shards_len;
    void *block; /* the memory that contains this struct */
    struct segment_pool *pools;
    uint32_t pools_len;
    uint64_t memory_addressable; /* the highest memory_max that the pools can address */
    uint32_t shard_shift;        /* the top bits of a hash select the shard */
    uint64_t seed;
    unsigned workers;
    _Atomic bool has_marks; /* false: all of `marks` are 0 */
    uint64_t collection_max;
    _Atomic uint64_t item_max, memory_max;
    _Atomic(enum evict_scope) scope; /* that of the shards, for threads without a lock */
    struct sampling *sampling;
    struct write_times *write_times; /* NULL outside of a cluster */
    struct training training;
    struct groups *groups;
    _Atomic(struct followed *) followed; /* NULL: the option max-age was never set */
    struct copied *copied;               /* copied.h; NULL: no other node has copies of items */
    /* a thread that needs this lock and that of a shard takes this one first */
    pthread_mutex_t drops_lock;
    _Atomic(struct keep_rules *) keep_rules; /* keep.h; NULL: the option was never set */
    /* Each request reads some of the fields above, so those that change often have their own cache lines. */
    struct lending lending;
    alignas(64) _Atomic uint64_t next_cas;
    alignas(64) _Atomic uint64_t debt; /* of all shards, see overdraft.h */
    alignas(64) struct keep_total kept;
    alignas(64) _Atomic int64_t
        flushed_ms[STORE_DATABASES_MAX];             /* when each database was last emptied; 0: never */
    _Atomic int64_t swapped_ms[STORE_DATABASES_MAX]; /* the same for SWAPDB; 0 after a flush */
    _Atomic bool keep_always[STORE_DATABASES_MAX];
    _Atomic uint8_t owners[STORE_DATABASES_MAX]; /* see db_usage.h */
    struct {
        _Atomic uint64_t reserved, max, kept_max;
    } limits[STORE_DATABASES_MAX];                       /* struct db_limits, by owner */
    uint8_t part_of[STORE_DATABASES_MAX];                /* by owner. The shards have copies, see shares.h */
    alignas(64) _Atomic uint64_t part_bytes[PARTS_MAX];  /* the sums of what the shards have reported */
    alignas(64) _Atomic uint64_t misses[REMOVAL_CAUSES]; /* see removal_log.h */
    /* the latest second with a sampled miss (upper half), and how many there were in it (lower half) */
    _Atomic uint64_t misses_lately;
    /* For each slot, when its keys were last lost with a node (upper half), and the number of this node in
     * `actors` (lower half). */
    alignas(64) _Atomic uint64_t lost[SLOTS];
    /* how many more missed keys may count as flushed or lost */
    _Atomic int64_t vanished[REMOVAL_CAUSES];
    bool (*name_actor)(void *by, struct store_actor *actor, bool whole);
    pthread_mutex_t actors_lock;
    _Atomic uint32_t actors_next;
    struct store_actor actors[STORE_ACTORS];
    struct removals_miss latest_misses[REMOVALS_MISSES]; /* under actors_lock, like the next line */
    uint32_t misses_noted;
    _Atomic uint64_t drops_by[REMOVALS_DROPS]; /* see removals.drops */
    _Atomic int64_t keep_drops_ms;             /* until this time of the steady clock, no drop is forgotten */
    _Atomic uint64_t urgent_drops; /* the walks hurry until no items are left from drops up to this number */
    struct keep_watcher watcher;
    pthread_mutex_t marks_lock; /* for writers of `marks`. A thread that needs a shard, too, takes it first */
    /* bits of enum store_mark, for each database and first byte of a key */
    _Atomic uint8_t marks[STORE_DATABASES_MAX][UINT8_MAX + 1];
};

enum { THAWS_MAX = 64 };

/* What a worker needs for repack.h. */
struct repacking {
    uint32_t turn;              /* the shard in which the worker has packed last */
    uint64_t left_plain;        /* bytes that it has stored since it last found nothing to pack */
    int64_t debt;               /* bytes that it has to pack even if it has no time left */
    uint64_t unpack_ticks;      /* all time that its reads have needed for unpacking */
    bool thaws;                 /* its reads choose values to be made plain */
    uint32_t passed;            /* reads that could have chosen one */
    struct long_job *long_job;  /* NULL unless the worker has packed a long value lately */
    struct unpack_ahead *ahead; /* the same for unpacking */
    uint32_t chosen_len;
    struct {
        uint64_t hash;
        item_ref ref;
    } chosen[THAWS_MAX];
};

struct store_local {
    struct store *store;
    void *owner;      /* passed to observers as `by` */
    instant steady;   /* ms 0: not set yet */
    uint8_t *scratch; /* buffer for values that an edit reads from the item that it replaces */
    size_t scratch_cap;
    enum overdraft overdraft;
    uint64_t changes;                                      /* see store_changes_by() */
    void (*check_key)(void *owner, const struct key *key); /* see store_local_check_keys() */
    struct prefetch_queue prefetches;
    struct own_writes own;
    struct keep_changes keep_changes;
    bool expects_locks;     /* see store_expect_locks() */
    bool keep_was_full;     /* see store_keep_was_full() */
    enum db_limit db_limit; /* see store_db_limit_reached() */
    bool exceeds_db_max;    /* the item that is being refused is larger than db-maxmemory */
    /* misses of this worker that no new key has followed yet, see evict_type.unasked */
    uint32_t open_misses;
    int32_t misses_to_probe;       /* so many misses pass before the next probe; see removal_log.h */
    struct touch_ring *rings;      /* one for each shard */
    const struct shard *crowded;   /* where this worker last had to wait for the lock */
    uint64_t crowded_at;           /* and when, in ticks */
    uint64_t tags[STORE_TAGS_MAX]; /* tags of the item that is being written */
    struct sample_ring samples;
    struct packer *packer;   /* exists if a value may be packed */
    struct popular *popular; /* NULL: the worker has not unpacked many values yet */
    uint32_t unpacked;       /* number of values that it had unpacked until then */
    /* clients that this worker has noted in store->actors, by their ids */
    struct known_actor {
        uint64_t client;
        const char *command;
        uint32_t number; /* 0: none */
    } actors[16];
    _Atomic uint8_t
        unpacks_with; /* number of the dictionary that this worker is using without a lock. 0: none */
    _Atomic uint8_t packs_with; /* the same, for packing */
    struct repacking repacking;
    struct store_local *next; /* see training.locals */
    uint64_t probes;
    struct removals_hot hot_misses[REMOVALS_HOT];
};

/* Returns a new cas. It is higher than every cas that this store has created or received. It is also
 * higher than those that another node or an earlier process created for the same key; see store.c. */
uint64_t store_new_cas(struct store *store, instant now);

/* Lets this thread's earlier writes become visible before its later reads. ThreadSanitizer does not know
 * fences. */
static inline void fence_all(void)
{
#if defined(__SANITIZE_THREAD__)
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
#else
    atomic_thread_fence(memory_order_seq_cst);
#endif
}

/* Describes the item that is about to be stored. */
static inline struct grouped grouped_in(const struct key *key, const struct store_tags *tags)
{
    return (struct grouped){.db = key->db,
                            .key = {key->data, key->len},
                            .tags = tags != NULL ? (const uint8_t *)tags->tags : NULL,
                            .tags_len = tags != NULL ? tags->len : 0};
}

static inline uint8_t owner_of(const struct store *store, unsigned db)
{
    return atomic_load_explicit(&store->owners[db], memory_order_relaxed);
}

static inline uint32_t shard_number(const struct store *store, uint64_t hash)
{
    return store->shards_len == 1 ? 0 : (uint32_t)(hash >> store->shard_shift);
}

static inline struct shard *shard_of(const struct store *store, uint64_t hash)
{
    return &store->shards[shard_number(store, hash)];
}

/* Visits all shards, each with its lock. Returns the shard behind `s` and unlocks `s`. Begin with NULL, and
 * go on until the result is NULL. */
static inline struct shard *store_lock_next(const struct store *store, struct shard *s)
{
    struct shard *next = s == NULL ? store->shards : s + 1;

    if (s != NULL)
        pthread_mutex_unlock(&s->lock);
    if (next == store->shards + store->shards_len)
        return NULL;
    pthread_mutex_lock(&next->lock);
    return next;
}

static inline uint8_t marks_at(const struct store *store, uint8_t db, uint8_t first)
{
    return atomic_load_explicit(&store->marks[db][first], memory_order_relaxed);
}

static inline uint8_t marks_of(const struct store *store, const struct key *key)
{
    if (!atomic_load_explicit(&store->has_marks, memory_order_relaxed))
        return 0;
    return marks_at(store, key->db, __builtin_expect(key->len > 0, 1) ? key->data[0] : 0);
}

void look_at_marked(const struct store *store, struct store_local *local, const struct key *key);
/* Notes that this worker has seen a key with an uncommitted change (copied.h, keep_watch.h). Call it after
 * the item was found. */
static inline void look_whether_settled(const struct store *store, struct store_local *local,
                                        const struct key *key)
{
    if (__builtin_expect(marks_of(store, key) != 0, 0))
        look_at_marked(store, local, key);
}
/* The same after a miss. Only a kept key counts then, because a crash could bring it back. */
static inline void look_whether_gone(const struct store *store, struct store_local *local,
                                     const struct key *key)
{
    if (__builtin_expect(marks_of(store, key) & MARK_KEPT, 0))
        keep_watch_read(store, local, key);
}

static inline struct bucket *home_bucket(const struct shard *s, uint64_t shape, uint64_t hash)
{
    return &s->index.buckets[index_home(shape, hash)];
}

#endif
