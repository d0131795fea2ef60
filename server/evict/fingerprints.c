/* fingerprints.c - a compact FIFO of fingerprints, without links between the entries.
 *
 *   hash: | (11 bits) | bucket: 32 | print: 21 |
 *
 *   bucket, one cache line with 16 entries:
 *           | print: 21 | stamp: 11 |, or | print: 18 | tag: 3 | stamp: 11 |
 *
 * Rules:
 * (1) An entry consists of a print and the stamp of the epoch in which it was added. An epoch ends when
 *     entries with a certain total weight (a grain) were added.
 * (2) A ring contains the remaining weight of each epoch. While the sum exceeds the capacity, the oldest
 *     epoch is dropped as a whole. This does not visit its entries: if the stamp of an entry is outside
 *     the ring, its place is free.
 * (3) Stamps have only 11 bits, so an old stamp could become valid again. To prevent this, a sweep
 *     regularly sets outdated stamps to a value that is far away from the ring.
 * (4) Each print can be in two buckets. Each of them can be computed from the other one and the print. So an
 *     entry can move without the full hash.
 * (5) How many entries fit into the capacity depends on their weights. So the first table is small. When it
 *     is full, a new one gets all further entries. Its size follows from the weights so far. The old table
 *     stays until its last entry is dropped. This is repeated if the weights or the capacity change.
 *
 * If there are at most 448 entries of weight 1, each grain is one entry, and the order is exact. */
#include "server/base/check.h"
#include "server/base/pages.h"
#include "server/evict/bucket.h"
#include "server/evict/fingerprints.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

enum {
    KEPT_BITS = 21,
    STAMP_BITS = 32 - KEPT_BITS,
    STAMPS = 1 << STAMP_BITS,
    AGE_FREE = 1000,
    /* maximum number of epochs in the ring. It is twice GRAINS, because hits remove entries from their
     * epochs */
    EPOCHS = 896,
    GRAINS = 448, /* parts into which the capacity is divided */
    SWEEP = 128,  /* number of epochs in which each bucket is swept once */
    BUCKETS_FIRST = 128,
    TABLES = 4,
    FILLED = 93, /* percent of the places that a new table of the right size will use */
    FULL = 97,   /* with more entries than this percentage, a table is too small */
};
static_assert(AGE_FREE > EPOCHS && AGE_FREE + SWEEP + EPOCHS < STAMPS, "dead stamps stay dead until swept");

struct table {
    struct bucket *buckets; /* NULL if there is no table */
    uint32_t count;
    uint32_t print_mask; /* the bits of an entry that are its print */
    uint32_t born;       /* the epoch with the stamp 0 */
    uint64_t last;       /* the last epoch of its entries */
    uint64_t entries;
    size_t huge_bytes; /* see add_huge_page() */
};

struct epoch {
    uint64_t weight, entries; /* without those that were taken */
};

struct fingerprints {
    uint64_t capacity;
    uint64_t weight, entries; /* sums of all epochs in the ring */
    uint64_t added;           /* weight of all entries that were ever added */
    uint64_t grain;           /* weight of one epoch */
    uint64_t oldest, newest;  /* numbers of epochs. newest - oldest < EPOCHS */
    struct epoch ring[EPOCHS];
    struct table tables[TABLES]; /* the newest one gets all new entries, and comes first */
    uint32_t sweep_next;
    bool tagged;
    uint64_t began_at[]; /* only if tagged: for each epoch of the ring, `added` at its start */
};

/* Returns the stamp of the epoch that was `age` epochs ago. */
static uint32_t stamp_aged(const struct fingerprints *p, const struct table *t, uint32_t age)
{
    return ((uint32_t)p->newest - t->born - age) % STAMPS;
}

/* Returns how many epochs ago the entry was added. */
static uint32_t age_of(const struct fingerprints *p, const struct table *t, uint32_t entry)
{
    return ((uint32_t)p->newest - t->born - entry) % STAMPS;
}

/* Returns a mask of the slots that contain valid entries. */
static inline unsigned live_slots(const struct fingerprints *p, const struct table *t, const struct bucket *b)
{
    return slots_near(b, (uint32_t)p->newest - t->born, STAMPS - 1, (uint32_t)(p->newest - p->oldest) + 1);
}

