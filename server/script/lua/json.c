/* json.c - the table `cjson`: converts Lua values to JSON and back. It has the same functions, settings and
 * errors as the library in redis.
 *
 * The original library (lua-cjson) allocates memory without Lua, so lua-memory-limit does not include it. A
 * table that contains the same long text many times could then end the process. This code uses the
 * interpreter's buffer instead. */
#include "protocol/hex.h"
#include "server/base/encoding.h"
#include "server/script/lua/inside.h"

#include <ctype.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/bytes.h"

/* The values of encode_invalid_numbers. */
enum { INVALID_OFF, INVALID_ON, INVALID_NULL };

/* Each table that cjson.new() returns has its own settings. */
struct settings {
    int sparse_convert, sparse_ratio, sparse_safe;
    int encode_depth, decode_depth;
    int encode_invalid, decode_invalid;
    int precision;
    int keep_buffer; /* accepted, but has no effect */
};

static struct settings *settings_of(lua_State *lua)
{
    return lua_touserdata(lua, lua_upvalueindex(1));
}

/* ---- encoding ---- */

struct writer {
    lua_State *lua;
    struct text *text;
    const struct settings *settings;
    int depth;
};

static void refuse(const struct writer *w, int at, const char *why)
{
    luaL_error(w->lua, "Cannot serialise %s: %s", luaL_typename(w->lua, at), why);
}

static void write_bytes(const struct writer *w, const char *bytes, size_t n)
{
    text_add(w->lua, w->text, bytes, n);
}

static void write_char(const struct writer *w, char c)
{
    *text_room(w->lua, w->text, 1) = c;
    w->text->len++;
}

/* The character behind the backslash, or 0 if the character needs no escape. */
static const char escapes[256] = {
    [0 ... 7] = 'u', ['\b'] = 'b',      ['\t'] = 't', ['\n'] = 'n', [11] = 'u',    ['\f'] = 'f',
    ['\r'] = 'r',    [14 ... 31] = 'u', ['"'] = '"',  ['/'] = '/',  ['\\'] = '\\', [127] = 'u'};

static void write_string(const struct writer *w, int at)
{
    static const char hex[] = "0123456789abcdef";
    size_t len, plain = 0;
    const char *s = lua_tolstring(w->lua, at, &len);

    write_char(w, '"');
    for (size_t i = 0; i < len; i++) {
        uint8_t c = (uint8_t)s[i];

        if (escapes[c] == 0)
            continue;
        write_bytes(w, s + plain, i - plain);
        write_bytes(w, (char[]){'\\', escapes[c], '0', '0', hex[c >> 4], hex[c & 15]},
                    escapes[c] == 'u' ? 6 : 2);
        plain = i + 1;
    }
    write_bytes(w, s + plain, len - plain);
    write_char(w, '"');
}

static void write_number(const struct writer *w, int at)
{
    lua_Number v = lua_tonumber(w->lua, at);
    char *room;

    if (!isfinite(v)) {
        if (w->settings->encode_invalid == INVALID_OFF)
            refuse(w, at, "must not be NaN or Inf");
        if (w->settings->encode_invalid == INVALID_NULL) {
            write_bytes(w, "null", 4);
            return;
        }
        if (isnan(v)) {
            write_bytes(w, "nan", 3);
            return;
        }
    }
    room = text_room(w->lua, w->text, 32);
    if (v == floor(v) && fabs(v) < 1e14 && v != 0 && w->settings->precision == 14)
        w->text->len += i64_to_text((uint8_t *)room, (int64_t)v);
    else
        w->text->len += (size_t)snprintf(room, 32, "%.*g", w->settings->precision, v);
}

/* Returns the highest index if all keys of the table on top are positive integers. Returns 0 if the table
 * must become an object. */
