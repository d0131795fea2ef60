#include "server/nodes/remote/ask/ask.h"

#include <stdlib.h>

#include "protocol/memcache_binary.h"
#include "server/base/check.h"
#include "server/command/delete_guard.h"
#include "server/core/hooks.h"
#include "server/herd/places.h"
#include "server/net/conn.h"
#include "server/nodes/control/control.h"
#include "server/nodes/remote/copies/tracked.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/locking.h"

/* The pause before a question is sent again doubles with each attempt. New routes end it. */
enum { PAUSE_FIRST_MS = 5, PAUSE_MAX_MS = 100 };

struct ask *ask_new(struct session *s, instant deadline, void (*changed)(struct ask *ask))
{
    struct ask *a = malloc(sizeof *a);

    if (a == NULL)
        return NULL;
    memset(a, 0, offsetof(struct ask, to));
    a->session = s;
    a->changed = changed;
    a->end = CALL_UNSENT;
    a->users = 1;
    a->deadline = deadline;
    s->asks_bytes += sizeof *a;
    return a;
}

void ask_release(struct ask *a)
{
    CHECK(a->users > 0);
    if (--a->users > 0)
        return;
    call_forget(&a->call);
    ask_again(a);
    a->session->asks_bytes -= sizeof *a;
    free(a);
}

/* ---- the reply ---- */

static void on_answered(struct ask *a, struct slice reply)
{
    CHECK(a->state == ASK_OPEN);
    a->state = ASK_ANSWERED;
    a->reply = a->left = reply;
    a->session->asks_bytes += reply.len;
}

bool ask_answer(struct ask *a, struct slice reply)
{
    uint8_t *copy = reply.len <= sizeof a->room ? a->room : malloc(reply.len);

    if (copy == NULL)
        return false;
    if (reply.len > 0)
        memcpy(copy, reply.data, reply.len);
    on_answered(a, (struct slice){copy, reply.len});
    return true;
}

/* A large reply stays in the buffer into which it was received, and is sent to the client from there. */
static bool keep(struct ask *a, const struct call_answer *answer)
{
    if (answer->blob == NULL || answer->bytes.len < ASK_LARGE_BYTES)
        return ask_answer(a, answer->bytes);
    blob_pin(a->blob = answer->blob);
    blob_set_moving(a->blob, true); /* it counts for its client, so not as a detached value, too */
    a->blob->is_answer = true;
    on_answered(a, answer->bytes);
    return true;
}

bool ask_share_answer(struct ask *a, const struct ask *other, struct slice reply)
{
    return keep(a, &(struct call_answer){.bytes = reply, .blob = other->blob});
}

void ask_again(struct ask *a)
{
    CHECK(a->call == NULL);
    a->session->asks_bytes -= a->reply.len;
    if (a->blob != NULL)
        blob_unpin(&a->blob);
    else if (a->reply.data != a->room)
        free((void *)(uintptr_t)a->reply.data);
    a->reply = a->left = (struct slice){0};
    a->state = ASK_OPEN;
}

/* ---- the call ---- */

/* If the time of another node's request is over, it has waited here, and that node still waits for it. */
instant ask_deadline(const struct exec *x)
{
    const struct peer_header *h = x->asked != NULL ? &x->asked->header : NULL;
    span own = {option_live(x->options, cluster_forward_timeout)}, left = own;

    if (h != NULL)
        left = h->flags & PEER_BY_CLOCK ? peer_clock_left(h->time_ms, x->steady) : (span){h->time_ms};
    return after(x->steady, left.ms > 0 && left.ms < own.ms ? left : own);
}

void ask_later(struct ask *a, instant steady)
{
    int64_t ms = (int64_t)PAUSE_FIRST_MS << (a->tries < 6 ? a->tries : 6);

    if (a->tries < UINT16_MAX)
        a->tries++;
    a->look = after(steady, (span){ms < PAUSE_MAX_MS ? ms : PAUSE_MAX_MS});
}

bool ask_all_nodes_stop(const struct exec *x)
{
    return control_drains(x->server->control) && x->worker->routes.routes->view->owner[0] == NOBODY;
}

static bool begins_with(struct slice reply, const char *text)
{
    return reply.len >= strlen(text) && memcmp(reply.data, text, strlen(text)) == 0;
}

/* Returns true for the error with which another node ends the wait for an unavailable key. */
static bool says_unavailable(const struct session *s, struct slice reply)
{
    enum { STATUS_AT = 6 };

    if (s->binary)
        return reply.len >= BINARY_HEADER && reply.data[STATUS_AT] == 0 &&
               reply.data[STATUS_AT + 1] == BINARY_INTERNAL;
    return begins_with(reply, s->dialect == DIALECT_RESP ? "-CLUSTERDOWN" : "SERVER_ERROR");
}

/* memcached's protocols have no error of their own for this. */
static bool says_busy(struct slice reply)
{
    return begins_with(reply, "-BUSY ") ||
           begins_with(reply, "-EXECABORT Transaction discarded because of: BUSY ");
}

bool ask_has_failed_there(const struct ask *a)
{
    return a->state == ASK_ANSWERED && (says_unavailable(a->session, a->reply) || says_busy(a->reply));
}

/* Returns true if a cache request has waited for lost packets. Such waits would add up in a pipeline, even if
 * each request gets its reply. */
static bool has_stalled(const struct call *call, instant now)
{
    return call->link != NULL && since(now, call->began).ms >= 2 * CONTROL_PING_MS && call->silence_ms != 0 &&
           !call->parked && (call->through || link_path_is_poor(&call->link->path, now));
}

/* Time that a request has waited at a working node does not count. But on a detour, a cache request may just
 * have waited behind an earlier one for the same silent node. */
