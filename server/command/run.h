/* run.h - runs the handler of a command, closes the gate if necessary, and updates the statistics. */
#ifndef CORRAL_COMMAND_RUN_H
#define CORRAL_COMMAND_RUN_H

#include "server/core/command.h"
#include "server/core/state.h"

/* ---- atomic requests; base/gate.h ---- */

/* Closes the gate: from now on, no other worker executes requests. If this takes long, the function updates
 * the caller's time. It also updates its database. Call it only between two requests, and do not nest the
 * calls. */
void command_stop_others(struct exec *x);
/* The same for a request that uses keys. Returns false if it must not run any more, for example because a key
 * has moved to another node meanwhile. The gate is then open again, and the request waits or has its error,
 * so the caller must write no reply. */
bool command_begin_alone(struct exec *x);

enum reach {
    REACH_OWN_KEYS, /* the request will only use the keys that it names, and never pauses */
    REACH_ANY_KEYS, /* it may call command_alone_with_all() */
};
/* Like command_begin_alone(), but only claims the keys of the request if that is enough. x->claims is then
 * set, and other workers still execute requests for all other keys. */
bool command_begin_alone_for(struct exec *x, const struct command *command, const struct request *rq,
                             enum reach reach);
/* Closes the gate completely, if it is not closed yet. */
void command_alone_with_all(struct exec *x);
/* Ends every atomic request. Before other workers may use its keys again, it serves the clients that wait for
 * keys which were written to. */
void command_end_alone(struct exec *x);

/* Returns true if other workers could use the keys of this request between two of its steps, and it has to
 * keep them out itself. */
static inline bool command_has_rivals(const struct exec *x)
{
    return !x->alone && x->server->workers_len > 1;
}

/* For a change that must run alone only while the journal is on (journal/core/recording.h). Returns false
 * like command_begin_alone(). Pass *began on to the second function. */
bool command_begin_ordered(struct exec *x, bool *began);
/* The same for MSET, DEL and INVALIDATE of several keys. They run alone if they have rivals, or if the
 * journal must record several of these keys as one group. */
bool command_begin_group(struct exec *x, const struct request *rq, uint32_t key_step, bool *began);
void command_end_ordered(struct exec *x, bool began);

/* ---- all requests ---- */

/* Runs the command, alone if its row demands it, and updates the statistics (see command_stats.h). The
 * request may also start to wait. */
void command_run(struct exec *x, const struct command *command, struct request *rq);
/* Like command_run(), but also informs clients that track keys or monitor requests. `modes` combines the
 * modes of the session and of the server. */
void command_run_observed(struct exec *x, const struct command *command, struct request *rq, unsigned modes);
/* Runs a queued request of EXEC as if it had just arrived. Its number of arguments and its keys were checked
 * when it was queued. */
void command_run_queued(struct exec *x, const struct command *command, struct request *rq);

/* Writes the next piece of a long reply. Returns false if it was the last one. The time of all pieces counts
 * for the command. */
bool command_go_on(struct exec *x);

/* Serves clients that wait for keys which the last request wrote to. Call this between two requests if the
 * last one did not run alone. */
static inline void command_serve_others(struct exec *x)
{
    if (__builtin_expect(x->turn_bytes == 0, 0)) {
        command_stop_others(x);
        command_end_alone(x);
    }
}

#endif
