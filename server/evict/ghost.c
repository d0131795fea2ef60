/* ghost.c - stores evicted keys in a ring, in the order of their eviction, with a hash table to find
 * them.
 *
 *   ring:  ... | print: 40  weight: 24 | hole | print weight | ...
 *              ^ first                                        ^ first + span
 *   table: buckets of 15 cells and a counter. A cell is 0, or | 1 | low bits of the print | place in the ring
 * |
 *
 * If its bucket is full, an entry goes to the next one with a free cell. A bucket counts the entries that
 * have passed it, so a search ends where this counter is 0.
 *
 * New entries are only added at one end. So the list is a FIFO with holes, and needs no links.
 * Rules:
 * (1) Removing an entry leaves a hole. The hole disappears when the oldest end reaches it.
 * (2) When the ring is full, it is rebuilt with room for a quarter more than the existing entries.
 * (3) When three quarters of the ring are unused, it is rebuilt smaller.
 * (4) The ring and the table are one allocation. If it fails, the list of ghosts stays shorter.
 * (5) A rebuild visits every entry. So that it causes no pause, each change of the list does a small part of
 *     it. Meanwhile, there are two rings.
 *
 * fingerprints.h needs half the memory, but it cannot find the oldest entry. */
#include "server/base/check.h"
#include "server/evict/bucket.h"
#include "server/evict/ghost.h"

#include <stdlib.h>
#include <string.h>

#define PRINT_BITS 40
#define PRINT_MASK ((UINT64_C(1) << PRINT_BITS) - 1)
/* the 5 bits below them contain the number of bits by which the weight was shifted */
#define WEIGHT_BITS 19
#define HOLE        UINT64_C(0)

enum { RING_MIN = 64, RING_MAX = 1 << 30, REBUILD_STEP = 128, PREFETCH_AHEAD = 8 };
enum { CELLS = SLOTS - 1, PASSED = CELLS, CELLS_USED = 12 };

struct ring {
    struct bucket *table; /* `buckets` buckets. The entries and stamps are part of the same allocation */
    uint64_t *entries;    /* `size` entries */
    uint64_t *stamps;     /* `size` stamps for the entries, or NULL */
    uint32_t size, buckets;
    uint32_t place_mask;  /* the bits of a cell that are its place */
    uint32_t first, span; /* the used part of the ring, including holes */
    uint32_t count;
    uint64_t weight;
};

struct ghost {
    struct ring now;
    struct ring old; /* during a rebuild, the oldest entries. Otherwise, it has no memory */
    bool stamped;
};

/* Encodes a weight. The result is never 0, so that no entry looks like a hole. */
static uint64_t weight_code(uint32_t weight)
{
    uint64_t shift = 0, w = weight > 0 ? weight : 1;

    while (w >> WEIGHT_BITS != 0) {
        w >>= 1;
        shift++;
    }
    return w << 5 | shift;
}

static uint64_t entry_make(uint64_t hash, uint32_t weight)
{
    return (hash & PRINT_MASK) | weight_code(weight) << PRINT_BITS;
}

static uint64_t entry_weight(uint64_t entry)
{
    uint64_t code = entry >> PRINT_BITS;

    return (code >> 5) << (code & 31);
}

/* `print` may also be a whole hash or entry. */
static struct bucket *home_of(const struct ring *r, uint64_t print)
{
    return &r->table[((print >> (PRINT_BITS - 32) & UINT32_MAX) * r->buckets) >> 32];
}

static struct bucket *next_bucket(const struct ring *r, struct bucket *b)
{
    return b + 1 == r->table + r->buckets ? r->table : b + 1;
}

/* The lowest bits of the print come first, because the highest ones are the same within a bucket. */
static uint32_t cell_of(const struct ring *r, uint64_t print, uint32_t place)
{
    return UINT32_C(1) << 31 | (uint32_t)print * (r->place_mask + 1) | place;
}

/* Returns a mask of the cells that have these `bits` in common with `cell`. They must be the highest bits. */
static inline unsigned cells_like(const struct bucket *b, uint32_t cell, uint32_t bits)
{
    return slots_near(b, cell | ~bits, bits, 1) & ((1u << CELLS) - 1);
}

static uint32_t ring_at(const struct ring *r, uint32_t offset)
{
    uint32_t i = r->first + offset;

    return i >= r->size ? i - r->size : i;
}

