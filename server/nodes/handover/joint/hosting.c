#include "server/nodes/handover/joint/hosting.h"

#include "cluster/slot.h"
#include "protocol/key_names.h"
#include "server/base/gate.h"
#include "server/base/lock.h"
#include "server/core/changes.h"
#include "server/core/watch.h"
#include "server/journal/core/standby_records.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/retention.h"
#include "server/nodes/handover/joint/joint_inside.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/loss/aside.h"
#include "server/store/eviction/moved.h"

enum {
    ORPHAN_MS = 300, /* a retained guest is usually confirmed within this time */
    ORPHANS = 1024,  /* in each tick */
    MAX_WAIT_MS = 2000,
    NEW_HOST_MS = 400, /* scripts wait so long for the standby to confirm a host, but not until its fence */
};

/* ---- hosts and their granules ---- */

uint16_t hosting_holder(const struct routes *r, uint64_t host)
{
    return r->holders[host_granule(host)];
}

bool hosting_must_stay(struct server *server, unsigned granule)
{
    struct joint_keys_host host = joint_keys_host(server->joint_keys, granule);
    int64_t until_ms =
        host.adopted_until_ms > host.stays_until_ms ? host.adopted_until_ms : host.stays_until_ms;

    return host.is_adopting || (until_ms != 0 && clock_ticks_ms() < until_ms);
}

static bool is_of_granule(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    const unsigned *granule = arg;

    (void)db;
    (void)name;
    return host_granule(note->party) == *granule;
}

static bool has_guests(struct server *server, unsigned granule)
{
    struct out names = {0};
    size_t count = notes_count(server->notes, NOTE_GUEST) == 0
                       ? 0
                       : notes_select(server->notes, NOTE_GUEST, is_of_granule, &granule, 1, &names);

    out_free(&names);
    return count > 0;
}

static bool holds_on(struct server *server, unsigned granule)
{
    struct joint_keys_host host = joint_keys_host(server->joint_keys, granule);

    return host.questions > 0 || hosting_must_stay(server, granule) ||
           ((host.own != 0 || host.adopted != 0) && has_guests(server, granule));
}

void hosting_find_held(struct server *server, const bool *granules, bool *waits, unsigned count)
{
    for (unsigned g = 0; server->notes != NULL && g < count; g++)
        waits[g] |= granules[g] && holds_on(server, g);
}

bool hosting_delays_transfer(struct worker *w)
{
    struct joint_keys *j = w->server->joint_keys;
    unsigned g = host_granule(joint_keys_script_host(j).number);

    return (joint_keys_is_closed(j, 0, w->steady) && has_guests(w->server, 0)) ||
           (g != 0 && joint_keys_is_closed(j, g, w->steady) && has_guests(w->server, g));
}

static bool takes_notes(const struct server *server)
{
    return server->notes != NULL && serving_is_strict(&server->serving);
}

/* Any node may be the home, its standby or that of this node. */
static bool all_know_script_hosts(struct worker *w)
{
    return joint_all_know(w, PEER_IS_AFTER_0_4);
}

/* Prefers a granule that is not going to move. Returns 0 if this node serves none. */
static unsigned granule_for_scripts(const struct routes *r)
{
    unsigned found = 0;

    for (unsigned g = 1; g < r->view->rules.granules; g++) {
        if (r->holders[g] != ROUTE_HERE)
            continue;
        if (r->view->owner[g] == r->self && r->source[g] == NOBODY)
            return g;
        found = g;
    }
    return found;
}

/* A host is replaced only when its granule could also be transferred. */
static bool has_script_host(struct worker *w)
{
    const struct routes *r = w->routes.routes;
    uint64_t host = joint_keys_script_host(w->server->joint_keys).number;
    unsigned g;

    if (host != 0 && hosting_holder(r, host) == ROUTE_HERE)
        return true;
    if (!w->exec.alone || (host != 0 && holds_on(w->server, host_granule(host))) ||
        (g = granule_for_scripts(r)) == 0 ||
        !joint_keys_open_script_host(w->server->joint_keys, g, r->generation[g], w->steady))
        return false;
    control_wake(w->server->control); /* it sends the manifest */
    return true;
}

enum hosting_state hosting_prepare(struct worker *w)
{
    struct script_host host;

    if (!takes_notes(w->server) || w->routes.routes->holders[0] == ROUTE_HERE ||
        !store_has_keep_rules(w->server->store) || !all_know_script_hosts(w))
        return HOSTING_READY;
    if (!has_script_host(w))
        return HOSTING_IMPOSSIBLE;
    host = joint_keys_script_host(w->server->joint_keys);
    return host.is_known || since(w->steady, host.opened).ms >= NEW_HOST_MS ? HOSTING_READY : HOSTING_SOON;
}

