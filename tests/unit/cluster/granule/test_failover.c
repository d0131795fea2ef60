/* test_failover.c - tests that the items of a dead node go on, also while granules move, in a simulated
 * network
 *
 * tests/sim_cluster/fleet_standbys.h plays the feeds and the items. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster/voters/leases_inside.h"
#include "tests/sim_cluster/fleet_standbys.h"

enum { MANY = 6, SEEDS = 5 };

/* With some seeds, a lease is shorter than the time in which a death is noticed. */
static struct fleet *with_granules(unsigned granules, unsigned nodes, unsigned seed)
{
    struct fleet *f;

    fleet_strict = true;
    f = fleet_new(nodes, seed);
    f->options.rules.granules = granules;
    f->options.lease_us /= seed % 5 == 4 ? 4 : 1;
    f->standby = true;
    fleet_start_acquainted(f);
    fleet_run(f, 2 * f->options.lease_us);
    for (unsigned i = 0; i < nodes; i++)
        assert_true(fleet_is_protected(f, i));
    return f;
}

static struct fleet *with_standbys(unsigned nodes, unsigned seed)
{
    return with_granules(GRANULES_MIN, nodes, seed);
}

/* Runs until all granules are served by their owners, which have read their keys. */
static void calm_down(struct fleet *f)
{
    for (int64_t us = 0; !fleet_agrees(f) || fleet_unserved(f) > 0; us += 100 * FLEET_MS) {
        assert_true(us < 60 * FLEET_SECOND);
        fleet_run(f, 100 * FLEET_MS);
    }
    fleet_run(f, 2 * FLEET_SECOND);
    fleet_check(f);
    assert_int_equal(f->olds, 0);
}

static void ends_without_loss(struct fleet *f)
{
    calm_down(f);
    assert_int_equal(f->lost, 0);
    fleet_free(&f);
}

/* Without an answer from the machine, the others need much longer to declare the node dead. */
static void crash(struct fleet *f, unsigned node, bool is_silent)
{
    world_unplug(f->world, node, is_silent);
    fleet_kill(f, node);
}

/* ---- a holder dies ---- */

static void the_standby_gets_all_granules_of_a_dead_node(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < 2 * MANY; seed++) {
        struct fleet *f = with_standbys(MANY, seed);
        unsigned victim = seed % MANY, share = fleet_share(f, victim);

        crash(f, victim, seed >= MANY);
        calm_down(f);
        assert_int_equal(f->promotions[PROMOTION_SERVED], share);
        ends_without_loss(f);
    }
}

static void a_node_knows_when_it_is_protected_again(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct fleet *f = with_standbys(MANY, seed);
        unsigned standby_node = fleet_standby_of(f, 3 + seed % 3);

        crash(f, 3 + seed % 3, false);
        for (int64_t us = 0; f->promotions[PROMOTION_SERVED] == 0; us += FLEET_MS) {
            assert_true(us < 2 * f->options.lease_us);
            fleet_run(f, FLEET_MS);
        }
        assert_false(fleet_is_protected(f, standby_node));
        for (int64_t us = 0; !fleet_is_protected(f, standby_node); us += FLEET_MS) {
            assert_true(us < f->options.lease_us);
            fleet_run(f, FLEET_MS);
        }
        crash(f, standby_node, false);
        ends_without_loss(f);
    }
}

/* Each of the two other voters would have to vouch for the standby. */
static void a_voter_is_not_protected_while_it_cannot_reach_another_one(void **state)
{
    struct fleet *f = with_standbys(MANY, 1);

    (void)state;
    world_cut(f->world, 1, 0, true);
    fleet_run(f, 2 * f->options.lease_us);
    assert_false(cluster_manifest_counts(f->nodes[0].cluster));
    assert_true(cluster_manifest_counts(f->nodes[2].cluster));
    ends_without_loss(f);
}

