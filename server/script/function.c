/* function.c - the commands FUNCTION and FCALL. They read the words of the requests. lua/functions.c loads
 * and runs the functions. */
#include "server/journal/core/recording.h"
#include "server/script/script.h"

#include <stdlib.h>

#include "server/base/glob.h"
#include "server/core/libraries.h"
#include "server/command/handlers.h"
#include "server/metrics/slowlog.h"

static void call(struct exec *x, struct request *rq, bool read_only)
{
    struct script_call c = {.rq = rq, .read_only = read_only};
    int64_t n;

    if (interpreter_is_at_it(x))
        interpreter_go_on(x, rq);
    else if (!slice_to_i64(rq->argv[2], &n))
        reply_error(x, "ERR Bad number of keys provided");
    else if (script_keys_fit(x, rq, n, &c.keys)) {
        interpreter_call_function(x, &c);
        script_show_busy(x, rq);
    }
}

void cmd_fcall(struct exec *x, struct request *rq)
{
    call(x, rq, false);
}

void cmd_fcall_ro(struct exec *x, struct request *rq)
{
    call(x, rq, true);
}

/* ---- FUNCTION ---- */

static bool is_loaded(struct server *server, const struct library *library)
{
    struct library **all;
    size_t n = libraries_all(server, &all);
    bool is = false;

    for (size_t i = 0; i < n; i++) {
        is |= slice_equals(all[i]->code, library->code);
        library_unpin(&all[i]);
    }
    free(all);
    return is;
}

/* A node that has just joined may get the library from a third node first (news/script_text.h). So only the
 * client's node refuses to load the same code again. */
static void function_load(struct exec *x, struct request *rq)
{
    bool replace = rq->argc == 4 && slice_is(rq->argv[2], "replace");
    struct library *library;
    char why[512];

    if (rq->argc > 3 && !replace) {
        reply_error(x, "ERR Unknown option given: %.*s", EXEC_QUOTED(rq->argv[2]));
        return;
    }
    library = interpreter_library(x, rq->argv[rq->argc - 1], why, sizeof why);
    if (library != NULL && x->asked != NULL && is_loaded(x->server, library)) {
        reply_text(x, library->name);
    } else if (library != NULL &&
               libraries_add(x->server, &library, 1, replace ? LIBRARIES_REPLACE : LIBRARIES_APPEND, why,
                             sizeof why)) {
        journal_libraries_changed(x);
        reply_text(x, library->name);
    } else if (why[0] != '\0') {
        reply_error(x, "%s", why);
    }
    library_unpin(&library);
}

static void function_delete(struct exec *x, struct request *rq)
{
    if (!libraries_delete(x->server, rq->argv[2])) {
        reply_error(x, "ERR Library not found");
        return;
    }
    journal_libraries_changed(x);
    reply_ok(x);
}