uint64_t hosting_for(struct worker *w, uint8_t db, struct slice name)
{
    if (!takes_notes(w->server) || !store_keeps(w->server->store, db, name))
        return 0;
    if (w->routes.routes->holders[0] == ROUTE_HERE)
        return joint_keys_host(w->server->joint_keys, 0).own;
    return all_know_script_hosts(w) && has_script_host(w) ? joint_keys_use_script_host(w->server->joint_keys)
                                                          : 0;
}

/* ---- arriving and leaving ---- */

static bool is_valid(const struct server *server, const struct note *note)
{
    struct joint_keys_host host = joint_keys_host(server->joint_keys, host_granule(note->party));

    return note->party == host.own || note->party == host.adopted;
}

/* A standby has taken a noted guest over, unless the granule of its host has lost its items. */
static bool is_last_copy(struct server *server, const struct key *key)
{
    const struct routes *r;
    struct note note;
    bool is_lost;

    if (!notes_get(server->notes, NOTE_GUEST, key, &note))
        return joint_keys_has_only_copy(server->joint_keys, key->db, key_slice(key));
    if (is_valid(server, &note) || (r = routes_pin_current(server)) == NULL)
        return false;
    is_lost = r->losses[host_granule(note.party)] != note.local;
    routes_unpin(&r);
    return is_lost;
}

static void drop_item(struct server *server, struct store_local *local, const struct key *key)
{
    bool sets_aside = is_last_copy(server, key);
    struct store_edit e;

    if (notes_get(server->notes, NOTE_GUEST, key, NULL))
        (void)notes_record(server, local, NOTE_GUEST, key, NULL, false);
    store_edit_begin(server->store, local, key, clock_items(), &e);
    if (sets_aside)
        aside_add_item(control_losses(server), &e);
    store_edit_drop_moved(&e);
    store_edit_end(&e);
    journal_end_notes(server->journal, local);
}

/* If this node does not keep the key, its replies would not wait for the note. */
bool hosting_store(struct worker *w, const struct key *key, const struct wire_item *wire_item,
                   uint64_t settled, uint64_t host, uint64_t stay)
{
    struct server *server = w->server;
    struct note note = {.party = host, .number = stay, .local = w->routes.routes->losses[host_granule(host)]};

    changes_arrived(server, key);
    retention_make_way(server, w->exec.local, key);
    drop_item(server, w->exec.local, key);
    if (host != 0 && !notes_record(server, w->exec.local, NOTE_GUEST, key, &note,
                                   !store_keeps(server->store, key->db, key_slice(key))))
        return false;
    if (wire_item != NULL && store_keeps(server->store, key->db, key_slice(key)))
        store_expect_borrowed(server->store, wire_item->value.len);
    if (wire_item != NULL && !move_store_item(w, wire_item, settled, NULL))
        counter_add(&w->counters, joined_lost, 1);
    journal_end_notes(server->journal, w->exec.local);
    return true;
}

void hosting_put_away(struct server *server, struct store_local *local, const struct key *key)
{
    struct store_edit e;
    struct note note;

    if (server->notes == NULL) {
        drop_item(server, local, key);
        return;
    }
    LOCKED(retention_lock(server, key));
    if (retention_has(server, key, PEER_BACK))
        return;
    if (!notes_get(server->notes, NOTE_GUEST, key, &note) || !is_valid(server, &note)) {
        drop_item(server, local, key);
        return;
    }
    store_edit_begin(server->store, local, key, clock_items(), &e);
    retention_take(server, &e, PEER_BACK);
}

/* ---- going home ---- */

static void give_back(struct worker *w, const struct node_question *q, const struct key *key,
                      const struct note *asked, struct out *out, size_t begun)
{
    struct joint_keys *j = w->server->joint_keys;
    struct note note;

    if (!notes_get(w->server->notes, NOTE_GUEST, key, &note) || note.party != asked->party ||
        note.number != asked->number) {
        if (asked->party == joint_keys_host(j, host_granule(asked->party)).own &&
            joint_keys_may_come(j, key->db, key_slice(key), asked->number))
            move_give_no_item(q, out, TAKEN_LATER);
        else
            move_give_never(out);
    } else if (retention_has(w->server, key, PEER_BACK)) {
        (void)move_give_retained(w, q, key, out, begun);
    } else if (joint_keys_has_just_arrived(j, key->db, key_slice(key), w->steady)) {
        move_give_no_item(q, out, TAKEN_LATER);
    } else {
        watch_leaves(w, key);
        if (!move_give_noted(w, q, key, out, begun))
            return;
        changes_moved(w->server, key);
        joint_keys_item_left(j, key->db, key_slice(key));
    }
}

static bool serves_granule_of(const struct worker *w, uint64_t host)
{
    return hosting_holder(w->routes.routes, host) == ROUTE_HERE && !routes_are_void(w->server, &w->routes);
}

