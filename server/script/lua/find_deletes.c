/* find_deletes.c - finds the keys that a script deletes unconditionally, for remote/hints/hints.h.
 *
 * The script runs in a Lua state of its own, which has no access to the store. It stops at its first command
 * other than DEL or UNLINK, because all that follows may depend on the reply. A delete has a reply, too. So
 * after a second delete, the script runs again with other guesses of which keys exist, and only the deletes
 * with which all runs begin count. */
#include "server/script/lua/inside.h"

#include <lualib.h>
#include <stdlib.h>
#include <strings.h>

#include "protocol/key_names.h"
#include "server/command/users/permit.h"

/* Scripts fail by the thousand in an outage, so a dry run has to be short. */
enum { TEXT_MAX = 8 << 10, BYTES_MAX = 4 << 20, LOOK_EVERY = 1000, LOOKS_MAX = 200, RUN_MAX_MS = 100 };
/* The runs try all combinations for so many keys. Further keys repeat the pattern. */
enum { GUESSED_KEYS = 3 };

struct dry_run {
    const struct exec *x;
    const struct request *rq;
    struct slice text;
    uint32_t keys;
    bool is_function;
    unsigned guess; /* a bit for each key that exists */
    unsigned deletes, deleted_keys;
    size_t bytes;
    unsigned looks;
    instant began;    /* the first run */
    struct out names; /* key_names.h */
};

static struct dry_run *run_of(lua_State *lua)
{
    void *run;

    (void)lua_getallocf(lua, &run);
    return run;
}

/* Freed bytes still count, so this limits the work, too. */
static void *allocate(void *arg, void *block, size_t old_size, size_t size)
{
    struct dry_run *run = arg;

    if (size == 0) {
        free(block);
        return NULL;
    }
    if (size > old_size && (run->bytes += size - old_size) > BYTES_MAX)
        return NULL;
    return realloc(block, size);
}

/* The script has no pcall(), so any error ends it. */
static int stop(lua_State *lua)
{
    return luaL_error(lua, "the dry run ends here");
}

static void on_count(lua_State *lua, lua_Debug *where)
{
    struct dry_run *run = run_of(lua);

    (void)where;
    if (++run->looks > LOOKS_MAX || since(clock_steady(), run->began).ms > RUN_MAX_MS)
        (void)stop(lua);
}

static struct slice string_at(lua_State *lua, int at)
{
    struct slice word;

    luaL_checktype(lua, at, LUA_TSTRING);
    word.data = (const uint8_t *)lua_tolstring(lua, at, &word.len);
    return word;
}

static bool is_delete(struct slice word)
{
    return slice_is(word, "del") || slice_is(word, "unlink");
}

static int redis_call(lua_State *lua)
{
    struct dry_run *run = run_of(lua);
    struct request rq = {.argc = (uint32_t)lua_gettop(lua)};
    lua_Integer found = 0;

    if (rq.argc < 2 || !is_delete(string_at(lua, 1)))
        return stop(lua);
    rq.argv = lua_newuserdata(lua, rq.argc * sizeof *rq.argv);
    for (uint32_t i = 0; i < rq.argc; i++) {
        rq.argv[i] = string_at(lua, (int)i + 1);
        if (rq.argv[i].len > KEY_NAME_MAX || (run->bytes += rq.argv[i].len) > BYTES_MAX)
            return stop(lua);
    }
    if ((run->x->session->modes & SESSION_LIMITED) && !permit_quietly(run->x, command_find(rq.argv[0]), &rq))
        return stop(lua);
    for (uint32_t i = 1; i < rq.argc; i++) {
        out_commit(&run->names,
                   key_name_put(out_room(&run->names, KEY_NAME_HEAD + rq.argv[i].len), 0, rq.argv[i]));
        found += (run->guess >> (run->deleted_keys++ % GUESSED_KEYS)) & 1;
    }
    run->deletes++;
    lua_pushinteger(lua, found);
    return 1;
}