static void a_calm_node_looks_only_at_its_own_granules(void **state)
{
    enum { STEPS = 100 };
    struct fleet *f = with_standbys(MANY, 1);
    struct cluster *c = f->nodes[0].cluster;
    unsigned active = 0, changes = 0;

    (void)state;
    crash(f, MANY - 1, false);
    calm_down(f);
    fleet_run(f, 10 * FLEET_SECOND);
    for (unsigned g = 0; g < granules_of(c); g++)
        active += granule_set_has(c->active, g);
    assert_int_equal(active, fleet_share(f, 0));
    FOR_EACH_CHANGING (c, g)
        fail_msg("granule %u needs only renewals", g);
    assert_true(cluster_take_changes(c));
    for (unsigned i = 0; i < STEPS; i++) {
        fleet_run(f, f->options.lease_us / STEPS);
        changes += cluster_take_changes(c);
    }
    assert_int_equal(changes, 0); /* renewals do not affect the manifest */
    ends_without_loss(f);
}

static unsigned another_than(unsigned a, unsigned b)
{
    unsigned node = MANY - 1;

    while (node == a || node == b)
        node--;
    return node;
}

/* The holder is a voter, so the two standbys could get one vote each. */
static void a_second_standby_waits_for_the_first(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < 2 * SEEDS; seed++) {
        struct fleet *f = with_standbys(MANY, seed);
        unsigned victim = seed % 3, first = fleet_standby_of(f, victim), second = another_than(first, victim);
        unsigned share = fleet_share(f, victim);
        const struct cluster_counters *counters =
            cluster_counters(f->nodes[seed < SEEDS ? first : second].cluster);
        uint64_t before = counters->takeovers;

        fleet_add_second_standby(f, victim, second);
        if (seed >= SEEDS)
            fleet_drop_replica(f, victim);
        crash(f, victim, seed % 2 == 1);
        calm_down(f);
        assert_int_equal(counters->takeovers - before, share);
        ends_without_loss(f);
    }
}

static uint64_t takeovers_of(const struct fleet *f, unsigned node)
{
    return cluster_counters(f->nodes[node].cluster)->takeovers;
}

/* Each claim needs several datagrams, which arrive in any order. If the holder was a voter, the vote may be
 * tied. */
static void one_standby_gets_all_granules_after_a_deferred_fence(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < 2 * SEEDS; seed++) {
        struct fleet *f = with_granules(1024, MANY, seed);
        unsigned victim = seed % MANY, old = fleet_standby_of(f, victim), next = another_than(old, victim);
        uint64_t of_old = takeovers_of(f, old), of_next = takeovers_of(f, next);

        fleet_add_standby_after_fence(f, victim, next);
        crash(f, victim, true);
        world_set_network(f->world, (struct world_network){.jitter_us = 20 * FLEET_MS, .loss = 0.1});
        calm_down(f);
        if (takeovers_of(f, old) > of_old && takeovers_of(f, next) > of_next)
            fail_msg("both standbys have taken over with seed %u", seed);
        ends_without_loss(f);
    }
}

/* The claim for one granule has run out just before the voters grant the others. */
static void a_standby_that_wins_after_all_claims_what_it_has_given_up(void **state)
{
    struct fleet *f = with_standbys(MANY, 0);
    struct cluster *standby = f->nodes[fleet_standby_of(f, 3)].cluster;
    unsigned g = 0;

    (void)state;
    while (!fleet_serves(f, 3, g))
        g++;
    crash(f, 3, false);
    for (int64_t us = 0; standby->granules[g].lease.state != LEASE_ASKS_WITH_REPLICA; us += FLEET_MS) {
        assert_true(us < f->options.lease_us);
        fleet_run(f, FLEET_MS);
    }
    failover_review(standby, g, SERVING_LEASE_BEGIN);
    assert_int_equal(standby->granules[g].lease.state, LEASE_IDLE);
    ends_without_loss(f);
}

static void a_standby_that_was_fenced_does_not_harm_the_next_one(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct fleet *f = with_standbys(MANY, seed);
        unsigned victim = seed % 3, first = fleet_standby_of(f, victim);

        world_stall(f->world, first, 1100 * FLEET_MS);
        fleet_run(f, 3 * f->options.lease_us);
        assert_true(fleet_is_protected(f, victim) && fleet_standby_of(f, victim) != first);
        crash(f, victim, seed % 2 == 1);
        ends_without_loss(f);
    }
}

/* The standby is cut off, and declares all others dead. When it is back, the voters refuse its replica.
 * Later, it becomes the standby of the same process again. */
