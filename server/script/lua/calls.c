/* calls.c - the table `redis`: with its functions, scripts call commands, write to the log, and so on. */
#include "server/script/lua/inside.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/core/login/session_user.h"
#include "server/command/atomic/used_keys.h"
#include "server/command/run.h"
#include "server/command/users/permit.h"
#include "server/net/flow/growth.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/joint/joint.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/copies/lend.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/gather/everywhere_now.h"
#include "server/push/park.h"
#include "server/request/origin_reads.h"
#include "server/request/origin_writes.h"
#include "server/store/history/write_times.h"

enum { REPLY_KEPT = 64 * 1024 }; /* a larger reply buffer is freed after the call */

/* ---- errors ---- */

void calls_push_error(lua_State *lua, const char *text)
{
    lua_createtable(lua, 0, 2);
    lua_pushstring(lua, text);
    lua_setfield(lua, -2, "err");
}

static int raise(lua_State *lua, const char *text)
{
    calls_push_error(lua, text);
    return lua_error(lua);
}

/* ---- redis.call() and redis.pcall() ---- */

enum { NUMBER_TEXT_MAX = 40 };

/* Like redis 7.4, writes a huge whole number with as few digits as identify it, followed by up to seven zeros
 * or else by an exponent. Returns the length. */
static int write_huge(char text[NUMBER_TEXT_MAX], double v)
{
    enum { DECIMALS_MAX = 16, ZEROS_MAX = 7 };
    int decimals = -1, len, zeros;
    char *point;

    do
        len = snprintf(text, NUMBER_TEXT_MAX, "%.*e", ++decimals, v);
    while (decimals < DECIMALS_MAX && strtod(text, NULL) != v);
    zeros = (int)strtol(strchr(text, 'e') + 1, NULL, 10) - decimals;
    if (zeros > ZEROS_MAX)
        return len;
    point = strchr(text, '.');
    memmove(point, point + 1, (size_t)decimals);
    memset(point + decimals, '0', (size_t)zeros);
    return (int)(point - text) + decimals + zeros;
}

/* Writes a number so that no precision is lost, and a whole one so that commands read it as an integer. */
static void make_text(lua_State *lua, int at)
{
    lua_Number v = lua_tonumber(lua, at);
    char text[NUMBER_TEXT_MAX];
    int len;

    if (v != floor(v) || isinf(v))
        len = snprintf(text, sizeof text, "%.17g", v);
    else if (fabs(v) <= 0x1p62)
        len = (int)i64_to_text((uint8_t *)text, (int64_t)v);
    else
        len = write_huge(text, v);
    lua_pushlstring(lua, text, (size_t)len);
    lua_replace(lua, at);
}

static bool make_room(struct interpreter *i, uint32_t n)
{
    struct slice *words;

    if (n <= i->words_max)
        return true;
    if ((words = realloc(i->words, n * sizeof *words)) == NULL)
        return false;
    i->words = words;
    i->words_max = n;
    return true;
}

/* Makes a request from the arguments. Returns NULL, or an error text if an argument has the wrong type. */
static const char *read_words(lua_State *lua, struct interpreter *i, struct request *rq)
{
    int n = lua_gettop(lua);

    if (n == 0)
        return "ERR Please specify at least one argument for this redis lib call";
    if (!make_room(i, (uint32_t)n))
        return "ERR out of memory";
    for (int at = 1; at <= n; at++) {
        struct slice *word = &i->words[at - 1];

        if (lua_type(lua, at) == LUA_TNUMBER)
            make_text(lua, at);
        if (lua_type(lua, at) != LUA_TSTRING)
            return "ERR Lua redis lib command arguments must be strings or integers";
        word->data = (const uint8_t *)lua_tolstring(lua, at, &word->len);
    }
    *rq = (struct request){.argv = i->words, .argc = (uint32_t)n, .argv_max = (uint32_t)n};
    return NULL;
}

static bool keys_fit(const struct command *c, const struct request *rq)
{
    struct key_words keys = command_keys(c, rq);

    for (uint32_t n = 0; n < keys_count(keys); n++) {
        uint32_t at = keys_word(keys, n);
        if (rq->argv[at].len > STORE_KEY_MAX)
            return false;
    }
    return true;
}

static const char no_answer[] = "CLUSTERDOWN a node of the cluster does not answer";

