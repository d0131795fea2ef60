/* legacy.c - uses the estate of a dead node.
 *
 * If this node serves a granule with it, it *brings* the items into the databases of the clients: at once if
 * a request needs the key, and all others in the background. Guests and offered items go to the freezer
 * instead, from where other nodes get them. */
#include "cluster/slot.h"
#include "protocol/key_names.h"
#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/base/lock.h"
#include "server/journal/core/heir_records.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/freezer.h"
#include "server/nodes/handover/handover.h"
#include "server/nodes/loss/losses.h"
#include "server/nodes/near/joined.h"
#include "server/nodes/standby/estates.h"
#include "server/nodes/standby/standby_inside.h"
#include "server/nodes/standby/transitions.h"

/* The parts of estates->inherited. */
enum {
    OWNER = 31,
    IS_SOURCE = 32, /* LEGACY_PULLED */
    HAS_ITEMS = 64,
};
_Static_assert((int)HIDDEN_OWNERS <= (int)OWNER, "the flags are above the owner");

enum { STEP_ITEMS = 64 };

static struct estate *estate_of(struct estates *all, unsigned owner)
{
    return &all->all[owner - HIDDEN_FIRST_ESTATE];
}

/* ---- for the control thread ---- */

/* A process has several estates if it was wrongly taken for dead. The latest one counts. */
static struct estate *find(struct estates *all, const struct holder *dead, bool must_be_closed)
{
    struct estate *found = NULL;

    for (struct estate *e = all->all; e < all->all + HIDDEN_ESTATES; e++) {
        if ((e->state == ESTATE_CLOSED || (e->state == ESTATE_OPEN && !must_be_closed)) && e->will != NULL &&
            holder_equals(&e->holder, dead) && (found == NULL || e->heard_ms > found->heard_ms))
            found = e;
    }
    return found;
}

/* Says for each database whether the holder had flushed it during its pull of the granule. */
static void copy_flushes(const struct estate *e, unsigned g, bool *databases)
{
    for (unsigned db = 0; flushes_have_any(&e->will->flushes, g) && db < STORE_DATABASES_MAX; db++)
        databases[db] = e->will->granules[g].source.boots > 0 && flushes_have(&e->will->flushes, db, g);
}

static bool close_replica(struct server *server, const struct holder *dead, unsigned granule,
                          struct bequest *out, bool *flushed)
{
    LOCKED(&server->standby->estates->lock);
    struct estate *e = find(server->standby->estates, dead, false);

    if (e == NULL || e->is_applying || e->will->granules[granule].lineage.number == 0)
        return false;
    if (e->state == ESTATE_OPEN || e->spare_ms != 0) {
        replica_set_state(e, ESTATE_CLOSED);
        e->spare_ms = 0;
        e->needed_ms = clock_ticks_ms();
    }
    if (!drops_apply(e))
        return false;
    CHECK(e->state == ESTATE_CLOSED);
    *out = e->will->granules[granule];
    copy_flushes(e, granule, flushed);
    return true;
}

bool standby_bequest(struct server *server, const struct holder *dead, unsigned granule, struct bequest *out)
{
    bool flushed[STORE_DATABASES_MAX] = {false};

    if (!close_replica(server, dead, granule, out, flushed))
        return false;
    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++)
        out->lacks_flush |= flushed[db] && !standby_has_flushed(server, db, granule, TRANSFER_DONOR);
    return true;
}

