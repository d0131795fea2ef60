/* joint_script.c - brings keys that a script, or SORT, has not declared. */
#include <time.h>

#include "cluster/slot.h"
#include "server/core/state.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/nodes/handover/joint/hosting.h"
#include "server/nodes/handover/joint/joint_inside.h"
#include "server/nodes/handover/joint/read_ahead.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/locations/move_notes.h"
#include "server/nodes/locations/tag_returns.h"
#include "server/push/park.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/copies/lend.h"
#include "server/nodes/remote/ask/outage.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/gather/everywhere_now.h"
#include "server/nodes/remote/link/link_now.h"

/* How long a script waits for a key that it has not declared. If this node has a copy of the key
 * (remote/copies/near.h), it cannot return the copy meanwhile, so the other node waits until the loan is
 * over.
 */
enum { BRING_MS = 300 };
enum { PRIORITY_MS = 10 /* after this time, no more guests leave until the waiting script has run */ };
enum {
    REST_ATTEMPTS = 10 /* after the last attempt for a script, a breaker is open for so many times as long */
};
enum { LONG_LOOP = 256 /* elements of a list */ };
enum { STATUS_AGE_MS = 100 /* how old the result of control_status() may be */ };

static int64_t bring_ms(const struct exec *x)
{
    return BRING_MS + option_live(x->options, cluster_lease_ms) / LEND_PART;
}

/* ---- keys that a script has not declared ---- */

/* The wait of a script for its keys. */
struct bringing {
    struct exec *x;
    int64_t max_ms, until_ms;
    bool answers;    /* false: a key cannot come in time */
    uint16_t silent; /* the index of the silent or refusing member, or NOBODY */
    span rest;       /* for open_breaker() */
};

static uint16_t home_of(const struct exec *x, struct slice name)
{
    return routes_holder(x->worker->routes.routes, slot_of_key(name));
}

static void await_move(struct bringing *b, uint64_t move, uint16_t member)
{
    if (!b->answers || (move != 0 && move_await(b->x->worker, move, b->until_ms - clock_ticks_ms())))
        return;
    b->answers = false;
    b->silent = member;
}

/* Another request may have asked for the key already, or this node may be taking it back. A key without a
 * home cannot come, because the routes do not change while the script runs. */
static void await_key(void *arg, struct slice name)
{
    struct bringing *b = arg;
    struct key key = store_key_in(b->x->store, b->x->db, name);
    uint64_t move = move_that_brings(b->x->worker, PEER_JOIN, &key);

    if (home_of(b->x, name) == ROUTE_NOBODY)
        b->answers = false;
    else if (move != 0 || (move = move_that_brings(b->x->worker, PEER_BACK, &key)) != 0)
        await_move(b, move, home_of(b->x, name));
}

/* A home that has lost its leases is unlikely to recover soon, and all clients of this node would wait. */
static void check_leases(void *arg, struct slice name)
{
    struct bringing *b = arg;
    uint16_t home = home_of(b->x, name);

    if (b->answers && home < ROUTE_HERE && keys_holder(b->x->worker, b->x->db, name) != ROUTE_HERE &&
        joint_give_up_lapsed_home(b->x, home)) {
        b->answers = false;
        b->silent = home;
    }
}

static struct bringing begin_bringing(struct exec *x, int64_t max_ms)
{
    return (struct bringing){
        .x = x, .max_ms = max_ms, .until_ms = clock_ticks_ms() + max_ms, .answers = true, .silent = NOBODY};
}

/* Sends the questions, and returns how many keys they have brought. */
static uint64_t ask_and_await(struct bringing *b, struct question *questions)
{
    const struct counters *counters = &b->x->worker->counters;
    uint64_t before = counters->joined_keys_taken;
    struct question *next;

    for (struct question *q = questions; q != NULL; q = next) {
        uint16_t member = q->member;

        next = q->next;
        await_move(b, joint_ask(q, PRIORITY_CRITICAL), member);
    }
    return counters->joined_keys_taken - before;
}

/* Waits for the keys while the script runs. A command with many keys may need many answers, so its time
 * begins again with each batch that arrives. A home that keeps answering "later" may wait for a failed node
 * itself, so it gets no more time than a mute one. `ahead` may be NULL. */
static bool bring(struct bringing *b, const struct command *c, const struct request *rq,
                  struct read_ahead *ahead)
{
    static const struct timespec pause = {.tv_nsec = 200 * 1000};
    struct exec *x = b->x;
    instant began = clock_steady();
    int64_t early_ms = bring_ms(x) - link_now_max_mute_ms(x->worker);

