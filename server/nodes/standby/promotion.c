/* promotion.c - promotes the replica of a dead node during a failover.
 *
 * If this node serves a granule from the replica, it *brings* the items into the databases of the clients: at
 * once if a request needs the key, and all others in the background. Guests, and items that are offered to
 * the recipient of a transfer, become retained items instead, which other nodes then fetch. */
#include "cluster/slot.h"
#include "protocol/key_names.h"
#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/base/lock.h"
#include "server/journal/core/standby_records.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/retention.h"
#include "server/nodes/handover/handover.h"
#include "server/nodes/loss/losses.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/standby/replica.h"
#include "server/nodes/standby/standby_inside.h"
#include "server/nodes/standby/transitions.h"

/* The parts of replicas->taken_over. */
enum {
    OWNER = 31,
    IS_SOURCE = 32, /* PROMOTION_PULLED */
    HAS_ITEMS = 64,
};
static_assert((int)HIDDEN_OWNERS <= (int)OWNER, "the flags are above the owner");

enum { STEP_ITEMS = 64 };

static struct replica *replica_of(struct replicas *all, unsigned owner)
{
    return &all->all[owner - HIDDEN_FIRST_REPLICA];
}

/* ---- for the control thread ---- */

/* A process has several replicas here if it was wrongly declared dead. The latest one counts. */
static struct replica *find(struct replicas *all, const struct node_process *dead, bool must_be_closed)
{
    struct replica *found = NULL;

    for (struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++) {
        if ((replica->state == REPLICA_CLOSED || (replica->state == REPLICA_OPEN && !must_be_closed)) &&
            replica->manifest != NULL && process_equals(&replica->holder, dead) &&
            (found == NULL || replica->heard_ms > found->heard_ms))
            found = replica;
    }
    return found;
}

/* Says for each database whether the holder had flushed it during its pull of the granule. */
static void copy_flushes(const struct replica *replica, unsigned g, bool *databases)
{
    for (unsigned db = 0; flushes_have_any(&replica->manifest->flushes, g) && db < STORE_DATABASES_MAX; db++)
        databases[db] = replica->manifest->granules[g].source.boots > 0 &&
                        flushes_have(&replica->manifest->flushes, db, g);
}

bool standby_manifest_entry(struct server *server, const struct node_process *dead, unsigned granule,
                            struct manifest_entry *out)
{
    LOCKED(&server->standby->replicas->lock);
    struct replica *replica = find(server->standby->replicas, dead, false);

    /* A superseded replica may outlive the newer one, but it is still outdated. */
    if (replica == NULL || replica->is_superseded || replica->is_applying ||
        replica->manifest->granules[granule].data_epoch.number == 0)
        return false;
    if (replica->state == REPLICA_OPEN || replica->spare_ms != 0) {
        replica_set_state(replica, REPLICA_CLOSED);
        replica->spare_ms = 0;
        replica->needed_ms = clock_ticks_ms();
    }
    if (!drops_apply(replica))
        return false;
    CHECK(replica->state == REPLICA_CLOSED);
    *out = replica->manifest->granules[granule];
    return true;
}

static void set_promotion(struct server *server, unsigned g, const struct node_process *dead,
                          enum promotion promotion, bool *flushed)
{
    struct replicas *all = server->standby->replicas;
    _Atomic uint8_t *offered = &hidden_of(server)->offered[g];
    LOCKED(&all->lock);
    struct replica *replica = find(all, dead, true);
    unsigned before = (all->taken_over[g] & OWNER) | *offered;