static void set_legacy(struct server *server, unsigned g, const struct holder *dead, enum legacy legacy,
                       bool *flushed)
{
    struct estates *all = server->standby->estates;
    _Atomic uint8_t *offered = &hidden_of(server)->offered[g];
    LOCKED(&all->lock);
    struct estate *e = find(all, dead, true);
    unsigned before = (all->inherited[g] & OWNER) | *offered;

    all->inherited[g] = *offered = 0;
    all->has_notes_to_take[g] = false;
    all->is_brought[g] = false;
    if (before != HIDDEN_NOBODY) {
        CHECK(estate_of(all, before)->uses > 0);
        estate_of(all, before)->uses--;
    }
    if (legacy == LEGACY_NONE)
        return;
    if (e == NULL) {
        if (legacy != LEGACY_OFFERED)
            control_brought(server->control, (uint16_t)g);
        return;
    }
    e->uses++;
    copy_flushes(e, g, flushed);
    if (legacy == LEGACY_OFFERED)
        *offered = (uint8_t)e->owner;
    else
        all->inherited[g] = (uint8_t)(e->owner | (legacy == LEGACY_PULLED ? IS_SOURCE : 0) |
                                      (e->will->granules[g].has_items ? HAS_ITEMS : 0));
    all->has_notes_to_take[g] = legacy == LEGACY_SERVED && e->will->granules[g].has_items;
    all->has_legacies = true;
    server->standby->has_news = true;
}

struct offer {
    const struct routes *routes;
    unsigned granule;
};

static bool is_of_offer(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    const struct offer *o = arg;

    (void)db;
    return note->party == PEER_TAKE && routes_granule(o->routes, slot_of_key(name)) == o->granule;
}

/* The taker has not confirmed all items. No sweep would find them, because this node has never served them.
 */
static void end_offer(struct server *server, unsigned g)
{
    struct offer offer = {atomic_load(&server->routes), g}; /* only this thread replaces the routes */

    freezer_drop_some(server, server->standby->local, is_of_offer, &offer);
}

void standby_inherits(struct server *server, unsigned g, const struct holder *dead, enum legacy legacy)
{
    bool was_offered = hidden_of(server)->offered[g] != HIDDEN_NOBODY;
    bool flushed[STORE_DATABASES_MAX] = {false};

    set_legacy(server, g, dead, legacy, flushed);
    if (legacy == LEGACY_SERVED)
        manifest_inherit_flushes(server, g, flushed);
    if (was_offered)
        end_offer(server, g);
}

struct taking {
    const struct estates *all;
    const struct routes *next;
    unsigned owner;
};

static bool is_taken(const struct taking *t, unsigned g)
{
    return t->all->has_notes_to_take[g] && (t->all->inherited[g] & OWNER) == t->owner &&
           t->next->holders[g] == ROUTE_HERE;
}

static bool is_of_taken_granule(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    const struct taking *t = arg;

    (void)db;
    (void)note;
    return is_taken(t, routes_granule(t->next, slot_of_key(name)));
}

/* The moves of the dead node are unknown here, so its notes of arrival stay until the pull has ended. */
static void take_notes(struct server *server, struct estate *e, enum note_kind kind, struct taking *t)
{
    struct store_local *local = server->standby->local;
    struct out names = {0};
    struct slice name;
    struct note note;
    uint8_t db;

    (void)notes_select(e->notes, kind, is_of_taken_granule, t, SIZE_MAX, &names);
    for (struct slice list = {names.data, names.len}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(server->store, db, name);

        if (!notes_get(e->notes, kind, &key, &note))
            continue;
        note.local = t->next->generation[routes_granule(t->next, slot_of_key(name))];
        if (kind == NOTE_ARRIVED)
            note.number = 0;
        else
            (void)joined_inherits(server->joined, db, name, note.party, note.number,
                                  store_scan_place(server->store, &key));
        (void)notes_record(server, local, kind, &key, &note, false);
    }
    journal_end_notes(server->journal, local);
    out_free(&names);
}

/* Only this thread ends a legacy, so the estates stay without the lock. */
void legacy_take_notes(struct server *server, const struct routes *next)
{
    struct estates *all = server->standby->estates;
    struct taking t = {.all = all, .next = next};

    for (unsigned g = 0; g < next->view->rules.granules; g++) {
        struct estate *e;

        t.owner = all->inherited[g] & OWNER;
        if (!is_taken(&t, g))
            continue;
        e = estate_of(all, t.owner);
        take_notes(server, e, NOTE_ARRIVED, &t);
        take_notes(server, e, NOTE_AWAY, &t);
        if (g == 0) {
            joined_adopts(server->joined, e->will->host);
            LOCKED(&all->lock);
            e->has_guests_to_adopt = true;
        }
        for (unsigned other = g; other < next->view->rules.granules; other++)
            all->has_notes_to_take[other] &= !is_taken(&t, other);
    }
}

