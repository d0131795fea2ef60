/* near.h - answers reads of hot keys from copies, although another node serves these keys.
 *
 * The node counts the reads of other nodes' keys (near/heat.h). If a key is hot or warm, a worker asks its
 * holder for a loan: the right to keep copies for a moment. No client has to wait for this. While the loan
 * lasts, the node stores the replies of the holder (near/answers.h) and uses them again. The loan ends after
 * its time, or when the holder calls it in (near/borrowed.h). If a copy is used in the second half of this
 * time, the loan is renewed.
 *
 * Rules:
 * 1. The requests of a client for the same key are executed in their order. So no copy answers a read while
 *    an earlier request for its key is under way.
 * 2. Only replies that depend on nothing but the key and the words of the request are stored (CMD_LASTS), and
 *    only values, no misses or errors.
 * 3. Reads of clients that track keys always go to the holder.
 * 4. Copies answer all keys that one node has of a multi-get, or none. Otherwise the reply could show half of
 *    a transaction, and no hop would be saved. */
#ifndef CORRAL_NEAR_H
#define CORRAL_NEAR_H

#include "server/core/batch.h"
#include "server/nodes/near/answers.h"

struct near;
void near_free(struct near **near);

/* A read of a borrowed key, and the name under which its reply is stored. */
struct near_read {
    struct answer_id id;
    uint64_t ticket; /* of the loan; 0: the key is not borrowed, or no copy may answer such a request */
};

/* Call it before the requests of a batch are executed. */
void near_begin(struct worker *w);
/* Call it for each request for a key of `holder`. Returns the stored reply, whose data is NULL if there is
 * none. Asks for a loan if the key is hot. `read` must have no ticket before. */
struct slice near_find(struct exec *x, const struct entry *e, const struct key *key, uint16_t holder,
                       struct near_read *read);
/* Answers the request with such a reply. Returns false if there is none, or if its loan has ended. */
bool near_give(struct exec *x, const struct entry *e, struct slice reply, const struct near_read *read);
/* Stores the holder's reply to a read that has got a ticket. */
void near_answered(struct worker *w, const struct near_read *read, struct slice reply);

/* The same for the part of a multi-get that has the keys of `holder`. Returns the reply that the holder would
 * send, which the caller must use, and copy before the next call. If its data is NULL and *tickets is not 0,
 * pass the holder's reply to near_part_answered(). */
struct slice near_find_part(struct exec *x, const struct command *command, const struct request *part,
                            uint16_t holder, uint64_t *tickets);
/* For a whole multi-get. Returns 0 unless all its keys of other nodes are borrowed. If two calls return the
 * same number, none of these keys has changed in between. */
uint64_t near_tickets(struct exec *x, const struct command *command, const struct request *rq);
void near_part_answered(struct exec *x, const struct command *command, const struct request *part,
                        uint64_t tickets, struct slice reply);

#endif