/* Returns the error for the script, or NULL. */
static const char *result_of(enum joint_bring bring)
{
    switch (bring) {
    case JOINT_BROUGHT:
    case JOINT_STARTS_AGAIN: return NULL;
    case JOINT_FAILED: return no_answer;
    case JOINT_REFUSED: break;
    }
    return "ERR Script attempted to access a non local key in a cluster node";
}

struct declaring {
    const struct run *run;
    bool all;
};

static void check_declared(void *arg, struct slice name)
{
    enum { FIRST_KEY = 3 };
    struct declaring *d = arg;
    const struct run *run = d->run;
    uint32_t n = 0;

    while (n < run->keys && !slice_equals(name, run->rq->argv[FIRST_KEY + n]))
        n++;
    d->all = d->all && n < run->keys && run->x->db == server_db(run->x->server, run->db);
}

static bool uses_only_declared_keys(const struct run *run, const struct command *c, const struct request *rq)
{
    struct declaring d = {run, true};

    keys_each(run->x, c, rq, check_declared, &d);
    return d.all;
}

/* If a script first uses an undeclared guest after a write, the key is here by chance, and the next run may
 * have to wait for it. Scripts with many keys are not checked, because each check goes through them all. */
static void note_guest(void *arg, struct slice name)
{
    enum { KEYS_MAX = 64 };
    struct run *run = arg;
    struct declaring d = {run, true};
    uint64_t bit = UINT64_C(1) << store_key_in(run->x->store, run->x->db, name).hash % 64;

    if (run->keys > KEYS_MAX || (run->seen_guests & bit))
        return;
    check_declared(&d, name);
    if (d.all || !joint_is_guest(run->x, name))
        return;
    run->seen_guests |= bit;
    joint_note_guest(run->x, name, run->restarts && !run->has_written);
}

static enum restart restart_of(const struct run *run)
{
    if (run->restarts && !run->has_written)
        return RESTART_FREE;
    return run->undo != NULL && !run->keeps_to_keys && *run->undo != NULL ? RESTART_WITH_UNDO
                                                                          : RESTART_IMPOSSIBLE;
}

static void note_slots(struct key_place *used, const struct key_place *place)
{
    used->many_slots |= place->many_slots || (used->some && used->slot != place->slot);
    used->slot = place->slot;
    used->some = true;
}

/* Brings the keys if other nodes serve them. Returns why the script cannot use them, or NULL. */
static const char *refused_in_cluster(struct interpreter *i, const struct command *c, struct request *rq)
{
    struct exec *x = i->run.x;
    const struct routes *routes = x->worker->routes.routes;
    enum restart restart = restart_of(&i->run);
    bool restarts = restart == RESTART_FREE;
    struct key_place place = {0};
    bool are_here;

    if (routes == NULL || everywhere_is_known_here(c))
        return NULL;
    if (routes_all_here(x->server, routes)) {
        if (command_asks_all(c) && !x->session->redirects)
            i->run.everywhere = everywhere_now_kind(c, rq);
        return NULL;
    }
    if (command_asks_all(c) && x->session->redirects && c->asks != ASK_ALL_AGREED)
        return NULL;
    if (command_asks_all(c) && (i->run.everywhere = everywhere_now_kind(c, rq)) == EVERYWHERE_REFUSED)
        return "ERR this command asks every node of the cluster, which a script cannot; "
               "send it by itself, or use the cluster-client-port, where it means that "
               "node alone";
    if (i->run.everywhere != EVERYWHERE_REFUSED) {
        joint_note_call(x, c, rq);
        if (!restarts) {
            joint_keys_note_script(x->server->joint_keys, i->run.rq->argv[1]);
            joint_keys_note_late_script(x->server->joint_keys, i->run.rq->argv[1]);
        }
        return result_of(joint_connect(x, restart != RESTART_IMPOSSIBLE && !i->run.has_asked_all));
    }
    if (!(c->flags & CMD_PUBSUB))
        keys_place(x, c, rq, &place);
    if (place.some) {
        note_slots(&i->run.used, &place);
        joint_note_call(x, c, rq);
    }
    if (place.joint_keys)
        keys_each(x, c, rq, note_guest, &i->run);
    are_here = !place.some || (!place.many_holders && place.holder == ROUTE_HERE);
    /* A script that has started again finds the keys that its earlier runs have asked for. */
    if (!are_here || (place.joint_keys && restarts && exec_outcome(x) != PARK_FRESH))
        read_ahead_start(&i->run.ahead, x, i->run.rq);
    read_ahead_on_call(&i->run.ahead, x, c, rq);
    if (are_here)
        return NULL;
    if (!restarts && uses_only_declared_keys(&i->run, c, rq) && joint_keeps_declared(x, c, rq))
        return NULL;
    return result_of(joint_bring(x, c, rq, restart, &i->run.ahead));
}

