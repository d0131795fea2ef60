/* status.h - the command `corral status`: the state and totals of the cluster, and then one node's details.
 */
#ifndef CORRAL_TOOL_STATUS_H
#define CORRAL_TOOL_STATUS_H

#include "server/tool/node.h"

int do_status(struct node *node, int argc, char **argv);

#endif