static void a_standby_that_was_refused_can_take_over_later(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct fleet *f = with_standbys(3, seed);
        unsigned victim = seed % 3, standby_node = fleet_standby_of(f, victim);

        world_side(f->world, standby_node, 1);
        fleet_run(f, 20 * FLEET_SECOND);
        world_side(f->world, standby_node, 0);
        world_cut(f->world, standby_node, victim, true);
        fleet_run(f, FLEET_SECOND);
        world_cut(f->world, standby_node, victim, false);
        calm_down(f);
        fleet_drop_replica(f, victim);
        fleet_run(f, f->options.lease_us);
        assert_true(fleet_is_protected(f, victim) && fleet_standby_of(f, victim) == standby_node);
        crash(f, victim, false);
        ends_without_loss(f);
    }
}

/* The standby cannot reach a voter for so long that the owners ask, too. Then it must give up. */
static void standby_and_owner_do_not_outbid_each_other(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct fleet *f = with_standbys(MANY, seed);
        unsigned standby_node = fleet_standby_of(f, 1), voter = standby_node == 2 ? 0 : 2;

        crash(f, 1, false);
        world_cut(f->world, standby_node, voter, true);
        fleet_run(f, f->options.lease_us * 3);
        world_cut(f->world, standby_node, voter, false);
        calm_down(f);
        fleet_free(&f);
    }
}

/* ---- a donor or a recipient dies ---- */

struct transfer {
    unsigned granule, donor, recipient;
};

static const struct serving_lease *serving_lease_at(const struct fleet *f, unsigned node, unsigned granule)
{
    return &f->nodes[node].cluster->granules[granule].lease;
}

/* Raises the weight of the recipient, and runs until some node has transferred a granule to it. Pulls are
 * slow. */
static struct transfer begin_transfer(struct fleet *f, unsigned recipient)
{
    f->pull_us = 20 * FLEET_SECOND;
    membership_set_weight(cluster_membership(f->nodes[recipient].cluster), 300);
    for (int64_t us = 0; us < 5 * FLEET_SECOND; us += FLEET_MS) {
        for (unsigned i = 0; i < f->count; i++) {
            for (unsigned g = 0; g < GRANULES_MIN; g++) {
                if (node_id_equals(&f->nodes[i].cluster->granules[g].recipient.id,
                                   &f->nodes[recipient].cluster->self))
                    return (struct transfer){g, i, recipient};
            }
        }
        fleet_run(f, FLEET_MS);
    }
    fail_msg("no granule moves");
    return (struct transfer){0};
}

static void until_recipient_serves(struct fleet *f, struct transfer transfer)
{
    for (int64_t us = 0; !fleet_serves(f, transfer.recipient, transfer.granule); us += FLEET_MS) {
        assert_true(us < 2 * f->options.lease_us);
        fleet_run(f, FLEET_MS);
    }
}

/* The crashes come closer together at the beginning, where the nodes exchange the data epoch. */
static void crash_at_each_moment(bool of_donor, unsigned promotions[])
{
    static const int64_t moments_ms[] = {0, 1, 2, 4, 7, 11, 16, 25, 60, 130, 260, 1000};

    for (unsigned i = 0; i < SEEDS * sizeof moments_ms / sizeof *moments_ms; i++) {
        unsigned nodes = i % 2 == 0 ? 3 : 5;
        struct fleet *f = with_standbys(nodes, i);
        struct transfer transfer = begin_transfer(f, (unsigned)(world_random(f->world) % nodes));

        if (i % 3 == 2)
            world_set_network(
                f->world,
                (struct world_network){
                    .delay_us = 100, .jitter_us = 200, .loss = 0.03, .late = 0.1, .late_us = 20 * FLEET_MS});
        for (int64_t ms = 0; ms < moments_ms[i / SEEDS]; ms++)
            fleet_run(f, FLEET_MS);
        crash(f, of_donor ? transfer.donor : transfer.recipient, i / 2 % 2 == 1);
        f->pull_us = 500 * FLEET_MS;
        calm_down(f);
        if (f->lost > 0)
            fail_msg("%u keys are lost with seed %u", f->lost, i);
        for (unsigned kind = PROMOTION_SERVED; kind <= PROMOTION_OFFERED; kind++)
            promotions[kind] += f->promotions[kind];
        fleet_free(&f);
    }
}

