/* edit.c - opens and ends an edit, and changes everything of an item except its value.
 * edit_put.c stores a new value, and edit_write.c changes the bytes of a value. */
#include "server/base/spin.h"
#include "server/base/ticks.h"
#include "server/store/dropped.h"
#include "server/store/edit_inside.h"
#include "server/store/eviction/policy_change.h"
#include "server/store/eviction/sampling.h"
#include "server/store/key_copy.h"
#include "server/store/packing/packing.h"

void __attribute__((noinline)) edit_find_again(struct store_edit *e)
{
    struct found f = shard_find(e->shard, &e->key);

    remember_place(e, f.place.id, f.ref);
}

/* Updates the edit for an item with a grace or a lease. The item is either valid, or in its grace, or
 * only kept for its lease. */
static void show_herd(struct store_edit *e, const struct found *f)
{
    instant gone = e->expires;

    e->herd = item_herd(f->item, &f->shape);
    e->expires.ms -= herd_kept_ms(&e->herd);
    if (e->expires.ms == 0 || is_before(e->now, e->expires))
        return;
    e->graced = is_before(e->now, after(e->expires, (span){e->herd.grace_ms}));
    e->found = !e->graced;
    if (e->graced)
        return;
    e->stored = (struct slice){NULL, 0};
    e->packed = false;
    e->blob = NULL;
    e->flags = 0;
    e->state = ITEM_PENDING | ITEM_WON;
    e->expires = gone;
    e->herd.grace_ms = e->herd.lease_only_ms = 0;
}

void edit_show(struct store_edit *e, const struct found *f)
{
    e->found = f->ref != 0;
    e->graced = false;
    e->fetched = false;
    e->stored = (struct slice){NULL, 0};
    e->packed = false;
    e->blob = NULL;
    e->flags = 0;
    e->expires = (instant){0};
    e->cas = 0;
    e->state = ITEM_LIVE;
    e->key_binary = false;
    e->brief = false;
    e->herd = (struct store_herd){0};
    if (!e->found)
        return;
    e->fetched = bucket_fetched(index_bucket(&e->shard->index, f->place.id), slot_of(f->place.id));
    e->stored = item_value(f->item, &f->shape);
    if (word0_flags(f->shape.word0) & ITEM_BLOB) {
        struct item_blob b = item_blob_of(f);
        e->stored = (struct slice){b.data, b.len};
        e->blob = b.blob;
    } else if (__builtin_expect(item_is_packed(&f->shape), 0)) {
        e->packed = true;
        e->shard->packing.value.data = NULL;
    }
    e->flags = item_client_flags(f->item, &f->shape);
    e->expires = shard_expires(e->shard, f);
    e->cas = item_cas(f->item, &f->shape);
    e->state = (uint8_t)(f->shape.meta & ITEM_META_STATE);
    e->key_binary = (f->shape.meta & ITEM_META_KEY_BINARY) != 0;
    e->brief = (f->shape.meta & ITEM_META_BRIEF) != 0;
    if (f->shape.meta & ITEM_META_HERD)
        show_herd(e, f);
}

struct slice store_edit_unpack(const struct store_edit *e)
{
    struct slice *value = &e->shard->packing.value;

    if (value->data == NULL)
        *value = packing_unpack(e->shard, e->stored);
    return *value;
}

/* Shows an item of a dropped group that is kept as a stale value until `until`. It looks as if it had
 * been invalidated, had expired now, and were in its grace. Its lease is no longer valid. Returns false if
 * the item has really expired. */
static bool begin_stale(struct store_edit *e, const struct found *f, instant until)
{
    if (item_has_expiry(&f->shape) && !is_before(e->now, shard_expires(e->shard, f)))
        return false;
    remember_place(e, f->place.id, f->ref);
    edit_show(e, f);
    e->expired = true;
    if (e->state & ITEM_PENDING) { /* the item was kept only for its lease, so no client has seen it */
        edit_drop_quietly(e);
        shard_tell_lease_lost(e->shard, e->key.db, key_slice(&e->key));
        return true;
    }
    if (e->graced && is_before(after(e->expires, (span){e->herd.grace_ms}), until))
        until = after(e->expires, (span){e->herd.grace_ms});
    e->found = false;
    e->graced = true;
    e->expires = e->now;
    e->state = (uint8_t)((e->state | ITEM_STALE) & ~ITEM_WON);
    e->herd = (struct store_herd){.grace_ms = (uint32_t)since(until, e->now).ms, .fill_ms = e->herd.fill_ms};
    return true;
}

