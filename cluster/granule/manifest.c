/* manifest.c - the holder's side of failover: computes its manifest, and fences a standby that has failed
 *
 * REPLICATION.md explains the protocol, and failover.c is the standby's side. */
#include "cluster/voters/leases_inside.h"

#include "server/base/check.h"

/* ---- the manifest ------------------------------------------------------- */

/* Returns true if this node has transferred the granule, and the recipient still pulls its items. */
static bool is_donor(const struct cluster *c, unsigned g)
{
    return c->granules[g].give != GIVE_NONE && c->granules[g].yielded.data_epoch.number > 0;
}

static void fill_manifest_entry(const struct cluster *c, unsigned g, struct manifest_entry *entry)
{
    const struct serving_lease *lease = &c->granules[g].lease;

    *entry = (struct manifest_entry){.transfer = c->granules[g].pull != PULL_NONE ? TRANSFER_RECIPIENT
                                                 : is_donor(c, g)                 ? TRANSFER_DONOR
                                                                                  : TRANSFER_NONE};
    if (lease_has_own_items(lease)) {
        entry->data_epoch = lease->data_epoch;
        entry->items_id = lease->items_id;
        if (c->granules[g].pull != PULL_NONE && c->granules[g].pull != PULL_FROM_STANDBY)
            entry->source = c->granules[g].source;
    } else if (is_donor(c, g)) {
        entry->data_epoch = data_epoch_before_transfer(&c->granules[g].yielded.data_epoch);
        entry->items_id = c->granules[g].yielded.items_id;
        entry->recipient = c->granules[g].recipient;
    }
}

void cluster_manifest(const struct cluster *c, struct manifest_entry *manifest,
                      uint64_t filled[GRANULES_MAX / 64])
{
    memset(filled, 0, sizeof c->active);
    if (!standbys_exist(c))
        return;
    FOR_EACH_ACTIVE (c, g) {
        if (!lease_has_own_items(&c->granules[g].lease) && c->granules[g].pull == PULL_NONE &&
            !is_donor(c, g))
            continue;
        fill_manifest_entry(c, g, &manifest[g]);
        granule_set_add(filled, g);
    }
}

static bool is_unannounced(const struct cluster *c, unsigned g)
{
    const struct serving_lease *lease = &c->granules[g].lease;

    return lease_has_own_items(lease) && !lease_runs(lease) &&
           data_epoch_compare(&lease->data_epoch, &c->granules[g].failover.announced) != 0;
}

void cluster_on_manifest_acked(struct cluster *c)
{
    bool has_waited = false;

    if (!standbys_exist(c))
        return;
    FOR_EACH_ACTIVE (c, g) {
        has_waited |= is_unannounced(c, g);
        c->granules[g].failover.announced = c->granules[g].lease.data_epoch;
        c->granules[g].must_announce_transfer = false;
    }
    if (has_waited)
        leases_now(c);
}

bool manifest_holds_back(const struct cluster *c, unsigned g)
{
    return standbys_exist(c) && is_unannounced(c, g);
}

/* A standby looks for a replica of the holder that its own table names. After a takeover, only this node can
 * tell it who the new holder is. */
static bool is_untold(const struct cluster *c, unsigned g)
{
    const struct serving_lease *lease = &c->granules[g].lease;

    return c->news_us != NEVER_US && lease_runs(lease) && lease->data_epoch.transfers == 0 &&
           rumours_has(c->news, g);
}

bool cluster_is_recovering(const struct cluster *c)
{
    if (!standbys_exist(c))
        return false;
    FOR_EACH_ACTIVE (c, g) {
        if (c->granules[g].failover.promotion != PROMOTION_NONE || c->granules[g].pull == PULL_AWAITS_OFFER ||
            c->granules[g].give == GIVE_AWAITS_SUCCESSOR || is_untold(c, g) ||
            lease_is_takeover(&c->granules[g].lease) || c->granules[g].pull == PULL_FROM_STANDBY ||
            (c->granules[g].give != GIVE_NONE &&
             !process_equals(&c->granules[g].recipient, &c->granules[g].yielded.to)))
            return true;
    }
    return false;
}

/* ---- fencing ------------------------------------------------------------ */

