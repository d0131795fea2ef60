/* snapshot.h - executes a transaction that only reads, and leaves its keys at their nodes.
 *
 * The transaction is split into shares (gather/split_transaction.h). Its replies are used only if all values
 * were current at one moment, as in optimistic concurrency control. An attempt has up to three steps:
 *
 * 1. READ. Each other node executes its share, and says for how long none of its keys has changed. If that is
 *    longer than the attempt has taken, the share is *quiet*. If all are, the moment is the attempt's start.
 * 2. CHECK, unless all are quiet. The nodes say whether their keys have changed since READ. If not, the
 * moment lies between the two steps. If only one share is not quiet, its own READ serves as the moment, so it
 *    needs no CHECK. So keys that change all the time cause no conflict if they are at one other node.
 * 3. This node executes its own share, if those keys have not changed since that moment.
 *
 * Rules:
 * (1) The arrival of a key at a node counts as a change, even without an item.
 * (2) Expiry, eviction and dropped groups have no time. If a key vanishes between the moment and READ, it
 * only seems to have vanished a round trip earlier. CHECK counts the keys, to notice one that has vanished
 *     since READ. No lock prevents this, so later attempts of a large transaction accept it.
 * (3) After a conflict, the transaction locks its keys (locks/locking.h). A share whose lock has lasted is
 *     quiet.
 * (4) A node that lacks some keys of its share executes nothing, and says where they are.
 * (5) After too many attempts, the joint node executes the transaction.
 * (6) A span changes its keys one after the other. So READ waits for its locks, and CHECK fails at them.
 *
 * tests/system/forms/snapshot_model.py searches these steps. */
#ifndef CORRAL_SNAPSHOT_H
#define CORRAL_SNAPSHOT_H

#include "server/core/batch.h"
#include "server/core/transaction.h"

/* Returns true if the transaction only reads, and none of its requests combines keys of several nodes. */
bool snapshot_is_possible(struct exec *x, const struct transaction *t);
/* Returns true if EXEC should run. Otherwise it waits, was answered, or needs another plan. In the last case,
 * the transaction's `needs_joint_node` is set. */
bool snapshot_ready(struct exec *x, const struct entry *exec);
/* Call it when any EXEC is alone with its keys. Returns false if they have changed since snapshot_ready(). */
bool snapshot_may_read(struct exec *x);

#endif
