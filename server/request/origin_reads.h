/* origin_reads.h - loads missing keys from their origin before the handler of a request runs. */
#ifndef CORRAL_REQUEST_ORIGIN_READS_H
#define CORRAL_REQUEST_ORIGIN_READS_H

#include "server/core/command.h"
#include "server/origin/findings.h"

/* What a request holds between origins_ready() and origins_done(). Begin with zeros. */
struct origin_reads {
    struct origin_findings findings;
    bool is_alone; /* origins_ready() has closed the gate */
};

/* Only call this while SERVER_ORIGINS is set. Returns true if the handler can run. Returns false if the
 * request has to wait, or if it has got an error reply. */
bool origins_ready(struct exec *x, const struct command *command, const struct request *rq,
                   struct origin_reads *reads);
/* Call this after the handler, or after origins_ready() has returned false. If the handler has missed a key
 * that had been loaded, removes its reply, which begins at `mark` and `pins`. The request then begins again.
 */
void origins_done(struct exec *x, const struct command *command, const struct request *rq,
                  struct origin_reads *reads, size_t mark, size_t pins);

/* Loads the keys that a running script or one of its commands reads. Returns false if the script has to wait,
 * which needs `may_restart`, or if the command has got an error reply. */
bool origins_load_for_script(struct exec *x, const struct command *command, const struct request *rq,
                             bool may_restart);

/* Replies that an origin has failed, in the protocol of the session. */
void origins_refuse(struct exec *x, const struct command *command, const struct request *rq, const char *why);

#endif
