#include "server/nodes/handover/stopping.h"

#include "cluster/slot.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/store/eviction/overdraft.h"
#include "server/store/eviction/moved.h"
#include "server/nodes/near/notes.h"

enum { LOOK = 1024 }; /* number of items that are looked at while a shard is locked */

enum departure stopping_look(struct server *server)
{
    struct joined_sizes sizes = joined_sizes(server->joined);

    if (move_was_refused(server))
        return DEPARTURE_NO_ROOM;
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
                        (c->routes->holders[g] == ROUTE_NOBODY && c->server->handover->items[g] != 0));
}

static void count_item(void *arg, const struct scan_item *item)
{
    struct count *c = arg;

    c->lost += state_exists(item->state) && !server_db_is_hidden(c->server, item->db) &&
               store_is_lasting(c->server->store, item->db, item->key, item->expires.ms != 0) &&
               !is_saved(c, item->key);
}

static bool is_guest(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    (void)arg;
    (void)db;
    (void)name;
    return note->party == PEER_BACK;
}

/* Their homes have not confirmed them, so this node may have the only items. */
static size_t frozen_guests(struct server *server)
{
    struct out names = {0};
    size_t count = notes_select(server->notes, NOTE_FROZEN, is_guest, NULL, SIZE_MAX, &names);

    out_free(&names);
    return count;
}

uint64_t stopping_count_lost(struct server *server, bool saves)
{
    struct count c = {server, atomic_load(&server->routes), saves, frozen_guests(server)};
    instant now = clock_items();
    uint64_t cursor = 0;

    if (c.routes == NULL || !store_may_be_full(server->store) ||
        (saves && server->handover->leftovers_len == 0 && joined_sizes(server->joined).guests == 0))
        return c.lost;
    do
        cursor = store_scan(server->store, STORE_ALL_DATABASES, cursor, LOOK, now, count_item, &c);
    while (cursor != 0);
    return c.lost;
}
