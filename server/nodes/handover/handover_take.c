#include "server/nodes/handover/handover_take.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/herd/moves/moving_loads.h"
#include "server/journal/core/standby_records.h"
#include "server/nodes/control/control.h"
#include "server/nodes/handover/retention.h"
#include "server/nodes/loss/losses.h"
#include "server/store/eviction/moved.h"

struct arrival {
    struct worker *worker;
    uint64_t id, settled; /* like in `struct taking` */
    const struct wire_item *wire_item;
    struct note note;
};

/* Returns false if memory is short. If this node does not keep the key, its replies would not wait for the
 * note. */
static bool note_arrival(struct worker *w, const struct key *key, const struct arrival *a)
{
    if (w->server->notes == NULL)
        return true;
    retention_make_way(w->server, w->exec.local, key);
    return !a->wire_item->trip.is_noted ||
           notes_record(w->server, w->exec.local, NOTE_ARRIVED, key, &a->note,
                        !store_keeps(w->server->store, key->db, key_slice(key)));
}

/* Stores an item that has arrived. The lock of its pull is held. The routes may have changed while the
 * item was on its way, and this node may even have lost the granule and got it again. */
static void store_arrival(void *arg)
{
    struct arrival *a = arg;
    struct worker *w = a->worker;
    struct handover *h = w->server->handover;
    struct key key = store_key_in(w->server->store, a->wire_item->db, a->wire_item->key);
    unsigned granule = routes_granule(w->routes.routes, slot_of_key(a->wire_item->key));
    bool is_same_transfer = pull_id(w, &key) == a->id;

    if (has_source(h, w->routes.routes, key.db, granule) && is_same_transfer && note_arrival(w, &key, a) &&
        move_store_item(w, a->wire_item, a->settled, &h->void_source[key.db][granule]))
        counter_add(&w->counters, handover_taken, 1);
    else
        counter_add(&w->counters, handover_lost, 1);
    if (a->wire_item->trip.is_noted &&
        (!is_same_transfer || w->routes.routes->holders[granule] != ROUTE_HERE))
        move_mark_all_uncertain(w->server); /* this node or its standby may pull the item again */
    journal_end_notes(w->server->journal, w->exec.local);
}

/* If a request has stopped waiting for the key, the record lacks what has happened since. */
static void take_loads(struct worker *w, const struct taking *t, const struct taken *taken,
                       const struct wire_item_trip *trip, instant written)
{
    struct slice record;
    struct key key;

    if (!move_open_loads(w, trip, &key, &record) || key.hash != taken->hash)
        return;
    if (pull_id(w, &key) != taken->id || handover_has_had(w, &key))
        loads_note_lost(w, &key);
    else
        loads_take(w, &key, record, written, t->settled);
}

/* Handles the answer for one key. Returns false if it is malformed, and so the rest cannot be read. */
static bool arrive(struct worker *w, struct taking *t, const struct taken *key, struct slice *bytes,
                   const struct call_answer *answer)
{
    struct handover *h = w->server->handover;
    struct wire_item wire_item;
    struct arrival arrival = {w, key->id, t->settled, &wire_item, t->note};
    enum taken_what what;

    if (!move_cut_item(w, bytes, answer, &what, &wire_item))
        return false;
    take_loads(w, t, key, &wire_item.trip, answer->written);
    if (what == TAKEN_WIRE_ITEM) {
        if (wire_item.db != key->db ||
            store_key_in(w->server->store, wire_item.db, wire_item.key).hash != key->hash)
            return false;
        if (!unpacker_take(h->unpacker, &wire_item, w->now, key->id, t->settled))
            pulls_end(h->pulls, w->server, key->id, true, store_arrival, &arrival);
        return true;
    }
    t->left_some |= what != TAKEN_NONE;
    t->lacked_room |= what == TAKEN_NO_ROOM;
    if (what == TAKEN_NO_ROOM)
        move_note_no_room(w, key->hash, t->round == NULL);
    pulls_end(h->pulls, w->server, key->id, what == TAKEN_NONE, NULL, NULL);
    return true;
}

