/* store.h - the interface of the store, which holds all cached items. Other folders access items only
 * through it.
 *
 * All workers share one store. The hash of a key selects one of its shards. Each shard has an index, a
 * log of segments, an eviction policy and one lock.
 *
 * Reading takes no lock and writes to no shared memory. store_peek() finds the value and returns a
 * pointer to it. The caller copies the value and then calls store_peek_ok(), which returns false if a
 * writer changed the item in the meantime (each bucket of the index has a seqlock). In this case, the
 * caller discards the copy and calls store_peek() again.
 *
 * Writing is done by an edit. store_edit_begin() locks the shard of the key and shows the current item.
 * Then the caller may put, drop and expire as often as necessary, and finally calls store_edit_end().
 * Every operation that reads and then writes is one edit. So SET NX, INCR, APPEND and cas are atomic and
 * need only a few lines in their handlers.
 *
 * Rules:
 * (1) The store never shows an expired item.
 * (2) After a write was acknowledged, every later peek sees it, in any thread.
 * (3) The store stays below its memory limit, unless a worker allows it an overdraft (overdraft.h).
 * (4) Only the policy decides which items are evicted. */
#ifndef CORRAL_STORE_H
#define CORRAL_STORE_H

#include "protocol/bytes.h"
#include "server/base/clock.h"
#include "server/base/racy.h"
#include "server/evict/auto.h"
#include "server/groups/age_limits.h"
#include "server/groups/groups.h"
#include "server/store/blob.h"

struct store;
struct store_local; /* the part of the store that belongs to one worker, for example its buffers of hits */

enum {
    /* bytes of a key. The memcached protocol has its own limit of 250 and checks it itself */
    STORE_KEY_MAX = 32767,
    STORE_SHARDS_MAX = 1024,
    STORE_DATABASES_MAX = 256,
    STORE_TAGS_MAX = 64,                /* tags of one item */
    STORE_WRITES_TOGETHER = 128 * 1024, /* see store_edit_write() */
    /* bytes of a collection that is stored in the log. A longer collection is a blob */
    STORE_COLLECTION_PACKED_MAX = 2048,
};

/* The store's number of a database that no client can select, and that is always empty. */
enum { DATABASE_OF_NOTHING = STORE_DATABASES_MAX - 1 };

/* A key and its hash, made by store_key(). The bytes at `data` must stay valid during each call that gets
 * the key. The same name in two databases is two different keys. Items in database 0 need no extra memory
 * for the number of their database. */
struct key {
    const uint8_t *data;
    uint32_t len;
    uint8_t db;
    uint64_t hash;
};

static inline struct slice key_slice(const struct key *key)
{
    return (struct slice){key->data, key->len};
}

/* The state of an item, as a combination of bits. herd/lease.h explains what the combinations mean. */
enum item_state {
    ITEM_LIVE = 0,
    ITEM_STALE = 1, /* invalidated, but kept for readers that accept stale values */
    ITEM_WON = 2,   /* one client has the lease to load a new value. Other bits may be set, too */
    /* no value yet: a miss created the item, and the client with the lease will store the value. Without any
     * other bit: see store_edit_note() */
    ITEM_PENDING = 4,
    ITEM_NEGATIVE = 8, /* no value, because the origin has none either. This is a valid answer */
    /* a filter, not a string. Its first bytes contain its type, see filter/image.h. No other bit is set */
    ITEM_FILTER = 16,
    /* a hash, set or other collection, not a string. Its first byte contains its type, see
     * collection/collection.h. No other bit is set */
    ITEM_COLLECTION = 32,
};

/* Returns true if an ordinary read may return the value. An ordinary read is one that does not ask for
 * stale values, filters or collections. */
static inline bool state_shows(uint8_t state)
{
    return (state & (ITEM_STALE | ITEM_PENDING | ITEM_NEGATIVE | ITEM_FILTER | ITEM_COLLECTION)) == 0;
}
/* Returns true if the key exists for commands that do not need its value, for example EXISTS. The type of
 * the value does not matter. */
static inline bool state_exists(uint8_t state)
{
    return (state & (ITEM_STALE | ITEM_PENDING | ITEM_NEGATIVE)) == 0;
}
static inline bool state_is_filter(uint8_t state)
{
    return (state & ITEM_FILTER) != 0;
}
static inline bool state_is_collection(uint8_t state)
{
    return (state & ITEM_COLLECTION) != 0;
}
/* Returns true if the item has a value that is not a string. */
static inline bool state_is_typed(uint8_t state)
{
    return (state & (ITEM_FILTER | ITEM_COLLECTION)) != 0;
}

/* Data for the herd protection. Only items that use it spend memory on it.
 * An item with a grace expires at `expires`, and ordinary reads and edits do not find it afterwards. But
 * the store keeps it for another grace_ms, for readers that accept stale values. After that, no reader
 * gets the value. If the item has a lease, the store may keep it for another lease_only_ms, so that the
 * lease is not forgotten. During this time the item looks like a pending item. */
struct store_herd {
    uint32_t grace_ms;
    uint32_t lease_only_ms; /* 0 if there is no lease */
    uint32_t fill_ms;       /* how long its next load is expected to take. 0: unknown */
    uint64_t token;         /* identifies the current lease. 0: there is no lease */
    instant granted;        /* when the lease was granted, by the steady clock (base/clock.h) */
    uint32_t length_ms;     /* duration of the lease */
};
enum { STORE_LEASE_BITS = 20, STORE_LEASE_MAX_MS = (1 << STORE_LEASE_BITS) - 1 };

