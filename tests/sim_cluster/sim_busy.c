/* sim_busy.c - scenarios in which nodes crash while the other machines are overloaded or frozen */
#include "tests/sim_cluster/fleet.h"
#include "tests/sim_cluster/sim.h"

enum { NODES = 16 };

/* The event loop of each node freezes again and again, for at least 10 ms. If stall_max_us is 0, it never
 * does. */
struct busy {
    struct fleet *fleet;
    int64_t stall_max_us, run_max_us;
    int64_t next_us[NODES];
};

static double seconds(int64_t us)
{
    return (double)us / FLEET_SECOND;
}

static int64_t up_to(struct fleet *f, int64_t us)
{
    return (int64_t)(world_random(f->world) % (uint64_t)us);
}

static struct fleet *fleet_with(unsigned voters, double loss, uint64_t seed)
{
    struct fleet *f = fleet_new(NODES, seed);

    f->options.rules.granules = GRANULES_MIN;
    f->options.voter_count = voters;
    for (unsigned i = 0; i < voters; i++)
        f->options.voters[i] = world_address(i);
    world_set_network(
        f->world,
        (struct world_network){
            .delay_us = 100, .jitter_us = 200, .loss = loss, .late = 0.01, .late_us = 5 * FLEET_MS});
    return f;
}

static void run(struct busy *b, int64_t us)
{
    struct fleet *f = b->fleet;

    for (; us > 0; us -= 10 * FLEET_MS) {
        for (unsigned i = 0; i < NODES && b->stall_max_us > 0; i++) {
            int64_t now = world_now_us(f->world), stall = 10 * FLEET_MS + up_to(f, b->stall_max_us);
            if (now < b->next_us[i])
                continue;
            world_stall(f->world, i, stall);
            b->next_us[i] = now + stall + up_to(f, b->run_max_us);
        }
        fleet_run(f, 10 * FLEET_MS);
    }
}

/* Kills a node. Half of the others notice at once that its port is closed. Returns the time until every
 * granule is served again. */
static int64_t crash(struct busy *b, unsigned victim)
{
    struct fleet *f = b->fleet;
    struct node_id id = world_id(f->world, victim);
    int64_t us = 0;

    fleet_kill(f, victim);
    for (unsigned i = 0; i < NODES; i++)
        if (i != victim && i % 2 == 0)
            membership_link_refused(cluster_membership(f->nodes[i].cluster), &id);
    for (; us < 60 * FLEET_SECOND && fleet_unserved(f) > 0; us += 10 * FLEET_MS)
        run(b, 10 * FLEET_MS);
    return us;
}

static bool all_know_all(const struct fleet *f)
{
    for (unsigned i = 0; i < NODES; i++)
        if (membership_live(cluster_membership(f->nodes[i].cluster)) < NODES)
            return false;
    return true;
}

static bool crashes(uint64_t seed, unsigned voters, unsigned times, int64_t stall_max_us)
{
    struct fleet *f = fleet_with(voters, 0.01, seed);
    struct busy b = {.fleet = f, .stall_max_us = stall_max_us, .run_max_us = 50 * FLEET_MS};
    struct sample took = {0};

    f->watches = false;
    fleet_start_acquainted(f);
    for (unsigned k = 0; k < times; k++) {
        unsigned victim = (unsigned)up_to(f, NODES);

        for (int64_t us = 0; us < 60 * FLEET_SECOND && !all_know_all(f); us += 50 * FLEET_MS)
            run(&b, 50 * FLEET_MS);
        /* Until the voter on the last victim vouches again. */
        run(&b, 5 * FLEET_SECOND + up_to(f, FLEET_SECOND));
        sample_add(&took, seconds(crash(&b, victim)));
        fleet_start(f, victim);
    }
    figure("%d nodes, %u voters, loops that freeze for up to %.0f ms, 1 %% of packets lost, %u crashes: all "
           "is served again after p50 %.2f s, p99 %.2f s, worst %.2f s",
           NODES, voters, seconds(stall_max_us) * 1000, times, sample_part(&took, 0.5),
           sample_part(&took, 0.99), sample_part(&took, 1));
    EXPECT(sample_part(&took, 1) < 6);
    sample_free(&took);
    fleet_free(&f);
    return true;
}

static bool busy_crashes(uint64_t seed)
{
    return crashes(seed, 3, 200, 200 * FLEET_MS) && crashes(seed, 3, 200, 500 * FLEET_MS) &&
           crashes(seed, 5, 200, 500 * FLEET_MS);
}

/* After that, each node regards itself as unstable, and would put itself on probation. */
static bool all_stood_still(uint64_t seed)
{
    struct fleet *f = fleet_with(3, 0, seed);
    struct busy b = {.fleet = f};
    int64_t us;

    fleet_start_acquainted(f);
    for (unsigned k = 0; k < 2; k++) {
        for (unsigned i = 0; i < NODES; i++)
            world_stall(f->world, i, 3 * FLEET_SECOND);
        fleet_run(f, 10 * FLEET_SECOND);
    }
    for (unsigned i = 0; i < NODES; i++)
        EXPECT(membership_counters(cluster_membership(f->nodes[i].cluster))->probations <= 1);
    EXPECT(fleet_unserved(f) == 0);
    us = crash(&b, 7);
    figure("%d nodes stood still twice, then one dies: all is served again after %.2f s", NODES, seconds(us));
    EXPECT(us <= (f->options.strict ? f->options.lease_us * 5 / 4 : 0) + 300 * FLEET_MS);
    fleet_free(&f);
    return true;
}

/* Two nodes declare each other dead again and again. This must not make either of them give its keys away. */
static bool two_unstable_nodes(uint64_t seed)
{
    struct fleet *f = fleet_new(2, seed);
    int64_t us;

    fleet_start_acquainted(f);
    for (unsigned k = 0; k < 10; k++) {
        world_stall(f->world, k % 2, 4 * FLEET_SECOND);
        fleet_run(f, 7 * FLEET_SECOND);
    }
    EXPECT(f->events[MEMBER_FAILED] > 4);
    us = fleet_until_agreed(f, 10 * FLEET_MS, 20 * FLEET_SECOND);
    EXPECT(us >= 0 && fleet_unserved(f) == 0);
    figure("2 nodes froze 5 times each: both serve their share %.2f s after the last time", seconds(us) + 3);
    for (unsigned i = 0; i < 2; i++)
        EXPECT(fleet_share(f, i) > f->options.rules.granules / 3);
    fleet_check(f);
    fleet_free(&f);
    return true;
}

const struct story busy_stories[] = {
    {"two-unstable", two_unstable_nodes, false, "two unstable nodes both go on serving"},
    {"crash-after-pause", all_stood_still, false,
     "all nodes stood still again and again: still what a dead one had is served at once"},
    {"crash-busy", busy_crashes, true, "one dies while all have ten times as much to do as they can"},
    {NULL, NULL, false, NULL},
};
