/* voters_report.c - reports which voters answer, and whether this node needs leases, for operators */
#include "cluster/voters/leases_inside.h"

#include "server/base/check.h"

static enum voter_status state_of(const struct cluster *c, unsigned voter, const struct record *there)
{
    const struct leases *l = c->leases;
    int64_t now = cluster_now(c);

    if (voter_answers(&l->heard[voter], now, c->options.lease_us))
        return VOTER_STATUS_ANSWERS;
    if (there != NULL && adverts_disk_fails(c, there))
        return VOTER_STATUS_DISK_FAILS;
    if (l->other_us[voter] > 0 && now - l->other_us[voter] < c->options.lease_us)
        return VOTER_STATUS_OTHER_LIST;
    return there != NULL ? VOTER_STATUS_SILENT : VOTER_STATUS_ABSENT;
}

/* Returns the voters that answer, and whose processes still run. A grant outlasts the process that has made
 * it, but will not be renewed. */
static uint32_t working(const struct cluster *c)
{
    uint32_t voters = 0;

    for (unsigned s = 0; s < c->leases->record.count; s++) {
        const struct record *r = leases_who_has(c, s);

        if (r != NULL && r->state == MEMBER_ALIVE && r->incarnation >> 16 == c->leases->heard[s].boots)
            voters |= 1U << s;
    }
    return voters & leases_answering(c);
}

/* Returns how many voters vouch for the granule with the fewest of them, among those that this node
 * serves. `for_all` gets the voters that vouch for all of these. */
static unsigned vouching(const struct cluster *c, uint32_t *for_all)
{
    const struct leases *l = c->leases;
    int64_t now = cluster_now(c);
    uint32_t work = *for_all = working(c);
    unsigned fewest = (unsigned)__builtin_popcount(work);

    FOR_EACH_ACTIVE (c, g) {
        const struct serving_lease *lease = &c->granules[g].lease;
        uint32_t vouch = lease_runs(lease) ? work & serving_lease_vouched(&l->terms, lease, now) : work;

        *for_all &= vouch;
        if (vouch != work && (unsigned)__builtin_popcount(vouch) < fewest)
            fewest = (unsigned)__builtin_popcount(vouch);
    }
    return fewest;
}

/* Returns true if the voters that live would still be a majority after one more crash, but those that vouch
 * would not. The cluster would then continue without the items. */
static bool is_fragile(const struct cluster *c, uint32_t vouch)
{
    const struct leases *l = c->leases;
    uint32_t living = 0;

    for (unsigned s = 0; s < l->record.count; s++)
        living |= (uint32_t)(leases_who_has(c, s) != NULL) << s;
    /* The last round stands for the crash of a node that is no voter. */
    for (unsigned s = 0; s <= l->record.count; s++)
        if (voters_are_enough(&l->terms.sets, living & ~(1U << s)) &&
            !voters_are_enough(&l->terms.sets, vouch & ~(1U << s)))
            return true;
    return false;
}

/* A voter that has not answered since a transfer still vouches for the donor, which is enough for a standby
 * to take over. */
static void find_vouches(const struct cluster *c, int64_t until_us[VOTERS_MAX])
{
    const struct leases *l = c->leases;

    for (unsigned s = 0; s < VOTERS_MAX; s++)
        until_us[s] = NEVER_US;
    FOR_EACH_ACTIVE (c, g) {
        const struct serving_lease *lease = &c->granules[g].lease;

        if (!lease_has_own_items(lease)) /* a pending claim is not in the manifest */
            continue;
        for (unsigned s = 0; s < l->terms.voters; s++) {
            int64_t end_us = lease->answers[s].vouches ? lease->answers[s].asked_us + l->terms.span_us : 0;

            if (end_us < until_us[s] &&
                (lease->data_epoch.transfers == 0 || lease->answers[s].said != SAID_NOTHING))
                until_us[s] = end_us;
        }
    }
}

static bool knows_vouches(const struct cluster *c)
{
    return c->leases->knows_vouches && !c->has_changes;
}

void vouches_check(const struct cluster *c)
{
    int64_t until_us[VOTERS_MAX];

    if (!standbys_exist(c) || !knows_vouches(c))
        return;
    find_vouches(c, until_us);
    CHECK(memcmp(until_us, c->leases->vouches_until_us, sizeof until_us) == 0);
}

bool cluster_take_changes(struct cluster *c)
{
    bool had_changes = c->has_changes;

    if (standbys_exist(c) && !knows_vouches(c)) {
        find_vouches(c, c->leases->vouches_until_us);
        c->leases->knows_vouches = true;
    }
    c->has_changes = false;
    return had_changes;
}

