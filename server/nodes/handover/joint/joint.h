/* joint.h - executes requests whose keys are on several nodes, as if all keys were on one.
 *
 * All such requests go to the joint node: the one that serves slot 0. It brings the missing keys, and then
 * executes the request by its ordinary handler. The keys stay there until no such request has needed them for
 * a while. locations/joint_keys.h explains the words and the rules.
 *
 *   JOIN    8 process of the asking node, then for each key: 1 database   2 length   name
 *           answer: 8 process   8 since   8 number   4 milliseconds of the grant
 *           then for each key as in move.h
 *   BACK    8 process that got the keys, or their host (hosting.h)
 *           then for each key: 8 number   1 database   2 length   name
 *           answer: 8 process that answers, then for each key as above, unless it is another process
 *   SPARED  for each key as in JOIN: the joint node does not need it any more
 *           answer: for each key, 1 if it is away or this node cannot tell, else 0
 *
 * A JOIN without keys only renews the grant.
 *
 * Rules:
 * 1. A home sends a key only if it serves the key, has got all items from the previous node, and no other
 * node has a near copy. No worker executes a request with this key meanwhile. The same holds for the way
 * back.
 * 2. A worker may wait to run alone after it has found its keys here. So it looks again when it is alone
 *    (joint_still_here).
 * 3. A home gives no granule away while one of its keys is away, and empties no database. It takes the keys
 * back first.
 * 4. The keys of a joint request must be at the joint node all at the same time, and each grant must run
 *    when the request begins.
 * 5. JOIN and BACK are moves (move.h). If the joint node has no room for a key, the request gets an error. If
 * its home has none, the joint node goes on serving it.
 * 6. A script that waits for another node stops its own. So it does this only at the joint node, and gives
 * way there after half the usual time. Only a script that cannot start again waits wherever it is. */
#ifndef CORRAL_JOINT_H
#define CORRAL_JOINT_H

#include "cluster/node_id.h"
#include "protocol/peer.h"
#include "server/base/gate.h"
#include "server/core/command.h"

struct read_ahead;
struct routes;

/* Whether a running script can start again from its beginning. */
enum restart {
    RESTART_FREE,      /* it has only read */
    RESTART_WITH_UNDO, /* see script/undo.h */
    RESTART_IMPOSSIBLE
};

enum joint_bring {
    JOINT_BROUGHT,      /* the keys are here now */
    JOINT_STARTS_AGAIN, /* the request is parked, and the script starts again at the joint node */
    JOINT_FAILED,       /* the node that has the keys does not answer */
    JOINT_REFUSED       /* only keys of this node can be used */
};

/* Implements hooks.place_of_joint_keys: returns which node serves a key, if `holder` serves its slot:
 * ROUTE_HERE, a member, or ROUTE_NOBODY. The last means that the key is on its way, and that the request
 * should look again soon. Only for keys of slots for which joint_keys_in_slot() returns true. */
uint16_t joint_place(struct worker *worker, uint8_t db, struct slice name, uint16_t holder);
/* Finds the joint node; ROUTE_NOBODY: there is none for a moment. Returns false if joint requests are turned
 * off. */
bool joint_node(struct worker *worker, uint16_t *node);
/* Returns true if this node has not reached the joint node for a while, or if there has long been none. No
 * node serves the keys that are away then. */
bool joint_is_out_of_reach(struct worker *worker);
/* A request for a key of this node failed at the joint node. If that has the key no longer, it comes back. */
void joint_recheck(struct exec *x, struct slice name);

/* At the joint node: returns true if all keys of the request are here. Otherwise the request waits for them,
 * or was refused. For EXEC, the keys are those of the queued requests. */
bool joint_ready(struct exec *x, const struct command *command, const struct request *rq);
/* A script that cannot start again is about to use keys that it has declared, but the grant for some has
 * ended. Returns true if it may go on: their items are still here, and were valid when it began. */
