/* watermark.h - a node that has just started learns up to which time the changes of the database have
 * arrived (groups/age_limits.h). Stream processors call this a watermark. The node asks the others, or finds
 * the time in its save-file.
 *
 * It gets its keys from them, so what they know also holds for these keys. Otherwise, it would have to hide
 * them until the next report, and then drop them. The question is CORRAL FOLLOWED name OTHERS, and the answer
 * is that of followed_tell(). */
#ifndef CORRAL_WATERMARK_H
#define CORRAL_WATERMARK_H

#include "server/core/state.h"

/* Worker 0 calls this regularly. */
void watermark_tick(struct worker *worker);

/* Write what this node knows to the save-file, and read it. No process was running for the time `away`. */
void watermark_put(struct server *server, struct out *out);
void watermark_take(struct server *server, struct slice from, span away);

#endif
