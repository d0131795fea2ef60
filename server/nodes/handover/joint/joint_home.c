/* joint_home.c - sends keys of this node to the joint node, and takes them back. */

#include "cluster/slot.h"
#include "server/base/gate.h"
#include "server/core/changes.h"
#include "server/core/node_question.h"
#include "server/core/state.h"
#include "server/core/watch.h"
#include "server/herd/moves/moving_loads.h"
#include "server/net/sending.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/joint/joint_inside.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/copies/lend.h"
#include "server/nodes/remote/locks/lock_waits.h"
#include "server/base/lock.h"
#include "server/core/hooks.h"
#include "server/journal/core/standby_records.h"
#include "server/nodes/handover/retention.h"
#include "server/nodes/handover/joint/hosting.h"
#include "server/base/check.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/store/eviction/moved.h"

enum {
    GRANT_PART = 8, /* a grant lasts for this part of cluster-lease-ms */
    GRANT_MIN_MS = 16,
    GRANT_BYTES = 28,
    BACKS = 128, /* number of keys that are asked back at once */
    /* For so long, no keys of a granule are sent away that should go to another node. This is longer than the
     * time until that node claims it again (claim_max_wait_us). */
    CLOSED_MS = 1500,
    NOTED_BACKS = 16, /* questions at a time. The joint node searches its unconfirmed items for each one */
};

uint16_t joint_place_of_away(struct worker *w, uint8_t db, struct slice name)
{
    const struct view *view = w->routes.routes->view;
    struct node_id recipient;
    uint16_t member;

    switch (joint_keys_place(w->server->joint_keys, db, name, &recipient)) {
    case JOINT_KEYS_HOME: return ROUTE_HERE;
    case JOINT_KEYS_COMES_BACK: return ROUTE_NOBODY;
    case JOINT_KEYS_AWAY: break;
    }
    member = view_find(view, &recipient);
    return member == NOBODY || view->members[member].state == VIEW_FAILED ? ROUTE_NOBODY : member;
}

/* ---- back to their homes ---- */

struct collecting {
    struct joint_keys_back back; /* must be the first member */
    struct worker *worker;
    struct question *question;
    bool asks_itself; /* collects the noted keys whose host's granule this node serves, and no others */
};

/* Adds a key to the list of those that the joint node has to give back. */
static bool collect(struct joint_keys_back *back, uint8_t db, struct slice name, uint64_t number)
{
    struct collecting *c = (struct collecting *)back;
    const struct routes *r = c->worker->routes.routes;
    bool is_noted = back->kind != STAY_WITHOUT_NOTES;
    uint16_t member = is_noted ? hosting_holder(r, back->process) : view_find(r->view, &back->recipient);
    struct question *q = c->question;
    size_t len;
    uint8_t *p;

    if (is_noted && (member == ROUTE_NOBODY || (member == ROUTE_HERE) != c->asks_itself))
        return false;
    if (is_noted && routes_holder(r, slot_of_key(name)) != ROUTE_HERE)
        return false; /* the standby of this node may need it */
    if (c->asks_itself)
        member = r->self;
    if (q == NULL &&
        (q = c->question = question_new(c->worker, member != NOBODY ? member : 0, back->process)) == NULL)
        return false;
    if (!is_noted)
        q->to = back->recipient;
    q->failed |= member == NOBODY;
    len = q->len;
    if ((p = question_room(q, 8)) != NULL) {
        number_put(p, number, 8);
        if (question_key(q, db, name))
            return true;
    }
    q->len = len;
    return false;
}

enum homecoming { COMES_BACK, NEVER_LEFT, IS_LOST };

/* The old item is among this node's retained items, or in the replica of the previous home. */
static void end_noted_stay(struct worker *w, const struct key *key, enum homecoming how,
                           const struct wire_item *wire_item, uint64_t settled)
{
    struct server *server = w->server;

    hooks.bring_copy(w, key);
    if (how == NEVER_LEFT && !joint_keys_is_flushed(server->joint_keys, key->db, key_slice(key))) {
        LOCKED(retention_lock(server, key));

        if (retention_has(server, key, PEER_JOIN))
            retention_restore(server, w->exec.local, key);
    } else {
        retention_make_way(server, w->exec.local, key);
        joint_store_item(w, key, wire_item, settled);
    }
    (void)notes_record(server, w->exec.local, NOTE_AWAY, key, NULL, false);
    journal_end_notes(server->journal, w->exec.local);
}

