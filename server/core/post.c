#include "server/core/post.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "server/core/state.h"

enum {
    WORKERS_MAX = 256,
    /* If the outbox has more bytes than this, its messages are sent at once. */
    OUTBOX_BYTES = 256 * 1024,
    SHARE = 8, /* the inboxes of all workers together may use at most one eighth of maxmemory */
};

static _Thread_local struct worker *me;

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
    free(msg);
}

static struct worker_msg *worker_msg_new(enum worker_msg_kind kind, struct blob *body, post_address about,
                                         unsigned worker, uint32_t n)
{
    struct worker_msg *msg = malloc(sizeof *msg + n * sizeof *msg->to);

    if (msg == NULL)
        return NULL;
    *msg = (struct worker_msg){.kind = kind, .body = body, .about = about, .worker = worker, .to_len = n};
    if (body != NULL)
        blob_pin(body);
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
}

/* ---- messages that do not fit ---- */

static bool is_invalidation(enum worker_msg_kind kind)
{
    return kind == WORKER_MSG_INVALID || kind == WORKER_MSG_CHANGED || kind == WORKER_MSG_ALL_INVALID ||
           kind == WORKER_MSG_ALL_ELSEWHERE || kind == WORKER_MSG_REDIRECTED ||
           kind == WORKER_MSG_REDIRECT_LOST;
}

/* These messages always fit into the inbox, because they are small, and there are at most as many as waiting
 * requests. */
static bool is_always_taken(enum worker_msg_kind kind)
{
    return kind == WORKER_MSG_WAKE || kind == WORKER_MSG_TIME_OUT || kind == WORKER_MSG_UNBLOCK ||
           kind == WORKER_MSG_UNPAUSE;
}

static void count_lost(enum worker_msg_kind kind, size_t recipients)
{
    if (me == NULL)
        return;
    if (is_invalidation(kind))
        counter_add(me->exec.counters, tracking_overflows, 1);
    else
        counter_add(me->exec.counters, push_dropped, recipients);
}

/* Records that a message was lost, because memory is short or the inbox is full. The inbox must be locked. */
static void lose(struct post_box *box, enum worker_msg_kind kind, size_t recipients)
{
    if (is_invalidation(kind))
        box->all_invalid = true;
    count_lost(kind, recipients);
}

/* ---- sending ---- */

/* Puts a message into the inbox of the worker `to`, which will free it. `msg` is NULL if there was no memory
 * for the message. */
static void deliver(struct server *server, unsigned to, enum worker_msg_kind kind, struct worker_msg *msg,
                    size_t recipients)
{
    struct worker *w = server->workers[to];
    struct post_box *box = &w->inbox.post;
    size_t limit =
        server_at_most(server, option_live(&server->options, push_queue_limit), SHARE * server->workers_len);
    bool first;

    pthread_mutex_lock(&w->inbox.lock);
    first = !atomic_load_explicit(&box->some, memory_order_relaxed);
    atomic_store_explicit(&box->some, true, memory_order_relaxed);
    if (msg == NULL || (box->bytes + weight(msg) > limit && !is_always_taken(kind))) {
        lose(box, kind, recipients);
    } else {
        msg->next = NULL;
        if (box->last != NULL)
            box->last->next = msg;
        else
            box->first = msg;
        box->last = msg;
        box->bytes += weight(msg);
        msg = NULL;
    }
    pthread_mutex_unlock(&w->inbox.lock);
    if (msg != NULL)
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
    msg->next = NULL;
    if (me->outbox.last != NULL)
        me->outbox.last->next = msg;
    else
        me->outbox.first = msg;
    me->outbox.last = msg;
    me->outbox.bytes += weight(msg);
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

static void send_to_one(struct server *server, enum worker_msg_kind kind, struct blob *body,
                        post_address about, post_address to, send_one *send)
{
    unsigned worker = address_worker(to);
    struct worker_msg *msg = worker_msg_new(kind, body, about, worker, 1);

    if (msg != NULL)
        msg->to[0] = address_id(to);
    send(server, worker, kind, msg, 1);
}

/* Sends one message to each worker that has some of the clients. */
static void send_to(struct server *server, enum worker_msg_kind kind, struct blob *body, post_address about,
                    const post_address *to, size_t n, send_one *send)
{
    uint32_t counts[WORKERS_MAX] = {0};
    struct worker_msg *worker_msgs[WORKERS_MAX];

    if (n == 0)
        return;
    if (n == 1) {
        send_to_one(server, kind, body, about, to[0], send);
        return;
    }
    for (size_t i = 0; i < n; i++)
        counts[address_worker(to[i])]++;
    for (unsigned w = 0; w < server->workers_len; w++) {
        worker_msgs[w] = NULL;
        if (counts[w] > 0 && (worker_msgs[w] = worker_msg_new(kind, body, about, w, counts[w])) != NULL)
            worker_msgs[w]->to_len = 0;
    }
    for (size_t i = 0; i < n; i++) {
        struct worker_msg *msg = worker_msgs[address_worker(to[i])];

        if (msg != NULL)
            msg->to[msg->to_len++] = address_id(to[i]);
    }
    for (unsigned w = 0; w < server->workers_len; w++) {
        if (counts[w] > 0)
            send(server, w, kind, worker_msgs[w], counts[w]);
    }
}

void post_to(struct server *server, enum worker_msg_kind kind, struct blob *body, post_address about,
             const post_address *to, size_t n)
{
    send_to(server, kind, body, about, to, n, deliver);
}

void post_later(struct server *server, enum worker_msg_kind kind, struct blob *body, post_address about,
                const post_address *to, size_t n)
{
    send_to(server, kind, body, about, to, n, outbox_add);
}

void post_everybody(struct server *server, enum worker_msg_kind kind)
{
    for (unsigned w = 0; w < server->workers_len; w++)
        deliver(server, w, kind, worker_msg_new(kind, NULL, 0, w, 0), 0);
}