/* ---- life ---- */

enum evict_scope { EVICT_NOTHING, EVICT_ALLKEYS, EVICT_VOLATILE };

/* The formats of collections end at 1 GiB, and so do the frames between nodes. A collection must fit into
 * one frame with its key, even while it exceeds its limit by STORE_COLLECTION_BEYOND. */
enum { STORE_COLLECTION_MAX = 1000 << 20, STORE_COLLECTION_BEYOND = 23 << 20 };

struct store_config {
    uint64_t memory_max; /* bytes that the store may use in total */
    uint64_t item_max;   /* bytes of key + value. The store refuses larger items */
    /* collections may grow to this size, too, if it is larger. At most STORE_COLLECTION_MAX */
    uint64_t collection_max;
    unsigned shards;        /* a power of two. 0: the store chooses it from memory_max and workers */
    unsigned workers;       /* number of store_locals that will exist */
    unsigned shares;        /* number of databases that will get a share, see shares.h. It may change later */
    uint32_t segment_bytes; /* a power of two, 256 KiB to 2 MiB. 0: the store chooses it */
    enum evict_scope scope;
    const struct evict_type *policy; /* may be NULL only if scope is EVICT_NOTHING */
    /* seed for the hashes of keys and for the random numbers of the policies */
    uint64_t seed;
    bool has_write_times; /* see write_times.h */
};

/* Returns NULL if there is not enough address space or memory. Then `err` contains the reason in one
 * line. */
struct store *store_new(const struct store_config *config, char *err, size_t err_len);
void store_free(struct store **store);

struct store_local *store_local_new(struct store *store);
void store_local_free(struct store_local **local);
/* Sends the samples that this worker has collected to the shadows, if there are any. Call it as often as
 * store_tick(). */
void store_local_tick(struct store_local *local, instant now);
/* Sets the current time of the steady clock (base/clock.h), which measures the duration of leases. The
 * worker calls this whenever it reads its clocks. Before the first call, the store uses `now` instead. */
void store_local_steady(struct store_local *local, instant steady);

/* Hashes a key with the store's seed (XXH3). The caller must have checked that its length is at most
 * STORE_KEY_MAX. */
struct key store_key_in(const struct store *store, unsigned db, struct slice name);
static inline struct key store_key(const struct store *store, struct slice name)
{
    return store_key_in(store, 0, name);
}

/* ---- reading ---- */

/* For a batch of requests, first hash all keys, then call store_prefetch_bucket() for all of them, then
 * store_prefetch_items(), and then peek or edit. So their cache misses overlap. */
enum { STORE_PREFETCH_MAX = 32 };
void store_prefetch_bucket(const struct store *store, uint64_t hash);
/* `stride` is the distance between two keys in bytes. Keys without data are left out. */
void store_prefetch_items(struct store_local *local, const struct key *first, size_t stride, unsigned count);
void store_prefetch_item(const struct store *store, uint64_t hash); /* the same for a single key */

enum peek_status {
    PEEK_MISS, /* absent or expired */
    PEEK_HIT,  /* the value is in the log: copy it, then call store_peek_ok() */
    /* the value is a blob, which stays valid until the caller calls blob_unpin(). store_peek_ok() always
     * returns true */
    PEEK_BLOB
};

/* What a peek found. After PEEK_HIT, any field may be wrong until store_peek_ok() returns true. But
 * reading `len` bytes at `value` is always safe. */
struct store_peek {
    const uint8_t *value;
    uint32_t len;
    uint32_t flags;  /* memcached client flags */
    instant expires; /* ms == 0: never */
    uint64_t cas;    /* 0: no client has asked for it yet. Use store_edit_cas() to create one */
    struct blob *blob;
    uint8_t state;   /* bits of enum item_state */
    bool key_binary; /* the client sent the key in base64 (flag b of the meta commands) */
    bool expired;    /* after PEEK_MISS: the item exists, but has expired */
    /* `herd` is set. After PEEK_MISS this means that the item has expired, but is still in its grace */
    bool herded;
    bool fetched; /* another read had found the item before this peek */
    /* private: store_peek_ok() compares these */
    uint32_t seen_version, seen_generation;
    const _Atomic uint32_t *seen_bucket;
    const _Atomic uint64_t *seen_shape;
    struct store_herd herd; /* valid only if `herded` is true */
};

/* Looks up a key without a lock. If `count_hit` is false, the policy does not learn about the read (flag
 * u of the meta commands, EXISTS, TTL). */
enum peek_status store_peek(struct store *store, struct store_local *local, const struct key *key,
                            instant now, bool count_hit, struct store_peek *peek);
/* Like store_peek(), for callers that do not need the bytes of a string. It never returns PEEK_BLOB and never
 * takes a lock. `len` is the length of the value. `value` is NULL if the value is a blob or packed. */
enum peek_status store_look(struct store *store, struct store_local *local, const struct key *key,
                            instant now, bool count_hit, struct store_peek *peek);
/* Returns true if all data that the caller has read since the peek belongs to one consistent item. Call
 * it once, after copying. */
static inline bool store_peek_ok(const struct store_peek *peek)
{
    racy_fence_acquire(); /* pairs with the release fence in bucket_write_begin() */
    return atomic_load_explicit(peek->seen_bucket, memory_order_relaxed) == peek->seen_version &&
           (uint32_t)(atomic_load_explicit(peek->seen_shape, memory_order_relaxed) >> 32) ==
               peek->seen_generation;
}

