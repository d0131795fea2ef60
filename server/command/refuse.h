/* refuse.h - writes an error in the client's protocol. */
#ifndef CORRAL_REFUSE_H
#define CORRAL_REFUSE_H

#include "server/core/exec.h"

/* Replies with an error. `code` is its first word, for example "BUSY", because redis clients look at that
 * word. */
void refuse_request(struct exec *x, const struct request *rq, const char *code, const char *why);

/* For a request that no node has executed: returns the reason for the client. This is `why`, unless too few
 * voters answer this node. */
const char *refuse_undone(const struct exec *x, const char *why);
/* Refuses a read of a kept key whose node has not answered. */
void refuse_kept_read(struct exec *x, const struct request *rq);

/* Call this after a request whose reply begins at `mark` and `pins`. If too many clients already load the
 * missing key, this function replaces the reply with an error that asks the client to try again. See
 * protect.h. */
void refuse_turned_away(struct exec *x, const struct request *rq, size_t mark, size_t pins);

#endif
