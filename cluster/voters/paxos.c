#include "cluster/voters/paxos.h"

#include "server/base/check.h"

int ballot_compare(const struct ballot *a, const struct ballot *b)
{
    if (a->round != b->round)
        return a->round < b->round ? -1 : 1;
    return a->leader == b->leader ? 0 : a->leader < b->leader ? -1 : 1;
}

/* The question may come twice, because the answer was lost. */
bool paxos_promise(struct choice *c, const struct ballot *ballot)
{
    if (ballot_compare(ballot, &c->promised) < 0)
        return false;
    c->promised = *ballot;
    return true;
}

bool paxos_accept(struct choice *c, const struct ballot *ballot, const struct voters_record *next)
{
    if (!paxos_promise(c, ballot))
        return false;
    c->accepted = *ballot;
    c->next = *next;
    return true;
}

void proposal_begin(struct proposal *p, const struct voter_sets *sets, const struct ballot *highest,
                    uint64_t leader, const struct voters_record *wanted)
{
    *p = (struct proposal){.ballot = {highest->round + 1, leader}, .sets = *sets, .next = *wanted};
}

/* Counts a promise. If the voter has already accepted another record, the proposal must continue with that
 * one. */
void proposal_promised(struct proposal *p, unsigned voter, const struct choice *said)
{
    CHECK(voter < VOTERS_MAX);
    if (p->asks) /* `next` must not change any more, because some voters may already have accepted it */
        return;
    p->promised |= 1U << voter;
    if (ballot_compare(&said->accepted, &p->before) > 0) {
        p->before = said->accepted;
        p->next = said->next;
    }
    p->asks = voters_are_enough(&p->sets, p->promised);
}

bool proposal_accepted(struct proposal *p, unsigned voter)
{
    CHECK(voter < VOTERS_MAX && p->asks);
    p->accepted |= 1U << voter;
    return voters_are_enough(&p->sets, p->accepted);
}
