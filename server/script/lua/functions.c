/* functions.c - libraries of functions. The text of a library runs once in each worker, and registers
 * functions that FCALL can call. Local variables of a library exist separately in each worker. */
#include "server/script/lua/inside.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/core/state.h"
#include "server/net/group_io.h"
#include "server/script/lua/key_proof.h"

enum { LOAD_MS = 500, LOOK_EVERY = 1000 };

static const char bad_name[] =
    "ERR Library names can only contain letters, numbers, or underscores(_) and must be at "
    "least one character long";

static bool is_name(struct slice s)
{
    for (size_t i = 0; i < s.len; i++) {
        if (!isalnum(s.data[i]) && s.data[i] != '_')
            return false;
    }
    return s.len > 0;
}

void functions_forget(struct registered **functions)
{
    struct registered *next;

    for (struct registered *f = *functions; f != NULL; f = next) {
        next = f->hh.next;
        HASH_DEL(*functions, f);
        free(f->name);
        free(f->shown);
        free(f->description);
        free(f);
    }
}

/* ---- redis.register_function() ---- */

static int raise(lua_State *lua, const char *text)
{
    calls_push_error(lua, text);
    return lua_error(lua);
}

/* Reads a table of flag names and returns them as bits. */
static unsigned read_flags(lua_State *lua, int at)
{
    unsigned flags = 0;

    for (int i = 1;; i++) {
        unsigned bit = 0;

        lua_rawgeti(lua, at, i);
        if (lua_isnil(lua, -1)) {
            lua_pop(lua, 1);
            return flags;
        }
        while (function_flag_names[bit] != NULL &&
               (lua_type(lua, -1) != LUA_TSTRING ||
                strcmp(lua_tostring(lua, -1), function_flag_names[bit]) != 0))
            bit++;
        if (function_flag_names[bit] == NULL)
            raise(lua, "ERR unknown flag given");
        flags |= 1U << bit;
        lua_pop(lua, 1);
    }
}

/* Reads {function_name=, callback=, description=, flags=}. Sets the stack indexes 2 to 4 to the name, the
 * callback and the description. */
static unsigned read_fields(lua_State *lua)
{
    static const struct {
        const char *name, *wrong;
        int type, at;
    } fields[] = {
        {"function_name", "ERR function_name argument given to redis.register_function must be a string",
         LUA_TSTRING, 2},
        {"callback", "ERR callback argument given to redis.register_function must be a function",
         LUA_TFUNCTION, 3},
        {"description", "ERR description argument given to redis.register_function must be a string",
         LUA_TSTRING, 4},
        {"flags", "ERR flags argument to redis.register_function must be a table representing function flags",
         LUA_TTABLE, 5}};
    enum { FIELDS = sizeof fields / sizeof *fields };

    lua_settop(lua, 1);
    lua_settop(lua, 5);
    for (lua_pushnil(lua); lua_next(lua, 1) != 0; lua_pop(lua, 1)) {
        size_t i = 0;

        if (lua_type(lua, -2) != LUA_TSTRING)
            raise(lua, "ERR named argument key given to redis.register_function is not a string");
        while (i < FIELDS && strcmp(fields[i].name, lua_tostring(lua, -2)) != 0)
            i++;
        if (i == FIELDS)
            return (unsigned)raise(lua, "ERR unknown argument given to redis.register_function");
        if (lua_type(lua, -1) != fields[i].type)
            raise(lua, fields[i].wrong);
        lua_pushvalue(lua, -1);
        lua_replace(lua, fields[i].at);
    }
    if (lua_isnil(lua, 2))
        raise(lua, "ERR redis.register_function must get a function name argument");
    if (lua_isnil(lua, 3))
        raise(lua, "ERR redis.register_function must get a callback argument");
    return lua_isnil(lua, 5) ? 0 : read_flags(lua, 5);
}

static char *lower_case(const char *name)
{
    char *copy = strdup(name);

    for (char *p = copy; p != NULL && *p != '\0'; p++)
        *p = (char)tolower((unsigned char)*p);
    return copy;
}

static struct registered *find(struct registered *functions, struct slice name)
{
    char room[128];
    struct registered *f;

    if (name.len >= sizeof room)
        return NULL;
    for (size_t i = 0; i < name.len; i++)
        room[i] = (char)tolower(name.data[i]);
    HASH_FIND(hh, functions, room, name.len, f);
    return f;
}

