#include "server/store/db_map.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/store/shard.h"

enum { WORD = 64, DEPTH_MIN = 6 };

/* ---- one map ---- */

static size_t words(unsigned depth)
{
    return (size_t)1 << (depth - DEPTH_MIN);
}

static uint32_t cell_of(const struct db_map *m, uint32_t position)
{
    return position >> (32 - m->depth);
}

static void forget(struct db_map *m)
{
    free(m->bits);
    *m = (struct db_map){0};
}

/* Starts a new map in which all bits are set, or none. */
static void begin(struct db_map *m, unsigned depth, bool all)
{
    free(m->bits);
    *m = (struct db_map){.bits = calloc(words(depth), sizeof(m->bits[0])), .depth = (uint8_t)depth};
    if (m->bits == NULL || !all)
        return;
    memset(m->bits, 0xff, words(depth) * sizeof(m->bits[0]));
    m->set = 1u << depth;
}

/* apart() inserts a zero after each of 32 bits, and together() does the reverse. */
static uint64_t apart(uint64_t v)
{
    v = (v | v << 16) & 0x0000ffff0000ffff;
    v = (v | v << 8) & 0x00ff00ff00ff00ff;
    v = (v | v << 4) & 0x0f0f0f0f0f0f0f0f;
    v = (v | v << 2) & 0x3333333333333333;
    return (v | v << 1) & 0x5555555555555555;
}

static uint64_t together(uint64_t v)
{
    v &= 0x5555555555555555;
    v = (v | v >> 1) & 0x3333333333333333;
    v = (v | v >> 2) & 0x0f0f0f0f0f0f0f0f;
    v = (v | v >> 4) & 0x00ff00ff00ff00ff;
    v = (v | v >> 8) & 0x0000ffff0000ffff;
    return (v | v >> 16) & 0x00000000ffffffff;
}

/* Doubles the number of bits. Each bit becomes the first one of a pair, because its bucket has not been
 * split yet. */
static void deepen(struct db_map *m)
{
    size_t n = words(m->depth);
    uint64_t *bits = realloc(m->bits, 2 * n * sizeof(bits[0]));

    if (bits == NULL) {
        forget(m);
        return;
    }
    for (size_t i = n; i-- > 0;) {
        uint64_t word = bits[i];

        bits[2 * i] = apart(word & UINT32_MAX);
        bits[2 * i + 1] = apart(word >> 32);
    }
    m->bits = bits;
    m->depth++;
}

/* Halves the map: from now on, each bit stands for twice as many buckets. */
static void flatten(struct db_map *m)
{
    size_t n = words(m->depth) / 2;
    uint64_t *bits = m->bits;

    m->set = 0;
    for (size_t i = 0; i < n; i++) {
        uint64_t even = bits[2 * i], odd = bits[2 * i + 1];

        bits[i] = together(even | even >> 1) | together(odd | odd >> 1) << 32;
        m->set += (uint32_t)__builtin_popcountll(bits[i]);
    }
    m->depth--;
    if ((bits = realloc(m->bits, n * sizeof(bits[0]))) != NULL)
        m->bits = bits;
}

/* Adapts the map to the number of buckets. It may be one level deeper than necessary, so that it is not
 * rebuilt each time when one bucket is added or removed. */
static void fit(struct db_map *m, unsigned depth)
{
    while (m->bits != NULL && m->depth < depth)
        deepen(m);
    while (m->bits != NULL && m->depth > depth + 1)
        flatten(m);
}

static void set(struct db_map *m, uint32_t position)
{
    uint32_t cell = cell_of(m, position);
    uint64_t *word = &m->bits[cell / WORD], bit = UINT64_C(1) << cell % WORD;

    m->set += (*word & bit) == 0;
    *word |= bit;
}

static void clear(struct db_map *m, const struct stretch *at)
{
    for (uint32_t cell = cell_of(m, at->first); cell <= cell_of(m, at->last); cell++) {
        uint64_t *word = &m->bits[cell / WORD], bit = UINT64_C(1) << cell % WORD;

        m->set -= (*word & bit) != 0;
        *word &= ~bit;
    }
}

