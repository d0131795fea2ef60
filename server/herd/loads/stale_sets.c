#include "server/herd/loads/stale_sets.h"

#include <xxhash.h>

#include "server/base/check.h"
#include "server/herd/loads/fetching_row.h"
#include "server/store/store.h"

enum {
    REUSES_SURE = 2,
    HERD_MIN = 3,
    REFUSALS_MIN = 8, /* a pool shows itself within so many values, or within those of the old fetches */
    DRAIN_EVERY = 4,  /* readers wait for a quiet key at most for one of so many periods */
};

/* Before the first value, the node cannot know whether the key is much slower than others of its kind. With
 * `lacks_drops`, only the donor may have seen the drop that shows the key to be a copy. */
span stale_horizon(const struct row *r, const struct fetching_by *by)
{
    int64_t ms = (int64_t)r->stale.took_ms * FETCHING_LOST_AFTER;
    /* Only the tags of the values can show that they may be old, and a forgotten load would lose this. */
    bool awaits_tags = r->stale.lacks_drops && !r->copies && !(r->stale.old > 0 && r->stale.copies);

    if (!by->tracks_slow && !r->stale.lacks_drops)
        return by->lost_after;
    if (ms == 0 || ms > by->longest.ms || awaits_tags)
        ms = by->longest.ms;
    return (span){ms > by->lost_after.ms ? ms : by->lost_after.ms};
}

static bool is_deleted_by_another(const struct stale_guard *g, const struct fetching_by *by)
{
    return g->deleter != 0 && g->deleter != pools_client(by->client);
}

void stale_missed(struct row *r, const struct fetching_by *by)
{
    struct stale_guard *g = &r->stale;

    if (row_fetches(r) == 0)
        *g = (struct stale_guard){
            .first_ms = (uint32_t)by->now.ms, .dropped = (uint32_t)by->drops, .flushes = g->flushes};
    g->several |= r->len > 0 && r->sent[r->len - 1].client != 0 &&
                  r->sent[r->len - 1].client != pools_client(by->client);
    if (by->reuses && g->reuses < REUSES_SURE && (g->old == 0 || g->mixed || is_deleted_by_another(g, by)))
        g->reuses++;
    g->mixed = g->old > 0;
    g->overdue_ms = 0;
    addresses_missed(&g->addresses, by->address);
}

/* ---- deletes ---- */

/* The key was deleted, so the first `count` fetches bring old values. `alone`: the client of this request has
 * deleted it by its name. */
static void overtake(struct row *r, const struct fetching_by *by, unsigned count, bool copies, bool alone)
{
    struct stale_guard *g = &r->stale;

    CHECK(count <= row_fetches(r));
    r->misses = r->refreshes = r->lock_passed = false;
    r->counted = 0;
    addresses_deleted(&g->addresses);
    /* An ordinary delete does not say that later values are copies, too. */
    if (!copies && g->copies && g->old > 0)
        return;
    g->copies = copies;
    g->old_ms = (uint32_t)r->last_miss.ms;
    g->deleted_ms = (uint32_t)by->now.ms;
    g->deleted_in = alone ? by->turn : 0;
    g->deleter = alone ? pools_client(by->client) : 0;
    g->old = count < UINT16_MAX ? (uint16_t)count : UINT16_MAX;
    g->mixed = count < row_fetches(r);
    g->equal = 0;
    for (unsigned i = 0; i < r->len && i + r->more < count; i++)
        r->sent[i].fresh = false;
}

void stale_deleted(struct row *r, const struct fetching_by *by)
{
    overtake(r, by, row_fetches(r), by->copies, true);
}

/* Overtakes the fetches that began before the key's last drop. Those that are only counted come after the
 * first. Each new holder applies the drop again, which must not prolong the refusals. */
