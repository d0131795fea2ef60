/* withheld.h - replies that wait until a change is settled, see near/voids.h.
 *
 * If other nodes may still have an old copy of a key, no client may get a result that depends on the new
 * value. So the replies stay here, for about the time of one message to another node and back. The worker
 * goes on with other clients, and also executes the next requests of this one. */
#ifndef CORRAL_WITHHELD_H
#define CORRAL_WITHHELD_H

#include "server/client/state.h"
#include "server/net/conn.h"

/* Some replies of one connection, in their order. */
struct withheld {
    struct withheld *next;
    uint64_t until; /* the number of the change */
    uint64_t term;  /* see serving.h */
    struct out out;
    struct out instead; /* for another node: the answers to send if these become invalid */
};

/* Returns true if the replies in the worker's `out` must not be sent yet. */
static inline bool withheld_waits(const struct conn *c)
{
    return __builtin_expect(c->worker->server->voids != NULL, 0) && !conn_is_link(c) &&
           (c->withheld != NULL || store_local_is_unsettled(c->worker->exec.local));
}
/* Moves everything behind this mark from the worker's `out` to the held replies. `pins` is the value of
 * out->pins_len at the mark. Returns false if the caller has to close the connection. */
bool withheld_keep(struct conn *conn, size_t mark, size_t pins);
/* Returns the buffer for messages that must come after these replies, or NULL if the client has so many
 * unread bytes that it will be closed. Some replies must be withheld. */
struct out *withheld_end(struct conn *conn);
/* Returns the buffer `instead` of the replies that were withheld last. */
struct out *withheld_instead(struct conn *conn);
/* Returns how many bytes are withheld. */
size_t withheld_bytes(const struct conn *conn);
/* Sends the replies whose changes are settled. Call it in each turn. */
void withheld_release(struct worker *worker);
/* The connection closes. */
void withheld_drop(struct conn *conn);

#endif
