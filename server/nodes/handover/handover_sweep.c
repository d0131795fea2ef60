/* handover_sweep.c - drops the items of granules that other nodes serve now. If an unevictable item may be
 * the last copy, it is written to a file first. Only the control thread runs this, until it has stopped. */
#include <string.h>

#include "cluster/slot.h"
#include "server/base/gate.h"
#include "server/base/log.h"
#include "server/nodes/control/control.h"
#include "server/nodes/handover/retention.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/nodes/handover/hidden.h"
#include "server/nodes/handover/joint/hosting.h"
#include "server/nodes/handover/stopping.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/store/eviction/moved.h"

enum {
    SWEEP_LOOK = 512, /* number of slots of the store that one part of a sweep searches */
    SWEEP_STEPS = 32, /* number of parts that are done at a time */
    SWEEP_BYTES = 128 * 1024,
};

static unsigned granule_of(const struct handover *h, struct slice name)
{
    return slot_of_key(name) / (SLOTS / h->granules);
}

static bool has_late_flush(const struct handover *h, unsigned g)
{
    return flushes_have_any(&h->late_flushes, g);
}

static bool sweep_drops(const struct handover *h, uint8_t db, unsigned g)
{
    return h->swept[g] && (!has_late_flush(h, g) || flushes_have(&h->late_flushes, db, g));
}

/* ---- the last copy of kept items ---- */

static bool must_set_aside(const struct server *server, unsigned g)
{
    const struct handover *h = server->handover;
    const struct routes *r = atomic_load(&server->routes); /* only this thread replaces the routes */

    return h->swept[g] && !h->is_set_aside[g] && h->losses[g] != r->losses[g];
}

/* A failover does not save unevictable items that are not kept, because the replica lacks them. */
static bool must_set_unkept_aside(const struct server *server, unsigned g)
{
    const struct handover *h = server->handover;

    return h->swept[g] && !h->is_set_aside[g] && !h->is_unkept_set_aside[g] &&
           store_spares_unkept_keys(server->store);
}

static bool is_last_copy(const struct server *server, const struct scan_item *item, unsigned g)
{
    if (has_late_flush(server->handover, g))
        return false;
    if (server_db_is_hidden(server, item->db))
        return must_set_aside(server, g) && server->notes != NULL &&
               hidden_of(server)->owners[item->db] == HIDDEN_RETENTION;
    if (store_keeps(server->store, item->db, item->key))
        return must_set_aside(server, g);
    return must_set_unkept_aside(server, g) &&
           store_is_unevictable(server->store, item->db, item->key, item->expires.ms != 0);
}

struct aside_keys handover_own_keys(const struct server *server)
{
    struct aside_keys keys = {.kind = "own"};

    for (int number = 0; number < server->options.databases; number++) {
        uint8_t db = server->databases[number];

        keys.databases[db].is_included = true;
        keys.databases[db].number = (uint8_t)number;
    }
    if (server->notes != NULL)
        (void)hidden_include(server, HIDDEN_RETENTION, &keys);
    return keys;
}

static void set_swept_aside(struct server *server)
{
    struct handover *h = server->handover;
    struct aside_keys keys = handover_own_keys(server);

    keys.skips_guests = true;
    for (unsigned g = 0; g < h->granules; g++) {
        keys.skips_kept[g] = !must_set_aside(server, g);
        keys.granules[g] = !keys.skips_kept[g] || must_set_unkept_aside(server, g);
        h->is_set_aside[g] |= !keys.skips_kept[g];
        h->is_unkept_set_aside[g] |= keys.granules[g];
    }
    h->aside = aside_begin(control_losses(server), &keys);
}

void handover_set_unsaved_aside(struct server *server, const struct cluster_kept *saved)
{
    struct handover *h = server->handover;
    bool some = false;

    for (unsigned g = 0; atomic_load(&server->routes) != NULL && g < h->granules; g++) {
        h->swept[g] = (h->closed[g] && !has_late_flush(h, g)) ||
                      (h->leftovers[g] && saved->granule[g].items.number == 0);
        some |= must_set_aside(server, g) || must_set_unkept_aside(server, g);
    }
    if (some)
        set_swept_aside(server);
    stopping_set_guests_aside(server);
}

/* ---- dropping items ---- */

/* The keys that were found in one search. They are stored first, because the store must not be called
 * during the search. */
struct sweeping {
    const struct server *server;
    struct joint_keys *joint_keys;
    unsigned granule_slots;
    uint8_t *names;
    size_t len;
    unsigned keys, flushed; /* the flushed ones are no loss */
    bool full, has_last_copy;
};

