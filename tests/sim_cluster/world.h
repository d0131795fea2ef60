/* world.h - simulates the network and the clocks of thousands of nodes in one thread
 *
 * Rules:
 * (1) Everything follows from the seed. The same calls lead to the same run, and world_trace() returns the
 * same number.
 * (2) If a node is paused, its messages wait in its inbox, as in a socket buffer. If there are too many,
 * some are lost.
 * (3) If only the process has ended, the machine answers "port unreachable". If the machine is gone, there
 * is no answer. */
#ifndef CORRAL_TESTS_WORLD_H
#define CORRAL_TESTS_WORLD_H

#include "cluster/transport.h"

enum {
    WORLD_ENVELOPE = 57 + 28, /* additional bytes of a datagram, for frame.h, IP and UDP */
    WORLD_SEGMENT = 57 + 40   /* additional bytes of a message on a stream, roughly */
};

struct world;

/* The quality of the whole network. Probabilities are between 0 and 1. */
struct world_network {
    int64_t delay_us, jitter_us; /* one way: the delay plus a random time of up to `jitter_us` */
    double loss, doubled;
    double late; /* probability that a packet needs `late_us` more, so that others overtake it */
    int64_t late_us;
};

struct world_traffic {
    uint64_t datagrams, datagram_bytes; /* sent bytes, including WORLD_ENVELOPE */
    uint64_t streams, stream_bytes;
};

struct world *world_new(unsigned nodes, uint64_t seed);
void world_free(struct world **);
void world_set_network(struct world *, struct world_network);

/* Returns the address of node i. */
struct address world_address(unsigned node);
struct node_id world_id(const struct world *, unsigned node);
/* Sets the id of a node, for example to simulate a copied data folder. Call this before the node starts. */
void world_set_id(struct world *, unsigned node, struct node_id);
/* Returns the transport for node i. It is valid as long as the world. */
struct transport world_transport(struct world *, unsigned node);
/* Starts a process on this node. The previous process must have ended. */
void world_boot(struct world *, unsigned node, struct transport_user);
/* Ends the process. Its streams are reset, unless the machine is unplugged. */
void world_end(struct world *, unsigned node);

/* Disconnects a machine from the network, or connects it again. Its process continues to run. */
void world_unplug(struct world *, unsigned node, bool unplugged);
/* Pauses the event loop of a node for this time. This never shortens an earlier pause. */
void world_stall(struct world *, unsigned node, int64_t for_us);
/* Makes the clock of a node run faster by so many parts per million. */
void world_drift(struct world *, unsigned node, int ppm);
/* Sets the probabilities with which packets from and to this node are lost, in addition to those of the
 * whole network. */
void world_node_loss(struct world *, unsigned node, double out, double in);
/* Puts a node on one side of a partition. Nodes on different sides cannot reach each other. At first, all
 * nodes are on side 0. */
void world_side(struct world *, unsigned node, unsigned side);
/* Cuts one direction: packets of node `from` do not reach node `to`. */
void world_cut(struct world *, unsigned from, unsigned to, bool cut);

/* Returns true if packets of node `from` now reach node `to`, and if both nodes run. */
bool world_reaches(const struct world *, unsigned from, unsigned to);
/* The same, but some packets may be lost. So a stream gets through. */
bool world_connects(const struct world *, unsigned from, unsigned to);

void world_run(struct world *, int64_t for_us);
int64_t world_now_us(const struct world *);
uint64_t world_random(struct world *); /* random numbers for the scenario; those of the nodes are separate */
struct world_traffic world_traffic(const struct world *, unsigned node);
uint64_t world_events(const struct world *);
/* Returns a number that depends on all delivered messages and their times. */
uint64_t world_trace(const struct world *);

#endif
