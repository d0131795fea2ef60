#include "server/nodes/remote/gather/split_transaction.h"

#include <stdlib.h>

#include "protocol/cut.h"
#include "server/base/check.h"
#include "server/command/admission/kept_writes.h"
#include "server/command/handlers.h"
#include "server/core/state.h"
#include "server/core/transaction.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/remote_misses.h"
#include "server/nodes/remote/news/script_text.h"
#include "server/nodes/remote/copies/tracked.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/gather/several_nodes.h"
#include "server/nodes/remote/snapshot/locate.h"
#include "server/nodes/remote/transaction_frame.h"

/* The array `from` of a gather has one place for each request. If several nodes can answer a request, it
 * has one place for each key of the request instead. */
static uint32_t places_of(const struct command *command, const struct request *rq)
{
    return several_nodes_divide(command, rq) ? keys_count(command_keys(command, rq)) : 1;
}

/* ---- asking ---- */

/* The holder of a request that cannot be divided, but has keys of several nodes. */
enum { SEVERAL_HOLDERS = -1 };

struct lookup {
    struct exec *x;
    struct redirected_key *redirected;
    bool some;
    int holder;
};

static void look_up(void *arg, struct slice name)
{
    struct lookup *l = arg;
    int holder = locate_holder(l->redirected, l->x, name);

    l->holder = l->some && holder != l->holder ? SEVERAL_HOLDERS : holder;
    l->some = true;
}

static void each_key_of(struct exec *x, const struct queued *q, uint32_t place,
                        void (*each)(void *arg, struct slice name), void *arg)
{
    IN_DB_OF(x, q);

    if (several_nodes_divide(q->command, &q->request))
        each(arg, q->request.argv[keys_word(command_keys(q->command, &q->request), place)]);
    else if (!queued_is_for_session(q))
        keys_each(x, q->command, &q->request, each, arg);
}

/* This node executes the requests without keys. But only the joint node may wait for all others. */
static int holder_of(struct exec *x, struct redirected_key *redirected, const struct queued *q,
                     uint32_t place)
{
    struct lookup l = {.x = x, .redirected = redirected, .holder = ROUTE_HERE};

    if (command_asks_all(q->command))
        return x->worker->routes.routes->holders[0];
    each_key_of(x, q, place, look_up, &l);
    return l.holder;
}

bool split_is_possible(struct exec *x, struct redirected_key *redirected)
{
    const struct queued *q = x->session->transaction->first;

    while (q != NULL && holder_of(x, redirected, q, 0) != SEVERAL_HOLDERS)
        q = q->next;
    return q == NULL;
}

/* Writes the requests of one share to `body`, and returns their length. If `body` is NULL, it only returns
 * the length. Each share gets all SELECTs. */
static size_t write_body(struct exec *x, struct gather *g, uint16_t share, const struct request *extra,
                         uint8_t *body)
{
    size_t size = transaction_frame_put_user(x, body);
    uint32_t place = 0;

    if (extra != NULL)
        size = transaction_frame_add(x, body, size, extra);
    for (const struct queued *q = x->session->transaction->first; q != NULL; q = q->next) {
        several_nodes_write(g, q->command, &q->request, place, q->is_select ? FROM_HERE : share, &g->words);
        place += places_of(q->command, &q->request);
        if (g->words.argc > 0)
            size = transaction_frame_add(x, body, size, &g->words);
    }
    return size;
}

void split_send(struct exec *x, struct gather *g, uint16_t share, const struct request *extra,
                struct ask *ask)
{
    size_t size = write_body(x, g, share, extra, NULL);
    uint8_t *body = malloc(size);

    if (body == NULL)
        return;
    write_body(x, g, share, extra, body);
    gather_ask_body(x, ask, (struct slice){body, size});
    free(body);
}

