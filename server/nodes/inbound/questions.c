/* questions.c - writes answers to other nodes, and handles their questions for items, loans and tracking. */
#include "server/nodes/inbound/inbound_inside.h"

#include "server/base/gate.h"
#include "server/core/node_question.h"
#include "server/core/state.h"
#include "server/net/sending.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/move.h"
#include "server/net/withheld.h"
#include "server/nodes/remote/link/peer_clock.h"
#include "server/push/push.h"

void inbound_begin_answer(struct out *out)
{
    uint8_t *p = out_room(out, INBOUND_ANSWER_HEAD);

    if (p != NULL)
        out_commit(out, p + INBOUND_ANSWER_HEAD);
}

static void put_head(struct out *out, size_t mark, size_t pinned, const struct peer_header *h,
                     enum peer_status status)
{
    size_t body;

    if (out->failed)
        return;
    body = out->len - mark - PEER_HEADER + out->pinned_bytes - pinned;
    *peer_put_header(out->data + mark, h, body) = (uint8_t)status;
}

void inbound_end_answer(struct worker *w, struct out *out, size_t mark, size_t pinned,
                        const struct asked *asked)
{
    struct peer_header h = inbound_answer_header(w, &asked->header);

    put_head(out, mark, pinned, &h, asked->status);
}

/* After its term, a node counts everything as committed. The worker may have been frozen since its batch. */
static bool is_committed(const struct worker *w, uint64_t group)
{
    return group <= journal_committed(w->server->journal) &&
           serving_term(&w->server->serving) == w->routes.term;
}

static bool blocks_asking_node(const struct peer_header *asked)
{
    return asked->kind == PEER_REQUEST && (asked->flags & PEER_LOCAL) && (asked->flags & PEER_AWAITED) &&
           !(asked->marks & PEER_PART);
}

/* Returns the receipt for which an answer has to wait, or 0. */
static uint64_t take_receipt(struct worker *w)
{
    return push_awaited(w) != 0 ? receipts_take_awaited(w) : 0;
}

/* `shows_changes`: the answer waits for the standby. `fence_count` is the field of struct withheld. */
static bool hold(struct worker *w, const struct inbound *inbound, const struct peer_header *asked,
                 size_t mark, size_t pins, bool shows_changes, uint32_t fence_count)
{
    uint64_t receipt = take_receipt(w), until = shows_changes ? withheld_take_seen(&w->exec) : 0;
    /* A MOVE always checks the term, because after a lapse, uncommitted items count as committed. */
    bool is_settled = !shows_changes || (until == 0 && fence_count == 0) ||
                      (is_committed(w, until) &&
                       (fence_count == 0 || fence_count == atomic_load(&w->server->fence_count) + 1));

    if (is_settled && (receipt == 0 || blocks_asking_node(asked)))
        return true;
    if (!(blocks_asking_node(asked) ? withheld_keep_awaited(inbound->link, mark, pins, until)
                                    : withheld_keep_answer(inbound->link, mark, pins, is_settled ? 0 : until,
                                                           receipt, fence_count)))
        return false;
    inbound_put_status(withheld_instead(inbound->link), w, asked, PEER_LOST);
    return true;
}

bool inbound_hold(struct worker *w, const struct inbound *inbound, const struct peer_header *asked,
                  size_t mark, size_t pins)
{
    return hold(w, inbound, asked, mark, pins, w->server->standby != NULL, 0);
}

bool inbound_is_late(struct worker *w, const struct peer_header *asked)
{
    if (!(asked->flags & PEER_BY_CLOCK) || peer_clock_left(asked->time_ms, w->steady).ms > 0)
        return false;
    counter_add(w->exec.counters, forward_late, 1);
    return true;
}

bool inbound_has_become_late(struct exec *x)
{
    if (x->asked->has_waited || !inbound_is_late(x->worker, &x->asked->header))
        return false;
    x->asked->status = PEER_LATE;
    return true;
}

/* ---- questions ---- */

