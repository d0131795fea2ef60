/* cluster_scan.c - sends the questions of a cluster scan, waits for their answers, and writes the reply. */
#include "server/nodes/cluster_scan/cluster_scan.h"

#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "protocol/cut.h"
#include "server/base/check.h"
#include "server/nodes/cluster_scan/answer.h"
#include "server/nodes/cluster_scan/scan_rounds.h"
#include "server/nodes/handover/handover_take.h"
#include "server/nodes/handover/joint/joint.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/gather/everywhere_now.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/link/link_now.h"

enum {
    TRIES_WITHOUT_PAUSE = 3, /* before the nodes have to pause their moves */
    TRIES_AT_ONCE = 12,      /* after these, a request rests between two rounds */
    REST_MS = 20,
    PAUSE_ROUNDS = 6, /* how many rounds a pause should last */
    PAUSE_MAX_MS = 300,
    GIVE_WAY_PART = 8, /* a script that can start again stops its node for this part of the usual time */
};

struct cluster_scan {
    struct rounds rounds;
    struct scan_words words; /* set each time the request is executed, because its words may move */
    struct scan_question question;
    bool is_asking; /* the parts of the gather belong to `question` */
    unsigned tries; /* rounds since the last progress */
    instant asked, rests_until;
    instant gives_up; /* the deadline for unserved keys; ms 0: the last round has found none */
    int64_t round_ms; /* how long the last round took */
};

static void free_scan(struct cluster_scan *c)
{
    rounds_free(&c->rounds);
    free(c);
}

static enum cluster_scan_result fail(struct exec *x, const char *why)
{
    counter_add(x->counters, gather_lost, 1);
    reply_error(x, "CLUSTERDOWN %s", why);
    return CLUSTER_SCAN_STOPS;
}

static const char no_answer[] = "a node of the cluster does not answer";
static const char unserved[] = "some keys are not served at the moment";

/* ---- one round ---- */

static void prepare_question(struct exec *x, struct cluster_scan *c)
{
    const struct routes *r = x->worker->routes.routes;
    struct scan_question *q = &c->question;

    rounds_ask(&c->rounds, q);
    q->flags |= x->alone ? QUESTION_BLOCKS : 0;
    if (r->self != NOBODY)
        q->asker = r->view->members[r->self].id;
    c->asked = clock_steady();
}

/* A script keeps its routes, but this node may have been given granules since it began. */
static void answer_here(struct exec *x, const struct cluster_scan *c, struct out *out)
{
    const struct routes *r = x->alone ? routes_pin_current(x->server) : routes_pin(x->worker->routes.routes);

    scan_answer_write(x, r, &c->question, out);
    routes_unpin(&r);
}

/* While this node runs a script, a move that it has not answered yet brings no item. */
static bool add_answer(struct exec *x, struct cluster_scan *c, struct slice reply)
{
    struct scan_answer a;

    if (!scan_answer_read(reply, &a))
        return false;
    for (size_t at = 0; at < a.moves.len; at += 8) {
        if (move_was_answered(x->server,
                              (struct cached_reply_id){a.process, number_get(a.moves.data + at, 8)}))
            a.flags |= ANSWER_MOVING;
    }
    rounds_add(&c->rounds, &a);
    return true;
}

static bool has_old_node(const struct gather *g)
{
    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (g->parts[i]->state == ASK_ANSWERED &&
            slice_equals(g->parts[i]->reply, slice_of("-ERR invalid cursor\r\n")))
            return true;
    }
    return false;
}

/* Adds the answers of the other nodes, and that of this one. CLUSTER_SCAN_READY: the round is complete. */
static enum cluster_scan_result add_answers(struct exec *x, struct gather *g)
{
    struct slice error = gather_error(g);
    struct out own = {0};
    bool valid;

    if (has_old_node(g))
        return CLUSTER_SCAN_DECLINES;
    if (error.len > 0) {
        reply_raw(x, error.data, error.len);
        return CLUSTER_SCAN_STOPS;
    }
    answer_here(x, g->scan, &own);
    valid = !own.failed && add_answer(x, g->scan, (struct slice){own.data, own.len});
    out_free(&own);
    for (uint32_t i = 0; i < g->parts_len && valid; i++)
        valid = g->parts[i]->state != ASK_ANSWERED || add_answer(x, g->scan, g->parts[i]->reply);
    return valid ? CLUSTER_SCAN_READY : fail(x, no_answer);
}

