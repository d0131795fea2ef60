/* election.h - the rules by which all nodes agree on the master that they name. They need no server.
 *
 * Any node can serve all keys, so two masters at once lose no data. But clients close their connections
 * whenever the answer changes. So the nodes must agree soon, and change their choice only if they have to.
 * Like the config-epoch of Redis Sentinel, a choice has an epoch, and the higher one wins.
 *
 * Rules:
 * (1) A node sends its ballot to each process that is new to it, and to all whenever the ballot changes. It
 *     repeats this until the other node has answered with its own.
 * (2) A node takes over each choice that wins against its own.
 * (3) A node that has just got a quorum may have missed an election. So it names no master, and elects none,
 *     until all others have answered, or one lease has passed.
 * (4) A node elects the candidate with the lowest id if the master's process has gone or stops, or if the
 *     master has been unknown or without a quorum for too long. Nothing else ends a choice. */
#ifndef CORRAL_ELECTION_H
#define CORRAL_ELECTION_H

#include "cluster/members/message.h"
#include "server/base/clock.h"
#include "server/options/announce.h"

/* A process that is the master. */
struct master_choice {
    uint64_t epoch; /* 0: there is none */
    struct node_id id;
    uint64_t boots;
};

/* What one node tells another. On the wire: boots:8 generation:8 is_fit:1 epoch:8 id:20 boots:8 */
struct master_ballot {
    uint64_t boots;      /* of the sender */
    uint64_t generation; /* begins at 1, and rises with each change of the fields below */
    bool is_fit;         /* the sender has a quorum, and does not stop */
    struct master_choice choice;
};
enum { MASTER_BALLOT_BYTES = 33 + NODE_ID_BYTES };

void master_ballot_put(uint8_t to[MASTER_BALLOT_BYTES], const struct master_ballot *ballot);
/* Returns false if the bytes are no ballot. Later versions may append more. */
bool master_ballot_take(struct slice bytes, struct master_ballot *out);

/* A living process. */
struct sentinel_node {
    struct node_id id;
    uint64_t boots; /* each process of a node may have other ports */
    char host[HOSTNAME_MAX + 1];
    struct sentinel_ports ports; /* valid when the node has answered */
    bool is_self, is_active;     /* not active: it is about to stop, or has weight 0 */
    bool has_answered;
    bool is_fit;    /* by its latest ballot */
    uint64_t heard; /* the generation of that ballot */
    uint64_t told;  /* the latest generation of this node's ballot that it has answered */
    instant asks_again;
};

struct sentinel_nodes {
    struct sentinel_node *all; /* in the order of their ids */
    size_t len;
};

/* Returns NULL if the node is not in the list. */
struct sentinel_node *sentinel_nodes_find(struct sentinel_nodes nodes, const struct node_id *id);

static inline bool sentinel_node_takes_ballots(const struct sentinel_node *node)
{
    return !node->is_self && node->ports.sentinel != 0;
}

struct election {
    struct master_ballot own;
    bool has_quorum, has_lost_quorum; /* now; at any time before */
    instant quorum_since;
    uint64_t quorum_generation; /* of `own` at that time */
    bool is_current;            /* see rule 3 */
    bool has_lost_master;       /* this node has seen the chosen process go */
    instant unfit_since;        /* since when the master is unknown or not fit; ms 0: it is not */
};

/* What a node knows about itself at one moment. */
struct election_state {
    bool has_quorum, stops;
    bool is_list_stale; /* other nodes seem to be gone, but this node does not believe it yet */
    instant now;
    span lease;
};

/* Call it regularly, and after each change of the list. */
void election_turn(struct election *e, struct sentinel_nodes nodes, const struct election_state *state);
/* Takes the ballot of another node. `from` is NULL if that is not in the list. */
void election_hear(struct election *e, struct sentinel_node *from, const struct master_ballot *ballot);
/* Reports that this process is not in the list any more. */
void election_note_gone(struct election *e, const struct sentinel_node *gone);
/* Returns the node that this one should name, or NULL. */
const struct sentinel_node *election_master(const struct election *e, struct sentinel_nodes nodes);

#endif