static void a_donor_may_crash_at_any_moment(void **state)
{
    unsigned promotions[PROMOTION_OFFERED + 1] = {0};

    (void)state;
    crash_at_each_moment(true, promotions);
    assert_true(promotions[PROMOTION_PULLED] > 0 && promotions[PROMOTION_OFFERED] > 0);
}

static void a_recipient_may_crash_at_any_moment(void **state)
{
    unsigned promotions[PROMOTION_OFFERED + 1] = {0};

    (void)state;
    crash_at_each_moment(false, promotions);
    assert_true(promotions[PROMOTION_SERVED] > 0);
}

/* Returns a fleet with a transfer in which neither the donor nor the recipient is the other's standby. */
static struct fleet *with_transfer(unsigned *seed, struct transfer *transfer)
{
    for (;;) {
        struct fleet *f = with_standbys(MANY, (*seed)++);

        *transfer = begin_transfer(f, 3 + *seed % 3);
        if (fleet_standby_of(f, transfer->donor) != transfer->recipient &&
            fleet_standby_of(f, transfer->recipient) != transfer->donor)
            return f;
        fleet_free(&f);
    }
}

/* The feed from a node to its standby stops for less than a second, so the standby is not fenced. */
static void cut_feed(struct fleet *f, unsigned node, bool cut)
{
    world_cut(f->world, node, fleet_standby_of(f, node), cut);
}

static void the_recipient_gets_the_data_epoch_only_when_the_donors_standby_knows(void **state)
{
    struct transfer transfer;
    struct fleet *f = with_transfer(&(unsigned){0}, &transfer);

    (void)state;
    cut_feed(f, transfer.donor, true);
    fleet_run(f, 800 * FLEET_MS);
    assert_int_equal(serving_lease_at(f, transfer.recipient, transfer.granule)->data_epoch.number, 0);
    cut_feed(f, transfer.donor, false);
    until_recipient_serves(f, transfer);
    ends_without_loss(f);
}

static void the_recipient_asks_the_voters_only_when_its_standby_knows(void **state)
{
    struct transfer transfer;
    struct fleet *f = with_transfer(&(unsigned){0}, &transfer);
    const struct data_epoch *data_epoch =
        &serving_lease_at(f, transfer.recipient, transfer.granule)->data_epoch;

    (void)state;
    cut_feed(f, transfer.recipient, true);
    fleet_run(f, 800 * FLEET_MS);
    assert_true(data_epoch->number > 0);
    for (unsigned voter = 0; voter < 3; voter++)
        assert_true(data_epoch_compare(&f->nodes[voter].cluster->leases->entries[transfer.granule].data_epoch,
                                       data_epoch) < 0);
    cut_feed(f, transfer.recipient, false);
    until_recipient_serves(f, transfer);
    ends_without_loss(f);
}

static void the_next_owner_gets_the_donors_items_if_the_recipient_has_not_served(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS;) {
        struct transfer transfer;
        struct fleet *f = with_transfer(&seed, &transfer);

        cut_feed(f, transfer.recipient, true);
        fleet_run(f, 300 * FLEET_MS);
        crash(f, transfer.recipient, seed % 2 == 1);
        ends_without_loss(f);
    }
}

/* The recipient has once asked for a higher data epoch, so it has to claim the granule through the failover
 * path. If the voters do not vouch for it, it must begin without items. */
static void a_transfer_may_be_lower_than_an_earlier_data_epoch_of_the_recipient(void **state)
{
    (void)state;
    for (unsigned vouches = 0; vouches < 2; vouches++) {
        struct transfer transfer;
        struct fleet *f = with_transfer(&(unsigned){0}, &transfer);
        unsigned given = 0;

        cut_feed(f, transfer.donor, true); /* so the transfers from other nodes arrive first */
        fleet_run(f, 800 * FLEET_MS);
        for (unsigned g = 0; g < GRANULES_MIN; g++) {
            struct serving_lease *lease = &f->nodes[transfer.recipient].cluster->granules[g].lease;

            if (!node_id_equals(&f->nodes[transfer.donor].cluster->granules[g].recipient.id,
                                &f->nodes[transfer.recipient].cluster->self))
                continue;
            given++;
            lease->had = lease->highest = (struct data_epoch){100, 1, 0};
            for (unsigned voter = 0; voter < 3; voter++)
                f->nodes[voter].cluster->leases->entries[g].vouches = vouches;
        }
        cut_feed(f, transfer.donor, false);
        fleet_run(f, 500 * FLEET_MS);
        assert_true(fleet_serves(f, transfer.recipient, transfer.granule));
        calm_down(f);
        assert_int_equal(f->lost, vouches ? 0 : given);
        fleet_free(&f);
    }
}

