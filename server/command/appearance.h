/* appearance.h - whether a client sees a redis cluster, or one large redis.
 *
 * With cluster-enabled, only cluster-client-port looks like a redis cluster. Clients of `port` may use keys
 * of several nodes in one request, several databases, and any node for every key. Many libraries and tools
 * would do without all this, and connect to other ports, as soon as a server says that it is a cluster. */
#ifndef CORRAL_APPEARANCE_H
#define CORRAL_APPEARANCE_H

#include "server/core/exec.h"
#include "server/options/options.h"

/* Returns true if this client is at a port that looks like a redis cluster. HELLO and INFO call this the
 * mode. */
bool sees_cluster(const struct exec *x);

/* Returns true if this client may get the nodes and slots of a cluster, for example from CLUSTER SLOTS.
 * Cluster clients may, even at `port`, because some of them know only the address of that port. redis-py 4
 * and 5 also look for cluster_enabled:1 in INFO, like redis-cli --cluster and the exporter for Prometheus. */
bool may_find_cluster(const struct exec *x);
/* The same for CLUSTER NODES, which the tool `corral` needs even without cluster-discovery. */
bool may_list_nodes(const struct exec *x);
/* Returns true if CLUSTER INFO works, and INFO says cluster_enabled:1. Many tools choose their mode by these.
 */
bool announces_cluster(const struct exec *x);
/* The same for a request that asks for just this section of INFO. */
bool announces_cluster_in_section(const struct exec *x);

/* Returns the counts of the other nodes, or NULL if the request concerns only this node. */
struct peer_counts *visible_peer_counts(const struct exec *x);

struct place {
    char host[OPTION_VALUE_MAX];
    char name[OPTION_VALUE_MAX]; /* "": there is no name */
    int port;
    const char *endpoint; /* points to `host` or `name` */
};
/* Finds the address that a node without others reports: the one that the operator has set, or the one that
 * this client has used. The latter is "" for a Unix socket. The port is the one for Sentinel clients. */
void own_place(struct exec *x, struct place *place);

#endif
