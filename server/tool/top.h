/* top.h - the command `corral top`. */
#ifndef CORRAL_TOOL_TOP_H
#define CORRAL_TOOL_TOP_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

int do_top(struct node *node, const struct args *args);

#endif
