/* dispatch.h - turns received bytes into replies: parses requests and executes them. */
#ifndef CORRAL_DISPATCH_H
#define CORRAL_DISPATCH_H

#include "server/core/batch.h"

/* Appends the replies to the worker's buffer `out`. */
enum dispatch_status dispatch(struct worker *worker, struct dispatch_input *in);

/* Executes one request for x->session. Afterwards, the session may be waiting. Before the call, x->db,
 * x->first_key and x->backing must be set. */
void entry_run(struct exec *x, struct entry *e);
/* Returns the blob for x->backing, or NULL if the request must not keep it. */
struct blob *entry_backing(struct worker *w, const struct dispatch_input *in, const struct request *rq);

#endif
