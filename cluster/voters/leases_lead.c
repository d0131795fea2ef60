/* leases_lead.c - decides which voters the cluster should have, and when they have to change
 *
 * A node is *ready* if it lives, does not stop, is not on probation, and answers as a voter. The ready voter
 * with the lowest id leads. If two nodes lead at once, the ballots decide (paxos.h). So a mistake here can
 * cost keys, but never leads to old values. Rules:
 * (1) A joint record is followed by its new set when all leases from before have expired.
 *     It also waits for the revouches of the new set, and until the standbys of failed nodes have taken over.
 * (2) A voter is replaced if it stops, has left, was forgotten, is missing for GONE_US, or cannot write its
 * state file. If a majority could not write theirs, the voters could not change any more.
 * (3) If no other node is ready, nothing changes while the remaining voters are a majority. Otherwise, one of
 * them votes alone.
 * (4) A single voter is joined by two others when three nodes have been ready for GROW_US. The first seeds
 * need not wait, because no better nodes can follow.
 * (5) A new leader first finishes a change that a former one has begun. Later, its voters may be gone.
 * (6) If a disk keeps a stopping voter from handing over, and the others need its vote, it does not leave.
 * (7) If all nodes name the same first seeds, and these are more or fewer than the voters, they become the
 * voters. With another number, seeds without their files could serve as a second cluster beside the first.
 * Only nodes that answer, and that can write a state file, become voters. Nothing changes until each living
 * node has reported its state. */
#include "cluster/voters/leases_inside.h"

enum {
    SECOND = 1000 * 1000,
    LOOK_US = SECOND,
    FIRST_LOOK_US = SECOND / 20, /* while the first record is due, because no vote survives a crash before */
    GONE_US = 60 * SECOND,
    GROW_US = 10 * SECOND,
    SEARCH_US = 60 * SECOND,   /* between two searches for the change of a former leader */
    ANSWER_US = 3 * SECOND,    /* the longest time to wait for nodes that have not said anything yet */
    HAND_OVER_US = 20 * SECOND /* how long a stopping voter that is not needed waits for a successor */
};

/* ---- voters that must be replaced ------------------------------------------------ */

/* Returns true if some node has another list of voters in its cluster-seeds. It can join only when the
 * present voters are known by their ids. The same holds if the name of a seed leads to several nodes now. */
static bool lists_differ(const struct cluster *c)
{
    if (c->leases->record.number > 0)
        return false;
    if (c->leases->ambiguous_seeds != 0)
        return true;
    FOR_EACH_MEMBER (r, c->members) {
        const struct voter_advert *advert = r->state <= MEMBER_SUSPECT ? adverts_of(c, r) : NULL;

        if (advert != NULL && !node_id_equals(&r->id, &c->self) && advert->list != c->leases->list)
            return true;
    }
    return false;
}

/* Returns true if the member is this voter, or was it until it stopped. The first voters are known only by
 * their addresses. */
static bool is_voter_at(const struct voters_record *present, unsigned voter, const struct record *r)
{
    const struct voter *v = &present->voter[voter];

    return present->number > 0 ? node_id_equals(&v->id, &r->id) : address_equals(&v->at, &r->address);
}

static bool has_left(const struct cluster *c, const struct voters_record *present, unsigned voter)
{
    FOR_EACH_MEMBER (r, c->members)
        if (r->state == MEMBER_LEFT && is_voter_at(present, voter, r))
            return true;
    return false;
}

/* If another process has the address of a missing voter, the voter will not come back. The first voters are
 * known only by their addresses. So if one is missing, a node with another list may be that voter, at a new
 * address, and cannot wait. */
static bool must_go(struct cluster *c, const struct voters_record *present, unsigned voter)
{
    int64_t *gone_us = &c->leases->leading.gone_us[voter], now = cluster_now(c);
    const struct record *there = leases_who_has(c, voter);

    if (there != NULL) {
        *gone_us = 0;
        return adverts_say(c, there, NODE_STOPS) || adverts_disk_fails(c, there);
    }
    if (*gone_us == 0)
        *gone_us = now;
    return (now - *gone_us >= GONE_US && !wait_for_late_node(c, &present->voter[voter].id)) ||
           has_left(c, present, voter) || seeds_have_substitute(c, voter) ||
           (present->number > 0 ? membership_living_at(c->members, &present->voter[voter].at) != NULL
                                : lists_differ(c));
}

