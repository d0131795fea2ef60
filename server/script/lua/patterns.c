/* patterns.c - string.find, match, gmatch and gsub, which work like those of Lua 5.1, but are safe.
 *
 * The original functions use the C stack for each repetition in a pattern, which can crash the process. Also,
 * some patterns take exponential time, and nothing can stop them. The functions in this file limit their use
 * of the stack, and check now and then whether the script must end. */
#include "server/script/lua/inside.h"

#include <ctype.h>

enum {
    OPEN = -1,     /* length of a capture that has not ended yet */
    POSITION = -2, /* length of a "()" capture, which returns a position */
};

struct matching {
    lua_State *lua;
    struct interpreter *interpreter;
    const uint8_t *begin, *end; /* of the text */
    int level;
    struct {
        const uint8_t *at;
        ptrdiff_t len;
    } captures[LUA_MAXCAPTURES];
};

/* ---- one character ---- */

/* Returns the end of the character class that begins at p. Patterns end with a zero byte. */
static inline const uint8_t *class_end(const struct matching *m, const uint8_t *p)
{
    if (*p == '%') {
        if (p[1] == '\0')
            luaL_error(m->lua, "malformed pattern (ends with '%%')");
        return p + 2;
    }
    if (*p++ != '[')
        return p;
    p += *p == '^';
    do { /* a ']' at the beginning is an ordinary character */
        if (*p == '\0')
            luaL_error(m->lua, "malformed pattern (missing ']')");
        if (*p++ == '%' && *p != '\0')
            p++;
    } while (*p != ']');
    return p + 1;
}

static bool is_of_letter(int c, int letter)
{
    bool is;

    switch (tolower(letter)) {
    case 'a': is = isalpha(c); break;
    case 'c': is = iscntrl(c); break;
    case 'd': is = isdigit(c); break;
    case 'l': is = islower(c); break;
    case 'p': is = ispunct(c); break;
    case 's': is = isspace(c); break;
    case 'u': is = isupper(c); break;
    case 'w': is = isalnum(c); break;
    case 'x': is = isxdigit(c); break;
    case 'z': is = c == '\0'; break;
    default: return letter == c;
    }
    return is != (isupper(letter) != 0);
}

/* Returns true if c is in the set. p points to its '[' and `last` to its ']'. */
static bool is_of_set(int c, const uint8_t *p, const uint8_t *last)
{
    bool in = true;

    if (p[1] == '^') {
        in = false;
        p++;
    }
    while (++p < last) {
        if (*p == '%') {
            p++;
            if (is_of_letter(c, *p))
                return in;
        } else if (p[1] == '-' && p + 2 < last) {
            p += 2;
            if (p[-2] <= c && c <= *p)
                return in;
        } else if (*p == c) {
            return in;
        }
    }
    return !in;
}

/* Returns true if there is a character at s, and if it belongs to the class from p to `end`. */
static inline bool is_of_class(const struct matching *m, const uint8_t *s, const uint8_t *p,
                               const uint8_t *end)
{
    if (s >= m->end)
        return false;
    switch (*p) {
    case '.': return true;
    case '%': return is_of_letter(*s, p[1]);
    case '[': return is_of_set(*s, p, end - 1);
    default: return *p == *s;
    }
}

/* ---- captures ---- */

/* Returns the index in m->captures for "%1" and so on. */
static int closed_capture(const struct matching *m, int digit)
{
    int at = digit - '1';

    if (at < 0 || at >= m->level || m->captures[at].len == OPEN)
        luaL_error(m->lua, "invalid capture index");
    return at;
}

static void push_capture(const struct matching *m, int at, const uint8_t *s, const uint8_t *end)
{
    ptrdiff_t len;

    if (at >= m->level) {
        if (at != 0)
            luaL_error(m->lua, "invalid capture index");
        lua_pushlstring(m->lua, (const char *)s, (size_t)(end - s));
        return;
    }
    len = m->captures[at].len;
    if (len == OPEN)
        luaL_error(m->lua, "unfinished capture");
    if (len == POSITION)
        lua_pushinteger(m->lua, m->captures[at].at - m->begin + 1);
    else
        lua_pushlstring(m->lua, (const char *)m->captures[at].at, (size_t)len);
}

/* Pushes the captures and returns their number. If the pattern has no captures, pushes the text from s to
 * `end`, unless s is NULL. */
