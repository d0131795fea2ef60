/* input.c - buffers the decompressed data, and returns records or lines that point into the buffer.
 *
 *   unpacker -> (container ->) (UTF-16: wide ->) plain: | consumed | at .. at+held | free | */
#include "bench/trace/input.h"
#include "bench/trace/container.h"
#include "server/base/encoding.h"

#include <stdlib.h>
#include <string.h>

enum { BUFFER_SIZE = 1 << 20, LOOKED_AT = 240 };

struct buffer {
    char *data;
    size_t at, held;
};

struct input {
    struct unpacker *unpacker;
    struct container *container; /* NULL for most files */
    struct buffer plain, wide;   /* wide: UTF-16 text that is not converted yet */
    const char *encoding;        /* NULL unless the text is UTF-16 */
    /* unpacked: no more data comes from the file. ended: no more data will be added to `plain` */
    bool unpacked, ended;
    bool is_text;
    char *long_line;
    size_t long_room;
    size_t ends_known; /* up to this offset in `plain`, all lines end with LF */
};

/* ---- text ---- */

static bool has_controls(const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++)
        if ((unsigned char)text[i] < ' ' && (text[i] == '\0' || strchr("\n\r\t", text[i]) == NULL))
            return true;
    return false;
}

/* Binary data can begin like a byte-order mark, too. */
static bool is_utf16(const char *encoding, const char *text, size_t len)
{
    char decoded[ENCODING_ROOM(LOOKED_AT)], *end = decoded;
    size_t room = sizeof(decoded);

    return encoding_to_utf8(encoding, &text, &len, &end, &room) &&
           !has_controls(decoded, (size_t)(end - decoded));
}

/* Converts all line ends to LF. A CR alone also ends a line. If CR is the last byte, a LF may follow in the
 * next data, so it is not converted yet. */
static void know_ends(struct input *in)
{
    char *text = in->plain.data;
    size_t end = in->plain.at + in->plain.held - (in->plain.held > 0 && !in->ended);

    while (in->ends_known < end) {
        char *cr = memchr(text + in->ends_known, '\r', end - in->ends_known);

        in->ends_known = cr != NULL ? (size_t)(cr - text) + 1 : end;
        if (cr != NULL && (in->ends_known == in->plain.at + in->plain.held || cr[1] != '\n'))
            *cr = '\n';
    }
}

/* ---- bytes ---- */

/* Moves the remaining bytes to the beginning of the buffer, and reads more data behind them. */
static void fill_from_file(struct input *in, struct buffer *b)
{
    memmove(b->data, b->data + b->at, b->held);
    b->at = 0;
    if (!in->unpacked && in->container != NULL)
        b->held += container_read(in->container, b->data + b->held, BUFFER_SIZE - b->held);
    else if (!in->unpacked)
        b->held += unpack_read(in->unpacker, b->data + b->held, BUFFER_SIZE - b->held);
    in->unpacked = b->held < BUFFER_SIZE;
}

static void fill_from_utf16(struct input *in)
{
    struct buffer *from = &in->wide, *to = &in->plain;

    memmove(to->data, to->data + to->at, to->held);
    to->at = 0;
    while (!in->ended && BUFFER_SIZE - to->held > 8) {
        size_t room = BUFFER_SIZE - to->held;
        char *end = to->data + to->held;
        const char *rest;
        bool ok;

        fill_from_file(in, from);
        rest = from->data;
        ok = encoding_to_utf8(in->encoding, &rest, &from->held, &end, &room);
        from->at = (size_t)(rest - from->data);
        to->held = BUFFER_SIZE - room;
        if (!ok || (in->unpacked && from->held > 0 && room > 8))
            unpack_fail(in->unpacker, "is not valid UTF-16, or ends in the middle of a character");
        in->ended = (in->unpacked && from->held == 0) || unpack_failed(in->unpacker);
    }
}

static void fill(struct input *in)
{
    in->ends_known -= in->ends_known < in->plain.at ? in->ends_known : in->plain.at;
    if (in->encoding == NULL) {
        fill_from_file(in, &in->plain);
        in->ended = in->unpacked;
    } else {
        fill_from_utf16(in);
    }
    if (in->is_text)
        know_ends(in);
}

bool input_is_text(struct input *in)
{
    const char *at;
    size_t len = input_peek(in, LOOKED_AT, &at);
    const char *encoding = encoding_of(at, len);

    if (encoding == NULL ? has_controls(at, len) : !is_utf16(encoding, at, len))
        return false;
    input_skip(in, encoding == NULL ? encoding_mark(at, len) : 2);
    in->is_text = true;
    in->ends_known = in->plain.at;
    if (encoding == NULL) {
        know_ends(in);
        return true;
    }
    in->encoding = encoding;
    in->wide = in->plain;
    in->plain = (struct buffer){.data = malloc(BUFFER_SIZE)};
    in->ended = in->plain.data == NULL;
    in->ends_known = 0;
    return !in->ended;
}

