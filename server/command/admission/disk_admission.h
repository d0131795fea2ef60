/* disk_admission.h - decides before a write whether the journal's file (aof/aof.h) can take it.
 *
 * Only the keys that a request names are looked at. So a few writes of kept keys pass, for example FLUSHALL.
 * They use the space that is reserved, and their replies wait like all others. */
#ifndef CORRAL_DISK_ADMISSION_H
#define CORRAL_DISK_ADMISSION_H

#include "server/client/command.h"

/* Returns true if one of the keys of the request is kept. */
bool request_names_kept_key(const struct exec *x, const struct command *command, const struct request *rq);
/* For the mode SERVER_DISK. Returns false if the request has got an error, or waits. */
bool disk_admits(struct exec *x, const struct command *command, const struct request *rq);

#endif
