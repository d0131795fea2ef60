#include "server/herd/loads/stale_sets.h"

#include <sys/param.h>
#include <xxhash.h>

#include "server/herd/loads/fetching_row.h"
#include "server/store/store.h"

enum {
    HOT_MIN = 8,       /* with so many readers or unproven values, refusals endanger the database */
    HELD_UP_MS = 1000, /* even a quick query may be held up for so long */
    OVERDUE_MIN_MS = 250,
};

/* Before the first value, the node cannot know whether the key is much slower than others of its kind. */
span stale_horizon(const struct row *r, const struct fetching_by *by)
{
    int64_t ms = r->stale.took_ms > 0 ? (int64_t)r->stale.took_ms * FETCHING_LOST_AFTER : INT64_MAX;

    return (span){MAX(by->tracks_slow ? MIN(ms, by->longest.ms) : 0, by->lost_after.ms)};
}

void stale_missed(struct row *r, const struct fetching_by *by)
{
    struct stale_guard *g = &r->stale;

    if (row_fetches(r) == 0) {
        g->first_ms = (uint32_t)by->now.ms;
        g->took_ms = g->storer = 0;
        g->may_be_write &= by->lock == OWN_LOCK_NAMED; /* a client may have lost the lock */
        g->replaced = false;
    }
    if (g->fence.open == 0) {
        g->dropped = (uint32_t)by->drops;
        g->lacks_drops = false;
        g->addresses = (struct address_loads){0};
    }
    fence_missed(&g->fence, by->now);
    if (!by->is_optional)
        fence_missed(&g->likely, by->now);
    addresses_missed(&g->addresses, by->address);
    g->mixed = g->fence.old > 0;
}

/* ---- deletes ---- */

static void overtake(struct stale_guard *g, instant when, bool copies)
{
    fence_deleted(&g->likely, when);
    if (!copies)
        return;
    fence_deleted(&g->fence, when);
    addresses_deleted(&g->addresses);
    g->mixed = false;
}

/* Readers no longer wait for the value of these fetches. */
static void end_round(struct row *r, instant now)
{
    r->misses = r->refreshes = r->lock_passed = false;
    r->counted = 0;
    r->stale.deleted_ms = (uint32_t)now.ms;
}

/* Many clients fill a hash with MULTI, DEL, HSET, EXEC. So the delete of a transaction waits for the next use
 * of the row, and does not count if that is a value of the same transaction. */
void stale_deleted(struct row *r, const struct fetching_by *by)
{
    end_round(r, by->now);
    for (unsigned i = 0; i < r->len; i++)
        r->sent[i].fresh = false;
    if (by->transaction != 0 && by->copies)
        r->stale.deleted_in = by->transaction;
    else
        overtake(&r->stale, r->stale.fence.missed, by->copies);
}

/* The drop of a tag becomes known only with a value, so clients may have missed the key since. */
static void apply_drop(struct row *r, const struct fetching_by *by)
{
    bool has_new_miss = r->len > 0 && !fetching_was_dropped(by, r->sent[r->len - 1].drops);

    end_round(r, by->now);
    for (unsigned i = 0; i < r->len; i++) /* the row may move to a node that has never seen this drop */
        r->sent[i].fresh &= !fetching_was_dropped(by, r->sent[i].drops);
    overtake(&r->stale, by->store != NULL ? store_drop_time(by->store, by->dropped) : by->now, true);
    r->stale.mixed = has_new_miss;
    r->stale.dropped = (uint32_t)by->dropped;
}

void stale_catch_up(struct row *r, const struct fetching_by *by, uint16_t flushes)
{
    struct stale_guard *g = &r->stale;
    bool lacks_drops = g->lacks_drops && by->tagged;

    if (fetching_was_dropped(by, g->dropped))
        apply_drop(r, by);
    if (g->flushes != flushes || lacks_drops)
        stale_deleted(r, &(struct fetching_by){.now = by->now, .copies = by->copies || lacks_drops});
    if (g->deleted_in != 0 && !(by->is_value && g->deleted_in == by->transaction))
        overtake(g, g->fence.missed, true);
    g->flushes = flushes;
    g->lacks_drops &= !lacks_drops;
    g->deleted_in = 0;
    fence_expire(&g->fence, by->now, by->longest);
    fence_expire(&g->likely, by->now, stale_horizon(r, by));
    g->may_be_write &= since(by->now, g->fence.missed).ms < by->longest.ms;
}

