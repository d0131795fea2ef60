/* unanswered.h - finds the deletes among requests that a fault has left without their reply, for hints.h. */
#ifndef CORRAL_UNANSWERED_H
#define CORRAL_UNANSWERED_H

#include "server/core/batch.h"

/* For the worker's batch if it is void, after `done` of its requests. If its connection closes, this includes
 * the rest of the input. `db` and `watches` describe the session before the batch. */
void unanswered_batch(struct worker *w, const struct dispatch_input *in, unsigned done, int db, bool watches);
/* For the input of a broken connection. Many clients reset it when their own timeout is over. */
void unanswered_input(struct worker *w, struct session *session, uint8_t *data, size_t len);

#endif
