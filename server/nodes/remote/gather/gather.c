#include "server/nodes/remote/gather/gather.h"

#include <stdlib.h>

#include "protocol/cut.h"
#include "server/base/check.h"
#include "server/core/post.h"
#include "server/core/state.h"
#include "server/herd/herd.h"
#include "server/net/conn.h"
#include "server/nodes/remote/ask/late_delete.h"
#include "server/push/park.h"
#include "server/nodes/remote/ask/outage.h"
#include "server/nodes/remote/ask/remote_misses.h"
#include "server/nodes/remote/link/detour.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/locking.h"

enum {
    LOOK_AGAIN_MS = 20, /* between two attempts, if no other event wakes the request */
    /* The keys of a node that stops are just moving, so a part often waits a moment for one of them. */
    STOP_MAX_WAIT_MS = 250
};

struct gather *gather_new(struct exec *x, uint32_t keys, uint32_t words)
{
    struct gather *g = calloc(1, sizeof *g + keys * sizeof *g->from);

    CHECK(gather_of(x) == NULL);
    if (g != NULL)
        g->words.argv = malloc((words + 1) * sizeof *g->words.argv);
    if (g == NULL || g->words.argv == NULL) {
        free(g);
        x->out->failed = true;
        return NULL;
    }
    g->words.argv_max = words;
    g->began = x->steady;
    g->deadline = after(x->steady, (span){option_live(x->options, cluster_forward_timeout)});
    g->last = after(g->deadline, (span){option_live(x->options, cluster_busy_timeout)});
    g->outage_deadline = ask_deadline(x);
    g->limit = x->out->limit;
    g->keys = keys;
    g->has_keys = keys > 0;
    for (uint32_t i = 0; i < keys; i++)
        g->from[i] = FROM_OPEN;
    x->session->gather = g;
    x->session->holding |= HOLDS_GATHER;
    return g;
}

void gather_end(struct session *s)
{
    struct gather *g = s->gather;

    if (g == NULL)
        return;
    s->gather = NULL;
    s->holding &= ~(unsigned)HOLDS_GATHER;
    if (g->ended != NULL)
        atomic_fetch_add(g->ended, 1);
    if (g->snapshot != NULL)
        g->free_snapshot(g->snapshot);
    if (g->scan != NULL)
        g->free_scan(g->scan);
    quiet_read_end(&g->quiet);
    for (uint32_t i = 0; i < g->parts_len; i++)
        ask_release(g->parts[i]);
    free(g->parts);
    free(g->words.argv);
    free(g);
}

void gather_renew(const struct exec *x, struct gather *g)
{
    g->deadline = after(x->steady, (span){option_live(x->options, cluster_forward_timeout)});
    g->again = (instant){0};
}

void gather_restart(const struct exec *x, struct gather *g)
{
    bool lost = false;

    for (uint32_t i = 0; i < g->parts_len; i++) {
        lost |= g->parts[i]->lost;
        ask_release(g->parts[i]);
    }
    for (uint32_t i = 0; i < g->keys; i++)
        g->from[i] = FROM_OPEN;
    g->parts_len = g->under_way = 0;
    g->bytes = 0;
    if (!lost)
        gather_renew(x, g);
}

void gather_pause(struct gather *g, instant steady)
{
    g->again = after(steady, (span){LOOK_AGAIN_MS});
}

size_t gather_holds(const struct session *s, size_t *blobs)
{
    const struct gather *g = s->gather;

    (void)blobs;
    return sizeof *g + g->keys * sizeof *g->from + g->words.argv_max * sizeof *g->words.argv + g->scan_bytes;
}

static void on_changed(struct ask *p);

struct ask *gather_part(struct exec *x, struct gather *g, uint16_t to)
{
    struct ask *p;

    if (g->parts_len == g->parts_cap) {
        uint32_t cap = g->parts_cap > 0 ? 2 * g->parts_cap : 4;
        struct ask **parts = g->parts_cap < PARTS_MAX ? realloc(g->parts, cap * sizeof *parts) : NULL;

        if (parts == NULL)
            return NULL;
        g->parts = parts;
        g->parts_cap = cap;
    }
    if (g->parts_len == PARTS_MAX || (p = ask_new(x->session, g->deadline, on_changed)) == NULL)
        return NULL;
    p->to = x->worker->routes.routes->view->members[to].id;
    g->parts[g->parts_len++] = p;
    return p;
}

