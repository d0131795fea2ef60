/* journal_tool.h - `corral journal`: checks the file of appendonly, and cuts it where it is damaged. */
#ifndef CORRAL_TOOL_JOURNAL_H
#define CORRAL_TOOL_JOURNAL_H

#include "server/tool/node.h"

extern const char journal_usage[];
/* A command of the tool: see manage_cluster.h. */
int do_journal(struct node *node, int argc, char **argv);

#endif