/* After the voters have refused an offer, a node does not wait for its turn again. But the holder may be
 * alive, and transfer the granule before the next round. */
static void a_recipient_waits_for_the_data_epoch_after_a_failed_claim(void **state)
{
    struct fleet *f = with_standbys(3, 0);
    struct cluster *recipient = f->nodes[0].cluster;
    uint64_t gains = cluster_counters(recipient)->gains;

    (void)state;
    fleet_run(f, 10 * FLEET_SECOND); /* as long as a recipient waits */
    membership_set_weight(cluster_membership(recipient), 300);
    for (int64_t us = 0; cluster_counters(recipient)->gains == gains; us += 50) {
        assert_true(us < 5 * FLEET_SECOND);
        for (unsigned g = 0; g < GRANULES_MIN; g++) {
            if (!lease_runs(serving_lease_at(f, 0, g))) {
                granule_activate(recipient, g);
                recipient->granules[g].lease.since_us = 1; /* like failover_review() */
            }
        }
        fleet_run(f, 50);
    }
    ends_without_loss(f);
}

/* The donor's standby has not confirmed the transfer, so the recipient has to wait until it is fenced. */
static void a_transfer_survives_the_crash_of_the_donors_standby(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS;) {
        struct transfer transfer;
        struct fleet *f = with_transfer(&seed, &transfer);

        crash(f, fleet_standby_of(f, transfer.donor), seed % 2 == 1);
        ends_without_loss(f);
    }
}

/* The standby declares the donor dead before the recipient does, and asks whether the recipient still needs
 * the items. */
static void an_offer_lasts_until_the_recipient_knows_of_the_death(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS;) {
        struct transfer transfer;
        struct fleet *f = with_transfer(&seed, &transfer);
        unsigned standby_node = fleet_standby_of(f, transfer.donor);
        struct cluster *recipient = f->nodes[transfer.recipient].cluster;
        struct message_sender from = {.id = world_id(f->world, standby_node),
                                      .address = world_address(standby_node)};
        struct holder_message question;
        struct holder_writer w;
        uint8_t room[DATAGRAM_MAX];

        until_recipient_serves(f, transfer);
        f->nodes[transfer.recipient].pulls_until[transfer.granule] += 10 * FLEET_SECOND;
        give_begin(f->nodes[standby_node].cluster, transfer.granule, GIVE_FROM_REPLICA,
                   &holders_at(recipient->table, transfer.granule)->holder);
        holder_write_list(&w, room, sizeof room, HOLDER_GIVEN, GRANULES_MIN, cluster_self(recipient).boots);
        assert_true(holder_write_granule(&w, transfer.granule));
        assert_true(holder_message_read(holder_write_end(&w, 0), GRANULES_MIN, &question));
        claims_message(recipient, &from, &question);
        fleet_run(f, 100 * FLEET_MS);
        assert_true(f->nodes[standby_node].cluster->granules[transfer.granule].recipient.boots > 0);
        ends_without_loss(f);
    }
}

/* The donor's new standby has deleted its replica, so only the outdated standby makes an offer. */
static void the_recipient_refuses_a_replica_with_a_lower_fence_count(void **state)
{
    struct transfer transfer;
    struct fleet *f = with_transfer(&(unsigned){0}, &transfer);
    unsigned first = fleet_standby_of(f, transfer.donor);
    const struct cluster *recipient = f->nodes[transfer.recipient].cluster;
    struct node_process donor = cluster_self(f->nodes[transfer.donor].cluster);

    (void)state;
    until_recipient_serves(f, transfer);
    f->nodes[transfer.recipient].pulls_until[transfer.granule] += 10 * FLEET_SECOND;
    world_cut(f->world, transfer.donor, first, true);
    fleet_run(f, 1500 * FLEET_MS);
    assert_true(fleet_standby_of(f, transfer.donor) != first);
    fleet_drop_replica(f, transfer.donor);
    crash(f, transfer.donor, false);
    for (int64_t us = 0; process_equals(&recipient->granules[transfer.granule].source, &donor);
         us += FLEET_MS) {
        assert_true(us < 2 * f->options.lease_us);
        fleet_run(f, FLEET_MS);
    }
    assert_true(f->promotions[PROMOTION_OFFERED] > 0);
    assert_int_equal(recipient->granules[transfer.granule].source.boots, 0);
    calm_down(f);
    fleet_free(&f);
}

