/* dropped.c - hides the items of dropped groups, and later frees their memory.
 *
 * Rules:
 * (1) An item is invalid if a drop that concerns it came after the item was written.
 * (2) If there are entries for drops that concern a new item, the item contains the number of the last drop
 *     before it (ITEM_META_SINCE). An item without such a number is older than every drop that is still
 *     noted.
 * (3) Each shard learns about a drop while it is locked. So a change that was based on older data is
 *     finished by then, and its result is dropped, too.
 * (4) An entry can be forgotten when a walk has looked at all items since the drop.
 * (5) If the drop allows stale values for some time, its items look as if they had expired at the moment
 *     of the drop, with this time as their grace. When this time is over, or when memory is needed, they
 *     are removed like the others.
 *
 * The walk uses the order of a scan, so it misses no item when the table grows or shrinks. Its speed does not
 * depend on the number of items. It visits as many as it has *credit* for, from three sources:
 * - Each dropped item that it finds. The order of a scan is random, so the walk sees a fair sample. If more
 *   than a few percent of the items are dropped, it earns more than it spends, and runs at full speed.
 * - Each dropped group, so that entries are forgotten before their table is full.
 * - Time, so that even the last item of a small group is freed in the end.
 * The walk needs no credit if a write, a drop or a backup depends on it. It also runs at full speed when no
 * more drops follow, but the more items there are, the less often. */
#include "server/store/dropped.h"

#include "server/base/atomic_max.h"
#include "server/groups/groups.h"
#include "server/store/eviction/keep_full.h"
#include "server/store/store_inside.h"
#include "server/store/visits.h"

/* Credit, in visited items. A visit takes 50 to 200 ns. */
enum {
    PER_MS = 20,
    PER_MS_IF_SHORT = 200, /* see is_short_of_room() */
    PER_MS_IF_QUIET = 100, /* on average, see begin_quick_walk() */
    PER_GROUP = 64,        /* at most */
    PER_ITEM = 32,
    PER_KEPT_ITEM_MAX = 1024,
    BYTES_PER_VISIT = 64, /* large items are worth a longer search */
    /* Limits of the saved credit, because it is wasted if there is nothing more to find. */
    SAVED_MAX = 1000 * PER_MS,
    SAVED_FOR_GROUPS_MAX = 4 * GROUPS_PER_DROP_MAX * PER_GROUP,
    SAVED_FOR_WRITERS_MAX = 1024,
};
enum { QUIET_MS = 2000 }; /* after so long without a drop, no more are expected soon */

static void earn(int64_t *credit, int64_t more, int64_t most)
{
    if (*credit < most)
        *credit = *credit + more < most ? *credit + more : most;
}

/* The items of all shards, estimated from this one. */
static int64_t items_in_all(const struct shard *s)
{
    return (int64_t)s->index.items * s->store->shards_len;
}

/* An entry waits for at most two walks. So if the drops that fill a quarter of the table earn one walk, the
 * entries use only half of it. A drop in a hidden database earns nothing, because it repeats a drop that this
 * node executes, too. */
static int64_t worth_of_drop(const struct shard *s, const struct group_drop *drop)
{
    int64_t worth = 4 * items_in_all(s) / groups_limit(s->groups) + 1;

    return drop->is_hidden ? 0 : drop->len * (worth < PER_GROUP ? worth : PER_GROUP);
}

/* From now on, the shard may contain items of dropped groups. It knows all drops up to `number`. */
static void begin_hiding(struct shard *s, const struct group_drop *drop, uint64_t number)
{
    uint16_t bit = drop->kind == GROUP_TAG ? HIDES_TAGGED : HIDES_PREFIXED;
    int64_t quiet_ms = drop->now.ms + (drop->stale_ms > QUIET_MS ? drop->stale_ms : QUIET_MS);

    s->last_drop = number;
    if (quiet_ms > s->drop_walk.next_quick_ms)
        s->drop_walk.next_quick_ms = quiet_ms;
    earn(&s->drop_walk.credit, worth_of_drop(s, drop), SAVED_FOR_GROUPS_MAX);
    earn(&s->drop_walk.writers_credit, PER_GROUP, SAVED_FOR_WRITERS_MAX);
    if (!(atomic_load_explicit(&s->hides, memory_order_relaxed) & bit)) /* all readers need this cache line */
        atomic_fetch_or_explicit(&s->hides, bit, memory_order_relaxed);
}

