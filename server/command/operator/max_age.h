/* max_age.h - the option max-age, and the reports of `corral follow`; see groups/age_limits.h. */
#ifndef CORRAL_COMMAND_MAX_AGE_H
#define CORRAL_COMMAND_MAX_AGE_H

#include "server/core/state.h"

/* Applies the option max-age. Returns NULL, or a description of the mistake in it. Call this during CONFIG
 * SET (under options_lock), or before the workers start. */
const char *follow_apply(struct server *server);
/* CORRAL FOLLOWED name [ticket FROM lsn TO lsn BY id [SYSTEM id]] */
void corral_followed(struct exec *x, struct request *rq);
/* Calls `visit` with each value that INFO shows about the i-th limit: first its name, then numbers, and at
 * last a sentence for operators. Returns false if there is no such limit. */
bool follow_stats(struct server *server, unsigned i,
                  void (*visit)(void *arg, const char *name, const char *value), void *arg);
/* Writes what to do if the keys of the i-th limit are hidden. Otherwise writes "". Returns false if there is
 * no such limit. */
enum { FOLLOW_ADVICE_MAX = 250 };
bool follow_advice(struct server *server, unsigned i, char text[FOLLOW_ADVICE_MAX]);

#endif
