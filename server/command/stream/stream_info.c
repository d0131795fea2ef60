/* stream_info.c - XINFO: shows details of a stream, its groups and their consumers. */
#include "server/command/handlers.h"
#include "server/command/stream/stream_consumer.h"

/* Opens the stream that argument 2 names. Returns false, and replies with an error, if there is none. */
static bool open_stream(struct exec *x, const struct request *rq, struct writing *w)
{
    struct key key = exec_key(x, rq, 2);

    if (!stream_open(x, &key, w))
        return false;
    if (stream_was_there(w))
        return true;
    stream_close(w, NULL);
    return reply_error(x, "ERR no such key");
}

static void reply_number(struct exec *x, const char *name, uint64_t number)
{
    reply_text(x, name);
    if (number == STREAM_READ_UNKNOWN)
        reply_null(x);
    else
        reply_integer(x, (int64_t)number);
}

static void reply_id(struct exec *x, const char *name, struct stream_id id)
{
    reply_text(x, name);
    reply_stream_id(x, id);
}

/* ---- XINFO STREAM ---- */

static void reply_end(struct exec *x, const char *name, const uint8_t *image, bool back)
{
    reply_text(x, name);
    if (!reply_stream_one(x, image, stream_end_id(image, back)))
        reply_null(x);
}

/* Writes the facts about the stream. redis reports the nodes of a radix tree, and Corral reports its chunks
 * instead. */
static void reply_head(struct exec *x, const uint8_t *image)
{
    const struct stream *s = stream_look(image);

    reply_number(x, "length", s->count);
    reply_number(x, "radix-tree-keys", s->chunks.len);
    reply_number(x, "radix-tree-nodes", s->chunks.len + 1);
    reply_id(x, "last-generated-id", stream_id_kept(s->last));
    reply_id(x, "max-deleted-entry-id", stream_id_kept(s->deleted));
    reply_number(x, "entries-added", s->added);
    reply_id(x, "recorded-first-entry-id", stream_end_id(image, false));
}

static void reply_full_pending(struct exec *x, uint8_t *image, const struct stream_group *g,
                               const struct stream_consumer *only, uint64_t most)
{
    struct stream_rows at = {0, 0};
    const struct stream_pending *row;
    uint64_t count = 0;
    size_t mark;

    reply_text(x, "pending");
    mark = reply_array_open(x);
    while (count < most && (row = stream_rows_next(image, g, &at)) != NULL) {
        bool released = stream_pending_is_released(image, g, row);

        if (only != NULL && (released || row->consumer != only->number))
            continue;
        reply_array(x, only != NULL ? 3 : 4);
        reply_stream_id(x, stream_id_kept(row->id));
        if (only == NULL)
            reply_bulk(x, stream_consumer_name(stream_consumer_at(image, g, row->consumer)));
        reply_integer(x, released ? 0 : (int64_t)halves_join(row->delivered));
        reply_integer(x, stream_pending_times(row));
        count++;
    }
    reply_array_close(x, mark, count);
}

static int64_t active_of(const struct stream_consumer *c)
{
    uint64_t active = halves_join(c->active);

    return active != 0 ? (int64_t)active : -1;
}

static void reply_full_group(struct exec *x, uint8_t *image, const struct stream_group *g, uint64_t most)
{
    uint32_t released = stream_group_released(image, g);
    const struct stream_consumer *c = NULL;

    reply_map(x, 7 + (released > 0));
    reply_text(x, "name");
    reply_bulk(x, stream_group_name(g));
    reply_id(x, "last-delivered-id", stream_id_kept(g->last));
    reply_number(x, "entries-read", halves_join(g->read));
    reply_number(x, "lag", stream_group_lag(image, g));
    reply_number(x, "pel-count", g->pending);
    if (released > 0) /* clients from before XNACK refuse a reply with this field */
        reply_number(x, "nacked-count", released);
    reply_full_pending(x, image, g, NULL, most);
    reply_text(x, "consumers");
    reply_array(x, stream_group_consumers(image, g));
    while ((c = stream_consumer_next(image, g, c)) != NULL) {
        if (stream_consumer_is_hidden(c))
            continue;
        reply_map(x, 5);
        reply_text(x, "name");
        reply_bulk(x, stream_consumer_name(c));
        reply_number(x, "seen-time", halves_join(c->seen));
        reply_text(x, "active-time");
        reply_integer(x, active_of(c));
        reply_number(x, "pel-count", stream_consumer_pending(image, g, c));
        reply_full_pending(x, image, g, c, most);
    }
}

