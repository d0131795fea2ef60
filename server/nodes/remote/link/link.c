/* link.c - sends and receives the frames of a link, and ends it. link_connect.c opens it. */
#include "server/nodes/remote/link/link.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "server/base/check.h"
#include "server/base/log.h"
#include "server/base/process/spent_pages.h"
#include "server/core/state.h"
#include "server/net/conn.h"
#include "server/net/flow/growth.h"
#include "server/net/memory.h"
#include "server/nodes/control/control.h"
#include "server/nodes/remote/ask/ask.h"
#include "server/nodes/remote/copies/tracked.h"
#include "server/nodes/remote/link/link_inside.h"
#include "server/nodes/remote/link/link_now.h"
#include "server/nodes/remote/link/link_wire.h"
#include "server/tls/seal.h"

enum {
    RETRY_FIRST_MS = 20,
    VOUCH_MS = 100,
    TURN_BYTES = 1 << 20,  /* bytes to read before it is the turn of other connections */
    OUT_KEPT = 256 * 1024, /* size to which the buffer of frames shrinks between turns */
    PINNABLE_BYTES = 16 * 1024,
};

/* ---- how links end ---- */

static void unlist_dirty(struct link *l)
{
    struct link **at = &l->links->dirty;

    if (!l->dirty)
        return;
    while (*at != l)
        at = &(*at)->dirty_next;
    *at = l->dirty_next;
    l->dirty = false;
}

/* Closes the connection. Only what this node knows about the other one remains. */
void link_take_down(struct link *l)
{
    struct worker *w = l->links->worker;
    uint64_t sent = l->state == LINK_UP ? l->out_base + l->out.sent : l->out_base;

    l->links->gone -= l->gone;
    l->gone = false;
    tracked_down(l);

    tls_free(&l->seal);
    if (l->fd >= 0) {
        loop_remove(w->loop, l->fd);
        close(l->fd);
    }
    l->fd = -1;
    l->state = LINK_DOWN;
    l->silent_since_ms = 0;
    timers_cancel(&w->timers, &l->timer);
    timers_cancel(&w->timers, &l->pause_timer);
    l->paused_ms = 0;
    unlist_dirty(l);
    free(l->kept.data);
    l->kept = (struct link_kept){0};
    free(l->rest);
    l->rest = NULL;
    l->rest_len = 0;
    blob_unpin(&l->big);
    calls_lost(l, sent);
    calls_connected(l, CALL_UNSENT);
    l->links->ending -= l->ends; /* only now, because notice.c looks at it */
    l->ends = l->withdraws = false;
    l->has_hung_up = l->had_error = false;
    l->out_base += l->out.len;
    out_clear(&l->out, 0);
}

void link_fail(struct link *l, const char *why)
{
    struct worker *w = l->links->worker;
    bool was_up = l->state == LINK_UP;
    /* A timeout may mean that a cable is cut, and does not prove that the process has ended. */
    bool was_reset = was_up && strcmp(why, strerror(ETIMEDOUT)) != 0;
    bool port_was_closed = strcmp(why, strerror(ECONNREFUSED)) == 0;
    char name[NODE_ID_TEXT];

    node_id_to_text(&l->node, name);
    if (was_up || l->down_since_ms == 0) {
        l->down_since_ms = l->silent_since_ms != 0 ? l->silent_since_ms : w->ticks_ms;
        counter_add(w->exec.counters, link_lost, 1);
        if (worker_may_log(w))
            log_event(LOG_LEVEL_NOTICE, "link_lost", "node=%.*s worker=%u calls=%s reason=\"%s\" endpoint=%s",
                      NODE_ID_TEXT, name, w->index, l->calls != NULL ? "some" : "none", why, l->endpoint);
    }
    if (was_reset || port_was_closed)
        control_link_refused(w->server->control, &l->node, port_was_closed && l->port_was_closed);
    link_take_down(l);
    l->was_reset = was_reset;
    l->port_was_closed = port_was_closed;
    if (port_was_closed)
        calls_process_ended(l);
    l->retry_ms = l->retry_ms == 0 ? RETRY_FIRST_MS : 2 * l->retry_ms;
    if (l->retry_ms > LINK_RETRY_MAX_MS)
        l->retry_ms = LINK_RETRY_MAX_MS;
    l->retry_at = after(was_up ? w->steady : l->connects, (span){l->retry_ms});
}

