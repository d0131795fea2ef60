/* restore.h - `corral restore`: stores the keys of backups in a running node or cluster.
 *
 * The program applies a whole file to a store of its own first. So a damaged file changes nothing at the
 * node. Then it sends each key with RESTORE. */
#ifndef CORRAL_TOOL_RESTORE_H
#define CORRAL_TOOL_RESTORE_H

#include "server/tool/node.h"

extern const char restore_usage[];
int do_restore(struct node *node, int argc, char **argv);

#endif
