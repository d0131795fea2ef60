#include "server/nodes/remote/ask/queue.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/core/stats/command_stats.h"
#include "server/core/hooks.h"
#include "server/herd/herd.h"
#include "server/net/conn.h"
#include "server/nodes/remote/news/script_text.h"
#include "server/nodes/remote/link/link.h"
#include "server/push/push.h"

enum {
    /* The longest time for which replies wait for those of other nodes. It must be longer than a round trip
     * between two busy nodes. */
    HOLD_MS = 5,
    HOLD_BYTES = 16 * 1024, /* longer replies need several packets anyway */
};

/* ---- adding ---- */

static bool is_of_first(const struct queue *q, const struct ask *a)
{
    for (unsigned i = q->at; i < q->len && q->of[i].ends == q->of[q->at].ends; i++) {
        if (q->of[i].ask == a)
            return true;
    }
    return false;
}

/* Continues the client if it can get a reply now, or has to do something. */
static void on_changed(struct ask *a)
{
    struct session *s = a->session;
    struct queue *q = s->queue;
    struct conn *c = conn_of(s);

    if (s->parked != PARK_CALL)
        return;
    if (q->holds ? a->state == ASK_ANSWERED && --q->sent > 0 : !is_of_first(q, a))
        return;
    /* If a client's request waits there, the worker has to notice from now on when the client disconnects. */
    if (a->state != ASK_SENT || c->inbound == NULL || queue_is_in_a_hurry(c->worker, s, q->of[q->at].row))
        conn_wake_later(c, PARK_WOKEN);
}

struct ask *queue_ask(const struct exec *x)
{
    struct ask *a = ask_new(x->session, ask_deadline(x), on_changed);

    if (a != NULL)
        a->began = x->steady;
    return a;
}

static size_t size_for(unsigned cap)
{
    return sizeof(struct queue) + cap * sizeof(struct forward);
}

bool queue_grow(struct exec *x, unsigned cap)
{
    struct session *s = x->session;
    size_t before = s->queue != NULL ? size_for(s->queue->cap) : 0;
    struct queue *q;

    CHECK(size_for(cap) > before && cap < STEP_NO_PLACE);
    if ((q = realloc(s->queue, size_for(cap))) == NULL)
        return false;
    if (before == 0)
        *q = (struct queue){0};
    q->cap = cap;
    s->queue = q;
    s->holding |= HOLDS_FORWARDS;
    s->asks_bytes += size_for(cap) - before;
    if (s->outcome == PARK_FRESH)
        s->parked_first = x->steady;
    return true;
}

void queue_keep_steps(struct session *s, struct step *steps, unsigned len, unsigned cap)
{
    CHECK(s->queue->steps == NULL);
    s->queue->steps = steps;
    s->queue->steps_len = len;
    s->queue->steps_cap = cap;
    s->asks_bytes += cap * sizeof *steps;
}

struct forward *queue_add_first(struct exec *x, const struct entry *e)
{
    struct session *s = x->session;
    struct ask *a = queue_ask(x);

    if (a == NULL)
        return NULL;
    if (s->queue != NULL) {
        /* The request was left for this node when the round began, but its key has moved since. The first
         * request of the round has ended, so there is room. */
        CHECK(s->queue->at > 0);
        return queue_set(s, &s->queue->of[--s->queue->at], e, a);
    }
    if (queue_grow(x, 1))
        return queue_set(s, &s->queue->of[s->queue->len++], e, a);
    ask_release(a);
    return NULL;
}

/* ---- removing ---- */

static void end_round(struct session *s)
{
    struct queue *q = s->queue;

    quiet_read_end(&q->quiet);
    if (q->front != NULL)
        ask_release(q->front);
    s->asks_bytes -= size_for(q->cap) + q->steps_cap * sizeof *q->steps;
    s->holding &= ~(unsigned)HOLDS_FORWARDS;
    s->queue = NULL;
    free(q->steps);
    free(q);
}

static void end_miss(struct session *s, const struct forward_extras *extras)
{
    struct slice reply;

    if (queue_reply(s, &reply) != CALL_ANSWERED)
        reply = (struct slice){0};
    remote_miss_end(conn_of(s)->worker, s, &extras->miss, extras->reads, reply);
}

