/* flush_tool.h - `corral flush`: removes all keys. At a terminal, it asks first. */
#ifndef CORRAL_TOOL_FLUSH_TOOL_H
#define CORRAL_TOOL_FLUSH_TOOL_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

int do_flush(struct node *node, const struct args *args);

#endif
