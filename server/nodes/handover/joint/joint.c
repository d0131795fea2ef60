/* joint.c - brings the keys of a request to the joint node, and says where keys are meanwhile. */
#include "server/nodes/handover/joint/joint.h"

#include <sys/param.h>

#include <utlist.h>

#include "cluster/slot.h"
#include "server/base/gate.h"
#include "server/core/state.h"
#include "server/core/transaction.h"
#include "server/command/refuse.h"
#include "server/net/conn.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/joint/joint_inside.h"
#include "server/nodes/handover/joint/read_ahead.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/push/park.h"
#include "server/nodes/remote/ask/ask.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/wait_left.h"
#include "server/nodes/remote/gather/everywhere_now.h"
#include "server/nodes/remote/gather/split_transaction.h"
#include "server/nodes/remote/locks/lock_waits.h"
#include "server/nodes/remote/snapshot/snapshot.h"
#include "server/nodes/handover/joint/hosting.h"
#include "server/core/hooks.h"
#include "server/nodes/remote/hints/hints.h"

enum { HOST_STAYS_LEASES = 3 };

/* ---- where a key is ---- */

/* Asks a home for a longer grant. */
void joint_renew(struct worker *w, uint16_t home, const struct clock_sample *now)
{
    struct question *q;

    if (!joint_keys_should_renew(w->server->joint_keys, &w->routes.routes->view->members[home].id, now) ||
        (q = question_new(w, home, joint_keys_process(w->server->joint_keys))) == NULL)
        return;
    (void)joint_ask(q, PRIORITY_REQUEST);
}

/* A home that has just kept a key back because of its lock may have sent the span's request here. */
static bool serves_span(const struct worker *w)
{
    return (w->serving != NULL && w->serving->session.has_locks) ||
           (w->exec.asked != NULL && w->exec.asked->header.has_locks);
}

uint16_t joint_place(struct worker *w, uint8_t db, struct slice name, uint16_t holder)
{
    struct clock_sample now;
    enum guest_state state;

    if (holder == ROUTE_NOBODY)
        return ROUTE_NOBODY;
    if (holder == ROUTE_HERE)
        return joint_place_of_away(w, db, name);
    clock_sample_now(&now);
    state =
        joint_keys_guest(w->server->joint_keys, db, name, &w->routes.routes->view->members[holder].id, &now);
    /* The home does not send a locked key until the request with the lock has been there. */
    if (state == GUEST_NOT || (state == GUEST_COMES && serves_span(w)))
        return holder;
    if (state != GUEST_COMES)
        joint_renew(w, holder, &now);
    return state == GUEST_HERE ? ROUTE_HERE : ROUTE_NOBODY;
}

/* Returns true if the request may wait until this worker has connected to a node for the first time. */
static bool may_connect(const struct exec *x)
{
    const struct session *s = x->session;

    return (s->outcome == PARK_FRESH && s->queue == NULL) ||
           since(x->steady, s->parked_first).ms < JOINT_CONNECT_MS;
}

bool joint_node(struct worker *w, uint16_t *node)
{
    const struct routes *r = w->routes.routes;

    *node = r->holders[0];
    if (option_live(w->exec.options, joined_keys_max) == 0)
        return false;
    for (uint16_t i = 0; i < r->view->member_count; i++) {
        const struct link *l =
            i != r->self && r->view->members[i].state != VIEW_FAILED ? links_to(w->links, i) : NULL;

        if (l != NULL && !l->met && l->down_since_ms == 0 && *node != ROUTE_HERE && may_connect(&w->exec))
            *node = ROUTE_NOBODY; /* wait until that node has announced its features */
    }
    return true;
}

bool joint_all_know(struct worker *w, uint64_t features)
{
    const struct routes *r = w->routes.routes;

    for (uint16_t i = 0; i < r->view->member_count; i++) {
        const struct link *l =
            i != r->self && r->view->members[i].state != VIEW_FAILED ? links_to(w->links, i) : NULL;

        if (l != NULL && l->met && !link_knows(l, features))
            return false;
    }
    return true;
}

/* Returns true if this node has had no contact with the holder for longer than a request waits. This worker
 * may have been frozen, so an attempt to connect must have failed lately. */
