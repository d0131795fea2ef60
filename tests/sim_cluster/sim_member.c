/* sim_member.c - scenarios about which nodes are in the cluster. T1, T2, ... number the results. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "tests/sim_cluster/members.h"
#include "tests/sim_cluster/sim.h"

static double seconds(int64_t us)
{
    return (double)us / SECOND;
}

static double cpu_seconds(void)
{
    return (double)clock() / CLOCKS_PER_SEC;
}

/* Returns nodes with clocks that drift, and a network that is not perfect. */
static struct members *usual(unsigned nodes, uint64_t seed)
{
    struct members *c = members_new(nodes, seed);

    world_set_network(
        c->world, (struct world_network){
                      .delay_us = 100, .jitter_us = 200, .doubled = 0.001, .late = 0.01, .late_us = 5 * MS});
    for (unsigned i = 0; i < nodes; i++)
        world_drift(c->world, i, (int)(world_random(c->world) % 401) - 200);
    return c;
}

static void any_time(struct members *c)
{
    members_run(c, (int64_t)(world_random(c->world) % SECOND));
}

/* ---- crashes ---------------------------------------------------------- */

enum death {
    MACHINE,       /* there is no answer any more */
    PROCESS,       /* the machine answers that the port is closed */
    PROCESS_LINKED /* also resets the data links that other nodes had to the process */
};

/* One node after the other crashes and returns. Measures the time until all others know about the crash. */
static bool deaths(uint64_t seed, unsigned nodes, unsigned times, enum death how, double p99_max,
                   const char *name)
{
    struct members *c = usual(nodes, seed);
    struct sample took = {0};

    members_start_acquainted(c);
    members_run(c, 2 * SECOND);
    for (unsigned i = 0; i < times; i++) {
        unsigned victim = (unsigned)(world_random(c->world) % nodes);
        int64_t us;

        any_time(c);
        if (how == MACHINE)
            world_unplug(c->world, victim, true);
        members_kill(c, victim);
        for (unsigned j = 0; how == PROCESS_LINKED && j < nodes; j++) {
            struct node_id id = world_id(c->world, victim);
            if (j != victim)
                membership_link_refused(c->nodes[j], &id);
        }
        us = members_until(c, members_knows_dead, victim, 5 * MS, 60 * SECOND);
        EXPECT(us >= 0);
        sample_add(&took, seconds(us));
        members_check(c);
        world_unplug(c->world, victim, false);
        members_start(c, victim);
        EXPECT(members_until(c, members_all_agree, 0, 50 * MS, 30 * SECOND) >= 0);
        c->failed[victim] = 0;
    }
    for (unsigned i = 0; i < nodes; i++)
        EXPECT(c->failed[i] == 0);
    figure("%s: %u nodes, known by all after p50 %.2f s, p99 %.2f s (%u deaths)", name, nodes,
           sample_part(&took, 0.5), sample_part(&took, 0.99), times);
    EXPECT(sample_part(&took, 0.99) <= p99_max);
    sample_free(&took);
    members_free(&c);
    return true;
}

static bool machine_dies(uint64_t seed)
{
    return deaths(seed, 3, 50, MACHINE, 2.0, "T1 machine death") &&
           deaths(seed, 16, 100, MACHINE, 2.0, "T1 machine death");
}

static bool process_dies(uint64_t seed)
{
    return deaths(seed, 3, 50, PROCESS, 0.8, "T3 kill -9, by probes alone") &&
           deaths(seed, 16, 100, PROCESS, 0.8, "T3 kill -9, by probes alone") &&
           deaths(seed, 3, 50, PROCESS_LINKED, 0.3, "T3 kill -9, data links reset") &&
           deaths(seed, 16, 100, PROCESS_LINKED, 0.3, "T3 kill -9, data links reset");
}

static bool machine_dies_1000(uint64_t seed)
{
    return deaths(seed, 1000, 20, MACHINE, 4.5, "T2 machine death");
}

/* ---- without crashes ------------------------------------------------------- */

static bool quiet(uint64_t seed, unsigned nodes, double loss, int64_t us, bool strict)
{
    struct members *c = usual(nodes, seed);
    double cpu = cpu_seconds();

    world_set_network(c->world, (struct world_network){.delay_us = 100, .jitter_us = 200, .loss = loss});
    members_start_acquainted(c);
    members_run(c, us);
    cpu = cpu_seconds() - cpu;
    figure("T7 %u nodes, %.0f %% loss, %.0f s: %llu suspicions, %llu declared dead, %.0f x real time", nodes,
           loss * 100, seconds(us), (unsigned long long)c->events[MEMBER_SUSPECTED],
           (unsigned long long)c->events[MEMBER_FAILED], seconds(us) / cpu);
    members_check(c);
    EXPECT(!strict || c->events[MEMBER_FAILED] == 0);
    EXPECT(c->events[MEMBER_FAILED] > 0 || members_until(c, members_all_agree, 0, 10 * MS, 30 * SECOND) >= 0);
    members_free(&c);
    return true;
}

