/* restart.h - `corral restart`: stops and starts one node after the other, while the other nodes serve
 * clients. */
#ifndef CORRAL_TOOL_RESTART_H
#define CORRAL_TOOL_RESTART_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

int do_restart(struct node *node, const struct args *args);

#endif
