#include "server/journal/copy_check.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/escape.h"
#include "server/base/gate.h"
#include "server/collection/collection.h"
#include "server/journal/core/journal.h"
#include "server/journal/digest.h"
#include "server/journal/replay.h"
#include "server/save/saved.h"
#include "server/store/eviction/keep_watch.h"

enum {
    KEPT_PART = 32,         /* the kept keys may use this part of maxmemory */
    KEPT_MAX = 64 << 20,    /* and at most so many bytes */
    COPY_MIN = 16 << 20,    /* the copy has room for expired keys and for its own tables */
    LOOK_MS = 100,          /* the least time between two comparisons */
    PAUSE_TIMES = 20,       /* and the pause is so many times as long as the comparison */
    EXPIRES_SOON_MS = 5000, /* other workers may remove such keys during the comparison */
};

struct copy_check {
    struct journal_reader *reader; /* NULL: the check rests */
    struct replay *copy;
    bool has_walked;
    uint64_t compared; /* the last group at the last comparison, plus 1 */
    instant next_look;
};

/* ---- the copy ---- */

static void wake(void *worker)
{
    worker_wake(worker);
}

static void rest(struct copy_check *c)
{
    journal_unsubscribe(&c->reader);
    replay_end(&c->copy);
}

static void begin(struct copy_check *c, struct worker *w, uint64_t kept_max)
{
    const struct journal_wish wish = {.walks = true, .backlog_max = kept_max, .wake = wake, .arg = w};

    c->has_walked = false;
    c->compared = 0;
    if ((c->copy = replay_begin_apart(COPY_MIN + 2 * kept_max, true)) == NULL ||
        (c->reader = journal_subscribe(w->server->journal, &wish)) == NULL)
        rest(c);
}

static enum replay_status apply(struct replay *copy, const struct journal_frame *frame)
{
    enum replay_status status = REPLAY_NO_SPACE;
    struct out bytes = {0};

    for (size_t i = 0; i < frame->parts_len; i++)
        out_append(&bytes, frame->parts[i].iov_base, frame->parts[i].iov_len);
    if (!bytes.failed)
        status = replay_frame(copy, (struct slice){bytes.data, bytes.len});
    out_free(&bytes);
    return status;
}

/* Returns false if the check rests now. */
static bool catch_up(struct copy_check *c)
{
    enum replay_status status = REPLAY_OK;
    struct journal_frame *frame;

    while (status == REPLAY_OK && (frame = journal_take(c->reader)) != NULL) {
        status = apply(c->copy, frame);
        c->has_walked |= frame->ends_walk;
        journal_confirm(c->reader, &frame);
    }
    CHECK(status == REPLAY_OK || status == REPLAY_NO_SPACE);
    if (status != REPLAY_OK || journal_failure(c->reader) != NULL)
        rest(c);
    return c->reader != NULL;
}

/* ---- comparing ---- */

struct comparison {
    struct server *server;
    struct replay *copy;
    instant now;
    int64_t surplus; /* how many more keys the copy has */
};

static bool lasts(instant expires, instant now)
{
    return expires.ms == 0 || since(expires, now).ms > EXPIRES_SOON_MS;
}

/* A hash may also end because all its fields expire. */
static bool is_counted(uint8_t state, struct slice value, instant expires, instant now)
{
    return lasts(expires, now) && !(state_is_collection(state) &&
                                    collection_is_spent(value.data, (double)(now.ms + EXPIRES_SOON_MS)));
}

