/* sandbox.c - restricts what scripts can use: the Lua language, but no files, no processes, and no data that
 * remains when a script ends.
 *
 * One Lua state runs all scripts of a worker, so scripts must not change anything that they share. Lua 5.1
 * has no read-only tables. Therefore, each shared table is replaced by a *shield*: an empty table whose
 * metatable reads from the original table and refuses to write. Functions that ignore metatables (rawset,
 * next, table.insert ...) are replaced by functions that know shields. Scripts can only load source text,
 * because byte code could do anything. */
#include "server/script/lua/inside.h"

#include <lualib.h>
#include <math.h>
#include <time.h>

/* Declared here because Debian's header differs from that of other systems. */
int luaopen_bit(lua_State *lua);

/* ---- shields ---- */

/* the metatable of a shield contains the original table. The address of this variable is the key */
static const char behind;
/* the address of this variable is a key in the registry. The value is what getmetatable() returns for
 * shields */
static const char empty;

static int refuse_change(lua_State *lua)
{
    return luaL_error(lua, "Attempt to modify a readonly table");
}

/* Raises the error without a line number, like redis does for functions that write. */
static int refuse_raw_change(lua_State *lua)
{
    lua_pushliteral(lua, "Attempt to modify a readonly table");
    return lua_error(lua);
}

/* Returns true if the value at this index is a shield. Then it also pushes the table behind the shield. */
static bool push_behind(lua_State *lua, int at)
{
    if (!lua_getmetatable(lua, at))
        return false;
    lua_pushlightuserdata(lua, (void *)(uintptr_t)&behind);
    lua_rawget(lua, -2);
    lua_remove(lua, -2);
    if (lua_istable(lua, -1))
        return true;
    lua_pop(lua, 1);
    return false;
}

/* Replaces the table on top of the stack by a read-only table, through which scripts can read the
 * original. */
static void shield(lua_State *lua)
{
    int table = lua_gettop(lua);

    lua_newtable(lua);
    lua_createtable(lua, 0, 4);
    lua_pushvalue(lua, table);
    lua_setfield(lua, -2, "__index");
    lua_pushcfunction(lua, refuse_change);
    lua_setfield(lua, -2, "__newindex");
    lua_pushlightuserdata(lua, (void *)(uintptr_t)&empty);
    lua_rawget(lua, LUA_REGISTRYINDEX);
    lua_setfield(lua, -2, "__metatable");
    lua_pushlightuserdata(lua, (void *)(uintptr_t)&behind);
    lua_pushvalue(lua, table);
    lua_rawset(lua, -3);
    lua_setmetatable(lua, -2);
    lua_replace(lua, table);
}

/* ---- functions that know shields ---- */

static int base_next(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    lua_settop(lua, 2);
    if (push_behind(lua, 1))
        lua_replace(lua, 1);
    if (lua_next(lua, 1))
        return 2;
    lua_pushnil(lua);
    return 1;
}

static int base_pairs(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_pushvalue(lua, 1);
    lua_pushnil(lua);
    return 3;
}

static int base_rawget(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    luaL_checkany(lua, 2);
    lua_settop(lua, 2);
    if (push_behind(lua, 1))
        lua_replace(lua, 1);
    lua_rawget(lua, 1);
    return 1;
}

static int base_rawset(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    luaL_checkany(lua, 2);
    luaL_checkany(lua, 3);
    lua_settop(lua, 3);
    if (push_behind(lua, 1))
        return refuse_raw_change(lua);
    lua_rawset(lua, 1);
    return 1;
}

void sandbox_refuse_shield(lua_State *lua, int at)
{
    if (lua_istable(lua, at) && push_behind(lua, at))
        refuse_raw_change(lua);
}

/* Calls the original function, which is the upvalue. */
static int base_setmetatable(lua_State *lua)
{
    sandbox_refuse_shield(lua, 1);
    return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

/* Calls the original pcall() or xpcall(). If a C function fails while it builds a text, the unfinished text
 * is removed. */
static int catch_errors(lua_State *lua)
{
    struct text *t = &interpreter_of(lua)->text;
    size_t len = t->len;
    int n = lua_tocfunction(lua, lua_upvalueindex(1))(lua);

    t->len = len;
    return n;
}

/* redis.call() raises a table. A script that catches it gets only the text. */
static int base_pcall(lua_State *lua)
{
    struct text *t = &interpreter_of(lua)->text;
    size_t len = t->len;

    luaL_checkany(lua, 1);
    if (lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0) == 0) {
        lua_pushboolean(lua, true);
        lua_insert(lua, 1);
        return lua_gettop(lua);
    }
    t->len = len;
    if (lua_istable(lua, -1)) {
        lua_getfield(lua, -1, "err");
        if (lua_isstring(lua, -1))
            lua_replace(lua, -2);
        else
            lua_pop(lua, 1);
    }
    lua_pushboolean(lua, false);
    lua_insert(lua, -2);
    return 2;
}