void queue_pop(struct session *s)
{
    struct queue *q = s->queue;
    const struct forward *f = &q->of[q->at];

    CHECK(q->at < q->len);
    if (f->extras != NULL) {
        if (f->extras->has_miss)
            end_miss(s, f->extras);
        free(f->extras);
    }
    q->at++;
    ask_release(f->ask);
    if (q->at == q->len)
        end_round(s);
}

/* Removes the first request. Its client does not get the reply. */
static void give_up_first(struct session *s)
{
    const struct forward *f = queue_first(s);

    if (f->extras != NULL)
        put_back(conn_of(s)->worker, &f->ask->call, f->ask->reply, f->extras->puts_back, (uint8_t)s->db);
    queue_pop(s);
}

/* Removes all requests before position `ends`, because they have been handled. Returns the request that ends
 * at this position, or NULL. */
static struct forward *advance(struct session *s, uint64_t ends)
{
    struct forward *f;

    while ((f = queue_first(s)) != NULL && f->ends < ends)
        queue_pop(s);
    return f != NULL && f->ends == ends ? f : NULL;
}

void queue_refuse(struct session *s, uint64_t ends)
{
    while (advance(s, ends) != NULL)
        give_up_first(s);
}

void queue_leave(struct session *s)
{
    while (s->queue != NULL)
        give_up_first(s);
}

void queue_void(struct session *s)
{
    for (unsigned i = s->queue != NULL ? s->queue->at : 0; s->queue != NULL && i < s->queue->len; i++) {
        struct ask *a = s->queue->of[i].ask;

        if (a->node != ROUTE_HERE)
            continue;
        ask_again(a);
        a->end = CALL_LOST;
    }
}

/* ---- replies ---- */

/* Finds the reply to a request in the answer of its ask. Returns how the request has ended. */
static inline enum call_end reply_to(const struct forward *f, struct slice *reply)
{
    struct ask *a = f->ask;
    struct slice left = a->left, part;

    if (f->nth == 0) {
        *reply = a->reply;
        return f->row->with_text != NULL && !a->with_text && script_text_is_missing(f->row, a->reply)
                   ? CALL_NOT_MINE
                   : CALL_ANSWERED;
    }
    for (;; a->left = left, a->parts++) { /* earlier replies stay in `left` until now */
        if (!peer_next_part(&left, &part) || part.len == 0)
            return CALL_LOST;
        if (a->parts + 1 == f->nth)
            break;
    }
    *reply = (struct slice){part.data + 1, part.len - 1};
    return part.data[0] == PEER_OK ? CALL_ANSWERED : call_end_of(part.data[0]);
}

/* An ask is open after CALL_ANSWERED if it needs the text of its script. */
static enum call_end end_without_answer(const struct ask *a)
{
    return a->end != CALL_ANSWERED ? a->end : CALL_NOT_MINE;
}

enum call_end queue_reply(const struct session *s, struct slice *reply)
{
    const struct forward *f = queue_first(s);

    return f->ask->state == ASK_ANSWERED ? reply_to(f, reply) : end_without_answer(f->ask);
}

enum call_end queue_end_of(const struct forward *f)
{
    const struct ask *a = f->ask;
    struct slice left = a->left, part = {0};

    if (a->state != ASK_ANSWERED)
        return end_without_answer(a);
    if (f->nth == 0)
        return reply_to(f, &part);
    for (unsigned nth = a->parts; nth < f->nth && a->node != ROUTE_HERE; nth++) {
        if (!peer_next_part(&left, &part) || part.len == 0)
            return CALL_LOST;
    }
    return part.len == 0 ? CALL_ANSWERED : call_end_of(part.data[0]);
}

/* Under locks, no client has seen a lost write. So a repeated part of an MSET may overwrite it. */
static bool overtakes(const struct forward *later, const struct forward *f)
{
    bool may_undo = later->ask->repeats || (f->ask->session->has_locks && f->kind == FORWARD_PART &&
                                            later->kind != FORWARD_TRANSACTION);

    return later->writes && (later->ask->state != ASK_OPEN || (later->ask->lost && !(f->writes && may_undo)));
}

static bool may_share_key(const struct step *a, const struct step *b)
{
    return a->hash == b->hash || a->hash == STEP_ANY_KEY || b->hash == STEP_ANY_KEY;
}

