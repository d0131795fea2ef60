/* trace.h - CORRAL TRACE: executes a request, and replies with the way that it has taken.
 *
 * The traced request passes through the same stages as usual, and may wait. Then it is executed again, as any
 * waiting request. So the session keeps the lines (session->trace) until the request has its reply. The
 * session has the mode SESSION_TRACED meanwhile, and requests without it do not pay for this module. */
#ifndef CORRAL_REQUEST_TRACE_H
#define CORRAL_REQUEST_TRACE_H

#include "server/core/batch.h"

/* The handler of CORRAL TRACE. */
void trace_run(struct exec *x, struct request *rq);
/* Frees the lines. */
void trace_end(struct session *session);
size_t trace_holds(const struct session *session, size_t *blobs);

/* Returns true if the request that is executed now is the traced one, and not CORRAL TRACE itself. */
bool trace_is_inside(const struct session *session);

/* What a stage has done with the request. */
enum trace_step {
    TRACE_GOES_ON,
    TRACE_RUNS, /* the remaining stages are skipped */
    TRACE_ENDS  /* the request has its reply, or has to wait */
};
/* Adds a line about a stage. `passed` is its text for TRACE_GOES_ON. */
void trace_stage(struct exec *x, const struct entry *e, const char *stage, const char *passed,
                 enum trace_step step);
/* Adds a line about the handler of the command. */
void trace_handler(struct exec *x);

#endif
