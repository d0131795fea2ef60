/* handover_routes.c - updates the state of transfers when the routes change: which granules have leftovers,
 * which must stay closed, which keys are lost, and how far keep-memory grows. Only the control thread runs
 * this. */
#include <string.h>

#include "cluster/cluster.h"
#include "cluster/slot.h"
#include "server/base/check.h"
#include "server/core/changes.h"
#include "server/core/hooks.h"
#include "server/herd/herd.h"
#include "server/nodes/control/control.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/nodes/handover/joint/joint.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/store/eviction/moved.h"

enum {
    STRETCH_MS = 10 * 60 * 1000, /* as long as the nodes remember one that has stopped as planned */
};

/* Differs from all loss counts. Without a failover, a kept item that is still here has reached no other node.
 */
enum { NO_FAILOVER = UINT16_MAX };

static uint16_t losses_to_compare(const struct server *server, const struct routes *r, unsigned g)
{
    return server->standby != NULL && r->items_id[g] != 0 && r->losses[g] < HOLDERS_LOSSES_MAX ? r->losses[g]
                                                                                               : NO_FAILOVER;
}

/* ---- keep-memory while this node stands in for another one ---- */

static unsigned owned(const struct routes *r)
{
    unsigned count = 0;

    for (unsigned g = 0; g < r->view->rules.granules; g++)
        count += r->view->owner[g] == r->self;
    return count;
}

/* Returns how many granules this node owns, serves, or still has items of. */
static unsigned present_share(struct handover *h, const struct routes *r)
{
    unsigned share = 0;

    if (h->counted.routes_version == r->version && h->counted.leftovers == h->leftovers_len)
        return h->counted.share;
    for (unsigned g = 0; g < h->granules; g++)
        share += (unsigned)((r->view->owner[g] == r->self) | (r->holders[g] == ROUTE_HERE) | h->leftovers[g]);
    h->counted.routes_version = r->version;
    h->counted.leftovers = h->leftovers_len;
    return h->counted.share = share;
}

/* keep-memory is meant for the usual share of a node. So it grows with the share for a while, until the items
 * of the additional granules have left again. Otherwise, new sessions would be refused during a restart. */
static void stretch_keep(struct server *server)
{
    struct handover *h = server->handover;
    const struct routes *r = atomic_load(&server->routes); /* only this thread replaces the routes */
    unsigned share;

    if (h->usual_share == 0)
        return;
    share = present_share(h, r);
    if (share <= h->usual_share || clock_ticks_ms() >= h->stretched_until_ms)
        h->usual_share = 0;
    store_stretch_keep(server->store, h->usual_share > 0 ? share * 100 / h->usual_share - 99 : 0);
}

/* A node that has failed is expected back until it is forgotten, so STRETCH_MS begins only then. */
static void prolong_stretch(struct server *server)
{
    struct control_status status;

    if (server->handover->usual_share == 0)
        return;
    control_status(server->control, &status);
    if (status.members[MEMBER_DEAD] > 0 || status.on_probation.count > 0)
        server->handover->stretched_until_ms = clock_ticks_ms() + STRETCH_MS;
}

void handover_update_keep_limit(struct server *server)
{
    prolong_stretch(server);
    stretch_keep(server);
    store_forget_duplicates(server->store, clock_items());
}

static void note_share(struct server *server, const struct routes *before, const struct routes *now)
{
    struct handover *h = server->handover;
    unsigned had = owned(before);

    if (had > 0 && owned(now) > had && (h->usual_share == 0 || had < h->usual_share)) {
        h->usual_share = had;
        h->stretched_until_ms = clock_ticks_ms() + STRETCH_MS;
    }
    stretch_keep(server);
}

/* ---- before and after new routes ---- */

static bool has_joint_keys(const struct server *server, const struct routes *r, unsigned granule)
{
    for (unsigned slot = granule << r->slot_bits; routes_granule(r, slot) == granule; slot++) {
        if (joint_keys_in_slot(server->joint_keys, slot))
            return true;
    }
    return false;
}

/* This node is about to serve slots of which it had some keys as the joint node. Their home may have given
 * them up, so they are deleted like old items. If it resumes with its own items, such keys are only away. */
