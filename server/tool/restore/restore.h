/* restore.h - `corral restore`: stores the keys of backups in a running node or cluster.
 *
 * The program reads each file twice in batches (batches.h). The first time, it only checks it, so a damaged
 * file changes nothing at the node. The second time, it sends the keys (upload.h). */
#ifndef CORRAL_TOOL_RESTORE_H
#define CORRAL_TOOL_RESTORE_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

int do_restore(struct node *node, const struct args *args);

#endif
