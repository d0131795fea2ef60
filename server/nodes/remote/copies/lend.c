#include "server/nodes/remote/copies/lend.h"

#include <stdlib.h>
#include <time.h>

#include "cluster/slot.h"
#include "server/base/gate.h"
#include "server/core/blocked_pops.h"
#include "server/core/hooks.h"
#include "server/core/node_question.h"
#include "server/core/state.h"
#include "server/core/transaction.h"
#include "server/herd/refresh.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/near/key_locks.h"
#include "server/nodes/near/loans.h"
#include "server/push/park.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/link/call.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/link/link_now.h"

enum {
    LOAN_MIN_MS = 16, /* a shorter loan is not worth asking for it */
    LOOK_MS = 5,      /* between two checks of loans that another request has called in */
};

/* ---- encoding ---- */

struct slice lend_question(uint8_t *room, uint64_t ticket, struct slice key)
{
    memcpy(number_put(room, ticket, LEND_HEAD), key.data, key.len);
    return (struct slice){room, LEND_HEAD + key.len};
}

bool lend_read_ticket(struct slice body, uint64_t *ticket)
{
    if (body.len < LEND_HEAD)
        return false;
    *ticket = number_get(body.data, LEND_HEAD);
    return true;
}

bool lend_read(struct slice body, struct lend_answer *out)
{
    if (body.len != 5)
        return false;
    *out = (struct lend_answer){body.data[0] != 0, (uint32_t)number_get(body.data + 1, 4)};
    return true;
}

/* ---- lending ---- */

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* Returns for how long the key will have its value if no client changes it. Returns 0 if the value is not
 * a plain string. */
static int64_t keeps_ms(struct worker *w, const struct key *key)
{
    const struct followed *followed = store_followed(w->exec.store);
    struct store_peek peek;
    enum peek_status status = store_look(w->exec.store, w->exec.local, key, w->now, true, &peek);
    int64_t until = INT64_MAX;

    if (status == PEEK_MISS || !state_shows(peek.state) || !store_peek_ok(&peek))
        return 0;
    if (peek.herded && (peek.herd.grace_ms > 0 || peek.herd.token != 0))
        return 0;
    if (peek.herded) /* from then on, reads must come here, so that one of them can refresh the value */
        peek.expires = refresh_begins(peek.expires, &peek.herd);
    if (followed != NULL) /* the other node must not show the key for longer than this one */
        until = followed_visible_until(followed, key->db, key_slice(key)).ms;
    until = peek.expires.ms != 0 ? least(until, peek.expires.ms) : until;
    return until != INT64_MAX ? until - w->now.ms : INT64_MAX;
}

/* Returns for how long the key may be lent now, or 0. */
static int64_t may_lend_ms(struct worker *w, const struct key *key, struct slice name)
{
    struct server *server = w->server;
    const struct routes *r = w->routes.routes;
    unsigned modes = atomic_load_explicit(&server->modes, memory_order_relaxed);
    int64_t ms = option_live(w->exec.options, cluster_lease_ms) / LEND_PART;

    if (option_live(w->exec.options, near_copies) == 0 || !serving_is_strict(&server->serving) ||
        r->source[routes_granule(r, slot_of_key(name))] != NOBODY ||
        atomic_load_explicit(&server->flush_at_ms, memory_order_relaxed) != 0 ||
        ((modes & SERVER_ORIGINS) && hooks.has_origin(&w->exec, key->db, name)) ||
        blocked_pops_may_fill(server, key))
        return 0;
    ms = least(ms, least(serving_left_ms(&server->serving), keeps_ms(w, key)));
    return ms >= LOAN_MIN_MS && !routes_are_void(server, &w->routes) ? ms : 0;
}

static enum loans_answer lend(struct worker *w, const struct key *key, struct slice name, struct loan *loan,
                              bool alone, int64_t *ms)
{
    if ((*ms = may_lend_ms(w, key, name)) == 0)
        return LOANS_REFUSED;
    loan->until = after(w->steady, (span){*ms});
    return loans_lend(w->server->loans, loan, w->steady, alone);
}

/* Closes the gate for this key while it is lent. So no other request with this key is being executed, and
 * all later ones check for loans. */
static enum loans_answer lend_alone(struct worker *w, const struct key *key, struct slice name,
                                    struct loan *loan, uint8_t db, int64_t *ms)
{
    struct gate_keys keys = {.len = 1, .hashes = {key->hash}};
    enum loans_answer answer = LOANS_REFUSED;

    gate_close_for(w->server->gate, w->index, &keys);
    worker_look_at_clock(w);
    if (server_db(w->server, db) == key->db)
        answer = lend(w, key, name, loan, true, ms);
    gate_open(w->server->gate, w->index);
    return answer;
}

