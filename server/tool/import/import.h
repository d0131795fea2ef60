/* import.h - `corral import`: copies the keys of a redis server or another node to this one, while both serve
 * clients. */
#ifndef CORRAL_TOOL_IMPORT_H
#define CORRAL_TOOL_IMPORT_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

int do_import(struct node *node, const struct args *args);

#endif