static lua_Number array_length(const struct writer *w)
{
    const struct settings *s = w->settings;
    lua_Number most = 0, items = 0;

    for (lua_pushnil(w->lua); lua_next(w->lua, -2) != 0; lua_pop(w->lua, 1)) {
        lua_Number key = lua_type(w->lua, -2) == LUA_TNUMBER ? lua_tonumber(w->lua, -2) : 0;

        if (key < 1 || key != floor(key)) {
            lua_pop(w->lua, 2);
            return 0;
        }
        most = key > most ? key : most;
        items++;
    }
    if (s->sparse_ratio == 0 || most <= items * s->sparse_ratio || most <= s->sparse_safe)
        return most;
    if (!s->sparse_convert)
        refuse(w, -1, "excessively sparse array");
    return 0;
}

static void write_value(struct writer *w);

static void write_array(struct writer *w, lua_Number n)
{
    write_char(w, '[');
    for (lua_Number i = 1; i <= n; i++) {
        if (i > 1)
            write_char(w, ',');
        if (i <= INT_MAX)
            lua_rawgeti(w->lua, -1, (int)i);
        else
            lua_pushnil(w->lua);
        write_value(w);
        lua_pop(w->lua, 1);
    }
    write_char(w, ']');
}

static void write_object(struct writer *w)
{
    char before = '{';

    for (lua_pushnil(w->lua); lua_next(w->lua, -2) != 0; lua_pop(w->lua, 1)) {
        write_char(w, before);
        before = ',';
        if (lua_type(w->lua, -2) == LUA_TSTRING) {
            write_string(w, -2);
        } else if (lua_type(w->lua, -2) == LUA_TNUMBER) {
            write_char(w, '"');
            write_number(w, -2);
            write_char(w, '"');
        } else {
            refuse(w, -2, "table key must be a number or string");
        }
        write_char(w, ':');
        write_value(w);
    }
    if (before == '{')
        write_char(w, '{');
    write_char(w, '}');
}

static void write_table(struct writer *w)
{
    lua_Number n;

    interpreter_spend(w->lua, interpreter_of(w->lua), 10);
    if (++w->depth > w->settings->encode_depth || !lua_checkstack(w->lua, 4) ||
        !interpreter_has_stack(interpreter_of(w->lua)))
        luaL_error(w->lua, "Cannot serialise, excessive depth (%d)", w->depth);
    if ((n = array_length(w)) > 0)
        write_array(w, n);
    else
        write_object(w);
    w->depth--;
}

/* Writes the value on top of the stack. The value stays there. */
static void write_value(struct writer *w)
{
    switch (lua_type(w->lua, -1)) {
    case LUA_TSTRING: write_string(w, -1); return;
    case LUA_TNUMBER: write_number(w, -1); return;
    case LUA_TBOOLEAN:
        write_bytes(w, lua_toboolean(w->lua, -1) ? "true" : "false", lua_toboolean(w->lua, -1) ? 4 : 5);
        return;
    case LUA_TTABLE: write_table(w); return;
    case LUA_TNIL: write_bytes(w, "null", 4); return;
    case LUA_TLIGHTUSERDATA:
        if (lua_touserdata(w->lua, -1) == NULL) {
            write_bytes(w, "null", 4);
            return;
        }
    }
    refuse(w, -1, "type not supported");
}

static int json_encode(lua_State *lua)
{
    struct writer w = {lua, &interpreter_of(lua)->text, settings_of(lua), 0};
    size_t from = w.text->len;

    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    write_value(&w);
    text_push(lua, w.text, from);
    return 1;
}

/* ---- decoding ---- */

/* The parts of a JSON text. Error messages contain their names. */
enum token {
    OBJECT_BEGIN,
    OBJECT_END,
    ARRAY_BEGIN,
    ARRAY_END,
    STRING,
    NUMBER,
    BOOLEAN,
    NOTHING,
    COLON,
    COMMA,
    END,
    WRONG,
};

static const char *const token_names[] = {"T_OBJ_BEGIN", "T_OBJ_END", "T_ARR_BEGIN", "T_ARR_END",
                                          "T_STRING",    "T_NUMBER",  "T_BOOLEAN",   "T_NULL",
                                          "T_COLON",     "T_COMMA",   "T_END"};