/* Collects the names of items that must be deleted, because other nodes serve their granules now. */
static void gather(void *arg, const struct scan_item *item)
{
    struct sweeping *s = arg;
    unsigned slot = slot_of_key(item->key), g = slot / s->granule_slots;

    if (!sweep_drops(s->server->handover, item->db, g) ||
        (joint_keys_in_slot(s->joint_keys, slot) && joint_keys_has_item(s->joint_keys, item->db, item->key)))
        return;
    s->has_last_copy |= is_last_copy(s->server, item, g);
    if (server_db_is_hidden(s->server, item->db))
        return;
    if (s->len + KEY_NAME_HEAD + item->key.len > SWEEP_BYTES) {
        s->full = true;
        return;
    }
    s->len = (size_t)(key_name_put(s->names + s->len, item->db, item->key) - s->names);
    s->keys++;
    s->flushed += has_late_flush(s->server->handover, g);
}

/* Returns false if a worker keeps the gate closed for a long time. */
static bool drop_gathered(struct server *server, struct store_local *local, const struct sweeping *s)
{
    struct slice names = {s->names, s->len}, name;
    instant now = clock_items();
    uint8_t db;

    if (!gate_visit_soon(server->gate))
        return false;
    for (unsigned i = 0; i < s->keys && key_name_cut(&names, &db, &name); i++) {
        struct key key = store_key_in(server->store, db, name);
        struct store_edit edit;

        store_edit_begin(server->store, local, &key, now, &edit);
        if (!joint_keys_has_item(s->joint_keys, db, name)) /* since it was gathered */
            store_edit_drop_moved(&edit);
        store_edit_end(&edit);
    }
    gate_depart(server->gate);
    return true;
}

enum part { PART_LAST, PART_MORE, PART_LATER };

/* Drops the items of the swept granules in the next part of the store. */
static enum part drop_some(struct server *server, struct store_local *local, uint64_t *cursor,
                           uint64_t *dropped)
{
    static uint8_t names[SWEEP_BYTES]; /* only the control thread uses it */
    struct sweeping s = {.server = server,
                         .joint_keys = server->joint_keys,
                         .granule_slots = SLOTS / server->handover->granules,
                         .names = names};
    uint64_t next = store_scan(server->store, STORE_ALL_DATABASES, *cursor, SWEEP_LOOK, long_ago, gather, &s);

    if (s.has_last_copy) {
        set_swept_aside(server);
        return PART_LATER;
    }
    if (s.keys > 0 && !drop_gathered(server, local, &s))
        return PART_LATER;
    *dropped += s.keys - s.flushed;
    if (s.full) /* search the same part again, because it has more keys than fit into `names` */
        return PART_MORE;
    *cursor = next;
    return next == 0 ? PART_LAST : PART_MORE;
}

static bool is_in_sweep(void *arg, uint8_t db, struct slice name)
{
    return sweep_drops(arg, db, granule_of(arg, name));
}

static bool is_swept(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    return note->party == PEER_TAKE && is_in_sweep(arg, db, name);
}

/* While the key was at the joint node, it was flushed, or another node has become its home by a failover. */
static bool must_not_return(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    struct server *server = arg;
    const struct routes *r = atomic_load(&server->routes); /* only this thread replaces the routes */
    unsigned g = routes_granule(r, slot_of_key(name));

    (void)note;
    return sweep_drops(server->handover, db, g) &&
           (has_late_flush(server->handover, g) ||
            (r->view->holder[g] != NOBODY && r->view->holder[g] != r->self));
}

/* Drops the retained items that no other node has confirmed. Returns false if it has to be called again. */
static bool drop_retained(struct server *server, struct store_local *local)
{
    if (notes_count(server->notes, NOTE_RETAINED) + notes_count(server->notes, NOTE_AWAY) == 0)
        return true;
    if (!gate_visit_soon(server->gate))
        return false;
    retention_drop_some(server, local, is_swept, server->handover);
    retention_forget_stays(server, local, must_not_return, server);
    gate_depart(server->gate);
    return true;
}

static bool is_in_the_way(void *arg, struct slice name)
{
    const struct handover *h = arg;

    return h->has_guests[granule_of(h, name)];
}

/* Puts away the guests whose slots this node is about to serve. Returns true if there were such granules. */
static bool put_guests_away(struct server *server, struct store_local *local)
{
    struct handover *h = server->handover;
    struct out names = {0};
    struct slice name;
    uint8_t db;

    if (memchr(h->has_guests, 1, h->granules) == NULL || !gate_visit_soon(server->gate))
        return false;
    joint_keys_dismiss(server->joint_keys, is_in_the_way, h, &names);
    for (struct slice list = {names.data, names.len}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(server->store, db, name);

        hosting_put_away(server, local, &key);
        joint_keys_forget(server->joint_keys, db, name);
    }
    gate_depart(server->gate);
    if (!names.failed)
        memset(h->has_guests, 0, sizeof h->has_guests);
    out_free(&names);
    return true;
}

