/* values.c - converts replies to Lua values and back, by the same rules as redis.
 *
 * In RESP2, null becomes false, because Lua's nil would end an array, and true becomes 1. Types that exist in
 * RESP but not in Lua become a table with one field that names the type: {ok=}, {err=}, {double=}, {map=},
 * {set=}, {big_number=}, {verbatim_string=}. */
#include "server/script/lua/inside.h"

#include <stdlib.h>

#include "protocol/resp.h"
#include "server/base/check.h"

/* ---- from replies ---- */

/* Cuts off the rest of a line, without its end. The reply comes from this node, so it is complete. */
static struct slice take_line(struct slice *left)
{
    const uint8_t *end = memchr(left->data, '\r', left->len);
    struct slice line;

    CHECK(end != NULL);
    line = (struct slice){left->data, (size_t)(end - left->data)};
    left->data = end + 2;
    left->len -= line.len + 2;
    return line;
}

static struct slice take_bytes(struct slice *left, size_t n)
{
    struct slice bytes = {left->data, n};

    left->data += n + 2;
    left->len -= n + 2;
    return bytes;
}

static void push_slice(lua_State *lua, struct slice s)
{
    lua_pushlstring(lua, (const char *)s.data, s.len);
}

static void push_field(lua_State *lua, const char *name, struct slice value)
{
    lua_createtable(lua, 0, 1);
    push_slice(lua, value);
    lua_setfield(lua, -2, name);
}

static void push_array(lua_State *lua, struct slice *left, size_t n)
{
    lua_createtable(lua, (int)n, 0);
    for (size_t i = 1; i <= n; i++) {
        value_push(lua, left);
        lua_rawseti(lua, -2, (int)i);
    }
}

/* Pushes {map={key=value}} or {set={member=true}}. */
static void push_pairs(lua_State *lua, struct slice *left, size_t n, const char *name)
{
    bool map = name[0] == 'm';

    lua_createtable(lua, 0, 1);
    lua_createtable(lua, 0, (int)n);
    for (size_t i = 0; i < n; i++) {
        value_push(lua, left);
        if (map)
            value_push(lua, left);
        else
            lua_pushboolean(lua, true);
        if (lua_isnil(lua, -2))
            lua_pop(lua, 2);
        else
            lua_rawset(lua, -3);
    }
    lua_setfield(lua, -2, name);
}

static void push_double(lua_State *lua, struct slice text)
{
    char number[RESP_DOUBLE_MAX + 1] = {0};

    memcpy(number, text.data, text.len < sizeof number - 1 ? text.len : sizeof number - 1);
    lua_createtable(lua, 0, 1);
    lua_pushnumber(lua, strtod(number, NULL));
    lua_setfield(lua, -2, "double");
}

static void push_verbatim(lua_State *lua, struct slice bytes)
{
    enum { FORMAT = 3 };

    lua_createtable(lua, 0, 1);
    lua_createtable(lua, 0, 2);
    push_slice(lua, (struct slice){bytes.data, FORMAT});
    lua_setfield(lua, -2, "format");
    push_slice(lua, (struct slice){bytes.data + FORMAT + 1, bytes.len - FORMAT - 1});
    lua_setfield(lua, -2, "string");
    lua_setfield(lua, -2, "verbatim_string");
}

void value_push(lua_State *lua, struct slice *left)
{
    uint8_t kind;
    struct slice line;
    int64_t n = 0;

    CHECK(left->len > 0);
    kind = *left->data;
    left->data++;
    left->len--;
    line = take_line(left);
    luaL_checkstack(lua, 8, "a reply within replies");
    if (kind == '+' || kind == '-') {
        push_field(lua, kind == '+' ? "ok" : "err", line);
        return;
    }
    if (kind != ',' && kind != '(' && kind != '#' && kind != '_')
        CHECK(slice_to_i64(line, &n));
    switch (kind) {
    case ':': lua_pushnumber(lua, (lua_Number)n); return;
    case '$':
        if (n < 0)
            lua_pushboolean(lua, false);
        else
            push_slice(lua, take_bytes(left, (size_t)n));
        return;
    case '*':
        if (n < 0)
            lua_pushboolean(lua, false);
        else
            push_array(lua, left, (size_t)n);
        return;
    case '%': push_pairs(lua, left, (size_t)n, "map"); return;
    case '~': push_pairs(lua, left, (size_t)n, "set"); return;
    case '_': lua_pushnil(lua); return;
    case '#': lua_pushboolean(lua, line.data[0] == 't'); return;
    case ',': push_double(lua, line); return;
    case '(': push_field(lua, "big_number", line); return;
    case '=': push_verbatim(lua, take_bytes(left, (size_t)n)); return;
    }
    CHECK_UNREACHABLE();
}

/* ---- to replies ---- */

enum { TEXT_MAX = 1024, DEPTH_MAX = 1000 };

struct answering {
    struct exec *x;
    int resp;         /* set by redis.setresp(): decides whether true becomes :1 or #t */
    size_t max_bytes; /* limit for the reply in bytes, because a table can contain itself twice */
};

static void reply_value(lua_State *lua, const struct answering *a);

/* Returns the string on top of the stack. A number must not be converted in place. */
static struct slice top_string(lua_State *lua)
{
    struct slice s;

    s.data = (const uint8_t *)lua_tolstring(lua, -1, &s.len);
    return s;
}

/* Returns true if the table on top has a field of this type, and pushes the field. */
static bool has_field(lua_State *lua, const char *name, int type)
{
    lua_pushstring(lua, name);
    lua_rawget(lua, -2);
    if (lua_type(lua, -1) == type)
        return true;
    lua_pop(lua, 1);
    return false;
}

