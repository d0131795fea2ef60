/* round_order.h - keeps the requests of a client's round in order if this node does not execute all at once.
 *
 * The other node sends a round (request/round.h) without waiting for answers, and with no other round in
 * between. A request may be refused here, for example because its key is moving, and is then sent again. One
 * that has to wait may still be refused in the end. So in both cases, the later requests of the round are
 * *left out* (PEER_ALONE). If the round has locks, other clients cannot see its order, so this concerns only:
 *
 * - those that share a key with it,
 * - deletes that have to wait after a failover (late_delete.h), because refused ones return one by one, and
 * - pushes, if it is a write other than a push. This includes TTLs, because only the client's node knows to
 *   which keys the client has pushed.
 *
 * Reads of keys with a rule of herd-protect also go on behind each other's waits for a load. So they wait at
 * the same time, and the last waiter reloads all of them (herd/loads/reload.h).
 *
 * Once the replies exceed ROUND_REPLY_BYTES, the rest is left out, too. This bounds a client's memory. */
#ifndef CORRAL_ROUND_ORDER_H
#define CORRAL_ROUND_ORDER_H

#include "server/core/batch.h"

enum { ROUND_REPLY_BYTES = 256 * 1024, ROUND_FILTER_WORDS = 64 };

/* About the latest round on a link. Begin with zeros. */
struct round_order {
    size_t bytes;   /* of its replies */
    bool has_gap;   /* a request was not executed at once */
    bool has_stop;  /* such a request is not just a read that waits for a load */
    bool has_write; /* pushes have to wait for such a request */
    /* A Bloom filter with the keys of these requests. A false positive only costs a round trip. */
    uint64_t keys[ROUND_FILTER_WORDS];
};

void round_order_begin(struct round_order *order);
/* `e` is a request, or the entry of a TRANSACTION frame. Returns false if it has to be left out. */
bool round_order_admits(const struct round_order *order, struct exec *x, const struct asked *asked,
                        const struct entry *e);
/* Notes that it was not executed at once. */
void round_order_leave_out(struct round_order *order, struct exec *x, const struct entry *e);

#endif