static bool has_kept_keys(void *owner, unsigned granule, bool had_holder)
{
    (void)owner;
    (void)granule;
    return had_holder;
}

/* Otherwise, the donor would drop the last copy of the items without setting it aside. */
static void the_donor_learns_of_a_loss_before_the_transfer_ends(void **state)
{
    struct transfer transfer;
    struct fleet *f = with_transfer(&(unsigned){0}, &transfer);
    struct cluster *donor = f->nodes[transfer.donor].cluster,
                   *recipient = f->nodes[transfer.recipient].cluster;

    (void)state;
    recipient->hooks.lost = has_kept_keys;
    donor->granules[transfer.granule].yielded.data_epoch =
        (struct data_epoch){0}; /* so the recipient begins empty */
    for (int64_t us = 0; donor->granules[transfer.granule].recipient.boots > 0; us += 50) {
        assert_true(us < 10 * FLEET_SECOND);
        fleet_run(f, 50);
    }
    assert_int_equal(cluster_counters(recipient)->gifts_lost, 1);
    assert_int_equal(holders_losses(holders_at(donor->table, transfer.granule)->version), 1);
    fleet_free(&f);
}

/* ---- a donor misses a flush ---- */

enum flush_time { FLUSH_NEVER, FLUSH_WITH_DONOR, FLUSH_WITHOUT_DONOR };

static void flush_all_except(struct fleet *f, unsigned absent)
{
    for (unsigned i = 0; i < f->count; i++) {
        if (i != absent && fleet_runs(f, i))
            cluster_flushed(f->nodes[i].cluster);
    }
}

/* A donor without a replica gives all its granules away, and freezes until it is declared dead. One recipient
 * crashes before it has served. Returns true if the next owners accept the offers of the returning donor. */
static bool donors_items_survive(struct fleet *f, unsigned donor, unsigned recipient, enum flush_time flush)
{
    struct cluster *c = f->nodes[donor].cluster;
    struct node_process process = cluster_self(c);
    unsigned given = 0;

    f->lost = 0;
    cut_feed(f, recipient, true);
    membership_set_weight(cluster_membership(c), 0);
    fleet_run(f, 800 * FLEET_MS);
    for (unsigned g = 0; g < GRANULES_MIN; g++)
        given += node_id_equals(&c->granules[g].recipient.id, &f->nodes[recipient].cluster->self);
    assert_true(given > 0);
    if (flush == FLUSH_WITH_DONOR)
        flush_all_except(f, NOBODY);
    fleet_drop_replica(f, donor);
    world_stall(f->world, donor, 10 * FLEET_SECOND);
    cut_feed(f, recipient, false);
    crash(f, recipient, false);
    fleet_run(f, 9 * FLEET_SECOND);
    assert_int_equal(cluster_life(f->nodes[0].cluster, &process), HOLDER_DEAD);
    if (flush == FLUSH_WITHOUT_DONOR)
        flush_all_except(f, donor);
    calm_down(f);
    if (f->lost > 0)
        assert_int_equal(f->lost, given);
    return f->lost == 0;
}

static struct fleet *with_kept_keys(void)
{
    struct fleet *f = with_standbys(MANY, 1);

    for (unsigned i = 0; i < MANY; i++)
        cluster_set_keeps_keys(f->nodes[i].cluster, true);
    return f;
}

static void an_offer_is_refused_only_if_the_donor_has_missed_a_flush(void **state)
{
    (void)state;
    for (enum flush_time flush = FLUSH_NEVER; flush <= FLUSH_WITHOUT_DONOR; flush++) {
        struct fleet *f = with_kept_keys();

        assert_int_equal(donors_items_survive(f, 3, 4, flush), flush != FLUSH_WITHOUT_DONOR);
        fleet_free(&f);
    }
}