static enum round_end end_round(struct exec *x, struct gather *g)
{
    struct cluster_scan *c = g->scan;
    enum round_end end = rounds_end(&c->rounds, x->worker->routes.routes->view->rules.granules);

    c->round_ms = since(clock_steady(), c->asked).ms;
    c->tries = end == ROUND_NEXT ? 0 : c->tries + 1;
    c->is_asking = false;
    g->scan_bytes = sizeof *c + rounds_bytes(&c->rounds);
    if (end != ROUND_DONE)
        prepare_question(x, c);
    if (end == ROUND_MOVING && c->tries >= TRIES_WITHOUT_PAUSE)
        c->question.pause_ms = (uint16_t)MIN(PAUSE_ROUNDS * c->round_ms + c->tries, PAUSE_MAX_MS);
    return end;
}

/* ---- for a request that can wait ---- */

/* Keys that are on their way get as much time as a busy node. Unserved ones do not, although a round that
 * arrives after the deadline makes a node look busy. */
static void plan_next_round(struct exec *x, struct gather *g, enum round_end end)
{
    struct cluster_scan *c = g->scan;
    instant deadline = g->deadline;

    gather_restart(x, g);
    gather_renew(x, g);
    if (end == ROUND_NEXT)
        g->last = after(g->deadline, (span){option_live(x->options, cluster_busy_timeout)});
    else if (!is_before(x->steady, g->last))
        g->deadline = deadline;
    if (end != ROUND_UNSERVED)
        c->gives_up = (instant){0};
    else
        g->deadline = c->gives_up = c->gives_up.ms != 0 ? c->gives_up : deadline;
    if (c->tries > (end == ROUND_MOVING ? TRIES_AT_ONCE : 1))
        c->asked = c->rests_until = after(x->steady, (span){REST_MS});
}

static enum cluster_scan_result run_in_turns(struct exec *x, struct gather *g)
{
    struct cluster_scan *c = g->scan;
    struct slice words[QUESTION_WORDS];
    uint8_t head[QUESTION_HEAD];
    enum cluster_scan_result result;
    enum round_end end;
    bool open;

    for (;;) {
        if (is_before(x->steady, c->rests_until) ||
            (c->tries > 0 && !c->is_asking && !is_before(x->steady, g->deadline)))
            return gather_waits(x, g, true) ? CLUSTER_SCAN_STOPS : fail(x, unserved);
        if (!c->is_asking && !everywhere_add(x, g))
            return CLUSTER_SCAN_STOPS;
        c->is_asking = true;
        c->question.words = c->words;
        scan_question_put(&c->question, head, words);
        open = everywhere_ask(x, g, &(struct request){.argv = words, .argc = QUESTION_WORDS});
        if (gather_waits(x, g, open) || gather_is_too_long(x, g))
            return CLUSTER_SCAN_STOPS;
        if ((result = open ? fail(x, no_answer) : add_answers(x, g)) != CLUSTER_SCAN_READY)
            return result;
        if ((end = end_round(x, g)) == ROUND_DONE)
            return CLUSTER_SCAN_READY;
        plan_next_round(x, g, end);
    }
}

/* ---- for a script or transaction ---- */

/* No other worker stores items while the script runs. If a wait was too short for a long answer, the rest of
 * that answer has delayed the last round, so this wait is longer. */
static void await_own_moves(struct exec *x, struct cluster_scan *c, int64_t max_ms)
{
    struct unpacked *p;

    move_await_all(x->worker, x->restarts ? MIN(max_ms / GIVE_WAY_PART + 2 * c->round_ms, max_ms) : max_ms);
    while ((p = unpacker_next(x->server->handover->unpacker)) != NULL)
        take_store_unpacked(x->worker, p);
    c->asked = clock_steady();
}

/* The obstacle may stay for as long as the script or transaction stops this node. So the request is undone,
 * and the node gets at least as much time for its other work as it has lost. Returns false if the request has
 * to go on. */
static bool gives_way(struct exec *x, int64_t lost_ms)
{
    return joint_asks_all_later(x, (span){MAX(lost_ms, REST_MS)});
}