    for (unsigned round = 0; b->answers && clock_ticks_ms() < b->until_ms; round++) {
        struct search s = {.x = x, .all = true, .now = true};
        bool guesses = ahead != NULL && round == 0, is_last = clock_ticks_ms() >= b->until_ms - early_ms;
        uint64_t arrived;

        if (round > 1) /* the answer was "later" */
            nanosleep(&pause, NULL);
        keys_each(x, c, rq, joint_look_for, &s);
        if (s.all)
            return true;
        if (guesses)
            read_ahead_add(ahead, &s);
        if ((arrived = ask_and_await(b, s.questions)) > 1)
            b->until_ms = clock_ticks_ms() + b->max_ms;
        if (guesses && arrived > 0)
            read_ahead_adapt(ahead, since(clock_steady(), began).ms, arrived);
        joint_call_back(x->worker);
        keys_each(x, c, rq, await_key, b);
        if (arrived == 0)
            keys_each(x, c, rq, check_leases, b);
        if (is_last && arrived == 0 && !joint_serves(x, c, rq))
            break;
    }
    outage_note_stall(x->server, began);
    return false;
}

static bool bring_now(struct exec *x, const struct command *c, const struct request *rq,
                      struct read_ahead *ahead)
{
    struct bringing b = begin_bringing(x, bring_ms(x));

    return bring(&b, c, rq, ahead);
}

/* ---- the circuit breakers ---- */

/* Returns the node whose breaker counts for a key, or NULL if the key is here or has no home. For a key of
 * this node that an earlier joint node still has, it is this node. */
static const struct node_id *breaker_of(const struct exec *x, struct slice name)
{
    const struct routes *r = x->worker->routes.routes;
    uint16_t home = home_of(x, name);

    if (home == ROUTE_NOBODY || keys_holder(x->worker, x->db, name) == ROUTE_HERE)
        return NULL;
    return &r->view->members[home == ROUTE_HERE ? r->self : home].id;
}

static void check_breaker(void *arg, struct slice name)
{
    struct bringing *b = arg;
    const struct node_id *id = breaker_of(b->x, name);

    if (id != NULL && joint_keys_breaker_is_open(b->x->server->joint_keys, id, clock_steady()))
        b->answers = false;
}

/* If one node was silent, the answers of the others were not awaited, so these are not to blame. */
static void open_breaker(void *arg, struct slice name)
{
    struct bringing *b = arg;
    const struct node_id *id = breaker_of(b->x, name);

    if (id != NULL && (b->silent != NOBODY ? home_of(b->x, name) == b->silent : b->answers))
        joint_keys_open_breaker(b->x->server->joint_keys, id, after(clock_steady(), b->rest));
}

/* Like bring_now(), for a script that loses no write if its keys do not come. If the attempt fails, the home
 * is left alone for `rest`. */
static bool try_to_bring(struct exec *x, const struct command *c, const struct request *rq,
                         struct read_ahead *ahead, int64_t max_ms, span rest)
{
    struct bringing b = begin_bringing(x, max_ms);

    keys_each(x, c, rq, check_breaker, &b);
    if (!b.answers)
        return false;
    if (bring(&b, c, rq, ahead))
        return true;
    b.rest = rest;
    keys_each(x, c, rq, open_breaker, &b);
    return false;
}

/* ---- scripts that need other nodes ---- */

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
    if (are_guests(x, c, rq))
        (void)try_to_bring(x, c, rq, NULL, bring_ms(x), (span){option_live(x->options, cluster_lease_ms)});
    return are_guests(x, c, rq);
}

/* Returns true if this worker has been connecting to some node for less than this time, and has not failed
 * yet. A script cannot wait for that while it runs. */
bool joint_is_connecting(struct worker *w, int64_t max_ms)
{
    const struct routes *r = w->routes.routes;
    bool some = false;

    for (uint16_t i = 0; i < r->view->member_count; i++) {
        const struct link *l =
            i != r->self && r->view->members[i].state != VIEW_FAILED ? links_to(w->links, i) : NULL;

        some |= l != NULL && l->state != LINK_UP && l->down_since_ms == 0 &&
                since(w->steady, l->connects).ms < max_ms;
    }
    return some;
}

bool joint_has_links(struct worker *w)
{
    return !joint_is_connecting(w, INT64_MAX) && w->links->ending == 0;
}

