/* joint_script.c - brings keys that a script, or SORT, has not declared. */
#include <time.h>

#include "server/core/state.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/nodes/handover/joint/joint_inside.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/push/park.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/lend.h"

/* How long a script waits for a key that it has not declared. If this node has a copy of the key
 * (remote/ask/near.h), it cannot return the copy meanwhile, so the other node waits until the loan is over.
 */
enum { BRING_MS = 300 };
/* Slots usually change their node within MOVES_WAIT_MS. If it takes longer, scripts wait only once in
 * MOVES_AGAIN_MS. */
enum { MOVES_WAIT_MS = 2500, MOVES_AGAIN_MS = 15 * 1000 };
enum { PRIORITY_MS = 10 /* see joint_script_has_priority() */ };
enum { STATUS_AGE_MS = 100 /* how old the result of control_status() may be */ };

static int64_t bring_ms(const struct exec *x)
{
    return BRING_MS + option_live(x->options, cluster_lease_ms) / LEND_PART;
}

/* ---- keys that a script has not declared ---- */

/* The wait of a script for its keys. */
struct bringing {
    struct exec *x;
    int64_t until_ms;
    bool answers; /* false: a node has not answered */
};

static void await_move(struct bringing *b, uint64_t move)
{
    b->answers = b->answers && move != 0 && move_await(b->x->worker, move, b->until_ms - clock_ticks_ms());
}

/* Another request may have asked for the key already, or this node may be taking it back. */
static void await_key(void *arg, struct slice name)
{
    struct bringing *b = arg;
    struct key key = store_key_in(b->x->store, b->x->db, name);
    uint64_t move = move_that_brings(b->x->worker, PEER_JOIN, &key);

    if (move != 0 || (move = move_that_brings(b->x->worker, PEER_BACK, &key)) != 0)
        await_move(b, move);
}

static bool bring_now(struct exec *x, const struct command *c, const struct request *rq)
{
    static const struct timespec pause = {.tv_nsec = 200 * 1000};
    struct bringing b = {x, clock_ticks_ms() + bring_ms(x), true};

    for (unsigned round = 0; b.answers && clock_ticks_ms() < b.until_ms; round++) {
        struct search s = {.x = x, .all = true, .now = true};
        struct question *next;

        if (round > 1) /* the answer was "later" */
            nanosleep(&pause, NULL);
        keys_each(x, c, rq, joint_look_for, &s);
        for (struct question *q = s.questions; q != NULL; q = next) {
            next = q->next;
            await_move(&b, joint_ask(q, URGE_UTMOST));
        }
        if (s.all)
            return true;
        joint_call_back(x->worker);
        keys_each(x, c, rq, await_key, &b);
    }
    return false;
}

static void check_guest(void *arg, struct slice name)
{
    struct search *s = arg;
    struct exec *x = s->x;

    s->all = s->all && (keys_holder(x->worker, x->db, name) == ROUTE_HERE ||
                        joint_keys_is_guest(x->server->joint_keys, x->db, name));
}

static bool are_guests(struct exec *x, const struct command *c, const struct request *rq)
{
    struct search s = {.x = x, .all = true};

    keys_each(x, c, rq, check_guest, &s);
    return s.all;
}

/* A healthy home gives its keys up if it hears nothing for long, so the script asks for a new grant. But it
 * does not wait for a silent home with each call. */
bool joint_keeps_declared(struct exec *x, const struct command *c, const struct request *rq)
{
    struct links *links = x->worker->links;

    if (clock_ticks_ms() >= links->joint->renews_none_until_ms && are_guests(x, c, rq) &&
        !bring_now(x, c, rq))
        links->joint->renews_none_until_ms = clock_ticks_ms() + option_live(x->options, cluster_lease_ms);
    return are_guests(x, c, rq);
}

/* Returns true if this worker has been connecting to some node for less than this time, and has not failed
 * yet. A script cannot wait for that while it runs. */
bool joint_is_connecting(struct worker *w, int64_t most_ms)
{
    const struct routes *r = w->routes.routes;
    bool some = false;

    for (uint16_t i = 0; i < r->view->member_count; i++) {
        const struct link *l =
            i != r->self && r->view->members[i].state != VIEW_FAILED ? links_to(w->links, i) : NULL;

        some |= l != NULL && l->state != LINK_UP && l->down_since_ms == 0 &&
                since(w->steady, l->connects).ms < most_ms;
    }
    return some;
}

bool joint_has_links(struct worker *w)
{
    return !joint_is_connecting(w, INT64_MAX) && w->links->ending == 0;
}

