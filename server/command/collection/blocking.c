/* blocking.c - BLPOP, BLMOVE, BZPOPMIN and similar commands: they wait if there is no element to remove. */
#include "server/command/admission/kept_writes.h"
#include "server/command/collection/blocking.h"

#include <math.h>

#include "server/core/blocked_pops.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/command/admission/admission.h"
#include "server/command/collection/taking.h"
#include "server/command/handlers.h"
#include "server/command/run.h"
#include "server/command/string/float.h"
#include "server/journal/core/journal.h"
#include "server/push/park.h"
#include "server/push/push.h"

struct wish {
    struct taking taking;
    bool moves; /* the element is moved to another list; argument 2 is its key */
    enum list_end to;
    span timeout; /* ms is 0 if there is no timeout */
};

/* ---- removing elements ---- */

/* Moves an element while no other worker executes requests. If the client is already waiting, it continues to
 * wait even if the key now holds another type. */
static bool move_alone(struct exec *x, const struct request *rq, const struct wish *wish)
{
    struct key key = exec_key(x, rq, 1);
    enum collection_kind kind = kind_at(x, &key);
    bool was_alone = x->alone, moved;

    if (x->for_waiting_client && kind != COLLECTION_LIST)
        return false;
    if (kind == 0)
        return holds_other(x, &key, COLLECTION_LIST);
    if (!was_alone && !command_begin_alone(x))
        return false;
    moved = move_element(x, rq, wish->taking.end, wish->to);
    if (!was_alone)
        command_end_alone(x);
    return moved;
}

static bool take(struct exec *x, const struct request *rq, const void *arg)
{
    const struct wish *wish = arg;

    return wish->moves ? move_alone(x, rq, wish) : take_first(x, rq, &wish->taking);
}

/* ---- waiting ---- */

static bool others_wait(struct exec *x, const struct request *rq, struct key_words keys)
{
    for (uint32_t i = 0; i < keys_count(keys); i++) {
        struct key key = exec_key(x, rq, keys_word(keys, i));

        if (blocked_pops_has(x->server, &key))
            return true;
    }
    return false;
}

/* A client that has to wait for its turn still gets an error at once if a key holds another type. But if an
 * earlier key already has an element, the client waits for that one. */
static bool is_refused(struct exec *x, const struct request *rq, const struct waiting *w)
{
    for (uint32_t i = 0; i < keys_count(w->keys); i++) {
        struct key key = exec_key(x, rq, keys_word(w->keys, i));

        if (holds_other(x, &key, w->kind))
            return true;
        if (kind_at(x, &key) == w->kind)
            return false;
    }
    return false;
}

/* Looks at the keys again after the client was registered. An element may have arrived just before that. Or
 * there is an element, but the clients that have waited longer were not served yet. */
static void look_once_more(struct exec *x, const struct request *rq, const struct waiting *w)
{
    for (uint32_t i = 0; i < keys_count(w->keys); i++) {
        struct key key = exec_key(x, rq, keys_word(w->keys, i));
        /* This takes the lock of the shard. So a writer has either finished, or will see that we wait. */
        enum collection_kind kind = kind_at(x, &key);

        if (w->has_news != NULL ? w->has_news(x, &x->session->pop->request, i, w->wish) : kind == w->kind)
            blocked_pops_written(x->server, x, &key);
    }
}

static void wait(struct exec *x, const struct command *command, const struct request *rq,
                 const struct waiting *w)
{
    span idle = {0};

    if (x->session->parked != PARK_NOT) /* the keys have left this node, and the request will follow them */
        return;
    if (x->session->pop != NULL && x->session->pop->store_db != x->db) /* SWAPDB has exchanged the database */
        blocked_pops_leave(x->server, x->session);
    if (x->session->pop == NULL &&
        !blocked_pops_join(x, command, w->served_as != NULL ? w->served_as : rq, w->keys, w->fills)) {
        counter_add(x->counters, blocked_keys_refused, 1);
        reply_error(x, "ERR too many clients wait for keys (blocked-keys-limit)");
        return;
    }
    if (w->time_to_look == NULL) {
        exec_park(x, w->timeout);
    } else {
        idle = w->time_to_look(x, rq, w->wish);
        exec_park_look(x, w->timeout, after(x->steady, (span){idle.ms > 0 ? idle.ms : 1}));
    }
    x->session->waits_by_wish = true;
    if (idle.ms == 0)
        look_once_more(x, rq, w);
}

