/* forward.h - lets one other node execute a request, whatever its keys are, or a whole transaction.
 *
 * plan.h chooses the node. This module sends the request when it is its turn, sends it again if necessary,
 * and answers the client if no node does. Meanwhile, the request is in the client's queue (queue.h).
 *
 * Rules:
 * 1. The client gets its replies in the order of its requests, no matter which node executed them.
 * 2. Requests for the same key are executed in their order. They go to the same node over the same link, and
 *    if that node does not execute one of them, it does not execute the later ones (request/round.h).
 * 3. No request waits longer than `cluster-forward-timeout`, unless the other node reports that the request
 *    has to wait there (PEER_PARKED), or the other node lives but is busy. If the node is unavailable, many
 *    requests wait less (outage.h).
 * 4. If a request did not reach the other node, or may be executed twice, it gets a new plan and is sent
 *    again, until its time is over. But a request whose reply was lost is not sent again if a later one of
 *    the client may have changed its key.
 * 5. When the time is over, a read of one cache key returns a miss in the client's protocol. All other
 *    requests return an error, including reads of kept keys. A write also returns an error if it is unknown
 *    whether it was executed. A failed delete of a cache key is repeated later (hints.h).
 * 6. When a client disconnects, the replies to its unfinished calls are dropped.
 *
 * If another node forwards a request to this one, but a third node serves the key, this module forwards it
 * again, up to PEER_HOPS times; see inbound/inbound.h. */
#ifndef CORRAL_FORWARD_H
#define CORRAL_FORWARD_H

#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/plan.h"

/* How far other nodes are with a request. */
enum elsewhere {
    ELSEWHERE_NOT,    /* no node has executed it, or it may be executed again */
    ELSEWHERE_WAITS,  /* the request waits at another node, perhaps for an event that never comes */
    ELSEWHERE_BEGUN,  /* the request may have been executed there: only the reply says what happened */
    ELSEWHERE_PARTLY, /* like ELSEWHERE_BEGUN, and this node has to execute the rest */
};
/* Returns how far other nodes are with the client's next request. */
enum elsewhere forward_progress(struct exec *x, const struct entry *e);

enum forward_verdict {
    FORWARD_HERE, /* execute it here: the rest of a transaction, or see forward_void() */
    FORWARD_DONE, /* the request was answered, or it waits: see session->parked */
    /* The reply is unknown, so the client gets a miss: execute the request on this node. x->db and
     * x->first_key were set so that it finds nothing. */
    FORWARD_MISS
};
/* Continues a request with the plan PLAN_NODE when it is its turn. */
enum forward_verdict forward_request(struct exec *x, struct entry *e, const struct plan *plan);

/* A request was executed while this node had already lost the right to serve its key (routes_are_void()),
 * so it needs a new answer. For a write, this is an error that says that the outcome is unknown. A read of a
 * kept key fails, too, and so do scripts and the other reads for which a miss would be wrong. Any other read
 * must be executed again as FORWARD_MISS says. Returns FORWARD_HERE if the request is neither about one key
 * nor a multiget, and so cannot be answered in another way. */
enum forward_verdict forward_void(struct exec *x, struct entry *e);

/* Answers a request that cannot be executed now and must not wait any longer. */
void forward_refuse(struct exec *x, const struct command *command, const struct request *rq);
/* Replies that the node with the data cannot be reached. `will_repeat` is the result of hints_note(). */
void forward_tell_unreached(struct exec *x, const struct request *rq, bool will_repeat);
/* Replies that the request may or may not have been executed. */
void forward_tell_unknown(struct exec *x, const struct request *rq);

/* Returns true if the request `e` is a value of a memcached client that was refused because it is too long.
 * The old value must then be deleted. */
bool forward_is_refused_set(const struct session *s, const struct entry *e);
/* Deletes the old value of such a set, if another node has it. Does not wait for the reply. */
void forward_refused(struct exec *x, const struct entry *e);

/* Called after new routes were published: requests that wait because of the old routes check again. Do not
 * call it within a batch. */
void forward_routes_changed(struct worker *w);

/* ---- for request/round.c, which sends requests before their turn ---- */

/* Returns true if a request with these flags may be sent again although it may have been executed. With
 * strict consistency, a write is not, because this could undo later writes of other clients. */
static inline bool forward_repeats(const struct exec *x, uint32_t flags)
{
    return !(flags & CMD_WRITE) || ((flags & CMD_REPEATS) && !serving_is_strict(&x->server->serving));
}
/* Call it once before a request is sent. Returns its extras, or NULL if it needs none. `key` has no data if
 * the request has not exactly one. `near` is what near_find() has noted. */
struct forward_extras *forward_prepare(struct exec *x, const struct entry *e, const struct key *key,
                                       const struct near_read *near);
/* Sends a request of the queue, which has an ask of its own, before its turn. `marks` is enum peer_marks. */
void forward_send(struct exec *x, const struct forward *f, const struct entry *e, const struct key *key,
                  uint8_t marks);

#endif