/* Compiles a text. Pushes the function, or nil and an error text. The name must stay on the stack in the
 * meantime, because Lua could otherwise free it while it still uses it. */
static int compile(lua_State *lua, const char *text, size_t len, const char *name)
{
    if (len > 0 && text[0] == LUA_SIGNATURE[0]) {
        lua_pushnil(lua);
        lua_pushliteral(lua, "byte code cannot be loaded");
        return 2;
    }
    lua_pushstring(lua, name);
    if (luaL_loadbuffer(lua, text, len, name) == 0)
        return 1;
    lua_pushnil(lua);
    lua_insert(lua, -2);
    return 2;
}

static int base_loadstring(lua_State *lua)
{
    size_t len;
    const char *text = luaL_checklstring(lua, 1, &len);

    return compile(lua, text, len, luaL_optstring(lua, 2, text));
}

/* Collects all pieces before it checks them. Otherwise, a function that returns one byte at a time could hide
 * the signature of byte code. */
static int base_load(lua_State *lua)
{
    const char *name = luaL_optstring(lua, 2, "=(load)"), *piece;
    struct text *t = &interpreter_of(lua)->text;
    size_t from = t->len, end = from, len;

    luaL_checktype(lua, 1, LUA_TFUNCTION);
    lua_settop(lua, 2);
    do {
        lua_settop(lua, 2);
        lua_pushvalue(lua, 1);
        lua_call(lua, 0, 1);
        t->len = end;
        if (!lua_isnil(lua, 3) && !lua_isstring(lua, 3))
            return luaL_error(lua, "reader function must return a string");
        piece = lua_tolstring(lua, 3, &len);
        text_add(lua, t, piece != NULL ? piece : "", len);
        end = t->len;
    } while (len > 0);
    text_push(lua, t, from);
    piece = lua_tolstring(lua, -1, &len);
    return compile(lua, piece, len, name);
}

/* All scripts of a worker share the garbage collector, so a script cannot change its settings. */
static int base_collectgarbage(lua_State *lua)
{
    const char *what = luaL_optstring(lua, 1, "collect");

    if (strcmp(what, "count") == 0)
        lua_pushnumber(lua, lua_gc(lua, LUA_GCCOUNT, 0) + lua_gc(lua, LUA_GCCOUNTB, 0) / 1024.0);
    else
        lua_pushinteger(lua, strcmp(what, "collect") == 0 ? lua_gc(lua, LUA_GCCOLLECT, 0) : 0);
    return 1;
}

static int globals_missing(lua_State *lua)
{
    return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
                      lua_isstring(lua, 2) ? lua_tostring(lua, 2) : luaL_typename(lua, 2));
}

static int os_clock(lua_State *lua)
{
    lua_pushnumber(lua, (lua_Number)clock() / CLOCKS_PER_SEC);
    return 1;
}

/* After randomseed(n), this returns the same numbers as redis. */
static int math_random(lua_State *lua)
{
    lua_Number r = (lua_Number)(nrand48(interpreter_of(lua)->rng) % INT32_MAX) / (lua_Number)INT32_MAX;
    int least = 1, most;

    if (lua_gettop(lua) == 0) {
        lua_pushnumber(lua, r);
        return 1;
    }
    if (lua_gettop(lua) > 2)
        return luaL_error(lua, "wrong number of arguments");
    if (lua_gettop(lua) == 2)
        least = luaL_checkint(lua, 1);
    most = luaL_checkint(lua, lua_gettop(lua));
    luaL_argcheck(lua, least <= most, lua_gettop(lua), "interval is empty");
    lua_pushnumber(lua, floor(r * ((lua_Number)most - least + 1)) + least);
    return 1;
}

static int math_randomseed(lua_State *lua)
{
    unsigned short *rng = interpreter_of(lua)->rng;
    uint32_t seed = (uint32_t)luaL_checkint(lua, 1);

    rng[0] = 0x330e;
    rng[1] = (unsigned short)seed;
    rng[2] = (unsigned short)(seed >> 16);
    return 0;
}

/* ---- preparing a new state ---- */

static void open_library(lua_State *lua, lua_CFunction open)
{
    lua_pushcfunction(lua, open);
    lua_call(lua, 0, 0);
}

