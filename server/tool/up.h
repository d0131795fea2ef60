/* up.h - `corral up`: runs a small cluster on this machine until Ctrl-C, for trying Corral. */
#ifndef CORRAL_TOOL_UP_H
#define CORRAL_TOOL_UP_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

/* A command of the tool: see manage_cluster.h. */
int do_up(struct node *node, const struct args *args);

#endif
