/* transaction_commands.c - MULTI, EXEC, DISCARD, WATCH and UNWATCH: execute several requests as one.
 *
 * No other worker uses the keys of EXEC while it runs (CMD_EXCLUSIVE), so no client sees a part of its
 * changes. If one request fails, the others are still executed, like in redis. But a lack of memory refuses
 * all writes or none (admission.h). */
#include "server/core/transaction.h"

#include "server/core/hooks.h"
#include "server/command/admission/admission.h"
#include "server/command/handlers.h"
#include "server/command/pieces.h"
#include "server/command/run.h"
#include "server/net/group_io.h"
#include "server/net/memory.h"
#include "server/store/eviction/own_writes.h"

enum { BRIEF_LEN = 64 }; /* before a transaction with more requests, the replies to other clients are sent */

static bool in_multi(const struct exec *x)
{
    return x->session->modes & SESSION_MULTI;
}

static bool has_transaction(struct exec *x)
{
    if (transaction_of(x->session) != NULL)
        return true;
    return reply_error(x, "ERR out of memory");
}

void cmd_multi(struct exec *x, struct request *rq)
{
    (void)rq;
    if (in_multi(x)) {
        reply_error(x, "ERR MULTI calls can not be nested");
    } else if (has_transaction(x)) {
        transaction_begin(x->session);
        reply_ok(x);
    }
}

void cmd_discard(struct exec *x, struct request *rq)
{
    (void)rq;
    if (!in_multi(x)) {
        reply_error(x, "ERR DISCARD without MULTI");
        return;
    }
    transaction_end(x->server, x->session);
    reply_ok(x);
}

void cmd_watch(struct exec *x, struct request *rq)
{
    if (x->asked != NULL) { /* another node watches the key for its client */
        hooks.tell_mark(x, rq->argv[1]);
        return;
    }
    if (in_multi(x)) {
        reply_error(x, "ERR WATCH inside MULTI is not allowed");
        return;
    }
    if (!has_transaction(x))
        return;
    for (uint32_t i = 1; i < rq->argc; i++) {
        struct key key = exec_key(x, rq, i);

        if (transaction_watch(x, &key))
            continue;
        counter_add(x->counters, watch_limit_refused, 1);
        reply_error(x, "ERR too many watched keys (client-watch-limit, watch-limit)");
        return;
    }
    reply_ok(x);
}

void cmd_unwatch(struct exec *x, struct request *rq)
{
    (void)rq;
    transaction_unwatch(x->server, x->session);
    reply_ok(x);
}

/* ---- EXEC ---- */

struct progress {
    struct admission admission;
    bool refused;    /* there was no memory for the first write, so the others are refused, too */
    size_t reply_at; /* the bytes of the output before the reply, with those of blobs */
};

static void run_queued(struct exec *x, struct queued *q, struct progress *p)
{
    uint64_t refusals = x->counters->oom_refused;

    if (p->refused && (command_flags(q->command, &q->request) & CMD_WRITE)) {
        reply_store_refused(x, STORE_NO_SPACE);
        x->errors = 0; /* this is not an error of EXEC itself */
        return;
    }
    x->first_key = q->first_key;
    x->backing = q->backing;
    if (q->backing != NULL)
        memory_becomes_value(x->worker, q->backing->capacity);
    admission_step_begin(x, &p->admission);
    if (command_asks_all(q->command)) {
        x->restarts = x->session->transaction->undo != NULL;
        hooks.run_everywhere(x, q->command, &q->request);
        x->restarts = false;
    } else {
        command_run_queued(x, q->command, &q->request);
    }
    admission_step_end(x, &p->admission, q->command);
    p->refused |= !p->admission.begun && x->counters->oom_refused != refusals;
}

