/* totals.h - the figures of `corral status`, for one node or added up over a cluster. */
#ifndef CORRAL_TOOL_TOTALS_H
#define CORRAL_TOOL_TOTALS_H

#include "server/tool/node.h"

struct totals {
    unsigned nodes;         /* how many have reported their figures */
    char policy[VALUE_MAX]; /* of the first node */
    bool policies_differ;
    double memory, maxmemory, resident; /* `memory` is the part of the processes that maxmemory limits */
    double keys, expiring;              /* without replicas */
    double kept, kept_replicas, kept_bytes, kept_bytes_max; /* `kept` includes the replicas */
    double hits, misses, fetches, avoided, evicted, expired;
    double clients, maxclients, rejected;
    double rate, requests, errors;
};

/* Reads the figures of one node from its reply to INFO. */
struct totals totals_of_node(const redisReply *info);
/* Adds up the result of node_texts_ask(). */
struct totals totals_of_cluster(const redisReply *nodes);

#endif