bool blocking_must_see_keys(const struct exec *x, const struct command *command, const struct request *rq)
{
    const struct session *s = x->session;
    bool has_seen = s->pop != NULL || (s->outcome != PARK_FRESH && s->has_seen_keys == s->position + 1);

    return !has_seen && request_names_unevictable_key(x, command, rq);
}

/* CLIENT UNBLOCK or a shutdown ends the wait early, which says nothing about the keys. */
static void time_out(struct exec *x, const struct request *rq)
{
    instant until = x->session->park_until;

    if (until.ms != 0 && !is_before(x->steady, until) &&
        blocking_must_see_keys(x, command_find(rq->argv[0]), rq))
        reply_error(x, "CLUSTERDOWN a node that has keys of the request does not answer; nothing was done");
    else
        reply_null_array(x);
}

bool take_at_one_moment(struct exec *x, const struct request *rq, const struct waiting *w)
{
    bool taken;

    if (keys_count(w->keys) == 1 || !command_has_rivals(x))
        return w->take(x, rq, w->wish);
    if (!command_begin_alone_for(x, command_find(rq->argv[0]), rq, REACH_OWN_KEYS))
        return true;
    taken = w->take(x, rq, w->wish);
    command_end_alone(x);
    return taken;
}

void take_or_wait(struct exec *x, const struct request *rq, const struct waiting *w)
{
    const struct blocked_pop *pop = x->session->pop;

    if (pop != NULL && pop->answered) {
        out_move(x->out, &x->session->pop->answer);
        x->errors += pop->errors;
        receipts_await(x->worker, pop->receipt);
        /* The reply is void if the batch that has served it was. */
        if (pop->term < x->worker->routes.term)
            x->worker->routes.term = pop->term;
        if (request_names_kept_key(x, pop->command, &pop->request))
            journal_see_all(x);
    } else if (exec_outcome(x) == PARK_UNBLOCKED)
        reply_error(x, "UNBLOCKED client unblocked via CLIENT UNBLOCK");
    else if (exec_outcome(x) == PARK_TIMED_OUT)
        time_out(x, rq);
    else if (x->for_waiting_client)
        (void)w->take(x, rq, w->wish);
    else if (!exec_may_park(x) || x->scripted) {
        if (!w->take(x, rq, w->wish))
            w->answers_null ? reply_null(x) : reply_null_array(x);
    } else if (pop != NULL || !(w->in_turn && others_wait(x, rq, w->keys) ? is_refused(x, rq, w)
                                                                          : take_at_one_moment(x, rq, w))) {
        wait(x, command_find(rq->argv[0]), rq, w);
    }
}

static void grant(struct exec *x, const struct request *rq, const struct wish *wish)
{
    struct waiting w = {.keys = wish->taking.keys,
                        .kind = wish->taking.kind,
                        .timeout = wish->timeout,
                        .in_turn = true,
                        .answers_null = wish->moves,
                        .take = take,
                        .wish = wish};
    struct key target;

    if (wish->moves) {
        target = exec_key(x, rq, 2);
        w.keys = (struct key_words){1, 1, 1, 0};
        w.fills = &target;
    }
    take_or_wait(x, rq, &w);
}

/* ---- serving ---- */

