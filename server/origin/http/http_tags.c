#include "server/origin/http/http_tags.h"

#include "server/origin/http/cache_control.h"

/* Maximum length of a name that contains escaped quotes or backslashes. Other names can have any length. */
enum { ESCAPED_MAX = 1024 };

static void add(struct http_tags *t, struct slice name)
{
    uint64_t tag = group_tag(name);

    for (unsigned i = 0; i < t->all.len; i++) {
        if (t->all.tags[i] == tag)
            return;
    }
    if (t->all.len == STORE_TAGS_MAX)
        t->unclear = true;
    else
        t->all.tags[t->all.len++] = tag;
}

void http_tags_read_names(struct http_tags *t, struct slice value)
{
    while (value.len > 0) {
        const uint8_t *comma = memchr(value.data, ',', value.len);
        size_t len = comma != NULL ? (size_t)(comma - value.data) : value.len;
        struct slice name = http_trim((struct slice){value.data, len});

        if (name.len > 0)
            add(t, name);
        len += comma != NULL;
        value.data += len;
        value.len -= len;
    }
}

/* ---- structured fields ---- */

static bool take(struct slice *s, uint8_t c)
{
    if (s->len == 0 || s->data[0] != c)
        return false;
    s->data++;
    s->len--;
    return true;
}

/* Skips characters. Returns true if there were any. */
static bool pass(struct slice *s, bool (*is)(uint8_t c))
{
    const uint8_t *begun = s->data;

    while (s->len > 0 && is(s->data[0])) {
        s->data++;
        s->len--;
    }
    return s->data > begun;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t';
}

static bool is_of_key(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '-' || c == '.' || c == '*';
}

/* Returns true for characters of numbers, tokens, byte sequences, booleans and dates. */
static bool is_of_bare_item(uint8_t c)
{
    return c > ' ' && c <= '~' && c != ',' && c != ';' && c != '"';
}

/* Reads a quoted string. If it contains escapes, the name is written to `room`. Returns false if it is
 * invalid. */
static bool take_string(struct slice *s, uint8_t room[ESCAPED_MAX], struct slice *name)
{
    const uint8_t *begun;
    size_t len = 0;
    bool escaped = false;

    if (!take(s, '"'))
        return false;
    for (begun = s->data; s->len > 0 && s->data[0] != '"'; len++) {
        if (take(s, '\\')) {
            escaped = true;
            if (s->len == 0 || (s->data[0] != '"' && s->data[0] != '\\'))
                return false;
        }
        if (s->data[0] < ' ' || s->data[0] > '~')
            return false;
        if (len < ESCAPED_MAX)
            room[len] = s->data[0];
        s->data++;
        s->len--;
    }
    *name = (struct slice){escaped ? room : begun, len};
    return take(s, '"') && (!escaped || len <= ESCAPED_MAX);
}

/* Skips the parameters behind a member of the list, because none of them is used. Returns false if they are
 * invalid. */
static bool pass_parameters(struct slice *s)
{
    uint8_t room[ESCAPED_MAX];
    struct slice ignored;

    while (take(s, ';')) {
        pass(s, is_blank);
        if (!pass(s, is_of_key))
            return false;
        if (take(s, '=') &&
            !(s->len > 0 && s->data[0] == '"' ? take_string(s, room, &ignored) : pass(s, is_of_bare_item)))
            return false;
    }
    return true;
}

/* Reads one member of the list. Returns true if another one follows. */
static bool take_member(struct http_tags *t, struct slice *s)
{
    uint8_t room[ESCAPED_MAX];
    struct slice name;

    if (!take_string(s, room, &name) || !pass_parameters(s)) {
        t->unclear = true;
        return false;
    }
    add(t, name);
    pass(s, is_blank);
    if (s->len == 0)
        return false;
    t->unclear |= !take(s, ',');
    pass(s, is_blank);
    t->unclear |= s->len == 0; /* there must be a member behind a comma */
    return !t->unclear;
}

void http_tags_read_strings(struct http_tags *t, struct slice value)
{
    value = http_trim(value);
    while (value.len > 0 && take_member(t, &value))
        ;
}
