/* stream_groups.c - XGROUP, XACK, XPENDING, XCLAIM and XAUTOCLAIM: consumer groups, pending entries. */
#include <stdlib.h>

#include "protocol/resp.h"
#include "server/core/blocked_pops.h"
#include "server/command/handlers.h"
#include "server/command/stream/stream_consumer.h"

/* ---- XGROUP ---- */

static void no_such_group(struct exec *x, const struct request *rq)
{
    reply_error(x, "NOGROUP No such consumer group '%.*s' for key name '%.*s'", EXEC_QUOTED(rq->argv[3]),
                EXEC_QUOTED(rq->argv[2]));
}

/* Opens the stream that argument 2 names. Returns false if there is none. Then nothing is open, and the error
 * was sent. */
static bool open_there(struct exec *x, const struct request *rq, struct writing *w)
{
    struct key key = exec_key(x, rq, 2);

    if (!stream_open(x, &key, w))
        return false;
    if (stream_was_there(w))
        return true;
    stream_close(w, NULL);
    return reply_err(
        x, "The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use "
           "the MKSTREAM option to create an empty stream automatically.");
}

/* Opens the stream like open_there(), and finds the group that argument 3 names. */
static struct stream_group *open_group(struct exec *x, const struct request *rq, struct writing *w)
{
    struct stream_group *g;

    if (!open_there(x, rq, w))
        return NULL;
    if ((g = stream_group_find(w->image, rq->argv[3])) != NULL)
        return g;
    stream_close(w, NULL);
    no_such_group(x, rq);
    return NULL;
}

struct create_words {
    bool makes_stream;
    uint64_t read;
};

static bool read_create(struct exec *x, const struct request *rq, bool creates, struct create_words *c)
{
    int64_t read;

    *c = (struct create_words){.read = STREAM_READ_UNKNOWN};
    for (uint32_t i = 5; i < rq->argc; i++) {
        if (creates && slice_is(rq->argv[i], "mkstream")) {
            c->makes_stream = true;
        } else if (i + 1 < rq->argc && slice_is(rq->argv[i], "entriesread")) {
            if (!slice_to_i64(rq->argv[++i], &read))
                return reply_not_integer(x);
            if (read < -1)
                return reply_err(x, "value for ENTRIESREAD must be positive or -1");
            c->read = read < 0 ? STREAM_READ_UNKNOWN : (uint64_t)read;
        } else {
            return reply_error(
                x, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try XGROUP HELP.",
                EXEC_QUOTED(rq->argv[1]));
        }
    }
    return true;
}

/* Reads the ID after which a group continues. `$` is the last entry. If `ends` is true, `-` and `+` are also
 * allowed. */
static bool read_position(struct exec *x, const uint8_t *image, struct slice word, bool ends,
                          struct stream_id *id)
{
    if (slice_is(word, "$"))
        *id = stream_id_kept(stream_look(image)->last);
    else if (ends && slice_is(word, "-"))
        *id = (struct stream_id){0, 0};
    else if (ends && slice_is(word, "+"))
        *id = STREAM_ID_MAX;
    else
        return read_stream_id(x, word, 0, id);
    return true;
}

static void set_position(struct writing *w, struct stream_group *g, struct stream_id id, uint64_t read)
{
    stream_id_keep(g->last, id);
    g->read = halves_of(read);
    STEP(w->steps, group, g);
}

static void xgroup_create(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 2);
    struct stream_group *g;
    struct create_words c;
    struct stream_id id;
    struct writing w;

    if (!read_create(x, rq, true, &c) || !(c.makes_stream ? stream_open(x, &key, &w) : open_there(x, rq, &w)))
        return;
    if (!read_position(x, w.image, rq->argv[4], false, &id)) {
        stream_close(&w, NULL);
        return;
    }
    if (stream_group_find(w.image, rq->argv[3]) != NULL) {
        stream_close(&w, NULL);
        reply_error(x, "BUSYGROUP Consumer Group name already exists");
        return;
    }
    while ((g = stream_group_add(w.image, rq->argv[3])) == NULL)
        if (!stream_grow(&w, stream_group_wants(w.image, rq->argv[3])))
            break;
    if (g != NULL) {
        set_position(&w, g, id, c.read);
        w.changed = true;
    }
    reply_stored(x, stream_close(&w, "xgroup-create"));
}

