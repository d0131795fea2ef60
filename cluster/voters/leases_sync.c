/* leases_sync.c - keeps the entries of this voter in its vote file, so that they survive a crash
 *
 * Rules:
 * (1) While a vote file may exist, a grant is sent only when the file has it (rule 10 of voter.h). One write
 * runs at a time, and covers all changes until it begins.
 * (2) If grants have waited for a lease and no write has ended, the voter falls silent. The others then
 * count it as down, and do not give up their items because its votes are missing.
 * (3) A plain cache of up to three nodes has no vote file. It could not replace a voter whose disk hangs,
 * and a crash of two nodes costs most of its keys anyway.
 * (4) After a failed write, a voter removes the file, and goes on without it when the removal is durable.
 * But if the cluster protects keys, a voter never gives up a file that has been valid.
 * (5) Votes in a file count only when no substitute can vote any more (leases_seeds.c). So the file is made
 * only after all voters have answered under a record with node ids, except those that a later record
 * replaces. An older file says record 0 until then. */
#include "server/base/check.h"

#include "cluster/voters/leases_inside.h"
#include "cluster/voters/vote_file.h"

enum {
    SMALL_CLUSTER = 3,
    RETRY_US = 250 * 1000,        /* after a failed write */
    AGAIN_US = 10 * 1000 * 1000,  /* after a removal, until the file is made or removed again */
    FAILED_US = 10 * 1000 * 1000, /* a voter that has synced nothing for so long asks to be replaced */
    SHRUNK_US = 60 * 1000 * 1000  /* a cluster counts as small when it has been so for this time */
};

/* ---- the start ---- */

/* The state file gets a new record of voters first, so a sector may be one record behind. After two, it would
 * have vouches that the voter has ended in between. */
static bool is_current(const struct cluster *c, const struct vote_sector *s)
{
    const struct leases *l = c->leases;

    if (s->granules != granules_of(c) || s->record == 0)
        return false;
    return s->list == l->list ||
           (s->record + 1 == l->record.number && l->record.number % VOTERS_LOST_STEP != 0 && !l->is_outsider);
}

static void restore_sector(struct cluster *c, const struct vote_sector *s)
{
    struct leases *l = c->leases;

    for (unsigned i = 0; i < VOTES_PER_SECTOR && s->first + i < granules_of(c); i++) {
        voter_restore(&l->voter, s->first + i, &s->votes[i], s->list != l->list);
        c->counters.votes_restored += s->votes[i].data_epoch.number > 0;
    }
    l->sync.was_valid = l->sync.votes_count = true;
}

void sync_start(struct cluster *c)
{
    struct vote_file *file = &c->options.vote_file;
    struct leases *l = c->leases;
    struct vote_sector s;

    l->voter.is_durable = l->voter.is_dirty = file->may_exist;
    if (file->bytes == NULL || file->valid_from == 0 || !leases_are_used(c))
        return;
    for (unsigned g = 0; g < granules_of(c); g += VOTES_PER_SECTOR)
        if (vote_sector_read(file->bytes + vote_file_bytes(g), &c->self, &s) && s.first == g &&
            s.boots >= file->valid_from && is_current(c, &s))
            restore_sector(c, &s);
    file->bytes = NULL;
}

/* ---- grants that wait for the disk ---- */

/* Only the holder of an entry can wait for it, and it needs only the answer to its last request. */
void sync_defer(struct cluster *c, const struct address *to, const struct grant_message *request,
                const struct grant_item *grant)
{
    struct leases *l = c->leases;

    l->sync.deferred[grant->granule] =
        (struct deferred_grant){.change = l->entries[grant->granule].change,
                                .to = to != NULL ? *to : (struct address){.port = 0},
                                .asker = request->asker,
                                .asked_us = request->asked_us,
                                .item = *grant};
}

static bool is_due(const struct leases *l, const struct deferred_grant *d)
{
    return d->change != 0 && d->change <= l->voter.synced;
}

static void hear_own_voter(struct cluster *c, struct slice packet)
{
    struct grant_message reply;

    CHECK(grant_message_read(packet, granules_of(c), &reply));
    for (unsigned voter = 0; voter < c->leases->record.count; voter++)
        if (leases_voter_is_self(c, voter))
            leases_hear(c, voter, &reply);
}

/* Sends the grant of this granule, together with later ones that answer the same request. */
static void send_from(struct cluster *c, unsigned granule)
{
    struct leases *l = c->leases;
    struct deferred_grant *first = &l->sync.deferred[granule];
    struct grant_message reply = {.type = GRANT_ANSWERS, .asker = first->asker, .asked_us = first->asked_us};
    uint8_t room[DATAGRAM_MAX];
    struct grant_writer w;

    grant_write(&w, room, sizeof room, granules_of(c), &reply);
    for (struct deferred_grant *d = first; d < l->sync.deferred + granules_of(c); d++)
        if (is_due(l, d) && d->asker == reply.asker && d->asked_us == reply.asked_us &&
            grant_write_item(&w, &d->item))
            d->change = 0;
    if (first->to.port != 0)
        c->out.send_datagram(c->out.ctx, &first->to, grant_written(&w));
    else
        hear_own_voter(c, grant_written(&w));
}