static bool loss_is_no_death(uint64_t seed)
{
    return quiet(seed, 30, 0.01, 600 * INT64_C(1) * SECOND, true) &&
           quiet(seed, 30, 0.05, 600 * INT64_C(1) * SECOND, true) &&
           quiet(seed, 30, 0.10, 600 * INT64_C(1) * SECOND, true);
}

/* A firewall or a proxy resets all data links to a healthy node, again and again. */
static bool resets(uint64_t seed, unsigned nodes)
{
    struct members *c = usual(nodes, seed);
    struct node_id id = world_id(c->world, 0);

    members_start_acquainted(c);
    members_run(c, 2 * SECOND);
    for (unsigned i = 0; i < 500; i++) {
        members_run(c, (int64_t)(world_random(c->world) % (300 * MS)));
        for (unsigned j = 1; j < nodes; j++)
            membership_link_refused(c->nodes[j], &id);
    }
    members_run(c, SECOND);
    figure("%u nodes, 500 resets: %llu suspicions, %llu declared dead", nodes,
           (unsigned long long)c->events[MEMBER_SUSPECTED], (unsigned long long)c->events[MEMBER_FAILED]);
    members_check(c);
    EXPECT(c->events[MEMBER_SUSPECTED] > 0 && c->events[MEMBER_FAILED] == 0);
    members_free(&c);
    return true;
}

static bool reset_is_no_death(uint64_t seed)
{
    return resets(seed, 2) && resets(seed, 3) && resets(seed, 5) && resets(seed, 16) && resets(seed, 100);
}

static bool loss_is_no_death_long(uint64_t seed)
{
    return quiet(seed, 100, 0.01, 3600 * INT64_C(1) * SECOND, true) &&
           quiet(seed, 100, 0.05, 3600 * INT64_C(1) * SECOND, true) &&
           quiet(seed, 100, 0.10, 3600 * INT64_C(1) * SECOND, true) &&
           quiet(seed, 100, 0.20, 3600 * INT64_C(1) * SECOND, false);
}

/* The experiment of the Lifeguard paper: some nodes freeze for a long time, run for a moment, and freeze
 * again. Counts which nodes are declared dead. */
static bool stalls(uint64_t seed, unsigned nodes, unsigned sick, int64_t hang_us, int64_t run_us, int64_t us,
                   uint64_t *total, uint64_t *healthy)
{
    struct members *c = usual(nodes, seed);

    members_start_acquainted(c);
    members_run(c, 2 * SECOND);
    for (int64_t passed = 0; passed < us; passed += hang_us + run_us) {
        for (unsigned i = 0; i < sick; i++)
            world_stall(c->world, i, hang_us);
        members_run(c, hang_us + run_us);
    }
    for (unsigned i = 0; i < nodes; i++) {
        *total += i < sick ? 0 : c->failed[i];
        for (unsigned j = sick; i >= sick && j < nodes; j++)
            *healthy += i != j && members_belief(c, i, j) >= MEMBER_DEAD;
    }
    members_check(c);
    EXPECT(members_until(c, members_all_agree, 0, 100 * MS, 60 * SECOND) >= 0);
    members_free(&c);
    return true;
}

static bool stalled_nodes_accuse_nobody(uint64_t seed)
{
    static const int64_t hangs[] = {500 * MS, 2 * SECOND, 8 * SECOND};
    uint64_t total = 0, healthy = 0;

    for (unsigned sick = 4; sick <= 16; sick *= 4)
        for (unsigned h = 0; h < 3; h++)
            EXPECT(stalls(seed + sick * 8 + h, 64, sick, hangs[h], 64 * MS, 30 * SECOND, &total, &healthy));
    figure("T5 64 nodes, 4 or 16 hang for 0.5, 2 or 8 s, 30 s each: %llu deaths of healthy nodes declared",
           (unsigned long long)total);
    EXPECT(total == 0 && healthy == 0);
    return true;
}