/* ---- writing ---- */

enum store_status {
    STORE_OK,
    STORE_TOO_BIG,  /* over item_max or STORE_KEY_MAX */
    STORE_NO_SPACE, /* memory is full and the policy can evict nothing (redis returns OOM) */
    /* the store itself never returns this. It means that a fill came too late, see herd/protect.h */
    STORE_LATE
};

/* The tags of an item, as returned by group_tag() for their names. INVALIDATE TAG drops all items with
 * the same tag. */
struct store_tags {
    unsigned len;
    uint64_t tags[STORE_TAGS_MAX];
};

/* What to store. The value is `head` followed by `tail`. Either may be empty, and either may point into
 * the item that is being edited. If the whole value is inside `backing` and is large, the store keeps a
 * reference to `backing` instead of copying the value. */
struct store_value {
    struct slice head, tail;
    uint32_t flags;
    instant expires;
    uint8_t state;
    bool key_binary;
    /* 0: the item gets a new cas only if it had one before. Otherwise, it gets exactly this one */
    uint64_t cas;
    bool wants_cas; /* if `cas` is 0, the item gets a new one in any case */
    /* a grace needs an expiry. If the caller keeps the old expiry, it must keep the old grace, too */
    struct store_herd herd;
    bool sets_expiry; /* `expires` is a new expiry, even if it equals the old one */
    /* the memory limit does not refuse this item, because another key frees the same number of bytes next, or
     * because the caller has asked store_room_for_unevictable() */
    bool moves;
    /* The item comes from another node or from the save-file, and exists nowhere else. So keep-memory does
     * not refuse it. It gets `rank` (moved.h). */
    bool handed;
    uint8_t rank;
    /* this node or another one has stored the item before, so item_max does not refuse it */
    bool accepted;
    /* The value is not new: it was stored here or at another node before. So the limit on its age stays. */
    bool again;
    bool brief;       /* with `again`: the life of the value is limited, see groups/age_limits.h */
    bool may_be_lock; /* the client stores it only if the key does not exist; see write_times.h */
    instant created;  /* with `again`: what store_edit_created() has returned */
    const struct store_tags *tags; /* NULL: the item keeps its tags */
    struct blob *backing;
    /* private. With `again`: the item gets other tags, so a value that lacks their changes must be brief */
    bool tagged;
    /* private. The value is being changed step by step, so packing it now would be in vain */
    bool stays_plain;
    bool packed; /* private. `head` contains the value as it was stored before */
};

/* An open edit. The public fields show the current item. Every put, drop and expire updates them. */
struct store_observer;

/* Why a read or an edit must look more closely at its key, as a combination of bits. Private. */
enum store_mark {
    MARK_COPIED = 1,  /* other nodes have copies of items */
    MARK_KEPT = 2,    /* the key may be a kept one, and these are watched (keep_watch.h) */
    MARK_WATCHED = 4, /* only in an edit: its changes are reported */
    MARK_LIMITED = 8  /* only in an edit: see store_edit_limit() */
};

struct store_edit {
    bool found;
    bool expired;   /* not found, because the item has expired */
    bool graced;    /* expired, but in its grace. All fields below describe the kept item */
    bool lapsed;    /* not found, but there was a pending item whose time has expired */
    bool announced; /* the shaper knows of this change already. It is false unless the caller changes it */
    bool fetched;   /* a read has found the item since it was stored */
    /* the blob that contains a large value, so that the caller can pin it instead of copying. Otherwise
     * NULL */
    struct blob *blob;
    uint32_t flags;
    instant expires;
    uint64_t cas; /* 0: none yet */
    uint8_t state;
    bool key_binary;
    bool brief; /* nothing can make the life of this value longer, see groups/age_limits.h */
    struct store_herd herd;
    /* bytes by which store_edit_resize() may exceed store_collection_max(). It is 0 unless the caller changes
     * it */
    size_t beyond;
    /* private */
    struct slice stored; /* see store_edit_value() */
    bool packed;
    uint8_t marks; /* bits of enum store_mark */
    struct store *store;
    struct store_local *local;
    struct shard *shard;
    struct key key;
    instant now;
    /* where the item was found. This stays valid while `changes` of the shard has the same value */
    uint64_t seen_changes;
    uint32_t slot, ref;
    uint32_t limit_ms, limit_fill_ms; /* with MARK_LIMITED */
};

/* Locks the key's shard until store_edit_end(). In between, do no I/O and open no second edit. */
void store_edit_begin(struct store *store, struct store_local *local, const struct key *key, instant now,
                      struct store_edit *edit);
/* Waits for the end of an edit that another thread may have open for a key with this hash. */
void store_await_writer(struct store *store, uint64_t hash);
struct slice store_edit_unpack(const struct store_edit *edit); /* for store_edit_value() */
/* Returns the value of the item that was found or is in its grace. It stays valid until the next change of
 * the edit, or until its end. */
static inline struct slice store_edit_value(const struct store_edit *edit)
{
    return __builtin_expect(edit->packed, 0) ? store_edit_unpack(edit) : edit->stored;
}
/* Stores a new item or overwrites the old one. If the store refuses the value, the old item stays as it
 * was. If the expiry is in the past, the old item is dropped and the result is STORE_OK. */
enum store_status store_edit_put(struct store_edit *edit, const struct store_value *value);
/* Overwrites the value, whose state must be ITEM_LIVE or ITEM_COLLECTION. The flags and the expiry stay. This
 * is the fastest way to store a small value again. If the key does not exist, stores a new item. `value` must
 * not point into the old one. */
