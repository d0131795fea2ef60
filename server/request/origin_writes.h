/* origin_writes.h - sends writes to the origin of their keys, before or after the client gets its reply. */
#ifndef CORRAL_REQUEST_ORIGIN_WRITES_H
#define CORRAL_REQUEST_ORIGIN_WRITES_H

#include "server/core/command.h"

/* Call this before the handler of a command that writes. Returns true if the handler should run. Returns
 * false if the request waits or has got its reply. */
bool origins_write_ready(struct exec *x, const struct command *command, const struct request *rq);
/* Call this before MULTI queues a request that writes. Returns false, after an error reply, if the origin
 * accepts writes for its keys, because EXEC cannot wait for the origin. */
bool origins_may_queue(struct exec *x, const struct command *command, const struct request *rq);

#endif