bool split_ask(struct exec *x, struct gather *g, struct redirected_key *redirected,
               const struct request *extra)
{
    uint32_t round = g->parts_len, at = 0;
    bool open = false;

    for (const struct queued *q = x->session->transaction->first; q != NULL; q = q->next) {
        uint32_t places = places_of(q->command, &q->request);

        for (uint32_t k = 0; k < places; k++, at++) {
            int holder;

            if (gather_is_settled(g, g->from[at]))
                continue;
            holder = holder_of(x, redirected, q, k);
            if (holder != SEVERAL_HOLDERS && g->snapshot == NULL &&
                !gather_admits(x, g, g->from[at], (uint16_t)holder)) {
                g->from[at] = FROM_NOBODY;
                continue;
            }
            g->from[at] = holder == SEVERAL_HOLDERS ? FROM_OPEN : gather_from(x, g, round, (uint16_t)holder);
            open |= g->from[at] == FROM_OPEN;
        }
    }
    for (uint32_t i = round; i < g->parts_len; i++) {
        split_send(x, g, (uint16_t)i, extra, g->parts[i]);
        open |= g->parts[i]->state == ASK_OPEN;
    }
    return open;
}

/* ---- all replies have arrived ---- */

bool split_is_in_share(struct exec *x, struct slice name)
{
    return keys_holder(x->worker, x->db, name) == ROUTE_HERE;
}

void split_each_own_key(struct exec *x, void (*each)(void *arg, struct slice name), void *arg)
{
    const struct gather *g = gather_of(x);
    uint32_t at = 0;

    for (const struct queued *q = x->session->transaction->first; q != NULL; q = q->next) {
        uint32_t places = places_of(q->command, &q->request);

        for (uint32_t k = 0; k < places; k++) {
            if (g->from[at++] == FROM_HERE)
                each_key_of(x, q, k, each, arg);
        }
    }
}

bool split_is_here(struct exec *x)
{
    struct lookup l = {.x = x, .some = true, .holder = ROUTE_HERE};

    split_each_own_key(x, look_up, &l);
    return l.holder == ROUTE_HERE;
}

struct gather *split_new(struct exec *x)
{
    uint32_t places = 0, max_words = 0;
    bool has_keys = false;
    struct gather *g;

    for (const struct queued *q = x->session->transaction->first; q != NULL; q = q->next) {
        places += places_of(q->command, &q->request);
        has_keys |= keys_count(command_keys(q->command, &q->request)) > 0;
        if (q->request.argc > max_words)
            max_words = q->request.argc;
    }
    if ((g = gather_new(x, places, max_words)) == NULL)
        return NULL;
    g->is_split = true;
    g->has_keys = has_keys;
    counter_add(x->counters, gather_requests, 1);
    return g;
}

static void hint_lost_deletes(struct exec *x, struct gather *g)
{
    const struct queued *q = x->session->transaction->first;

    for (uint32_t at = 0; q != NULL; q = q->next) {
        several_nodes_hint(x, g, q->command, &q->request, at);
        at += places_of(q->command, &q->request);
    }
}

bool split_ready(struct exec *x)
{
    struct gather *g = gather_of(x);

    if (g == NULL) {
        if ((g = split_new(x)) == NULL)
            return false;
        g->once = true;
        if (transaction_may_use_kept_key(x)) {
            atomic_fetch_add(&x->server->backups.splits_begun, 1);
            g->ended = &x->server->backups.splits_ended;
        }
        script_text_in_queue(x->worker, x->session->transaction, false);
    }
    if (gather_waits_in_multi(x, g, split_ask(x, g, NULL, NULL)) || gather_is_too_long(x, g))
        return false;
    several_nodes_decide_own_share(x, g);
    /* EXEC may have to wait for items that are still on another node, and then runs again */
    (void)several_nodes_begin(g, g->keys, true);
    hint_lost_deletes(x, g);
    gather_use(x, g);
    return true;
}

