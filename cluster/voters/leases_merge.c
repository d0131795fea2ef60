/* leases_merge.c - lets a node give up its own cluster when it finds another one
 *
 * A node that was started alone holds all granules, and is its own voter. A node with an old state file knows
 * voters that may no longer exist. Neither may impose this on a cluster that it joins, whose keys would be
 * lost. So until it has met its own cluster, such a node is *unattached*, and says so by its rank. Rules:
 * (1) An unattached node exchanges no table of holders that it could have made alone. Nodes of another
 * history ignore its record.
 * (2) If it meets a node of another cluster, the lower rank *gives way*, and for equal ranks the higher id.
 * The node that gives way drops its table, items, record and history, and joins like a new one.
 * (3) Clusters with the same seeds may have had the same clients. Between them, a node gives way only if it
 * has no items and the earlier history. leases_history.c decides all other cases. */
#include "cluster/voters/leases_inside.h"

static bool votes_alone(const struct cluster *c)
{
    return c->leases->record.count == 1 && !c->leases->unclear && leases_voter_is_self(c, 0);
}

enum merge_rank merge_rank(const struct cluster *c)
{
    const struct leases *l = c->leases;

    if (l->awaits_record)
        return RANK_GAVE_WAY;
    if (!l->is_attached && l->record.number > 0 && !l->had_items)
        return votes_alone(c) ? RANK_EMPTY : RANK_HAS_VOTERS;
    if (!l->is_attached && l->record.number == 0 && votes_alone(c))
        return l->had_items ? RANK_HAS_ITEMS : RANK_EMPTY;
    if (l->memory.history == HISTORY_NONE && !l->first && (leases_are_used(c) || holders_hash(c->table) == 0))
        return RANK_NEW;
    return RANK_MEMBER;
}

static bool is_unattached(enum merge_rank rank)
{
    return rank >= RANK_EMPTY;
}

bool merge_has_been_alone(const struct cluster *c)
{
    return c->leases != NULL && !c->leases->is_attached && votes_alone(c);
}

bool merge_withholds_table(const struct cluster *c)
{
    return merge_has_been_alone(c) && is_unattached(merge_rank(c));
}

bool merge_lacks_voters(const struct cluster *c)
{
    return leases_are_used(c) && c->leases->awaits_record && votes_alone(c);
}

void merge_ask(struct cluster *c)
{
    adverts_ask_unheard(c, cluster_now(c));
}

/* The rank must not change while two nodes compare theirs, or both could give way. A node that has given way
 * may serve alone again if the other cluster disappears. */
void merge_on_member(struct cluster *c)
{
    struct leases *l = c->leases;
    bool has_peers = membership_live(c->members) > 1;

    if (has_peers && !l->has_peers && !l->is_attached)
        l->had_items = c->hooks.has_items == NULL || c->hooks.has_items(c->hooks.owner);
    if (!has_peers && l->awaits_record)
        l->awaits_record = l->is_attached = false;
    l->has_peers = has_peers;
}

void merge_give_way(struct cluster *c)
{
    struct leases *l = c->leases;

    leases_bind_first(c);
    leases_forget_voters(c);
    spread_forget_table(c);
    l->is_attached = true;
    l->awaits_record = votes_alone(c);
    (void)cluster_settled(c); /* so that no further write is acknowledged */
}

enum verdict { UNDECIDED, STAYS, GIVES_WAY };

static enum verdict compare_ranks(const struct cluster *c, const struct node_id *other,
                                  enum merge_rank theirs)
{
    enum merge_rank own = merge_rank(c);

    if (!is_unattached(theirs))
        return GIVES_WAY;
    return (own != theirs ? own < theirs : node_id_compare(&c->self, other) > 0) ? GIVES_WAY : UNDECIDED;
}

/* Version 0.4.0 does not say whether a node is new. So only its record or its table shows that it has a
 * cluster. */
static enum verdict judge_old_version(const struct cluster *c, const struct node_id *other,
                                      const struct voter_message *m)
{
    struct vitals vitals;

    if (m->record.number > 0)
        return GIVES_WAY;
    if (membership_find(c->members, other, &vitals) == NULL || vitals.epoch == 0)
        return UNDECIDED;
    return vitals.table != 0 ? GIVES_WAY : STAYS;
}

static enum verdict judge(const struct cluster *c, const struct node_id *other, const struct voter_message *m)
{
    const struct leases *l = c->leases;
    uint64_t own = l->memory.history;

    if (m->list == l->list)
        return STAYS;
    if (m->rank == RANK_NEW || m->rank == RANK_GAVE_WAY)
        return adverts_are_complete(c) ? STAYS : UNDECIDED;
    if (l->record.number == 0) {
        if (m->history == HISTORY_UNTOLD)
            return judge_old_version(c, other, m);
        return history_shares_seeds(c, m) ? STAYS : compare_ranks(c, other, m->rank);
    }
    if (history_time(m->history) == 0 || histories_are_equal(own, m->history) ||
        (!votes_alone(c) && !is_unattached(m->rank) && voters_replace(&m->record, &l->record)))
        return STAYS;
    if (histories_share_seeds(own, m->history))
        return own < m->history ? GIVES_WAY : STAYS;
    return compare_ranks(c, other, m->rank);
}

void merge_hear(struct cluster *c, const struct node_id *from, const struct voter_message *m)
{
    struct leases *l = c->leases;
    enum verdict verdict = is_unattached(merge_rank(c)) ? judge(c, from, m) : STAYS;

    if (verdict == GIVES_WAY)
        merge_give_way(c);
    if (m->rank == RANK_GAVE_WAY && l->is_admitted && !history_lets_vote_by_id(c))
        history_let_all_vote(c); /* that node needs a record */
    if (!is_unattached(m->rank) || histories_are_equal(l->memory.history, m->history) ||
        merge_rank(c) == RANK_NEW || m->list == l->list)
        history_hear(c, m);
    l->is_attached |= verdict == STAYS;
}
