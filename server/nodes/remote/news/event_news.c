#include "server/nodes/remote/news/event_news.h"

#include "server/core/state.h"
#include "server/nodes/control/routes.h"
#include "server/push/event_interest.h"
#include "server/nodes/remote/link/call.h"
#include "server/nodes/remote/link/link.h"

enum {
    REPEAT_MS = 10 * 1000, /* how often the wishes are sent if nothing changes */
    RETRY_MS = 50,         /* the same, while a node has not answered */
    MAX_WAIT_MS = 1000
};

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