/* Handles the answer for a noted key. `wire_item` has only its `trip` if there is no item. */
static void take_noted(struct question *q, const struct key *key, uint64_t number, bool is_gone,
                       enum taken_what what, const struct wire_item *wire_item)
{
    struct worker *w = q->worker;
    struct joint_keys *j = w->server->joint_keys;
    enum homecoming how = is_gone                                          ? IS_LOST
                          : what == TAKEN_NONE && wire_item->trip.is_noted ? NEVER_LEFT
                                                                           : COMES_BACK;

    if (routes_holder(w->routes.routes, slot_of_key(key_slice(key))) != ROUTE_HERE) {
        move_mark_all_uncertain(w->server); /* so the joint node keeps the item */
        joint_keys_on_not_back(j, key->db, key_slice(key), false, w->steady);
    } else if (joint_keys_awaits(j, key->db, key_slice(key), number)) {
        q->ends_stays = true;
        end_noted_stay(w, key, how, what == TAKEN_WIRE_ITEM ? wire_item : NULL, q->settled);
        (is_gone ? joint_keys_on_lost : joint_keys_on_back)(j, key->db, key_slice(key), number);
    }
}

/* The keys count as stuck until the answer to the next attempt is due. */
static void note_stuck(struct worker *w)
{
    enum { ANSWER_MS = 200 };

    joint_keys_on_stuck(w->server->joint_keys,
                        after(w->steady, (span){1000 / option_live(w->exec.options, hz) + ANSWER_MS}));
}

/* Returns true if the move has ended although the joint node may still execute it (move.h, rule 4). That node
 * may be back before its grant ends, and then answers the next question without the items. */
static bool is_abandoned(const struct question *q, const struct call_answer *answer)
{
    const struct view *view = q->worker->routes.routes->view;

    return answer->end == CALL_BUSY ||
           (answer->end == CALL_LOST && !view_lives(view, view_find(view, &q->to)));
}

static bool is_lapsed(const struct worker *w, struct slice name)
{
    return routes_holder(w->routes.routes, slot_of_key(name)) != ROUTE_HERE;
}

/* The joint node has answered, or the question has failed. */
static void take_back(struct worker *w, void *arg, const struct call_answer *answer)
{
    struct question *q = arg;
    struct joint_keys *j = w->server->joint_keys;
    struct slice keys = {q->body + JOINT_PROCESS_BYTES, q->len - JOINT_PROCESS_BYTES}, name;
    struct slice bytes = answer->end == CALL_ANSWERED ? answer->bytes : (struct slice){0};
    uint64_t number, process = number_get(q->body, JOINT_PROCESS_BYTES), is;
    bool valid = joint_cut_number(&bytes, JOINT_PROCESS_BYTES, &is), gone = valid && is != process;
    uint8_t db;

    if (valid)
        joint_keys_on_heard(j, &q->to, w->steady);
    valid = valid && !gone;
    while (joint_cut_back(&keys, &number, &db, &name)) {
        struct key key = store_key_in(w->server->store, db, name);
        struct wire_item wire_item;
        enum taken_what what = TAKEN_NONE;

        valid = valid && joint_cut_item(w, &bytes, answer, &key, &what, &wire_item);
        if (gone || (is_host(process) && answer->end == CALL_NOT_MINE)) /* see hosting_may_repeat() */
            loads_note_lost(w, &key);
        else if (valid && what <= TAKEN_WIRE_ITEM && joint_keys_awaits(j, db, name, number))
            joint_take_loads(w, q, &key, &wire_item.trip, answer->written);
        if (is_host(process) && (gone || (valid && what <= TAKEN_WIRE_ITEM))) {
            take_noted(q, &key, number, gone, what, &wire_item);
        } else if (!valid || what == TAKEN_LATER || (what == TAKEN_NO_ROOM && is_lapsed(w, name))) {
            if (is_abandoned(q, answer))
                joint_keys_on_answer_lost(j, db, name);
            joint_keys_on_not_back(j, db, name, gone, w->steady);
            if (valid && wire_item.trip.is_noted)
                note_stuck(w);
        } else if (what == TAKEN_NO_ROOM) {
            move_note_no_room(w, key.hash, false);
            joint_keys_stays_away(j, db, name, number);
        } else if (joint_keys_awaits(j, db, name, number)) { /* else it was given up, and may be too old */
            joint_store_item(w, &key, what == TAKEN_WIRE_ITEM ? &wire_item : NULL, q->settled);
            if (joint_keys_awaits(j, db, name, number))
                (what == TAKEN_WIRE_ITEM ? joint_keys_on_back : joint_keys_on_no_item)(j, db, name, number);
            else /* a sweep has begun meanwhile, and may have missed the item */
                joint_store_item(w, &key, NULL, q->settled);
        }
    }
}

