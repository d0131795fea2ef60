/* failover.c - a node has died, and this one has its replica or needs the rest of its items
 *
 * REPLICATION.md explains the protocol, and manifest.c is the holder's side. Several nodes may be able to
 * claim a granule, and if they asked at once, they could split the vote. So they take turns, as replicas do
 * by their rank in Redis Cluster: first the standby, then a second standby, and then the owner. */
#include "cluster/voters/leases_inside.h"

#include "server/base/check.h"

/* These count in quarters of a lease. The standby has won after one lease at the latest. */
enum {
    SECOND_WAITS = 5,
    OTHERS_WAIT = 6, /* also a recipient, for the offer of its donor's standby */
    CLAIM_LASTS = 8,
    DONOR_WAITS = 24, /* for the node that replaces its dead recipient */
};

/* How much longer than a lease a recipient waits for the data epoch. Its donor may have to fence a standby
 * first, or may have died unnoticed. Neither takes less time if the leases are short. */
enum { DATA_EPOCH_WAITS_US = 8 * 1000 * 1000 };

static int64_t after(const struct cluster *c, int64_t since_us, int quarters)
{
    return since_us + c->options.lease_us / 4 * quarters;
}

static int64_t offer_deadline_us(const struct cluster *c, const struct granule *granule)
{
    return after(c, granule->donor_died_us, OTHERS_WAIT) + wait_for_return_us(c, &granule->source);
}

static bool have_passed(const struct cluster *c, int64_t since_us, int quarters)
{
    return cluster_now(c) >= after(c, since_us, quarters);
}

static bool waits(struct cluster *c, unsigned g, enum wait_reason reason, int64_t until_us)
{
    return granule_waits(&c->granules[g], reason, until_us, cluster_now(c));
}

static bool is_dead(const struct cluster *c, const struct node_process *process)
{
    return process->boots > 0 && cluster_life(c, process) == HOLDER_DEAD;
}

static void set_promotion(struct cluster *c, unsigned g, const struct node_process *dead,
                          enum promotion promotion)
{
    struct failover *failover = &c->granules[g].failover;

    if (failover->promotion != PROMOTION_NONE)
        c->hooks.takes_over(c->hooks.owner, g, &failover->predecessor, PROMOTION_NONE);
    failover->promotion = promotion;
    failover->predecessor = *dead;
    failover->items_id = c->granules[g].lease.items_id;
    if (promotion != PROMOTION_NONE)
        c->hooks.takes_over(c->hooks.owner, g, dead, promotion);
}

/* ---- claiming a granule ------------------------------------------------- */

/* If the whole cluster stops, a holder that has left has saved its items, also those without a copy. They
 * would become invalid if this node served the granule. */
static bool has_saved(const struct cluster *c, const struct node_process *holder)
{
    return c->draining && membership_find(c->members, &holder->id, NULL)->state == MEMBER_LEFT &&
           !adverts_others_stay(c);
}

static bool has_manifest_entry(const struct cluster *c, unsigned g, const struct node_process *process,
                               struct manifest_entry *entry)
{
    return is_dead(c, process) && !has_saved(c, process) &&
           c->hooks.manifest_entry(c->hooks.owner, process, g, entry);
}

/* Finds the replica with which this node may claim the granule. The table of holders may name a recipient
 * that the manifest does not list. That recipient has not got the data epoch then, so it cannot serve. */
static bool find_replica(const struct cluster *c, unsigned g, struct claim *claim)
{
    const struct held *held = holders_at(c->table, g);

    *claim = (struct claim){.dead = held->holder, .has_replica = true};
    if (!has_manifest_entry(c, g, &held->holder, &claim->manifest_entry)) {
        claim->dead = held->source;
        if (!has_manifest_entry(c, g, &held->source, &claim->manifest_entry) ||
            claim->manifest_entry.recipient.boots > 0)
            return false;
    }
    return data_epoch_compare(&c->granules[g].failover.refused, &claim->manifest_entry.data_epoch) != 0 ||
           (c->granules[g].failover.claim.may_resume && process_equals(&claim->dead, &c->leases->succeeded));
}

bool leases_may_take_over(const struct cluster *c, unsigned g)
{
    struct claim claim;

    return granule_may_name_dead(c, g) && standbys_exist(c) && find_replica(c, g, &claim);
}