/* Like refused_in_cluster(), but also waits for items that are still moving to this node. */
static const char *bring_keys(struct interpreter *i, const struct command *c, struct request *rq)
{
    struct exec *x = i->run.x;
    const char *why;

    if (i->run.restarts && !(c->flags & CMD_READONLY) && !i->run.keeps_to_keys && !i->run.read_only &&
        !joint_script_may_write(x))
        return NULL;
    why = refused_in_cluster(i, c, rq);
    if (why != NULL || x->session->parked != PARK_NOT || x->worker->routes.routes == NULL)
        return why;
    return result_of(joint_await_items(x, c, rq, restart_of(&i->run) != RESTART_IMPOSSIBLE));
}

enum { REFUSAL_MAX = PERMIT_TEXT_MAX + 64 };

/* Checks whether the script may call *command. Returns NULL if so, otherwise the error text, which can be in
 * `room`. */
static const char *refusal(struct interpreter *i, struct request *rq, const struct command **command,
                           char room[REFUSAL_MAX])
{
    char why[PERMIT_TEXT_MAX];
    const char *wrong;
    const struct command *c = *command = command_row(command_find(rq->argv[0]), rq);
    unsigned modes = atomic_load_explicit(&i->worker->server->modes, memory_order_relaxed);

    i->run.everywhere = EVERYWHERE_REFUSED;
    if (c == NULL)
        return "ERR Unknown Redis command called from script";
    if (!command_arity_ok(c->arity, rq->argc))
        return "ERR Wrong number of args calling Redis command from script";
    if (c->flags & CMD_NOSCRIPT)
        return "ERR This Redis command is not allowed from script";
    if (i->run.read_only && ((command_flags(c, rq) & CMD_WRITE) || command_may_replicate(c)))
        return "ERR Write commands are not allowed from read-only scripts.";
    if (!keys_fit(c, rq))
        return "ERR a key is too long";
    if ((i->run.x->session->modes & SESSION_LIMITED) && !permit_script(i->run.x, c, rq, why)) {
        snprintf(room, REFUSAL_MAX, "ERR ACL failure in script: %s", why);
        return room;
    }
    if ((modes & SERVER_CLUSTER) && (wrong = bring_keys(i, c, rq)) != NULL)
        return wrong;
    if (i->run.x->session->parked != PARK_NOT) /* the script starts again, perhaps at another node */
        return NULL;
    return admit_call(i->run.x, &i->run.admission, c, rq) ? NULL : no_room_error(i->run.x);
}

/* Returns false if the command has got an error, or if the script waits. Other clients may have removed the
 * declared keys between their load and the start of the script. So they are checked again before its first
 * write, which is the last chance to wait. */
static bool origins_admit(const struct run *run, const struct command *c, const struct request *rq,
                          bool may_restart)
{
    struct exec *x = run->x;

    x->db = server_db(x->server, x->session->db);
    if (!origins_may_queue(x, c, rq))
        return false;
    if (may_restart && !run->restarts && x->session->db == run->db &&
        !origins_load_for_script(x, command_find(run->rq->argv[0]), run->rq, true))
        return false;
    return origins_load_for_script(x, c, rq, may_restart);
}

static void run_command(const struct run *run, const struct command *c, struct request *rq, bool may_restart)
{
    struct exec *x = run->x;
    unsigned modes = atomic_load_explicit(&x->server->modes, memory_order_relaxed);

    if (x->server->standby != NULL)
        hints_script_executes(x, c, rq);
    if (run->everywhere != EVERYWHERE_REFUSED) {
        x->restarts = restart_of(run) != RESTART_IMPOSSIBLE;
        everywhere_run_queued(x, c, rq);
    } else if (!(modes & SERVER_ORIGINS) || origins_admit(run, c, rq, may_restart)) {
        command_run_queued(x, c, rq);
    }
    counter_add(x->counters, commands_processed, 1);
}