static void function_flush(struct exec *x, struct request *rq)
{
    if (rq->argc > 3 ||
        (rq->argc == 3 && !slice_is(rq->argv[2], "sync") && !slice_is(rq->argv[2], "async"))) {
        reply_error(x, "ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
        return;
    }
    libraries_flush(x->server);
    journal_libraries_changed(x);
    reply_ok(x);
}

static void show_flags(struct exec *x, unsigned flags)
{
    reply_set(x, (size_t)__builtin_popcount(flags));
    for (unsigned i = 0; function_flag_names[i] != NULL; i++) {
        if (flags >> i & 1)
            reply_simple(x, function_flag_names[i]);
    }
}

static void show_library(struct exec *x, const struct library *l, bool with_code)
{
    reply_map(x, with_code ? 4 : 3);
    reply_text(x, "library_name");
    reply_text(x, l->name);
    reply_text(x, "engine");
    reply_text(x, "LUA");
    reply_text(x, "functions");
    reply_array(x, l->functions_len);
    for (const struct library_function *f = l->functions; f != NULL; f = f->next) {
        reply_map(x, 3);
        reply_text(x, "name");
        reply_text(x, f->name);
        reply_text(x, "description");
        if (f->description != NULL)
            reply_text(x, f->description);
        else
            reply_null(x);
        reply_text(x, "flags");
        show_flags(x, f->flags);
    }
    if (with_code) {
        reply_text(x, "library_code");
        reply_bulk(x, l->code);
    }
}

/* Reads the options LIBRARYNAME pattern and WITHCODE. Returns false if they are wrong. Then the client has
 * already got the error. */
static bool read_list(struct exec *x, const struct request *rq, struct slice *pattern, bool *with_code)
{
    for (uint32_t i = 2; i < rq->argc; i++) {
        if (!*with_code && slice_is(rq->argv[i], "withcode")) {
            *with_code = true;
        } else if (pattern->data == NULL && slice_is(rq->argv[i], "libraryname")) {
            if (++i == rq->argc)
                return reply_error(x, "ERR library name argument was not given");
            *pattern = rq->argv[i];
        } else {
            return reply_error(x, "ERR Unknown argument %.*s", EXEC_QUOTED(rq->argv[i]));
        }
    }
    return true;
}

static void function_list(struct exec *x, struct request *rq)
{
    struct slice pattern = {0};
    struct library **all;
    bool with_code = false;
    size_t n, mark, shown = 0;

    if (!read_list(x, rq, &pattern, &with_code))
        return;
    n = libraries_all(x->server, &all);
    mark = reply_array_open(x);
    for (size_t i = 0; i < n; i++) {
        if (pattern.data == NULL || glob_matches(pattern, slice_of(all[i]->name))) {
            show_library(x, all[i], with_code);
            shown++;
        }
        library_unpin(&all[i]);
    }
    reply_array_close(x, mark, shown);
    free(all);
}

static void show_busy(struct exec *x)
{
    struct slowlog *log = scripts_busy_request(x->server);
    const struct slowlog_entry *e = slowlog_lock(log);

    if (e == NULL) {
        reply_null(x);
    } else {
        reply_map(x, 3);
        reply_text(x, "name");
        reply_text(x, e->name);
        reply_text(x, "command");
        reply_array(x, e->words);
        for (unsigned i = 0; i < e->words; i++)
            reply_bulk(x, e->word[i]);
        reply_text(x, "duration_ms");
        reply_integer(x, x->steady.ms - (int64_t)(e->us / 1000));
    }
    slowlog_unlock(log);
}

static void function_stats(struct exec *x, struct request *rq)
{
    struct libraries_stats f = libraries_stats(x->server);

    (void)rq;
    reply_map(x, 2);
    reply_text(x, "running_script");
    show_busy(x);
    reply_text(x, "engines");
    reply_map(x, 1);
    reply_text(x, "LUA");
    reply_map(x, 2);
    reply_text(x, "libraries_count");
    reply_integer(x, (int64_t)f.number);
    reply_text(x, "functions_count");
    reply_integer(x, (int64_t)f.functions);
}

static const struct subcommand function_subcommands[] = {
    {"delete", "function|delete", 3, function_delete},
    {"dump", "function|dump", 2, function_dump},
    {"flush", "function|flush", -2, function_flush},
    {"kill", "function|kill", 2, script_kill},
    {"list", "function|list", -2, function_list},
    {"load", "function|load", -3, function_load},
    {"restore", "function|restore", -3, function_restore},
    {"stats", "function|stats", 2, function_stats},
    {0},
};
static const char *const function_help[] = {
    "LOAD [REPLACE] <FUNCTION CODE>",
    "    Create a new library with the given library name and code.",
    "DELETE <LIBRARY NAME>",
    "    Delete the given library.",
    "LIST [LIBRARYNAME PATTERN] [WITHCODE]",
    "    Return general information on all the libraries.",
    "STATS",
    "    Return how many libraries and functions there are.",
    "KILL",
    "    Kill the current running function.",
    "FLUSH [ASYNC|SYNC]",
    "    Delete all the libraries.",
    "DUMP",
    "    Return all libraries as one payload, for FUNCTION RESTORE in Corral or redis.",
    "RESTORE <PAYLOAD> [FLUSH|APPEND|REPLACE]",
    "    Create the libraries of such a payload. Existing ones are deleted first, or may not have the "
    "same",
    "    names (the default), or are replaced if they have.",
    NULL,
};

const struct command_family function_family = {"FUNCTION", "function|help", function_subcommands,
                                               function_help};
