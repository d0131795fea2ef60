#include "server/store/history/removal_log.h"

#include <stdio.h>

#include "server/base/pages.h"
#include "server/store/dropped.h"
#include "server/store/store_inside.h"

/* SET removals fill a cache line. */
enum {
    SET = 4,
    TICK = 10 /* times count in units of 1024 ms */,
    RING_ALL = 1 << 17,
    SAMPLE_ALL = 1 << 16,
    ENTRIES_MIN = 1 << 8,
    /* This is no cause, but the note that a key was missed after it had vanished; see cause_of_miss(). */
    MISSED = REMOVAL_CAUSES,
    /* This is no cause either, but the time to live of an item. */
    STORED,
    AN_HOUR = 3600 * 1000 >> TICK,
    A_WHILE = 10 * 1000 >> TICK
};

/* The detail of a removal that stands for LIVED_NEVER. */
static const uint32_t NEVER = UINT32_MAX;

static uint32_t part_of(uint64_t hash)
{
    return (uint32_t)(hash >> 16);
}

static uint32_t at_least(uint32_t n)
{
    return n > ENTRIES_MIN ? n : ENTRIES_MIN;
}

bool removals_init(struct shard *s, uint32_t shards, _Atomic uint64_t *drops)
{
    struct removals *r = &s->removals;

    r->drops = drops;
    r->ring_len = at_least(RING_ALL / shards);
    r->sample_len = at_least(SAMPLE_ALL / shards);
    r->ring = pages_reserve((r->ring_len + r->sample_len) * sizeof *r->ring);
    r->sample = r->ring != NULL ? r->ring + r->ring_len : NULL;
    return r->ring != NULL;
}

void removals_free(struct shard *s)
{
    pages_release(s->removals.ring, (s->removals.ring_len + s->removals.sample_len) * sizeof(struct removal));
}

/* ---- noting ---- */

/* The sample is a table of sets. The newest removals of a set stay. */
static struct removal *set_of(const struct shard *s, uint64_t hash)
{
    return &s->removals.sample[((uint32_t)(hash >> 30) * SET) & (s->removals.sample_len - 1)];
}

/* Entries with the lowest worth are overwritten first: empty ones, then times to live, then old removals. */
static uint64_t worth(const struct removal *r)
{
    return r->when == 0 ? 0 : (uint64_t)(r->cause != STORED) << 32 | r->when;
}

/* Notes what has happened to a key. If there is no room, this overwrites the least useful note. */
static void keep_in_sample(struct shard *s, uint64_t hash, const struct removal *is)
{
    struct removal *set = set_of(s, hash), *to = set;

    for (unsigned i = 0; i < SET; i++) {
        if (set[i].hash == is->hash) {
            to = &set[i];
            break;
        }
        if (worth(&set[i]) < worth(to))
            to = &set[i];
    }
    if (is->cause == STORED && to->hash != is->hash && worth(to) > UINT32_MAX)
        return;
    racy_write(to, is, sizeof *is);
}

/* Any thread may call this, without the lock. A removal that is just being written may be missed. */
static struct removal find_any_in_sample(const struct shard *s, uint64_t hash)
{
    struct removal r;

    for (unsigned i = 0; i < SET; i++) {
        racy_read(&r, (const uint8_t *)(set_of(s, hash) + i), sizeof r);
        if (r.hash == part_of(hash) && r.cause <= STORED)
            return r;
    }
    return (struct removal){.cause = REMOVAL_UNKNOWN};
}

static struct removal find_in_sample(const struct shard *s, uint64_t hash)
{
    struct removal r = find_any_in_sample(s, hash);

    return r.cause != STORED ? r : (struct removal){.cause = REMOVAL_UNKNOWN};
}

/* Returns the time to live of an item that has expired, in ms, or 0 if it is not known. */
static uint32_t life_of(const struct shard *s, uint64_t hash)
{
    struct removal r = {0};

    if (removals_sample(hash) && s->removals.sample != NULL)
        r = find_any_in_sample(s, hash);
    return r.cause == STORED || (r.cause == REMOVAL_EXPIRED && r.detail != NEVER) ? r.detail : 0;
}

void removals_note_life(struct shard *s, uint64_t hash, span life)
{
    struct removal is = {part_of(hash), (uint32_t)(s->now.ms >> TICK),
                         life.ms > 0 && life.ms < UINT32_MAX ? (uint32_t)life.ms : 0, STORED};

    if (s->removals.sample != NULL)
        keep_in_sample(s, hash, &is);
}

