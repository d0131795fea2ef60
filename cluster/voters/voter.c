#include "cluster/voters/voter.h"

#include <string.h>

#include "server/base/check.h"
#include "server/base/hash/splitmix.h"

/* A reservation lasts a quarter of a lease. A node that waits for a granule asks four times in this time. */
enum { RESERVED_PART = 4 };
enum { CLAIM_LEASES = 3 }; /* after a standby's last request, because its withdrawal may be late */

void voter_start(struct voter_state *s, struct grant_entry *entries, unsigned granules, uint64_t list,
                 int64_t lease_us, uint64_t rng, int64_t now)
{
    CHECK(granules > 0 && lease_us >= VOTER_DRIFT);
    *s = (struct voter_state){.entries = entries, .granules = granules, .list = list, .lease_us = lease_us};
    s->mark = s->first_mark = rng;
    voter_start_over(s, now);
    s->is_dirty = false;
}

void voter_forget(struct voter_state *s)
{
    memset(s->entries, 0, s->granules * sizeof *s->entries);
    s->is_dirty = true;
}

void voter_start_over(struct voter_state *s, int64_t now)
{
    voter_forget(s);
    s->latest_us = now;
    s->silent_until_us = now + s->lease_us + s->lease_us / VOTER_DRIFT;
}

void voter_adopt(struct voter_state *s, uint64_t list, bool joint)
{
    s->list = list;
    s->joint = joint;
    s->is_dirty = true;
    for (unsigned g = 0; g < s->granules; g++) {
        struct grant_entry *e = &s->entries[g];

        e->vouches = e->vouches && (joint || e->revouches);
        e->revouches = false;
        e->former.vouches = e->former.vouches && (joint || e->former.revouches);
        e->former.revouches = false;
    }
}

void voter_keep_vouches(struct voter_state *s)
{
    CHECK(s->joint);
    for (struct grant_entry *e = s->entries; e < s->entries + s->granules; e++) {
        e->revouches = e->vouches;
        e->former.revouches = e->former.vouches;
    }
}

static void note_change(struct voter_state *s, struct grant_entry *e)
{
    s->is_dirty = true;
    if (s->is_durable)
        e->change = ++s->changes;
}

struct vote voter_vote(const struct voter_state *s, unsigned granule)
{
    const struct grant_entry *e = &s->entries[granule];

    return (struct vote){e->data_epoch, e->holder, e->mark, e->vouches, e->revouches};
}

/* The grant counts as expired, but not as released, so that the granule is reserved for a standby. The entry
 * counts as changed, because the last process may have written it without syncing it. */
void voter_restore(struct voter_state *s, unsigned granule, const struct vote *v, bool is_behind)
{
    CHECK(s->is_durable && granule < s->granules && s->entries[granule].mark == 0);
    if (v->data_epoch.number == 0)
        return;
    s->entries[granule] =
        (struct grant_entry){.data_epoch = v->data_epoch,
                             .holder = v->holder,
                             .mark = v->mark,
                             .restored_mark = v->mark,
                             .until_us = s->latest_us + 1,
                             .vouches = v->vouches && (!is_behind || s->joint || v->revouches),
                             .revouches = v->revouches && !is_behind && s->joint};
    s->no_quorum_us = s->silent_until_us;
    note_change(s, &s->entries[granule]);
}

uint64_t voter_begin_sync(struct voter_state *s)
{
    s->is_durable = true;
    s->is_dirty = false;
    return s->changes;
}

void voter_end_sync(struct voter_state *s, uint64_t change)
{
    CHECK(s->is_durable && s->synced <= change && change <= s->changes);
    s->synced = change;
}

void voter_drop_file(struct voter_state *s)
{
    s->is_durable = false;
    s->synced = s->changes;
}

bool voter_is_synced(const struct voter_state *s, unsigned granule)
{
    return s->entries[granule].change <= s->synced;
}

struct voter_kept voter_keep(const struct voter_state *s, unsigned granule)
{
    const struct grant_entry *e = &s->entries[granule];

    return (struct voter_kept){.data_epoch = e->data_epoch,
                               .holder = e->holder,
                               .vouches = e->vouches,
                               .revouches = e->revouches,
                               .held = e->vouches && (e->held || e->until_us > e->before_us)};
}

