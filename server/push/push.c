#include "server/push/push.h"

#include <stdlib.h>

#include <utlist.h>

#include "protocol/resp.h"
#include "server/base/check.h"
#include "server/base/log.h"
#include "server/core/blocked_pops.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/net/conn.h"
#include "server/nodes/control/routes.h"
#include "server/push/monitor.h"
#include "server/push/peer_streams.h"
#include "server/push/tracking_peers.h"
#include "server/push/tracking.h"

enum {
    /* Longer texts are not copied for each client, but sent from the shared blob. */
    PIN_BYTES = 16 * 1024,
    SAY_BYTES = 1 << 20, /* the most bytes delivered to all clients before the sockets are sent to */
};

/* ---- clients that get messages ---- */

static struct push *find(struct worker *w, uint64_t id)
{
    struct push *push;

    HASH_FIND(hh, w->pushes, &id, sizeof id, push);
    return push;
}

struct push *push_enroll(struct worker *w, struct session *session)
{
    struct push *push;

    if (session->push != NULL)
        return session->push;
    if ((push = calloc(1, sizeof *push)) == NULL)
        return NULL;
    push->id = session->id;
    push->session = session;
    HASH_ADD(hh, w->pushes, id, sizeof push->id, push);
    if (push->hh.tbl == NULL) {
        free(push);
        return NULL;
    }
    session->push = push;
    return push;
}

struct push *push_of(struct exec *x)
{
    struct push *push = push_enroll(x->worker, x->session);

    if (push == NULL)
        x->out->failed = true;
    return push;
}

/* Finds a client to which invalidations are redirected. It may have no struct push yet. Then this function
 * searches all connections once, and creates the struct. */
static struct push *find_anybody(struct worker *w, uint64_t id)
{
    struct push *push = find(w, id);
    struct conn *c;

    if (push != NULL)
        return push;
    for (c = w->conns; c != NULL && c->session.id != id; c = c->next)
        ;
    return c != NULL ? push_enroll(w, &c->session) : NULL;
}

/* Passes an invalidation to the client that gets them. Returns false if its node has gone. */
static bool redirect(struct server *server, const struct push *push, struct blob *body)
{
    const struct tracking_state *t = &push->tracking;
    post_address who = address_of(push->session);

    if (t->redirect_node != 0)
        return peer_streams_add_redirect(server, t->redirect_node, STREAM_REDIRECTED, body, who, t->redirect);
    post_to(server, WORKER_MSG_REDIRECTED, body, who, &t->redirect, 1);
    return true;
}

/* The connection that stops here has read keys, and another connection of the same client gets the
 * invalidations for them. No more changes will be reported, so that connection is told to drop all copies. */
static void void_copies(struct server *server, const struct push *push)
{
    const struct tracking_state *t = &push->tracking;
    post_address who = address_of(push->session);

    if (t->on && t->redirect != 0 && t->redirect != who && (t->bcast || t->has_read))
        (void)redirect(server, push, NULL);
}

/* Ends everything for which this client gets messages without a request, except subscriptions. */
static void stop_speaking(struct server *server, struct session *session)
{
    struct push *push = session->push;

    if (push == NULL)
        return;
    void_copies(server, push);
    tracking_off(server, push);
    if (session->modes & SESSION_MONITOR)
        monitor_stop(server, session);
}

/* Removes a client from the messages that are not delivered yet. */
static void unlist_request(struct worker *w, uint64_t id)
{
    for (struct worker_msg *msg = w->opening.first; msg != NULL; msg = msg->next) {
        for (uint32_t i = 0; i < msg->to_len; i++) {
            if (msg->to[i] == id)
                msg->to[i] = 0; /* no client has this id */
        }
    }
}

void push_reset(struct exec *x)
{
    if (x->session->push == NULL)
        return;
    pubsub_unsubscribe_all(x->server, x->session->push);
    stop_speaking(x->server, x->session);
    /* Deliver the messages now, so that none of them comes after the reply to RESET. */
    push_deliver(x->worker);
    unlist_request(x->worker, x->session->id);
}

void push_leave(struct worker *w, struct session *session)
{
    struct push *push = session->push;

    if (push == NULL)
        return;
    stop_speaking(w->server, session);
    pubsub_leave(w->server, push);
    if (push->is_listener)
        tracking_remove_listener(w->server);
    session->push = NULL;
    HASH_DEL(w->pushes, push); /* messages that are still on their way will not find the client */
    push->after = w->left;
    w->left = push;
    push_forget_some(w);
}

