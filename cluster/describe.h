/* describe.h - replies that describe the cluster to clients, for example CLUSTER SLOTS
 *
 * The replies have the form of redis 7.0 (CLUSTER SLOTS, SHARDS and NODES) and of ElastiCache's
 * auto-discovery (config get cluster). The endpoint of a node is its address, and its host name is an
 * attribute. Some clients compare the name with a certificate. For them, the name is the endpoint, and the
 * address is an attribute. A view knows nothing about the links between nodes, so all times of pings and
 * pongs and all replication offsets are 0. The configuration epoch of each node is the epoch of the view.
 *
 * The map of slots has no holes while any member lives, because some clients load it once during a failover,
 * and then not for a long time. A slot that no node serves is listed under the node that will get it. That
 * node lets requests wait, and forwards or redirects them if another one gets the slot first. */
#ifndef CORRAL_DESCRIBE_H
#define CORRAL_DESCRIBE_H

#include "cluster/view.h"

enum describe_kind {
    DESCRIBE_SLOTS,
    DESCRIBE_SHARDS,
    DESCRIBE_NAMED_SLOTS, /* these two have host names as endpoints */
    DESCRIBE_NAMED_SHARDS,
    DESCRIBE_NODES,
    DESCRIBE_HOLDERS,  /* like DESCRIBE_NODES, but only with the slots that are served */
    DESCRIBE_MEMCACHE, /* "<version>\n<host>|<ip>|<port> ...\n": active members with a memcached port */
};

/* Returns the version of a list for auto-discovery. `epoch` may also be a time in Unix seconds. Clients
 * accept a list only if its version is higher than that of the previous list. Amazon's client for .NET reads
 * the version as a signed number of 32 bits. */
static inline uint32_t describe_version(uint64_t epoch)
{
    return (uint32_t)(epoch & INT32_MAX);
}

/* Pins the view. Returns NULL if memory is short. `self` is the member that CLUSTER NODES marks with
 * "myself", or NOBODY. */
struct description *describe_new(const struct view *view, uint16_t self);
void describe_free(struct description **description);
/* Returns a reply for RESP2 or RESP3, or an empty slice if memory is short. Any thread may call this. Most
 * views get no request, so a reply is written at its first use. It stays valid until describe_free(). */
struct slice describe_reply(struct description *description, enum describe_kind kind, int proto);

#endif
