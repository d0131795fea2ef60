/* script.h - runs scripts and functions for clients: the interface between the command handlers (script.c,
 * function.c) and the Lua interpreter (lua/).
 *
 * A script sees and changes its keys atomically: meanwhile, no other worker executes a request that uses
 * them. If a script runs for longer than busy-reply-threshold, it pauses now and then. So the worker can
 * return BUSY to other clients, and a client can send SCRIPT KILL. During a pause, the request of the script
 * waits (push/park.h). When it is executed again, the script continues. */
#ifndef CORRAL_SCRIPT_H
#define CORRAL_SCRIPT_H

#include "server/core/exec.h"
#include "server/core/scripts.h"

/* The Lua interpreter of one worker, and the scripts that it has compiled. */
struct interpreter;
void interpreter_free(struct interpreter **interpreter);

struct script_call {
    struct slice text; /* empty if the client sent only the SHA-1 of the script */
    struct slice sha;
    struct request *rq;
    uint32_t keys; /* how many words are keys, beginning with the third one. The other words are arguments */
    bool read_only;
};
/* Runs a script and writes the reply, or lets the request wait. */
void interpreter_call(struct exec *x, const struct script_call *call);
/* Runs a function of a library in the same way. `sha` is its name. */
void interpreter_call_function(struct exec *x, const struct script_call *call);
/* interpreter_is_at_it() returns true if the session has a paused script, so that this is its request again.
 * interpreter_go_on() continues the script. */
bool interpreter_is_at_it(const struct exec *x);
void interpreter_go_on(struct exec *x, const struct request *rq);
/* Call this when the session ends. It also ends the paused script of the session. */
void interpreter_leave(struct worker *worker, struct session *session);

/* Returns the SHA-1 or the name of the running script or function, for crash reports. Returns NULL if nothing
 * runs. */
const char *interpreter_runs(const struct worker *worker);

/* Compiles a script and stores its text for all workers. Returns NULL if the script has an error or if there
 * is not enough memory. Then the client has already got the error. */
struct script *interpreter_load(struct exec *x, struct slice text, bool loaded);

/* Runs the text of a library to find out which functions it registers, for libraries_add(). The result is
 * pinned. Returns NULL on errors. Then *why is the error text, or it is empty because the client has already
 * got the error. */
struct library *interpreter_library(struct exec *x, struct slice code, char *why, size_t room);

/* Returns true if the script or function is known to use only the keys that it declares (lua/key_proof.h).
 * Implements hooks.script_keeps_to_keys. */
bool script_keeps_to_keys(struct exec *x, const struct command *command, const struct request *rq);

/* Visits the keys that a script or function deletes before it looks at the store. Changes nothing. */
void script_deletes(const struct exec *x, const struct command *command, const struct request *rq,
                    void (*visit)(void *arg, struct slice name), void *arg);

/* ---- script.c, for function.c ---- */

/* Checks that the request has enough words for n keys. Returns false if not. Then the client has already got
 * the error. */
bool script_keys_fit(struct exec *x, const struct request *rq, int64_t n, uint32_t *keys);
/* Call this after the first part of a script. If it has paused, FUNCTION STATS shows its request. */
void script_show_busy(struct exec *x, const struct request *rq);
command_handler script_kill;

/* ---- function_dump.c: FUNCTION DUMP and RESTORE ---- */
command_handler function_dump, function_restore;

#endif