static enum cluster_scan_result run_at_once(struct exec *x, struct gather *g)
{
    static const struct timespec rest = {.tv_nsec = 1000 * 1000};
    int64_t progress_ms = clock_ticks_ms(), max_ms = link_now_max_mute_ms(x->worker), lost_ms;
    struct cluster_scan *c = g->scan;
    struct slice words[QUESTION_WORDS];
    uint8_t head[QUESTION_HEAD];
    enum cluster_scan_result result;
    enum round_end end;

    CHECK(x->alone);
    for (;;) {
        c->question.words = c->words;
        scan_question_put(&c->question, head, words);
        if (!everywhere_is_all_here(x) &&
            !everywhere_ask_now(x, &(struct request){.argv = words, .argc = QUESTION_WORDS})) {
            lost_ms = since(clock_steady(), c->asked).ms; /* a link that is being replaced fails at once */
            return lost_ms <= REST_MS + c->round_ms && gives_way(x, lost_ms) ? CLUSTER_SCAN_STOPS
                                                                             : fail(x, no_answer);
        }
        if ((result = add_answers(x, g)) != CLUSTER_SCAN_READY || (end = end_round(x, g)) == ROUND_DONE)
            return result;
        gather_restart(x, g);
        if (end == ROUND_NEXT)
            progress_ms = clock_ticks_ms();
        lost_ms = clock_ticks_ms() - progress_ms - PAUSE_ROUNDS * c->round_ms;
        if (c->tries > TRIES_WITHOUT_PAUSE && lost_ms > max_ms / GIVE_WAY_PART && gives_way(x, lost_ms))
            return CLUSTER_SCAN_STOPS;
        if (c->tries > TRIES_WITHOUT_PAUSE && lost_ms > max_ms)
            return fail(x, unserved);
        if (end == ROUND_MOVING)
            await_own_moves(x, c, max_ms);
        if (c->tries > TRIES_WITHOUT_PAUSE)
            nanosleep(&rest, NULL);
    }
}

/* ---- the request ---- */

/* Returns false if a cluster scan cannot answer the request. */
static bool begin_rounds(struct exec *x, const struct command *command, const struct request *rq,
                         struct rounds *r)
{
    uint64_t cursor = 0;

    *r = (struct rounds){.step = STEP_SURVEY,
                         .cursor.token = gains_last_token(&x->server->handover->gains),
                         .random = (uint64_t)clock_ticks_ns() ^ joint_keys_process(x->server->joint_keys),
                         .keeps_count = x->scripted,
                         .keys.limit = x->out->limit};
    if (command->asks == ASK_ALL_SUM || command->asks == ASK_ANY) {
        r->kind = command->asks == ASK_ANY ? KIND_DRAW : KIND_COUNT;
        r->step = STEP_COUNT;
        return true;
    }
    if (command->asks == ASK_ALL_LIST && command->family == NULL) {
        r->kind = KIND_KEYS;
        return r->is_whole = true;
    }
    r->kind = KIND_SCAN;
    if (command->asks != ASK_ALL_SCAN || !read_cursor(rq->argv[1], &cursor))
        return false;
    if (cursor == 0) {
        /* A transaction cannot loop, so its client may rely on getting all keys. */
        r->is_whole = x->alone && !x->scripted && !everywhere_is_all_here(x);
        return true;
    }
    if (!cursor_unpack(cursor, &r->cursor))
        return false;
    r->step = r->cursor.is_at_donors ? STEP_SOURCES : STEP_PAGE;
    /* A client may invent a cursor, and the pages of its size would have all keys. */
    r->cursor.size = MAX(r->cursor.size, store_key_count(x->store, x->db).items);
    return true;
}

/* Returns false, and replies with an error, if the options of SCAN are wrong. */
static bool read_words(struct exec *x, const struct request *rq, struct cluster_scan *c)
{
    c->words = (struct scan_words){.any_name = true, .any_type = true};
    if (c->rounds.kind == KIND_KEYS) {
        c->words.pattern = rq->argv[1];
        c->words.any_name = matches_everything(rq->argv[1]);
    } else if (c->rounds.kind == KIND_SCAN && !read_scan_words(x, rq, 2, true, NULL, &c->words)) {
        return false;
    }
    c->rounds.page_keys = c->words.count;
    return true;
}

