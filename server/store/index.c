/* index.c - inserts and removes the entries of the hash table, and splits its buckets; see index.h for
 * the layout. */
#include "server/store/index.h"

#include "server/base/check.h"
#include "server/base/pages.h"

enum {
    BUCKETS_AT_START = 64,
    /* The table grows when the buckets contain more items than this on average. A higher value saves
     * memory, but more lookups need a second cache line. With 10.5, the average lookup needs less than
     * 1.2 lines, and the index less than 9 bytes per item. */
    FILL_TENTHS = 105,
    /* The table shrinks when there are fewer items than this. It grows and shrinks by only one bucket at
     * a time, so the two values may be close together. */
    EMPTY_TENTHS = FILL_TENTHS * 8 / 10,
    /* The table does not merge two buckets if they contain more items than this together. Some threads
     * remove items in the order of a scan, for example to move them to another node. Then the beginning
     * of this order is empty first, while the end is still full. Without this limit, the chains at the
     * end would become longer with every merge. */
    MERGED_MAX = 3 * BUCKET_SLOTS,
};

static uint32_t buckets_in(uint64_t bytes)
{
    uint64_t buckets = BUCKETS_AT_START + bytes / sizeof(struct bucket);

    return buckets < INDEX_BUCKETS_MAX ? (uint32_t)buckets : INDEX_BUCKETS_MAX;
}

static uint32_t buckets_per_page(void)
{
    return (uint32_t)(pages_size() / sizeof(struct bucket));
}

/* The smallest items have 8 bytes. Even then, the buckets take less than 3/8 of the memory, and the overflow
 * buckets less than a fifth. */
bool index_init(struct index *ix, uint64_t memory, slot_moved *moved, hash_of_ref *hash_of,
                prefetch_ref *prefetch, bucket_split *split, void *arg)
{
    memset(ix, 0, sizeof *ix);
    ix->max = buckets_in(memory / 8 * 3);
    ix->overflow_max = buckets_in(memory / 5);
    ix->buckets = pages_reserve(ix->max * sizeof(struct bucket));
    ix->overflow = pages_reserve(ix->overflow_max * sizeof(struct bucket));
    if (ix->buckets == NULL || ix->overflow == NULL) {
        index_destroy(ix);
        return false;
    }
    ix->overflow_used = ix->overflow_backed = 1;
    ix->backed = BUCKETS_AT_START;
    ix->moved = moved;
    ix->hash_of = hash_of;
    ix->prefetch = prefetch;
    ix->split = split;
    ix->arg = arg;
    atomic_init(&ix->shape, BUCKETS_AT_START);
    return true;
}

void index_destroy(struct index *ix)
{
    pages_release(ix->buckets, ix->max * sizeof(struct bucket));
    pages_release(ix->overflow, ix->overflow_max * sizeof(struct bucket));
    ix->buckets = ix->overflow = NULL;
}

static uint32_t buckets_now(const struct index *ix)
{
    return shape_buckets(atomic_load_explicit(&ix->shape, memory_order_relaxed));
}

uint64_t index_bytes(const struct index *ix)
{
    return ((uint64_t)ix->backed + ix->overflow_backed) * sizeof(struct bucket);
}

/* Begins a new generation. Memory that was returned to the system reads as zeros, so the versions in it
 * start from 0 again. The generation prevents readers from taking such a version for the old one. */
static void new_generation(struct index *ix, uint32_t buckets)
{
    uint64_t shape = atomic_load_explicit(&ix->shape, memory_order_relaxed);

    atomic_store_explicit(&ix->shape, (((shape >> 32) + 1) << 32) | buckets, memory_order_seq_cst);
    racy_fence_release();
}

uint32_t index_trim(struct index *ix, uint32_t *first)
{
    enum { AT_ONCE = 256 * 1024 / sizeof(struct bucket) };
    uint32_t grain = buckets_per_page(), n = (buckets_now(ix) + grain - 1) / grain * grain;

    if (ix->backed < n + grain)
        return 0;
    *first = ix->backed - n > AT_ONCE ? (ix->backed - AT_ONCE) / grain * grain : n;
    uint32_t count = ix->backed - *first;
    new_generation(ix, buckets_now(ix));
    pages_shrunk(ix->buckets, ix->backed * sizeof(struct bucket), *first * sizeof(struct bucket));
    ix->backed = *first;
    return count;
}

