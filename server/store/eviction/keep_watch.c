#include "server/store/eviction/keep_watch.h"

#include "server/store/dropped.h"
#include "server/store/edit_inside.h"
#include "server/store/eviction/moved.h"

enum { SHARD_BITS = 64 }; /* of keep_changes.open_shards */

struct keep_changes *store_keep_changes(struct store_local *local)
{
    return &local->keep_changes;
}

void store_set_keep_watcher(struct store *store, const struct keep_watcher *watcher)
{
    store->watcher = *watcher;
}

void *store_keep_watcher(const struct store *store)
{
    return store->watcher.arg;
}

/* ---- the table ---- */

void keep_watch_refresh(struct store *store)
{
    const struct keep_rules *rules = atomic_load(&store->keep_rules);
    bool watches = rules != NULL && atomic_load(&store->kept.is_watched), moves = store_has_moves(store);
    uint8_t always = store->copied != NULL ? MARK_COPIED : 0;

    atomic_store(&store->has_marks, watches || always != 0);
    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++) {
        for (unsigned byte = 0; byte <= UINT8_MAX; byte++) {
            _Atomic uint8_t *mark = &store->marks[db][byte];
            uint8_t now = watches && (moves || keep_may_begin(rules, db, byte)) ? always | MARK_KEPT : always;

            if (atomic_load_explicit(mark, memory_order_relaxed) != now) /* pages of zeros use no memory */
                atomic_store_explicit(mark, now, memory_order_relaxed);
        }
    }
}

void store_watch_kept(struct store *store, bool on)
{
    LOCKED(&store->marks_lock);

    atomic_store(&store->kept.is_watched, on);
    keep_watch_refresh(store);
}

bool store_may_watch(const struct store *store, unsigned db, struct slice prefix)
{
    struct key key = {.data = prefix.data, .len = (uint32_t)prefix.len, .db = (uint8_t)db};

    if (store->copied != NULL)
        return true;
    if (prefix.len == 0)
        return atomic_load(&store->kept.is_watched) && atomic_load(&store->keep_rules) != NULL;
    return (marks_of(store, &key) & MARK_KEPT) != 0;
}

/* ---- reading ---- */

/* Notes that this thread has met the key, if its last change is not committed. */
static void keep_watch_look(const struct store *store, struct store_local *local, uint64_t hash)
{
    uint64_t number = store->watcher.unsettled(store->watcher.arg, hash);

    if (number > local->keep_changes.seen)
        local->keep_changes.seen = number;
}

/* While items move, a key that is no longer kept counts, too. If its removal were lost in a crash, an old
 * value would come back. */
static bool counts(const struct store *store, const struct key *key)
{
    if (key->db == DATABASE_OF_NOTHING && key->db >= store->kept.hidden_from)
        return false; /* it has the number of a hidden database, but is always empty */
    if (store_keeps(store, key->db, key_slice(key)))
        return true;
    return store_has_moves(store) &&
           (key->db >= store->kept.hidden_from ||
            keep_may_have_had(atomic_load(&store->keep_rules), key->db, key_slice(key)));
}

void keep_watch_read(const struct store *store, struct store_local *local, const struct key *key)
{
    uint32_t number = shard_number(store, key->hash);

    if (!counts(store, key))
        return;
    racy_fence_acquire(); /* pairs with the fence in keep_watch_begin() */
    if (atomic_load_explicit(&store->shards[number].keep.edited, memory_order_acquire) == key->hash)
        local->keep_changes.open_shards |= UINT64_C(1) << number % SHARD_BITS;
    keep_watch_look(store, local, key->hash);
}

bool store_local_met_kept(const struct store_local *local)
{
    return (local->keep_changes.seen | local->keep_changes.open_shards) != 0;
}

bool store_wait_for_edits(struct store_local *local)
{
    struct store *store = local->store;
    uint64_t open = local->keep_changes.open_shards;

    local->keep_changes.open_shards = 0;
    for (uint32_t i = 0; i < store->shards_len && open != 0; i++) {
        if (open >> i % SHARD_BITS & 1) {
            pthread_mutex_lock(&store->shards[i].lock);
            pthread_mutex_unlock(&store->shards[i].lock);
        }
    }
    return open != 0;
}

/* ---- edits ---- */

static bool is_reported(const struct shard *s, const struct found *f)
{
    return f->ref != 0 && shard_is_kept(s, f->ref) &&
           state_exists((uint8_t)(f->shape.meta & ITEM_META_STATE));
}

