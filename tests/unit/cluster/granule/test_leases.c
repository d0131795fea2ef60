/* test_leases.c - tests that nodes serve only what a majority of the voters allows, in a simulated network
 *
 * tests/sim_cluster/sim_fleet.c tests with random faults that two nodes never serve the same granule. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster/voters/leases_inside.h"
#include "tests/sim_cluster/fleet.h"

enum { NODES = 3 };

static struct fleet *together(bool strict)
{
    struct fleet *f;

    fleet_strict = strict;
    f = fleet_new(NODES, 1);
    f->options.rules.granules = GRANULES_MIN;
    for (unsigned i = 0; i < NODES; i++)
        fleet_start(f, i);
    assert_true(fleet_until_agreed(f, 10 * FLEET_MS, 10 * FLEET_SECOND) >= 0);
    assert_int_equal(fleet_unserved(f), 0);
    return f;
}

/* A node is cut off, so it cannot learn that other nodes take its granules. It must stop serving by itself,
 * before the others begin. */
static void a_node_that_is_cut_off_stops_serving(void **state)
{
    struct fleet *f = together(true);
    unsigned share = fleet_share(f, 2);

    (void)state;
    world_side(f->world, 2, 1);
    fleet_run(f, f->options.lease_us / 2);
    assert_int_equal(fleet_share(f, 2), share);
    fleet_run(f, f->options.lease_us / 2 + 50 * FLEET_MS);
    assert_int_equal(fleet_share(f, 2), 0);
    assert_true(cluster_counters(f->nodes[2].cluster)->leases_ended >= share);
    fleet_run(f, FLEET_SECOND);
    assert_int_equal(fleet_unserved(f), 0);
    world_side(f->world, 2, 0);
    assert_true(fleet_until_agreed(f, 10 * FLEET_MS, 30 * FLEET_SECOND) >= 0);
    assert_int_equal(f->doubled_ever, 0);
    fleet_check(f);
    fleet_free(&f);
}

/* A claim has reached a new node at the old holder's address, and its answer comes before its record. */
static void a_recipient_waits_for_an_unknown_donor_with_a_limit(void **state)
{
    struct fleet *f = together(true);
    struct cluster *c = f->nodes[0].cluster;
    struct held was, given = {.holder = cluster_self(c), .source.boots = 1};
    unsigned g = 0;

    (void)state;
    while (cluster_is_self(c, &holders_at(c->table, g)->holder))
        g++;
    was = *holders_at(c->table, g);
    given.version = holders_next(was.version, false);
    memset(&given.source.id, 0x5a, sizeof given.source.id);
    world_side(f->world, 0, 1); /* so the real holder cannot object */
    assert_true(holders_merge(c->table, g, &given));
    claims_told(c, g, &was);
    fleet_run(f, f->options.lease_us / 2);
    assert_int_equal(c->granules[g].pull, PULL_FROM_DONOR);
    assert_int_equal(c->granules[g].lease.state, LEASE_IDLE);
    fleet_run(f, f->options.lease_us);
    assert_int_equal(c->granules[g].pull, PULL_NONE);
    fleet_free(&f);
}

static void the_wait_for_a_late_holder_is_reported_with_its_limit(void **state)
{
    struct fleet *f = together(true);
    struct unserved_slots slots[WAIT_REASONS];
    unsigned share = fleet_share(f, 2);
    int64_t lease_us = f->options.lease_us;

    (void)state;
    world_side(f->world, 1, 1);
    world_side(f->world, 2, 2);
    fleet_run(f, 5 * lease_us);
    world_side(f->world, 1, 0);
    fleet_run(f, 3 * lease_us);
    cluster_unserved(f->nodes[0].cluster, slots);
    assert_true(slots[WAIT_LATE_HOLDER].count > 0);
    assert_int_equal(slots[WAIT_GRANTS].count, 0);
    fleet_run(f, slots[WAIT_LATE_HOLDER].left_us - lease_us / 2);
    assert_int_equal(fleet_unserved(f), share);
    fleet_run(f, lease_us);
    assert_int_equal(fleet_unserved(f), 0);
    fleet_free(&f);
}