void link_end(struct link *l)
{
    if (l->ends || l->state != LINK_UP)
        return;
    l->ends = true;
    l->ends_at = l->out_base + l->out.len;
    l->ends_by = after(l->links->worker->steady, (span){LINK_ENDING_MS / 2});
    l->links->ending++;
}

/* ---- sending ---- */

/* If the buffer is never empty, the bytes that were sent must still be removed. */
static void forget_sent(struct link *l)
{
    struct out *out = &l->out;

    if (out->sent < out->len) {
        if (out->sent < OUT_KEPT || out->sent < out->len - out->sent)
            return;
        memmove(out->data, out->data + out->sent, out->len - out->sent);
        out->len -= out->sent;
        l->out_base += out->sent;
        out->sent = 0;
        return;
    }
    l->out_base += out->len;
    out_clear(out, OUT_KEPT);
}

/* Returns how many bytes of the buffer may be sent over this connection. */
static size_t sendable(const struct link *l)
{
    return l->ends ? (size_t)(l->ends_at - l->out_base) : l->out.len;
}

static void listen_as_needed(struct link *l)
{
    bool reads = l->paused_ms == 0;
    bool writes = l->out.sent < sendable(l) || (reads && link_has_more(l)); /* this is reported at once */

    link_listen_to(l, (reads ? LOOP_READ : 0) | (writes ? LOOP_WRITE : 0));
}

void link_send_frames(struct link *l)
{
    struct out *out = &l->out;
    ssize_t n;

    if (l->state != LINK_UP)
        return;
    if (out->failed) {
        link_fail(l, "out of memory");
        return;
    }
    while (out->sent < sendable(l)) {
        n = link_send(l, out->data + out->sent, sendable(l) - out->sent);
        if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
            break;
        if (n < 0) {
            link_fail(l, strerror(errno));
            return;
        }
        counter_add(l->links->worker->exec.counters, link_output_bytes, n);
        out->sent += (size_t)n;
    }
    forget_sent(l);
    listen_as_needed(l);
}

void link_touch(struct link *l)
{
    if (l->dirty || l->state != LINK_UP)
        return; /* frames that are queued before the link is up are sent when it is */
    l->dirty = true;
    l->dirty_next = l->links->dirty;
    l->links->dirty = l;
}

/* ---- receiving ---- */

/* Returns false if the link has ended. */
static bool take_frame(struct link *l, const struct peer_header *h, struct slice body, struct blob *blob)
{
    if (l->state == LINK_GREETING)
        return link_on_challenge(l, h, body);
    if (h->kind == PEER_ANSWER) {
        calls_answered(l, h, body, blob);
        return true;
    }
    if (h->kind == PEER_PARKED) {
        calls_parked(l, h);
        return true;
    }
    if (h->kind == PEER_RELAYED) {
        tracked_is_relayed(l, (span){(uint16_t)h->epoch});
        return true;
    }
    if (h->kind == PEER_INVALID && tracked_heard(l, body))
        return true;
    link_fail(l, handshake_fault_text(HANDSHAKE_NO_FRAME));
    return false;
}

static bool keep_rest(struct link *l, const uint8_t *data, size_t len, size_t wanted)
{
    uint8_t *copy = NULL;

    if (wanted > WORKER_INPUT_BYTES) {
        if ((l->big = blob_new(wanted)) == NULL)
            return false;
        memcpy(l->big->data, data, len);
        l->big_len = len;
        l->is_admitted = false;
        if (memory_is_much(l->links->worker->server, wanted)) {
            blob_set_moving(l->big, true);
            memory_take(l->links->worker->server, wanted);
        }
    } else if (len > 0) {
        if ((copy = malloc(len)) == NULL)
            return false;
        memcpy(copy, data, len);
    }
    free(l->rest);
    l->rest = copy;
    l->rest_len = copy != NULL ? len : 0;
    return true;
}