static uint64_t ns_since(uint64_t ticks)
{
    return ticks_to_ns(ticks_between(ticks, ticks_now()));
}

/* Other workers hold the lock for less than a microsecond. A thread that sleeps and is woken needs much
 * longer, so it first tries again for a while.
 *
 * If there are few shards, and this thread has just met another one at the same shard, both probably write to
 * it all the time. If they took turns, each write would have to fetch the shard's cache lines from the other
 * core. So this thread then waits for longer, and the other one does several writes meanwhile. */
static void __attribute__((noinline)) wait_for_lock(struct store_local *local, struct shard *s)
{
    enum { SHORT_NS = 100, LONG_NS = 4000, LATELY_NS = 50000, FEW_SHARDS = 4 };
    bool is_crowded = local->store->shards_len <= FEW_SHARDS && local->crowded == s &&
                      ns_since(local->crowded_at) < LATELY_NS;
    uint64_t ns = is_crowded ? LONG_NS : SHORT_NS;
    unsigned most = is_crowded ? 32 : 128; /* enough for a batch of evictions */
    unsigned tries = 0;

    do {
        for (uint64_t began = ticks_now(); ns_since(began) < ns;)
            spin_pause();
    } while (++tries < most ? pthread_mutex_trylock(&s->lock) : pthread_mutex_lock(&s->lock));
    local->crowded = s;
    local->crowded_at = ticks_now();
}

static inline void look_at_marks(struct store_edit *e)
{
    e->marks = marks_of(e->store, &e->key);
    if (__builtin_expect(e->marks & MARK_KEPT, 0))
        keep_watch_begin(e);
}

/* A new item changes several cache lines of the shard, which another core has probably written last. Fetching
 * them one after the other would take longer than all the rest of the write. */
static void prefetch_if_new(const struct shard *s, uint64_t hash)
{
    const struct bucket *home =
        home_bucket(s, atomic_load_explicit(&s->index.shape, memory_order_relaxed), hash);
    uintptr_t policy = (uintptr_t)atomic_load_explicit(&s->hinted_policy, memory_order_relaxed);

    if (bucket_match(home, index_tag(hash)) != 0)
        return;
    prefetch_to_write(&s->lock);
    prefetch_to_write(home);
    prefetch_to_write(&s->weight);
    prefetch_to_write(&s->log.live);
    prefetch_to_write(atomic_load_explicit(&s->hinted_segment, memory_order_relaxed));
    prefetch_to_write((const void *)policy);
    prefetch_to_write((const void *)(policy + 64));
}

void store_edit_begin(struct store *store, struct store_local *local, const struct key *key, instant now,
                      struct store_edit *e)
{
    uint32_t number = shard_number(store, key->hash);
    struct shard *s = &store->shards[number];

    prefetch_queue_step(&local->prefetches);
    e->store = store;
    e->local = local;
    e->shard = s;
    key_copy(&e->key, *key);
    e->now = now;
    e->expired = false;
    e->lapsed = e->announced = false;
    e->beyond = 0;
    if (__builtin_expect(local->check_key != NULL, 0))
        local->check_key(local->owner, key);
    if (store->shards_len > 1)
        prefetch_if_new(s, key->hash);
    if (__builtin_expect(pthread_mutex_trylock(&s->lock) != 0, 0))
        wait_for_lock(local, s);
    s->now = now;
    if (local->rings[number].count != 0)
        shard_drain_touches(s, &local->rings[number]);
    struct found f = shard_find(s, key);
    if (f.ref == 0) {
        for (unsigned ahead = 0; ahead <= 128 && store->shards_len > 1; ahead += 64)
            prefetch_to_write(segment_item(&s->log, s->tail) + ahead);
        shard_prefetch_ghost(s, key->hash);
    } else if (__builtin_expect(shard_hides(s), 0)) {
        instant until;
        enum dropped dropped = dropped_take(s, &f, &until);

        if (dropped == DROPPED_STALE && begin_stale(e, &f, until)) {
            look_at_marks(e);
            return;
        }
        if (dropped == DROPPED_TAKEN)
            f.ref = f.place.id = 0;
    }
    if (f.ref != 0 && item_has_expiry(&f.shape) && !is_before(now, shard_expires(s, &f))) {
        s->stats.expired++;
        shard_drop(s, &f, EVICT_INVALIDATED);
        shard_tell_of(s, &f, CHANGE_EXPIRED);
        e->expired = true;
        e->lapsed = (f.shape.meta & ITEM_PENDING) != 0 && (f.shape.meta & ITEM_META_STATE) != ITEM_PENDING;
        f.ref = f.place.id = 0;
    }
    remember_place(e, f.place.id, f.ref);
    edit_show(e, &f);
    e->expired = e->expired || e->graced;
    look_at_marks(e);
}