static void reply_full(struct exec *x, uint8_t *image, uint64_t most)
{
    const struct stream_id all[2] = {{0, 0}, STREAM_ID_MAX};
    const struct stream_group *g = NULL;

    reply_map(x, 9);
    reply_head(x, image);
    reply_text(x, "entries");
    reply_stream_range(x, image, all, most, false);
    reply_text(x, "groups");
    reply_array(x, stream_look(image)->groups_len);
    while ((g = stream_group_next(image, g)) != NULL)
        reply_full_group(x, image, g, most);
}

/* Reads FULL [COUNT n]. Without COUNT, the reply contains up to 10 elements of each list. */
static bool read_full(struct exec *x, const struct request *rq, uint64_t *most)
{
    int64_t count = 10;

    if ((rq->argc != 4 && rq->argc != 6) || !slice_is(rq->argv[3], "full") ||
        (rq->argc == 6 && !slice_is(rq->argv[4], "count")))
        return reply_error(x,
                           "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try XINFO HELP.",
                           EXEC_QUOTED(rq->argv[1]));
    if (rq->argc == 6 && !slice_to_i64(rq->argv[5], &count))
        return reply_not_integer(x);
    *most = count > 0 ? (uint64_t)count : count < 0 ? 10 : UINT64_MAX;
    return true;
}

static void xinfo_stream(struct exec *x, struct request *rq)
{
    uint64_t most = 0;
    struct writing w;

    if ((rq->argc > 3 && !read_full(x, rq, &most)) || !open_stream(x, rq, &w))
        return;
    if (most > 0) {
        reply_full(x, w.image, most);
    } else {
        reply_map(x, 10);
        reply_head(x, w.image);
        reply_number(x, "groups", stream_look(w.image)->groups_len);
        reply_end(x, "first-entry", w.image, false);
        reply_end(x, "last-entry", w.image, true);
    }
    stream_close(&w, NULL);
}

/* ---- XINFO GROUPS, XINFO CONSUMERS ---- */

static void xinfo_groups(struct exec *x, struct request *rq)
{
    const struct stream_group *g = NULL;
    struct writing w;

    if (!open_stream(x, rq, &w))
        return;
    reply_array(x, stream_look(w.image)->groups_len);
    while ((g = stream_group_next(w.image, g)) != NULL) {
        reply_map(x, 6);
        reply_text(x, "name");
        reply_bulk(x, stream_group_name(g));
        reply_number(x, "consumers", stream_group_consumers(w.image, g));
        reply_number(x, "pending", g->pending);
        reply_id(x, "last-delivered-id", stream_id_kept(g->last));
        reply_number(x, "entries-read", halves_join(g->read));
        reply_number(x, "lag", stream_group_lag(w.image, g));
    }
    stream_close(&w, NULL);
}

static int64_t since_unix(const struct exec *x, uint64_t then)
{
    uint64_t now = stream_now(x);

    return then == 0 ? -1 : then < now ? (int64_t)(now - then) : 0;
}

static void xinfo_consumers(struct exec *x, struct request *rq)
{
    const struct stream_consumer *c = NULL;
    const struct stream_group *g;
    struct writing w;

    if (!open_stream(x, rq, &w))
        return;
    if ((g = stream_group_look(w.image, rq->argv[3])) == NULL)
        reply_error(x, "NOGROUP No such consumer group '%.*s' for key name '%.*s'", EXEC_QUOTED(rq->argv[3]),
                    EXEC_QUOTED(rq->argv[2]));
    else
        reply_array(x, stream_group_consumers(w.image, g));
    while (g != NULL && (c = stream_consumer_next(w.image, g, c)) != NULL) {
        if (stream_consumer_is_hidden(c))
            continue;
        reply_map(x, 4);
        reply_text(x, "name");
        reply_bulk(x, stream_consumer_name(c));
        reply_number(x, "pending", stream_consumer_pending(w.image, g, c));
        reply_text(x, "idle");
        reply_integer(x, since_unix(x, halves_join(c->seen)));
        reply_text(x, "inactive");
        reply_integer(x, since_unix(x, halves_join(c->active)));
    }
    stream_close(&w, NULL);
}

static const struct subcommand xinfo_subcommands[] = {
    {"consumers", "xinfo|consumers", 4, xinfo_consumers},
    {"groups", "xinfo|groups", 3, xinfo_groups},
    {"stream", "xinfo|stream", -3, xinfo_stream},
    {0},
};

static const char *const xinfo_help[] = {
    "CONSUMERS <key> <group>",
    "    Lists the consumers of a group.",
    "GROUPS <key>",
    "    Lists the groups of a stream.",
    "STREAM <key> [FULL [COUNT <count>]]",
    "    Describes the stream. With FULL, also its entries, groups and consumers.",
    NULL,
};

const struct command_family xinfo_family = {"XINFO", "xinfo|help", xinfo_subcommands, xinfo_help};