static int push_captures(const struct matching *m, const uint8_t *s, const uint8_t *end)
{
    int n = m->level == 0 && s != NULL ? 1 : m->level;

    luaL_checkstack(m->lua, n, "too many captures");
    for (int at = 0; at < n; at++)
        push_capture(m, at, s, end);
    return n;
}

/* ---- matching: these functions return the end of the match of p at s, or NULL if there is none ---- */

static const uint8_t *match(struct matching *m, const uint8_t *s, const uint8_t *p);

static const uint8_t *open_capture(struct matching *m, const uint8_t *s, const uint8_t *p, int len)
{
    const uint8_t *end;

    if (m->level >= LUA_MAXCAPTURES)
        luaL_error(m->lua, "too many captures");
    m->captures[m->level].at = s;
    m->captures[m->level].len = len;
    m->level++;
    if ((end = match(m, s, p)) == NULL)
        m->level--;
    return end;
}

static const uint8_t *close_capture(struct matching *m, const uint8_t *s, const uint8_t *p)
{
    const uint8_t *end;
    int at = m->level - 1;

    while (at >= 0 && m->captures[at].len != OPEN)
        at--;
    if (at < 0)
        luaL_error(m->lua, "invalid pattern capture");
    m->captures[at].len = s - m->captures[at].at;
    if ((end = match(m, s, p)) == NULL)
        m->captures[at].len = OPEN;
    return end;
}

static const uint8_t *match_same(const struct matching *m, const uint8_t *s, int digit)
{
    int at = closed_capture(m, digit);
    size_t len = (size_t)m->captures[at].len;

    return (size_t)(m->end - s) >= len && memcmp(m->captures[at].at, s, len) == 0 ? s + len : NULL;
}

/* Matches "%b()". p is at the first of the two characters. */
static const uint8_t *match_balance(struct matching *m, const uint8_t *s, const uint8_t *p)
{
    const uint8_t *from = s;
    size_t open = 1;

    if (p[0] == '\0' || p[1] == '\0')
        luaL_error(m->lua, "unbalanced pattern");
    if (s >= m->end || *s != *p)
        return NULL;
    while (++s < m->end) {
        if (*s == p[1]) {
            if (--open == 0)
                return s + 1;
        } else if (*s == *p) {
            open++;
        }
    }
    interpreter_spend(m->lua, m->interpreter, (size_t)(s - from));
    return NULL;
}

/* Matches "%f[set]". p is at the '['. */
static bool is_frontier(const struct matching *m, const uint8_t *s, const uint8_t *p, const uint8_t *end)
{
    return !is_of_set(s == m->begin ? '\0' : s[-1], p, end - 1) && is_of_set(*s, p, end - 1);
}

static const uint8_t *match_greedy(struct matching *m, const uint8_t *s, const uint8_t *p, const uint8_t *end)
{
    const uint8_t *last = s, *found = NULL;

    while (is_of_class(m, last, p, end))
        last++;
    interpreter_spend(m->lua, m->interpreter, (size_t)(last - s));
    while (last >= s && (found = match(m, last, end + 1)) == NULL)
        last--;
    return found;
}

static const uint8_t *match_lazy(struct matching *m, const uint8_t *s, const uint8_t *p, const uint8_t *end)
{
    const uint8_t *found;

    while ((found = match(m, s, end + 1)) == NULL && is_of_class(m, s, p, end))
        s++;
    return found;
}

/* Matches the items of a pattern in a loop. For a repetition or a capture, it calls match() for the rest of
 * the pattern, because several attempts may be needed. */
