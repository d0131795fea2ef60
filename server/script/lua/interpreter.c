/* interpreter.c - the Lua interpreter of a worker: compiles and runs scripts, and limits their time and
 * memory.
 *
 * A script runs as a coroutine, so it can pause between two instructions and give the worker back. This is
 * impossible in some places: within pcall(), in a coroutine of the script, in the comparison function of a
 * sort, and within EXEC. There, a script that runs for too long is ended, because the worker could neither
 * return BUSY to other clients nor receive SCRIPT KILL. */
#include "server/script/lua/inside.h"

#include <stdio.h>
#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/log.h"
#include "server/base/ticks.h"
#include "server/command/fills/stale_keys.h"
#include "server/core/state.h"
#include "server/command/handlers.h"
#include "server/command/run.h"
#include "server/net/flow/growth.h"
#include "server/net/group_io.h"
#include "server/nodes/handover/joint/joint.h"
#include "server/nodes/remote/locks/lock_waits.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/push/monitor.h"
#include "server/push/park.h"
#include "server/script/lua/key_proof.h"
#include "server/store/eviction/own_writes.h"

enum {
    LOOK_MIN = 100,           /* instructions between two checks of the clock */
    LOOK_MAX = 10000,         /* the number grows up to this limit */
    QUICK_NS = 1000000,       /* as long as the instructions take less time than this */
    TURN_MS = 20,             /* how long a script that has paused before runs until the next pause */
    TEXT_MAX = 600,           /* the longest error text. More text is added behind it, and must also fit */
    TOLD_BYTES = 16384,       /* INFO gets the new memory size when it has changed by this much */
    STACK_BYTES = 256 * 1024, /* part of the C stack for functions that call themselves */
    /* Number of scripts that each worker keeps compiled. Some programs write ids into their scripts, so they
     * never send the same one again. Compiled, it takes more than ten times the memory of its text. */
    COMPILED_MAX = 500,
    COMPILE_ERROR_MAX = 1024,
};

struct interpreter *interpreter_of(lua_State *lua)
{
    void *i;

    lua_getallocf(lua, &i);
    return i;
}

/* ---- creating and freeing ---- */

/* Returns false if Lua must not have so many bytes. It can handle this only while it has a limit. */
static bool __attribute__((noinline)) may_grow_to(struct interpreter *i, size_t bytes)
{
    size_t more = bytes - i->told_bytes - i->run.growth_bytes;

    if (!growth_take(i->worker, more, i->limit != 0))
        return false;
    i->run.growth_bytes += more;
    return true;
}

static bool may_have(struct interpreter *i, size_t bytes)
{
    return (i->limit == 0 || bytes <= i->limit) &&
           (bytes < i->told_bytes + i->run.growth_bytes + OUT_METER_STEP || i->run.x == NULL ||
            may_grow_to(i, bytes));
}

static void *allocate(void *arg, void *block, size_t before, size_t after)
{
    struct interpreter *i = arg;
    void *moved;

    if (after == 0) {
        free(block);
        i->bytes -= before;
        return NULL;
    }
    if (after > before && !may_have(i, i->bytes + (after - before))) {
        i->refused = true;
        return NULL;
    }
    /* for a new block, realloc() is much slower than malloc() */
    if ((moved = block != NULL ? realloc(block, after) : malloc(after)) != NULL)
        i->bytes += after - before;
    return moved;
}

static int panic(lua_State *lua)
{
    log_event(LOG_LEVEL_WARNING, "lua_panic", "%s", lua_isstring(lua, -1) ? lua_tostring(lua, -1) : "");
    CHECK_UNREACHABLE();
}

static int reply_protected(lua_State *lua);

/* Creating the object for a C function takes long, so those that every script needs are created only once. */
static int keep_function(lua_State *lua, lua_CFunction function)
{
    lua_pushcfunction(lua, function);
    return luaL_ref(lua, LUA_REGISTRYINDEX);
}

static int fill(lua_State *lua)
{
    struct interpreter *i = lua_touserdata(lua, 1);

    sandbox_fill(lua, i);
    i->reply_at = keep_function(lua, reply_protected);
    i->set_words_at = keep_function(lua, sandbox_set_words);
    i->pass_words_at = keep_function(lua, sandbox_pass_words);
    return 0;
}