static void end_back(void *arg)
{
    struct question *q = arg;

    if (!q->worker->finishing && !q->worker->exec.alone)
        forward_routes_changed(q->worker); /* requests for these keys wait */
    question_free(q);
}

/* After an answer that only says "later", the next tick asks again. */
static void end_noted_back(void *arg)
{
    const struct question *q = arg;
    struct worker *w = q->worker;
    bool goes_on = q->ends_stays;
    bool was_full = atomic_fetch_sub(&w->server->handover->noted_backs, 1) >= NOTED_BACKS;

    end_back(arg);
    if (!was_full || !goes_on || w->finishing || w->exec.alone || w->links == NULL)
        return;
    routes_enter(w->server, &w->routes);
    joint_call_back(w);
    routes_leave(&w->routes);
}

/* While granules move or a node stops, the keys cannot stay away. */
static enum move_priority return_priority(const struct worker *w)
{
    const struct view *view = w->routes.routes->view;

    return view->moving > 0 || view->owner[0] == NOBODY || control_drains(w->server->control)
               ? PRIORITY_CRITICAL
               : PRIORITY_REQUEST;
}

/* A node of 0.4.0 adopts no host for scripts, and cannot say so. */
static bool has_lost_script_host(const struct question *q)
{
    const struct link *l = links_find(q->worker->links, q->member);

    return link_is_up(l) && !link_knows(l, PEER_IS_AFTER_0_4);
}

static void call_back(struct worker *w, enum stay_kind kind)
{
    static const uint8_t no_host[JOINT_PROCESS_BYTES];
    static const struct call_answer gone = {.end = CALL_ANSWERED, .bytes = {no_host, sizeof no_host}};
    bool is_noted = kind != STAY_WITHOUT_NOTES;
    struct collecting c = {.back = {.kind = kind, .visit = collect}, .worker = w};
    struct move_options options = {
        .kind = PEER_BACK, .store = take_back, .done = is_noted ? end_noted_back : end_back};
    _Atomic unsigned *under_way = &w->server->handover->noted_backs;

    while ((!is_noted || *under_way < NOTED_BACKS || w->exec.alone) &&
           joint_keys_next_back(w->server->joint_keys, &c.back, BACKS) > 0) {
        struct question *q = c.question;

        c.question = NULL;
        if (q == NULL)
            return;
        if (kind == STAY_FOR_SCRIPT && has_lost_script_host(q)) {
            take_back(w, q, &gone);
            question_free(q);
            return;
        }
        options.priority = return_priority(w);
        options.is_awaited = joint_keys_has_priority(w->server->joint_keys, WAITER_FLUSH_HERE, w->steady);
        *under_way += is_noted;
        if (question_send(q, options) != 0)
            continue;
        *under_way -= is_noted;
        take_back(w, q, &(struct call_answer){.end = CALL_UNSENT});
        question_free(q);
        return;
    }
}

void joint_call_back(struct worker *w)
{
    call_back(w, STAY_WITHOUT_NOTES);
    if (w->server->notes == NULL)
        return;
    if (w->routes.routes->holders[0] < ROUTE_HERE)
        call_back(w, STAY_AT_JOINT_NODE);
    call_back(w, STAY_FOR_SCRIPT);
}