enum store_status store_edit_replace(struct store_edit *edit, struct slice value, uint8_t state);
/* Writes bytes into the value, starting at `offset`. If they reach beyond its end, the value grows, and
 * gaps are filled with zeros. If the key does not exist, or if an ordinary read would not show its value,
 * the old value counts as empty. Otherwise, the flags and the expiry stay. `bytes` must not point into
 * the item. If the store refuses the write, nothing has changed.
 *
 * The time depends on the number of written bytes, not on the length of the value, unless the value has
 * to move. It moves when it outgrows its place, or when it is large and a reader still uses it. A large
 * value that grows gets spare room, so that many small writes do not copy it each time.
 *
 * If the final value is longer than STORE_WRITES_TOGETHER bytes, readers see either all writes of one
 * edit or none. If it is shorter, they may see each write separately. */
enum store_status store_edit_write(struct store_edit *edit, size_t offset, struct slice bytes);
/* Returns the bytes of the filter or large collection that was found. The caller may change them in place
 * and must then call store_edit_changed().
 * A filter always has its own blob, even if it is small. A collection has one if it is longer than
 * STORE_COLLECTION_PACKED_MAX. The bytes are aligned to 8, and no other item shares the blob, because
 * copying such an item copies its bytes. So if another thread has pinned the blob, it is a reader, which
 * may read while the bytes change. filter/image.h explains which bytes such readers use, and why this is
 * safe. */
uint8_t *store_edit_bytes(struct store_edit *edit);
/* Changes the length of the large collection that was found, in place if possible. New bytes have
 * undefined contents. `room` is the length up to which it may later grow without moving. This reserves
 * addresses, but no memory. Observers are not informed, because readers cannot see a difference yet. If
 * the store refuses the new length, nothing has changed, with one exception: the item may have been
 * evicted to make room. In this case, `found` is false. */
enum store_status store_edit_resize(struct store_edit *edit, size_t size, size_t room);
/* Call this after changing the bytes in place. The item gets a new cas if it had one, the policy counts a
 * use of the item, and observers are informed. */
void store_edit_changed(struct store_edit *edit);
/* Removes the item if it was found or is in its grace. */
void store_edit_drop(struct store_edit *edit);
/* The same if another node has the item now, or if it is outdated. So no client has deleted it. */
void store_edit_drop_moved(struct store_edit *edit);
/* Changes only the expiry (ms == 0: never). If the new expiry is in the past, the item is dropped. If the
 * result is STORE_NO_SPACE, nothing has changed. */
enum store_status store_edit_expire(struct store_edit *edit, instant expires);
/* Changes the state, expiry, grace and lease of the item that was found or is in its grace. The value
 * stays. Observers are informed only if ordinary reads see a difference. If the new expiry is so far in
 * the past that the grace is over, too, the item is dropped. */
enum store_status store_edit_mark(struct store_edit *edit, uint8_t state, instant expires,
                                  const struct store_herd *herd);
/* Makes the value that the key has at the end of this edit brief, so that it is gone after `life` at the
 * latest. If this shortens its life, it gets the load time `fill_ms`. */
void store_edit_limit(struct store_edit *edit, span life, uint32_t fill_ms);
/* Creates a pending item without a value, which lives as long as the lease. The key must not exist, or
 * its item must be pending. Observers are not informed, because readers see no difference. */
enum store_status store_edit_reserve(struct store_edit *edit, const struct store_herd *lease);
/* Creates an item that only notes that the key does not exist, so that the key can have a cas. It has no
 * lease, and lives for this time. The key must not exist, or have such an item, whose cas then stays. */
enum store_status store_edit_note(struct store_edit *edit, span length);
/* Reads the tags of the item that was found or is in its grace. */
void store_edit_tags(struct store_edit *edit, struct store_tags *tags);
/* Replaces the tags of the item. The value stays. The item counts as written now, so earlier drops of
 * groups do not concern it. */
enum store_status store_edit_tag(struct store_edit *edit, const struct store_tags *tags);
/* Returns the item's cas. If the item has none, it gets one. Returns 0 only if there is not enough
 * memory. */
uint64_t store_edit_cas(struct store_edit *edit);
/* Gives the item a new cas if it has one. For redis clients, a new expiry is a change. memcached clients keep
 * their cas in this case. */
void store_edit_renew_cas(struct store_edit *edit);
/* Tells the policy that the item was used. */
void store_edit_touch(struct store_edit *edit);
/* Returns how often the item was used lately, or 0 if the policy does not count this. */
unsigned store_edit_frequency(struct store_edit *edit);
/* The time on the steady clock. */
instant store_edit_steady(const struct store_edit *edit);
void store_edit_end(struct store_edit *edit);
/* From now on, the shard of this edit informs the observer about changes; see store_observe(). Returns
 * false if it did so before. */
bool store_edit_observe(const struct store_edit *edit, const struct store_observer *observer);

/* ---- the whole store ---- */

/* Visits the items of one database or of all. `cursor` starts and ends at 0, like in SCAN of redis. An
 * item that exists during the whole scan is visited at least once, even if the table grows meanwhile.
 * One call visits about `count` items, or stops after ten times as many buckets. Items of other databases
 * cost no time. If the cursor comes from another store, the scan continues somewhere in the middle or
 * ends. Expired items are not visited. The callback runs while a shard is locked, so it must not call the
 * store. */
