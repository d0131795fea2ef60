/* config_tool.h - the command `corral config`: shows or changes options, at one node or at all. */
#ifndef CORRAL_TOOL_CONFIG_TOOL_H
#define CORRAL_TOOL_CONFIG_TOOL_H

#include "server/tool/node.h"

int do_config(struct node *node, int argc, char **argv);
extern const char config_usage[];

#endif
