/* transaction_frame.h - what the body of a TRANSACTION frame contains, and what stays at the client's node.
 *
 * The queued requests come last. Before them, there may be parts that begin with these words:
 *
 *   user         the rights of a limited user, in the data. The transaction's scripts need them
 *   watched      a watched key: gather/expected.h
 *   snapshot     the requests are a share of a snapshot: snapshot/snapshot_share.h
 *   everywhere   some requests concern all nodes: gather/everywhere_now.h
 *   gathered     the same, and some of them use no keys
 *
 * A node takes a word that it does not know for an unknown command, and refuses the transaction. */
#ifndef CORRAL_TRANSACTION_FRAME_H
#define CORRAL_TRANSACTION_FRAME_H

#include "server/core/command.h"
#include "server/core/transaction.h"

/* Returns true for a request that concerns the client's session or node, such as CLIENT, INFO or TIME. That
 * node executes it after the others. Only SELECT is also sent along. */
bool queued_is_for_session(const struct queued *q);

/* These functions write to `body`, and return its length. If `body` is NULL, they only measure. */
size_t transaction_frame_put(struct exec *x, uint8_t *body);
/* Begins a body with the part `user`, if the transaction needs it. */
size_t transaction_frame_put_user(const struct exec *x, uint8_t *body);
/* Appends a part to a body of `len` bytes. */
size_t transaction_frame_add(const struct exec *x, uint8_t *body, size_t len, const struct request *part);

/* Returns the rights in a body, or nothing if its user may do everything. */
struct slice transaction_frame_user(struct slice body);
/* Returns true for the parts `user`, `everywhere` and `gathered`. */
bool transaction_frame_is_mark(const struct request *part);

#endif
