/* lend.h - lets other nodes keep copies of hot keys, and ends these copies before a key changes.
 *
 * In the code, such a copy is a loan: this node lends the key, and calls the loan in before a change.
 * near/loans.h says what is guaranteed and why. near.h is the side of the node that gets the copy.
 *
 *   LEND      8 ticket   the key   answer: 1 whether it was lent until now   4 milliseconds, 0: refused
 *   CALL_IN   8 ticket             answer: nothing; the copy is not used any more
 *
 * Rules:
 * 1. A loan ends before this node may lose its right to serve the key (core/serving.h). So a later holder
 *    need not know about loans.
 * 2. If a request might change a key, or might move it to another node, it waits until all loans of the key
 *    are returned or have expired. Until then, all clients read the old value.
 * 3. Keys that may change without a request are not lent. These are keys of origins, and lists to which a
 *    waiting BLMOVE will add an element. */
#ifndef CORRAL_LEND_H
#define CORRAL_LEND_H

#include "cluster/node_id.h"
#include "protocol/peer.h"
#include "server/base/gate.h"
#include "server/core/command.h"
#include "server/store/store.h"

/* A loan lasts for at most this fraction of cluster-lease-ms: 1 / LEND_PART. */
enum { LEND_PART = 8, LEND_HEAD = 8 };

/* Call it before a request is executed. Returns false if the request has to wait for loans, or was
 * refused. */
bool lend_ready(struct exec *x, const struct command *command, const struct request *rq);
/* Call it after the request was executed, if lend_ready() returned true. */
void lend_done(struct exec *x);

/* Call it before a script executes a command, because the script may change keys that it has not declared.
 * `restarts`: the script has not changed anything yet. Returns false if the script has to end now, and starts
 * again when the copies of these keys have ended. */
bool lend_script_writes(struct exec *x, const struct command *command, const struct request *rq,
                        bool restarts);

/* Returns true if no other node has a copy of this key. Otherwise calls the copies in. */
bool lend_is_over(struct worker *worker, const struct key *key);

/* ---- encoding ---- */

struct lend_answer {
    bool without_gap;
    uint32_t ms;
};
bool lend_read(struct slice body, struct lend_answer *out);
/* Writes the body of a LEND to `room`, which needs LEND_HEAD bytes more than the key. */
struct slice lend_question(uint8_t *room, uint64_t ticket, struct slice key);
bool lend_read_ticket(struct slice body, uint64_t *ticket);

/* The state of this module in each worker. */
struct lend_state {
    bool holds_loans; /* the current request keeps other nodes from getting new loans */
};

#endif