static void tell_bytes(struct interpreter *i)
{
    int64_t more = (int64_t)i->bytes - (int64_t)i->told_bytes;

    if (more > -TOLD_BYTES && more < TOLD_BYTES && i->lua != NULL)
        return;
    scripts_add_lua_bytes(i->worker->server, more);
    i->told_bytes = i->bytes;
}

/* Forgets the scripts that were compiled first, until `most` are left. If a client still uses one of them, it
 * is compiled again. */
static void forget_compiled(struct interpreter *i, unsigned most)
{
    while (HASH_CNT(by_sha, i->by_sha) > most) {
        struct compiled *c = i->by_sha;

        HASH_DELETE(by_sha, i->by_sha, c);
        HASH_DELETE(by_text, i->by_text, c);
        if (i->lua != NULL)
            luaL_unref(i->lua, LUA_REGISTRYINDEX, c->function);
        script_unpin(&c->script);
        free(c);
    }
}

void interpreter_free(struct interpreter **interpreter)
{
    struct interpreter *i = *interpreter;

    *interpreter = NULL;
    if (i == NULL)
        return;
    forget_compiled(i, 0);
    functions_forget(&i->functions);
    if (i->lua != NULL) {
        text_clear(i->lua, &i->text, true);
        lua_close(i->lua);
    }
    i->lua = NULL;
    tell_bytes(i);
    read_ahead_end(&i->run.ahead);
    out_free(&i->reply);
    free(i->words);
    free(i);
}

static void renew_thread(struct interpreter *i)
{
    luaL_unref(i->lua, LUA_REGISTRYINDEX, i->thread_at);
    i->thread = lua_newthread(i->lua);
    i->thread_at = luaL_ref(i->lua, LUA_REGISTRYINDEX);
}

static struct interpreter *interpreter_new(struct worker *w)
{
    struct interpreter *i = calloc(1, sizeof *i);
    int64_t seed;

    if (i == NULL)
        return NULL;
    i->worker = w;
    i->thread_at = LUA_NOREF;
    i->stack_end = (const char *)__builtin_frame_address(0) - STACK_BYTES;
    i->age = scripts_age(w->server);
    if ((i->lua = lua_newstate(allocate, i)) == NULL || lua_cpcall(i->lua, fill, i) != 0) {
        interpreter_free(&i);
        return NULL;
    }
    lua_atpanic(i->lua, panic);
    seed = clock_ticks_ns();
    memcpy(i->rng, &seed, sizeof i->rng);
    renew_thread(i);
    tell_bytes(i);
    return i;
}

static inline struct interpreter *current_interpreter(struct worker *w)
{
    if (w->interpreter != NULL && w->interpreter->age != scripts_age(w->server))
        interpreter_free(&w->interpreter);
    return w->interpreter != NULL ? w->interpreter : (w->interpreter = interpreter_new(w));
}

struct interpreter *interpreter_for(struct exec *x)
{
    struct interpreter *i = current_interpreter(x->worker);

    if (i == NULL)
        reply_error(x, "ERR out of memory");
    return i;
}

bool interpreter_try(struct interpreter *i, struct exec *x, int function_at, const void *argument)
{
    int status;

    i->limit = option_live(x->options, lua_memory_limit);
    lua_rawgeti(i->lua, LUA_REGISTRYINDEX, function_at);
    lua_pushlightuserdata(i->lua, (void *)(uintptr_t)argument);
    status = lua_pcall(i->lua, 1, 0, 0);
    i->limit = 0;
    if (status == 0)
        return true;
    counter_add(x->counters, scripts_out_of_memory, 1);
    reply_error(x, "ERR not enough memory");
    interpreter_free(&x->worker->interpreter); /* also frees the partly prepared state */
    return false;
}

/* ---- compiling ---- */

/* Reads the flags in the first line, "#!lua flags=no-writes,...". Returns NULL if they are correct. */
static const char *read_flags(struct slice words, struct compiled *c, char *wrong, size_t room)
{
    static const char *const known[] = {"no-writes", "allow-oom", "allow-stale", "no-cluster",
                                        "allow-cross-slot-keys"};

    while (words.len > 0) {
        const uint8_t *comma = memchr(words.data, ',', words.len);
        struct slice flag = {words.data, comma != NULL ? (size_t)(comma - words.data) : words.len};
        size_t i = 0;

        while (i < sizeof known / sizeof *known && !slice_equals(flag, slice_of(known[i])))
            i++;
        if (i == sizeof known / sizeof *known) {
            snprintf(wrong, room, "ERR Unexpected flag in script shebang: %.*s", (int)flag.len,
                     (const char *)flag.data);
            return wrong;
        }
        c->no_writes |= i == 0;
        c->allows_oom |= i == 1;
        words.data += flag.len + (comma != NULL);
        words.len -= flag.len + (comma != NULL);
    }
    return NULL;
}

