/* protect_keys.h - `corral protect`: lists, adds, tunes and removes rules of herd-protect at all nodes. */
#ifndef CORRAL_PROTECT_KEYS_H
#define CORRAL_PROTECT_KEYS_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

/* Returns the exit code of the program. */
int do_protect(struct node *node, const struct args *args);

#endif
