#include "server/herd/moves/moving_loads.h"

#include <sys/param.h>

#include "cluster/slot.h"
#include "server/groups/age_limits.h"
#include "server/groups/drop_times.h"
#include "server/herd/known_key.h"
#include "server/herd/moves/load_record.h"
#include "server/herd/open_misses.h"
#include "server/herd/protect.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/store/eviction/keep_all.h"

struct moving_key {
    struct worker *worker;
    struct fetching *fetching;
    const struct key *key;
    struct load_moment moment;
    struct out *misses; /* for loads_copy(): those that have to be put back */
    struct out *out;    /* only at the donor; the rest is only for the recipient */
    bool is_calm;     /* no drop was under way during the move, so the donor knew all that this node knows */
    uint64_t changed; /* fetching_time() of the change that stands for all of the donor's; 0: none yet */
};

static span longest_load(const struct worker *w)
{
    return (span){option_live(w->exec.options, lease_max_ms)};
}

/* ---- loads of which nothing is known ---- */

static struct forgotten_load unknown_load(const struct worker *w, const struct key *key, instant until)
{
    return (struct forgotten_load){.until = until,
                                   .drops = (uint32_t)store_last_drop(w->server->store) - DROP_TIMES_LONG_AGO,
                                   .is_deleted = protect_key_has_rule(&w->exec, key)};
}

void loads_note_delete(struct worker *w, const struct key *key, span ago)
{
    struct followed *limits = store_followed(w->server->store);
    struct fetching *f = protect_fetching(&w->exec);

    if (f != NULL && protect_key_has_rule(&w->exec, key))
        recent_keys_note(&f->deleted, key->hash, after(w->steady, (span){-ago.ms}));
    if (limits != NULL)
        followed_deleted_earlier(limits, key->db, key_slice(key), key->hash, ago, clock_items());
}

void loads_note_lost(struct worker *w, const struct key *key)
{
    struct fetching *f = protect_fetching(&w->exec);

    loads_note_delete(w, key, (span){0});
    if (f != NULL)
        fetching_forget(f, key->hash, unknown_load(w, key, after(w->steady, longest_load(w))),
                        protect_key_has_rule(&w->exec, key), w->steady);
}

void loads_note_unknown(struct worker *w)
{
    struct fetching *f = protect_fetching(&w->exec);

    if (f != NULL)
        atomic_max_ms(&f->unknown_until_ms, after(w->steady, longest_load(w)).ms);
}

/* While this node was stalled, the others may have answered reads of its keys with a miss. */
static int64_t unknown_until_ms(const struct worker *w)
{
    const struct server *s = w->server;
    const struct fetching *f = s->herd->fetching;
    bool was_stalled = s->stall_until_ms != 0 && routes_of_several(w->routes.routes) &&
                       s->stall_until_ms - s->stall_from_ms >= option_live(&s->options, cluster_hold_ms);

    return MAX(MAX(f->unknown_until_ms, f->restarted_until_ms),
               was_stalled ? s->stall_until_ms + longest_load(w).ms : 0);
}

bool loads_are_unknown(const struct worker *w)
{
    return w->steady.ms < unknown_until_ms(w);
}

bool loads_may_be_unreported(const struct worker *w)
{
    int64_t mute_ms = w->server->found_mute_ms;

    return w->server->herd->fetching->lacks_member ||
           (mute_ms != 0 && w->steady.ms < mute_ms + longest_load(w).ms);
}

/* A value without a counted miss may have been taken for another one, so the counts are wrong afterwards. */
void loads_follow_members(struct server *server, instant steady)
{
    struct fetching *f = server->herd_fetching;
    struct control_status status;

    if (f == NULL || server->control == NULL)
        return;
    control_status(server->control, &status);
    if (f->lacks_member != (status.members[MEMBER_DEAD] > 0))
        atomic_max_ms(&f->unknown_until_ms, forgotten_deadline(f->forgotten, steady).ms);
    f->lacks_member = status.members[MEMBER_DEAD] > 0;
}

