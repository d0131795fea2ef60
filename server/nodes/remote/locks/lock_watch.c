#include "server/nodes/remote/locks/lock_watch.h"

#include <stdlib.h>
#include <sys/param.h>

#include "server/core/node_question.h"
#include "server/nodes/control/control.h"
#include "server/nodes/near/key_locks.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/recovery.h"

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
    struct key_locks *locks = w->server->key_locks;

    (void)call;
    switch (answer->end == CALL_ANSWERED && answer->bytes.len == 1 ? answer->bytes.data[0] : -1) {
    case SPAN_IS_OVER: key_locks_release_old(locks, q->token, q->place); break;
    case SPAN_IS_COMMITTED: key_locks_commit(locks, q->token); break;
    case SPAN_IS_UNKNOWN: key_locks_seal(locks, q->token, q->place); break;
    case SPAN_GOES_ON:
    case SPAN_IS_BLOCKED:
        key_locks_renew(locks, q->token, after(w->steady, lock_lease(&w->exec)),
                        answer->bytes.data[0] == SPAN_IS_BLOCKED);
        break;
    default: break;
    }
    free(q);
}

bool lock_watch_ask(struct worker *w, uint16_t member, uint64_t token, enum span_question what,
                    void (*done)(void *arg, struct call *call, const struct call_answer *answer), void *arg)
{
    struct call_options o = {
        .kind = PEER_HELD, .max_wait_ms = ANSWER_MS, .done = done, .told = call_waits_if_busy, .arg = arg};
    uint8_t body[TOKEN_BYTES + 1];

    number_put(number_put(body, token, TOKEN_BYTES), what, 1);
    return call_message(w, member, (struct slice){body, sizeof body}, &o) != NULL;
}

static void ask(struct worker *w, uint16_t coordinator, const struct old_span *s)
{
    struct question *q = malloc(sizeof *q);

    if (q == NULL)
        return;
    *q = (struct question){w, s->token, s->place};
    if (!lock_watch_ask(w, coordinator, s->token, ASKS_COORDINATOR, on_answered, q))
        free(q);
}

static enum span_news news_of(struct key_locks *locks, uint64_t token, enum span_question what)
{
    struct span_state state = key_locks_look(locks, token, what == ASKS_FOR_VOTE ? LOOK_VOTES : 0);

    if (state.is_committed && (what == ASKS_FOR_VOTE || state.is_sealed))
        return SPAN_IS_COMMITTED;
    if (what == ASKS_FOR_VOTE || state.is_sealed || !key_locks_is_own_token(locks, token))
        return SPAN_IS_UNKNOWN;
    return !state.exists ? SPAN_IS_OVER : state.is_blocked ? SPAN_IS_BLOCKED : SPAN_GOES_ON;
}

enum peer_status lock_watch_serve(struct worker *w, const struct node_question *q, struct out *out)
{
    uint8_t news;

    if (q->body.len != TOKEN_BYTES + 1)
        return PEER_OVERLOADED;
    lock_watch(w);
    news = news_of(w->server->key_locks, number_get(q->body.data, TOKEN_BYTES), q->body.data[TOKEN_BYTES]);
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

    if (s->is_sealed)
        return has_failed_node(w, s) ? SPAN_WAITS_FOR_FAILED_NODE : SPAN_WORKS;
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

static bool recover(void *w, const struct old_span *s, struct intents *intents)
{
    return recovery_begin(w, s, intents);
}

void lock_watch(struct worker *w)
{
    if (w->links != NULL && w->routes.routes != NULL)
        counter_add(
            w->exec.counters, locks_broken,
            key_locks_sweep(w->server->key_locks, w->steady, &(struct span_judge){judge, recover, w}));
}