struct slice shebang_word(struct slice *line)
{
    struct slice word;

    while (line->len > 0 && *line->data == ' ') {
        line->data++;
        line->len--;
    }
    word = *line;
    while (line->len > 0 && *line->data != ' ') {
        line->data++;
        line->len--;
    }
    word.len -= line->len;
    return word;
}

/* Removes the first line, but keeps its line end, so that line numbers in errors stay correct. */
static const char *read_shebang(struct slice *text, struct compiled *c, char *wrong, size_t room)
{
    const uint8_t *end;
    struct slice line, word;
    const char *why = NULL;

    if (!slice_begins_with(*text, slice_of("#!")))
        return NULL;
    if ((end = memchr(text->data, '\n', text->len)) == NULL)
        return "ERR Invalid script shebang";
    line = (struct slice){text->data, (size_t)(end - text->data)};
    text->data += line.len;
    text->len -= line.len;
    c->declares = true;
    word = shebang_word(&line);
    if (!slice_equals(word, slice_of("#!lua"))) {
        snprintf(wrong, room, "ERR Unexpected engine in script shebang: %.*s", (int)word.len,
                 (const char *)word.data);
        return wrong;
    }
    while (why == NULL && (word = shebang_word(&line)).len > 0) {
        if (slice_begins_with(word, slice_of("flags="))) {
            why = read_flags((struct slice){word.data + 6, word.len - 6}, c, wrong, room);
        } else {
            snprintf(wrong, room, "ERR Unknown lua shebang option: %.*s", (int)word.len,
                     (const char *)word.data);
            why = wrong;
        }
    }
    return why;
}

/* Compiles a text and pushes the function. Returns NULL, or an error, which may be in `room`. */
static const char *try_to_compile(struct interpreter *i, struct slice text, struct compiled *c,
                                  char room[COMPILE_ERROR_MAX])
{
    const struct worker *w = i->worker;
    const char *wrong = read_shebang(&text, c, room, COMPILE_ERROR_MAX);
    int status;

    if (wrong != NULL)
        return wrong;
    if (text.len > 0 && text.data[0] == LUA_SIGNATURE[0])
        return "ERR Error compiling script (new function): byte code cannot be loaded";
    group_io_send(w->group_io); /* compiling may take long */
    i->limit = option_live(w->exec.options, lua_memory_limit);
    status = luaL_loadbuffer(i->lua, (const char *)text.data, text.len, NAME_OF_SCRIPTS);
    i->limit = 0;
    if (status == 0) {
        c->keeps_to_keys = (w->server->workers_len > 1 || w->links != NULL) && key_proof_holds(i->lua);
        return NULL;
    }
    snprintf(room, COMPILE_ERROR_MAX, "ERR Error compiling script (new function): %s",
             lua_tostring(i->lua, -1));
    lua_pop(i->lua, 1);
    return room;
}

/* The same, but returns false if there is an error. Then the client has already got it. */
static bool compile(struct interpreter *i, struct exec *x, struct slice text, struct compiled *c)
{
    char room[COMPILE_ERROR_MAX];
    const char *wrong = try_to_compile(i, text, c, room);

    return wrong == NULL || reply_error(x, "%s", wrong);
}

/* Stores the function on top of the stack as the compiled form of this script. */
static struct compiled *keep(struct interpreter *i, const struct compiled *found, struct script *script)
{
    struct compiled *c = malloc(sizeof *c);

    forget_compiled(i, COMPILED_MAX - 1);
    if (c == NULL) {
        lua_pop(i->lua, 1);
        script_unpin(&script);
        return NULL;
    }
    *c = *found;
    c->script = script;
    c->function = luaL_ref(i->lua, LUA_REGISTRYINDEX);
    HASH_ADD_KEYPTR(by_sha, i->by_sha, c->script->sha, SHA1_HEX, c);
    HASH_ADD_KEYPTR(by_text, i->by_text, c->script->text.data, c->script->text.len, c);
    CHECK(c->by_sha.tbl != NULL && c->by_text.tbl != NULL);
    return c;
}