instant store_edit_steady(const struct store_edit *e)
{
    return e->local->steady.ms != 0 ? e->local->steady : e->now;
}

static void apply_limit(struct store_edit *e);

static void __attribute__((noinline)) end_marked(struct store_edit *e)
{
    if ((e->marks & MARK_LIMITED) && exists(e))
        apply_limit(e);
    if (e->marks & MARK_COPIED)
        copied_look(e->store, e->local, &e->key);
    if (e->marks & MARK_KEPT)
        keep_watch_end(e);
    pthread_mutex_unlock(&e->shard->lock);
}

void store_edit_end(struct store_edit *e)
{
    atomic_store_explicit(&e->shard->writes_blob, false, memory_order_release); /* pairs with pin_seen() */
    if (__builtin_expect(e->marks != 0, 0))
        end_marked(e);
    else
        pthread_mutex_unlock(&e->shard->lock);
}

void store_await_writer(struct store *store, uint64_t hash)
{
    LOCKED(&shard_of(store, hash)->lock);
}

bool store_edit_observe(const struct store_edit *e, const struct store_observer *observer)
{
    bool is_new = e->shard->observer != observer;

    e->shard->observer = observer;
    return is_new;
}

static void drop_quietly(struct store_edit *e, enum evict_reason why)
{
    struct found f = find_for(e);

    if (f.ref != 0)
        shard_drop(e->shard, &f, why);
    if (__builtin_expect(e->shard->sampled, 0))
        sampling_dropped(e);
    f.ref = 0;
    remember_place(e, 0, 0);
    edit_show(e, &f);
}

void edit_drop_quietly(struct store_edit *e)
{
    drop_quietly(e, EVICT_REMOVED);
}

static void drop_and_tell(struct store_edit *e, enum evict_reason why)
{
    bool found = e->found || e->graced;

    drop_quietly(e, why);
    if (found)
        tell(e, CHANGE_REMOVED);
}

void store_edit_drop_moved(struct store_edit *e)
{
    drop_and_tell(e, EVICT_REMOVED);
}

void store_edit_drop(struct store_edit *e)
{
    if ((e->found || e->graced) && !(e->state & (ITEM_STALE | ITEM_PENDING | ITEM_NEGATIVE)))
        removals_note_by_client(e, REMOVAL_DELETED);
    drop_and_tell(e, EVICT_INVALIDATED);
}

/* Stores the same item again, with the changes in `v`. A large value is not copied, because the new item
 * uses the same blob. */
static enum store_status rewrite(struct store_edit *e, struct store_value *v)
{
    struct found f = find_for(e);
    struct blob *blob = NULL;
    enum store_status status;

    v->packed = e->packed && packing_is_current(e->shard, key_slice(&e->key), e->stored);
    v->head = v->packed ? e->stored : store_edit_value(e);
    v->flags = e->flags;
    v->key_binary = e->key_binary;
    v->again = true;
    v->brief |= e->brief;
    e->local->keep_changes.what |= CHANGED_HEAD;
    if (word0_flags(f.shape.word0) & ITEM_BLOB) {
        blob = item_blob_of(&f).blob;
        blob_pin(blob); /* making room may evict the item, but the pin keeps its bytes */
        v->backing = blob;
    }
    bool fetched = e->fetched;
    status = edit_put_quietly(e, v);
    blob_unpin(&blob);
    f = find_for(e);
    if (status == STORE_OK && fetched && f.ref != 0) {
        bucket_set_fetched(index_bucket(&e->shard->index, f.place.id), slot_of(f.place.id));
        e->fetched = true;
    }
    return status;
}

