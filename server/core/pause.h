/* pause.h - CLIENT PAUSE: lets requests wait until a given time. */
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

#endif