static bool is_out_of_reach(struct worker *w, uint16_t holder)
{
    int64_t timeout = option_live(w->exec.options, cluster_forward_timeout);
    const struct link *l;

    if (holder >= ROUTE_HERE || w->links == NULL || links_unreachable_ms(w->links, holder) <= timeout)
        return false;
    l = links_to(w->links, holder); /* tries again */
    return l != NULL && l->retry_at.ms != 0 && since(w->steady, l->retry_at).ms <= timeout;
}

bool joint_is_out_of_reach(struct worker *w)
{
    const struct routes *r = w->routes.routes;

    if (r == NULL)
        return false;
    return r->holders[0] == ROUTE_NOBODY ? routes_are_long_unserved(w) : is_out_of_reach(w, r->holders[0]);
}

/* ---- the keys of a request ---- */

struct moves {
    struct exec *x;
    const struct routes *routes;
    bool some;
};

static bool is_moving(const struct view *view, unsigned g)
{
    return view->holder[g] != NOBODY && view->owner[g] != NOBODY && view->holder[g] != view->owner[g];
}

/* Ignores keys that are here: they do not delay the request, and their move may be stuck for a long time. */
static void note_move(void *arg, struct slice name)
{
    struct moves *m = arg;
    const struct view *view = m->routes->view;
    unsigned g = routes_granule(m->routes, slot_of_key(name));

    m->some |= is_moving(view, g) && keys_holder(m->x->worker, m->x->db, name) != ROUTE_HERE;
}

struct homes {
    struct worker *worker;
    bool some_out_of_reach, some_missing, some_silent;
};

static void note_home(void *arg, struct slice name)
{
    struct homes *h = arg;
    uint16_t holder = routes_holder(h->worker->routes.routes, slot_of_key(name));

    h->some_out_of_reach |= is_out_of_reach(h->worker, holder);
    h->some_silent |= holder < ROUTE_HERE && link_is_bad(links_find(h->worker->links, holder));
    h->some_missing |= holder == ROUTE_NOBODY;
}

static struct homes homes_of(struct exec *x, const struct command *c, const struct request *rq)
{
    struct homes homes = {.worker = x->worker};

    keys_each(x, c, rq, note_home, &homes);
    return homes;
}

/* The request still has time for one attempt to connect, unless its client has no budget for a node that is
 * known to be unavailable. While all nodes stop, none takes over the keys of one that has gone, and one that
 * is about to go fetches no keys. */
span joint_short_wait(struct exec *x, const struct command *c, const struct request *rq)
{
    struct homes homes = homes_of(x, c, rq);

    if (wait_budget_is_spent(x))
        return (span){homes.some_missing || homes.some_silent ? JOINT_LOOK_MS : JOINT_CONNECT_MS};
    if (homes.some_out_of_reach ||
        (ask_all_nodes_stop(x) && (homes.some_missing || joint_keys_is_shut(x->server->joint_keys))))
        return (span){JOINT_CONNECT_MS};
    return (span){0};
}

/* After a failure, a move may be stuck for many leases, because its holder still waits for the failed node as
 * a donor. Clients must get their errors much earlier. */
static int64_t max_wait_for_moves_ms(const struct exec *x)
{
    enum { DONOR_AWAITED_LEASES = 20, TIMEOUTS = 3 };
    int64_t busy_ms = option_live(x->options, cluster_busy_timeout);
    int64_t short_ms = TIMEOUTS * (int64_t)option_live(x->options, cluster_forward_timeout);
    int64_t awaited_ms = DONOR_AWAITED_LEASES * (int64_t)x->options->cluster_lease_ms;

    if (x->server->standby != NULL && short_ms < busy_ms &&
        control_saw_failure(x->server->control, awaited_ms))
        return short_ms;
    return busy_ms;
}

span joint_max_wait(const struct exec *x)
{
    int64_t timeout_ms = option_live(x->options, cluster_forward_timeout);
    instant began = wait_budget_began(x), progress = x->worker->routes.routes->since;
    int64_t waited_ms = since(x->steady, began).ms;

    if (!is_before(began, progress) || waited_ms >= max_wait_for_moves_ms(x) ||
        control_saw_failure(x->server->control, waited_ms + timeout_ms))
        return (span){timeout_ms};
    return since(after(progress, (span){timeout_ms}), began);
}