/* Handles all complete frames in these bytes, and keeps the rest. Returns false if the link has ended. */
static bool take_frames(struct link *l, const uint8_t *data, size_t len)
{
    struct peer_header h;
    struct slice body;

    for (;;) {
        switch (peer_cut(data, len, &h, &body)) {
        case PEER_FRAME:
            if (!take_frame(l, &h, body, NULL))
                return false;
            data += PEER_LENGTH + h.length;
            len -= PEER_LENGTH + h.length;
            continue;
        case PEER_MORE:
            if (keep_rest(l, data, len, h.length != 0 ? PEER_LENGTH + (size_t)h.length : 0))
                return true;
            link_fail(l, "out of memory");
            return false;
        case PEER_BROKEN: link_fail(l, handshake_fault_text(HANDSHAKE_NO_FRAME)); return false;
        }
    }
}

/* If there is no room for the reply to a client, it counts as too long, and its bytes are dropped as they
 * arrive. The same happens to the bytes for a call that has been abandoned. */
static void drop_if_too_long(struct link *l)
{
    enum { STATUS_AT = PEER_HEADER };
    uint8_t *data = l->big->data;
    const struct call *call;
    struct session *client;
    struct peer_header h;
    struct slice body;

    CHECK(peer_cut(data, l->big_len, &h, &body) == PEER_MORE);
    if (h.kind != PEER_ANSWER || (call = calls_find(l, h.id)) == NULL)
        return;
    if ((data[STATUS_AT] == PEER_OK || data[STATUS_AT] == PEER_OK_READS) &&
        (client = ask_client_of(call)) != NULL && !growth_admits_answer(conn_of(client), l->big_len))
        data[STATUS_AT] = PEER_TOO_LONG;
    if (data[STATUS_AT] == PEER_TOO_LONG || call->abandoned)
        spent_pages_zero(data + STATUS_AT + 1, l->big_len - STATUS_AT - 1);
}

/* Handles the large frame if its last `bytes` have made it complete. Returns false if the link has ended. */
static bool take_big(struct link *l, size_t bytes)
{
    struct server *server = l->links->worker->server;
    struct blob *blob = l->big;
    bool is_much = memory_is_much(server, blob->capacity);
    struct peer_header h;
    struct slice body;
    bool alive;

    if (is_much)
        memory_make_way(server, bytes);
    if (l->big_len < blob->capacity) {
        if (l->big_len > SPENT_BUFFER_MIN)
            drop_if_too_long(l);
        return true;
    }
    l->big = NULL;
    /* the header was checked when the frame began */
    CHECK(peer_cut(blob->data, l->big_len, &h, &body) == PEER_FRAME);
    alive = take_frame(l, &h, body, body.len >= PINNABLE_BYTES ? blob : NULL);
    blob_unpin(&blob);
    if (is_much)
        memory_measure(server);
    return alive;
}

static void vouch(struct link *l)
{
    struct worker *w = l->links->worker;

    if (w->ticks_ms - l->vouched_ms < VOUCH_MS)
        return;
    l->vouched_ms = w->ticks_ms;
    control_vouch(w->server->control, &l->node);
}

/* Handles the bytes that a script has left. Returns false if the link has ended. */
bool link_read_kept(struct link *l)
{
    size_t len;
    uint8_t *data = link_take_kept(l, &len);
    bool alive = len == 0 || take_frames(l, data, len);

    free(data);
    return alive;
}

/* Returns how many bytes to ask for. The beginning of a large frame is read before its length is known, and
 * has to be copied. So after one large frame, only a little of the next one is read at first. */
static size_t next_read_bytes(const struct link *l)
{
    enum { BEGINNING_BYTES = 4096 };

    if (l->big != NULL)
        return MIN(l->big->capacity - l->big_len, TURN_BYTES);
    return l->big_len != 0 && l->rest_len == 0 ? BEGINNING_BYTES : WORKER_INPUT_BYTES - l->rest_len;
}

/* Returns true if another read is likely to find bytes. Otherwise, the event loop reports them. */
static bool expects_more(const struct link *l, bool got_all_it_asked_for)
{
    bool is_in_frame = l->big != NULL || l->rest_len > 0;

    if (link_has_more(l))
        return true;
    if (got_all_it_asked_for)
        return is_in_frame || l->calls != NULL;
    return is_in_frame && l->seal != NULL; /* TLS returns one record at a time */
}