static bool is_called(const struct request *rq, struct slice function)
{
    return function.len == rq->argv[1].len &&
           strncasecmp((const char *)function.data, (const char *)rq->argv[1].data, function.len) == 0;
}

static int redis_register_function(lua_State *lua)
{
    if (!run_of(lua)->is_function)
        return stop(lua);
    if (lua_istable(lua, 1)) {
        lua_getfield(lua, 1, "function_name");
        lua_getfield(lua, 1, "callback");
    }
    if (lua_gettop(lua) >= 2 && is_called(run_of(lua)->rq, string_at(lua, -2)))
        lua_setfield(lua, LUA_REGISTRYINDEX, "callback");
    return 0;
}

/* Pushes a table whose missing fields end the run. They might exist in a real one. */
static void push_strict_table(lua_State *lua)
{
    lua_newtable(lua);
    lua_newtable(lua);
    lua_pushcfunction(lua, stop);
    lua_setfield(lua, -2, "__index");
    lua_setmetatable(lua, -2);
}

/* A real script fails if it creates a global variable. */
static void forbid_new_fields(lua_State *lua)
{
    (void)lua_getmetatable(lua, -1);
    lua_pushcfunction(lua, stop);
    lua_setfield(lua, -2, "__newindex");
    lua_pop(lua, 1);
}

static void push_part_of(lua_State *lua, const char *library, const char *const *names)
{
    push_strict_table(lua);
    lua_getglobal(lua, library);
    for (; *names != NULL; names++) {
        lua_getfield(lua, -1, *names);
        lua_setfield(lua, -3, *names);
    }
    lua_pop(lua, 1);
}

static void push_globals(lua_State *lua)
{
    static const char *const base[] = {"ipairs",   "pairs", "select", "tonumber",
                                       "tostring", "type",  "unpack", NULL};
    static const char *const math[] = {"ceil", "floor", "max", "min", NULL};
    static const luaL_Reg redis[] = {{"call", redis_call},
                                     {"pcall", redis_call},
                                     {"register_function", redis_register_function},
                                     {NULL, NULL}};

    lua_pushcfunction(lua, luaopen_base);
    lua_call(lua, 0, 0);
    lua_pushcfunction(lua, luaopen_math);
    lua_call(lua, 0, 0);
    repairs_open(lua);
    push_part_of(lua, "_G", base);
    push_part_of(lua, "math", math);
    lua_setfield(lua, -2, "math");
    push_strict_table(lua);
    luaL_register(lua, NULL, redis);
    lua_pushvalue(lua, -1);
    lua_setfield(lua, -3, "server"); /* the name that Valkey uses */
    lua_setfield(lua, -2, "redis");
}

static void push_words(lua_State *lua, const struct slice *words, uint32_t len)
{
    lua_newtable(lua);
    for (uint32_t i = 0; i < len; i++) {
        lua_pushlstring(lua, (const char *)words[i].data, words[i].len);
        lua_rawseti(lua, -2, (int)i + 1);
    }
}

static void push_keys_and_arguments(lua_State *lua, const struct dry_run *run)
{
    push_words(lua, run->rq->argv + 3, run->keys);
    push_words(lua, run->rq->argv + 3 + run->keys, run->rq->argc - 3 - run->keys);
}

static int execute(lua_State *lua)
{
    const struct dry_run *run = run_of(lua);

    if (luaL_loadbuffer(lua, (const char *)run->text.data, run->text.len, NAME_OF_SCRIPTS) != 0)
        return 0;
    push_globals(lua);
    if (!run->is_function) {
        push_keys_and_arguments(lua, run);
        lua_setfield(lua, -3, "ARGV");
        lua_setfield(lua, -2, "KEYS");
    }
    forbid_new_fields(lua);
    lua_setfenv(lua, -2);
    lua_sethook(lua, on_count, LUA_MASKCOUNT, LOOK_EVERY);
    lua_call(lua, 0, 0);
    if (run->is_function) {
        lua_getfield(lua, LUA_REGISTRYINDEX, "callback");
        push_keys_and_arguments(lua, run);
        lua_call(lua, 2, 0);
    }
    return 0;
}