enum {
    STORE_ALL_DATABASES = STORE_DATABASES_MAX,
    /* bits of a cursor. The number of a node is added to them, and the sum must be below 2^53 */
    STORE_CURSOR_BITS = 30,
};
struct scan_item {
    struct slice key;
    size_t len;     /* of the value */
    uint64_t bytes; /* that the item uses */
    uint8_t db;
    instant expires;
    uint32_t flags;
    uint8_t state;
    bool fetched;  /* a read has found the item since it was stored */
    bool copied;   /* another node has a copy */
    bool is_large; /* see large_items.h */
    bool key_binary;
    bool brief;   /* see struct store_edit */
    uint64_t cas; /* 0: none yet */
    struct store_herd herd;
    const uint8_t *tags; /* 8 bytes for each tag, not aligned */
    unsigned tags_len;
    struct slice stored;   /* private */
    struct shard *unpacks; /* private. NULL: `stored` is the value */
};
/* Returns the value of the item, which stays valid until the callback returns. */
struct slice scan_value(const struct scan_item *item);
uint64_t store_scan(struct store *store, unsigned db, uint64_t cursor, size_t count, instant now,
                    void (*visit)(void *arg, const struct scan_item *item), void *arg);

/* Returns the cursor at which a scan would visit this key. Cursors rise during a scan. */
uint64_t store_scan_place(const struct store *store, const struct key *key);
/* Returns the limit of all cursors and places. It is a power of two, and at least 2^24. */
uint64_t store_scan_end(const struct store *store);
/* Returns a cursor somewhere in the middle of the scan, chosen by the random number `rng`. */
uint64_t store_scan_anywhere(const struct store *store, uint64_t rng);

/* Drops all items. The next calls of store_tick() return their memory to the system. */
void store_flush(struct store *store);
/* Drops all items of one database. From now on, no client sees them. If other databases have items, too,
 * the memory is freed by the next calls of store_tick(), or when it is needed. */
void store_flush_db(struct store *store, unsigned db, instant now);

/* Drops all keys of these groups in one database. From now on, no client sees them. The time does not
 * depend on the number of keys. store_tick() frees the memory, which may take minutes. Until then,
 * store_db_count() includes these items. Returns false if too many groups were dropped lately
 * (groups/groups.h). Then nothing has changed. */
bool store_drop_groups(struct store *store, const struct group_drop *drop);
/* Lets store_tick() free the items of all drops so far at full speed. Returns an argument for
 * store_has_swept(). Neither function takes a lock. */
uint64_t store_hurry_drops(struct store *store);
/* Returns true if no items are left from the drops up to this number, except for stale values. */
bool store_has_swept(const struct store *store, uint64_t number);
/* Call this when all nodes have noted the drops that the node `begun_by` had begun. */
void store_settle_drops(struct store *store, uint64_t begun_by);
/* Returns the number of the last drop that this node knows. It is an argument for
 * store_edit_dropped_since(). */
uint64_t store_last_drop(const struct store *store);
/* See groups_time_of(), groups_number_before() and groups_are_calm(). */
instant store_drop_time(const struct store *store, uint64_t number);
uint32_t store_last_drop_before(const struct store *store, instant steady);
bool store_drops_are_calm(const struct store *store, uint64_t settled);
/* Returns true if some drop is still remembered. */
bool store_has_drops(const struct store *store);
/* Returns an argument for store_edit_may_be_void(). Call it before asking another node for an item. */
uint64_t store_settled_drops(const struct store *store);
/* Other nodes may send items that are older than a drop of a group, even when no such item is left here.
 * So this node remembers each drop as long as the drop requires (`keep`). In addition, this call makes it
 * remember all drops for `time`, starting now. */
void store_keep_drops(struct store *store, span time);
/* Returns true if an item from another node may be older than a drop that this node remembers. The item
 * has the key of the edit and these tags (or NULL). `settled` is the result of store_settled_drops() from
 * before the other node was asked. It is 0 if the sender does not receive drops. */
bool store_edit_may_be_void(const struct store_edit *edit, const struct store_tags *tags, uint64_t settled);
/* Returns the number of the last drop that concerns this key or these tags (or NULL), or 0 if no such drop is
 * remembered. */
uint64_t store_last_drop_of(const struct store *store, const struct key *key, const struct store_tags *tags);
/* Returns true if a drop with a higher number than `number` concerns this key or these tags. Then a value
 * that was read from a database since drop `number` may be older than the newer drop. */
bool store_edit_dropped_since(const struct store_edit *edit, const struct store_tags *tags, uint64_t number);

/* ---- limits on the age of copies, see groups/age_limits.h ---- */

/* Sets the limits for the keys of this database. Returns false if the text is wrong. */
bool store_set_max_age(struct store *store, const char *text, unsigned db, instant now,
                       char why[FOLLOWED_ERROR_MAX]);
/* Returns the limits, or NULL if there were never any. */
struct followed *store_followed(const struct store *store);
/* Call this after reading the clocks, and before a client gets an answer. Hides items that may be too old. */
void store_hide_old(const struct store *store, instant now);
/* Call this when a client has deleted the key of this edit, whether it existed or not. */
void store_edit_deleted(const struct store_edit *edit);

/* ---- hearing of changes ---- */

