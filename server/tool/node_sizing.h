/* node_sizing.h - reads from INFO how a node uses its memory, for `corral record` and `corral advise`. */
#ifndef CORRAL_TOOL_NODE_SIZING_H
#define CORRAL_TOOL_NODE_SIZING_H

#include "server/tool/node.h"
#include "server/traffic/sizing.h"

/* Returns a figure about the keys that the option keep names. The simulated caches leave out only these. */
static inline double named_in_keep(const redisReply *info, const char *name)
{
    return figure(info, "kept_by_policy") == 1 ? 0 : figure(info, name);
}

/* A member of a cluster needs more memory for itself. That does not shrink with maxmemory, so it counts like
 * kept keys. */
static inline struct sizing_node node_sizing(const redisReply *info, double maxmemory)
{
    enum { CLUSTER_BYTES = 4608 << 10 }; /* by which store_capacity of an empty node falls in a cluster */
    double for_cluster = figure(info, "cluster_members_alive") > 0 ? CLUSTER_BYTES : 0;
    double beside =
        figure(info, "store_index") + figure(info, "store_policy") - named_in_keep(info, "kept_bytes");

    return (struct sizing_node){.maxmemory = maxmemory,
                                .room = figure(info, "store_capacity") + beside,
                                .used = figure(info, "store_live") + beside,
                                .kept = named_in_keep(info, "kept_bytes") + for_cluster,
                                .blobs = figure(info, "store_blobs"),
                                .plain_copies = figure(info, "packed_plain_copies_bytes"),
                                .threads = figure(info, "worker_threads")};
}

/* Without the kept keys. */
static inline double node_cached_keys(const redisReply *info)
{
    return keys_held(info, "keys=") - named_in_keep(info, "kept_keys") +
           named_in_keep(info, "kept_replica_keys");
}

#endif