static bool stalled_nodes_accuse_nobody_long(uint64_t seed)
{
    static const int64_t hangs[] = {2 * SECOND, 8 * SECOND, 32 * SECOND};
    static const int64_t runs[] = {64 * MS, SECOND};
    uint64_t total = 0, healthy = 0;

    for (unsigned sick = 4; sick <= 32; sick = sick == 16 ? 32 : sick * 4)
        for (unsigned h = 0; h < 3; h++)
            for (unsigned r = 0; r < 2; r++)
                EXPECT(stalls(seed + sick * 8 + h * 2 + r, 128, sick, hangs[h], runs[r], 135 * SECOND, &total,
                              &healthy));
    figure("T5 128 nodes, 4/16/32 hang for 2/8/32 s, 18 runs of 135 s: %llu deaths of healthy nodes declared",
           (unsigned long long)total);
    EXPECT(total <= 50);
    return true;
}

/* ---- broken networks -------------------------------------------------- */

/* First cuts one direction between two nodes. Then cuts everything that one node sends to half of the
 * others. */
static bool one_way_cuts(uint64_t seed)
{
    struct members *c = usual(16, seed);

    members_start_acquainted(c);
    members_run(c, 2 * SECOND);
    world_cut(c->world, 3, 7, true);
    members_run(c, 120 * SECOND);
    EXPECT(c->events[MEMBER_FAILED] == 0);
    for (unsigned i = 8; i < 16; i++)
        world_cut(c->world, 3, i, true);
    members_run(c, 120 * SECOND);
    for (unsigned i = 0; i < 16; i++)
        EXPECT(i == 3 || c->failed[i] == 0);
    figure("one-way cut of 1, then of 9 of 15 links, 120 s each: %llu suspicions, declared dead by one: %u",
           (unsigned long long)c->events[MEMBER_SUSPECTED], c->failed[3]);
    EXPECT(c->failed[3] <= 30); /* twice by each node; usually, it does not even happen once */
    for (unsigned i = 0; i < 16; i++)
        world_cut(c->world, 3, i, true);
    EXPECT(members_until(c, members_knows_dead, 3, 10 * MS, 60 * SECOND) >= 0);
    for (unsigned i = 0; i < 16; i++)
        EXPECT(i == 3 || c->failed[i] <= 1); /* declared dead only by the node that cannot send */
    for (unsigned i = 0; i < 16; i++)
        world_cut(c->world, 3, i, false);
    EXPECT(members_until(c, members_all_agree, 0, 10 * MS, 60 * SECOND) >= 0);
    members_check(c);
    members_free(&c);
    return true;
}

static bool partition(uint64_t seed, unsigned nodes, unsigned smaller, int64_t cut_us, int64_t heal_max_us)
{
    struct members *c = usual(nodes, seed);
    int64_t us;

    members_start_acquainted(c);
    members_run(c, 2 * SECOND);
    for (unsigned i = 0; i < smaller; i++)
        world_side(c->world, i, 1);
    members_run(c, cut_us);
    for (unsigned i = 0; i < nodes; i++)
        EXPECT(membership_live(c->nodes[i]) == (i < smaller ? smaller : nodes - smaller));
    members_check(c);
    for (unsigned i = 0; i < smaller; i++)
        world_side(c->world, i, 0);
    us = members_until(c, members_all_agree, 0, 10 * MS, 10 * heal_max_us);
    figure("partition %u | %u for %.0f s: one again after %.2f s", smaller, nodes - smaller, seconds(cut_us),
           seconds(us));
    EXPECT(us >= 0 && us <= heal_max_us);
    members_check(c);
    members_free(&c);
    return true;
}

static bool partitions_heal(uint64_t seed)
{
    return partition(seed, 5, 2, 60 * SECOND, 20 * SECOND) &&
           partition(seed, 50, 20, 60 * SECOND, 15 * SECOND) &&
           partition(seed, 50, 1, 600 * INT64_C(1) * SECOND, 20 * SECOND);
}

/* Returns true if the nodes from `first` on have declared one of themselves dead. */
static bool has_false_death(const struct members *c, unsigned first)
{
    for (unsigned i = first; i < c->count; i++) {
        for (unsigned j = first; j < c->count; j++) {
            if (i != j && members_belief(c, i, j) >= MEMBER_DEAD)
                return true;
        }
    }
    return false;
}

static bool return_does_harm(uint64_t seed, unsigned nodes, unsigned smaller, int64_t cut_us)
{
    struct members *c = usual(nodes, seed);
    bool does_harm;

    members_start_acquainted(c);
    members_run(c, 2 * SECOND);
    for (unsigned i = 0; i < smaller; i++)
        world_side(c->world, i, 1);
    members_run(c, cut_us);
    for (unsigned i = 0; i < smaller; i++)
        world_side(c->world, i, 0);
    does_harm = members_until(c, has_false_death, smaller, 2 * MS, 12 * SECOND) >= 0;
    members_free(&c);
    return does_harm;
}