bool split_has_rest(struct exec *x, struct slice reply)
{
    struct transaction *t = x->session->transaction;
    uint32_t at = 0;
    struct gather *g;

    if (x->asked != NULL || !transaction_has(t, queued_is_for_session) ||
        !cut_array(&(struct slice){reply.data, reply.len}, &(size_t){0}) || (g = split_new(x)) == NULL)
        return false;
    if (!gather_add_reply(x, g, reply)) {
        gather_end(x->session);
        return false;
    }
    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        for (uint32_t k = places_of(q->command, &q->request); k > 0; k--)
            g->from[at++] = queued_is_for_session(q) ? FROM_HERE : 0;
    }
    transaction_unwatch(x->server, x->session); /* the other node has compared the keys */
    (void)several_nodes_begin(g, at, true);
    gather_use(x, g);
    return true;
}

/* ---- one request after another ---- */

/* Each node has executed the SELECT. */
static void skip_replies(struct gather *g)
{
    for (uint32_t i = 0; i < g->parts_len; i++)
        (void)cut_reply(&g->parts[i]->left, &(struct slice){0});
}

static void put_answer(struct exec *x, const struct gather *g, uint16_t from)
{
    struct slice answer;

    if (from < g->parts_len && several_nodes_next(g->parts[from], &answer))
        ask_put(g->parts[from], answer, x->out);
    else
        several_nodes_lost(x);
}

/* The next reply of each part is a list. Enters these lists, so that their elements can be used one by
 * one. */
static void open_lists(struct gather *g)
{
    for (uint32_t i = 0; i < g->parts_len; i++) {
        struct slice answer;
        size_t count;

        if (!several_nodes_has(g, (uint16_t)i) ||
            (!cut_is_error(g->parts[i]->reply) && cut_array(&g->parts[i]->left, &count)))
            continue;
        (void)several_nodes_next(g->parts[i], &answer);
        for (uint32_t k = g->at; k < g->keys; k++)
            g->from[k] = g->from[k] == i ? FROM_NOBODY : g->from[k];
    }
}

/* Call it if a request gets an error instead of its list. The elements that have arrived are skipped, because
 * the replies to later requests are behind them. */
static void skip_list(struct gather *g)
{
    struct slice element;

    for (; g->at < g->keys; g->at++) {
        if (g->from[g->at] < g->parts_len)
            (void)cut_reply(&g->parts[g->from[g->at]]->left, &element);
    }
}

/* A node that has refused its share has said why. */
static void reply_without_share(struct exec *x, const struct gather *g)
{
    struct slice error = gather_error(g);

    if (error.len > 0)
        reply_raw(x, error.data, error.len);
    else
        several_nodes_lost(x);
}

bool split_begin(struct exec *x, const struct command *command, struct request *rq)
{
    struct gather *g = x->gathered;
    uint32_t places = places_of(command, rq);

    g->keys = g->at + places;
    g->mark = out_mark(x->out);
    if (command->handler == cmd_select)
        skip_replies(g);
    if (several_nodes_has(g, FROM_NOBODY))
        tracked_unanswered(x, command, rq);
    else
        remote_misses_forget_queued(x, command, rq);
    g->is_cut_up = several_nodes_divide(command, rq) && several_nodes_replied(x) > 0;
    if (g->is_cut_up && command->asks == ASK_HOLDERS_LIST) {
        open_lists(g);
        if (several_nodes_lack_unevictable(x, g, command_keys(command, rq), rq) ||
            several_nodes_lack_origin_key(x, g, command_keys(command, rq), rq)) {
            skip_list(g);
            reply_without_share(x, g);
            return false;
        }
    }
    if (several_nodes_replied(x) < places) {
        if (g->is_cut_up)
            several_nodes_write(g, command, rq, g->at, FROM_HERE, rq);
        return true;
    }
    if (!g->is_cut_up) {
        put_answer(x, g, g->from[g->at]);
    } else if (command->asks == ASK_HOLDERS_LIST) {
        reply_array(x, places);
        several_nodes_put_rest(x);
    } else {
        several_nodes_merge(x, g, command->asks);
    }
    g->at = g->keys;
    return false;
}

void split_end(struct exec *x, const struct command *command)
{
    struct gather *g = x->gathered;

    if (g->is_cut_up && command->asks == ASK_HOLDERS_LIST)
        skip_list(g);
    else if (g->is_cut_up)
        several_nodes_merge(x, g, command->asks);
    g->at = g->keys;
}
