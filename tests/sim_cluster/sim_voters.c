/* sim_voters.c - scenarios in which the voters change (cluster/voters/voter_record.h)
 *
 * Whatever happens, two nodes never serve the same granule: fleet_free() checks this in every scenario.
 * Without faults, no items are lost, either. */
#include <stdlib.h>

#include "tests/sim_cluster/fleet.h"
#include "tests/sim_cluster/sim.h"

enum { MACHINES = 7 };

static struct fleet *fleet_of(uint64_t seed, unsigned voters)
{
    struct fleet *f = fleet_new(MACHINES, seed);

    world_set_network(
        f->world,
        (struct world_network){
            .delay_us = 100, .jitter_us = 200, .doubled = 0.001, .late = 0.01, .late_us = 5 * FLEET_MS});
    for (unsigned i = 0; i < MACHINES; i++)
        world_drift(f->world, i, (int)(world_random(f->world) % 401) - 200);
    f->options.voter_count = voters;
    f->options.rules.granules = GRANULES_MIN;
    f->trace = getenv("TRACE") != NULL;
    return f;
}

static unsigned pick(struct fleet *f, unsigned count)
{
    return (unsigned)(world_random(f->world) % count);
}

/* Returns false if a node has got a granule without its items. Only the first node of a cluster, or the first
 * three, begin without items. */
static bool all_is_kept(const struct fleet *f, unsigned first)
{
    for (unsigned i = 0; i < f->count; i++) {
        const struct cluster_counters *n = fleet_runs(f, i) ? cluster_counters(f->nodes[i].cluster) : NULL;

        if (n != NULL && (n->gifts_lost > 0 || n->leases_ended > 0 ||
                          (n->takeovers > 0 && (i >= first || f->nodes[i].boots > 1)))) {
            figure("node %u: %llu transfers were lost, %llu leases ended, %llu granules taken", i,
                   (unsigned long long)n->gifts_lost, (unsigned long long)n->leases_ended,
                   (unsigned long long)n->takeovers);
            return false;
        }
    }
    return true;
}

/* Returns the number of voters if all running nodes agree about them, and all voters answer. */
static unsigned voters_of(const struct fleet *f)
{
    struct cluster_voters voters;
    unsigned count = 0;

    for (unsigned i = 0; i < f->count; i++) {
        if (!fleet_runs(f, i))
            continue;
        cluster_voters(f->nodes[i].cluster, &voters);
        if (voters.joint || voters.vouching < voters.voters || (count != 0 && count != voters.voters))
            return 0;
        count = voters.voters;
    }
    return count;
}

/* Runs until there are so many voters. Returns how long this took, or -1. */
static int64_t until_voters(struct fleet *f, unsigned count, int64_t max_us)
{
    for (int64_t us = 0; us <= max_us; us += 50 * FLEET_MS) {
        if (voters_of(f) == count && fleet_agrees(f))
            return us;
        fleet_run(f, 50 * FLEET_MS);
    }
    return -1;
}

/* Stops a node as planned. Returns how long this took, or -1. */
static int64_t drain(struct fleet *f, unsigned node)
{
    int64_t us = 0;

    cluster_drain(f->nodes[node].cluster);
    for (; !cluster_gone(f->nodes[node].cluster); us += 5 * FLEET_MS) {
        if (us > 30 * FLEET_SECOND)
            return -1;
        fleet_run(f, 5 * FLEET_MS);
    }
    fleet_kill(f, node);
    return us;
}

/* ---- without faults --------------------------------------------------------- */