static bool has_claimed(const struct exec *x, const struct command *c, const struct request *rq)
{
    struct gate_keys keys;
    unsigned n = 0;

    gate_keys_begin(&keys);
    if (!used_keys_add(x, c, rq, &keys))
        return false;
    while (n < keys.len && gate_has_claim(x->server->gate, x->worker->index, keys.hashes[n]))
        n++;
    return n == keys.len;
}

/* While a script uses only the keys that it has declared, other workers may continue with other keys. If this
 * command needs more, the script excludes all other requests from now on. Sets x->first_key. */
static void keep_to_keys(struct exec *x, const struct command *c, const struct request *rq)
{
    x->first_key = (struct key){0};
    if (!x->claims)
        return;
    if (c->first_key > 0 && (uint32_t)c->first_key < rq->argc && rq->argv[c->first_key].len <= STORE_KEY_MAX)
        x->first_key = store_key_in(x->store, x->db, rq->argv[c->first_key]);
    if (!has_claimed(x, c, rq))
        command_alone_with_all(x);
}

/* Executes the command. Its reply is then in i->reply. */
static void perform(struct interpreter *i, const struct command *c, struct request *rq)
{
    struct exec *x = i->run.x;
    struct session *s = x->session;
    struct out *out = x->out;
    struct blob *backing = x->backing;
    unsigned errors = x->errors;
    int resp = s->resp;
    bool may_restart = i->run.restarts;

    out_clear(&i->reply, REPLY_KEPT);
    /* the reply becomes a Lua value, so the limit for the script's memory applies */
    i->reply.limit = i->limit;
    i->run.has_written |= (command_flags(c, rq) & CMD_WRITE) != 0;
    x->worker->growth.script_has_written = i->run.has_written;
    x->out = &i->reply;
    keep_to_keys(x, c, rq);
    if (i->run.undo != NULL)
        undo_save(x, i->run.undo, c, rq, *i->run.was_of_one_slot ? NULL : &i->undo_budget);
    x->backing = NULL;
    x->scripted = true;
    store_expect_locks(x->local, true);
    x->restarts = i->run.restarts = i->run.restarts && (c->flags & CMD_READONLY);
    if (s->resp != i->run.resp)
        s->resp = i->run.resp;
    admission_step_begin(x, &i->run.admission);
    run_command(&i->run, c, rq, may_restart);
    i->run.has_asked_all |= i->run.everywhere != EVERYWHERE_REFUSED;
    admission_step_end(x, &i->run.admission, c);
    if (s->resp != resp)
        s->resp = resp;
    x->scripted = x->restarts = false;
    store_expect_locks(x->local, false);
    x->backing = backing;
    x->out = out;
    x->errors = errors;
}

static int push_protected(lua_State *lua)
{
    struct slice *left = lua_touserdata(lua, 1);

    value_push(lua, left);
    return 1;
}

/* Pushes the reply as a Lua value. Returns false if there is not enough memory. */
static bool push_reply(lua_State *lua, struct interpreter *i)
{
    size_t copied =
        i->reply.pins_len > 0 && out_pending(&i->reply) > OUT_METER_STEP ? out_pending(&i->reply) : 0;
    uint8_t *copy = NULL;
    struct slice reply;
    bool ok;

    if (copied > 0 && !growth_take(i->worker, copied, true))
        return false;
    reply = out_whole(&i->reply, &copy);
    ok = !i->reply.failed && reply.len > 0;
    if (ok && copy == NULL) {
        value_push(lua, &reply); /* if this raises an error, i->reply still owns the memory */
    } else if (ok) {
        lua_pushcfunction(lua, push_protected);
        lua_pushlightuserdata(lua, &reply);
        ok = lua_pcall(lua, 1, 1, 0) == 0;
    }
    free(copy);
    if (copied > 0)
        growth_release(i->worker, copied);
    return ok;
}

