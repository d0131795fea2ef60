/* msgpack.c - the table `cmsgpack`: converts Lua values to MessagePack
 * (github.com/msgpack/msgpack/blob/master/spec.md) and back. It behaves like the library in redis. */
#include "server/script/lua/inside.h"

#include <math.h>

enum { NESTED_MAX = 16 }; /* tables that are nested more deeply are packed as nil */

/* ---- packing ---- */

static void add_byte(lua_State *lua, struct text *t, int byte)
{
    *text_room(lua, t, 1) = (char)byte;
    t->len++;
}

/* Writes a type byte and the value behind it, highest byte first. */
static void add_big(lua_State *lua, struct text *t, int type, uint64_t v, unsigned bytes)
{
    add_byte(lua, t, type);
    while (bytes-- > 0)
        add_byte(lua, t, (int)(v >> 8 * bytes & 0xff));
}

static void pack_integer(lua_State *lua, struct text *t, int64_t n)
{
    if (n >= -32 && n <= 127)
        add_byte(lua, t, (int)n);
    else if (n >= 0)
        add_big(lua, t,
                n <= UINT8_MAX    ? 0xcc
                : n <= UINT16_MAX ? 0xcd
                : n <= UINT32_MAX ? 0xce
                                  : 0xcf,
                (uint64_t)n,
                n <= UINT8_MAX    ? 1
                : n <= UINT16_MAX ? 2
                : n <= UINT32_MAX ? 4
                                  : 8);
    else
        add_big(lua, t,
                n >= INT8_MIN    ? 0xd0
                : n >= INT16_MIN ? 0xd1
                : n >= INT32_MIN ? 0xd2
                                 : 0xd3,
                (uint64_t)n,
                n >= INT8_MIN    ? 1
                : n >= INT16_MIN ? 2
                : n >= INT32_MIN ? 4
                                 : 8);
}

static void pack_number(lua_State *lua, struct text *t, lua_Number v)
{
    float f = (float)v;
    uint64_t bits = 0;
    uint32_t short_bits;

    if (v == floor(v) && v >= -9223372036854775808.0 && v < 9223372036854775808.0) {
        pack_integer(lua, t, (int64_t)v);
    } else if ((lua_Number)f == v) {
        memcpy(&short_bits, &f, sizeof f);
        add_big(lua, t, 0xca, short_bits, 4);
    } else {
        memcpy(&bits, &v, sizeof v);
        add_big(lua, t, 0xcb, bits, 8);
    }
}

static void pack_head(lua_State *lua, struct text *t, size_t n, int few, size_t few_max, int type16)
{
    if (n <= few_max)
        add_byte(lua, t, (few | (int)n));
    else
        add_big(lua, t, n <= UINT16_MAX ? type16 : type16 + 1, n, n <= UINT16_MAX ? 2 : 4);
}

static void pack_string(lua_State *lua, struct text *t, int at)
{
    size_t len;
    const char *s = lua_tolstring(lua, at, &len);

    if (len > 31 && len <= UINT8_MAX)
        add_big(lua, t, 0xd9, len, 1);
    else
        pack_head(lua, t, len, 0xa0, 31, 0xda);
    text_add(lua, t, s, len);
}

/* Returns true if the keys of the table are 1 to n. *n is the number of its keys. */
static bool is_array(lua_State *lua, int at, size_t *n)
{
    lua_Number most = 0;
    bool numbers = true;

    *n = 0;
    for (lua_pushnil(lua); lua_next(lua, at) != 0; lua_pop(lua, 1)) {
        lua_Number key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;

        numbers &= key > 0 && key == floor(key);
        most = key > most ? key : most;
        ++*n;
    }
    return numbers && most == (lua_Number)*n;
}

static void pack(lua_State *lua, struct text *t, int at, int depth);