static void answer_here(struct worker *w, struct question *q)
{
    struct peer_header header = {.kind = PEER_BACK};
    struct move_terms terms = {.room = UINT64_MAX / 2, .retains = true};
    struct node_question own = {
        .header = &header, .body = {q->body, q->len}, .began = w->now, .terms = &terms};
    struct call_answer answer = {.written = w->now};
    struct out out = {0};

    (void)joint_serve_back(w, &own, &out);
    CHECK(out.pins_len == 0);
    answer.end = out.failed ? CALL_LOST : CALL_ANSWERED;
    answer.bytes = (struct slice){out.data, out.len};
    take_back(w, q, &answer);
    out_free(&out);
}

static void call_back_here(struct worker *w, enum stay_kind kind)
{
    enum { WAIT_MAX_MS = 10 };
    struct collecting c = {.back = {.kind = kind, .visit = collect}, .worker = w, .asks_itself = true};
    struct joint_keys *j = w->server->joint_keys;
    int64_t until_ms = clock_ticks_ms() + WAIT_MAX_MS;
    bool goes_on = true;

    while (goes_on) {
        uint64_t before = joint_keys_returns(j);

        if (joint_keys_next_back(j, &c.back, BACKS) > 0) {
            c.question->settled = store_settled_drops(w->server->store);
            answer_here(w, c.question);
            forward_routes_changed(w);
        }
        if (c.question != NULL)
            question_free(c.question);
        c.question = NULL;
        goes_on = joint_keys_returns(j) != before && clock_ticks_ms() < until_ms;
    }
}

void joint_call_back_here(struct worker *w)
{
    if (w->server->notes == NULL)
        return;
    if (w->routes.routes->holders[0] == ROUTE_HERE)
        call_back_here(w, STAY_AT_JOINT_NODE);
    call_back_here(w, STAY_FOR_SCRIPT);
}

void joint_recheck(struct exec *x, struct slice name)
{
    if (!joint_keys_in_slot(x->server->joint_keys, slot_of_key(name)))
        return;
    joint_keys_want_back(x->server->joint_keys, x->db, name);
    joint_call_back(x->worker);
}

/* ---- answering other nodes ---- */

/* Sends the item to another node. The caller is alone with the key. Clients that wait for the key
 * or track it have to look for it at that node. Returns false if the item stays; see move_give(). */
static bool send_item(struct worker *w, const struct node_question *q, const struct key *key, struct out *out,
                      size_t begun)
{
    watch_leaves(w, key);
    if (!move_give(w, q, key, out, begun))
        return false;
    changes_moved(w->server, key);
    return true;
}

/* The same for a key whose item this node retains until the joint node's standby has it. */
static bool send_noted(struct worker *w, const struct node_question *q, const struct key *key,
                       uint64_t number, struct out *out, size_t begun)
{
    const struct routes *r = w->routes.routes;
    struct note note = {q->terms->host, number,
                        r->generation[routes_granule(r, slot_of_key(key_slice(key)))]};
    bool leaves = notes_set(w->server->notes, NOTE_AWAY, key, &note);

    watch_leaves(w, key);
    if (!leaves)
        move_give_no_item(q, out, TAKEN_LATER);
    if (!leaves || !move_give_noted(w, q, key, out, begun)) {
        (void)notes_set(w->server->notes, NOTE_AWAY, key, NULL);
        return false;
    }
    CHECK(notes_record(w->server, w->exec.local, NOTE_AWAY, key, &note, false));
    journal_end_notes(w->server->journal, w->exec.local);
    changes_moved(w->server, key);
    return true;
}

/* Returns for how long another node may serve keys of this one, or 0. */
static uint32_t grant_ms(const struct worker *w)
{
    const struct server *server = w->server;
    int64_t ms = option_live(w->exec.options, cluster_lease_ms) / GRANT_PART;

    if (serving_is_strict(&server->serving) && serving_left_ms(&server->serving) < 2 * ms)
        ms = serving_left_ms(&server->serving) / 2; /* because this node waits a little longer */
    return ms >= GRANT_MIN_MS && !routes_are_void(server, &w->routes) ? (uint32_t)ms : 0;
}

/* A flush holds keys back so that it gets its turn. But the joint node returns none while a script runs
 * there, so the flush would only make that script fail. */
