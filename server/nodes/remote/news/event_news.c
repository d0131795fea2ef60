#include "server/nodes/remote/news/event_news.h"

#include <string.h>

#include "protocol/cut.h"
#include "protocol/resp.h"
#include "server/core/state.h"
#include "server/nodes/control/routes.h"
#include "server/push/event_interest.h"
#include "server/nodes/remote/link/call.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/link/notice.h"

enum {
    REPEAT_MS = 10 * 1000, /* how often the wishes are sent if nothing changes */
    RETRY_MS = 50,         /* the same, while a node has not answered */
    MAX_WAIT_MS = 1000
};

/* ---- events ---- */

/* One event for one node, as event_interest_look() has written it. */
struct event {
    uint64_t mark;
    struct slice words; /* the channel and the message */
};

static bool next_event(struct slice *left, struct event *e)
{
    struct slice word;

    if (left->len < sizeof e->mark)
        return false;
    memcpy(&e->mark, left->data, sizeof e->mark);
    left->data += sizeof e->mark;
    left->len -= sizeof e->mark;
    e->words = *left;
    if (!cut_reply(left, &word) || !cut_reply(left, &word))
        return false;
    e->words.len -= left->len;
    return true;
}

static uint16_t member_of(const struct view *view, uint64_t mark)
{
    for (uint16_t i = 0; i < view->member_count; i++)
        if (node_id_mark(&view->members[i].id) == mark)
            return view_lives(view, i) ? i : NOBODY;
    return NOBODY;
}

/* Sends all events for the node of the first one. Leaves the others in `happened`. */
static void send_first(struct worker *w, struct out *happened, struct out *body)
{
    struct slice left = {happened->data, happened->len};
    uint64_t mark = 0;
    struct event e;
    size_t n = 0, rest = 0;
    uint16_t to;

    out_clear(body, SIZE_MAX);
    while (next_event(&left, &e)) {
        if (n == 0)
            mark = e.mark;
        if (e.mark == mark) {
            out_append(body, e.words.data, e.words.len);
            n++;
            continue;
        }
        memmove(happened->data + rest, e.words.data - sizeof e.mark, e.words.len + sizeof e.mark);
        rest += e.words.len + sizeof e.mark;
    }
    happened->len = rest;
    to = member_of(w->routes.routes->view, mark);
    if (to == NOBODY) {
        event_interest_forget(w->server, mark);
    } else if (n > 0 && !body->failed) {
        struct out message = {0};

        out_append(&message, &(uint8_t){NEWS_EVENTS}, 1);
        out_commit(&message, resp_put_array(out_room(&message, RESP_HEADER_MAX), 2 * n));
        out_append(&message, body->data, body->len);
        if (message.failed)
            counter_add(w->exec.counters, gather_publish_lost, 1);
        else
            notice_message(w, to, PEER_EVENTS, (struct slice){message.data, message.len});
        out_free(&message);
    }
}

void event_news_send(struct links *links)
{
    struct worker *w = links->worker;
    struct out body = {0};

    while (w->happened.len > 0 && w->routes.routes != NULL)
        send_first(w, &w->happened, &body);
    out_clear(&w->happened, 64 * 1024);
    out_free(&body);
}

/* ---- wishes ---- */

static void try_again(struct links *links)
{
    links->news.again = true;
    links->news.look_at = after(links->worker->steady, (span){RETRY_MS});
}

static void on_told(void *arg, struct call *call, const struct call_answer *answer)
{
    (void)call;
    if (answer->end != CALL_ANSWERED)
        try_again(arg);
}

/* Tells one node, or tries again later. */
static void tell(struct links *links, uint16_t member, struct slice message)
{
    struct call_options options = {
        .kind = PEER_EVENTS, .max_wait_ms = MAX_WAIT_MS, .done = on_told, .arg = links};

    if (call_message(links->worker, member, message, &options) == NULL)
        try_again(links);
}

/* Returns true if this worker has to tell the other nodes what has changed. All versions only increase, but
 * some workers still use earlier routes. */
static bool takes_over(_Atomic uint64_t *told, uint64_t version)
{
    uint64_t before = atomic_load_explicit(told, memory_order_relaxed);

    while (version > before)
        if (atomic_compare_exchange_weak(told, &before, version))
            return true;
    return false;
}

/* The worker that notices a change tells the other nodes. Usually this is the worker of the client that has
 * caused it, so the other nodes know it before the client has its reply. */
void event_news_turn(struct links *links)
{
    struct worker *w = links->worker;
    const struct routes *r = w->routes.routes;
    bool repeats = links->news.again || (w->index == 0 && event_interest_is_told(w->server));
    struct out message = {0};

    if (r == NULL || r->self == NOBODY ||
        (!takes_over(&w->server->event_news, event_interest_version(w->server) + r->version) &&
         (!repeats || is_before(w->steady, links->news.look_at))))
        return;
    links->news.again = false;
    links->news.look_at = after(w->steady, (span){REPEAT_MS});
    if (event_interest_put(w->server, routes_boots(&r->view->members[r->self]), &message)) {
        for (uint16_t i = 0; i < r->view->member_count; i++)
            if (i != r->self && view_lives(r->view, i))
                tell(links, i, (struct slice){message.data, message.len});
    }
    out_free(&message);
}