void store_edit_limit(struct store_edit *e, span life, uint32_t fill_ms)
{
    e->marks |= MARK_LIMITED;
    e->limit_ms = (uint32_t)life.ms;
    e->limit_fill_ms = fill_ms;
}

static void apply_limit(struct store_edit *e)
{
    struct store_value v = {.expires = e->expires, .state = e->state, .cas = e->cas, .herd = e->herd};

    aged_end_by(&v, e->now.ms + e->limit_ms);
    if (v.expires.ms != e->expires.ms)
        v.herd.fill_ms = e->limit_fill_ms;
    if (rewrite(e, &v) != STORE_OK)
        store_edit_drop(e);
}

/* Makes sure that the item has room for this expiry, unless it is so far away that the item must be stored
 * again. This evicts nothing, so it works when memory is full, and does not count as a use of the key. */
static void make_room_for_expiry(struct store_edit *e, instant expires)
{
    struct shard *s = e->shard;
    struct found f = find_for(e);
    item_ref to;

    if (item_has_expiry(&f.shape))
        return;
    shard_expiry_was_late(s);
    if ((word0_flags(f.shape.word0) & ITEM_HAS_EXPIRY) || !item_expiry_fits(expires, s->now.ms - 1))
        return;
    to = shard_append_without_evicting(s, shard_queue_of(s, f.ref), f.shape.size + 4);
    if (to == 0)
        return;
    f = find_for(e); /* compaction may have moved it */
    shard_relocate_wider(s, &f, to);
    f = find_for(e);
    edit_show(e, &f);
}

/* Returns true if the item must be stored again for this expiry, because it then has other extensions. */
static bool changes_layout(const struct found *f, instant expires)
{
    return (f->shape.meta & (ITEM_META_EXPIRY | ITEM_META_LEASE)) != 0 ||
           ((f->shape.meta & ITEM_META_GRACE) != 0 && expires.ms == 0);
}

/* Changes the expiry of an existing item. The new expiry must be in the future. */
static enum store_status set_expiry(struct store_edit *e, instant expires)
{
    struct shard *s = e->shard;
    struct found f = find_for(e);
    uint32_t number = segment_of(&s->log, f.ref);
    int64_t base = segment_base(&s->log, number);
    bool has_room = word0_flags(f.shape.word0) & ITEM_HAS_EXPIRY;
    int64_t kept = herd_kept_ms(&e->herd);
    bool fits = expires.ms == 0 || (has_room && expires.ms < INT64_MAX - kept &&
                                    item_expiry_fits((instant){expires.ms + kept}, base));
    bool same_tracking =
        s->type == NULL || s->scope == EVICT_ALLKEYS || item_has_expiry(&f.shape) == (expires.ms != 0);
    if (!fits || !same_tracking || changes_layout(&f, expires)) {
        struct store_value v = {.expires = expires, .state = e->state, .cas = e->cas, .herd = e->herd};
        return rewrite(e, &v);
    }
    policy_change_claim(s, f.place.id);
    copied_expires(s, &f, e->expires, expires);
    shard_count_db(s, e->key.db, 0, (expires.ms != 0) - item_has_expiry(&f.shape));
    shard_count_state(s, e->key.db, f.shape.meta, item_has_expiry(&f.shape), -1);
    shard_count_state(s, e->key.db, f.shape.meta, expires.ms != 0, 1);
    bucket_write_begin(f.place.home);
    if (has_room)
        racy_store32(f.item + ITEM_HEADER, expires.ms != 0 ? (uint32_t)(expires.ms + kept - base) : 0);
    bucket_write_end(f.place.home);
    if (expires.ms != 0)
        segment_expires(&s->log, number, after(expires, (span){kept}));
    if (s->type != NULL && s->type->expiry_changed != NULL && expires.ms != 0)
        s->type->expiry_changed(s->policy, s->type->linked ? f.place.id : f.ref);
    if (__builtin_expect(s->sampled, 0))
        sampling_expires(e, shard_weight_of(&f), expires);
    e->expires = expires;
    return STORE_OK;
}

