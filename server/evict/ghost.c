/* ghost.c - stores evicted keys in a ring, in the order of their eviction, with a hash table to find
 * them.
 *
 *   ring:  ... | print: 40  weight: 24 | hole | print weight | ...
 *              ^ first                                        ^ first + span
 *   table: linear probing; each cell contains a place in the ring + 1, or 0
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
#include "server/evict/ghost.h"

#include <stdlib.h>
#include <string.h>

#define PRINT_BITS 40
#define PRINT_MASK ((UINT64_C(1) << PRINT_BITS) - 1)
/* the 5 bits below them contain the number of bits by which the weight was shifted */
#define WEIGHT_BITS 19
#define HOLE        UINT64_C(0)

enum { RING_MIN = 64, RING_MAX = 1 << 30, REBUILD_STEP = 128 };

struct ring {
    uint64_t *entries; /* `size` entries */
    uint64_t *stamps;  /* `size` stamps for the entries, or NULL. Part of the same allocation */
    uint32_t *table;   /* `table_size` cells. Part of the same allocation */
    uint32_t size, table_size;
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

static uint32_t home_of(const struct ring *r, uint64_t print)
{
    return (uint32_t)(((print >> (PRINT_BITS - 32) & UINT32_MAX) * r->table_size) >> 32);
}

static uint32_t next_in_table(const struct ring *r, uint32_t t)
{
    return t + 1 == r->table_size ? 0 : t + 1;
}

static uint32_t ring_at(const struct ring *r, uint32_t offset)
{
    uint32_t i = r->first + offset;

    return i >= r->size ? i - r->size : i;
}

/* Returns the cell of the table that refers to this print, or table_size if there is none. */
static uint32_t table_find(const struct ring *r, uint64_t print)
{
    if (r->count == 0)
        return r->table_size;
    for (uint32_t t = home_of(r, print); r->table[t] != 0; t = next_in_table(r, t))
        if ((r->entries[r->table[t] - 1] & PRINT_MASK) == print)
            return t;
    return r->table_size;
}

static uint32_t table_find_place(const struct ring *r, uint32_t place)
{
    uint32_t t = home_of(r, r->entries[place] & PRINT_MASK);

    while (r->table[t] != place + 1) {
        CHECK(r->table[t] != 0);
        t = next_in_table(r, t);
    }
    return t;
}

static void table_insert(struct ring *r, uint32_t place)
{
    uint32_t t = home_of(r, r->entries[place] & PRINT_MASK);

    while (r->table[t] != 0)
        t = next_in_table(r, t);
    r->table[t] = place + 1;
}

/* Empties cell t. Later entries of the same series move up to close the gap, unless this would put them
 * before their home. */
static void table_remove(struct ring *r, uint32_t t)
{
    for (uint32_t u = next_in_table(r, t); r->table[u] != 0; u = next_in_table(r, u)) {
        uint32_t home = home_of(r, r->entries[r->table[u] - 1] & PRINT_MASK);
        bool stays = t < u ? home > t && home <= u : home > t || home <= u;

        if (stays)
            continue;
        r->table[t] = r->table[u];
        t = u;
    }
    r->table[t] = 0;
}

static void skip_holes(struct ring *r)
{
    while (r->span > 0 && r->entries[r->first] == HOLE) {
        r->first = ring_at(r, 1);
        r->span--;
    }
}

static void forget(struct ring *r, uint32_t t)
{
    uint32_t place = r->table[t] - 1;

    table_remove(r, t);
    r->weight -= entry_weight(r->entries[place]);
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
    /* at most 3/4 of the cells are used */
    *r = (struct ring){.size = (uint32_t)size, .table_size = (uint32_t)(size + size / 3 + 1)};
    r->entries = calloc(1, words * sizeof(r->entries[0]) + r->table_size * sizeof(r->table[0]));
    if (r->entries == NULL)
        return false;
    r->stamps = stamped ? r->entries + r->size : NULL;
    r->table = (uint32_t *)(void *)(r->entries + words);
    return true;
}

/* Fills a place that the caller has added to the used part of the ring. */
static void ring_put(struct ring *r, uint32_t place, uint64_t entry, uint64_t stamp)
{
    r->entries[place] = entry;
    if (r->stamps != NULL)
        r->stamps[place] = stamp;
    r->weight += entry_weight(entry);
    r->count++;
    table_insert(r, place);
}

/* Moves the newest entries of the old ring to the oldest end of the new one, so that the order stays. */
static void continue_rebuild(struct ghost *g)
{
    struct ring *old = &g->old, *now = &g->now;

    if (old->entries == NULL)
        return;
    for (unsigned i = 0; i < REBUILD_STEP && old->count > 0; i++) {
        uint32_t place = ring_at(old, --old->span);

        if (old->entries[place] == HOLE)
            continue;
        CHECK(now->span < now->size);
        now->first = ring_at(now, now->size - 1);
        now->span++;
        ring_put(now, now->first, old->entries[place], g->stamped ? old->stamps[place] : 0);
        forget(old, table_find_place(old, place));
    }
    if (old->count == 0) {
        free(old->entries);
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

/* Removes the entry of cell t. */
static void remove_from(struct ghost *g, struct ring *r, uint32_t t)
{
    forget(r, t);
    if (g->old.entries == NULL && g->now.size > RING_MIN && g->now.count < g->now.size / 4)
        (void)begin_rebuild(g); /* if this fails, the ring stays large */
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
    free((*gp)->now.entries);
    free((*gp)->old.entries);
    free(*gp);
    *gp = NULL;
}

static void push(struct ghost *g, uint64_t hash, uint32_t weight, uint64_t stamp)
{
    struct ring *r = &g->now;

    if (r->span == r->size && !begin_rebuild(g)) {
        if (r->count == 0)
            return;
        forget(r, table_find_place(r, r->first));
    }
    ring_put(r, ring_at(r, r->span++), entry_make(hash, weight), stamp);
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
    return table_find(&g->now, hash & PRINT_MASK) < g->now.table_size ||
           table_find(&g->old, hash & PRINT_MASK) < g->old.table_size;
}

static bool take_from(struct ghost *g, struct ring *r, uint64_t hash)
{
    uint32_t t = table_find(r, hash & PRINT_MASK);

    if (t >= r->table_size)
        return false;
    remove_from(g, r, t);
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
    remove_from(g, r, table_find_place(r, r->first));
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
           r->table_size * sizeof(r->table[0]);
}

static void ring_check(const struct ring *r)
{
    uint32_t count = 0, in_table = 0;
    uint64_t weight = 0;

    CHECK(r->span <= r->size && (r->size == 0 || r->first < r->size));
    CHECK(r->span == 0 || r->entries[r->first] != HOLE);
    for (uint32_t i = 0; i < r->span; i++) {
        uint32_t place = ring_at(r, i);

        if (r->entries[place] == HOLE)
            continue;
        count++;
        weight += entry_weight(r->entries[place]);
        CHECK(table_find_place(r, place) < r->table_size);
    }
    for (uint32_t t = 0; t < r->table_size; t++)
        in_table += r->table[t] != 0;
    CHECK(count == r->count && in_table == r->count && weight == r->weight);
}

void ghost_check(const struct ghost *g)
{
    ring_check(&g->now);
    ring_check(&g->old);
    CHECK((g->old.entries == NULL) == (g->old.count == 0));
    CHECK((uint64_t)g->now.span + g->old.count + (g->old.span + REBUILD_STEP - 1) / REBUILD_STEP <=
          g->now.size);
}