static const uint8_t *match_items(struct matching *m, const uint8_t *s, const uint8_t *p)
{
    while (*p != '\0') {
        const uint8_t *end, *found;

        if (*p == '(')
            return p[1] == ')' ? open_capture(m, s, p + 2, POSITION) : open_capture(m, s, p + 1, OPEN);
        if (*p == ')')
            return close_capture(m, s, p + 1);
        if (*p == '$' && p[1] == '\0')
            return s == m->end ? s : NULL;
        if (*p == '%' && (p[1] == 'b' || isdigit(p[1]))) {
            s = p[1] == 'b' ? match_balance(m, s, p + 2) : match_same(m, s, p[1]);
            if (s == NULL)
                return NULL;
            p += p[1] == 'b' ? 4 : 2;
            continue;
        }
        if (*p == '%' && p[1] == 'f') {
            p += 2;
            if (*p != '[')
                luaL_error(m->lua, "missing '[' after '%%f' in pattern");
            end = class_end(m, p);
            if (!is_frontier(m, s, p, end))
                return NULL;
            p = end;
            continue;
        }
        end = class_end(m, p);
        switch (*end) {
        case '*': return match_greedy(m, s, p, end);
        case '+': return is_of_class(m, s, p, end) ? match_greedy(m, s + 1, p, end) : NULL;
        case '-': return match_lazy(m, s, p, end);
        case '?':
            if (is_of_class(m, s, p, end) && (found = match(m, s + 1, end + 1)) != NULL)
                return found;
            p = end + 1;
            break;
        default:
            if (!is_of_class(m, s, p, end))
                return NULL;
            s++;
            p = end;
        }
    }
    return s;
}

static const uint8_t *match(struct matching *m, const uint8_t *s, const uint8_t *p)
{
    if (!interpreter_has_stack(m->interpreter))
        luaL_error(m->lua, "pattern too complex");
    interpreter_spend(m->lua, m->interpreter, 1);
    return match_items(m, s, p);
}

/* ---- the functions ---- */

/* Prepares a match. `text` and `pattern` are stack indexes. Returns the pattern. */
static const uint8_t *begin(lua_State *lua, struct matching *m, int text, int pattern)
{
    size_t len;

    m->lua = lua;
    m->interpreter = interpreter_of(lua);
    m->begin = (const uint8_t *)luaL_checklstring(lua, text, &len);
    m->end = m->begin + len;
    return (const uint8_t *)luaL_checkstring(lua, pattern);
}

static const uint8_t *match_at(struct matching *m, const uint8_t *s, const uint8_t *p)
{
    m->level = 0;
    return match(m, s, p);
}

/* Returns where the search begins. This is the third argument. A negative number counts from the end. */
static const uint8_t *first_place(lua_State *lua, const struct matching *m)
{
    ptrdiff_t len = m->end - m->begin, at = luaL_optinteger(lua, 3, 1);

    if (at < 0)
        at += len + 1;
    at = at < 1 ? 0 : at - 1;
    return m->begin + (at < len ? at : len);
}

static int find_plain(lua_State *lua, const struct matching *m, const uint8_t *s)
{
    size_t len;
    const char *text = lua_tolstring(lua, 2, &len);
    const uint8_t *found = len > 0 ? memchr(s, text[0], (size_t)(m->end - s)) : s;

    /* memmem() has a high start-up cost, and the first occurrence of the first character is usually the right
     * one. */
    if (found != NULL && ((size_t)(m->end - found) < len || memcmp(found, text, len) != 0))
        found = memmem(found, (size_t)(m->end - found), text, len);
    if (found == NULL) {
        lua_pushnil(lua);
        return 1;
    }
    lua_pushinteger(lua, found - m->begin + 1);
    lua_pushinteger(lua, found - m->begin + (ptrdiff_t)len);
    return 2;
}

static int search(lua_State *lua, bool finds)
{
    struct matching m;
    const uint8_t *p = begin(lua, &m, 1, 2), *s = first_place(lua, &m), *end;
    bool anchored = *p == '^';

    if (finds && (lua_toboolean(lua, 4) || strpbrk((const char *)p, "^$*+?.([%-") == NULL))
        return find_plain(lua, &m, s);
    p += anchored;
    do {
        if ((end = match_at(&m, s, p)) == NULL)
            continue;
        if (!finds)
            return push_captures(&m, s, end);
        lua_pushinteger(lua, s - m.begin + 1);
        lua_pushinteger(lua, end - m.begin);
        return push_captures(&m, NULL, NULL) + 2;
    } while (s++ < m.end && !anchored);
    lua_pushnil(lua);
    return 1;
}

static int string_find(lua_State *lua)
{
    return search(lua, true);
}

static int string_match(lua_State *lua)
{
    return search(lua, false);
}