static struct compiled *find_text(const struct interpreter *i, struct slice text)
{
    struct compiled *c;

    HASH_FIND(by_text, i->by_text, text.data, text.len, c);
    return c;
}

static struct compiled *find_sha(const struct interpreter *i, struct slice sha)
{
    struct compiled *c = NULL;

    if (sha.len == SHA1_HEX)
        HASH_FIND(by_sha, i->by_sha, sha.data, SHA1_HEX, c);
    return c;
}

/* If one of the following functions returns NULL, the client has already got the error. */

static struct compiled *compile_new(struct interpreter *i, struct exec *x, struct slice text, bool loaded)
{
    struct compiled found = {0};
    struct compiled *c = NULL;
    struct script *script;

    if (!compile(i, x, text, &found))
        return NULL;
    if ((script = scripts_add(x->server, text, loaded)) != NULL)
        c = keep(i, &found, script);
    else
        lua_pop(i->lua, 1);
    if (c == NULL) {
        counter_add(x->counters, scripts_refused, 1);
        reply_error(x, "ERR there is no room for another script (script-cache-limit)");
    }
    return c;
}

static struct compiled *compile_known(struct interpreter *i, struct exec *x, struct slice sha)
{
    struct script *script = scripts_find(x->server, sha);
    struct compiled *c;
    struct compiled found = {0};

    if (script == NULL) {
        reply_error(x, "NOSCRIPT No matching script. Please use EVAL.");
        return NULL;
    }
    if ((c = find_text(i, script->text)) != NULL) { /* the client had sent the SHA-1 in capital letters */
        script_unpin(&script);
        return c;
    }
    if (!compile(i, x, script->text, &found)) {
        script_unpin(&script);
        return NULL;
    }
    if ((c = keep(i, &found, script)) == NULL)
        reply_error(x, "ERR out of memory");
    return c;
}

static struct compiled *find(struct interpreter *i, struct exec *x, const struct script_call *call)
{
    struct compiled *c = call->sha.data != NULL ? find_sha(i, call->sha) : find_text(i, call->text);

    if (c != NULL)
        return c;
    return call->sha.data != NULL ? compile_known(i, x, call->sha) : compile_new(i, x, call->text, false);
}

struct script *interpreter_load(struct exec *x, struct slice text, bool loaded)
{
    struct interpreter *i = interpreter_for(x);

    if (i == NULL || (find_text(i, text) == NULL && compile_new(i, x, text, loaded) == NULL))
        return NULL;
    return scripts_add(x->server, text, loaded);
}

/* Like find(), for a request that does not have its turn yet, and gets its error then. */
static const struct compiled *find_ahead(struct interpreter *i, bool by_sha, struct slice name)
{
    const struct compiled *c = by_sha ? find_sha(i, name) : find_text(i, name);
    struct compiled found = {0};
    struct script *script;
    char room[COMPILE_ERROR_MAX];

    if (c != NULL)
        return c;
    if (by_sha) {
        if ((script = scripts_find(i->worker->server, name)) == NULL)
            return NULL;
        c = find_ahead(i, false, script->text);
        script_unpin(&script);
        return c;
    }
    if (try_to_compile(i, name, &found, room) != NULL)
        return NULL;
    if ((script = scripts_add(i->worker->server, name, false)) != NULL)
        return keep(i, &found, script);
    lua_pop(i->lua, 1);
    return NULL;
}

bool script_keeps_to_keys(struct exec *x, const struct command *command, const struct request *rq)
{
    struct interpreter *i = x->worker->interpreter;
    const struct registered *f;
    const struct compiled *c;

    if ((i != NULL && i->run.session != NULL) || (i = current_interpreter(x->worker)) == NULL)
        return false;
    if (command->handler == cmd_fcall || command->handler == cmd_fcall_ro)
        return (f = functions_find(i, rq->argv[1])) != NULL && f->keeps_to_keys;
    return (c = find_ahead(i, command->with_text != NULL, rq->argv[1])) != NULL && c->keeps_to_keys;
}

/* ---- scripts that run for too long ---- */