void index_clear(struct index *ix)
{
    new_generation(ix, BUCKETS_AT_START);
    pages_shrunk(ix->buckets, ix->backed * sizeof(struct bucket), 0);
    ix->backed = BUCKETS_AT_START;
    pages_shrunk(ix->overflow, ix->overflow_backed * sizeof(struct bucket), 0);
    ix->overflow_used = ix->overflow_backed = 1;
    ix->overflow_free = 0;
    ix->overflow_live = 0;
    ix->items = 0;
    /* A reader that has begun meanwhile may have seen an old item, and its bucket's version can recur. */
    new_generation(ix, BUCKETS_AT_START);
}

/* ---- slots ---- */

static uint32_t number_of(const struct index *ix, const struct bucket *b)
{
    if (b >= ix->overflow && b < ix->overflow + ix->overflow_max)
        return (uint32_t)(b - ix->overflow) + ix->max;
    return (uint32_t)(b - ix->buckets);
}

static slot_id id_of(const struct index *ix, const struct bucket *b, unsigned slot)
{
    return number_of(ix, b) * BUCKET_SLOTS + slot + 1;
}

struct bucket *index_bucket(const struct index *ix, slot_id id)
{
    uint32_t number = (id - 1) / BUCKET_SLOTS;
    return number < ix->max ? &ix->buckets[number] : &ix->overflow[number - ix->max];
}

static struct bucket *home_of(const struct index *ix, uint64_t hash)
{
    return &ix->buckets[index_home(atomic_load_explicit(&ix->shape, memory_order_relaxed), hash)];
}

struct index_place index_find_ref(const struct index *ix, uint64_t hash, item_ref ref)
{
    struct index_place place = {home_of(ix, hash), 0};

    for (struct bucket *b = place.home; b != NULL; b = bucket_next(ix, b)) {
        uint32_t match = bucket_match(b, index_tag(hash)) & bucket_items_mask(b);
        for (; match != 0; match &= match - 1) {
            unsigned slot = (unsigned)__builtin_ctz(match);
            if (b->refs[slot] == ref) {
                place.id = id_of(ix, b, slot);
                return place;
            }
        }
    }
    return place;
}

struct index_place index_find_key(const struct index *ix, const struct key *key, const uint8_t *arena)
{
    struct index_place place = {home_of(ix, key->hash), 0};

    for (struct bucket *b = place.home; b != NULL; b = bucket_next(ix, b)) {
        uint32_t match = bucket_match(b, index_tag(key->hash)) & bucket_items_mask(b);
        for (; match != 0; match &= match - 1) {
            unsigned slot = (unsigned)__builtin_ctz(match);
            const uint8_t *item = arena + (size_t)b->refs[slot] * ITEM_GRANULE;
            struct item_shape s;

            item_read(item, &s);
            if (s.key_len == key->len && item_db(&s) == key->db &&
                memcmp(item + s.key_at, key->data, key->len) == 0) {
                place.id = id_of(ix, b, slot);
                return place;
            }
        }
    }
    return place;
}

/* The contents of a slot, for moving them to another one. */
struct slot_content {
    item_ref ref;
    uint8_t tag;
    uint8_t hits;
    bool fetched;
};

static struct slot_content slot_get(const struct bucket *b, unsigned slot)
{
    return (struct slot_content){b->refs[slot], b->tags[slot], (uint8_t)bucket_hits(b, slot),
                                 bucket_fetched(b, slot)};
}

static void slot_put(struct bucket *b, unsigned slot, struct slot_content c)
{
    uint32_t bits = racy_load32(&b->bits) & ~(3u << (2 * slot));

    bits |= (uint32_t)c.hits << (2 * slot);
    if (slot < BUCKET_LINK_SLOT)
        bits = (bits & ~(1u << (22 + slot))) | (uint32_t)c.fetched << (22 + slot);
    else
        racy_store8(&b->chain,
                    (bucket_is_chained(b) ? BUCKET_CHAINED : 0) | (c.fetched ? BUCKET_FETCHED_10 : 0));
    racy_store32(&b->bits, bits);
    racy_store32(&b->refs[slot], c.ref);
    racy_store8(&b->tags[slot], c.tag);
}