static uint64_t next_mark(struct voter_state *s)
{
    s->mark += s->mark + 1 == 0 ? 2 : 1; /* 0 means that there is no mark */
    return s->mark;
}

void voter_recall(struct voter_state *s, unsigned granule, const struct voter_kept *kept, int64_t hold_us)
{
    struct grant_entry *e = &s->entries[granule];

    s->held_until_us = s->silent_until_us + hold_us;
    if (e->data_epoch.number > 0) {
        e->held = kept->held && e->vouches && data_epoch_covers(&kept->data_epoch, &e->data_epoch);
    } else if (kept->data_epoch.number > 0) {
        *e = (struct grant_entry){.data_epoch = kept->data_epoch,
                                  .holder = kept->holder,
                                  .mark = next_mark(s),
                                  .vouches = kept->vouches,
                                  .revouches = kept->revouches,
                                  .held = kept->held};
        note_change(s, e);
    }
}

void voter_opens(struct voter_state *s, int64_t at_us)
{
    if (at_us > s->latest_us && at_us < s->silent_until_us)
        s->silent_until_us = at_us;
}

enum voter_hearing voter_hears(const struct voter_state *s, uint64_t list, int64_t now)
{
    if (list != s->list)
        return VOTER_KNOWS_OTHERS;
    return now < s->silent_until_us ? VOTER_IS_SILENT : VOTER_HEARS;
}

static void look_at_clock(struct voter_state *s, int64_t now)
{
    CHECK(now >= s->latest_us && now >= s->silent_until_us);
    s->latest_us = now;
}

void voter_on_return(struct voter_state *s, uint64_t asker, int64_t now)
{
    look_at_clock(s, now);
    for (unsigned g = 0; now + s->lease_us < s->held_until_us && g < s->granules; g++) {
        struct grant_entry *e = &s->entries[g];

        if (e->held && ((e->holder ^ asker) & VOTER_NODE_BITS) == 0) {
            e->held = false;
            e->until_us = now + s->lease_us;
        }
    }
}

static bool has_copies(const struct grant_entry *e, const struct grant_request *q)
{
    return q->copied.number > 0 && data_epoch_covers(&q->copied, &e->data_epoch);
}

static bool is_reserved(const struct voter_state *s, const struct grant_entry *e, int64_t now)
{
    int64_t from_us = e->until_us > s->no_quorum_us ? e->until_us : s->no_quorum_us;

    return now < e->reserved_us ||
           (e->vouches && e->until_us > e->before_us && now < from_us + s->standbys_us);
}

/* Only the last holder of the items can have transferred them, and it has stopped serving them before. So the
 * recipient need not wait until the old grant expires, and the donor need not release it. A node that serves
 * has won already, perhaps as the standby for which the granule is reserved. */
static bool is_free(const struct voter_state *s, const struct grant_entry *e, uint64_t asker,
                    const struct grant_request *q, int64_t now)
{
    return e->holder == asker || data_epoch_continues(&e->data_epoch, &q->data_epoch) ||
           (has_copies(e, q) && q->copied.transfers > e->data_epoch.transfers) ||
           (now >= (e->held ? s->held_until_us : e->until_us) &&
            (!is_reserved(s, e, now) || has_copies(e, q) || q->serving));
}

static bool is_vouched_for(const struct grant_entry *e, uint64_t holder)
{
    return e->holder == holder && e->vouches && e->until_us > e->before_us;
}

/* Returns true if a takeover runs from this holder, or by this standby. The other argument is 0. */
static bool is_taken_over(const struct voter_state *s, uint64_t holder, uint64_t standby, int64_t now)
{
    for (const struct takeover *t = s->takeovers; t < s->takeovers + TAKEOVERS_MAX; t++)
        if (now < t->until_us && (t->holder == holder || t->standby == standby))
            return true;
    return false;
}

/* Returns the last takeover from this holder, or else the one that ends first. */
static struct takeover *takeover_place(struct voter_state *s, uint64_t holder)
{
    struct takeover *place = s->takeovers;

