/* keys_tool.h - `corral keys`: the hot keys, the large keys and the largest prefixes of the whole cluster. */
#ifndef CORRAL_TOOL_KEYS_TOOL_H
#define CORRAL_TOOL_KEYS_TOOL_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

int do_keys(struct node *node, const struct args *args);

#endif
