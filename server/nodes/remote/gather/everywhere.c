#include "server/nodes/remote/gather/everywhere.h"

#include <inttypes.h>
#include <stdio.h>

#include "protocol/cut.h"
#include "protocol/memcache_text.h"
#include "protocol/resp.h"
#include "server/base/check.h"
#include "server/command/databases.h"
#include "server/core/batch.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/command/memcache/memcache.h"
#include "server/command/scan/scan_words.h"
#include "server/nodes/remote/gather/gather.h"

enum { CURSOR_BITS = STORE_CURSOR_BITS }; /* size of a node's own cursor */
enum { NUMBER_BITS = 17 };                /* size of a node's number */

/* ---- SCAN's cursor ---- */

uint32_t scan_number(const struct view *view, uint16_t member)
{
    uint32_t number = 0;

    for (uint16_t i = 0; i <= member; i++) { /* the members are in the order of their ids */
        uint32_t wanted = (uint32_t)view->members[i].id.bytes[0] << 8 | view->members[i].id.bytes[1];

        number = wanted > number ? wanted : number + 1;
    }
    return number;
}

/* Returns the first living member whose number is at least `number`. */
static uint16_t member_from(const struct view *view, uint64_t number)
{
    uint32_t before = 0;

    for (uint16_t i = 0; i < view->member_count; i++) {
        uint32_t wanted = (uint32_t)view->members[i].id.bytes[0] << 8 | view->members[i].id.bytes[1];

        before = wanted > before ? wanted : before + 1;
        if (before >= number && view_lives(view, i))
            return i;
    }
    return NOBODY;
}

uint16_t scan_member(const struct view *view, uint64_t cursor, uint64_t *at)
{
    /* A larger cursor is that of a cluster scan, which an old node has interrupted. The scan starts again. */
    uint64_t number = cursor >> (CURSOR_BITS + NUMBER_BITS) == 0 ? cursor >> CURSOR_BITS : 0;
    uint16_t member = member_from(view, number);

    *at = 0;
    if (member != NOBODY && scan_number(view, member) == number)
        *at = cursor & ((UINT64_C(1) << CURSOR_BITS) - 1);
    return member;
}

uint64_t scan_next(const struct view *view, uint16_t member, uint64_t at)
{
    uint64_t number = scan_number(view, member);
    uint16_t next;

    /* A longer cursor is malformed. The rest of the keys of its node is then left out. */
    if (at != 0 && at >> CURSOR_BITS == 0)
        return number << CURSOR_BITS | at;
    next = member_from(view, number + 1);
    return next != NOBODY ? (uint64_t)scan_number(view, next) << CURSOR_BITS : 0;
}

/* ---- asking ---- */

static const struct routes *routes_of(const struct exec *x)
{
    return x->worker->routes.routes;
}

bool everywhere_add(struct exec *x, struct gather *g)
{
    const struct routes *routes = routes_of(x);

    for (uint16_t i = 0; i < routes->view->member_count; i++) {
        if (i == routes->self || !view_lives(routes->view, i) || gather_from(x, g, 0, i) != FROM_OPEN)
            continue;
        x->out->failed = true;
        return false;
    }
    return true;
}

bool everywhere_ask(struct exec *x, struct gather *g, const struct request *rq)
{
    const struct view *view = routes_of(x)->view;
    bool open = false;

    for (uint32_t i = 0; i < g->parts_len; i++) {
        struct ask *p = g->parts[i];
        uint16_t to = view_find(view, &p->to);

        if (p->state != ASK_OPEN && p->state != ASK_GONE) /* a node that had gone may be back */
            continue;
        g->has_missed |=
            p->state == ASK_OPEN && (!view_lives(view, to) || (p->tries > 0 && p->end != CALL_ANSWERED));
        p->state = view_lives(view, to) ? ASK_OPEN : ASK_GONE;
        if (p->state == ASK_OPEN)
            gather_ask(x, p, rq, PEER_LOCAL);
        open |= p->state == ASK_OPEN;
    }
    return open;
}

bool everywhere_serves(const struct exec *x)
{
    const struct routes *r = routes_of(x);

    for (unsigned g = 0; g < r->view->rules.granules; g++) {
        if (r->holders[g] != ROUTE_HERE && !view_lives(r->view, r->holders[g]))
            return false;
    }
    return true;
}

/* A node may have failed before it executed the command, while its standby has replied in the belief that it
 * would. That node may also have failed before this request began, or its next process may have answered. */