static bool read_head(struct input *in)
{
    size_t len = unpack_read(in->unpacker, in->plain.data, CONTAINER_HEAD_MAX);

    if (container_begins(in->plain.data, len))
        return (in->container = container_open(in->unpacker, in->plain.data, len)) != NULL;
    in->plain.held = len;
    fill(in);
    return true;
}

struct input *input_open(const char *path)
{
    struct input *in = calloc(1, sizeof(*in));

    if (in == NULL)
        return NULL;
    in->plain.data = malloc(BUFFER_SIZE);
    if (in->plain.data == NULL || (in->unpacker = unpack_open(path)) == NULL || !read_head(in))
        input_close(&in);
    return in;
}

void input_close(struct input **inp)
{
    struct input *in = *inp;

    if (in == NULL)
        return;
    container_close(&in->container);
    unpack_close(&in->unpacker);
    free(in->plain.data);
    free(in->wide.data);
    free(in->long_line);
    free(in);
    *inp = NULL;
}

bool input_next_member(struct input *in)
{
    if (in->container == NULL || !container_next(in->container)) {
        container_close(&in->container);
        return false;
    }
    free(in->wide.data);
    free(in->long_line);
    *in = (struct input){
        .unpacker = in->unpacker, .container = in->container, .plain = {.data = in->plain.data}};
    return true;
}

const char *input_member(const struct input *in)
{
    return in->container != NULL ? container_member(in->container) : NULL;
}

size_t input_peek(struct input *in, size_t want, const char **at)
{
    if (in->plain.held < want && !in->ended)
        fill(in);
    *at = in->plain.data + in->plain.at;
    return in->plain.held < want ? in->plain.held : want;
}

void input_skip(struct input *in, size_t bytes)
{
    in->plain.at += bytes;
    in->plain.held -= bytes;
}

bool input_line(struct input *in, char **line, size_t *len)
{
    struct buffer *b = &in->plain;
    char *end;

    /* so at least INPUT_PEEK_MAX bytes are available behind this line */
    if (b->held < 2 * INPUT_PEEK_MAX && !in->ended)
        fill(in);
    end = memchr(b->data + b->at, '\n', b->held);
    *line = b->data + b->at;
    *len = end != NULL ? (size_t)(end - *line) : b->held;
    if (unpack_failed(in->unpacker) || (end == NULL && b->held == 0))
        return false;
    if (*len > INPUT_PEEK_MAX) {
        unpack_fail(in->unpacker, "a line is longer than 64 KiB: this is no trace that I know");
        return false;
    }
    input_skip(in, *len + (end != NULL));
    if (*len > 0 && (*line)[*len - 1] == '\r')
        --*len;
    return true;
}

/* Moves bytes from the buffer to the long line, which has `len` bytes so far. */
static bool add_to_long_line(struct input *in, size_t len, size_t bytes)
{
    if (len + bytes > in->long_room) {
        char *more = realloc(in->long_line, 2 * (len + bytes));

        if (more == NULL) {
            unpack_fail(in->unpacker, "there is not enough memory for a long line");
            return false;
        }
        in->long_line = more;
        in->long_room = 2 * (len + bytes);
    }
    memcpy(in->long_line + len, in->plain.data + in->plain.at, bytes);
    input_skip(in, bytes);
    return true;
}

bool input_long_line(struct input *in, char **line, size_t *len)
{
    struct buffer *b = &in->plain;
    const char *at, *end = NULL;
    size_t there = input_peek(in, INPUT_PEEK_MAX, &at);

    if (there < INPUT_PEEK_MAX || memchr(at, '\n', there) != NULL)
        return input_line(in, line, len);
    for (*len = 0; end == NULL && input_peek(in, INPUT_PEEK_MAX, &at) > 0; *len += there) {
        end = memchr(at, '\n', b->held);
        there = end != NULL ? (size_t)(end - at) : b->held;
        if (!add_to_long_line(in, *len, there))
            return false;
    }
    input_skip(in, end != NULL);
    *line = in->long_line;
    *len -= (*line)[*len - 1] == '\r';
    return !unpack_failed(in->unpacker);
}

bool input_is_over(const struct input *in)
{
    const struct buffer *b = &in->plain;

    for (size_t i = 0; in->ended && i < b->held; i++)
        if (b->data[b->at + i] == '\0' || strchr(" \t\r\n,;\"", b->data[b->at + i]) == NULL)
            return false;
    return in->ended;
}

bool input_failed(const struct input *in)
{
    return unpack_failed(in->unpacker);
}

double input_progress(const struct input *in)
{
    return unpack_progress(in->unpacker);
}