static int call(lua_State *lua, bool raises)
{
    struct interpreter *i = interpreter_of(lua);
    const struct command *command = NULL;
    struct request rq;
    const char *wrong = read_words(lua, i, &rq);
    bool failed = true, counted = false;
    char room[REFUSAL_MAX];

    if (i->run.ends != NULL)
        interpreter_end(lua, i, i->run.ends);
    if (wrong == NULL && (wrong = refusal(i, &rq, &command, room)) == NULL) {
        if (i->run.x->session->parked == PARK_NOT &&
            (i->worker->links == NULL || lend_script_writes(i->run.x, command, &rq, i->run.restarts)))
            perform(i, command, &rq);
        if (i->run.x->session->parked != PARK_NOT)
            interpreter_end(lua, i, "ERR the script waits");
        counted = failed = i->reply.len > 0 && i->reply.data[0] == '-';
        if (i->worker->links != NULL)
            read_ahead_on_reply(&i->run.ahead, i->run.x, command, &rq, &i->reply);
        lua_settop(lua, 0); /* frees the stack, because the words may have filled it */
        if (wrong == NULL && !push_reply(lua, i))
            wrong = "ERR not enough memory";
    } else if (wrong == no_answer) {
        hints_script_fails(i->run.x, command, &rq);
        i->run.is_undone =
            i->run.has_written && !i->run.within_exec && restart_of(&i->run) == RESTART_WITH_UNDO;
        if (i->run.is_undone)
            interpreter_end(lua, i, no_answer);
    }
    if (wrong != NULL) {
        calls_push_error(lua, wrong);
        failed = true;
    }
    if (counted) { /* INFO errorstats has counted this error */
        lua_pushboolean(lua, true);
        lua_setfield(lua, -2, "ignore_error_stats_update");
    }
    return failed && raises ? lua_error(lua) : 1;
}

static int redis_call(lua_State *lua)
{
    return call(lua, true);
}

static int redis_pcall(lua_State *lua)
{
    return call(lua, false);
}

/* ---- the other functions of `redis` ---- */

/* Returns the only argument, which must be a string. Otherwise, returns NULL and pushes an error. */
static const char *one_text(lua_State *lua, size_t *len)
{
    if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING)
        return lua_tolstring(lua, 1, len);
    calls_push_error(lua, "ERR wrong number or type of arguments");
    return NULL;
}

/* Clients distinguish errors by their first word. So if the text has only one word, "ERR" is added in
 * front. */
static int redis_error_reply(lua_State *lua)
{
    size_t len;
    const char *text = one_text(lua, &len);

    if (text == NULL)
        return 1;
    if (len > 0 && text[0] == '-') {
        text++;
        len--;
    }
    lua_createtable(lua, 0, 1);
    lua_pushstring(lua, memchr(text, ' ', len) != NULL ? "" : "ERR ");
    lua_pushlstring(lua, text, len);
    lua_concat(lua, 2);
    lua_setfield(lua, -2, "err");
    return 1;
}

static int redis_status_reply(lua_State *lua)
{
    size_t len;

    if (one_text(lua, &len) == NULL)
        return 1;
    lua_createtable(lua, 0, 1);
    lua_pushvalue(lua, 1);
    lua_setfield(lua, -2, "ok");
    return 1;
}

static int redis_sha1hex(lua_State *lua)
{
    char hex[SHA1_HEX + 1];
    struct slice text;

    if (lua_gettop(lua) != 1)
        return raise(lua, "ERR wrong number of arguments");
    text.data = (const uint8_t *)lua_tolstring(lua, 1, &text.len);
    interpreter_spend(lua, interpreter_of(lua), text.len);
    sha1_hex(text, hex);
    lua_pushstring(lua, hex);
    return 1;
}

static int redis_log(lua_State *lua)
{
    struct interpreter *i = interpreter_of(lua);
    int n = lua_gettop(lua);
    lua_Number level = lua_tonumber(lua, 1);
    struct text *t = &i->text;
    size_t from = t->len;
    struct slice text;

    if (n < 2)
        return raise(lua, "ERR redis.log() requires two arguments or more.");
    if (!lua_isnumber(lua, 1))
        return raise(lua, "ERR First argument must be a number (log level).");
    if (!(level >= LOG_LEVEL_DEBUG && level <= LOG_LEVEL_WARNING))
        return raise(lua, "ERR Invalid debug level.");
    if (!log_wanted((enum log_level)level) || !worker_may_log(i->worker))
        return 0;
    /* the texts are joined with blanks. Arguments that are not texts are skipped */
    for (int at = 2; at <= n; at++) {
        const char *word = lua_tolstring(lua, at, &text.len);

        text_add(lua, t, word != NULL ? word : "", text.len);
        text_add(lua, t, " ", at < n);
    }
    text = (struct slice){(const uint8_t *)t->data + from, t->len - from};
    t->len = from;
    log_event((enum log_level)level, "script_says", "text=\"%s\"", LOG_TEXT(text));
    return 0;
}