/* While nodes are cut off, they suspect the healthy ones, and then declare them dead. */
static bool returning_nodes(uint64_t seed)
{
    unsigned runs = 0, harmful = 0;

    for (int64_t cut_us = SECOND; cut_us < 16 * SECOND; cut_us += cut_us / 12) {
        harmful += return_does_harm(seed + runs++, 3, 1, cut_us);
        harmful += return_does_harm(seed + runs++, 5, 1, cut_us);
        harmful += return_does_harm(seed + runs++, 6, 2, cut_us);
    }
    figure("after %u of %u partitions, the majority has declared one of its own nodes dead", harmful, runs);
    EXPECT(harmful == 0);
    return true;
}

/* T6: some nodes lose most of the packets that are sent to them. They may be declared dead, but no other
 * node may be. */
static bool lossy_nodes(uint64_t seed, unsigned nodes, unsigned bad, int64_t us)
{
    struct members *c = usual(nodes, seed);
    uint64_t healthy = 0, others = 0;

    members_start_acquainted(c);
    members_run(c, 2 * SECOND);
    for (unsigned i = 0; i < bad; i++)
        world_node_loss(c->world, i, 0, 0.8);
    members_run(c, us);
    for (unsigned i = bad; i < nodes; i++) {
        healthy += c->failed[i];
        for (unsigned j = bad; j < nodes; j++)
            others += i != j && members_belief(c, i, j) >= MEMBER_DEAD;
    }
    figure("T6 %u of %u nodes lose 80 %% of what they are sent, %.0f s: deaths of others declared %llu, "
           "believed by healthy ones at the end %llu",
           bad, nodes, seconds(us), (unsigned long long)healthy, (unsigned long long)others);
    EXPECT(others == 0);
    for (unsigned i = 0; i < bad; i++)
        world_node_loss(c->world, i, 0, 0);
    EXPECT(members_until(c, members_all_agree, 0, 100 * MS, 120 * SECOND) >= 0);
    members_check(c);
    members_free(&c);
    return true;
}

static bool lossy_node(uint64_t seed)
{
    return lossy_nodes(seed, 50, 1, 120 * SECOND);
}

static bool lossy_nodes_1000(uint64_t seed)
{
    return lossy_nodes(seed, 1000, 10, 60 * SECOND);
}

/* ---- joining, leaving and restarting --------------------------------------- */

static bool restart_is_seen(uint64_t seed)
{
    struct members *c = usual(10, seed);
    struct node_id id = world_id(c->world, 4);
    const struct record *record;

    members_start_acquainted(c);
    members_run(c, 2 * SECOND);
    members_kill(c, 4);
    members_start(c, 4); /* before another node has noticed the crash */
    members_run(c, 3 * SECOND);
    EXPECT(c->events[MEMBER_RESTARTED] == 9);
    EXPECT(c->events[MEMBER_FAILED] == 0);
    EXPECT(members_agrees(c));
    record = membership_find(c->nodes[0], &id, NULL);
    EXPECT(record != NULL && record->incarnation >> 16 == 2);

    members_kill(c, 4);
    c->boots[4] = 0; /* its data folder was restored from a backup; the node must still be able to join */
    members_start(c, 4);
    EXPECT(members_until(c, members_all_agree, 0, 10 * MS, 10 * SECOND) >= 0);
    EXPECT(c->events[MEMBER_CONFLICT] > 0);
    members_check(c);
    members_free(&c);
    return true;
}

static bool leaving_is_no_failure(uint64_t seed)
{
    struct members *c = usual(30, seed);
    int64_t us = 0;

    members_start_acquainted(c);
    members_run(c, 2 * SECOND);
    membership_leave(c->nodes[9]);
    for (; !membership_gone(c->nodes[9]) && us < 10 * SECOND; us += 10 * MS)
        members_run(c, 10 * MS);
    EXPECT(us < 3 * SECOND);
    members_kill(c, 9);
    members_run(c, 10 * SECOND);
    EXPECT(members_believers(c, 9, MEMBER_LEFT) == 29);
    EXPECT(c->events[MEMBER_FAILED] == 0 && c->events[MEMBER_SUSPECTED] == 0);
    figure("leave: said to all in %.2f s", seconds(us));
    members_start(c, 9);
    EXPECT(members_until(c, members_all_agree, 0, 10 * MS, 5 * SECOND) >= 0);
    members_check(c);
    members_free(&c);
    return true;
}

