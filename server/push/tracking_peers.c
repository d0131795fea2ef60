#include "server/push/tracking_peers.h"

#include "protocol/cut.h"
#include "server/core/node_question.h"
#include "server/core/serving.h"
#include "server/core/state.h"
#include "server/net/conn.h"
#include "server/push/push.h"
#include "server/push/tracking.h"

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
    /* The other node reads too slowly. Closing the link tells it that it misses invalidations. */
    if (out == NULL) {
        atomic_store_explicit(&push->session->killed, true, memory_order_relaxed);
        atomic_store_explicit(&conn_of(push->session)->worker->inbox.killed_some, true, memory_order_release);
        return;
    }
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
    uint8_t left[4];

    if (push == NULL || (q->body.len > 0 && !set_prefixes(w, push, q->body)))
        return PEER_OVERLOADED;
    if (serving_is_strict(&w->server->serving)) {
        int64_t lease = serving_left_ms(&w->server->serving);

        /* Otherwise this node serves nothing, and has already reported that everything is invalid. */
        if (lease > 0 && lease < ms)
            ms = lease;
    }
    for (unsigned i = 0; i < sizeof left; i++)
        left[i] = (uint8_t)((uint32_t)ms >> 8 * i);
    out_append(out, left, sizeof left);
    return PEER_OK;
}