bool gather_add_reply(struct exec *x, struct gather *g, struct slice reply)
{
    struct ask *p = gather_part(x, g, 0);

    if (p != NULL && ask_answer(p, reply))
        return true;
    x->out->failed = true;
    return false;
}

uint16_t gather_from(struct exec *x, struct gather *g, uint32_t round, uint16_t holder)
{
    const struct view *view = x->worker->routes.routes->view;

    if (late_delete_waits(x->worker, x->guard))
        return FROM_OPEN;
    if (holder == ROUTE_HERE || holder == ROUTE_NOBODY)
        return holder == ROUTE_HERE ? FROM_HERE : FROM_OPEN;
    for (uint32_t i = round; i < g->parts_len; i++) {
        if (node_id_equals(&g->parts[i]->to, &view->members[holder].id))
            return (uint16_t)i;
    }
    return gather_part(x, g, holder) != NULL ? (uint16_t)(g->parts_len - 1) : FROM_OPEN;
}

bool gather_admits(struct exec *x, struct gather *g, uint16_t from, uint16_t holder)
{
    const struct view *view = x->worker->routes.routes->view;
    const struct ask *before = from < g->parts_len ? g->parts[from] : NULL;
    bool stays;

    if (!x->session->has_locks || holder == ROUTE_NOBODY)
        return !g->repeats_lost || from == FROM_OPEN;
    stays = holder == ROUTE_HERE ? from == FROM_HERE
                                 : before != NULL && node_id_equals(&before->to, &view->members[holder].id);
    if (g->repeats_lost && from != FROM_OPEN && !stays)
        return false;
    return locking_admits(x, holder, stays, from == FROM_OPEN, &g->unlocked_node);
}

/* ---- asking ---- */

/* Returns true if the request must not wait for long, because of CLIENT UNBLOCK or a timeout, or because this
 * node stops. It still waits for the replies of other nodes, but not for an event at another node. A request
 * without keys, such as SCAN or INVALIDATE, only waits there for the nodes themselves, so a stop lets it
 * finish. */
static bool is_in_a_hurry(struct session *s)
{
    const struct worker *w = conn_of(s)->worker;
    struct gather *g = s->gather;

    if (!w->finishing)
        return session_waits_no_more(s);
    if (g->hurry_at.ms == 0)
        g->hurry_at = after(w->steady, (span){STOP_MAX_WAIT_MS});
    return g->has_keys && !is_before(w->steady, g->hurry_at);
}

/* Returns true if the node has said before that it has no leases. It is not busy then, even if it is late. */
static bool is_still_cut_off(const struct gather *g, const struct ask *p)
{
    bool is_known = node_id_equals(&p->to, &g->cut_off_node);

    return p->end == CALL_REFUSED ? p->cut_off || is_known : p->cut_off && is_known;
}

/* Gives the request new time if it had to wait at the other node, or if that node was busy or had no room
 * for it. If a node was busy for too long, the whole request ends. If a third node has asked in vain, the
 * wait there was the request's own time. A poll for unserved slots is often refused only because it has
 * arrived after the deadline, so it gets no new time either. */
static void set_time(struct worker *w, struct gather *g, const struct ask *p)
{
    uint16_t member = view_find(w->routes.routes->view, &p->to);

    if (gather_is_busy(g))
        g->deadline = w->steady;
    else if (((p->through || g->is_hasty) && p->end == CALL_LOST) || is_still_cut_off(g, p))
        return;
    else if (is_before(g->deadline, p->deadline))
        g->outage_deadline = g->deadline = p->deadline;
    else if (p->end == CALL_REFUSED && is_before(w->steady, g->last) && member != NOBODY &&
             links_work(w->links, member) && !(p->is_poll && routes_are_long_unserved(w)))
        g->deadline = after(w->steady, (span){option_live(w->exec.options, cluster_forward_timeout)});
}

