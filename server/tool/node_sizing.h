/* node_sizing.h - reads from INFO how a node uses its memory, for `corral record` and `corral advise`. */
#ifndef CORRAL_TOOL_NODE_SIZING_H
#define CORRAL_TOOL_NODE_SIZING_H

#include "server/tool/node.h"
#include "server/traffic/sizing.h"

static inline struct sizing_node node_sizing(const redisReply *info, double maxmemory)
{
    double beside = figure(info, "store_index") + figure(info, "store_policy") - figure(info, "kept_bytes");

    return (struct sizing_node){.maxmemory = maxmemory,
                                .room = figure(info, "store_capacity") + beside,
                                .used = figure(info, "store_live") + beside,
                                .kept = figure(info, "kept_bytes"),
                                .blobs = figure(info, "store_blobs"),
                                .plain_copies = figure(info, "packed_plain_copies_bytes"),
                                .threads = figure(info, "worker_threads")};
}

/* Without the kept keys. */
static inline double node_cached_keys(const redisReply *info)
{
    return keys_held(info, "keys=") - figure(info, "kept_keys") + figure(info, "kept_replica_keys");
}

#endif
