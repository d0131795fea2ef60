/* locking.h - makes requests for several nodes take effect at one moment, by two-phase locking.
 *
 * A *span* is one MGET, MSET or the like, one split transaction, or the next requests of a pipeline. The
 * client's node is its *coordinator*. It locks the keys at all their nodes (lock_share.h). Then the requests
 * are executed in the usual way, at all nodes at once, and their frames say that they have the locks. When
 * all are answered, the coordinator unlocks the keys. Other clients wait meanwhile (lock_waits.h), so they
 * cannot see in which order the nodes have worked. If the coordinator fails, the other nodes complete its
 * writes (recovery.h).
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
 * 5. A node keeps its locks until the coordinator needs them no more (lock_watch.h). If a span is slow to get
 *    them, it returns them and begins again. But a single request keeps its place in the queue in which it
 *    waits, and tries the other nodes when it is at the front.
 * 6. If a node is unavailable, a pipeline goes to one node after the other (request/round.h), and a delete
 *    of cache keys goes on without locks. Other requests wait without any lock, for as long as they would
 *    wait for that node (ask/outage.h). Then a write is refused as a whole, and a read *omits* the node.
 * 7. One node may execute its share without a lock, because all others have theirs meanwhile. This may be
 *    an omitted node, or the successor of a failed one. The keys of further such nodes get no reply.
 * 8. If only a link is cut, a read omits the node and takes a detour, and MSET or DEL gets a third node as
 *    its coordinator. A share that is lost on its way is sent again, and its lock keeps it from doing harm.
 * 9. A node frees the keys of a single write as soon as it has executed its share, so rule 7 does not apply.
 *    It still excludes scripts until the UNLOCK, because of rule 4.
 * 10. A request that waits for another client's load has no locks, because that client has to store the
 *     value.
 * 11. A node grants no locks for a write that it would refuse, for example because it is full. It lets the
 *     values use its overdraft later. So it refuses a whole request, and not just its part. */
#ifndef CORRAL_LOCKING_H
#define CORRAL_LOCKING_H

#include "cluster/node_id.h"
#include "server/core/batch.h"
#include "server/nodes/near/key_locks.h"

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
/* Gets the locks. Returns false if the request waits. Otherwise, exec_has_locks() says whether it has them.
 */
bool locking_acquire(struct exec *x);

/* Does all this for one request, unless that has happened already. */
bool locking_ready(struct exec *x, const struct entry *e);
/* Returns true if the session's single request has got an error by rule 6 or 11, or has to take a detour. */
bool locking_refuses(struct exec *x, const struct entry *e);
/* Returns the unreachable member if the request has to take a detour, and otherwise NOBODY. */
uint16_t locking_detour(const struct session *s);
/* Locks only the request's keys at this node. Returns false if that is not possible at once. */
bool locking_try_here(struct exec *x, const struct entry *e);

/* ---- while the requests are executed ---- */

/* Returns the token of the current request's locks, or 0. */
uint64_t locking_token(const struct exec *x);
/* With session->has_locks: returns enum peer_lock for a frame that may be executed until this time. */
uint64_t locking_for_frame(const struct exec *x, instant deadline);
/* The same if the session has no locks of its own. Returns 0 for most requests. */
static inline uint64_t locking_without_own(const struct exec *x)
{
    if (x->session->position < x->session->given_up_until)
        return x->session->given_up_token | PEER_LOCK_GIVEN_UP;
    return x->asked != NULL ? x->asked->lock : 0;
}
/* Call it if a request gets an error because a node has not answered. Returns true if that node may still
 * execute it, by rules 4 and 5 of recovery.h. */
bool locking_note_failure(struct session *s);
/* Call it if this node refuses a request, for example with BUSY. */
void locking_note_refusal(struct session *s);
/* Call it before this node executes its share. Returns false if rule 6 of recovery.h forbids that. */
bool locking_runs_here(struct session *s, bool is_confirmed);
/* Returns true if the session has locks that no node can have ended yet. */
bool locking_surely_lasts(const struct exec *x);
/* Returns true for a single read that has to begin again if a node refuses its part. */
bool locking_may_restart(const struct exec *x);
/* For such a read, without its gather: gets new locks. Returns false if it waits. */
bool locking_again(struct exec *x);
/* With session->has_locks: returns true if a key may go to this holder by rule 7. `stays`: it has gone there
 * before. `is_new`: it has gone nowhere yet. *unlocked is 0 at first, and then the mark of the one node. */
bool locking_admits(const struct exec *x, uint16_t holder, bool stays, bool is_new, uint64_t *unlocked);
/* Returns true if the lost share of this node may be sent again by rule 8. */
bool locking_may_repeat(const struct worker *w, const struct session *s, const struct node_id *node,
                        bool is_idempotent);

/* ---- with HOLDS_LOCKS ---- */

/* Call it before each request. Ends the span if the request is behind it. Returns false if it waits. */
bool locking_resume(struct exec *x, const struct entry *e);
/* Call it if this node has executed a request of the span before its turn. */
void locking_note_ran_ahead(struct session *s, const struct entry *e);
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
/* The same if the client is gone. */
void locking_abandon(struct worker *w, struct session *s);
size_t locking_holds(const struct session *s, size_t *blobs);

#endif
