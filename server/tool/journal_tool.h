/* journal_tool.h - `corral journal`: checks the file of appendonly, and cuts it where it is damaged. */
#ifndef CORRAL_TOOL_JOURNAL_H
#define CORRAL_TOOL_JOURNAL_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

/* A command of the tool: see manage_cluster.h. */
int do_journal(struct node *node, const struct args *args);

#endif
