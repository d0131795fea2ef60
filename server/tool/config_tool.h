/* config_tool.h - the command `corral config`: shows or changes options, at one node or at all. */
#ifndef CORRAL_TOOL_CONFIG_TOOL_H
#define CORRAL_TOOL_CONFIG_TOOL_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

int do_config(struct node *node, const struct args *args);

#endif