bool everywhere_ask_to_delete(struct exec *x, struct gather *g, const struct request *rq)
{
    bool serves = everywhere_serves(x);

    g->has_missed |= !serves;
    if (everywhere_ask(x, g, rq) || !serves)
        return true;
    if (!g->has_missed || g->under_way > 0 || x->server->standby == NULL)
        return false;
    g->has_missed = false;
    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (g->parts[i]->state == ASK_ANSWERED)
            gather_again(g->parts[i]);
    }
    return everywhere_ask(x, g, rq);
}

static bool lacks_some(const struct gather *g)
{
    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (g->parts[i]->state == ASK_OPEN)
            return true;
    }
    return false;
}

/* Sends `words` to the other nodes. Returns true if all have replied, or will not reply any more. `deletes`:
 * the request deletes all keys. A node that is cut off or frozen could come back with its keys, so the
 * request also waits until other nodes serve them, and asks nodes that come back. */
static bool gathered(struct exec *x, const struct request *words, bool deletes)
{
    struct gather *g = gather_of(x);
    bool begins = g == NULL, open;

    if (begins) {
        if ((g = gather_new(x, 0, words->argc)) == NULL)
            return false;
        counter_add(x->counters, gather_everywhere, 1);
    }
    if (deletes)
        everywhere_check_flush(x, g);
    if ((begins || deletes) && !everywhere_add(x, g))
        return false;
    open = deletes ? everywhere_ask_to_delete(x, g, words) : everywhere_ask(x, g, words);
    if (gather_waits(x, g, open))
        return false;
    g->lost = lacks_some(g) || (deletes && open);
    return !gather_is_too_long(x, g);
}

static void reply_lost(struct exec *x)
{
    counter_add(x->counters, gather_lost, 1);
    if (x->session->dialect == DIALECT_MEMCACHE)
        reply_line(x, "SERVER_ERROR a node of the cluster does not answer");
    else
        reply_error(x, "CLUSTERDOWN a node of the cluster does not answer");
}

/* For memcached's flush_all with noreply. */
static bool is_silent(const struct exec *x, const struct gather *g)
{
    return x->session->dialect == DIALECT_MEMCACHE && !x->session->binary && g->whole != NULL &&
           memcache_noreply(g->whole);
}

/* Writes the error of another node, or an error because a node did not reply. Returns true if there is
 * nothing more to answer. */
static bool failed(struct exec *x, const struct gather *g)
{
    struct slice error = gather_error(g);

    if (is_silent(x, g))
        return true;
    if (x->session->binary && (error.len > 0 || g->lost))
        binary_refuse_origin(x, g->whole, "a node of the cluster has not done it");
    else if (error.len > 0)
        reply_raw(x, error.data, error.len);
    else if (g->lost)
        reply_lost(x);
    return error.len > 0 || g->lost;
}

/* ---- SCAN ---- */

static void reply_text_number(struct exec *x, uint64_t number)
{
    uint8_t text[20];

    reply_bulk(x, (struct slice){text, u64_to_text(text, number)});
}

/* Appends another node's reply to SCAN, and replaces its cursor by the cursor of the whole cluster. */
static void put_scanned(struct exec *x, struct slice left, uint16_t member)
{
    struct slice word, cursor;
    uint64_t at = 0;
    size_t two;

    if (!cut_array(&left, &two) || !cut_reply(&left, &word) || !cut_bulk(word, &cursor) ||
        !slice_to_u64(cursor, &at)) {
        reply_error(x, "ERR another node has answered something else");
        return;
    }
    reply_array(x, 2);
    reply_text_number(x, scan_next(routes_of(x)->view, member, at));
    reply_raw(x, left.data, left.len);
}

/* The first node has joined while SCAN 0 was under way, so it was not asked. The next call begins there. */
static void put_first_cursor(struct exec *x)
{
    const struct view *view = routes_of(x)->view;
    uint16_t first = member_from(view, 0);

    if (first == NOBODY) {
        reply_lost(x);
        return;
    }
    reply_array(x, 2);
    reply_text_number(x, (uint64_t)scan_number(view, first) << CURSOR_BITS);
    reply_array(x, 0);
}

static bool scan_there(struct exec *x, struct request **rq, uint16_t member)
{
    struct gather *g = gather_of(x);

    if (g == NULL) {
        if ((g = gather_new(x, 0, (*rq)->argc)) == NULL)
            return false;
        if (gather_part(x, g, member) == NULL) {
            x->out->failed = true;
            return false;
        }
    }
    return true;
}

/* Returns true for SCAN 0, which asks all nodes at once. */
static bool scan_begins(const struct request *rq)
{
    uint64_t cursor;

    return read_cursor(rq->argv[1], &cursor) && cursor == 0;
}