void take_store_unpacked(struct worker *w, struct unpacked *p)
{
    struct arrival arrival = {w, p->id, p->settled, &p->wire_item, {0}};
    bool valid = p->status == STORE_OK;

    wire_item_age(&p->wire_item, since(w->now, p->now));
    if (!valid) {
        counter_add(&w->counters, handover_lost, 1);
        losses_add_item(control_losses(w->server), p->wire_item.db, p->wire_item.key, p->wire_item.timed);
        wire_item_note_lost(w->server->store, &p->wire_item, p->status, w->now, &w->log);
    }
    pulls_end(w->server->handover->pulls, w->server, p->id, true, valid ? store_arrival : NULL, &arrival);
    unpacker_stored(w->server->handover->unpacker, p);
    unpacked_free(&p);
}

void take_store_all_unpacked(struct worker *w)
{
    struct unpacked *p;

    if (!unpacker_has_some(w->server->handover->unpacker))
        return;
    gate_enter(w->server->gate, w->index); /* first, because a script may wait for one of the collections */
    routes_enter(w->server, &w->routes);
    while ((p = unpacker_next(w->server->handover->unpacker)) != NULL)
        take_store_unpacked(w, p);
    routes_leave(&w->routes);
    gate_leave(w->server->gate, w->index);
}

/* Handles the answer with items of another node. Requests that wait for these items continue. */
static void store_taken(struct worker *w, void *arg, const struct call_answer *answer)
{
    struct taking *t = arg;
    struct handover *h = w->server->handover;
    struct slice bytes = answer->bytes;
    bool valid = answer->end == CALL_ANSWERED, answered = valid;

    t->bytes = bytes.len;
    t->left_some = !answered;
    for (const struct taken *key = t->keys; key < t->keys + t->len; key++) {
        if (valid && (valid = arrive(w, t, key, &bytes, answer)))
            continue;
        if (answered || answer->end == CALL_BUSY) {
            counter_add(&w->counters, handover_lost, 1);
            store_note_lost_key(w->server->store, &(struct key){.hash = key->hash}, w->now);
        }
        if (answered)
            pulls_end(h->pulls, w->server, key->id, true, NULL, NULL);
        else /* it is pulled again, because only the source knows whether it still has the item */
            pulls_drop(h->pulls, key->id);
    }
}

static void end_taking(void *arg)
{
    struct taking *t = arg;

    if (t->round != NULL)
        handover_round_took(t->round, t);
    free(t);
}

bool take_body_add(struct take_body *b, uint8_t db, struct slice name)
{
    if (b->len + KEY_NAME_HEAD + name.len > b->cap)
        return false;
    b->len = (size_t)(key_name_put(b->bytes + b->len, db, name) - b->bytes);
    return true;
}

bool take_send(struct taking *t, uint16_t source, struct take_body *body, enum move_priority priority)
{
    struct move_options options = {
        .kind = PEER_TAKE, .priority = priority, .store = store_taken, .done = end_taking, .arg = t};

    t->settled = store_settled_drops(t->worker->server->store);
    number_put(body->bytes, t->len, 2);
    t->note.party = node_id_mark(&t->worker->routes.routes->view->members[source].id);
    t->note.number = move_begin(t->worker, source, (struct slice){body->bytes, body->len}, &options);
    return t->note.number != 0;
}

void take_cancel(struct taking *t)
{
    if (t->round != NULL)
        t->round->left_some = true;
    for (uint16_t i = 0; i < t->len; i++)
        pulls_drop(t->worker->server->handover->pulls, t->keys[i].id);
    free(t);
}

void take_one_key(struct exec *x, const struct key *key, uint64_t id, uint16_t source)
{
    struct worker *w = x->worker;
    struct taking *t = malloc(sizeof *t + sizeof t->keys[0]);
    uint8_t bytes[2 + 3 + STORE_KEY_MAX];
    struct take_body body = {bytes, 2, sizeof bytes};

    if (t == NULL) {
        pulls_drop(w->server->handover->pulls, id);
        return;
    }
    *t = (struct taking){.worker = w, .len = 1};
    t->keys[0] = (struct taken){key->hash, id, key->db};
    CHECK(source != NOBODY && source != w->routes.routes->self);
    CHECK(take_body_add(&body, key->db, key_slice(key)));
    if (!take_send(t, source, &body, x->alone ? PRIORITY_CRITICAL : PRIORITY_REQUEST))
        take_cancel(t);
}