/* Replaces a Lua function by `function`, which gets the original as its upvalue. */
static void wrap(lua_State *lua, const char *table, const char *name, lua_CFunction function)
{
    lua_getglobal(lua, table);
    lua_getfield(lua, -1, name);
    lua_pushcclosure(lua, function, 1);
    lua_setfield(lua, -2, name);
    lua_pop(lua, 1);
}

static void replace_functions(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"next", base_next},
                                         {"rawget", base_rawget},
                                         {"rawset", base_rawset},
                                         {"pcall", base_pcall},
                                         {"load", base_load},
                                         {"loadstring", base_loadstring},
                                         {"collectgarbage", base_collectgarbage},
                                         {NULL, NULL}};
    static const char *const dangerous[] = {"dofile", "loadfile", "getfenv", "setfenv",
                                            "print",  "newproxy", "module",  "require"};

    lua_pushvalue(lua, LUA_GLOBALSINDEX);
    luaL_register(lua, NULL, functions);
    lua_getfield(lua, -1, "next");
    lua_pushcclosure(lua, base_pairs, 1);
    lua_setfield(lua, -2, "pairs");
    for (size_t i = 0; i < sizeof dangerous / sizeof *dangerous; i++) {
        lua_pushnil(lua);
        lua_setfield(lua, -2, dangerous[i]);
    }
    lua_pop(lua, 1);
    wrap(lua, "_G", "setmetatable", base_setmetatable);
    wrap(lua, "_G", "xpcall", catch_errors);
    wrap(lua, "coroutine", "resume", catch_errors);
}

static void replace_libraries(lua_State *lua)
{
    static const luaL_Reg chance[] = {{"random", math_random}, {"randomseed", math_randomseed}, {NULL, NULL}};
    static const luaL_Reg system[] = {{"clock", os_clock}, {NULL, NULL}};

    lua_getglobal(lua, "math");
    luaL_register(lua, NULL, chance);
    lua_newtable(lua);
    luaL_register(lua, NULL, system);
    lua_setglobal(lua, "os");
    lua_pop(lua, 1);
}

/* Keeps the names under which texts are compiled: see compile(). Also keeps those of the tables that each
 * script gets, because creating a string takes long. */
static void keep_names(lua_State *lua, struct interpreter *i)
{
    lua_pushstring(lua, "KEYS");
    i->keys_name_at = luaL_ref(lua, LUA_REGISTRYINDEX);
    lua_pushstring(lua, "ARGV");
    i->argv_name_at = luaL_ref(lua, LUA_REGISTRYINDEX);
    lua_pushboolean(lua, true);
    lua_setfield(lua, LUA_REGISTRYINDEX, NAME_OF_SCRIPTS);
    lua_pushboolean(lua, true);
    lua_setfield(lua, LUA_REGISTRYINDEX, NAME_OF_LIBRARIES);
}

static void open_others(lua_State *lua)
{
    static const struct {
        const char *name;
        lua_CFunction open;
    } others[] = {
        {"cjson", json_open}, {"bit", luaopen_bit}, {"struct", struct_open}, {"cmsgpack", msgpack_open}};

    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        lua_pushcfunction(lua, others[i].open);
        lua_call(lua, 0, 1);
        lua_setglobal(lua, others[i].name);
    }
    patterns_open(lua);
    repairs_open(lua);
    calls_open(lua, false);
    lua_setglobal(lua, "redis");
}

/* Methods like ("x"):rep(3) use a metatable that all strings share, so this metatable must be protected,
 * too. */
static void shield_strings(lua_State *lua)
{
    lua_pushliteral(lua, "");
    lua_getmetatable(lua, -1);
    lua_newtable(lua);
    lua_getglobal(lua, "string"); /* already a shield */
    lua_setfield(lua, -2, "__index");
    shield(lua);
    lua_setfield(lua, -2, "__metatable");
    lua_pop(lua, 2);
}

static void shield_libraries(lua_State *lua)
{
    static const char *const shared[] = {"string", "table", "math",  "os",     "coroutine",
                                         "cjson",  "bit",   "redis", "struct", "cmsgpack"};

    for (size_t i = 0; i < sizeof shared / sizeof *shared; i++) {
        lua_getglobal(lua, shared[i]);
        shield(lua);
        lua_setglobal(lua, shared[i]);
    }
}

/* Makes reading a missing field of the table on top an error. */
static void refuse_missing(lua_State *lua)
{
    lua_createtable(lua, 0, 1);
    lua_pushcfunction(lua, globals_missing);
    lua_setfield(lua, -2, "__index");
    lua_setmetatable(lua, -2);
}