static inline unsigned free_slots(const struct fingerprints *p, const struct table *t, const struct bucket *b)
{
    return ~live_slots(p, t, b) & ((1u << SLOTS) - 1);
}

/* ---- the table ---- */

static struct bucket *first_bucket(const struct table *t, uint64_t hash)
{
    return &t->buckets[((hash >> KEPT_BITS & UINT32_MAX) * t->count) >> 32];
}

static struct bucket *other_bucket(const struct table *t, const struct bucket *b, uint32_t entry)
{
    uint32_t mixed = ((entry & t->print_mask) >> STAMP_BITS) * UINT32_C(0x9E3779B1),
             at = (uint32_t)(b - t->buckets);
    uint32_t sum = (uint32_t)((uint64_t)mixed * t->count >> 32);

    return &t->buckets[sum >= at ? sum - at : sum + t->count - at];
}

void fingerprints_prefetch(const struct fingerprints *p, uint64_t hash)
{
    const struct bucket *b = first_bucket(&p->tables[0], hash);

    __builtin_prefetch(b);
    __builtin_prefetch(other_bucket(&p->tables[0], b, (uint32_t)hash << STAMP_BITS));
}

/* Moves one entry of a full bucket to its other bucket. Returns a mask with the slot that is free now, or
 * 0 if no entry can move. */
static unsigned displace(const struct fingerprints *p, const struct bucket *b)
{
    for (unsigned i = 0; i < SLOTS; i++) {
        struct bucket *other = other_bucket(&p->tables[0], b, b->entry[i]);
        unsigned room = free_slots(p, &p->tables[0], other);

        if (room == 0)
            continue;
        other->entry[__builtin_ctz(room)] = b->entry[i];
        return 1u << i;
    }
    return 0;
}

static unsigned oldest_slot(const struct fingerprints *p, const struct bucket *b)
{
    unsigned oldest = 0;

    for (unsigned i = 1; i < SLOTS; i++)
        if (age_of(p, &p->tables[0], b->entry[i]) > age_of(p, &p->tables[0], b->entry[oldest]))
            oldest = i;
    return oldest;
}

/* Counts the bits of both masks at once. Without the instruction POPCNT, the builtin would call a function.
 */
static bool has_fewer_slots(unsigned a, unsigned b)
{
    uint32_t n = a << SLOTS | b;

    n -= n >> 1 & 0x55555555;
    n = (n & 0x33333333) + (n >> 2 & 0x33333333);
    n = ((n + (n >> 4)) & 0x0f0f0f0f) * 0x101;
    return n >> 24 < (n >> 8 & 0xff);
}

/* If there is no free place, this replaces the oldest entry of a bucket. The weight of the old entry still
 * counts until its epoch is dropped. */
static void place(const struct fingerprints *p, uint64_t hash, unsigned tag)
{
    uint32_t print = (uint32_t)hash << STAMP_BITS & p->tables[0].print_mask;
    uint32_t entry = print | tag << STAMP_BITS | stamp_aged(p, &p->tables[0], 0);
    struct bucket *a = first_bucket(&p->tables[0], hash), *b = other_bucket(&p->tables[0], a, entry);
    unsigned a_room = free_slots(p, &p->tables[0], a), b_room = free_slots(p, &p->tables[0], b);
    bool fewer;

    if ((a_room | b_room) == 0 && (a_room = displace(p, a)) == 0 && (b_room = displace(p, b)) == 0)
        a_room = 1u << oldest_slot(p, a);
    fewer = has_fewer_slots(a_room, b_room);
    (fewer ? b : a)->entry[__builtin_ctz(fewer ? b_room : a_room)] = entry;
}

/* Returns a mask with the slot of the print, or 0 if it is not in this bucket. */
static inline unsigned find_in(const struct fingerprints *p, const struct table *t, const struct bucket *b,
                               uint32_t print)
{
    unsigned found = slots_near(b, print | ~t->print_mask, t->print_mask, 1);

    return found != 0 ? found & live_slots(p, t, b) : 0;
}