/* Returns true if the rest of the large frame may be received now. If the link has paused, this may close
 * clients. */
static bool may_receive_big(struct link *l)
{
    struct peer_header h;
    struct slice body;
    struct session *client;

    if (l->big == NULL || l->is_admitted || l->ends || l->gone ||
        (!l->links->worker->backpressure.is_on &&
         l->big->capacity <= backpressure_budget(l->links->worker->server)))
        return true;
    CHECK(peer_cut(l->big->data, l->big_len, &h, &body) == PEER_MORE);
    client = h.kind == PEER_ANSWER ? ask_client_of(calls_find(l, h.id)) : NULL;
    return client == NULL || backpressure_admits_answer(conn_of(client), l->big->capacity, l->paused_ms);
}

static void end_pause(struct link *l)
{
    timers_cancel(&l->links->worker->timers, &l->pause_timer);
    l->paused_ms = 0;
    l->is_admitted = true;
    listen_as_needed(l);
}

/* Returns false if memory is short. */
static bool set_pause_timer(struct link *l)
{
    struct worker *w = l->links->worker;

    return timers_set(&w->timers, &l->pause_timer, after(w->steady, (span){1}));
}

static void on_pause_timer(struct timer *timer)
{
    struct link *l = (struct link *)((uintptr_t)timer - offsetof(struct link, pause_timer));

    if (may_receive_big(l) || !set_pause_timer(l))
        end_pause(l);
}

/* Stops reading while the clients of this node have too many replies to read. TCP then slows the other node
 * down. Returns false if the link goes on. */
static bool pauses(struct link *l)
{
    if (l->paused_ms != 0)
        return true;
    l->pause_timer.fire = on_pause_timer;
    if (may_receive_big(l) || !set_pause_timer(l)) {
        l->is_admitted = true;
        return false;
    }
    l->paused_ms = l->links->worker->ticks_ms;
    return true;
}

static void read_frames(struct link *l)
{
    struct worker *w = l->links->worker;
    size_t turn = 0;

    if (l->kept.len > 0 && !link_read_kept(l))
        return;
    while (turn < TURN_BYTES && (l->big == NULL || !pauses(l))) {
        uint8_t *to = l->big != NULL ? l->big->data + l->big_len : w->input + l->rest_len;
        size_t room = next_read_bytes(l);
        ssize_t n = link_receive(l, to, room);

        if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
            return;
        if (n <= 0) {
            l->has_hung_up = n == 0 && !l->had_error;
            link_fail(l, n == 0 ? "it hung up" : strerror(errno));
            return;
        }
        counter_add(w->exec.counters, link_input_bytes, n);
        turn += (size_t)n;
        l->heard_ms = w->ticks_ms;
        l->silent_since_ms = 0;
        if (l->big != NULL) {
            l->big_len += (size_t)n;
            if (!take_big(l, (size_t)n))
                return;
        } else {
            l->big_len = 0;
            if (l->rest_len > 0)
                memcpy(w->input, l->rest, l->rest_len);
            if (!take_frames(l, w->input, l->rest_len + (size_t)n))
                return;
        }
        if (l->state != LINK_UP)
            return; /* the state has changed, so the next bytes are read in another way */
        vouch(l);
        if (!expects_more(l, (size_t)n == room))
            return;
    }
    listen_as_needed(l);
}

void link_on_ready(struct loop_source *source, unsigned events)
{
    struct link *l = (struct link *)source;

    if (l->state == LINK_CONNECTING) {
        link_on_connected(l);
        return;
    }
    if (l->state == LINK_SEALING && !(link_continue_seal(l) && link_has_more(l)))
        return;
    if ((events & LOOP_BROKEN) && l->paused_ms != 0)
        end_pause(l);
    if (events & LOOP_WRITE)
        link_send_frames(l);
    if (l->state != LINK_DOWN && (events & (LOOP_READ | LOOP_BROKEN) || link_has_more(l)))
        read_frames(l);
}