/* Makes an edit that only shows this item, as it was before it expired. */
static void view(struct store_local *local, struct shard *s, const struct found *f, instant now,
                 struct store_edit *e)
{
    *e = (struct store_edit){.store = local->store,
                             .local = local,
                             .shard = s,
                             .key = {.data = f->item + f->shape.key_at,
                                     .len = f->shape.key_len,
                                     .db = item_db(&f->shape),
                                     .hash = f->hash},
                             .now = {INT64_MIN}};
    remember_place(e, f->place.id, f->ref);
    edit_show(e, f);
    e->now = now;
}

/* The usual case, which needs no look at the item. */
static bool shows_kept(const struct store_edit *e)
{
    return exists(e) && e->seen_changes == e->shard->changes && shard_is_kept(e->shard, e->ref);
}

/* The edit may have removed an item that max-age had hidden. */
static bool __attribute__((noinline)) may_have_had(struct store_edit *e)
{
    struct found f = find_for(e);

    return is_reported(e->shard, &f) || (f.ref == 0 && (atomic_load(&e->shard->hides) & HIDES_AGED));
}

void keep_watch_begin(struct store_edit *e)
{
    struct shard *s = e->shard;
    struct keep_changes *changes = &e->local->keep_changes;
    bool had = shows_kept(e);

    if (!had && !s->keep.moves &&
        (s->keep.rules == NULL || !keep_has(s->keep.rules, e->key.db, key_slice(&e->key))))
        return;
    changes->what = 0;
    changes->had = had || may_have_had(e);
    e->marks |= MARK_WATCHED;
    atomic_store_explicit(&s->keep.edited, e->key.hash, memory_order_relaxed);
    racy_fence_release();
}

static void __attribute__((noinline)) report_unusual(struct store_edit *e)
{
    const struct keep_watcher *w = &e->store->watcher;
    const struct keep_changes *changes = &e->local->keep_changes;
    struct shard *s = e->shard;
    struct found f = find_for(e);
    struct store_edit shown;

    if (s->keep.moves && changes->what != 0 && f.ref != 0 && keep_move(s, &f)) {
        f = find_for(e); /* so the change of a key that has just become a kept one is not lost */
        edit_show(e, &f);
    }
    if (!is_reported(s, &f)) {
        if (changes->had)
            w->removed(w->arg, e);
    } else if (changes->what != 0) {
        if (!exists(e))
            view(e->local, s, &f, e->now, &shown);
        w->written(w->arg, exists(e) ? e : &shown, changes->had ? changes->what : CHANGED_VALUE);
    }
}

static void report(struct store_edit *e)
{
    const struct keep_changes *changes = &e->local->keep_changes;

    if (!changes->had || e->shard->keep.moves || !shows_kept(e))
        report_unusual(e);
    else if (changes->what != 0)
        e->store->watcher.written(e->store->watcher.arg, e, changes->what);
}

void keep_watch_end(struct store_edit *e)
{
    if (store_edit_is_watched(e)) {
        report(e);
        atomic_store_explicit(&e->shard->keep.edited, 0, memory_order_release);
    } else if (!store_has_moves(e->store)) {
        return;
    }
    if (!store_has_moves(e->store) || counts(e->store, &e->key))
        keep_watch_look(e->store, e->local, e->key.hash);
}

/* ---- walking ---- */

struct kept_walk {
    struct store_local *local;
    struct shard *shard;
    instant now;
    void (*visit)(void *arg, struct store_edit *edit);
    void *arg;
    size_t bytes;
    bool visits_unevictable; /* also those outside QUEUE_KEPT */
};

static void prefetch_kept(void *arg, slot_id id)
{
    const struct shard *s = arg;
    item_ref ref = index_ref(&s->index, id);

    if (shard_is_kept(s, ref))
        __builtin_prefetch(segment_item(&s->log, ref));
}

static bool is_hidden(const struct shard *s, const struct found *f)
{
    return shard_hides(s) && dropped_has(s, f->place.id, f->item, &f->shape);
}

static bool is_unevictable(const struct shard *s, const struct found *f)
{
    struct slice name = {f->item + f->shape.key_at, f->shape.key_len};
    unsigned db = item_db(&f->shape);

    return db < s->keep.total->hidden_from &&
           store_is_unevictable(s->store, db, name, item_has_expiry(&f->shape));
}