static uint32_t *find(const struct fingerprints *p, const struct table *t, uint64_t hash)
{
    uint32_t print = (uint32_t)hash << STAMP_BITS;
    struct bucket *b = first_bucket(t, hash);
    unsigned found = find_in(p, t, b, print);

    if (found == 0) {
        b = other_bucket(t, b, print);
        found = find_in(p, t, b, print);
    }
    return found != 0 ? &b->entry[__builtin_ctz(found)] : NULL;
}

/* ---- epochs ---- */

/* Each new key reads two random places of the table, so a large one gets huge pages. It gets only one at a
 * time, because the first few keys would otherwise have to wait until the kernel has cleared all of them. */
static void add_huge_page(struct table *t)
{
    size_t before = t->huge_bytes, bytes = t->count * sizeof(struct bucket);

    t->huge_bytes = before + PAGE_HUGE < bytes ? before + PAGE_HUGE : bytes;
    pages_grown(t->buckets, before, t->huge_bytes);
}

static void table_free(struct table *t)
{
    uintptr_t from = ((uintptr_t)t->buckets + PAGE_HUGE - 1) / PAGE_HUGE * PAGE_HUGE;
    uintptr_t to = ((uintptr_t)t->buckets + t->huge_bytes) / PAGE_HUGE * PAGE_HUGE;

    if (from < to) /* the allocator may use these addresses for small blocks next */
        madvise((void *)from, to - from, MADV_NOHUGEPAGE);
    free(t->buckets);
    *t = (struct table){0};
}

/* Rule (3). The loop has no branch, so that the compiler can use vector instructions. */
static void sweep(struct bucket *b, uint32_t newest_stamp, uint32_t age_max)
{
    for (unsigned i = 0; i < SLOTS; i++)
        b->entry[i] = (newest_stamp - b->entry[i]) % STAMPS > age_max ? (newest_stamp - AGE_FREE) % STAMPS
                                                                      : b->entry[i];
}

/* From now on, new entries get a new stamp. Stamps are reused after a while, so old ones would look new
 * again. Therefore, this also renews the stamps of some free places. */
static void begin_epoch(struct fingerprints *p)
{
    struct table *t = &p->tables[0];

    add_huge_page(t);
    p->newest++;
    if (p->tagged)
        p->began_at[p->newest % EPOCHS] = p->added;
    for (uint32_t left = t->count / SWEEP + 1; left > 0; left--) {
        sweep(&t->buckets[p->sweep_next], stamp_aged(p, t, 0), (uint32_t)(p->newest - p->oldest));
        p->sweep_next = p->sweep_next + 1 < t->count ? p->sweep_next + 1 : 0;
    }
}

static void drop_oldest_epoch(struct fingerprints *p)
{
    struct epoch *e = &p->ring[p->oldest % EPOCHS];
    struct table *t = &p->tables[TABLES - 1];

    while (t > p->tables && (t->buckets == NULL || t->last < p->oldest))
        t--;
    t->entries -= e->entries;
    if (t > p->tables && t->entries == 0)
        table_free(t);
    p->weight -= e->weight;
    p->entries -= e->entries;
    *e = (struct epoch){0};
    if (p->oldest == p->newest)
        begin_epoch(p);
    p->oldest++;
}

static void next_epoch(struct fingerprints *p)
{
    if (p->newest - p->oldest == EPOCHS - 1)
        drop_oldest_epoch(p);
    begin_epoch(p);
}

/* ---- the size of the table ---- */

/* Begins a new table, at the start of an epoch. If there is not enough memory, nothing changes. */
static void renew(struct fingerprints *p, uint64_t count)
{
    uint32_t print_mask = p->tables[0].print_mask;
    struct bucket *buckets = count <= UINT32_MAX ? calloc(count, sizeof(struct bucket)) : NULL;

    if (buckets == NULL)
        return;
    while (p->tables[TABLES - 1].buckets != NULL) /* there are too many, so the oldest one has to go */
        drop_oldest_epoch(p);
    p->tables[0].last = p->newest - 1;
    if (p->tables[0].entries == 0)
        table_free(&p->tables[0]);
    memmove(&p->tables[1], &p->tables[0], (TABLES - 1) * sizeof(struct table));
    /* the zeros are old stamps */
    p->tables[0] = (struct table){.buckets = buckets,
                                  .count = (uint32_t)count,
                                  .print_mask = print_mask,
                                  .born = (uint32_t)p->newest - AGE_FREE};
    p->sweep_next = 0;
}

