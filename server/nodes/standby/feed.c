#include "server/nodes/standby/feed.h"

#include <stdlib.h>
#include <string.h>

#include <sodium.h>

#include "protocol/key_names.h"
#include "server/base/lock.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/standby/standby_inside.h"
#include "server/nodes/standby/transitions.h"

enum {
    MAX_WAIT_MS = 1000,
    ROUND_TRIPS = 4,
    APPLIED_PER_MS = 20 * 1000, /* bytes; a large collection takes time */
    BEAT_MS = 200,
    CLOCK_SAMPLES = 4, /* see count_clock_sample() for these two */
    QUICK_SAMPLE_MS = 100,
    PIECE_BYTES = 256 * 1024, /* are copied for the socket at a time */
    TURN_PIECES = 4,
    BACKLOGS = 4, /* writes wait long before the queue is so long */
};

struct feed_entry {
    struct feed_entry *next;
    uint64_t number;
    struct journal_frame *frame; /* NULL: this is a manifest */
    struct out manifest;
    uint64_t version;
};

/* ---- the queue ---- */

static uint64_t bytes_of(const struct feed_entry *e)
{
    return e->frame != NULL ? e->frame->bytes : e->manifest.len;
}

static void enqueue(struct feed *f, struct feed_entry *e)
{
    e->number = ++f->numbered;
    *(f->last != NULL ? &f->last->next : &f->first) = e;
    f->last = e;
    if (f->unsent == NULL)
        f->unsent = e;
}

static void dequeue(struct feed *f, bool is_confirmed)
{
    struct feed_entry *e = f->first;

    if ((f->first = e->next) == NULL)
        f->last = NULL;
    if (is_confirmed && e->frame != NULL)
        f->has_walked |= e->frame->ends_walk;
    if (is_confirmed && e->frame == NULL)
        f->manifest_confirmed = e->version;
    if (e->frame != NULL)
        (is_confirmed ? journal_confirm : journal_reject)(f->reader, &e->frame);
    out_free(&e->manifest);
    free(e);
}

/* Worker 0 closes the connection. */
static void note_failure(struct feed *f, const char *why)
{
    if (f->failure == NULL)
        f->failure = why;
}

void feed_collect(struct feed *f)
{
    struct journal_frame *frame;

    while (f->failure == NULL && f->state != FEED_DISMISSED && (frame = journal_take(f->reader)) != NULL) {
        struct feed_entry *e = calloc(1, sizeof *e);

        if (e == NULL) {
            journal_reject(f->reader, &frame);
            break;
        }
        e->frame = frame;
        f->taken = frame->last;
        enqueue(f, e);
    }
    if (f->failure == NULL)
        f->failure = journal_failure(f->reader);
}

void feed_tell(struct feed *f, const struct manifest *manifest, uint64_t version, bool is_second)
{
    struct feed_entry *e = calloc(1, sizeof *e);

    if (e != NULL)
        manifest_put(&e->manifest, manifest, is_second, f->features);
    if (e == NULL || e->manifest.failed || f->failure != NULL) {
        note_failure(f, "there is not enough memory");
        if (e != NULL)
            out_free(&e->manifest);
        free(e);
        return;
    }
    e->version = version;
    f->first_manifest = f->was_told ? f->first_manifest : version;
    f->was_told = true;
    enqueue(f, e);
}

/* ---- the connection ---- */

static void disconnect(struct feed *f)
{
    feed_wire_close(&f->wire);
    if (f->connects)
        link_free_apart(&f->link);
    f->connects = f->is_greeted = f->is_asked_to_go = false;
    f->unsent = f->first;
    f->unsent_part = f->unsent_at = 0;
    f->bytes_under_way = 0;
}

void feed_fail(struct feed *f, const char *why)
{
    note_failure(f, why);
    disconnect(f);
}

static void expect_answer(struct feed *f)
{
    f->sent_ms = clock_ticks_ms();
    if (f->waits_ms == 0)
        f->waits_ms = f->sent_ms;
}

static void on_ready(struct loop_source *source, unsigned events)
{
    (void)events;
    replication_hear(((struct feed *)source)->server, (struct feed *)source);
}

static enum feed_start start_of(const struct feed *f)
{
    if (f->is_known)
        return FEED_RESUMES;
    return f->server->standby->deferred_ms != 0 ? FEED_IS_NEW_UNFENCED : FEED_IS_NEW;
}

static void on_connected(void *arg, int fd, struct tls_channel *tls)
{
    struct feed *f = arg;
    uint64_t hidden, kept = store_kept_bytes(f->server->store, &hidden);
    struct worker *w = f->server->workers[0];
    const struct routes *r = w->routes.routes;
    LOCKED(&f->server->standby->lock);
    uint8_t *to;

    f->handshake = f->link.handshake;
    f->wire.source.ready = on_ready;
    f->server->standby->has_news = true;
    if (!feed_wire_open(&f->wire, w->loop, fd, tls))
        return;
    to = out_room(&f->wire.out, PEER_HEADER + PEER_FEED_BYTES);
    to = peer_put_header(to, &(struct peer_header){.kind = PEER_FEED}, PEER_FEED_BYTES);
    to = number_put(to, f->session, 8);
    to = number_put(to, r->self != NOBODY ? routes_boots(&r->view->members[r->self]) : 0, 8);
    out_commit(&f->wire.out, number_put(number_put(to, kept - hidden, 8), start_of(f), 1));
    expect_answer(f); /* the first clock sample must not include the handshake */
}

