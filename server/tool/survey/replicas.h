/* replicas.h - finds out whether the kept keys of all nodes would survive a crash (core/protection.h). */
#ifndef CORRAL_TOOL_REPLICAS_H
#define CORRAL_TOOL_REPLICAS_H

#include "server/tool/node_list.h"

/* Prints the lines of `corral status` about the option standby. `info` is the node's reply to INFO, and
 * `nodes` is the result of node_texts_ask(). */
void replicas_show(struct node *node, const redisReply *info, const redisReply *nodes);

/* Waits until all nodes that answer are protected, or until it is clear that more waiting will not help. In
 * that case it prints the reason, unless it is in `*said`, a set of reasons that begins as 0. Returns false
 * if a standby was still receiving keys after `timeout_s`. */
bool replicas_await(const struct listed_members *members, const char *password, long timeout_s,
                    unsigned *said);

#endif
