/* reply.c - writes replies in the protocol version of the session. */
#include "server/core/exec.h"

#include <stdarg.h>
#include <stdio.h>

#include "protocol/resp.h"
#include "server/base/check.h"
#include "server/base/racy.h"
#include "server/core/stats/statistics.h"
#include "server/store/eviction/keep_full.h"
#include "server/options/kept_keys.h"

enum { ERROR_TEXT_MAX = 1024 };

void reply_ok(struct exec *x)
{
    reply_raw(x, "+OK\r\n", 5);
}

void reply_simple(struct exec *x, const char *text)
{
    struct slice s = slice_of(text);

    out_commit(x->out, resp_put_simple(out_room(x->out, RESP_SIMPLE_MAX(s.len)), s));
}

bool reply_error(struct exec *x, const char *format, ...)
{
    char text[ERROR_TEXT_MAX];
    va_list args;
    int n;

    va_start(args, format);
    n = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (n < 0)
        n = 0;
    if ((size_t)n >= sizeof text)
        n = sizeof text - 1;
    struct slice s = {(const uint8_t *)text, (size_t)n};
    out_commit(x->out, resp_put_error(out_room(x->out, RESP_ERROR_MAX(s.len)), s));
    x->errors++;
    server_count_error(x->server, s);
    return false;
}

void reply_integer(struct exec *x, int64_t value)
{
    out_commit(x->out, resp_put_integer(out_room(x->out, RESP_INTEGER_MAX), value));
}

void reply_bool(struct exec *x, bool value)
{
    out_commit(x->out, resp_put_boolean(out_room(x->out, RESP_BOOLEAN_MAX), x->session->resp, value));
}

void reply_double(struct exec *x, double value)
{
    out_commit(x->out, resp_put_double(out_room(x->out, RESP_DOUBLE_MAX), x->session->resp, value));
}

void reply_bulk(struct exec *x, struct slice value)
{
    uint8_t *p = out_room(x->out, RESP_BULK_MAX(value.len));

    if (p != NULL)
        out_commit(x->out, resp_put_bulk(p, value));
}

void reply_text(struct exec *x, const char *text)
{
    reply_bulk(x, slice_of(text));
}

void reply_verbatim(struct exec *x, struct slice value)
{
    uint8_t *p = out_room(x->out, RESP_VERBATIM_MAX(value.len));

    if (p != NULL)
        out_commit(x->out, resp_put_verbatim(p, x->session->resp, "txt", value));
}

void reply_written(struct exec *x, struct out *text)
{
    if (text->failed)
        x->out->failed = true;
    else
        reply_verbatim(x, (struct slice){text->data, text->len});
    out_free(text);
}

void reply_null(struct exec *x)
{
    out_commit(x->out, resp_put_null(out_room(x->out, RESP_NULL_MAX), x->session->resp));
}

void reply_null_array(struct exec *x)
{
    out_commit(x->out, resp_put_null_array(out_room(x->out, RESP_NULL_MAX), x->session->resp));
}

void reply_array(struct exec *x, size_t elements)
{
    out_commit(x->out, resp_put_array(out_room(x->out, RESP_HEADER_MAX), elements));
}

void reply_map(struct exec *x, size_t pairs)
{
    out_commit(x->out, resp_put_map(out_room(x->out, RESP_HEADER_MAX), x->session->resp, pairs));
}

void reply_set(struct exec *x, size_t elements)
{
    out_commit(x->out, resp_put_set(out_room(x->out, RESP_HEADER_MAX), x->session->resp, elements));
}

size_t reply_array_open(struct exec *x)
{
    return out_mark(x->out);
}

/* Inserts the header in front of the elements. This moves them in memory, but only a few commands do not know
 * the number of elements in advance. */
void reply_array_close(struct exec *x, size_t mark, size_t elements)
{
    uint8_t header[RESP_HEADER_MAX];

    out_insert(x->out, mark, header, (size_t)(resp_put_array(header, elements) - header));
}

void reply_map_close(struct exec *x, size_t mark, size_t pairs)
{
    uint8_t header[RESP_HEADER_MAX];

    out_insert(x->out, mark, header, (size_t)(resp_put_map(header, x->session->resp, pairs) - header));
}

void reply_bulk_blob(struct exec *x, struct blob *blob, struct slice value)
{
    out_commit(x->out, resp_put_bulk_header(out_room(x->out, RESP_HEADER_MAX), value.len));
    out_blob(x->out, blob, value);
    reply_raw(x, "\r\n", 2);
}

bool reply_err(struct exec *x, const char *text)
{
    return reply_error(x, "ERR %s", text);
}

bool reply_syntax_error(struct exec *x)
{
    return reply_error(x, "ERR syntax error");
}

bool reply_wrong_arity(struct exec *x, const char *command)
{
    return reply_error(x, "ERR wrong number of arguments for '%s' command", command);
}

bool reply_wrong_type(struct exec *x)
{
    return reply_error(x, "WRONGTYPE Operation against a key holding the wrong kind of value");
}

bool reply_not_integer(struct exec *x)
{
    return reply_error(x, "ERR value is not an integer or out of range");
}

/* Clients compare the text of redis, so more may only follow behind it. */
#define NO_ROOM "OOM command not allowed when used memory > 'maxmemory'."

const char *no_room_error(const struct exec *x)
{
    enum db_limit limit = x->local != NULL ? store_db_limit_reached(x->local) : DB_LIMIT_NONE;

    if (limit == DB_LIMIT_KEPT_MAX)
        return NO_ROOM " The kept keys of this database have used up its 'db-keep-memory'.";
    if (limit == DB_LIMIT_MAX)
        return NO_ROOM " The value is larger than the 'db-maxmemory' of this database.";
    if (x->local != NULL && store_keep_was_full(x->local))
        return NO_ROOM " The kept keys have used up their part of it, which is 'keep-memory'.";
    if (x->options != NULL && options_assume_noeviction(x->options))
        return NO_ROOM
            " The configuration is one for Redis and sets no 'maxmemory-policy', so nothing is evicted.";
    return NO_ROOM;
}

bool reply_store_refused(struct exec *x, enum store_status why)
{
    switch (why) {
    case STORE_OK: break;
    case STORE_TOO_BIG:
        counter_add(x->counters, too_large, 1);
        return reply_error(x, "ERR string exceeds maximum allowed size (max-item-size)");
    case STORE_NO_SPACE:
        counter_add(x->counters, oom_refused, 1);
        return reply_error(x, "%s", no_room_error(x));
    case STORE_LATE: reply_null(x); return false; /* the same reply as if a condition like NX had failed */
    }
    CHECK_UNREACHABLE();
}

void reply_raw(struct exec *x, const void *data, size_t len)
{
    out_append(x->out, data, len);
}

void reply_line(struct exec *x, const char *text)
{
    size_t len = strlen(text);
    uint8_t *p = out_room(x->out, len + 2);

    memcpy(p, text, len);
    memcpy(p + len, "\r\n", 2);
    out_commit(x->out, p + len + 2);
}
