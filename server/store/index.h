/* index.h - the hash table that finds the item of a key. Readers use it without locks.
 *
 * A bucket is one cache line:
 *
 *   0         4               15      16        20
 *   | version | 11 tags       | chain | bits    | 11 refs                |
 *
 *   version  odd while a writer changes the bucket. Every change adds two.
 *            The version protects the whole chain that starts at this
 *            bucket, and the items of the chain.
 *   tags     one byte of the hash for each slot, 0 for an empty slot
 *   chain    bit 0: slot 10 contains no item, but the number of an overflow
 *            bucket; bit 1: a read has found the item of slot 10
 *   bits     2 hit bits per slot for the eviction policies (0..21), then one
 *            "fetched" bit for each of the slots 0..9. Readers write them
 *            without a lock, so a hit is lost now and then. This is
 *            acceptable, because the bits only influence evictions.
 *
 * The table grows by linear hashing (Litwin, VLDB 1980): every few inserts, one bucket is split. The
 * addresses for all buckets are reserved from the start. So there is no pause for a rehash, and there are
 * never two tables. The table shrinks in the same way when half of the buckets would be enough.
 *
 * Writers hold the shard's lock. The number of a slot is bucket number * 11 + slot + 1. Linked policies
 * use the same number as evict_id. */
#ifndef CORRAL_INDEX_H
#define CORRAL_INDEX_H

#if defined(__SSE2__) && !defined(__SANITIZE_THREAD__)
#include <emmintrin.h>
#endif

#include "server/store/item.h"

enum {
    BUCKET_SLOTS = 11,
    BUCKET_LINK_SLOT = 10,
    BUCKET_CHAINED = 1,
    BUCKET_FETCHED_10 = 2,
    /* limit for buckets and for overflow buckets. So slot numbers stay below 2^28 */
    INDEX_BUCKETS_MAX = 12200000,
    /* a reader that follows a longer chain has met a concurrent change, and starts again */
    INDEX_CHAIN_MAX = 64,
};

static_assert(2ull * INDEX_BUCKETS_MAX * BUCKET_SLOTS < 1ull << 28, "slot ids are evict_ids of 28 bits");

struct bucket {
    _Atomic uint32_t version;
    uint8_t tags[BUCKET_SLOTS];
    uint8_t chain;
    uint32_t bits;
    uint32_t refs[BUCKET_SLOTS];
};
static_assert(sizeof(struct bucket) == 64, "a bucket is one cache line");

typedef uint32_t slot_id; /* 0: none */

/* Called when an item moves to another slot, so that the eviction policy learns its new number. */
typedef void slot_moved(void *arg, slot_id from, slot_id to);
/* Returns the hash of the key of the item at `ref`. The index needs it to split a bucket. */
typedef uint64_t hash_of_ref(void *arg, item_ref ref);
typedef void prefetch_ref(void *arg, item_ref ref);
/* Called after a bucket was split in two, with the numbers of both. */
typedef void bucket_split(void *arg, uint32_t one, uint32_t other);

struct index {
    /* the low half contains the number of used buckets, the high half a generation. A flush starts a new
     * generation */
    _Atomic uint64_t shape;
    struct bucket *buckets;  /* addresses are reserved for `max` of them */
    struct bucket *overflow; /* and here for `overflow_max`. Number 0 is never used */
    uint32_t max, overflow_max;
    slot_moved *moved;
    hash_of_ref *hash_of;
    prefetch_ref *prefetch;
    bucket_split *split;
    /* Here ends the cache line that readers use. Writers change the rest. */

    void *arg;
    /* buckets that have memory: the used ones, and those that are left over after the table has shrunk */
    uint32_t backed;
    uint32_t overflow_used; /* highest number of overflow buckets so far, including number 0 */
    uint32_t overflow_backed;
    /* first element of the list of free overflow buckets. refs[0] is the next one, refs[1] the previous
     * one */
    uint32_t overflow_free;
    uint32_t overflow_live;
    uint64_t items;
};

/* The table can grow until it fills `memory` bytes together with its items. Returns false if there are not
 * enough free addresses. */
bool index_init(struct index *ix, uint64_t memory, slot_moved *moved, hash_of_ref *hash_of,
                prefetch_ref *prefetch, bucket_split *split, void *arg);