/* Lets the script start again from its beginning, after this time. */
static bool start_again(struct exec *x, span pause)
{
    bool restarts = x->restarts, may;

    x->restarts = true;
    if ((may = exec_may_wait_for_fill(x) && !session_waits_no_more(x->session))) {
        exec_park_look(x, (span){option_live(x->options, cluster_forward_timeout)}, after(x->steady, pause));
        x->session->waits_for = "another-node";
    }
    x->restarts = restarts;
    return may;
}

/* Lets the script start again at the joint node. Only scripts there wait for other nodes while they run
 * alone, because two scripts at two nodes could otherwise wait for each other. */
static enum joint_bring go_to_joint_node(struct exec *x, bool restarts)
{
    if (!restarts || !start_again(x, (span){0}))
        return JOINT_REFUSED;
    x->session->holding |= HOLDS_JOINT;
    return JOINT_STARTS_AGAIN;
}

/* Returns true if less than half of the time is over for which the request may wait. */
bool joint_has_time(const struct exec *x)
{
    int64_t most = option_live(x->options, cluster_forward_timeout) / 2;

    return exec_outcome(x) == PARK_FRESH || since(x->steady, x->session->parked_first).ms < most;
}

enum joint_bring joint_connect(struct exec *x, bool restarts)
{
    uint16_t node;

    if (x->session->redirects || !joint_node(x->worker, &node))
        return JOINT_REFUSED;
    if (node != ROUTE_HERE)
        return go_to_joint_node(x, restarts);
    x->worker->links->joint->scripts_ask_all |= !restarts;
    /* While a key is on its way to this node, neither this node nor the previous one has it. So the script
     * waits until all keys have arrived. But other requests may bring more keys all the time, so it does not
     * wait for ever. */
    if (joint_has_links(x->worker) &&
        (!restarts || !joint_has_time(x) || joint_keys_coming(x->server->joint_keys) == 0))
        return JOINT_BROUGHT;
    return restarts && start_again(x, (span){JOINT_LOOK_MS}) ? JOINT_STARTS_AGAIN : JOINT_FAILED;
}

bool joint_is_guest(const struct exec *x, struct slice name)
{
    return joint_keys_is_guest(x->server->joint_keys, x->db, name);
}

void joint_note_script(struct exec *x, bool restarts)
{
    const struct request *rq = x->worker->links->joint->placed.request;

    if (x->worker->links->joint->placed.command == NULL ||
        !command_is_script(x->worker->links->joint->placed.command))
        return;
    joint_keys_note_script(x->server->joint_keys, rq->argv[1]);
    if (!restarts)
        joint_keys_note_late_script(x->server->joint_keys, rq->argv[1]);
}

/* Returns true if other nodes may still need items of this one. They get none while a script runs here. */
static bool gives_items(const struct exec *x)
{
    struct control_status status;

    if (since(x->steady, x->worker->routes.routes->since).ms < STATUS_AGE_MS)
        return true;
    control_status(x->server->control, &status);
    return status.pulled_from > 0;
}

static bool is_late_script(const struct exec *x, const struct command *c, const struct request *rq)
{
    return command_is_script(c) && rq->argc > 1 &&
           joint_keys_is_late_script(x->server->joint_keys, rq->argv[1]);
}

bool joint_script_lets_items_go(struct exec *x, const struct command *c, const struct request *rq)
{
    bool waits;

    if (x->server->withheld_moves == 0 || !is_late_script(x, c, rq) || !joint_has_time(x))
        return false;
    if (exec_outcome(x) != PARK_FRESH && since(x->steady, x->session->parked_first).ms >= PRIORITY_MS)
        x->server->handover->script_first_until_ms = x->steady.ms + PRIORITY_MS;
    x->alone = false; /* so that the request may wait */
    waits = exec_park_early(x, (span){option_live(x->options, cluster_forward_timeout)},
                            after(x->steady, (span){JOINT_LOOK_MS}), "another-node");
    x->alone = true;
    return waits && x->session->parked != PARK_NOT;
}

bool joint_script_has_priority(const struct worker *w)
{
    return w->steady.ms < w->server->handover->script_first_until_ms;
}

bool joint_script_waits(struct exec *x, const struct command *c, const struct request *rq)
{
    instant *began = &x->worker->links->joint->moves_began;
    span most = {MOVES_WAIT_MS + option_live(x->options, cluster_forward_timeout)};
    bool slots_move = x->worker->routes.routes->view->moving > 0;

    if ((x->worker->links->ending > 0 ||
         joint_keys_is_flushing(x->server->joint_keys, FLUSH_ELSEWHERE, x->steady)) &&
        is_late_script(x, c, rq) && joint_has_time(x))
        return exec_park_early(x, most, after(x->steady, (span){JOINT_LOOK_MS}), "another-node");
    if (!slots_move && began->ms != 0 && (since(x->steady, *began).ms >= MOVES_WAIT_MS || !gives_items(x)))
        *began = (instant){0};
    if (!slots_move && began->ms == 0)
        return false;
    if (!is_late_script(x, c, rq))
        return false;
    if (began->ms == 0 || since(x->steady, *began).ms > MOVES_AGAIN_MS)
        *began = x->steady;
    return since(x->steady, *began).ms < MOVES_WAIT_MS &&
           exec_park_early(x, most, after(x->steady, (span){JOINT_LOOK_MS}), "another-node");
}

