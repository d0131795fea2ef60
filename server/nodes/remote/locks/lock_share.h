/* lock_share.h - locks this node's share of a span (locking.h). The coordinator does the same for its own.
 *
 *   LOCK     8 token   1 enum lock_flags   1 enum peer_dialect   1 database of the client
 *            2 number of nodes   8 mark of each node   then the keys (share_key.h)
 *            answer: 1 enum share_state   1 enum share_flags   8 mark of each node that has borrowed a key,
 *            or with SHARE_REFUSED the text of the error
 *   UNLOCK   has the token in place of the epoch, and gets no answer. With PEER_LOCK_COMMITS, the node
 *            first executes the intents that are left (recovery.h)
 *
 * A LOCK that waits is answered after KEY_LOCKS_LOOK_MS at the latest, and keeps its place if it is sent
 * again. So the coordinator notices a frozen node as early as for any other request. */
#ifndef CORRAL_LOCK_SHARE_H
#define CORRAL_LOCK_SHARE_H

#include "server/core/batch.h"
#include "server/nodes/remote/locks/share_key.h"

enum { SHARE_HEAD_BYTES = 13, SHARE_ANSWER_BYTES = 2 };

enum lock_flags {
    LOCK_WAITS = 1,
    LOCK_CAN_RESTART = 2, /* the span is a single read, so it can begin again if it loses its locks */
    LOCK_RECOVERS = 4     /* the coordinator may have to find out the outcome, even if it has no intents */
};

enum share_state {
    SHARE_GRANTED,
    SHARE_BUSY,
    SHARE_SOON,    /* near copies of a written key are being called in, or other spans add much data */
    SHARE_LATER,   /* slots are moving */
    SHARE_PAUSED,  /* the requests would wait for the end of CLIENT PAUSE, and other clients for them */
    SHARE_REFUSED, /* the node is full, lacks a replica, or runs a long script */
    SHARE_BLOCKED, /* a key is locked by a span that waits for a failed node */
    SHARE_FAILED   /* the node cannot serve its keys */
};

enum share_flags {
    SHARE_HAS_GUESTS = 1,  /* the node has borrowed some keys, so it has to lock all keys of the span */
    SHARE_IS_BORROWED = 2, /* one of the locked keys is away or a guest */
};

/* Tries to lock the keys in the body of a LOCK, and appends the answer. If the LOCK waits, x->session is
 * woken when its turn may have come. `link` is NULL at the coordinator. */
void lock_share_take(struct exec *x, uint64_t coordinator, struct slice body, const void *link,
                     struct out *answer);
/* Answers the LOCK of x->asked, or lets it wait. */
void lock_share_serve(struct exec *x, struct slice body);
/* Handles an UNLOCK. */
void lock_share_unlock(struct worker *w, uint64_t lock);
/* The link over which these locks have come has closed. */
void lock_share_lose_link(struct worker *w, const struct session *link);

/* Call it when a frame has arrived, with its first request. Sets what `asked` says about its locks. Returns
 * false if it lacks them, and so counts as late. The requests of a bundle then come again by themselves. */
bool lock_share_admits(struct exec *x, struct asked *asked, const struct entry *e);
/* Call it when the frame has waited. It is executed even if its locks have ended meanwhile. */
void lock_share_resume(struct exec *x, struct asked *asked, const struct entry *e);
/* Call it for each request of the frame that has been executed. */
void lock_share_note(const struct asked *asked, const struct command *command, const struct request *rq,
                     struct out *digests);
/* Call it when a request or transaction has its answer. */
void lock_share_done(struct worker *w, const struct asked *asked);
/* Call it when the frame has ended in any way. Takes the digests of lock_share_note(), which may be NULL. */
void lock_share_leave(struct worker *w, struct asked *asked, struct out *digests);

/* Returns for how long others have to wait for a request or a client that does not go on. */
static inline span lock_max_wait(const struct exec *x)
{
    return (span){option_live(x->options, cluster_forward_timeout) / 2};
}
/* Returns for how long a coordinator keeps its locks while it waits for nodes that are busy. */
static inline span lock_max_hold(const struct exec *x)
{
    return (span){option_live(x->options, cluster_forward_timeout) * 5};
}

#endif