/* ---- single items ---- */

static bool take_from(struct worker *w, uint8_t db, const struct key *key, struct carried *carried)
{
    struct key hidden = store_key_in(w->server->store, db, key_slice(key));
    struct store_edit e;
    bool found;

    if (db == 0)
        return false;
    store_edit_begin(w->server->store, w->exec.local, &hidden, w->now, &e);
    found = carried != NULL && parcel_carry(&e, (span){ESTATE_LATE_MS}, carried);
    store_edit_drop_moved(&e);
    store_edit_end(&e);
    return found;
}

/* Removes the item from the estate. Returns true if `carried` has it now; that may be NULL. A key that has
 * just become a kept one may be there twice. */
static bool take_out(struct worker *w, unsigned owner, const struct key *key, struct carried *carried)
{
    bool found = take_from(w, hidden_find(w->server, owner, key->db, true), key, carried);

    return take_from(w, hidden_find(w->server, owner, key->db, false), key, found ? NULL : carried) || found;
}

static bool is_guest(struct estates *all, unsigned owner, const struct key *key)
{
    return notes_get(estate_of(all, owner)->notes, NOTE_GUEST, key, NULL);
}

/* If this node had given the granule to the dead one, it may have frozen items that have never arrived. */
static void thaw(struct worker *w, const struct key *key)
{
    if (!freezer_has(w->server, key, PEER_TAKE))
        return;
    if (notes_get(w->server->notes, NOTE_ARRIVED, key, NULL))
        freezer_drop(w->server, w->exec.local, key);
    else
        freezer_thaw(w->server, w->exec.local, key);
}

/* The dead home had not dropped its item yet, but this node has got the key as the joint node. */
static bool has_been_guest(const struct server *server, const struct key *key)
{
    struct note guest, away;

    return notes_get(server->notes, NOTE_GUEST, key, &guest) &&
           notes_get(server->notes, NOTE_AWAY, key, &away) && guest.party == away.party &&
           guest.number == away.number;
}

void standby_bring(struct worker *w, const struct key *key)
{
    struct estates *all = w->server->standby != NULL ? w->server->standby->estates : NULL;
    unsigned g = routes_granule(w->routes.routes, slot_of_key(key_slice(key)));
    unsigned how = all != NULL ? all->inherited[g] : 0;
    struct carried carried;
    bool is_outdated;

    if (how == 0 || w->routes.routes->holders[g] != ROUTE_HERE)
        return;
    is_outdated = how & IS_SOURCE ? handover_has_had(w, key) : has_been_guest(w->server, key);
    LOCKED(freezer_lock(w->server, key));
    if (!(how & IS_SOURCE))
        thaw(w, key);
    if (!(how & HAS_ITEMS) || is_guest(all, how & OWNER, key) ||
        !take_out(w, how & OWNER, key, is_outdated ? NULL : &carried))
        return;
    if (parcel_put_down(w->server->store, w->exec.local, &carried.parcel, key->db) == STORE_OK) {
        counter_add(&w->counters, standby_inherited, 1);
    } else {
        counter_add(&w->counters, handover_lost, 1);
        losses_add_key(control_losses(w->server), key->db, key_slice(key));
    }
    parcel_release(&carried);
}

static void freeze(struct worker *w, unsigned owner, const struct key *key, enum peer_kind kind)
{
    struct carried carried;
    bool found = take_out(w, owner, key, &carried);

    if (found || kind == PEER_BACK)
        freezer_put(w->server, w->exec.local, key, found ? &carried.parcel : NULL, kind);
    if (found)
        parcel_release(&carried);
}