enum peer_status lend_serve(struct worker *w, const struct node_question *q, struct out *out)
{
    const struct peer_header *h = q->header;
    struct loan loan = {.holder = *q->from};
    struct slice body = q->body;
    struct slice name = {body.data + LEND_HEAD, body.len - LEND_HEAD};
    enum loans_answer answer;
    uint8_t said[5];
    struct key key;
    int64_t ms = 0;

    if (body.len <= LEND_HEAD || name.len > STORE_KEY_MAX || h->db >= (unsigned)w->exec.options->databases ||
        routes_holder(w->routes.routes, slot_of_key(name)) != ROUTE_HERE)
        return PEER_NOT_MINE;
    (void)lend_read_ticket(body, &loan.ticket);
    key = store_key_in(w->exec.store, server_db(w->server, h->db), name);
    loan.key = key.hash;
    answer = lend(w, &key, name, &loan, false, &ms);
    if (answer == LOANS_BE_ALONE)
        answer = lend_alone(w, &key, name, &loan, h->db, &ms);
    if (answer == LOANS_LENT &&
        key_locks_cover(w->server->key_locks, (struct locked_key){.hash = key.hash})) {
        loans_returned(w->server->loans, &loan);
        answer = LOANS_REFUSED;
    }
    if (answer == LOANS_REFUSED)
        ms = 0;
    else
        counter_add(w->exec.counters, near_lent, 1);
    said[0] = answer == LOANS_LONGER;
    number_put(said + 1, (uint64_t)ms, 4);
    out_append(out, said, sizeof said);
    return PEER_OK;
}

bool lend_is_about(const struct worker *w, const struct node_question *q, const struct gate_keys *keys)
{
    const struct peer_header *h = q->header;
    struct slice name = {q->body.data + LEND_HEAD, q->body.len - LEND_HEAD};

    return q->body.len > LEND_HEAD && name.len <= STORE_KEY_MAX &&
           h->db < (unsigned)w->exec.options->databases &&
           gate_keys_have(keys, store_key_in(w->exec.store, server_db(w->server, h->db), name).hash);
}

/* ---- calling loans in ---- */

/* The calls that one request has caused. */
struct recall {
    struct worker *worker;
    post_address who;
    unsigned open;
};
struct recalled {
    struct recall *recall;
    struct loan loan;
};

static void end_one(struct recall *r)
{
    if (--r->open > 0)
        return;
    if (r->who != 0 && !r->worker->finishing)
        post_to(r->worker->server, WORKER_MSG_WAKE, NULL, 0, &r->who, 1);
    free(r);
}

static void on_returned(void *arg, struct call *call, const struct call_answer *answer)
{
    struct recalled *one = arg;

    (void)call;
    if (answer->end == CALL_ANSWERED) /* otherwise the loan ends when its time is over */
        loans_returned(one->recall->worker->server->loans, &one->loan);
    end_one(one->recall);
    free(one);
}

/* Asks a node to return this loan. Returns NULL if this is not possible. */
static struct call *ask_for(struct worker *w, const struct loan *loan, struct recall *r)
{
    uint16_t holder = view_find(w->routes.routes->view, &loan->holder);
    struct recalled *one = holder != NOBODY ? malloc(sizeof *one) : NULL;
    uint8_t ticket[LEND_HEAD];
    struct call_options o = {.kind = PEER_CALL_IN,
                             .max_wait_ms = (uint32_t)option_live(w->exec.options, cluster_lease_ms),
                             .done = on_returned,
                             .arg = one};
    struct call *call;

    if (one == NULL)
        return NULL;
    *one = (struct recalled){r, *loan};
    number_put(ticket, loan->ticket, LEND_HEAD);
    r->open++;
    if ((call = call_message(w, holder, (struct slice){ticket, sizeof ticket}, &o)) == NULL) {
        r->open--;
        free(one);
    }
    return call;
}

/* Asks for all loans in `due`. `now`: also waits for the answers, because the caller cannot return to the
 * event loop. */
static void ask_for_all(struct worker *w, post_address who, const struct loans_due *due, bool now)
{
    struct recall *r = due->len > 0 ? malloc(sizeof *r) : NULL;

    if (r == NULL)
        return;
    *r = (struct recall){w, who, 1};
    for (unsigned i = 0; i < due->len; i++) {
        struct call *call = ask_for(w, &due->loans[i], r);

        if (now && call != NULL)
            (void)link_answers_now(call->link, call, since(due->until, clock_steady()).ms);
    }
    counter_add(w->exec.counters, near_called_in, due->len);
    if (--r->open == 0)
        free(r);
}

bool lend_is_over(struct worker *w, const struct key *key)
{
    struct loans_due due = {.len = 0};

    if (!loans_some(w->server->loans) || !loans_call_in(w->server->loans, key->hash, w->steady, &due))
        return true;
    ask_for_all(w, 0, &due, false);
    return false;
}

/* ---- requests that change keys ---- */

static bool is_script(const struct command *c)
{
    return (c->flags & CMD_NOSCRIPT) && (c->flags & CMD_MOVABLE_KEYS);
}