/* Replies to a queued request. In a cluster, other nodes may have executed a part of it or all of it. */
static void answer_queued(struct exec *x, struct queued *q, struct progress *p)
{
    size_t mark = out_mark(x->out), pins = x->out->pins_len;
    bool is_too_long =
        pieces_are_for_link(x) &&
        (mark + x->out->pinned_bytes > p->reply_at + x->worker->reply_max || x->worker->growth.stops_answer);

    x->db = server_db(x->server, x->session->db);
    if (x->gathered == NULL) {
        run_queued(x, q, p);
    } else if (hooks.begin_queued(x, q->command, &q->request)) {
        run_queued(x, q, p);
        hooks.end_queued(x, q->command);
    }
    if (x->session->replies == REPLY_OFF || is_too_long)
        out_cut(x->out, mark, pins);
}

/* Frees the requests from *first on, up to but not including `end`. */
static void free_until(struct queued **first, const struct queued *end)
{
    while (*first != end) {
        struct queued *q = *first;

        *first = q->next;
        transaction_free_queued(&q);
    }
}

/* Returns false if a request has let the transaction wait. Its writes are undone then, and no request is
 * freed. If the client has turned replies off, it does not get the beginning of the array either. */
static bool run_queue(struct exec *x, struct queued *first, uint32_t len, bool refused)
{
    struct progress progress = {.admission.begun = admission_is_granted(x),
                                .refused = refused,
                                .reply_at = x->out->len + x->out->pinned_bytes};
    struct undo **undo = &x->session->transaction->undo;

    if (x->session->replies != REPLY_OFF)
        reply_array(x, len);
    own_writes_begin(x->local);
    for (struct queued *q = first, *next; q != NULL && x->session->parked == PARK_NOT; q = next) {
        next = q->next;
        if (*undo != NULL)
            hooks.save_for_undo(x, undo, q->command, &q->request);
        answer_queued(x, q, &progress);
        if (*undo == NULL)
            free_until(&first, next);
    }
    if (*undo != NULL)
        hooks.end_undo(x, undo);
    own_writes_end(x->local);
    x->backing = NULL;
    session_doing(x->session, "exec");
    if (x->session->parked != PARK_NOT)
        return false;
    free_until(&first, NULL);
    return true;
}

static bool may_need_other_nodes(const struct queued *q)
{
    return command_is_script(q->command) || command_asks_all(q->command);
}

static void execute(struct exec *x, struct transaction *t, bool admitted)
{
    size_t mark = out_mark(x->out), pins = x->out->pins_len;
    struct transaction before = {
        .first = t->first, .last = t->last, .len = t->len, .bytes = t->bytes, .blobs = t->blobs};

    if (before.len > BRIEF_LEN)
        group_io_send(x->worker->group_io);
    if (x->worker->links != NULL && x->gathered == NULL && transaction_has(t, may_need_other_nodes))
        t->undo = hooks.begin_undo(x);
    if (t->undo == NULL) /* its writes are faster without watched keys */
        transaction_unwatch(x->server, x->session);
    /* if other nodes have executed their shares, the client needs their replies in any case */
    if (run_queue(x, transaction_take(x->session), before.len, !admitted)) {
        counter_add(x->counters, transactions_executed, 1);
        counter_add(x->counters, commands_processed, before.len);
        transaction_unwatch(x->server, x->session);
        return;
    }
    out_cut(x->out, mark, pins);
    transaction_put_back(x->session, &before);
}

void cmd_exec(struct exec *x, struct request *rq)
{
    struct transaction *t = x->session->transaction;
    bool admitted;

    (void)rq;
    if (!in_multi(x)) {
        reply_error(x, "ERR EXEC without MULTI");
    } else if (t->is_aborted) {
        counter_add(x->counters, transactions_aborted, 1);
        reply_error(x, "EXECABORT Transaction discarded because of previous errors.");
        transaction_end(x->server, x->session);
    } else if (watch_is_broken(x, &t->watched) || (t->expected != NULL && !hooks.is_as_expected(x, t))) {
        counter_add(x->counters, transactions_conflicted, 1);
        reply_null_array(x);
        transaction_end(x->server, x->session);
    } else if (!(admitted = admit_transaction(x, t)) && x->gathered == NULL) {
        counter_add(x->counters, transactions_aborted, 1);
        reply_error(x, "EXECABORT Transaction discarded because of: %s", no_room_error(x));
        transaction_end(x->server, x->session);
    } else {
        execute(x, t, admitted);
    }
}