/* Returns true if the data epochs may be raised now. If it is this node that is cut off, its standby is
 * healthy and needs a valid manifest. So the node waits until a majority answers, or until its leases expire.
 * In the second case, it does not ask for the new epochs before a majority answers again (whose_turn()). A
 * stopping node also waits if the voters stop, because each of them saves the last epoch that it has granted.
 * If only a minority got the new one, there might be no epoch on which a majority agrees. */
static bool may_raise_epochs(const struct cluster *c)
{
    const struct leases *l = c->leases;
    uint32_t alive = 0;

    for (unsigned s = 0; s < l->record.count; s++) {
        const struct record *r = leases_who_has(c, s);

        alive |= (uint32_t)(r != NULL && r->state == MEMBER_ALIVE) << s;
    }
    FOR_EACH_ACTIVE (c, g)
        if (lease_runs(&c->granules[g].lease))
            return cluster_heard_voters_since(c, l->raise_us) &&
                   (!c->draining || voters_are_enough(&l->terms.sets, alive));
    return true;
}

/* The voters grant a transferred granule without waiting. So all that this node has promised under its
 * leases, such as near copies, must have expired before a standby learns of the transfer. */
static bool end_leases(struct cluster *c)
{
    struct leases *l = c->leases;

    if (cluster_now(c) < l->expiry_us)
        return false;
    for (unsigned g = 0; g < granules_of(c); g++)
        if (lease_runs(&c->granules[g].lease))
            serving_lease_end(&c->granules[g].lease);
    l->expiry_us = 0;
    leases_look(c);
    return true;
}

void failover_raise_epochs(struct cluster *c)
{
    struct leases *l = c->leases;

    if (!l->must_raise_epochs || !(l->expiry_us != 0 ? end_leases(c) : may_raise_epochs(c)))
        return;
    l->must_raise_epochs = false;
    c->has_changes = true;
    for (unsigned g = 0; g < granules_of(c); g++) {
        serving_lease_lapse(&l->terms, &c->granules[g].lease, cluster_now(c));
        if (lease_runs(&c->granules[g].lease))
            serving_lease_raise_epoch(&l->terms, &c->granules[g].lease);
        else if (lease_has_own_items(&c->granules[g].lease))
            /* The voters get no release and keep their grants, so the standby has no head start. */
            (void)serving_lease_release(&c->granules[g].lease);
    }
}

void cluster_raise_epochs(struct cluster *c)
{
    if (!leases_are_used(c))
        return;
    c->leases->must_raise_epochs = true;
    c->leases->raise_us = cluster_now(c);
    failover_raise_epochs(c);
    leases_now(c);
}

void cluster_transfer_to_self(struct cluster *c)
{
    struct leases *l = c->leases;

    if (!leases_are_used(c))
        return;
    CHECK(!l->must_raise_epochs && l->expiry_us == 0);
    l->expiry_us = cluster_now(c);
    for (unsigned g = 0; l->bound && g < granules_of(c); g++)
        if (lease_runs(&c->granules[g].lease) && l->until_us[g] > l->expiry_us)
            l->expiry_us = l->until_us[g];
    cluster_raise_epochs(c);
}

void cluster_set_replication(struct cluster *c, bool needs_replica, bool defers_fence)
{
    if (c->leases == NULL)
        return;
    c->leases->needs_replica = needs_replica;
    c->leases->defers_fence = defers_fence;
}

bool fence_is_deferred(const struct cluster *c)
{
    return standbys_exist(c) && c->leases->defers_fence;
}

/* No manifest covers the new data epoch at first. And the later one is usually a standby's failed claim,
 * which will be withdrawn. */
bool manifest_must_outbid(struct cluster *c, unsigned g, int64_t now)
{
    struct leases *l = c->leases;
    bool is_outbid = serving_lease_is_outbid(&l->terms, &c->granules[g].lease, now);
    struct failover *failover = &c->granules[g].failover;

    if (!l->needs_replica || !standbys_exist(c))
        return is_outbid;
    if (!is_outbid || l->defers_fence)
        failover->outbid_us = 0;
    else if (failover->outbid_us == 0)
        failover->outbid_us = now;
    return failover->outbid_us != 0 && now - failover->outbid_us >= WITHDRAWAL_LEASES * c->options.lease_us;
}

bool cluster_has_raised_epochs(const struct cluster *c)
{
    if (leases_are_used(c) && c->leases->must_raise_epochs)
        return false;
    FOR_EACH_ACTIVE (c, g)
        if (lease_runs(&c->granules[g].lease) && !leases_vouched(c, g))
            return false;
    return true;
}
