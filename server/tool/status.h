/* status.h - the command `corral status`: the state and totals of the cluster, and then one node's details.
 */
#ifndef CORRAL_TOOL_STATUS_H
#define CORRAL_TOOL_STATUS_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

int do_status(struct node *node, const struct args *args);

#endif
