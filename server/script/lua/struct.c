/* struct.c - the table `struct`: converts Lua values to the memory layout of C and back, by a format, like
 * the library by R. Ierusalimschy.
 *
 *   < > =   byte order: little, big, this machine's       ! !n   align to at most 8, or n, bytes
 *   b B h H i I l L T   signed and unsigned char, short, int, long, size_t; i and I take a size: I3
 *   f d     float, double        x   a zero byte        s   a string up to a zero byte
 *   cn      n bytes; c0 packs a whole string, and unpacks as many bytes as the number before it says */
#include "server/script/lua/inside.h"

enum { INT_MAX_SIZE = 32, ALIGN_MAX = 8 };

struct layout {
    const char *at; /* position in the format */
    bool big;
    size_t align;
};

/* One option of the format. */
struct option {
    char kind;
    size_t size, padding;
};

static size_t read_number(const char **at, size_t otherwise)
{
    size_t n = 0;

    if (**at < '0' || **at > '9')
        return otherwise;
    while (**at >= '0' && **at <= '9') {
        n = n * 10 + (size_t)(**at - '0');
        if (n > INT32_MAX)
            return INT32_MAX;
        (*at)++;
    }
    return n;
}

static size_t size_of(lua_State *lua, struct layout *l, char kind)
{
    size_t n;

    switch (kind) {
    case 'b':
    case 'B':
    case 'x': return 1;
    case 'h':
    case 'H': return sizeof(short);
    case 'l':
    case 'L': return sizeof(long);
    case 'T': return sizeof(size_t);
    case 'f': return sizeof(float);
    case 'd': return sizeof(double);
    case 'c': return read_number(&l->at, 1);
    case 'i':
    case 'I':
        n = read_number(&l->at, sizeof(int));
        if (n == 0 || n > INT_MAX_SIZE)
            luaL_error(lua, "integral size %d is larger than limit of %d", (int)n, INT_MAX_SIZE);
        return n;
    default: return 0;
    }
}

/* Reads the next option. Returns false at the end of the format. */
static bool next_option(lua_State *lua, struct layout *l, size_t total, struct option *o)
{
    while (*l->at != '\0') {
        size_t align;

        o->kind = *l->at++;
        switch (o->kind) {
        case ' ': continue;
        case '>': l->big = true; continue;
        case '<': l->big = false; continue;
        case '=': l->big = __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__; continue;
        case '!':
            l->align = read_number(&l->at, ALIGN_MAX);
            if (l->align == 0 || (l->align & (l->align - 1)) != 0)
                luaL_error(lua, "alignment %d is not a power of 2", (int)l->align);
            continue;
        default: break;
        }
        if (strchr("bBhHlLTiIfdxcs", o->kind) == NULL)
            luaL_argerror(lua, 1, lua_pushfstring(lua, "invalid format option '%c'", o->kind));
        o->size = size_of(lua, l, o->kind);
        align = o->size < l->align ? o->size : l->align;
        o->padding =
            align < 2 || o->kind == 'c' || o->kind == 's' ? 0 : (align - (total & (align - 1))) & (align - 1);
        return true;
    }
    return false;
}

/* ---- packing ---- */

static void add_bytes(luaL_Buffer *b, const uint8_t *bytes, size_t n, bool backwards)
{
    for (size_t i = 0; i < n; i++)
        luaL_addchar(b, (char)bytes[backwards ? n - 1 - i : i]);
}

static void pack_integer(lua_State *lua, luaL_Buffer *b, int arg, const struct option *o, bool big)
{
    lua_Number n = luaL_checknumber(lua, arg);
    uint64_t v = n < 0 ? (uint64_t)(int64_t)n : (uint64_t)n;
    uint8_t bytes[INT_MAX_SIZE];

    for (size_t i = 0; i < o->size; i++)
        bytes[i] = (uint8_t)(i < sizeof v ? v >> 8 * i : 0);
    add_bytes(b, bytes, o->size, big);
}

static void pack_real(luaL_Buffer *b, double v, const struct option *o, bool big)
{
    bool other = big != (__BYTE_ORDER__ == __ORDER_BIG_ENDIAN__);
    float f = (float)v;

    add_bytes(b, o->kind == 'f' ? (uint8_t *)&f : (uint8_t *)&v, o->size, other);
}

/* Returns the number of written bytes. */
static size_t pack_string(lua_State *lua, luaL_Buffer *b, int arg, const struct option *o)
{
    size_t len;
    const char *s = luaL_checklstring(lua, arg, &len);
    size_t n = o->kind == 's' || o->size == 0 ? len : o->size;

    luaL_argcheck(lua, len >= n, arg, "string too short");
    luaL_addlstring(b, s, n);
    if (o->kind != 's')
        return n;
    luaL_addchar(b, '\0');
    return n + 1;
}

