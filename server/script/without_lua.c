/* without_lua.c - error replies for EVAL, SCRIPT LOAD and functions, if ./configure found no Lua. Then the
 * Makefile compiles this file instead of lua/. */
#include "server/script/script.h"

static void refuse(struct exec *x)
{
    reply_error(x, "ERR this corrald was built without Lua, so it runs no scripts; install liblua5.1-0-dev "
                   "and lua-bitop-dev, run ./configure, and build it again");
}

void interpreter_free(struct interpreter **interpreter)
{
    (void)interpreter;
}

void interpreter_call(struct exec *x, const struct script_call *call)
{
    (void)call;
    refuse(x);
}

void interpreter_call_function(struct exec *x, const struct script_call *call)
{
    (void)call;
    refuse(x);
}

struct library *interpreter_library(struct exec *x, struct slice code, char *why, size_t room)
{
    (void)code;
    (void)room;
    refuse(x);
    why[0] = '\0';
    return NULL;
}

bool interpreter_is_at_it(const struct exec *x)
{
    (void)x;
    return false;
}

void interpreter_go_on(struct exec *x, const struct request *rq)
{
    (void)x;
    (void)rq;
}

const char *interpreter_runs(const struct worker *worker)
{
    (void)worker;
    return NULL;
}

void interpreter_leave(struct worker *worker, struct session *session)
{
    (void)worker;
    (void)session;
}

struct script *interpreter_load(struct exec *x, struct slice text, bool loaded)
{
    (void)text;
    (void)loaded;
    refuse(x);
    return NULL;
}

void script_deletes(const struct exec *x, const struct command *command, const struct request *rq,
                    void (*visit)(void *arg, struct slice name), void *arg)
{
    (void)x;
    (void)command;
    (void)rq;
    (void)visit;
    (void)arg;
}