static void slot_clear(struct bucket *b, unsigned slot)
{
    slot_put(b, slot, (struct slot_content){0, 0, 0, false});
}

/* ---- overflow buckets ---- */

static void free_list_add(struct index *ix, uint32_t number)
{
    struct bucket *b = &ix->overflow[number];

    racy_store32(&b->refs[0], ix->overflow_free);
    racy_store32(&b->refs[1], 0);
    if (ix->overflow_free != 0)
        racy_store32(&ix->overflow[ix->overflow_free].refs[1], number);
    ix->overflow_free = number;
}

static void free_list_take(struct index *ix, uint32_t number)
{
    uint32_t next = ix->overflow[number].refs[0], previous = ix->overflow[number].refs[1];

    if (previous != 0)
        racy_store32(&ix->overflow[previous].refs[0], next);
    else
        ix->overflow_free = next;
    if (next != 0)
        racy_store32(&ix->overflow[next].refs[1], previous);
}

static struct bucket *overflow_new(struct index *ix)
{
    uint32_t number = ix->overflow_free;

    if (number != 0)
        free_list_take(ix, number);
    else if (ix->overflow_used < ix->overflow_max)
        number = ix->overflow_used++;
    else
        return NULL;
    if (ix->overflow_used > ix->overflow_backed) {
        pages_grown(ix->overflow, ix->overflow_backed * sizeof(struct bucket),
                    ix->overflow_used * sizeof(struct bucket));
        ix->overflow_backed = ix->overflow_used;
    }
    struct bucket *b = &ix->overflow[number];
    for (unsigned i = 0; i < BUCKET_SLOTS; i++)
        slot_clear(b, i);
    racy_store8(&b->chain, 0);
    ix->overflow_live++;
    return b;
}

static void overflow_drop(struct index *ix, struct bucket *b)
{
    racy_store8(&b->chain, 0);
    free_list_add(ix, (uint32_t)(b - ix->overflow));
    ix->overflow_live--;
}

/* Moves the used overflow bucket with the highest number to a free place with a lower number. */
static void overflow_lower(struct index *ix, struct bucket *top)
{
    unsigned any_item = (unsigned)__builtin_ctz(~bucket_match(top, 0) & bucket_items_mask(top));
    struct bucket *home = home_of(ix, ix->hash_of(ix->arg, top->refs[any_item]));
    struct bucket *before = home, *to;

    while (bucket_next(ix, before) != top) {
        before = bucket_next(ix, before);
        CHECK(before != NULL);
    }
    bucket_write_begin(home);
    to = overflow_new(ix);
    for (unsigned i = 0; i < BUCKET_SLOTS; i++) {
        bool item = (bucket_items_mask(top) >> i & 1) && top->tags[i] != 0;
        slot_put(to, i, slot_get(top, i));
        if (item)
            ix->moved(ix->arg, id_of(ix, top, i), id_of(ix, to, i));
    }
    racy_store8(&to->chain, racy_load8(&top->chain));
    racy_store32(&before->refs[BUCKET_LINK_SLOT], (uint32_t)(to - ix->overflow));
    bucket_write_end(home);
    for (unsigned i = 0; i < BUCKET_SLOTS; i++)
        slot_clear(top, i);
    overflow_drop(ix, top);
}

bool index_trim_overflow(struct index *ix)
{
    enum { AT_ONCE = 32 };
    uint32_t grain = buckets_per_page();
    /* if the table shrinks fast, these buckets may soon be free without moving */
    uint32_t wanted = 2 * ix->overflow_live + grain;

    for (unsigned i = 0; i < AT_ONCE && ix->overflow_used > wanted; i++) {
        uint32_t number = ix->overflow_used - 1;
        struct bucket *top = &ix->overflow[number];
        if ((~bucket_match(top, 0) & bucket_items_mask(top)) != 0)
            overflow_lower(ix, top);
        free_list_take(ix, number);
        ix->overflow_used--;
    }
    uint32_t keep = (ix->overflow_used + grain - 1) / grain * grain;
    if (keep + grain <= ix->overflow_backed) {
        new_generation(ix, buckets_now(ix));
        pages_shrunk(ix->overflow, ix->overflow_backed * sizeof(struct bucket), keep * sizeof(struct bucket));
        ix->overflow_backed = keep;
    }
    return ix->overflow_used > wanted;
}

