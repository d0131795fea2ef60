/* stream_release.c - XNACK: a consumer gives entries back, so that others can claim them at once. */
#include "server/command/handlers.h"
#include "server/command/stream/stream_consumer.h"

struct release {
    /* What happens to the number of deliveries: the last one is not counted, it is counted, or the number
     * becomes the highest possible one. */
    enum { SILENT, FAIL, FATAL } mode;
    int64_t times; /* RETRYCOUNT replaces this number; -1: not given */
    bool force;    /* also entries that are not pending */
    uint32_t first, count;
};

static bool read_mode(struct exec *x, struct slice word, struct release *r)
{
    static const char *const modes[] = {[SILENT] = "silent", [FAIL] = "fail", [FATAL] = "fatal"};

    for (unsigned i = SILENT; i <= FATAL; i++) {
        r->mode = i;
        if (slice_is(word, modes[i]))
            return true;
    }
    return reply_err(x, "mode must be SILENT, FAIL, or FATAL");
}

/* Reads the option at argument *i, and moves *i to its last argument. */
static bool read_option(struct exec *x, const struct request *rq, uint32_t *i, struct release *r)
{
    bool more = *i + 1 < rq->argc;
    int64_t count;

    if (slice_is(rq->argv[*i], "force")) {
        r->force = true;
    } else if (more && slice_is(rq->argv[*i], "retrycount")) {
        if (!slice_to_i64(rq->argv[++*i], &r->times))
            return reply_not_integer(x);
        if (r->times < 0)
            return reply_err(x, "Invalid RETRYCOUNT value, must be >= 0");
    } else if (more && slice_is(rq->argv[*i], "ids")) {
        if (!slice_to_i64(rq->argv[++*i], &count) || count <= 0)
            return reply_err(x, "numids must be a positive integer");
        if (count >= rq->argc - *i)
            return reply_err(x, "number of IDs doesn't match numids");
        r->first = *i + 1;
        r->count = (uint32_t)count;
        *i += r->count;
    } else {
        return reply_error(x, "ERR Unrecognized XNACK option '%.*s'", EXEC_QUOTED(rq->argv[*i]));
    }
    return true;
}

static bool read_release(struct exec *x, const struct request *rq, struct release *r)
{
    struct stream_id id;

    *r = (struct release){.times = -1};
    if (!read_mode(x, rq->argv[3], r))
        return false;
    for (uint32_t i = 4; i < rq->argc; i++)
        if (!read_option(x, rq, &i, r))
            return false;
    for (uint32_t i = 0; i < r->count; i++)
        if (!read_stream_id(x, rq->argv[r->first + i], 0, &id))
            return false;
    return r->count > 0 || reply_err(x, "syntax error, expected IDS keyword");
}

static uint64_t times_after(const struct release *r, uint32_t times)
{
    if (r->times >= 0)
        return (uint64_t)r->times;
    if (r->mode == FATAL)
        return STREAM_TIMES_MAX;
    return times - (r->mode == SILENT && times > 0 && times < STREAM_TIMES_MAX);
}

/* Returns how many entries were released. Stops early if there is no memory. */
static int64_t release(const struct request *rq, const struct release *r, struct writing *w,
                       struct group_member *m)
{
    const struct stream_group *g = stream_group_find(w->image, rq->argv[2]);
    int64_t released = 0;

    for (uint32_t i = 0; i < r->count; i++) {
        const struct stream_pending *row;
        struct stream_id id = {0};
        uint64_t times;

        parse_stream_id(rq->argv[r->first + i], 0, &id);
        row = stream_pending_find(w->image, g, id);
        if (row == NULL && !(r->force && stream_has(w->image, id)))
            continue;
        times = times_after(r, row != NULL ? row->times : 0);
        if (released == 0 && !member_join_nobody(m, w, rq->argv[2]))
            break;
        w->changed = true;
        if (!member_release(m, id, times))
            break;
        stream_note_next_serial(w->image, m->consumer, m->serial);
        g = m->group;
        released++;
    }
    return released;
}

void cmd_xnack(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    enum store_status status;
    struct writing w;
    struct group_member m = {.w = &w};
    struct release r;
    int64_t released;

    if (!stream_open(x, &key, &w))
        return;
    if (stream_group_find(w.image, rq->argv[2]) == NULL) {
        stream_close(&w, NULL);
        reply_error(x, "NOGROUP No such key '%.*s' or consumer group '%.*s'", EXEC_QUOTED(rq->argv[1]),
                    EXEC_QUOTED(rq->argv[2]));
        return;
    }
    if (!read_release(x, rq, &r)) {
        stream_close(&w, NULL);
        return;
    }
    released = release(rq, &r, &w, &m);
    status = member_close(&m);
    reply_stored_count(x, m.is_stored && released > 0 ? STORE_OK : status, released);
}