/* Writes the request for the current node, with that node's own cursor. */
static void write_scan(struct gather *g, const struct request *rq, struct slice cursor)
{
    g->words.argc = rq->argc;
    memcpy(g->words.argv, rq->argv, rq->argc * sizeof *rq->argv);
    g->words.argv[1] = cursor;
}

/* SCAN visits one node after the other. The cursor says which node is next, and where to continue there. */
static bool scan_ready(struct exec *x, struct request **rq)
{
    const struct routes *routes = routes_of(x);
    struct gather *g = gather_of(x);
    uint64_t cursor, at;
    uint16_t member;
    size_t len;

    if (!read_cursor((*rq)->argv[1], &cursor))
        return true; /* the handler writes the error */
    member = scan_member(routes->view, cursor, &at);
    if (g != NULL && member != NOBODY &&
        node_id_compare(&g->parts[0]->to, &routes->view->members[member].id) != 0)
        gather_end(x->session); /* the node that was asked has left the cluster */
    if (member == NOBODY) {
        reply_array(x, 2);
        reply_text_number(x, 0);
        reply_array(x, 0);
        return false;
    }
    if (!scan_there(x, rq, member))
        return false;
    g = gather_of(x);
    len = u64_to_text(g->text, at);
    write_scan(g, *rq, (struct slice){g->text, len});
    x->gathered = g;
    g->mark = out_mark(x->out);
    if (member == routes->self) {
        *rq = &g->words;
        return true;
    }
    if (gathered(x, &g->words, false) && !failed(x, g))
        put_scanned(x, g->parts[0]->reply, member);
    x->gathered = NULL;
    return false;
}

/* Adapts the reply that the handler has written for this node. This copies the reply, which contains ten
 * thousand keys or so at most. */
static void end_scan(struct exec *x, const struct gather *g)
{
    size_t len = x->out->len - g->mark;
    struct out whole = {.limit = x->out->limit};
    struct slice reply;

    if (x->out->failed || len == 0 || x->out->data[g->mark] != '*')
        return;
    out_append(&whole, x->out->data + g->mark, len);
    reply = (struct slice){whole.data, whole.len};
    out_rollback(x->out, g->mark);
    if (whole.failed)
        x->out->failed = true;
    else
        put_scanned(x, reply, routes_of(x)->self);
    out_free(&whole);
}

/* ---- RANDOMKEY ---- */

/* Answers with one of the keys that other nodes have returned. Returns false if this node should choose a
 * key of its own. All nodes with keys have the same chance, no matter how many keys they have. */
static bool choose(struct exec *x, const struct gather *g)
{
    bool here = store_db_count(x->store, x->db).items > 0;
    uint64_t rng = (uint64_t)clock_ticks_ns() * UINT64_C(0x9e3779b97f4a7c15) >> 20;
    uint64_t n = here, seen = 0;
    struct slice value;

    for (uint32_t i = 0; i < g->parts_len; i++)
        n += g->parts[i]->state == ASK_ANSWERED && cut_bulk(g->parts[i]->reply, &value);
    if (n == 0 || (here && rng % n == 0))
        return false;
    seen = here;
    for (uint32_t i = 0; i < g->parts_len; i++) {
        const struct ask *p = g->parts[i];

        if (p->state != ASK_ANSWERED || !cut_bulk(p->reply, &value) || seen++ != rng % n)
            continue;
        reply_raw(x, p->reply.data, p->reply.len);
        return true;
    }
    return false;
}

/* ---- PUBSUB ---- */

bool everywhere_answer(const struct exec *x, uint32_t i, struct slice *answer)
{
    static const struct slice none;
    const struct gather *g = x->gathered;

    if (g == NULL || i >= g->parts_len)
        return false;
    *answer = g->parts[i]->state == ASK_ANSWERED ? g->parts[i]->reply : none;
    return true;
}

void everywhere_forget(struct exec *x)
{
    gather_end(x->session);
}

/* ---- all commands ---- */

/* In the binary protocol, the delay follows the header. */
static bool has_delay(const struct request *packet)
{
    return packet->argv[0].len >= BINARY_HEADER + sizeof(uint32_t);
}

static uint32_t delay_of(const struct request *packet)
{
    return binary_u32(packet->argv[0].data + BINARY_HEADER);
}

