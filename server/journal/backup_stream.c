/* backup_stream.c - CORRAL BACKUP: sends the frames of a backup to `corral backup`; see backup_cut.h.
 *
 *   BEGIN          starts a walk. Replies with a cut
 *   READ           replies with an array: enum backup_phase, the number of keys so far, and some frames
 *   CUT ms         after the walk. Replies with a cut, and pauses requests for kept keys for this time
 *   RESUME         ends the pause
 *   FINISH         ends the pause. READ then returns only the frames up to the last cut
 *   DONE           the file is complete. Any connection may send this and the next one
 *   FAILED reason
 *
 * The client asks for each frame, so the walk waits for a slow one. Everything ends if it disconnects, is
 * silent for too long, or falls too far behind the changes. */
#include <errno.h>

#include "protocol/resp.h"
#include "server/base/escape.h"
#include "server/command/handlers.h"
#include "server/command/operator/key_rules_sync.h"
#include "server/command/run.h"
#include "server/command/users/permit.h"
#include "server/core/login/denied.h"
#include "server/core/login/session_user.h"
#include "server/core/pause.h"
#include "server/journal/backup_cut.h"
#include "server/journal/backup_inside.h"
#include "server/options/keep_words.h"
#include "server/store/eviction/keep_watch.h"
#include "server/options/kept_keys.h"

enum { REPLY_BYTES = 2 << 20, REPLY_FRAMES = 16, SILENT_MS = 30 * 1000 };

/* ---- the end. The caller holds `starting`. ---- */

static void end_pause(struct backup *b)
{
    struct backup_stream *s = &b->stream;
    instant now = clock_steady();
    int64_t ms = since(is_before(now, s->pause_until) ? now : s->pause_until, s->pause_began).ms;

    pause_kept_keys_end(b->server);
    s->longest_pause_ms = ms > s->longest_pause_ms ? ms : s->longest_pause_ms;
    s->pause_began = s->pause_until = (instant){0};
}

static void stop_reading(struct backup *b)
{
    if (b->stream.reader == NULL)
        return;
    end_pause(b);
    journal_unsubscribe(&b->stream.reader);
    b->server->backups.began_ms = 0;
}

/* `why` is NULL after a success. */
static void report(struct server *server, const char *why, int64_t unix_ms, int64_t took_ms)
{
    if (why == NULL)
        log_event(LOG_LEVEL_NOTICE, "backup_written", "by=\"corral backup\" ms=%lld longest_pause_ms=%lld",
                  (long long)took_ms, (long long)server->backup->stream.longest_pause_ms);
    else
        log_event(LOG_LEVEL_WARNING, "backup_failed", "by=\"corral backup\" reason=\"%s\"", LOG_STRING(why));
    backup_note_result(server, why == NULL ? unix_ms : 0, took_ms);
}

static void end(struct backup *b, const char *why)
{
    stop_reading(b);
    b->stream.client = 0;
    report(b->server, why, b->stream.cut_unix_ms, since(clock_steady(), b->stream.began).ms);
}

void backup_stream_leave(struct server *server, const struct session *session)
{
    struct backup *b = server->backup;

    if (b->stream.client == 0)
        return;
    LOCKED(&b->starting);
    if (b->stream.client == address_of(session))
        end(b, server->stopping ? "the node stops" : "the connection has closed");
}

void backup_stream_tick(struct server *server, instant steady)
{
    struct backup *b = server->backup;

    if (b->stream.client == 0)
        return;
    LOCKED(&b->starting);
    if (b->stream.reader != NULL && since(steady, b->stream.heard).ms > SILENT_MS)
        end(b, "the program has been silent for 30 s");
}

/* ---- rights ---- */

static bool reads_all_keys(const struct exec *x, const struct request *rq)
{
    return !(x->session->modes & SESSION_LIMITED) || permit_reads_prefix(x, rq, slice_of(""));
}

/* Returns false if it has replied with an error. The user needs its rights in all databases, and the right
 * to all names if a whole database is kept. */
