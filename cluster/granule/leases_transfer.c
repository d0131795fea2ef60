/* leases_transfer.c - passes the data epoch of a granule from the donor to the recipient
 *
 * This is a lease transfer. The recipient asks the donor for the data epoch, because the voters vouch for the
 * items only under that epoch. */
#include "server/base/check.h"

#include "cluster/voters/leases_inside.h"

void leases_yield(struct cluster *c, unsigned g, const struct node_process *to)
{
    if (!leases_are_used(c))
        return;
    c->granules[g].yielded = (struct yielded){.to = *to, .items_id = c->granules[g].lease.items_id};
    c->granules[g].yielded.data_epoch = serving_lease_give(&c->granules[g].lease);
    c->granules[g].must_announce_transfer = standbys_exist(c) && c->granules[g].yielded.data_epoch.number > 0;
    c->granules[g].is_served = false;
}

/* Voters that have granted a claim refuse the donor's data epoch until it is withdrawn. The claim stays open
 * if its holder is still dead, or if this node already serves a part of the replica (rule 8 of voter.h). */
void leases_given(struct cluster *c, unsigned g)
{
    if (!leases_are_used(c) || lease_runs(&c->granules[g].lease))
        return;
    if (lease_is_takeover(&c->granules[g].lease)) {
        if (cluster_life(c, &c->granules[g].failover.claim.dead) == HOLDER_LIVES &&
            !wait_for_voters(c, g, cluster_now(c)))
            failover_review(c, g, SERVING_LEASE_BEGIN);
        return;
    }
    c->granules[g].lease.since_us = 0; /* the wait for the data epoch begins only now */
    if (c->granules[g].lease.state != LEASE_IDLE)
        granule_release(c, g);
}

/* If this node needs leases, it pulls no items before it knows their data epoch, so `pull` still has the
 * donor. If it needs no leases, it may already have pulled everything. Then the table still says which node
 * was the donor. */
const struct node_process *leases_donor(const struct cluster *c, unsigned g)
{
    const struct held *held = holders_at(c->table, g);
    struct vitals vitals;

    if (c->granules[g].lease.state != LEASE_IDLE)
        return &no_process;
    if (c->leases->bound || c->granules[g].pull != PULL_NONE)
        return &c->granules[g].source;
    if (!cluster_is_self(c, &held->holder) || cluster_is_self(c, &held->source) ||
        cluster_life(c, &held->source) != HOLDER_LIVES ||
        membership_find(c->members, &held->source.id, &vitals) == NULL || vitals.voters == 0)
        return &no_process;
    return &held->source;
}

static void fetch(struct cluster *c, unsigned g)
{
    const struct node_process *donor = leases_donor(c, g);
    struct grant_message m = {
        .type = GRANT_FETCH, .asker = c->leases->terms.self, .asked_us = cluster_now(c)};
    struct grant_item item = {.granule = g};
    uint8_t room[DATAGRAM_MAX];
    struct grant_writer w;

    /* Asks with one message for all granules that came from the same node. */
    grant_write(&w, room, sizeof room, granules_of(c), &m);
    for (unsigned i = 0; i < granules_of(c); i++) {
        item.granule = i;
        if (process_equals(leases_donor(c, i), donor) && !grant_write_item(&w, &item)) {
            cluster_send(c, &donor->id, grant_written(&w));
            grant_write(&w, room, sizeof room, granules_of(c), &m);
            grant_write_item(&w, &item);
        }
    }
    cluster_send(c, &donor->id, grant_written(&w));
}

/* Sends data epochs to the recipient of the granules. This is allowed only after this node has stopped
 * serving them. */
void leases_tell_data_epochs(struct cluster *c, const struct message_sender *from,
                             const struct grant_message *m)
{
    struct grant_message reply = {.type = GRANT_GIVEN, .asker = m->asker, .asked_us = m->asked_us};
    uint8_t room[DATAGRAM_MAX];
    struct grant_writer w;

    if (!leases_are_used(c) || !cluster_settled(c))
        return;
    grant_write(&w, room, sizeof room, granules_of(c), &reply);
    for (unsigned i = 0; i < m->count; i++) {
        struct grant_item item = grant_message_item(m, i);
        struct yielded *y = &c->granules[item.granule].yielded;
        if (c->granules[item.granule].must_announce_transfer && standbys_exist(c))
            continue; /* the other node asks again */
        if (c->leases->has_standbys && !node_id_equals(&y->to.id, &from->id))
            continue; /* the request is for an earlier process of this node, whose standby has the items */
        if (node_id_equals(&y->to.id, &from->id) && (y->process == 0 || y->process == m->asker)) {
            y->process = m->asker;
            item.data_epoch = y->data_epoch;
        }
        CHECK(grant_write_item(&w, &item));
    }
    if (w.count > 0)
        c->out.send_datagram(c->out.ctx, &from->address, grant_written(&w));
}

/* Handles the answer of a previous holder. If it has no items for this node, the granule begins empty. */
void leases_take_data_epochs(struct cluster *c, const struct message_sender *from,
                             const struct grant_message *m)
{
    int64_t now = c->leases->round_us = cluster_now(c);

    for (unsigned i = 0; i < m->count; i++) {
        struct grant_item item = grant_message_item(m, i);
        const struct node_process *donor = leases_donor(c, item.granule);
        if (!node_id_equals(&donor->id, &from->id) || cluster_life(c, donor) == HOLDER_UNKNOWN)
            continue;
        if (item.data_epoch.number == 0 || !failover_receive(c, item.granule, &item.data_epoch, now))
            leases_begin_empty(c, item.granule);
    }
}

/* Asks each donor for the data epochs of the granules that it has transferred to this node. */
void leases_fetch(struct cluster *c)
{
    FOR_EACH_CHANGING (c, g) {
        const struct node_process *donor = leases_donor(c, g);
        bool first = donor->boots > 0;
        for (unsigned i = g; first && i-- > 0;) /* backwards, because a match is usually near */
            first = !process_equals(leases_donor(c, i), donor);
        if (first)
            fetch(c, g);
    }
}
