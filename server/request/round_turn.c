/* round_turn.c - what happens when a request of a round has its turn. */
#include "server/request/round_inside.h"

#include "server/base/check.h"
#include "server/command/handlers.h"
#include "server/core/stats/command_stats.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/late_delete.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/gather/several_nodes.h"

enum {
    RESENT_MAX = 64,       /* at one turn, because a node may leave most of them out again */
    UNUSED_BYTES = 1 << 20 /* with more replies in the queue, only the nodes of its first request are asked */
};

/* ---- requests that were deferred or left out ---- */

/* See rule 9. */
static bool is_whole(const struct queue *q, const struct forward *f)
{
    return f->steps_end > 0 && q->steps[f->steps_at].hash == STEP_ANY_KEY;
}

static bool has_ended_with(const struct forward *f, enum call_end end)
{
    return f->ask->state != ASK_SENT && queue_end_of(f) == end;
}

/* What was left out is sent by itself, so that it may wait at its node. */
static bool resume_request(struct round *r, struct target *t, struct forward *f, struct entry *e)
{
    struct exec *x = r->x;
    uint8_t room[COMMAND_KEY_ROOM];
    struct key key = entry_key(x, e, room);
    bool bundled = f->is_deferred && round_fits_bundle(x, t, e);

    if (key.data == NULL || (e->command->flags & CMD_BLOCKING) || round_holder(x, e, &key) != t->node ||
        (e->command->pushes && round_overtakes_write(r, t, bundled)))
        return false;
    if (f->is_deferred && f->extras == NULL)
        f->extras = forward_prepare(x, e, &key, &(struct near_read){.ticket = 0});
    bundled = bundled && round_bundle_extras(x, t, e, f->extras);
    if ((!t->keeps_order && (!bundled || e - r->first >= BATCH)) ||
        !round_replace_ask(f, round_ask(r, t, bundled, command_flags(e->command, &e->request))))
        return false;
    if (bundled)
        round_bundle(r, t, f, e, &e->request);
    else
        round_send_request(r, t, f, e, &key, 0);
    return true;
}

/* Moves *e to the request of this place, and sends it. Returns false if it has to wait longer. */
static bool resume_place(struct round *r, struct target *t, struct forward *f, struct entry **e)
{
    struct exec *x = r->x;

    while (queue_place(x->session, (*e)->end) <= f->begins) {
        if (!round_has_entry(x, ++*e))
            return false;
    }
    if (!round_may_take(x, *e) || is_whole(x->session->queue, f))
        return false;
    r->steps_at = f->steps_at;
    r->steps_end = f->steps_end;
    if (f->kind == FORWARD_REQUEST)
        return resume_request(r, t, f, *e);
    return t->keeps_order && f->ask->version == x->worker->routes.routes->version &&
           round_resend_several(r, t, f, *e);
}

/* Returns the target of a place, or NULL if the routes have changed so much that there is none. */
static struct target *target_of(struct round *r, unsigned place)
{
    const struct routes *routes = r->x->worker->routes.routes;
    const struct forward *f = round_place(r, place);

    for (const struct step *s = &r->steps[f->steps_at]; s < &r->steps[f->steps_end]; s++) {
        if (s->place == place && s->node < routes->view->member_count && s->node != routes->self)
            return round_target(r, s->node);
    }
    return NULL;
}

static void close_writes(struct round *r, unsigned place)
{
    const struct forward *f = round_place(r, place);

    for (struct step *s = &r->steps[f->steps_at]; s < &r->steps[f->steps_end]; s++)
        s->is_open_write &= s->place != place;
}

/* Sends what need not wait any longer. A node gets nothing that is behind a request which is under way there
 * or has failed, so the requests for each key stay in order. */
static void __attribute__((noinline)) resume_ready(struct exec *x, struct entry *e)
{
    struct queue *q = x->session->queue;
    bool is_full = x->session->asks_bytes > UNUSED_BYTES;
    unsigned resent = 0;
    struct round r;

    round_init(&r, x, e);
    r.steps = q->steps;
    r.first_open = q->of[q->at].steps_at;
    for (unsigned i = q->at; i < q->len && resent < RESENT_MAX; i++) {
        struct forward *f = &q->of[i];
        struct target *t;

        if (has_ended_with(f, CALL_ANSWERED)) {
            close_writes(&r, i);
            continue;
        }
        if ((t = target_of(&r, i)) == NULL)
            break;
        t->is_closed |= !(f->is_deferred || has_ended_with(f, CALL_ALONE)) ||
                        (is_full && f->ends != q->of[q->at].ends && !t->has_frames && t->bundle == NULL);
        if (t->is_closed)
            continue;
        resent += !f->is_deferred;
        if (!resume_place(&r, t, f, &e))
            break;
    }
    round_end_sending(&r);
}

static bool is_left_out(const struct queue *q)
{
    for (unsigned i = q->at; i < q->len && q->of[i].ends == q->of[q->at].ends; i++) {
        if (has_ended_with(&q->of[i], CALL_ALONE))
            return true;
    }
    return false;
}

/* Notes all borrowed keys that the answer to the first request's bundle names. */
static void note_borrowed_keys(struct exec *x, const struct queue *q)
{
    const struct ask *bundle = q->of[q->at].ask;
    struct slice left = bundle->reply, part = {0};
    unsigned nth = 0;

    for (const struct forward *f = &q->of[q->at]; f < &q->of[q->len]; f++) {
        while (f->ask == bundle && nth < f->nth && peer_next_part(&left, &part))
            nth++;
        if (f->ask == bundle && f->kind == FORWARD_REQUEST && part.len > 1 && part.data[0] == PEER_ALONE)
            borrowed_guesses_note(&x->worker->links->borrowed_guesses, q->steps[f->steps_at].hash, x->steady);
    }
}