void standby_freeze(struct worker *w, const struct key *key)
{
    unsigned owner =
        hidden_of(w->server)->offered[routes_granule(w->routes.routes, slot_of_key(key_slice(key)))];
    LOCKED(freezer_lock(w->server, key));

    if (owner != HIDDEN_NOBODY && !is_guest(w->server->standby->estates, owner, key))
        freeze(w, owner, key, PEER_TAKE);
}

/* ---- the guests of a dead joint node ---- */

/* Returns true if this node is the home of the key. After a gift or a lapse of the lease, this is still true
 * if the node has the key's item, or has granted this stay itself. */
static bool is_home_of(struct worker *w, const struct key *key, uint64_t stay)
{
    struct standby *s = w->server->standby;
    unsigned g = routes_granule(w->routes.routes, slot_of_key(key_slice(key)));
    struct store_peek peek;

    if (w->routes.routes->holders[g] == ROUTE_HERE)
        return true;
    if (!joined_has_granted(w->server->joined, stay) &&
        store_look(w->server->store, w->exec.local, key, w->now, false, &peek) == PEEK_MISS)
        return false;
    LOCKED(&s->lock);
    return s->will.granules[g].has_items;
}

/* The key may have gone home and come here since, or this node may have it frozen for a later stay. */
static void adopt(struct worker *w, struct estate *e, const struct key *key)
{
    struct server *server = w->server;
    struct note guest, away;
    bool is_home;

    if (!notes_get(e->notes, NOTE_GUEST, key, &guest))
        return;
    is_home = is_home_of(w, key, guest.number);
    LOCKED(freezer_lock(server, key));
    if (guest.party == e->will->host && !notes_get(server->notes, NOTE_GUEST, key, NULL) &&
        (notes_get(server->notes, NOTE_AWAY, key, &away) ? away.number == guest.number : !is_home) &&
        notes_set(server->notes, NOTE_GUEST, key, &guest))
        freeze(w, e->owner, key, PEER_BACK);
    else
        (void)take_out(w, e->owner, key, NULL);
    (void)notes_set(e->notes, NOTE_GUEST, key, NULL);
}

static bool any_note(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    (void)arg;
    (void)db;
    (void)name;
    (void)note;
    return true;
}

/* Homes find out in their next tick which node serves granule 0 now. So it stays here for a moment. */
static void adopt_some(struct worker *w, struct estate *e)
{
    struct out names = {0};
    struct slice name;
    uint8_t db;

    (void)notes_select(e->notes, NOTE_GUEST, any_note, NULL, STEP_ITEMS, &names);
    for (struct slice list = {names.data, names.len}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(w->server->store, db, name);

        adopt(w, e, &key);
    }
    out_free(&names);
    if (notes_count(e->notes, NOTE_GUEST) > 0)
        return;
    joined_has_adopted(w->server->joined, e->will->host, w->ticks_ms + w->exec.options->cluster_lease_ms);
    LOCKED(&w->server->standby->estates->lock);
    e->has_guests_to_adopt = false;
}

/* ---- in the background ---- */

static bool is_served_with(const struct worker *w, unsigned g, unsigned owner)
{
    return (w->server->standby->estates->inherited[g] & OWNER) == owner &&
           w->routes.routes->holders[g] == ROUTE_HERE;
}

static void bring_named(struct worker *w, struct out *names)
{
    struct slice name;
    uint8_t db;

    for (struct slice list = {names->data, out_pending(names)}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(w->server->store, db, name);

        standby_bring(w, &key);
    }
    out_free(names);
}

struct finding {
    const struct worker *worker;
    unsigned owner;
    uint8_t db;
    struct out names;
};

static bool is_searched(const struct finding *f, struct slice name)
{
    return f->worker->server->standby->estates
               ->searched[routes_granule(f->worker->routes.routes, slot_of_key(name))] == f->owner;
}