/* ---- values ---- */

/* Returns true if the old loads have probably ended. If earlier misses of the key have brought no value, as
 * behind a lock, only the time can end the refusals. Then it is enough to outlast the slowest known load. */
static bool are_overdue(const struct stale_guard *g, const struct fetching_by *by)
{
    int64_t age_ms = since(by->now, g->fence.old_missed).ms, took_ms = g->took_ms;

    if (g->fence.old > g->likely.old && age_ms >= MAX(OVERDUE_MIN_MS, MAX(by->slowest.ms, took_ms) * 5 / 4))
        return true;
    return age_ms >= MAX(HELD_UP_MS, MAX(by->brief.ms, took_ms * 2));
}

/* Returns true if an unproven value goes on probation. This is the only guess that can admit a stale value.
 */
static bool deserves_probation(const struct row *r, const struct fetching_by *by, bool is_own, bool is_old)
{
    const struct stale_guard *g = &r->stale;

    if (!g->mixed) /* all open loads began before the delete */
        return false;
    if (by->limited || (is_own && by->own == OWN_UNKNOWN)) /* max-age or the lack of a rule asks for it */
        return true;
    return MAX(r->unproven, g->fence.open + by->waiting) >= HOT_MIN && (!is_old || are_overdue(g, by));
}

/* Judges a value that answers no miss. Two values of one thread are in the right order. */
static enum stale_verdict judge_surplus(struct stale_guard *g, const struct fetching_by *by)
{
    bool is_other_thread = by->serves_many || by->lock == OWN_LOCK_NAMED ||
                           (g->storer != pools_client(by->client) && by->own != OWN_FRESH);

    if (!g->may_be_write || by->partial || !is_other_thread)
        return VALUE_STORE;
    g->may_be_write = false;
    return g->replaced ? VALUE_PURGE : VALUE_DELETE;
}

/* Returns how many loads the value has certainly ended. Behind a lock, the other clients read the key again
 * before they load it. */
static unsigned loads_ended(const struct stale_guard *g, const struct fetching_by *by)
{
    if (by->may_be_uncounted || by->adds_fields)
        return 0;
    return by->lock == OWN_LOCK_NAMED ? g->fence.open : 1;
}

void stale_judge(struct row *r, const struct fetching_by *by, struct slice value, bool is_own,
                 struct fetching_value *v)
{
    struct stale_guard *g = &r->stale;
    unsigned ended = loads_ended(g, by);
    uint64_t bytes = g->likely.old + g->fence.old > 0 && ended > 0 && value.data != NULL
                         ? XXH3_64bits(value.data, value.len)
                         : 0;

    if (g->fence.open == 0) {
        v->verdict = judge_surplus(g, by);
        return;
    }
    bool has_new_address = ended > 0 && addresses_stored(&g->addresses, by->address);
    bool is_proven = fence_proves(&g->fence, bytes) || has_new_address;

    v->is_old = !fence_proves(&g->likely, bytes) && !has_new_address;
    if (is_proven)
        v->verdict = VALUE_STORE;
    else if (g->addresses.has_new_value)
        v->verdict = VALUE_IGNORE;
    else
        v->verdict = deserves_probation(r, by, is_own, v->is_old) ? VALUE_PROBATION : VALUE_DELETE;
    if (!is_proven && r->unproven < HOT_MIN)
        r->unproven++;
    fence_answered(&g->fence, ended);
    fence_answered(&g->likely, MAX(ended, 1));
    if (by->adds_fields && by->replaces && r->reloads) /* the reload must not undo this change */
        overtake(g, g->fence.missed, true);

    g->replaced |= by->replaces && g->storer != 0;
    g->may_be_write |= by->own != OWN_UNKNOWN && (value.data != NULL || (r->reloads && by->replaces)) &&
                       (v->sample.unmatched || by->serves_many || ended > 1);
    g->storer = pools_client(by->client);
}