static unsigned vouching(const struct fleet *f, unsigned node)
{
    struct cluster_voters voters;

    cluster_voters(f->nodes[node].cluster, &voters);
    return voters.vouching;
}

/* During the trouble, the voter on node 2 has granted all granules to node 2. After that, it must vouch
 * again for the nodes that continued to serve. Otherwise, these lose their keys when the next node stops. */
static void a_voter_vouches_again_after(void (*trouble)(struct fleet *))
{
    struct fleet *f = together(true);
    uint64_t ended;

    fleet_run(f, 2 * f->options.lease_us);
    trouble(f);
    assert_true(fleet_until_agreed(f, 10 * FLEET_MS, 30 * FLEET_SECOND) >= 0);
    fleet_run(f, 2 * f->options.lease_us);
    assert_int_equal(vouching(f, 0), 3);
    ended = cluster_counters(f->nodes[0].cluster)->leases_ended +
            cluster_counters(f->nodes[2].cluster)->leases_ended;
    fleet_kill(f, 1);
    fleet_run(f, 2 * f->options.lease_us);
    assert_int_equal(cluster_counters(f->nodes[0].cluster)->leases_ended +
                         cluster_counters(f->nodes[2].cluster)->leases_ended,
                     ended);
    assert_int_equal(fleet_unserved(f), 0);
    fleet_check(f);
    fleet_free(&f);
}

static void cut_off(struct fleet *f)
{
    world_side(f->world, 2, 1);
    fleet_run(f, 6 * FLEET_SECOND);
    assert_int_equal(vouching(f, 0), 2);
    world_side(f->world, 2, 0);
}

static void freeze(struct fleet *f)
{
    world_stall(f->world, 2, 9 * f->options.lease_us / 10);
    fleet_run(f, f->options.lease_us);
}

static void a_restarted_voter_confirms_again(void **state)
{
    (void)state;
    a_voter_vouches_again_after(cut_off);
    a_voter_vouches_again_after(freeze);
}

/* Nodes that start at the same time compete for the grants of the voters. Soon, all three voters must grant
 * each node its own granules. Then a node can lose any one voter, for example because a cable is cut. */
static void a_new_cluster_works_with_a_broken_cable(void **state)
{
    (void)state;
    fleet_strict = true;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct fleet *f = fleet_new(NODES, seed);

        for (unsigned i = 0; i < NODES; i++) {
            fleet_start(f, i);
            fleet_run(f, (int64_t)(world_random(f->world) % FLEET_SECOND));
        }
        assert_true(fleet_until_agreed(f, 10 * FLEET_MS, 10 * FLEET_SECOND) >= 0);
        for (unsigned i = 0; i < NODES; i++)
            for (int ms = 0; vouching(f, i) < 3; ms += 10) {
                assert_true(ms < 5000);
                fleet_run(f, 10 * FLEET_MS);
            }
        world_cut(f->world, 0, 1, true);
        world_cut(f->world, 1, 0, true);
        fleet_run(f, 5 * f->options.lease_us);
        for (unsigned i = 0; i < NODES; i++)
            assert_int_equal(cluster_counters(f->nodes[i].cluster)->leases_ended, 0);
        fleet_free(&f);
    }
}

/* Two of the three voters have ended. So the last node cannot know whether another node serves its
 * granules. */
static void without_a_majority_of_voters_nothing_is_served(void **state)
{
    struct fleet *f = together(true);

    (void)state;
    fleet_kill(f, 0);
    fleet_kill(f, 1);
    fleet_run(f, 5 * FLEET_SECOND);
    assert_int_equal(fleet_share(f, 2), 0);
    fleet_start(f, 0);
    fleet_run(f, 5 * FLEET_SECOND);
    assert_int_equal(fleet_unserved(f), 0);
    fleet_free(&f);
}

static bool is_bound(const struct fleet *f, unsigned node)
{
    return cluster_is_bound(f->nodes[node].cluster);
}