enum change_kind {
    CHANGE_WRITTEN, /* stored or overwritten, or its expiry or state has changed */
    CHANGE_REMOVED, /* dropped by an edit */
    CHANGE_EXPIRED,
    CHANGE_EVICTED,
    CHANGE_DROPPED /* dropped together with its group of keys */
};
struct store_change {
    enum change_kind kind;
    /* These describe a CHANGE_WRITTEN. */
    bool is_new;    /* the key did not exist before */
    bool only_time; /* the value has not changed */
    bool has_time;  /* the write has set an expiry. With only_time: the item has an expiry now */
};

/* An observer is called for every change of a key. The call comes after readers can see the change, and
 * before the thread that made the change can continue. There is no call for a flush, because its caller
 * knows about it. There is also none when a pending item expires or is evicted, because no client could
 * read it.
 * The function runs while the shard is locked, so it must not call the store and must not wait. `by` is
 * the owner of the store_local that made the edit. It is NULL if the store itself made the change
 * (expiry, eviction). */
struct store_observer {
    void (*changed)(void *arg, void *by, uint8_t db, struct slice name, struct store_change change);
    /* May be NULL. Called when an item loses its lease or a pending item is gone, but ordinary reads see
     * no difference. The shard is locked here, too. */
    void (*lease_lost)(void *arg, uint8_t db, struct slice name);
    void *arg;
};
/* Sets the observer, which must stay valid until it is replaced. NULL removes it. When this function
 * returns, the observer will see every later change. So register your interest in a key first and then
 * read it: the value is either current, or its change will be reported. */
void store_observe(struct store *store, const struct store_observer *observer);
/* Removes the observer from all shards, except those for which `wanted` returns true. It is called for
 * each shard while that shard is locked. Returns false if there was such a shard. */
bool store_unobserve(struct store *store, bool (*wanted)(void *arg), void *arg);
void store_local_set_owner(struct store_local *local, void *owner);
/* For self-check: `check` gets the owner and the key of each edit, and of each peek except for those that
 * find a plain string in database 0. NULL ends this. */
void store_local_check_keys(struct store_local *local, void (*check)(void *owner, const struct key *key));

/* ---- copies at other nodes ---- */

/* Another node may have copies of items, for the case that this one dies (standby/standby.h). The copy of a
 * key must be gone before any client can see that the key has changed. The first two functions are called
 * while the shard is locked. */
struct copy_watcher {
    /* Called directly before a copied item changes or is removed, even if the store itself removes it. From
     * that moment on, `unsettled` of the keep_watcher must return a number for the key. */
    void (*ends)(void *arg, const struct key *key);
    /* A copied item will live longer, and is otherwise the same. The copy stays valid, but it should get this
     * expiry (ms == 0: never). Small differences are not reported. */
    void (*prolonged)(void *arg, const struct key *key, instant expires, instant now);
    /* Returns false if no key of this name is ever copied. Its clients then never wait for the other node. */
    bool (*may_copy)(void *arg, struct slice name);
    void *arg;
};
/* Call this before the workers start. Returns false if memory is short. */
bool store_watch_copies(struct store *store, const struct copy_watcher *watcher);
/* Marks the item as copied, before its value is read for the copy. Returns false if there is no item. */
bool store_edit_copied(struct store_edit *edit);
bool store_edit_is_copied(struct store_edit *edit);
/* Reports a copied item as if it changed now. Afterwards, it can be copied again. */
void store_edit_end_copies(struct store_edit *edit);
/* Visits the items that were stored since the last call, as store_scan() does, unless they are kept or have a
 * copy. This takes much less time than a scan. The caller keeps store_places() places for the next call. They
 * are 0 at first. Stops after `count` items at most, and returns true if there may be more. Sets *skips if it
 * may have missed items, because eviction or compaction has overtaken it. */
struct store_place {
    uint32_t segment, generation, at;
    uint32_t changes; /* of the queue, when its end was last reached */
};
size_t store_places(const struct store *store);
/* Moves the places behind all items that exist now. */
void store_skip_new(struct store *store, struct store_place *places);
bool store_scan_new(struct store *store, struct store_place *places, size_t count, instant now, bool *skips,
                    void (*visit)(void *arg, const struct scan_item *item), void *arg);
/* Call this after reading a pinned value that may change in place meanwhile. */
void store_look_again(const struct store *store, struct store_local *local, const struct key *key);

/* A shaper is called for every value that store_edit_put() is about to store as ITEM_LIVE or
 * ITEM_COLLECTION, unless the value has already expired. `before` shows the old item. For ITEM_LIVE, the
 * shaper may change the grace and the fill time. It returns how many ms it took to load the value,
 * because the policy `cost` uses this. It returns 0 if the time is unknown or not needed.
 * The function runs while the shard is locked. If it is NULL, nothing is called. */
struct store_shaper {
    uint32_t (*shape)(void *arg, const struct store_edit *before, struct store_value *value);
    /* Called after an edit has changed or removed a value in any way, unless the edit is `announced`. */
    void (*changed)(void *arg, const struct key *key);
    void *arg;
};
/* Sets the shaper. When this function returns, no put uses the old one any more, so the caller may free
 * it. */
void store_shape(struct store *store, const struct store_shaper *shaper);

/* Does background work as worker `worker` (0..workers-1), for about `budget_us` at most: expiry,
 * compaction, returning memory to the system. Returns true if more work is waiting. Call it about every
 * 1/hz seconds, and again while it returns true. */
bool store_tick(struct store *store, unsigned worker, instant now, unsigned budget_us);

/* Returns the key of a hash that has expired fields, or NULL if there is none. store_tick() finds these
 * keys. The caller removes the expired fields, a few at a time, and frees the result. */