static bool permit_kept_keys(struct exec *x, const struct request *rq)
{
    const char *user = session_user_name(x->session);
    char keep[OPTION_VALUE_MAX];
    struct slice word;

    pthread_mutex_lock(&x->server->options_lock);
    snprintf(keep, sizeof keep, "%s", options_kept_keys(&x->server->options));
    pthread_mutex_unlock(&x->server->options_lock);
    for (struct slice rest = slice_of(keep); keep_word_next(&rest, &word);) {
        struct slice prefix = word;
        unsigned db;

        if (keep_word_read(word, &db, &prefix.len) != KEEP_PREFIX)
            prefix.len = 0;
        if (permit_reads_prefix(x, rq, prefix))
            continue;
        denied(x, DENIED_KEY, word, slice_of(user));
        return reply_error(
            x,
            "NOPERM User %s may not read all kept keys. A backup needs the rule %%R~%.*s* in all databases",
            user, EXEC_QUOTED(prefix));
    }
    return !store_has_moves(x->store) || reply_error(x, "TRYAGAIN the option keep has just changed");
}

/* ---- subcommands. The caller holds `starting`. ---- */

static void wake_nobody(void *arg)
{
    (void)arg;
}

static int64_t reply_cut(struct exec *x, struct journal_reader *reader)
{
    struct backup_cut cut = backup_cut_take(x->server, reader);
    struct out bytes = {0};

    cut.flags |= CUT_BY_TOOL;
    backup_cut_put(&cut, &bytes);
    reply_bulk(x, (struct slice){bytes.data, bytes.len});
    x->out->failed |= bytes.failed;
    out_free(&bytes);
    return (int64_t)cut.unix_ms;
}

/* A client that has got all frames, but is still writing its file, does not delay the next backup. */
static void begin(struct exec *x, struct backup *b, uint64_t keep_set_us)
{
    const char *error = backup_refusal(x->server);
    struct backup_stream *s = &b->stream;

    if (error != NULL) {
        reply_error(x, "%s", error);
    } else if ((s->reader = backup_subscribe(x->server, wake_nobody)) == NULL) {
        reply_err(x, strerror(ENOMEM));
    } else {
        s->client = address_of(x->session);
        s->began = s->heard = x->steady;
        s->longest_pause_ms = 0;
        s->keep_set_us = keep_set_us;
        s->has_walked = s->has_cut = s->is_finished = false;
        s->drops = store_hurry_drops(x->store); /* the cut must not count dropped keys */
        x->server->backups.began_ms = x->steady.ms;
        (void)reply_cut(x, s->reader);
    }
}

static void read_frames(struct exec *x, struct backup *b)
{
    struct backup_stream *s = &b->stream;
    size_t most = s->is_finished && s->frames_left < REPLY_FRAMES ? s->frames_left : REPLY_FRAMES, len = 0;
    struct journal_frame *frames[REPLY_FRAMES];
    size_t limit = x->out->limit;
    enum backup_phase phase;

    for (uint64_t bytes = 0;
         len < most && bytes < REPLY_BYTES && (frames[len] = journal_take(s->reader)) != NULL; len++) {
        bytes += frames[len]->bytes;
        s->has_walked |= frames[len]->ends_walk;
    }
    s->has_cut = false;
    s->frames_left -= s->is_finished ? len : 0;
    phase = s->is_finished && s->frames_left == 0                  ? BACKUP_COMPLETE
            : s->has_walked && store_has_swept(x->store, s->drops) ? BACKUP_WALKED
                                                                   : BACKUP_WALKS;
    x->session->reads_backup = true;
    x->out->limit = 0; /* the reply only refers to large values, and a backup must not fail because of one */
    reply_array(x, 2 + len);
    reply_integer(x, phase);
    reply_integer(x, (int64_t)journal_progress(s->reader).walked);
    for (size_t i = 0; i < len; i++) {
        out_commit(x->out, resp_put_bulk_header(out_room(x->out, RESP_HEADER_MAX), frames[i]->bytes));
        journal_frame_put(frames[i], x->out);
        reply_raw(x, "\r\n", 2);
        journal_confirm(s->reader, &frames[i]);
    }
    x->out->limit = limit;
    if (phase == BACKUP_COMPLETE)
        stop_reading(b);
}

/* If keep has had another value meanwhile, the frames may have keys that the user must not see. Another
 * worker can change it at any moment, so this looks afterwards. */