/* One attempt is enough, because a connection that breaks again at once shows a real fault. */
static void connect_again(struct feed *f, struct worker *w)
{
    const struct view *view = w->routes.routes->view;
    uint16_t member = view_find(view, &f->standby_node.id);

    disconnect(f);
    if (member == NOBODY || routes_boots(&view->members[member]) != f->standby_node.boots) {
        note_failure(f, "it has left the cluster");
        return;
    }
    f->connects = true;
    w->server->standby->has_news = true;
    expect_answer(f);
    link_connect_apart(&f->link, w->links, &view->members[member], on_connected, f);
}

static void on_journal(void *arg)
{
    struct server *server = arg;

    server->standby->has_news = true;
    if (post_me() != server->workers[0])
        worker_wake(server->workers[0]);
}

bool feed_begin(struct feed *f, struct worker *w, const struct view_member *standby_node)
{
    struct journal_wish wish = {.walks = true,
                                .backlog_max = BACKLOGS * journal_backlog_max(w->server->journal),
                                .is_standby = true,
                                .slows_writes = true,
                                .wake = on_journal,
                                .arg = w->server};

    *f = (struct feed){.server = w->server,
                       .standby_node = {standby_node->id, routes_boots(standby_node)},
                       .status = FEED_OVER,
                       .barrier = UINT64_MAX,
                       .ahead_ms = INT64_MIN,
                       .clock_samples_left = CLOCK_SAMPLES};
    if ((f->reader = journal_subscribe(w->server->journal, &wish)) == NULL)
        return false;
    feed_set_state(f, FEED_SYNCING);
    routes_address(standby_node, f->address);
    randombytes_buf(&f->session, sizeof f->session);
    connect_again(f, w);
    return true;
}

void feed_end(struct feed *f)
{
    if (f->state == FEED_UNUSED)
        return;
    disconnect(f);
    while (f->first != NULL)
        dequeue(f, false);
    journal_unsubscribe(&f->reader);
    feed_set_state(f, FEED_UNUSED);
}

/* ---- sending ---- */

static void put_head(struct feed *f, enum feed_kind kind, uint64_t number, uint64_t bytes)
{
    struct feed_message m = {kind, number, clock_items().ms, f->ahead_ms, {NULL, bytes}};

    feed_put_head(&f->wire.out, &m);
    expect_answer(f);
}

/* Copies the next piece of the first unsent message. */
static void put_piece(struct feed *f, struct worker *w)
{
    const struct feed_entry *e = f->unsent;
    struct iovec manifest = {e->manifest.data, e->manifest.len};
    const struct iovec *parts = e->frame != NULL ? e->frame->parts : &manifest;
    size_t count = e->frame != NULL ? e->frame->parts_len : 1;

    if (f->unsent_part == 0) {
        put_head(f, e->frame != NULL ? FEED_RECORDS : FEED_MANIFEST, e->number, bytes_of(e));
        counter_add(&w->counters, standby_voids, 1);
        f->bytes_under_way += bytes_of(e);
        f->unsent_part++;
    } else {
        const struct iovec *part = &parts[f->unsent_part - 1];
        size_t rest = part->iov_len - f->unsent_at, len = rest < PIECE_BYTES ? rest : PIECE_BYTES;

        out_append(&f->wire.out, (const uint8_t *)part->iov_base + f->unsent_at, len);
        f->unsent_at = len < rest ? f->unsent_at + len : 0;
        f->unsent_part += len == rest;
    }
    if (f->unsent_part > count) {
        f->unsent = e->next;
        f->unsent_part = 0;
    }
}

static bool may_send(const struct feed *f)
{
    return f->is_greeted && f->clock_samples_left == 0 && f->unsent != NULL &&
           f->unsent->number <= f->barrier;
}

void feed_send(struct feed *f, struct worker *w)
{
    if (f->connects && f->link.state == LINK_DOWN) {
        link_free_apart(&f->link);
        f->connects = false;
        if (f->wire.loop == NULL)
            note_failure(f, "it cannot be reached");
    }
    if (f->failure != NULL || f->wire.loop == NULL)
        return;
    if (f->is_greeted && f->clock_samples_left > 0 && f->waits_ms == 0)
        put_head(f, FEED_BEAT, 0, 0);
    for (unsigned i = 0; i < TURN_PIECES; i++) {
        while (may_send(f) && f->wire.out.len < PIECE_BYTES)
            put_piece(f, w);
        if (f->state == FEED_DISMISSED && f->is_greeted && !may_send(f) && !f->is_asked_to_go) {
            put_head(f, FEED_DISMISS, 0, 0);
            f->is_asked_to_go = true;
        }
        if (!feed_wire_send(&f->wire)) {
            (void)feed_receive(f, w); /* finds out why */
            return;
        }
        if (!may_send(f) || out_pending(&f->wire.out) > 0)
            return;
    }
    f->server->standby->has_news = true;
}