static int struct_pack(lua_State *lua)
{
    struct layout l = {.at = luaL_checkstring(lua, 1), .align = 1};
    struct option o;
    luaL_Buffer b;
    size_t total = 0;
    int arg = 2;

    luaL_buffinit(lua, &b);
    while (next_option(lua, &l, total, &o)) {
        total += o.padding;
        while (o.padding-- > 0)
            luaL_addchar(&b, '\0');
        if (o.kind == 'x')
            luaL_addchar(&b, '\0');
        else if (o.kind == 'c' || o.kind == 's')
            o.size = pack_string(lua, &b, arg++, &o);
        else if (o.kind == 'f' || o.kind == 'd')
            pack_real(&b, luaL_checknumber(lua, arg++), &o, l.big);
        else
            pack_integer(lua, &b, arg++, &o, l.big);
        total += o.size;
    }
    luaL_pushresult(&b);
    return 1;
}

/* ---- unpacking ---- */

static void unpack_integer(lua_State *lua, const uint8_t *p, const struct option *o, bool big)
{
    size_t n = o->size < sizeof(uint64_t) ? o->size : sizeof(uint64_t);
    bool is_signed = o->kind >= 'a';
    uint64_t v = 0;

    for (size_t i = 0; i < n; i++)
        v |= (uint64_t)p[big ? o->size - 1 - i : i] << 8 * i;
    if (is_signed && n < sizeof v && (v >> (8 * n - 1) & 1))
        v |= UINT64_MAX << 8 * n;
    lua_pushnumber(lua, is_signed ? (lua_Number)(int64_t)v : (lua_Number)v);
}

static void unpack_real(lua_State *lua, const uint8_t *p, const struct option *o, bool big)
{
    bool other = big != (__BYTE_ORDER__ == __ORDER_BIG_ENDIAN__);
    uint8_t bytes[sizeof(double)] = {0};
    double d;
    float f;

    for (size_t i = 0; i < o->size; i++)
        bytes[i] = p[other ? o->size - 1 - i : i];
    memcpy(&f, bytes, sizeof f);
    memcpy(&d, bytes, sizeof d);
    lua_pushnumber(lua, o->kind == 'f' ? f : d);
}

/* Returns how many of the `left` bytes it has read. */
static size_t unpack_string(lua_State *lua, const uint8_t *p, size_t left, const struct option *o)
{
    size_t n = o->size;
    const uint8_t *end;

    if (o->kind == 's') {
        if ((end = memchr(p, '\0', left)) == NULL)
            luaL_error(lua, "unfinished string in data");
        lua_pushlstring(lua, (const char *)p, (size_t)(end - p));
        return (size_t)(end - p) + 1;
    }
    if (n == 0) {
        lua_Number before = lua_tonumber(lua, -1);

        if (lua_gettop(lua) < 4 || !lua_isnumber(lua, -1))
            luaL_error(lua, "format 'c0' needs a previous size");
        luaL_argcheck(lua, before >= 0 && before <= (lua_Number)left, 2, "data string too short");
        n = (size_t)before;
        lua_pop(lua, 1);
    }
    lua_pushlstring(lua, (const char *)p, n);
    return n;
}

static int struct_unpack(lua_State *lua)
{
    struct layout l = {.at = luaL_checkstring(lua, 1), .align = 1};
    struct option o;
    size_t len;
    const uint8_t *data = (const uint8_t *)luaL_checklstring(lua, 2, &len);
    lua_Number from = luaL_optnumber(lua, 3, 1);
    size_t at;

    luaL_argcheck(lua, from >= 1, 3, "offset must be 1 or greater");
    at = from - 1 > (lua_Number)len ? len : (size_t)from - 1;
    lua_settop(lua, 3);
    while (next_option(lua, &l, at, &o)) {
        luaL_argcheck(lua, o.padding <= len - at && o.size <= len - at - o.padding, 2,
                      "data string too short");
        at += o.padding;
        luaL_checkstack(lua, 2, "too many results");
        if (o.kind == 'c' || o.kind == 's')
            o.size = unpack_string(lua, data + at, len - at, &o);
        else if (o.kind == 'f' || o.kind == 'd')
            unpack_real(lua, data + at, &o, l.big);
        else if (o.kind != 'x')
            unpack_integer(lua, data + at, &o, l.big);
        at += o.size;
    }
    lua_pushnumber(lua, (lua_Number)at + 1);
    return lua_gettop(lua) - 3;
}

static int struct_size(lua_State *lua)
{
    struct layout l = {.at = luaL_checkstring(lua, 1), .align = 1};
    struct option o;
    size_t total = 0;

    while (next_option(lua, &l, total, &o)) {
        if (o.kind == 's' || (o.kind == 'c' && o.size == 0))
            return luaL_argerror(lua, 1, lua_pushfstring(lua, "option '%c' has no fixed size", o.kind));
        total += o.padding + o.size;
    }
    lua_pushnumber(lua, (lua_Number)total);
    return 1;
}

int struct_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"pack", struct_pack}, {"unpack", struct_unpack}, {"size", struct_size}, {NULL, NULL}};

    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
    return 1;
}
