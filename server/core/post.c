#include "server/core/post.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "server/core/changes.h"
#include "server/core/state.h"

enum {
    WORKERS_MAX = 256,
    /* If the outbox has more bytes than this, its messages are sent at once. */
    OUTBOX_BYTES = 256 * 1024,
    SHARE = 8, /* the inboxes of all workers together may use at most one eighth of maxmemory */
};

static thread_local struct worker *me;

struct worker *post_me(void)
{
    return me;
}

void post_set_me(struct worker *worker)
{
    me = worker;
}

static size_t weight(const struct worker_msg *msg)
{
    return sizeof *msg + msg->to_len * sizeof *msg->to + (msg->body != NULL ? msg->body->capacity : 0);
}

void worker_msg_free(struct worker_msg *msg)
{
    blob_unpin(&msg->body);
    receipt_unpin(&msg->receipt);
    free(msg);
}

/* Returns a copy of `like` with room for n recipients, or NULL if memory is short. */
static struct worker_msg *worker_msg_new(const struct worker_msg *like, unsigned worker, uint32_t n)
{
    struct worker_msg *msg = malloc(sizeof *msg + n * sizeof *msg->to);

    if (msg == NULL)
        return NULL;
    *msg = *like;
    msg->worker = worker;
    msg->to_len = n;
    if (msg->body != NULL)
        blob_pin(msg->body);
    receipt_pin(msg->receipt);
    return msg;
}

static void free_list(struct worker_msg *msg)
{
    while (msg != NULL) {
        struct worker_msg *next = msg->next;

        worker_msg_free(msg);
        msg = next;
    }
}

void post_box_clear(struct post_box *box)
{
    free_list(box->first);
    box->first = box->last = NULL;
    box->bytes = 0;
    receipts_release(&box->lost_receipts, 0);
}

void post_close(struct worker *w)
{
    struct worker_msg *left;

    pthread_mutex_lock(&w->inbox.lock);
    left = w->inbox.post.first;
    w->inbox.post.first = w->inbox.post.last = NULL;
    w->inbox.post.bytes = 0;
    w->inbox.post.is_closed = true;
    pthread_mutex_unlock(&w->inbox.lock);
    free_list(left);
    receipts_release(&w->inbox.post.lost_receipts, 0);
    post_box_clear(&w->opening);
}

/* ---- messages that do not fit ---- */

static bool is_invalidation(enum worker_msg_kind kind)
{
    return kind == WORKER_MSG_INVALID || kind == WORKER_MSG_CHANGED || kind == WORKER_MSG_ALL_INVALID ||
           kind == WORKER_MSG_ALL_ELSEWHERE || kind == WORKER_MSG_REDIRECTED ||
           kind == WORKER_MSG_REDIRECT_LOST || kind == WORKER_MSG_BARRIER;
}

static bool is_for_subscribers(enum worker_msg_kind kind)
{
    return kind == WORKER_MSG_MESSAGE || kind == WORKER_MSG_EVENT || kind == WORKER_MSG_LOST ||
           kind == WORKER_MSG_GAP || kind == WORKER_MSG_EVENT_GAP;
}

/* These messages always fit into the inbox, because they are small, and there are at most as many as waiting
 * requests. */
static bool is_always_taken(enum worker_msg_kind kind)
{
    return kind == WORKER_MSG_WAKE || kind == WORKER_MSG_TIME_OUT || kind == WORKER_MSG_UNBLOCK ||
           kind == WORKER_MSG_UNPAUSE || kind == WORKER_MSG_LISTEN;
}

/* Returns true if an inbox with so many bytes is full. It may use the shares of other workers, because often
 * only one of them has subscribers. */
static bool is_full(const struct server *server, size_t bytes)
{
    size_t limit = option_live(&server->options, push_queue_limit), all = 0;

    if (bytes <= server_at_most(server, limit, SHARE * server->workers_len))
        return false;
    for (unsigned i = 0; i < server->workers_len; i++)
        all += atomic_load_explicit(&server->workers[i]->inbox.post.bytes, memory_order_relaxed);
    return bytes > limit || all > server_at_most(server, SIZE_MAX, SHARE);
}

