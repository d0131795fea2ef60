/* stream_read.c - XREAD and XREADGROUP: read the entries after an ID, or wait for new ones. */
#include <stdlib.h>

#include "server/core/blocked_pops.h"
#include "server/command/collection/blocking.h"
#include "server/command/handlers.h"
#include "server/command/stream/stream_idle.h"

struct wish {
    uint64_t count; /* maximum number of entries from each stream */
    bool has_group, no_ack;
    struct slice group, consumer;
    bool claims; /* pending entries that have been idle for `idle_ms` come before the new ones */
    uint64_t idle_ms;
    bool blocks;
    span timeout;
    /* the argument of the first key, and the number of keys; the same number of IDs follows */
    uint32_t first, streams;
};

/* ---- parsing the request ---- */

static bool read_timeout(struct exec *x, struct slice word, span *timeout)
{
    if (!slice_to_i64(word, &timeout->ms))
        return reply_err(x, "timeout is not an integer or out of range");
    if (timeout->ms < 0)
        return reply_err(x, "timeout is negative");
    return timeout->ms <= INT64_MAX - x->steady.ms || reply_err(x, "timeout is out of range");
}

static bool read_count(struct exec *x, struct slice word, uint64_t *most)
{
    int64_t count;

    if (!slice_to_i64(word, &count))
        return reply_not_integer(x);
    *most = count > 0 ? (uint64_t)count : UINT64_MAX;
    return true;
}

static bool read_claim(struct exec *x, struct slice word, bool of_group, struct wish *w)
{
    int64_t ms;

    if (!of_group)
        return reply_err(x, "The CLAIM option is only supported by XREADGROUP. You called XREAD instead.");
    if (!slice_to_i64(word, &ms))
        return reply_err(x, "min-idle-time is not an integer or out of range");
    w->claims = true;
    w->idle_ms = (uint64_t)ms;
    return ms >= 0 || reply_err(x, "min-idle-time must be a positive integer");
}

/* Reads the options before STREAMS. */
static bool read_options(struct exec *x, const struct request *rq, bool of_group, struct wish *w)
{
    for (uint32_t i = 1; i < rq->argc; i++) {
        uint32_t left = rq->argc - 1 - i;

        if (slice_is(rq->argv[i], "block") && left > 0) {
            w->blocks = true;
            if (!read_timeout(x, rq->argv[++i], &w->timeout))
                return false;
        } else if (slice_is(rq->argv[i], "count") && left > 0) {
            if (!read_count(x, rq->argv[++i], &w->count))
                return false;
        } else if (slice_is(rq->argv[i], "claim") && left > 0) {
            if (!read_claim(x, rq->argv[++i], of_group, w))
                return false;
        } else if (slice_is(rq->argv[i], "streams") && left > 0) {
            w->first = i + 1;
            w->streams = left / 2;
            return true;
        } else if (slice_is(rq->argv[i], "group") && left > 1) {
            if (!of_group)
                return reply_err(
                    x, "The GROUP option is only supported by XREADGROUP. You called XREAD instead.");
            w->has_group = true;
            w->group = rq->argv[i + 1];
            w->consumer = rq->argv[i + 2];
            i += 2;
        } else if (slice_is(rq->argv[i], "noack")) {
            if (!of_group)
                return reply_err(
                    x, "The NOACK option is only supported by XREADGROUP. You called XREAD instead.");
            w->no_ack = true;
        } else {
            break;
        }
    }
    return reply_syntax_error(x);
}

static bool read_wish(struct exec *x, const struct request *rq, bool of_group, struct wish *w)
{
    *w = (struct wish){.count = UINT64_MAX};
    if (!read_options(x, rq, of_group, w))
        return false;
    if ((rq->argc - w->first) % 2 != 0)
        return reply_error(
            x, "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.");
    return !of_group || w->has_group || reply_err(x, "Missing GROUP option for XREADGROUP");
}

static struct slice id_of(const struct request *rq, const struct wish *w, uint32_t i)
{
    return rq->argv[w->first + w->streams + i];
}

/* ---- XREAD ---- */