struct overdue {
    uint8_t db;
    uint32_t len;
    uint8_t name[];
};
struct overdue *store_next_overdue(struct store *store, unsigned worker);

/* These two functions keep all items that fit. store_set_memory_max() returns how many of the bytes the
 * store can use. The numbers of shards and pools never change, and no pool can use more than 15 GiB. On the
 * other hand, each shard needs 4 or 8 segments, even if `bytes` is smaller.
 * After store_set_policy(), the new policy decides at once. It gradually learns about the existing items
 * in the next calls of store_tick(). Returns false if there is not enough memory. */
uint64_t store_set_memory_max(struct store *store, uint64_t bytes);
bool store_set_policy(struct store *store, enum evict_scope scope, const struct evict_type *policy);
/* From now on, the store chooses the policy itself (server/evict/auto.h). Shadows of several policies see
 * a sample of the requests, and the store uses the policy that would have the fewest misses. It starts
 * with the current policy if this is a candidate. */
bool store_set_auto(struct store *store);
enum store_packing { /* in the order of the option `pack` */
                     PACK_NEVER,
                     PACK_ALWAYS,
                     PACK_WHEN_FULL /* begins when the store is nearly full, and then goes on */
};
/* Sets when values are packed, see pack/pack.h. If it is on, a thread makes a dictionary as soon as there are
 * enough values, and replaces it when another one would save more. Returns false and sets `why` if this is
 * impossible. Any thread may call this, but not two at once. */
bool store_set_packing(struct store *store, enum store_packing mode, const char **why);
/* Does one round of that thread's work now. If `replaces` is true, the dictionary is replaced in any case.
 * Returns true if there is a new dictionary. Does nothing if packing was never on. */
bool store_train(struct store *store, bool replaces);
/* Sets how many keys a shadow holds at most. A shadow never gets more than one key for each 64 KiB of the
 * memory that exists when it is made. If `curve` is true, there are also shadows of the current policy
 * with other sizes of memory. Never call this in two threads at once, or during one of the two functions
 * above. */
bool store_set_shadows(struct store *store, bool curve, uint32_t items);
/* Reports the memory that the process uses outside the store, for example for connections and buffers.
 * The store then uses less. */
void store_set_other_bytes(struct store *store, uint64_t bytes);
/* Returns about so many bytes to the system now, if the store uses more than its limit allows. Call this
 * before allocating memory elsewhere, because store_tick() would do it, but perhaps too late. */
void store_give_way(struct store *store, uint64_t bytes);
/* Does both for a caller that may have locked a shard. Shards that stay locked are left out. */
void store_try_to_give_way(struct store *store, uint64_t other_bytes, uint64_t bytes);
/* Call this if malloc() fails, even if the store is below its limit. It evicts items until malloc() has
 * about so many bytes again. */
void store_free_blobs(struct store *store, uint64_t bytes);
void store_set_item_max(struct store *store, uint64_t bytes);
/* Returns the largest size of a collection and its key together. */
uint64_t store_collection_max(const struct store *store);
/* From now on, every new cas is higher than this one. This is necessary for items that keep their cas
 * when they come from another node. */
void store_raise_cas(struct store *store, uint64_t cas);
/* Limits the number of ITEM_NEGATIVE items. Each shard gets an equal part of the limit. At first there is
 * no limit. If a negative item is above the limit, the store drops the old item, does not keep the new
 * one, and returns STORE_OK. */
void store_set_negatives_max(struct store *store, uint64_t items);

/* Sets which keys stay when memory is full: words such as "db:1" (a database) and "session:*" (a prefix).
 * Together, they may use `bytes`. `databases` translates the numbers in the words to those of the store.
 * Returns false if there is not enough memory. */
bool store_set_keep(struct store *store, struct slice words, const _Atomic uint8_t *databases,
                    uint64_t bytes);
/* The databases from `first` on are hidden from clients. keep-memory never refuses their items, and these
 * count with half of it at most. Call this before the workers start. */
void store_hide_databases(struct store *store, unsigned first);
bool store_hides_database(const struct store *store, unsigned db);
/* Sets whether all new items of a hidden database are kept. If store_keep_version() is still 0,
 * call store_set_keep() afterwards. */
void store_keep_always(struct store *store, unsigned db, bool always);
/* Returns a number that changes whenever the rules are set. 0: there were never any. */
uint64_t store_keep_version(const struct store *store);
/* Returns the bytes of all kept items, and of those in hidden databases. */
uint64_t store_kept_bytes(const struct store *store, uint64_t *hidden);
uint64_t store_keep_max(const struct store *store);
void store_set_keep_max(struct store *store, uint64_t bytes);
/* Returns true if store_set_keep() accepts these words. */
bool store_keep_ok(struct slice words);
/* Returns true if the rules name any key. Any thread may call it. */
bool store_has_keep_rules(const struct store *store);
/* These return true if the key stays, or the whole database. Any thread may call them. */
bool store_keeps(const struct store *store, unsigned db, struct slice name);
bool store_keeps_db(const struct store *store, unsigned db);

/* ---- why keys are gone ---- */

enum removal_cause {
    REMOVAL_UNKNOWN, /* the key was never stored, as far as the store remembers */
    REMOVAL_EVICTED,
    REMOVAL_EXPIRED,
    REMOVAL_DELETED, /* by a client */
    REMOVAL_DROPPED, /* with its prefix or one of its tags */
    REMOVAL_REFUSED, /* the key had changed while a client loaded this value */
    REMOVAL_FLUSHED, /* with its database, if it was there */
    REMOVAL_LOST,    /* with the node that had it, or on its way here, if it was there */
    REMOVAL_CAUSES
};
enum {
    STORE_ACTORS = 512, /* so many clients that have deleted something are remembered */
    STORE_ACTOR_NAME = 128,
};