/* The columns of protocol/messages.def that say how this node answers. */
static const struct kind {
    node_question_serve *serve; /* NULL: this is no question */
    bool in_batch;              /* it needs routes, and waits while a request runs alone */
    /* If requests run alone with some keys, only a question about these keys waits. NULL: it never does */
    node_question_is_about *is_about;
    bool waits_for_changes; /* the answer waits until the standby has the changes that it shows */
} kinds[] = {
#define MESSAGE(name, kind, needs, function, ...) [PEER_##name] = {.serve = (function), __VA_ARGS__},
#include "protocol/messages.def"
};

bool inbound_is_question(const struct peer_header *header)
{
    return header->kind < sizeof kinds / sizeof *kinds && kinds[header->kind].serve != NULL;
}

struct concern {
    const struct worker *worker;
    const struct node_question *question;
};

static bool is_concerned(void *arg, const struct gate_keys *keys)
{
    const struct concern *c = arg;
    node_question_is_about *is_about = kinds[c->question->header->kind].is_about;

    return is_about != NULL && is_about(c->worker, c->question, keys);
}

static enum peer_status answer_in_batch(struct worker *w, struct node_question *q, struct out *out)
{
    struct concern concern = {w, q};
    enum peer_status status = PEER_NOT_MINE;

    routes_enter(w->server, &w->routes);
    gate_enter_if(w->server->gate, w->index, is_concerned, &concern);
    q->member = w->routes.routes == NULL ? NOBODY : view_find(w->routes.routes->view, q->from);
    worker_look_at_clock(w);
    q->began = w->now;
    q->began_steady = w->steady;
    if (inbound_is_late(w, q->header))
        status = PEER_LATE;
    else if (q->member != NOBODY)
        status = kinds[q->header->kind].serve(w, q, out);
    gate_leave(w->server->gate, w->index);
    routes_leave(&w->routes);
    return status;
}

bool inbound_answer_node(struct worker *w, const struct inbound *inbound, const struct peer_header *header,
                         struct slice body)
{
    const struct kind *kind = &kinds[header->kind];
    struct node_question question = {.from = &inbound->handshake.other,
                                     .link = &inbound->link->session,
                                     .header = header,
                                     .body = body,
                                     .fence_count = atomic_load(&w->server->fence_count)};
    bool alive = true, may_withhold_move = header->kind == PEER_MOVE;
    enum peer_status status;
    struct peer_header head;
    struct out *out = &w->out;
    size_t mark = out_mark(out), pins = out->pins_len, pinned = out->pinned_bytes;

    if (may_withhold_move) /* a script may begin between the batch and hold() */
        w->server->withheld_moves++;
    inbound_begin_answer(out);
    status = kind->in_batch ? answer_in_batch(w, &question, out) : kind->serve(w, &question, out);
    if (status != PEER_OK && !out->failed)
        out_cut(out, mark + INBOUND_ANSWER_HEAD, pins);
    head = inbound_answer_header(w, header);
    if (kind->in_batch && head.time_ms != 0)
        head.time_ms = (uint32_t)question.began_steady.ms;
    put_head(out, mark, pinned, &head, status);
    if (kind->in_batch) {
        /* The other node may serve keys that have been here. It must not overtake the messages about them. */
        receipts_await(w, w->server->receipts.of_all_keys);
        /* A script cannot wait for them, because it stops the workers that may have to confirm them. */
        if (header->kind == PEER_MOVE && (header->flags & PEER_AWAITED) && take_receipt(w) != 0)
            move_mark_undelivered(out, mark + INBOUND_ANSWER_HEAD);
        alive = hold(w, inbound, header, mark, pins, kind->waits_for_changes && w->server->standby != NULL,
                     header->kind == PEER_MOVE ? question.fence_count + 1 : 0);
    }
    if (inbound->link->unsent_move == MOVE_UNFINISHED)
        conn_set_unsent_move(inbound->link, out_pending(&inbound->link->pending) + out_pending(out));
    if (may_withhold_move)
        w->server->withheld_moves--;
    return alive;
}