void leases_on_member(struct cluster *c, enum member_event event, const struct record *r)
{
    struct voters_record present;

    merge_on_member(c);
    if (event == MEMBER_JOINED)
        bootstrap_on_join(c, r);
    if (event == MEMBER_JOINED && !c->leases->record.number && membership_live(c->members) <= VOTERS_MAX)
        c->leases->leading.look_us = cluster_now(c); /* or a partition could begin a second cluster */
    if (event != MEMBER_REMOVED)
        return;
    present = leases_record(c);
    for (unsigned s = 0; s < present.count; s++) {
        if (!is_voter_at(&present, s, r) || leases_who_has(c, s) != NULL)
            continue;
        c->leases->heard[s].is_forgotten = c->leases->has_quorum;
        c->leases->leading.gone_us[s] = cluster_now(c) - GONE_US;
        c->leases->leading.look_us = cluster_now(c);
    }
}

/* ---- the best new voter --------------------------------------------------------- */

static const struct voters_record nobody;

static void add(struct voters_record *w, const struct node_id *id, const struct address *at)
{
    w->voter[w->count++] = (struct voter){.id = *id, .at = *at, .sets = VOTER_NOW};
}

static bool has(const struct voters_record *w, const struct node_id *id)
{
    return voters_find(w, id) < w->count;
}

static unsigned count_in_zone(const struct cluster *c, const struct voters_record *w, const char *zone)
{
    unsigned count = 0;

    for (unsigned i = 0; i < w->count; i++) {
        const struct record *r = membership_find(c->members, &w->voter[i].id, NULL);

        count += r != NULL && strcmp(r->zone, zone) == 0;
    }
    return count;
}

/* One of the first seeds is best, because seeds without a vote can begin a second cluster if all lose their
 * state files. Next comes the zone with the fewest voters. A node without a zone may be in any of them. */
static unsigned points_of(const struct cluster *c, const struct record *r, const struct voters_record *w)
{
    unsigned points = r->zone[0] != '\0' ? w->count - count_in_zone(c, w, r->zone) : 0;

    return seeds_include(c, &r->address) ? VOTERS_MAX + points : points;
}

/* Returns the best node that is ready, and neither in `w` nor in `but`. Returns NULL if there is none. */
static const struct record *best_for(const struct cluster *c, const struct voters_record *w,
                                     const struct voters_record *but)
{
    const struct record *best = NULL;
    unsigned best_points = 0, points;

    FOR_EACH_MEMBER (r, c->members) {
        if (r->state != MEMBER_ALIVE || r->probation > 0 || !adverts_say(c, r, NODE_IS_READY) ||
            has(w, &r->id) || has(but, &r->id))
            continue;
        points = points_of(c, r, w);
        /* If two nodes are equally good, the one that has run for longer is better. */
        if (best == NULL || points > best_points ||
            (points == best_points && r->incarnation < best->incarnation)) {
            best = r;
            best_points = points;
        }
    }
    return best;
}

/* Adds ready nodes until there are `size` voters, if possible. */
static void add_ready(const struct cluster *c, struct voters_record *w, unsigned size,
                      const struct voters_record *but)
{
    const struct record *r;

    while (w->count < size && (r = best_for(c, w, but)) != NULL)
        add(w, &r->id, &r->address);
}

/* ---- zones ---------------------------------------------------------------------- */

/* Returns the zone that has a majority of these voters, or NULL. */
static const char *majority_zone(const struct cluster *c, const struct voters_record *w)
{
    for (unsigned i = 0; i < w->count; i++) {
        const struct record *r = membership_find(c->members, &w->voter[i].id, NULL);

        if (r != NULL && r->zone[0] != '\0' && 2 * count_in_zone(c, w, r->zone) > w->count)
            return r->zone;
    }
    return NULL;
}

/* Lists the present voters. Returns false if one is missing. */
static bool list_voters(const struct cluster *c, struct voters_record *w)
{
    const struct record *r;

    w->count = 0;
    while (w->count < c->leases->record.count && (r = leases_who_has(c, w->count)) != NULL)
        add(w, &r->id, &r->address);
    return w->count == c->leases->record.count;
}

