#include "server/push/tracking_peers.h"

#include <stdlib.h>
#include <sys/param.h>

#include <utlist.h>

#include "protocol/cut.h"
#include "server/core/changes.h"
#include "server/core/node_question.h"
#include "server/core/serving.h"
#include "server/core/state.h"
#include "server/net/conn.h"
#include "server/nodes/control/control.h"
#include "server/push/peer_streams.h"
#include "server/push/push.h"
#include "server/push/tracking.h"

/* ---- tracking leases ---- */

/* No session has an id with this bit. */
static const uint64_t RECEIPT_ID = UINT64_C(1) << 63;

/* A link whose node sends CONFIRM. This outlasts the link until the end of its lease. */
struct tracking_peer {
    struct timer timer; /* must be first */
    struct worker *worker;
    uint64_t id; /* of the link's session; or RECEIPT_ID and the number from nodes_open_receipt() */
    instant lease_until;
    struct held_receipt *held;
    struct tracking_peer *prev, *next;
};

static struct tracking_peer *find_peer(const struct worker *w, uint64_t id)
{
    struct tracking_peer *p;

    DL_SEARCH_SCALAR(w->tracking_peers, p, id, id);
    return p;
}

static void free_peer(struct tracking_peer *p)
{
    timers_cancel(&p->worker->timers, &p->timer);
    receipts_release(&p->held, UINT64_MAX);
    if (p->id & RECEIPT_ID)
        changes_unwant(p->worker->server, CHANGES_TRACKING);
    DL_DELETE(p->worker->tracking_peers, p);
    free(p);
}

/* An invalidation waits only for the lease in which it was sent. A later one begins with the answer to a
 * WATCH, and that comes behind the invalidation. */
static void on_lease_timer(struct timer *timer)
{
    struct tracking_peer *p = (struct tracking_peer *)timer;
    struct worker *w = p->worker;

    while (p->held != NULL && !is_before(w->steady, p->held->until))
        receipts_release(&p->held, p->held->position);
    if (!is_before(w->steady, p->lease_until) ||
        !timers_set(&w->timers, timer, p->held != NULL ? p->held->until : p->lease_until))
        free_peer(p);
}

static struct tracking_peer *renew_lease(struct worker *w, uint64_t id)
{
    struct tracking_peer *p = find_peer(w, id);

    if (p == NULL) {
        if ((p = malloc(sizeof *p)) == NULL)
            return NULL;
        *p = (struct tracking_peer){.timer.fire = on_lease_timer, .worker = w, .id = id};
        DL_APPEND(w->tracking_peers, p);
        if (id & RECEIPT_ID) /* otherwise, writes do not look for receipts */
            changes_want(w->server, CHANGES_TRACKING);
    }
    p->lease_until = after(clock_steady(), (span){RECEIPTS_WAIT_MS});
    if (p->timer.place != 0 || timers_set(&w->timers, &p->timer, p->lease_until))
        return p;
    free_peer(p);
    return NULL;
}

static void tell_relayed(struct worker *w, struct push *push);

void nodes_confirm(struct worker *w, struct session *link, uint64_t frames)
{
    struct push *push = push_enroll(w, link);
    struct tracking_peer *p = renew_lease(w, link->id);

    if (push == NULL || p == NULL) {
        conn_close_later(conn_of(link));
        return;
    }
    push->confirms = true;
    tell_relayed(w, push);
    receipts_release(&p->held, frames);
}

static void await_confirm(struct worker *w, uint64_t id, uint64_t frame)
{
    struct tracking_peer *p = find_peer(w, id);

    if (p != NULL)
        receipts_hold(&p->held, w->receipts.cause, frame, p->lease_until);
}

void nodes_await_closed(struct worker *w, uint64_t id)
{
    await_confirm(w, id, UINT64_MAX);
}