void index_destroy(struct index *ix);
/* Returns a number above all slot numbers of this table. */
static inline size_t index_slots_max(const struct index *ix)
{
    return ((size_t)ix->max + ix->overflow_max) * BUCKET_SLOTS + 1;
}
/* Returns the size of a table with one bit for each slot. */
static inline size_t index_bitmap_bytes(const struct index *ix)
{
    return (index_slots_max(ix) / 64 + 1) * sizeof(uint64_t);
}
/* Returns the bytes that use memory. Addresses that are only reserved do not count. */
uint64_t index_bytes(const struct index *ix);
/* Makes the table smaller, by a few buckets per call. Removing an item does not merge any buckets. Returns
 * true if there is more to do. */
bool index_shrink(struct index *ix);
/* After the table has shrunk, returns its unused memory to the system, about a quarter MiB per call.
 * Returns the number of buckets whose memory was returned. *first is the first of them. */
uint32_t index_trim(struct index *ix, uint32_t *first);
/* Like index_trim(), for overflow buckets. First moves the used ones together. Returns true if there is more
 * to do. */
bool index_trim_overflow(struct index *ix);
/* Removes all items and returns the memory. Concurrent readers find nothing, or try again. */
void index_clear(struct index *ix);

static inline uint32_t shape_buckets(uint64_t shape)
{
    return (uint32_t)shape;
}
static inline uint32_t index_home(uint64_t shape, uint64_t hash)
{
    uint32_t n = shape_buckets(shape);
    uint32_t mask = UINT32_MAX >> __builtin_clz(n - 1);
    uint32_t b = (uint32_t)hash & mask;
    return b < n ? b : b & (mask >> 1);
}
static inline uint8_t index_tag(uint64_t hash)
{
    uint8_t tag = (uint8_t)(hash >> 32);
    return (uint8_t)(tag + (tag == 0));
}

/* Bit i of the result is set if slot i has this tag. */
static inline uint32_t bucket_match(const struct bucket *b, uint8_t tag)
{
#if defined(__SSE2__) && !defined(__SANITIZE_THREAD__)
    /* 11 tags, and 5 bytes that the mask below removes */
    __m128i sixteen = _mm_loadu_si128((const __m128i *)(const void *)b->tags);
    __m128i equal = _mm_cmpeq_epi8(sixteen, _mm_set1_epi8((char)tag));
    return (uint32_t)_mm_movemask_epi8(equal) & ((1u << BUCKET_SLOTS) - 1);
#else
    uint32_t mask = 0;
    for (unsigned i = 0; i < BUCKET_SLOTS; i++)
        mask |= (uint32_t)(racy_load8(&b->tags[i]) == tag) << i;
    return mask;
#endif
}
static inline bool bucket_is_chained(const struct bucket *b)
{
    return racy_load8(&b->chain) & BUCKET_CHAINED;
}
/* Returns a mask of the slots that can contain items. In a chained bucket, slot 10 is not one of them. */
static inline uint32_t bucket_items_mask(const struct bucket *b)
{
    return bucket_is_chained(b) ? (1u << BUCKET_LINK_SLOT) - 1 : (1u << BUCKET_SLOTS) - 1;
}
/* Returns the next bucket of a chain, or NULL at its end. */
static inline struct bucket *bucket_next(const struct index *ix, const struct bucket *b)
{
    if (!bucket_is_chained(b))
        return NULL;
    uint32_t number = racy_load32(&b->refs[BUCKET_LINK_SLOT]);
    return number < ix->overflow_max ? &ix->overflow[number] : NULL;
}

/* Hit bits. Readers change them without a lock, and write only if a bit really changes. */
static inline unsigned bucket_hits(const struct bucket *b, unsigned slot)
{
    return (racy_load32(&b->bits) >> (2 * slot)) & 3;
}
static inline bool bucket_fetched(const struct bucket *b, unsigned slot)
{
    if (slot < BUCKET_LINK_SLOT)
        return (racy_load32(&b->bits) >> (22 + slot)) & 1;
    return racy_load8(&b->chain) & BUCKET_FETCHED_10;
}
static inline void bucket_set_fetched(struct bucket *b, unsigned slot)
{
    if (slot < BUCKET_LINK_SLOT)
        racy_store32(&b->bits, racy_load32(&b->bits) | 1u << (22 + slot));
    else if (!bucket_fetched(b, slot)) /* atomic, so that a reader never undoes a writer's BUCKET_CHAINED */
        __atomic_fetch_or(&b->chain, BUCKET_FETCHED_10, __ATOMIC_RELAXED);
}
static inline void bucket_hit(struct bucket *b, unsigned slot)
{
    uint32_t bits = racy_load32(&b->bits);
    uint32_t raised = bits;

    if (((bits >> (2 * slot)) & 3) < 3)
        raised += 1u << (2 * slot);
    if (slot < BUCKET_LINK_SLOT)
        raised |= 1u << (22 + slot);
    else
        bucket_set_fetched(b, slot);
    if (raised != bits)
        racy_store32(&b->bits, raised);
}