/* Returns the first set cell, starting at `cell`, or 2^depth if there is none. */
static uint32_t next_set(const struct db_map *m, uint32_t cell)
{
    size_t i = cell / WORD;
    uint64_t word = m->bits[i] & UINT64_MAX << cell % WORD;

    while (word == 0 && ++i < words(m->depth))
        word = m->bits[i];
    return word != 0 ? (uint32_t)(i * WORD) + (uint32_t)__builtin_ctzll(word) : 1u << m->depth;
}

/* ---- all maps of a shard ---- */

static uint8_t db_of(const struct shard *s, slot_id id)
{
    struct item_shape shape;

    item_read(segment_item(&s->log, index_ref(&s->index, id)), &shape);
    return item_db(&shape);
}

/* Starts the map of a database when it gets its first item. If this is the first item of the whole shard,
 * the database needs no map. */
static void begin_with_first(struct shard *s, uint8_t db)
{
    if (s->maps == NULL && (s->maps = calloc(1, sizeof *s->maps)) == NULL)
        return;
    if (s->index.items == 1)
        s->maps->main = db;
    else if (shard_count_of(s, db).items == 1)
        begin(&s->maps->of[db], index_depth(&s->index), false);
}

void db_maps_add(struct shard *s, uint8_t db, uint64_t hash)
{
    struct db_map *m;

    if (s->maps == NULL || s->maps->of[db].bits == NULL)
        begin_with_first(s, db);
    if (s->maps == NULL || (m = &s->maps->of[db])->bits == NULL)
        return;
    fit(m, index_depth(&s->index));
    if (m->bits != NULL)
        set(m, index_position(hash));
}

void db_maps_forget(struct shard *s)
{
    for (unsigned db = 0; s->maps != NULL && db < STORE_DATABASES_MAX; db++)
        free(s->maps->of[db].bits);
    free(s->maps);
    s->maps = NULL;
}

/* A database that had most of the items has no map. If other databases have grown since then, it needs
 * one. */
static void look_at_share(struct shard *s, uint8_t db)
{
    struct db_map *m = &s->maps->of[db];
    uint64_t items = shard_count_of(s, db).items;

    if (m->bits != NULL || items == 0 || items >= s->index.items / 4)
        return;
    begin(m, index_depth(&s->index), true);
    if (m->bits != NULL && s->maps->main == db)
        s->maps->main = DB_MAPS_NO_MAIN;
}

struct halves {
    struct shard *s;
    struct stretch at;
    bool mapped; /* at least one item belongs to a database with a map */
};

static void clear_where_split(void *arg, slot_id id)
{
    struct halves *h = arg;
    struct db_map *m = &h->s->maps->of[db_of(h->s, id)];

    if (m->bits == NULL)
        return;
    fit(m, index_depth(&h->s->index));
    if (m->bits != NULL)
        clear(m, &h->at);
    h->mapped = true;
}

static void set_where_split(void *arg, slot_id id)
{
    const struct halves *h = arg;
    struct db_map *m = &h->s->maps->of[db_of(h->s, id)];

    if (m->bits != NULL)
        set(m, h->at.first);
}

/* The items of one bucket were distributed over two: marks again which databases each of them has. */
static void split_items(struct shard *s, uint32_t one, uint32_t other)
{
    struct halves first = {s, index_stretch(&s->index, one), true};
    struct halves second = {s, index_stretch(&s->index, other), true};
    struct halves both = {s, {one, first.at.first, second.at.last}, false};

    index_visit(&s->index, one, clear_where_split, &both);
    index_visit(&s->index, other, clear_where_split, &both);
    if (!both.mapped)
        return;
    index_visit(&s->index, one, set_where_split, &first);
    index_visit(&s->index, other, set_where_split, &second);
}

