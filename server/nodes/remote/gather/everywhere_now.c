#include "server/nodes/remote/gather/everywhere_now.h"

#include <stdlib.h>

#include "protocol/cut.h"
#include "protocol/resp.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/command/run.h"
#include "server/command/scan/scan_words.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/ask/outage.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/link/link_now.h"

enum { MAX_WAIT_MS = 1000 };

enum everywhere_kind everywhere_now_kind(const struct command *c, const struct request *rq)
{
    if (c->asks == ASK_ALL_SUM)
        return EVERYWHERE_SUM;
    if (c->family != NULL && rq->argc > 1 && slice_is(rq->argv[1], "debug"))
        return EVERYWHERE_REFUSED; /* SCRIPT DEBUG must reach the client's session */
    if (c->family != NULL || c->asks == ASK_ALL_THERE)
        return EVERYWHERE_GATHERED;
    if (c->asks == ASK_ALL_LIST)
        return EVERYWHERE_KEYS;
    if (c->asks == ASK_ANY)
        return EVERYWHERE_ANY;
    return c->asks == ASK_ALL_SCAN ? EVERYWHERE_SCAN : EVERYWHERE_REFUSED;
}

bool everywhere_is_known_here(const struct command *c)
{
    return c->asks == ASK_ALL_LIST && strcmp(c->name, "pubsub") == 0;
}

bool everywhere_is_all_here(const struct exec *x)
{
    const struct routes *r = x->worker->routes.routes;

    return r == NULL || (routes_all_here(x->server, r) && !r->pulls);
}

/* Makes SCAN a KEYS, because the next call could otherwise continue at another node. Returns false if this is
 * impossible. */
static bool make_keys(const struct command **command, struct request *rq)
{
    struct slice pattern = slice_of("*");

    for (uint32_t i = 2; i + 1 < rq->argc; i += 2) {
        if (slice_is(rq->argv[i], "type"))
            return false;
        if (slice_is(rq->argv[i], "match"))
            pattern = rq->argv[i + 1];
    }
    rq->argv[0] = slice_of("keys");
    rq->argv[1] = pattern;
    rq->argc = 2;
    *command = command_find(rq->argv[0]);
    return true;
}

/* The replies so far: a number, keys, or one key. */
struct sum {
    int64_t number;
    size_t keys; /* for RANDOMKEY: how many nodes have any */
    struct out bytes;
    bool answered, valid, refused;
    bool has_replied; /* the last node that was asked, even if its reply is an error or too long */
};

/* For RANDOMKEY: each node that has keys has the same chance. */
static void choose(struct sum *s, struct slice reply)
{
    uint64_t rng = (uint64_t)clock_ticks_ns() * UINT64_C(0x9e3779b97f4a7c15) >> 20;
    struct slice key;

    if (!cut_bulk(reply, &key) || rng % ++s->keys != 0)
        return;
    out_clear(&s->bytes, s->bytes.cap);
    out_append(&s->bytes, reply.data, reply.len);
}

/* Adds the reply of one node to the sum. Returns false if the reply is not of the expected kind. */
static bool add(struct sum *s, enum everywhere_kind kind, struct slice reply)
{
    int64_t number;
    size_t keys;

    if (kind == EVERYWHERE_ANY) {
        choose(s, reply);
        return !s->bytes.failed;
    }
    if (kind == EVERYWHERE_SUM) {
        if (!cut_integer(reply, &number))
            return false;
        s->number += number;
        return true;
    }
    if (!cut_array(&reply, &keys))
        return false;
    s->keys += keys;
    out_append(&s->bytes, reply.data, reply.len);
    return !s->bytes.failed;
}

struct asked_now {
    struct exec *x;
    enum everywhere_kind kind;
    struct sum *sum;
};

static void on_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    struct asked_now *a = arg;

    (void)call;
    a->sum->answered = true;
    a->sum->has_replied = answer->end == CALL_ANSWERED || answer->end == CALL_TOO_LONG;
    a->sum->refused = answer->end == CALL_REFUSED;
    a->sum->valid = answer->end == CALL_ANSWERED &&
                    (a->kind == EVERYWHERE_GATHERED ? gather_add_reply(a->x, gather_of(a->x), answer->bytes)
                                                    : add(a->sum, a->kind, answer->bytes));
}

