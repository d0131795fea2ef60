/* peek.c - looks up a value without a lock; base/racy.h explains why this is safe. */
#include "server/base/check.h"
#include "server/base/spin.h"
#include "server/store/dropped.h"
#include "server/store/eviction/sampling.h"
#include "server/store/memory/hazard.h"
#include "server/store/packing/packing.h"

/* ---- keys ---- */

static uint64_t __attribute__((noinline)) hash_any(struct slice name, uint64_t seed, unsigned db)
{
    return key_hash(name.data, name.len, seed, db);
}

struct key store_key_in(const struct store *store, unsigned db, struct slice name)
{
    /* The hash of a short key needs few registers, so the compiler can leave out saving them. */
    return (struct key){.data = name.data,
                        .len = (uint32_t)name.len,
                        .db = (uint8_t)db,
                        .hash = name.len <= 128 ? key_hash(name.data, name.len, store->seed, db)
                                                : hash_any(name, store->seed, db)};
}

/* ---- reading ---- */

void store_prefetch_bucket(const struct store *store, uint64_t hash)
{
    shard_prefetch_bucket(shard_of(store, hash), hash);
}

enum { LINE = 64, HEAD_BYTES = 3 * LINE };

/* Prefetches the beginning of the item with the tag of this hash, and returns it. Returns NULL if the bucket
 * has none. */
static inline const uint8_t *prefetch_in(const struct shard *s, const struct bucket *b, uint64_t hash)
{
    uint32_t match = bucket_match(b, index_tag(hash)) & bucket_items_mask(b);

    if (match == 0)
        return NULL;
    /* If there are several, the first one is nearly always the right one. */
    const uint8_t *item = segment_item(&s->log, racy_load32(&b->refs[__builtin_ctz(match)]));
    __builtin_prefetch(item);
    __builtin_prefetch(item + LINE);
    __builtin_prefetch(item + 2 * LINE);
    return item;
}

/* Queues the rest of longer values. A writer may be changing the items, but prefetching a wrong address does
 * no harm. */
static void __attribute__((noinline))
prefetch_values(struct prefetch_queue *q, const uint8_t *const *items, unsigned count)
{
    enum { AHEAD = 2, BYTES_MAX = 2048 }; /* the CPU prefetches longer values by itself */

    while (q->next < q->len) /* a batch in a cluster comes in several parts */
        prefetch_queue_step(q);
    for (unsigned i = 0; i < count; i++) {
        uint32_t len = word0_value_len(racy_load32(items[i])) + LINE;

        q->values[i] =
            (struct prefetch_range){items[i] + HEAD_BYTES, items[i] + (len < BYTES_MAX ? len : BYTES_MAX)};
    }
    q->next = 0;
    q->len = count;
    for (unsigned i = 0; i < AHEAD; i++)
        prefetch_queue_step(q);
}

void store_prefetch_item(const struct store *store, uint64_t hash)
{
    const struct shard *s = shard_of(store, hash);
    const struct bucket *b =
        home_bucket(s, atomic_load_explicit(&s->index.shape, memory_order_relaxed), hash);

    if (!prefetch_in(s, b, hash) && (b = bucket_next(&s->index, b)) != NULL)
        __builtin_prefetch(b);
}

void store_prefetch_items(struct store_local *local, const struct key *first, size_t stride, unsigned count)
{
    const struct store *store = local->store;
    /* those that may be in the second bucket of a chain, as about one in eight */
    struct {
        const struct shard *shard;
        const struct bucket *bucket;
        uint64_t hash;
    } later[STORE_PREFETCH_MAX];
    const uint8_t *items[STORE_PREFETCH_MAX];
    unsigned left = 0, found = 0;

    CHECK(count <= STORE_PREFETCH_MAX);
    for (; count > 0; count--, first = (const struct key *)(const void *)((const uint8_t *)first + stride)) {
        const struct shard *s = shard_of(store, first->hash);
        const struct bucket *b =
            home_bucket(s, atomic_load_explicit(&s->index.shape, memory_order_relaxed), first->hash);

        if (first->data == NULL)
            continue;
        if ((items[found] = prefetch_in(s, b, first->hash)) != NULL) {
            found++;
            continue;
        }
        if ((b = bucket_next(&s->index, b)) == NULL)
            continue;
        __builtin_prefetch(b);
        later[left].shard = s;
        later[left].bucket = b;
        later[left++].hash = first->hash;
    }
    for (unsigned i = 0; i < left; i++)
        found += (items[found] = prefetch_in(later[i].shard, later[i].bucket, later[i].hash)) != NULL;
    /* The first request needs its item now anyway. The values of a batch are usually alike. */
    if (found > 0 && word0_value_len(racy_load32(items[0])) > HEAD_BYTES)
        prefetch_values(&local->prefetches, items, found);
}

