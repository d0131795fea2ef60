/* standby_placement.h - computes which node should have the replica of a node's keys
 *
 * This is replica placement with what Kafka calls rack awareness, but per node, not per partition. Without
 * zones, a node's standby is the next node in the order of the ids. With zones, the standby of the n-th node
 * of a zone is the n-th node of the next zone. So each node is the standby of one other if the zones have the
 * same size, and few standbys change when a node joins or leaves. */
#ifndef CORRAL_STANDBY_PLACEMENT_H
#define CORRAL_STANDBY_PLACEMENT_H

#include "cluster/view.h"

/* Returns the index of a member that takes keys, or NOBODY if there is none. If `is_able` returns false for
 * the usual standby, the next node takes its place, in another zone if possible. */
uint16_t view_standby(const struct view *, uint16_t holder, bool (*is_able)(void *arg, uint16_t member),
                      void *arg);

#endif