struct reader {
    lua_State *lua;
    const struct settings *settings;
    const char *begin, *at; /* the text ends with a zero byte */
    const char *token;      /* where the last token began, or where the error is */
    const char *wrong;      /* the error text */
    int depth;
};

static enum token go_wrong(struct reader *r, const char *why)
{
    r->token = r->at;
    r->wrong = why;
    return WRONG;
}

static void expected(const struct reader *r, const char *what, enum token found)
{
    luaL_error(r->lua, "Expected %s but found %s at character %d", what,
               found == WRONG ? r->wrong : token_names[found], (int)(r->token - r->begin) + 1);
}

/* Reads "\u....", or two of them for a character with more than 16 bits. Returns the number of written bytes,
 * or 0 if the escape is invalid. */
static size_t read_unicode(struct reader *r, char *p)
{
    int high = hex_read(r->at + 2, 4), low;

    if (high < 0 || (high & 0xfc00) == 0xdc00)
        return 0;
    r->at += 6;
    if ((high & 0xfc00) != 0xd800)
        return encoding_put(p, (unsigned)high);
    if (r->at[0] != '\\' || r->at[1] != 'u' || (low = hex_read(r->at + 2, 4)) < 0 ||
        (low & 0xfc00) != 0xdc00) {
        r->at -= 6;
        return 0;
    }
    r->at += 6;
    return encoding_put(p, 0x10000 + ((unsigned)(high & 0x3ff) << 10 | (unsigned)(low & 0x3ff)));
}

/* Reads the rest of a string that contains escapes. `from` is the beginning of the string. */
static enum token read_escaped(struct reader *r, const char *from)
{
    static const char letters[] = "\"\\/btnfr", meanings[] = "\"\\/\b\t\n\f\r";
    struct text *t = &interpreter_of(r->lua)->text;
    const char *end = r->at, *letter;
    size_t mark = t->len;
    char *p;

    while (*end != '"' && *end != '\0')
        end += end[0] == '\\' && end[1] != '\0' ? 2 : 1;
    /* an escape is never shorter than the bytes that it stands for */
    p = text_room(r->lua, t, (size_t)(end - from));
    memcpy(p, from, (size_t)(r->at - from));
    p += r->at - from;
    while (*r->at != '"') {
        size_t n;

        if (*r->at == '\0')
            return go_wrong(r, "unexpected end of string");
        if (*r->at != '\\') {
            *p++ = *r->at++;
        } else if (r->at[1] == 'u') {
            if ((n = read_unicode(r, p)) == 0)
                return go_wrong(r, "invalid unicode escape code");
            p += n;
        } else {
            if (r->at[1] == '\0' || (letter = strchr(letters, r->at[1])) == NULL)
                return go_wrong(r, "invalid escape code");
            *p++ = meanings[letter - letters];
            r->at += 2;
        }
    }
    r->at++;
    t->len = (size_t)(p - t->data);
    text_push(r->lua, t, mark);
    return STRING;
}

static enum token read_string(struct reader *r)
{
    const char *from = ++r->at;

    r->at += strcspn(from, "\"\\");
    if (*r->at == '\0')
        return go_wrong(r, "unexpected end of string");
    if (*r->at == '\\')
        return read_escaped(r, from);
    lua_pushlstring(r->lua, from, (size_t)(r->at++ - from));
    return STRING;
}

/* Returns true for numbers that strtod() accepts, but JSON does not allow: +1, 01, 0x1, inf, nan. */
static bool is_strange(const char *s)
{
    if (*s == '+')
        return true;
    s += *s == '-';
    if (*s == '0')
        return (s[1] | 0x20) == 'x' || (s[1] >= '0' && s[1] <= '9');
    return *s > '9' && (strncasecmp(s, "inf", 3) == 0 || strncasecmp(s, "nan", 3) == 0);
}

static enum token read_number(struct reader *r)
{
    char *end;
    double v = strtod(r->at, &end);

    if (end == r->at)
        return go_wrong(r, "invalid number");
    r->at = end;
    lua_pushnumber(r->lua, v);
    return NUMBER;
}

static enum token read_word(struct reader *r)
{
    bool is_true = strncmp(r->at, "true", 4) == 0;