static void note_at(struct shard *s, uint64_t hash, enum removal_cause cause, uint32_t detail, instant now)
{
    struct removals *r = &s->removals;
    struct removal is = {part_of(hash), (uint32_t)(now.ms >> TICK), detail, (uint8_t)cause};

    if (r->ring == NULL)
        return;
    r->ring[r->next++ & (r->ring_len - 1)] = is;
    if (__builtin_expect(removals_sample(hash), 0))
        keep_in_sample(s, hash, &is);
}

void removals_note(struct shard *s, uint64_t hash, enum removal_cause cause, uint32_t detail)
{
    note_at(s, hash, cause, detail, s->now);
}

void store_note_too_large(struct store *store, const struct key *key, instant now)
{
    struct shard *s = shard_of(store, key->hash);
    LOCKED(&s->lock);

    note_at(s, key->hash, REMOVAL_UNKNOWN, NEVER, now);
}

void store_edit_note_too_large(struct store_edit *e)
{
    note_at(e->shard, e->key.hash, REMOVAL_UNKNOWN, NEVER, e->now);
}

void store_edit_note_past_expiry(struct store_edit *e)
{
    note_at(e->shard, e->key.hash, REMOVAL_EXPIRED, NEVER, e->now);
}

/* Returns the number of the client that has dropped the groups of this item, or 0 if it is not known. */
static uint32_t who_dropped(const struct shard *s, uint64_t drop)
{
    uint64_t by = atomic_load_explicit(&s->removals.drops[drop % REMOVALS_DROPS], memory_order_relaxed);

    return by >> 32 == (uint32_t)drop ? (uint32_t)by : 0;
}

void removals_note_item(struct shard *s, const struct found *f, enum change_kind kind)
{
    /* The time when a segment was begun is also the time when its items were stored, or when the policy or
     * compaction last moved them. */
    int64_t lived = (s->now.ms - segment_base(&s->log, segment_of(&s->log, f->ref))) >> TICK;
    uint64_t drop = kind == CHANGE_DROPPED ? dropped_by(s, f) : 0;

    if (f->shape.meta & (ITEM_STALE | ITEM_NEGATIVE))
        return; /* readers have missed the key before */
    if (drop > 0)
        removals_note(s, f->hash, REMOVAL_DROPPED, who_dropped(s, drop));
    else if (kind == CHANGE_EVICTED)
        removals_note(s, f->hash, REMOVAL_EVICTED, lived > 0 ? (uint32_t)lived : 0);
    else /* the option max-age drops items, too */
        removals_note(s, f->hash, REMOVAL_EXPIRED, life_of(s, f->hash));
}

/* ---- who removes ---- */

static uint32_t add_actor(struct store *store, const struct store_actor *actor)
{
    uint32_t number = atomic_fetch_add_explicit(&store->actors_next, 1, memory_order_relaxed) + 1;
    LOCKED(&store->actors_lock);

    store->actors[number % STORE_ACTORS] = *actor;
    return number;
}

/* Finds the entry for the client that makes this edit, or makes a new one. Most deletes need no new one, even
 * if several clients delete keys at the same time. */
static uint32_t actor_of(struct store_edit *e)
{
    struct store *store = e->store;
    struct store_local *local = e->local;
    struct store_actor now = {0};
    struct known_actor *known;

    if (store->name_actor == NULL || !store->name_actor(local->owner, &now, false))
        return 0;
    known = &local->actors[(now.client ^ now.client >> 32) % (sizeof local->actors / sizeof *local->actors)];
    if (known->number != 0 && known->client == now.client && known->command == now.command &&
        atomic_load_explicit(&store->actors_next, memory_order_relaxed) - known->number < STORE_ACTORS / 2)
        return known->number;
    store->name_actor(local->owner, &now, true);
    *known = (struct known_actor){now.client, now.command, add_actor(store, &now)};
    return known->number;
}

void removals_note_by_client(struct store_edit *e, enum removal_cause cause)
{
    removals_note(e->shard, e->key.hash, cause, actor_of(e));
}

void store_edit_note_refused(struct store_edit *e)
{
    removals_note_by_client(e, REMOVAL_REFUSED);
}

void store_name_actors(struct store *store, bool (*name)(void *by, struct store_actor *actor, bool whole))
{
    store->name_actor = name;
}

/* ---- many keys at once ---- */

/* If a database is flushed or a node fails, nobody notes the keys one by one. So a key that is missed later
 * has vanished with them, or was never stored. */

void removals_note_vanished(struct store *store, enum removal_cause cause, uint64_t items)
{
    int64_t sampled = (int64_t)(items / 64);

    if (atomic_load_explicit(&store->vanished[cause], memory_order_relaxed) < sampled)
        atomic_store_explicit(&store->vanished[cause], sampled, memory_order_relaxed);
}

