/* backup_tool.h - `corral backup`: writes the kept keys of all nodes, as they were at one moment, to a file.
 */
#ifndef CORRAL_TOOL_BACKUP_TOOL_H
#define CORRAL_TOOL_BACKUP_TOOL_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

/* `node` is not connected yet. Returns the exit code. */
int do_backup(struct node *node, const struct args *args);

#endif