bool queue_is_overtaken(const struct queue *q)
{
    const struct forward *f = &q->of[q->at];

    for (unsigned i = f->steps_end; f->steps_end > 0 && i < q->steps_len; i++) {
        const struct step *later = &q->steps[i];

        if (later->place == STEP_NO_PLACE || !overtakes(&q->of[later->place], f))
            continue;
        for (unsigned k = f->steps_at; k < f->steps_end; k++) {
            if (may_share_key(&q->steps[k], later) && q->steps[k].place == q->at)
                return true;
        }
    }
    return false;
}

static bool has_answered_all(const struct forward *f)
{
    struct slice left = f->ask->reply, part;
    uint32_t answered = 0;

    if (f->ask->state != ASK_ANSWERED || f->nth == 0)
        return f->ask->state == ASK_ANSWERED;
    while (peer_next_part(&left, &part) && part.len > 0 && part.data[0] == PEER_OK)
        answered++;
    return answered == f->ask->users;
}

bool queue_validate(struct exec *x)
{
    struct session *s = x->session;
    struct queue *q = s->queue;
    enum quiet_verdict verdict = quiet_read_verdict(q->quiet);

    CHECK(verdict != QUIET_UNASKED);
    if (verdict == QUIET_PENDING) {
        s->parked = PARK_CALL;
        s->waits_by_wish = s->yields = false;
        s->park_until = s->park_look = (instant){0};
        return false;
    }
    for (const struct forward *f = q->of + q->at; f < q->of + q->len; f++) {
        CHECK(!f->writes); /* it would be executed twice */
        if (verdict == QUIET_HOLDS && (q->at > 0 || (f->nth <= 1 && !has_answered_all(f))))
            quiet_read_spoil(q->quiet);
    }
    if (verdict == QUIET_SILENT)
        quiet_read_charge(x, q->quiet);
    if (quiet_read_verdict(q->quiet) == QUIET_HOLDS)
        quiet_read_end(&q->quiet);
    else
        queue_leave(s);
    return true;
}

/* The request has ended without a reply. From now on, it has an ask of its own, unless memory is short. */
static void leave_bundle(struct exec *x, struct forward *f, enum call_end end)
{
    struct ask *bundle = f->ask, *a = ask_new(x->session, bundle->deadline, on_changed);

    if (a == NULL)
        return;
    a->end = end;
    a->lost = ask_is_lost(a);
    a->node = bundle->node;
    a->began = bundle->began;
    a->version = bundle->version;
    a->tries = bundle->tries;
    a->look = bundle->look;
    f->ask = a;
    f->nth = 0;
    ask_release(bundle);
}

struct forward *queue_find(struct exec *x, const struct entry *e)
{
    struct forward *f = advance(x->session, queue_place(x->session, e->end));
    struct slice reply;
    enum call_end end;

    if (f == NULL || f->ask->state == ASK_SENT)
        return f;
    if (f->is_deferred) {
        queue_pop(x->session);
        return NULL;
    }
    end = f->ask->state == ASK_ANSWERED ? reply_to(f, &reply) : f->ask->end;
    if (f->nth != 0 && end != CALL_ANSWERED) {
        leave_bundle(x, f, end);
    } else if (f->ask->state == ASK_ANSWERED && end != CALL_ANSWERED) {
        ask_again(f->ask);
        f->ask->with_text = true;
    }
    return f;
}

static inline bool give(struct exec *x, const struct forward *f)
{
    struct slice reply;

    if (f->kind != FORWARD_REQUEST || f->ask->state != ASK_ANSWERED || reply_to(f, &reply) != CALL_ANSWERED)
        return false;
    /* If this node has written the reply, the request was counted then. */
    if (x->session->dialect == DIALECT_RESP && f->of_one_key && f->ask->node != ROUTE_HERE)
        stats_count(&stats_of(x->worker->stats, f->row)->calls);
    if (f->extras != NULL && f->extras->near.ticket != 0)
        near_answered(x->worker, &f->extras->near, reply);
    ask_put(f->ask, reply, x->out);
    queue_pop(x->session);
    return true;
}

bool queue_give(struct exec *x)
{
    return give(x, queue_first(x->session));
}

/* ---- waiting ---- */

