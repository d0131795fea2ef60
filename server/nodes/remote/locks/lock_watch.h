/* lock_watch.h - ends or renews the locks of a span that has had them for a while (locking.h).
 *
 * A share may still be on its way, or come in several frames. So a node keeps the locks until the
 * coordinator needs them no more. An UNLOCK may be lost with its link, so the node asks:
 *
 *   HELD   8 token   1 enum span_question
 *          answer: 1 enum span_news
 *
 * Rules:
 * 1. The locks also end if the coordinator's process has ended, or if it has not answered for lock_lease().
 *    By then, each frame that it has sent in time is late. Later ones are refused without the locks
 *    (PEER_LOCK_NEEDED), so the order of requests does not depend on this guess. But the node first finds
 *    out whether it has to complete the span's writes (recovery.h).
 * 2. A single read loses its locks as soon as its coordinator is silent, because it can begin again.
 * 3. A span is *blocked* while one of its nodes has failed. Nothing queues up behind its locks then, and
 *    reads of cache keys do not wait for them for longer than for the failed node itself. */
#ifndef CORRAL_LOCK_WATCH_H
#define CORRAL_LOCK_WATCH_H

#include "cluster/node_id.h"
#include "server/core/exec.h"
#include "server/nodes/remote/link/call.h"

enum span_question { ASKS_COORDINATOR, ASKS_FOR_VOTE /* any node, by rule 2 of recovery.h */ };
enum span_news {
    SPAN_IS_OVER,
    SPAN_GOES_ON,
    SPAN_IS_BLOCKED,
    SPAN_IS_COMMITTED,
    SPAN_IS_UNKNOWN /* the vote no; or the coordinator has restarted, or is in doubt itself */
};

/* Returns for how long a node keeps the locks of a silent coordinator. */
static inline span lock_lease(const struct exec *x)
{
    return (span){option_live(x->options, cluster_forward_timeout) * 5 / 4};
}
/* Returns after what time a silent node counts as failed. */
span lock_max_silence(const struct exec *x);
/* Returns true if the node is suspect, or has not answered pings for that long. Call it regularly. */
bool lock_node_has_failed(const struct exec *x, const struct node_id *node);

/* Sends a HELD. Returns false if memory is short. */
bool lock_watch_ask(struct worker *w, uint16_t member, uint64_t token, enum span_question what,
                    void (*done)(void *arg, struct call *call, const struct call_answer *answer), void *arg);

/* Each worker calls this regularly, and so does each request that waits for a lock. */
void lock_watch(struct worker *w);

#endif