/* An item that was found without a lock. It may turn out to be wrong. */
struct sight {
    struct bucket *bucket;
    unsigned slot;
    item_ref ref;
    const uint8_t *item;
    struct item_shape shape;
};

enum seen { SEEN_NOTHING, SEEN_ITEM, SEEN_NONSENSE };

/* Searches a chain that other threads may be changing. After SEEN_NONSENSE, the caller has to search
 * again. */
static inline __attribute__((always_inline)) enum seen look(const struct shard *s, struct bucket *home,
                                                            const struct key *key, struct sight *sight)
{
    struct bucket *b = home;

    for (unsigned hops = 0; b != NULL; b = bucket_next(&s->index, b)) {
        uint32_t match = bucket_match(b, index_tag(key->hash)) & bucket_items_mask(b);
        for (; match != 0; match &= match - 1) {
            unsigned slot = (unsigned)__builtin_ctz(match);
            item_ref ref = racy_load32(&b->refs[slot]);
            const uint8_t *item = segment_item(&s->log, ref);
            item_read(item, &sight->shape);
            if (sight->shape.key_len != key->len || item_db(&sight->shape) != key->db ||
                !racy_equals(item + sight->shape.key_at, key->data, key->len))
                continue;
            if (segment_offset(&s->log, ref) + sight->shape.size > s->log.segment_bytes)
                return SEEN_NONSENSE;
            sight->bucket = b;
            sight->slot = slot;
            sight->ref = ref;
            sight->item = item;
            return SEEN_ITEM;
        }
        if (++hops > INDEX_CHAIN_MAX)
            return SEEN_NONSENSE;
    }
    return SEEN_NOTHING;
}

/* Waits until no writer is changing the bucket, and returns its version. At first, this spins. If the
 * writer takes longer, it has probably lost its processor. Then this waits for the lock, so that the
 * writer can run. */
static uint32_t stable_version(struct shard *s, struct bucket *home)
{
    for (unsigned spins = 0;; spins++) {
        uint32_t version = atomic_load_explicit(&home->version, memory_order_acquire);
        if ((version & 1) == 0)
            return version;
        if (spins < 64) {
            spin_pause();
        } else {
            pthread_mutex_lock(&s->lock);
            pthread_mutex_unlock(&s->lock);
        }
    }
}

/* Notes a hit of the item at `ref` for the policy, or a miss; see struct touch. */
static void remember_touch(struct store_local *local, struct shard *s, const struct key *key, item_ref ref)
{
    struct touch_ring *ring = &local->rings[s - local->store->shards];

    if (ring->count == TOUCH_RING) {
        if (pthread_mutex_trylock(&s->lock) != 0)
            /* another thread has the lock. This read is lost, which makes the policy slightly less
             * accurate */
            return;
        shard_drain_touches(s, ring);
        pthread_mutex_unlock(&s->lock);
    }
    ring->touches[ring->count++] = (struct touch){(uint32_t)key->hash, (uint32_t)(key->hash >> 32), ref};
}

/* Reports a hit to the shadows. If the item has no value yet, it counts as a miss. */
static void sample_hit(struct store_local *local, const struct key *key, const struct sight *sight,
                       const struct store_peek *peek, instant now)
{
    uint64_t weight = sight->shape.size;

    if (sight->shape.meta & ITEM_PENDING) {
        sampling_missed(local, key, now);
        return;
    }
    if (word0_flags(sight->shape.word0) & ITEM_BLOB) {
        struct item_blob b;
        racy_read(&b, peek->value, sizeof b);
        weight += b.len;
    }
    sampling_hit(local, key, weight, peek->expires, now);
}

/* `cause` is why the key is missing, or REMOVAL_UNKNOWN if the shard has no item with this key. */
static void sample_miss(struct store_local *local, struct shard *s, const struct key *key, instant now,
                        enum removal_cause cause)
{
    enum { OPEN_MISSES_MAX = 4096 }; /* many misses are never followed by a value */
    unsigned wants = atomic_load_explicit(&s->wants, memory_order_relaxed);