    for (struct takeover *t = s->takeovers; t < s->takeovers + TAKEOVERS_MAX && place->holder != holder; t++)
        place = t->holder == holder || t->until_us < place->until_us ? t : place;
    return place;
}

static bool follows_fence(const struct grant_request *q)
{
    return q->data_epoch.number > q->copied.number + NUMBERS_PER_FENCE;
}

/* A fence takes several packets, and a standby must not win only the granules in the lost ones. If this is no
 * fence, the holder's next renewal ends the wait. Without vote files, a standby would not wait this long. */
static void expect_fence(struct voter_state *s, uint64_t holder, int64_t now)
{
    for (struct grant_entry *e = s->entries; e < s->entries + s->granules; e++)
        if (s->is_durable && is_vouched_for(e, holder))
            e->fenced_us = now + TAKEOVER_LEASES * s->lease_us;
}

/* Valid replicas differ only after a fence. So claims that count no fence do not delay each other. */
static bool has_rival(struct voter_state *s, const struct grant_entry *e, uint64_t asker,
                      const struct grant_request *q, int64_t now)
{
    const struct takeover *t = takeover_place(s, e->holder);

    return (now < e->fenced_us && data_epoch_compare(&q->copied, &e->data_epoch) == 0) || /* the holder */
           (has_copies(e, q) && e->holder != asker && t->holder == e->holder && t->standby != asker &&
            now < t->until_us && (t->follows_fence || follows_fence(q)));
}

/* A standby renews at least in every second round, and asks for all that it still claims in each round. */
static void note_renewal(struct voter_state *s, uint64_t asker, int64_t now)
{
    for (struct takeover *t = s->takeovers; t < s->takeovers + TAKEOVERS_MAX; t++) {
        if (t->standby != asker)
            continue;
        if (now - t->heard_us > s->lease_us / 4 * 3)
            t->contact_us = now;
        t->heard_us = now;
        if (now - t->contact_us >= s->lease_us)
            t->until_us = 0;
    }
}

static void end_takeover_if_withdrawn(struct voter_state *s, uint64_t holder, uint64_t standby)
{
    struct takeover *t = takeover_place(s, holder);

    for (const struct grant_entry *e = s->entries; e < s->entries + s->granules; e++)
        if (e->holder == standby && e->claim_us != 0 && e->former.holder == holder)
            return;
    if (t->holder == holder && t->standby == standby)
        t->until_us = 0;
}

static bool is_ceded(const struct voter_state *s, const struct grant_entry *e, int64_t now)
{
    return now < e->ceded_us || (e->ceded_us != 0 && is_taken_over(s, e->holder, 0, now));
}

/* Includes grants that end soon, because those of one holder may end a round apart. Leaves out fresh grants,
 * because the holder may be a donor that is still alive. */
static void side_with_standby(struct voter_state *s, uint64_t holder, uint64_t standby,
                              const struct grant_request *q, int64_t now)
{
    *takeover_place(s, holder) =
        (struct takeover){holder, standby, now, now, now + TAKEOVER_LEASES * s->lease_us, follows_fence(q)};
    for (struct grant_entry *e = s->entries; e < s->entries + s->granules; e++)
        if (is_vouched_for(e, holder) && e->until_us - now < s->lease_us / 2)
            e->ceded_us = now + s->lease_us;
}

static void side_with_holder(struct voter_state *s, uint64_t holder, int64_t now)
{
    for (struct grant_entry *e = s->entries; e < s->entries + s->granules; e++)
        if (is_vouched_for(e, holder) && !is_ceded(s, e, now))
            e->until_us = now + s->lease_us;
}

/* Returns false if the asker has lost its lease, and this voter has sided with its standby. This does not
 * apply to a donor that claims a granule back from its dead recipient, because it has lost no lease. */
static bool may_return(struct voter_state *s, const struct grant_entry *e, uint64_t asker,
                       const struct grant_request *q, int64_t now)
{
    if (s->standbys_us == 0 || q->serving || q->copied.number > 0 || !is_vouched_for(e, asker))
        return true;
    if (is_ceded(s, e, now))
        return false;
    if (e->until_us - now < s->lease_us / 2) /* so only the first of its questions does this */
        side_with_holder(s, asker, now);
    return true;
}