/* Returns the place of the print in the ring, or `size` if it is not there. */
static inline uint32_t table_find(const struct ring *r, uint64_t print)
{
    struct bucket *b = r->count > 0 ? home_of(r, print) : NULL;

    for (uint32_t left = r->buckets; b != NULL && left > 0; left--) {
        for (unsigned like = cells_like(b, cell_of(r, print, 0), ~r->place_mask); like != 0;
             like &= like - 1) {
            uint32_t place = b->entry[__builtin_ctz(like)] & r->place_mask;

            if ((r->entries[place] & PRINT_MASK) == print && r->entries[place] != HOLE)
                return place;
        }
        b = b->entry[PASSED] > 0 ? next_bucket(r, b) : NULL;
    }
    return r->size;
}

/* Replaces the first cell `from` that comes behind the home of the print. Adds `passed` to the counters of
 * the buckets before it. */
static inline void table_replace(struct ring *r, uint64_t print, uint32_t from, uint32_t to, int passed)
{
    struct bucket *b = home_of(r, print);
    unsigned found;

    for (uint32_t left = r->buckets; (found = cells_like(b, from, UINT32_MAX)) == 0; b = next_bucket(r, b)) {
        CHECK(--left > 0);
        b->entry[PASSED] += (uint32_t)passed;
    }
    b->entry[__builtin_ctz(found)] = to;
}

static void skip_holes(struct ring *r)
{
    while (r->span > 0 && r->entries[r->first] == HOLE) {
        r->first = ring_at(r, 1);
        r->span--;
    }
}

/* The old ring gets no new entries, so its table may go on pointing to holes. */
static inline void forget(struct ghost *g, struct ring *r, uint32_t place)
{
    uint64_t entry = r->entries[place];

    if (r == &g->now)
        table_replace(r, entry, cell_of(r, entry, place), 0, -1);
    r->weight -= entry_weight(entry);
    r->entries[place] = HOLE;
    r->count--;
    skip_holes(r);
}

/* Allocates an empty ring. Returns false if there is not enough memory. */
static bool ring_init(struct ring *r, uint64_t size, bool stamped)
{
    size_t words = (size_t)size * (stamped ? 2 : 1);

    if (size > RING_MAX)
        return false;
    *r = (struct ring){.size = (uint32_t)size,
                       .buckets = (uint32_t)(size / CELLS_USED + 1),
                       .place_mask = UINT32_MAX >> __builtin_clz((uint32_t)size - 1)};
    r->table = calloc(1, r->buckets * sizeof(r->table[0]) + words * sizeof(r->entries[0]));
    if (r->table == NULL)
        return false;
    r->entries = (uint64_t *)(void *)(r->table + r->buckets);
    r->stamps = stamped ? r->entries + r->size : NULL;
    return true;
}

/* Fills a place that the caller has added to the used part of the ring. */
static inline void ring_put(struct ring *r, uint32_t place, uint64_t entry, uint64_t stamp)
{
    r->entries[place] = entry;
    if (r->stamps != NULL)
        r->stamps[place] = stamp;
    r->weight += entry_weight(entry);
    r->count++;
    table_replace(r, entry, 0, cell_of(r, entry, place), 1);
}

/* Moves the newest entries of the old ring to the oldest end of the new one, so that the order stays. */
static void continue_rebuild(struct ghost *g)
{
    struct ring *old = &g->old, *now = &g->now;

    for (unsigned i = 0; i < REBUILD_STEP && old->count > 0; i++) {
        uint32_t place = ring_at(old, --old->span);

        if (place >= PREFETCH_AHEAD)
            __builtin_prefetch(home_of(now, old->entries[place - PREFETCH_AHEAD]));
        if (old->entries[place] == HOLE)
            continue;
        CHECK(now->span < now->size);
        now->first = ring_at(now, now->size - 1);
        now->span++;
        ring_put(now, now->first, old->entries[place], g->stamped ? old->stamps[place] : 0);
        forget(g, old, place);
    }
    if (old->count == 0) {
        free(old->table);
        *old = (struct ring){0};
    }
}

/* Returns false if there is not enough memory. */
static bool begin_rebuild(struct ghost *g)
{
    /* Each new entry continues the rebuild. So it ends before the new ring is full. */
    uint64_t size = (uint64_t)g->now.count + g->now.count / 4 + g->now.span / REBUILD_STEP + 1;
    struct ring next;

    CHECK(g->old.entries == NULL);
    if (!ring_init(&next, size > RING_MIN ? size : RING_MIN, g->stamped))
        return false;
    g->old = g->now;
    g->now = next;
    return true;
}

static void remove_from(struct ghost *g, struct ring *r, uint32_t place)
{
    forget(g, r, place);
    if (g->old.entries == NULL && g->now.size > RING_MIN && g->now.count < g->now.size / 4)
        (void)begin_rebuild(g); /* if this fails, the ring stays large */
    if (g->old.entries != NULL)
        continue_rebuild(g);
}

