/* text.c - the buffer in which C functions build texts for scripts.
 *
 * The buffer belongs to the interpreter, and lua-memory-limit includes it. So if a text becomes too long, the
 * script gets an error, and an error never leaks memory. */
#include "server/script/lua/inside.h"

#include <stdckdint.h>

enum { TEXT_MIN = 512, TEXT_KEPT = 64 * 1024 };

static bool resize(lua_State *lua, struct text *t, size_t room)
{
    void *interpreter;
    lua_Alloc allocate = lua_getallocf(lua, &interpreter);
    char *data = allocate(interpreter, t->data, t->room, room);

    if (data == NULL && room > 0)
        return false;
    t->data = data;
    t->room = room;
    return true;
}

char *text_grow(lua_State *lua, struct text *t, size_t n)
{
    size_t needed;

    if (!ckd_add(&needed, t->len, n) && needed < SIZE_MAX / 4) {
        if (resize(lua, t, 2 * needed + TEXT_MIN))
            return t->data + t->len;
        lua_gc(lua, LUA_GCCOLLECT, 0);
        if (resize(lua, t, needed + needed / 8 + 1))
            return t->data + t->len;
    }
    lua_pushliteral(lua, "not enough memory");
    lua_error(lua);
    return NULL;
}

void text_push(lua_State *lua, struct text *t, size_t from)
{
    lua_pushlstring(lua, t->len > from ? t->data + from : "", t->len - from);
    t->len = from;
}

void text_clear(lua_State *lua, struct text *t, bool all)
{
    t->len = 0;
    if (t->room > TEXT_KEPT || all)
        resize(lua, t, 0);
}