static int redis_setresp(lua_State *lua)
{
    int resp = (int)lua_tonumber(lua, -1);

    if (lua_gettop(lua) != 1)
        return raise(lua, "ERR redis.setresp() requires one argument.");
    if (resp != 2 && resp != 3)
        return raise(lua, "ERR RESP version must be 2 or 3.");
    interpreter_of(lua)->run.resp = resp;
    return 0;
}

/* Corral has no replication, so this function does nothing. */
static int redis_replicate_commands(lua_State *lua)
{
    lua_pushboolean(lua, true);
    return 1;
}

static int redis_set_repl(lua_State *lua)
{
    lua_Number flags = lua_tonumber(lua, -1);

    if (lua_gettop(lua) != 1)
        return raise(lua, "ERR redis.set_repl() requires two arguments.");
    if (!(flags >= 0 && flags <= 3))
        return raise(lua,
                     "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
    return 0;
}

static int redis_breakpoint(lua_State *lua)
{
    lua_pushboolean(lua, false); /* Corral has no debugger */
    return 1;
}

static int redis_debug(lua_State *lua)
{
    (void)lua;
    return 0;
}

static int redis_acl_check_cmd(lua_State *lua)
{
    struct interpreter *i = interpreter_of(lua);
    const struct session *s = i->run.x->session;
    const struct command *command;
    char why[PERMIT_TEXT_MAX];
    struct request rq;
    const char *wrong = read_words(lua, i, &rq);

    if (wrong != NULL)
        return raise(lua, lua_gettop(lua) == 0
                              ? "ERR Please specify at least one argument for this "
                                "redis.acl_check_cmd() call"
                              : "ERR redis.acl_check_cmd() arguments must be strings or integers");
    if ((command = command_find(rq.argv[0])) == NULL)
        return raise(lua, "ERR Invalid command passed to redis.acl_check_cmd()");
    lua_pushboolean(lua, !(s->modes & SESSION_LIMITED) ||
                             permit_dry(session_user_name(s), s->user->rights, s->db, command, &rq, why));
    return 1;
}

static void push_constants(lua_State *lua)
{
    static const struct {
        const char *name;
        int value;
    } constants[] = {{"LOG_DEBUG", LOG_LEVEL_DEBUG},
                     {"LOG_VERBOSE", LOG_LEVEL_VERBOSE},
                     {"LOG_NOTICE", LOG_LEVEL_NOTICE},
                     {"LOG_WARNING", LOG_LEVEL_WARNING},
                     {"REPL_NONE", 0},
                     {"REPL_AOF", 1},
                     {"REPL_SLAVE", 2},
                     {"REPL_REPLICA", 2},
                     {"REPL_ALL", 3}};
    int major = 0, minor = 0, patch = 0;

    for (size_t i = 0; i < sizeof constants / sizeof *constants; i++) {
        lua_pushinteger(lua, constants[i].value);
        lua_setfield(lua, -2, constants[i].name);
    }
    sscanf(SERVER_REDIS_VERSION, "%d.%d.%d", &major, &minor, &patch);
    lua_pushstring(lua, SERVER_REDIS_VERSION);
    lua_setfield(lua, -2, "REDIS_VERSION");
    lua_pushinteger(lua, major << 16 | minor << 8 | patch);
    lua_setfield(lua, -2, "REDIS_VERSION_NUM");
}

void calls_open(lua_State *lua, bool for_library)
{
    static const luaL_Reg functions[] = {{"call", redis_call},
                                         {"pcall", redis_pcall},
                                         {"error_reply", redis_error_reply},
                                         {"status_reply", redis_status_reply},
                                         {"sha1hex", redis_sha1hex},
                                         {"log", redis_log},
                                         {"setresp", redis_setresp},
                                         {"replicate_commands", redis_replicate_commands},
                                         {"set_repl", redis_set_repl},
                                         {"breakpoint", redis_breakpoint},
                                         {"debug", redis_debug},
                                         {"acl_check_cmd", redis_acl_check_cmd},
                                         {NULL, NULL}};

    static const luaL_Reg loading[] = {
        {"register_function", functions_register}, {"log", redis_log}, {NULL, NULL}};

    lua_newtable(lua);
    luaL_register(lua, NULL, for_library ? loading : functions);
    push_constants(lua);
}