bool failover_will_claim(const struct cluster *c, unsigned g)
{
    return standbys_exist(c) && (lease_is_takeover(&c->granules[g].lease) ||
                                 (!lease_runs(&c->granules[g].lease) && leases_may_take_over(c, g)));
}

/* All threads must know that the old items are invalid, like in leases_begin_empty(). */
static void begin(struct cluster *c, unsigned g, const struct claim *claim)
{
    struct failover *failover = &c->granules[g].failover;
    struct serving_lease *lease = &c->granules[g].lease;
    uint64_t rank = claim->manifest_entry.data_epoch.number +
                    (uint64_t)NUMBERS_PER_FENCE * claim->manifest_entry.fence_count;

    CHECK(!lease_runs(lease) && claim->manifest_entry.data_epoch.number > 0);
    if (!cluster_settled(c))
        return;
    if (rank > lease->highest.number)
        lease->highest = (struct data_epoch){.number = rank};
    failover->claim = *claim;
    failover->claim.since_us = cluster_now(c);
    failover->offer = (struct claim){0};
    granule_activate(c, g);
    serving_lease_take_over(&c->leases->terms, lease, &failover->claim.manifest_entry.data_epoch,
                            failover->claim.since_us);
}

/* Returns true if the holder is dead, but may still return with its items. */
static bool awaits_holder(struct cluster *c, unsigned g)
{
    int64_t since_us = c->granules[g].failover.holder_died_us;

    return since_us != 0 &&
           waits(c, g, WAIT_HOLDER, since_us + wait_for_return_us(c, &holders_at(c->table, g)->holder));
}

bool failover_decide(struct cluster *c, unsigned g)
{
    const struct held *held = holders_at(c->table, g);
    struct granule *granule = &c->granules[g];
    struct failover *failover = &granule->failover;
    int64_t since_us = granule->lease.since_us;
    struct claim claim;

    if (!standbys_exist(c))
        return false;
    if (find_replica(c, g, &claim)) {
        if (failover->replica_found_us < since_us) /* a recipient may have wanted it before the death */
            failover->replica_found_us = cluster_now(c);
        if (!claim.manifest_entry.is_second ||
            !waits(c, g, WAIT_FIRST_STANDBY, after(c, failover->replica_found_us, SECOND_WAITS)))
            begin(c, g, &claim);
        return true;
    }
    if (granule->pull == PULL_AWAITS_OFFER) /* only follow_source() ends this wait */
        return granule_waits(granule, WAIT_OFFER, offer_deadline_us(c, granule), INT64_MIN);
    if (leases_donor(c, g)->boots > 0)
        return waits(c, g, WAIT_DATA_EPOCH,
                     since_us + c->options.lease_us + DATA_EPOCH_WAITS_US +
                         wait_for_return_us(c, &granule->source));
    /* A new node may have no record of the dead holder. It need not wait for its turn, because claims_wants()
     * has already waited until the members were calm. But a donor may not know this node yet, so its offer
     * needs time. */
    if (cluster_life(c, &held->holder) == HOLDER_LIVES || held->holder.boots == 0)
        return false;
    if ((is_dead(c, &held->holder) ||
         (held->source.boots > 0 && cluster_life(c, &held->source) == HOLDER_LIVES)) &&
        waits(c, g, WAIT_STANDBY, after(c, since_us, OTHERS_WAIT)))
        return true;
    claim = failover->offer; /* a donor repeats it for as long as it has the items */
    if (!process_equals(&claim.dead, &held->holder) || have_passed(c, claim.since_us, DONOR_WAITS) ||
        data_epoch_compare(&claim.manifest_entry.data_epoch, &failover->refused_offer) == 0)
        return awaits_holder(c, g);
    begin(c, g, &claim);
    return true;
}

/* This node may once have had items with a higher data epoch, which no majority has learnt. It must not use a
 * lower one, so it claims the transferred granule through the failover path, as a recipient's standby
 * would. */