/* The inbox must be locked for the next three functions. */
static void append(struct post_box *box, struct worker_msg *msg)
{
    msg->next = NULL;
    if (box->last != NULL)
        box->last->next = msg;
    else
        box->first = msg;
    box->last = msg;
    atomic_store_explicit(&box->bytes, box->bytes + weight(msg), memory_order_relaxed);
}

/* Makes sure that the recipients of a lost message are disconnected. Returns true if the inbox has taken
 * over `msg` for this. */
static bool lose_subscribers(struct post_box *box, struct worker_msg *msg)
{
    enum { LOST_MAX = 1024 };
    const struct worker_msg *last = box->last;

    if (msg == NULL || msg->to_len == 0 || box->lost == LOST_MAX) {
        box->all_lost = true;
        return false;
    }
    if (last != NULL && last->kind == WORKER_MSG_LOST && last->to_len == msg->to_len &&
        memcmp(last->to, msg->to, msg->to_len * sizeof *msg->to) == 0)
        return false;
    msg->kind = WORKER_MSG_LOST;
    blob_unpin(&msg->body);
    append(box, msg);
    box->lost++;
    return true;
}

/* Records that a message was lost, because memory is short or the inbox is full. Returns true if the inbox
 * has taken over `msg`. */
static bool lose(struct post_box *box, enum worker_msg_kind kind, struct worker_msg *msg, size_t recipients)
{
    if (me != NULL && is_invalidation(kind))
        counter_add(me->exec.counters, tracking_overflows, 1);
    else if (me != NULL)
        counter_add(me->exec.counters, push_dropped, recipients);
    box->all_invalid |= is_invalidation(kind);
    if (is_invalidation(kind) && msg != NULL && !box->is_closed)
        receipts_hold(&box->lost_receipts, msg->receipt, 0, (instant){0});
    return is_for_subscribers(kind) && lose_subscribers(box, msg);
}

/* ---- sending ---- */

/* Lets a publisher wait until the other worker has caught up with this message. */
static void slow_down(struct worker_msg *msg)
{
    msg->receipt = receipt_pin(receipts_current(me));
    receipts_await_batch(me);
    me->receipts.is_congested = true;
}

/* Puts a message into the inbox of the worker `to`, which will free it. `msg` is NULL if there was no memory
 * for the message. */
static void deliver(struct server *server, unsigned to, enum worker_msg_kind kind, struct worker_msg *msg,
                    size_t recipients)
{
    enum { CONGESTED_PART = 4 };
    struct worker *w = server->workers[to];
    struct post_box *box = &w->inbox.post;
    bool first, is_taken = false;

    if (kind == WORKER_MSG_MESSAGE && msg != NULL && me != NULL &&
        is_full(server, CONGESTED_PART * box->bytes))
        slow_down(msg);
    pthread_mutex_lock(&w->inbox.lock);
    first = !atomic_load_explicit(&box->some, memory_order_relaxed);
    atomic_store_explicit(&box->some, true, memory_order_relaxed);
    if (msg == NULL || (!is_always_taken(kind) && is_full(server, box->bytes)))
        is_taken = lose(box, kind, msg, recipients);
    else if ((is_taken = !box->is_closed))
        append(box, msg);
    pthread_mutex_unlock(&w->inbox.lock);
    if (msg != NULL && !is_taken)
        worker_msg_free(msg);
    if (first && w != me) /* a worker reads its own inbox after this turn anyway */
        worker_wake(w);
}

/* Keeps a message for another worker until the end of the turn, so that many messages need one lock. */
static void outbox_add(struct server *server, unsigned to, enum worker_msg_kind kind, struct worker_msg *msg,
                       size_t recipients)
{
    if (msg == NULL || me == NULL) {
        deliver(server, to, kind, msg, recipients);
        return;
    }
    append(&me->outbox, msg);
    if (me->outbox.bytes > OUTBOX_BYTES)
        post_flush(me);
}

void post_flush(struct worker *w)
{
    struct worker_msg *msg = w->outbox.first, *next;

    w->outbox.first = w->outbox.last = NULL;
    w->outbox.bytes = 0;
    for (; msg != NULL; msg = next) {
        next = msg->next;
        deliver(w->server, msg->worker, msg->kind, msg, msg->to_len);
    }
}