static void keep_redis(lua_State *lua, struct interpreter *i)
{
    lua_getglobal(lua, "redis");
    lua_pushvalue(lua, -1);
    lua_setglobal(lua, "server"); /* the name that Valkey uses */
    i->redis_at = luaL_ref(lua, LUA_REGISTRYINDEX);
    calls_open(lua, true);
    refuse_missing(lua);
    shield(lua);
    i->library_at = luaL_ref(lua, LUA_REGISTRYINDEX);
}

/* Puts a shield in front of the table of globals. */
static void shield_globals(lua_State *lua, struct interpreter *i)
{
    lua_pushvalue(lua, LUA_GLOBALSINDEX);
    lua_pushvalue(lua, -1);
    i->globals_at = luaL_ref(lua, LUA_REGISTRYINDEX);
    lua_pushvalue(lua, -1);
    shield(lua);
    lua_pushvalue(lua, -1);
    lua_setfield(lua, -3, "_G");
    lua_pushvalue(lua, -2);
    refuse_missing(lua);
    lua_pop(lua, 1);
    lua_replace(lua, LUA_GLOBALSINDEX);
    lua_pop(lua, 1);
}

void sandbox_fill(lua_State *lua, struct interpreter *i)
{
    keep_names(lua, i);
    open_library(lua, luaopen_base);
    open_library(lua, luaopen_string);
    open_library(lua, luaopen_table);
    open_library(lua, luaopen_math);
    replace_functions(lua);
    replace_libraries(lua);
    open_others(lua);
    lua_newtable(lua);
    shield(lua);
    lua_pushlightuserdata(lua, (void *)(uintptr_t)&empty);
    lua_insert(lua, -2);
    lua_rawset(lua, LUA_REGISTRYINDEX);
    shield_libraries(lua);
    shield_strings(lua);
    keep_redis(lua, i);
    shield_globals(lua, i);
}

static void push_words(lua_State *lua, const struct slice *words, uint32_t n)
{
    lua_createtable(lua, (int)n, 0);
    for (uint32_t at = 0; at < n; at++) {
        lua_pushlstring(lua, (const char *)words[at].data, words[at].len);
        lua_rawseti(lua, -2, (int)at + 1);
    }
}

/* Stores the value on top as a global with this name. */
static void set_global(lua_State *lua, const char *name)
{
    lua_rawgeti(lua, LUA_REGISTRYINDEX, interpreter_of(lua)->globals_at);
    lua_pushstring(lua, name);
    lua_pushvalue(lua, -3);
    lua_rawset(lua, -3);
    lua_pop(lua, 2);
}

int sandbox_set_words(lua_State *lua)
{
    const struct script_call *call = lua_touserdata(lua, 1);
    const struct slice *words = call->rq->argv + 3;
    const struct interpreter *i = interpreter_of(lua);

    lua_rawgeti(lua, LUA_REGISTRYINDEX, i->globals_at);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, i->keys_name_at);
    push_words(lua, words, call->keys);
    lua_rawset(lua, -3);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, i->argv_name_at);
    push_words(lua, words + call->keys, call->rq->argc - 3 - call->keys);
    lua_rawset(lua, -3);
    return 0;
}

int sandbox_pass_words(lua_State *lua)
{
    const struct script_call *call = lua_touserdata(lua, 1);
    const struct slice *words = call->rq->argv + 3;

    sandbox_hide_words(lua);
    push_words(lua, words, call->keys);
    lua_setfield(lua, LUA_REGISTRYINDEX, "keys");
    push_words(lua, words + call->keys, call->rq->argc - 3 - call->keys);
    lua_setfield(lua, LUA_REGISTRYINDEX, "args");
    return 0;
}

void sandbox_hide_words(lua_State *lua)
{
    lua_pushnil(lua);
    set_global(lua, "KEYS");
    lua_pushnil(lua);
    set_global(lua, "ARGV");
    lua_pushnil(lua);
    lua_setfield(lua, LUA_REGISTRYINDEX, "keys");
    lua_pushnil(lua);
    lua_setfield(lua, LUA_REGISTRYINDEX, "args");
}

void sandbox_for_library(struct interpreter *i, bool on)
{
    sandbox_hide_words(i->lua);
    lua_rawgeti(i->lua, LUA_REGISTRYINDEX, on ? i->library_at : i->redis_at);
    lua_pushvalue(i->lua, -1);
    set_global(i->lua, "redis");
    set_global(i->lua, "server");
}