static void log_dropped(unsigned granules, uint64_t keys)
{
    if (keys > 0)
        log_event(
            LOG_LEVEL_WARNING, "leftovers_dropped",
            "granules=%u keys=%llu reason=\"this node has lost their slots, so these keys may be outdated\"",
            granules, (unsigned long long)keys);
}

/* Ends a sweep. Returns true if this node can now serve some of the granules. */
static bool forget_swept(struct handover *h)
{
    bool opens = false;

    for (unsigned g = 0; g < h->granules; g++) {
        if (!h->swept[g])
            continue;
        opens |= h->closed[g];
        h->closed_len -= h->closed[g];
        h->closed[g] = h->swept[g] = h->is_set_aside[g] = h->is_unkept_set_aside[g] = false;
        if (has_late_flush(h, g)) { /* the next routes decide about the other items */
            flushes_forget(&h->late_flushes, g);
        } else {
            h->leftovers_len -= h->leftovers[g];
            h->leftovers[g] = false;
        }
    }
    h->swept_len = 0;
    handover_note_outdated(h);
    return opens;
}

/* Chooses the granules to sweep. Those that this node is about to serve come first. If no node serves a
 * granule now, and this node may serve its items again, they stay. */
static void begin_sweep(struct server *server, bool all)
{
    struct handover *h = server->handover;
    const struct routes *r = atomic_load(&server->routes); /* only this thread replaces the routes */

    h->sweep_at = h->sweep_dropped = 0;
    if (!all && h->closed_len == 0) { /* in each turn while other nodes pull */
        memset(h->swept, 0, h->granules);
        return;
    }
    for (unsigned g = 0; g < h->granules; g++) {
        bool waits = h->items_id[g] != 0 && r->holders[g] == ROUTE_NOBODY;

        h->swept[g] = h->closed_len > 0 ? h->closed[g] : all && h->leftovers[g] && !waits;
        h->swept_len += h->swept[g];
        if (h->swept[g] && !has_late_flush(h, g))
            h->items_id[g] = 0;
    }
    if (h->swept_len > 0)
        joint_keys_outdate(server->joint_keys, is_in_sweep, h);
}

enum sweep_result handover_sweep(struct server *server, struct store_local *local, bool all)
{
    struct handover *h = server->handover;
    enum part part = PART_MORE;

    handover_update_keep_limit(server);
    if (put_guests_away(server, local))
        return SWEEP_OPENS;
    if (h->has_stopped || !aside_may_drop(&h->aside, h->closed_len > 0))
        return SWEEP_IDLE;
    /* granules that are left over from now on belong to the next sweep */
    if (h->swept_len == 0 && h->leftovers_len > 0)
        begin_sweep(server, all);
    if (h->swept_len == 0)
        return memchr(h->has_guests, 1, h->granules) != NULL ? SWEEP_MORE : SWEEP_IDLE;
    for (unsigned i = 0; i < SWEEP_STEPS && part == PART_MORE; i++)
        part = drop_some(server, local, &h->sweep_at, &h->sweep_dropped);
    if (part != PART_LAST || !drop_retained(server, local))
        return SWEEP_MORE;
    log_dropped(h->swept_len, h->sweep_dropped);
    return forget_swept(h) ? SWEEP_OPENS : SWEEP_MORE;
}

void handover_flush_leftovers(struct server *server, unsigned db, unsigned granule)
{
    struct handover *h = server->handover;

    if (!h->leftovers[granule] || h->items_id[granule] == 0) /* there are none, or all will be dropped */
        return;
    flushes_add(&h->late_flushes, db, granule);
    h->swept_len = 0; /* a running sweep may have passed some of these items */
}

bool handover_has_old_items(const struct server *server, unsigned db, unsigned granule)
{
    const struct handover *h = server->handover;

    return has_late_flush(h, granule) ? flushes_have(&h->late_flushes, db, granule) : h->closed[granule];
}

bool handover_lets_go(const struct server *server, bool *granules)
{
    const struct handover *h = server->handover;
    bool some = false;

    for (unsigned g = 0; g < h->granules; g++) {
        granules[g] &= !h->closed[g] && !has_late_flush(h, g) && !(h->leftovers[g] && h->items_id[g] == 0);
        some |= granules[g];
    }
    return some;
}

void handover_note_outdated(struct handover *h)
{
    bool some = false;

    for (unsigned g = 0; g < h->granules; g++)
        some |= h->leftovers[g] && !h->was_given[g];
    h->has_outdated = some;
}

bool handover_has_outdated(const struct server *server)
{
    return server->handover->has_outdated;
}

bool handover_has_leftovers(const struct server *server)
{
    return server->handover->leftovers_len > 0;
}