/* A cluster begins with one node, grows to three, all machines are replaced, and all but one leave. */
static bool a_life_without_faults(uint64_t seed)
{
    struct fleet *f = fleet_of(seed, 1);
    int64_t us, grown, slowest = 0;

    fleet_start(f, 0);
    EXPECT(fleet_until_agreed(f, 10 * FLEET_MS, 20 * FLEET_SECOND) >= 0);
    fleet_forgive(f);
    fleet_start(f, 1);
    EXPECT(until_voters(f, 1, 20 * FLEET_SECOND) >= 0);
    /* The third node names itself as the first voter. It must use the voters of the cluster. */
    f->options.voters[0] = world_address(2);
    fleet_start(f, 2);
    f->options.voters[0] = world_address(0);
    EXPECT((grown = until_voters(f, 3, 40 * FLEET_SECOND)) >= 0);
    EXPECT(all_is_kept(f, 1));
    for (unsigned i = 0; i < 3; i++) {
        fleet_start(f, 3 + i);
        EXPECT(fleet_until_agreed(f, 10 * FLEET_MS, 20 * FLEET_SECOND) >= 0);
        fleet_run(f, (int64_t)pick(f, 5) * FLEET_SECOND);
        EXPECT((us = drain(f, i)) >= 0);
        slowest = us > slowest ? us : slowest;
        EXPECT(until_voters(f, 3, 20 * FLEET_SECOND) >= 0);
        EXPECT(all_is_kept(f, 1));
    }
    for (unsigned i = 3; i < 5; i++) {
        EXPECT((us = drain(f, i)) >= 0);
        slowest = us > slowest ? us : slowest;
        EXPECT(fleet_until_agreed(f, 10 * FLEET_MS, 20 * FLEET_SECOND) >= 0);
    }
    EXPECT(until_voters(f, 1, 20 * FLEET_SECOND) >= 0);
    figure("three voters %.1f s after the third node started; the slowest stop took %.1f s; unserved at most "
           "%.0f "
           "ms",
           (double)grown / FLEET_SECOND, (double)slowest / FLEET_SECOND,
           (double)f->unserved_worst_us / FLEET_MS);
    EXPECT(all_is_kept(f, 1));
    EXPECT(f->unserved_worst_us < 100 * FLEET_MS);
    fleet_check(f);
    fleet_free(&f);
    return true;
}

/* Three machines are restarted one by one. `wiped`: each time, the new process has another id. */
static bool restart_all(uint64_t seed, bool wiped)
{
    struct fleet *f = fleet_of(seed, 3);

    for (unsigned i = 0; i < 3; i++)
        fleet_start(f, i);
    EXPECT(until_voters(f, 3, 20 * FLEET_SECOND) >= 0);
    for (unsigned round = 0; round < 2; round++) {
        for (unsigned i = 0; i < 3; i++) {
            EXPECT(drain(f, i) >= 0);
            if (wiped)
                fleet_wipe(f, i);
            fleet_start(f, i);
            EXPECT(until_voters(f, 3, 40 * FLEET_SECOND) >= 0);
            EXPECT(all_is_kept(f, 3));
        }
    }
    fleet_check(f);
    fleet_free(&f);
    return true;
}

static bool restarts_one_by_one(uint64_t seed)
{
    return restart_all(seed, false) && restart_all(seed, true);
}

/* Without state files, the voters stay those of cluster-seeds. No node waits for a successor when it stops.
 */
static bool voters_without_files(uint64_t seed)
{
    struct fleet *f = fleet_of(seed, 3);

    f->forgets = true;
    for (unsigned i = 0; i < 4; i++)
        fleet_start(f, i);
    EXPECT(until_voters(f, 3, 20 * FLEET_SECOND) >= 0);
    for (unsigned i = 0; i < 3; i++) {
        int64_t us = drain(f, i);

        EXPECT(us >= 0 && us < 4 * FLEET_SECOND);
        fleet_start(f, i);
        EXPECT(until_voters(f, 3, 40 * FLEET_SECOND) >= 0);
        EXPECT(f->nodes[3].record == 0);
        EXPECT(cluster_counters(f->nodes[3].cluster)->gifts_lost == 0);
    }
    fleet_free(&f);
    return true;
}

/* A new cluster knows its voters by their addresses. One of them crashes, and starts again with a longer list
 * of seeds. So it finds no majority until the others have told it the voters by their ids. */
static bool voter_with_other_seeds(uint64_t seed)
{
    struct fleet *f = fleet_of(seed, 3);
    struct cluster_options first = f->options;
    unsigned node = (unsigned)(seed % 3);

    for (unsigned i = 0; i < 3; i++)
        fleet_start(f, i);
    EXPECT(fleet_until_agreed(f, 10 * FLEET_MS, 20 * FLEET_SECOND) >= 0);
    fleet_kill(f, node);
    fleet_run(f, (int64_t)pick(f, 3000) * FLEET_MS);
    f->options.voter_count = 5;
    for (unsigned i = 3; i < 5; i++)
        f->options.voters[i] = world_address(i);
    fleet_start(f, node);
    f->options = first;
    fleet_run(f, (int64_t)pick(f, 10000) * FLEET_MS);
    world_side(f->world, node, 1);
    fleet_run(f, 10 * FLEET_SECOND);
    world_side(f->world, node, 0);
    EXPECT(until_voters(f, 3, 20 * FLEET_SECOND) >= 0);
    EXPECT(f->nodes[node].record > 0);
    fleet_check(f);
    fleet_free(&f);
    return true;
}