    local->open_misses += local->open_misses < OPEN_MISSES_MAX;
    if (__builtin_expect(removals_sample(key->hash), 0))
        removals_missed(local, key, now, cause);
    if (__builtin_expect(--local->misses_to_probe < 0, 0))
        removals_probe(local, key, now, cause);
    if ((wants & WANTS_MISSES) && cause == REMOVAL_UNKNOWN)
        remember_touch(local, s, key, key->db);
    if (__builtin_expect(wants & WANTS_SAMPLES, 0))
        sampling_missed(local, key, now);
}

/* For an item that ordinary reads do not see any more. */
static enum removal_cause why_gone(uint8_t state)
{
    if (state & (ITEM_PENDING | ITEM_NEGATIVE))
        return REMOVAL_UNKNOWN;
    return state & ITEM_STALE ? REMOVAL_DELETED : REMOVAL_EXPIRED;
}

/* Notes what is known about an item besides its value. */
static inline __attribute__((always_inline)) void describe(struct store_peek *peek, const uint8_t *item,
                                                           const struct item_shape *shape, instant expires)
{
    peek->flags = item_client_flags(item, shape);
    peek->expires = expires;
    peek->cas = item_cas(item, shape);
    peek->state = (uint8_t)(shape->meta & ITEM_META_STATE);
    peek->key_binary = (shape->meta & ITEM_META_KEY_BINARY) != 0;
    peek->herded = (shape->meta & ITEM_META_HERD) != 0;
}

/* For an item with a grace or a lease. Returns true if ordinary reads may still see it. */
static bool shows_herd(struct store_peek *peek, const uint8_t *item, const struct item_shape *shape,
                       instant now)
{
    peek->herd = item_herd(item, shape);
    peek->expires.ms -= herd_kept_ms(&peek->herd);
    peek->expired = peek->expires.ms != 0 && peek->expires.ms <= now.ms;
    return !peek->expired;
}

/* Pins the blob of the item that `peek` describes, without the lock. Returns false if the item may have
 * changed. The memory of a blob can be freed at any time, unlike that of the log. So writers call
 * hazard_wait() before they unpin the blob of an item, or change it in place. */
static bool pin_seen(const struct shard *s, struct store_peek *peek)
{
    struct item_blob b;
    bool is_unchanged;

    racy_read(&b, peek->value, sizeof b);
    if (!hazard_begin(b.blob))
        return false;
    is_unchanged = !atomic_load_explicit(&s->writes_blob, memory_order_acquire) && store_peek_ok(peek);
    if (is_unchanged) {
        blob_pin(b.blob);
        peek->blob = b.blob;
        peek->value = b.data;
        peek->len = (uint32_t)b.len;
    }
    hazard_end();
    return is_unchanged;
}

/* Pins a blob under the lock. Collections and filters always need this, because their writers rely on it. */
static enum peek_status peek_blob(struct shard *s, struct store_local *local, const struct key *key,
                                  instant now, struct store_peek *peek)
{
    enum peek_status status = PEEK_MISS;

    pthread_mutex_lock(&s->lock);
    struct found f = shard_find(s, key);
    if (f.ref != 0 && (word0_flags(f.shape.word0) & ITEM_BLOB)) {
        instant expires = shard_expires(s, &f);
        peek->expired = expires.ms != 0 && expires.ms <= now.ms;
        if (!peek->expired) {
            struct item_blob b = item_blob_of(&f);
            blob_pin(b.blob);
            peek->blob = b.blob;
            peek->value = b.data;
            peek->len = (uint32_t)b.len;
            /* This may be a different item from the one that was seen without the lock. */
            describe(peek, f.item, &f.shape, expires);
            status = PEEK_BLOB;
            if (peek->herded && !shows_herd(peek, f.item, &f.shape, now)) {
                blob_unpin(&peek->blob);
                status = PEEK_MISS;
            }
        }
    } else if (f.ref != 0) {
        status = PEEK_HIT; /* a small value has replaced it in the meantime: search again */
    }
    look_whether_settled(local->store, local, key); /* the value may be newer now */
    pthread_mutex_unlock(&s->lock);
    return status;
}

static inline void remember_seen(struct store_peek *peek, const struct index *ix, uint64_t shape,
                                 const struct bucket *home, uint32_t version)
{
    peek->seen_shape = &ix->shape;
    peek->seen_generation = (uint32_t)(shape >> 32);
    peek->seen_bucket = &home->version;
    peek->seen_version = version;
}

/* The fast way for most reads: finds a string of database 0 without any extension. Returns false in all other
 * cases, also if there is no such item. The search then begins again in peek_at(). This calls no other
 * function, so the compiler can keep everything in registers. */