int functions_register(lua_State *lua)
{
    struct interpreter *i = interpreter_of(lua);
    struct registered *f;
    unsigned flags = 0;
    struct slice name;

    if (i->run.x != NULL)
        return raise(lua, "ERR redis.register_function can only be called on FUNCTION LOAD command");
    if (lua_gettop(lua) == 0 || lua_gettop(lua) > 2)
        return raise(lua, "ERR wrong number of arguments to redis.register_function");
    if (lua_gettop(lua) == 1 && !lua_istable(lua, 1))
        return raise(
            lua, "ERR calling redis.register_function with a single argument is only applicable to Lua table "
                 "(representing named arguments).");
    if (lua_gettop(lua) == 1) {
        flags = read_fields(lua);
    } else {
        if (!lua_isstring(lua, 1))
            return raise(lua, "ERR first argument to redis.register_function must be a string");
        if (!lua_isfunction(lua, 2))
            return raise(lua, "ERR second argument to redis.register_function must be a function");
        lua_pushnil(lua);
        lua_insert(lua, 1);
        lua_settop(lua, 4);
    }
    name.data = (const uint8_t *)lua_tolstring(lua, 2, &name.len);
    if (!is_name(name) || name.len >= 128)
        return raise(lua, bad_name);
    if (find(i->functions, name) != NULL)
        return raise(lua, "ERR Function already exists in the library");
    i->described = (i->functions == NULL ? 0 : i->described) + lua_objlen(lua, 4);
    if (i->described > option_live(&i->worker->server->options, script_cache_limit))
        return raise(lua, "ERR there is no room for the descriptions (script-cache-limit)");
    if ((f = calloc(1, sizeof *f)) == NULL)
        return raise(lua, "ERR out of memory");
    f->name = lower_case((const char *)name.data);
    f->shown = strdup((const char *)name.data);
    f->description = lua_isnil(lua, 4) ? NULL : strdup(lua_tostring(lua, 4));
    f->flags = flags;
    HASH_ADD_KEYPTR(hh, i->functions, f->name, name.len, f);
    lua_settop(lua, 3);
    f->keeps_to_keys = key_proof_holds(lua);
    f->callback = luaL_ref(lua, LUA_REGISTRYINDEX);
    return 0;
}

/* ---- running a library's text ---- */

static void stop_load(lua_State *lua, lua_Debug *frame)
{
    (void)frame;
    if (clock_ticks_ns() < interpreter_of(lua)->load_until_ns)
        return;
    lua_sethook(lua, stop_load, LUA_MASKLINE, 0);
    raise(lua, "ERR FUNCTION LOAD timeout");
}

/* Writes the reason of the error to `why`, with "ERR " in front. */
static void say(lua_State *lua, const char *before, char *why, size_t room)
{
    const char *text = lua_isstring(lua, -1) ? lua_tostring(lua, -1) : NULL;

    if (lua_istable(lua, -1)) {
        lua_getfield(lua, -1, "err");
        snprintf(why, room, "ERR %s: %s", before,
                 lua_isstring(lua, -1) ? lua_tostring(lua, -1) : "ERR unknown error");
        lua_pop(lua, 1);
    } else {
        snprintf(why, room, "ERR %s: ERR %s", before, text != NULL ? text : "unknown error");
    }
    lua_pop(lua, 1);
}

/* Runs the text of a library. i->functions then contains the functions that it has registered. */
static bool run(struct interpreter *i, struct slice code, char *why, size_t room)
{
    lua_State *lua = i->lua;
    int status;

    i->limit = option_live(&i->worker->server->options, lua_memory_limit);
    if (luaL_loadbuffer(lua, (const char *)code.data, code.len, NAME_OF_LIBRARIES) != 0) {
        i->limit = 0;
        snprintf(why, room, "ERR Error compiling function: %s", lua_tostring(lua, -1));
        lua_pop(lua, 1);
        return false;
    }
    sandbox_for_library(i, true);
    i->load_until_ns = clock_ticks_ns() + LOAD_MS * INT64_C(1000000);
    lua_sethook(lua, stop_load, LUA_MASKCOUNT, LOOK_EVERY);
    status = lua_pcall(lua, 0, 0, 0);
    lua_sethook(lua, NULL, 0, 0);
    i->limit = 0;
    sandbox_for_library(i, false);
    if (status != 0)
        say(lua, "Error registering functions", why, room);
    return status == 0;
}