bool failover_receive(struct cluster *c, unsigned g, const struct data_epoch *transfer, int64_t now)
{
    struct serving_lease *lease = &c->granules[g].lease;

    granule_activate(c, g);
    if (serving_lease_receive(lease, LEASE_ASKS_WITH_ITEMS, transfer, now)) {
        c->granules[g].failover.transfer = *transfer;
        return true;
    }
    if (!standbys_exist(c) || lease_runs(lease) || c->granules[g].pull == PULL_NONE ||
        data_epoch_compare(transfer, &c->granules[g].failover.refused_offer) == 0)
        return false;
    begin(c, g,
          &(struct claim){.manifest_entry = {.data_epoch = *transfer, .source = c->granules[g].source},
                          .is_transfer = true});
    return true;
}

/* Returns true if the claim has only failed because a holder that counts as dead still renews its leases. */
static bool may_succeed_later(struct cluster *c, unsigned g)
{
    const struct serving_lease *lease = &c->granules[g].lease;
    bool is_held = false;

    for (unsigned v = 0; v < c->leases->terms.voters; v++)
        is_held |= lease->answers[v].said == SAID_HELD;
    return is_held && !serving_lease_is_hopeless(&c->leases->terms, lease) && awaits_holder(c, g);
}

/* Returns true if the other votes may have gone to an older standby, which is about to withdraw. */
static bool outranks_rivals(const struct cluster *c, const struct granule *granule)
{
    return granule->failover.claim.manifest_entry.fence_count > 0 &&
           is_dead(c, &granule->failover.claim.dead) &&
           granule->lease.highest.number == granule->lease.data_epoch.number &&
           !serving_lease_is_hopeless(&c->leases->terms, &granule->lease);
}

void failover_review(struct cluster *c, unsigned g, enum serving_lease_advice advice)
{
    struct serving_lease *lease = &c->granules[g].lease;
    struct failover *failover = &c->granules[g].failover;
    struct claim *claim = &failover->claim;

    CHECK(lease->state == LEASE_ASKS_WITH_REPLICA); /* after a withdrawal, the voters vouch for the holder */
    if (!cluster_has_quorum(c))
        claim->since_us = cluster_now(c);
    if ((advice == SERVING_LEASE_GO_ON || outranks_rivals(c, &c->granules[g])) &&
        waits(c, g, WAIT_TAKEOVER, after(c, claim->since_us, CLAIM_LASTS)))
        return;
    /* A holder that is back may fail again. */
    if (claim->is_transfer || (cluster_life(c, &claim->dead) != HOLDER_LIVES && !may_succeed_later(c, g)))
        *(claim->has_replica ? &failover->refused : &failover->refused_offer) = lease->copied;
    claim->may_resume = claim->has_replica && !failover_claims_rest(c, g) &&
                        !serving_lease_is_hopeless(&c->leases->terms, lease);
    failover->withdrawn = lease->data_epoch;
    failover->withdraws_us = cluster_now(c) + WITHDRAWAL_LEASES * c->options.lease_us;
    granule_release(c, g);
    c->granules[g].released = (struct data_epoch){0}; /* a release could overtake the withdrawal */
    if (claim->is_transfer || c->granules[g].pull != PULL_FROM_DONOR) /* a donor gets its whole time */
        lease->since_us = claim->has_replica ? claim->since_us : 1;   /* an offer follows the others' turn */
    leases_soon(c);
}

void failover_won(struct cluster *c, unsigned g)
{
    struct failover *failover = &c->granules[g].failover;
    struct node_process source = failover->claim.manifest_entry.source;
    bool was_donor =
        cluster_is_self(c, &source) && process_equals(&c->granules[g].recipient, &failover->claim.dead);

    CHECK(data_epoch_compare(&c->granules[g].lease.copied, &failover->claim.manifest_entry.data_epoch) == 0);
    serving_lease_enter(&c->granules[g].lease, LEASE_SERVING);
    if (was_donor) /* the items that the dead node has not pulled are valid again */
        c->granules[g].lease.items_id = c->granules[g].yielded.items_id;
    loss_give_up_on(c, g, &source);
    if (failover->claim.has_replica && !failover->claim.is_transfer)
        loss_use_replica(c, g);
    if (cluster_is_self(c, &source) || cluster_life(c, &source) != HOLDER_LIVES)
        source = no_process;
    claims_won(c, g, &source);
    if (failover->claim.has_replica) {
        c->leases->succeeded = failover->claim.dead;
        c->leases->succeeded_us = cluster_now(c);
    }
    failover->transfer =
        failover->claim.is_transfer ? failover->claim.manifest_entry.data_epoch : (struct data_epoch){0};
    /* After an offer, this node may still have a stale replica of the dead node. */
    set_promotion(c, g, &failover->claim.dead,
                  failover->claim.has_replica ? PROMOTION_SERVED : PROMOTION_NONE);
}

