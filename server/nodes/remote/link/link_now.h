/* link_now.h - waits for the answer to one call without returning to the event loop.
 *
 * Only scripts need this. They cannot be interrupted within a function call, and may find out in the middle
 * of their work that they need a key of another node. Bytes that arrive meanwhile for other calls are kept,
 * and handled in the next turn of the event loop, because the callbacks of these calls may want to enter the
 * gate, which the script has closed. */
#ifndef CORRAL_LINK_NOW_H
#define CORRAL_LINK_NOW_H

#include "server/nodes/remote/link/link.h"

/* Returns for how long a node may be mute (link_path.h) before a script gives it up. All cache requests of
 * this node wait with the script, so this is cluster-hold-ms, unless a loan (lend.h) takes longer. */
int64_t link_now_max_mute_ms(const struct worker *w);
/* Sends what the link has queued, as far as this is possible without waiting. */
void link_send_now(struct link *link);
/* Returns true if the call was answered in this time; its `done` was then called. Otherwise the call goes on.
 * The wait ends earlier because of the call's `silence_ms`, or if the node has been mute for too long. */
bool link_answers_now(struct link *link, const struct call *call, int64_t max_ms);
/* Returns the bytes that were kept, and their number. The caller frees them, and handles them before all
 * bytes that arrive later. */
uint8_t *link_take_kept(struct link *link, size_t *len);

#endif
