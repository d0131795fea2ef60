/* follow.h - `corral follow`: deletes keys when their rows change in the database. */
#ifndef CORRAL_TOOL_FOLLOW_H
#define CORRAL_TOOL_FOLLOW_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

int do_follow(struct node *node, const struct args *args);

#endif