static uint64_t slots_of(const struct table *t)
{
    return (uint64_t)t->count * SLOTS;
}

/* Returns true if the table has far too many places, because the capacity or the weights have changed. */
static bool is_sparse(const struct fingerprints *p)
{
    const struct table *t = &p->tables[0];

    return t->count > BUCKETS_FIRST && (p->entries == 0 || p->weight >= p->capacity / 5 * 4) &&
           p->entries < slots_of(t) / 5 * 2;
}

/* Renews the table if it has too few places, or far too many. Call it at the start of an epoch. */
static void check_size(struct fingerprints *p)
{
    bool sparse = is_sparse(p);
    uint64_t fits;

    if (p->tables[0].entries <= slots_of(&p->tables[0]) * FULL / 100 && !sparse)
        return;
    fits = p->weight > 0 ? (uint64_t)((double)p->entries / (double)p->weight * (double)p->capacity) : 0;
    fits = fits * 100 / (FILLED * SLOTS) + 1;
    renew(p, fits > BUCKETS_FIRST ? fits : BUCKETS_FIRST);
    while (sparse && p->tables[1].buckets != NULL) /* memory is short now, so the old entries have to go */
        drop_oldest_epoch(p);
}

static void fit(struct fingerprints *p, uint64_t weight)
{
    while (p->weight > 0 && p->weight + weight > p->capacity)
        drop_oldest_epoch(p);
}

/* ---- the functions of fingerprints.h ---- */

static size_t struct_bytes(bool tagged)
{
    return sizeof(struct fingerprints) + (tagged ? EPOCHS * sizeof(uint64_t) : 0);
}

static struct fingerprints *create(uint64_t capacity, bool tagged)
{
    struct fingerprints *p = calloc(1, struct_bytes(tagged));

    if (p == NULL)
        return NULL;
    p->tagged = tagged;
    p->tables[0].print_mask = UINT32_MAX << (STAMP_BITS + (tagged ? PRINT_TAG_BITS : 0));
    renew(p, BUCKETS_FIRST);
    if (p->tables[0].buckets == NULL)
        fingerprints_free(&p);
    else
        fingerprints_set_capacity(p, capacity);
    return p;
}

struct fingerprints *fingerprints_new(uint64_t capacity)
{
    return create(capacity, false);
}

struct fingerprints *prints_new_tagged(uint64_t capacity)
{
    return create(capacity, true);
}

void fingerprints_free(struct fingerprints **pp)
{
    struct fingerprints *p = *pp;

    for (unsigned i = 0; p != NULL && i < TABLES; i++)
        table_free(&p->tables[i]);
    free(p);
    *pp = NULL;
}

void prints_add_tagged(struct fingerprints *p, uint64_t hash, uint32_t weight, unsigned tag)
{
    struct epoch *e;

    if (weight > p->capacity)
        return;
    fit(p, weight);
    place(p, hash, tag);
    e = &p->ring[p->newest % EPOCHS];
    e->weight += weight;
    e->entries++;
    p->weight += weight;
    p->added += weight;
    p->entries++;
    p->tables[0].entries++;
    if (e->weight < p->grain)
        return;
    next_epoch(p);
    check_size(p);
}

/* Searches all tables. Returns the entry and sets *table, or returns NULL. */
static inline __attribute__((always_inline)) uint32_t *find_anywhere(struct fingerprints *p, uint64_t hash,
                                                                     struct table **table)
{
    for (struct table *t = p->tables; t < p->tables + TABLES; t++) {
        uint32_t *entry = t->buckets != NULL ? find(p, t, hash) : NULL;

        if (entry != NULL) {
            *table = t;
            return entry;
        }
    }
    return NULL;
}

