/* share.h - finds out what it costs if a node stops and hands its share of the keys to the others. */
#ifndef CORRAL_TOOL_SHARE_H
#define CORRAL_TOOL_SHARE_H

#include <stdio.h>

#include "server/tool/survey/holdings.h"

/* From the least to the worst. */
enum stop_cost {
    COST_NOTHING,
    COST_EVICTIONS, /* the other nodes evict their least used keys */
    COST_TIME,      /* cluster-drain-timeout ends the stop before all keys of the cache have moved */
    COST_KEPT       /* kept keys are lost, or new ones are refused */
};

/* Returns what the stop will cost, and prints it to `to` with a remedy. `for_good` is false if the node comes
 * back at once. What the nodes do not report costs nothing. */
enum stop_cost share_foresee(const struct holdings *nodes, const struct listed_member *stopping,
                             bool for_good, FILE *to);

/* Returns how long a restart may need to move the keys, if the node is so large that its drain is extended.
 * Otherwise, returns 0. */
double share_extra_seconds(const struct holdings *nodes, const struct listed_member *stopping);

/* Compares the nodes before and after a stop that took `stop_s`, and prints what was lost. Returns true if
 * kept keys were lost, or may have been. */
bool share_was_lost(const struct holdings *before, const struct holdings *after,
                    const struct listed_member *stopped, double stop_s, FILE *to);

#endif