/* Restarts all nodes as strict ones, one after the other. Strict nodes must serve without leases as long as
 * any node does. `knew_voters`: the old nodes already know voters, as in a later version. They answer as
 * voters although they are not strict. */
static void becomes_strict(uint64_t seed, bool knew_voters, bool drains)
{
    /* With three nodes, the last one to change is a voter; with four nodes, it is not. */
    unsigned voters, nodes = NODES + seed % 2;
    struct fleet *f;

    fleet_strict = false;
    f = fleet_new(nodes, seed);
    f->options.rules.granules = GRANULES_MIN;
    voters = f->options.voter_count;
    f->options.voter_count = knew_voters ? voters : 0;
    fleet_start_acquainted(f);
    f->options.voter_count = voters;
    f->options.strict = true;
    f->step_us = FLEET_MS;
    f->pull_us = 1; /* so that all items arrive before the data epochs */
    for (unsigned i = 0; i < nodes; i++) {
        if (drains) {
            fleet_run(f, (int64_t)(world_random(f->world) % (uint64_t)f->options.lease_us));
            cluster_drain(f->nodes[i].cluster);
        }
        while (drains && !cluster_gone(f->nodes[i].cluster))
            fleet_run(f, FLEET_MS);
        if (!drains)
            fleet_run(f, 2 * f->options.lease_us);
        fleet_kill(f, i);
        if (!drains)
            fleet_run(f, 2 * f->options.lease_us); /* until the others have the granules of the killed node */
        fleet_start(f, i);
        assert_true(fleet_until_agreed(f, 10 * FLEET_MS, 30 * FLEET_SECOND) >= 0);
        assert_int_equal(fleet_unserved(f), 0);
        for (unsigned j = 0; j <= i; j++)
            assert_true(i == nodes - 1 || !is_bound(f, j));
    }
    if (drains)
        assert_true(f->unserved_worst_us < 50 * FLEET_MS);
    fleet_run(f, 2 * f->options.lease_us);
    for (unsigned i = 0; i < nodes; i++)
        assert_true(is_bound(f, i));
    assert_true(f->unserved_worst_us < (drains ? 50 * FLEET_MS : 3 * f->options.lease_us));
    /* From now on, leases are required. */
    world_side(f->world, 0, 1);
    fleet_run(f, 3 * f->options.lease_us);
    assert_int_equal(fleet_share(f, 0), 0);
    assert_int_equal(fleet_unserved(f), 0);
    fleet_check(f);
    fleet_free(&f);
}

static void a_cluster_becomes_strict(void **state)
{
    (void)state;
    becomes_strict(40, true, true); /* with this seed, voters that had granted leases were restarted later */
    for (uint64_t seed = 1; seed <= 12; seed++) {
        becomes_strict(seed, true, true);
        becomes_strict(seed, true, false);
        becomes_strict(seed, false, true);
        becomes_strict(seed, false, false);
    }
}

/* The first node was started without seeds, and serves without leases while it is alone. Another node joins,
 * and freezes as soon as it has keys. It must notice by itself that the keys no longer belong to it. */
static void a_node_that_joins_a_single_one_needs_leases(void **state)
{
    (void)state;
    for (int64_t age = 0; age <= 4 * FLEET_SECOND; age += FLEET_SECOND) {
        struct fleet *f;

        fleet_strict = true;
        f = fleet_new(2, 1);
        f->step_us = FLEET_MS;
        f->options.alone = f->seedless = true;
        fleet_start(f, 0);
        fleet_run(f, age);
        assert_true(age == 0 || fleet_unserved(f) == 0);
        f->options.alone = f->seedless = false;
        fleet_start(f, 1);
        for (int ms = 0; fleet_share(f, 1) == 0; ms++) {
            assert_true(ms < 6000);
            fleet_run(f, FLEET_MS);
        }
        assert_true(is_bound(f, 0) && is_bound(f, 1));
        world_stall(f->world, 1, 5 * f->options.lease_us);
        fleet_run(f, 4 * f->options.lease_us);
        assert_int_equal(fleet_share(f, 0), f->options.rules.granules);
        fleet_run(f, 2 * f->options.lease_us);
        assert_int_equal(f->doubled_ever, 0);
        assert_true(fleet_until_agreed(f, 10 * FLEET_MS, 60 * FLEET_SECOND) >= 0);
        assert_true(f->unserved_worst_us < 3 * f->options.lease_us);
        fleet_free(&f);
    }
}