/* Writes a reply that is a single line. Line ends in the text are replaced, because they would begin another
 * reply. */
static void reply_status(struct exec *x, char kind, struct slice text)
{
    uint8_t *p = out_room(x->out, text.len + 3);

    if (p == NULL)
        return;
    *p++ = (uint8_t)kind;
    for (size_t i = 0; i < text.len; i++)
        *p++ = text.data[i] == '\r' || text.data[i] == '\n' ? ' ' : text.data[i];
    *p++ = '\r';
    *p++ = '\n';
    out_commit(x->out, p);
}

static void reply_map_or_set(lua_State *lua, const struct answering *a, bool map)
{
    struct exec *x = a->x;
    size_t n = 0;

    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1))
        n++;
    if (map)
        reply_map(x, n);
    else
        reply_set(x, n);
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        lua_pushvalue(lua, -2);
        reply_value(lua, a);
        lua_pop(lua, 1);
        if (map)
            reply_value(lua, a);
    }
}

static void reply_verbatim_of(lua_State *lua, struct exec *x)
{
    char format[4] = "txt";
    struct slice s;

    if (has_field(lua, "format", LUA_TSTRING)) {
        s = top_string(lua);
        memcpy(format, s.data, s.len < 3 ? s.len : 3);
        lua_pop(lua, 1);
    }
    if (!has_field(lua, "string", LUA_TSTRING)) {
        reply_null(x);
        return;
    }
    s = top_string(lua);
    out_commit(x->out,
               resp_put_verbatim(out_room(x->out, RESP_VERBATIM_MAX(s.len)), x->session->resp, format, s));
    lua_pop(lua, 1);
}

static void reply_elements(lua_State *lua, const struct answering *a)
{
    struct exec *x = a->x;
    size_t n = 0;

    for (;; n++) {
        lua_rawgeti(lua, -1, (int)n + 1);
        if (lua_isnil(lua, -1))
            break;
        lua_pop(lua, 1);
    }
    lua_pop(lua, 1);
    reply_array(x, n);
    for (size_t i = 1; i <= n; i++) {
        lua_rawgeti(lua, -1, (int)i);
        reply_value(lua, a);
        lua_pop(lua, 1);
    }
}

void value_reply_error(lua_State *lua, struct exec *x, const char *text)
{
    struct slice line = slice_of(text);

    if (!lua_istable(lua, -1) || !has_field(lua, "ignore_error_stats_update", LUA_TBOOLEAN)) {
        reply_error(x, "%s", text);
        return;
    }
    lua_pop(lua, 1);
    reply_status(x, '-', line);
    x->errors++;
}

/* Handles a table with a field like `err` or `map`, which is not an array. Returns true if there was one, and
 * the reply is written. */
static bool reply_field(lua_State *lua, const struct answering *a)
{
    struct exec *x = a->x;

    if (has_field(lua, "err", LUA_TSTRING)) {
        lua_pushvalue(lua, -2);
        value_reply_error(lua, x, (const char *)lua_tostring(lua, -2));
        lua_pop(lua, 1);
    } else if (has_field(lua, "ok", LUA_TSTRING))
        reply_status(x, '+', top_string(lua));
    else if (has_field(lua, "double", LUA_TNUMBER))
        reply_double(x, lua_tonumber(lua, -1));
    else if (has_field(lua, "map", LUA_TTABLE))
        reply_map_or_set(lua, a, true);
    else if (has_field(lua, "set", LUA_TTABLE))
        reply_map_or_set(lua, a, false);
    else if (has_field(lua, "big_number", LUA_TSTRING))
        x->session->resp == 3 ? reply_status(x, '(', top_string(lua)) : reply_bulk(x, top_string(lua));
    else if (has_field(lua, "verbatim_string", LUA_TTABLE))
        reply_verbatim_of(lua, x);
    else
        return false;
    lua_pop(lua, 1);
    return true;
}

/* Converts a double to an integer. If the integer does not fit into 64 bits, the result is the same as on
 * x86. redis leaves this case to the compiler. */
static int64_t whole_number(double v)
{
    return v >= -9223372036854775808.0 && v < 9223372036854775808.0 ? (int64_t)v : INT64_MIN;
}

static void reply_value(lua_State *lua, const struct answering *a)
{
    struct exec *x = a->x;

    if (lua_gettop(lua) > DEPTH_MAX || !lua_checkstack(lua, 8)) {
        reply_error(x, "ERR reached lua stack limit");
        return;
    }
    if (x->out->failed || x->out->len > a->max_bytes)
        return;
    switch (lua_type(lua, -1)) {
    case LUA_TSTRING: reply_bulk(x, top_string(lua)); return;
    case LUA_TNUMBER: reply_integer(x, whole_number(lua_tonumber(lua, -1))); return;
    case LUA_TBOOLEAN:
        if (a->resp == 3)
            reply_bool(x, lua_toboolean(lua, -1));
        else if (lua_toboolean(lua, -1))
            reply_integer(x, 1);
        else
            reply_null(x);
        return;
    case LUA_TTABLE:
        if (!reply_field(lua, a))
            reply_elements(lua, a);
        return;
    default: reply_null(x);
    }
}

void value_reply(lua_State *lua, struct exec *x, int resp)
{
    size_t mark = out_mark(x->out);
    struct answering a = {x, resp, mark + option_live(x->options, client_output_buffer_limit)};

    reply_value(lua, &a);
    if (x->out->failed || x->out->len <= a.max_bytes)
        return;
    out_rollback(x->out, mark);
    reply_error(x, "ERR the script's reply is longer than client-output-buffer-limit");
}