/* Calculates the ID after which the client wants to read. Returns false if it has replied with an error. */
static bool behind(struct exec *x, const struct key *key, struct slice word, struct stream_id *id)
{
    bool last = slice_is(word, "+");
    struct reading r;

    if (slice_is(word, ">"))
        return reply_err(x, "The > ID can be specified only when calling XREADGROUP using the GROUP <group> "
                            "<consumer> option.");
    /* if the client is already waiting, it continues to wait even if the key now holds another type */
    if (!last && !slice_is(word, "$"))
        return read_stream_id(x, word, 0, id) &&
               (x->for_waiting_client || !holds_other(x, key, COLLECTION_STREAM));
    *id = (struct stream_id){0, 0};
    if (reading_reopen(x, key, COLLECTION_STREAM, &r) == ACCESS_REFUSED)
        return false;
    if (r.image != NULL && last && stream_look(r.image)->count > 0) {
        *id = stream_end_id(r.image, true);
        stream_id_down(id);
    } else if (r.image != NULL) {
        *id = stream_id_kept(stream_look(r.image)->last);
    }
    reading_close(&r);
    return true;
}

/* Replies with a stream and its entries after an ID. Returns false if there are none. Then no reply was
 * written. */
static bool reply_behind(struct exec *x, const struct request *rq, const struct wish *w, uint32_t i,
                         struct stream_id id)
{
    struct key key = exec_key(x, rq, w->first + i);
    struct stream_id range[2] = {id, STREAM_ID_MAX};
    struct reading r;
    bool some;

    if (!stream_id_up(&range[0]) || reading_try(x, &key, COLLECTION_STREAM, &r) != ACCESS_FOUND)
        return false;
    if ((some = stream_id_compare(stream_end_id(r.image, true), id) > 0)) {
        if (x->session->resp == 2)
            reply_array(x, 2);
        reply_bulk(x, rq->argv[w->first + i]);
        reply_stream_range(x, r.image, range, w->count, false);
    }
    reading_close(&r);
    return some;
}

/* Ends the list of streams: a map in RESP3, and an array of pairs in RESP2. */
static void close_streams(struct exec *x, size_t mark, size_t streams)
{
    if (x->session->resp == 2)
        reply_array_close(x, mark, streams);
    else
        reply_map_close(x, mark, streams);
}

static bool read_streams(struct exec *x, const struct request *rq, const void *arg)
{
    const struct wish *w = arg;
    size_t mark = reply_array_open(x);
    uint32_t found = 0;

    /* the first pass only checks whether all streams can be read */
    for (unsigned replies = w->streams == 1; replies < 2; replies++) {
        for (uint32_t i = 0; i < w->streams; i++) {
            struct key key = exec_key(x, rq, w->first + i);
            struct stream_id id;

            if (!behind(x, &key, id_of(rq, w, i), &id))
                return true;
            found += replies && reply_behind(x, rq, w, i, id);
        }
    }
    if (found > 0)
        close_streams(x, mark, found);
    return found > 0;
}

/* ---- XREADGROUP ---- */

static bool is_new(struct slice word)
{
    return slice_is(word, ">");
}

/* Checks everything that could be wrong before any entry is given to the consumer. */
static bool may_read_groups(struct exec *x, const struct request *rq, const struct wish *w)
{
    struct stream_id id;

    for (uint32_t i = 0; i < w->streams; i++) {
        struct slice word = id_of(rq, w, i), name = rq->argv[w->first + i];
        struct key key = exec_key(x, rq, w->first + i);
        struct reading r;
        bool there;

        if (reading_reopen(x, &key, COLLECTION_STREAM, &r) == ACCESS_REFUSED)
            return false;
        there = r.image != NULL && stream_group_look(r.image, w->group) != NULL;
        reading_close(&r);
        if (!there)
            return reply_error(
                x, "NOGROUP No such key '%.*s' or consumer group '%.*s' in XREADGROUP with GROUP option",
                EXEC_QUOTED(name), EXEC_QUOTED(w->group));
        if (slice_is(word, "$") || slice_is(word, "+"))
            return reply_error(
                x,
                "ERR The %c ID is meaningless in the context of XREADGROUP: you want to read the "
                "history of this consumer by specifying a proper ID, or use the > ID to get new "
                "messages. The %c ID would just return an empty result set.",
                word.data[0], word.data[0]);
        if (!is_new(word) && !read_stream_id(x, word, 0, &id))
            return false;
    }
    return true;
}

/* Replies with the pending entries of the consumer after an ID. If an entry was removed from the stream, it
 * has no fields. */