bool failover_claims_rest(const struct cluster *c, unsigned g)
{
    return lease_is_takeover(&c->granules[g].lease) && c->granules[g].failover.claim.has_replica &&
           process_equals(&c->granules[g].failover.claim.dead, &c->leases->succeeded);
}

bool failover_is_promoting(const struct cluster *c, unsigned g)
{
    return standbys_exist(c) && (c->granules[g].failover.promotion == PROMOTION_SERVED ||
                                 c->granules[g].failover.promotion == PROMOTION_PULLED);
}

bool failover_keep_source(const struct cluster *c, unsigned g)
{
    return standbys_exist(c) && c->source[g] != NOBODY &&
           c->granules[g].lease.items_id == c->leases->items_id[g];
}

void cluster_brought(struct cluster *c, uint16_t granule)
{
    if (!failover_is_promoting(c, granule))
        return;
    set_promotion(c, granule, &no_process, PROMOTION_NONE);
    cluster_publish_soon(c);
}

/* ---- a donor or a recipient has died ------------------------------------ */

static void follow_source(struct cluster *c, unsigned g)
{
    struct granule *granule = &c->granules[g];
    enum holder_life life = cluster_life(c, &granule->source);
    bool may_wait = standbys_exist(c) && life == HOLDER_DEAD && granule->pull != PULL_FROM_STANDBY;

    if (life == HOLDER_LIVES && granule->pull == PULL_AWAITS_OFFER)
        pull_enter(granule, PULL_FROM_DONOR);
    /* A claim may have reached a new node at the old holder's address. WAIT_DATA_EPOCH limits this wait. */
    if (life == HOLDER_LIVES || (life == HOLDER_UNKNOWN && granule->pull == PULL_FROM_DONOR &&
                                 cluster_is_bound(c) && !lease_has_own_items(&granule->lease)))
        return;
    if (may_wait && granule->pull == PULL_FROM_DONOR) {
        pull_enter(granule, PULL_AWAITS_OFFER);
        granule->donor_died_us = cluster_now(c);
    }
    if (!may_wait || cluster_now(c) >= offer_deadline_us(c, granule)) {
        c->counters.pulls_given_up++;
        loss_give_up_on(c, g, &granule->source);
        pull_end(granule);
    }
}

static void follow_recipient(struct cluster *c, unsigned g)
{
    struct granule *granule = &c->granules[g];
    bool may_wait = standbys_exist(c) && granule->yielded.data_epoch.number > 0;

    if (cluster_life(c, &granule->recipient) == HOLDER_LIVES) {
        if (granule->give == GIVE_AWAITS_SUCCESSOR)
            give_enter(granule, GIVE_TO_RECIPIENT);
        return;
    }
    if (may_wait && granule->give == GIVE_TO_RECIPIENT) {
        give_enter(granule, GIVE_AWAITS_SUCCESSOR);
        granule->recipient_died_us = cluster_now(c);
    }
    if (!may_wait || cluster_now(c) >= after(c, granule->recipient_died_us, DONOR_WAITS) +
                                           wait_for_return_us(c, &granule->recipient))
        give_end(c, g);
}

/* Stops using a replica if its items are not needed any more. */
static void follow_promotion(struct cluster *c, unsigned g)
{
    const struct granule *granule = &c->granules[g];

    if (granule->failover.promotion == PROMOTION_OFFERED
            ? granule->give == GIVE_NONE
            : failover_is_promoting(c, g) && granule->failover.items_id != granule->lease.items_id)
        set_promotion(c, g, &no_process, PROMOTION_NONE);
}

void failover_follow(struct cluster *c, unsigned g)
{
    if (c->granules[g].pull != PULL_NONE)
        follow_source(c, g);
    if (c->granules[g].give != GIVE_NONE)
        follow_recipient(c, g);
    if (standbys_exist(c))
        follow_promotion(c, g);
}

