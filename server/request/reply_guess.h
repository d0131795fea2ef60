/* reply_guess.h - guesses the length of replies before their requests are executed; net/flow/backpressure.h.
 */
#ifndef CORRAL_REPLY_GUESS_H
#define CORRAL_REPLY_GUESS_H

#include "server/core/batch.h"
#include "server/net/flow/backpressure.h"

/* Returns a guess for the replies that the next turn of this session writes for the worker's
 * batch. It is empty if the first request has begun already. */
struct reply_guess reply_guess(struct worker *w, const struct session *s);
/* Returns about how many values the request may ask other nodes for. */
size_t reply_guess_keys(const struct session *s, const struct entry *e);

#endif
