/* split_transaction.h - splits transactions whose keys are on several nodes: each node executes its share.
 *
 * Many programs use MULTI only to send many commands at once, so refusing such transactions would break them.
 * Each node executes its share without interruption, and the keys are locked until all have done so
 * (locks/locking.h). A transaction after WATCH is never split (plan_transaction.c).
 *
 * All other nodes first get their shares at the same time. When their replies have arrived, EXEC runs for
 * the keys of this node and puts each reply in its place. */
#ifndef CORRAL_SPLIT_TRANSACTION_H
#define CORRAL_SPLIT_TRANSACTION_H

#include "server/core/command.h"
#include "server/core/exec.h"

struct ask;
struct gather;
struct redirected_key; /* snapshot/locate.h. NULL: the routes say where the keys are */

/* Returns false if one of the transaction's requests has keys on several nodes and cannot be split. */
bool split_is_possible(struct exec *x, struct redirected_key *redirected);
/* Returns true if EXEC should run, and false if it has to wait or was answered. */
bool split_ready(struct exec *x);
/* Call it with the reply of a node that has got the whole transaction. Returns true if EXEC should also run
 * here, for the requests that concern the session (transaction_frame.h). */
bool split_has_rest(struct exec *x, struct slice reply);

/* ---- for EXEC, while x->gathered is set ---- */

/* Begins the next request of the queue. Returns true if EXEC should execute it with the remaining words,
 * and then call split_end(). Returns false if another node has executed it; its reply was appended. */
bool split_begin(struct exec *x, const struct command *command, struct request *rq);
void split_end(struct exec *x, const struct command *command);

/* Returns true if the key belongs to this node's share. */
bool split_is_in_share(struct exec *x, struct slice name);
/* Returns false if a key of this node's share has moved to another node. */
bool split_is_here(struct exec *x);

/* ---- for snapshots, which validate the shares before EXEC runs ---- */

/* Like gather_new(), for the session's transaction. */
struct gather *split_new(struct exec *x);
/* Finds the holder of each share, and sends the shares that were not sent yet, with the part `extra` unless
 * it is NULL. Returns true if some shares have no holder or could not be sent. */
bool split_ask(struct exec *x, struct gather *g, struct redirected_key *redirected,
               const struct request *extra);
/* Sends the share of the gather's part with this index. `ask` gets the answer. */
void split_send(struct exec *x, struct gather *g, uint16_t share, const struct request *extra,
                struct ask *ask);
/* Like keys_each(), for this node's share. */
void split_each_own_key(struct exec *x, void (*each)(void *arg, struct slice name), void *arg);

#endif