static bool is_held_for_flush(const struct worker *w, const struct node_question *q)
{
    return !(q->header->flags & PEER_AWAITED) &&
           joint_keys_has_priority(w->server->joint_keys, WAITER_FLUSH_HERE, w->steady);
}

/* Returns true if the key may leave now. The caller is alone with it. */
static bool may_leave(struct worker *w, const struct node_question *q, const struct key *key)
{
    const struct node_id *asker = q->from;
    struct joint_keys *j = w->server->joint_keys;
    struct slice name = {key->data, key->len};
    const struct routes *r = w->routes.routes;
    struct node_id recipient;
    enum joint_keys_place place = joint_keys_place(j, key->db, name, &recipient);

    if (place == JOINT_KEYS_AWAY && !node_id_equals(&recipient, asker))
        joint_keys_want_back(j, key->db, name);
    else if (place == JOINT_KEYS_AWAY) /* the joint node has lost the first answer */
        loads_note_lost(w, key);
    if (place != JOINT_KEYS_HOME)
        return place == JOINT_KEYS_AWAY && node_id_equals(&recipient, asker);
    return !joint_keys_is_closed(j, routes_granule(r, slot_of_key(name)), w->steady) &&
           !is_held_for_flush(w, q) && handover_is_settled(w, key) && !lock_waits_pin(w, q, key) &&
           lend_is_over(w, key);
}

/* A question may arrive long after its sender has lost the granule of its host, for example after a
 * partition. The present holder would not know this host, so the key would be lost. */
static bool is_from_holder(const struct routes *r, const struct node_question *q, uint64_t host)
{
    uint16_t holder = hosting_holder(r, host);

    return holder < ROUTE_HERE && node_id_equals(&r->view->members[holder].id, q->from);
}

static void keep_locked_key(struct worker *w, const struct node_question *q, const struct key *key,
                            struct out *out)
{
    joint_keys_stays(w->server->joint_keys, key->db, key_slice(key));
    move_give_no_item(q, out, TAKEN_LATER);
}

/* Gives a key to the joint node. If it cannot leave now, the joint node has to ask again. */
static void serve_join_key(struct worker *w, const struct node_question *q, const struct key *key,
                           uint64_t number, struct out *out, size_t begun)
{
    struct joint_keys *j = w->server->joint_keys;
    struct slice name = {key->data, key->len};
    size_t most = (size_t)option_live(w->exec.options, joined_keys_max);
    uint64_t host = q->terms != NULL && store_keeps(w->server->store, key->db, name) ? q->terms->host : 0;
    bool was_home;

    joint_begin_alone(w, key);
    was_home = joint_keys_place(j, key->db, name, &(struct node_id){0}) == JOINT_KEYS_HOME;
    /* The item may still be at the previous node, because this one has no room for it. */
    if (joint_is_busy(w) || (host != 0 && !is_from_holder(w->routes.routes, q, host)) ||
        !may_leave(w, q, key))
        move_give_no_item(q, out, move_lacks_room(w, key->hash) ? TAKEN_NO_ROOM : TAKEN_LATER);
    else if (!joint_keys_leaves(j, key->db, name, q->from, number, store_scan_place(w->server->store, key),
                                most, host))
        move_give_no_item(q, out, TAKEN_LATER);
    else if (was_home && lock_waits_pin(w, q, key)) /* by another worker, at this moment */
        keep_locked_key(w, q, key, out);
    else if (!(host != 0 ? send_noted(w, q, key, number, out, begun) : send_item(w, q, key, out, begun)))
        joint_keys_stays(j, key->db, name);
    else if (host == 0)
        hooks.on_missing_note(w->server, key);
    gate_open(w->server->gate, w->index);
}

static bool are_all_here(const struct routes *r, struct slice keys)
{
    struct slice name;
    uint8_t db;

    while (keys.len > 0) {
        if (!key_name_cut(&keys, &db, &name) || routes_holder(r, slot_of_key(name)) != ROUTE_HERE)
            return false;
    }
    return true;
}

enum peer_status joint_serve_join(struct worker *w, const struct node_question *q, struct out *out)
{
    struct slice body = q->body;
    const struct routes *r = w->routes.routes;
    struct joint_keys_grant grant;
    uint32_t ms = grant_ms(w);
    uint8_t head[GRANT_BYTES];
    struct slice name;
    uint64_t process;
    size_t begun;
    uint8_t db;