static void apply_drop(struct row *r, const struct fetching_by *by, span horizon)
{
    struct stale_guard *g = &r->stale;
    uint32_t n = 0, old = g->copies ? g->old : 0, was_ms = g->old_ms, latest_ms;

    while (n < r->len && fetching_was_dropped(by, r->sent[n].drops))
        n++;
    if (n == 0 || n + r->more <= old)
        return;
    overtake(r, by, n + r->more, true, false);
    latest_ms = (uint32_t)(by->store != NULL ? store_drop_time(by->store, by->dropped) : by->now).ms;
    if (by->longest.ms > horizon.ms) /* so the refusals may last until `longest` after the drop */
        latest_ms += (uint32_t)(by->longest.ms - horizon.ms);
    if (old > 0 && (int32_t)(was_ms - latest_ms) > 0) /* a delete has followed the drop */
        latest_ms = was_ms;
    if ((int32_t)(g->old_ms - latest_ms) > 0)
        g->old_ms = latest_ms;
}

void stale_catch_up(struct row *r, const struct fetching_by *by, uint16_t flushes)
{
    struct stale_guard *g = &r->stale;
    int64_t idle_ms = since(by->now, r->last_miss).ms;
    span horizon = stale_horizon(r, by); /* before `lacks_drops` is cleared */

    if (g->flushes != flushes)
        overtake(r, by, row_fetches(r), by->copies, false);
    g->flushes = flushes;
    if (g->lacks_drops && by->tagged) {
        overtake(r, by, row_fetches(r), true, false);
        g->lacks_drops = false;
    }
    if (fetching_was_dropped(by, g->dropped)) {
        apply_drop(r, by, horizon);
        g->dropped = (uint32_t)by->dropped;
        r->lock_passed = false;
        addresses_deleted(&g->addresses);
    }
    if (g->old > 0 && row_age(g->old_ms, by->now) >= horizon.ms) {
        g->old = g->equal = 0;
        g->mixed = g->refuses = false;
    }
    /* If a writer was taken for a loader, the real value comes about as soon as usual. But without a
     * reload, nothing could undo the write, so even a slow one must not. */
    if (row_fetches(r) == 0 && idle_ms >= by->late.ms + g->took_ms &&
        (!g->reload_differs || idle_ms >= by->longest.ms))
        g->may_be_write = false;
}

/* ---- what the key says about a value ---- */

/* Returns true if this value must have been loaded after the last delete. */
static bool count_equal(struct stale_guard *g, struct slice bytes)
{
    uint32_t value = bytes.data != NULL ? (uint32_t)XXH3_64bits(bytes.data, bytes.len) | 1 : 0;

    if (value == 0 || g->value != value)
        g->equal = 0;
    g->value = value;
    if (value != 0 && g->equal < UINT8_MAX)
        g->equal++;
    return g->equal > g->old;
}

/* Returns true if the value may be old. If it is no copy, this is only for the statistics, and the oldest
 * fetch is assumed to end first. */
static bool judge_by_key(struct stale_guard *g, struct slice value)
{
    if (g->old == 0)
        return false;
    if (g->mixed && g->copies)
        return !count_equal(g, value);
    g->old--;
    return true;
}

static void note_took(struct row *r, const struct fetching_by *by)
{
    struct stale_guard *g = &r->stale;
    uint32_t took_ms = row_age(g->took_ms == 0 ? g->first_ms : r->missed_ms, by->now) + 1;

    if (g->took_ms == 0 || (r->misses && took_ms > g->took_ms))
        g->took_ms = took_ms;
}

/* ---- what the connection says about it ---- */

/* Ends the latest fetch of the connection in the row. Returns true if nothing has overtaken this fetch, and
 * no other thread is known to use the connection. */
static bool take_sent(struct pools *p, struct row *r, const struct fetching_by *by, int own)
{
    bool fresh = r->sent[own].fresh && !fetching_was_dropped(by, r->sent[own].drops);

    if (r->sent[own].twin && by->own == OWN_UNKNOWN)
        pools_mark(p, by->client, POOLS_SHARED);
    for (int i = 0; i < own; i++)
        r->sent[i].twin |= fresh && r->sent[i].fresh && r->sent[i].client == r->sent[own].client;
    r->sent[own].fresh = false;
    return fresh && pools_marks(p, by->client) == 0;
}