static void mark_guests(struct server *server, const struct routes *before, const struct routes *next)
{
    struct handover *h = server->handover;

    for (unsigned g = 0; g < next->view->rules.granules; g++) {
        if (next->holders[g] != ROUTE_HERE || (before != NULL && before->holders[g] == ROUTE_HERE) ||
            (h->items_id[g] != 0 && h->items_id[g] == next->items_id[g]) || !has_joint_keys(server, next, g))
            continue;
        h->leftovers_len += !h->leftovers[g];
        h->leftovers[g] = true;
        h->items_id[g] = 0;
        h->losses[g] = NO_FAILOVER;
    }
    joint_forget(server, next);
}

/* No other node has served these granules since this node did. So their items are still valid, and are
 * kept. */
static void keep_own(struct handover *h, const struct routes *next)
{
    for (unsigned g = 0; g < h->granules; g++) {
        bool is_valid = h->items_id[g] != 0 && h->items_id[g] == next->items_id[g];

        if (!h->leftovers[g] || next->holders[g] != ROUTE_HERE)
            continue;
        if (is_valid && !flushes_have_any(&h->late_flushes, g)) {
            h->leftovers[g] = false;
            h->leftovers_len--;
        } else if (!is_valid && flushes_have_any(&h->late_flushes, g)) { /* all databases must be swept */
            flushes_forget(&h->late_flushes, g);
            h->swept_len = 0;
        }
    }
}

/* Closes the granules that return although old items are left. The sweep begins again, because it may
 * already have passed some of these items. */
static void close_returning(struct handover *h, struct routes *next)
{
    for (unsigned g = 0; g < h->granules; g++) {
        bool returns = h->leftovers[g] && next->holders[g] == ROUTE_HERE;

        if (returns && !h->closed[g])
            h->swept_len = 0;
        h->closed_len += returns - h->closed[g];
        h->closed[g] = returns;
    }
    if (h->closed_len > 0)
        routes_close(next, h->closed);
}

struct arriving {
    const struct routes *routes;
    bool *granules;
};

static bool note_if_here(void *arg, struct slice name)
{
    const struct arriving *a = arg;
    unsigned g = routes_granule(a->routes, slot_of_key(name));

    a->granules[g] |= a->routes->view->holder[g] == a->routes->self && a->routes->self != NOBODY;
    return a->granules[g];
}

/* With the option standby, the other items of such a granule may be valid, and a guest may be needed again.
 * So the granule is closed until put_guests_away() has run. Afterwards, a worker with old routes must not add
 * a guest: closing the granule again would restart its transfer, and lose the items that are on their way. */
static void close_for_guests(struct server *server, struct routes *next)
{
    struct handover *h = server->handover;
    bool is_home[GRANULES_MAX];

    for (unsigned g = 0; g < h->granules; g++) {
        uint16_t holder = next->view->holder[g];

        is_home[g] = holder != NOBODY ? holder == next->self : next->source[g] != NOBODY;
    }
    joint_keys_set_home(server->joint_keys, is_home, h->granules);
    joint_keys_dismiss(server->joint_keys, note_if_here, &(struct arriving){next, h->has_guests}, NULL);
    if (memchr(h->has_guests, 1, h->granules) != NULL)
        routes_close(next, h->has_guests);
}

void handover_recall(struct server *server, const uint32_t *items_id, unsigned granules)
{
    struct handover *h = server->handover;

    h->leftovers_len = granules;
    h->granules = granules;
    for (unsigned g = 0; g < granules; g++) {
        h->leftovers[g] = true;
        h->items_id[g] = items_id[g];
        h->losses[g] = NO_FAILOVER;
    }
}

/* A granule is closed here before it is given away, so the present routes already lack it. */
static void note_changes(struct server *server, const struct routes *before, const struct routes *next)
{
    const struct routes *present = atomic_load(&server->routes); /* only this thread replaces the routes */
    struct handover *h = server->handover;

    gains_follow(&h->gains, before, next, present != NULL ? present->version + 1 : 1);
    for (unsigned g = 0; before != NULL && g < h->granules; g++) {
        if (before->holders[g] == ROUTE_HERE)
            h->was_given[g] = present->holders[g] != ROUTE_HERE && next->holders[g] < ROUTE_HERE;
    }
    handover_note_outdated(h);
}