struct receipt *nodes_open_receipt(struct worker *w)
{
    struct receipt *r = receipt_new(w->server);
    struct tracking_peer *p = r != NULL ? renew_lease(w, RECEIPT_ID | r->number) : NULL;

    if (p != NULL)
        receipts_hold(&p->held, r, 0, p->lease_until);
    receipt_unpin(&r);
    return p != NULL && p->held != NULL ? p->held->receipt : NULL;
}

void nodes_close_receipt(struct worker *w, uint64_t number)
{
    struct tracking_peer *p = find_peer(w, RECEIPT_ID | number);

    if (p != NULL)
        free_peer(p);
}

enum peer_status nodes_serve_delivered(struct worker *w, const struct node_question *q, struct out *out)
{
    (void)q;
    (void)out;
    receipts_await(w, w->server->receipts.last);
    return PEER_OK;
}

void nodes_forget_all(struct worker *w)
{
    while (w->tracking_peers != NULL)
        free_peer(w->tracking_peers);
}

/* Returns true for some seconds after a node was declared dead, until its absence has closed the listeners.
 */
static bool redirects_may_have_dead_source(const struct server *server)
{
    enum { TO_NOTICE_MS = 1000 };

    return control_saw_failure(server->control, STREAM_ABSENCE_MS + TO_NOTICE_MS);
}

bool redirect_leases_last(const struct server *server)
{
    int64_t until_ms = server->workers[0]->inbox.listens_until_ms;

    return (until_ms == 0 || clock_steady().ms < until_ms) && !redirects_may_have_dead_source(server);
}

/* Returns for how long the writers at other nodes wait at least for what this node has to pass on. */
static span passing_lease(const struct server *server)
{
    instant now = clock_steady();
    int64_t until_ms = now.ms + RECEIPTS_WAIT_MS;

    if (!tracking_leases_last(server))
        return (span){0};
    for (unsigned i = 0; i < server->workers_len; i++) {
        int64_t awaited_ms = server->workers[i]->inbox.awaited_until_ms;

        if (awaited_ms != 0)
            until_ms = MIN(until_ms, awaited_ms);
    }
    return (span){MAX(until_ms - now.ms, 0)};
}

/* Returns the length of a redirect lease for this peer. A worker raises its time after the stream has
 * delivered its invalidations or was given up, so the stream is looked at last. */
static span redirect_lease(struct server *server, const struct node_id *peer)
{
    instant now = clock_steady();
    int64_t ms = tracking_wide_is_confirmed(server->tracking) ? passing_lease(server).ms : 0;

    return (span){ms > 0 ? MAX(MIN(ms, peer_streams_max_wait(server, peer, now).ms), 0) : 0};
}

bool tracking_leases_last(const struct server *server)
{
    instant now = clock_steady();

    for (unsigned i = 0; i < server->workers_len; i++) {
        int64_t until_ms = server->workers[i]->inbox.tracks_until_ms;

        if (until_ms != 0 && until_ms <= now.ms)
            return false;
    }
    /* After a freeze, other nodes may have taken over the keys of this one. */
    return !serving_is_over(&server->serving, serving_term(&server->serving));
}

/* An answer may be half written in the worker's buffer. */
static void tell_relayed(struct worker *w, struct push *push)
{
    struct conn *link = conn_of(push->session);
    struct peer_header h = {.kind = PEER_RELAYED};
    uint8_t frame[PEER_HEADER];

    if (push->relay != RELAY_UNTOLD || !push->confirms || conn_push_buffer(link) == NULL)
        return;
    push->relay = RELAY_TOLD;
    h.epoch = (uint64_t)passing_lease(w->server).ms;
    peer_put_header(frame, &h, 0);
    out_append(&link->pending, frame, sizeof frame);
}

void nodes_note_relayed(struct worker *w, struct push *push)
{
    if (push->relay == RELAY_NONE)
        push->relay = RELAY_UNTOLD;
    tell_relayed(w, push);
}