bool joint_waits_for_move(struct exec *x, const struct command *c, const struct request *rq)
{
    struct moves moves = {.x = x, .routes = x->worker->routes.routes};

    if (moves.routes->view->moving == 0 || !control_has_majority(x->server->control))
        return false;
    if (routes_are_long_unserved(x->worker) && homes_of(x, c, rq).some_missing) /* the move would not help */
        return false;
    moves.some = x->server->notes != NULL && is_moving(moves.routes->view, 0); /* its guests go home first */
    keys_each(x, c, rq, note_move, &moves);
    return moves.some && since(x->steady, wait_budget_began(x)).ms < max_wait_for_moves_ms(x);
}

/* Returns how long the request may wait in all. The time begins again while a key waits for a move, and when
 * the request returns from another node. */
static span max_wait_of(struct exec *x, const struct command *c, const struct request *rq)
{
    const struct session *s = x->session;
    int64_t usual = option_live(x->options, cluster_forward_timeout), ms;

    if (s->outcome != PARK_WOKEN)
        return (span){usual};
    if ((ms = joint_short_wait(x, c, rq).ms) != 0)
        return (span){ms};
    ms = since(x->steady, s->parked_first).ms;
    if (joint_waits_for_move(x, c, rq) || (s->park_until.ms == 0 && ms < max_wait_for_moves_ms(x)))
        return (span){ms + usual};
    return (span){MAX(since(s->park_until, s->parked_first).ms, joint_max_wait(x).ms)};
}

static bool is_wait_cut_short(const struct exec *x)
{
    return x->session->outcome == PARK_TIMED_OUT && is_before(x->steady, x->session->park_until);
}

/* Lets the request wait, also an EXEC, because nothing of it has been executed. If it has waited for too
 * long, it is refused. If the asking node has ended the wait, only that node knows whether it has given the
 * request up, or only its wait for a fill. So it gets the request back. */
static void joint_wait(struct exec *x, const struct command *c, const struct request *rq)
{
    span most;

    if (wait_is_wanted(c, rq)) {
        most = wait_for_keys(x, c, rq, (span){JOINT_CONNECT_MS}, max_wait_of(x, c, rq));
    } else {
        exec_extend_after_fill(x);
        most = max_wait_of(x, c, rq);
    }
    if (exec_park_early(x, most, after(x->steady, (span){JOINT_LOOK_MS}), "another-node")) {
        counter_add(x->counters, joint_waits, exec_outcome(x) == PARK_FRESH);
        return;
    }
    if (x->asked != NULL && is_wait_cut_short(x)) {
        x->asked->status = PEER_NOT_MINE;
        return;
    }
    if (x->session->outcome != PARK_FRESH && !wait_is_wanted(c, rq))
        wait_budget_charge(x, x->session->parked_first);
    (void)hints_note(x, c, rq);
    refuse_request(x, rq, "CLUSTERDOWN",
                   refuse_undone(x, "a node that has keys of the request does not answer; nothing was done"));
}

/* ---- at the joint node ---- */

/* Returns the question for this node. All keys that it has are asked for with one message. */
static struct question *question_to(struct search *s, uint16_t home)
{
    struct worker *w = s->x->worker;
    struct question *q = s->questions;

    while (q != NULL && q->member != home)
        q = q->next;
    if (q != NULL || (q = question_new(w, home, joint_keys_process(w->server->joint_keys))) == NULL)
        return q;
    q->who = s->now ? 0 : address_of(s->x->session);
    LL_PREPEND(s->questions, q);
    return q;
}

/* The granule of a host can move only without its guests. So while it is claimed, only a script that cannot
 * wait gets some. */
void joint_ask_for(struct search *s, uint16_t home, struct slice name)
{
    struct exec *x = s->x;
    struct joint_keys *j = x->server->joint_keys;
    uint64_t host = hosting_for(x->worker, x->db, name);
    struct question *q;

    if ((host != 0 && !s->now && joint_keys_is_closed(j, host_granule(host), x->steady)) ||
        (q = question_to(s, home)) == NULL ||
        !joint_keys_asks(j, x->db, name, &q->to, x->worker->routes.routes->version))
        return;
    if (!question_key(q, x->db, name))
        (void)joint_keys_arrives(j, x->db, name, &q->to, 0, false, 0, x->steady);
    else if (host != 0)
        q->host = host;
}