/* ---- for writers, which hold the shard's lock ---- */

struct bucket *index_bucket(const struct index *ix, slot_id id);
static inline unsigned slot_of(slot_id id)
{
    return (id - 1) % BUCKET_SLOTS;
}
static inline item_ref index_ref(const struct index *ix, slot_id id)
{
    return index_bucket(ix, id)->refs[slot_of(id)];
}

struct index_place {
    struct bucket *home; /* the version of this bucket protects the slot */
    slot_id id;          /* 0: not found */
};

/* Finds the slot that contains exactly this ref. */
struct index_place index_find_ref(const struct index *ix, uint64_t hash, item_ref ref);
/* Finds the slot of a key among the items of `arena`. */
struct index_place index_find_key(const struct index *ix, const struct key *key, const uint8_t *arena);

/* The second of two prefetches before a change. The first one has fetched the home bucket. This one
 * fetches its overflow bucket, if there is one. */
static inline void index_prefetch_chain(const struct index *ix, uint64_t hash)
{
    const struct bucket *next = bucket_next(
        ix, &ix->buckets[index_home(atomic_load_explicit(&ix->shape, memory_order_relaxed), hash)]);

    if (next != NULL)
        __builtin_prefetch(next);
}

/* Call these two functions before and after each change of a bucket, so that readers notice an incomplete
 * change. */
static inline void bucket_write_begin(struct bucket *home)
{
    uint32_t v = atomic_load_explicit(&home->version, memory_order_relaxed);
    atomic_store_explicit(&home->version, v + 1, memory_order_relaxed);
    racy_fence_release(); /* pairs with the acquire fence in store_peek_ok() */
}
static inline void bucket_write_end(struct bucket *home)
{
    uint32_t v = atomic_load_explicit(&home->version, memory_order_relaxed);
    atomic_store_explicit(&home->version, v + 1, memory_order_release);
}

/* Adds a key, which must not be in the table, and returns its slot. Before that, the table grows if
 * necessary. Returns 0 if there is not enough memory or no free address. Then nothing has changed. */
slot_id index_insert(struct index *ix, uint64_t hash, item_ref ref);
/* The item of this slot has moved to `ref`. */
void index_replace(struct index *ix, struct index_place place, item_ref ref);
/* Removes the item from its slot. The last item of the chain may move into this slot. */
void index_remove(struct index *ix, struct index_place place);
void index_set_hits(struct index *ix, slot_id id, unsigned hits);
void index_clear_fetched(struct index *ix, slot_id id);

/* ---- the order of a scan ----
 *
 * A scan visits the keys in the order of the low bits of their hashes, read backwards. In this order,
 * each bucket contains one continuous stretch of positions. A split cuts the stretch in two, and a merge
 * joins two neighbours. So when a scan has reached a position, it has seen all items before this
 * position, even if the table has grown or shrunk in the meantime. */
static inline uint32_t reverse_bits(uint32_t v)
{
    v = (v >> 1 & 0x55555555u) | (v & 0x55555555u) << 1;
    v = (v >> 2 & 0x33333333u) | (v & 0x33333333u) << 2;
    v = (v >> 4 & 0x0f0f0f0fu) | (v & 0x0f0f0f0fu) << 4;
    return __builtin_bswap32(v);
}
static inline uint32_t index_position(uint64_t hash)
{
    return reverse_bits((uint32_t)hash);
}
struct stretch {
    uint32_t bucket, first, last; /* positions */
};
struct stretch index_stretch(const struct index *ix, uint32_t bucket);
struct stretch index_stretch_at(const struct index *ix, uint32_t position);
/* Returns how many leading bits of a position select its bucket. For buckets that are still to be split,
 * it is one bit less. */
static inline unsigned index_depth(const struct index *ix)
{
    uint32_t n = shape_buckets(atomic_load_explicit(&ix->shape, memory_order_relaxed));

    return 32u - (unsigned)__builtin_clz(n - 1);
}
/* Visits the slots of one bucket. */
void index_visit(const struct index *ix, uint32_t bucket, void (*visit)(void *arg, slot_id id), void *arg);
/* Returns a used slot, chosen by the random number `rng`. Returns 0 if a short search from there finds
 * none. */
slot_id index_any(const struct index *ix, uint64_t rng);

/* Calls `visit` for every used slot. */
void index_each(const struct index *ix, void (*visit)(void *arg, slot_id id), void *arg);
void index_check(const struct index *ix);

#endif