/* The opposite change: if one node serves without leases, they protect nothing. So the others must not need
 * them either. */
static void one_available_node_makes_all_available(void **state)
{
    struct fleet *f = together(true);

    (void)state;
    fleet_kill(f, 2);
    fleet_run(f, 2 * f->options.lease_us);
    f->options.strict = false;
    fleet_start(f, 2);
    assert_true(fleet_until_agreed(f, 10 * FLEET_MS, 30 * FLEET_SECOND) >= 0);
    fleet_run(f, f->options.lease_us);
    assert_false(is_bound(f, 0) || is_bound(f, 1));
    fleet_kill(f, 1);
    fleet_kill(f, 2);
    fleet_run(f, 3 * f->options.lease_us);
    assert_int_equal(fleet_unserved(f), 0);
    fleet_free(&f);
}

/* What a process has said about its leases does not hold for the next one. */
static void the_last_available_node_restarts_as_strict(void **state)
{
    struct fleet *f = together(true);

    (void)state;
    fleet_kill(f, 2);
    f->options.strict = false;
    fleet_start(f, 2);
    assert_true(fleet_until_agreed(f, 10 * FLEET_MS, 30 * FLEET_SECOND) >= 0);
    fleet_run(f, f->options.lease_us);
    assert_false(is_bound(f, 0) || is_bound(f, 1));
    fleet_kill(f, 2);
    fleet_run(f, 3 * f->options.lease_us);
    f->options.strict = true;
    fleet_start(f, 2);
    for (int64_t us = 0; us < 2 * f->options.lease_us; us += FLEET_MS) {
        assert_true(is_bound(f, 0) && is_bound(f, 1) && is_bound(f, 2));
        fleet_run(f, FLEET_MS);
    }
    fleet_free(&f);
}

/* A machine with several addresses may send from one that it does not announce. A new node can tell which
 * voter this is only when it knows the members. */
static void a_voter_answers_from_its_other_address(void **state)
{
    struct fleet *f = together(true);
    struct message_sender from = {.address = world_address(NODES), .id = world_id(f->world, 0)};
    struct grant_message answer = {.type = GRANT_RENEWED};
    uint8_t room[DATAGRAM_MAX];
    struct grant_writer w;
    struct cluster *c;

    (void)state;
    fleet_kill(f, 2);
    fleet_start(f, 2);
    c = f->nodes[2].cluster;
    answer.asker = c->leases->terms.self;
    grant_write(&w, room, sizeof room, granules_of(c), &answer);
    assert_true(leases_message(c, &from, grant_written(&w)));
    assert_true(fleet_until_agreed(f, 10 * FLEET_MS, 30 * FLEET_SECOND) >= 0);
    assert_true(is_bound(f, 0) && is_bound(f, 1) && is_bound(f, 2));
    fleet_free(&f);
}

/* The voters do not have to wait at the start if there has never been a cluster before. */
static void cluster_opens_avoids_the_wait_of_a_new_cluster(void **state)
{
    struct fleet *f;
    int64_t us;

    (void)state;
    fleet_strict = true;
    f = fleet_new(NODES, 1);
    f->opens_us = 500 * FLEET_MS;
    for (unsigned i = 0; i < NODES; i++)
        fleet_start(f, i);
    for (us = 0; fleet_unserved(f) > 0; us += FLEET_MS)
        fleet_run(f, FLEET_MS);
    assert_true(us >= 500 * FLEET_MS && us < f->options.lease_us);
    /* Voters that start later do not know what they granted before, so they have to wait. */
    fleet_run(f, 2 * f->options.lease_us);
    fleet_kill(f, 1);
    fleet_kill(f, 2);
    fleet_start(f, 1);
    fleet_start(f, 2);
    fleet_run(f, f->options.lease_us);
    assert_true(fleet_unserved(f) > 0);
    fleet_free(&f);
}

