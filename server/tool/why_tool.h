/* why_tool.h - `corral why`: says why a key is gone, in whichever database it was. */
#ifndef CORRAL_TOOL_WHY_TOOL_H
#define CORRAL_TOOL_WHY_TOOL_H

#include "server/tool/node.h"

/* Without a key, it explains the recent misses. `only_db` is -1 for all databases. Returns the exit code. */
int why_print(struct node *node, const char *key, int only_db);

#endif