/* Returns true if a standby's claim is still open, and the request may come from the former holder. If the
 * former entry had no vouch, any node may be that holder. While the standby renews its grant, no other node
 * learns its data epoch either, because it would outbid the standby at a voter that has missed a fence. */
static bool awaits_claim(const struct voter_state *s, const struct grant_entry *e, uint64_t asker,
                         const struct grant_request *q, int64_t now)
{
    bool is_open = now < e->claim_us || (e->claim_us != 0 && is_taken_over(s, 0, e->holder, now));

    return is_open && e->until_us > e->before_us && !q->serving && q->copied.number == 0 &&
           (now < e->until_us || !e->former.vouches || asker == e->former.holder ||
            data_epoch_continues(&q->data_epoch, &e->former.data_epoch));
}

/* Call it before the entry gets a new data epoch. A voter grants a claim only if the former holder has
 * stopped serving, so the former grant ends now at the latest. */
static void note_claim(const struct voter_state *s, struct grant_entry *e, bool is_standby, int64_t now)
{
    int64_t ended_us = e->until_us <= e->before_us ? 0 : e->until_us < now ? e->until_us : now;

    e->claim_us = is_standby ? now + CLAIM_LEASES * s->lease_us : 0;
    e->former = (struct voter_former){e->data_epoch, e->holder, e->mark, ended_us, e->vouches, e->revouches};
}

struct grant_reply voter_ask(struct voter_state *s, uint64_t asker, const struct grant_request *q,
                             int64_t now)
{
    struct grant_entry *e;
    bool unchanged, serves, same;
    int order;

    CHECK(q->granule < s->granules && q->data_epoch.number > 0);
    look_at_clock(s, now);
    e = &s->entries[q->granule];
    if (!may_return(s, e, asker, q, now))
        return (struct grant_reply){.data_epoch = e->data_epoch, .is_withheld = true};
    order = data_epoch_compare(&q->data_epoch, &e->data_epoch);
    unchanged = e->holder == asker && e->mark != 0 && q->mark == e->mark;
    serves = q->serving && unchanged;
    if (order == 0 && e->holder == asker) {
        s->is_dirty |= serves && !(s->joint ? e->revouches : e->vouches);
        e->vouches = e->vouches || serves;
        e->revouches = e->revouches || (s->joint && serves);
        e->claim_us = q->serving || e->claim_us == 0 ? 0 : now + CLAIM_LEASES * s->lease_us;
    } else if (order <= 0 || !is_free(s, e, asker, q, now) || has_rival(s, e, asker, q, now) ||
               (q->copied.number > 0 && e->vouches && !has_copies(e, q))) {
        bool is_overtaken = e->holder == asker && data_epoch_covers(&e->data_epoch, &q->data_epoch);
        bool must_wait = has_rival(s, e, asker, q, now) || awaits_claim(s, e, asker, q, now);

        if (has_copies(e, q))
            e->reserved_us = now + s->lease_us / RESERVED_PART;
        return (struct grant_reply){.data_epoch = e->data_epoch, .is_withheld = is_overtaken || must_wait};
    } else {
        same = unchanged || data_epoch_continues(&e->data_epoch, &q->data_epoch) || has_copies(e, q);
        if (has_copies(e, q) && e->holder != asker && (now >= e->until_us || follows_fence(q)))
            side_with_standby(s, e->holder, asker, q, now);
        if (unchanged && now >= e->fenced_us && !data_epoch_continues(&e->data_epoch, &q->data_epoch))
            expect_fence(s, asker, now);
        note_claim(s, e, q->copied.number > 0 && e->holder != asker, now);
        if (e->holder != asker)
            e->before_us = 0;
        else if (!data_epoch_continues(&e->data_epoch, &q->data_epoch))
            e->before_us = e->until_us;
        e->vouches = (e->vouches && same) || serves;
        e->revouches = (e->revouches && same) || (s->joint && serves);
        e->data_epoch = q->data_epoch;
        e->holder = asker;
        e->mark = next_mark(s);
        note_change(s, e);
    }
    e->until_us = now + s->lease_us;
    e->ceded_us = e->fenced_us = 0;
    e->held = false;
    return (struct grant_reply){true, e->vouches, e->revouches, e->data_epoch, e->mark, false};
}