    if (is_true || strncmp(r->at, "false", 5) == 0) {
        r->at += is_true ? 4 : 5;
        lua_pushboolean(r->lua, is_true);
        return BOOLEAN;
    }
    if (strncmp(r->at, "null", 4) == 0) {
        r->at += 4;
        lua_pushlightuserdata(r->lua, NULL); /* nil would end an array */
        return NOTHING;
    }
    if (*r->at != '\0' && strchr("iInN+", *r->at) != NULL && r->settings->decode_invalid && is_strange(r->at))
        return read_number(r);
    return go_wrong(r, "invalid token");
}

/* Reads the next token. If it is a value, pushes it. */
static enum token next_token(struct reader *r)
{
    while (*r->at == ' ' || *r->at == '\n' || *r->at == '\t' || *r->at == '\r')
        r->at++;
    r->token = r->at;
    switch (*r->at) {
    case '\0': return END;
    case '{': r->at++; return OBJECT_BEGIN;
    case '}': r->at++; return OBJECT_END;
    case '[': r->at++; return ARRAY_BEGIN;
    case ']': r->at++; return ARRAY_END;
    case ':': r->at++; return COLON;
    case ',': r->at++; return COMMA;
    case '"': return read_string(r);
    }
    if (*r->at != '-' && !(*r->at >= '0' && *r->at <= '9'))
        return read_word(r);
    return !r->settings->decode_invalid && is_strange(r->at) ? go_wrong(r, "invalid number") : read_number(r);
}

static void read_value(struct reader *r, enum token token);

static void read_array(struct reader *r)
{
    enum token token = next_token(r);

    if (token == ARRAY_END)
        return;
    for (int i = 1;; i++) {
        read_value(r, token);
        lua_rawseti(r->lua, -2, i);
        if ((token = next_token(r)) == ARRAY_END)
            return;
        if (token != COMMA)
            expected(r, "comma or array end", token);
        token = next_token(r);
    }
}

static void read_object(struct reader *r)
{
    enum token token = next_token(r);

    if (token == OBJECT_END)
        return;
    for (;;) {
        if (token != STRING)
            expected(r, "object key string", token);
        if ((token = next_token(r)) != COLON)
            expected(r, "colon", token);
        read_value(r, next_token(r));
        lua_rawset(r->lua, -3);
        if ((token = next_token(r)) == OBJECT_END)
            return;
        if (token != COMMA)
            expected(r, "comma or object end", token);
        token = next_token(r);
    }
}

/* Reads a value and pushes it. */
static void read_value(struct reader *r, enum token token)
{
    if (token >= STRING && token <= NOTHING)
        return;
    if (token != OBJECT_BEGIN && token != ARRAY_BEGIN)
        expected(r, "value", token);
    if (++r->depth > r->settings->decode_depth || !lua_checkstack(r->lua, 4) ||
        !interpreter_has_stack(interpreter_of(r->lua)))
        luaL_error(r->lua, "Found too many nested data structures (%d) at character %d", r->depth,
                   (int)(r->at - r->begin));
    lua_newtable(r->lua);
    if (token == ARRAY_BEGIN)
        read_array(r);
    else
        read_object(r);
    r->depth--;
}

static int json_decode(lua_State *lua)
{
    struct reader r = {.lua = lua, .settings = settings_of(lua)};
    enum token token;
    size_t len;

    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    r.begin = r.at = luaL_checklstring(lua, 1, &len);
    if (len >= 2 && (r.at[0] == '\0' || r.at[1] == '\0'))
        return luaL_error(lua, "JSON parser does not support UTF-16 or UTF-32");
    read_value(&r, next_token(&r));
    if ((token = next_token(&r)) != END)
        expected(&r, "the end", token);
    return 1;
}

/* ---- settings: each function returns the value, and changes it if there is an argument ---- */

static int *begin_setting(lua_State *lua, int *setting, int arguments)
{
    luaL_argcheck(lua, lua_gettop(lua) <= arguments, arguments + 1, "found too many arguments");
    lua_settop(lua, arguments);
    return setting;
}