/* The replies are dropped as soon as they are too long together. */
static void check_length(struct gather *g, struct ask *p)
{
    g->bytes += p->reply.len;
    g->over |= p->end == CALL_TOO_LONG || (g->limit != 0 && g->bytes > g->limit);
    if (g->over)
        gather_again(p);
}

/* Rule 8 of locks/locking.h. A part for a link that has gone silent was lost at the deadline. */
static void repeat_if_locked(struct worker *w, struct gather *g, const struct ask *p)
{
    instant end = after(w->steady, (span){option_live(w->exec.options, cluster_forward_timeout) / 2});

    if (!g->once || p->end != CALL_LOST || !locking_may_repeat(w, p->session, &p->to, g->stores))
        return;
    g->once = false;
    g->repeats_lost = true;
    if (is_before(g->deadline, end))
        g->outage_deadline = g->deadline = end;
}

/* The request continues when no call is under way any more. */
static void on_changed(struct ask *p)
{
    struct conn *c = conn_of(p->session);
    struct gather *g = p->session->gather;

    if (p->state == ASK_SENT) { /* the part has to wait at the other node */
        if (is_in_a_hurry(p->session) || (p->call->yields && g->insists))
            conn_wake_later(c, PARK_WOKEN);
        /* the client's other requests must not wait while another client loads a value */
        if (p->call->yields && !g->insists)
            call_hurry(p->call);
        return;
    }
    /* if it is asked again, it has to wait there again */
    g->abandoned |= p->hurried && p->state == ASK_OPEN && is_in_a_hurry(p->session);
    set_time(c->worker, g, p);
    repeat_if_locked(c->worker, g, p);
    if (p->cut_off)
        g->cut_off_node = p->to;
    check_length(g, p);
    if (p->state == ASK_OPEN) {
        gather_pause(g, c->worker->steady);
        g->failures++;
    }
    CHECK(g->under_way > 0);
    if (--g->under_way == 0)
        conn_wake_later(c, PARK_WOKEN);
}

/* The request has waited for this ask in vain, which counts towards its time. */
static void adopt_failure(struct gather *g, const struct ask *sent)
{
    g->failures++;
    if (is_before(sent->deadline, g->outage_deadline))
        g->outage_deadline = sent->deadline;
    if (!g->is_hasty)
        g->deadline = g->outage_deadline;
}

uint16_t gather_adopt(struct exec *x, struct gather *g, const struct ask *sent, enum call_end end,
                      struct slice reply, bool repeats)
{
    struct ask *p = gather_part(x, g, 0);

    if (p == NULL || (end == CALL_ANSWERED && !ask_share_answer(p, sent, reply))) {
        g->over = true;
        return FROM_OPEN;
    }
    if (sent->node != ROUTE_HERE) /* otherwise near copies have answered */
        p->to = sent->to;
    p->node = sent->node;
    p->version = sent->version;
    p->cut_off = sent->cut_off;
    p->end = end;
    p->lost = ask_is_lost(p);
    check_length(g, p);
    if (p->lost)
        adopt_failure(g, sent);
    if (p->lost && (!g->once || x->session->has_locks) && (!repeats || end == CALL_BUSY))
        p->state = ASK_GONE;
    else
        repeat_if_locked(x->worker, g, p);
    return (uint16_t)(g->parts_len - 1);
}

void gather_again(struct ask *p)
{
    p->session->gather->bytes -= p->reply.len;
    ask_again(p);
}

static struct call_options options_of(struct exec *x, struct ask *p, enum peer_kind kind)
{
    struct call_options o;

    p->deadline = gather_of(x)->deadline;
    p->repeats = !gather_of(x)->once;
    o = ask_options(x, p, kind);
    if (gather_of(x)->repeats_lost)
        o.lock |= PEER_LOCK_REPEATS;
    if (gather_of(x)->settles)
        o.dialect = PEER_RESP2;
    else if (x->session->binary)
        o.dialect = PEER_TEXT; /* flush_all is sent as text */
    return o;
}

/* Returns the member to which the part is to be sent. Returns NOBODY if it must not be sent now, or if the
 * node has left. */
