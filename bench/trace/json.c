#include "bench/trace/json.h"
#include "protocol/hex.h"
#include "server/base/encoding.h"

#include <string.h>

enum { PATH_MAX_BYTES = 128, DEPTH_MAX = 16 };

struct scan {
    char *at, *end;
    json_visit *visit;
    void *arg;
    char path[PATH_MAX_BYTES];
};

static bool is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n' || c == '\0';
}

/* Skips blanks. Returns the next character, or 0 at the end. */
static char next(struct scan *s)
{
    while (s->at < s->end && is_blank(*s->at))
        s->at++;
    return s->at < s->end ? *s->at : '\0';
}

static bool take(struct scan *s, char c)
{
    if (next(s) != c)
        return false;
    s->at++;
    return true;
}

/* Decodes \u00e9, or the pair \ud83d\ude00. The result is never longer than the escape. */
static bool take_unicode(struct scan *s, char **to)
{
    int c = s->end - s->at >= 4 ? hex_read(s->at, 4) : -1, low;

    if (c < 0)
        return false;
    s->at += 4;
    if ((c & 0xfc00) == 0xd800 && s->end - s->at >= 6 && s->at[0] == '\\' && s->at[1] == 'u' &&
        ((low = hex_read(s->at + 2, 4)) & 0xfc00) == 0xdc00) {
        c = 0x10000 + ((c & 0x3ff) << 10 | (low & 0x3ff));
        s->at += 6;
    }
    *to += encoding_put(*to, (c & 0xf800) == 0xd800 ? 0xfffd : (unsigned)c); /* half a pair is no character */
    return true;
}

/* Reads a text. `at` is behind the first quote. */
static bool take_text(struct scan *s, struct field *text)
{
    static const char escapes[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    char *to = s->at;

    text->at = to;
    while (s->at < s->end && *s->at != '"') {
        const char *escape;

        if (*s->at != '\\') {
            *to++ = *s->at++;
            continue;
        }
        if (++s->at == s->end)
            return false;
        if (*s->at == 'u') {
            s->at++;
            if (!take_unicode(s, &to))
                return false;
        } else if (*s->at != '\0' && (escape = strchr(escapes, *s->at)) != NULL) {
            *to++ = meanings[escape - escapes];
            s->at++;
        } else {
            return false;
        }
    }
    text->len = (size_t)(to - text->at);
    return s->at++ < s->end;
}

static bool skip_array(struct scan *s)
{
    unsigned depth = 0;
    struct field ignored;

    do {
        char c = next(s);

        if (c == '\0')
            return false;
        s->at++;
        depth += c == '[';
        depth -= c == ']';
        if (c == '"' && !take_text(s, &ignored))
            return false;
    } while (depth > 0);
    return true;
}

static bool take_object(struct scan *s, size_t path_len, unsigned depth);

static bool take_value(struct scan *s, size_t path_len, unsigned depth)
{
    struct field value;

    switch (next(s)) {
    case '{': return take_object(s, path_len, depth + 1);
    case '[': return skip_array(s);
    case '"':
        s->at++;
        if (!take_text(s, &value))
            return false;
        break;
    default:
        value.at = s->at;
        while (s->at < s->end && *s->at != ',' && *s->at != '}' && *s->at != ']' && !is_blank(*s->at))
            s->at++;
        value.len = (size_t)(s->at - value.at);
        if (value.len == 0)
            return false;
        if (value.len == 4 && memcmp(value.at, "null", 4) == 0)
            value.len = 0;
    }
    if (s->visit != NULL)
        s->visit(s->arg, (struct field){s->path, path_len}, value);
    return true;
}

/* Names that are too long are cut, because no column has such a name. */
static bool take_object(struct scan *s, size_t path_len, unsigned depth)
{
    if (depth > DEPTH_MAX || !take(s, '{'))
        return false;
    if (take(s, '}'))
        return true;
    do {
        struct field name;
        size_t len = path_len;

        if (!take(s, '"') || !take_text(s, &name) || !take(s, ':'))
            return false;
        if (len > 0 && len < PATH_MAX_BYTES)
            s->path[len++] = '.';
        name.len = name.len < PATH_MAX_BYTES - len ? name.len : PATH_MAX_BYTES - len;
        memcpy(s->path + len, name.at, name.len);
        if (!take_value(s, len + name.len, depth))
            return false;
    } while (take(s, ',') && next(s) != '}');
    return take(s, '}');
}

bool json_read(char *line, size_t len, json_visit *visit, void *arg)
{
    struct scan s = {.at = line, .end = line + len, .visit = visit, .arg = arg};

    return take_object(&s, 0, 0) && (take(&s, ',') || true) && next(&s) == '\0';
}