/* Returns true if so many living nodes can be chosen that no zone has a majority of them. */
static bool zones_suffice(const struct cluster *c, unsigned size)
{
    struct voters_record w = {.count = 0};

    FOR_EACH_MEMBER (r, c->members)
        if (w.count < size && r->state <= MEMBER_SUSPECT && r->zone[0] != '\0' &&
            count_in_zone(c, &w, r->zone) < size / 2)
            add(&w, &r->id, &r->address);
    return w.count == size;
}

unsigned leading_crowded_zone(const struct cluster *c, char name[ZONE_MAX + 1])
{
    const char *zone;
    struct voters_record w;

    if ((voters_are_joint(&c->leases->record) && !voters_only_get_ids(&c->leases->record)) ||
        !list_voters(c, &w) || (zone = majority_zone(c, &w)) == NULL || !zones_suffice(c, w.count))
        return 0;
    memcpy(name, zone, strlen(zone) + 1);
    return count_in_zone(c, &w, zone);
}

/* ---- the best set of voters ------------------------------------------------------- */

static bool are_first_seeds(const struct cluster *c, const struct voters_record *w)
{
    unsigned i = 0;

    while (i < w->count && seeds_include(c, &w->voter[i].at))
        i++;
    return i == w->count && w->count == c->options.voter_count;
}

/* Rule 4. `w` has the single voter. */
static bool grows(struct cluster *c, struct voters_record *w)
{
    int64_t *many_us = &c->leases->leading.many_us, now = cluster_now(c);

    add_ready(c, w, c->options.voter_count == 5 ? 5 : 3, &nobody);
    if (w->count < 3)
        *many_us = 0;
    else if (*many_us == 0)
        *many_us = now;
    if (*many_us > 0 && (now - *many_us >= GROW_US || are_first_seeds(c, w)))
        return true;
    w->count = 1;
    return lists_differ(c);
}

/* Rule 7. Changes `w` only if it returns true. */
static bool follows_seeds(const struct cluster *c, const struct voters_record *present,
                          struct voters_record *w)
{
    struct voters_record seeds = {.count = 0};

    if (c->options.voter_count == 1 || c->options.voter_count == present->count || !seeds_are_common(c))
        return false;
    add_ready(c, &seeds, c->options.voter_count, &nobody);
    if (!are_first_seeds(c, &seeds))
        return false;
    *w = seeds;
    return true;
}

/* Finds out which voters the cluster should have. Returns false if nothing has to change. */
static bool wants_others(struct cluster *c, const struct voters_record *present, struct voters_record *w)
{
    struct voters_record going = {.count = 0};
    unsigned living = 0, stay;

    *w = (struct voters_record){.count = 0};
    for (unsigned s = 0; s < present->count; s++) {
        const struct voter *v = &present->voter[s];
        const struct record *there = leases_who_has(c, s);

        if (must_go(c, present, s)) {
            add(&going, &v->id, &v->at);
        } else if (there != NULL) {
            add(w, &there->id, &there->address);
            living++;
        } else if (!node_id_equals(&v->id, &unknown_voter)) { /* in record 0, a missing voter has no id */
            add(w, &v->id, &v->at);
        }
    }
    /* A voter that is only missing may name other seeds. */
    if (present->count > 1 && living + going.count == present->count && follows_seeds(c, present, w))
        return true;
    if (going.count == 0)
        return present->count == 1 ? grows(c, w) : living == present->count && lists_differ(c);
    stay = w->count;
    add_ready(c, w, present->count, &going);
    if (present->count > 1 && 2 * (living + w->count - stay) <= present->count) { /* rule 3 */
        w->count = 0;
        add_ready(c, w, 1, &going);
        return w->count == 1;
    }
    if (w->count == stay)
        return false;
    for (unsigned i = 0; i < going.count && w->count < present->count; i++)
        if (!node_id_equals(&going.voter[i].id, &unknown_voter))
            add(w, &going.voter[i].id, &going.voter[i].at);
    w->count -= w->count % 2 == 0; /* an even number would need one more for a majority */
    return true;
}

/* ---- the leader ------------------------------------------------------------------ */

/* Returns true if the voters that live can still choose a record. */
static bool can_decide(const struct cluster *c, const struct voters_record *present)
{
    struct voter_sets sets = voters_sets(present);
    uint32_t living = 0;

    for (unsigned s = 0; s < present->count; s++) {
        const struct record *r = leases_who_has(c, s);

        living |= (uint32_t)(r != NULL && !adverts_say(c, r, NODE_FORGETS)) << s;
    }
    return voters_are_enough(&sets, living);
}