/* The iterator that gmatch() returns. Its upvalues are the text, the pattern, and where to continue. */
static int next_match(lua_State *lua)
{
    struct matching m;
    const uint8_t *p = begin(lua, &m, lua_upvalueindex(1), lua_upvalueindex(2)), *end;

    for (const uint8_t *s = m.begin + lua_tointeger(lua, lua_upvalueindex(3)); s <= m.end; s++) {
        if ((end = match_at(&m, s, p)) == NULL)
            continue;
        lua_pushinteger(lua, end - m.begin + (end == s));
        lua_replace(lua, lua_upvalueindex(3));
        return push_captures(&m, s, end);
    }
    return 0;
}

static int string_gmatch(lua_State *lua)
{
    luaL_checkstring(lua, 1);
    luaL_checkstring(lua, 2);
    lua_settop(lua, 2);
    lua_pushinteger(lua, 0);
    lua_pushcclosure(lua, next_match, 3);
    return 1;
}

/* Adds the value on top to the text, and pops it. */
static void add_value(lua_State *lua, struct text *t)
{
    size_t len;
    const char *s = lua_tolstring(lua, -1, &len);

    text_add(lua, t, s, len);
    lua_pop(lua, 1);
}

/* Adds the third argument, in which %0 to %9 are replaced by captures. */
static void add_template(struct matching *m, struct text *t, const uint8_t *s, const uint8_t *end)
{
    size_t len;
    const char *template = lua_tolstring(m->lua, 3, &len), *last = template + len, *sign;

    while ((sign = memchr(template, '%', (size_t)(last - template))) != NULL) {
        text_add(m->lua, t, template, (size_t)(sign - template));
        if (sign[1] == '0') {
            text_add(m->lua, t, s, (size_t)(end - s));
        } else if (isdigit((uint8_t)sign[1])) {
            push_capture(m, sign[1] - '1', s, end);
            add_value(m->lua, t);
        } else {
            text_add(m->lua, t, sign + 1, 1);
        }
        template = sign + 2;
        if (template > last)
            return;
    }
    text_add(m->lua, t, template, (size_t)(last - template));
}

/* Adds the replacement for the match from s to `end`. If the replacement is a function, it may use the same
 * buffer in the meantime. */
static void add_replacement(struct matching *m, struct text *t, const uint8_t *s, const uint8_t *end)
{
    lua_State *lua = m->lua;
    size_t len = t->len;

    if (lua_type(lua, 3) == LUA_TFUNCTION) {
        lua_pushvalue(lua, 3);
        lua_call(lua, push_captures(m, s, end), 1);
    } else if (lua_type(lua, 3) == LUA_TTABLE) {
        push_capture(m, 0, s, end);
        lua_gettable(lua, 3);
    } else {
        add_template(m, t, s, end);
        return;
    }
    t->len = len;
    if (!lua_toboolean(lua, -1)) {
        lua_pop(lua, 1);
        text_add(lua, t, s, (size_t)(end - s));
        return;
    }
    if (!lua_isstring(lua, -1))
        luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
    add_value(lua, t);
}

static int string_gsub(lua_State *lua)
{
    struct text *t = &interpreter_of(lua)->text;
    struct matching m;
    const uint8_t *p = begin(lua, &m, 1, 2), *s = m.begin, *copied = s, *end;
    int type = lua_type(lua, 3), most = luaL_optint(lua, 4, INT32_MAX), n = 0;
    bool anchored = *p == '^';
    size_t from = t->len;

    luaL_argcheck(lua,
                  type == LUA_TNUMBER || type == LUA_TSTRING || type == LUA_TFUNCTION || type == LUA_TTABLE,
                  3, "string/function/table expected");
    p += anchored;
    while (n < most) {
        if ((end = match_at(&m, s, p)) != NULL) {
            n++;
            text_add(lua, t, copied, (size_t)(s - copied));
            add_replacement(&m, t, s, end);
            copied = end;
        }
        if (end != NULL && end > s)
            s = end;
        else if (s++ == m.end)
            break;
        if (anchored)
            break;
    }
    text_add(lua, t, copied, (size_t)(m.end - copied));
    text_push(lua, t, from);
    lua_pushinteger(lua, n);
    return 2;
}

void patterns_open(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"find", string_find},     {"match", string_match},
                                         {"gmatch", string_gmatch}, {"gfind", string_gmatch},
                                         {"gsub", string_gsub},     {NULL, NULL}};

    luaL_register(lua, "string", functions);
    lua_pop(lua, 1);
}
