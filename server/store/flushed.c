/* flushed.c - empties one database while the shard also has items of others.
 *
 * Dropping millions of items takes a good part of a second. So a flush only marks them as removed, which
 * takes the same time for any number of items.
 * Rules:
 * (1) An item is invalid if its database was flushed, unless the bit of its slot says that it was stored
 *     later.
 * (2) Invalid items are not shown and not counted, and observers are not informed when they are removed.
 *     A thread that finds one under the key that it looks for drops it. The ticks drop the others. If
 *     memory is needed, invalid items are dropped before any others.
 * (3) The next flush of the same database starts with new bits. Items that are left over from the flush
 *     before stay invalid.
 *
 * The items are found through the shard's index, in the order of a scan. So no item is missed when the
 * table grows or shrinks, and buckets of other databases are skipped (db_map.h). */
#include "server/store/flushed.h"

#include "server/base/check.h"
#include "server/base/pages.h"
#include "server/store/visits.h"

static void end(struct shard *s, struct flush *f)
{
    atomic_store_explicit(&f->under_way, false, memory_order_relaxed);
    pages_release(f->later, index_bitmap_bytes(&s->index));
    f->later = NULL;
    f->left = f->left_valueless = (struct store_db_count){0, 0};
    atomic_fetch_sub_explicit(&s->hides, 1, memory_order_relaxed);
}

/* Then it takes less time to drop the items than to get pages for the bits. */
static bool is_in_few_buckets(const struct shard *s, uint8_t db)
{
    enum { FEW = 16 };

    return s->maps != NULL && s->maps->of[db].bits != NULL && s->maps->of[db].set <= FEW;
}

static uint32_t go_on(struct shard *s, uint8_t db, uint32_t items);

void flushed_begin(struct shard *s, uint8_t db)
{
    struct flush *f = &s->flushes[db];

    if (f->left.items != 0)
        end(s, f);
    f->left = shard_count_of(s, db);
    f->left_valueless = s->stats.valueless[db];
    if (f->left.items == 0)
        return;
    f->position = 0;
    f->later = is_in_few_buckets(s, db) ? NULL : pages_reserve(index_bitmap_bytes(&s->index));
    atomic_store_explicit(&f->under_way, true, memory_order_relaxed);
    atomic_fetch_add_explicit(&s->hides, 1, memory_order_relaxed);
    while (f->later == NULL && f->left.items != 0) /* without the bits, all items have to go now */
        (void)go_on(s, db, UINT32_MAX);
}

void flushed_forget(struct shard *s)
{
    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++) {
        if (s->flushes[db].left.items != 0)
            end(s, &s->flushes[db]);
    }
}

static void set_later(struct flush *f, slot_id id, bool later)
{
    uint64_t bit = UINT64_C(1) << (id % 64);

    if (f->later == NULL)
        return;
    f->later[id / 64] = later ? f->later[id / 64] | bit : f->later[id / 64] & ~bit;
}

void flushed_came(struct shard *s, uint8_t db, slot_id id)
{
    set_later(&s->flushes[db], id, true);
}

void flushed_moved(struct shard *s, slot_id from, slot_id to)
{
    struct item_shape shape;
    uint8_t db;

    item_read(segment_item(&s->log, index_ref(&s->index, to)), &shape);
    db = item_db(&shape);
    set_later(&s->flushes[db], to, !flushed_has(s, db, from));
}

void flushed_went(struct shard *s, const struct found *f)
{
    struct flush *of = &s->flushes[item_db(&f->shape)];

    of->left.items--;
    of->left.expiring -= item_has_expiry(&f->shape);
    if (item_is_valueless(f->shape.meta)) {
        of->left_valueless.items--;
        of->left_valueless.expiring -= item_has_expiry(&f->shape);
    }
    if (of->left.items == 0)
        end(s, of);
}

struct store_db_count flushed_count(const struct shard *s, unsigned db)
{
    struct store_db_count sum = {0, 0};

    if (shard_flushes(s) == 0)
        return sum;
    if (db != STORE_ALL_DATABASES)
        return s->flushes[db].left;
    for (db = 0; db < STORE_DATABASES_MAX; db++) {
        sum.items += s->flushes[db].left.items;
        sum.expiring += s->flushes[db].left.expiring;
    }
    return sum;
}