/* A node freezes just long enough to be declared dead, returns, and freezes again. */
static bool flapping_ends_in_probation(uint64_t seed)
{
    struct members *c = usual(10, seed);
    struct node_id id = world_id(c->world, 5);
    const struct record *record;

    members_start_acquainted(c);
    members_run(c, 2 * SECOND);
    for (int i = 0; i < 2; i++) {
        world_stall(c->world, 5, 8 * SECOND);
        members_run(c, 7 * SECOND);
        EXPECT(members_knows_dead(c, 5));
        EXPECT(members_until(c, members_all_agree, 0, 10 * MS, 15 * SECOND) >= 0);
    }
    members_run(c, SECOND);
    record = membership_find(c->nodes[0], &id, NULL);
    EXPECT(record != NULL && record->probation == 1);
    members_run(c, 35 * SECOND);
    record = membership_find(c->nodes[0], &id, NULL);
    EXPECT(record != NULL && record->probation == 0);
    EXPECT(membership_counters(c->nodes[5])->probations == 1);
    members_check(c);
    members_free(&c);
    return true;
}

static bool bootstrap(uint64_t seed, unsigned nodes, int64_t max_us)
{
    struct members *c = usual(nodes, seed);
    double cpu = cpu_seconds();
    int64_t us;

    for (unsigned i = 0; i < nodes; i++)
        members_start(c, i);
    us = members_until(c, members_all_agree, 0, 50 * MS, 10 * max_us);
    figure("T9 %u nodes start at once: all know all after %.2f s (%.1f s of processor)", nodes, seconds(us),
           cpu_seconds() - cpu);
    EXPECT(us >= 0 && us <= max_us);
    EXPECT(c->events[MEMBER_FAILED] == 0);
    members_check(c);
    members_free(&c);
    return true;
}

static bool all_find_each_other(uint64_t seed)
{
    return bootstrap(seed, 1, SECOND) && bootstrap(seed, 2, 3 * SECOND) && bootstrap(seed, 3, 3 * SECOND) &&
           bootstrap(seed, 100, 5 * SECOND);
}

static bool all_find_each_other_2000(uint64_t seed)
{
    return bootstrap(seed, 2000, 10 * SECOND);
}

/* Two nodes have copies of the same data folder, so they have the same id. The conflict must be reported,
 * and the other nodes must not be affected. */
static bool twins(uint64_t seed)
{
    struct members *c = usual(10, seed);
    struct node_id id = world_id(c->world, 8);
    const struct record *record;

    world_set_id(c->world, 9, id);
    for (unsigned i = 0; i < 10; i++)
        members_start(c, i);
    membership_set_weight(c->nodes[9], 7); /* the two nodes differ from the start */
    members_run(c, 60 * SECOND);
    EXPECT(c->events[MEMBER_CONFLICT] > 0);
    record = membership_find(c->nodes[0], &id, NULL);
    EXPECT(record != NULL && record->incarnation < (1 << 16) + 200);
    for (unsigned i = 0; i < 8; i++)
        EXPECT(c->failed[i] == 0 && membership_live(c->nodes[i]) >= 8);
    members_kill(c, 9);
    EXPECT(members_until(c, members_knows_alive, 8, 10 * MS, 30 * SECOND) >= 0);
    members_check(c);
    members_free(&c);
    return true;
}

/* ---- clusters with the same name and key ------------------------------- */

static void start_with_seeds(struct members *c, unsigned node, unsigned first, unsigned count)
{
    struct address seeds[3] = {world_address(first), world_address(first + 1), world_address(first + 2)};

    members_start(c, node);
    membership_seeds(c->nodes[node], seeds, count, count);
}

/* A node of the second cluster gets the address of a lost node of the first one. */
static bool others_address(uint64_t seed)
{
    struct members *c = usual(6, seed);
    struct node_id other = {{1, 2, 3}};
    struct address there = world_address(3);

    for (unsigned i = 0; i < 6; i++)
        start_with_seeds(c, i, i / 3 * 3, 3);
    members_run(c, 20 * SECOND);
    for (unsigned i = 0; i < 6; i++)
        EXPECT(membership_live(c->nodes[i]) == 3);
    members_kill(c, 2);
    members_kill(c, 5);
    any_time(c);
    world_set_id(c->world, 2, other);
    start_with_seeds(c, 2, 3, 3);
    members_run(c, 120 * SECOND);
    EXPECT(members_belief(c, 0, 2) == -1 && members_belief(c, 0, 3) == -1 && members_belief(c, 3, 0) == -1);
    EXPECT(membership_live(c->nodes[0]) == 2 && membership_live(c->nodes[2]) == 3);
    EXPECT(MEMBERS_SUM(c, other_seeds) > 0);
    /* `corral join` can still merge the two clusters. */
    membership_meet(c->nodes[0], &there);
    EXPECT(members_until(c, members_all_agree, 0, 50 * MS, 60 * SECOND) >= 0);
    members_check(c);
    members_free(&c);
    return true;
}

