/* answers.h - keeps replies of other nodes to reads of hot keys, so that this node can use them again.
 *
 * The keys are borrowed from the other nodes (borrowed.h). Each worker has its own replies, which it reads
 * without a lock. It copies those that it lacks from the node's, so only one worker has to ask the other
 * node. It keeps the bytes of each reply under a fingerprint of the request, which includes its protocol. So
 * the client gets exactly the reply that the other node would send, and this module does not have to know the
 * types of values. */
#ifndef CORRAL_ANSWERS_H
#define CORRAL_ANSWERS_H

#include "protocol/bytes.h"

enum {
    ANSWERS_LONGEST = 16 * 1024, /* longer replies are not kept */
    ANSWERS_BYTES = 4 << 20,     /* maximum for each worker, and for the node */
};

struct answers;

struct answer_id {
    uint64_t low, high;
};

/* Creates the replies of a worker, or those of the node if `of_node` is NULL. Returns NULL if there is not
 * enough memory. */
struct answers *answers_new(struct answers *of_node);
void answers_free(struct answers **answers);

/* The following functions take the replies of a worker. */

/* Returns the reply that this request has got with this ticket, or one whose `data` is NULL. It is valid
 * until the next call. */
struct slice answers_find(struct answers *answers, struct answer_id id, uint64_t ticket);
/* Keeps a reply and replaces the old one. The new reply may be too long, or there may not be enough
 * memory. Then no reply is kept. */
void answers_keep(struct answers *answers, struct answer_id id, uint64_t ticket, struct slice reply);

#endif