static void xgroup_setid(struct exec *x, struct request *rq)
{
    struct stream_group *g;
    struct create_words c;
    struct stream_id id;
    struct writing w;

    if (!read_create(x, rq, false, &c) || (g = open_group(x, rq, &w)) == NULL)
        return;
    if (!read_position(x, w.image, rq->argv[4], true, &id)) {
        stream_close(&w, NULL);
        return;
    }
    set_position(&w, g, id, c.read);
    w.changed = true;
    reply_stored(x, stream_close(&w, "xgroup-setid"));
}

static void xgroup_destroy(struct exec *x, struct request *rq)
{
    struct stream_group *g;
    struct writing w;

    if (!open_there(x, rq, &w))
        return;
    g = stream_group_find(w.image, rq->argv[3]);
    if (g != NULL) {
        STEP(w.steps, no_group, g);
        stream_group_remove(w.image, g);
    }
    w.changed = g != NULL;
    stream_close(&w, "xgroup-destroy");
    reply_integer(x, g != NULL);
}

static void xgroup_createconsumer(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 2);
    const struct stream_consumer *c;
    struct stream_group *g;
    struct writing w;
    struct group_member m;

    if ((g = open_group(x, rq, &w)) == NULL)
        return;
    if ((c = stream_consumer_find(w.image, g, rq->argv[4])) != NULL && !stream_consumer_is_hidden(c)) {
        stream_close(&w, NULL);
        reply_integer(x, 0);
        return;
    }
    stream_close(&w, NULL);
    if (member_open(x, &key, rq->argv[3], rq->argv[4], &w, &m))
        reply_stored_count(x, member_close(&m), 1);
    else
        reply_store_refused(x, STORE_NO_SPACE);
}

static void xgroup_delconsumer(struct exec *x, struct request *rq)
{
    struct stream_consumer *c;
    struct stream_group *g;
    int64_t pending = 0;
    struct writing w;

    if ((g = open_group(x, rq, &w)) == NULL)
        return;
    if ((c = stream_consumer_find(w.image, g, rq->argv[4])) != NULL && !stream_consumer_is_hidden(c)) {
        pending = stream_consumer_pending(w.image, g, c);
        STEP(w.steps, no_consumer, g, c);
        stream_consumer_remove(w.image, g, c);
        w.changed = true;
    }
    stream_close(&w, "xgroup-delconsumer");
    reply_integer(x, pending);
}

static const struct subcommand xgroup_subcommands[] = {
    {"create", "xgroup|create", -5, xgroup_create},
    {"createconsumer", "xgroup|createconsumer", 5, xgroup_createconsumer},
    {"delconsumer", "xgroup|delconsumer", 5, xgroup_delconsumer},
    {"destroy", "xgroup|destroy", 4, xgroup_destroy},
    {"setid", "xgroup|setid", -5, xgroup_setid},
    {0},
};

static const char *const xgroup_help[] = {
    "CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <count>]",
    "    Create a group that reads the entries after this ID.",
    "CREATECONSUMER <key> <group> <consumer>",
    "    Add a consumer to a group. XREADGROUP does this, too.",
    "DELCONSUMER <key> <group> <consumer>",
    "    Remove a consumer and its pending entries.",
    "DESTROY <key> <group>",
    "    Remove a group.",
    "SETID <key> <group> <id|$> [ENTRIESREAD <count>]",
    "    Let a group continue after another ID.",
    NULL,
};

const struct command_family xgroup_family = {"XGROUP", "xgroup|help", xgroup_subcommands, xgroup_help};

/* ---- XACK ---- */

void cmd_xack(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    struct stream_group *g;
    struct stream_id id;
    int64_t removed = 0;
    struct writing w;

    for (uint32_t i = 3; i < rq->argc; i++)
        if (!read_stream_id(x, rq->argv[i], 0, &id))
            return;
    if (!stream_open(x, &key, &w))
        return;
    g = stream_group_find(w.image, rq->argv[2]);
    for (uint32_t i = 3; i < rq->argc && g != NULL; i++)
        removed += parse_stream_id(rq->argv[i], 0, &id) && stream_drop_pending(&w, g, id);
    w.changed = removed > 0;
    blocked_pops_spare(true);
    stream_close(&w, NULL);
    blocked_pops_spare(false);
    reply_integer(x, removed);
}

/* ---- XPENDING ---- */

static uint64_t idle_of(const struct exec *x, const struct stream_pending *row)
{
    uint64_t now = stream_now(x), delivered = halves_join(row->delivered);

    return delivered < now ? now - delivered : 0;
}

