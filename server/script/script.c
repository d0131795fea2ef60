/* script.c - the commands EVAL, EVALSHA and SCRIPT. They read the words of the requests. lua/ runs the
 * scripts. */
#include "server/script/script.h"

#include "server/command/handlers.h"
#include "server/metrics/slowlog.h"

bool script_keys_fit(struct exec *x, const struct request *rq, int64_t n, uint32_t *keys)
{
    if (n > (int64_t)rq->argc - 3)
        reply_error(x, "ERR Number of keys can't be greater than number of args");
    else if (n < 0)
        reply_error(x, "ERR Number of keys can't be negative");
    *keys = (uint32_t)n;
    return n >= 0 && n <= (int64_t)rq->argc - 3;
}

void script_show_busy(struct exec *x, const struct request *rq)
{
    if (scripts_is_busy_for(x->server, x->session))
        slowlog_add(scripts_busy_request(x->server), &(struct slow_request){
                                                         .argv = rq->argv,
                                                         .argc = rq->argc,
                                                         .us = (uint64_t)x->steady.ms * 1000,
                                                         .address = "",
                                                         .name = interpreter_runs(x->worker),
                                                     });
}

static void run(struct exec *x, struct request *rq, bool by_sha, bool read_only)
{
    struct script_call call = {.rq = rq, .read_only = read_only};
    int64_t n;

    if (interpreter_is_at_it(x)) {
        interpreter_go_on(x, rq);
        return;
    }
    if (!slice_to_i64(rq->argv[2], &n)) {
        reply_not_integer(x);
        return;
    }
    if (!script_keys_fit(x, rq, n, &call.keys))
        return;
    *(by_sha ? &call.sha : &call.text) = rq->argv[1];
    interpreter_call(x, &call);
    script_show_busy(x, rq);
}

void cmd_eval(struct exec *x, struct request *rq)
{
    run(x, rq, false, false);
}

void cmd_evalsha(struct exec *x, struct request *rq)
{
    run(x, rq, true, false);
}

void cmd_eval_ro(struct exec *x, struct request *rq)
{
    run(x, rq, false, true);
}

void cmd_evalsha_ro(struct exec *x, struct request *rq)
{
    run(x, rq, true, true);
}

/* ---- SCRIPT ---- */

static void script_load(struct exec *x, struct request *rq)
{
    struct script *script = interpreter_load(x, rq->argv[2], true);

    if (script == NULL)
        return;
    reply_text(x, script->sha);
    script_unpin(&script);
}

static void script_exists(struct exec *x, struct request *rq)
{
    reply_array(x, rq->argc - 2);
    for (uint32_t i = 2; i < rq->argc; i++) {
        struct script *script = scripts_find(x->server, rq->argv[i]);

        reply_integer(x, script != NULL);
        script_unpin(&script);
    }
}

static void script_flush(struct exec *x, struct request *rq)
{
    if (rq->argc > 3 ||
        (rq->argc == 3 && !slice_is(rq->argv[2], "sync") && !slice_is(rq->argv[2], "async"))) {
        reply_error(x, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
        return;
    }
    scripts_flush(x->server);
    reply_ok(x);
}

/* In a cluster, all nodes receive this command. It succeeds if one of them has stopped a script. */
void script_kill(struct exec *x, struct request *rq)
{
    (void)rq;
    switch (scripts_kill(x->server)) {
    case KILL_DONE: reply_ok(x); break;
    case KILL_NONE:
        if (x->asked != NULL || x->gathered != NULL)
            reply_ok(x);
        else
            reply_error(x, "NOTBUSY No scripts in execution right now.");
        break;
    case KILL_HAS_WRITTEN:
        reply_error(x, "UNKILLABLE Sorry the script already executed write commands against the dataset. You "
                       "can either wait the script termination or kill the server in a hard way using the "
                       "SHUTDOWN NOSAVE command.");
    }
}

/* `redis-cli --ldb` ignores the error and sends its script. Its user expects that the script stops before the
 * first line, and that all changes are undone. So the session's scripts are refused from now on. */
static void script_debug(struct exec *x, struct request *rq)
{
    if (slice_is(rq->argv[2], "no")) {
        x->session->modes &= ~(unsigned)SESSION_DEBUGS;
        reply_ok(x);
    } else if (slice_is(rq->argv[2], "yes") || slice_is(rq->argv[2], "sync")) {
        if (x->asked == NULL) /* the session of a link serves many clients */
            x->session->modes |= SESSION_DEBUGS;
        reply_error(x, "ERR there is no debugger for scripts here");
    } else {
        reply_error(x, "ERR Use SCRIPT DEBUG YES/SYNC/NO");
    }
}

static const struct subcommand script_subcommands[] = {
    {"debug", "script|debug", 3, script_debug},  {"exists", "script|exists", -3, script_exists},
    {"flush", "script|flush", -2, script_flush}, {"kill", "script|kill", 2, script_kill},
    {"load", "script|load", 3, script_load},     {0},
};
static const char *const script_help[] = {
    "DEBUG (YES|SYNC|NO)",
    "    Set the debug mode for subsequent scripts executed.",
    "EXISTS <sha1> [<sha1> ...]",
    "    Return information about the existence of the scripts in the script cache.",
    "FLUSH [ASYNC|SYNC]",
    "    Flush the Lua scripts cache. Very dangerous on replicas.",
    "    When called without the optional mode argument, the behavior is determined by the",
    "    lazyfree-lazy-user-flush configuration directive. Valid modes are:",
    "    * ASYNC: Asynchronously flush the scripts cache.",
    "    * SYNC: Synchronously flush the scripts cache.",
    "KILL",
    "    Kill the currently executing Lua script.",
    "LOAD <script>",
    "    Load a script into the scripts cache without executing it.",
    NULL,
};

const struct command_family script_family = {"SCRIPT", "script|help", script_subcommands, script_help};