void push_forget_some(struct worker *w)
{
    enum { SUBSCRIPTIONS = 512 }; /* this takes about 0.2 ms */
    struct push *push = w->left;

    if (pubsub_unsubscribe_some(w->server, push, SUBSCRIPTIONS))
        return;
    w->left = push->after;
    free(push);
}

/* ---- words ---- */

static size_t header_len(size_t n)
{
    uint8_t header[RESP_HEADER_MAX];

    return (size_t)(resp_put_array(header, n) - header);
}

struct blob *push_words(const struct slice *words, size_t n)
{
    size_t len = header_len(n);
    struct blob *blob;
    uint8_t *p;

    for (size_t i = 0; i < n; i++)
        len += header_len(words[i].len) + words[i].len + 2;
    if ((blob = blob_new(len)) == NULL)
        return NULL;
    p = resp_put_array(blob->data, n);
    for (size_t i = 0; i < n; i++)
        p = resp_put_bulk(p, words[i]);
    CHECK(p == blob->data + len);
    return blob;
}

/* ---- sending to one client ---- */

static void say(struct out *out, struct blob *body, size_t from)
{
    struct slice rest = {body->data + from, body->capacity - from};

    if (rest.len < PIN_BYTES) {
        out_append(out, rest.data, rest.len);
        return;
    }
    blob_pin(body);
    out_blob(out, body, rest);
}

static void say_text(struct out *out, const char *text)
{
    out_append(out, text, strlen(text));
}

/* Disconnects a subscriber that has missed a message, because nothing else can tell it so. */
static void close_subscriber(struct worker *w, struct push *push)
{
    if (push->session->killed)
        return;
    counter_add(w->exec.counters, subscribers_closed, 1);
    if (worker_may_log(w))
        log_event(LOG_LEVEL_NOTICE, "subscriber_closed", "addr=%s: it may have missed a message",
                  push->session->address);
    conn_close_later(conn_of(push->session));
}

static void close_subscribers(struct worker *w, enum worker_msg_kind kind, instant until)
{
    for (struct push *push = w->pushes; push != NULL; push = push->hh.next) {
        if ((push->session->modes & SESSION_SUBSCRIBED) && !is_before(until, push->subscriber.since) &&
            (kind != WORKER_MSG_EVENT_GAP || push->subscriber.wants_events))
            close_subscriber(w, push);
    }
}

/* Notes a message. Returns false if the subscriber already has one that may have been published after this
 * one was acknowledged. The messages of one node never overtake each other. */
static bool is_in_order(struct subscriber *s, const struct worker_msg *msg)
{
    if (msg->origin.node != s->last_node)
        s->other_posted = s->last_posted;
    s->last_node = msg->origin.node;
    if (is_before(s->last_posted, msg->posted))
        s->last_posted = msg->posted;
    return msg->origin.late.ms == 0 || s->other_posted.ms == 0 ||
           is_before(s->other_posted, msg->origin.late);
}

static void tell_message(struct worker *w, struct push *push, const struct worker_msg *msg)
{
    struct out *out;

    if (!is_in_order(&push->subscriber, msg))
        close_subscriber(w, push);
    if ((out = conn_push_buffer(conn_of(push->session))) == NULL)
        return;
    say_text(out, push->session->resp >= 3 ? ">" : "*");
    say(out, msg->body, 1);
}

static void tell_line(struct push *push, struct blob *body)
{
    struct out *out = conn_push_buffer(conn_of(push->session));

    if (out != NULL && (push->session->modes & SESSION_MONITOR))
        say(out, body, 0);
}

/* Sends an invalidation. If `body` is NULL, all keys are invalid. With RESP2, only a client to which the
 * invalidations are redirected can get them, and only while it has subscriptions. */
static void tell_invalid(struct push *push, struct blob *body, bool redirected)
{
    const struct session *s = push->session;
    struct out *out;

    if (s->resp < 3 && !(redirected && (s->modes & SESSION_SUBSCRIBED)))
        return;
    if ((out = conn_push_buffer(conn_of(push->session))) == NULL)
        return;
    if (s->resp >= 3)
        say_text(out, ">2\r\n$10\r\ninvalidate\r\n");
    else
        say_text(out, "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n");
    if (body != NULL)
        say(out, body, 0);
    else
        out_commit(out, resp_put_null(out_room(out, RESP_NULL_MAX), s->resp));
}

