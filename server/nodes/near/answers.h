/* answers.h - keeps replies of other nodes to reads of hot keys, so that this worker can use them again.
 *
 * The keys are borrowed from the other nodes (borrowed.h). Each worker has its own replies. It keeps the
 * bytes of each reply under a fingerprint of the request, which includes its protocol. So the client gets
 * exactly the reply that the other node would send, and this module does not have to know the types of
 * values. */
#ifndef CORRAL_ANSWERS_H
#define CORRAL_ANSWERS_H

#include <stdbool.h>

#include "protocol/bytes.h"

enum {
    ANSWERS_LONGEST = 16 * 1024, /* longer replies are not kept */
    ANSWERS_BYTES = 4 << 20,     /* maximum for all replies together */
};

struct answers;

struct answer_id {
    uint64_t low, high;
};

/* Returns NULL if there is not enough memory. */
struct answers *answers_new(void);
void answers_free(struct answers **answers);

/* Returns the reply to this request, and sets the ticket of its loan. The reply may only be used while
 * the ticket is valid. `data` is NULL if there is no reply. */
struct slice answers_find(const struct answers *answers, struct answer_id id, uint64_t *ticket);
/* Keeps a reply and replaces the old one. The new reply may be too long, or there may not be enough
 * memory. Then no reply is kept. */
void answers_keep(struct answers *answers, struct answer_id id, uint64_t ticket, struct slice reply);

#endif