typedef void send_one(struct server *server, unsigned to, enum worker_msg_kind kind, struct worker_msg *msg,
                      size_t recipients);

static void send_to_one(struct server *server, const struct worker_msg *like, post_address to, send_one *send)
{
    unsigned worker = address_worker(to);
    struct worker_msg *msg = worker_msg_new(like, worker, 1);

    if (msg != NULL)
        msg->to[0] = address_id(to);
    send(server, worker, like->kind, msg, 1);
}

/* Sends one message to each worker that has some of the clients. */
static void send_to(struct server *server, struct worker_msg *like, const post_address *to, size_t n,
                    send_one *send)
{
    uint32_t counts[WORKERS_MAX] = {0};
    struct worker_msg *worker_msgs[WORKERS_MAX];

    if (n == 0)
        return;
    if (is_invalidation(like->kind))
        like->receipt = receipts_current(me);
    if (n == 1) {
        send_to_one(server, like, to[0], send);
        return;
    }
    for (size_t i = 0; i < n; i++)
        counts[address_worker(to[i])]++;
    for (unsigned w = 0; w < server->workers_len; w++) {
        worker_msgs[w] = NULL;
        if (counts[w] > 0 && (worker_msgs[w] = worker_msg_new(like, w, counts[w])) != NULL)
            worker_msgs[w]->to_len = 0;
    }
    for (size_t i = 0; i < n; i++) {
        struct worker_msg *msg = worker_msgs[address_worker(to[i])];

        if (msg != NULL)
            msg->to[msg->to_len++] = address_id(to[i]);
    }
    for (unsigned w = 0; w < server->workers_len; w++) {
        if (counts[w] > 0)
            send(server, w, like->kind, worker_msgs[w], counts[w]);
    }
}

void post_to(struct server *server, enum worker_msg_kind kind, struct blob *body, post_address about,
             const post_address *to, size_t n)
{
    send_to(server, &(struct worker_msg){.kind = kind, .body = body, .about = about}, to, n, deliver);
}

void post_wake(void *server, post_address to)
{
    post_to(server, WORKER_MSG_WAKE, NULL, 0, &to, 1);
}

void post_later(struct server *server, enum worker_msg_kind kind, struct blob *body, post_address about,
                const post_address *to, size_t n)
{
    send_to(server, &(struct worker_msg){.kind = kind, .body = body, .about = about}, to, n, outbox_add);
}

void post_published(struct server *server, enum worker_msg_kind kind, struct blob *body,
                    struct post_origin origin, const post_address *to, size_t n)
{
    struct worker_msg like = {.kind = kind, .body = body, .origin = origin, .posted = clock_steady()};

    send_to(server, &like, to, n, deliver);
}

void post_from_node(struct server *server, enum worker_msg_kind kind, struct blob *body, uint64_t node,
                    post_address about, post_address to)
{
    struct worker_msg like = {.kind = kind, .body = body, .about = about, .origin.node = node};

    if (address_worker(to) >= server->workers_len)
        to = address_id(to); /* worker 0 will not find the client either */
    send_to_one(server, &like, to, deliver);
}

static void send_to_workers(struct server *server, const struct worker_msg *like)
{
    for (unsigned w = 0; w < server->workers_len; w++)
        deliver(server, w, like->kind, worker_msg_new(like, w, 0), 0);
}

void post_gap(struct server *server, enum worker_msg_kind kind, instant until)
{
    send_to_workers(server, &(struct worker_msg){.kind = kind, .posted = until});
}

void post_everybody(struct server *server, enum worker_msg_kind kind)
{
    struct worker_msg like = {.kind = kind};

    if (is_invalidation(kind) && changes_are_tracked(server))
        like.receipt = me != NULL ? receipt_pin(receipts_current(me)) : receipt_new(server);
    if (kind == WORKER_MSG_ALL_INVALID) {
        receipts_note_all_keys(server);
        receipts_await_batch(me);
    }
    send_to_workers(server, &like);
    receipt_unpin(&like.receipt);
}