/* ---- offers ------------------------------------------------------------- */

/* This node is the recipient, and the donor's standby offers the rest of the items. Returns true if this node
 * accepts them. `mark` is the fence count in that standby's manifest. */
static bool accepts_replica(struct cluster *c, const struct grant_item *item)
{
    unsigned g = item->granule;
    struct failover *failover = &c->granules[g].failover;
    struct serving_lease *lease = &c->granules[g].lease;

    if (c->granules[g].pull != PULL_AWAITS_OFFER || !is_dead(c, &c->granules[g].source) ||
        item->mark < c->hooks.fence_count(c->hooks.owner, &c->granules[g].source))
        return false;
    if (lease->state == LEASE_IDLE
            ? !serving_lease_receive(lease, LEASE_ASKS_WITH_ITEMS, &item->data_epoch, cluster_now(c))
            : data_epoch_compare(&failover->transfer, &item->data_epoch) != 0)
        return false;
    cluster_changed(c, CLUSTER_CLAIMED, NULL);
    leases_soon(c);
    return true;
}

static void hear(struct cluster *c, const struct node_process *from, const struct grant_item *item)
{
    unsigned g = item->granule;
    struct failover *failover = &c->granules[g].failover;
    struct node_process dead = c->granules[g].source;

    if (item->flags == GRANT_UNUSED) {
        if (process_equals(from, &failover->stale_donor))
            return;
        failover->offer = (struct claim){.since_us = cluster_now(c),
                                         .dead = holders_at(c->table, g)->holder,
                                         .manifest_entry = {.data_epoch = item->data_epoch, .source = *from}};
    } else if (accepts_replica(c, item)) {
        loss_use_replica(c, g);
        if (cluster_is_self(c, from)) {
            pull_end(&c->granules[g]);
            set_promotion(c, g, &dead, PROMOTION_PULLED);
        } else {
            pull_enter(&c->granules[g], PULL_FROM_STANDBY);
            c->granules[g].source = *from;
        }
    }
}

void failover_message(struct cluster *c, const struct message_sender *from, const struct grant_message *m)
{
    struct node_process sender = {from->id, m->list};

    if (!standbys_exist(c) || cluster_life(c, &sender) != HOLDER_LIVES)
        return;
    for (unsigned i = 0; i < m->count; i++) {
        struct grant_item item = grant_message_item(m, i);

        hear(c, &sender, &item);
    }
}

/* A replica is offered only once, and not while the recipient may use an earlier one. Returns true if the
 * offer is open. This node then counts as the donor. */
static bool stands_in(struct cluster *c, unsigned g, const struct manifest_entry *entry)
{
    const struct held *held = holders_at(c->table, g);
    struct failover *failover = &c->granules[g].failover;

    if (data_epoch_compare(&failover->offered, &entry->data_epoch) == 0 &&
        failover->offered_fence_count == entry->fence_count)
        return failover->promotion == PROMOTION_OFFERED;
    if (failover->promotion == PROMOTION_OFFERED)
        return false;
    failover->offered = entry->data_epoch;
    failover->offered_fence_count = entry->fence_count;
    give_begin(c, g, GIVE_FROM_REPLICA, &held->holder);
    c->granules[g].yielded = (struct yielded){0};
    c->granules[g].must_announce_transfer = false;
    set_promotion(c, g, &held->source, PROMOTION_OFFERED);
    claims_seen(c);
    return true;
}

/* Returns true if this node has the replica of a dead donor whose recipient is alive. */
static bool offers_replica(struct cluster *c, unsigned g, struct grant_item *item)
{
    const struct held *held = holders_at(c->table, g);
    struct manifest_entry entry;

    if (!granule_may_name_dead(c, g) || cluster_life(c, &held->holder) != HOLDER_LIVES ||
        !has_manifest_entry(c, g, &held->source, &entry) ||
        !process_equals(&entry.recipient, &held->holder) ||
        (cluster_is_self(c, &held->holder) ? c->granules[g].pull != PULL_AWAITS_OFFER
                                           : !stands_in(c, g, &entry)))
        return false;
    *item = (struct grant_item){.granule = g, .data_epoch = entry.data_epoch, .mark = entry.fence_count};
    item->data_epoch.transfers++;
    return true;
}