/* ---- which ---- */

static bool may_have(const struct shard *s)
{
    return atomic_load_explicit(&s->hides, memory_order_relaxed) & HIDES_DROPPED;
}

static struct grouped grouped_of(const uint8_t *key, const uint8_t *item, const struct item_shape *shape)
{
    return (struct grouped){.db = item_db(shape),
                            .key = {key, shape->key_len},
                            .tags = item_tags(item, shape),
                            .tags_len = item_tags_room(shape->meta)};
}

static bool is_dropped(const struct shard *s, const uint8_t *key, const uint8_t *item,
                       const struct item_shape *shape)
{
    struct grouped grouped = grouped_of(key, item, shape);
    uint64_t last;

    if (!may_have(s))
        return false;
    last = groups_last(s->groups, &grouped);
    return last > 0 && item_since(item, shape) < last;
}

/* Returns until when a dropped item is available to readers that accept stale values. This is only
 * possible for ordinary values. */
static instant stale_until(const struct shard *s, const uint8_t *key, const uint8_t *item,
                           const struct item_shape *shape)
{
    struct grouped grouped = grouped_of(key, item, shape);
    uint32_t state = shape->meta & ITEM_META_STATE & ~(uint32_t)(ITEM_STALE | ITEM_WON);

    /* A stale value would be older than a limit on its age allows. */
    if (state != ITEM_LIVE || (s->followed != NULL && followed_has(s->followed, grouped.db, grouped.key)))
        return (instant){0};
    return groups_stale_until(s->groups, &grouped, item_since(item, shape));
}

bool dropped_has(const struct shard *s, slot_id id, const uint8_t *item, const struct item_shape *shape)
{
    return flushed_has(s, item_db(shape), id) || is_dropped(s, item + shape->key_at, item, shape);
}

/* A reader that sees the flag also sees the limits, which exist before the first keys are hidden. */
bool dropped_hides(const struct shard *s, const uint8_t *key, const struct item_shape *shape)
{
    return (atomic_load_explicit(&s->hides, memory_order_acquire) & HIDES_AGED) &&
           !(shape->meta & (ITEM_META_BRIEF | ITEM_PENDING)) &&
           followed_hides(s->followed, item_db(shape), (struct slice){key, shape->key_len});
}

static void drop(struct shard *s, const struct found *f)
{
    shard_drop(s, f, EVICT_REMOVED);
    s->stats.dropped++;
    shard_tell_of(s, f, CHANGE_DROPPED);
}

uint64_t dropped_by(const struct shard *s, const struct found *f)
{
    struct grouped grouped = grouped_of(f->item + f->shape.key_at, f->item, &f->shape);

    return groups_last(s->groups, &grouped);
}

enum dropped dropped_take(struct shard *s, const struct found *f, instant *until)
{
    const uint8_t *key = f->item + f->shape.key_at;

    *until = (instant){0};
    if (flushed_has(s, item_db(&f->shape), f->place.id)) {
        shard_drop(s, f, EVICT_REMOVED);
        return DROPPED_TAKEN;
    }
    if (dropped_hides(s, key, &f->shape)) {
        drop(s, f);
        return DROPPED_TAKEN;
    }
    if (!is_dropped(s, key, f->item, &f->shape))
        return DROPPED_NOT;
    *until = stale_until(s, key, f->item, &f->shape);
    if (is_before(s->now, *until))
        return DROPPED_STALE;
    drop(s, f);
    return DROPPED_TAKEN;
}

enum dropped dropped_found(struct shard *s, const struct key *key, const uint8_t *item,
                           const struct item_shape *shape, instant now)
{
    enum dropped dropped = DROPPED_NOT;
    struct found f;
    instant until;

    if (dropped_hides(s, key->data, shape))
        return DROPPED_HIDDEN;
    if (!flushed_may_have(s, key->db)) {
        if (!is_dropped(s, key->data, item, shape))
            return DROPPED_NOT;
        if (is_before(now, stale_until(s, key->data, item, shape)))
            return DROPPED_STALE;
    }
    LOCKED(&s->lock);
    s->now = now;
    f = shard_find(s, key);
    if (f.ref != 0)
        dropped = dropped_take(s, &f, &until);
    return dropped;
}