static bool votes(const struct fleet *f, unsigned asked, unsigned node)
{
    struct address at = world_address(node);
    struct cluster_voters voters;

    cluster_voters(f->nodes[asked].cluster, &voters);
    for (unsigned s = 0; s < voters.voters; s++)
        if (address_equals(&voters.voter[s].at, &at))
            return true;
    return false;
}

/* A voter crashes and is forgotten: first one that is known by its address, then one that is known by its id.
 */
static bool voter_is_forgotten(uint64_t seed)
{
    struct fleet *f = fleet_of(seed, 3);

    for (unsigned i = 0; i < 5; i++)
        fleet_start(f, i);
    EXPECT(until_voters(f, 3, 20 * FLEET_SECOND) >= 0);
    for (unsigned gone = 0; gone < 2; gone++) {
        struct node_id id = world_id(f->world, gone);

        fleet_kill(f, gone);
        fleet_run(f, 10 * FLEET_SECOND);
        EXPECT(votes(f, 2, gone));
        for (unsigned i = gone + 1; i < 5; i++)
            membership_forget(cluster_membership(f->nodes[i].cluster), &id);
        EXPECT(until_voters(f, 3, 10 * FLEET_SECOND) >= 0);
        EXPECT(!votes(f, 2, gone));
    }
    fleet_check(f);
    fleet_free(&f);
    return true;
}

/* One of the first voters leaves while no other node could vote. The next node that joins takes its place. */
static bool successor_comes_later(uint64_t seed)
{
    struct fleet *f = fleet_of(seed, 3);

    for (unsigned i = 0; i < 3; i++)
        fleet_start(f, i);
    EXPECT(until_voters(f, 3, 20 * FLEET_SECOND) >= 0);
    EXPECT(drain(f, 0) >= 0);
    fleet_start(f, 3);
    EXPECT(until_voters(f, 3, 20 * FLEET_SECOND) >= 0);
    EXPECT(votes(f, 2, 3) && all_is_kept(f, 3));
    fleet_check(f);
    fleet_free(&f);
    return true;
}

/* The disks of two voters fail one after the other. Each voter is replaced while the others can still do it.
 */
static bool disks_fail_in_turn(uint64_t seed)
{
    struct fleet *f = fleet_of(seed, 3);

    for (unsigned i = 0; i < 5; i++)
        fleet_start(f, i);
    EXPECT(until_voters(f, 3, 20 * FLEET_SECOND) >= 0);
    for (unsigned i = 0; i < 2; i++) {
        f->nodes[i].disk_fails = true;
        fleet_run(f, 10 * FLEET_SECOND);
        EXPECT(voters_of(f) == 3 && !votes(f, 2, i));
    }
    EXPECT(drain(f, 0) >= 0 && drain(f, 1) >= 0);
    EXPECT(until_voters(f, 3, 20 * FLEET_SECOND) >= 0);
    EXPECT(all_is_kept(f, 5));
    fleet_check(f);
    fleet_free(&f);
    return true;
}

/* Two disks fail at once, so the voters cannot change. The second voter that stops waits until a disk works.
 */
static bool disks_fail_at_once(uint64_t seed)
{
    struct fleet *f = fleet_of(seed, 3);

    for (unsigned i = 0; i < 5; i++)
        fleet_start(f, i);
    EXPECT(until_voters(f, 3, 20 * FLEET_SECOND) >= 0);
    f->nodes[1].disk_fails = f->nodes[2].disk_fails = true;
    EXPECT(drain(f, 0) >= 0);
    EXPECT(drain(f, 1) < 0);
    EXPECT(fleet_unserved(f) == 0);
    f->nodes[1].disk_fails = f->nodes[2].disk_fails = false;
    EXPECT(drain(f, 1) >= 0);
    EXPECT(until_voters(f, 3, 20 * FLEET_SECOND) >= 0);
    EXPECT(all_is_kept(f, 5));
    fleet_check(f);
    fleet_free(&f);
    return true;
}

/* No single voter is needed if all three stop together, but they must not all leave. */
static bool all_voters_stop_with_failing_disks(uint64_t seed)
{
    struct fleet *f = fleet_of(seed, 3);

    for (unsigned i = 0; i < 5; i++)
        fleet_start(f, i);
    EXPECT(until_voters(f, 3, 20 * FLEET_SECOND) >= 0);
    for (unsigned i = 0; i < 3; i++) {
        f->nodes[i].disk_fails = true;
        cluster_drain(f->nodes[i].cluster);
    }
    fleet_run(f, 30 * FLEET_SECOND);
    for (unsigned i = 0; i < 3; i++) {
        EXPECT(!cluster_gone(f->nodes[i].cluster));
        f->nodes[i].disk_fails = false;
    }
    for (unsigned i = 0; i < 3; i++)
        EXPECT(drain(f, i) >= 0);
    fleet_run(f, 10 * FLEET_SECOND);
    EXPECT(fleet_unserved(f) == 0 && votes(f, 3, 3) && votes(f, 3, 4));
    EXPECT(all_is_kept(f, 5));
    fleet_check(f);
    fleet_free(&f);
    return true;
}