/* Returns true if the script can pause here. This is the case if no C function is waiting for its result. */
static bool may_let_go(lua_State *lua, const struct interpreter *i)
{
    const struct exec *x = i->run.x;
    lua_Debug frame;

    if (lua != i->thread || i->run.within_exec || x->worker->finishing || exec_outcome(x) == PARK_TIMED_OUT ||
        exec_outcome(x) == PARK_UNBLOCKED)
        return false;
    for (int level = 0; lua_getstack(lua, level, &frame); level++) {
        lua_getinfo(lua, "S", &frame);
        if (frame.what[0] == 'C')
            return false;
    }
    return true;
}

/* A script that has written would be stopped halfway. So it may block the node so many times longer. */
enum { WRITER_FACTOR = 12 };

static const char cannot_wait[] =
    "ERR the script took longer than busy-reply-threshold within pcall, a coroutine, a metamethod or a "
    "transaction, where it cannot be interrupted; it was stopped";

static void look(lua_State *lua, lua_Debug *frame);

/* The hook raises the error again at each line and each call. So a pcall() in the script cannot catch it for
 * long. */
void interpreter_end(lua_State *lua, struct interpreter *i, const char *why)
{
    i->run.ends = why;
    lua_sethook(lua, look, LUA_MASKLINE, 0);
    calls_push_error(lua, why);
    lua_error(lua);
}

/* Returns for how many milliseconds a script may run before it pauses; 0 means without limit. Another node
 * that waits for the reply would declare the connection lost after cluster-forward-timeout and
 * cluster-busy-timeout. When the request is marked as waiting, that node is informed and waits longer. */
static int64_t turn_ms(const struct exec *x)
{
    int64_t threshold = option_live(x->options, busy_reply_threshold);
    int64_t max_wait =
        (option_live(x->options, cluster_forward_timeout) + option_live(x->options, cluster_busy_timeout)) /
        2;

    if (scripts_is_busy_for(x->server, x->session))
        return TURN_MS;
    return x->asked != NULL && (threshold == 0 || max_wait < threshold) ? max_wait : threshold;
}

/* One instruction can be an addition, or a concatenation of many megabytes. So if the last instructions took
 * long, the clock is checked sooner. */
static void set_pace(lua_State *lua, struct run *run)
{
    int64_t now = clock_ticks_ns(), took = now - run->looked_ns;

    run->looked_ns = now;
    if (took < QUICK_NS && run->look_every < LOOK_MAX)
        run->look_every *= 10;
    else if (took > 20 * QUICK_NS && run->look_every > LOOK_MIN)
        run->look_every = LOOK_MIN;
    else
        return;
    lua_sethook(lua, look, LUA_MASKCOUNT, run->look_every);
}

static void look(lua_State *lua, lua_Debug *frame)
{
    struct interpreter *i = interpreter_of(lua);
    struct run *run = &i->run;
    const struct exec *x = run->x;
    int64_t ran_ms, max_ms = turn_ms(x), threshold = option_live(x->options, busy_reply_threshold);

    (void)frame;
    if (run->turn_ns == 0) {
        group_io_send(x->worker->group_io); /* the script may take long */
        run->turn_ns = clock_ticks_ns() - (int64_t)ticks_to_ns(ticks_between(run->started, ticks_now()));
        run->looked_ns = run->turn_ns;
    }
    set_pace(lua, run);
    ran_ms = (run->looked_ns - run->turn_ns) / 1000000;
    if (scripts_is_killed(x->server) && scripts_is_busy_for(x->server, x->session))
        interpreter_end(lua, i, "ERR Script killed by user with SCRIPT KILL...");
    if (run->ends != NULL)
        interpreter_end(lua, i, run->ends);
    if (x->worker->finishing && scripts_is_busy_for(x->server, x->session))
        interpreter_end(lua, i, "ERR the script was stopped, as the node stops");
    if (max_ms == 0 || ran_ms < max_ms)
        return;
    if (may_let_go(lua, i)) {
        if (!gate_has_turn(x->server->gate, x->worker->index))
            return; /* it cannot close the gate, but it has no loop, so it ends like a transaction */
        run->lets_go = true;
        lua_yield(lua, 0);
    } else if (threshold > 0 && ran_ms / (run->has_written ? WRITER_FACTOR : 1) >= threshold) {
        counter_add(x->counters, scripts_stopped, 1);
        interpreter_end(lua, i, cannot_wait);
    }
}

