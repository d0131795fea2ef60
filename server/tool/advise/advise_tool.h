/* advise_tool.h - `corral advise`: predicts the misses of a running node or cluster with other sizes and
 * policies.
 *
 *   advise_watch.c   reads the sample of each node, and replays it in traffic/cache_model.h
 *   advise_judge.c   turns the counts into estimates, checks them against the nodes, and chooses a size
 *   advise_tool.c    decides how long to watch, and prints the result */
#ifndef CORRAL_ADVISE_TOOL_H
#define CORRAL_ADVISE_TOOL_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

int do_advise(struct node *node, const struct args *args);

#endif
