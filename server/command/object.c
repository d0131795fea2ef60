/* object.c - OBJECT, which shows how a value is stored, and DEBUG. */
#include <math.h>
#include <stdlib.h>
#include <time.h>

#include "server/core/state.h"
#include "server/collection/collection.h"
#include "server/command/arguments.h"
#include "server/command/handlers.h"

/* ---- OBJECT ---- */

/* Finds the key without counting this as a use. Returns false, and replies with null, if the key does not
 * exist. */
static bool find_key(struct exec *x, struct request *rq, struct store_edit *edit)
{
    struct key key = store_key_in(x->store, x->db, rq->argv[2]);

    store_edit_begin(x->store, x->local, &key, x->now, edit);
    if (edit_exists(edit))
        return true;
    store_edit_end(edit);
    reply_null(x);
    return false;
}

static bool key_is_too_long(struct exec *x, const struct request *rq)
{
    if (rq->argv[2].len <= STORE_KEY_MAX)
        return false;
    reply_null(x); /* a key cannot be that long */
    return true;
}

/* Returns the name that redis would use for such a value. Corral stores all strings as bytes. So the reply is
 * that for a value stored by SET, and may differ from redis after APPEND, where redis returns "raw". */
static void object_encoding(struct exec *x, struct request *rq)
{
    enum { EMBSTR_MAX = 44 };
    struct store_edit edit;
    const char *name;
    int64_t ignored;

    if (key_is_too_long(x, rq) || !find_key(x, rq, &edit))
        return;
    if (state_is_filter(edit.state))
        name = "raw"; /* redis returns this for all types of modules */
    else if (state_is_collection(edit.state))
        name = collection_encoding(store_edit_value(&edit).data);
    else if (slice_to_i64(store_edit_value(&edit), &ignored))
        name = "int";
    else
        name = store_edit_value(&edit).len <= EMBSTR_MAX ? "embstr" : "raw";
    store_edit_end(&edit);
    reply_text(x, name);
}

static bool policy_is_lfu(struct exec *x)
{
    LOCKED(&x->server->options_lock);

    return strstr(x->options->maxmemory_policy, "-lfu") != NULL;
}

static void object_freq(struct exec *x, struct request *rq)
{
    struct store_edit edit;
    unsigned frequency;

    if (key_is_too_long(x, rq) || !find_key(x, rq, &edit))
        return;
    frequency = store_edit_frequency(&edit);
    store_edit_end(&edit);
    if (policy_is_lfu(x))
        reply_integer(x, frequency);
    else
        reply_error(x,
                    "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note "
                    "that when switching between policies at runtime LRU and LFU data will take some time to "
                    "adjust.");
}

/* Corral does not store the time of the last use, because it would need more memory for each item than
 * everything else that the policies store. Tools know this refusal from the LFU policies of Redis. */
static void object_idletime(struct exec *x, struct request *rq)
{
    struct store_edit edit;

    if (key_is_too_long(x, rq) || !find_key(x, rq, &edit))
        return;
    store_edit_end(&edit);
    if (policy_is_lfu(x))
        reply_error(x,
                    "ERR An LFU maxmemory policy is selected, idle time not tracked. Please note that when "
                    "switching between policies at runtime LRU and LFU data will take some time to adjust.");
    else
        reply_error(x, "ERR idle time not tracked: Corral does not store when a key was last used");
}

static void object_refcount(struct exec *x, struct request *rq)
{
    struct store_edit edit;

    if (key_is_too_long(x, rq) || !find_key(x, rq, &edit))
        return;
    store_edit_end(&edit);
    reply_integer(x, 1);
}

static const struct subcommand object_subcommands[] = {
    {"encoding", "object|encoding", 3, object_encoding},
    {"freq", "object|freq", 3, object_freq},
    {"idletime", "object|idletime", 3, object_idletime},
    {"refcount", "object|refcount", 3, object_refcount},
    {0},
};

static const char *const object_help[] = {
    "ENCODING <key>",
    "    Returns the encoding that redis would use for the value.",
    "FREQ <key>",
    "    Returns how often the key was used lately. It needs an lfu policy.",
    "IDLETIME <key>",
    "    Returns an error, because Corral does not store the time of the last use.",
    "REFCOUNT <key>",
    "    Always returns 1.",
    NULL,
};

const struct command_family object_family = {"OBJECT", "object|help", object_subcommands, object_help};

/* ---- DEBUG ---- */

static void debug_sleep(struct exec *x, struct request *rq)
{
    char text[32], *end;
    struct timespec time;
    double seconds;

    if (rq->argv[2].len >= sizeof text) {
        reply_syntax_error(x);
        return;
    }
    memcpy(text, rq->argv[2].data, rq->argv[2].len);
    text[rq->argv[2].len] = '\0';
    seconds = strtod(text, &end);
    if (end == text || *end != '\0' || !(seconds >= 0 && seconds <= 1e6)) {
        reply_error(x, "ERR value is not a valid float");
        return;
    }
    time = (struct timespec){(time_t)seconds, (long)(fmod(seconds, 1) * 1e9)};
    nanosleep(&time, NULL); /* the gate is closed, so all clients wait */
    worker_look_at_clock(x->worker);
    reply_ok(x);
}

static const struct subcommand debug_subcommands[] = {
    {"sleep", "debug|sleep", 3, debug_sleep},
    {0},
};

static const char *const debug_help[] = {
    "SLEEP <seconds>",
    "    Stops the whole node for this time.",
    NULL,
};

const struct command_family debug_family = {"DEBUG", "debug|help", debug_subcommands, debug_help};

void cmd_debug(struct exec *x, struct request *rq)
{
    enum { NOBODY, ANYBODY, LOCALS };
    int who = x->options->enable_debug_command;

    if (who == ANYBODY || (who == LOCALS && x->session->standing != STANDING_REMOTE))
        command_family_run(x, rq, &debug_family);
    else
        reply_error(x,
                    "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", "
                    "you can run it from a local connection, otherwise you need to set this option in the "
                    "configuration file, and then restart the server.");
}