/* Returns true if the value may come from a miss of this connection that a change has overtaken. */
static bool judge_mixed(struct row *r, const struct fetching_by *by, unsigned marks)
{
    struct stale_guard *g = &r->stale;

    if (by->old_age.ms >= stale_horizon(r, by).ms || (r->written_off && g->old == 0 && !r->answered))
        return false;
    if (marks != 0 || is_deleted_by_another(g, by))
        return true;
    g->guessed = true;
    return false;
}

/* Returns true if this connection may bring the value for another one's miss. Before that has ever happened,
 * a pool shows only by lending one connection to several threads in turn. The first herds of a kind get no
 * benefit of the doubt. A lone connection is suspect only if its value follows its miss too soon. */
static bool may_be_pooled(const struct stale_guard *g, const struct fetching_by *by, unsigned marks)
{
    if (by->pooled || g->unmatched)
        return true;
    if (marks != 0)
        return !(marks & POOLS_MULTIPLEXED) || by->reconnects;
    /* A client that has just reconnected may not have shown its threads to this node yet. */
    if (by->reconnects && by->own_age.ms < by->brief.ms / 4 && is_deleted_by_another(g, by) &&
        g->refusals < REFUSALS_MIN)
        return true;
    return (g->several || (by->own_age.ms < by->took.ms / 2 && is_deleted_by_another(g, by))) &&
           (g->refusals < REFUSALS_MIN || (g->several && g->refusals < g->old)) &&
           (g->reuses == REUSES_SURE || (by->young && (g->reuses > 0 || g->old >= HERD_MIN)));
}

/* Returns true if the value comes from a single thread that has read the key again behind a lock. A pool
 * can send the same requests. So both misses must have followed the delete, the value must have taken at
 * least half of the usual time, and the old fetches must be overdue by as much. */
static bool is_from_lock_holder(const struct row *r, const struct fetching_by *by, unsigned marks)
{
    if (marks != 0 || by->pooled || r->stale.unmatched || !by->trusts || by->lock == OWN_LOCK_NONE ||
        by->has_rival) /* each process may have its own lock, whose slow holder has changed connections */
        return false;
    return r->lock_passed && !r->answered && by->missed_twice && by->own == OWN_FRESH && !by->own_dropped &&
           by->own_age.ms >= by->brief.ms / 4 && row_age(r->stale.old_ms, by->now) >= by->brief.ms * 3 / 4;
}

static bool serves_many(unsigned marks, const struct fetching_by *by)
{
    return (marks & POOLS_SHARED) || (marks != 0 && by->pooled);
}

/* A client that finds no row stores nothing, and may write the key later. That looks like a slow load, until
 * a real one is much quicker. Returns true if this is such a load. */
static bool compare_times(struct stale_guard *g, const struct fetching_by *by)
{
    if (g->overdue_ms == 0 && by->own_age.ms >= by->late.ms)
        g->overdue_ms = (uint32_t)by->own_age.ms;
    return g->overdue_ms > 0 && by->own_age.ms * FETCHING_LOST_AFTER < g->overdue_ms;
}

static void note_refusal(struct stale_guard *g, const struct fetching_by *by)
{
    if (!g->refuses || row_age(g->drain_ms, by->now) >= by->brief.ms * DRAIN_EVERY)
        g->drain_ms = (uint32_t)by->now.ms;
    g->refuses = true;
    if (g->refusals < UINT16_MAX)
        g->refusals++;
}

/* Returns the state of a load that may have begun before a delete. `is_mixed` is about its connection. */
static enum load_state judge_old(const struct stale_guard *g, const struct fetching_by *by, unsigned marks,
                                 bool is_mixed)
{
    if (!(g->copies || is_mixed) || (g->mixed && by->limited))
        return LOAD_TOLERATED;
    if (is_mixed && (marks & POOLS_MULTIPLEXED) && !g->guessed && !g->unmatched && !by->own_dropped)
        return LOAD_SUPERSEDED;
    return by->pooled && g->addresses.has_new_value ? LOAD_SUPERSEDED : LOAD_STALE;
}