static void tell_redirect_lost(struct push *push, post_address lost)
{
    struct tracking_state *t = &push->tracking;
    struct out *out;

    if (!t->on || t->redirect != lost) /* the client may have chosen another one meanwhile */
        return;
    t->broken = true;
    session_show(push->session, SHOWN_BROKEN_REDIRECT, true);
    if (push->session->resp < 3 || (out = conn_push_buffer(conn_of(push->session))) == NULL)
        return;
    say_text(out, ">2\r\n$21\r\ntracking-redir-broken\r\n");
    out_commit(out, resp_put_integer(out_room(out, RESP_INTEGER_MAX), (int64_t)address_id(t->redirect)));
}

/* Sends an invalidation to a client that uses tracking, to the client to which it redirects, or to a node. If
 * `worker_msg` is NULL, all keys are invalid. */
static void tell_tracker(struct worker *w, struct push *push, const struct worker_msg *worker_msg)
{
    struct blob *body = worker_msg != NULL ? worker_msg->body : NULL;
    struct tracking_state *t = &push->tracking;

    if (!t->on)
        return;
    if (worker_msg == NULL || worker_msg->about != address_of(push->session)) /* not from tracking_repeat() */
        t->told += body == NULL || (t->bcast && push->session->dialect != DIALECT_PEER);
    if (push->session->dialect == DIALECT_PEER)
        nodes_tell(push, worker_msg);
    else if (t->bcast && worker_msg != NULL && worker_msg->kind == WORKER_MSG_INVALID)
        return; /* a key that it read before it changed to BCAST mode */
    else if (t->redirect == 0)
        tell_invalid(push, body, false);
    else if (t->broken)
        tell_redirect_lost(push, t->redirect);
    else if (!redirect(w->server, push, body))
        conn_close_later(conn_of(push->session)); /* the other client may live on behind a partition */
}

static void make_listener(struct worker *w, uint64_t id)
{
    struct push *push = find_anybody(w, id);

    if (push == NULL || push->is_listener)
        return;
    push->gets_redirected = push->is_listener = true;
    tracking_add_listener(w->server);
}

static void tell_redirected(struct worker *w, uint64_t id, const struct worker_msg *msg)
{
    struct push *push = find_anybody(w, id);
    post_address lost = id | (uint64_t)w->index << ADDRESS_WORKER_SHIFT;

    if (push != NULL) {
        push->gets_redirected = true;
        tell_invalid(push, msg->body, true);
    } else if (msg->origin.node != 0) {
        (void)peer_streams_add_redirect(w->server, msg->origin.node, STREAM_REDIRECT_LOST, NULL, lost,
                                        msg->about);
    } else {
        post_to(w->server, WORKER_MSG_REDIRECT_LOST, NULL, lost, &msg->about, 1);
    }
}

/* Invalidations from other nodes may have been lost. */
static void flush_listeners(struct worker *w)
{
    for (struct push *push = w->pushes; push != NULL; push = push->hh.next) {
        if (push->is_listener)
            tell_invalid(push, NULL, true);
    }
}

/* A node that was declared dead may still answer readers, but no lease covers their invalidations. */
static void close_listeners_after_failure(struct worker *w)
{
    uint64_t vanished = peer_streams_vanished(w->server);

    for (struct push *push = w->pushes; push != NULL; push = push->hh.next) {
        if (push->is_listener && vanished != w->vanished_peers)
            conn_close_later(conn_of(push->session));
    }
    w->vanished_peers = vanished;
}

/* ---- messages from other workers ---- */

/* Returns true if this session must get a message that all keys are invalid. For WORKER_MSG_ALL_ELSEWHERE,
 * the session may be a link to another node. That node gets the invalidations from the other nodes directly,
 * except if it has read keys through this one. If nodes always forwarded the message to each other, it would
 * never stop. */
static bool concerns(struct push *push, enum worker_msg_kind kind)
{
    bool passed_on = push->tracking.passed_on;

    push->tracking.passed_on = false; /* the node drops everything that it has read so far */
    return kind == WORKER_MSG_ALL_INVALID || push->session->dialect != DIALECT_PEER || passed_on;
}

static void tell_all_trackers(struct worker *w, enum worker_msg_kind kind)
{
    for (struct push *push = w->pushes; push != NULL; push = push->hh.next) {
        if (concerns(push, kind))
            tell_tracker(w, push, NULL);
    }
    flush_listeners(w);
}

/* Sends an invalidation. If a waiting request of the client has just been executed by another worker, for
 * example BLMOVE, the invalidation must come after its reply. The reply is on its way, so the message goes to
 * the end of the queue. That client may be slow, so the writer does not wait for this. */
static void tell_change(struct worker *w, struct push *push, const struct worker_msg *msg)
{
    post_address who = address_of(push->session);

    if (!blocked_pops_is_served(w->server, push->session)) {
        tell_tracker(w, push, msg);
        return;
    }
    w->receipts.cause = receipt_new_watched(w);
    post_to(w->server, msg->kind, msg->body, msg->about, &who, 1);
    receipt_unpin(&w->receipts.cause);
    w->receipts.cause = msg->receipt;
}

