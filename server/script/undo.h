/* undo.h - lets a script, or a transaction with a script, start again although it has written something.
 *
 * A script that waits for a key of another node stops its own node. If two scripts did this at two nodes,
 * each could need a key that the other one has written, and no order of the two would explain their
 * results. So in a cluster, a script without a proof (lua/key_proof.h) saves each item before it changes it.
 * If it turns out to need another node, it puts the items back, and starts again at the joint node
 * (joint/joint.h). No other client has seen its writes, and its messages are held back meanwhile.
 *
 * The writes become *final* when the script pauses, when the copies would cost too much, or before a command
 * that cannot be undone, such as FLUSHDB or CLIENT. */
#ifndef CORRAL_UNDO_H
#define CORRAL_UNDO_H

#include "server/core/command.h"

struct undo;

/* Limits the rate at which one worker copies large items. Begin with zeros. */
struct undo_budget {
    int64_t spent;
};

/* Call it when the request has become alone. Returns NULL if it cannot need another node, or if memory is
 * short. For the other functions, NULL means that the writes are final. */
struct undo *undo_begin(struct exec *x);
/* Call it before each command, when no other worker uses its keys. Frees *undo if the writes become final.
 * With a budget, the request may copy megabytes. Otherwise it may copy a few pages. */
void undo_save(struct exec *x, struct undo **undo, const struct command *command, const struct request *rq,
               struct undo_budget *budget);
/* The same without a budget. Implements hooks.save_for_undo. */
void undo_save_queued(struct exec *x, struct undo **undo, const struct command *command,
                      const struct request *rq);
/* Call it while the request is still alone. Undoes its writes if it waits, and frees *undo. */
void undo_end(struct exec *x, struct undo **undo);
/* Undoes the writes of a script that fails because a key has not come, and frees *undo. Cache keys that it
 * has deleted stay so, as if they were evicted, because their values are probably stale. */
void undo_fail(struct exec *x, struct undo **undo);

#endif