void handover_before(struct server *server, const struct routes *before, struct routes *next)
{
    struct handover *h = server->handover;

    h->granules = next->view->rules.granules;
    if (server->notes == NULL)
        mark_guests(server, before, next);
    keep_own(h, next);
    close_returning(h, next);
    if (server->notes != NULL)
        close_for_guests(server, next);
    note_changes(server, before, next);
    for (unsigned g = 0; g < h->granules; g++) {
        CHECK(!h->has_guests[g] || before == NULL || before->holders[g] != ROUTE_HERE);
        if (next->source[g] == SOURCE_AWAITED && (before == NULL || before->source[g] != SOURCE_AWAITED)) {
            h->awaited_ms[g] = clock_ticks_ms();
            move_mark_all_uncertain(server); /* the donor's standby may still have their items */
        }
        if (next->source[g] == NOBODY || (before != NULL && before->source[g] != NOBODY))
            continue;
        CHECK(g < GRANULES_DEFAULT);
        atomic_fetch_add_explicit(&h->gained[g], 1, memory_order_relaxed);
        for (unsigned db = 0; db < STORE_DATABASES_MAX; db++) {
            bool is_void = server->standby != NULL && !server_db_is_hidden(server, db) &&
                           hooks.has_flushed(server, db, g, TRANSFER_RECIPIENT);

            /* Most of the table is never written, and so needs no memory. */
            if (atomic_load_explicit(&h->void_source[db][g], memory_order_relaxed) != is_void)
                atomic_store_explicit(&h->void_source[db][g], is_void, memory_order_relaxed);
        }
    }
}

/* Returns true if the process of this member has ended, or is cut off. */
static bool has_failed(const struct view_member *m, const struct view *now)
{
    uint16_t is = view_find(now, &m->id);

    return !view_lives(now, is) || now->members[is].incarnation >> 16 != m->incarnation >> 16;
}

static uint64_t second_copies(const struct server *server)
{
    uint64_t copies = 0;

    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++)
        copies += server_db_is_hidden(server, db) ? store_db_count(server->store, db).items : 0;
    return copies;
}

static bool was_pulling(const struct handover *h, const struct routes *r, unsigned granule, uint16_t source)
{
    return r->source[granule] == source &&
           atomic_load(&h->pulled[granule]) != atomic_load(&h->gained[granule]);
}

/* All nodes note which keys are lost, because each of them may serve some of these slots later. Only this
 * node knows which items it has not pulled yet. */
static void note_lost(struct server *server, const struct routes *before, const struct routes *now)
{
    for (uint16_t m = 0; m < before->view->member_count; m++) {
        const struct view_member *member = &before->view->members[m];
        char address[ADDRESS_TEXT_MAX];
        bool slots[SLOTS], some = false;

        if (m == before->self || !view_lives(before->view, m) || !has_failed(member, now->view))
            continue;
        for (unsigned slot = 0; slot < SLOTS; slot++)
            some |= slots[slot] = before->view->holder[routes_granule(before, slot)] == m ||
                                  was_pulling(server->handover, before, routes_granule(before, slot), m);
        routes_address(member, address);
        if (some)
            store_note_lost(server->store, slots, address, second_copies(server), clock_items());
    }
}

void handover_after(struct server *server, const struct routes *before, const struct routes *now)
{
    struct handover *h = server->handover;
    bool some = false;

    if (before == NULL)
        return;
    note_lost(server, before, now);
    if (before->pulls && !now->pulls)
        move_forget_fence_counts(server);
    if (!now->pulls && routes_are_followed(server)) /* a script with older routes may still pull */
        pulls_forget(h->pulls);
    for (unsigned g = 0; g < now->view->rules.granules; g++) {
        if (before->holders[g] != ROUTE_HERE || now->holders[g] == ROUTE_HERE)
            continue;
        some = true;
        h->leftovers_len += !h->leftovers[g];
        h->leftovers[g] = true;
        h->items_id[g] = before->items_id[g];
        h->losses[g] = losses_to_compare(server, before, g);
    }
    handover_note_outdated(h);
    note_share(server, before, now);
    if (some)
        herd_flushed(server, CHANGES_ALL_DATABASES);
}