static void reply_summary(struct exec *x, uint8_t *image, const struct stream_group *g)
{
    struct stream_rows first = {0, 0}, last;
    const struct stream_consumer *c = NULL;
    size_t mark, some = 0;

    reply_array(x, 4);
    reply_integer(x, g->pending);
    if (g->pending == 0) {
        reply_null(x);
        reply_null(x);
        reply_null_array(x);
        return;
    }
    last = stream_rows_last(image, g);
    reply_stream_id(x, stream_id_kept(stream_rows_next(image, g, &first)->id));
    reply_stream_id(x, stream_id_kept(stream_rows_next(image, g, &last)->id));
    mark = reply_array_open(x);
    while ((c = stream_consumer_next(image, g, c)) != NULL) {
        uint32_t pending = stream_consumer_pending(image, g, c);
        uint8_t digits[ELEMENT_DIGITS];

        if (pending == 0)
            continue;
        reply_array(x, 2);
        reply_bulk(x, stream_consumer_name(c));
        reply_bulk(x, (struct slice){digits, i64_to_text(digits, pending)});
        some++;
    }
    reply_array_close(x, mark, some);
}

struct pending_words {
    struct stream_id range[2];
    uint64_t idle_ms;
    int64_t count;
    const struct slice *consumer; /* NULL: all consumers */
};

/* Reads the arguments [IDLE ms] start end count [consumer]. */
static bool read_pending(struct exec *x, const struct request *rq, struct pending_words *p)
{
    uint32_t at = 3;
    int64_t idle = 0;

    *p = (struct pending_words){0};
    if (slice_is(rq->argv[3], "idle")) {
        if (!slice_to_i64(rq->argv[4], &idle))
            return reply_not_integer(x);
        at = 5;
    }
    if (rq->argc < at + 3 || rq->argc > at + 4)
        return reply_syntax_error(x);
    if (!slice_to_i64(rq->argv[at + 2], &p->count))
        return reply_not_integer(x);
    p->idle_ms = idle > 0 ? (uint64_t)idle : 0;
    p->consumer = rq->argc == at + 4 ? &rq->argv[at + 3] : NULL;
    return read_stream_range(x, rq->argv[at], rq->argv[at + 1], p->range);
}

static void reply_pending(struct exec *x, uint8_t *image, const struct stream_group *g,
                          const struct pending_words *p)
{
    struct stream_consumer *only = p->consumer != NULL ? stream_consumer_find(image, g, *p->consumer) : NULL;
    struct stream_own_rows own = {}; /* a consumer that does not exist has no rows */
    struct stream_rows at = stream_rows_from(image, g, p->range[0]);
    size_t mark = reply_array_open(x);
    const struct stream_pending *row;
    int64_t count = 0;

    if (only != NULL) {
        stream_own_rows_prepare(image, g, only);
        own = stream_own_rows_from(image, g, only, p->range[0]);
    }
    while (count < p->count && (row = p->consumer != NULL ? stream_own_rows_next(image, g, &own)
                                                          : stream_rows_next(image, g, &at)) != NULL) {
        const struct stream_consumer *c = stream_consumer_at(image, g, row->consumer);
        bool released = stream_pending_is_released(image, g, row);

        if (stream_id_compare(stream_id_kept(row->id), p->range[1]) > 0)
            break;
        if (released ? p->consumer != NULL : idle_of(x, row) < p->idle_ms)
            continue;
        reply_array(x, 4);
        reply_stream_id(x, stream_id_kept(row->id));
        reply_bulk(x, stream_consumer_name(c));
        reply_integer(x, released ? -1 : (int64_t)idle_of(x, row));
        reply_integer(x, stream_pending_times(row));
        count++;
    }
    reply_array_close(x, mark, (size_t)count);
}

void cmd_xpending(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    const struct stream_group *g;
    struct pending_words p;
    struct writing w;

    if (rq->argc != 3 && (rq->argc < 6 || rq->argc > 9)) {
        reply_syntax_error(x);
        return;
    }
    if ((rq->argc > 3 && !read_pending(x, rq, &p)) || !stream_open(x, &key, &w))
        return;
    if ((g = stream_group_find(w.image, rq->argv[2])) == NULL)
        reply_error(x, "NOGROUP No such key '%.*s' or consumer group '%.*s'", EXEC_QUOTED(rq->argv[1]),
                    EXEC_QUOTED(rq->argv[2]));
    else if (rq->argc == 3)
        reply_summary(x, w.image, g);
    else
        reply_pending(x, w.image, g, &p);
    stream_close(&w, NULL);
}

/* ---- claiming ---- */