    if (!joint_cut_number(&body, JOINT_PROCESS_BYTES, &process) || ms == 0 || !are_all_here(r, body) ||
        !joint_keys_give_grant(w->server->joint_keys, q->from, process, w->steady, ms, &grant))
        return PEER_NOT_MINE;
    joint_report_lost(w); /* if the joint node has restarted */
    number_put(number_put(number_put(number_put(head, grant.process, 8), grant.since, 8), grant.number, 8),
               grant.ms, 4);
    out_append(out, head, sizeof head);
    begun = out->len;
    while (key_name_cut(&body, &db, &name)) {
        struct key key = store_key_in(w->server->store, db, name);

        serve_join_key(w, q, &key, grant.number, out, begun);
    }
    joint_call_back(w);
    return PEER_OK;
}

/* This node is the joint node here: it gives a key back to the node that serves its slot. */
static void serve_back_key(struct worker *w, const struct node_question *q, const struct key *key,
                           uint64_t number, struct out *out, size_t begun)
{
    struct joint_keys *j = w->server->joint_keys;
    struct slice name = {key->data, key->len};
    bool stays;

    joint_begin_alone(w, key);
    stays = joint_is_busy(w) || joint_keys_has_priority(j, WAITER_SCRIPT, w->steady);
    switch (stays ? RETURN_LATER : joint_keys_return(j, key->db, name, number, w->steady)) {
    case RETURN_NONE: move_give_lost(w, q, key, out); break;
    case RETURN_LATER: move_give_no_item(q, out, TAKEN_LATER); break;
    case RETURN_NOW:
        conn_set_unsent_move(conn_of(q->link), MOVE_UNFINISHED); /* a script may get the next turn */
        if (send_item(w, q, key, out, begun))
            joint_keys_forget(j, key->db, name);
    }
    gate_open(w->server->gate, w->index);
}

enum peer_status joint_serve_back(struct worker *w, const struct node_question *q, struct out *out)
{
    struct slice body = q->body;
    uint64_t process, number;
    uint8_t mine[JOINT_PROCESS_BYTES];
    struct slice name;
    size_t begun;
    uint8_t db;

    if (!joint_cut_number(&body, JOINT_PROCESS_BYTES, &process))
        return PEER_NOT_MINE;
    if (q->header->flags & PEER_AWAITED) /* so that no script takes more keys meanwhile */
        joint_keys_give_priority(w->server->joint_keys, WAITER_FLUSH_ELSEWHERE,
                                 after(w->steady, (span){JOINT_FLUSH_MS}));
    if (is_host(process) && w->server->notes != NULL) {
        hosting_give_back(w, q, process, body, out);
        return PEER_OK;
    }
    number_put(mine, joint_keys_process(w->server->joint_keys), JOINT_PROCESS_BYTES);
    out_append(out, mine, sizeof mine);
    begun = out->len;
    if (process !=
        joint_keys_process(w->server->joint_keys)) /* the keys were lost with the process that had them */
        return PEER_OK;
    while (joint_cut_back(&body, &number, &db, &name)) {
        struct key key = store_key_in(w->server->store, db, name);

        serve_back_key(w, q, &key, number, out, begun);
    }
    return PEER_OK;
}

enum peer_status joint_serve_spared(struct worker *w, const struct node_question *q, struct out *out)
{
    struct slice body = q->body, name;
    uint64_t process;
    uint8_t db;

    if (!joint_cut_number(&body, JOINT_PROCESS_BYTES, &process))
        return PEER_NOT_MINE;
    while (key_name_cut(&body, &db, &name)) {
        joint_keys_want_back(w->server->joint_keys, db, name);
        out_append(out, &(uint8_t){hosting_is_needed(w, db, name)}, 1);
    }
    journal_see_all(&w->exec); /* the standby must not think that these keys are still away */
    joint_call_back(w);
    return PEER_OK;
}