struct ghost *ghost_new(void)
{
    return calloc(1, sizeof(struct ghost));
}

struct ghost *ghost_new_stamped(void)
{
    struct ghost *g = ghost_new();

    if (g != NULL)
        g->stamped = true;
    return g;
}

void ghost_free(struct ghost **gp)
{
    if (*gp == NULL)
        return;
    free((*gp)->now.table);
    free((*gp)->old.table);
    free(*gp);
    *gp = NULL;
}

static void push(struct ghost *g, uint64_t hash, uint32_t weight, uint64_t stamp)
{
    struct ring *r = &g->now;

    if (r->span == r->size && !begin_rebuild(g)) {
        if (r->count == 0)
            return;
        forget(g, r, r->first);
    }
    ring_put(r, ring_at(r, r->span++), entry_make(hash, weight), stamp);
    if (g->old.entries != NULL)
        continue_rebuild(g);
}

void ghost_push(struct ghost *g, uint64_t hash, uint32_t weight)
{
    CHECK(!g->stamped);
    push(g, hash, weight, 0);
}

void ghost_push_stamped(struct ghost *g, uint64_t hash, uint32_t weight, uint64_t stamp)
{
    CHECK(g->stamped);
    push(g, hash, weight, stamp);
}

uint64_t ghost_oldest_stamp(const struct ghost *g)
{
    const struct ring *r = g->old.count > 0 ? &g->old : &g->now;

    return r->count > 0 ? r->stamps[r->first] : UINT64_MAX;
}

bool ghost_has(const struct ghost *g, uint64_t hash)
{
    return table_find(&g->now, hash & PRINT_MASK) < g->now.size ||
           table_find(&g->old, hash & PRINT_MASK) < g->old.size;
}

void ghost_prefetch(const struct ghost *g, uint64_t hash)
{
    if (g->now.table != NULL)
        __builtin_prefetch(home_of(&g->now, hash));
}

static inline bool take_from(struct ghost *g, struct ring *r, uint64_t hash)
{
    uint32_t place = table_find(r, hash & PRINT_MASK);

    if (place >= r->size)
        return false;
    remove_from(g, r, place);
    return true;
}

bool ghost_take(struct ghost *g, uint64_t hash)
{
    return take_from(g, &g->now, hash) || take_from(g, &g->old, hash);
}

bool ghost_drop_oldest(struct ghost *g)
{
    struct ring *r = g->old.count > 0 ? &g->old : &g->now;

    if (r->count == 0)
        return false;
    __builtin_prefetch(home_of(r, r->entries[ring_at(r, PREFETCH_AHEAD)]));
    remove_from(g, r, r->first);
    return true;
}

uint64_t ghost_count(const struct ghost *g)
{
    return (uint64_t)g->now.count + g->old.count;
}

uint64_t ghost_weight(const struct ghost *g)
{
    return g->now.weight + g->old.weight;
}

/* The old ring does not count, because it is freed soon, and no item should be evicted for it. */
size_t ghost_bytes(const struct ghost *g)
{
    const struct ring *r = &g->now;

    return sizeof(*g) + (g->stamped ? 2 : 1) * r->size * sizeof(r->entries[0]) +
           r->buckets * sizeof(r->table[0]);
}

static void ring_check(const struct ring *r)
{
    uint32_t count = 0;
    uint64_t weight = 0;

    CHECK(r->span <= r->size && (r->size == 0 || r->first < r->size));
    CHECK(r->span == 0 || r->entries[r->first] != HOLE);
    for (uint32_t i = 0; i < r->span; i++) {
        uint32_t place = ring_at(r, i);

        if (r->entries[place] == HOLE)
            continue;
        count++;
        weight += entry_weight(r->entries[place]);
        CHECK(table_find(r, r->entries[place] & PRINT_MASK) < r->size);
    }
    CHECK(count == r->count && weight == r->weight);
}

void ghost_check(const struct ghost *g)
{
    uint32_t in_table = 0;

    for (uint32_t i = 0; i < g->now.buckets; i++)
        in_table += CELLS - (uint32_t)__builtin_popcount(cells_like(&g->now.table[i], 0, UINT32_MAX));
    CHECK(in_table == g->now.count);
    ring_check(&g->now);
    ring_check(&g->old);
    CHECK((g->old.entries == NULL) == (g->old.count == 0));
    CHECK((uint64_t)g->now.span + g->old.count + (g->old.span + REBUILD_STEP - 1) / REBUILD_STEP <=
          g->now.size);
}
