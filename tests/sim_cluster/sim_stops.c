/* sim_stops.c - scenarios in which a whole cluster stops as planned, and starts again with its items
 *
 * Each node saves the items that no other node can take. The nodes write into all their granules until they
 * stop. In every scenario, no node may serve an older value. */
#include <stdlib.h>

#include "tests/sim_cluster/fleet.h"
#include "tests/sim_cluster/sim.h"

enum { MACHINES = 5, NEVER = -1 };

static unsigned pick(struct fleet *f, unsigned count)
{
    return (unsigned)(world_random(f->world) % count);
}

static struct fleet *fleet_of(uint64_t seed, unsigned nodes)
{
    struct fleet *f = fleet_new(nodes, seed);

    world_set_network(f->world, (struct world_network){.delay_us = 100,
                                                       .jitter_us = 200,
                                                       .loss = 0.02,
                                                       .doubled = 0.001,
                                                       .late = 0.01,
                                                       .late_us = 5 * FLEET_MS});
    f->options.rules.granules = GRANULES_MIN;
    f->saves = true;
    f->trace = getenv("TRACE") != NULL;
    for (unsigned i = 0; i < nodes; i++)
        fleet_start(f, i);
    return f;
}

static bool others_take(const struct fleet *f, unsigned node)
{
    struct membership *members = cluster_membership(f->nodes[node].cluster);
    struct node_id self = world_id(f->world, node);
    const struct record *r;
    uint32_t cursor = 0;

    while ((r = membership_next(members, &cursor)) != NULL)
        if (r->state <= MEMBER_SUSPECT && r->weight > 0 && !node_id_equals(&r->id, &self))
            return true;
    return false;
}

/* Does what the control thread of a stopping node does (server/nodes/control/drain.c). */
static void follow_stop(struct fleet *f, unsigned node)
{
    struct cluster *c = f->nodes[node].cluster;

    if (cluster_gone(c))
        fleet_save(f, node);
    else if (!others_take(f, node) && !cluster_is_moving(c))
        cluster_leave(c);
}

/* On a busy machine, nodes sometimes do not run for a moment. */
static void pause_some(struct fleet *f)
{
    for (unsigned i = 0; i < f->count; i++)
        if (fleet_runs(f, i) && pick(f, 100) == 0)
            world_stall(f->world, i, (int64_t)pick(f, 400) * FLEET_MS);
}

/* Stops each node at its time. */
static bool stop_all(struct fleet *f, const int64_t *at_us, bool busy)
{
    int64_t us = 0;
    unsigned running = f->count;

    for (; running > 0 && us < 120 * FLEET_SECOND; us += 5 * FLEET_MS) {
        running = 0;
        if (busy)
            pause_some(f);
        for (unsigned i = 0; i < f->count; i++) {
            if (!fleet_runs(f, i))
                continue;
            running++;
            if (us >= at_us[i]) {
                cluster_drain(f->nodes[i].cluster);
                follow_stop(f, i);
            }
        }
        fleet_run(f, 5 * FLEET_MS);
    }
    return running == 0;
}

static void start_all(struct fleet *f, const int64_t *at_us)
{
    int64_t last_us = 0;

    for (unsigned i = 0; i < f->count; i++)
        last_us = at_us[i] > last_us ? at_us[i] : last_us;
    for (int64_t us = 0; us < last_us + 10 * FLEET_MS; us += 10 * FLEET_MS) {
        for (unsigned i = 0; i < f->count; i++)
            if (at_us[i] >= 0 && us >= at_us[i] && !fleet_runs(f, i))
                fleet_start(f, i);
        fleet_run(f, 10 * FLEET_MS);
    }
}

static void choose_times(struct fleet *f, int64_t *at_us, unsigned max_ms)
{
    for (unsigned i = 0; i < f->count; i++)
        at_us[i] = (int64_t)pick(f, max_ms + 1) * FLEET_MS;
}

/* Returns how long it takes until the cluster serves everything, or -1. */
static int64_t until_whole(struct fleet *f)
{
    for (int64_t us = 0; us <= 60 * FLEET_SECOND; us += 10 * FLEET_MS) {
        if (fleet_agrees(f) && fleet_unserved(f) == 0)
            return us;
        fleet_run(f, 10 * FLEET_MS);
    }
    return -1;
}