static uint16_t whom_to_ask(const struct exec *x, const struct ask *p)
{
    const struct routes *routes = x->worker->routes.routes;
    const struct gather *g = gather_of(x);

    CHECK(p->call == NULL && p->state == ASK_OPEN);
    if (g->abandoned || g->over || p->end == CALL_BUSY || !is_before(x->steady, g->deadline) ||
        (g->repeats_lost && !x->session->has_locks) ||
        (is_before(x->steady, g->again) && routes->version == g->version))
        return NOBODY;
    return view_find(routes->view, &p->to);
}

/* A lost part has time for only one more attempt, so it avoids the link that has lost it. A node of
 * 0.4.0 would not pass on that a part has locks. */
static uint16_t first_hop(struct exec *x, uint16_t to)
{
    const struct gather *g = gather_of(x);

    if (x->asked != NULL || (x->session->has_locks && g->writes && links_lack(x->worker->links, PEER_LOCK)))
        return to;
    return (g->repeats_lost ? detour_around : detour_to)(x->worker, to, g->failures);
}

static void mark_asked(struct exec *x, struct ask *p, uint16_t node, struct call *call)
{
    struct gather *g = gather_of(x);

    ask_sent(x, p, node, call);
    if (call == NULL)
        return;
    g->version = p->version;
    g->under_way++;
    counter_add(x->counters, gather_calls, 1);
}

void gather_ask(struct exec *x, struct ask *p, const struct request *rq, uint8_t flags)
{
    const struct gather *g = gather_of(x);
    uint16_t to = whom_to_ask(x, p), by = to;
    struct call_options options;

    if (to == NOBODY)
        return;
    if (!(flags & PEER_LOCAL))
        by = first_hop(x, to);
    if (!outage_is_worth_asking(x, by))
        return;
    p->through = by != to;
    options = options_of(x, p, PEER_REQUEST);
    options.flags |= flags | (g->stores ? remote_misses_flag(x, rq, g->first_key, g->step) : 0);
    options.marks |= PEER_PART;
    if (g->is_hasty && !(g->writes && g->failures > 0))
        outage_limit_call(x, p, by, g->writes, g->outage_deadline, &options);
    if (p->through)
        options.hops = HOPS_BY_ANOTHER;
    mark_asked(x, p, by, call_begin(x->worker, by, rq, &options));
}

void gather_ask_body(struct exec *x, struct ask *p, struct slice body)
{
    const struct gather *g = gather_of(x);
    uint16_t to = whom_to_ask(x, p), by = to;
    struct call_options options;

    if (to == NOBODY)
        return;
    if (x->session->has_locks && g->snapshot == NULL)
        by = first_hop(x, to);
    if (!outage_is_worth_asking(x, by))
        return;
    p->through = by != to;
    options = options_of(x, p, PEER_TRANSACTION);
    options.flags |= remote_misses_flag_queue(x, to);
    if (p->through)
        options.hops = HOPS_BY_ANOTHER;
    mark_asked(x, p, by, call_message(x->worker, by, body, &options));
}

/* ---- waiting ---- */

/* Waits for the replies although the request cannot be parked in the usual way. If the client must not wait
 * any longer, asks the other nodes to reply at once. */
static void wait_at_the_end(struct exec *x, const struct gather *g, instant look)
{
    struct session *s = x->session;
    bool hurries = is_in_a_hurry(s);

    if (!hurries && look.ms == 0 && is_before(x->steady, g->hurry_at))
        look = g->hurry_at;
    for (uint32_t i = 0; i < g->parts_len && hurries; i++) {
        if (g->parts[i]->state == ASK_SENT)
            call_hurry(g->parts[i]->call);
    }
    s->parked = PARK_CALL;
    s->waits_by_wish = s->yields = false;
    s->park_until = (instant){0};
    s->park_look = look;
}

static bool has_unserved(const struct routes *r)
{
    unsigned g = 0;

    while (g < r->view->rules.granules && r->holders[g] != ROUTE_NOBODY)
        g++;
    return g < r->view->rules.granules;
}

