/* origin_reads.h - loads missing keys from their origin before the handler of a request runs. */
#ifndef CORRAL_REQUEST_ORIGIN_READS_H
#define CORRAL_REQUEST_ORIGIN_READS_H

#include "server/core/command.h"

/* Only call this while SERVER_ORIGINS is set. Returns true if the handler can run. If x->origin_may_answer is
 * set then, origins_instead() may know a value for missing keys. Returns false if the request has to wait, or
 * if it has got an error reply. */
bool origins_ready(struct exec *x, const struct command *command, const struct request *rq);
/* Replies that an origin has failed, in the protocol of the session. */
void origins_refuse(struct exec *x, const struct request *rq, const char *why);

#endif
