/* leases_history.c - takes the record and the history from an advert, and notices a second cluster
 *
 * If all first seeds lose their files while other nodes vote, they can begin a second cluster. When the two
 * meet, either may have values that the other has overwritten. Their histories (history_id.h) differ. Rules:
 * (1) Nodes with the same record have the same voters. They agree on the later history.
 * (2) If the records and the histories differ, the node with the lower record decides. If its side may have
 * acknowledged a write, it declares the voters of both sides lost, so all nodes drop their items. Otherwise,
 * it drops its own items and joins.
 * (3) Clusters with other first seeds were joined by an operator. The one with the higher record keeps its
 * items, unless it is a single node (leases_merge.c). */
#include <sys/param.h>

#include "cluster/voters/leases_inside.h"

enum { MERGE_LEASES = 10 };

uint64_t history_next(const struct cluster *c, const struct voters_record *first)
{
    uint64_t own = c->leases->memory.history;
    bool is_without_files = (own & HISTORY_VOTES_WITHOUT_FILES) || c->hooks.remember == NULL;

    return history_new(MAX(cluster_self(c).boots, history_time(own) + 1), c->leases->first_list,
                       voters_hash(first)) |
           (is_without_files ? HISTORY_VOTES_WITHOUT_FILES : 0U);
}

static void set_history(struct cluster *c, uint64_t history)
{
    if (history == c->leases->memory.history)
        return;
    c->leases->memory.history = history;
    leases_remember(c);
}

void history_let_all_vote(struct cluster *c)
{
    set_history(c, c->leases->memory.history | HISTORY_VOTES_WITHOUT_FILES);
}

bool history_lets_vote_by_id(const struct cluster *c)
{
    return c->hooks.remember != NULL || c->leases->unclear ||
           (c->leases->memory.history & HISTORY_VOTES_WITHOUT_FILES);
}

/* ---- rule 1 ---- */

/* Returns true if this node's list has more nodes than the sender's, or as many and a lease. */
static bool outweighs(const struct cluster *c, const struct voter_message *m)
{
    int lead = 1;

    FOR_EACH_MEMBER (r, c->members) {
        const struct voter_advert *advert = r->state <= MEMBER_SUSPECT ? adverts_of(c, r) : NULL;

        if (advert != NULL && !node_id_equals(&r->id, &c->self))
            lead += (advert->list == c->leases->list) - (advert->list == m->list);
    }
    for (unsigned g = 0; lead == 0 && g < granules_of(c); g++)
        lead = lease_runs(&c->granules[g].lease);
    return lead > 0 && adverts_are_complete(c);
}

/* If a seed's name has led two nodes to themselves, they have the same record 0 but are two clusters. So a
 * single first voter keeps its history. If two lists are in use, only a record can unite them, and the side
 * that chooses it keeps its items. */
static void agree(struct cluster *c, const struct voter_message *m)
{
    struct leases *l = c->leases;
    uint64_t later = history_later(l->memory.history, m->history);

    if (l->record.number > 0)
        set_history(c, history_later(later, history_or_unnamed(m->history)));
    else if (!l->is_admitted || !history_is_known(m->history))
        return;
    else if (m->list != l->list && outweighs(c, m))
        history_let_all_vote(c);
    else if (m->list == l->list && (l->record.count > 1 || !leases_voter_is_self(c, 0)))
        set_history(c, later);
}

/* ---- rules 2 and 3 ---- */

/* For a while after this node has joined a cluster with other seeds, it names none. Otherwise, the nodes that
 * have not followed yet would take it for a second cluster with their seeds. */
uint64_t history_own_seeds(const struct cluster *c)
{
    return cluster_now(c) < c->leases->merges_until_us ? 0 : c->leases->first_list;
}

bool history_shares_seeds(const struct cluster *c, const struct voter_message *m)
{
    return (m->seeds != 0 && m->seeds == history_own_seeds(c)) ||
           histories_share_seeds(c->leases->memory.history, m->history);
}