/* Returns true if the request may load the key from an origin. The new value would be newer than all
 * copies. */
static bool may_fetch(struct exec *x, struct slice name)
{
    unsigned modes = atomic_load_explicit(&x->server->modes, memory_order_relaxed);

    return (modes & SERVER_ORIGINS) && hooks.has_origin(x, x->db, name);
}

/* Calls in the loans of all keys that the request may change. For a script, these are only the keys that it
 * has declared (lend_script_writes()). Returns true if there are any. */
static bool is_lent(struct exec *x, const struct command *c, const struct request *rq, struct loans_due *due)
{
    struct loans *l = x->server->loans;
    bool writes = (command_flags(c, rq) & CMD_WRITE) != 0, some = false;
    struct key_words keys;
    struct key target;
    uint8_t room[COMMAND_KEY_ROOM];

    if (c->flags & CMD_PUBSUB)
        return false;
    if (writes && c->first_key == 0 && c->keys_with == NULL)
        return loans_call_in_all(l, x->steady, due);
    keys = command_keys(c, rq);
    for (uint32_t n = 0; n < keys_count(keys); n++) {
        struct slice name = command_key(c, rq, keys_word(keys, n), room);

        if (name.data != NULL && (writes || may_fetch(x, name)))
            some |= loans_call_in(l, store_key_in(x->store, x->db, name).hash, x->steady, due);
    }
    if (keys_target(x, c, rq, &target))
        some |= loans_call_in(l, target.hash, x->steady, due);
    return some;
}

static bool is_queue_lent(struct exec *x, struct loans_due *due)
{
    const struct transaction *t = x->session->transaction;
    bool some = false;

    for (const struct queued *q = t != NULL ? t->first : NULL; q != NULL; q = q->next) {
        IN_DB_OF(x, q);

        some |= is_lent(x, q->command, &q->request, due);
    }
    return some;
}

/* Lets a request wait until all loans are returned. It also checks regularly. Returns false if the request
 * must not wait. */
static bool wait_for(struct exec *x, const struct loans_due *due)
{
    instant look = after(x->steady, (span){LOOK_MS});

    if (!exec_park_early(x, (span){option_live(x->options, cluster_lease_ms)},
                         is_before(due->until, look) ? after(due->until, (span){1}) : look, "another-node"))
        return false;
    counter_add(x->counters, near_waits, exec_outcome(x) == PARK_FRESH);
    return true;
}

/* MSET, DEL, SORT and flushes decide only in their handlers whether they run alone. */
static bool may_run_alone(const struct command *c, const struct request *rq)
{
    return (c->flags & CMD_EXCLUSIVE) || is_script(c) ||
           ((command_flags(c, rq) & CMD_WRITE) && !command_is_of_one_key(c, rq));
}

bool lend_ready(struct exec *x, const struct command *c, const struct request *rq)
{
    struct loans *l = x->server->loans;
    struct loans_due due;

    /* such a command waits for the gate after this check, so no new loans may begin */
    if (may_run_alone(c, rq) && !x->worker->links->lend.holds_loans) {
        loans_hold(l, x->worker->index);
        x->worker->links->lend.holds_loans = true;
    }
    if (!loans_watch_changes(l, x->steady))
        return true;
    due.len = 0;
    due.until = (instant){0};
    if (c->asks == ASK_BY_QUEUE ? !is_queue_lent(x, &due) : !is_lent(x, c, rq, &due))
        return true;
    ask_for_all(x->worker, address_of(x->session), &due, false);
    if (!wait_for(x, &due))
        forward_refuse(x, c, rq);
    return false;
}

/* Waits until the loans are returned or have ended. Nobody gets new ones, because lend_ready() holds them. */
static void wait_now(struct exec *x, const struct command *c, const struct request *rq, struct loans_due *due)
{
    static const struct timespec pause = {.tv_nsec = 200 * 1000};

    ask_for_all(x->worker, 0, due, true);
    while (is_before(clock_steady(), due->until) && is_lent(x, c, rq, due))
        nanosleep(&pause, NULL);
}

bool lend_script_writes(struct exec *x, const struct command *c, const struct request *rq, bool restarts)
{
    if (!loans_some(x->server->loans))
        return true;
    struct loans_due due = {.len = 0}; /* not earlier, because this clears 3 KB */
    bool was = x->restarts, waits;

    if (!is_lent(x, c, rq, &due))
        return true;
    x->restarts = restarts;
    if ((waits = wait_for(x, &due)))
        ask_for_all(x->worker, address_of(x->session), &due, false);
    else
        wait_now(x, c, rq, &due);
    x->restarts = was;
    return !waits;
}

void lend_done(struct exec *x)
{
    if (!x->worker->links->lend.holds_loans)
        return;
    x->worker->links->lend.holds_loans = false;
    loans_go_on(x->server->loans, x->worker->index);
}