static bool disks_fail(uint64_t seed)
{
    return disks_fail_in_turn(seed) && disks_fail_at_once(seed) && all_voters_stop_with_failing_disks(seed);
}

/* Two of three machines are lost for good, and somebody says so. Later, they come back after all. */
static bool voters_are_lost(uint64_t seed)
{
    struct fleet *f = fleet_of(seed, 3);

    for (unsigned i = 0; i < 4; i++)
        fleet_start(f, i);
    EXPECT(until_voters(f, 3, 20 * FLEET_SECOND) >= 0);
    fleet_kill(f, 0);
    fleet_kill(f, 1);
    fleet_run(f, 70 * FLEET_SECOND);
    EXPECT(fleet_unserved(f) == f->options.rules.granules);
    EXPECT(cluster_voters_are_lost(f->nodes[3].cluster));
    EXPECT(until_voters(f, 1, 20 * FLEET_SECOND) >= 0);
    EXPECT(fleet_unserved(f) == 0);
    fleet_start(f, 0);
    fleet_start(f, 1);
    EXPECT(until_voters(f, 3, 40 * FLEET_SECOND) >= 0);
    fleet_check(f);
    fleet_free(&f);
    return true;
}

/* ---- the only seed is one name for the first three nodes ---------------------- */

static struct fleet *fleet_with_one_name(uint64_t seed, bool forgets)
{
    struct fleet *f = fleet_of(seed, 1);

    f->forgets = forgets;
    f->options.voters[0].port = 0;
    f->options.voter_names = 1;
    return f;
}

static void start_by_name(struct fleet *f, unsigned node)
{
    fleet_start(f, node);
    cluster_set_ambiguous_seeds(f->nodes[node].cluster, 1);
}

static bool survives_partition(struct fleet *f)
{
    unsigned node = pick(f, 3);

    world_side(f->world, node, 1);
    fleet_run(f, 10 * FLEET_SECOND);
    EXPECT(fleet_share(f, node) == 0 && fleet_unserved(f) == 0);
    world_side(f->world, node, 0);
    EXPECT(until_voters(f, 3, 40 * FLEET_SECOND) >= 0);
    fleet_check(f);
    return true;
}

static bool name_has_all_addresses(uint64_t seed, bool forgets)
{
    struct fleet *f = fleet_with_one_name(seed, forgets);

    start_by_name(f, 0);
    start_by_name(f, 1);
    fleet_run(f, 20 * FLEET_SECOND);
    EXPECT(fleet_unserved(f) == f->options.rules.granules);
    start_by_name(f, 2);
    EXPECT(until_voters(f, 3, 6 * FLEET_SECOND) >= 0);
    for (unsigned i = 0; i < 3; i++) {
        EXPECT(drain(f, i) >= 0);
        start_by_name(f, i);
        EXPECT(until_voters(f, 3, 40 * FLEET_SECOND) >= 0);
        EXPECT(all_is_kept(f, 3));
    }
    EXPECT(survives_partition(f));
    fleet_free(&f);
    return true;
}

/* The first node has found only itself, and looks the name up again much later. */
static bool name_gets_more_addresses(uint64_t seed, bool forgets)
{
    struct fleet *f = fleet_with_one_name(seed, forgets);
    struct address first = world_address(0);

    fleet_start(f, 0);
    cluster_voter_found(f->nodes[0].cluster, 0, &first);
    EXPECT(until_voters(f, 1, 10 * FLEET_SECOND) >= 0);
    start_by_name(f, 1);
    start_by_name(f, 2);
    fleet_run(f, 30 * FLEET_SECOND);
    cluster_set_ambiguous_seeds(f->nodes[0].cluster, 1);
    EXPECT(until_voters(f, 3, 40 * FLEET_SECOND) >= 0);
    EXPECT(all_is_kept(f, 1) && survives_partition(f));
    fleet_free(&f);
    return true;
}

static bool one_name_for_all(uint64_t seed)
{
    return name_has_all_addresses(seed, false) && name_has_all_addresses(seed, true) &&
           name_gets_more_addresses(seed, false) && name_gets_more_addresses(seed, true);
}