/* Executes the request of a waiting client. Returns false if it still has to wait. */
static bool serve(const struct exec *by, struct blocked_pop *pop)
{
    struct session as = {.resp = pop->resp, .db = pop->db};
    unsigned modes = atomic_load_explicit(&by->server->modes, memory_order_relaxed);
    struct exec x = *by;

    x.for_waiting_client = true;
    x.errors = 0;
    x.session = &as;
    x.out = &pop->answer;
    x.db = server_db(x.server, pop->db);
    x.first_key = (struct key){0};
    x.backing = NULL;
    x.running = modes & SERVER_EVENTS ? pop->command : NULL;
    store_local_set_owner(x.local, &x); /* changes during this request belong to `x` */
    pop->lacks_key = (modes & SERVER_CLUSTER) && !hooks.may_be_served(&x, pop->command, &pop->request);
    if (pop->lacks_key)
        post_later(by->server, WORKER_MSG_WAKE, NULL, 0, &pop->who, 1);
    else
        admission_call(&x, pop->command, &pop->request);
    pop->errors = x.errors;
    pop->term = x.worker->routes.term;
    pop->receipt = push_awaited(x.worker);
    return out_pending(&pop->answer) > 0;
}

void blocking_serve(struct exec *x)
{
    struct blocked_pop *pop;

    while ((pop = blocked_pops_next(x->server)) != NULL)
        blocked_pops_back(x->server, pop, serve(x, pop));
    store_local_set_owner(x->local, x);
    x->turn_bytes = EXEC_TURN_BYTES;
}

/* ---- commands ---- */

static bool read_timeout(struct exec *x, struct slice word, span *timeout)
{
    long double ms;

    if (!float_read(word, &ms))
        return reply_error(x, "ERR timeout is not a float or out of range");
    ms = ceill(ms * 1000);
    if (ms < 0)
        reply_error(x, "ERR timeout is negative");
    else if (ms > (long double)(INT64_MAX - x->steady.ms))
        reply_error(x, "ERR timeout is out of range");
    else {
        timeout->ms = (int64_t)ms;
        return true;
    }
    return false;
}

static void pop_one(struct exec *x, const struct request *rq, enum collection_kind kind, enum list_end end)
{
    struct wish wish = {
        .taking = {.kind = kind, .keys = {1, rq->argc - 2, 1, 0}, .end = end, .count = 1, .as = TAKEN_BARE}};

    if (read_timeout(x, rq->argv[rq->argc - 1], &wish.timeout))
        grant(x, rq, &wish);
}

void cmd_blpop(struct exec *x, struct request *rq)
{
    pop_one(x, rq, COLLECTION_LIST, LIST_LEFT);
}
void cmd_brpop(struct exec *x, struct request *rq)
{
    pop_one(x, rq, COLLECTION_LIST, LIST_RIGHT);
}
void cmd_bzpopmin(struct exec *x, struct request *rq)
{
    pop_one(x, rq, COLLECTION_SORTED, LIST_LEFT);
}
void cmd_bzpopmax(struct exec *x, struct request *rq)
{
    pop_one(x, rq, COLLECTION_SORTED, LIST_RIGHT);
}

static void pop_several(struct exec *x, const struct request *rq, enum collection_kind kind, enum taken_as as)
{
    struct wish wish = {.taking = {.kind = kind, .as = as}};

    if (read_taking(x, rq, 2, &wish.taking) && read_timeout(x, rq->argv[1], &wish.timeout))
        grant(x, rq, &wish);
}

void cmd_blmpop(struct exec *x, struct request *rq)
{
    pop_several(x, rq, COLLECTION_LIST, TAKEN_ARRAY);
}
void cmd_bzmpop(struct exec *x, struct request *rq)
{
    pop_several(x, rq, COLLECTION_SORTED, TAKEN_PAIRS);
}

static void move_one(struct exec *x, const struct request *rq, struct wish wish)
{
    wish.moves = true;
    wish.taking.kind = COLLECTION_LIST;
    if (read_timeout(x, rq->argv[rq->argc - 1], &wish.timeout))
        grant(x, rq, &wish);
}

void cmd_blmove(struct exec *x, struct request *rq)
{
    struct wish wish = {0};

    if (read_list_end(rq->argv[3], &wish.taking.end) && read_list_end(rq->argv[4], &wish.to))
        move_one(x, rq, wish);
    else
        reply_syntax_error(x);
}
void cmd_brpoplpush(struct exec *x, struct request *rq)
{
    move_one(x, rq, (struct wish){.taking.end = LIST_RIGHT, .to = LIST_LEFT});
}