/* Returns true if the home has left out the first request, because the joint node has its key. */
static bool finds_key_borrowed(struct exec *x, struct entry *e)
{
    const struct forward *f = queue_first(x->session);
    struct slice why = {0};

    if (f->nth == 0 || f->kind != FORWARD_REQUEST || e->key.data == NULL ||
        queue_reply(x->session, &why) != CALL_ALONE || why.len == 0)
        return false;
    note_borrowed_keys(x, x->session->queue);
    return round_holder(x, e, &e->key) != f->ask->node;
}

static bool is_all_left_out(const struct queue *q)
{
    unsigned i = q->at;

    while (i < q->len && has_ended_with(&q->of[i], CALL_ALONE))
        i++;
    return i == q->len;
}

/* Each request tries this once. The last one of the queue does not, so that it can begin the next round. */
static void resume(struct exec *x, struct entry *e)
{
    struct queue *q = x->session->queue;
    const struct forward *f = &q->of[q->at];

    if (f->steps_end == 0 || !(f->is_deferred || is_left_out(q)))
        return;
    if (q->resumed_at == f->ends) {
        q->resend_failed = true;
        return;
    }
    q->resumed_at = f->ends;
    if (q->of[q->len - 1].ends != f->ends && queue_is_plain_if_permitted(x, 0) &&
        !session_waits_no_more(x->session))
        resume_ready(x, e);
}

/* ---- replies ---- */

/* Turns the parts into a gather, which asks for what is missing and merges the replies as usual. Returns
 * false if memory is short. */
static bool gather_parts(struct exec *x, const struct entry *e)
{
    struct session *s = x->session;
    struct gather *g = several_nodes_new(x, e->command, &e->request);
    const struct forward *f;

    for (; (f = queue_first(s)) != NULL && f->ends == queue_place(s, e->end); queue_pop(s)) {
        struct slice reply = {0};
        enum call_end end = queue_reply(s, &reply);
        uint16_t from;

        if (g == NULL)
            continue;
        CHECK(f->kind == FORWARD_PART && f->steps_at + g->keys == f->steps_end);
        if (f->writes && (end != CALL_ANSWERED || (f->nth == 0 && ask_has_failed_there(f->ask))))
            late_delete_begin(x, e, f);
        from = gather_adopt(x, g, f->ask, end, reply, end == CALL_LOST && !queue_is_overtaken(s->queue));
        if (f->extras != NULL && from != FROM_OPEN)
            g->parts[from]->tickets = f->extras->near.ticket;
        for (uint32_t k = 0; k < g->keys; k++) {
            if (s->queue->steps[f->steps_at + k].place == s->queue->at)
                g->from[k] = from;
        }
    }
    return g != NULL;
}

/* Replies to one request of a transaction that the other node has executed. If it has failed, returns false:
 * the requests are then queued as usual, and EXEC finds out what has happened. */
static bool answer_transaction(struct exec *x, const struct entry *e, struct forward *f)
{
    uint64_t ends = queue_place(x->session, e->end);
    bool has_failed = queue_end_of(f) != CALL_ANSWERED || ask_has_failed_there(f->ask);

    if (ends == f->ends || has_failed) {
        f->kind = FORWARD_REQUEST;
        f->begins = f->ends - 1; /* somewhere in EXEC */
        x->session->queue->resumed_at = f->ends;
        return !has_failed && queue_give(x);
    }
    f->begins = ends;
    if (e->command->handler == cmd_multi) {
        stats_count(&stats_of(x->worker->stats, e->command)->calls);
        reply_ok(x);
    } else {
        remote_misses_forget_queued(x, e->command, &e->request);
        reply_simple(x, "QUEUED");
    }
    return true;
}

bool round_continue(struct exec *x, struct entry *e)
{
    struct session *s = x->session;
    uint64_t ends = queue_place(s, e->end);
    struct forward *f;
    bool needs_new_round;

    if (s->queue->quiet != NULL && !queue_validate(x))
        return true;
    if ((f = queue_first(s)) == NULL)
        return false;
    if (ends <= f->begins || ends > f->ends)
        return false; /* the request was left for its turn */
    if (f->kind == FORWARD_REQUEST && f->nth != 0 && queue_is_plain(x, SERVER_MONITORED) && queue_give(x))
        return true;
    needs_new_round = is_whole(s->queue, f) && has_ended_with(f, CALL_ALONE);
    if (needs_new_round)
        s->whole_requests = 0;
    if ((needs_new_round || finds_key_borrowed(x, e)) && is_all_left_out(s->queue)) {
        queue_leave(s); /* the next round is shorter, or goes to the joint node */
        return false;
    }
    if (queue_awaited(s->queue)->ask->state != ASK_SENT)
        resume(x, e);
    if (f->kind == FORWARD_REQUEST) {
        if (f->is_deferred)
            queue_pop(s);
        return false;
    }
    if (queue_awaited(s->queue)->ask->state == ASK_SENT) {
        queue_wait(x);
        return true;
    }
    return f->kind == FORWARD_PART ? !gather_parts(x, e) : answer_transaction(x, e, f);
}