/* Adds an item to the chain of `home`, whose version must be odd. Returns its slot, or 0 if there is no
 * free overflow bucket. */
static slot_id chain_add(struct index *ix, struct bucket *home, struct slot_content c)
{
    struct bucket *b = home;

    for (;; b = bucket_next(ix, b)) {
        uint32_t empty = bucket_match(b, 0) & bucket_items_mask(b);
        if (empty != 0) {
            unsigned slot = (unsigned)__builtin_ctz(empty);
            slot_put(b, slot, c);
            return id_of(ix, b, slot);
        }
        if (!bucket_is_chained(b))
            break;
    }
    struct bucket *more = overflow_new(ix);
    if (more == NULL)
        return 0;
    slot_put(more, 0, slot_get(b, BUCKET_LINK_SLOT));
    slot_clear(b, BUCKET_LINK_SLOT);
    racy_store32(&b->refs[BUCKET_LINK_SLOT], (uint32_t)(more - ix->overflow));
    racy_store8(&b->chain, BUCKET_CHAINED);
    ix->moved(ix->arg, id_of(ix, b, BUCKET_LINK_SLOT), id_of(ix, more, 0));
    slot_put(more, 1, c);
    return id_of(ix, more, 1);
}

/* Removes an item from the chain of `home`, whose version must be odd. The last item of the chain moves
 * into the free slot, so that chains stay as short as possible. */
static void chain_take(struct index *ix, struct bucket *home, struct bucket *b, unsigned slot)
{
    struct bucket *last = home, *before = NULL;

    slot_clear(b, slot);
    while (bucket_is_chained(last)) {
        before = last;
        last = bucket_next(ix, last);
    }
    if (before == NULL)
        return;
    uint32_t used = ~bucket_match(last, 0) & ((1u << BUCKET_SLOTS) - 1);
    if (last != b && used != 0) {
        unsigned from = 31u - (unsigned)__builtin_clz(used);
        slot_put(b, slot, slot_get(last, from));
        slot_clear(last, from);
        ix->moved(ix->arg, id_of(ix, last, from), id_of(ix, b, slot));
        used &= ~(1u << from);
    }
    if (used == 0) {
        racy_store8(&before->chain, 0);
        slot_clear(before, BUCKET_LINK_SLOT);
        overflow_drop(ix, last);
    }
}

/* ---- growing ---- */

/* Splits the next bucket. One bit of each item's hash decides whether the item moves to the new bucket. */
static void split(struct index *ix)
{
    uint64_t shape = atomic_load_explicit(&ix->shape, memory_order_relaxed);
    uint32_t n = shape_buckets(shape);
    uint32_t level = 1u << (31 - __builtin_clz(n));
    struct bucket *from = &ix->buckets[n - level], *to = &ix->buckets[n];

    if (n >= ix->max)
        return;
    for (struct bucket *b = from; b != NULL; b = bucket_next(ix, b))
        for (unsigned i = 0; i < BUCKET_SLOTS; i++)
            if (b->tags[i] != 0)
                ix->prefetch(ix->arg, b->refs[i]);
    bucket_write_begin(from);
    bucket_write_begin(to);
    struct bucket *b = from;
    unsigned slot = 0;
    while (b != NULL) {
        if (slot == BUCKET_SLOTS || (slot == BUCKET_LINK_SLOT && bucket_is_chained(b))) {
            b = bucket_next(ix, b);
            slot = 0;
            continue;
        }
        if (b->tags[slot] == 0 || !(ix->hash_of(ix->arg, b->refs[slot]) & level)) {
            slot++;
            continue;
        }
        slot_id into = chain_add(ix, to, slot_get(b, slot));
        if (into == 0)
            /* no overflow bucket is left. This cannot happen, because index_insert() checks it first */
            break;
        ix->moved(ix->arg, id_of(ix, b, slot), into);
        /* chain_take() may move another item into this slot, or free this whole bucket. In both cases,
         * the loop has not looked at the current contents of the slot yet. */
        bool lone = b != from &&
                    (uint32_t)__builtin_popcount(~bucket_match(b, 0) & bucket_items_mask(b)) == 1 &&
                    !bucket_is_chained(b);
        chain_take(ix, from, b, slot);
        if (lone)
            break;
    }
    atomic_store_explicit(&ix->shape, shape + 1, memory_order_release);
    bucket_write_end(to);
    bucket_write_end(from);
    if (n + 1 > ix->backed) {
        ix->backed = n + 1;
        pages_grown(ix->buckets, n * sizeof(struct bucket), (n + 1) * sizeof(struct bucket));
    }
    ix->split(ix->arg, n - level, n);
}