bool joint_keeps_declared(struct exec *x, const struct command *command, const struct request *rq);
/* Returns true if the key belongs to another node, but is here. */
bool joint_is_guest(const struct exec *x, struct slice name);
/* The running script uses a guest that it has not declared, so this stays longer. If the script cannot start
 * again, its next runs begin at the joint node, unless the guest has the hash tag of the declared keys. */
void joint_note_guest(struct exec *x, struct slice name, bool restarts);
/* Call it for each command of a script that has keys or asks all nodes. */
void joint_note_call(struct exec *x, const struct command *command, const struct request *rq);
/* Call it when a script that may use undeclared keys has become alone. Returns false if it has to wait, or to
 * go to the joint node, because a crash of this node would lose the kept keys that it borrows (hosting.h). */
bool joint_script_may_begin(struct exec *x);
/* Call it at the last moment at which a script can start again, if it may use undeclared keys. These usually
 * have the hash tag of the declared ones. If this tag is split, the script goes to the joint node, and waits
 * there like a late script. Returns false if it has to start again. The caller has the turn (gate.h), so no
 * key leaves afterwards. */
bool joint_script_may_write(struct exec *x);
/* A script runs alone, and is about to use keys that it has not declared and that are not here. */
enum joint_bring joint_bring(struct exec *x, const struct command *command, const struct request *rq,
                             enum restart restart, struct read_ahead *ahead);
/* Like joint_bring(), for a script that is about to ask all other nodes. */
enum joint_bring joint_connect(struct exec *x, bool restarts);
/* A script or transaction has asked all nodes in vain, for example because the move of some keys needs this
 * node. Lets it start again after the pause, if x->restarts allows this and its time is not over. */
bool joint_asks_all_later(struct exec *x, span pause);
/* Like joint_bring(), for keys that this node serves. Their items may still be at the previous node
 * (handover.h).
 */
enum joint_bring joint_await_items(struct exec *x, const struct command *command, const struct request *rq,
                                   bool restarts);
/* For a key that no request names, such as one that SORT forms from a pattern. Returns true if its item is
 * not here; this node then asks for it. Implements hooks.fetches_key. */
bool joint_fetches(struct exec *x, struct slice name);
/* Call it before a request is executed. Returns false if the request has to wait, or was refused:
 * - it may need all nodes while it runs, and this node is still connecting to one;
 * - it may need undeclared keys after it has written something, and slots are moving or a flush waits;
 * - it empties databases while the joint node has keys of this node. */
bool joint_may_run(struct exec *x, const struct command *command, const struct request *rq);
/* Call it after the request was executed. */
void joint_done(struct exec *x);
/* Call it when a request has become alone (gate.h). Returns false if one of its keys has left this node
 * meanwhile, or if it is a script that may need a key that is just leaving. The request then waits, and is
 * executed again. */
bool joint_still_here(struct exec *x);
/* Like joint_still_here(), for a waiting request that another one executes now. Returns false if the waiting
 * request has to look for its keys itself. */
bool joint_serves(struct exec *x, const struct command *command, const struct request *rq);

/* Continues the work in the background. Worker 0 calls it regularly. */
void joint_tick(struct worker *worker);

/* ---- for the control thread ---- */

/* Removes those granules from the set of which some keys are away, and takes these keys back. Returns false
 * if none is left in the set. */
bool joint_lets_go(struct server *server, bool *granules);
/* This node now has other routes. If it has lost slots although some of their keys are away, these keys are
 * given up, unless they may outlast a lapse of its leases. */
void joint_follow(struct server *server, const struct routes *before, const struct routes *now);
/* Forgets the guests whose slots this node will serve by the routes `next`. */
void joint_forget(struct server *server, const struct routes *next);

/* Returns the state of this module for one worker, or NULL if memory is short. Release it with free(). */
struct joint_state *joint_state_new(void);

/* For joint_keys_want_all_back(). */
bool joint_any_key(void *arg, uint8_t db, struct slice name);

#endif