static void pack_table(lua_State *lua, struct text *t, int at, int depth)
{
    size_t n;
    bool array = is_array(lua, at, &n);

    interpreter_spend(lua, interpreter_of(lua), 10);

    pack_head(lua, t, n, array ? 0x90 : 0x80, 15, array ? 0xdc : 0xde);
    for (size_t i = 1; array && i <= n; i++) {
        lua_rawgeti(lua, at, (int)i);
        pack(lua, t, lua_gettop(lua), depth + 1);
        lua_pop(lua, 1);
    }
    if (array)
        return;
    for (lua_pushnil(lua); lua_next(lua, at) != 0; lua_pop(lua, 1)) {
        pack(lua, t, lua_gettop(lua) - 1, depth + 1);
        pack(lua, t, lua_gettop(lua), depth + 1);
    }
}

static void pack(lua_State *lua, struct text *t, int at, int depth)
{
    luaL_checkstack(lua, 10, "in cmsgpack.pack");
    switch (lua_type(lua, at)) {
    case LUA_TNUMBER: pack_number(lua, t, lua_tonumber(lua, at)); return;
    case LUA_TSTRING: pack_string(lua, t, at); return;
    case LUA_TBOOLEAN: add_byte(lua, t, lua_toboolean(lua, at) ? 0xc3 : 0xc2); return;
    case LUA_TTABLE:
        if (depth < NESTED_MAX) {
            pack_table(lua, t, at, depth);
            return;
        }
    }
    add_byte(lua, t, 0xc0);
}

static int msgpack_pack(lua_State *lua)
{
    struct text *t = &interpreter_of(lua)->text;
    size_t from = t->len;
    int n = lua_gettop(lua);

    if (n == 0)
        return luaL_argerror(lua, 0, "MessagePack pack needs input.");
    for (int at = 1; at <= n; at++)
        pack(lua, t, at, 0);
    text_push(lua, t, from);
    return 1;
}

/* ---- unpacking ---- */

static const uint8_t *take(lua_State *lua, struct slice *left, size_t n)
{
    const uint8_t *p = left->data;

    if (left->len < n)
        luaL_error(lua, "Missing bytes in input.");
    left->data += n;
    left->len -= n;
    return p;
}

static uint64_t take_big(lua_State *lua, struct slice *left, unsigned bytes)
{
    const uint8_t *p = take(lua, left, bytes);
    uint64_t v = 0;

    while (bytes-- > 0)
        v = v << 8 | *p++;
    return v;
}

static void unpack(lua_State *lua, struct slice *left);

/* Creates the table for an array or a map. */
static void begin_table(lua_State *lua)
{
    if (!interpreter_has_stack(interpreter_of(lua)))
        luaL_error(lua, "Too many nested values in input.");
    lua_newtable(lua);
}

static void unpack_array(lua_State *lua, struct slice *left, uint64_t n)
{
    begin_table(lua);
    for (uint64_t i = 1; i <= n; i++) {
        unpack(lua, left);
        lua_rawseti(lua, -2, (int)i);
    }
}

static void unpack_map(lua_State *lua, struct slice *left, uint64_t n)
{
    begin_table(lua);
    for (; n > 0; n--) {
        unpack(lua, left);
        unpack(lua, left);
        if (lua_isnil(lua, -2) || (lua_type(lua, -2) == LUA_TNUMBER && isnan(lua_tonumber(lua, -2))))
            luaL_error(lua, "Bad data format in input.");
        lua_rawset(lua, -3);
    }
}

static void unpack_string(lua_State *lua, struct slice *left, size_t n)
{
    lua_pushlstring(lua, (const char *)take(lua, left, n), n);
}

static void unpack_real(lua_State *lua, struct slice *left, bool is_double)
{
    uint64_t bits = take_big(lua, left, is_double ? 8 : 4);
    uint32_t short_bits = (uint32_t)bits;
    double d;
    float f;

    memcpy(&d, &bits, sizeof d);
    memcpy(&f, &short_bits, sizeof f);
    lua_pushnumber(lua, is_double ? d : f);
}