/* Returns the node that gets an offer for this granule, or NULL. */
static const struct node_id *offer_for(struct cluster *c, unsigned g, struct grant_item *item)
{
    const struct view *view = c->state.view;

    if (c->granules[g].give != GIVE_AWAITS_SUCCESSOR || view->owner[g] == NOBODY)
        return offers_replica(c, g, item) ? &holders_at(c->table, g)->holder.id : NULL;
    *item = (struct grant_item){.granule = g,
                                .flags = GRANT_UNUSED,
                                .data_epoch = data_epoch_before_transfer(&c->granules[g].yielded.data_epoch)};
    return &view->members[view->owner[g]].id;
}

/* Sends the offers for the node that gets the one for `first`, and removes them from `to`. */
static void send_offers(struct cluster *c, const struct node_id **to, const struct grant_item *items,
                        unsigned first)
{
    struct grant_message m = {
        .type = GRANT_OFFER, .asker = c->leases->terms.self, .list = cluster_self(c).boots};
    const struct node_id *node = to[first];
    uint8_t room[DATAGRAM_MAX];
    struct grant_writer w;

    grant_write(&w, room, sizeof room, granules_of(c), &m);
    for (unsigned g = first; g < granules_of(c); g++) {
        if (to[g] == NULL || !node_id_equals(to[g], node))
            continue;
        if (!grant_write_item(&w, &items[g]))
            break;
        to[g] = NULL;
    }
    cluster_send(c, node, grant_written(&w));
}

/* Returns true if the granule waits for an absent node, although a standby would have taken over by now. */
static bool note_absence(struct cluster *c, unsigned g, bool is_absent)
{
    struct failover *failover = &c->granules[g].failover;

    if (!is_absent)
        failover->holder_died_us = 0;
    else if (failover->holder_died_us == 0 || !c->leases->has_quorum) /* this node may be the absent one */
        failover->holder_died_us = cluster_now(c);
    return (awaits_holder(c, g) && have_passed(c, failover->holder_died_us, CLAIM_LASTS)) ||
           (c->granules[g].pull == PULL_AWAITS_OFFER &&
            have_passed(c, c->granules[g].donor_died_us, CLAIM_LASTS));
}

bool failover_round(struct cluster *c)
{
    const struct node_id **to = c->leases->offers_to;
    struct grant_item *items = c->leases->offers;
    struct node_process self = cluster_self(c);
    bool is_urgent = false, has_claims = false;

    if (!standbys_exist(c))
        return false;
    c->leases->awaited = 0;
    memset(to, 0, granules_of(c) * sizeof *to);
    FOR_EACH_OR_DEAD (c, c->changing, g) {
        struct failover *failover = &c->granules[g].failover;
        bool is_absent = c->state.view->holder[g] == NOBODY && is_dead(c, &holders_at(c->table, g)->holder);

        if (is_absent)
            granule_set_add(c->changing, g);
        else if (!granule_set_has(c->changing, g) && !is_dead(c, &holders_at(c->table, g)->source))
            continue;
        /* If it is the holder again, it has new items. */
        if (process_equals(&failover->stale_donor, &holders_at(c->table, g)->holder))
            failover->stale_donor = no_process;
        c->leases->awaited += note_absence(c, g, is_absent);
        has_claims |= failover_claims_rest(c, g);
        follow_promotion(c, g);
        to[g] = offer_for(c, g, &items[g]);
        is_urgent |= to[g] != NULL || c->granules[g].pull == PULL_AWAITS_OFFER;
        if (c->granules[g].pull == PULL_AWAITS_OFFER || c->granules[g].give == GIVE_AWAITS_SUCCESSOR)
            cluster_publish_soon(c); /* claims_sources() ends these waits */
        if (to[g] != NULL && node_id_equals(to[g], &c->self)) {
            hear(c, &self, &items[g]);
            to[g] = NULL;
        }
    }
    if (!has_claims && !is_dead(c, &c->leases->succeeded)) /* its next failure begins another takeover */
        c->leases->succeeded = no_process;
    for (unsigned g = 0; is_urgent && g < granules_of(c); g++)
        if (to[g] != NULL)
            send_offers(c, to, items, g);
    return is_urgent;
}