static unsigned chain_items(const struct index *ix, const struct bucket *b)
{
    unsigned items = 0;

    for (; b != NULL; b = bucket_next(ix, b))
        items += (unsigned)__builtin_popcount(~bucket_match(b, 0) & bucket_items_mask(b));
    return items;
}

/* Undoes a split: moves the items of the last bucket back to the bucket from which it was split. The tags
 * stay the same, so this does not have to read the items. */
static void merge(struct index *ix)
{
    uint64_t shape = atomic_load_explicit(&ix->shape, memory_order_relaxed);
    uint32_t last = shape_buckets(shape) - 1;
    uint32_t level = 1u << (31 - __builtin_clz(last));
    struct bucket *from = &ix->buckets[last], *to = &ix->buckets[last - level];

    bucket_write_begin(to);
    bucket_write_begin(from);
    for (struct bucket *b = from, *next; b != NULL; b = next) {
        next = bucket_next(ix, b);
        uint32_t used = ~bucket_match(b, 0) & bucket_items_mask(b);
        for (; used != 0; used &= used - 1) {
            unsigned slot = (unsigned)__builtin_ctz(used);
            slot_id into = chain_add(ix, to, slot_get(b, slot));
            CHECK(into != 0); /* `to` needs at most as many overflow buckets as `from` frees */
            ix->moved(ix->arg, id_of(ix, b, slot), into);
            slot_clear(b, slot);
        }
        if (b != from)
            overflow_drop(ix, b);
    }
    slot_clear(from, BUCKET_LINK_SLOT);
    racy_store8(&from->chain, 0);
    atomic_store_explicit(&ix->shape, shape - 1, memory_order_release);
    bucket_write_end(from);
    bucket_write_end(to);
}

/* Merges one bucket if there are too many. Returns false if there are not, or if the merge has to wait. */
static bool shrink(struct index *ix)
{
    uint32_t n = buckets_now(ix), last = n - 1;
    uint32_t level = 1u << (31 - __builtin_clz(last));

    if (ix->items * 10 >= (uint64_t)n * EMPTY_TENTHS || n <= BUCKETS_AT_START ||
        chain_items(ix, &ix->buckets[last]) + chain_items(ix, &ix->buckets[last - level]) > MERGED_MAX)
        return false;
    merge(ix);
    return true;
}

bool index_shrink(struct index *ix)
{
    enum { AT_ONCE = 256 };

    for (unsigned i = 0; i < AT_ONCE; i++) {
        if (!shrink(ix))
            return false;
    }
    return true;
}

slot_id index_insert(struct index *ix, uint64_t hash, item_ref ref)
{
    if (ix->overflow_used + 2 >= ix->overflow_max && ix->overflow_free == 0)
        return 0;
    if ((ix->items + 1) * 10 > (uint64_t)buckets_now(ix) * FILL_TENTHS)
        split(ix);
    struct bucket *home = home_of(ix, hash);
    bucket_write_begin(home);
    slot_id id = chain_add(ix, home, (struct slot_content){ref, index_tag(hash), 0, false});
    bucket_write_end(home);
    if (id != 0)
        ix->items++;
    return id;
}