/* Sends the question at once. Returns NULL if that is not possible. */
static struct call *send_question(struct asked_now *asked, uint16_t member, const struct request *rq)
{
    struct exec *x = asked->x;
    struct call_options o = {.kind = PEER_REQUEST,
                             .dialect = PEER_RESP2,
                             .db = (uint8_t)x->session->db,
                             .flags = PEER_LOCAL | PEER_AWAITED,
                             .max_wait_ms = MAX_WAIT_MS,
                             .silence_ms = outage_silence_in_script(x, member),
                             .overfills = true,
                             .done = on_answer,
                             .arg = asked};
    struct link *l = links_to(x->worker->links, member);
    struct call *call = link_is_up(l) ? call_begin(x->worker, member, rq, &o) : NULL;

    if (call != NULL)
        link_send_now(l);
    return call;
}

/* Ends the call, which may be NULL. Returns false if the node does not answer. */
static bool await_answer(struct call *call, struct sum *s)
{
    s->answered = s->valid = s->refused = s->has_replied = false;
    if (call == NULL)
        return false;
    call_count_silence_from_now(call);
    if ((call->link == NULL || !link_answers_now(call->link, call, MAX_WAIT_MS)) && !s->answered)
        call_forget(&call);
    return s->valid;
}

/* If a question is refused as late, the answer renews the estimate of the other node's clock. */
static bool await_node(struct asked_now *asked, uint16_t member, const struct request *rq, struct call *call)
{
    instant began = clock_steady();

    if (await_answer(call, asked->sum) ||
        (asked->sum->refused && await_answer(send_question(asked, member, rq), asked->sum)))
        return true;
    outage_note_stall(asked->x->server, began);
    return false;
}

static void write_sum(enum everywhere_kind kind, const struct sum *s, struct out *reply)
{
    if (kind == EVERYWHERE_ANY && s->keys == 0)
        return; /* `reply` is the null of this node */
    out_clear(reply, reply->cap);
    if (kind == EVERYWHERE_ANY) {
        out_append(reply, s->bytes.data, s->bytes.len);
        return;
    }
    if (kind == EVERYWHERE_SUM) {
        out_commit(reply, resp_put_integer(out_room(reply, RESP_HEADER_MAX), s->number));
        return;
    }
    if (kind == EVERYWHERE_SCAN)
        out_append(reply, "*2\r\n$1\r\n0\r\n", 11);
    out_commit(reply, resp_put_array(out_room(reply, RESP_HEADER_MAX), s->keys));
    out_append(reply, s->bytes.data, s->bytes.len);
}

/* Returns true if the member has handed over its keys and stopped, although this node has not learned yet
 * that it has left. */
static bool has_stopped(const struct exec *x, uint16_t member)
{
    const struct routes *r = x->worker->routes.routes;
    const struct link *l = links_find(x->worker->links, member);

    for (unsigned g = 0; g < r->view->rules.granules; g++) {
        if (r->holders[g] == member || r->source[g] == member)
            return false;
    }
    return r->view->members[member].state == VIEW_LEAVING && l != NULL && l->down_since_ms != 0;
}

/* All nodes are asked at once, because this one serves no other client meanwhile. */
static bool ask_others(struct exec *x, enum everywhere_kind kind, const struct request *rq, struct sum *s)
{
    const struct routes *r = x->worker->routes.routes;
    struct call **calls = calloc(r->view->member_count, sizeof *calls);
    struct asked_now asked = {x, kind, s};
    bool ok = calls != NULL;

    for (uint16_t i = 0; calls != NULL && i < r->view->member_count; i++) {
        if (i != r->self && view_lives(r->view, i))
            calls[i] = send_question(&asked, i, rq);
    }
    for (uint16_t i = 0; calls != NULL && i < r->view->member_count; i++) {
        if (!ok)
            call_forget(&calls[i]);
        else if (i != r->self && view_lives(r->view, i))
            ok = await_node(&asked, i, rq, calls[i]) || has_stopped(x, i);
    }
    free(calls);
    /* Each wait stops this node, so later requests of a transaction for all nodes fail at once. */
    if (!ok && !s->has_replied && x->session->transaction != NULL)
        x->session->transaction->lacks_answer = true;
    return ok;
}