static void send_deferred(struct cluster *c)
{
    for (unsigned g = 0; g < granules_of(c); g++)
        if (is_due(c->leases, &c->leases->sync.deferred[g]))
            send_from(c, g);
    if (leases_are_used(c))
        leases_look(c);
    cluster_arm(c);
}

bool sync_is_stuck(const struct cluster *c)
{
    int64_t since_us = c->leases->sync.blocked_us;

    return since_us != 0 && cluster_now(c) - since_us >= c->options.lease_us;
}

/* ---- writing and removing the file ---- */

static bool has_shrunk(const struct cluster *c, int64_t now)
{
    uint32_t members = 0;

    if (now - c->members_us < SHRUNK_US || !cluster_hears_voters(c))
        return false;
    FOR_EACH_MEMBER (r, c->members)
        members += r->state != MEMBER_LEFT;
    return members <= SMALL_CLUSTER;
}

/* Nodes that are not strict serve without asking, so their voters do not know which items are current. */
static bool is_possible(const struct cluster *c)
{
    return leases_are_used(c) && c->hooks.remember != NULL && c->options.vote_file.has_writer;
}

bool sync_is_needed(const struct cluster *c)
{
    return is_possible(c) && (c->leases->sync.protects_keys || membership_live(c->members) > SMALL_CLUSTER);
}

/* A voter answers under a record only when its state file has it, so it never returns to record 0. */
static bool all_have_left_record_0(const struct leases *l)
{
    for (unsigned s = 0; s < l->record.count; s++)
        if ((l->record.number == 1 || (l->record.voter[s].sets & VOTER_NOW)) &&
            l->heard[s].last_us <= l->terms.adopted_us)
            return false;
    return l->voted_record > 0;
}

static enum vote_task next_task(const struct cluster *c, int64_t now)
{
    const struct leases *l = c->leases;
    const struct vote_sync *s = &l->sync;
    bool is_needed = sync_is_needed(c);
    bool gives_up = s->has_failed && !(s->protects_keys && s->was_valid);

    if (!l->voter.is_durable)
        return is_needed && s->votes_count && now >= s->again_us ? VOTES_WRITE : VOTES_IDLE;
    if (now >= s->again_us && (!is_possible(c) || gives_up || (!is_needed && has_shrunk(c, now))))
        return VOTES_REMOVE;
    return l->voter.is_dirty && now >= s->retry_us ? VOTES_WRITE : VOTES_IDLE;
}

static void encode(const struct cluster *c, uint8_t *bytes)
{
    const struct leases *l = c->leases;
    struct vote_sector s = {.granules = granules_of(c),
                            .place = VOTE_NO_PLACE,
                            .boots = cluster_self(c).boots,
                            .record = l->sync.votes_count ? l->voted_record : 0,
                            .list = l->voter.list};

    for (; s.first < s.granules; s.first += VOTES_PER_SECTOR) {
        for (unsigned i = 0; i < VOTES_PER_SECTOR; i++)
            s.votes[i] =
                s.first + i < s.granules ? voter_vote(&l->voter, s.first + i) : (struct vote){.mark = 0};
        vote_sector_write(&s, &c->self, bytes + vote_file_bytes(s.first));
    }
}

enum vote_task cluster_vote_task(struct cluster *c, bool protects_keys, uint8_t *bytes)
{
    struct leases *l = c->leases;
    int64_t now = cluster_now(c);
    struct vote_sync *s;

    if (l == NULL)
        return VOTES_IDLE;
    s = &l->sync;
    s->protects_keys = protects_keys;
    if (!s->votes_count && all_have_left_record_0(l))
        s->votes_count = l->voter.is_dirty = true;
    if (s->blocked_us == 0 && l->voter.synced < l->voter.changes)
        s->blocked_us = now;
    if (s->task != VOTES_IDLE || (s->task = next_task(c, now)) == VOTES_IDLE)
        return VOTES_IDLE;
    if (s->busy_us == 0)
        s->busy_us = now;
    if (s->task == VOTES_WRITE) {
        s->change = voter_begin_sync(&l->voter);
        encode(c, bytes);
    }
    return s->task;
}

void cluster_vote_task_done(struct cluster *c, bool ok)
{
    struct voter_state *voter = &c->leases->voter;
    struct vote_sync *s = &c->leases->sync;
    bool was_write = s->task == VOTES_WRITE;

    CHECK(s->task != VOTES_IDLE && voter->is_durable);
    s->task = VOTES_IDLE;
    if (was_write)
        s->has_failed = !ok;
    else
        s->again_us = cluster_now(c) + AGAIN_US;
    if (!ok) {
        voter->is_dirty = true;
        s->retry_us = cluster_now(c) + RETRY_US;
        return;
    }
    c->counters.vote_syncs++;
    s->blocked_us = s->busy_us = 0;
    s->was_valid = was_write;
    if (was_write)
        voter_end_sync(voter, s->change);
    else
        voter_drop_file(voter);
    send_deferred(c);
}

enum cluster_disk cluster_vote_disk(const struct cluster *c)
{
    const struct vote_sync *s = c->leases != NULL ? &c->leases->sync : NULL;

    if (s == NULL)
        return CLUSTER_DISK_WORKS;
    if (s->busy_us != 0 && cluster_now(c) - s->busy_us >= FAILED_US)
        return CLUSTER_DISK_FAILS;
    return s->has_failed && sync_is_needed(c) ? CLUSTER_DISK_IS_FULL : CLUSTER_DISK_WORKS;
}
