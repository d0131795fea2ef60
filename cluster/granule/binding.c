/* binding.c - decides whether this node needs serving leases
 *
 * Leases protect nothing while a single living node serves without them, because it has the option
 * `available`. So in this case no node needs leases: all of them serve as with `available`, but still ask
 * the voters. When the last node has become strict, each node already has its leases, and needs them from
 * then on. So there is no gap.
 *
 * A node that was started alone serves without leases, too. When other nodes join, it gives no granule away
 * before it needs leases itself. It tells the others that it is strict, so they need leases from the start.
 *
 * claims_take(), claims_insist(), cut_off and the terms of holders_next() are used only among nodes that
 * need no leases. You can remove them when `available` has a table of its own. */
#include "cluster/voters/leases_inside.h"

/* A voter that has not answered for so many times of a lease has probably gone. */
enum { LOST_LEASES = 5 };

bool cluster_is_bound(const struct cluster *c)
{
    return leases_are_used(c) && c->leases->bound;
}

struct leases_others leases_others(const struct cluster *c)
{
    struct leases_others others = {.without = 0};
    struct vitals vitals;

    FOR_EACH_MEMBER (r, c->members) {
        if (r->state > MEMBER_SUSPECT || node_id_equals(&r->id, &c->self) ||
            membership_find(c->members, &r->id, &vitals) == NULL || vitals.epoch == 0)
            continue;
        if (vitals.voters == 0 && others.without++ == 0)
            others.one = r->id;
        others.free |= vitals.voters != 0 && !(vitals.voters & VITALS_BOUND);
    }
    return others;
}

bool cluster_hears_voters(const struct cluster *c)
{
    return leases_are_used(c) && voters_are_enough(&c->leases->terms.sets, leases_answering(c));
}

/* Returns true if the leases will continue without a gap: a majority of the voters has answered for so long
 * that they vouch, and their nodes still live. A voter that has left or was restarted does not count. It may
 * have made the present grants, but will make no others for a while. */
static bool voters_stay(const struct cluster *c)
{
    uint32_t settled = 0;

    for (unsigned s = 0; s < c->leases->record.count; s++)
        settled |= (uint32_t)leases_voter_stays(c, s) << s;
    return voters_are_enough(&c->leases->terms.sets, settled);
}

/* Returns true if there is a lease for every granule that this node serves, and no granule is moving. A
 * granule from a node that needed no leases may have come without its data epoch, so this node would first
 * have to wait for a lease. The first node of a cluster got no granules from others, so moving granules do
 * not matter there. */
static bool is_covered(const struct cluster *c)
{
    if (c->state.view->moving > 0 && !c->leases->first)
        return false;
    for (unsigned g = 0; g < granules_of(c); g++)
        if (!lease_runs(&c->granules[g].lease) && c->state.self != NOBODY &&
            c->state.view->holder[g] == c->state.self)
            return false;
    return !c->dirty && (c->leases->first ? cluster_hears_voters(c) : voters_stay(c));
}

/* Sets `bound`, which says whether this node needs leases. It needs none while other nodes serve without
 * them, or while it has never met another node. */
void leases_bind(struct cluster *c)
{
    struct leases *l = c->leases;
    struct leases_others others;
    bool without;

    if (!leases_are_used(c))
        return;
    others = leases_others(c);
    l->has_heard_quorum = l->has_heard_quorum || cluster_hears_voters(c);
    l->alone = l->alone && membership_live(c->members) == 1;
    without = others.without > 0 || l->alone;
    /* If this node has just started, it may not know the node because of which the others serve without
     * leases. */
    without |= l->bound && others.free && c->counters.leases_begun == 0;
    if (l->first && without && !l->alone) {
        l->first = false;
        cluster_tell_vitals(c);
    }
    if (l->bound ? !without : without || !is_covered(c))
        return;
    l->bound = !l->bound;
    l->first = false;
    cluster_tell_vitals(c);
    cluster_changed(c, CLUSTER_MEMBERS, NULL);
}

uint32_t leases_vitals(const struct cluster *c)
{
    if (!leases_are_used(c))
        return 0;
    return ((uint32_t)c->leases->list & ~(uint32_t)VITALS_BOUND) | 1 |
           (c->leases->bound || c->leases->first ? VITALS_BOUND : 0);
}

void leases_bind_first(struct cluster *c)
{
    struct leases *l = c->leases;

    if (!l->first)
        return;
    l->bound = true;
    l->first = l->alone = false;
    cluster_changed(c, CLUSTER_MEMBERS, NULL);
}

bool leases_lost_quorum(const struct cluster *c)
{
    return !cluster_has_quorum(c) &&
           !cluster_heard_voters_since(c, cluster_now(c) - LOST_LEASES * c->options.lease_us + 1);
}

/* If the voters have just changed, the new ones may not have answered yet. */
bool cluster_has_quorum(const struct cluster *c)
{
    int64_t adopted_us = cluster_is_bound(c) ? c->leases->terms.adopted_us : 0;

    return !cluster_is_bound(c) || cluster_hears_voters(c) ||
           (adopted_us > 0 && cluster_now(c) - adopted_us < c->options.lease_us);
}