static void visit_slot(void *arg, slot_id id)
{
    struct kept_walk *walk = arg;
    struct shard *s = walk->shard;
    struct found f = {.ref = index_ref(&s->index, id), .place.id = id};
    bool is_kept = shard_is_kept(s, f.ref);
    struct store_edit e;

    if (!is_kept && !walk->visits_unevictable)
        return;
    f.item = segment_item(&s->log, f.ref);
    item_read(f.item, &f.shape);
    if (!(is_kept || is_unevictable(s, &f)) || !state_exists((uint8_t)(f.shape.meta & ITEM_META_STATE)) ||
        is_hidden(s, &f))
        return;
    view(walk->local, s, &f, walk->now, &e);
    walk->visit(walk->arg, &e);
    walk->bytes += e.stored.len;
}

/* A cursor is the number of a shard, and a position in the order of a scan. */
static uint64_t walk_some(struct kept_walk *walk, uint64_t cursor)
{
    enum { BUCKETS = 16, BYTES = 64 * 1024 };
    struct store *store = walk->local->store;
    uint32_t number = (uint32_t)(cursor >> 32), at = (uint32_t)cursor, buckets = 0;
    struct shard *s = walk->shard = &store->shards[number];
    LOCKED(&s->lock);

    walk->visits_unevictable &= s->scope != EVICT_ALLKEYS || s->keep.moves;
    do {
        struct stretch bucket = index_stretch_at(&s->index, at);

        at = s->log.queues[QUEUE_KEPT].oldest != 0 || walk->visits_unevictable ? bucket.last + 1 : 0;
        index_visit(&s->index, index_stretch_at(&s->index, at).bucket, prefetch_kept, s);
        index_visit(&s->index, bucket.bucket, visit_slot, walk);
    } while (at != 0 && ++buckets < BUCKETS && walk->bytes < BYTES);
    number += at == 0;
    return number < store->shards_len ? (uint64_t)number << 32 | at : 0;
}

uint64_t store_walk_kept(struct store_local *local, uint64_t cursor, instant now,
                         void (*visit)(void *arg, struct store_edit *edit), void *arg)
{
    return walk_some(&(struct kept_walk){.local = local, .now = now, .visit = visit, .arg = arg}, cursor);
}

uint64_t store_walk_unevictable(struct store_local *local, uint64_t cursor, instant now,
                                void (*visit)(void *arg, struct store_edit *edit), void *arg)
{
    struct kept_walk walk = {
        .local = local, .now = now, .visit = visit, .arg = arg, .visits_unevictable = true};

    return walk_some(&walk, cursor);
}

void store_visit_kept(struct store_local *local, const struct key *key, instant now,
                      void (*visit)(void *arg, struct store_edit *edit), void *arg)
{
    struct shard *s = shard_of(local->store, key->hash);
    LOCKED(&s->lock);
    struct found f = shard_find(s, key);
    bool is_there = is_reported(s, &f) && !is_hidden(s, &f);
    struct store_edit e;

    if (is_there)
        view(local, s, &f, now, &e);
    visit(arg, is_there ? &e : NULL);
}

/* ---- moving items after the rules have changed ---- */

bool store_has_moves(const struct store *store)
{
    return atomic_load_explicit(&store->kept.has_moves, memory_order_relaxed);
}

static void report_move(void *arg, struct shard *s, const struct found *f, bool was_kept)
{
    const struct kept_walk *walk = arg;
    const struct keep_watcher *w = &walk->local->store->watcher;
    struct store_edit e;

    if (!state_exists((uint8_t)(f->shape.meta & ITEM_META_STATE)))
        return;
    view(walk->local, s, f, walk->now, &e);
    if (was_kept)
        w->removed(w->arg, &e);
    else if (!is_hidden(s, f))
        w->written(w->arg, &e, CHANGED_VALUE);
}

enum keep_moves store_move_kept(struct store_local *local, instant now)
{
    enum { ITEMS = 64 };
    struct kept_walk walk = {.local = local, .now = now};
    struct store *store = local->store;

    for (uint32_t i = 0; i < store->shards_len; i++) {
        struct shard *s = &store->shards[i];
        LOCKED(&s->lock);

        if (s->keep.moves) {
            s->now = now;
            return keep_move_some(s, ITEMS, report_move, &walk) || !s->keep.moves ? MOVES_MORE : MOVES_STUCK;
        }
    }
    return MOVES_NONE;
}

void store_end_moves(struct store *store)
{
    bool moves = false;
    LOCKED(&store->marks_lock);

    for (struct shard *s = NULL; (s = store_lock_next(store, s)) != NULL;)
        moves |= s->keep.moves;
    if (moves)
        return;
    atomic_store(&store->kept.has_moves, false);
    keep_watch_refresh(store);
}
