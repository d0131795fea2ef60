/* put_back.h - returns list elements that another node has taken for a client that has disconnected.
 *
 * A client that waits in BLPOP at another node may disconnect while that node takes an element for it. Only
 * the client's own node knows that no client gets the element. So it puts the element back, at the end of the
 * list from which it came.
 *
 * Rules:
 * 1. The other node never puts an element back itself, so no element is put back twice.
 * 2. When such a client disconnects, its call is not forgotten but hurried (call.h), because the answer says
 *    whether an element was taken.
 * 3. If the link breaks or this node stops while an element is on its way, the element is lost. */
#ifndef CORRAL_PUT_BACK_H
#define CORRAL_PUT_BACK_H

#include "server/core/command.h"
#include "server/nodes/remote/link/call.h"

struct links;

enum put_back {
    PUT_NOTHING, /* the command takes no element, or has already moved it to another key */
    PUT_FIRST,
    PUT_LAST,
    PUT_RANKED /* into a sorted set */
};
enum put_back put_back_of(const struct command *command, const struct request *rq);

/* Call this when the client has disconnected. If `where` is not PUT_NOTHING, this takes over the client's
 * call, or puts back the elements in a reply that the client did not get. Without a call, *call is NULL, and
 * without a reply, `reply` is empty. */
void put_back(struct worker *w, struct call **call, struct slice reply, enum put_back where, uint8_t db);

/* Call the first one in each turn of the links, and the second one when the links end. */
void put_back_turn(struct links *links);
void put_back_free(struct links *links);

#endif