void dropped_mark(const struct shard *s, struct item_plan *plan)
{
    struct grouped grouped = {.db = (uint8_t)(plan->meta >> ITEM_META_DB_SHIFT),
                              .key = plan->key,
                              .tags = (const uint8_t *)plan->tags,
                              .tags_len = item_tags_room(plan->meta)};

    if (!may_have(s) || groups_last(s->groups, &grouped) == 0)
        return;
    plan->meta |= ITEM_META_SINCE;
    plan->since = s->last_drop;
}

/* ---- looking at all ---- */

static bool goes(const struct sweep *w, slot_id id, const uint8_t *item, const struct item_shape *shape)
{
    (void)id;
    return is_dropped(w->shard, item + shape->key_at, item, shape);
}

/* Returns true if the item belongs to a dropped group and is not in its grace any more. */
static bool goes_in_time(const struct sweep *w, slot_id id, const uint8_t *item,
                         const struct item_shape *shape)
{
    struct shard *s = w->shard;
    struct drop_walk *walk = &s->drop_walk;
    instant until;

    if (!goes(w, id, item, shape))
        return false;
    until = stale_until(s, item + shape->key_at, item, shape);
    if (!is_before(s->now, until) || groups_want_room(s->groups))
        return true;
    if (walk->spared_until_ms == 0 || until.ms < walk->spared_until_ms)
        walk->spared_until_ms = until.ms;
    return false;
}

/* Kept items have a limit of their own. So their share of all kept items counts, even if these are few. */
static int64_t worth_of(const struct shard *s, const struct found *f)
{
    uint64_t worth = shard_is_kept(s, f->ref) ? PER_ITEM * s->index.items / s->keep.items : PER_ITEM;

    return (int64_t)((worth < PER_KEPT_ITEM_MAX ? worth : PER_KEPT_ITEM_MAX) +
                     shard_weight_of(f) / BYTES_PER_VISIT);
}

static void drop_and_earn(struct shard *s, const struct found *f)
{
    int64_t shards = s->store->shards_len, worth = worth_of(s, f) * shards;

    earn(&s->drop_walk.credit, worth, SAVED_MAX * shards);
    earn(&s->drop_walk.writers_credit, worth, SAVED_FOR_WRITERS_MAX * shards);
    visits.paid += (uint64_t)(worth / shards);
    drop(s, f);
}

static uint64_t swept_number(const struct shard *s)
{
    return atomic_load_explicit(&s->drop_walk.swept_number, memory_order_acquire);
}

static void begin_walk(struct shard *s)
{
    struct drop_walk *w = &s->drop_walk;

    w->under_way = true;
    w->position = 0;
    w->number = s->last_drop;
    w->spared_until_ms = 0;
}

/* Returns true if a walk is running, or else begins one if it can achieve something. */
static bool is_walking(struct shard *s, bool takes_stale)
{
    struct drop_walk *w = &s->drop_walk;
    int64_t spared_ms = atomic_load_explicit(&w->swept_spared_until_ms, memory_order_relaxed);

    if (!w->under_way && may_have(s) &&
        (s->last_drop != swept_number(s) || (spared_ms != 0 && (takes_stale || s->now.ms >= spared_ms))))
        begin_walk(s);
    return w->under_way;
}

/* A thread that sees the new number also sees which items were spared. */
static void finish(struct drop_walk *w)
{
    w->under_way = w->is_quick = false;
    atomic_store_explicit(&w->swept_spared_until_ms, w->spared_until_ms, memory_order_relaxed);
    atomic_store_explicit(&w->swept_number, w->number, memory_order_release);
}

/* Walks on until it has looked at `items` items. For a writer, it also takes stale values, and stops as soon
 * as it has dropped an item. Returns true if it has dropped some. */