/* A node that was started alone serves before it has a history. */
static bool has_other_history(const struct cluster *c, const struct voter_message *m)
{
    uint64_t own = c->leases->memory.history;

    return (history_is_known(own) || c->leases->first) && history_is_known(m->history) &&
           !histories_are_equal(own, m->history) && history_shares_seeds(c, m);
}

bool history_is_overruled(const struct cluster *c, const struct voter_message *m)
{
    return c->leases->record.number > 0 && voters_replace(&c->leases->record, &m->record) &&
           has_other_history(c, m);
}

/* If so, the two sides have met before, and this node has only missed the news. */
static bool names_own_quorum(const struct cluster *c, const struct voters_record *theirs)
{
    struct voters_record own = leases_record(c);
    uint32_t named = 0;

    for (unsigned s = 0; s < own.count; s++)
        if (!node_id_equals(&own.voter[s].id, &unknown_voter) &&
            voters_find(theirs, &own.voter[s].id) < theirs->count)
            named |= 1U << s;
    return voters_are_enough(&c->leases->terms.sets, named);
}

/* An earlier process counts only if its history is the later one. Otherwise, each node that returns with an
 * old state file would empty the cluster. If the voters were declared lost, a node without a quorum is on the
 * side that has done so. */
static bool may_have_written(const struct cluster *c, const struct voter_message *m)
{
    const struct leases *l = c->leases;
    uint64_t own = l->memory.history;

    if (!leases_are_used(c) || c->left)
        return false;
    if (l->first || (merge_has_been_alone(c) && !histories_are_equal(own, c->options.memory.history)))
        return c->hooks.has_written == NULL || c->hooks.has_written(c->hooks.owner);
    if (own < m->history && voters_were_lost(&m->record, &l->record))
        return cluster_hears_voters(c);
    return (own > m->history && histories_are_equal(own, c->options.memory.history)) ||
           l->outage.had_quorum || cluster_heard_voters_since(c, l->terms.adopted_us + 1);
}

static void meet_other_history(struct cluster *c, const struct voter_message *m)
{
    uint64_t later = history_later(c->leases->memory.history, m->history);
    bool has_written = may_have_written(c, m);
    struct voters_record next;

    leases_bind_first(c);
    if (!has_written) {
        if (merge_has_been_alone(c))
            merge_give_way(c);
        leases_adopt(c, &m->record, m->history, VOTERS_OF_OTHER_HISTORY);
        return;
    }
    if (c->hooks.remember == NULL) /* this node will vote */
        later |= HISTORY_VOTES_WITHOUT_FILES;
    next = leading_pick_voters(c);
    next.number = voters_number_after_loss(&m->record);
    leases_adopt(c, &next, later, VOTERS_OF_TWO_HISTORIES);
    adverts_tell_all(c);
}

/* Returns the history with which this node continues under the sender's record. */
static uint64_t history_after(const struct cluster *c, const struct voter_message *m)
{
    if (history_is_known(m->history) && !history_shares_seeds(c, m))
        return m->history;
    return history_later(c->leases->memory.history, history_or_unnamed(m->history));
}

static void follow(struct cluster *c, const struct voter_message *m)
{
    struct leases *l = c->leases;
    enum voters_cause cause = VOTERS_FOLLOW;

    if (history_time(l->memory.history) > 0 && history_time(m->history) > 0 && !history_shares_seeds(c, m)) {
        cause = VOTERS_OF_OTHER_HISTORY;
        l->merges_until_us = cluster_now(c) + MERGE_LEASES * c->options.lease_us;
    } else if (m->record.number == l->record.number || (l->awaits_record && l->had_items)) {
        cause = VOTERS_ARE_FOREIGN;
    }
    leases_adopt(c, &m->record, history_after(c, m), cause);
}

void history_hear(struct cluster *c, const struct voter_message *m)
{
    const struct voters_record *own = &c->leases->record;

    if (m->record.number == 0 || !voters_replace(&m->record, own)) {
        if (m->record.number == own->number && (own->number == 0 || !voters_replace(own, &m->record)))
            agree(c, m);
    } else if (has_other_history(c, m) && !names_own_quorum(c, &m->record)) {
        meet_other_history(c, m);
    } else {
        follow(c, m);
    }
}