void joint_look_for(void *arg, struct slice name)
{
    struct search *s = arg;
    struct exec *x = s->x;
    struct joint_keys *j = x->server->joint_keys;
    const struct routes *r = x->worker->routes.routes;
    uint16_t holder = routes_holder(r, slot_of_key(name));
    struct clock_sample now;

    if (holder == ROUTE_HERE) {
        if (!joint_keys_in_slot(j, slot_of_key(name)) ||
            joint_place_of_away(x->worker, x->db, name) == ROUTE_HERE)
            return;
        joint_keys_want_back(j, x->db, name); /* an earlier joint node still has it */
        s->all = false;
        return;
    }
    if (holder != ROUTE_NOBODY) {
        clock_sample_now(&now);
        switch (joint_keys_needs(j, x->db, name, &r->view->members[holder].id, &now, x->steady)) {
        case GUEST_HERE:
            if (!s->now)
                joint_renew(x->worker, holder, &now);
            return;
        case GUEST_LATE:
            if (s->now)
                (void)question_to(s, holder);
            else
                joint_renew(x->worker, holder, &now);
            break;
        case GUEST_COMES: break;
        case GUEST_NOT:
            if (!s->now && move_lacks_room(x->worker, store_key_in(x->store, x->db, name).hash))
                s->lacks_room = true;
            else
                joint_ask_for(s, holder, name);
        }
    }
    s->all = false;
}

static bool cut_grant(struct slice *bytes, struct joint_keys_grant *grant)
{
    uint64_t ms;

    if (!joint_cut_number(bytes, 8, &grant->process) || !joint_cut_number(bytes, 8, &grant->since) ||
        !joint_cut_number(bytes, 8, &grant->number) || !joint_cut_number(bytes, 4, &ms))
        return false;
    grant->ms = (uint32_t)ms;
    return true;
}

/* The home takes such a key back when it learns that the key has not arrived. */
static bool is_retained(const struct question *q, const struct key *key)
{
    return q->host != 0 && store_keeps(q->worker->server->store, key->db, key_slice(key));
}

/* The home of these keys has answered, or the question has failed. */
static void take_in(struct worker *w, void *arg, const struct call_answer *answer)
{
    struct question *q = arg;
    const struct routes *r = w->routes.routes;
    struct joint_keys *j = w->server->joint_keys;
    struct slice keys = {q->body + JOINT_PROCESS_BYTES, q->len - JOINT_PROCESS_BYTES}, name;
    struct slice bytes = answer->end == CALL_ANSWERED ? answer->bytes : (struct slice){0};
    struct joint_keys_grant grant;
    bool valid = cut_grant(&bytes, &grant);
    uint8_t db;

    /* The home may have died while it retained the item. Its standby will then ask this host. */
    if (q->host != 0 && (answer->end == CALL_LOST || answer->end == CALL_BUSY))
        joint_keys_host_stays(j, q->host,
                              w->ticks_ms + HOST_STAYS_LEASES * w->exec.options->cluster_lease_ms);
    joint_note_answer(w, q, answer->end);
    valid = joint_keys_heard(j, &q->to, valid ? &grant : NULL, &q->sent);
    while (key_name_cut(&keys, &db, &name)) {
        struct key key = store_key_in(w->server->store, db, name);
        struct wire_item wire_item;
        enum taken_what what;
        bool here = (valid = valid && joint_cut_item(w, &bytes, answer, &key, &what, &wire_item)) &&
                    what <= TAKEN_WIRE_ITEM && routes_holder(r, slot_of_key(name)) != ROUTE_HERE &&
                    joint_keys_begin_arrival(j, db, name, &q->to);
        uint64_t host = here && wire_item.trip.is_noted ? q->host : 0;

        if (here && w->receipts.cause != NULL) /* see MOVE_UNDELIVERED */
            receipts_note_key(w, name);
        if (here)
            joint_take_loads(w, q, &key, &wire_item.trip, answer->written);
        if (here)
            here = hosting_store(w, &key, what == TAKEN_WIRE_ITEM ? &wire_item : NULL, q->settled, host,
                                 grant.number);
        else if (valid && what == TAKEN_NO_ROOM && keys.len >= q->guessed_len)
            move_note_no_room(w, key.hash, true);
        else if (valid ? what == TAKEN_WIRE_ITEM : answer->end == CALL_BUSY && !is_retained(q, &key))
            joint_note_lost(w, &key);
        counter_add(&w->counters, joined_keys_taken, here);
        if (!joint_keys_arrives(j, db, name, &q->to, here ? grant.number : 0, here, host, w->steady) &&
            here) {
            (void)hosting_store(w, &key, NULL, 0, 0, 0); /* the slot has moved at this moment */
            here = false;
        }
        if (here && host == 0)
            hooks.on_missing_note(w->server, &key);
        if (!here && q->host != 0 && answer->end == CALL_ANSWERED && (!valid || what <= TAKEN_WIRE_ITEM))
            move_mark_all_uncertain(w->server); /* so the home keeps the item */
    }
}