/* Makes the last attempt for a script that has written nothing and has timed out. An attempt stops the whole
 * node. So after one has failed, such scripts fail at once for a while. */
static bool bring_at_last(struct exec *x, const struct command *c, const struct request *rq)
{
    enum { REST = 10 /* times as long as an attempt */ };
    struct handover *h = x->server->handover;

    if (clock_ticks_ms() < h->brings_none_until_ms)
        return false;
    if (bring_now(x, c, rq))
        return true;
    h->brings_none_until_ms = clock_ticks_ms() + REST * bring_ms(x);
    return false;
}

static bool has_waited_enough(struct exec *x, const struct command *c, const struct request *rq)
{
    span most;

    if (exec_outcome(x) != PARK_WOKEN)
        return session_waits_no_more(x->session);
    most = joint_short_wait(x, c, rq);
    return most.ms != 0 && since(x->steady, x->session->parked_first).ms >= most.ms;
}

enum joint_bring joint_bring(struct exec *x, const struct command *c, const struct request *rq, bool restarts)
{
    uint16_t node;

    if (x->session->redirects || !joint_node(x->worker, &node) ||
        (atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_ORIGINS))
        return JOINT_REFUSED;
    joint_note_script(x, restarts);
    if (node != ROUTE_HERE && restarts)
        return go_to_joint_node(x, restarts);
    counter_add(x->counters, joint_undeclared, 1);
    if (restarts && has_waited_enough(x, c, rq)) {
        if (bring_at_last(x, c, rq))
            return JOINT_BROUGHT;
        wait_budget_charge(x, x->session->parked_first);
        return JOINT_FAILED;
    }
    /* If the script has written something, it cannot move to the joint node, so this node gets the key. */
    if (restarts && start_again(x, (span){JOINT_LOOK_MS})) {
        (void)joint_look_for_all(x, c, rq); /* the keys arrive meanwhile, and other requests can go on */
        return JOINT_STARTS_AGAIN;
    }
    return bring_now(x, c, rq) ? JOINT_BROUGHT : JOINT_FAILED;
}

/* ---- items that have not moved to this node yet ---- */

struct awaiting {
    struct exec *x;
    struct slice name;
    bool now, all, declared;
};

static void compare_name(void *arg, struct slice name)
{
    struct awaiting *a = arg;

    a->declared |= slice_equals(name, a->name);
}

static void await_item(void *arg, struct slice name)
{
    struct awaiting *a = arg;
    struct exec *x = a->x;
    const struct links *links = x->worker->links;
    struct key key = store_key_in(x->store, x->db, name);

    if (handover_is_settled(x->worker, &key))
        return;
    /* The request has waited for its declared keys before it began, and may have deleted them since. */
    a->name = name;
    a->declared = false;
    if (links->joint->placed.command != NULL)
        keys_each(x, links->joint->placed.command, links->joint->placed.request, compare_name, a);
    if (!a->declared)
        a->all = a->all && a->now && handover_settle_now(x->worker, &key, bring_ms(x));
}

enum joint_bring joint_await_items(struct exec *x, const struct command *c, const struct request *rq,
                                   bool restarts)
{
    struct awaiting a = {.x = x, .all = true};

    if (!x->worker->routes.routes->pulls)
        return JOINT_BROUGHT;
    keys_each(x, c, rq, await_item, &a);
    if (a.all)
        return JOINT_BROUGHT;
    counter_add(x->counters, handover_waits, 1);
    /* A script that reads many such keys would start again for each one, so it does this only for a while. */
    if (restarts && joint_has_time(x) && start_again(x, (span){JOINT_LOOK_MS}))
        return JOINT_STARTS_AGAIN;
    a.now = a.all = true;
    keys_each(x, c, rq, await_item, &a);
    return a.all ? JOINT_BROUGHT : JOINT_FAILED;
}

bool joint_fetches(struct exec *x, struct slice name)
{
    struct slice words[] = {slice_of("get"), name};
    struct key key = store_key_in(x->store, x->db, name);

    if (keys_holder(x->worker, x->db, name) == ROUTE_HERE)
        return !handover_is_settled(x->worker, &key);
    return !joint_look_for_all(x, command_find(words[0]), &(struct request){.argv = words, .argc = 2}).all;
}