void db_maps_split(struct shard *s, uint32_t one, uint32_t other)
{
    uint16_t main = s->maps->main;

    if (main != DB_MAPS_NO_MAIN && shard_count_of(s, (uint8_t)main).items == s->index.items)
        return;
    if (main != DB_MAPS_NO_MAIN)
        look_at_share(s, (uint8_t)main);
    split_items(s, one, other);
}

bool db_maps_next(const struct shard *s, uint8_t db, uint32_t *position)
{
    const struct db_map *m = s->maps != NULL ? &s->maps->of[db] : NULL;
    uint32_t cell, first;

    if (shard_count_of(s, db).items == 0)
        return false;
    if (m == NULL || m->bits == NULL)
        return true;
    cell = next_set(m, cell_of(m, index_stretch_at(&s->index, *position).first));
    if (cell == 1u << m->depth)
        return false;
    first = cell << (32 - m->depth);
    if (first > *position)
        *position = first;
    return true;
}

void db_maps_none(struct shard *s, uint8_t db, const struct stretch *bucket)
{
    struct db_map *m = s->maps != NULL ? &s->maps->of[db] : NULL;

    if (m == NULL)
        return;
    fit(m, index_depth(&s->index));
    if (m->bits != NULL)
        clear(m, bucket);
}

/* ---- upkeep ---- */

struct search {
    const struct shard *s;
    uint8_t db;
    bool found;
};

static void look_for_db(void *arg, slot_id id)
{
    struct search *search = arg;

    search->found |= db_of(search->s, id) == search->db;
}

/* Clears bits that deleted or expired items have left behind. */
static void tidy(struct shard *s, uint8_t db)
{
    enum { AT_ONCE = 32 };
    struct db_map *m = &s->maps->of[db];

    fit(m, index_depth(&s->index));
    for (unsigned i = 0; i < AT_ONCE && m->bits != NULL; i++) {
        struct search search = {s, db, false};
        struct stretch at;

        if (!db_maps_next(s, db, &m->tidied)) {
            m->tidied = 0;
            return;
        }
        at = index_stretch_at(&s->index, m->tidied);
        index_visit(&s->index, at.bucket, look_for_db, &search);
        clear(m, &at);
        if (search.found)
            set(m, at.first);
        m->tidied = at.last + 1;
    }
}

/* Creates or frees the map of one database as necessary. Returns true if the map has many more set bits
 * than items. */
static bool maintain_map(struct shard *s, uint8_t db)
{
    enum { SPARE = 64 };
    struct db_map *m = &s->maps->of[db];
    uint64_t items = shard_count_of(s, db).items;

    look_at_share(s, db);
    if (items == 0 && s->maps->main == db)
        s->maps->main = DB_MAPS_NO_MAIN;
    if (items > s->index.items / 2)
        s->maps->main = db;
    if (items == 0 || items > s->index.items / 2)
        forget(m);
    if (m->bits == NULL || m->set <= 2 * items + SPARE)
        return false;
    tidy(s, db);
    return true;
}

bool db_maps_maintain(struct shard *s)
{
    bool more = false;

    if (s->maps == NULL)
        return false;
    if (s->stats.elsewhere.items == 0) {
        db_maps_forget(s);
        return false;
    }
    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++)
        more |= maintain_map(s, (uint8_t)db);
    return more;
}

static void check_slot(void *arg, slot_id id)
{
    struct shard *s = arg;
    uint8_t db = db_of(s, id);
    uint32_t position = index_position(shard_hash_of(s, index_ref(&s->index, id))), next = position;

    CHECK(db_maps_next(s, db, &next) && next == position);
}

void db_maps_check(struct shard *s)
{
    index_each(&s->index, check_slot, s);
    for (unsigned db = 0; s->maps != NULL && db < STORE_DATABASES_MAX; db++) {
        const struct db_map *m = &s->maps->of[db];
        uint32_t counted = 0;

        for (size_t i = 0; m->bits != NULL && i < words(m->depth); i++)
            counted += (uint32_t)__builtin_popcountll(m->bits[i]);
        CHECK(counted == m->set);
    }
}
