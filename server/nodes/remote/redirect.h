/* redirect.h - requests on the cluster-client-port, from clients that know which node serves which slot.
 *
 * This port behaves like a redis cluster. All keys of a request must be in one slot, or it is refused with
 * CROSSSLOT. If this node holds the slot, it executes the request. Otherwise it returns MOVED with the
 * address of the holder. There is only one database, and requests without keys concern only this node. If a
 * key in a transaction is on another node, the transaction fails. EXEC checks all keys again.
 *
 * If no node serves a slot for a moment, for example during a failover, requests wait for it, and EXEC does
 * too. If this takes too long, a read of one cache key is a miss, like at the other ports. MOVED never names
 * a node that is suspect, unless the request cannot be forwarded.
 *
 * There is one difference to redis: this port rarely returns MOVED. Most clients load the whole slot table
 * after a MOVED, and thousands of them would do this at the same time. If Corral does not return MOVED, it
 * forwards the request to the holder, so the client gets the right reply anyway. A connection gets at most
 * one MOVED in REDIRECT_LEARN_MS. After a change of the cluster, connections that are older than the
 * change get no MOVED for the same time, because the slots may still be moving and a new table would soon
 * be outdated. So a change of the cluster costs each connection one MOVED. */
#ifndef CORRAL_REDIRECT_H
#define CORRAL_REDIRECT_H

#include "server/nodes/remote/plan.h"

enum { REDIRECT_LEARN_MS = 1000 };

/* Returns true if a connection should get a MOVED now, and then stores the time in `*told`. `*told` is the
 * time of its last MOVED (ms 0: never), `created` the time when it was opened, and `changed` the time when
 * the current epoch began. */
bool redirect_tells(instant *told, instant created, instant changed, instant steady);

/* Returns the plan for a request at this port. `was_sent`: it has waited for another node before. */
struct plan redirect_plan(struct exec *x, struct entry *e, bool was_sent);

#endif