void interpreter_look(lua_State *lua)
{
    lua_Hook hook = lua_gethook(lua);

    interpreter_of(lua)->work = 0;
    if (hook != NULL)
        hook(lua, NULL);
}

/* ---- running ---- */

/* Finds the line at which a coroutine has failed, or the line that called the failing function. */
static void find_place(lua_State *lua, char *where, size_t room)
{
    lua_Debug frame;

    for (int level = 0; level < 2 && lua_getstack(lua, level, &frame); level++) {
        lua_getinfo(lua, "Sl", &frame);
        if (frame.what[0] == 'C')
            continue;
        snprintf(where, room, ", on %.40s:%d", frame.source, frame.currentline);
        return;
    }
}

static void reply_failure(struct interpreter *i, struct exec *x)
{
    lua_State *lua = i->thread;
    bool table = lua_istable(lua, -1);
    char where[64] = "", line[TEXT_MAX + 200];
    const char *text;

    find_place(lua, where, sizeof where);
    lua_pushvalue(lua, -1);
    if (table) {
        lua_pushliteral(lua, "err");
        lua_rawget(lua, -2);
    }
    text = lua_type(lua, -1) == LUA_TSTRING ? lua_tostring(lua, -1) : NULL;
    if (text == NULL)
        text = table ? "ERR unknown error" : luaL_typename(lua, -1);
    snprintf(line, sizeof line, "%s%.*s script: %s%s.", table ? "" : "ERR ", TEXT_MAX, text, i->run.name,
             where);
    lua_pop(lua, table ? 2 : 1);
    value_reply_error(lua, x, line);
}

static int reply_protected(lua_State *lua)
{
    const struct run *run = &interpreter_of(lua)->run;

    value_reply(lua, run->x, run->resp);
    return 0;
}

/* If the script returns several values, only the first one is used, like in redis. */
static void reply_result(struct interpreter *i, struct exec *x)
{
    size_t mark = out_mark(x->out);

    if (i->reply.cap > TOLD_BYTES || i->reply.pins_len > 0)
        out_clear(&i->reply, TOLD_BYTES); /* a long result may need this memory */
    lua_settop(i->thread, 1);
    if (!lua_istable(i->thread, 1)) { /* such a reply needs no memory in Lua */
        value_reply(i->thread, x, i->run.resp);
        lua_settop(i->thread, 0);
        return;
    }
    lua_rawgeti(i->thread, LUA_REGISTRYINDEX, i->reply_at);
    lua_insert(i->thread, 1);
    if (lua_pcall(i->thread, 1, 0, 0) != 0) {
        out_rollback(x->out, mark);
        reply_error(x, "ERR not enough memory");
    }
    lua_settop(i->thread, 0);
}

static void reply_end(struct interpreter *i, struct exec *x, int status)
{
    lua_State *lua = i->thread;

    if (status == 0 && i->run.ends == NULL) {
        reply_result(i, x);
        return;
    }
    if (status == 0) { /* it has caught the error, and returned before the hook could raise it again */
        lua_settop(lua, 0);
        calls_push_error(lua, i->run.ends);
    } else if (status == LUA_YIELD) {
        lua_settop(lua, 0);
        lua_pushliteral(lua, "attempt to yield across metamethod/C-call boundary");
        /* the script stopped in a metamethod or an iterator. may_let_go() cannot see these, but lua_yield()
         * fails there */
    } else if (i->run.lets_go) {
        counter_add(x->counters, scripts_stopped, 1);
        calls_push_error(lua, cannot_wait);
    }
    reply_failure(i, x);
    renew_thread(i);
}

/* If Lua's memory is still half full after a garbage collection, there are too many compiled scripts, or the
 * scripts have stored something else. Then the interpreter is replaced by a new one. If a script has
 * left megabytes of garbage, it is collected at once, because items would be evicted for it. */
static void look_at_memory(struct interpreter *i, struct exec *x)
{
    enum { GARBAGE_BYTES = 1 << 20 };
    size_t enough = option_live(x->options, lua_memory_limit) / 2;

    if (i->refused)
        counter_add(x->counters, scripts_out_of_memory, 1);
    i->refused = false;
    if (i->bytes > enough || i->bytes > 2 * i->told_bytes + GARBAGE_BYTES) {
        group_io_send(i->worker->group_io);
        sandbox_hide_words(i->lua);
        lua_gc(i->lua, LUA_GCCOLLECT, 0);
    }
    tell_bytes(i);
    if (i->bytes > enough)
        interpreter_free(&x->worker->interpreter);
}

