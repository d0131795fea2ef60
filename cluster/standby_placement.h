/* standby_placement.h - computes which node should have the replica of a node's keys
 *
 * Without zones, the heir is the next node in the order of the ids. With zones, the n-th node of a zone has
 * the n-th node of the next zone. So each node is the heir of one other if the zones have the same size, and
 * a node that joins or leaves changes few heirs. */
#ifndef CORRAL_STANDBY_PLACEMENT_H
#define CORRAL_STANDBY_PLACEMENT_H

#include "cluster/view.h"

/* Returns the index of a member that takes keys, or NOBODY if there is none. If `is_able` returns false for
 * the usual heir, the next node takes its place, in another zone if possible. */
uint16_t view_standby(const struct view *, uint16_t holder, bool (*is_able)(void *arg, uint16_t member),
                      void *arg);

#endif