/* Returns the place of the entry's epoch in the ring. */
static uint64_t epoch_of(const struct fingerprints *p, const struct table *t, uint32_t entry)
{
    return (p->newest - age_of(p, t, entry)) % EPOCHS;
}

static struct print describe(const struct fingerprints *p, const struct table *t, uint32_t entry)
{
    return (struct print){.found = true,
                          .tag = (uint8_t)((entry & ~t->print_mask) >> STAMP_BITS),
                          .age = p->tagged ? p->added - p->began_at[epoch_of(p, t, entry)] : 0};
}

struct print prints_set_tag_bits(struct fingerprints *p, uint64_t hash, unsigned bits)
{
    struct table *t;
    uint32_t *entry = find_anywhere(p, hash, &t);
    struct print print;

    if (entry == NULL)
        return (struct print){0};
    print = describe(p, t, *entry);
    *entry |= bits << STAMP_BITS;
    return print;
}

struct print prints_take_tagged(struct fingerprints *p, uint64_t hash, uint32_t weight)
{
    struct table *t;
    uint32_t *entry = find_anywhere(p, hash, &t);
    struct print print;
    struct epoch *e;

    if (entry == NULL)
        return (struct print){0};
    print = describe(p, t, *entry);
    e = &p->ring[epoch_of(p, t, *entry)];
    *entry = stamp_aged(p, t, AGE_FREE);
    if (weight > e->weight)
        weight = (uint32_t)e->weight; /* the item is larger now than when it was evicted */
    e->weight -= weight;
    p->weight -= weight;
    e->entries--;
    p->entries--;
    if (--t->entries == 0 && t > p->tables)
        table_free(t);
    return print;
}

void fingerprints_set_capacity(struct fingerprints *p, uint64_t capacity)
{
    p->capacity = capacity;
    p->grain = capacity > GRAINS ? (capacity + GRAINS - 1) / GRAINS : 1;
    fit(p, 0);
    if (is_sparse(p)) {
        next_epoch(p);
        check_size(p);
    }
}

uint64_t fingerprints_weight(const struct fingerprints *p)
{
    return p->weight;
}

static uint64_t count_live(const struct fingerprints *p, const struct table *t)
{
    uint64_t live = 0;

    for (uint32_t i = 0; i < t->count; i++)
        live += (uint64_t)__builtin_popcount(live_slots(p, t, &t->buckets[i]));
    return live;
}

uint64_t fingerprints_count(const struct fingerprints *p)
{
    uint64_t live = 0;

    for (unsigned i = 0; i < TABLES; i++)
        live += count_live(p, &p->tables[i]);
    return live;
}

size_t fingerprints_bytes(const struct fingerprints *p)
{
    size_t bytes = struct_bytes(p->tagged);

    /* A small table counts only as far as it is used. Otherwise, the smallest caches would seem to need more
     * memory for each item than larger ones. */
    for (unsigned i = 0; i < TABLES; i++)
        bytes += p->tables[i].count > BUCKETS_FIRST ? p->tables[i].count * sizeof(struct bucket)
                                                    : p->tables[i].entries * sizeof(uint32_t);
    return bytes;
}

bool fingerprints_are_untouched(const struct fingerprints *p)
{
    enum { LARGE = 256 * 1024, ENTRIES_PER_PAGE = 4 };
    size_t bytes = p->tables[0].count * sizeof(struct bucket);

    return bytes >= LARGE && p->tables[0].entries < bytes / pages_size() * ENTRIES_PER_PAGE;
}

void fingerprints_check(const struct fingerprints *p)
{
    uint64_t weight = 0, entries = 0;

    CHECK(p->oldest <= p->newest && p->newest - p->oldest < EPOCHS);
    CHECK(p->weight <= p->capacity);
    for (uint64_t e = p->oldest; e <= p->newest; e++) {
        weight += p->ring[e % EPOCHS].weight;
        entries += p->ring[e % EPOCHS].entries;
    }
    CHECK(weight == p->weight && entries == p->entries);
    for (uint64_t e = p->newest + 1; e < p->oldest + EPOCHS; e++)
        CHECK(p->ring[e % EPOCHS].weight == 0 && p->ring[e % EPOCHS].entries == 0);
}