enum store_status store_edit_expire(struct store_edit *e, instant expires)
{
    enum store_status status;

    if (!e->found)
        return STORE_OK;
    if (expires.ms != 0 && !is_before(e->now, expires)) {
        store_edit_drop(e);
        return STORE_OK;
    }
    if (e->brief && (expires.ms == 0 || is_before(e->expires, expires)))
        expires = e->expires;
    if (expires.ms != 0)
        make_room_for_expiry(e, expires);
    status = set_expiry(e, expires);
    if (status == STORE_OK)
        tell_more(
            e, (struct store_change){.kind = CHANGE_WRITTEN, .only_time = true, .has_time = expires.ms != 0});
    return status;
}

enum store_status store_edit_mark(struct store_edit *e, uint8_t state, instant expires,
                                  const struct store_herd *herd)
{
    struct store_value v = {.expires = expires, .state = state, .cas = e->cas, .herd = *herd};
    enum store_status status;
    bool showed = shows(e), leased = e->herd.token != 0;

    if (!e->found && !e->graced)
        return STORE_OK;
    status = rewrite(e, &v);
    if (status == STORE_OK && showed && !shows(e))
        removals_note_by_client(e, REMOVAL_DELETED);
    if (status == STORE_OK && shows(e) != showed)
        tell(e, showed ? CHANGE_REMOVED : CHANGE_WRITTEN);
    else if (status == STORE_OK && leased && e->herd.token == 0)
        shard_tell_lease_lost(e->shard, e->key.db, key_slice(&e->key));
    return status;
}

/* The item keeps its cas, because readers see no difference. */
static enum store_status put_placeholder(struct store_edit *e, uint8_t state, span length,
                                         const struct store_herd *herd)
{
    static const uint8_t none[1];
    struct store_value v = {
        .head = {none, 0}, .expires = after(e->now, length), .state = state, .cas = e->cas, .herd = *herd};

    return edit_put_quietly(e, &v);
}

enum store_status store_edit_reserve(struct store_edit *e, const struct store_herd *lease)
{
    return put_placeholder(e, ITEM_PENDING | ITEM_WON, (span){lease->length_ms}, lease);
}

enum store_status store_edit_note(struct store_edit *e, span length)
{
    return put_placeholder(e, ITEM_PENDING, length, &(struct store_herd){0});
}

void store_edit_tags(struct store_edit *e, struct store_tags *tags)
{
    struct found f = find_for(e);

    tags->len = 0;
    if (f.ref != 0)
        read_tags(&f, tags);
}

enum store_status store_edit_tag(struct store_edit *e, const struct store_tags *tags)
{
    struct store_value v = {.expires = e->expires,
                            .state = e->state,
                            .cas = e->cas,
                            .herd = e->herd,
                            .tags = tags,
                            .tagged = true};

    return e->found || e->graced ? rewrite(e, &v) : STORE_OK;
}

uint64_t store_edit_cas(struct store_edit *e)
{
    if (!e->found)
        return 0;
    if (e->cas == 0) {
        struct store_value v = {.expires = e->expires,
                                .state = e->state,
                                .cas = store_new_cas(e->store, e->now),
                                .herd = e->herd};
        uint64_t stored = e->shard->items_total;
        if (rewrite(e, &v) != STORE_OK)
            return 0;
        if (e->shard->items_total != stored) /* the item itself was evicted to make room, and is back */
            tell_more(e, (struct store_change){.kind = CHANGE_WRITTEN, .is_new = true});
    }
    return e->cas;
}

void store_edit_touch(struct store_edit *e)
{
    struct found f = find_for(e);

    if (f.ref == 0)
        return;
    bucket_hit(index_bucket(&e->shard->index, f.place.id), slot_of(f.place.id));
    shard_touch(e->shard, &f);
    if (__builtin_expect(e->shard->sampled, 0))
        sampling_touched(e, shard_weight_of(&f), e->expires);
}

unsigned store_edit_frequency(struct store_edit *e)
{
    struct shard *s = e->shard;
    struct found f = find_for(e);

    if (f.ref == 0 || s->type == NULL || s->type->frequency == NULL || !shard_tracks(s, &f))
        return 0;
    policy_change_claim(s, f.place.id);
    return s->type->frequency(s->policy, f.place.id);
}
