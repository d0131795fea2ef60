/* leases_loss.c - notices that a granule goes on without its items, and tells the other nodes
 *
 * A node that returns with outdated items must know whether they are the last copy. Their data epoch does not
 * say so, because a failover raises it, too. So the new holder raises the granule's loss count (holders.h).
 * The holder does so only once it has the lease, because a standby may still win before that. */
#include "cluster/voters/leases_inside.h"

static bool is_reported(const struct cluster *c, unsigned g, bool had_holder)
{
    return c->hooks.lost != NULL && c->hooks.lost(c->hooks.owner, g, had_holder);
}

/* A node that has left as planned reports by itself what it could not hand over. */
static bool has_failed(const struct cluster *c, const struct node_process *process)
{
    return process->boots > 0 && cluster_life(c, process) == HOLDER_DEAD &&
           membership_find(c->members, &process->id, NULL)->state != MEMBER_LEFT;
}

void loss_expect(struct cluster *c, unsigned g)
{
    c->granules[g].loss = (struct granule_loss){.items_id = c->granules[g].lease.items_id,
                                                .is_pending = true,
                                                .had_holder = holders_at(c->table, g)->version > 0};
}

void loss_give_up_on(struct cluster *c, unsigned g, const struct node_process *process)
{
    if (!has_failed(c, process))
        return;
    if (cluster_is_bound(c))
        loss_expect(c, g);
    else
        (void)is_reported(c, g, true);
}

/* The loss count stays, because the old copies of the replicated items must not be set aside. */
void loss_use_replica(struct cluster *c, unsigned g)
{
    if (c->hooks.failed_over != NULL)
        c->hooks.failed_over(c->hooks.owner, g);
}

void loss_confirm(struct cluster *c, unsigned g)
{
    struct granule_loss *loss = &c->granules[g].loss;

    if (!loss->is_pending || !lease_runs(&c->granules[g].lease))
        return;
    loss->is_pending = false;
    loss->is_counted = loss->items_id == c->granules[g].lease.items_id && is_reported(c, g, loss->had_holder);
    loss_announce(c, g);
}

/* Without standbys, each takeover is a loss, and the other nodes need the count only for CORRAL WHY. */
void loss_announce(struct cluster *c, unsigned g)
{
    struct held held = *holders_at(c->table, g);

    if (!cluster_is_bound(c) || !c->granules[g].loss.is_counted ||
        c->granules[g].loss.items_id != c->granules[g].lease.items_id || !cluster_is_self(c, &held.holder))
        return;
    held.version = holders_after_loss(held.version);
    if (!holders_merge(c->table, g, &held))
        return;
    if (held.source.boots > 0) { /* the donor is about to drop its items */
        c->granules[g].tell = held.source;
        c->to_tell = true;
    }
    spread_news(c, g);
    cluster_changed(c, CLUSTER_CLAIMED, NULL);
}
