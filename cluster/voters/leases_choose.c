/* leases_choose.c - lets the voters choose the next record by the rules of paxos.h
 *
 * The first part is for the voters, the second one for the node that leads the change. A voter takes part
 * only if it has had the present record for the time of a lease. So when the next record is chosen, all
 * leases have expired that were granted before the present one. */
#include "cluster/voters/leases_inside.h"

enum { REPEAT_US = 50 * 1000 /* unanswered questions are repeated */ };

int64_t leases_gone_us(const struct cluster *c, int64_t since_us)
{
    return since_us + c->options.lease_us + c->options.lease_us / VOTER_DRIFT;
}

/* ---- the voters ----------------------------------------------------------- */

/* No leases precede record 0, so the end of the voter's silence is enough there. Under a joint record,
 * the voter also waits for its revouches, because a stale entry can keep the holder out for two leases. */
static bool has_waited(const struct cluster *c)
{
    const struct leases *l = c->leases;
    int64_t now = cluster_now(c), lease = c->options.lease_us;
    bool stays = l->terms.sets.now >> voters_find(&l->record, &c->self) & 1;

    if (l->voter.joint && stays && now - l->voted_us < JOINT_LEASES * lease)
        for (const struct grant_entry *e = l->entries; e < l->entries + granules_of(c); e++)
            if (!e->revouches && e->until_us > e->before_us && now - e->until_us < 2 * lease)
                return false;
    return now >= (l->memory.record.number == 0 ? l->voter.silent_until_us : leases_gone_us(c, l->voted_us));
}

/* Returns false if there is no answer. A node without a state file usually takes no part. After a restart, it
 * would know only the voters in cluster-seeds, and could begin another cluster with them. If the promise is
 * still being written to the disk, the leader will ask again. */
static bool take_part(struct cluster *c, const struct voter_message *m, struct voter_message *reply)
{
    struct leases *l = c->leases;
    struct choice *choice = &l->memory.choice;
    struct ballot promised = choice->promised, accepted = choice->accepted;
    bool accepts = m->type == VOTER_ACCEPT, yes;

    if (!history_lets_vote_by_id(c) || m->list != l->memory.list || !leases_is_voter(c) || !has_waited(c) ||
        (l->record.number == 0 && !l->is_admitted) ||
        (accepts && !voters_may_follow(&l->memory.record, &m->record)))
        return false;
    yes = accepts ? paxos_accept(choice, &m->ballot, &m->record) : paxos_promise(choice, &m->ballot);
    *reply = (struct voter_message){.list = m->list, .ballot = choice->promised};
    reply->type = !yes ? VOTER_REFUSED : accepts ? VOTER_ACCEPTED : VOTER_PROMISED;
    if (yes && !accepts && choice->accepted.round > 0) {
        reply->accepted = choice->accepted;
        reply->record = choice->next;
    }
    if (ballot_compare(&promised, &choice->promised) != 0 ||
        ballot_compare(&accepted, &choice->accepted) != 0)
        leases_remember(c);
    return l->saved == l->saves;
}

/* ---- the leader ----------------------------------------------------------- */

static void hear_voter(struct cluster *c, unsigned voter, const struct voter_message *m);

/* Sends the present step of the proposal to all voters. When a majority has promised to accept no older
 * ballot, the second step sends the new record. */
static void ask_voters(struct cluster *c)
{
    struct leading *lead = &c->leases->leading;
    const struct proposal *p = &lead->proposal;
    struct voter_message m = {.type = VOTER_PROMISE, .list = c->leases->list, .ballot = p->ballot}, reply;

    if (p->asks) {
        m.type = VOTER_ACCEPT;
        m.record = p->next;
    }
    lead->repeat_us = cluster_now(c) + REPEAT_US;
    /* If this node is a voter itself, its answer can end the proposal. */
    for (unsigned s = 0; lead->active && s < c->leases->record.count; s++) {
        struct address at = leases_voter_at(c, s);

        if (!leases_voter_is_self(c, s))
            leases_say(c, &at, &m);
        else if (take_part(c, &m, &reply))
            hear_voter(c, s, &reply);
    }
}