/* Returns true if another living node holds the granule, and has the same voters as this one. */
static bool is_held_by_peer(const struct cluster *c, unsigned g)
{
    const struct node_process *holder = &holders_at(c->table, g)->holder;
    const struct voter_advert *advert;

    if (node_id_equals(&holder->id, &c->self) || cluster_life(c, holder) != HOLDER_LIVES)
        return false;
    advert = adverts_of(c, membership_find(c->members, &holder->id, NULL));
    return advert != NULL && advert->list == c->leases->list;
}

/* Returns true if the voters in this node's cluster-seeds are those of the cluster. The node itself may never
 * serve a key, for example if it has the weight 0, or stops just after its start. */
static bool first_voters_are_in_use(const struct cluster *c)
{
    for (unsigned g = 0; g < granules_of(c); g++)
        if (lease_runs(&c->granules[g].lease) || is_held_by_peer(c, g))
            return true;
    return c->draining && c->counters.yields > 0;
}

/* Returns true if no better node can lead. With record 0, a node must know that its voters are those of the
 * cluster, because it may have been started with other seeds. It ignores voters with other seeds. */
static bool is_leader(const struct cluster *c, const struct voters_record *present)
{
    bool ready = adverts_self_is_ready(c);

    if (present->number == 0 && !first_voters_are_in_use(c))
        return false;
    for (unsigned s = 0; s < present->count; s++) {
        const struct record *r = leases_who_has(c, s);
        bool other_is_ready;

        if (r == NULL || node_id_equals(&r->id, &c->self) ||
            (present->number == 0 && adverts_of(c, r)->list != c->leases->list))
            continue;
        other_is_ready = adverts_say(c, r, NODE_IS_READY);
        if (other_is_ready != ready ? other_is_ready : node_id_compare(&r->id, &c->self) < 0)
            return false;
    }
    return true;
}

/* The first voters are known by their addresses. All later records name them by their ids, also those that
 * are missing at the moment: otherwise, they could never vote again. Returns false if most ids are unknown.
 */
static bool name_voters(const struct cluster *c, struct voters_record *present)
{
    struct voter_sets sets = voters_sets(present);
    uint32_t known = 0;

    FOR_EACH_MEMBER (r, c->members)
        for (unsigned s = 0; s < present->count; s++)
            if (node_id_equals(&present->voter[s].id, &unknown_voter) &&
                address_equals(&present->voter[s].at, &r->address) &&
                voters_find(present, &r->id) == present->count)
                present->voter[s].id = r->id;
    for (unsigned s = 0; s < present->count; s++)
        known |= (uint32_t)!node_id_equals(&present->voter[s].id, &unknown_voter) << s;
    return voters_are_enough(&sets, known);
}

/* A suspected donor may have no granules any more, while its recipients still wait for the data epochs. */
static bool standbys_may_be_needed(const struct cluster *c)
{
    FOR_EACH_MEMBER (r, c->members)
        if (r->state == MEMBER_SUSPECT)
            return true;
    for (unsigned g = 0; g < granules_of(c); g++)
        if (granule_may_name_dead(c, g) && cluster_life(c, &holders_at(c->table, g)->holder) != HOLDER_LIVES)
            return true;
    return false;
}

/* The new voters vouch only for items that were served under the joint record. So that record stays until the
 * standbys of failed nodes have served for a lease. */
static bool waits_for_standbys(struct cluster *c, int64_t now)
{
    struct leases *l = c->leases;

    if (!standbys_exist(c) || now - l->terms.adopted_us >= JOINT_LEASES * c->options.lease_us)
        return false;
    if (standbys_may_be_needed(c))
        l->leading.calm_us = NEVER_US;
    else if (l->leading.calm_us == NEVER_US)
        l->leading.calm_us = now;
    return l->leading.calm_us != 0 && l->leading.calm_us > now - c->options.lease_us;
}

/* If this node leads the voters, proposes the next record when one is needed. It first asks the voters
 * whether a record was already proposed, and then continues that one. */