void queue_wait(struct exec *x)
{
    struct session *s = x->session;
    const struct forward *f = queue_awaited(s->queue);
    const struct ask *a = f->ask;
    bool openly;

    /* The client's other requests must not wait while another client loads a key without a rule. */
    if (f->kind == FORWARD_PART && a->waits_there && a->call->yields)
        call_hurry(a->call);
    openly = a->waits_there && !a->call->hurried;
    s->parked = PARK_CALL;
    s->yields = openly && a->call->yields;
    s->insists = f->extras != NULL && f->extras->has_miss && !remote_miss_may_block_itself(&f->extras->miss);
    /* CLIENT UNBLOCK finds the client through its struct push. */
    s->waits_by_wish = openly && (f->row->flags & CMD_BLOCKING) && push_of(x) != NULL;
    s->park_until = s->yields && f->extras != NULL && f->extras->reads && f->extras->has_miss
                        ? herd_remote_wait_end(x, f->extras->miss.tally)
                        : (instant){0};
    s->park_look = a->state == ASK_OPEN ? a->look : (instant){0};
}

bool queue_waits_long(const struct session *s)
{
    return s->queue != NULL && queue_awaited(s->queue)->ask->waits_there;
}

/* Returns true if the request that begins at this byte of the input only has to wait for its reply. */
static bool is_under_way(const struct exec *x, size_t at)
{
    const struct forward *f = queue_first(x->session);

    return f != NULL && f->begins == queue_place(x->session, at) &&
           queue_awaited(x->session->queue)->ask->state == ASK_SENT &&
           !queue_is_in_a_hurry(x->worker, x->session, f->row);
}

bool queue_waits(struct exec *x, const struct entry *e)
{
    const struct session *s = x->session;

    if (!is_under_way(x, e->begin) || s->outcome != PARK_FRESH ||
        (s->holding & HOLDS_OF_REQUEST) != HOLDS_FORWARDS || !queue_is_plain(x, SERVER_MONITORED))
        return false;
    queue_wait(x);
    return true;
}

void queue_hold(struct exec *x, bool with_output)
{
    struct session *s = x->session;
    struct queue *q = s->queue;
    struct out *out = x->out;

    if (q == NULL || q->at > 0 || queue_awaited(q)->ask->state != ASK_SENT || q->of[0].ask->tries > 0 ||
        !queue_is_plain(x, SERVER_MONITORED))
        return;
    q->sent = 0;
    for (unsigned i = 0; i < q->len; i++)
        q->sent += q->of[i].nth <= 1 && q->of[i].ask->state == ASK_SENT;
    if (with_output && out->len > 0 && out->len <= HOLD_BYTES && out->pins_len == 0 &&
        (q->front = queue_ask(x)) != NULL && ask_answer(q->front, (struct slice){out->data, out->len}))
        out_rollback(out, 0);
    q->holds = q->sent > 1 || q->front != NULL;
    if (q->holds)
        s->park_look = after(x->steady, (span){HOLD_MS});
}

void queue_put_held(struct session *s, struct out *out)
{
    struct queue *q = s->queue;

    if (q->front == NULL)
        return;
    ask_put(q->front, q->front->reply, out);
    ask_release(q->front);
    q->front = NULL;
}

void queue_answer(struct worker *w, struct dispatch_input *in)
{
    struct session *s = in->session;
    struct exec *x = &w->exec;
    const struct forward *f;
    unsigned n = 0;

    x->session = s;
    s->queue->holds = false;
    queue_put_held(s, x->out);
    if ((s->queue->quiet != NULL && !queue_validate(x)) || !queue_is_plain(x, SERVER_MONITORED))
        return;
    while ((f = queue_first(s)) != NULL && f->begins == queue_place(s, in->consumed) &&
           x->out->len + x->out->pinned_bytes < EXEC_TURN_BYTES) {
        size_t end = (size_t)(f->ends - s->position);

        if (f->nth == 0 && (f->row->flags & CMD_WRITE) && ask_has_failed_there(f->ask))
            break; /* it may need a hint, so forward.c has to see it */
        if (!give(x, f))
            break;
        in->consumed = end;
        n++;
    }
    if (n > 0 && s->outcome != PARK_FRESH) { /* it has also waited at this node, where its key was before */
        s->outcome = PARK_FRESH;
        request_ends(w, s, ENDS_ANSWERED);
    }
    CHECK(in->consumed <= in->len);
    session_count(&s->commands, n);
    counter_add(x->counters, commands_processed, n);
    if (is_under_way(x, in->consumed))
        queue_wait(x);
}
