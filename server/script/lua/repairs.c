/* repairs.c - replaces functions of Lua's libraries that could crash the process or block it forever.
 * patterns.c replaces the functions with patterns, and json.c a whole library. */
#include "server/script/lua/inside.h"

#include <limits.h>
#include <stdckdint.h>

static int base_unpack(lua_State *lua)
{
    int64_t from, to;

    luaL_checktype(lua, 1, LUA_TTABLE);
    from = luaL_optint(lua, 2, 1);
    to = lua_isnoneornil(lua, 3) ? (int64_t)lua_objlen(lua, 1) : luaL_checkint(lua, 3);
    if (from > to)
        return 0;
    if (to - from >= INT_MAX || !lua_checkstack(lua, (int)(to - from) + 1))
        return luaL_error(lua, "too many results to unpack");
    for (int64_t at = from; at <= to; at++)
        lua_rawgeti(lua, 1, (int)at);
    return (int)(to - from) + 1;
}

/* Returns the lowest 32 bits of a number. All functions of `bit` convert their arguments in this way. */
static uint32_t check_bits(lua_State *lua, int at)
{
    lua_Number moved = luaL_checknumber(lua, at) + 6755399441055744.0; /* 2^52 + 2^51 */
    uint64_t bits;

    memcpy(&bits, &moved, sizeof bits);
    return (uint32_t)bits;
}

static int bit_tohex(lua_State *lua)
{
    uint32_t value = check_bits(lua, 1);
    int32_t digits = lua_isnone(lua, 2) ? 8 : (int32_t)check_bits(lua, 2);
    const char *hex = digits < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
    int n = digits < -8 || digits > 8 ? 8 : abs(digits);
    char text[8];

    for (int i = n; i-- > 0; value >>= 4)
        text[i] = hex[value & 15];
    lua_pushlstring(lua, text, (size_t)n);
    return 1;
}

static int string_rep(lua_State *lua)
{
    struct text *t = &interpreter_of(lua)->text;
    size_t len, total, from = t->len;
    const char *s = luaL_checklstring(lua, 1, &len);
    int n = luaL_checkint(lua, 2);
    char *p;

    if (ckd_mul(&total, len, n > 0 ? (size_t)n : 0))
        total = SIZE_MAX; /* makes text_room() raise an error */
    p = text_room(lua, t, total);
    for (size_t done = 0; done < total; done += len) {
        if (done > 0)
            len = done < total - done ? done : total - done; /* copies twice as much each time */
        memcpy(p + done, done > 0 ? p : s, len);
    }
    t->len += total;
    text_push(lua, t, from);
    return 1;
}

/* The original function moves all elements behind the position, even if 2^31 of them are empty. */
static int table_insert(lua_State *lua)
{
    int64_t end, at;

    luaL_checktype(lua, 1, LUA_TTABLE);
    sandbox_refuse_shield(lua, 1);
    end = at = (int64_t)lua_objlen(lua, 1) + 1;
    if (lua_gettop(lua) == 3)
        at = luaL_checkint(lua, 2);
    else if (lua_gettop(lua) != 2)
        return luaL_error(lua, "wrong number of arguments to 'insert'");
    for (int64_t i = end; i > at; i--) {
        lua_rawgeti(lua, 1, (int)i - 1);
        lua_rawseti(lua, 1, (int)i);
        interpreter_spend(lua, interpreter_of(lua), 1);
    }
    lua_rawseti(lua, 1, (int)at);
    return 0;
}

void repairs_open(lua_State *lua)
{
    static const luaL_Reg base[] = {{"unpack", base_unpack}, {NULL, NULL}},
                          bits[] = {{"tohex", bit_tohex}, {NULL, NULL}},
                          strings[] = {{"rep", string_rep}, {NULL, NULL}},
                          tables[] = {{"insert", table_insert}, {NULL, NULL}};

    luaL_register(lua, "_G", base);
    luaL_register(lua, "bit", bits);
    luaL_register(lua, "string", strings);
    luaL_register(lua, "table", tables);
    lua_pop(lua, 4);
}