    all->taken_over[g] = *offered = 0;
    all->has_notes_to_take[g] = false;
    all->is_brought[g] = false;
    if (before != HIDDEN_NOBODY) {
        CHECK(replica_of(all, before)->uses > 0);
        replica_of(all, before)->uses--;
    }
    if (promotion == PROMOTION_NONE)
        return;
    if (replica == NULL) {
        if (promotion != PROMOTION_OFFERED)
            control_brought(server->control, (uint16_t)g);
        return;
    }
    replica->uses++;
    copy_flushes(replica, g, flushed);
    if (promotion == PROMOTION_OFFERED)
        *offered = (uint8_t)replica->owner;
    else
        all->taken_over[g] = (uint8_t)(replica->owner | (promotion == PROMOTION_PULLED ? IS_SOURCE : 0) |
                                       (replica->manifest->granules[g].has_items ? HAS_ITEMS : 0));
    all->has_notes_to_take[g] = promotion == PROMOTION_SERVED && replica->manifest->granules[g].has_items;
    all->has_promotions = true;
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

/* The recipient has not confirmed all items. No sweep would find them, because this node has never served
 * them. */
static void end_offer(struct server *server, unsigned g)
{
    struct offer offer = {atomic_load(&server->routes), g}; /* only this thread replaces the routes */

    retention_drop_some(server, server->standby->local, is_of_offer, &offer);
}

/* If this node was the donor, it serves the rest of its items again, but none that the dead node has flushed.
 * Until those are dropped, its own standby must not use its replica of the granule. */
static void catch_up_on_flushes(struct server *server, unsigned g, const bool *flushed)
{
    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++) {
        if (!flushed[db] || standby_has_flushed(server, db, g, TRANSFER_DONOR))
            continue;
        handover_flush_leftovers(server, db, g);
        LOCKED(&server->standby->lock);
        server->standby->opened[g] = 0;
    }
    manifest_adopt_flushes(server, g, flushed);
}

void standby_takes_over(struct server *server, unsigned g, const struct node_process *dead,
                        enum promotion promotion)
{
    bool was_offered = hidden_of(server)->offered[g] != HIDDEN_NOBODY;
    bool flushed[STORE_DATABASES_MAX] = {false};

    set_promotion(server, g, dead, promotion, flushed);
    if (promotion == PROMOTION_SERVED)
        catch_up_on_flushes(server, g, flushed);
    if (was_offered)
        end_offer(server, g);
}

struct taking {
    const struct replicas *all;
    const struct routes *next;
    unsigned owner;
};