struct claim {
    uint64_t idle_ms;
    uint64_t delivered; /* the delivery time to store */
    int64_t times;      /* the number of deliveries to store; -1: add one */
    bool force, just_id;
    struct stream_id last; /* the group has read up to this entry */
};

/* Opens the stream and the consumer that claims entries. Returns false if it has replied with an error. */
static bool open_claimer(struct exec *x, const struct request *rq, struct writing *w, struct group_member *m)
{
    struct key key = exec_key(x, rq, 1);
    struct reading r;
    bool there;

    if (reading_open(x, &key, COLLECTION_STREAM, &r) == ACCESS_REFUSED)
        return false;
    there = r.image != NULL && stream_group_look(r.image, rq->argv[2]) != NULL;
    reading_close(&r);
    if (there && member_open(x, &key, rq->argv[2], rq->argv[3], w, m))
        return true;
    if (there)
        reply_store_refused(x, STORE_NO_SPACE);
    else
        reply_error(x, "NOGROUP No such key '%.*s' or consumer group '%.*s'", EXEC_QUOTED(rq->argv[1]),
                    EXEC_QUOTED(rq->argv[2]));
    return false;
}

/* Gives a pending entry to the consumer, and writes it to the reply. Returns false if the entry stays with
 * its old consumer. */
static bool claim(struct exec *x, struct group_member *m, struct stream_id id, const struct claim *c)
{
    struct stream_pending *row = stream_pending_find(m->w->image, m->group, id);
    uint64_t times = row != NULL ? row->times : 1; /* as in Redis, FORCE counts as a delivery */

    if (row == NULL ? !c->force
                    : idle_of(x, row) < c->idle_ms && !stream_pending_is_released(m->w->image, m->group, row))
        return false;
    if (!member_take_over(m, id, c->delivered, c->times >= 0 ? (uint64_t)c->times : times + !c->just_id))
        return false;
    m->consumer->active = halves_of(stream_now(x));
    if (c->just_id)
        reply_stream_id(x, id);
    else
        reply_stream_one(x, m->w->image, id);
    return true;
}

/* Stores the claims. If the store refuses them, replaces the reply since `mark` by an error, and returns
 * false. */
static bool close_claimer(struct exec *x, struct group_member *m, size_t mark)
{
    enum store_status status = member_close(m);

    if (m->is_stored)
        return true;
    out_rollback(x->out, mark);
    return reply_store_refused(x, status);
}

static bool read_number(struct exec *x, struct slice word, const char *wrong, int64_t *number)
{
    return slice_to_i64(word, number) || reply_err(x, wrong);
}

static bool read_claim_words(struct exec *x, const struct request *rq, uint32_t i, struct claim *c)
{
    uint64_t now = stream_now(x);
    int64_t time = (int64_t)now, idle = 0;

    for (; i < rq->argc; i++) {
        bool more = i + 1 < rq->argc;

        if (slice_is(rq->argv[i], "force")) {
            c->force = true;
        } else if (slice_is(rq->argv[i], "justid")) {
            c->just_id = true;
        } else if (more && slice_is(rq->argv[i], "idle")) {
            if (!read_number(x, rq->argv[++i], "Invalid IDLE option argument for XCLAIM", &idle))
                return false;
            time = idle >= 0 && (uint64_t)idle <= now ? (int64_t)now - idle : (int64_t)now;
        } else if (more && slice_is(rq->argv[i], "time")) {
            if (!read_number(x, rq->argv[++i], "Invalid TIME option argument for XCLAIM", &time))
                return false;
        } else if (more && slice_is(rq->argv[i], "retrycount")) {
            if (!read_number(x, rq->argv[++i], "Invalid RETRYCOUNT option argument for XCLAIM", &c->times))
                return false;
        } else if (more && slice_is(rq->argv[i], "lastid")) {
            if (!read_stream_id(x, rq->argv[++i], 0, &c->last))
                return false;
        } else {
            return reply_error(x, "ERR Unrecognized XCLAIM option '%.*s'", EXEC_QUOTED(rq->argv[i]));
        }
    }
    c->delivered = time >= 0 && (uint64_t)time <= now ? (uint64_t)time : now;
    return true;
}

static bool read_idle(struct exec *x, struct slice word, const char *wrong, struct claim *c)
{
    int64_t idle;

    if (!read_number(x, word, wrong, &idle))
        return false;
    c->idle_ms = idle > 0 ? (uint64_t)idle : 0;
    return true;
}

