/* expected.h - WATCH for keys that another node serves, or that the transaction needs at another node.
 *
 * A node that watches a key for its client sends the WATCH to the node that has the key, and gets the cas
 * number of the item. This number changes whenever the key changes, and stays the same when the key moves to
 * another node. EXEC takes it along. The node that executes the transaction compares it while it runs alone,
 * and does nothing if it is another one. So no node has to remember what the clients of others watch.
 *
 * If the key does not exist, an item without a value notes this, so that there is a number. If this item is
 * lost, for example because WATCH was too long ago, EXEC fails although the key has not changed. A new expiry
 * by a memcached client does not count as a change, because memcached does not change the number.
 *
 * If a full node has no room for a number, it sends a *stamp* with its time, and EXEC compares this with the
 * time of the key's last change (filter/change_times.h). At any other node, EXEC fails. It has then borrowed
 * the key, so the next attempt can succeed. A node of 0.4.0 sends a hash of the value instead. A key without
 * a number also counts as changed if the client's node has seen its holder change. */
#ifndef CORRAL_EXPECTED_H
#define CORRAL_EXPECTED_H

#include "server/core/command.h"
#include "server/core/transaction.h"

/* Executes WATCH if some of its keys are not here. Returns false if the request was answered, or has to wait.
 */
bool expected_watch(struct exec *x, const struct request *rq);
/* Implements hooks.tell_mark. */
void expected_tell(struct exec *x, struct slice name);
/* Call it before EXEC gets its plan. Replaces the watched keys that have left this node by their numbers. */
void expected_follow(struct exec *x, struct transaction *t);
/* EXEC will run at another node. Replaces the keys that this node watches by their numbers. Returns false if
 * one of them has changed. */
bool expected_leave(struct exec *x, struct transaction *t);
/* Implements hooks.is_as_expected. The caller runs alone. */
bool expected_holds(struct exec *x, const struct transaction *t);

/* Return the size of the expected keys in the body of a TRANSACTION, and write them. */
size_t expected_size(const struct transaction *t);
uint8_t *expected_put(uint8_t *at, const struct transaction *t);
/* Returns true if this part of a TRANSACTION is such a key, and notes it. Sets *ok to false if memory is
 * short. */
bool expected_take(struct exec *x, const struct request *part, bool *ok);

#endif
