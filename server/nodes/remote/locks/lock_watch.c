#include "server/nodes/remote/locks/lock_watch.h"

#include <stdlib.h>
#include <sys/param.h>

#include "server/core/node_question.h"
#include "server/nodes/control/control.h"
#include "server/nodes/near/key_locks.h"
#include "server/nodes/remote/link/link.h"

enum { TOKEN_BYTES = 8, ANSWER_MS = 250 };

/* ---- nodes that fail ---- */

span lock_max_silence(const struct exec *x)
{
    return (span){MAX(option_live(x->options, cluster_hold_ms), LINK_SILENCE_MIN_MS) / 2};
}

bool lock_node_has_failed(const struct exec *x, const struct node_id *node)
{
    return control_suspect_ms(x->server->control, node) > 0 ||
           control_ping(x->server->control, node).unanswered_ms >= lock_max_silence(x).ms;
}

/* Returns NOBODY for this node, and for one that is unknown. */
static uint16_t member_of(const struct routes *r, uint64_t mark)
{
    for (uint16_t i = 0; i < r->view->member_count; i++) {
        if (i != r->self && node_id_mark(&r->view->members[i].id) == mark)
            return i;
    }
    return NOBODY;
}

/* A node that is not in the view may also have left as planned, and still serve its last clients. */
static bool has_failed_node(const struct worker *w, const struct old_span *s)
{
    const struct routes *r = w->routes.routes;
    bool some = false;

    for (size_t i = 0; i < s->nodes_len; i++) {
        uint16_t member = member_of(r, s->nodes[i]);

        some |= member != NOBODY
                    ? lock_node_has_failed(&w->exec, &r->view->members[member].id)
                    : s->was_blocked && s->nodes[i] != node_id_mark(control_self(w->server->control));
    }
    return some;
}

/* ---- asking the coordinator ---- */

struct question {
    struct worker *worker;
    uint64_t token, place;
};

static void on_answered(void *arg, struct call *call, const struct call_answer *answer)
{
    struct question *q = arg;
    struct worker *w = q->worker;
    bool has_news = answer->end == CALL_ANSWERED && answer->bytes.len == 1;

    (void)call;
    if (has_news && answer->bytes.data[0] == SPAN_IS_OVER)
        key_locks_release_old(w->server->key_locks, q->token, q->place);
    else if (has_news)
        key_locks_renew(w->server->key_locks, q->token, after(w->steady, lock_lease(&w->exec)),
                        answer->bytes.data[0] == SPAN_IS_BLOCKED);
    free(q);
}

static void ask(struct worker *w, uint16_t coordinator, const struct old_span *s)
{
    struct question *q = malloc(sizeof *q);
    struct call_options o = {.kind = PEER_HELD,
                             .max_wait_ms = ANSWER_MS,
                             .done = on_answered,
                             .told = call_waits_if_busy,
                             .arg = q};
    uint8_t body[TOKEN_BYTES];

    if (q == NULL)
        return;
    *q = (struct question){w, s->token, s->place};
    number_put(body, s->token, sizeof body);
    if (call_message(w, coordinator, (struct slice){body, sizeof body}, &o) == NULL)
        free(q);
}

enum peer_status lock_watch_serve(struct worker *w, const struct node_question *q, struct out *out)
{
    struct span_state state;
    uint8_t news;

    if (q->body.len != TOKEN_BYTES)
        return PEER_OVERLOADED;
    lock_watch(w);
    state = key_locks_look(w->server->key_locks, number_get(q->body.data, TOKEN_BYTES), false);
    news = !state.exists ? SPAN_IS_OVER : state.is_blocked ? SPAN_IS_BLOCKED : SPAN_GOES_ON;
    out_append(out, &news, 1);
    return PEER_OK;
}

/* ---- the verdict ---- */

/* A closed port alone may be the work of a firewall. */
static bool has_ended(const struct worker *w, const struct link *l)
{
    return l->state == LINK_DOWN && l->port_was_closed && !l->was_reset &&
           !control_is_alive(w->server->control, &l->node);
}

/* This worker may not have needed the link before. */
static bool may_answer(struct link *l)
{
    return link_is_up(l) ? link_works(l) : l->state != LINK_DOWN && l->down_since_ms == 0;
}

/* A coordinator that is only busy gets any time, like any other node. So does one whose answer this node has
 * not read yet, because it was frozen itself. */
static enum span_verdict judge(void *arg, const struct old_span *s)
{
    struct worker *w = arg;
    uint16_t coordinator = member_of(w->routes.routes, s->coordinator);
    struct link *l = view_lives(w->routes.routes->view, coordinator) ? links_to(w->links, coordinator) : NULL;

    if (s->is_overdue && (l == NULL || !may_answer(l)))
        return SPAN_HAS_ENDED;
    if (s->has_lost_link && (l == NULL || has_ended(w, l)))
        return SPAN_HAS_ENDED;
    if (s->can_restart && s->coordinator != 0 && (l == NULL || lock_node_has_failed(&w->exec, &l->node)))
        return SPAN_HAS_ENDED;
    if (l != NULL && s->needs_news)
        ask(w, coordinator, s);
    return has_failed_node(w, s) ? SPAN_WAITS_FOR_FAILED_NODE : SPAN_WORKS;
}

void lock_watch(struct worker *w)
{
    if (w->links != NULL && w->routes.routes != NULL)
        counter_add(w->exec.counters, locks_broken,
                    key_locks_sweep(w->server->key_locks, w->steady, judge, w));
}