void loads_follow_routes(struct server *server, const struct routes *before, const struct routes *next)
{
    enum { TOGETHER_S = 2 };
    struct fetching *f = atomic_load_explicit(&server->herd_fetching, memory_order_acquire);
    const struct view_member *members = next->view->members;
    bool is_first = !routes_have_more(before, NULL), has_elder = false, lacks_donor = false;

    if (next->self != NOBODY)
        server->herd->node = node_id_mark(&members[next->self].id);
    if (is_first)
        server->herd->serves_since_ms = clock_steady().ms;
    if (f == NULL || next->self == NOBODY)
        return;
    for (uint16_t i = 0; i < next->view->member_count; i++)
        has_elder |= routes_boots(&members[i]) + TOGETHER_S < routes_boots(&members[next->self]);
    for (unsigned g = 0; is_first && g < next->view->rules.granules; g++)
        lacks_donor |= next->holders[g] == ROUTE_HERE && next->source[g] == NOBODY;
    /* A node that joins gets the records from its donors, unless they have failed before it could see them.
     */
    if (has_elder && lacks_donor)
        atomic_max_ms(&f->unknown_until_ms, forgotten_deadline(f->forgotten, clock_steady()).ms);
    if (has_elder)
        f->restarted_until_ms = 0;
    if (next->failed_at.ms != 0)
        f->lost_until_ms = forgotten_deadline(f->forgotten, next->failed_at).ms;
}

struct forgotten_load loads_uncounted(const struct worker *w, const struct key *key)
{
    const struct fetching *f = w->server->herd->fetching;
    const struct routes *r = w->routes.routes;
    instant lost_until = {f->lost_until_ms};
    struct forgotten_load load = forgotten_find(f->forgotten, key->hash, false, w->steady);

    if (load.until.ms != 0 && protect_key_has_rule(&w->exec, key))
        load = fetching_find_forgotten_copy(f, key->hash, w->steady);
    if (!load.is_deleted && r != NULL && is_before(w->steady, lost_until) &&
        r->lacks_loads[routes_granule(r, slot_of_key(key_slice(key)))])
        return unknown_load(w, key, lost_until);
    return load;
}

/* ---- the donor ---- */

static void put(const struct moving_key *m, const struct load_entry *entry)
{
    uint8_t bytes[LOAD_ENTRY_MAX];

    out_append(m->out, bytes, (size_t)(load_entry_put(bytes, entry, m->moment) - bytes));
}

static void give_delete(const struct moving_key *m)
{
    const struct followed *limits = store_followed(m->worker->server->store);
    const struct key *key = m->key;
    span ago = {-1};

    if (m->fetching != NULL && loads_may_be_unreported(m->worker) &&
        protect_key_has_rule(&m->worker->exec, key) &&
        recent_keys_has(&m->fetching->deleted, key->hash, m->moment.now, longest_load(m->worker)))
        ago.ms = recent_keys_age_ms(&m->fetching->deleted, key->hash, m->moment.now);
    if (ago.ms >= 0 || (limits != NULL && followed_was_deleted(limits, key->db, key_slice(key), key->hash,
                                                               clock_items(), &ago)))
        put(m, &(struct load_entry){.kind = LOAD_DELETE, .ms_ago = (uint32_t)ago.ms});
}

/* Gives the row one fetch for each open miss. The first one stands for all that are not listed. */
static void count_open_misses(struct row *r, instant earliest)
{
    unsigned open = r->stale.fence.open;

    if (open > row_fetches(r))
        r->stale.first_ms = (uint32_t)earliest.ms;
    if (r->len == 0)
        r->sent[0] = (struct sent){.ms = (uint32_t)r->stale.fence.missed.ms};
    r->last_miss = r->stale.fence.missed;
    r->sent[0].drops = r->stale.dropped;
    r->len = MIN(MAX((unsigned)r->len, 1u), open) & 15;
    r->more = (uint16_t)(open - r->len);
}

static void give_row(const struct moving_key *m)
{
    span longest = longest_load(m->worker);
    struct fetching_by by = {.key = m->key->hash,
                             .db = m->key->db,
                             .name = key_slice(m->key),
                             .now = m->moment.now,
                             .copies = protect_key_has_rule(&m->worker->exec, m->key),
                             .dropped = store_last_drop_of(m->worker->server->store, m->key, NULL),
                             .store = m->worker->server->store,
                             .longest = longest,
                             .lost_after = longest};
    struct load_entry entry = {.kind = LOAD_ROW};

    if (!fetching_extract(m->fetching, &by, &entry.row))
        return;
    if (m->misses != NULL)
        fetching_insert(m->fetching, &by, &entry.row);
    count_open_misses(&entry.row, after(by.now, (span){-longest.ms}));
    put(m, &entry);
    if (entry.row.owed > 0 && m->misses == NULL)
        fill_profiles_moved(m->worker->server->herd->fill_profiles,
                            herd_prefix(&m->worker->exec, key_slice(m->key)), entry.row.owed);
}