/* Returns how long a script may wait in all. The time that it has waited for a fill comes on top. */
static span restart_limit(const struct exec *x)
{
    const struct session *s = x->session;
    int64_t usual = joint_max_wait(x).ms, ms = 0;

    if (s->outcome == PARK_WOKEN && (s->holding & HOLDS_FILL))
        ms = since(s->park_until, s->parked_first).ms;
    return (span){ms > usual ? ms : usual};
}

/* Lets the script start again from its beginning, after this time. It may wait for `limit` in all. */
static bool start_again_within(struct exec *x, span pause, span limit)
{
    bool restarts = x->restarts, may;

    x->restarts = true;
    if ((may = exec_may_wait_for_fill(x) && !session_waits_no_more(x->session))) {
        exec_park_look(x, limit, after(x->steady, pause));
        x->session->waits_for = "another-node";
    }
    x->restarts = restarts;
    return may;
}

static bool start_again(struct exec *x, span pause)
{
    exec_extend_after_fill(x);
    return start_again_within(x, pause, restart_limit(x));
}

/* Asks for the keys of this call, and lets the script start again. Other requests go on until they arrive. */
static bool start_again_with_keys(struct exec *x, const struct command *c, const struct request *rq,
                                  struct read_ahead *ahead)
{
    span limit = restart_limit(x);

    if (joint_waits_for_move(x, c, rq))
        limit.ms =
            since(x->steady, wait_budget_began(x)).ms + option_live(x->options, cluster_forward_timeout);
    if (!start_again_within(x, (span){JOINT_LOOK_MS}, limit))
        return false;
    (void)joint_look_for_all(x, c, rq, ahead);
    return true;
}

/* Lets the script start again at the joint node. Only scripts there wait for other nodes while they run
 * alone, because two scripts at two nodes could otherwise wait for each other. Returns false if the script
 * must not wait any more. It then has to ask from here, like one whose writes are final. */
static bool go_to_joint_node(struct exec *x, bool is_for_tag)
{
    /* A script that is still here has come back, or is in a transaction that cannot be sent. */
    if (!start_again(x, (span){x->session->holding & HOLDS_JOINT ? JOINT_LOOK_MS : 0}))
        return false;
    x->session->holding |= HOLDS_JOINT | (is_for_tag ? HOLDS_SPLIT_TAG : 0);
    return true;
}

/* Returns true if less than half of the time is over for which the request may wait. */
bool joint_has_time(const struct exec *x)
{
    int64_t most = joint_max_wait(x).ms - option_live(x->options, cluster_forward_timeout) / 2;

    return exec_outcome(x) == PARK_FRESH || since(x->steady, x->session->parked_first).ms < most;
}

bool joint_is_guest(const struct exec *x, struct slice name)
{
    return joint_keys_is_guest(x->server->joint_keys, x->db, name);
}

/* From now on, the running script goes to the joint node from the start. */
static void note_script(struct exec *x, bool restarts)
{
    const struct request *rq = x->worker->links->joint->placed.request;

    if (x->worker->links->joint->placed.command == NULL ||
        !command_is_script(x->worker->links->joint->placed.command))
        return;
    joint_keys_note_script(x->server->joint_keys, rq->argv[1]);
    if (!restarts)
        joint_keys_note_late_script(x->server->joint_keys, rq->argv[1]);
}

/* Returns true if all declared keys of the running script have this tag, and it is split. The script need not
 * be noted then, because joint_script_may_write() covers it for just as long as the tag is split. */
static bool is_own_split_tag(const struct exec *x, uint64_t tag)
{
    const struct joint_state *state = x->worker->links->joint;

    return state->placed.command != NULL && tag != 0 && tag == state->placed.tag &&
           keys_of_script_are_split(x, state->placed.command, state->placed.request);
}