static void reply_history(struct exec *x, struct group_member *m, struct stream_id id, uint64_t most)
{
    size_t mark = reply_array_open(x);
    struct stream_own_rows own;
    struct stream_pending *row;
    uint64_t count = 0;

    if (stream_id_up(&id)) {
        stream_own_rows_prepare(m->w->image, m->group, m->consumer);
        own = stream_own_rows_from(m->w->image, m->group, m->consumer, id);
        while (count < most && (row = stream_own_rows_next(m->w->image, m->group, &own)) != NULL) {
            if (stream_pending_is_released(m->w->image, m->group, row))
                continue;
            count++;
            if (reply_stream_one(x, m->w->image, stream_id_kept(row->id))) {
                row->delivered = halves_of(stream_now(x));
                row->times = stream_times_kept((uint64_t)row->times + 1);
                STEP(m->w->steps, pending, m->group, m->consumer, row);
                m->w->changed = true;
                continue;
            }
            reply_array(x, 2);
            reply_stream_id(x, stream_id_kept(row->id));
            reply_null_array(x);
        }
    }
    reply_array_close(x, mark, count);
}

/* Replies with entries that no consumer of the group has got yet, after those that it claims. An entry is
 * written only after it was noted as pending. Returns how many entries there were. */
static uint64_t give_new(struct exec *x, struct group_member *m, const struct wish *w)
{
    size_t mark = reply_array_open(x);
    struct stream_id from = stream_id_kept(m->group->last);
    struct stream_walk walk;
    uint64_t count = w->claims ? stream_idle_claim(x, m, w->idle_ms, w->count) : 0;
    bool has_next = stream_id_up(&from);

    stream_walk_begin(&walk, m->w->image, from, false);
    while (has_next && count < w->count && stream_walk_next(&walk)) {
        if (!w->no_ack && !member_give(m, walk.id))
            break;
        walk.image = m->w->image; /* the image may have moved */
        m->consumer->active = halves_of(stream_now(x));
        member_note_read(m, walk.id);
        if (w->claims)
            reply_claimed_entry(x, &walk, 0, 0);
        else
            reply_stream_entry(x, &walk);
        count++;
    }
    if (count > 0)
        reply_array_close(x, mark, count);
    return count;
}

/* Returns after how many ms the request can be answered from this stream if nobody changes it: 0 if it can be
 * answered now, and UINT64_MAX for never. */
static uint64_t wait_ms(struct exec *x, const struct key *key, const struct wish *w)
{
    const struct stream_group *g;
    struct reading r;
    uint64_t ms = 0;

    if (reading_retry(x, key, COLLECTION_STREAM, &r) != ACCESS_FOUND)
        return 0;
    g = stream_group_look(r.image, w->group);
    if (g != NULL && stream_id_compare(stream_end_id(r.image, true), stream_id_kept(g->last)) <= 0)
        ms = w->claims ? stream_idle_wait_ms(x, r.image, g, w->idle_ms) : UINT64_MAX;
    reading_close(&r);
    return ms;
}

/* Returns true if the client is waiting and there is still nothing new. The request of a waiting client is
 * executed after each change of the stream, and must change nothing in this case. */
static bool must_keep_waiting(struct exec *x, const struct key *key, const struct wish *w)
{
    return x->for_waiting_client && wait_ms(x, key, w) > 0;
}

/* Replies with one of the streams. Returns how many streams were written: 0 if there is nothing new. If an
 * entry could not be noted as pending, *status contains the reason. */
static uint32_t read_group(struct exec *x, const struct request *rq, const struct wish *w, uint32_t i,
                           enum store_status *status)
{
    struct slice word = id_of(rq, w, i);
    struct key key = exec_key(x, rq, w->first + i);
    size_t mark = out_mark(x->out);
    struct stream_id id;
    struct writing writing;
    struct group_member m;
    bool some = true;

    if (is_new(word) && must_keep_waiting(x, &key, w))
        return 0;
    if (!member_open(x, &key, w->group, w->consumer, &writing, &m)) {
        *status = writing.status;
        return 0;
    }
    if (x->session->resp == 2)
        reply_array(x, 2);
    reply_bulk(x, rq->argv[w->first + i]);
    if (is_new(word))
        some = give_new(x, &m, w) > 0;
    else if (parse_stream_id(word, 0, &id))
        reply_history(x, &m, id, w->count);
    blocked_pops_spare(!some && writing.status == STORE_OK); /* then only the consumer has changed */
    *status = member_close(&m);
    blocked_pops_spare(false);
    if (some && m.is_stored)
        return 1;
    out_rollback(x->out, mark);
    return 0;
}