/* A renewal does not say whether the node serves. So while the record is joint, the node must ask until the
 * voter revouches. */
static bool is_renewed(const struct voter_state *s, const struct grant_entry *e, uint64_t asker)
{
    return e->holder == asker && e->data_epoch.number > 0 && (s->joint ? e->revouches : e->vouches) &&
           e->until_us > e->before_us;
}

/* Each mark belongs to one state of one entry. So if the sums of the marks are equal, the data epochs and the
 * holder are the same, too. */
bool voter_renew(struct voter_state *s, uint64_t asker, uint64_t marks, int64_t now)
{
    uint64_t ours = 0;

    look_at_clock(s, now);
    note_renewal(s, asker, now);
    for (unsigned g = 0; g < s->granules; g++) {
        if (g + 16 < s->granules)
            __builtin_prefetch(&s->entries[g + 16].holder);
        if (!is_renewed(s, &s->entries[g], asker))
            continue;
        if (!voter_is_synced(s, g))
            return false;
        ours = voter_add_mark(ours, s->entries[g].mark);
    }
    if (ours != marks)
        return false;
    for (struct grant_entry *e = s->entries; e < s->entries + s->granules; e++)
        if (is_renewed(s, e, asker)) {
            e->until_us = now + s->lease_us;
            e->fenced_us = 0;
        }
    return true;
}

void voter_release(struct voter_state *s, uint64_t asker, unsigned granule,
                   const struct data_epoch *data_epoch)
{
    struct grant_entry *e = &s->entries[granule];

    CHECK(granule < s->granules);
    if (e->holder == asker && data_epoch_compare(&e->data_epoch, data_epoch) == 0) {
        e->until_us = e->before_us;
        e->held = false;
    }
}

/* Reserves the entry for a moment, so that a node without items cannot get it before the former holder. */
void voter_withdraw(struct voter_state *s, uint64_t asker, unsigned granule,
                    const struct data_epoch *data_epoch, int64_t now)
{
    struct grant_entry *e = &s->entries[granule];

    CHECK(granule < s->granules);
    if (e->claim_us == 0)
        voter_release(s, asker, granule, data_epoch);
    if (e->claim_us == 0 || e->holder != asker || data_epoch_compare(&e->data_epoch, data_epoch) != 0)
        return;
    *e = (struct grant_entry){.data_epoch = e->former.data_epoch,
                              .holder = e->former.holder,
                              .mark = e->former.mark,
                              .restored_mark = e->restored_mark,
                              .until_us = e->former.until_us,
                              .reserved_us = e->former.vouches ? now + s->lease_us / RESERVED_PART : 0,
                              .vouches = e->former.vouches,
                              .revouches = e->former.revouches};
    end_takeover_if_withdrawn(s, e->holder, asker);
    note_change(s, e);
}

/* The marks of one voter are close together, so they are spread over all bits first. */
uint64_t voter_add_mark(uint64_t marks, uint64_t mark)
{
    return marks + splitmix(mark);
}

void voter_check(const struct voter_state *s)
{
    CHECK(s->is_durable ? s->synced <= s->changes : s->synced == s->changes);
    for (unsigned g = 0; g < s->granules; g++) {
        const struct grant_entry *e = &s->entries[g];
        if (e->data_epoch.number == 0) {
            CHECK(e->holder == 0 && e->mark == 0 && e->until_us == 0 && !e->vouches && !e->revouches);
            continue;
        }
        CHECK(!e->revouches || (e->vouches && s->joint));
        /* The entry was made after the start of the voter, and after its time of silence. Or the voter has
         * recalled it. */
        CHECK(e->mark != 0 && e->change <= s->changes);
        if (e->mark != e->restored_mark) {
            CHECK(e->mark - s->first_mark - 1 <= s->mark - s->first_mark - 1);
            CHECK(s->latest_us >= s->silent_until_us || s->held_until_us > 0);
        }
        CHECK(e->before_us <= e->until_us && e->until_us <= s->latest_us + s->lease_us);
    }
}
