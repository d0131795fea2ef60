/* transitions.h - the three state machines of replication, and the rules that connect them.
 *
 * These are run-time assertions of the protocol's invariants. Every change of a state goes through these
 * functions. They end the process if a transition or a rule is broken, because the node could otherwise
 * acknowledge a write that a failover would lose. */
#ifndef CORRAL_TRANSITIONS_H
#define CORRAL_TRANSITIONS_H

#include "server/nodes/standby/replica.h"
#include "server/nodes/standby/standby_inside.h"

/* The caller holds the lock of struct standby. */
void feed_set_state(struct feed *feed, enum feed_state next);
void fence_set_state(struct standby *standby, enum fence_state next);
void replication_check(const struct standby *standby);

/* The caller holds the lock of the replicas. */
void replica_set_state(struct replica *replica, enum replica_state next);

#endif