/* For memcached's flush_all. The other nodes get it as text, with the delay if there is one. */
static bool flush_ready(struct exec *x, const struct request *rq)
{
    struct slice line[2] = {slice_of("flush_all")};
    struct request words = {.argv = line, .argc = 1};
    uint8_t delay[20];

    if (x->session->binary && has_delay(rq))
        line[words.argc++] = (struct slice){delay, u64_to_text(delay, delay_of(rq))};
    else if (!x->session->binary && rq->argc > 1 && !slice_equals(rq->argv[1], slice_of("noreply")))
        line[words.argc++] = rq->argv[1];
    if (x->session->db != 0) {
        line[1] = slice_of(words.argc == 1 || slice_is(line[1], "0") ? FLUSH_OWN_NOW : FLUSH_OWN_LATER);
        words.argc = 2;
    }
    if (!gathered(x, &words, true))
        return false;
    gather_use(x, gather_of(x));
    x->gathered->whole = rq;
    return true;
}

bool everywhere_ready(struct exec *x, const struct command *command, struct request **rq)
{
    enum cluster_scan_result scan = hooks.run_cluster_scan(x, command, *rq);
    struct gather *g;
    bool done;

    CHECK(command_asks_all(command));
    if (scan != CLUSTER_SCAN_DECLINES)
        return scan == CLUSTER_SCAN_READY;
    if (x->session->dialect == DIALECT_MEMCACHE && command->asks != ASK_ALL_AGREED)
        return flush_ready(x, *rq);
    if (command->asks == ASK_ALL_SCAN && !scan_begins(*rq))
        return scan_ready(x, rq);
    if (command->asks == ASK_ALL_AGREED ? !everywhere_invalidate(x, command, *rq)
                                        : !gathered(x, *rq, command->flags & CMD_WRITE))
        return false;
    g = gather_of(x);
    if (command->asks == ASK_ANY || (command->asks == ASK_ALL_LIST && failed(x, g))) {
        done = command->asks == ASK_ALL_LIST || choose(x, g);
        gather_end(x->session);
        return !done;
    }
    gather_use(x, g);
    return true;
}

/* Returns what this node has replied for its own part. */
static struct slice own_reply(const struct exec *x, const struct gather *g)
{
    return (struct slice){x->out->data + g->mark, x->out->len - g->mark};
}

/* Adds the numbers of all nodes, for example for DBSIZE. */
static void add_up(struct exec *x, const struct gather *g)
{
    int64_t sum, one;

    if (!cut_integer(own_reply(x, g), &sum))
        return;
    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (g->parts[i]->state == ASK_ANSWERED && cut_integer(g->parts[i]->reply, &one))
            sum += one;
    }
    out_rollback(x->out, g->mark);
    reply_integer(x, sum);
}

void everywhere_end(struct exec *x, const struct command *command)
{
    struct gather *g = x->gathered;

    x->gathered = NULL;
    if (x->session->parked != PARK_NOT || x->session->producer != NULL || x->session->gather == NULL)
        return;
    if (command->asks == ASK_ALL_SCAN && g->words.argc == 0) {
        if (!everywhere_merge_scans(x, g) && !failed(x, g))
            put_first_cursor(x);
    } else if (command->asks == ASK_ALL_SCAN) {
        end_scan(x, g);
    } else if (command->asks == ASK_ALL_THERE) {
        /* the handler has used the replies that there are */
    } else if (!x->out->failed && (gather_error(g).len > 0 || g->lost)) {
        out_rollback(x->out, g->mark);
        (void)failed(x, g);
    } else if (command->asks == ASK_ALL_SUM && !x->out->failed) {
        add_up(x, g);
    } else if (command->asks == ASK_ALL_AGREED && !x->out->failed && !cut_is_error(own_reply(x, g)) &&
               everywhere_settles(x, g)) {
        out_rollback(x->out, g->mark);
        return;
    }
    gather_end(x->session);
}

/* ---- KEYS ---- */

size_t everywhere_keys(const struct exec *x)
{
    const struct gather *g = gather_of(x);
    size_t n = 0, count;

    for (uint32_t i = 0; g != NULL && i < g->parts_len; i++) {
        struct slice left = g->parts[i]->reply;

        if (g->parts[i]->state == ASK_ANSWERED && cut_array(&left, &count))
            n += count;
    }
    return n;
}

void everywhere_put_keys(struct exec *x)
{
    struct gather *g = gather_of(x);
    size_t count;

    for (uint32_t i = 0; g != NULL && i < g->parts_len; i++) {
        struct slice left = g->parts[i]->reply;

        if (g->parts[i]->state == ASK_ANSWERED && cut_array(&left, &count))
            ask_put(g->parts[i], left, x->out);
    }
    gather_end(x->session);
}
