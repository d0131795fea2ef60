/* why.h - says why keys are gone: CORRAL WHY, and the reasons of misses in INFO and /metrics. */
#ifndef CORRAL_COMMAND_WHY_H
#define CORRAL_COMMAND_WHY_H

#include "server/core/exec.h"

void corral_why(struct exec *x, struct request *rq);
/* Describes the client behind a delete; see store_name_actors(). */
bool why_name_actor(void *by, struct store_actor *actor, bool whole);
/* Writes the address and the name of the client that has sent this request. */
void why_name_client(const struct exec *x, char *name, size_t len);

/* Returns the name of a reason in INFO and /metrics. */
const char *why_reason(enum removal_cause cause);
/* Counts the latest misses by their reasons. See store_each_miss(). */
void why_misses(struct server *server, instant now, unsigned misses[REMOVAL_CAUSES]);
/* Returns one sentence of advice if clients miss many keys, and most of them for one reason. Otherwise
 * returns "". */
const char *why_advice(struct server *server, instant now);

#endif