/* ---- answers ---- */

/* The standby read its clock before it sent the answer. So its copies never expire too late. */
static void note_times(struct feed *f, const struct feed_message *m)
{
    int64_t now_ms = clock_items().ms, trip_ms = now_ms - m->other_ms;
    int64_t grown_ms = f->round_trip_ms + f->round_trip_ms / 8 + 1;

    if (m->time_ms - now_ms > f->ahead_ms)
        f->ahead_ms = m->time_ms - now_ms;
    if (m->other_ms != 0 && trip_ms >= 0)
        f->round_trip_ms = trip_ms < grown_ms ? trip_ms : grown_ms;
}

/* If the first answer was delayed, for example by a lost packet, all keys of the full sync would expire that
 * much too early. So the sync waits for a quick answer, or for the best of a few. */
static void count_clock_sample(struct feed *f)
{
    if (f->clock_samples_left > 0)
        f->clock_samples_left =
            clock_ticks_ms() - f->sent_ms < QUICK_SAMPLE_MS ? 0 : f->clock_samples_left - 1;
}

static void hear(struct feed *f, const struct feed_message *m)
{
    if (m->kind != FEED_STATUS || m->body.len < FEED_STATUS_BYTES || m->number < f->confirmed ||
        m->number > f->numbered || (f->is_greeted && f->unsent != NULL && m->number >= f->unsent->number)) {
        note_failure(f, "its answer is malformed");
        return;
    }
    for (; f->confirmed < m->number; f->confirmed++) {
        f->bytes_under_way -= f->is_greeted ? bytes_of(f->first) : 0;
        dequeue(f, true);
    }
    if (!f->is_greeted)
        f->unsent = f->first;
    f->is_greeted = f->is_known = true;
    f->is_full = m->body.data[1] != 0;
    f->lacks = number_get(m->body.data + 2, 8);
    f->features = m->body.data[10];
    f->copies = number_get(m->body.data + 11, 8);
    f->waits_ms = f->first != f->unsent || f->unsent_part > 0 || f->is_asked_to_go ? clock_ticks_ms() : 0;
    note_times(f, m);
    count_clock_sample(f);
}

/* A refusal confirms nothing. */
static void hear_end(struct feed *f, uint8_t status)
{
    f->status = status == FEED_DELETED || status == FEED_NO_ROOM ? status : FEED_OVER;
    note_failure(f, status == FEED_NO_ROOM   ? "it has no room"
                    : status == FEED_DELETED ? "it has deleted the replica"
                                             : "it takes this node for dead, or was restarted");
}

bool feed_receive(struct feed *f, struct worker *w)
{
    uint64_t before = f->confirmed;
    struct feed_message m;
    enum feed_read read;

    if (f->wire.loop == NULL)
        return false;
    do {
        read = feed_wire_receive(&f->wire);
        while (f->failure == NULL && feed_wire_next(&f->wire, &m)) {
            if (m.body.len > 0 && m.body.data[0] != FEED_GOES_ON)
                hear_end(f, m.body.data[0]);
            else
                hear(f, &m);
        }
    } while (read == FEED_READ_SOME && f->failure == NULL && feed_wire_has_more(&f->wire));
    if (read == FEED_READ_FAILED && !f->is_greeted)
        note_failure(f, "it has closed the connection");
    if (f->failure != NULL)
        disconnect(f);
    else if (read == FEED_READ_FAILED)
        connect_again(f, w);
    return f->confirmed != before;
}

static bool is_silent(const struct feed *f)
{
    int64_t max_ms =
        MAX_WAIT_MS + ROUND_TRIPS * f->round_trip_ms + (int64_t)(f->bytes_under_way / APPLIED_PER_MS);

    return f->waits_ms != 0 && clock_ticks_ms() - f->waits_ms > max_ms;
}

void feed_tick(struct feed *f, struct worker *w, bool has_paused)
{
    if (f->failure != NULL)
        return;
    if (has_paused && f->waits_ms != 0)
        f->waits_ms = w->ticks_ms;
    if (is_silent(f))
        (void)feed_receive(f, w);
    if (is_silent(f))
        feed_fail(f, "it did not answer in time");
    if (f->wire.loop != NULL && !link_may_stay(w->server, &f->handshake))
        connect_again(f, w);
    if (!f->is_greeted)
        return;
    if (w->ticks_ms - f->aged_ms >= 1000) { /* the clocks may drift apart */
        f->ahead_ms--;
        f->aged_ms = w->ticks_ms;
    }
    if (f->unsent_part == 0 && f->waits_ms == 0 && w->ticks_ms - f->sent_ms >= BEAT_MS)
        put_head(f, FEED_BEAT, 0, 0);
}
