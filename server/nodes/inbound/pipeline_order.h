/* pipeline_order.h - keeps a forwarded request from overtaking an earlier one of its client for the same key.
 *
 * The other node sends the requests of a pipeline without waiting for answers. If one of them is not executed
 * here, for example because its key is moving, that node sends it again. A later request for the key, a
 * *follower* (PEER_FOLLOWS), must not have been executed by then. So each link remembers which of its latest
 * requests were executed at once. A request that has to wait may still be refused in the end, so it does not
 * count as executed.
 *
 * Nodes use this in place of round_order.h while their link is not working (rule 6 of request/round.h).
 *
 * Client and key are known by one number, the line of the request (inbound_line()). */
#ifndef CORRAL_PIPELINE_ORDER_H
#define CORRAL_PIPELINE_ORDER_H

#include "protocol/peer.h"

/* Begin with zeros. */
struct pipeline_order {
    uint64_t lines[PEER_BUNDLE_MAX]; /* a ring */
    bool executed[PEER_BUNDLE_MAX];
    unsigned next;
};

/* Call it for each REQUEST of the link, in their order. */
static inline void pipeline_order_note(struct pipeline_order *f, uint64_t line, bool executed)
{
    unsigned at = f->next++ % PEER_BUNDLE_MAX;

    f->lines[at] = line;
    f->executed[at] = executed;
}

/* Returns true if the latest request of this line was executed at once. */
static inline bool pipeline_order_may_run(const struct pipeline_order *f, uint64_t line)
{
    for (unsigned back = 1; back <= PEER_BUNDLE_MAX; back++) {
        unsigned at = (f->next - back) % PEER_BUNDLE_MAX;

        if (f->lines[at] == line)
            return f->executed[at];
    }
    return false;
}

#endif
