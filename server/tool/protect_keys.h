/* protect_keys.h - `corral protect`: tells all nodes of a cluster that some keys are copies. */
#ifndef CORRAL_PROTECT_KEYS_H
#define CORRAL_PROTECT_KEYS_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

/* Returns the exit code of the program. */
int do_protect(struct node *node, const struct args *args);

#endif
