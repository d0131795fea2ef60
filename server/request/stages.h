/* stages.h - the stages through which a request passes before its handler.
 *
 * They are only used if a mode of the session or the server is set.
 *
 * All protocols use the same list. Clients can observe the order of the stages, so tests/system/stages checks
 * it. */
#ifndef CORRAL_STAGES_H
#define CORRAL_STAGES_H

#include "server/core/batch.h"

/* Returns the modes of the server and the session. If the rights of users have changed, first updates the
 * mode of the session. */
unsigned stages_modes(struct exec *x, unsigned modes);
/* Passes a request through the stages, and executes it unless a stage has answered it or lets it wait.
 * `modes` contains the modes of the server and the session, and is not 0. */
void stages_run(struct exec *x, struct entry *e, unsigned modes);
/* Executes a request in a cluster if no stage would do anything with it, which is true for most requests with
 * one key of this node. Otherwise returns false. The request must not have been sent to another node. `modes`
 * is what stages_modes() has returned. */
bool stages_run_here(struct exec *x, struct entry *e, unsigned modes);
/* The same, but also returns false if the request would have to wait. Then it has left nothing behind, and
 * can be executed again later. It also takes MGET, DEL and their relatives with several keys. */
bool stages_run_at_once(struct exec *x, struct entry *e, unsigned modes);

#endif
