/* leases_wait.c - waits for absent nodes, because they may return with their vote files or their keys
 *
 * A node keeps its items, and a voter its reservations for standbys, while an absent voter could still decide
 * for them. Nobody serves these granules meanwhile, so the wait has a limit. It only delays decisions, and so
 * cannot lead to stale values. */
#include "cluster/voters/leases_inside.h"

/* In leases. A plain cache waits only for a slow disk or a quick restart, because it prefers misses to
 * errors. */
enum { PROTECTED_WAIT = 15, CACHE_WAIT = 4 };

/* All nodes have the same rules about keys, so the voters have vote files if this node has one. */
static int64_t max_wait_us(const struct cluster *c)
{
    const struct leases *l = c->leases;

    if (!l->bound || !(l->voter.is_durable || sync_is_needed(c)))
        return 0;
    return (l->sync.protects_keys ? PROTECTED_WAIT : CACHE_WAIT) * c->options.lease_us;
}

static bool outage_is_recent(const struct cluster *c)
{
    int64_t until_us = c->leases->outage.until_us;

    return until_us != 0 && cluster_now(c) - until_us < CACHE_WAIT * c->options.lease_us;
}

/* Only later messages show that their sender is back, because a node that was frozen reads old ones. */
static int64_t roll_call_us(const struct cluster *c)
{
    return c->leases->outage.until_us + c->options.lease_us / 8;
}

/* Finds out which nodes are back after an outage, so that the failover of these is not delayed. */
static void note_outage(struct cluster *c, int64_t now)
{
    struct quorum_outage *outage = &c->leases->outage;

    outage->had_quorum |= cluster_heard_voters_since(c, c->leases->terms.adopted_us + 1);
    if (outage->had_quorum && !cluster_has_quorum(c))
        outage->until_us = now;
    else if (outage_is_recent(c) && now >= roll_call_us(c))
        adverts_ask_unheard(c, roll_call_us(c));
}

/* The limit counts from the last change of the members, because a voter may return after any time. */
void wait_note_quorum(struct cluster *c, int64_t now)
{
    struct leases *l = c->leases;

    note_outage(c, now);
    l->has_quorum = cluster_heard_voters_since(c, now - c->options.lease_us / 4 * 3);
    if (!l->has_quorum && now - c->members_us < max_wait_us(c) && now > l->voter.no_quorum_us)
        l->voter.no_quorum_us = now;
}

/* A node without its state file returns with a new id. Returns that node, or NULL. */
static const struct record *successor_of(const struct cluster *c, const struct record *dead)
{
    FOR_EACH_MEMBER (r, c->members)
        if (dead->state == MEMBER_DEAD && r->state == MEMBER_ALIVE &&
            address_equals(&r->address, &dead->address))
            return r;
    return NULL;
}

/* Returns true if the voter is not expected back. It is not enough that it is no member, because it may not
 * have started yet, or that an existing node has its address, because pods swap addresses. */
static bool voter_is_gone(const struct cluster *c, unsigned v)
{
    const struct voters_record *record = &c->leases->record;
    const struct record *r = membership_find(c->members, &record->voter[v].id, NULL), *next;
    const struct voter_sets *sets = &c->leases->terms.sets;

    if (r == NULL)
        return c->leases->heard[v].is_forgotten || !(record->voter[v].sets & VOTER_NOW);
    next = successor_of(c, r);
    return next != NULL && adverts_say(c, next, NODE_MAY_SUBSTITUTE) && /* and it was no voter before: */
           !((sets->old != 0 ? sets->old : sets->now) >> voters_find(record, &next->id) & 1);
}

/* If the holder is back, or a later standby has asked, a standby must not wait, but withdraw. */
static bool is_undecided(const struct cluster *c, unsigned g, int64_t now)
{
    const struct serving_lease *lease = &c->granules[g].lease;
    struct serving_lease_terms terms = c->leases->terms;

    if (lease_is_takeover(lease) && (cluster_life(c, &c->granules[g].failover.claim.dead) == HOLDER_LIVES ||
                                     lease->highest.number > lease->data_epoch.number))
        return false;
    for (unsigned v = 0; c->leases->has_quorum && v < terms.voters; v++)
        if (!voter_answers(&c->leases->heard[v], now, c->options.lease_us) && voter_is_gone(c, v))
            terms.sets.vacant |= 1U << v;
    return serving_lease_is_undecided(&terms, lease, now);
}

/* A standby that serves a part of a replica must get the rest, too. A majority of the voters keeps the holder
 * out meanwhile (rule 8 of voter.h). */