static void end_run(struct interpreter *i, struct exec *x)
{
    if (scripts_is_busy_for(x->server, x->session))
        scripts_end_busy(x->server);
    /* a SELECT in the script must not change the database of the session */
    if (x->session->db != i->run.db) {
        x->session->db = i->run.db;
        x->db = server_db(x->server, x->session->db);
    }
    read_ahead_end(&i->run.ahead);
    if (i->run.growth_bytes > 0)
        growth_release(x->worker, i->run.growth_bytes);
    i->run = (struct run){0};
    own_writes_end(x->local);
    out_clear(&i->reply, TOLD_BYTES);
    text_clear(i->lua, &i->text, false);
    look_at_memory(i, x);
}

/* Returns true if a script may have to wait for another node even for its declared keys: for an item that is
 * moving here, or for the right to keep a guest. Other keys cannot leave while they are claimed. */
static bool may_wait_for_node(struct exec *x, const struct command *command, const struct request *rq)
{
    const struct routes *routes = x->worker->routes.routes;
    struct key_place place = {0};

    if (x->worker->links == NULL)
        return false;
    if (routes == NULL || routes->pulls)
        return true;
    keys_place(x, command, rq, &place);
    return place.joint_keys || !keys_are_here(&place);
}

/* A script that continues after a pause has no `call`. */
static bool begin_alone(const struct interpreter *i, struct exec *x, const struct script_call *call)
{
    const struct command *command;
    bool is_simple;

    if (call == NULL || (x->server->workers_len == 1 && x->worker->links == NULL))
        return command_begin_alone(x);
    if (!i->run.keeps_to_keys && !lock_waits_admit_script(x))
        return false;
    command = command_find(call->rq->argv[0]);
    is_simple = i->run.keeps_to_keys && !may_wait_for_node(x, command, call->rq);
    if (!command_begin_alone_for(x, command, call->rq, is_simple ? REACH_OWN_KEYS : REACH_ANY_KEYS))
        return false;
    /* Other scripts decide at their first write whether they may write, but a function cannot start again. */
    if (i->run.keeps_to_keys || x->worker->links == NULL ||
        (joint_script_may_begin(x) && (i->run.restarts || i->run.read_only || joint_script_may_write(x))))
        return true;
    command_end_alone(x);
    return false;
}

/* Returns where the undo of the script is: in `own`, in its transaction, or nowhere. */
static struct undo **begin_undo(const struct run *run, struct exec *x, struct undo **own)
{
    if (x->worker->links == NULL)
        return NULL;
    if (run->within_exec)
        return x->session->transaction != NULL ? &x->session->transaction->undo : NULL;
    if (run->keeps_to_keys)
        return NULL;
    *own = undo_begin(x);
    return own;
}

/* Runs the script until it ends or pauses. */
static void run_on(struct interpreter *i, struct exec *x, const struct script_call *call)
{
    bool was_alone = x->alone;
    struct undo *undo = NULL;
    int status;

    if (!was_alone && !begin_alone(i, x, call)) {
        renew_thread(i);
        end_run(i, x);
        return;
    }
    i->run.x = x;
    i->run.undo = call != NULL ? begin_undo(&i->run, x, &undo) : NULL;
    i->run.session = NULL;
    i->run.lets_go = false;
    i->run.turn_ns = 0;
    i->run.started = ticks_now();
    i->limit = option_live(x->options, lua_memory_limit);
    x->worker->growth.is_in_script = true;
    x->worker->growth.script_has_written = i->run.has_written;
    status = lua_resume(i->thread, i->run.args);
    i->run.args = 0;
    i->limit = 0;
    if (undo != NULL && i->run.is_undone)
        undo_fail(x, &undo);
    else if (undo != NULL)
        undo_end(x, &undo);
    if (i->run.used.some && status == 0 && call != NULL)
        *i->run.was_of_one_slot = !i->run.used.many_slots;
    /* the script waits for a fill or for another node, so it will start again from the beginning */
    if (x->session->parked != PARK_NOT) {
        renew_thread(i);
        end_run(i, x);
    } else if (status == LUA_YIELD && i->run.lets_go) {
        i->run.restarts = false;
        /* from now on, no other request may see the partial changes of the script */
        command_alone_with_all(x);
        i->run.session = x->session;
        scripts_set_busy(x->server, x->session, i->run.has_written);
    } else {
        reply_end(i, x, status);
        end_run(i, x);
    }
    x->worker->growth.is_in_script = x->worker->growth.script_has_written = false;
    if (!was_alone)
        command_end_alone(x);
}

