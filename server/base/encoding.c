#include "server/base/encoding.h"

#include <errno.h>
#include <iconv.h>
#include <stdint.h>
#include <string.h>

size_t encoding_mark(const char *line, size_t len)
{
    return len >= 3 && memcmp(line, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

const char *encoding_of(const char *text, size_t len)
{
    if (len >= 2 && memcmp(text, "\xff\xfe", 2) == 0)
        return "UTF-16LE";
    return len >= 2 && memcmp(text, "\xfe\xff", 2) == 0 ? "UTF-16BE" : NULL;
}

bool encoding_to_utf8(const char *encoding, const char **from, size_t *left, char **to, size_t *room)
{
    iconv_t converter = iconv_open("UTF-8", encoding);
    bool ok;

    if (converter == (iconv_t)-1)
        return false;
    ok = iconv(converter, (char **)from, left, to, room) != (size_t)-1 || errno != EILSEQ;
    iconv_close(converter);
    return ok;
}

size_t encoding_put(char *to, unsigned c)
{
    static const uint8_t first[] = {0, 0, 0xc0, 0xe0, 0xf0};
    size_t n = c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;

    for (size_t i = n; i-- > 1; c >>= 6)
        to[i] = (char)(0x80 | (c & 0x3f));
    to[0] = (char)(first[n] | c);
    return n;
}

size_t encoding_decode(const char *from, size_t len, char *to)
{
    const char *encoding = encoding_of(from, len), *rest = from;
    size_t left = len, room = ENCODING_ROOM(len) - 1;
    char *end = to;

    if (encoding == NULL || !encoding_to_utf8(encoding, &rest, &left, &end, &room) || left > 0)
        end = mempcpy(to, from, len);
    *end = '\0';
    return (size_t)(end - to);
}

/* ---- lines ---- */

size_t encoding_line(const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if (text[i] == '\n')
            return i + 1;
        if (text[i] == '\r')
            return i + 1 < len && text[i + 1] == '\n' ? i + 2 : i + 1;
    }
    return len;
}

char *encoding_next_line(char **text)
{
    char *line = *text, *end;

    if (line == NULL)
        return NULL;
    line += encoding_mark(line, strnlen(line, 3));
    end = line + strcspn(line, "\r\n");
    *text = *end != '\0' ? end + (end[0] == '\r' && end[1] == '\n' ? 2 : 1) : NULL;
    *end = '\0';
    return line;
}