static bool walk(struct shard *s, uint32_t items, bool for_writer)
{
    struct sweep sweep = {.shard = s, .goes = for_writer ? goes : goes_in_time, .drop = drop_and_earn};
    struct drop_walk *w = &s->drop_walk;
    uint32_t dropped = 0, buckets = 0;
    int64_t cost;

    for (; w->under_way && sweep.seen + buckets < items && !(for_writer && dropped > 0); buckets++) {
        dropped += sweep_bucket(&sweep, &w->position);
        if (w->position == 0 && sweep.len < SWEEP_AT_ONCE)
            finish(w);
    }
    cost = (int64_t)(sweep.seen + buckets) * s->store->shards_len;
    /* The last bucket may cost more than was left. But a walk that needs no credit leaves no debt. */
    w->credit -= w->credit > 0 ? cost : 0;
    w->writers_credit -= for_writer && w->writers_credit > 0 ? cost : 0;
    return dropped > 0;
}

/* Returns true if items that cannot be evicted will soon reach their limit. Dropped items count for it, so
 * they could make the node refuse a write, or delete a replica. */
static bool is_short_of_room(const struct shard *s)
{
    return (s->type == NULL ? s->weight : s->keep.weight) > s->capacity / 4 * 3 ||
           keep_lacks(s->store, store_keep_max(s->store) / 4);
}

static void earn_by_time(struct shard *s)
{
    struct drop_walk *w = &s->drop_walk;
    int64_t per_ms;

    if (s->now.ms > w->credited_ms) {
        per_ms = is_short_of_room(s) ? PER_MS_IF_SHORT : PER_MS;
        earn(&w->credit, (s->now.ms - w->credited_ms) * per_ms, 1000 * per_ms);
    }
    w->credited_ms = s->now.ms;
}

/* Starts again, so that one walk is enough for all drops. The pause before the next quick walk grows with the
 * number of items, so their average cost does not. */
static void begin_quick_walk(struct shard *s)
{
    begin_walk(s);
    s->drop_walk.is_quick = true;
    s->drop_walk.next_quick_ms = s->now.ms + items_in_all(s) / PER_MS_IF_QUIET;
}

/* Even if a walk has ended after the urgent drops, it may have left stale values for this one. */
static bool is_urgent(const struct shard *s)
{
    uint64_t urgent = atomic_load_explicit(&s->store->urgent_drops, memory_order_relaxed);

    return swept_number(s) < urgent || s->drop_walk.number <= urgent;
}

bool dropped_step(struct shard *s, uint32_t items)
{
    struct drop_walk *w = &s->drop_walk;
    bool wants_room = groups_want_room(s->groups);

    if (!is_walking(s, wants_room))
        return false;
    earn_by_time(s);
    if (w->credit <= 0 && !w->is_quick && !wants_room && !is_urgent(s)) {
        if (s->now.ms < w->next_quick_ms)
            return false;
        begin_quick_walk(s);
    }
    (void)walk(s, items, false);
    return is_walking(s, wants_room);
}

/* After so many items, evicting a live item is better than making the writer wait any longer. */
bool dropped_make_room(struct shard *s)
{
    enum { FOR_ONE = 256 };
    int64_t items;

    if (!may_have(s) || s->drop_walk.writers_credit <= 0 || !is_walking(s, true))
        return false;
    items = s->drop_walk.writers_credit / s->store->shards_len + 1;
    return walk(s, items < FOR_ONE ? (uint32_t)items : FOR_ONE, true);
}

/* A walk that began before the last drop may end without a result, so there is a second attempt. */
bool dropped_search(struct shard *s)
{
    VISITS_ARE_FREE(); /* the write would be refused otherwise */

    for (unsigned i = 0; i < 2 && is_walking(s, true); i++) {
        if (walk(s, DROPPED_SEARCH_MAX / 2, true))
            return true;
    }
    if (s->drop_walk.under_way)
        (void)store_hurry_drops(s->store);
    return false;
}

bool dropped_evict(struct shard *s, const struct found *f)
{
    if (!is_dropped(s, f->item + f->shape.key_at, f->item, &f->shape))
        return false;
    drop(s, f);
    return true;
}

/* ---- the whole store ---- */