/* The node has another lease_us than the voters, so they would not agree about the end of a lease. */
static void a_node_with_another_list_of_seeds_gets_no_lease(void **state)
{
    struct fleet *f = together(true);

    (void)state;
    fleet_kill(f, 2);
    f->options.lease_us *= 2;
    fleet_start(f, 2);
    fleet_run(f, 10 * FLEET_SECOND);
    assert_int_equal(fleet_share(f, 2), 0);
    assert_true(cluster_counters(f->nodes[0].cluster)->seats_other_list > 0);
    assert_true(cluster_counters(f->nodes[2].cluster)->seats_other_list > 0);
    fleet_free(&f);
}

/* Only two voters answer, and one of them is on the leaving node. If it left at once, all nodes would lose
 * their leases and their items. */
static void a_leaving_node_waits_for_a_restarted_voter(void **state)
{
    struct fleet *f = together(true);
    int64_t lease = f->options.lease_us;
    uint64_t ended;

    (void)state;
    fleet_run(f, 2 * lease);
    fleet_kill(f, 2);
    fleet_run(f, lease + FLEET_SECOND);
    fleet_start(f, 2);
    assert_true(fleet_until_agreed(f, 10 * FLEET_MS, 30 * FLEET_SECOND) >= 0);
    ended = cluster_counters(f->nodes[0].cluster)->leases_ended;
    cluster_drain(f->nodes[1].cluster);
    fleet_run(f, lease / 2);
    assert_false(cluster_gone(f->nodes[1].cluster));
    fleet_run(f, 3 * lease);
    assert_true(cluster_gone(f->nodes[1].cluster));
    /* The node served each granule until the view without it was published. */
    assert_int_equal(f->nodes[1].cut, 0);
    fleet_kill(f, 1);
    fleet_run(f, 2 * lease);
    assert_int_equal(cluster_counters(f->nodes[0].cluster)->leases_ended, ended);
    assert_int_equal(cluster_counters(f->nodes[2].cluster)->leases_ended, 0);
    /* Before the second one leaves, the last node becomes the only voter. So it keeps all items. */
    cluster_drain(f->nodes[0].cluster);
    fleet_run(f, 4 * lease);
    assert_true(cluster_gone(f->nodes[0].cluster));
    fleet_kill(f, 0);
    fleet_run(f, 2 * lease);
    assert_int_equal(fleet_unserved(f), 0);
    assert_int_equal(cluster_counters(f->nodes[2].cluster)->leases_ended, 0);
    assert_int_equal(cluster_counters(f->nodes[2].cluster)->gifts_lost, 0);
    fleet_free(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_that_is_cut_off_stops_serving),
        cmocka_unit_test(a_recipient_waits_for_an_unknown_donor_with_a_limit),
        cmocka_unit_test(the_wait_for_a_late_holder_is_reported_with_its_limit),
        cmocka_unit_test(a_restarted_voter_confirms_again),
        cmocka_unit_test(a_new_cluster_works_with_a_broken_cable),
        cmocka_unit_test(without_a_majority_of_voters_nothing_is_served),
        cmocka_unit_test(a_cluster_becomes_strict),
        cmocka_unit_test(a_node_that_joins_a_single_one_needs_leases),
        cmocka_unit_test(one_available_node_makes_all_available),
        cmocka_unit_test(the_last_available_node_restarts_as_strict),
        cmocka_unit_test(a_voter_answers_from_its_other_address),
        cmocka_unit_test(cluster_opens_avoids_the_wait_of_a_new_cluster),
        cmocka_unit_test(a_node_with_another_list_of_seeds_gets_no_lease),
        cmocka_unit_test(a_leaving_node_waits_for_a_restarted_voter)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