void store_note_lost(struct store *store, const bool *slots, const char *node, uint64_t copies, instant now)
{
    struct store_actor actor = {.client = 1, .command = ""};
    uint64_t lost, items = 0;

    snprintf(actor.name, sizeof actor.name, "%s", node);
    lost = (uint64_t)(now.ms >> TICK) << 32 | add_actor(store, &actor);
    for (unsigned i = 0; i < SLOTS; i++) {
        if (slots[i])
            atomic_store_explicit(&store->lost[i], lost, memory_order_relaxed);
    }
    for (struct shard *s = NULL; (s = store_lock_next(store, s)) != NULL;)
        items += s->index.items;
    /* The failed node had about as many keys of its own as this one, and about `copies` of them survive. */
    removals_note_vanished(store, REMOVAL_LOST, items > 2 * copies ? items - 2 * copies : 0);
}

void removals_note_drop(struct store *store, uint64_t number, const char *who)
{
    struct store_actor actor = {.client = 1, .command = ""};

    snprintf(actor.name, sizeof actor.name, "%s", who);
    atomic_store_explicit(&store->drops_by[number % REMOVALS_DROPS], number << 32 | add_actor(store, &actor),
                          memory_order_relaxed);
}

void store_note_swapped(struct store *store, unsigned db, instant now)
{
    atomic_store_explicit(&store->swapped_ms[db], now.ms, memory_order_relaxed);
}

bool store_swapped_since(const struct store *store, unsigned db, const struct store_removal *removal,
                         instant now, span *ago)
{
    int64_t swapped = atomic_load_explicit(&store->swapped_ms[db], memory_order_relaxed);
    bool is_noted = removal->cause == REMOVAL_UNKNOWN ? removal->lived.ms == LIVED_NEVER
                                                      : removal->cause != REMOVAL_FLUSHED;

    if (swapped == 0 || removal->in_memory)
        return false;
    ago->ms = now.ms > swapped ? ((now.ms >> TICK) - (swapped >> TICK)) << TICK : 0;
    return !is_noted || removal->ago.ms > ago->ms;
}

/* Returns when the key may last have vanished together with others. */
static struct removal vanished(const struct store *store, const struct key *key)
{
    uint32_t flushed =
        (uint32_t)(atomic_load_explicit(&store->flushed_ms[key->db], memory_order_relaxed) >> TICK);
    uint64_t lost = atomic_load_explicit(&store->lost[slot_of_key(key_slice(key))], memory_order_relaxed);

    if (lost != 0 && lost >> 32 >= flushed)
        return (struct removal){
            .when = (uint32_t)(lost >> 32), .detail = (uint32_t)lost, .cause = REMOVAL_LOST};
    return (struct removal){.when = flushed, .cause = REMOVAL_FLUSHED};
}

/* ---- asking ---- */

static bool has_actor(enum removal_cause cause)
{
    return cause == REMOVAL_DELETED || cause == REMOVAL_DROPPED || cause == REMOVAL_REFUSED ||
           cause == REMOVAL_LOST;
}

/* Needs the lock of the actors. */
static void explain(const struct store *store, const struct removal *r, instant now,
                    struct store_removal *out)
{
    uint32_t ago = (uint32_t)(now.ms >> TICK) - r->when;

    *out = (struct store_removal){.cause = (enum removal_cause)r->cause, .ago = {(int64_t)ago << TICK}};
    if (!has_actor(out->cause) && r->detail == NEVER)
        out->lived = (span){LIVED_NEVER};
    else if (!has_actor(out->cause))
        out->lived = (span){(int64_t)r->detail << (out->cause == REMOVAL_EXPIRED ? 0 : TICK)};
    /* Later clients may have overwritten this one. */
    else if (r->detail != 0 &&
             atomic_load_explicit(&store->actors_next, memory_order_relaxed) - r->detail < STORE_ACTORS)
        out->by = store->actors[r->detail % STORE_ACTORS];
}

/* Returns when the item expires, without its grace, or 0. */
static int64_t expires_ms(const struct shard *s, const struct found *f)
{
    struct store_herd herd = {0};

    if (f->shape.meta & ITEM_META_HERD)
        herd = item_herd(f->item, &f->shape);
    return shard_expires(s, f).ms - herd_kept_ms(&herd);
}

/* Finds out why clients miss an item that is still in memory. Returns false if they find it. `hidden` is
 * false before. */
