/* sending.h - sends replies, and limits how many bytes of them may be pending.
 * The replies of a turn are sent with one system call. Only bytes that the kernel refused are kept, in
 * conn->pending. If a client reads its replies slowly, the worker reads its requests slowly, too
 * (backlog.h). */
#ifndef CORRAL_SENDING_H
#define CORRAL_SENDING_H

#include "server/net/conn.h"

enum {
    TURN_BYTES = 256 * 1024
}; /* a connection may read or send this many bytes before the other connections get their turn */

/* Sends until `out` is empty, the kernel accepts no more, or the turn is over. Returns false if the client
 * has disconnected. */
bool conn_send(struct conn *conn, struct out *out);
/* Sends the replies in the worker's `out`, and moves the rest to `pending`. Returns false if the caller has
 * to close the connection. */
bool conn_send_turn(struct conn *conn);

/* Adds bytes to `pending` that the kernel did not accept. Returns false if the caller has to close the
 * connection. */
bool conn_keep_unsent(struct conn *conn, const uint8_t *data, size_t len);

/* Notes how many more bytes a link has to send until the items of a move have left. Until then, it counts in
 * server->withheld_moves, because no worker sends while a script waits for such an item. */
enum { MOVE_UNFINISHED = INT32_MAX /* in place of `bytes`, while the answer is being written */ };
void conn_set_unsent_move(struct conn *link, size_t bytes);

/* Returns client-output-buffer-limit, or the separate limit for subscribers or for links. */
size_t conn_output_limit(const struct conn *conn);
/* Returns true if so many bytes are pending that the connection must be closed, and logs this. */
bool conn_is_over_limit(struct conn *conn, size_t pending);
/* Returns true if the client has read enough replies, so that the worker may read its requests again. While a
 * long reply is produced piece by piece, the client must have read everything. */
bool conn_has_caught_up(const struct conn *conn);
/* Returns true if only the client's own long reply stops the worker from reading, and the client may leave
 * more unread. */
bool conn_may_leave_more(const struct conn *conn);
/* Returns true if the client takes no replies because it may be waiting for the worker to read its requests
 * first. */
bool conn_is_stuck(struct conn *conn);

#endif
