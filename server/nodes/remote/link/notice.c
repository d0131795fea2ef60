#include "server/nodes/remote/link/notice.h"

#include <stdlib.h>

#include <utlist.h>

/* The body is kept until the answer arrives, because an ending link may refuse it. */
struct notice {
    struct notice *prev, *next;
    struct links *links;
    struct node_id node;
    enum peer_kind kind;
    size_t len;
    uint8_t body[];
};

static void lose(struct worker *w, struct notice *n)
{
    counter_add(w->exec.counters, gather_publish_lost, 1);
    free(n);
}

static void on_done(void *arg, struct call *call, const struct call_answer *answer)
{
    struct notice *n = arg;

    if (answer->end == CALL_ANSWERED)
        free(n);
    else if (call->link != NULL && call->link->ends &&
             (answer->end == CALL_UNSENT || answer->end == CALL_NOT_MINE))
        DL_APPEND(n->links->notices, n);
    else
        lose(n->links->worker, n);
}

static void send_to(struct notice *n, uint16_t to)
{
    struct worker *w = n->links->worker;
    struct call_options o = {.kind = n->kind,
                             .dialect = PEER_RESP2,
                             .flags = n->kind == PEER_REQUEST ? PEER_LOCAL : 0,
                             .max_wait_ms = (uint32_t)option_live(w->exec.options, cluster_forward_timeout),
                             .overfills = true,
                             .done = on_done,
                             .arg = n};
    uint8_t *body;

    if (call_room(w, to, n->len, &o, &body) == NULL)
        lose(w, n);
    else if (body != NULL)
        memcpy(body, n->body, n->len);
}

/* Returns NULL if memory is short. The notice then counts as lost. */
static struct notice *notice_new(struct worker *w, uint16_t to, enum peer_kind kind, size_t len)
{
    struct notice *n = malloc(sizeof *n + len);

    if (n == NULL)
        lose(w, NULL);
    else
        *n = (struct notice){
            .links = w->links, .node = w->routes.routes->view->members[to].id, .kind = kind, .len = len};
    return n;
}

void notice_request(struct worker *w, uint16_t to, const struct request *rq)
{
    struct notice *n = notice_new(w, to, PEER_REQUEST, peer_request_size(rq));

    if (n == NULL)
        return;
    peer_put_request(n->body, rq, 0);
    send_to(n, to);
}

void notice_message(struct worker *w, uint16_t to, enum peer_kind kind, struct slice body)
{
    struct notice *n = notice_new(w, to, kind, body.len);

    if (n == NULL)
        return;
    memcpy(n->body, body.data, body.len);
    send_to(n, to);
}

void notices_turn(struct links *links)
{
    const struct view *view = links->worker->routes.routes->view;
    struct notice *n, *next;

    DL_FOREACH_SAFE(links->notices, n, next)
    {
        uint16_t to = view_find(view, &n->node);
        const struct link *l = to != NOBODY && view_lives(view, to) ? links_find(links, to) : NULL;

        if (l != NULL && l->ends)
            continue;
        DL_DELETE(links->notices, n);
        if (l != NULL)
            send_to(n, to);
        else
            lose(links->worker, n);
    }
}

void notices_free(struct links *links)
{
    for (struct notice *n; (n = links->notices) != NULL; free(n))
        links->notices = n->next;
}