bool joint_is_about(const struct worker *w, const struct node_question *q, const struct gate_keys *keys)
{
    struct slice body = q->body, name;
    uint64_t number;
    uint8_t db;

    if (!joint_cut_number(&body, JOINT_PROCESS_BYTES, &number))
        return false;
    while (q->header->kind == PEER_BACK ? joint_cut_back(&body, &number, &db, &name)
                                        : key_name_cut(&body, &db, &name)) {
        if (gate_keys_have(keys, store_key_in(w->server->store, db, name).hash))
            return true;
    }
    return false;
}

bool joint_any_key(void *arg, uint8_t db, struct slice name)
{
    (void)arg;
    (void)db;
    (void)name;
    return true;
}

/* ---- for the control thread ---- */

struct going {
    const struct routes *routes;
    const bool *granules;
    bool waits[GRANULES_MAX]; /* some of its keys are away */
};

static bool is_going(void *arg, uint8_t db, struct slice name)
{
    struct going *going = arg;
    unsigned g = routes_granule(going->routes, slot_of_key(name));

    (void)db;
    going->waits[g] = true;
    return going->granules[g];
}

bool joint_lets_go(struct server *server, bool *granules)
{
    struct joint_keys *j = server->joint_keys;
    struct going going = {.routes = routes_pin_current(server), .granules = granules};
    instant until = after(clock_steady(), (span){CLOSED_MS});
    bool some = false;

    if (going.routes == NULL)
        return true;
    for (unsigned g = 0; g < going.routes->view->rules.granules; g++) {
        granules[g] = granules[g] && (server->notes == NULL || !hosting_must_stay(server, g));
        if (granules[g])
            joint_keys_close(j, g, until);
    }
    if (joint_keys_sizes(j).away > 0)
        (void)joint_keys_want_all_back(j, is_going, &going);
    hosting_find_held(server, granules, going.waits, going.routes->view->rules.granules);
    for (unsigned g = 0; g < going.routes->view->rules.granules; g++) {
        granules[g] = granules[g] && !going.waits[g];
        some |= granules[g];
    }
    routes_unpin(&going.routes);
    return some;
}

struct new_routes {
    const struct server *server;
    const struct routes *before, *now;
};

/* With standbys, kept keys have notes, and survive in any case. */
static enum slot_change change_of(void *arg, struct slice name)
{
    const struct new_routes *n = arg;
    unsigned g = routes_granule(n->now, slot_of_key(name));
    bool has_items = n->now->items_id[g] != 0 && n->now->generation[g] == n->before->generation[g];

    if (n->before->holders[g] != ROUTE_HERE)
        return has_items && n->now->holders[g] >= ROUTE_HERE ? SLOT_IS_AS_BEFORE : SLOT_LAPSE_FAILS;
    if (n->now->holders[g] == ROUTE_HERE)
        return SLOT_IS_AS_BEFORE;
    return has_items && n->now->holders[g] == ROUTE_NOBODY && n->server->notes == NULL ? SLOT_LAPSES
                                                                                       : SLOT_IS_LOST;
}

static bool is_unevictable(void *arg, uint8_t db, struct slice name)
{
    const struct new_routes *n = arg;

    return store_may_be_unevictable(n->server->store, db, name);
}

void joint_follow(struct server *server, const struct routes *before, const struct routes *now)
{
    if (joint_keys_sizes(server->joint_keys).away > 0)
        joint_keys_follow_slots(server->joint_keys, change_of, is_unevictable,
                                &(struct new_routes){server, before, now});
    /* After a crash, a standby answers for the dead host only for a while, even if the node restarts at once.
     */
    if (server->notes != NULL && now->moved[0] != before->moved[0])
        (void)joint_keys_want_all_back(server->joint_keys, joint_any_key, NULL);
    else if (server->notes != NULL && joint_keys_sizes(server->joint_keys).away > 0)
        joint_keys_want_back_if_moved(server->joint_keys, before->moved, now->moved);
}

static bool is_here_now(void *arg, struct slice name)
{
    return routes_holder(arg, slot_of_key(name)) == ROUTE_HERE;
}

void joint_forget(struct server *server, const struct routes *next)
{
    if (joint_keys_sizes(server->joint_keys).guests > 0)
        joint_keys_forget_some(server->joint_keys, is_here_now, (void *)(uintptr_t)next);
}
