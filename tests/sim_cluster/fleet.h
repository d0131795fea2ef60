/* fleet.h - simulates complete nodes of a cluster, and checks which of them serve which granules
 *
 * It takes a node some time to publish a view. During this time its event loop is blocked, and each of its
 * workers may follow the old view or the new one. So the checks assume that the node serves lost granules
 * until the end of this time, and new granules from its beginning. */
#ifndef CORRAL_TESTS_FLEET_H
#define CORRAL_TESTS_FLEET_H

#include "cluster/cluster.h"
#include "tests/sim_cluster/world.h"

#define FLEET_MS     INT64_C(1000)
#define FLEET_SECOND INT64_C(1000000)

struct fleet_node {
    struct fleet *fleet;
    unsigned index;
    struct cluster *cluster; /* NULL while the node does not run */
    unsigned boots;
    uint16_t weight;
    uint64_t epoch, publications;
    uint64_t record; /* the number of the record of voters */
    unsigned pulls;
    bool *serves;          /* one element for each granule */
    int64_t *serves_until; /* for granules that the node has lost */
    bool leased;
    int64_t *lease_until; /* on the clock of this node; if `leased`, no reply is sent after this time */
    /* How often the node learned that a lease had ended while it still served the granule. */
    unsigned cut;
    /* The state file, and what is being written to it. `writes_us` is the time when this is done; 0: nothing.
     */
    struct voters_memory disk, writes;
    uint64_t save;
    int64_t writes_us;
    bool disk_fails;      /* nothing is written until this is false again */
    int64_t *pulls_until; /* when the node will have pulled all items of the granule; 0: it has no source */
    struct fleet_standby *standby; /* NULL: the node takes no part in replication */
    /* Only with `saves` or `standby`: the number of the last value in each granule, and the number that
     * identifies its items (see cluster_state). `file` is what the node has saved. */
    unsigned *value;
    uint32_t *items_id;
    struct cluster_kept *file;
};

struct fleet {
    int64_t opens_us; /* on the clock of the world; see cluster.h */
    bool mixed;       /* at each start, a random number decides whether the node is strict */
    struct world *world;
    struct cluster_options options;
    unsigned count;
    struct fleet_node *nodes;
    int64_t publish_us; /* the longest time to publish a view */
    int64_t pull_us;    /* the longest time to pull a granule */
    int64_t disk_us;    /* the longest time to write a state file */
    int64_t step_us;    /* the time between two checks of which nodes serve which granules */
    int64_t *apart_us;  /* for each pair of nodes: when they were last unable to reach each other */
    struct doubling {
        int64_t from_us, until_us;
    } * doublings;        /* for each node and granule: the last time in which another node served it, too */
    int64_t *unserved_us; /* for each granule: since when no node serves it; 0: some node does */
    uint64_t doubled;     /* how often a granule was found with two or more nodes that served it */
    /* The longest time in which two nodes could reach each other, and both served the same granule. */
    int64_t doubled_worst_us;
    int64_t unserved_worst_us;
    /* Like `doubled`, but fleet_forgive() does not reset it; with leases, it must stay 0. */
    uint64_t doubled_ever;
    uint64_t epoch_fell;
    uint64_t events[MEMBER_CONFLICT + 1];
    bool forgets; /* nodes that start from now on have no state file, and another id each time */
    bool standby; /* nodes that start from now on have standbys; see fleet_standbys.h */
    unsigned promotions[PROMOTION_OFFERED + 1]; /* granules for each kind of promotion */
    bool seedless;                              /* nodes that start from now on have no seeds */
    bool saves; /* nodes have a save-file, and write a new value into each of their granules all the time */
    unsigned *written; /* the last value of each granule */
    unsigned lost,
        olds; /* how often a node began to serve a granule without its value, or with an older one */
    unsigned cut_short; /* how often a node stopped pulling a granule before it had all items */
    bool watches;       /* checks which nodes serve; slow if there are many nodes */
    bool trace;
};

/* Whether the nodes of new fleets need serving leases. The voters are the first three nodes. In a fleet of
 * two, only the first node is one. */
extern bool fleet_strict;
struct fleet *fleet_new(unsigned nodes, uint64_t seed);
void fleet_free(struct fleet **);
/* Starts a node. Its seeds are the first three nodes. */
void fleet_start(struct fleet *, unsigned node);
void fleet_kill(struct fleet *, unsigned node);
/* Ends a node that has left, and writes its save-file. */
void fleet_save(struct fleet *, unsigned node);
/* Wipes a machine that does not run. It starts with another id, and without a state file. */
void fleet_wipe(struct fleet *, unsigned node);
void fleet_run(struct fleet *, int64_t us);
bool fleet_runs(const struct fleet *, unsigned node);
bool fleet_serves(const struct fleet *, unsigned node, unsigned granule);
/* Returns the number of granules that no node serves. */
unsigned fleet_unserved(const struct fleet *);
/* Resets the worst values. */
void fleet_forgive(struct fleet *);
/* Returns true if the view of this node leads each request to a node that serves the key. */
bool fleet_routes(const struct fleet *, unsigned node);
/* Returns the number of granules that this node serves. */
unsigned fleet_share(const struct fleet *, unsigned node);
/* Starts all nodes. Each of them knows all others and the table of holders, as if they had been together for
 * a long time. */
void fleet_start_acquainted(struct fleet *);
/* Returns true if all running nodes know exactly each other and have the same table and view, and if each
 * granule is served by its owner, which has pulled all items. */
bool fleet_agrees(const struct fleet *);
/* Runs in steps until all nodes agree. Returns how long this took, or -1 if it took more than `max_us`. */
int64_t fleet_until_agreed(struct fleet *, int64_t step_us, int64_t max_us);
void fleet_check(const struct fleet *);

#endif