static void give_miss(void *arg, const struct miss *miss)
{
    const struct moving_key *m = arg;

    if (m->misses != NULL)
        out_append(m->misses, miss, sizeof *miss);
    put(m, &(struct load_entry){.kind = LOAD_MISS,
                                .miss = *miss,
                                .is_overtaken = fetching_has_changed(m->fetching, miss->key, miss->when),
                                .marks = (uint8_t)pools_marks(m->fetching->pools, miss->client)});
}

static void give_forgotten(const struct moving_key *m)
{
    struct forgotten_load load = loads_uncounted(m->worker, m->key);

    if (load.until.ms != 0)
        put(m, &(struct load_entry){.kind = LOAD_FORGOTTEN, .forgotten = load});
}

/* With a slot go keys that have no record of their own, although they are forgotten or were deleted. */
static void give_unknown(const struct moving_key *m, bool with_slot)
{
    const struct worker *w = m->worker;
    instant until = {unknown_until_ms(w)};

    if (with_slot && loads_may_be_unreported(w))
        until = after(m->moment.now, longest_load(w));
    else if (with_slot)
        until.ms =
            MAX(until.ms, MAX(fetching_forgets_copies_until(m->fetching).ms, m->fetching->lost_until_ms));
    if (is_before(m->moment.now, until))
        put(m, &(struct load_entry){.kind = LOAD_UNKNOWN, .unknown_until = until});
}

/* 0.4.0 ignores the rest of the record from this entry on, and counts the key as forgotten. */
static void give_stale_fill(const struct moving_key *m)
{
    struct recent_keys *fills = &m->fetching->stale_fills;

    if (recent_keys_has(fills, m->key->hash, m->moment.now, longest_load(m->worker)))
        put(m, &(struct load_entry){.kind = LOAD_STALE_FILL,
                                    .ms_ago = recent_keys_age_ms(fills, m->key->hash, m->moment.now)});
}

static void give(struct worker *w, const struct key *key, bool with_slot, struct out *out, struct out *misses)
{
    struct moving_key m = {
        .worker = w, .fetching = protect_fetching(&w->exec), .key = key, .misses = misses, .out = out};

    m.moment = (struct load_moment){clock_steady(), (uint32_t)store_last_drop(w->server->store)};
    give_delete(&m);
    if (m.fetching == NULL || store_keeps_by_name(w->server->store, key->db, key_slice(key)))
        return;
    if (fetching_knows(m.fetching, key->hash))
        give_row(&m);
    open_misses_extract(w, key->hash, give_miss, &m);
    give_forgotten(&m);
    if (with_slot ? protect_on(&w->exec) : protect_key_has_rule(&w->exec, key))
        give_unknown(&m, with_slot);
    give_stale_fill(&m);
}

void loads_give(struct worker *w, const struct key *key, bool with_slot, struct out *out)
{
    give(w, key, with_slot, out, NULL);
}

void loads_copy(struct worker *w, const struct key *key, struct out *out)
{
    struct out misses = {0};
    struct miss miss;

    give(w, key, false, out, &misses);
    for (size_t left = out_pending(&misses); left > 0; left -= sizeof miss)
        open_misses_put(w, memcpy(&miss, misses.data + left - sizeof miss, sizeof miss));
    if (misses.failed)
        loads_note_lost(w, key);
    out_free(&misses);
}

void loads_each_key(struct worker *w, fetching_visitor *visit, void *arg)
{
    struct fetching *f = protect_fetching(&w->exec);

    if (f != NULL)
        fetching_each_name(f, w->steady, visit, arg);
}

/* ---- the recipient ---- */

/* Returns this node's number of the last drop before a miss. Each node gets each drop, but perhaps in another
 * order, so the time decides. `drops` is from the record, and only shows how many the donor has seen since.
 */