bool everywhere_ask_now(struct exec *x, const struct request *rq)
{
    return ask_others(x, EVERYWHERE_GATHERED, rq, &(struct sum){0});
}

/* `reply` is the reply of this node. Adds those of the others. Returns false if a node does not answer. */
static bool add_others(struct exec *x, enum everywhere_kind kind, const struct request *rq, struct out *reply)
{
    struct sum s = {.bytes.limit = reply->limit};
    uint8_t *copy;
    struct slice here = out_whole(reply, &copy);
    bool ok = add(&s, kind, here);

    free(copy);
    if ((ok = ok && ask_others(x, kind, rq, &s)))
        write_sum(kind, &s, reply);
    out_free(&s.bytes);
    return ok;
}

/* ---- transactions ---- */

static bool asks_all(const struct queued *q)
{
    return command_asks_all(q->command);
}

bool everywhere_in_queue(const struct transaction *t)
{
    return transaction_has(t, asks_all);
}

static void reply_unanswered(struct exec *x)
{
    reply_error(x, "CLUSTERDOWN a node of the cluster does not answer");
}

static void run_gathered(struct exec *x, const struct command *command, struct request *rq)
{
    struct slice error;

    if ((x->gathered = gather_new(x, 0, 0)) == NULL)
        return;
    if (!everywhere_ask_now(x, rq))
        reply_unanswered(x);
    else if ((error = gather_error(x->gathered)).len > 0)
        reply_raw(x, error.data, error.len);
    else
        command_run_queued(x, command, rq);
    gather_end(x->session);
}

static void run_and_add(struct exec *x, enum everywhere_kind kind, const struct command *command,
                        struct request *rq)
{
    struct out reply = {.limit = x->out->limit}, *out = x->out;

    if (kind == EVERYWHERE_SCAN && !make_keys(&command, rq)) {
        reply_error(x,
                    "ERR SCAN with TYPE works in a script or transaction only after all nodes are upgraded");
        return;
    }
    x->out = &reply;
    command_run_queued(x, command, rq);
    x->out = out;
    if (reply.failed || reply.data[0] == '-' || add_others(x, kind, rq, &reply))
        out_move(out, &reply);
    else
        reply_unanswered(x);
    out_free(&reply);
}

static void run_scan(struct exec *x, enum everywhere_kind kind, const struct command *command,
                     struct request *rq)
{
    enum cluster_scan_result result = hooks.run_cluster_scan(x, command, rq);
    uint64_t cursor;
    bool is_malformed = kind == EVERYWHERE_SCAN && !read_cursor(rq->argv[1], &cursor);

    if (result == CLUSTER_SCAN_READY)
        command_run_queued(x, command, rq);
    gather_end(x->session);
    x->gathered = NULL;
    if (result == CLUSTER_SCAN_DECLINES && (is_malformed || everywhere_is_all_here(x)))
        command_run_queued(x, command, rq);
    else if (result == CLUSTER_SCAN_DECLINES)
        run_and_add(x, kind, command, rq);
}

/* The handler must not take the gather of a split transaction for its own. */
void everywhere_run_queued(struct exec *x, const struct command *command, struct request *rq)
{
    struct session *s = x->session;
    struct gather *of_transaction = s->gather;
    enum everywhere_kind kind = EVERYWHERE_REFUSED;

    if (x->worker->routes.routes != NULL && !s->redirects && !everywhere_is_known_here(command))
        kind = everywhere_now_kind(command, rq);
    /* The cursors of SCAN are those of a cluster scan even now, because other nodes may join. */
    if (kind == EVERYWHERE_GATHERED ? routes_all_here(x->server, x->worker->routes.routes)
                                    : kind != EVERYWHERE_SCAN && everywhere_is_all_here(x))
        kind = EVERYWHERE_REFUSED;
    s->gather = x->gathered = NULL;
    if (kind == EVERYWHERE_REFUSED)
        command_run_queued(x, command, rq);
    else if (!x->scripted && s->transaction->lacks_answer)
        reply_unanswered(x);
    else if (kind == EVERYWHERE_GATHERED)
        run_gathered(x, command, rq);
    else
        run_scan(x, kind, command, rq);
    if ((s->gather = x->gathered = of_transaction) != NULL)
        s->holding |= HOLDS_GATHER;
}