static void end_join(void *arg)
{
    struct question *q = arg;
    struct worker *w = q->worker;

    if (q->host != 0)
        joint_keys_count_question(w->server->joint_keys, q->host, -1);
    if (q->who != 0 && !w->finishing)
        post_to(w->server, WORKER_MSG_WAKE, NULL, 0, &q->who, 1);
    else if (!w->finishing && !w->exec.alone)
        forward_routes_changed(w); /* requests may wait for this grant */
    question_free(q);
}

uint64_t joint_ask(struct question *q, enum move_priority priority)
{
    uint64_t move = question_send(q, (struct move_options){.kind = PEER_JOIN,
                                                           .priority = priority,
                                                           .is_awaited = priority == PRIORITY_CRITICAL,
                                                           .store = take_in,
                                                           .done = end_join});

    if (move == 0) {
        take_in(q->worker, q, &(struct call_answer){.end = CALL_UNSENT});
        question_free(q);
    } else if (q->host != 0) {
        joint_keys_count_question(q->worker->server->joint_keys, q->host, 1);
    }
    return move;
}

struct search joint_look_for_all(struct exec *x, const struct command *c, const struct request *rq,
                                 struct read_ahead *ahead)
{
    struct search s = {.x = x, .all = true};

    keys_each(x, c, rq, joint_look_for, &s);
    if (ahead != NULL)
        read_ahead_add(ahead, &s);
    for (struct question *q; (q = s.questions) != NULL;) {
        s.questions = q->next;
        if (q->len > JOINT_PROCESS_BYTES)
            (void)joint_ask(q, PRIORITY_REQUEST);
        else
            question_free(q);
    }
    joint_call_back(x->worker);
    return s;
}

bool joint_ready(struct exec *x, const struct command *c, const struct request *rq)
{
    struct search s;

    if (session_waits_no_more(x->session) && wait_is_wanted(c, rq))
        return true; /* the handler answers it, for example with a timeout */
    /* After a freeze, the keys of this node may be served elsewhere. Its changes of them would be worth
     * nothing, but those of the keys of other nodes would stay. */
    if (routes_are_void(x->server, &x->worker->routes)) {
        joint_wait(x, c, rq);
        return false;
    }
    if (joint_holds_back(x, c, rq)) {
        if (x->asked != NULL)
            x->asked->status = PEER_NOT_MINE;
        else
            joint_wait(x, c, rq);
        return false;
    }
    s = joint_look_for_all(x, c, rq, NULL);
    if (s.all)
        counter_add(x->counters, joint_requests, 1);
    else if (s.lacks_room && move_stays_full(x))
        move_refuse(x, rq);
    else
        joint_wait(x, c, rq);
    return s.all;
}

/* ---- before a request is executed ---- */

static bool empties(const struct command *c)
{
    return c->asks == ASK_ALL_OK && (c->flags & CMD_WRITE);
}

/* Returns true if the request may need other nodes while it runs. It cannot wait for them then, so it has to
 * wait before it begins, until they can answer at once. */
static bool needs_all_nodes(struct exec *x, const struct command *c)
{
    if (c->asks == ASK_BY_QUEUE) /* no node would find a key that is on its way here */
        return everywhere_in_queue(x->session->transaction) &&
               (!joint_has_links(x->worker) || joint_keys_coming(x->server->joint_keys) > 0);
    /* A script may need undeclared keys of any node after it has written something, and cannot begin again
     * then. Most scripts do not, so a slow connection delays them only for a moment. */
    return command_is_script(c) && joint_is_connecting(x->worker, JOINT_CONNECT_MS);
}

