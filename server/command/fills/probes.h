/* probes.h - tells the early refresh (herd/refresh.h) of reads that are no reason to load a key, like EXISTS
 * and HLEN. All read-only commands count as such probes, except the few that can get an early miss. */
#ifndef CORRAL_PROBES_H
#define CORRAL_PROBES_H

#include "server/core/command.h"

/* Call this after the handler of a command, if there are rules. */
void probes_note(struct exec *x, const struct command *command, const struct request *rq);

#endif
