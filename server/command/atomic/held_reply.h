/* held_reply.h - the rest of a long reply that is written at one moment, but sent in pieces.
 *
 * So it may be longer than client-output-buffer-limit. Large values are pinned, and the others are copied. */
#ifndef CORRAL_HELD_REPLY_H
#define CORRAL_HELD_REPLY_H

#include "server/core/exec.h"

/* Takes over `rest`, and sends it after x->out. */
void held_reply_send(struct exec *x, struct out *rest);

#endif