static inline __attribute__((always_inline)) bool
peek_plain(struct shard *s, const struct key *key, instant now, bool count_hit, struct store_peek *peek)
{
    const struct index *ix = &s->index;
    uint64_t shape = atomic_load_explicit(&ix->shape, memory_order_acquire);
    struct bucket *home = home_bucket(s, shape, key->hash);
    uint32_t version = atomic_load_explicit(&home->version, memory_order_acquire);
    uint32_t match = bucket_match(home, index_tag(key->hash)) & bucket_items_mask(home);

    if (match == 0 || (version & 1) != 0 || key->len >= ITEM_KEY_LONG || key->db != 0 ||
        shard_hides_untagged(s) ||
        (atomic_load_explicit(&s->wants, memory_order_relaxed) & (WANTS_TOUCHES | WANTS_SAMPLES)) != 0)
        return false;
    unsigned slot = (unsigned)__builtin_ctz(match);
    item_ref ref = racy_load32(&home->refs[slot]);
    const uint8_t *item = segment_item(&s->log, ref);
    uint32_t word0 = racy_load32(item), len = word0_value_len(word0);
    const uint8_t *value = item + word0_header(word0) + key->len;

    if ((word0 & WORD0_PLAIN) != key->len || !racy_equals(value - key->len, key->data, key->len) ||
        segment_offset(&s->log, ref) + (uint32_t)(value - item) + len > s->log.segment_bytes)
        return false;
    uint32_t expiry = word0_expiry(word0, item);
    peek->expires.ms = expiry != 0 ? segment_base(&s->log, segment_of(&s->log, ref)) + expiry : 0;
    if (expiry != 0 && peek->expires.ms <= now.ms)
        return false;
    remember_seen(peek, ix, shape, home, version);
    peek->value = value;
    peek->len = len;
    peek->flags = 0;
    peek->cas = 0;
    peek->blob = NULL;
    peek->state = ITEM_LIVE;
    peek->key_binary = peek->expired = peek->herded = false;
    peek->fetched = bucket_fetched(home, slot);
    if (count_hit)
        bucket_hit(home, slot);
    return true;
}

static inline enum peek_status missed(const struct store *store, struct store_local *local,
                                      const struct key *key)
{
    look_whether_gone(store, local, key);
    return PEEK_MISS;
}