static void unpack_signed(lua_State *lua, struct slice *left, unsigned bytes)
{
    uint64_t v = take_big(lua, left, bytes) << (64 - 8 * bytes);

    lua_pushnumber(lua, (lua_Number)((int64_t)v >> (64 - 8 * bytes)));
}

static void unpack(lua_State *lua, struct slice *left)
{
    uint8_t type = *take(lua, left, 1);

    luaL_checkstack(lua, 5, "too many return values at once; use unpack_one or unpack_limit instead.");
    if (type <= 0x7f || type >= 0xe0) {
        lua_pushnumber(lua, (int8_t)type);
        return;
    }
    if (type < 0xc0) {
        if (type < 0x90)
            unpack_map(lua, left, type & 15);
        else if (type < 0xa0)
            unpack_array(lua, left, type & 15);
        else
            unpack_string(lua, left, type & 31);
        return;
    }
    switch (type) {
    case 0xc0: lua_pushnil(lua); return;
    case 0xc2:
    case 0xc3: lua_pushboolean(lua, type & 1); return;
    case 0xca:
    case 0xcb: unpack_real(lua, left, type & 1); return;
    case 0xcc:
    case 0xcd:
    case 0xce:
    case 0xcf: lua_pushnumber(lua, (lua_Number)take_big(lua, left, 1U << (type & 3))); return;
    case 0xd0:
    case 0xd1:
    case 0xd2:
    case 0xd3: unpack_signed(lua, left, 1U << (type & 3)); return;
    case 0xd9: unpack_string(lua, left, take_big(lua, left, 1)); return;
    case 0xda:
    case 0xdb: unpack_string(lua, left, take_big(lua, left, type & 1 ? 4 : 2)); return;
    case 0xdc:
    case 0xdd: unpack_array(lua, left, take_big(lua, left, type & 1 ? 4 : 2)); return;
    case 0xde:
    case 0xdf: unpack_map(lua, left, take_big(lua, left, type & 1 ? 4 : 2)); return;
    default: luaL_error(lua, "Bad data format in input.");
    }
}

/* Unpacks up to `limit` values. If `tells` is set, the first result is the offset at which to continue. */
static int unpack_some(lua_State *lua, lua_Number limit, lua_Number offset, bool tells)
{
    size_t len;
    const uint8_t *data = (const uint8_t *)luaL_checklstring(lua, 1, &len);
    struct slice left;
    int n = 0;

    if (!(offset >= 0) || !(limit >= 0))
        return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.", (int)offset,
                          (int)limit);
    if (offset > (lua_Number)len)
        return luaL_error(lua, "Start offset %d greater than input length %d.", (int)offset, (int)len);
    left = (struct slice){data + (size_t)offset, len - (size_t)offset};
    lua_settop(lua, 1);
    lua_pushnil(lua);
    while (left.len > 0 && (limit == 0 || n < limit)) {
        unpack(lua, &left);
        n++;
    }
    if (!tells)
        return n;
    lua_pushnumber(lua, left.len == 0 ? -1 : (lua_Number)(left.data - data));
    lua_replace(lua, 2);
    return n + 1;
}

static int msgpack_unpack(lua_State *lua)
{
    return unpack_some(lua, 0, 0, false);
}

static int msgpack_unpack_one(lua_State *lua)
{
    return unpack_some(lua, 1, luaL_optnumber(lua, 2, 0), true);
}

static int msgpack_unpack_limit(lua_State *lua)
{
    return unpack_some(lua, luaL_checknumber(lua, 2), luaL_optnumber(lua, 3, 0), true);
}

int msgpack_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"pack", msgpack_pack},
                                         {"unpack", msgpack_unpack},
                                         {"unpack_one", msgpack_unpack_one},
                                         {"unpack_limit", msgpack_unpack_limit},
                                         {NULL, NULL}};

    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
    lua_pushliteral(lua, "cmsgpack");
    lua_setfield(lua, -2, "_NAME");
    lua_pushliteral(lua, "lua-cmsgpack 0.4.0");
    lua_setfield(lua, -2, "_VERSION");
    return 1;
}
