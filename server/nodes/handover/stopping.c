#include "server/nodes/handover/stopping.h"

#include "cluster/slot.h"
#include "server/nodes/control/control.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/store/eviction/overdraft.h"
#include "server/store/eviction/moved.h"
#include "server/nodes/locations/move_notes.h"

enum { LOOK = 1024 }; /* number of items that are looked at while a shard is locked */

static bool lives(void *arg, const struct node_id *node)
{
    const struct routes *r = arg;

    return view_lives(r->view, view_find(r->view, node));
}

static bool has_home(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    (void)db;
    (void)note;
    return routes_holder(arg, slot_of_key(name)) < ROUTE_HERE;
}

/* No fixed time suits all sizes of keys. But a node that waits in vain may be killed before it has saved. */
static bool returns_keys(struct server *server)
{
    void *r = (void *)(uintptr_t)atomic_load(&server->routes); /* only this thread replaces the routes */
    struct out names = {0};
    bool returns = r != NULL && store_spares_keys(server->store) && !move_has_refused(server) &&
                   (joint_keys_has_partner(server->joint_keys, lives, r) || move_has_last_copies(server) ||
                    notes_select(server->notes, NOTE_GUEST, has_home, r, 1, &names) > 0);

    out_free(&names);
    return returns;
}

enum departure stopping_look(struct server *server)
{
    struct joint_keys_sizes sizes = joint_keys_sizes(server->joint_keys);

    if (move_was_refused(server))
        return DEPARTURE_NO_ROOM;
    if (returns_keys(server))
        return DEPARTURE_RETURNS_KEYS;
    return sizes.away + sizes.guests + notes_count(server->notes, NOTE_GUEST) > 0 ||
                   move_is_unconfirmed(server)
               ? DEPARTURE_WAITS
               : DEPARTURE_FREE;
}

struct count {
    struct server *server;
    const struct routes *routes;
    bool saves;
    uint64_t lost;
};

static bool is_saved(const struct count *c, struct slice key)
{
    unsigned g = routes_granule(c->routes, slot_of_key(key));

    return c->saves && (c->routes->holders[g] == ROUTE_HERE ||
                        (c->routes->holders[g] == ROUTE_NOBODY && c->server->handover->items_id[g] != 0));
}

static void count_item(void *arg, const struct scan_item *item)
{
    struct count *c = arg;

    c->lost += state_exists(item->state) && !server_db_is_hidden(c->server, item->db) &&
               store_is_unevictable(c->server->store, item->db, item->key, item->expires.ms != 0) &&
               !is_saved(c, item->key);
}

/* A retained guest waits for its home to confirm it, and any other item for the new holder of its granule. */
static bool is_undelivered(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    const bool *is_pulled_from = arg;

    (void)db;
    (void)name;
    return note->party == PEER_BACK || (note->party == PEER_TAKE && *is_pulled_from);
}

/* Counts the retained items that only this node may have. */
static size_t count_retained(struct server *server, bool is_pulled_from)
{
    struct out names = {0};
    size_t count =
        notes_select(server->notes, NOTE_RETAINED, is_undelivered, &is_pulled_from, SIZE_MAX, &names);

    out_free(&names);
    return count;
}

uint64_t stopping_count_lost(struct server *server, bool saves, bool is_pulled_from)
{
    struct count c = {server, atomic_load(&server->routes), saves, 0};
    instant now = clock_items();
    uint64_t cursor = 0;

    if (c.routes != NULL && store_may_be_full(server->store) &&
        (!saves || server->handover->leftovers_len > 0 || joint_keys_sizes(server->joint_keys).guests > 0)) {
        do
            cursor = store_scan(server->store, STORE_ALL_DATABASES, cursor, LOOK, now, count_item, &c);
        while (cursor != 0);
    }
    /* These come last, because the workers may have sent more items during the scan. */
    return c.lost + count_retained(server, is_pulled_from) + move_count_undelivered(server);
}

void stopping_set_aside(struct server *server, bool is_unconfirmed)
{
    struct handover *h = server->handover;
    struct aside_keys keys = handover_own_keys(server);

    for (unsigned g = 0; g < h->granules; g++)
        keys.granules[g] = !h->is_set_aside[g];
    if (is_unconfirmed)
        keys.kind = aside_kind_name(ASIDE_UNCONFIRMED);
    h->has_stopped = true;
    (void)aside_begin(control_losses(server), &keys);
}

static bool include_guest(void *arg, struct slice name)
{
    struct aside_keys *keys = arg;

    keys->granules[slot_of_key(name) / (SLOTS / GRANULES_DEFAULT)] = true;
    return false;
}

static bool include_noted(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    (void)db;
    (void)note;
    return include_guest(arg, name);
}

void stopping_set_guests_aside(struct server *server)
{
    struct aside_keys keys = handover_own_keys(server);
    struct out none = {0};

    joint_keys_dismiss(server->joint_keys, include_guest, &keys, NULL);
    (void)notes_select(server->notes, NOTE_GUEST, include_noted, &keys, SIZE_MAX, &none);
    if (memchr(keys.granules, 1, sizeof keys.granules) != NULL)
        (void)aside_begin(control_losses(server), &keys);
}
