/* describe.h - replies that describe the cluster to clients, for example CLUSTER SLOTS
 *
 * The replies have the form of redis 7.0 (CLUSTER SLOTS, SHARDS and NODES) and of ElastiCache's
 * auto-discovery (config get cluster). They are written only once for each view. The endpoint of a node is
 * its address, and its host name is an attribute. Some clients compare the name with a certificate. For
 * them, the name is the endpoint, and the address is an attribute. A view knows nothing about the links
 * between nodes, so all times of pings and pongs and all replication offsets are 0. The configuration epoch
 * of each node is the epoch of the view.
 *
 * The map of slots has no holes while any member lives, because some clients load it once during a failover,
 * and then not for a long time. A slot that no node serves is listed under the node that will get it. That
 * node lets requests wait, and forwards or redirects them if another one gets the slot first. */
#ifndef CORRAL_DESCRIBE_H
#define CORRAL_DESCRIBE_H

#include "cluster/view.h"

/* One reply, written for RESP2 and for RESP3. */
struct describe_reply {
    struct slice resp2, resp3;
};

/* All replies about one view. They never change. Their bytes are valid until describe_free(), even if the
 * view was freed before. */
struct description {
    struct describe_reply slots, shards, nodes;
    struct describe_reply named_slots, named_shards; /* the same, but with host names as endpoints */
    struct describe_reply holders; /* like `nodes`, but only with the slots that are served */
    struct slice memcache_nodes;   /* "<version>\n<host>|<ip>|<port> ...\n": only the data block */
    struct slice memcache_config;  /* the complete reply to config get cluster, including END */
};

/* Returns the version of a list for auto-discovery. `epoch` may also be a time in Unix seconds. Clients
 * accept a list only if its version is higher than that of the previous list. Amazon's client for .NET reads
 * the version as a signed number of 32 bits. */
static inline uint32_t describe_version(uint64_t epoch)
{
    return (uint32_t)(epoch & INT32_MAX);
}

/* Writes all replies, or returns NULL if memory is short. `self` is the member that sends the replies, or
 * NOBODY. CLUSTER NODES marks it with "myself". The list for memcached contains only active members that
 * have a memcached port. */
const struct description *describe_new(const struct view *view, uint16_t self);
void describe_free(const struct description **description);

#endif