static void read_permitted_frames(struct exec *x, struct backup *b, const struct request *rq)
{
    static const char why[] = "the option keep has changed, and the user may not read all keys";
    size_t mark = out_mark(x->out), pins = x->out->pins_len;

    read_frames(x, b);
    if (reads_all_keys(x, rq) || key_rules_keep_set_us(x->server) == b->stream.keep_set_us)
        return;
    out_cut(x->out, mark, pins);
    end(b, why);
    reply_err(x, why);
}

static void cut(struct exec *x, struct backup_stream *s, struct slice word)
{
    int64_t ms;

    if (!slice_to_i64(word, &ms) || ms < 0 || ms > BACKUP_PAUSE_MAX_MS) {
        reply_not_integer(x);
    } else if (!s->has_walked || s->is_finished) {
        reply_err(x, "CUT is possible only between the end of the walk and FINISH");
    } else {
        if (ms > 0 && !pause_is_on_kept_keys(x->server, x->steady)) {
            s->pause_began = x->steady;
            s->pause_until = after(x->steady, (span){ms});
            pause_kept_keys(x->server, s->pause_until);
        }
        s->cut_unix_ms = reply_cut(x, s->reader);
        s->frames_left = journal_seal(s->reader);
        s->has_cut = true;
    }
}

static void go_on(struct exec *x, struct backup *b, const struct request *rq)
{
    struct backup_stream *s = &b->stream;
    const char *why = journal_failure(s->reader);
    bool finishes = slice_is(rq->argv[2], "finish");

    s->heard = x->steady;
    if (why != NULL) {
        end(b, why);
        reply_err(x, why);
    } else if (slice_is(rq->argv[2], "read")) {
        read_permitted_frames(x, b, rq);
    } else if (slice_is(rq->argv[2], "cut")) {
        cut(x, s, rq->argv[3]);
    } else if (finishes && !s->has_cut) {
        reply_err(x, "FINISH needs a CUT first");
    } else {
        s->is_finished |= finishes;
        end_pause(b);
        reply_ok(x);
    }
}

/* `corral backup` connects again if it has lost its connection, for example by the option `timeout`. */
static void take_result(struct exec *x, struct backup *b, const char *why)
{
    if (b->stream.client != address_of(x->session)) {
        report(x->server, why, clock_now().ms, 0);
    } else if (why == NULL && b->stream.reader != NULL) {
        reply_err(x, "the backup is not complete");
        return;
    } else {
        end(b, why);
    }
    reply_ok(x);
}

static void run(struct exec *x, const struct request *rq)
{
    struct backup *b = x->server->backup;
    char why[BACKUP_WHY_MAX];
    uint64_t keep_set_us = key_rules_keep_set_us(x->server);

    /* A job that lacks the right must still be able to raise the alert. */
    if (!slice_is(rq->argv[2], "failed") && !reads_all_keys(x, rq) && !permit_kept_keys(x, rq))
        return;
    LOCKED(&b->starting);
    if (slice_is(rq->argv[2], "begin")) {
        begin(x, b, keep_set_us);
    } else if (slice_is(rq->argv[2], "done")) {
        take_result(x, b, NULL);
    } else if (slice_is(rq->argv[2], "failed")) {
        snprintf(why, sizeof why, "%.*s", (int)(rq->argv[3].len < sizeof why ? rq->argv[3].len : sizeof why),
                 (const char *)rq->argv[3].data);
        take_result(x, b, why);
    } else if (b->stream.client == address_of(x->session) && b->stream.reader != NULL) {
        go_on(x, b, rq);
    } else {
        reply_err(x, "this connection has begun no backup, or has been silent for 30 s");
    }
}

static bool is_well_formed(const struct request *rq)
{
    static const char *const words[] = {"begin", "read", "resume", "finish", "done"};

    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (slice_is(rq->argv[2], words[i]))
            return rq->argc == 3;
    }
    return rq->argc == 4 && (slice_is(rq->argv[2], "cut") || slice_is(rq->argv[2], "failed"));
}

void corral_backup(struct exec *x, struct request *rq)
{
    if (!is_well_formed(rq)) {
        reply_syntax_error(x);
    } else if (x->alone) {
        reply_err(x, "CORRAL BACKUP is not allowed in a transaction or a script");
    } else if (slice_is(rq->argv[2], "cut")) {
        command_stop_others(x);
        run(x, rq);
        command_end_alone(x);
    } else {
        run(x, rq);
    }
}