static int set_number(lua_State *lua, int at, int *setting, int least, int most)
{
    if (!lua_isnil(lua, at)) {
        int value = luaL_checkint(lua, at);

        if (value < least || value > most)
            return luaL_argerror(lua, 1,
                                 lua_pushfstring(lua, "expected integer between %d and %d", least, most));
        *setting = value;
    }
    lua_pushinteger(lua, *setting);
    return 1;
}

/* Reads "off", "on" or, if has_null is set, "null". */
static int set_choice(lua_State *lua, int *setting, bool has_null)
{
    static const char *const choices[] = {"off", "on", "null", NULL}, *const two[] = {"off", "on", NULL};

    if (lua_isboolean(lua, 1))
        *setting = lua_toboolean(lua, 1);
    else if (!lua_isnil(lua, 1))
        *setting = luaL_checkoption(lua, 1, NULL, has_null ? choices : two);
    if (*setting == INVALID_NULL)
        lua_pushliteral(lua, "null");
    else
        lua_pushboolean(lua, *setting);
    return 1;
}

static int set_sparse_array(lua_State *lua)
{
    struct settings *s = settings_of(lua);

    set_choice(lua, begin_setting(lua, &s->sparse_convert, 3), false);
    set_number(lua, 2, &s->sparse_ratio, 0, INT_MAX);
    set_number(lua, 3, &s->sparse_safe, 0, INT_MAX);
    return 3;
}

static int set_encode_depth(lua_State *lua)
{
    return set_number(lua, 1, begin_setting(lua, &settings_of(lua)->encode_depth, 1), 1, INT_MAX);
}

static int set_decode_depth(lua_State *lua)
{
    return set_number(lua, 1, begin_setting(lua, &settings_of(lua)->decode_depth, 1), 1, INT_MAX);
}

static int set_precision(lua_State *lua)
{
    return set_number(lua, 1, begin_setting(lua, &settings_of(lua)->precision, 1), 1, 14);
}

static int set_keep_buffer(lua_State *lua)
{
    return set_choice(lua, begin_setting(lua, &settings_of(lua)->keep_buffer, 1), false);
}

static int set_encode_invalid(lua_State *lua)
{
    return set_choice(lua, begin_setting(lua, &settings_of(lua)->encode_invalid, 1), true);
}

static int set_decode_invalid(lua_State *lua)
{
    return set_choice(lua, begin_setting(lua, &settings_of(lua)->decode_invalid, 1), false);
}

int json_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"encode", json_encode},
                                         {"decode", json_decode},
                                         {"encode_sparse_array", set_sparse_array},
                                         {"encode_max_depth", set_encode_depth},
                                         {"decode_max_depth", set_decode_depth},
                                         {"encode_number_precision", set_precision},
                                         {"encode_keep_buffer", set_keep_buffer},
                                         {"encode_invalid_numbers", set_encode_invalid},
                                         {"decode_invalid_numbers", set_decode_invalid},
                                         {"new", json_open},
                                         {NULL, NULL}};
    struct settings *s;

    lua_settop(lua, 0);
    lua_newtable(lua);
    s = lua_newuserdata(lua, sizeof *s);
    *s = (struct settings){.sparse_ratio = 2,
                           .sparse_safe = 10,
                           .encode_depth = 1000,
                           .decode_depth = 1000,
                           .decode_invalid = INVALID_ON,
                           .precision = 14,
                           .keep_buffer = 1};
    for (const luaL_Reg *f = functions; f->name != NULL; f++) {
        lua_pushvalue(lua, 2);
        lua_pushcclosure(lua, f->func, 1);
        lua_setfield(lua, 1, f->name);
    }
    lua_settop(lua, 1);
    lua_pushlightuserdata(lua, NULL);
    lua_setfield(lua, 1, "null");
    lua_pushliteral(lua, "cjson");
    lua_setfield(lua, 1, "_NAME");
    lua_pushliteral(lua, "2.1.0");
    lua_setfield(lua, 1, "_VERSION");
    return 1;
}