/* Reads the first line, "#!lua name=...". Returns NULL if it is correct. `code` then begins behind it. */
static const char *read_head(struct slice *code, struct slice *name, char *why, size_t room)
{
    const uint8_t *end = code->len > 0 ? memchr(code->data, '\n', code->len) : NULL;
    struct slice line, word;

    if (!slice_begins_with(*code, slice_of("#!")))
        return "ERR Missing library metadata";
    if (end == NULL)
        return "ERR Invalid library metadata";
    line = (struct slice){code->data + 2, (size_t)(end - code->data) - 2};
    *code = (struct slice){end, code->len - (size_t)(end - code->data)};
    word = shebang_word(&line);
    if (!slice_is(word, "lua")) {
        snprintf(why, room, "ERR Engine '%.*s' not found", (int)word.len, (const char *)word.data);
        return why;
    }
    while ((word = shebang_word(&line)).len > 0) {
        if (!slice_begins_with(word, slice_of("name="))) {
            snprintf(why, room, "ERR Invalid metadata value given: %.*s", (int)word.len,
                     (const char *)word.data);
            return why;
        }
        if (name->data != NULL)
            return "ERR Invalid metadata value, name argument was given multiple times";
        *name = (struct slice){word.data + 5, word.len - 5};
    }
    if (name->data == NULL)
        return "ERR Library name was not given";
    return is_name(*name) ? NULL : bad_name;
}

/* ---- called by the command handlers ---- */

static struct library *library_of(const struct interpreter *i, struct slice name, struct slice code)
{
    struct library *l = library_new(name, code);

    for (const struct registered *f = i->functions; l != NULL && f != NULL; f = f->hh.next) {
        if (!library_add(l, f->shown, f->description, f->flags))
            library_unpin(&l);
    }
    return l;
}

/* Runs the library once to find out which functions it registers. Then this worker drops its interpreter and
 * starts a new one, like all workers do when a library is added. */
struct library *interpreter_library(struct exec *x, struct slice code, char *why, size_t room)
{
    struct interpreter *i = interpreter_for(x);
    struct slice rest = code, name = {0};
    struct library *library = NULL;
    const char *wrong;

    why[0] = '\0';
    if (i == NULL)
        return NULL;
    functions_forget(&i->functions);
    i->has_functions = false;
    wrong = read_head(&rest, &name, why, room);
    if (wrong == NULL && !run(i, rest, why, room))
        wrong = why;
    if (wrong == NULL && i->functions == NULL)
        wrong = "ERR No functions registered";
    if (wrong == NULL && (library = library_of(i, name, code)) == NULL)
        wrong = "ERR out of memory";
    functions_forget(&i->functions);
    if (wrong != NULL && wrong != why)
        snprintf(why, room, "%s", wrong);
    return library;
}

static void load_all(struct interpreter *i)
{
    struct library **all;
    size_t n = libraries_all(i->worker->server, &all);
    char why[512];

    for (size_t at = 0; at < n; at++) {
        struct slice code = all[at]->code, name = {0};

        if (read_head(&code, &name, why, sizeof why) == NULL)
            (void)run(i, code, why, sizeof why);
        library_unpin(&all[at]);
    }
    free(all);
    i->has_functions = true;
}

struct registered *functions_find(struct interpreter *i, struct slice name)
{
    if (!i->has_functions) {
        group_io_send(i->worker->group_io);
        load_all(i);
    }
    return find(i->functions, name);
}

void interpreter_call_function(struct exec *x, const struct script_call *call)
{
    struct interpreter *i = interpreter_for(x);
    struct registered *f;

    if (i == NULL)
        return;
    if ((f = functions_find(i, call->rq->argv[1])) == NULL) {
        reply_error(x, "ERR Function not found");
        return;
    }
    if (call->read_only && !(f->flags & FUNCTION_NO_WRITES)) {
        reply_error(x, "ERR Can not execute a script with write flag using *_ro command.");
        return;
    }
    if (!interpreter_try(i, x, i->pass_words_at, call))
        return;
    lua_rawgeti(i->thread, LUA_REGISTRYINDEX, f->callback);
    lua_getfield(i->thread, LUA_REGISTRYINDEX, "keys");
    lua_getfield(i->thread, LUA_REGISTRYINDEX, "args");
    interpreter_start(i, x, call,
                      &(struct run){.name = f->shown,
                                    .args = 2,
                                    .read_only = f->flags & FUNCTION_NO_WRITES,
                                    .declares = true,
                                    .keeps_to_keys = f->keeps_to_keys,
                                    .was_of_one_slot = &f->is_of_one_slot,
                                    .admission.allows_oom = f->flags & FUNCTION_ALLOW_OOM});
}