static void compare_item(void *arg, struct store_edit *kept)
{
    struct comparison *c = arg;
    struct store_edit copied;
    struct exec *x = NULL;
    struct key key;
    int db = 0;

    if (server_db_is_hidden(c->server, kept->key.db) ||
        (kept->expires.ms != 0 && !is_before(c->now, kept->expires)))
        return;
    while (server_db(c->server, db) != kept->key.db)
        db++;
    x = replay_exec(c->copy, (unsigned)db);
    key = store_key_in(x->store, x->db, key_slice(&kept->key));
    store_edit_begin(x->store, x->local, &key, (instant){1}, &copied); /* nothing may expire in the copy */
    if (digest_of_item(kept, c->now) != (copied.found ? digest_of_item(&copied, c->now) : 0)) {
        log_event(LOG_LEVEL_WARNING, "journal_differs", "db=%d key=\"%s\" in_copy=%d", db,
                  LOG_TEXT(key_slice(&key)), copied.found);
        CHECK_UNREACHABLE();
    }
    store_edit_end(&copied);
    c->surplus -= is_counted(kept->state, store_edit_value(kept), kept->expires, c->now);
}

static void count_copied(void *arg, const struct scan_item *item)
{
    struct comparison *c = arg;

    c->surplus += is_counted(item->state, scan_value(item), item->expires, c->now);
}

static void compare_libraries(struct server *server, const struct replay *copy)
{
    struct out now = {0};

    saved_put_libraries(server, &now);
    CHECK(now.failed || slice_equals((struct slice){now.data, now.len}, replay_libraries(copy)));
    out_free(&now);
}

static void compare(struct worker *w, struct replay *copy)
{
    struct comparison c = {.server = w->server, .copy = copy, .now = clock_items()};
    uint64_t cursor = 0;

    do
        cursor = store_walk_kept(w->exec.local, cursor, c.now, compare_item, &c);
    while (cursor != 0);
    do
        cursor = store_scan(replay_exec(copy, 0)->store, STORE_ALL_DATABASES, cursor, UINT32_MAX, c.now,
                            count_copied, &c);
    while (cursor != 0);
    CHECK(c.surplus == 0 && replay_report(copy).mismatches == 0);
    compare_libraries(w->server, copy);
    atomic_fetch_add(&w->server->copy_checks, 1);
}

static void compare_alone(struct copy_check *c, struct worker *w)
{
    struct server *server = w->server;
    instant began;

    (void)gate_enter(server->gate, w->index);
    gate_close(server->gate, w->index);
    began = clock_steady();
    c->compared = journal_last(server->journal) + 1;
    if (catch_up(c))
        compare(w, c->copy);
    gate_open(server->gate, w->index);
    gate_leave(server->gate, w->index);
    c->next_look = after(c->next_look, (span){since(clock_steady(), began).ms * PAUSE_TIMES});
}

/* ---- a turn ---- */

static bool has_rules(struct server *server)
{
    LOCKED(&server->options_lock);

    return server->options.keep[0] != '\0';
}

static void look(struct copy_check *c, struct worker *w)
{
    uint64_t kept_max = server_at_most(w->server, KEPT_MAX, KEPT_PART);
    struct store_stats stats;

    c->next_look = after(w->steady, (span){LOOK_MS});
    if (c->reader == NULL && !has_rules(w->server))
        return;
    store_stats(w->exec.store, &stats);
    if (stats.kept_bytes > kept_max)
        rest(c);
    else if (c->reader == NULL && stats.kept_bytes < kept_max / 2)
        begin(c, w, kept_max);
    else if (c->reader != NULL && c->has_walked && c->compared != journal_last(w->server->journal) + 1)
        compare_alone(c, w);
}

void copy_check_turn(struct worker *w)
{
    struct copy_check *c = w->server->copy_check;

    if (__builtin_expect(!option_live(w->exec.options, self_check), 1) || server_stops(w->server)) {
        if (c != NULL)
            copy_check_free(w->server);
        return;
    }
    if (c == NULL && (c = w->server->copy_check = calloc(1, sizeof *c)) == NULL)
        return;
    if (c->reader != NULL)
        (void)catch_up(c);
    if (!is_before(w->steady, c->next_look))
        look(c, w);
}

void copy_check_free(struct server *server)
{
    if (server->copy_check != NULL)
        rest(server->copy_check);
    free(server->copy_check);
    server->copy_check = NULL;
}