/* Handles one message from another worker for a client of this one. */
static void hand_over(struct worker *w, const struct worker_msg *msg, uint64_t id)
{
    struct push *push;

    if (msg->kind == WORKER_MSG_REDIRECTED) {
        tell_redirected(w, id, msg);
        return;
    }
    if (msg->kind == WORKER_MSG_LISTEN) {
        make_listener(w, id);
        return;
    }
    if ((push = find(w, id)) == NULL) { /* the client has disconnected */
        nodes_await_closed(w, id);
        return;
    }
    switch (msg->kind) {
    case WORKER_MSG_EVENT:
        if (push->session->redirects)
            return;
        /* fall through */
    case WORKER_MSG_MESSAGE: tell_message(w, push, msg); return;
    case WORKER_MSG_LOST: close_subscriber(w, push); return;
    case WORKER_MSG_LINE: tell_line(push, msg->body); return;
    case WORKER_MSG_INVALID:
    case WORKER_MSG_CHANGED: tell_change(w, push, msg); return;
    case WORKER_MSG_REDIRECT_LOST: tell_redirect_lost(push, msg->about); return;
    case WORKER_MSG_WAKE: conn_wake_later(conn_of(push->session), PARK_WOKEN); return;
    case WORKER_MSG_TIME_OUT: conn_wake_later(conn_of(push->session), PARK_TIMED_OUT); return;
    case WORKER_MSG_UNBLOCK: conn_wake_later(conn_of(push->session), PARK_UNBLOCKED); return;
    case WORKER_MSG_ALL_INVALID:
    case WORKER_MSG_ALL_ELSEWHERE:
    case WORKER_MSG_GAP:
    case WORKER_MSG_EVENT_GAP:
    case WORKER_MSG_REDIRECTED:
    case WORKER_MSG_LISTEN:
    case WORKER_MSG_BARRIER:
    case WORKER_MSG_UNPAUSE: return;
    }
}

static void wake_if_paused(struct conn *c)
{
    if (c->session.parked == PARK_PAUSED)
        conn_wake_later(c, PARK_WOKEN);
}

static void wake_paused(struct worker *w)
{
    for (struct conn *c = w->conns; c != NULL; c = c->next) {
        wake_if_paused(c);
        if (c->inbound != NULL)
            hooks.link_each(c, wake_if_paused);
    }
}

/* Returns how much memory a message needs for each client: its text if it is copied, and little if it is
 * pinned. */
static size_t said_to_one(const struct worker_msg *msg)
{
    return msg->body != NULL && msg->body->capacity < PIN_BYTES ? msg->body->capacity : sizeof *msg;
}

/* Delivers a message to its next clients. Returns false if some of them have to wait. */
static bool hand_over_to_some(struct worker *w, const struct worker_msg *msg)
{
    while (w->opening_at < msg->to_len && w->said_bytes < SAY_BYTES) {
        w->said_bytes += said_to_one(msg);
        hand_over(w, msg, msg->to[w->opening_at++]);
    }
    return w->opening_at == msg->to_len;
}

/* Returns false if the message was not delivered completely. */
static bool open_worker_msg(struct worker *w, const struct worker_msg *msg)
{
    switch (msg->kind) {
    case WORKER_MSG_ALL_INVALID:
    case WORKER_MSG_ALL_ELSEWHERE: tell_all_trackers(w, msg->kind); return true;
    case WORKER_MSG_UNPAUSE: wake_paused(w); return true;
    case WORKER_MSG_BARRIER: peer_streams_await_redirects(w->server, msg->receipt); return true;
    case WORKER_MSG_GAP:
        flush_listeners(w);
        close_listeners_after_failure(w);
        /* fall through */
    case WORKER_MSG_EVENT_GAP: close_subscribers(w, msg->kind, msg->posted); return true;
    case WORKER_MSG_LOST:
    case WORKER_MSG_MESSAGE:
    case WORKER_MSG_EVENT:
    case WORKER_MSG_LINE:
    case WORKER_MSG_INVALID:
    case WORKER_MSG_CHANGED:
    case WORKER_MSG_REDIRECTED:
    case WORKER_MSG_REDIRECT_LOST:
    case WORKER_MSG_LISTEN:
    case WORKER_MSG_WAKE:
    case WORKER_MSG_TIME_OUT:
    case WORKER_MSG_UNBLOCK: break;
    }
    return hand_over_to_some(w, msg);
}