bool cluster_manifest_counts(const struct cluster *c)
{
    const struct leases *l = c->leases;
    int64_t now = cluster_now(c), until_us[VOTERS_MAX];
    uint32_t others, vouch = 0;

    if (!standbys_exist(c))
        return false;
    others = working(c);
    for (unsigned s = 0; s < l->record.count; s++)
        others &= ~((uint32_t)(leases_voter_is_self(c, s) || leading_just_leaves(c, s)) << s);
    if (knows_vouches(c))
        memcpy(until_us, l->vouches_until_us, sizeof until_us);
    else
        find_vouches(c, until_us);
    for (unsigned s = 0; s < l->record.count; s++)
        vouch |= others & (uint32_t)(now < until_us[s]) << s;
    return voters_are_enough(&l->terms.sets, others) &&
           voters_are_majority(l->terms.sets.old != 0 ? l->terms.sets.old : l->terms.sets.now, vouch);
}

static enum cluster_binding binding_of(const struct cluster *c, const struct leases_others *others)
{
    if (!leases_are_used(c))
        return CLUSTER_UNASKED;
    if (c->leases->bound)
        return CLUSTER_BOUND;
    if (others->without > 0)
        return CLUSTER_MIXED;
    return c->leases->alone ? CLUSTER_ALONE : CLUSTER_BINDS;
}

/* Voters know the disks of all nodes, and the other nodes know those of the voters. In a large cluster, a
 * node hears from a voter only now and then, so the last advert counts however old it is. */
static void count_bad_disks(const struct cluster *c, struct cluster_voters *out)
{
    struct voters_record voters = leases_record(c);
    bool votes = voters_find(&voters, &c->self) < voters.count;

    out->disks_bad = c->leases->disk != CLUSTER_DISK_WORKS;
    out->disks_failing = c->leases->disk == CLUSTER_DISK_FAILS;
    FOR_EACH_MEMBER (r, c->members) {
        const struct voter_advert *advert = r->state <= MEMBER_SUSPECT ? adverts_of(c, r) : NULL;

        if (advert == NULL || !(advert->flags & NODE_DISK_IS_BAD) || node_id_equals(&r->id, &c->self) ||
            (!votes && voters_find(&voters, &r->id) == voters.count))
            continue;
        out->disks_bad++;
        out->disks_failing += (advert->flags & NODE_FORGETS) != 0;
        if (out->bad_disk_at.port == 0 || (advert->flags & NODE_FORGETS))
            out->bad_disk_at = r->address;
    }
}

/* The first record has a time limit here, because a bad disk can prevent it. */
static bool voters_change(const struct cluster *c)
{
    enum { FIRST_RECORD_LEASES = 3 };

    return c->leases->terms.sets.old != 0 ||
           (cluster_now(c) - c->members_us < FIRST_RECORD_LEASES * c->options.lease_us &&
            seeds_need_record(c));
}

/* While three voters become five, two crashes still stop the cluster. So only the old ones count so far, and
 * they come first in the record. */
static void omit_added_voters(const struct cluster *c, struct cluster_voters *out)
{
    const struct voter_sets *sets = &c->leases->terms.sets;
    unsigned old = (unsigned)__builtin_popcount(sets->old);

    if (old <= 1 || old >= (unsigned)__builtin_popcount(sets->now))
        return;
    out->voters = old;
    out->answering = (unsigned)__builtin_popcount(leases_answering(c) & sets->old);
    if (out->vouching > out->answering)
        out->vouching = out->answering;
}

void cluster_voters(const struct cluster *c, struct cluster_voters *out)
{
    struct leases_others others = leases_others(c);
    uint32_t vouch_for_all;

    *out = (struct cluster_voters){
        .binding = binding_of(c, &others), .without = others.without, .one = others.one};
    if (c->leases != NULL)
        count_bad_disks(c, out);
    if (!leases_are_used(c))
        return;
    out->needed = c->left ? cluster_took_majority(c) : leading_is_stuck(c);
    out->start = bootstrap_state(c);
    out->voters = c->leases->record.count;
    out->answering = (unsigned)__builtin_popcount(leases_answering(c));
    out->vouching = vouching(c, &vouch_for_all);
    out->fragile = is_fragile(c, vouch_for_all);
    out->crowded_voters = leading_crowded_zone(c, out->crowded_zone);
    out->are_too_few = cluster_is_bound(c) && membership_live(c->members) >= VOTER_SET_MAX &&
                       __builtin_popcount(c->leases->terms.sets.now) < VOTER_SET_MAX;
    out->enough = cluster_hears_voters(c);
    if (out->enough)
        omit_added_voters(c, out);
    /* `corral restart` waits until all voters vouch. It must also wait for the end of a change. */
    if (voters_change(c) && out->vouching == out->voters)
        out->vouching--;
    out->joint = c->leases->terms.sets.old != 0;
    for (unsigned s = 0; s < out->voters; s++) {
        const struct record *r = leases_who_has(c, s);

        out->voter[s] = (struct cluster_voter){
            .at = leases_voter_at(c, s), .state = state_of(c, s, r), .known = r != NULL};
        if (r != NULL)
            out->voter[s].node = r->id;
    }
}