/* This is inlined, so that store_peek() and store_look() each contain only the half that they need. */
static inline __attribute__((always_inline)) enum peek_status
peek_at(struct store *store, struct store_local *local, const struct key *key, instant now, bool count_hit,
        bool wants_value, struct store_peek *peek)
{
    struct shard *s = shard_of(store, key->hash);
    const struct index *ix = &s->index;

    if (__builtin_expect(local->check_key != NULL, 0))
        local->check_key(local->owner, key);
    for (;;) {
        uint64_t shape = atomic_load_explicit(&ix->shape, memory_order_acquire);
        struct bucket *home = home_bucket(s, shape, key->hash);
        uint32_t version = stable_version(s, home);
        struct sight sight;

        peek->expired = peek->herded = false;
        remember_seen(peek, ix, shape, home, version);
        switch (look(s, home, key, &sight)) {
        case SEEN_NONSENSE: continue;
        case SEEN_NOTHING:
            racy_fence_acquire();
            if (atomic_load_explicit(&home->version, memory_order_relaxed) == version &&
                atomic_load_explicit(&ix->shape, memory_order_relaxed) == shape) {
                if (count_hit)
                    sample_miss(local, s, key, now, REMOVAL_UNKNOWN);
                return missed(store, local, key);
            }
            continue;
        case SEEN_ITEM: break;
        }
        if (__builtin_expect(shard_hides(s), 0)) {
            enum dropped dropped = dropped_found(s, key, sight.item, &sight.shape, now);

            if (dropped == DROPPED_TAKEN || (dropped == DROPPED_STALE && !store_peek_ok(peek)))
                continue;
            if (dropped == DROPPED_HIDDEN) {
                if (!store_peek_ok(peek))
                    continue;
                if (count_hit)
                    sample_miss(local, s, key, now, REMOVAL_EXPIRED);
                return missed(store, local, key);
            }
            if (dropped == DROPPED_STALE) {
                peek->herd = (struct store_herd){0};
                peek->expired = peek->herded = true;
                if (count_hit)
                    sample_miss(local, s, key, now, REMOVAL_DROPPED);
                return missed(store, local, key);
            }
        }
        look_whether_settled(store, local, key);
        const struct item_shape *shape_of_item = &sight.shape;
        peek->value = sight.item + shape_of_item->key_at + shape_of_item->key_len;
        peek->len = shape_of_item->value_len;
        describe(peek, sight.item, shape_of_item,
                 item_has_expiry(shape_of_item)
                     ? item_expires(sight.item, shape_of_item,
                                    segment_base(&s->log, segment_of(&s->log, sight.ref)))
                     : (instant){0});
        peek->fetched = bucket_fetched(sight.bucket, sight.slot);
        peek->blob = NULL;
        bool gone = peek->expires.ms != 0 && peek->expires.ms <= now.ms;
        if (__builtin_expect(peek->herded, 0)) {
            peek->herded = !gone;
            gone = gone || !shows_herd(peek, sight.item, shape_of_item, now);
        }
        if (gone) {
            if (!store_peek_ok(peek))
                continue;
            peek->expired = true;
            if (count_hit)
                sample_miss(local, s, key, now, why_gone(peek->state));
            return PEEK_MISS;
        }
        if (count_hit) {
            bucket_hit(sight.bucket, sight.slot);
            unsigned wants = atomic_load_explicit(&s->wants, memory_order_relaxed);
            if (wants & WANTS_TOUCHES)
                remember_touch(local, s, key, sight.ref);
            if (__builtin_expect(wants & WANTS_SAMPLES, 0))
                sample_hit(local, key, &sight, peek, now);
        }
        if (__builtin_expect((word0_flags(shape_of_item->word0) & (ITEM_BLOB | ITEM_PACKED)) == 0, 1))
            return PEEK_HIT;
        if (word0_flags(shape_of_item->word0) & ITEM_PACKED) {
            bool is_hot = count_hit && bucket_hits(sight.bucket, sight.slot) == EVICT_HITS_MAX;
            if (wants_value && !packing_unpack_seen(local, key, is_hot ? sight.ref : 0, count_hit, peek))
                continue;
            if (!wants_value) {
                peek->len = packed_length(peek->value);
                peek->value = NULL;
            }
            return peek->blob != NULL ? PEEK_BLOB : PEEK_HIT;
        }
        if (!wants_value) {
            struct item_blob b;
            racy_read(&b, peek->value, sizeof b);
            peek->len = (uint32_t)b.len;
            peek->value = NULL;
            return PEEK_HIT;
        }
        if (!store_peek_ok(peek))
            continue;
        if (!state_is_typed(peek->state) && pin_seen(s, peek))
            return PEEK_BLOB;
        enum peek_status status = peek_blob(s, local, key, now, peek);
        if (status != PEEK_HIT)
            return status;
    }
}

static enum peek_status __attribute__((noinline))
peek_any(struct store *store, struct store_local *local, const struct key *key, instant now, bool count_hit,
         struct store_peek *peek)
{
    return peek_at(store, local, key, now, count_hit, true, peek);
}

enum peek_status store_peek(struct store *store, struct store_local *local, const struct key *key,
                            instant now, bool count_hit, struct store_peek *peek)
{
    prefetch_queue_step(&local->prefetches);
    if (!peek_plain(shard_of(store, key->hash), key, now, count_hit, peek))
        return peek_any(store, local, key, now, count_hit, peek);
    /* The item has the key before its value. For the empty key, any byte of the table will do. */
    if (__builtin_expect(marks_at(store, 0, racy_load8(peek->value - key->len)) != 0, 0))
        look_at_marked(store, local, key);
    return PEEK_HIT;
}

enum peek_status store_look(struct store *store, struct store_local *local, const struct key *key,
                            instant now, bool count_hit, struct store_peek *peek)
{
    return peek_at(store, local, key, now, count_hit, false, peek);
}

bool peek_packed(struct shard *s, const struct key *key, struct store_peek *peek)
{
    uint64_t shape = atomic_load_explicit(&s->index.shape, memory_order_acquire);
    struct bucket *home = home_bucket(s, shape, key->hash);
    uint32_t version = atomic_load_explicit(&home->version, memory_order_acquire);
    struct sight sight;

    if ((version & 1) != 0 || look(s, home, key, &sight) != SEEN_ITEM || !item_is_packed(&sight.shape))
        return false;
    remember_seen(peek, &s->index, shape, home, version);
    peek->value = sight.item + sight.shape.key_at + sight.shape.key_len;
    peek->len = sight.shape.value_len;
    return store_peek_ok(peek);
}