/* First, the only seed of each node is the node before it. Then the seeds are replaced. Finally, there are
 * two lists of seeds, which have one node in common. */
static bool various_seeds(uint64_t seed)
{
    struct members *c = usual(9, seed);

    for (unsigned i = 0; i < 9; i++)
        start_with_seeds(c, i, i > 0 ? i - 1 : 0, 1);
    EXPECT(members_until(c, members_all_agree, 0, 50 * MS, 60 * SECOND) >= 0);
    for (unsigned i = 0; i < 9; i++) {
        members_kill(c, i);
        any_time(c);
        start_with_seeds(c, i, 6, 3);
        EXPECT(members_until(c, members_all_agree, 0, 50 * MS, 60 * SECOND) >= 0);
    }
    members_free(&c);
    c = usual(9, seed);
    for (unsigned i = 0; i < 9; i++)
        start_with_seeds(c, i, i % 2 * 2, 3);
    EXPECT(members_until(c, members_all_agree, 0, 50 * MS, 60 * SECOND) >= 0);
    /* All seeds restart at the same time with new ids, and know no other nodes. */
    for (unsigned i = 0; i < 5; i++)
        members_kill(c, i);
    members_run(c, 20 * SECOND);
    for (unsigned i = 0; i < 5; i++) {
        world_set_id(c->world, i, (struct node_id){{1, 2, (uint8_t)i}});
        start_with_seeds(c, i, i % 2 * 2, 3);
    }
    members_run(c, 60 * SECOND);
    for (unsigned i = 0; i < 9; i++)
        EXPECT(membership_live(c->nodes[i]) == 9);
    members_free(&c);
    return true;
}

/* All nodes of a cluster restart with new addresses. They still know the old ones, at which no machine
 * answers. The names in cluster-seeds are resolved half a second later. */
static bool old_addresses(uint64_t seed)
{
    enum { NEW = 3, ALL = 35 };
    struct members *c = usual(ALL, seed);
    struct address seeds[ALL];
    int64_t us;

    for (unsigned i = 0; i < ALL; i++) {
        seeds[i] = world_address(i);
        world_unplug(c->world, i, i >= NEW);
    }
    for (unsigned i = 0; i < NEW; i++) {
        members_start(c, i);
        membership_seeds(c->nodes[i], seeds + NEW, ALL - NEW, 0);
    }
    members_run(c, SECOND / 2);
    for (unsigned i = 0; i < NEW; i++)
        membership_seeds(c->nodes[i], seeds, ALL, NEW);
    us = members_until(c, members_all_agree, 0, 50 * MS, 100 * SECOND);
    figure("three nodes with new addresses found each other after %.2f s", seconds(us));
    EXPECT(us >= 0 && us <= 2 * SECOND);
    members_check(c);
    members_free(&c);
    return true;
}

/* A cluster restarts with new addresses while its network is cut in two. Each node still knows many old ones.
 */
static bool halves_with_old_addresses(uint64_t seed)
{
    enum { NEW = 4, ALL = 36 };
    struct members *c = usual(ALL, seed);
    struct address seeds[ALL];
    int64_t us;

    for (unsigned i = 0; i < ALL; i++) {
        seeds[i] = world_address(i);
        world_unplug(c->world, i, i >= NEW);
    }
    for (unsigned i = 0; i < NEW * NEW; i++)
        world_cut(c->world, i / NEW, i % NEW, i / NEW / 2 != i % NEW / 2);
    for (unsigned i = 0; i < NEW; i++) {
        members_start(c, i);
        membership_seeds(c->nodes[i], seeds, ALL, NEW);
    }
    members_run(c, 60 * SECOND);
    for (unsigned i = 0; i < NEW * NEW; i++)
        world_cut(c->world, i / NEW, i % NEW, false);
    us = members_until(c, members_all_agree, 0, 50 * MS, 1000 * SECOND);
    figure("two halves with new addresses found each other after %.1f s", seconds(us));
    EXPECT(us >= 0 && us <= 40 * SECOND);
    members_check(c);
    members_free(&c);
    return true;
}

/* ---- news, traffic, speed -------------------------------------------------- */

