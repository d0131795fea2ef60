/* pause.h - lets requests wait until a given time, for CLIENT PAUSE and for the backup of a cluster. */
#ifndef CORRAL_PAUSE_H
#define CORRAL_PAUSE_H

#include "server/core/command.h"

/* Begins a pause. If there is one already, it can only get longer, and can only change from "writes" to
 * "all". */
void pause_begin(struct server *server, instant until, bool all);
void pause_end(struct server *server);
instant pause_until(const struct server *server);

/* Returns true if the request has to wait. Only call this while SERVER_PAUSED is set. EXEC counts as a write
 * if one of its requests is a write. `command` is NULL if it is unknown. */
bool pause_holds(struct exec *x, const struct command *command, const struct request *rq);

/* ---- the pause of `corral backup`. It is independent of CLIENT PAUSE, but has the same mode ---- */

/* Lets new requests for kept keys wait until then. If they wait already, the time stays as it is. */
void pause_kept_keys(struct server *server, instant until);
void pause_kept_keys_end(struct server *server);
bool pause_is_on_kept_keys(struct server *server, instant steady);

/* Returns when the first of the two pauses ends, or 0 ms if there is none. */
instant pause_next_end(const struct server *server);

#endif