static bool read_groups(struct exec *x, const struct request *rq, const void *arg)
{
    const struct wish *w = arg;
    size_t mark = reply_array_open(x);
    enum store_status status = STORE_OK;
    uint32_t found = 0;

    if (!may_read_groups(x, rq, w))
        return true;
    for (uint32_t i = 0; i < w->streams && status == STORE_OK; i++)
        found += read_group(x, rq, w, i, &status);
    if (found > 0)
        close_streams(x, mark, found);
    else if (status != STORE_OK)
        reply_store_refused(x, status);
    return found > 0 || status != STORE_OK;
}

/* ---- waiting ---- */

/* Replaces `$` and `+` by the ID that they mean now. Otherwise, they would mean the last entry at the time
 * when the client is served. */
static bool settle_ids(struct exec *x, const struct request *rq, const struct wish *w,
                       struct request *settled)
{
    struct slice *words = malloc(rq->argc * sizeof *words + w->streams * STREAM_ID_TEXT);
    uint8_t *text;

    *settled = (struct request){.argv = words, .argc = rq->argc, .argv_max = rq->argc};
    if (words == NULL)
        return reply_err(x, "out of memory");
    text = (uint8_t *)(words + rq->argc);
    memcpy(words, rq->argv, rq->argc * sizeof *words);
    for (uint32_t i = 0; i < w->streams; i++, text += STREAM_ID_TEXT) {
        struct key key = exec_key(x, rq, w->first + i);
        struct slice *word = &words[w->first + w->streams + i];
        struct stream_id id;

        if (!slice_is(*word, "$") && !slice_is(*word, "+"))
            continue;
        if (!behind(x, &key, *word, &id))
            return false;
        *word = (struct slice){text, stream_id_print(text, id)};
    }
    return true;
}

/* A request with CLAIM also looks again if no entry is about to become idle, because other clients can get
 * entries meanwhile, or change their times with XCLAIM. */
static span time_to_claim(struct exec *x, const struct request *rq, const void *arg)
{
    enum { LOOK_MIN_MS = 10, LOOK_MAX_MS = 1000 };
    const struct wish *w = arg;
    uint64_t least = w->idle_ms == 0 || w->idle_ms > LOOK_MAX_MS ? LOOK_MAX_MS
                     : w->idle_ms < LOOK_MIN_MS                  ? LOOK_MIN_MS
                                                                 : w->idle_ms;

    for (uint32_t i = 0; i < w->streams; i++) {
        struct key key = exec_key(x, rq, w->first + i);
        uint64_t ms = wait_ms(x, &key, w);

        least = ms < least ? ms : least;
    }
    return (span){(int64_t)least};
}

static bool has_news(struct exec *x, const struct request *rq, uint32_t i, const void *arg)
{
    const struct wish *w = arg;
    struct key key = exec_key(x, rq, w->first + i);
    struct stream_id id;
    struct reading r;
    bool has;

    if (w->has_group)
        return wait_ms(x, &key, w) == 0;
    if (reading_retry(x, &key, COLLECTION_STREAM, &r) != ACCESS_FOUND)
        return false;
    has =
        !parse_stream_id(id_of(rq, w, i), 0, &id) || stream_id_compare(stream_end_id(r.image, true), id) > 0;
    reading_close(&r);
    return has;
}

static void read_or_wait(struct exec *x, const struct request *rq, bool of_group)
{
    struct request settled = {0};
    struct wish w;
    struct waiting waiting = {.kind = COLLECTION_STREAM,
                              .take = of_group ? read_groups : read_streams,
                              .has_news = has_news,
                              .wish = &w};

    if (!read_wish(x, rq, of_group, &w))
        return;
    waiting.keys = (struct key_words){w.first, w.first + w.streams - 1, 1, 0};
    waiting.timeout = w.timeout;
    waiting.time_to_look = w.claims ? time_to_claim : NULL;
    if (!w.blocks) {
        if (!take_at_one_moment(x, rq, &waiting))
            reply_null_array(x);
        return;
    }
    if (of_group || x->for_waiting_client) {
        take_or_wait(x, rq, &waiting);
    } else if (settle_ids(x, rq, &w, &settled)) {
        waiting.served_as = &settled;
        take_or_wait(x, rq, &waiting);
    }
    free(settled.argv);
}

void cmd_xread(struct exec *x, struct request *rq)
{
    read_or_wait(x, rq, false);
}
void cmd_xreadgroup(struct exec *x, struct request *rq)
{
    read_or_wait(x, rq, true);
}