/* Returns the deleted keys. The caller frees run->names. */
static struct slice run_once(struct dry_run *run)
{
    lua_State *lua = lua_newstate(allocate, run);

    if (lua == NULL)
        return (struct slice){0};
    (void)lua_cpcall(lua, execute, NULL);
    lua_close(lua);
    return (struct slice){run->names.data, run->names.failed ? 0 : run->names.len};
}

/* Returns the beginning of `names` that this run deletes, too. The last name may be incomplete. */
static struct slice confirm(struct dry_run run, struct slice names)
{
    struct slice others = run_once(&run);
    size_t len = 0;

    while (len < names.len && len < others.len && names.data[len] == others.data[len])
        len++;
    out_free(&run.names);
    return (struct slice){names.data, len};
}

static bool mentions_delete(struct slice text, const struct request *rq)
{
    for (size_t i = 0; i + strlen("unlink") <= text.len; i++) {
        if (is_delete((struct slice){text.data + i, strlen("del")}) ||
            is_delete((struct slice){text.data + i, strlen("unlink")}))
            return true;
    }
    for (uint32_t i = 3; i < rq->argc; i++) {
        if (is_delete(rq->argv[i]))
            return true;
    }
    return false;
}

static struct slice without_shebang(struct slice text)
{
    const uint8_t *end = slice_begins_with(text, slice_of("#!")) ? memchr(text.data, '\n', text.len) : NULL;

    return end != NULL ? (struct slice){end, text.len - (size_t)(end - text.data)} : text;
}

static void visit_deletes(struct dry_run run, struct slice text, void (*visit)(void *arg, struct slice name),
                          void *arg)
{
    struct slice names, name;
    struct dry_run first;
    uint8_t db;

    if (text.len == 0 || text.len > TEXT_MAX || text.data[0] == LUA_SIGNATURE[0] ||
        !mentions_delete(text, run.rq))
        return;
    run.text = without_shebang(text);
    run.began = clock_steady();
    first = run;
    names = run_once(&first);
    for (run.guess = 1; first.deletes > 1 && run.guess < 1 << GUESSED_KEYS; run.guess++)
        names = confirm(run, names);
    while (key_name_cut(&names, &db, &name))
        visit(arg, name);
    out_free(&first.names);
}

/* Returns the library of the called function with a pin, or NULL. */
static struct library *find_library(struct server *server, const struct request *rq)
{
    struct library **all, *found = NULL;
    size_t n = libraries_all(server, &all);

    for (size_t i = 0; i < n; i++) {
        for (const struct library_function *f = all[i]->functions; f != NULL && found == NULL; f = f->next)
            found = is_called(rq, slice_of(f->name)) ? all[i] : NULL;
        if (all[i] != found)
            library_unpin(&all[i]);
    }
    free(all);
    return found;
}

void script_deletes(const struct exec *x, const struct command *c, const struct request *rq,
                    void (*visit)(void *arg, struct slice name), void *arg)
{
    struct dry_run run = {.x = x, .rq = rq, .is_function = strcmp(c->name, "fcall") == 0};
    struct library *library;
    struct script *script;
    uint64_t keys;

    if (!(c->flags & CMD_WRITE) || rq->argc < 3 || !slice_to_u64(rq->argv[2], &keys) || keys > rq->argc - 3 ||
        scripts_declare_no_writes(x->server, c, rq))
        return;
    run.keys = (uint32_t)keys;
    if (strcmp(c->name, "eval") == 0) {
        visit_deletes(run, rq->argv[1], visit, arg);
    } else if (run.is_function && (library = find_library(x->server, rq)) != NULL) {
        visit_deletes(run, library->code, visit, arg);
        library_unpin(&library);
    } else if (!run.is_function && (script = scripts_find(x->server, rq->argv[1])) != NULL) {
        visit_deletes(run, script->text, visit, arg);
        script_unpin(&script);
    }
}