void cmd_xclaim(struct exec *x, struct request *rq)
{
    struct claim c = {.times = -1};
    uint32_t ids = 5, count = 0;
    struct stream_id id;
    struct writing w;
    struct group_member m;
    size_t mark;

    while (ids < rq->argc && parse_stream_id(rq->argv[ids], 0, &id))
        ids++;
    if (!read_idle(x, rq->argv[4], "Invalid min-idle-time argument for XCLAIM", &c) ||
        !read_claim_words(x, rq, ids, &c) || !open_claimer(x, rq, &w, &m))
        return;
    if (stream_id_compare(c.last, stream_id_kept(m.group->last)) > 0)
        stream_id_keep(m.group->last, c.last);
    mark = reply_array_open(x);
    for (uint32_t i = 5; i < ids; i++) {
        if (!parse_stream_id(rq->argv[i], 0, &id))
            continue;
        if (stream_has(m.w->image, id))
            count += claim(x, &m, id, &c);
        else
            stream_drop_pending(m.w, m.group, id);
    }
    reply_array_close(x, mark, count);
    close_claimer(x, &m, mark);
}

struct autoclaim {
    struct claim claim;
    struct stream_id start;
    int64_t count;
};

static bool read_autoclaim(struct exec *x, const struct request *rq, struct autoclaim *a)
{
    enum { COUNT_MAX = 1 << 24 };

    *a = (struct autoclaim){.claim = {.times = -1, .delivered = stream_now(x)}, .count = 100};
    if (!read_idle(x, rq->argv[4], "Invalid min-idle-time argument for XAUTOCLAIM", &a->claim) ||
        !read_stream_start(x, rq->argv[5], &a->start))
        return false;
    for (uint32_t i = 6; i < rq->argc; i++) {
        if (slice_is(rq->argv[i], "justid")) {
            a->claim.just_id = true;
        } else if (i + 1 < rq->argc && slice_is(rq->argv[i], "count")) {
            if (!slice_to_i64(rq->argv[++i], &a->count) || a->count < 1 || a->count > COUNT_MAX)
                return reply_err(x, "COUNT must be > 0");
        } else {
            return reply_syntax_error(x);
        }
    }
    return true;
}

/* Inserts the ID for the next call at the beginning of the reply. */
static void put_cursor(struct exec *x, size_t mark, struct stream_id next)
{
    uint8_t text[STREAM_ID_TEXT], head[RESP_HEADER_MAX + RESP_BULK_MAX(STREAM_ID_TEXT)];
    struct slice id = {text, stream_id_print(text, next)};

    out_insert(x->out, mark, head, (size_t)(resp_put_bulk(resp_put_array(head, 3), id) - head));
}

/* Goes through the pending entries until enough were claimed. The reply says where the next call should
 * continue. It also lists the entries that were removed from the stream. */
void cmd_xautoclaim(struct exec *x, struct request *rq)
{
    enum { TRIES = 10 }; /* how many rows are read for each entry that the client wants */
    struct stream_id next, *gone;
    int64_t tries, gone_len = 0, claimed = 0;
    struct stream_pending *row;
    struct stream_rows at;
    struct autoclaim a;
    struct writing w;
    struct group_member m;
    size_t mark;

    if (!read_autoclaim(x, rq, &a) || !open_claimer(x, rq, &w, &m))
        return;
    if ((uint64_t)a.count > m.group->pending)
        a.count = (int64_t)m.group->pending;
    gone = malloc(((size_t)a.count + 1) * sizeof *gone);
    tries = a.count * TRIES;
    next = a.start;
    mark = reply_array_open(x);
    while (gone != NULL) {
        at = stream_rows_from(m.w->image, m.group, next);
        if ((row = stream_rows_next(m.w->image, m.group, &at)) == NULL) {
            next = (struct stream_id){0, 0};
            break;
        }
        next = stream_id_kept(row->id);
        if (claimed + gone_len == a.count || tries-- == 0)
            break;
        if (stream_has(m.w->image, next)) {
            claimed += claim(x, &m, next, &a.claim);
        } else {
            stream_drop_pending(m.w, m.group, next);
            gone[gone_len++] = next;
        }
        stream_id_up(&next);
    }
    reply_array_close(x, mark, (size_t)claimed);
    if (close_claimer(x, &m, mark)) {
        put_cursor(x, mark, next);
        reply_array(x, (size_t)gone_len);
        for (int64_t i = 0; i < gone_len; i++)
            reply_stream_id(x, gone[i]);
    }
    free(gone);
}