/* Only the holder of its granule knows the state of a host. */
void hosting_give_back(struct worker *w, const struct node_question *q, uint64_t host, struct slice keys,
                       struct out *out)
{
    struct joint_keys_host here = joint_keys_host(w->server->joint_keys, host_granule(host));
    bool knows = serves_granule_of(w, host) && !(host == here.adopted && here.is_adopting);
    bool is_gone = knows && host != here.own && host != here.adopted;
    bool is_cut_off = !serves_granule_of(w, host) &&
                      (serving_is_cut_off(&w->server->serving) || routes_are_long_unserved(w));
    struct note asked = {.party = host};
    struct slice name;
    size_t begun;
    uint8_t db;

    out_commit(out,
               number_put(out_room(out, JOINT_PROCESS_BYTES),
                          is_gone ? joint_keys_process(w->server->joint_keys) : host, JOINT_PROCESS_BYTES));
    begun = out->len;
    while (!is_gone && joint_cut_back(&keys, &asked.number, &db, &name)) {
        struct key key = store_key_in(w->server->store, db, name);

        joint_begin_alone(w, &key);
        if (is_cut_off)
            move_give_cut_off(out);
        else if (!knows || joint_is_busy(w) ||
                 joint_keys_has_priority(w->server->joint_keys, WAITER_SCRIPT, w->steady) ||
                 q->terms == NULL || !q->terms->retains)
            move_give_no_item(q, out, TAKEN_LATER);
        else
            give_back(w, q, &key, &asked, out, begun);
        gate_open(w->server->gate, w->index);
    }
}

bool hosting_may_repeat(struct worker *w, struct slice body, instant answered)
{
    struct note asked = {0};

    if (!joint_cut_number(&body, JOINT_PROCESS_BYTES, &asked.party) || !is_host(asked.party))
        return true;
    return w->server->serving.lapsed_ms < answered.ms ||
           (serves_granule_of(w, asked.party) && is_valid(w->server, &asked));
}

/* ---- orphans ---- */

bool hosting_is_needed(struct worker *w, uint8_t db, struct slice name)
{
    struct node_id recipient;

    return routes_holder(w->routes.routes, slot_of_key(name)) != ROUTE_HERE ||
           joint_keys_place(w->server->joint_keys, db, name, &recipient) != JOINT_KEYS_HOME ||
           routes_are_void(w->server, &w->routes);
}

/* The guest may have come again since the home was asked. */
static void drop_orphan(struct worker *w, uint8_t db, struct slice name, int64_t asked_ms)
{
    struct key key = store_key_in(w->server->store, db, name);
    LOCKED(retention_lock(w->server, &key));
    struct note note;

    if (notes_get(w->server->notes, NOTE_RETAINED, &key, &note) && note.party == PEER_BACK &&
        (int64_t)note.local < asked_ms)
        retention_drop(w->server, w->exec.local, &key);
}

static void on_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    struct question *q = arg;
    struct worker *w = q->worker;
    struct slice keys = {q->body + JOINT_PROCESS_BYTES, q->len - JOINT_PROCESS_BYTES}, name;
    bool enters = answer->end == CALL_ANSWERED && !w->exec.alone;
    uint8_t db;

    if (enters) {
        gate_enter(w->server->gate, w->index);
        for (size_t i = 0; key_name_cut(&keys, &db, &name); i++) {
            if (i >= answer->bytes.len || answer->bytes.data[i] == 0)
                drop_orphan(w, db, name, call->began.ms);
        }
        gate_leave(w->server->gate, w->index);
    }
    question_free(q);
}

static void ask_home(struct question *q)
{
    struct call_options o = {.kind = PEER_SPARED, .max_wait_ms = MAX_WAIT_MS, .done = on_answer, .arg = q};

    if (!question_may_send(q) ||
        call_message(q->worker, q->member, (struct slice){q->body, q->len}, &o) == NULL)
        question_free(q);
}

static bool is_orphan(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    const struct worker *w = arg;

    (void)db;
    return note->party == PEER_BACK && w->steady.ms - (int64_t)note->local >= ORPHAN_MS &&
           routes_holder(w->routes.routes, slot_of_key(name)) != ROUTE_NOBODY;
}

void hosting_tick(struct worker *w)
{
    struct question *questions = NULL, *next;
    struct out names = {0};
    struct slice name;
    uint8_t db;

    (void)notes_select(w->server->notes, NOTE_RETAINED, is_orphan, w, ORPHANS, &names);
    for (struct slice list = {names.data, names.len}; key_name_cut(&list, &db, &name);) {
        uint16_t home = routes_holder(w->routes.routes, slot_of_key(name));
        struct key key = store_key_in(w->server->store, db, name);
        struct note note;

        if (!notes_get(w->server->notes, NOTE_GUEST, &key, &note) || !is_valid(w->server, &note) ||
            (home == ROUTE_HERE && !hosting_is_needed(w, db, name)))
            drop_orphan(w, db, name, w->steady.ms);
        else if (home == ROUTE_HERE)
            joint_keys_want_back(w->server->joint_keys, db, name);
        else
            question_add(&questions, w, home, db, name);
    }
    out_free(&names);
    for (struct question *q = questions; q != NULL; q = next) {
        next = q->next;
        ask_home(q);
    }
}
