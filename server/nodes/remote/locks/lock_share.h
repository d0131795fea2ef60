/* lock_share.h - locks this node's share of a span (locking.h). The coordinator does the same for its own.
 *
 *   LOCK     8 token   1 waits   2 number of nodes   8 mark of each node
 *            then for each key: 1 enum lock_key_flags   1 database   2 length   name
 *            answer: 1 enum share_state   1 enum share_flags   8 mark of each node that has borrowed a key
 *   UNLOCK   has the token in place of the epoch, and gets no answer
 *
 * A LOCK that waits is answered after KEY_LOCKS_LOOK_MS at the latest, and keeps its place if it is sent
 * again. So the coordinator notices a frozen node as early as for any other request. */
#ifndef CORRAL_LOCK_SHARE_H
#define CORRAL_LOCK_SHARE_H

#include "cluster/node_id.h"
#include "server/core/exec.h"

enum { SHARE_HEAD_BYTES = 11, SHARE_ANSWER_BYTES = 2 };

enum lock_key_flags {
    LOCK_KEY_WRITES = 1,
    LOCK_KEY_AT_HOME = 2 /* the coordinator thinks that this node serves the key's slot */
};

enum share_state {
    SHARE_GRANTED,
    SHARE_BUSY,
    SHARE_LENT,   /* near copies of a written key are being called in */
    SHARE_LATER,  /* slots are moving */
    SHARE_PAUSED, /* the requests would wait for the end of CLIENT PAUSE, and other clients for them */
    SHARE_FAILED  /* the node cannot serve its keys */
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
/* The link over which these locks have come has closed. */
void lock_share_lose_link(struct worker *w, const struct session *link);

/* Returns how long a lock lasts at most. A request that waits for it must not fail because of this. */
static inline span lock_lease(const struct exec *x)
{
    return (span){option_live(x->options, cluster_forward_timeout) / 2};
}
/* Returns after what time a silent node counts as failed. */
span lock_max_silence(const struct exec *x);
/* Returns true if the node is suspect, or has not answered pings for that long. Call it regularly. */
bool lock_node_has_failed(const struct exec *x, const struct node_id *node);
/* Every request that waits calls this. Ends the locks that have expired, or wait for a failed node. */
void lock_share_sweep(struct exec *x);

#endif