/* ---- with faults ------------------------------------------------------------ */

static void trouble(struct fleet *f, bool wipes)
{
    unsigned node = pick(f, MACHINES), other = pick(f, MACHINES);

    if (!fleet_runs(f, node)) {
        /* If most of the first seeds lose their state files while other nodes vote, they may begin a second
         * cluster. */
        if (wipes && (node >= f->options.voter_count || node < f->options.voter_count / 2) && pick(f, 3) == 0)
            fleet_wipe(f, node);
        fleet_start(f, node);
        return;
    }
    switch (pick(f, 9)) {
    case 0: fleet_kill(f, node); return;
    case 1:
        fleet_kill(f, node);
        fleet_start(f, node);
        return;
    case 2:
    case 3: cluster_drain(f->nodes[node].cluster); return;
    case 4: world_stall(f->world, node, (int64_t)pick(f, 4000) * FLEET_MS); return;
    case 5: world_side(f->world, node, pick(f, 2)); return;
    case 6: world_cut(f->world, node, other, pick(f, 2) == 0); return;
    case 7: {
        double in = 0.01 * pick(f, 50), out = 0.01 * pick(f, 50);

        world_node_loss(f->world, node, out, in);
        return;
    }
    case 8: f->nodes[node].disk_fails = !f->nodes[node].disk_fails; return;
    }
}

static void end_trouble(struct fleet *f)
{
    for (unsigned i = 0; i < MACHINES; i++) {
        f->nodes[i].disk_fails = false;
        world_side(f->world, i, 0);
        world_node_loss(f->world, i, 0, 0);
        for (unsigned j = 0; j < MACHINES; j++)
            world_cut(f->world, i, j, false);
    }
}

/* Ends the processes that have left as planned. `again`: starts all machines that do not run. */
static void bury(struct fleet *f, bool again)
{
    for (unsigned i = 0; i < MACHINES; i++) {
        if (fleet_runs(f, i) && cluster_gone(f->nodes[i].cluster))
            fleet_kill(f, i);
        if (again && !fleet_runs(f, i))
            fleet_start(f, i);
    }
}

/* If machines are wiped, a majority of the voters may be lost for good. Otherwise, the cluster must work
 * again soon after the end of the trouble. */
static bool voters_change_in_trouble(uint64_t seed)
{
    struct fleet *f = fleet_of(seed, seed % 2 == 0 ? 1 : 3);
    bool wipes = seed % 4 < 2;
    unsigned steps = 20 + pick(f, 30), seconds = 0;

    for (unsigned i = 0; i < 3; i++)
        fleet_start(f, i);
    fleet_run(f, 15 * FLEET_SECOND);
    for (unsigned i = 0; i < steps; i++) {
        trouble(f, wipes);
        fleet_run(f, (int64_t)pick(f, 3000) * FLEET_MS);
        bury(f, false);
        EXPECT(f->doubled_ever == 0);
    }
    end_trouble(f);
    for (; seconds < 150 && !(fleet_agrees(f) && fleet_unserved(f) == 0 && voters_of(f) >= 3); seconds++) {
        bury(f, true);
        fleet_run(f, FLEET_SECOND);
    }
    figure("%u seconds after the trouble, the cluster is whole again", seconds);
    EXPECT(wipes || seconds < 150);
    EXPECT(f->doubled_ever == 0);
    fleet_check(f);
    fleet_free(&f);
    return true;
}

const struct story voter_stories[] = {
    {"voters-calm", a_life_without_faults, false,
     "the cluster grows from one node to three, all machines are replaced, and all but one leave"},
    {"voters-restart", restarts_one_by_one, false,
     "three machines restart one by one, also without their state files"},
    {"voters-files", voters_without_files, false, "without state files, the voters do not change"},
    {"voters-seeds", voter_with_other_seeds, false,
     "one of the first voters crashes, and starts again with other seeds"},
    {"voters-forget", voter_is_forgotten, false, "a voter crashes, is forgotten, and is replaced at once"},
    {"voters-later", successor_comes_later, false, "a voter leaves, and a node that joins later replaces it"},
    {"voters-disks", disks_fail, false,
     "voters cannot write their state files, and their machines are replaced"},
    {"voters-one-name", one_name_for_all, false, "the only seed is one name for three nodes"},
    {"voters-lost", voters_are_lost, false,
     "two of three voters are lost for good, and the cluster gets new ones"},
    {"voters-trouble", voters_change_in_trouble, false,
     "the voters change while nodes are cut off, frozen, killed and wiped, and disks fail"},
    {NULL, NULL, false, NULL},
};
