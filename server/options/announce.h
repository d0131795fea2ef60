/* announce.h - finds the addresses and ports at which a cluster node listens, and which it announces. */
#ifndef CORRAL_ANNOUNCE_H
#define CORRAL_ANNOUNCE_H

#include "cluster/members/message.h"
#include "server/options/options.h"

struct announce {
    struct address listen; /* address for cluster-port; can be the wildcard address */
    struct address told;   /* the address that other nodes should use; never the wildcard address */
    struct services services;
    char zone[ZONE_MAX + 1];
    bool loopback; /* the node can only be reached from its own machine */
};

/* Computes the addresses from the options. Returns false on failure; `err` then contains one line with the
 * remedy. */
bool announce_find(const struct options *o, struct announce *out, char *err, size_t err_len);

/* Return the ports for links between nodes and for cluster clients, or 0 if there is none. */
int announce_link_port(const struct options *o);
int announce_client_port(const struct options *o);

/* ---- for Sentinel clients ---- */

struct sentinel_ports {
    int master, sentinel, replica; /* 0: there is none */
};
/* Returns the port that the node opens for clients that ask for a replica, or 0 if it opens none. */
int announce_replica_port(const struct options *o);
/* Returns false if the options for Sentinel clients are wrong; `err` then says why. */
bool announce_check_sentinel(const struct options *o, char *err, size_t err_len);
/* Returns the ports that Sentinel clients get. */
struct sentinel_ports announce_sentinel(const struct options *o);

/* ---- seeds ---- */

/* Normalises a word of cluster-seeds or CLUSTER MEET. "host", "host:port", "[v6]" and "[v6]:port" become
 * "host:port" or "[v6]:port"; `port` is used if the word contains none. Returns NULL, or the reason why the
 * word is invalid. */
enum { SEED_TEXT_MAX = 256 };
#define ANNOUNCE_ONE_LINK "link-local, but nodes of a cluster need addresses that all other nodes can reach"
const char *announce_seed(const char *word, int port, char out[SEED_TEXT_MAX]);

#endif