static bool gets_new_deadline(const struct ask *a, const struct call *call, const struct call_answer *answer,
                              instant now)
{
    if (a->through && call->silence_ms != 0 && is_before(now, call->quits))
        return false;
    if (answer->end == CALL_NOT_MINE && answer->bytes.len > 0 && answer->bytes.data[0] == PEER_BLOCKED)
        return false;
    return a->waits_there && !a->cut_off && !call_peer_is_suspect(call, answer);
}

static void on_done(void *arg, struct call *call, const struct call_answer *answer)
{
    struct ask *a = arg;
    struct conn *c = conn_of(a->session);
    const struct worker *w = c->worker;
    struct wait_budget *budget = &a->session->budget;
    span timeout = {option_live(w->exec.options, cluster_forward_timeout)};

    CHECK(a->state == ASK_SENT && a->call == call);
    if ((a->waits_there || !wait_budget_is_full(budget)) && answer->end == CALL_ANSWERED &&
        says_unavailable(a->session, answer->bytes))
        wait_budget_charge_at(budget, call->began, w->steady, timeout);
    if (has_stalled(call, w->steady))
        wait_budget_charge_at(budget, call->began, w->steady, timeout);
    if (gets_new_deadline(a, call, answer, w->steady))
        a->deadline = after(w->steady, a->is_poll ? since(a->deadline, call->began) : timeout);
    if (a->through)
        budget->has_failed_detour = answer->end == CALL_LOST ||
                                    (answer->end == CALL_NOT_MINE && call->silence_ms != 0) ||
                                    has_stalled(call, w->steady);
    a->waits_there = false;
    a->hurried = call->hurried;
    a->call = NULL;
    a->state = ASK_OPEN;
    a->end = answer->end == CALL_ANSWERED && !keep(a, answer) ? CALL_LOST : answer->end;
    a->lost |= ask_is_lost(a);
    if (answer->reads.data != NULL)
        tracked_take_reads(a->session, answer->reads);
    if (a->end == CALL_NOT_MINE) /* the last attempt may time out, which says nothing new */
        a->cut_off = answer->bytes.len > 0;
    if (a->state == ASK_OPEN && a->end != CALL_ALONE)
        ask_later(a, w->steady);
    if (a->reply.len >= ASK_LARGE_BYTES)
        conn_account(c); /* a client could make this node keep many large replies */
    a->changed(a);
}

struct session *ask_client_of(const struct call *call)
{
    const struct ask *a = call != NULL && call->done == on_done ? call->arg : NULL;

    CHECK(a == NULL || a->call == call);
    return a != NULL ? a->session : NULL;
}

static void on_told(void *arg, uint32_t ms)
{
    struct ask *a = arg;
    struct conn *c = conn_of(a->session);

    a->waits_there = true;
    /* The node that has sent the request to this one must not give up either. */
    if (c->inbound != NULL && (a->session->parked == PARK_CALL || a->session->gather != NULL))
        hooks.request_waits(c, a->call->yields ? ms | PEER_PARKED_YIELDS : ms);
    a->changed(a);
}

/* A whole timeout at another node may look slightly shorter here, because each node rounds its own clock. The
 * next request must not wait there all over again. */
static bool has_no_budget(const struct exec *x)
{
    enum { ROUNDING_MS = 2 };
    span limit = {(int64_t)option_live(x->options, cluster_forward_timeout) - ROUNDING_MS};

    return wait_budget_is_charged(x) && !wait_budget_allows(x, x->steady, limit);
}

struct call_options ask_options(const struct exec *x, struct ask *a, enum peer_kind kind)
{
    const struct session *s = x->session;
    int64_t left = since(a->deadline, x->steady).ms;
    uint64_t lock = s->has_locks ? locking_for_frame(x, a->deadline) : locking_without_own(x);
    struct call_options o = {.kind = kind,
                             .dialect = call_dialect(s),
                             .db = (uint8_t)s->db,
                             .flags = (s->modes & SESSION_NO_TOUCH ? PEER_NO_TOUCH : 0) | tracked_flags(x, s),
                             .has_locks = exec_has_locks(x) || (lock != 0 && delete_guard_of(x) == NULL),
                             .lock = lock,
                             .max_wait_ms = left > 0 ? (uint32_t)left : 1,
                             .through = a->through,
                             .stays = !a->repeats,
                             .probes = true,
                             .asker = call_asker(s),
                             .guard = delete_guard_of(x),
                             .done = on_done,
                             .told = on_told,
                             .arg = a};

    if (x->asked != NULL || !wait_budget_is_full(&s->budget))
        o.marks = has_no_budget(x) ? PEER_NO_BUDGET : 0;
    if (x->asked != NULL) {
        o.hops = (uint8_t)((x->asked->header.flags & PEER_HOPS) + 1);
        o.asker = places_asker(x);
        o.flags |= x->asked->header.flags & PEER_MISSED;
        o.marks |= x->asked->header.marks & (PEER_PART | PEER_WATCHES);
    } else if (atomic_load_explicit(&s->watched, memory_order_relaxed) > 0) {
        o.marks |= PEER_WATCHES;
    }
    return o;
}

void ask_sent(const struct exec *x, struct ask *a, uint16_t node, struct call *call)
{
    CHECK(a->state == ASK_OPEN && a->call == NULL); /* otherwise a write would be executed twice */
    a->cut_off &= node == a->node;
    a->node = node;
    a->version = x->worker->routes.routes->version;
    a->call = call;
    x->session->asked_nodes |= call_node_bit(call);
    if (call != NULL)
        a->state = ASK_SENT;
    else
        ask_later(a, x->steady);
}