static void give_up(struct interpreter *i, struct server *server)
{
    read_ahead_end(&i->run.ahead);
    i->run = (struct run){0};
    own_writes_end(i->worker->exec.local);
    scripts_end_busy(server);
    renew_thread(i);
}

static void go_on(struct interpreter *i, struct exec *x, const struct script_call *call)
{
    run_on(i, x, call);
    if (x->session->parked != PARK_NOT || x->worker->interpreter == NULL || i->run.session == NULL)
        return;
    worker_look_at_clock(x->worker); /* the batch has taken long */
    exec_park_look(x, (span){0}, x->steady);
    x->session->waits_for = "a-script";
    if (x->session->parked != PARK_NOT)
        return;
    stale_keys_evict(x);
    give_up(i, x->server);
    reply_error(x, "ERR out of memory");
}

void interpreter_start(struct interpreter *i, struct exec *x, const struct script_call *call,
                       const struct run *run)
{
    i->run = *run;
    i->run.rq = call->rq;
    i->run.keys = call->keys;
    i->run.read_only |= call->read_only;
    if (!i->run.read_only && !admission_begin_script(x, &i->run.admission, call->rq, call->keys) &&
        run->declares && !run->admission.allows_oom) {
        i->run = (struct run){0};
        lua_settop(i->thread, 0);
        reply_store_refused(x, STORE_NO_SPACE);
        return;
    }
    own_writes_begin(x->local);
    i->run.within_exec = x->alone;
    i->run.resp = 2;
    i->run.db = x->session->db;
    if (atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_MONITORED)
        monitor_feed(x, NULL, call->rq); /* before the commands that the script calls: see CMD_SKIP_MONITOR */
    i->run.look_every = LOOK_MIN;
    lua_sethook(i->thread, look, LUA_MASKCOUNT, LOOK_MIN);
    go_on(i, x, call);
}

void interpreter_call(struct exec *x, const struct script_call *call)
{
    struct interpreter *i = interpreter_for(x);
    struct compiled *c = i != NULL ? find(i, x, call) : NULL;

    if (c == NULL) {
        if (atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_MONITORED)
            monitor_feed(x, NULL, call->rq); /* other scripts are shown when they start */
        return;
    }
    if (call->read_only && c->declares && !c->no_writes) {
        reply_error(x, "ERR Can not execute a script with write flag using *_ro command.");
        return;
    }
    if (!interpreter_try(i, x, i->set_words_at, call))
        return;
    lua_rawgeti(i->thread, LUA_REGISTRYINDEX, c->function);
    interpreter_start(i, x, call,
                      &(struct run){.name = c->script->sha,
                                    .read_only = c->no_writes,
                                    .declares = c->declares,
                                    .keeps_to_keys = c->keeps_to_keys,
                                    .was_of_one_slot = &c->is_of_one_slot,
                                    .admission.allows_oom = c->allows_oom,
                                    .restarts = !x->alone});
}

bool interpreter_is_at_it(const struct exec *x)
{
    const struct interpreter *i = x->worker->interpreter;

    return i != NULL && i->run.session == x->session;
}

const char *interpreter_runs(const struct worker *w)
{
    return w->interpreter != NULL ? w->interpreter->run.name : NULL;
}

void interpreter_go_on(struct exec *x, const struct request *rq)
{
    x->worker->interpreter->run.rq = rq; /* the request has been parsed again */
    go_on(x->worker->interpreter, x, NULL);
}

void interpreter_leave(struct worker *w, struct session *session)
{
    struct interpreter *i = w->interpreter;

    if (i == NULL || i->run.session != session)
        return;
    log_event(LOG_LEVEL_WARNING, "script_stopped", "sha=%s written=%s: its client was closed", i->run.name,
              i->run.has_written ? "yes" : "no");
    (void)gate_enter(w->server->gate, w->index);
    w->exec.session = session;
    stale_keys_evict(&w->exec);
    gate_leave(w->server->gate, w->index);
    give_up(i, w->server);
}