static bool is_missed(const struct shard *s, const struct found *f, instant now, struct removal *why,
                      bool *hidden)
{
    int64_t expires = expires_ms(s, f);
    bool expired = expires != 0 && expires <= now.ms;

    if (shard_hides(s) && dropped_has(s, f->place.id, f->item, &f->shape)) {
        *why = (struct removal){.when = (uint32_t)(now.ms >> TICK),
                                .detail = who_dropped(s, dropped_by(s, f)),
                                .cause = REMOVAL_DROPPED};
        return true;
    }
    *hidden = !expired && shard_hides(s) && dropped_hides(s, f->item + f->shape.key_at, &f->shape);
    *why = (struct removal){.when = (uint32_t)((expired ? expires : now.ms) >> TICK),
                            .detail = life_of(s, f->hash),
                            .cause = REMOVAL_EXPIRED};
    return expired || *hidden;
}

/* Returns what is noted about the last removal of the key. */
static struct removal find_noted(const struct shard *s, const struct key *key)
{
    const struct removals *r = &s->removals;

    for (uint32_t i = 1; r->ring != NULL && i <= r->ring_len; i++) {
        const struct removal *at = &r->ring[(r->next - i) & (r->ring_len - 1)];

        if (at->hash == part_of(key->hash) && (at->cause != REMOVAL_UNKNOWN || at->detail == NEVER))
            return *at;
    }
    return r->sample != NULL && removals_sample(key->hash) ? find_in_sample(s, key->hash)
                                                           : (struct removal){.cause = REMOVAL_UNKNOWN};
}

bool store_why(struct store *store, const struct key *key, instant now, struct store_removal *out)
{
    struct shard *s = shard_of(store, key->hash);
    struct removal why, with_others = vanished(store, key);
    bool in_memory, missed = true, hidden = false;
    struct found f;

    pthread_mutex_lock(&s->lock);
    f = shard_find(s, key);
    in_memory = f.ref != 0 && state_exists((uint8_t)(f.shape.meta & ITEM_META_STATE)) &&
                !flushed_has(s, key->db, f.place.id);
    if (in_memory)
        missed = is_missed(s, &f, now, &why, &hidden);
    else
        why = find_noted(s, key);
    pthread_mutex_unlock(&s->lock);
    if (!in_memory && (why.cause == MISSED || why.when < with_others.when))
        why = with_others;
    pthread_mutex_lock(&store->actors_lock);
    explain(store, &why, now, out);
    pthread_mutex_unlock(&store->actors_lock);
    out->in_memory = in_memory;
    out->hidden = hidden;
    return missed;
}

/* A key that may have vanished with others counts as vanished when it is first missed, and for some seconds
 * after that, in which a client probably loads it. If it is still missing then, no client stores it. */
static struct removal reason_of_miss(struct store *store, const struct key *key, uint32_t tick)
{
    static const struct removal unknown = {.cause = REMOVAL_UNKNOWN};
    struct shard *s = shard_of(store, key->hash);
    struct removal r = find_in_sample(s, key->hash), with_others = vanished(store, key);

    if (r.when >= with_others.when && r.cause == MISSED) {
        r.cause = (uint8_t)r.detail;
        r.detail = r.cause == with_others.cause ? with_others.detail : 0;
        return tick - r.when <= A_WHILE ? r : unknown;
    }
    if (r.when >= with_others.when || tick - with_others.when > AN_HOUR ||
        atomic_fetch_sub_explicit(&store->vanished[with_others.cause], 1, memory_order_relaxed) <= 0)
        return r.cause < MISSED ? r : unknown;
    r = (struct removal){part_of(key->hash), tick, with_others.cause, MISSED};
    LOCKED(&s->lock);
    keep_in_sample(s, key->hash, &r);
    return with_others;
}

/* Returns a number below `limit` that looks random, and depends only on `seed`. */
static uint32_t scatter(uint64_t seed, uint32_t limit)
{
    seed *= UINT64_C(0x9e3779b97f4a7c15);
    seed = (seed ^ seed >> 32) * UINT64_C(0xd6e8feb86659fd93);
    return (uint32_t)((seed >> 32) * limit >> 32);
}

/* Returns how many misses this tick has had, including this one. If the clocks of two workers differ, the
 * count begins again, which only makes some misses more likely to be noted. */
static uint32_t count_miss(struct store *store, uint32_t tick)
{
    uint64_t lately = atomic_fetch_add_explicit(&store->misses_lately, 1, memory_order_relaxed) + 1;

    if (lately >> 32 == tick)
        return (uint32_t)lately;
    atomic_store_explicit(&store->misses_lately, (uint64_t)tick << 32 | 1, memory_order_relaxed);
    return 1;
}

/* If there are very many misses, only some are noted, so that the latest ones are at least a minute old. All
 * misses of a second have the same chance (reservoir sampling). */