bool store_drop_groups(struct store *store, const struct group_drop *drop)
{
    uint64_t number;

    pthread_mutex_lock(&store->drops_lock);
    number = groups_drop(store->groups, drop);
    if (number > 0 && drop->who != NULL)
        removals_note_drop(store, number, drop->who);
    if (number > 0 && store_followed(store) != NULL)
        followed_dropped(store_followed(store), drop);
    for (uint32_t i = 0; i < store->shards_len && number > 0; i++) {
        struct shard *s = &store->shards[i];
        LOCKED(&s->lock);

        begin_hiding(s, drop, number);
    }
    pthread_mutex_unlock(&store->drops_lock);
    visits.paid += PER_GROUP;
    return number > 0;
}

void store_settle_drops(struct store *store, uint64_t begun_by)
{
    groups_settle(store->groups, begun_by);
}

uint64_t store_last_drop(const struct store *store)
{
    return groups_number(store->groups);
}

instant store_drop_time(const struct store *store, uint64_t number)
{
    return groups_time_of(store->groups, number);
}

uint32_t store_last_drop_before(const struct store *store, instant steady)
{
    return groups_number_before(store->groups, steady);
}

bool store_drops_are_calm(const struct store *store, uint64_t settled)
{
    return groups_are_calm(store->groups, settled);
}

bool store_has_drops(const struct store *store)
{
    return may_have(&store->shards[0]);
}

uint64_t store_last_drop_of(const struct store *store, const struct key *key, const struct store_tags *tags)
{
    struct grouped grouped = grouped_in(key, tags);

    return may_have(&store->shards[0]) ? groups_last(store->groups, &grouped) : 0;
}

bool store_edit_dropped_since(const struct store_edit *e, const struct store_tags *tags, uint64_t number)
{
    struct grouped grouped = grouped_in(&e->key, tags);

    return may_have(e->shard) && groups_last(e->shard->groups, &grouped) > number;
}

uint64_t store_settled_drops(const struct store *store)
{
    return groups_settled(store->groups);
}

void store_keep_drops(struct store *store, span time)
{
    atomic_store_explicit(&store->keep_drops_ms, after(clock_steady(), time).ms, memory_order_relaxed);
}

bool store_edit_may_be_void(const struct store_edit *e, const struct store_tags *tags, uint64_t settled)
{
    struct grouped grouped = grouped_in(&e->key, tags);

    return may_have(e->shard) && groups_open_at(e->shard->groups, &grouped, settled);
}

uint64_t store_hurry_drops(struct store *store)
{
    uint64_t number = groups_number(store->groups);

    atomic_max(&store->urgent_drops, number);
    return number;
}

static struct groups_swept swept_everywhere(const struct store *store)
{
    struct groups_swept all = {.number = UINT64_MAX};

    for (const struct shard *s = store->shards; s < store->shards + store->shards_len; s++) {
        uint64_t number = swept_number(s);
        int64_t spared_ms = atomic_load_explicit(&s->drop_walk.swept_spared_until_ms, memory_order_relaxed);

        all.number = number < all.number ? number : all.number;
        if (spared_ms != 0 && (all.spared_until.ms == 0 || spared_ms < all.spared_until.ms))
            all.spared_until.ms = spared_ms;
    }
    return all;
}

bool store_has_swept(const struct store *store, uint64_t number)
{
    return !may_have(&store->shards[0]) || swept_everywhere(store).number >= number;
}

/* Requests become faster again when no group of a kind is noted any more. */
static void end_hiding(struct store *store)
{
    uint16_t over = (uint16_t)((groups_have(store->groups, GROUP_PREFIX) ? 0 : HIDES_PREFIXED) |
                               (groups_have(store->groups, GROUP_TAG) ? 0 : HIDES_TAGGED));

    if (!(atomic_load_explicit(&store->shards[0].hides, memory_order_relaxed) & over))
        return;
    for (struct shard *s = NULL; (s = store_lock_next(store, s)) != NULL;)
        atomic_fetch_and_explicit(&s->hides, (uint16_t)~over, memory_order_relaxed);
}

bool dropped_tidy(struct store *store)
{
    instant now;
    bool more;

    if (!may_have(&store->shards[0]))
        return false;
    now = clock_steady();
    if (now.ms < atomic_load_explicit(&store->keep_drops_ms, memory_order_relaxed))
        return false;
    LOCKED(&store->drops_lock);
    more = groups_forget(store->groups, swept_everywhere(store), now);
    end_hiding(store);
    return more;
}