bool joint_may_run(struct exec *x, const struct command *c, const struct request *rq)
{
    struct joint_keys *j = x->server->joint_keys;
    struct links *links = x->worker->links;
    const struct routes *r = x->worker->routes.routes;
    bool may_bring = r->holders[0] == ROUTE_HERE || (command_is_script(c) && !x->session->redirects);

    links->joint->placed.command = c;
    links->joint->placed.request = rq;
    links->joint->placed.version = joint_keys_version(j);
    links->joint->placed.tag =
        command_is_script(c) || c->asks == ASK_BY_QUEUE ? joint_common_tag(x, c, rq) : 0;
    if (joint_script_waits(x, c, rq))
        return false;
    if (((may_bring && !routes_all_here(x->server, r)) || r->pulls) && needs_all_nodes(x, c) &&
        joint_has_time(x)) {
        joint_wait(x, c, rq);
        return false;
    }
    if (joint_keys_sizes(j).away + joint_keys_sizes(j).guests == 0)
        return true;
    if (!empties(c) || joint_keys_sizes(j).away == 0)
        return true;
    joint_keys_give_priority(j, WAITER_FLUSH_HERE, after(x->steady, (span){JOINT_FLUSH_MS}));
    joint_keys_want_all_back(j, joint_any_key, NULL);
    joint_call_back(x->worker);
    joint_wait(x, c, rq);
    return false;
}

struct check {
    struct exec *x;
    bool all;
};

static void check_key(void *arg, struct slice name)
{
    struct check *c = arg;

    c->all = c->all && keys_holder(c->x->worker, c->x->db, name) == ROUTE_HERE;
}

void joint_done(struct exec *x)
{
    x->worker->links->joint->placed.command = NULL;
}

bool joint_serves(struct exec *x, const struct command *c, const struct request *rq)
{
    struct check check = {x, true};

    /* Needed even if this node has no guests: the second list of BLMOVE may have been the last one. */
    keys_each(x, c, rq, check_key, &check);
    return check.all;
}

/* Returns true for an EXEC that will only report a failure. Its plan has not brought the keys here. */
static bool executes_nothing(struct exec *x, const struct command *c)
{
    struct transaction *t = x->session->transaction;

    return c->asks == ASK_BY_QUEUE && t != NULL &&
           (!(x->session->modes & SESSION_MULTI) || t->is_aborted || watch_is_broken(x, &t->watched));
}

static bool has_script(const struct transaction *t)
{
    const struct queued *q = t != NULL ? t->first : NULL;

    while (q != NULL && !command_is_script(q->command))
        q = q->next;
    return q != NULL;
}

/* Returns true if a watched key has left since EXEC got its plan, and a new plan would follow it. */
static bool lacks_watched_key(const struct exec *x)
{
    const struct session *s = x->session;

    return (s->modes & SESSION_MULTI) && s->transaction->watched.has_left && !s->transaction->is_aborted &&
           !s->redirects && s->gather == NULL && !routes_all_here(x->server, x->worker->routes.routes);
}

bool joint_still_here(struct exec *x)
{
    const struct links *links = x->worker->links;
    struct joint_keys *j = x->server->joint_keys;
    struct check check = {x, true};

    if (links == NULL || links->joint->placed.command == NULL || x->worker->routes.routes == NULL)
        return true;
    if (!lock_waits_admit(x, links->joint->placed.command, links->joint->placed.request) ||
        joint_script_waits(x, links->joint->placed.command, links->joint->placed.request))
        return false;
    if (links->joint->placed.command->asks == ASK_BY_QUEUE &&
        (!joint_script_may_write(x) || (has_script(x->session->transaction) && !joint_script_may_begin(x))))
        return false;
    if (links->joint->placed.command->asks == ASK_BY_QUEUE ? !snapshot_may_read(x) || lacks_watched_key(x)
                                                           : !quiet_read_still_holds(x))
        check.all = false;
    else if (joint_keys_version(j) == links->joint->placed.version && joint_keys_sizes(j).guests == 0)
        return true;
    else if (empties(links->joint->placed.command))
        check.all = joint_keys_sizes(j).away == 0;
    else if (x->session->gather != NULL && links->joint->placed.command->asks == ASK_BY_QUEUE)
        check.all = split_is_here(x);
    else if (!executes_nothing(x, links->joint->placed.command))
        keys_each(x, links->joint->placed.command, links->joint->placed.request, check_key, &check);
    if (check.all)
        return true;
    x->alone = false; /* so that the request may wait */
    joint_wait(x, links->joint->placed.command, links->joint->placed.request);
    x->alone = true;
    if (x->session->parked == PARK_NOT && links->joint->placed.command->asks == ASK_BY_QUEUE)
        transaction_end(x->server, x->session); /* EXEC was refused */
    return false;
}

struct joint_state *joint_state_new(void)
{
    return calloc(1, sizeof(struct joint_state));
}