static void a_donor_that_has_missed_a_flush_may_offer_newer_items(void **state)
{
    struct fleet *f = with_kept_keys();

    (void)state;
    assert_false(donors_items_survive(f, 3, 4, FLUSH_WITHOUT_DONOR));
    fleet_start(f, 4);
    membership_set_weight(cluster_membership(f->nodes[3].cluster), f->nodes[3].weight);
    calm_down(f);
    assert_true(donors_items_survive(f, 3, 4, FLUSH_NEVER));
    fleet_free(&f);
}

/* The holder was declared dead by mistake, so node 0 has offered its items. Returns true if some node claims
 * the granule with this offer when the holder really dies. */
static bool offer_is_used_after(int64_t age_us)
{
    struct fleet *f = with_standbys(4, 0);
    struct message_sender from = {.id = world_id(f->world, 0), .address = world_address(0)};
    struct grant_message m = {
        .type = GRANT_OFFER, .asker = 1, .list = cluster_self(f->nodes[0].cluster).boots};
    struct grant_item item = {.flags = GRANT_UNUSED, .data_epoch = {1, 1, 0}};
    uint8_t room[DATAGRAM_MAX];
    struct grant_writer w;
    bool is_used = false;

    while (!fleet_serves(f, 3, item.granule))
        item.granule++;
    grant_write(&w, room, sizeof room, GRANULES_MIN, &m);
    assert_true(grant_write_item(&w, &item));
    for (unsigned i = 0; i < 3; i++)
        assert_true(leases_message(f->nodes[i].cluster, &from, grant_written(&w)));
    fleet_run(f, age_us);
    fleet_drop_replica(f, 3);
    crash(f, 3, false);
    calm_down(f);
    for (unsigned i = 0; i < 3; i++)
        is_used |= f->nodes[i].cluster->granules[item.granule].failover.claim.since_us != 0;
    fleet_free(&f);
    return is_used;
}

static void an_offer_expires_unless_it_is_repeated(void **state)
{
    (void)state;
    assert_true(offer_is_used_after(FLEET_MS));
    assert_false(offer_is_used_after(12 * FLEET_SECOND));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_standby_gets_all_granules_of_a_dead_node),
        cmocka_unit_test(a_node_knows_when_it_is_protected_again),
        cmocka_unit_test(a_voter_is_not_protected_while_it_cannot_reach_another_one),
        cmocka_unit_test(a_calm_node_looks_only_at_its_own_granules),
        cmocka_unit_test(a_second_standby_waits_for_the_first),
        cmocka_unit_test(one_standby_gets_all_granules_after_a_deferred_fence),
        cmocka_unit_test(a_standby_that_wins_after_all_claims_what_it_has_given_up),
        cmocka_unit_test(a_standby_that_was_fenced_does_not_harm_the_next_one),
        cmocka_unit_test(a_standby_that_was_refused_can_take_over_later),
        cmocka_unit_test(standby_and_owner_do_not_outbid_each_other),
        cmocka_unit_test(a_donor_may_crash_at_any_moment),
        cmocka_unit_test(a_recipient_may_crash_at_any_moment),
        cmocka_unit_test(the_recipient_gets_the_data_epoch_only_when_the_donors_standby_knows),
        cmocka_unit_test(the_recipient_asks_the_voters_only_when_its_standby_knows),
        cmocka_unit_test(the_next_owner_gets_the_donors_items_if_the_recipient_has_not_served),
        cmocka_unit_test(a_transfer_may_be_lower_than_an_earlier_data_epoch_of_the_recipient),
        cmocka_unit_test(a_recipient_waits_for_the_data_epoch_after_a_failed_claim),
        cmocka_unit_test(a_transfer_survives_the_crash_of_the_donors_standby),
        cmocka_unit_test(an_offer_lasts_until_the_recipient_knows_of_the_death),
        cmocka_unit_test(the_recipient_refuses_a_replica_with_a_lower_fence_count),
        cmocka_unit_test(the_donor_learns_of_a_loss_before_the_transfer_ends),
        cmocka_unit_test(an_offer_expires_unless_it_is_repeated),
        cmocka_unit_test(an_offer_is_refused_only_if_the_donor_has_missed_a_flush),
        cmocka_unit_test(a_donor_that_has_missed_a_flush_may_offer_newer_items)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
