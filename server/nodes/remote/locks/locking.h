/* locking.h - makes requests for several nodes take effect at one moment, by two-phase locking.
 *
 * A *span* is one MGET, MSET or the like, one split transaction, or the next requests of a pipeline. The
 * client's node is its *coordinator*. It locks the keys at all their nodes (lock_share.h). Then the requests
 * are executed in the usual way, at all nodes at once, and their frames say that they have the locks. When
 * all are answered, the coordinator unlocks the keys. Other clients wait meanwhile (lock_waits.h), so they
 * cannot see in which order the nodes have worked.
 *
 * Rules:
 * 1. The coordinator first tries all nodes at once. If one is busy, it waits there, and keeps only the locks
 *    at nodes with lower ids. So spans cannot deadlock.
 * 2. A key is locked at its home, and also at the node that has borrowed it (locations/joint_keys.h). A node
 *    with guests locks all keys of the span. The coordinator always takes part, even without keys.
 * 3. A locked key does not leave its home, and a node with locks gives no granule away. A key that is locked
 *    for a write has no near copies.
 * 4. A script that may use any key excludes all spans at its node. If it needs a locked key of another node,
 *    it waits for that span. But if the span also needs the script's node, it cannot have begun, so the
 *    script takes the key. By rule 2, the span then locks it there.
 * 5. Locks are leases, and nothing is undone or finished for a failed node. They end after half of
 *    cluster-forward-timeout, or when a request waits for them and one of their nodes has failed. If a span
 *    needs a fifth of that time to get its locks, it returns them and begins again. But a single request
 *    keeps its place in the queue in which it waits, and tries the other nodes when it is at the front.
 * 6. If the locks cannot be had, a pipeline goes to one node after the other (request/round.h). A single
 *    request waits for a moving slot or a pause. It goes on without locks if a node does not answer, or is of
 *    0.4.0. A path that has only been slow or lossy is no reason.
 * 7. A request that waits for another client's load has no locks, because that client has to store the
 *    value. */
#ifndef CORRAL_LOCKING_H
#define CORRAL_LOCKING_H

#include "server/core/batch.h"
#include "server/nodes/near/key_locks.h"

/* Returns true if the current request has its locks. */
static inline bool locking_covers(const struct exec *x)
{
    return x->session->has_locks || (x->asked != NULL && x->asked->header.has_locks);
}

/* ---- beginning a span ---- */

/* Begins a span with the client's next request, and ends the previous one. Returns false if memory is short.
 */
bool locking_begin(struct exec *x, bool is_pipeline);
/* Adds the keys of a request. Returns false if one of them has an origin. Such a request may take long, so
 * the caller has to go on without locks. */
bool locking_add(struct exec *x, const struct command *command, const struct request *rq);
/* The span includes the requests up to this one. `needs_homes`: the request is a transaction or a script, for
 * which the joint node might have to fetch locked keys. So if some key is borrowed, the span ends before it.
 */
void locking_extend(struct exec *x, const struct entry *e, bool needs_homes);
/* Gets the locks. Returns false if the request waits. Otherwise, locking_covers() says whether it has them.
 */
bool locking_acquire(struct exec *x);

/* Does all this for one request, unless that has happened already. */
bool locking_ready(struct exec *x, const struct entry *e);
/* Locks only the request's keys at this node. Returns false if that is not possible at once. */
bool locking_try_here(struct exec *x, const struct entry *e);

/* Returns the id of the session's locks, or zeros if it has none. */
struct lock_id locking_id(const struct session *s);

/* ---- with HOLDS_LOCKS ---- */

/* Call it before each request. Ends the span if the request is behind it. Returns false if it waits. */
bool locking_resume(struct exec *x, const struct entry *e);
/* Returns where the span ends, counted like session->position. */
uint64_t locking_ends(const struct session *s);
/* Returns true if the session has a span of a single request. */
bool locking_is_for_one(const struct session *s);
/* Returns true if another node has borrowed one of its keys from a third one, so the routes are wrong. */
bool locking_has_hidden_key(const struct session *s);
/* Call it when the session has stopped, because it waits or has no more requests. `is_done`: the whole span
 * is answered. */
void locking_pause(struct worker *w, struct session *s, bool is_done);
void locking_end(struct worker *w, struct session *s);
size_t locking_holds(const struct session *s, size_t *blobs);

#endif