/* ---- dropping them ---- */

static void prefetch(void *arg, slot_id id)
{
    const struct sweep *w = arg;

    __builtin_prefetch(segment_item(&w->shard->log, index_ref(&w->shard->index, id)));
}

static void note_item(void *arg, slot_id id)
{
    struct sweep *w = arg;
    item_ref ref = index_ref(&w->shard->index, id);
    const uint8_t *item = segment_item(&w->shard->log, ref);
    struct item_shape shape;

    item_read(item, &shape);
    w->seen++;
    visits.walked++;
    if (w->len < SWEEP_AT_ONCE && w->goes(w, id, item, &shape))
        w->refs[w->len++] = ref;
}

uint32_t sweep_bucket(struct sweep *w, uint32_t *position)
{
    struct shard *s = w->shard;
    struct stretch at = index_stretch_at(&s->index, *position);
    struct stretch next = index_stretch_at(&s->index, at.last + 1);

    /* this prefetch finishes while the current bucket is processed */
    index_visit(&s->index, next.bucket, prefetch, w);
    w->len = 0;
    index_visit(&s->index, at.bucket, note_item, w);
    for (uint32_t i = 0; i < w->len; i++) {
        uint64_t hash = shard_hash_of(s, w->refs[i]);
        struct found f = shard_at(s, index_find_ref(&s->index, hash, w->refs[i]), hash);

        w->drop(s, &f);
    }
    if (w->len < SWEEP_AT_ONCE)
        *position = at.last + 1;
    return w->len;
}

static bool is_left(const struct sweep *w, slot_id id, const uint8_t *item, const struct item_shape *shape)
{
    (void)item;
    return item_db(shape) == w->db && flushed_has(w->shard, w->db, id);
}

static void drop_left(struct shard *s, const struct found *f)
{
    shard_drop(s, f, EVICT_REMOVED);
}

/* Drops flushed items of one database, up to about `items`. Returns how many of `items` are left for
 * other databases. */
static uint32_t go_on(struct shard *s, uint8_t db, uint32_t items)
{
    struct flush *f = &s->flushes[db];
    struct sweep sweep = {.shard = s, .db = db, .goes = is_left, .drop = drop_left};

    while (items > 0 && f->left.items > 0) {
        uint32_t dropped;

        CHECK(db_maps_next(s, db, &f->position));
        dropped = sweep_bucket(&sweep, &f->position);
        items -= dropped < items ? dropped + (dropped == 0) : items;
    }
    return items;
}

bool flushed_step(struct shard *s, uint32_t items)
{
    for (unsigned db = 0; db < STORE_DATABASES_MAX && items > 0; db++) {
        if (shard_flushes(s) == 0)
            return false;
        items = go_on(s, (uint8_t)db, items);
    }
    return shard_flushes(s) != 0;
}

bool flushed_make_room(struct shard *s)
{
    uint64_t items = s->index.items;

    while (s->index.items == items && shard_flushes(s) != 0)
        flushed_step(s, 1);
    return s->index.items != items;
}

/* ---- checking ---- */

struct flushed_tally {
    struct shard *s;
    struct store_db_count left[STORE_DATABASES_MAX];
};

static void tally_slot(void *arg, slot_id id)
{
    struct flushed_tally *t = arg;
    struct item_shape shape;

    item_read(segment_item(&t->s->log, index_ref(&t->s->index, id)), &shape);
    if (!flushed_has(t->s, item_db(&shape), id))
        return;
    t->left[item_db(&shape)].items++;
    t->left[item_db(&shape)].expiring += item_has_expiry(&shape);
}

void flushed_check(struct shard *s)
{
    struct flushed_tally t = {.s = s};
    unsigned flushing = 0;

    index_each(&s->index, tally_slot, &t);
    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++) {
        CHECK(t.left[db].items == s->flushes[db].left.items);
        CHECK(t.left[db].expiring == s->flushes[db].left.expiring);
        CHECK(s->flushes[db].under_way == (t.left[db].items != 0));
        flushing += t.left[db].items != 0;
    }
    CHECK(flushing == shard_flushes(s));
}