void joint_note_guest(struct exec *x, struct slice name, bool restarts)
{
    uint16_t home = home_of(x, name);
    struct clock_sample now;

    clock_sample_now(&now);
    if (home < ROUTE_HERE)
        (void)joint_keys_needs(x->server->joint_keys, x->db, name,
                               &x->worker->routes.routes->view->members[home].id, &now, x->steady);
    if (!restarts && !is_own_split_tag(x, tag_hash_of(name)))
        note_script(x, false);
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

/* Why a late script could not get an undeclared key if it began now. */
enum blocker {
    BLOCKER_NONE,
    BLOCKER_MOVES,  /* slots are changing their node, or may soon unless a node recovers from a fault */
    BLOCKER_LINK,   /* a link is being replaced, or the joint node is not known yet */
    BLOCKER_HOST,   /* the standby does not know the host for scripts yet */
    BLOCKER_FLUSH,  /* a home takes its keys back for a flush */
    BLOCKER_RETURN, /* the keys of its hash tag are on their way home */
    BLOCKER_ANSWER  /* an answer with keys has not left yet, and no worker would send it */
};

/* A move that takes longer than usual may be stuck, so it blocks scripts only in its beginning. */
static enum blocker find_blocker(struct exec *x, bool needs_items)
{
    const struct routes *r = x->worker->routes.routes;

    if (control_has_new_suspect(x->server->control, JOINT_MOVES_MS) ||
        outage_stall_is_likely(x, (span){JOINT_MOVES_MS}) || joint_probe_refusing_home(x))
        return BLOCKER_MOVES;
    if (r->moving_since.ms != 0 && since(x->steady, r->moving_since).ms < JOINT_MOVES_MS &&
        (r->view->moving > 0 || (needs_items && gives_items(x))))
        return BLOCKER_MOVES;
    if (x->worker->links->ending > 0)
        return BLOCKER_LINK;
    if (joint_keys_has_priority(x->server->joint_keys, WAITER_FLUSH_ELSEWHERE, x->steady))
        return BLOCKER_FLUSH;
    /* Other workers can withhold more answers until the script is alone. */
    return x->alone && x->server->withheld_moves > 0 ? BLOCKER_ANSWER : BLOCKER_NONE;
}

static enum blocker script_blocker(struct exec *x)
{
    return find_blocker(x, true);
}

/* Lets a request wait that has changed nothing, even if it is alone. Returns false if it must not wait. */
static bool park(struct exec *x, span most, span pause)
{
    bool was_alone = x->alone, waits;

    x->alone = false;
    waits = exec_park_early(x, most, after(x->steady, pause), "another-node");
    x->alone = was_alone;
    return waits && x->session->parked != PARK_NOT;
}

/* The wait for a move must not use up the time for the answers and flushes that follow it. */
static span max_wait_for(const struct exec *x, enum blocker blocker, instant began)
{
    const struct routes *r = x->worker->routes.routes;
    int64_t usual_ms = option_live(x->options, cluster_forward_timeout) / 2;
    bool met_move = is_before(began, r->since) ||
                    (r->moving_since.ms != 0 && since(began, r->moving_since).ms < JOINT_MOVES_MS);

    if (blocker == BLOCKER_MOVES)
        return (span){JOINT_MOVES_MS};
    if (met_move && (blocker == BLOCKER_ANSWER || blocker == BLOCKER_FLUSH))
        return (span){JOINT_MOVES_MS + usual_ms};
    return (span){usual_ms};
}

/* When its time is over, the script begins anyway, because it may not need such a key. Moves are no fault,
 * and block scripts only for a moment, so they do not charge the client's budget. */
static bool waits_for_blocker(struct exec *x, enum blocker blocker)
{
    int64_t timeout_ms = option_live(x->options, cluster_forward_timeout);
    instant began = wait_budget_began(x);

    if (blocker == BLOCKER_NONE)
        return false;
    if (!wait_budget_allows(x, began, max_wait_for(x, blocker, began))) {
        if (blocker != BLOCKER_MOVES && exec_outcome(x) != PARK_FRESH)
            wait_budget_charge(x, after(x->steady, (span){-timeout_ms / 2}));
        return false;
    }
    if (blocker == BLOCKER_ANSWER && since(x->steady, began).ms >= PRIORITY_MS)
        joint_keys_give_priority(x->server->joint_keys, WAITER_SCRIPT, after(x->steady, (span){PRIORITY_MS}));
    return park(x, (span){JOINT_MOVES_MS + timeout_ms}, (span){JOINT_LOOK_MS});
}

/* A cluster scan needs a moment at which all slots are served and no item is on its way. That moment may
 * never come while its script or transaction stops this node. */
static bool waits_to_ask_all(struct exec *x)
{
    return waits_for_blocker(x, everywhere_serves(x) ? find_blocker(x, false) : BLOCKER_MOVES);
}

enum joint_bring joint_connect(struct exec *x, bool restarts)
{
    uint16_t node;

    if (x->session->redirects || !joint_node(x->worker, &node))
        return JOINT_REFUSED;
    /* A script that cannot start again asks from here. Its next runs go to the joint node. */
    if (node != ROUTE_HERE && restarts && go_to_joint_node(x, false))
        return JOINT_STARTS_AGAIN;
    if (restarts && waits_to_ask_all(x))
        return JOINT_STARTS_AGAIN;
    /* While a key is on its way to this node, neither this node nor the previous one has it. So the script
     * waits until all keys have arrived. But other requests may bring more keys all the time, so it does not
     * wait for ever. */
    if (joint_has_links(x->worker) &&
        (!restarts || !joint_has_time(x) || joint_keys_coming(x->server->joint_keys) == 0))
        return JOINT_BROUGHT;
    return restarts && start_again(x, (span){JOINT_LOOK_MS}) ? JOINT_STARTS_AGAIN : JOINT_FAILED;
}

bool joint_asks_all_later(struct exec *x, span pause)
{
    span most = joint_max_wait(x);

    if (!x->restarts)
        return false;
    if (!wait_budget_allows(x, wait_budget_began(x), most)) {
        wait_budget_charge(x, wait_budget_began(x));
        return false;
    }
    pause.ms += since(clock_steady(), x->steady).ms; /* x->steady is the time at which this run began */
    return park(x, (span){most.ms + pause.ms}, pause);
}

bool joint_script_waits(struct exec *x, const struct command *c, const struct request *rq)
{
    if (c->asks == ASK_BY_QUEUE && !x->session->redirects && !everywhere_is_all_here(x) &&
        everywhere_in_queue(x->session->transaction))
        return waits_to_ask_all(x);
    if (is_late_script(x, c, rq))
        return waits_for_blocker(x, script_blocker(x));
    /* Any script may turn out to be late. Links end rarely and quickly, so all scripts wait for that. */
    return x->worker->links->ending > 0 && command_is_script(c) && !x->session->redirects &&
           waits_for_blocker(x, BLOCKER_LINK);
}

static bool has_origins(const struct exec *x)
{
    return atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_ORIGINS;
}

/* If the joint node is unavailable, the script stays here, because it may need only its declared keys. */
static bool leaves_for_joint_node(struct exec *x, uint16_t node)
{
    if (node >= ROUTE_HERE || link_is_bad(links_find(x->worker->links, node)) ||
        (x->session->holding & HOLDS_JOINT) ||
        !park(x, (span){option_live(x->options, cluster_forward_timeout)}, (span){0}))
        return false;
    x->session->holding |= HOLDS_JOINT;
    return true;
}

/* A kept guest of an earlier script is returned only when the standby has its changes. This script would
 * hold that answer back, and so wait in vain for the same key. */
static bool is_returning_guests(const struct exec *x)
{
    return x->server->withheld_moves > 0 && notes_count(x->server->notes, NOTE_GUEST) > 0 &&
           x->worker->routes.routes->holders[0] != ROUTE_HERE;
}

bool joint_script_may_begin(struct exec *x)
{
    struct worker *w = x->worker;
    uint16_t node;

    if (x->server->notes == NULL || w->links == NULL || w->links->joint->placed.command == NULL ||
        w->routes.routes == NULL || x->session->redirects || x->session->gather != NULL || has_origins(x) ||
        !joint_node(w, &node))
        return true;
    switch (hosting_prepare(w)) {
    case HOSTING_READY: break;
    case HOSTING_SOON: return !waits_for_blocker(x, BLOCKER_HOST);
    case HOSTING_IMPOSSIBLE: return !leaves_for_joint_node(x, node);
    }
    return !is_returning_guests(x) || !waits_for_blocker(x, BLOCKER_ANSWER);
}

/* The part of a split transaction stays here, because its other parts were executed already. */
bool joint_script_may_write(struct exec *x)
{
    struct links *links = x->worker->links;
    struct session *s = x->session;
    uint16_t node;

    if (links == NULL || links->joint->placed.command == NULL || s->redirects || s->gather != NULL ||
        !keys_of_script_are_split(x, links->joint->placed.command, links->joint->placed.request) ||
        has_origins(x) || !joint_node(x->worker, &node))
        return true;
    if (node == ROUTE_HERE && tag_returns_now(x->server->joint_keys, links->joint->placed.tag, x->steady) &&
        waits_for_blocker(x, BLOCKER_RETURN))
        return false;
    if (node == ROUTE_HERE)
        return !waits_for_blocker(x, script_blocker(x));
    if (node == ROUTE_NOBODY)
        return !waits_for_blocker(x, BLOCKER_LINK);
    if (!leaves_for_joint_node(x, node))
        return true;
    s->holding |= HOLDS_SPLIT_TAG;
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

/* Returns true if the script would repeat much work if it started again for each batch. While slots move, it
 * still does, because a key may take long to come. */
static bool is_in_long_loop(struct exec *x, const struct read_ahead *ahead)
{
    return ahead != NULL && ahead->longest_streak >= LONG_LOOP && script_blocker(x) == BLOCKER_NONE;
}

static bool are_own_keys(struct exec *x, const struct command *c, const struct request *rq)
{
    struct key_place place = {0};

    keys_place(x, c, rq, &place);
    return !place.many_homes && place.home == ROUTE_HERE;
}

/* A script that has written may compute other keys in each run, for example from a counter. So it waits on
 * the spot if it can. But it gives way before the time is over for a script at the other node that waits for
 * this one, and that may be unable to start again. */
static enum joint_bring bring_or_undo(struct exec *x, const struct command *c, const struct request *rq,
                                      struct read_ahead *ahead)
{
    if (!has_waited_enough(x, c, rq)) {
        if (try_to_bring(x, c, rq, ahead, link_now_max_mute_ms(x->worker) / 2, (span){bring_ms(x)}))
            return JOINT_BROUGHT;
        if (start_again_with_keys(x, c, rq, ahead))
            return JOINT_STARTS_AGAIN;
    }
    if (bring_now(x, c, rq, ahead))
        return JOINT_BROUGHT;
    if (exec_outcome(x) != PARK_FRESH)
        wait_budget_charge(x, x->session->parked_first);
    return JOINT_FAILED;
}

/* The script of a cluster client stays at its node, and only takes this node's own keys back. */
enum joint_bring joint_bring(struct exec *x, const struct command *c, const struct request *rq,
                             enum restart restart, struct read_ahead *ahead)
{
    span rest = {REST_ATTEMPTS * bring_ms(x)};
    uint16_t node;
    bool is_for_tag, restarts = restart == RESTART_FREE;

    if ((x->session->redirects && !are_own_keys(x, c, rq)) || !joint_node(x->worker, &node) || has_origins(x))
        return JOINT_REFUSED;
    is_for_tag = is_own_split_tag(x, joint_common_tag(x, c, rq));
    if (!is_for_tag || (node != ROUTE_HERE && !restarts))
        note_script(x, restarts);
    if (x->session->redirects)
        ahead = NULL;
    else if (node != ROUTE_HERE && restart != RESTART_IMPOSSIBLE && go_to_joint_node(x, is_for_tag))
        return JOINT_STARTS_AGAIN;
    counter_add(x->counters, joint_undeclared, 1);
    if (restart != RESTART_IMPOSSIBLE)
        exec_extend_after_fill(x);
    if (restart == RESTART_WITH_UNDO)
        return bring_or_undo(x, c, rq, ahead);
    if (restarts && has_waited_enough(x, c, rq)) {
        if (try_to_bring(x, c, rq, ahead, bring_ms(x), rest))
            return JOINT_BROUGHT;
        wait_budget_charge(x, x->session->parked_first);
        return JOINT_FAILED;
    }
    if (restarts && is_in_long_loop(x, ahead) && try_to_bring(x, c, rq, ahead, bring_ms(x), rest))
        return JOINT_BROUGHT;
    /* A script that cannot start again cannot move to the joint node, so this node gets the key. */
    if (restarts && start_again_with_keys(x, c, rq, ahead))
        return JOINT_STARTS_AGAIN;
    return bring_now(x, c, rq, ahead) ? JOINT_BROUGHT : JOINT_FAILED;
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
    instant began;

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
    began = clock_steady();
    keys_each(x, c, rq, await_item, &a);
    if (a.all)
        return JOINT_BROUGHT;
    outage_note_stall(x->server, began);
    return JOINT_FAILED;
}

bool joint_fetches(struct exec *x, struct slice name)
{
    struct slice words[] = {slice_of("get"), name};
    struct key key = store_key_in(x->store, x->db, name);

    if (keys_holder(x->worker, x->db, name) == ROUTE_HERE)
        return !handover_is_settled(x->worker, &key);
    return !joint_look_for_all(x, command_find(words[0]), &(struct request){.argv = words, .argc = 2}, NULL)
                .all;
}