/* Moves the messages of the inbox to the end of `opening`. */
static void fetch(struct worker *w)
{
    struct post_box *inbox = &w->inbox.post, *opening = &w->opening;
    LOCKED(&w->inbox.lock);

    if (opening->last != NULL)
        opening->last->next = inbox->first;
    else
        opening->first = inbox->first;
    if (inbox->last != NULL)
        opening->last = inbox->last;
    opening->all_invalid |= inbox->all_invalid;
    DL_CONCAT(opening->lost_receipts, inbox->lost_receipts);
    inbox->lost_receipts = NULL;
    opening->all_lost = inbox->all_lost;
    inbox->first = inbox->last = NULL;
    inbox->bytes = inbox->lost = 0;
    inbox->all_invalid = inbox->all_lost = false;
    atomic_store_explicit(&inbox->some, false, memory_order_relaxed);
}

/* Their writers wait for the message that all keys are invalid. */
static void replace_lost_invalidations(struct worker *w, struct post_box *box)
{
    box->all_invalid = false;
    if (box->lost_receipts != NULL && (w->receipts.cause = receipt_new_watched(w)) != NULL) {
        w->receipts.cause->causes = box->lost_receipts;
        box->lost_receipts = NULL;
    }
    tell_all_trackers(w, WORKER_MSG_ALL_INVALID);
    receipt_unpin(&w->receipts.cause);
    receipts_release(&box->lost_receipts, 0);
}

void push_deliver(struct worker *w)
{
    struct post_box *opening = &w->opening;
    struct worker_msg *msg;

    fetch(w);
    if (opening->all_lost) {
        flush_listeners(w);
        close_listeners_after_failure(w);
        close_subscribers(w, WORKER_MSG_GAP, clock_steady());
    }
    while ((msg = opening->first) != NULL) {
        bool is_done;

        w->receipts.cause = msg->receipt;
        is_done = open_worker_msg(w, msg);
        w->receipts.cause = NULL;
        if (!is_done)
            return;
        w->opening_at = 0;
        if ((opening->first = msg->next) == NULL)
            opening->last = NULL;
        worker_msg_free(msg);
    }
    if (opening->all_invalid)
        replace_lost_invalidations(w, opening);
}

/* ---- messages and replies of one connection ---- */

/* Returns true if the client may have copies of keys whose writers have not waited for this node. */
static bool may_have_stale_copies(const struct worker *w, const struct push *push)
{
    const struct tracking_state *t = &push->tracking;

    if (!routes_of_several(w->routes.routes) || push->session->redirects ||
        !(push->gets_redirected || t->bcast || t->has_read))
        return false;
    return !tracking_leases_last(w->server) || !relayed_leases_last(w->server) ||
           (push->is_listener && !redirect_leases_last(w->server)) ||
           ((t->bcast || push->gets_redirected) && !tracking_wide_is_confirmed(w->server->tracking));
}

bool push_before_replies(struct worker *w, struct push *push)
{
    /* This comes first, because a lease is renewed after the invalidations before it were posted. */
    bool may_be_stale = may_have_stale_copies(w, push);

    push->has_message_in_batch = false;
    if (push_waits(w) &&
        (push->gets_redirected || (push->session->modes & (SESSION_TRACKING | SESSION_SUBSCRIBED))))
        push_deliver(w);
    if (may_be_stale) {
        counter_add(w->exec.counters, tracking_leases_lapsed, 1);
        if (push->gets_redirected)
            tell_invalid(push, NULL, true);
        tell_tracker(w, push, NULL);
        push->tracking.has_read = false;
    }
    return !atomic_load_explicit(&push->session->killed, memory_order_relaxed);
}

void push_after_request(struct exec *x)
{
    struct worker *w = x->worker;

    if (w->outbox.first == NULL || x->asked != NULL || x->out != &w->out || x->alone ||
        x->session->push == NULL || x->session->parked != PARK_NOT || x->session->replies != REPLY_ON ||
        (x->session->holding & HOLDS_TRACE))
        return;
    x->session->push->has_message_in_batch = true;
    post_flush(w);
    push_deliver(w);
}

void push_replies_are_void(struct exec *x)
{
    struct push *push = x->session->push;

    if (push == NULL || !push->has_message_in_batch)
        return;
    if (x->session->modes & SESSION_SUBSCRIBED)
        close_subscriber(x->worker, push);
    tracking_repeat_all(x);
}

void push_flush_slow(struct worker *w)
{
    tracking_flush(w);
    post_flush(w);
    receipt_unpin(&w->receipts.of_batch);
}