bool relayed_leases_last(const struct server *server)
{
    for (unsigned i = 0; i < server->workers_len; i++) {
        int64_t until_ms = server->workers[i]->inbox.relays_until_ms;

        if (until_ms != 0 && until_ms <= clock_steady().ms)
            return false;
    }
    return true;
}

/* ---- invalidations ---- */

static struct push *listen(struct worker *w, struct session *link)
{
    struct push *push = push_enroll(w, link);

    if (push != NULL && !push->tracking.on)
        tracking_on(&w->exec, push);
    return push;
}

bool nodes_listen(struct exec *x)
{
    if (listen(x->worker, x->asked->link) != NULL)
        return true;
    x->asked->status = PEER_OVERLOADED;
    return false;
}

static enum invalid_what what_of(const struct worker_msg *worker_msg)
{
    if (worker_msg == NULL || worker_msg->body == NULL)
        return INVALID_ALL;
    return worker_msg->kind == WORKER_MSG_CHANGED ? INVALID_PREFIXED : INVALID_READ;
}

void nodes_tell(struct push *push, const struct worker_msg *worker_msg)
{
    enum { HEAD = 1 + 8 };
    enum invalid_what what = what_of(worker_msg);
    struct slice keys = {0};
    struct peer_header h = {.kind = PEER_INVALID};
    uint64_t about = worker_msg != NULL ? worker_msg->about : 0;
    struct out *out = conn_push_buffer(conn_of(push->session));
    uint8_t head[PEER_HEADER + HEAD], *p;

    if (what != INVALID_ALL)
        keys = (struct slice){worker_msg->body->data, worker_msg->body->capacity};
    await_confirm(conn_of(push->session)->worker, push->id, ++push->invalid_frames);
    if (out == NULL)
        return; /* the link closes, which tells the other node that it misses invalidations */
    p = peer_put_header(head, &h, HEAD + keys.len);
    *p++ = (uint8_t)what;
    for (unsigned i = 0; i < 8; i++)
        *p++ = (uint8_t)(about >> 8 * i);
    out_append(out, head, sizeof head);
    out_append(out, keys.data, keys.len);
}

/* Replaces the prefixes of a node. Returns false if there are too many. */
static bool set_prefixes(struct worker *w, struct push *push, struct slice prefixes)
{
    struct exec *x = &w->exec;
    struct slice reply, name;
    size_t count;
    bool fit = true, passed_on = push->tracking.passed_on;

    if (!cut_array(&prefixes, &count))
        return false;
    tracking_off(w->server, push);
    push->tracking.passed_on = passed_on;
    push->tracking.bcast = count > 0;
    for (; count > 0 && fit; count--)
        fit = cut_reply(&prefixes, &reply) && cut_bulk(reply, &name) && tracking_add_prefix(x, push, name);
    tracking_on(x, push);
    return fit;
}

/* Another node tracks keys here for its clients. The reply says for how long they may rely on that without
 * news. */
enum peer_status nodes_watch(struct worker *w, const struct node_question *q, struct out *out)
{
    int64_t ms = option_live(w->exec.options, cluster_lease_ms);
    struct push *push = listen(w, q->link);

    if (push == NULL || (push->confirms && renew_lease(w, push->id) == NULL) ||
        (q->body.len > 0 && !set_prefixes(w, push, q->body)))
        return PEER_OVERLOADED;
    if (serving_is_strict(&w->server->serving)) {
        int64_t lease = serving_left_ms(&w->server->serving);

        /* Otherwise this node serves nothing, and has already reported that everything is invalid. */
        if (lease > 0 && lease < ms)
            ms = lease;
    }
    out_commit(out, number_put(out_room(out, 4), (uint64_t)ms, 4));
    if (push->confirms)
        out_commit(out, number_put(out_room(out, 4), (uint64_t)redirect_lease(w->server, q->from).ms, 4));
    return PEER_OK;
}
