/* range.c - GETRANGE, SUBSTR, SETRANGE and APPEND: read and write parts of a value. */
#include "server/command/fills/fills.h"
#include "server/command/handlers.h"
#include "server/command/value.h"
#include "server/origin/old_values.h"

/* ---- reading ---- */

struct range {
    int64_t start, end; /* as the client sent them; negative numbers are counted from the end */
};

/* Returns the bytes from `start` to `end`, including both. */
static struct slice cut(struct slice value, struct range r)
{
    int64_t len = (int64_t)value.len;
    struct slice nothing = {value.data, 0};

    if (r.start < 0 && r.end < 0 && r.start > r.end)
        return nothing;
    r.start = r.start < 0 ? r.start + len : r.start;
    r.end = r.end < 0 ? r.end + len : r.end;
    r.start = r.start < 0 ? 0 : r.start;
    r.end = r.end < 0 ? 0 : r.end; /* an end before the first byte counts as the first byte, like in redis */
    r.end = r.end >= len ? len - 1 : r.end;
    if (r.start > r.end)
        return nothing;
    return (struct slice){value.data + r.start, (size_t)(r.end - r.start + 1)};
}

/* A pinned blob stays in memory until the reply was sent. So a small part of a blob is copied, and only a
 * large part is pinned. */
static void reply_part_of_blob(struct exec *x, struct store_peek *peek, struct slice part)
{
    if (part.len >= peek->blob->capacity / 4) {
        reply_bulk_blob(x, peek->blob, part);
        return;
    }
    reply_bulk(x, part);
    blob_unpin(&peek->blob);
}

void cmd_getrange(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    size_t mark = out_mark(x->out);
    struct store_peek peek;
    struct slice part;
    struct range r;
    bool shows = false, is_typed = false;

    if (!slice_to_i64(rq->argv[2], &r.start) || !slice_to_i64(rq->argv[3], &r.end)) {
        reply_not_integer(x);
        return;
    }
    for (;; out_rollback(x->out, mark)) {
        enum peek_status status = value_peek(x, &key, &peek);

        if (status == PEEK_MISS)
            break;
        part = cut((struct slice){peek.value, peek.len}, r);
        if (status == PEEK_BLOB) {
            if ((shows = state_shows(peek.state)))
                reply_part_of_blob(x, &peek, part);
            else
                blob_unpin(&peek.blob);
            is_typed = state_is_typed(peek.state);
            break;
        }
        reply_racy_bulk(x, part.data, part.len);
        if (store_peek_ok(&peek)) {
            shows = state_shows(peek.state);
            is_typed = state_is_typed(peek.state);
            break;
        }
    }
    count_lookup(x, shows, peek.expired);
    if (!shows)
        out_rollback(x->out, mark);
    if (is_typed)
        reply_wrong_type(x);
    else if (!shows)
        reply_bulk(x, (struct slice){NULL, 0});
}

/* ---- writing ---- */

/* Bytes at the beginning of a missing key may be a whole value that the client has loaded. */
static enum store_status write_at(struct exec *x, struct store_edit *edit, size_t offset, struct slice bytes)
{
    /* a new value may keep the buffer into which it was received */
    struct store_value item = {.head = bytes, .backing = x->backing};

    if (!fill_may_extend(x, edit))
        return STORE_OK;
    if (offset == 0 && !edit_shows(edit))
        return fill_string(x, edit, &item, FILL_IF_RULE);
    return store_edit_write(edit, offset, bytes);
}

void cmd_setrange(struct exec *x, struct request *rq)
{
    struct slice bytes = rq->argv[3];
    enum store_status status = STORE_OK;
    struct store_edit edit;
    size_t len;
    int64_t offset;

    if (!slice_to_i64(rq->argv[2], &offset)) {
        reply_not_integer(x);
        return;
    }
    if (offset < 0) {
        reply_error(x, "ERR offset is out of range");
        return;
    }
    if (bytes.len > 0 && !value_length_ok(x, (uint64_t)offset, bytes.len))
        return;
    exec_edit(x, rq, 1, &edit);
    if (old_value_is_gone(x, &edit) || refuse_typed(x, &edit))
        return;
    len = edit_value(&edit).len;
    if (bytes.len > 0) { /* an empty string changes nothing, not even the length */
        status = write_at(x, &edit, (size_t)offset, bytes);
        len = len > (size_t)offset + bytes.len ? len : (size_t)offset + bytes.len;
    }
    store_edit_end(&edit);
    reply_stored_count(x, status, (int64_t)len);
}

void cmd_append(struct exec *x, struct request *rq)
{
    enum store_status status;
    struct store_edit edit;
    size_t len;

    exec_edit(x, rq, 1, &edit);
    if (old_value_is_gone(x, &edit) || refuse_typed(x, &edit))
        return;
    if (!value_length_ok(x, edit_value(&edit).len, rq->argv[2].len)) {
        store_edit_end(&edit);
        return;
    }
    len = edit_value(&edit).len;
    status = write_at(x, &edit, len, rq->argv[2]);
    store_edit_end(&edit);
    reply_stored_count(x, status, (int64_t)(len + rq->argv[2].len));
}
