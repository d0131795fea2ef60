/* health_verdict.h - judges a node and its cluster in one word, for `corral status`. */
#ifndef CORRAL_TOOL_HEALTH_VERDICT_H
#define CORRAL_TOOL_HEALTH_VERDICT_H

#include <stdio.h>

#include "server/tool/node_list.h"

/* The numbers are the exit codes of `corral status --check`, as Nagios and similar monitors expect them. */
enum health_state { HEALTH_OK, HEALTH_DEGRADED, HEALTH_DOWN, HEALTH_UNKNOWN };

struct health_verdict {
    enum health_state state;
    char reason[1024];
};

/* The replies to INFO, CORRAL NAMES and NODES. Each is NULL if the node has not answered it. */
struct status_replies {
    redisReply *info, *names, *nodes;
};

/* Needs at least `info`. */
struct health_verdict health_judge(const struct status_replies *replies);

/* Returns true if no key can be read or written through this node. */
bool health_is_down(const redisReply *info);
bool health_lacks_voter(const redisReply *info);
/* A node that was stopped on purpose counts only while the cluster misses its vote. */
bool health_lacks_node(const redisReply *info);
/* Prints, for example, "10.0.0.2:6379 is down". */
void health_print_absent(FILE *out, const redisReply *info, const redisReply *names);

#endif
