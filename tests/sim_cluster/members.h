/* members.h - simulates only the membership of a cluster, and checks what the nodes know of each other */
#ifndef CORRAL_TESTS_MEMBERS_H
#define CORRAL_TESTS_MEMBERS_H

#include "cluster/members/member.h"
#include "tests/sim_cluster/world.h"

enum { MS = 1000, SECOND = 1000000 };

struct members {
    struct world *world;
    struct membership_options options;
    unsigned count;
    struct membership **nodes; /* NULL while the node does not run */
    unsigned *boots;
    /* Counts the calls of the hooks. `failed` counts how often each node was declared dead. */
    uint64_t events[MEMBER_CONFLICT + 1];
    unsigned *failed;
    bool trace; /* print events */
};

struct members *members_new(unsigned nodes, uint64_t seed);
void members_free(struct members **);
/* Starts a node. Its seeds are the first three nodes. The nodes are in the zones a, b and c in turn. */
void members_start(struct members *, unsigned node);
/* Starts all nodes. Each of them knows all others, as if they had found each other long ago. */
void members_start_acquainted(struct members *);
/* Ends the process. It sends nothing before that. */
void members_kill(struct members *, unsigned node);
void members_run(struct members *, int64_t us);

/* Returns the state that node a has for node b: an enum member_state, or -1 if a does not know b. */
int members_belief(const struct members *, unsigned a, unsigned b);
/* Returns how many running nodes have this state for node b. Node b itself does not count. */
unsigned members_believers(const struct members *, unsigned b, int state);
/* Returns true if each running node knows that all running nodes are alive, and no others. */
bool members_agrees(const struct members *);
/* Runs in steps until `so` returns true. Returns how long this took, or -1 if it took more than `max_us`. */
int64_t members_until(struct members *, bool (*so)(const struct members *, unsigned), unsigned about,
                      int64_t step_us, int64_t max_us);
/* True if all running nodes know that this node is dead. */
bool members_knows_dead(const struct members *, unsigned node);
bool members_knows_alive(const struct members *, unsigned node);
bool members_all_agree(const struct members *, unsigned unused);
void members_check(const struct members *);
/* The sum of a counter over all running nodes. */
#define MEMBERS_SUM(c, counter)                                                                              \
    __extension__({                                                                                          \
        uint64_t sum_ = 0;                                                                                   \
        for (unsigned i_ = 0; i_ < (c)->count; i_++)                                                         \
            sum_ += (c)->nodes[i_] == NULL ? 0 : membership_counters((c)->nodes[i_])->counter;               \
        sum_;                                                                                                \
    })

#endif
