/* leases_save.c - what a node keeps in a file while the whole cluster is stopped
 *
 * If no other node can take the granules of a stopping node, it saves their items. For the voters, this is a
 * transfer from this process to the next one of the same node (serving_lease_save()). So the next process may
 * serve them only if a majority of the voters vouches that no other node has served the granule since. The
 * voters stop, too, and may have no vote file (leases_sync.c). So each of them saves its entries
 * (voter_keep()).
 *
 * After the start, the voters hold these granules for HOLD_LEASES, because the node that has saved the items
 * may start later than they do. After that, or if that node is back without them (voter_on_return()), other
 * nodes can begin without the items.
 *
 * Both parts are protected like everything that the voters know: a file is used only once, and an old copy of
 * it is worth nothing, because a majority of the voters has later entries, or none. */
#include <stdlib.h>

#include "server/base/check.h"

#include "cluster/voters/leases_inside.h"

enum { HOLD_LEASES = 15 };

/* ---- the stop --------------------------------------------------------------- */

/* Returns true if all items of the granule that the store has are valid. If they are not, the threads drop
 * them as soon as a view says that this node serves the granule. `items_id` comes from the last view. */
static bool has_valid_items(const struct cluster *c, unsigned g)
{
    const struct serving_lease *lease = &c->granules[g].lease;

    return lease_has_own_items(lease) && lease->items_id == c->leases->items_id[g] &&
           (!lease_runs(lease) || c->state.view->holder[g] == c->state.self);
}

/* From now on, no view changes what this node serves. So no lease may begin for invalid items: they would be
 * saved like valid ones. */
void leases_leave(struct cluster *c)
{
    struct leases *l = c->leases;

    if (!cluster_is_bound(c))
        return;
    l->took_majority = leading_is_needed(c);
    l->may_have_taken_majority = leading_may_be_needed(c);
    /* Without a majority, this node leaves at once. So it may not know yet that the others stop, too. */
    l->will_save = c->hooks.saves != NULL && c->hooks.saves(c->hooks.owner) &&
                   (!adverts_others_stay(c) || !cluster_has_quorum(c));
    for (unsigned g = 0; l->will_save && g < granules_of(c); g++)
        if (!has_valid_items(c, g))
            serving_lease_drop(&c->granules[g].lease);
}

static unsigned place_of(const struct cluster *c)
{
    return seeds_find(c, &membership_own_record(c->members)->address);
}

size_t cluster_kept_bytes(unsigned granules)
{
    return sizeof(struct cluster_kept) + granules * sizeof(struct kept_granule);
}

bool cluster_will_save(const struct cluster *c)
{
    return cluster_is_bound(c) && c->left && c->leases->will_save;
}

struct cluster_kept *cluster_keep(struct cluster *c)
{
    struct leases *l = c->leases;
    struct cluster_kept *k;

    if (!cluster_will_save(c) || (k = calloc(1, cluster_kept_bytes(granules_of(c)))) == NULL)
        return NULL;
    cluster_remembered(c, l->saves); /* the last record is in the state file now, or this node has none */
    k->id = c->self;
    k->granules = granules_of(c);
    k->list = l->voter.list;
    k->place = place_of(c);
    for (unsigned g = 0; g < k->granules; g++) {
        k->granule[g].voter = voter_keep(&l->voter, g);
        if (!lease_is_takeover(&c->granules[g].lease))
            k->granule[g].items = serving_lease_save(&c->granules[g].lease);
    }
    return k;
}

/* ---- the next start ------------------------------------------------------------ */

void cluster_recall(struct cluster *c, struct cluster_kept *kept, uint32_t *items_id)
{
    struct leases *l = c->leases;

    CHECK(!c->started);
    memset(items_id, 0, granules_of(c) * sizeof *items_id);
    if (!cluster_is_bound(c) || kept->granules != granules_of(c)) {
        free(kept);
        return;
    }
    l->kept = kept;
    for (unsigned g = 0; g < granules_of(c); g++) {
        const struct data_epoch *data_epoch = &kept->granule[g].items;

        granule_activate(c, g);
        if (data_epoch->number > 0 &&
            serving_lease_receive(&c->granules[g].lease, LEASE_ASKS_WITH_FILE, data_epoch, 0))
            items_id[g] = l->items_id[g] = c->granules[g].lease.items_id;
    }
}

/* Returns true if the entries are those of this voter. If the voters have changed since, it has not heard of
 * it, and begins without its entries. */
static bool fits(const struct cluster *c, const struct cluster_kept *k)
{
    return k->list == c->leases->list && (c->leases->record.number > 0 ? node_id_equals(&k->id, &c->self)
                                                                       : k->place < c->options.voter_count);
}

void leases_recall_voter(struct cluster *c)
{
    struct leases *l = c->leases;
    bool recalls = l->kept != NULL && fits(c, l->kept);

    for (unsigned g = 0; recalls && g < granules_of(c); g++)
        voter_recall(&l->voter, g, &l->kept->granule[g].voter, HOLD_LEASES * c->options.lease_us);
    if (recalls && l->record.number == 0)
        l->recalled = (struct recalled_place){.is_unchecked = true, .place = l->kept->place};
    free(l->kept);
    l->kept = NULL;
}

/* In record 0, a voter is known by its address. So this node must not answer with the entries that it had at
 * another address. */
bool leases_know_place(struct cluster *c)
{
    struct leases *l = c->leases;
    unsigned place;

    if (!l->recalled.is_unchecked)
        return true;
    if ((place = place_of(c)) == c->options.voter_count && l->voted_record == 0)
        return false;
    if (place != l->recalled.place)
        voter_forget(&l->voter);
    l->recalled.is_unchecked = false;
    return true;
}

/* The voters may have been started a little later than this node. */
int64_t leases_held_until_us(const struct cluster *c)
{
    return c->leases->started_us + (HOLD_LEASES + 2) * c->options.lease_us;
}

bool leases_wait_for_items(struct cluster *c)
{
    struct leases *l = c->leases;
    int64_t now = cluster_now(c);

    if (voters_are_joint(&l->record) && l->voter.no_quorum_us != 0 &&
        now - l->voter.no_quorum_us < c->options.lease_us)
        return true;
    if (now >= leases_held_until_us(c))
        return false;
    for (unsigned g = 0; g < granules_of(c); g++)
        if (c->state.view->holder[g] == NOBODY)
            l->whole_us = now;
    return now - l->whole_us < c->options.lease_us;
}

bool leases_saved(const struct cluster *c, unsigned g)
{
    return leases_are_used(c) && c->granules[g].lease.state == LEASE_ASKS_WITH_FILE &&
           cluster_life(c, &holders_at(c->table, g)->holder) != HOLDER_LIVES;
}