/* The nodes stop and start in any order, and at any speed. */
static bool all_stop_and_start(uint64_t seed)
{
    static const unsigned stops_ms[] = {0, 100, 1000, 10000, 60000}, starts_ms[] = {0, 1000, 20000};
    struct fleet *f = fleet_of(seed, 2 + (unsigned)(seed % (MACHINES - 1)));
    int64_t at_us[MACHINES], us, slowest = 0;

    for (unsigned round = 0; round < 4; round++) {
        bool busy = pick(f, 2) == 0;

        EXPECT(until_whole(f) >= 0);
        fleet_run(f, (int64_t)pick(f, 20) * FLEET_SECOND);
        f->lost = 0;
        choose_times(f, at_us, stops_ms[pick(f, 5)]);
        EXPECT(stop_all(f, at_us, busy));
        fleet_run(f, (int64_t)pick(f, 2) * 1000 * FLEET_SECOND);
        choose_times(f, at_us, starts_ms[pick(f, 3)]);
        start_all(f, at_us);
        EXPECT((us = until_whole(f)) >= 0);
        slowest = us > slowest ? us : slowest;
        EXPECT(f->olds == 0);
        EXPECT(f->lost == 0);
    }
    figure("the cluster served all its items at most %.1f s after the last start", (double)slowest / 1e6);
    EXPECT(f->doubled_ever == 0);
    fleet_check(f);
    fleet_free(&f);
    return true;
}

/* The nodes have many items, so it takes long to move a granule. All nodes stop while some are on their way.
 */
static bool large_nodes_stop(uint64_t seed)
{
    struct fleet *f = fleet_of(seed, MACHINES);
    int64_t at_us[MACHINES];
    unsigned last = MACHINES - 1;

    EXPECT(until_whole(f) >= 0);
    f->pull_us = 60 * FLEET_SECOND;
    fleet_kill(f, last);
    fleet_run(f, 10 * FLEET_SECOND);
    fleet_start(f, last);
    fleet_run(f, 5 * FLEET_SECOND);
    f->cut_short = 0;
    EXPECT(f->nodes[last].pulls > 0);
    choose_times(f, at_us, 1000);
    EXPECT(stop_all(f, at_us, false));
    EXPECT(f->cut_short == 0);
    fleet_free(&f);
    return true;
}

/* The nodes are restarted one by one, on a busy machine. */
static bool one_by_one(uint64_t seed)
{
    struct fleet *f = fleet_of(seed, 3 + (unsigned)(seed % (MACHINES - 2)));

    EXPECT(until_whole(f) >= 0);
    fleet_run(f, (int64_t)pick(f, 20) * FLEET_SECOND);
    f->lost = 0;
    for (unsigned i = 0; i < 3 * f->count; i++) {
        unsigned node = i % f->count;
        int64_t us = 0;

        cluster_drain(f->nodes[node].cluster);
        for (; fleet_runs(f, node) && us < 60 * FLEET_SECOND; us += 5 * FLEET_MS) {
            pause_some(f);
            follow_stop(f, node);
            fleet_run(f, 5 * FLEET_MS);
        }
        EXPECT(!fleet_runs(f, node));
        fleet_start(f, node);
        for (us = 0; !fleet_agrees(f) && us < 60 * FLEET_SECOND; us += 5 * FLEET_MS) {
            pause_some(f);
            fleet_run(f, 5 * FLEET_MS);
        }
        EXPECT(f->olds == 0);
        EXPECT(f->lost == 0);
    }
    EXPECT(until_whole(f) >= 0);
    EXPECT(f->doubled_ever == 0);
    fleet_check(f);
    fleet_free(&f);
    return true;
}

/* Nodes stop as planned, are killed, frozen or cut off, and start with their files, also old ones. */
static bool files_in_trouble(uint64_t seed)
{
    struct fleet *f = fleet_of(seed, 2 + (unsigned)(seed % (MACHINES - 1)));
    unsigned steps = 40 + pick(f, 60);
    bool drains[MACHINES] = {false};

    fleet_run(f, 5 * FLEET_SECOND);
    for (unsigned i = 0; i < steps; i++) {
        unsigned node = pick(f, f->count);

        if (!fleet_runs(f, node)) {
            fleet_start(f, node);
            drains[node] = false;
        } else if (pick(f, 3) > 0) {
            cluster_drain(f->nodes[node].cluster);
            drains[node] = true;
        } else if (pick(f, 3) == 0)
            fleet_kill(f, node);
        else if (pick(f, 2) == 0)
            world_stall(f->world, node, (int64_t)pick(f, 4000) * FLEET_MS);
        else
            world_side(f->world, node, pick(f, 2));
        for (int64_t us = (int64_t)pick(f, 3000) * FLEET_MS; us > 0; us -= 5 * FLEET_MS) {
            for (unsigned j = 0; j < f->count; j++) {
                if (fleet_runs(f, j) && drains[j])
                    follow_stop(f, j);
            }
            fleet_run(f, 5 * FLEET_MS);
        }
        EXPECT(f->olds == 0);
        EXPECT(f->doubled_ever == 0);
    }
    fleet_check(f);
    fleet_free(&f);
    return true;
}

const struct story stop_stories[] = {
    {"stops-all", all_stop_and_start, false,
     "all nodes stop as planned, in any order, and start again with their items"},
    {"stops-large", large_nodes_stop, false,
     "all nodes stop while granules with many items are on their way"},
    {"stops-rolling", one_by_one, false,
     "the nodes are restarted one by one while others do not run for a moment"},
    {"stops-trouble", files_in_trouble, false,
     "nodes stop and start with their files, while others are killed, frozen and cut off"},
    {NULL, NULL, false, NULL},
};