/* A client that deletes keys or stores them too late, or a node that has failed. */
struct store_actor {
    uint64_t client; /* its id. 0: unknown. For a node, it is not 0 */
    const char *command;
    char name[STORE_ACTOR_NAME];
};

struct store_removal {
    enum removal_cause cause;
    span ago;
    span lived; /* how long the item was there, if it was evicted. If it has expired, this is its time
                   to live, and ms is 0 if the store does not know it */
    struct store_actor by; /* if the key was deleted, refused or lost */
    bool in_memory;        /* the store has not removed the item yet */
    bool hidden;           /* the item may come back, see groups/age_limits.h. The cause is REMOVAL_EXPIRED */
};

/* Finds out why clients miss a key. Returns false if they find it. This changes nothing. */
bool store_why(struct store *store, const struct key *key, instant now, struct store_removal *out);
/* Calls `visit` for the latest misses of the last hour, with the beginning of each key. The store knows only
 * the misses of one key in 64, and only some of them if there are very many. */
void store_each_miss(struct store *store, instant now,
                     void (*visit)(void *arg, struct slice name, const struct store_removal *why), void *arg);
/* Notes that this value was refused because it came too late. */
void store_edit_note_refused(struct store_edit *edit);
/* Notes that a node has failed, and that its keys are lost. `slots` says for each slot whether it had it.
 * `copies` of the items in this store are second copies of other nodes' keys. */
void store_note_lost(struct store *store, const bool *slots, const char *node, uint64_t copies, instant now);
/* Sets the function that describes the client behind an edit. `by` is the owner of its store_local. It
 * returns false if there is no client. */
void store_name_actors(struct store *store, bool (*name)(void *by, struct store_actor *actor, bool whole));

struct store_stats {
    uint64_t items, items_expiring; /* existing items, and those of them that have an expiry */
    uint64_t value_bytes;           /* keys + values + headers of live items */
    uint64_t capacity_bytes;        /* value_bytes can grow to this size before items are evicted */
    uint64_t memory_bytes;          /* all memory that the store has from the system */
    uint64_t segment_bytes, index_bytes, policy_bytes, blob_bytes;
    uint64_t misses[REMOVAL_CAUSES]; /* misses of one key in 64, by the reason why the key is gone */
    uint64_t kept_refused;           /* the part of put_refused that keep-memory has caused */
    uint64_t kept, kept_bytes;       /* items that stay when memory is full, see store_set_keep() */
    uint64_t kept_hidden;            /* the part of `kept` that is in hidden databases */
    uint64_t evicted, expired;
    uint64_t dropped;     /* dropped with their groups. Only items whose memory is free again */
    uint64_t items_total; /* new items since the start */
    uint64_t packed;      /* items whose values are packed */
    /* the bytes that the packed values use, and those that they would use if they were plain */
    uint64_t packed_bytes, packed_plain_bytes;
    uint64_t pack_backlog_bytes; /* of the segments with items that wait for packing */
    uint64_t thawed;             /* values that were made plain again, see repack.h */
    uint64_t dictionary_bytes;
    uint64_t plain_copies_bytes; /* see packing/plain_copies.h */
    uint64_t drop_bytes;         /* of dropped groups. Neither memory_bytes nor the heap includes them */
    uint64_t relocated;          /* items that were copied by compaction or by the policy */
    uint64_t segments_compacted;
    uint64_t put_refused;
    uint64_t flushes;
    /* existing ones, and those refused because of store_set_negatives_max() */
    uint64_t negatives, negatives_refused;
    uint32_t shards;
};
void store_stats(struct store *store, struct store_stats *out);
/* The number of items in a database, and how many of them have an expiry. */
struct store_db_count {
    uint64_t items, expiring;
};
struct store_db_count store_db_count(struct store *store, unsigned db);
/* The same without the items that are no keys for clients (state_exists()), for example leases. */
struct store_db_count store_key_count(struct store *store, unsigned db);
/* Sets the entries of the databases that have items. */
void store_used_dbs(struct store *store, bool is_used[UINT8_MAX + 1]);
/* The results of the shadows. */
enum { STORE_CURVE_POINTS = 5, STORE_AUTO_CANDIDATES = 10 };
struct store_shadow_report {
    bool follows;              /* the store chooses the policy itself: `chosen` and `candidates` are valid */
    bool curve;                /* `points` is valid */
    const char *policy;        /* the current policy, or the one that the store is changing to */
    double rate;               /* the part of all keys that is in the sample */
    uint64_t bytes;            /* memory that the shadows use */
    uint64_t handing_over;     /* items about which the current policy has not been informed yet */
    uint32_t shards_to_change; /* shards that still use the previous policy */
    struct auto_stats chosen;
    struct {
        const char *policy;
        struct shadow_stats stats;
    } candidates[STORE_AUTO_CANDIDATES];
    struct {
        double scale; /* size of this shadow in relation to the real memory */
        struct shadow_stats stats;
    } points[STORE_CURVE_POINTS];
};
void store_shadow_report(struct store *store, struct store_shadow_report *out);
/* Aborts if an invariant does not hold. Slow; for tests. No other thread may change the store meanwhile. */
void store_check(struct store *store);

#endif