static void note_miss(struct store *store, const struct key *key, const struct removal *why)
{
    enum { EACH_TICK = REMOVALS_MISSES / 64 };
    uint32_t all = count_miss(store, why->when), back = scatter((uint64_t)why->when << 32 | all, all);
    struct removals_miss *to;

    if (back >= EACH_TICK)
        return; /* so only a few hundred misses of a second need the lock */
    LOCKED(&store->actors_lock);
    if (store->latest_misses[(store->misses_noted - EACH_TICK) % REMOVALS_MISSES].why.when != why->when)
        to = &store->latest_misses[store->misses_noted++ % REMOVALS_MISSES];
    else
        to = &store->latest_misses[(store->misses_noted - 1 - back) % REMOVALS_MISSES];
    to->why = *why;
    to->len = (uint8_t)(key->len < sizeof to->name ? key->len : sizeof to->name);
    memcpy(to->name, key->data, to->len);
}

enum { HOT_LEAD = 3, HOT_LEAD_MAX = 16 };

static bool is_hot(const struct removals_hot *hot, const struct key *key)
{
    return hot->hash == key->hash && hot->lead >= HOT_LEAD && hot->why.hash == part_of(key->hash);
}

/* Looks up why a hot key is missing. A read does not wait for the lock, so this may leave `why` as it is. */
static void look_up_hot(struct store *store, const struct key *key, uint32_t tick, struct removal *why)
{
    struct shard *s = shard_of(store, key->hash);
    struct removal noted, with_others = vanished(store, key);

    if (pthread_mutex_trylock(&s->lock) != 0)
        return;
    noted = find_noted(s, key);
    pthread_mutex_unlock(&s->lock);
    if (noted.cause == MISSED || noted.when < with_others.when)
        noted = tick - with_others.when <= A_WHILE ? with_others : (struct removal){.cause = REMOVAL_UNKNOWN};
    *why = (struct removal){part_of(key->hash), tick, noted.detail, noted.cause};
}

void removals_probe(struct store_local *local, const struct key *key, instant now, enum removal_cause cause)
{
    struct removals_hot *hot = &local->hot_misses[part_of(key->hash) % REMOVALS_HOT];
    uint32_t tick = (uint32_t)(now.ms >> TICK);
    bool was_hot = is_hot(hot, key);

    /* The distance varies around 64, because clients may read their keys in a fixed order. */
    local->misses_to_probe = (int32_t)scatter(++local->probes, 127);
    if (hot->lead == 0)
        hot->hash = key->hash;
    if (hot->hash != key->hash) {
        hot->lead--;
        return;
    }
    hot->lead += hot->lead < HOT_LEAD_MAX;
    if (hot->lead >= HOT_LEAD && hot->why.when != tick)
        look_up_hot(local->store, key, tick, &hot->why);
    if (was_hot) {
        struct removal why = hot->why;

        if (cause != REMOVAL_UNKNOWN && cause != why.cause)
            why = (struct removal){.cause = (uint8_t)cause};
        why.when = tick;
        note_miss(local->store, key, &why);
    }
}

void removals_missed(struct store_local *local, const struct key *key, instant now, enum removal_cause cause)
{
    struct store *store = local->store;
    uint32_t tick = (uint32_t)(now.ms >> TICK);
    struct removal why;

    if (shard_of(store, key->hash)->removals.sample == NULL)
        return;
    if (cause == REMOVAL_UNKNOWN)
        why = reason_of_miss(store, key, tick);
    else if ((why = find_in_sample(shard_of(store, key->hash), key->hash)).cause != cause)
        why = (struct removal){
            .cause = (uint8_t)cause,
            .detail = cause == REMOVAL_EXPIRED ? life_of(shard_of(store, key->hash), key->hash) : 0};
    atomic_fetch_add_explicit(&store->misses[why.cause], 1, memory_order_relaxed);
    why.when = tick;
    if (!is_hot(&local->hot_misses[part_of(key->hash) % REMOVALS_HOT], key))
        note_miss(store, key, &why);
}

void store_each_miss(struct store *store, instant now,
                     void (*visit)(void *arg, struct slice name, const struct store_removal *why), void *arg)
{
    struct store_removal why;
    LOCKED(&store->actors_lock);

    for (uint32_t i = 0; i < REMOVALS_MISSES && i < store->misses_noted; i++) {
        struct removals_miss *miss = &store->latest_misses[i];

        if ((uint32_t)(now.ms >> TICK) - miss->why.when > AN_HOUR)
            continue;
        explain(store, &miss->why, now, &why);
        visit(arg, (struct slice){miss->name, miss->len}, &why);
    }
}