/* Judges a value that ends a fetch. */
static struct fetching_value judge_fill(struct pools *p, struct row *r, const struct fetching_by *by,
                                        struct slice value)
{
    struct stale_guard *g = &r->stale;
    int own = row_find_sent(r, by->client);
    unsigned marks = pools_marks(p, by->client);
    bool hides_thread = by->own != OWN_UNKNOWN && may_be_pooled(g, by, marks);
    bool is_fresh, is_mixed, is_proven, has_new_address = addresses_stored(&g->addresses, by->address);
    struct fetching_value v = {.state = LOAD_FRESH};

    note_took(r, by);
    v.sample.unmatched =
        by->own == OWN_NONE ? own < 0 || !r->sent[own].fresh : by->own == OWN_UNKNOWN && own < 0;
    v.sample.unmatched |= by->own == OWN_OLD && r->lock_passed && !r->answered; /* not the lock's holder */
    /* In a pool, the miss of this connection was probably another thread's. So only the key counts. */
    is_mixed = by->own == OWN_MIXED && !by->pooled && judge_mixed(r, by, marks);
    is_fresh = own >= 0 && take_sent(p, r, by, own);
    if (by->own != OWN_UNKNOWN && by->own != OWN_NONE && !by->own_dropped)
        is_fresh = by->own != OWN_OLD && !is_mixed;

    is_proven = by->trusts && ((is_fresh && !hides_thread) || (has_new_address && !is_mixed));
    if (is_from_lock_holder(r, by, marks))
        g->guessed = true;
    else if (!is_proven && ((is_mixed && g->old == 0) || judge_by_key(g, value)))
        v.state = judge_old(g, by, marks, is_mixed);
    v.late = by->own == OWN_OLD && (!by->pooled || v.state == LOAD_TOLERATED || v.state == LOAD_STALE);
    if (by->own == OWN_FRESH && marks == 0 && !by->pooled)
        v.late = compare_times(g, by);
    v.slowest.ms = g->took_ms;

    if (load_is_refused(v.state) && g->mixed && hides_thread)
        note_refusal(g, by);
    g->refuses &= load_is_refused(v.state);
    g->replaced |= by->replaces && g->storer != 0;
    g->unmatched |= v.sample.unmatched;
    g->reload_differs |= r->reloads && by->replaces;
    g->may_be_write |= by->own != OWN_UNKNOWN && (value.data != NULL || g->reload_differs) &&
                       (v.sample.unmatched || serves_many(marks, by));
    g->storer = pools_client(by->client);
    return v;
}

/* Returns true if one value more has come than there were misses, and this one may be the loader's. Two
 * values of one thread are in the right order. */
static bool is_surplus(const struct pools *p, const struct row *r, const struct fetching_by *by)
{
    return r->stale.may_be_write && (serves_many(pools_marks(p, by->client), by) ||
                                     (r->stale.storer != pools_client(by->client) && by->own != OWN_FRESH));
}

/* Returns true if the value belongs to no fetch, because its client has just deleted the key itself. */
static bool is_independent(const struct row *r, const struct fetching_by *by)
{
    return by->turn != 0 && r->stale.deleted_in == by->turn;
}

struct fetching_value stale_judge(struct pools *p, struct row *r, const struct fetching_by *by,
                                  struct slice value)
{
    bool is_mixed = by->own == OWN_MIXED && by->old_age.ms < by->lost_after.ms;
    struct fetching_value v = {.state = is_mixed ? LOAD_UNCOUNTED : LOAD_NONE, .late = by->own == OWN_OLD};

    if (r == NULL)
        return v;
    if (by->clears && row_fetches(r) > 0) { /* its own DEL does not make the fetch old */
        r->stale.old = (uint16_t)(r->stale.old - (r->stale.old > 0));
        note_took(r, by);
        return (struct fetching_value){.state = LOAD_FRESH, .slowest = {r->stale.took_ms}};
    }
    if (is_independent(r, by))
        return v;
    if (row_fetches(r) > 0)
        return judge_fill(p, r, by, value);
    if (by->own != OWN_UNKNOWN && !by->partial && is_surplus(p, r, by)) {
        v.state = r->stale.replaced ? LOAD_HIDES_WRITE : LOAD_SURPLUS;
        r->stale.may_be_write = false;
    }
    return v;
}