static uint32_t drops_before(const struct moving_key *m, uint32_t drops, instant missed)
{
    enum { ROUNDING_MS = 2, USUAL_DRIFT = 1000, WORST_DRIFT = 6 }; /* two clocks differ by one in so many */
    struct store *store = m->worker->server->store;
    int64_t age_ms = since(m->moment.now, missed).ms;
    bool donor_saw_some = drops != m->moment.drops;

    if (!donor_saw_some && m->is_calm)
        return drops;
    drops = store_last_drop_before(store, after(missed, (span){-ROUNDING_MS - age_ms / USUAL_DRIFT}));
    if (donor_saw_some && drops == m->moment.drops)
        return store_last_drop_before(store, after(missed, (span){-ROUNDING_MS - age_ms / WORST_DRIFT}));
    return drops;
}

static void take_row(const struct moving_key *m, struct row *r)
{
    struct fetching_by by = {
        .key = m->key->hash, .db = m->key->db, .name = key_slice(m->key), .now = clock_steady()};

    for (unsigned i = 0; i < r->len; i++) {
        uint32_t ms = i == 0 ? r->stale.first_ms : r->sent[i].ms;
        instant missed = after(by.now, (span){-min_i64(row_age(ms, by.now), longest_load(m->worker).ms)});
        uint32_t drops = drops_before(m, r->sent[i].drops, missed);

        r->stale.lacks_drops |=
            missed.ms < m->worker->server->herd->serves_since_ms && (int32_t)(drops - r->sent[i].drops) > 0;
        r->sent[i].drops = drops;
    }
    r->stale.dropped = r->len > 0 ? r->sent[0].drops : m->moment.drops;
    addresses_missed(&r->stale.addresses, 0); /* the record has no addresses */
    addresses_deleted(&r->stale.addresses);
    fetching_insert(m->fetching, &by, r);
}

static void take_miss(struct moving_key *m, const struct load_entry *entry)
{
    struct miss miss = entry->miss;

    if (m->changed == 0) {
        fetching_changed(m->fetching, m->key->hash);
        m->changed = fetching_time(m->fetching);
    }
    miss.key = m->key->hash;
    miss.db = m->key->db;
    miss.when = entry->is_overtaken ? 0 : m->changed;
    miss.moved = misses_moved(m->worker, key_slice(m->key));
    pools_mark(m->fetching->pools, miss.client, entry->marks | POOLS_READER);
    open_misses_put(m->worker, &miss);
}

/* The time of its miss is unknown, so the oldest one is assumed whose value may still come. */
static void take_forgotten(const struct moving_key *m, struct forgotten_load load)
{
    span longest = longest_load(m->worker);

    load.until.ms = min_i64(load.until.ms, after(m->moment.now, longest).ms);
    load.drops = drops_before(m, load.drops, after(m->moment.now, (span){-longest.ms}));
    fetching_forget(m->fetching, m->key->hash, load, protect_key_has_rule(&m->worker->exec, m->key),
                    m->worker->steady);
}

static void take_entry(struct moving_key *m, struct load_entry *entry)
{
    if (m->fetching == NULL && entry->kind != LOAD_DELETE)
        return;
    switch (entry->kind) {
    case LOAD_ROW: take_row(m, &entry->row); break;
    case LOAD_MISS: take_miss(m, entry); break;
    case LOAD_FORGOTTEN: take_forgotten(m, entry->forgotten); break;
    case LOAD_UNKNOWN: atomic_max_ms(&m->fetching->unknown_until_ms, entry->unknown_until.ms); break;
    case LOAD_STALE_FILL:
        recent_keys_note(&m->fetching->stale_fills, m->key->hash,
                         after(m->moment.now, (span){-(int64_t)entry->ms_ago}));
        break;
    case LOAD_DELETE: loads_note_delete(m->worker, m->key, (span){entry->ms_ago});
    }
}

void loads_take(struct worker *w, const struct key *key, struct slice record, instant written,
                uint64_t settled)
{
    struct moving_key m = {.worker = w, .fetching = protect_fetching(&w->exec), .key = key};
    struct load_entry entry;

    if (record.len == 0)
        return;
    m.moment.now = clock_steady();
    m.moment.now.ms += min_i64(since(written, clock_items()).ms, 0);
    m.moment.drops = (uint32_t)store_last_drop(w->server->store);
    m.is_calm = store_drops_are_calm(w->server->store, settled);
    while (record.len > 0) {
        if (!load_entry_cut(&record, &entry, m.moment)) {
            loads_note_lost(w, key);
            return;
        }
        take_entry(&m, &entry);
    }
}