static bool is_taken(const struct taking *t, unsigned g)
{
    return t->all->has_notes_to_take[g] && (t->all->taken_over[g] & OWNER) == t->owner &&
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
static void take_notes(struct server *server, struct replica *replica, enum note_kind kind, struct taking *t)
{
    struct store_local *local = server->standby->local;
    struct out names = {0};
    struct slice name;
    struct note note;
    uint8_t db;

    (void)notes_select(replica->notes, kind, is_of_taken_granule, t, SIZE_MAX, &names);
    for (struct slice list = {names.data, names.len}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(server->store, db, name);

        if (!notes_get(replica->notes, kind, &key, &note))
            continue;
        note.local = t->next->generation[routes_granule(t->next, slot_of_key(name))];
        if (kind == NOTE_ARRIVED)
            note.number = 0;
        else
            (void)joint_keys_take_over(server->joint_keys, db, name, note.party, note.number,
                                       store_scan_place(server->store, &key));
        (void)notes_record(server, local, kind, &key, &note, false);
    }
    journal_end_notes(server->journal, local);
    out_free(&names);
}

static void take_host(struct server *server, struct replica *replica, uint64_t host, const struct taking *t)
{
    if (host == 0 || !is_taken(t, host_granule(host)))
        return;
    joint_keys_adopts(server->joint_keys, host);
    LOCKED(&server->standby->replicas->lock);
    replica->hosts_to_adopt |= 1U << stay_kind_of(host);
}

/* Only this thread ends a promotion, so the replicas cannot be freed while it works without the lock. */
void promotion_take_notes(struct server *server, const struct routes *next)
{
    struct replicas *all = server->standby->replicas;
    struct taking t = {.all = all, .next = next};

    for (unsigned g = 0; g < next->view->rules.granules; g++) {
        struct replica *replica;

        t.owner = all->taken_over[g] & OWNER;
        if (!is_taken(&t, g))
            continue;
        replica = replica_of(all, t.owner);
        take_notes(server, replica, NOTE_ARRIVED, &t);
        take_notes(server, replica, NOTE_AWAY, &t);
        take_host(server, replica, replica->manifest->host, &t);
        take_host(server, replica, replica->manifest->script_host, &t);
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
    found = carried != NULL && wire_item_carry(&e, (span){REPLICA_LATE_MS}, carried);
    store_edit_drop_moved(&e);
    store_edit_end(&e);
    return found;
}

void standby_on_hidden_expiry(struct server *server, uint8_t db, struct slice name)
{
    unsigned owner = server->standby != NULL ? hidden_of(server)->owners[db] : HIDDEN_NOBODY;

    if (owner >= HIDDEN_FIRST_REPLICA)
        missed_expiries_note(&replica_of(server->standby->replicas, owner)->expiries,
                             hidden_of(server)->clients[db], name);
}

/* Removes the item from the replica. Returns true if `carried` has it now; that may be NULL. A key that has
 * just become a kept one may be there twice. */
static bool take_out(struct worker *w, unsigned owner, const struct key *key, struct carried *carried)
{
    bool found = take_from(w, hidden_find(w->server, owner, key->db, true), key, carried);

    found |= take_from(w, hidden_find(w->server, owner, key->db, false), key, found ? NULL : carried);
    if (carried == NULL || !found || !wire_item_has_expired(&carried->wire_item))
        return found;
    missed_expiries_publish(w, &replica_of(w->server->standby->replicas, owner)->expiries, key,
                            after(w->now, (span){carried->wire_item.left_ms + carried->wire_item.grace_ms}));
    wire_item_release(carried);
    return false;
}

static bool is_guest(struct replicas *all, unsigned owner, const struct key *key)
{
    return notes_get(replica_of(all, owner)->notes, NOTE_GUEST, key, NULL);
}

/* If this node had transferred the granule to the dead one, it may still retain items that never arrived
 * there. */
static void restore_retained(struct worker *w, const struct key *key)
{
    if (!retention_has(w->server, key, PEER_TAKE))
        return;
    if (notes_get(w->server->notes, NOTE_ARRIVED, key, NULL))
        retention_drop(w->server, w->exec.local, key);
    else
        retention_restore(w->server, w->exec.local, key);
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
    struct replicas *all = w->server->standby != NULL ? w->server->standby->replicas : NULL;
    unsigned g = routes_granule(w->routes.routes, slot_of_key(key_slice(key)));
    unsigned how = all != NULL ? all->taken_over[g] : 0;
    struct carried carried;
    bool is_outdated;

    if (how == 0 || w->routes.routes->holders[g] != ROUTE_HERE)
        return;
    is_outdated = how & IS_SOURCE ? handover_has_had(w, key) : has_been_guest(w->server, key);
    LOCKED(retention_lock(w->server, key));
    if (!(how & IS_SOURCE))
        restore_retained(w, key);
    if (!(how & HAS_ITEMS) || is_guest(all, how & OWNER, key) ||
        !take_out(w, how & OWNER, key, is_outdated ? NULL : &carried))
        return;
    if (wire_item_put_down(w->server->store, w->exec.local, &carried.wire_item, key->db) == STORE_OK) {
        counter_add(&w->counters, standby_inherited, 1);
    } else {
        counter_add(&w->counters, handover_lost, 1);
        losses_add_item(control_losses(w->server), key->db, key_slice(key), carried.wire_item.timed);
    }
    wire_item_release(&carried);
}

static void retain(struct worker *w, unsigned owner, const struct key *key, enum peer_kind kind)
{
    struct carried carried;
    bool found = take_out(w, owner, key, &carried);

    if (found || kind == PEER_BACK)
        retention_put(w->server, w->exec.local, key, found ? &carried.wire_item : NULL, kind);
    if (found)
        wire_item_release(&carried);
}

void standby_retain(struct worker *w, const struct key *key)
{
    unsigned owner =
        hidden_of(w->server)->offered[routes_granule(w->routes.routes, slot_of_key(key_slice(key)))];
    LOCKED(retention_lock(w->server, key));

    if (owner != HIDDEN_NOBODY && !is_guest(w->server->standby->replicas, owner, key))
        retain(w, owner, key, PEER_TAKE);
}

/* ---- the guests of a dead node ---- */

/* Returns true if this node is the home of the key. After a transfer or a lapse of the lease, this is still
 * true if the node has the key's item, or has granted this stay itself. */
static bool is_home_of(struct worker *w, const struct key *key, uint64_t stay)
{
    struct standby *s = w->server->standby;
    unsigned g = routes_granule(w->routes.routes, slot_of_key(key_slice(key)));
    struct store_peek peek;

    if (w->routes.routes->holders[g] == ROUTE_HERE)
        return true;
    if (!joint_keys_has_granted(w->server->joint_keys, stay) &&
        store_look(w->server->store, w->exec.local, key, w->now, false, &peek) == PEEK_MISS)
        return false;
    LOCKED(&s->lock);
    return s->manifest.granules[g].has_items;
}

/* The key may have gone home and come here since, or this node may retain it for a later stay. */
static void adopt(struct worker *w, struct replica *replica, const struct key *key)
{
    struct server *server = w->server;
    struct note guest, away;
    bool is_home;

    if (!notes_get(replica->notes, NOTE_GUEST, key, &guest))
        return;
    is_home = is_home_of(w, key, guest.number);
    LOCKED(retention_lock(server, key));
    if ((guest.party == replica->manifest->host || guest.party == replica->manifest->script_host) &&
        !notes_get(server->notes, NOTE_GUEST, key, NULL) &&
        (notes_get(server->notes, NOTE_AWAY, key, &away) ? away.number == guest.number : !is_home) &&
        notes_set(server->notes, NOTE_GUEST, key, &guest))
        retain(w, replica->owner, key, PEER_BACK);
    else
        (void)take_out(w, replica->owner, key, NULL);
    (void)notes_set(replica->notes, NOTE_GUEST, key, NULL);
}

static bool is_of_hosts(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    const unsigned *hosts = arg;

    (void)db;
    (void)name;
    return *hosts >> stay_kind_of(note->party) & 1;
}

/* Homes find out in their next tick which node serves the granule of a host now. So it stays here for a
 * moment. */
static void adopt_some(struct worker *w, struct replica *replica, unsigned hosts)
{
    int64_t until_ms = w->ticks_ms + w->exec.options->cluster_lease_ms;
    struct out names = {0};
    size_t count = notes_select(replica->notes, NOTE_GUEST, is_of_hosts, &hosts, STEP_ITEMS, &names);
    bool is_last = count == 0 || (count < STEP_ITEMS && names.len > 0);
    struct slice name;
    uint8_t db;

    for (struct slice list = {names.data, names.len}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(w->server->store, db, name);

        adopt(w, replica, &key);
    }
    out_free(&names);
    if (!is_last)
        return;
    if (hosts >> STAY_AT_JOINT_NODE & 1)
        joint_keys_on_adopted(w->server->joint_keys, replica->manifest->host, until_ms);
    if (hosts >> STAY_FOR_SCRIPT & 1)
        joint_keys_on_adopted(w->server->joint_keys, replica->manifest->script_host, until_ms);
    LOCKED(&w->server->standby->replicas->lock);
    replica->hosts_to_adopt &= ~hosts;
}

/* ---- in the background ---- */

static bool is_served_with(const struct worker *w, unsigned g, unsigned owner)
{
    return (w->server->standby->replicas->taken_over[g] & OWNER) == owner &&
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
    return f->worker->server->standby->replicas
               ->searched[routes_granule(f->worker->routes.routes, slot_of_key(name))] == f->owner;
}

static void note_name(void *arg, const struct scan_item *item)
{
    struct finding *f = arg;

    if (is_searched(f, item->key))
        out_commit(&f->names,
                   key_name_put(out_room(&f->names, KEY_NAME_HEAD + item->key.len), f->db, item->key));
}

static bool is_retained_for_dead(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    (void)db;
    return note->party == PEER_TAKE && is_searched(arg, name);
}

/* Everything has been brought for the granules that this node has served during the whole search. */
static void end_search(struct worker *w, struct replica *replica)
{
    struct replicas *all = w->server->standby->replicas;
    struct finding f = {.worker = w, .owner = replica->owner};

    (void)notes_select(w->server->notes, NOTE_RETAINED, is_retained_for_dead, &f, SIZE_MAX, &f.names);
    bring_named(w, &f.names);
    for (unsigned g = 0; g < w->routes.routes->view->rules.granules; g++)
        if (all->searched[g] == replica->owner && (all->taken_over[g] & HAS_ITEMS))
            missed_expiries_take_over(&replica->expiries, g);
    missed_expiries_tick(w, &replica->expiries); /* at the next tick, the granules may have moved on */
    for (unsigned g = 0; g < w->routes.routes->view->rules.granules; g++) {
        if (all->searched[g] != replica->owner)
            continue;
        all->searched[g] = HIDDEN_NOBODY;
        all->is_brought[g] = true;
        control_brought(w->server->control, (uint16_t)g);
    }
    replica->brings = false;
}

static void bring_some(struct worker *w, struct replica *replica)
{
    struct hidden *hidden = hidden_of(w->server);
    struct finding f = {.worker = w, .owner = replica->owner};

    while (replica->bring_db < STORE_DATABASES_MAX && hidden->owners[replica->bring_db] != replica->owner)
        replica->bring_db++;
    if (replica->bring_db == STORE_DATABASES_MAX) {
        end_search(w, replica);
        return;
    }
    f.db = hidden->clients[replica->bring_db];
    /* Includes items that have just expired, so that their events are not left behind. */
    replica->bring_cursor = store_scan(w->server->store, replica->bring_db, replica->bring_cursor, STEP_ITEMS,
                                       (instant){0}, note_name, &f);
    bring_named(w, &f.names);
    replica->bring_db += replica->bring_cursor == 0;
}

/* A search goes on only for granules that are still served. */
static void follow_routes(struct worker *w, struct replica *replica)
{
    struct replicas *all = w->server->standby->replicas;
    bool begins = !replica->brings;

    replica->brings = false;
    for (unsigned g = 0; g < w->routes.routes->view->rules.granules; g++) {
        if (all->searched[g] == replica->owner && !is_served_with(w, g, replica->owner))
            all->searched[g] = HIDDEN_NOBODY;
        else if (begins && !all->is_brought[g] && is_served_with(w, g, replica->owner))
            all->searched[g] = (uint8_t)replica->owner;
        replica->brings |= all->searched[g] == replica->owner;
    }
    if (begins)
        replica->bring_db = (unsigned)(replica->bring_cursor = 0);
}

/* Returns true if there was something to do. The gate may make this worker wait, and the feeds with it. */
static bool use(struct worker *w, struct replica *replica, unsigned hosts)
{
    routes_enter(w->server, &w->routes);
    follow_routes(w, replica);
    routes_leave(&w->routes);
    if (hosts == 0 && !replica->brings)
        return false;
    (void)gate_enter(w->server->gate, w->index);
    routes_enter(w->server, &w->routes);
    if (hosts != 0)
        adopt_some(w, replica, hosts);
    follow_routes(w, replica);
    if (replica->brings)
        bring_some(w, replica);
    routes_leave(&w->routes);
    gate_leave(w->server->gate, w->index);
    return true;
}

bool promotion_turn(struct worker *w)
{
    struct replicas *all = w->server->standby->replicas;
    bool is_used[HIDDEN_REPLICAS], more = false;
    unsigned hosts[HIDDEN_REPLICAS];

    pthread_mutex_lock(&all->lock);
    for (unsigned i = 0; i < HIDDEN_REPLICAS; i++)
        more |= is_used[i] = (hosts[i] = all->all[i].hosts_to_adopt) != 0 || all->all[i].uses > 0;
    all->has_promotions = more;
    pthread_mutex_unlock(&all->lock);
    more = false;
    for (unsigned i = 0; i < HIDDEN_REPLICAS; i++) {
        if (is_used[i] || all->all[i].brings)
            more |= use(w, &all->all[i], hosts[i]);
    }
    return more;
}