void index_replace(struct index *ix, struct index_place place, item_ref ref)
{
    struct bucket *b = index_bucket(ix, place.id);

    bucket_write_begin(place.home);
    racy_store32(&b->refs[slot_of(place.id)], ref);
    bucket_write_end(place.home);
}

void index_remove(struct index *ix, struct index_place place)
{
    bucket_write_begin(place.home);
    chain_take(ix, place.home, index_bucket(ix, place.id), slot_of(place.id));
    bucket_write_end(place.home);
    ix->items--;
}

void index_set_hits(struct index *ix, slot_id id, unsigned hits)
{
    struct bucket *b = index_bucket(ix, id);
    unsigned slot = slot_of(id);

    racy_store32(&b->bits, (racy_load32(&b->bits) & ~(3u << (2 * slot))) | hits << (2 * slot));
}

void index_clear_fetched(struct index *ix, slot_id id)
{
    struct bucket *b = index_bucket(ix, id);
    struct slot_content c = slot_get(b, slot_of(id));

    c.fetched = false;
    slot_put(b, slot_of(id), c);
}

/* ---- walking ---- */

static void visit_chain(const struct index *ix, struct bucket *b, void (*visit)(void *arg, slot_id id),
                        void *arg)
{
    for (; b != NULL; b = bucket_next(ix, b)) {
        uint32_t used = ~bucket_match(b, 0) & bucket_items_mask(b);
        for (; used != 0; used &= used - 1)
            visit(arg, id_of(ix, b, (unsigned)__builtin_ctz(used)));
    }
}

struct stretch index_stretch(const struct index *ix, uint32_t bucket)
{
    uint32_t n = buckets_now(ix), half = 1u << (index_depth(ix) - 1);
    bool is_split = bucket >= half || bucket + half < n;
    uint32_t first = reverse_bits(bucket);

    return (struct stretch){bucket, first, first | UINT32_MAX >> (index_depth(ix) - !is_split)};
}

struct stretch index_stretch_at(const struct index *ix, uint32_t position)
{
    uint64_t shape = atomic_load_explicit(&ix->shape, memory_order_relaxed);

    return index_stretch(ix, index_home(shape, reverse_bits(position)));
}

void index_visit(const struct index *ix, uint32_t bucket, void (*visit)(void *arg, slot_id id), void *arg)
{
    visit_chain(ix, &ix->buckets[bucket], visit, arg);
}

static void note_slot(void *arg, slot_id id)
{
    slot_id *ids = arg;
    if (ids[0] < 2 * BUCKET_SLOTS)
        ids[++ids[0]] = id;
}

slot_id index_any(const struct index *ix, uint64_t rng)
{
    uint32_t n = buckets_now(ix);
    uint32_t b = (uint32_t)(((rng >> 32) * n) >> 32);
    slot_id ids[1 + 2 * BUCKET_SLOTS];

    if (ix->items == 0)
        return 0;
    for (uint32_t tried = 0; tried < n; tried++, b = b + 1 == n ? 0 : b + 1) {
        ids[0] = 0;
        visit_chain(ix, &ix->buckets[b], note_slot, ids);
        if (ids[0] != 0)
            return ids[1 + (uint32_t)rng % ids[0]];
    }
    return 0;
}

void index_each(const struct index *ix, void (*visit)(void *arg, slot_id id), void *arg)
{
    for (uint32_t b = 0; b < buckets_now(ix); b++)
        visit_chain(ix, &ix->buckets[b], visit, arg);
}

static void count_slot(void *arg, slot_id id)
{
    (void)id;
    ++*(uint64_t *)arg;
}

void index_check(const struct index *ix)
{
    uint64_t items = 0, overflow = 0;

    index_each(ix, count_slot, &items);
    CHECK(items == ix->items);
    for (uint32_t i = 0; i < buckets_now(ix); i++) {
        const struct bucket *b = &ix->buckets[i];
        CHECK((atomic_load(&b->version) & 1) == 0);
        for (b = bucket_next(ix, b); b != NULL; b = bucket_next(ix, b))
            overflow++;
    }
    CHECK(overflow == ix->overflow_live);
}