/* All voters must answer, because a single one may have accepted the change. */
static void hear_begun(struct leading *lead, unsigned voters, unsigned voter, const struct choice *said)
{
    lead->told |= 1U << voter;
    if (said->accepted.round > 0)
        lead->begun = said->next;
    if (said->accepted.round == 0 && (unsigned)__builtin_popcount(lead->told) < voters)
        return;
    lead->search_us = NEVER_US;
    lead->searches = lead->active = false;
}

/* Handles the answer of a voter to a proposal, or to the search for a record that was already proposed. */
static void hear_voter(struct cluster *c, unsigned voter, const struct voter_message *m)
{
    struct leading *lead = &c->leases->leading;
    struct proposal *p = &lead->proposal;
    struct choice said = {.accepted = m->accepted, .next = m->record};

    if (ballot_compare(&m->ballot, &lead->highest) > 0)
        lead->highest = m->ballot;
    if (!lead->active || m->list != c->leases->list)
        return;
    if (ballot_compare(&m->ballot, &p->ballot) != 0) {
        lead->active = m->type != VOTER_REFUSED;
        if (lead->searches && !lead->active) /* another node leads, too: search again soon */
            lead->search_us = 0;
        return;
    }
    if (m->type == VOTER_PROMISED && lead->searches) {
        hear_begun(lead, c->leases->record.count, voter, &said);
        if (!lead->active)
            lead->look_us = cluster_now(c);
    } else if (m->type == VOTER_PROMISED && !p->asks) {
        proposal_promised(p, voter, &said);
        if (p->asks)
            ask_voters(c);
    } else if (m->type == VOTER_ACCEPTED && p->asks && proposal_accepted(p, voter)) {
        struct voters_record next = p->next;

        leases_adopt(c, &next, c->leases->memory.history, VOTERS_FOLLOW); /* this ends the proposal */
        adverts_tell_all(c);
    }
}

/* The leader is named by the random number of its process. So it never uses the same ballot again after a
 * restart, when it has forgotten the record for which it was. */
void choose_record(struct cluster *c, const struct voters_record *next)
{
    struct leading *lead = &c->leases->leading;

    proposal_begin(&lead->proposal, &c->leases->terms.sets, &lead->highest, c->leases->terms.self, next);
    lead->highest = lead->proposal.ballot;
    lead->active = true;
    lead->until_us = cluster_now(c) + c->options.lease_us / 2;
    ask_voters(c);
}

void choose_search(struct cluster *c)
{
    struct leading *lead = &c->leases->leading;

    lead->searches = true;
    lead->told = 0;
    choose_record(c, &c->leases->record);
}

static bool adds_voter(const struct voters_record *r, const struct node_id *id)
{
    unsigned place = voters_find(r, id);

    return voters_are_joint(r) && place < r->count && r->voter[place].sets == VOTER_NOW;
}

/* A record that some voter has accepted may be chosen later, even if its proposal has timed out. */
bool choose_on_stop(struct cluster *c, const struct node_id *stopping)
{
    struct leading *lead = &c->leases->leading;
    const struct choice *own = &c->leases->memory.choice;
    bool is_proposed = lead->active && adds_voter(&lead->proposal.next, stopping);

    if (adds_voter(&lead->begun, stopping) && lead->begun.number > c->leases->record.number)
        return true;
    if (is_proposed && !lead->proposal.asks && lead->proposal.before.round == 0)
        is_proposed = lead->active = false;
    return is_proposed || (own->accepted.round > 0 && adds_voter(&own->next, stopping));
}

void choose_decide(struct cluster *c, int64_t now)
{
    struct leading *lead = &c->leases->leading;

    lead->active = lead->active && now < lead->until_us;
    if (lead->active && now >= lead->repeat_us)
        ask_voters(c);
}

void leases_about_voters(struct cluster *c, const struct message_sender *from, const struct voter_message *m)
{
    struct voter_message reply;
    unsigned voter;

    switch (m->type) {
    case VOTER_HERE: adverts_hear(c, from, m); return;
    case VOTER_PROMISE:
    case VOTER_ACCEPT:
        if (take_part(c, m, &reply))
            leases_say(c, &from->address, &reply);
        else if (m->list != c->leases->list)
            adverts_tell_record(c, &from->address);
        return;
    case VOTER_PROMISED:
    case VOTER_ACCEPTED:
    case VOTER_REFUSED:
        if ((voter = leases_voter_of(c, from)) < c->leases->record.count)
            hear_voter(c, voter, m);
        return;
    }
}