static void note_name(void *arg, const struct scan_item *item)
{
    struct finding *f = arg;

    if (is_searched(f, item->key))
        out_commit(&f->names,
                   key_name_put(out_room(&f->names, KEY_NAME_HEAD + item->key.len), f->db, item->key));
}

static bool is_frozen_for_dead(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    (void)db;
    return note->party == PEER_TAKE && is_searched(arg, name);
}

/* Everything has been brought for the granules that this node has served during the whole search. */
static void end_search(struct worker *w, struct estate *e)
{
    struct estates *all = w->server->standby->estates;
    struct finding f = {.worker = w, .owner = e->owner};

    (void)notes_select(w->server->notes, NOTE_FROZEN, is_frozen_for_dead, &f, SIZE_MAX, &f.names);
    bring_named(w, &f.names);
    for (unsigned g = 0; g < w->routes.routes->view->rules.granules; g++) {
        if (all->searched[g] != e->owner)
            continue;
        all->searched[g] = HIDDEN_NOBODY;
        all->is_brought[g] = true;
        control_brought(w->server->control, (uint16_t)g);
    }
    e->brings = false;
}

static void bring_some(struct worker *w, struct estate *e)
{
    struct hidden *hidden = hidden_of(w->server);
    struct finding f = {.worker = w, .owner = e->owner};

    while (e->bring_db < STORE_DATABASES_MAX && hidden->owners[e->bring_db] != e->owner)
        e->bring_db++;
    if (e->bring_db == STORE_DATABASES_MAX) {
        end_search(w, e);
        return;
    }
    f.db = hidden->clients[e->bring_db];
    e->bring_cursor =
        store_scan(w->server->store, e->bring_db, e->bring_cursor, STEP_ITEMS, w->now, note_name, &f);
    bring_named(w, &f.names);
    e->bring_db += e->bring_cursor == 0;
}

/* A search goes on only for granules that are still served. */
static void follow_routes(struct worker *w, struct estate *e)
{
    struct estates *all = w->server->standby->estates;
    bool begins = !e->brings;

    e->brings = false;
    for (unsigned g = 0; g < w->routes.routes->view->rules.granules; g++) {
        if (all->searched[g] == e->owner && !is_served_with(w, g, e->owner))
            all->searched[g] = HIDDEN_NOBODY;
        else if (begins && !all->is_brought[g] && is_served_with(w, g, e->owner))
            all->searched[g] = (uint8_t)e->owner;
        e->brings |= all->searched[g] == e->owner;
    }
    if (begins)
        e->bring_db = (unsigned)(e->bring_cursor = 0);
}

/* Returns true if there was something to do. The gate may make this worker wait, and the feeds with it. */
static bool use(struct worker *w, struct estate *e, bool adopts)
{
    routes_enter(w->server, &w->routes);
    follow_routes(w, e);
    routes_leave(&w->routes);
    if (!adopts && !e->brings)
        return false;
    (void)gate_enter(w->server->gate, w->index);
    routes_enter(w->server, &w->routes);
    if (adopts)
        adopt_some(w, e);
    follow_routes(w, e);
    if (e->brings)
        bring_some(w, e);
    routes_leave(&w->routes);
    gate_leave(w->server->gate, w->index);
    return true;
}

bool legacy_turn(struct worker *w)
{
    struct estates *all = w->server->standby->estates;
    bool is_used[HIDDEN_ESTATES], adopts[HIDDEN_ESTATES], more = false;

    pthread_mutex_lock(&all->lock);
    for (unsigned i = 0; i < HIDDEN_ESTATES; i++)
        more |= is_used[i] = (adopts[i] = all->all[i].has_guests_to_adopt) || all->all[i].uses > 0;
    all->has_legacies = more;
    pthread_mutex_unlock(&all->lock);
    more = false;
    for (unsigned i = 0; i < HIDDEN_ESTATES; i++) {
        if (is_used[i] || all->all[i].brings)
            more |= use(w, &all->all[i], adopts[i]);
    }
    return more;
}