static bool rumour(uint64_t seed, unsigned nodes, double loss, unsigned times, double p99_max)
{
    struct members *c = usual(nodes, seed);
    struct sample took = {0};

    members_start_acquainted(c);
    world_set_network(c->world, (struct world_network){.delay_us = 100, .jitter_us = 200, .loss = loss});
    members_run(c, SECOND);
    for (unsigned i = 0; i < times; i++) {
        unsigned source = (unsigned)(world_random(c->world) % nodes);
        struct node_id id = world_id(c->world, source);
        uint16_t weight = (uint16_t)(200 + i);
        int64_t us;

        any_time(c);
        membership_set_weight(c->nodes[source], weight);
        for (us = 0; us < 60 * SECOND; us += 5 * MS) {
            unsigned know = 0;
            for (unsigned j = 0; j < nodes; j++)
                know += membership_find(c->nodes[j], &id, NULL)->weight == weight;
            if (know == nodes)
                break;
            members_run(c, 5 * MS);
        }
        EXPECT(us < 60 * SECOND);
        sample_add(&took, seconds(us));
    }
    figure("T8 %u nodes, %.0f %% loss: a rumour reaches all after p50 %.2f s, p99 %.2f s", nodes, loss * 100,
           sample_part(&took, 0.5), sample_part(&took, 0.99));
    EXPECT(sample_part(&took, 0.99) <= p99_max);
    sample_free(&took);
    members_free(&c);
    return true;
}

static bool rumours_reach_all(uint64_t seed)
{
    return rumour(seed, 100, 0, 20, 0.6) && rumour(seed, 100, 0.1, 20, 0.6);
}

static bool rumours_reach_all_1000(uint64_t seed)
{
    return rumour(seed, 1000, 0, 30, 0.6) && rumour(seed, 1000, 0.1, 30, 0.8) &&
           rumour(seed, 100, 0.3, 30, 8);
}

static bool idle(uint64_t seed, unsigned nodes, int64_t us)
{
    struct members *c = usual(nodes, seed);
    uint64_t bytes = 0, most = 0, datagrams = 0;
    double cpu, speed;

    members_start_acquainted(c);
    cpu = cpu_seconds();
    members_run(c, us);
    cpu = cpu_seconds() - cpu;
    for (unsigned i = 0; i < nodes; i++) {
        struct world_traffic t = world_traffic(c->world, i);
        uint64_t sent = t.datagram_bytes + t.stream_bytes;
        bytes += sent;
        datagrams += t.datagrams;
        most = sent > most ? sent : most;
    }
    speed = seconds(us) / cpu;
    figure(
        "T10, T11 %u idle nodes: each sends %.0f B/s (most %.0f), %.1f packets/s; %.0f x real time, %.2f M "
        "events/s",
        nodes, (double)bytes / nodes / seconds(us), (double)most / seconds(us),
        (double)datagrams / nodes / seconds(us), speed, (double)world_events(c->world) / cpu / 1e6);
    EXPECT((double)most / seconds(us) <= 2048);
    EXPECT(c->events[MEMBER_SUSPECTED] == 0);
    members_free(&c);
    return true;
}

static bool idle_is_cheap(uint64_t seed)
{
    return idle(seed, 3, 600 * INT64_C(1) * SECOND) && idle(seed, 5, 600 * INT64_C(1) * SECOND) &&
           idle(seed, 30, 120 * SECOND) && idle(seed, 1000, 20 * SECOND);
}

static bool idle_is_cheap_5000(uint64_t seed)
{
    return idle(seed, 5000, 20 * SECOND);
}

/* ---- many faults at the same time ------------------------------------------ */

/* Causes a random fault. With any seed, the cluster must recover from all of them. */
static void trouble(struct members *c)
{
    unsigned node = (unsigned)(world_random(c->world) % c->count);
    unsigned other = (unsigned)(world_random(c->world) % c->count);

    switch (world_random(c->world) % 9) {
    case 0:
        if (c->nodes[node] != NULL)
            members_kill(c, node);
        break;
    case 1:
    case 2:
        if (c->nodes[node] == NULL)
            members_start(c, node);
        break;
    case 3: world_stall(c->world, node, (int64_t)(world_random(c->world) % (10 * SECOND))); break;
    case 4: world_cut(c->world, node, other, world_random(c->world) % 2 == 0); break;
    case 5: world_side(c->world, node, (unsigned)(world_random(c->world) % 2)); break;
    case 6: world_unplug(c->world, node, world_random(c->world) % 2 == 0); break;
    case 7: world_node_loss(c->world, node, 0.3, 0.3); break;
    case 8:
        world_set_network(c->world, (struct world_network){.delay_us = 100,
                                                           .jitter_us = 20 * MS,
                                                           .loss = 0.2,
                                                           .doubled = 0.1,
                                                           .late = 0.1,
                                                           .late_us = 500 * MS});
        break;
    }
}