static void look_at_voters(struct cluster *c, int64_t now)
{
    struct voters_record present = leases_record(c), next, w;
    struct leading *lead = &c->leases->leading;

    if (voters_find(&present, &c->self) == present.count)
        return;
    adverts_ask(c);
    if (!cluster_is_bound(c) || leases_others(c).without > 0 || !adverts_are_complete(c))
        return;
    if (!is_leader(c, &present)) {
        lead->search_us = 0;
        return;
    }
    if (seeds_need_record(c) && list_voters(c, &w)) { /* no vouch ends, so there is no need to wait */
        next = voters_joint(&present, w.voter, w.count);
        lead->searches = false;
        choose_record(c, &next);
        return;
    }
    if ((voters_are_joint(&present) && waits_for_standbys(c, now)) || leases_wait_for_items(c) ||
        now < leases_gone_us(c, c->leases->terms.adopted_us))
        return;
    lead->searches = false;
    if (voters_are_joint(&present)) {
        next = voters_final(&present);
    } else if (now >= lead->search_us) {
        lead->search_us = now + SEARCH_US;
        choose_search(c);
        return;
    } else if (lead->begun.number == present.number + 1) {
        next = lead->begun;
    } else {
        if (!wants_others(c, &present, &w) || !can_decide(c, &present) || !name_voters(c, &present))
            return;
        next = voters_joint(&present, w.voter, w.count);
    }
    choose_record(c, &next);
}

void leading_decide(struct cluster *c, int64_t now)
{
    struct leading *lead = &c->leases->leading;
    int64_t ripe_us = leases_gone_us(c, c->leases->terms.adopted_us);

    choose_decide(c, now);
    if (now < lead->look_us)
        return;
    lead->look_us = now + (seeds_need_record(c) && adverts_are_complete(c) ? FIRST_LOOK_US : LOOK_US);
    if (seeds_note_voters(c))
        leases_remember(c);
    bootstrap_decide(c);
    seeds_recover(c);
    if (!lead->active)
        look_at_voters(c, now);
    if (now < ripe_us && ripe_us < lead->look_us)
        lead->look_us = ripe_us;
}

int64_t leading_next_us(const struct cluster *c)
{
    const struct leading *lead = &c->leases->leading;

    return lead->active && lead->repeat_us < lead->look_us ? lead->repeat_us : lead->look_us;
}

/* ---- a voter stops ---------------------------------------------------------- */

/* Returns true if some node is not a voter, and can be one soon. A node that has just started is not ready
 * yet. */
static bool has_successor(const struct cluster *c, const struct voters_record *present)
{
    FOR_EACH_MEMBER (r, c->members)
        if (r->state == MEMBER_ALIVE && r->probation == 0 && !adverts_say(c, r, NODE_STOPS | NODE_FORGETS) &&
            voters_find(present, &r->id) == present->count)
            return true;
    return false;
}

bool leading_just_leaves(const struct cluster *c, unsigned voter)
{
    const struct record *r = leases_who_has(c, voter);
    struct voters_record present;

    if (r == NULL || r->weight > 0 || !adverts_say(c, r, NODE_STOPS))
        return false;
    present = leases_record(c);
    return !voters_are_joint(&present) && !has_successor(c, &present);
}

/* A suspected node cannot become a voter, but this changes soon: it objects, or is declared dead. */
static bool some_are_suspected(const struct cluster *c)
{
    FOR_EACH_MEMBER (r, c->members)
        if (r->state == MEMBER_SUSPECT && !adverts_say(c, r, NODE_STOPS | NODE_FORGETS))
            return true;
    return false;
}

/* A voter that was just started will answer soon. One that cannot write the present record will not. */
bool leading_is_needed(const struct cluster *c)
{
    struct voters_record present = leases_record(c);
    struct voter_sets sets = voters_sets(&present);
    unsigned self = voters_find(&present, &c->self);
    uint32_t answering = leases_answering(c), living = 0, staying = 0;

    if (!cluster_is_bound(c) || self == present.count || !adverts_others_stay(c))
        return false;
    for (unsigned s = 0; s < present.count; s++) {
        const struct record *r = leases_who_has(c, s);

        if (r == NULL || (!(answering >> s & 1) && adverts_disk_fails(c, r)))
            continue;
        living |= 1U << s;
        staying |= (uint32_t)(s != self && !adverts_say(c, r, NODE_STOPS)) << s;
    }
    return voters_are_enough(&sets, living) && !voters_are_enough(&sets, staying);
}