static struct gather *begin(struct exec *x, const struct request *rq, const struct rounds *rounds)
{
    struct gather *g = gather_new(x, 0, 0);

    if (g == NULL || (g->scan = calloc(1, sizeof *g->scan)) == NULL) {
        x->out->failed = true;
        return NULL;
    }
    g->free_scan = free_scan;
    g->scan->rounds = *rounds;
    if (!read_words(x, rq, g->scan))
        return NULL;
    counter_add(x->counters, gather_everywhere, 1);
    prepare_question(x, g->scan);
    return g;
}

enum cluster_scan_result cluster_scan_run(struct exec *x, const struct command *command,
                                          const struct request *rq)
{
    struct gather *g = gather_of(x);
    enum cluster_scan_result result = CLUSTER_SCAN_READY;
    struct rounds rounds;

    if (g != NULL ? g->scan == NULL : !begin_rounds(x, command, rq, &rounds))
        return CLUSTER_SCAN_DECLINES;
    if (g != NULL ? !read_words(x, rq, g->scan) : (g = begin(x, rq, &rounds)) == NULL)
        return CLUSTER_SCAN_STOPS;
    if (!g->here_begun) /* otherwise, a later stage has let the request wait */
        result = x->alone ? run_at_once(x, g) : run_in_turns(x, g);
    if (result == CLUSTER_SCAN_READY && x->alone)
        x->gathered = g; /* gather_use() would forget how long the script has waited */
    else if (result == CLUSTER_SCAN_READY)
        gather_use(x, g);
    else if (result == CLUSTER_SCAN_DECLINES)
        gather_end(x->session);
    return result;
}

/* ---- the reply ---- */

static int compare_names(const void *a, const void *b)
{
    const struct slice *x = a, *y = b;

    return x->len != y->len ? (x->len > y->len) - (x->len < y->len) : memcmp(x->data, y->data, x->len);
}

static void reply_distinct(struct exec *x, struct slice list, size_t count)
{
    struct slice *names = malloc(count * sizeof *names);
    size_t distinct = 1;
    uint8_t db;

    if (names == NULL) {
        x->out->failed = true;
        return;
    }
    for (size_t i = 0; i < count; i++)
        CHECK(key_name_cut(&list, &db, &names[i]));
    qsort(names, count, sizeof *names, compare_names);
    for (size_t i = 1; i < count; i++) {
        if (compare_names(&names[i], &names[distinct - 1]) != 0)
            names[distinct++] = names[i];
    }
    reply_array(x, distinct);
    for (size_t i = 0; i < distinct; i++)
        reply_bulk(x, names[i]);
    free(names);
}

static void reply_keys(struct exec *x, const struct rounds *r)
{
    struct slice all = {r->keys.data, r->keys.len}, name;
    size_t count = 0;
    uint8_t db;

    for (struct slice list = all; key_name_cut(&list, &db, &name);)
        count++;
    if (r->may_repeat && count > 1) {
        reply_distinct(x, all, count);
        return;
    }
    reply_array(x, count);
    while (key_name_cut(&all, &db, &name))
        reply_bulk(x, name);
}

static void reply_result(struct exec *x, const struct rounds *r)
{
    struct slice drawn = {r->keys.data, r->keys.len}, name;
    uint8_t text[20], db;

    switch (r->kind) {
    case KIND_SCAN:
        reply_array(x, 2);
        reply_bulk(x, (struct slice){text, u64_to_text(text, r->is_over ? 0 : cursor_pack(&r->cursor))});
        reply_keys(x, r);
        return;
    case KIND_KEYS: reply_keys(x, r); return;
    case KIND_COUNT: reply_integer(x, (int64_t)r->count); return;
    case KIND_DRAW:
        if (key_name_cut(&drawn, &db, &name))
            reply_bulk(x, name);
        else
            reply_null(x);
        return;
    }
}

bool cluster_scan_reply(struct exec *x)
{
    const struct cluster_scan *c = x->gathered != NULL ? x->gathered->scan : NULL;

    if (c == NULL)
        return false;
    if (rounds_have_failed(&c->rounds)) {
        x->out->over |= c->rounds.keys.over;
        x->out->failed = true;
    } else {
        reply_result(x, &c->rounds);
    }
    x->gathered = NULL;
    gather_end(x->session);
    return true;
}