static bool swarm(uint64_t seed, unsigned nodes, unsigned rounds)
{
    struct members *c = usual(nodes, seed);
    int64_t us;

    for (unsigned i = 0; i < nodes; i++)
        members_start(c, i);
    for (unsigned round = 0; round < rounds; round++) {
        for (unsigned i = 0; i < 20; i++) {
            trouble(c);
            members_run(c, (int64_t)(world_random(c->world) % (2 * SECOND)));
            members_check(c);
        }
        world_set_network(c->world, (struct world_network){.delay_us = 100, .jitter_us = 100});
        for (unsigned i = 0; i < nodes; i++) {
            world_side(c->world, i, 0);
            world_unplug(c->world, i, false);
            world_node_loss(c->world, i, 0, 0);
            for (unsigned j = 0; j < nodes; j++)
                world_cut(c->world, i, j, false);
            if (c->nodes[i] == NULL && world_random(c->world) % 2 == 0)
                members_start(c, i);
        }
        us = members_until(c, members_all_agree, 0, 100 * MS, 300 * INT64_C(1) * SECOND);
        if (us < 0)
            figure("seed %llu round %u: no agreement", (unsigned long long)seed, round);
        EXPECT(us >= 0);
        members_check(c);
    }
    members_free(&c);
    return true;
}

static bool all_troubles_end(uint64_t seed)
{
    for (unsigned i = 0; i < 10; i++)
        EXPECT(swarm(seed + 1000 * i, 2 + i, 5));
    return true;
}

static bool all_troubles_end_long(uint64_t seed)
{
    for (unsigned i = 0; i < 200; i++)
        EXPECT(swarm(seed + 1000 * i, 2 + i % 20, 10));
    return true;
}

const struct story member_stories[] = {
    {"machine-dies", machine_dies, false, "all know soon that a machine is gone"},
    {"process-dies", process_dies, false, "all know at once that a process is gone"},
    {"machine-dies-1000", machine_dies_1000, true, "also among 1000"},
    {"loss", loss_is_no_death, false, "lost datagrams kill nobody"},
    {"loss-100", loss_is_no_death_long, true, "not among 100 in an hour"},
    {"resets", reset_is_no_death, false, "nor do data links that are reset"},
    {"stalls", stalled_nodes_accuse_nobody, false, "nodes that hang do not bury the others"},
    {"stalls-128", stalled_nodes_accuse_nobody_long, true, "as in Lifeguard's experiment"},
    {"one-way", one_way_cuts, false, "a link that is cut one way kills nobody"},
    {"partition", partitions_heal, false, "two halves become one again"},
    {"return", returning_nodes, false, "nodes that return from a partition get no healthy one declared dead"},
    {"lossy", lossy_node, false, "a node that hardly hears does not bury the others"},
    {"lossy-1000", lossy_nodes_1000, true, "nor do 10 of 1000"},
    {"restart", restart_is_seen, false, "a restart is seen as one, even with a forgotten boot count"},
    {"leave", leaving_is_no_failure, false, "who leaves is not missed, and may come back"},
    {"flapping", flapping_ends_in_probation, false, "who dies too often is put on probation"},
    {"twins", twins, false, "a copied data folder is noticed, and harms nobody else"},
    {"bootstrap", all_find_each_other, false, "nodes that start at once find each other"},
    {"bootstrap-2000", all_find_each_other_2000, true, "also 2000"},
    {"other-cluster", others_address, false,
     "clusters with other seeds stay apart when they share an address"},
    {"old-addresses", old_addresses, false,
     "a cluster whose nodes all have new addresses finds itself at once, although its nodes still try the "
     "old ones"},
    {"old-addresses-halves", halves_with_old_addresses, false,
     "two halves of a cluster find each other soon, although their nodes also try many old addresses"},
    {"seeds", various_seeds, false,
     "nodes with various seeds are one cluster, also while these are replaced"},
    {"rumour", rumours_reach_all, false, "news reaches everybody"},
    {"rumour-1000", rumours_reach_all_1000, true, "also among 1000 with much loss"},
    {"idle", idle_is_cheap, false, "a quiet cluster is quiet on the wire"},
    {"idle-5000", idle_is_cheap_5000, true, "also with 5000"},
    {"swarm", all_troubles_end, false, "after any trouble all agree again"},
    {"swarm-long", all_troubles_end_long, true, "from 200 seeds, 10 times each"},
    {NULL, NULL, false, NULL},
};