static bool completes_takeover(struct cluster *c, unsigned g, int64_t now)
{
    const struct leases *l = c->leases;

    return failover_claims_rest(c, g) && !serving_lease_is_hopeless(&l->terms, &c->granules[g].lease) &&
           granule_waits(&c->granules[g], WAIT_VOTERS,
                         l->succeeded_us + TAKEOVER_LEASES * c->options.lease_us, now);
}

/* Without a quorum, this node asks for nothing and keeps no other node waiting (whose_turn()). So that time
 * does not count. */
bool wait_for_voters(struct cluster *c, unsigned g, int64_t now)
{
    struct leases *l = c->leases;
    struct serving_lease *lease = &c->granules[g].lease;

    if (completes_takeover(c, g, now))
        return true;
    if (!is_undecided(c, g, now))
        return false;
    if (lease->undecided_us == 0 || (l->has_heard_quorum && !l->has_quorum))
        lease->undecided_us = now;
    if (!granule_waits(&c->granules[g], WAIT_VOTERS, lease->undecided_us + max_wait_us(c), now))
        return false;
    if (lease_is_takeover(lease))
        c->granules[g].failover.claim.since_us = now;
    return true;
}

/* ---- a node may return with the last copy of its keys ---- */

/* A process that was declared dead may only be frozen or cut off. */
static bool may_return(const struct cluster *c, const struct node_process *process)
{
    const struct record *r = process->boots > 0 ? membership_find(c->members, &process->id, NULL) : NULL;

    return r != NULL && r->incarnation >> 16 == process->boots && r->state != MEMBER_LEFT &&
           successor_of(c, r) == NULL;
}

int64_t wait_for_return_us(const struct cluster *c, const struct node_process *process)
{
    return c->leases->keeps_keys && may_return(c, process) ? PROTECTED_WAIT * c->options.lease_us : 0;
}

/* When a switch reboots, its ports seldom return in the same second. */
bool wait_for_late_node(const struct cluster *c, const struct node_id *id)
{
    const struct record *r = outage_is_recent(c) ? membership_find(c->members, id, NULL) : NULL;

    return r != NULL && r->state == MEMBER_DEAD && !adverts_heard_since(c, r, roll_call_us(c)) &&
           !membership_port_was_closed(c->members, id);
}

bool wait_for_late_holder(struct cluster *c, unsigned g)
{
    const struct node_process *holder = &holders_at(c->table, g)->holder;
    int64_t until_us = c->leases->outage.until_us + CACHE_WAIT * c->options.lease_us;

    return wait_for_late_node(c, &holder->id) && may_return(c, holder) &&
           granule_waits(&c->granules[g], WAIT_LATE_HOLDER, until_us, INT64_MIN); /* only records the wait */
}

void cluster_set_keeps_keys(struct cluster *c, bool keeps_keys)
{
    if (c->leases != NULL)
        c->leases->keeps_keys = keeps_keys;
}

unsigned cluster_awaited_granules(const struct cluster *c)
{
    return standbys_exist(c) ? c->leases->awaited : 0;
}

void cluster_unserved(const struct cluster *c, struct unserved_slots by_reason[WAIT_REASONS])
{
    bool has_quorum = cluster_has_quorum(c);
    int64_t now = cluster_now(c);

    memset(by_reason, 0, WAIT_REASONS * sizeof *by_reason);
    for (unsigned g = 0; g < granules_of(c); g++) {
        const struct granule *granule = &c->granules[g];
        struct unserved_slots *slots;

        if (c->state.view->holder[g] != NOBODY)
            continue;
        if (!has_quorum || manifest_holds_back(c, g)) {
            slots = &by_reason[has_quorum ? WAIT_MANIFEST : WAIT_QUORUM];
        } else if (now >= granule->wait_us) {
            slots = &by_reason[granule->lease.state == LEASE_IDLE ? WAIT_NEXT_HOLDER : WAIT_GRANTS];
        } else {
            slots = &by_reason[granule->wait];
            if (slots->left_us < granule->wait_us - now)
                slots->left_us = granule->wait_us - now;
        }
        slots->count += SLOTS / granules_of(c);
    }
}

/* An absent donor misses the flush. Its recipient knows which databases to leave out, but a node that would
 * replace this recipient does not. */
void cluster_flushed(struct cluster *c)
{
    for (unsigned g = 0; standbys_exist(c) && g < granules_of(c); g++) {
        const struct node_process *donor = &holders_at(c->table, g)->source;

        granule_activate(c, g);
        if (donor->boots > 0 && cluster_life(c, donor) == HOLDER_DEAD) {
            c->granules[g].failover.stale_donor = *donor;
            c->granules[g].failover.offer = (struct claim){0};
        }
    }
}