/* A node that is cut off cannot tell whether the others have crashed. So it assumes that they all run. */
bool leading_may_be_needed(const struct cluster *c)
{
    struct voters_record present = leases_record(c);
    struct voter_sets sets = voters_sets(&present);
    unsigned self = voters_find(&present, &c->self);
    uint32_t others = 0;
    bool some_are_missing = false;

    FOR_EACH_MEMBER (r, c->members)
        some_are_missing |= r->state == MEMBER_DEAD && r->weight > 0;
    if (!some_are_missing || self == present.count)
        return false;
    for (unsigned s = 0; s < present.count; s++) {
        const struct record *r = leases_who_has(c, s);

        others |= (uint32_t)(r != NULL ? !adverts_say(c, r, NODE_STOPS) : !has_left(c, &present, s)) << s;
    }
    others &= ~(1U << self);
    return voters_are_enough(&sets, others | 1U << self) && !voters_are_enough(&sets, others);
}

/* Returns true if another node can be a voter of the next record, and if all nodes know records. */
static bool another_can_vote(const struct cluster *c)
{
    FOR_EACH_MEMBER (r, c->members)
        if (r->state <= MEMBER_SUSPECT && !node_id_equals(&r->id, &c->self) &&
            !adverts_say(c, r, NODE_STOPS | NODE_FORGETS))
            return adverts_are_complete(c);
    return false;
}

bool leading_is_stuck(const struct cluster *c)
{
    struct voters_record present = leases_record(c);

    return leading_is_needed(c) && !(can_decide(c, &present) && another_can_vote(c));
}

static bool some_disk_fails(const struct cluster *c)
{
    FOR_EACH_MEMBER (r, c->members)
        if (r->state <= MEMBER_SUSPECT && adverts_disk_fails(c, r))
            return true;
    return false;
}

/* While the others need this vote, only the caller of cluster_drain() limits the time. */
bool leading_hands_over(struct cluster *c)
{
    struct voters_record present = leases_record(c);
    int64_t waited = cluster_now(c) - c->drained_us;
    struct voters_record w;

    if (voters_find(&present, &c->self) == present.count || membership_live(c->members) <= 1)
        return false;
    if (some_disk_fails(c) && leading_is_needed(c))
        return true; /* rule 6 */
    if ((waited >= HAND_OVER_US && !leading_is_needed(c)) || !can_decide(c, &present))
        return false;
    if (voters_are_joint(&present))
        return true;
    if (!adverts_are_complete(c))
        return waited < ANSWER_US;
    return some_are_suspected(c) || has_successor(c, &present) || wants_others(c, &present, &w);
}

bool cluster_took_majority(const struct cluster *c)
{
    return c->leases != NULL && c->leases->took_majority;
}

bool cluster_may_have_taken_majority(const struct cluster *c)
{
    return c->leases != NULL && c->leases->may_have_taken_majority;
}

void leases_drain(struct cluster *c)
{
    if (!leases_are_used(c))
        return;
    adverts_tell_voters(c);
    c->leases->leading.look_us = cluster_now(c);
}

/* ---- most voters are lost for good -------------------------------------------- */

static void add_living(const struct cluster *c, struct voters_record *w, bool only_seeds)
{
    FOR_EACH_MEMBER (r, c->members)
        if (w->count < 3 && r->state == MEMBER_ALIVE && !has(w, &r->id) && adverts_of(c, r) != NULL &&
            !adverts_say(c, r, NODE_STOPS | NODE_FORGETS) && (!only_seeds || seeds_include(c, &r->address)))
            add(w, &r->id, &r->address);
}

/* The voters need not be ready, because no node has a lease that they would have to continue. */
struct voters_record leading_pick_voters(const struct cluster *c)
{
    struct voters_record picked = {.count = 0}, w = {.count = 0};

    add(&w, &c->self, &membership_own_record(c->members)->address);
    add_living(c, &w, true);
    add_living(c, &w, false);
    picked.count = w.count == 3 ? 3 : 1;
    memcpy(picked.voter, w.voter, picked.count * sizeof *picked.voter);
    return picked;
}

bool cluster_voters_are_lost(struct cluster *c)
{
    struct voters_record next;

    if (!leases_are_used(c) || cluster_hears_voters(c) || c->draining || c->left)
        return false;
    next = leading_pick_voters(c);
    leases_replace_lost(c, &next);
    cluster_arm(c);
    return true;
}