/* Returns the worst outage that may be the reason for a missing reply. A node that is behind treats all keys
 * as unserved. */
static enum outage outage_of_parts(const struct exec *x, const struct gather *g)
{
    const struct routes *r = x->worker->routes.routes;
    enum outage worst = has_unserved(r) || (x->server->modes & SERVER_BEHIND) ? OUTAGE_GAP : OUTAGE_NONE;

    for (uint32_t i = 0; i < g->parts_len; i++) {
        const struct ask *p = g->parts[i];
        uint16_t node = view_find(r->view, &p->to);
        enum outage outage;

        if (p->state == ASK_OPEN && node != r->self && view_lives(r->view, node) &&
            (outage = outage_of(x, node, p->version == r->version ? p : NULL, (struct slice){0})) > worst)
            worst = outage;
    }
    return worst;
}

/* Returns true if a node may still execute a part whose call has ended. */
static bool has_lost_part(const struct gather *g)
{
    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (g->parts[i]->state == ASK_OPEN && g->parts[i]->lost)
            return true;
    }
    return false;
}

/* Returns true if a missing reply will not come any more, or not in time. */
static bool is_hopeless(const struct exec *x, const struct gather *g)
{
    enum outage outage;

    if (g->over || g->abandoned || !is_before(x->steady, g->deadline) || ask_all_nodes_stop(x) ||
        serving_is_cut_off(&x->server->serving))
        return true;
    return wait_budget_is_charged(x) && !has_lost_part(g) &&
           (outage = outage_of_parts(x, g)) != OUTAGE_NONE &&
           !is_before(x->steady, outage_end(x, outage, MAX_WAIT_FULL, g->deadline));
}

/* Returns true if a part may only wait at its node until the client sends another request. */
static bool yields(const struct gather *g)
{
    uint32_t i = 0;

    while (i < g->parts_len && !(g->parts[i]->state == ASK_SENT && g->parts[i]->call->yields))
        i++;
    return g->insists && i < g->parts_len;
}

bool gather_waits(struct exec *x, struct gather *g, bool open)
{
    instant look = {0};

    if (g->under_way == 0 && (!open || is_hopeless(x, g))) {
        if (!g->over && !g->abandoned && (open || (g->once && has_lost_part(g))))
            wait_budget_charge(x, ask_wait_began(x->options, g->deadline));
        return false;
    }
    if (g->under_way == 0)
        look = after(x->steady, (span){LOOK_AGAIN_MS});
    if (session_waits_no_more(x->session) || x->worker->finishing) {
        wait_at_the_end(x, g, look);
    } else {
        exec_park_look(x, (span){0}, look);
        x->session->yields = yields(g);
        x->session->insists = !g->may_block_itself;
        if (x->session->yields)
            x->session->park_until = herd_remote_wait_end(x, g->tally);
    }
    return true;
}

bool gather_waits_in_multi(struct exec *x, struct gather *g, bool open)
{
    x->session->modes &= ~(unsigned)SESSION_MULTI;
    if (gather_waits(x, g, open))
        return true;
    x->session->modes |= SESSION_MULTI;
    return false;
}

/* ---- using the replies ---- */

bool gather_is_too_long(struct exec *x, const struct gather *g)
{
    if (g->over)
        x->out->over = x->out->failed = true;
    return g->over;
}

void gather_use(struct exec *x, struct gather *g)
{
    x->gathered = g;
    g->mark = out_mark(x->out);
    if (!g->here_begun && exec_outcome(x) == PARK_WOKEN)
        /* the handler must not see that the request has waited for other nodes */
        x->session->outcome = PARK_FRESH;
    g->here_begun = true;
}

struct slice gather_error(const struct gather *g)
{
    for (uint32_t i = 0; i < g->parts_len; i++) {
        const struct ask *p = g->parts[i];

        if (p->state == ASK_ANSWERED && cut_is_error(p->reply))
            return p->reply;
    }
    return (struct slice){0};
}

bool gather_is_busy(const struct gather *g)
{
    uint32_t i = 0;

    while (i < g->parts_len && g->parts[i]->end != CALL_BUSY)
        i++;
    return i < g->parts_len;
}
