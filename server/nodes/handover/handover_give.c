/* handover_give.c - gives the items of a granule to its new holder, and drops items that no node needs. */
#include <stdio.h>
#include <string.h>

#include "cluster/slot.h"
#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/base/log.h"
#include "server/client/changes.h"
#include "server/client/node_question.h"
#include "server/nodes/control/control.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/nodes/handover/joint.h"
#include "server/nodes/handover/parcel.h"
#include "server/herd/herd.h"
#include "server/nodes/near/joined.h"
#include "server/store/eviction/moved.h"
#include "cluster/cluster.h"
#include "server/base/lock.h"
#include "server/client/hooks.h"
#include "server/nodes/handover/freezer.h"
#include "server/nodes/handover/hidden.h"
#include "server/nodes/handover/hosting.h"

enum {
    PAGE_KEYS_MAX = 1024,
    PAGE_BYTES = 64 * 1024,
    PAGE_SLOTS = 4096, /* number of slots of the store that are searched for one page */
    LOOK = 256,        /* number of slots that are searched while a shard is locked */
    SWEEP_LOOK = 512,  /* number of slots of the store that one part of a sweep searches */
    SWEEP_STEPS = 32,  /* number of parts that are done at a time */
    SWEEP_BYTES = 128 * 1024,
    STRETCH_MS = 10 * 60 * 1000, /* as long as the nodes remember one that has stopped as planned */
};

_Static_assert((int)KEY_NAME_MOST == (int)STORE_KEY_MAX, "key_names.h refuses longer ones");

/* ---- encoding ---- */

void page_ask(uint8_t body[PAGE_ASK], uint64_t cursor, enum pass pass, unsigned keys)
{
    number_put(body, cursor, 8);
    body[8] = (uint8_t)pass;
    number_put(body + 9, keys, 2);
}

void page_expect(uint8_t to[PAGE_EXPECTS], const struct round *round, const struct routes *r, uint16_t source)
{
    uint8_t *bits = number_put(to, routes_boots(&r->view->members[source]), 8);

    memset(bits, 0, GRANULES_MAX / 8);
    for (unsigned g = 0; g < r->view->rules.granules; g++)
        bits[g / 8] |= (uint8_t)((round->gained[g] != 0 && r->source[g] == source) << g % 8);
}

bool page_open(struct slice *page, uint64_t *cursor, unsigned *keys)
{
    if (page->len < PAGE_HEAD)
        return false;
    *cursor = number_get(page->data, 8);
    *keys = (unsigned)number_get(page->data + 8, 2);
    page->data += PAGE_HEAD;
    page->len -= PAGE_HEAD;
    return *keys <= page->len / KEY_NAME_HEAD;
}

/* ---- giving items away ---- */

/* The asking node may not know yet that this one was restarted. The items are then at its heir. */
static bool is_meant(const struct routes *r, uint64_t boots)
{
    return r->self == NOBODY || routes_boots(&r->view->members[r->self]) == boots;
}

/* If the asking node has inherited a granule, it may know this earlier than this one. The list would lack the
 * keys of that granule. */
static bool is_as_expected(const struct routes *r, uint16_t asker, const uint8_t expected[PAGE_EXPECTS])
{
    const uint8_t *bits = expected + 8;
    unsigned g = 0;

    while (g < r->view->rules.granules && (!(bits[g / 8] >> g % 8 & 1) || r->holders[g] == asker))
        g++;
    return g == r->view->rules.granules && is_meant(r, number_get(expected, 8));
}

/* Returns true if the body contains only keys that the asking node serves by this node's routes. If not, the
 * asking node has newer routes, and this node still serves the key. */
static bool are_its_own(const struct routes *r, uint16_t asker, struct slice body, unsigned keys)
{
    struct slice name;
    uint8_t db;

    while (keys > 0 && key_name_cut(&body, &db, &name) && routes_holder(r, slot_of_key(name)) == asker)
        keys--;
    return keys == 0 && body.len == 0;
}

/* Returns the estate from which the holder of this key pulls its items, or HIDDEN_NOBODY. */
static unsigned offered_from(const struct server *server, const struct routes *r, struct slice name)
{
    return server->notes != NULL ? hidden_of(server)->offered[routes_granule(r, slot_of_key(name))]
                                 : HIDDEN_NOBODY;
}

static void give(struct worker *w, const struct node_question *q, const struct key *key, struct out *out,
                 size_t begun)
{
    struct server *server = w->server;
    bool is_offered = offered_from(server, w->routes.routes, key_slice(key)) != HIDDEN_NOBODY;

    if (is_offered)
        hooks.freeze_copy(w, key);
    /* This node has got a guest later, as the joint node. So the asking node must not take it over. */
    if (is_offered ? !freezer_has(server, key, PEER_TAKE)
                   : joined_is_guest(server->joined, key->db, key_slice(key)) ||
                         notes_get(server->notes, NOTE_GUEST, key, NULL))
        move_give_no_item(q, out, TAKEN_NONE);
    else if (is_offered)
        (void)move_give_frozen(w, q, key, out, begun);
    else
        (void)move_give(w, q, key, out, begun);
}

enum peer_status handover_serve_take(struct worker *w, const struct node_question *q, struct out *out)
{
    struct slice body = q->body;
    const struct routes *r = w->routes.routes;
    size_t begun = out->len;
    unsigned keys;

    if (body.len < 2 || (q->terms != NULL && q->terms->freezes && !is_meant(r, q->terms->host)))
        return PEER_NOT_MINE;
    keys = (unsigned)number_get(body.data, 2);
    body.data += 2;
    body.len -= 2;
    /* Checked before the first item is given, because a refusal would lose the items in front of it. */
    if (!are_its_own(r, q->member, body, keys))
        return PEER_NOT_MINE;
    for (unsigned i = 0; i < keys; i++) {
        struct slice name;
        struct key key;
        uint8_t db;

        CHECK(key_name_cut(&body, &db, &name));
        key = store_key_in(w->server->store, db, name);
        give(w, q, &key, out, begun);
    }
    return PEER_OK;
}

struct listing {
    const struct server *server;
    const struct routes *routes;
    uint16_t asker;
    enum pass pass;
    struct out *out;
    unsigned keys, most;
    size_t begun;
};

static bool is_in_pass(const struct listing *l, const struct scan_item *item)
{
    if (l->pass == PASS_LASTING)
        return store_is_lasting(l->server->store, item->db, item->key, item->expires.ms != 0);
    return l->pass != PASS_USED || item->fetched;
}

/* Replaces a hidden database by that of the clients. Returns false if it has no owner. */
static bool find_owner(const struct server *server, uint8_t *db, unsigned *owner)
{
    if (server->notes == NULL)
        return false;
    *owner = hidden_of(server)->owners[*db];
    *db = hidden_of(server)->clients[*db];
    return *owner != HIDDEN_NOBODY;
}

/* Adds a key to the list that the asking node gets, if that node serves it now. */
static void list(void *arg, const struct scan_item *item)
{
    struct listing *l = arg;
    uint8_t db = item->db;
    unsigned owner = HIDDEN_NOBODY;

    if (server_db_is_hidden(l->server, db) && !find_owner(l->server, &db, &owner))
        return;
    if (!is_in_pass(l, item) || routes_holder(l->routes, slot_of_key(item->key)) != l->asker ||
        (owner != HIDDEN_FREEZER && owner != offered_from(l->server, l->routes, item->key)))
        return;
    out_commit(l->out, key_name_put(out_room(l->out, KEY_NAME_HEAD + item->key.len), db, item->key));
    l->keys++;
}

/* Lists all items, also expired ones, because they may be in their grace. */
static const instant long_ago = {0};

enum peer_status handover_serve_list(struct worker *w, const struct node_question *q, struct out *out)
{
    struct slice body = q->body;
    struct listing l = {
        .server = w->server, .routes = w->routes.routes, .asker = q->member, .out = out, .begun = out->len};
    static const uint8_t head[PAGE_HEAD];
    uint64_t cursor;
    unsigned looked = 0;

    if (body.len != PAGE_ASK &&
        (body.len != PAGE_ASK + PAGE_EXPECTS || !is_as_expected(l.routes, l.asker, body.data + PAGE_ASK)))
        return PEER_NOT_MINE;
    cursor = number_get(body.data, 8);
    l.pass = (enum pass)body.data[8];
    l.most = (unsigned)number_get(body.data + 9, 2);
    if (l.most > PAGE_KEYS_MAX)
        l.most = PAGE_KEYS_MAX;
    out_append(out, head, sizeof head);
    do {
        /* All keys of one search are listed, even if there are more than `most`, because the cursor cannot
         * point between them. */
        cursor = store_scan(w->server->store, STORE_ALL_DATABASES, cursor, l.most < LOOK ? l.most : LOOK,
                            long_ago, list, &l);
        looked += LOOK;
    } while (cursor != 0 && looked < PAGE_SLOTS && l.keys < l.most && out->len - l.begun < PAGE_BYTES);
    if (out->failed)
        return PEER_OVERLOADED;
    number_put(out->data + l.begun, cursor, 8);
    number_put(out->data + l.begun + 8, l.keys, 2);
    return PEER_OK;
}

bool handover_take_is_about(const struct worker *w, const struct node_question *q,
                            const struct gate_keys *keys)
{
    struct slice names = {q->body.data + 2, q->body.len - 2}, name;
    uint8_t db;

    if (q->body.len < 2)
        return false;
    while (key_name_cut(&names, &db, &name)) {
        if (gate_keys_have(keys, store_key_in(w->server->store, db, name).hash))
            return true;
    }
    return false;
}

/* ---- keep-memory while this node stands in for another one ---- */

static unsigned owned(const struct routes *r)
{
    unsigned count = 0;

    for (unsigned g = 0; g < r->view->rules.granules; g++)
        count += r->view->owner[g] == r->self;
    return count;
}

/* keep-memory is meant for the usual share of a node. So it grows with the share for a while, until the items
 * of the additional granules have left again. Otherwise, new sessions would be refused during a restart. */
static void stretch_keep(struct server *server)
{
    struct handover *h = server->handover;
    const struct routes *r = atomic_load(&server->routes); /* only this thread replaces the routes */
    unsigned share = 0;

    if (h->usual_share == 0)
        return;
    for (unsigned g = 0; g < h->granules; g++)
        share += r->view->owner[g] == r->self || r->holders[g] == ROUTE_HERE || h->leftovers[g];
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

/* ---- the last copy of kept items ---- */

/* Differs from all loss counts. Without a failover, a kept item that is still here has reached no other node.
 */
enum { NO_FAILOVER = UINT16_MAX };

static uint16_t losses_to_compare(const struct server *server, const struct routes *r, unsigned g)
{
    return server->standby != NULL && r->items[g] != 0 && r->losses[g] < HOLDERS_LOSSES_MAX ? r->losses[g]
                                                                                            : NO_FAILOVER;
}

static bool must_set_aside(const struct server *server, unsigned g)
{
    const struct handover *h = server->handover;
    const struct routes *r = atomic_load(&server->routes); /* only this thread replaces the routes */

    return h->swept[g] && !h->is_set_aside[g] && h->losses[g] != r->losses[g];
}

static bool is_last_copy(const struct server *server, const struct scan_item *item, unsigned g)
{
    if (!must_set_aside(server, g))
        return false;
    if (server_db_is_hidden(server, item->db))
        return server->notes != NULL && hidden_of(server)->owners[item->db] == HIDDEN_FREEZER;
    return store_keeps(server->store, item->db, item->key);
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
        (void)hidden_include(server, HIDDEN_FREEZER, &keys);
    return keys;
}

static void set_swept_aside(struct server *server)
{
    struct handover *h = server->handover;
    struct aside_keys keys = handover_own_keys(server);

    keys.skips_guests = true;
    for (unsigned g = 0; g < h->granules; g++) {
        keys.granules[g] = must_set_aside(server, g);
        h->is_set_aside[g] |= keys.granules[g];
    }
    h->aside = aside_begin(control_losses(server), &keys);
}

/* ---- dropping items ---- */

/* The keys that were found in one search. They are stored first, because the store must not be called
 * during the search. */
struct sweeping {
    const struct server *server;
    struct joined *joined;
    unsigned granule_slots;
    const bool *granules;
    uint8_t *names;
    size_t len;
    unsigned keys;
    bool full, has_last_copy;
};

/* Collects the names of items that must be deleted, because other nodes serve their granules now. */
static void gather(void *arg, const struct scan_item *item)
{
    struct sweeping *s = arg;
    unsigned slot = slot_of_key(item->key), g = slot / s->granule_slots;

    if (!s->granules[g] ||
        (joined_in_slot(s->joined, slot) && joined_has_item(s->joined, item->db, item->key)))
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

        if (joined_has_item(s->joined, db, name)) /* since it was gathered */
            continue;
        store_edit_begin(server->store, local, &key, now, &edit);
        store_edit_drop_moved(&edit);
        store_edit_end(&edit);
    }
    gate_depart(server->gate);
    return true;
}

enum part { PART_LAST, PART_MORE, PART_LATER };

/* Drops the items of these granules in the next part of the store. */
static enum part drop_some(struct server *server, struct store_local *local, const bool *granules,
                           uint64_t *cursor, uint64_t *dropped)
{
    static uint8_t names[SWEEP_BYTES]; /* only the control thread uses it */
    struct sweeping s = {.server = server,
                         .joined = server->joined,
                         .granule_slots = SLOTS / server->handover->granules,
                         .granules = granules,
                         .names = names};
    uint64_t next = store_scan(server->store, STORE_ALL_DATABASES, *cursor, SWEEP_LOOK, long_ago, gather, &s);

    if (s.has_last_copy) {
        set_swept_aside(server);
        return PART_LATER;
    }
    if (s.keys > 0 && !drop_gathered(server, local, &s))
        return PART_LATER;
    *dropped += s.keys;
    if (s.full) /* search the same part again, because it has more keys than fit into `names` */
        return PART_MORE;
    *cursor = next;
    return next == 0 ? PART_LAST : PART_MORE;
}

static bool is_swept(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    const struct handover *h = arg;

    (void)db;
    return note->party == PEER_TAKE && h->swept[slot_of_key(name) / (SLOTS / h->granules)];
}

/* Another node has inherited the key while it was at the joint node. */
static bool has_other_home(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    struct server *server = arg;
    const struct routes *r = atomic_load(&server->routes); /* only this thread replaces the routes */
    unsigned g = routes_granule(r, slot_of_key(name));

    (void)db;
    (void)note;
    return server->handover->swept[g] && r->view->holder[g] != NOBODY && r->view->holder[g] != r->self;
}

/* Drops the frozen items that no other node has confirmed. Returns false if it has to be called again. */
static bool drop_frozen(struct server *server, struct store_local *local)
{
    if (notes_count(server->notes, NOTE_FROZEN) + notes_count(server->notes, NOTE_AWAY) == 0)
        return true;
    if (!gate_visit_soon(server->gate))
        return false;
    freezer_drop_some(server, local, is_swept, server->handover);
    freezer_forget_stays(server, local, has_other_home, server);
    gate_depart(server->gate);
    return true;
}

static bool is_in_the_way(void *arg, struct slice name)
{
    const struct handover *h = arg;

    return h->has_guests[slot_of_key(name) / (SLOTS / h->granules)];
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
    joined_dismiss(server->joined, is_in_the_way, h, &names);
    for (struct slice list = {names.data, names.len}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(server->store, db, name);

        hosting_put_away(server, local, &key);
        joined_forget(server->joined, db, name);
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
        log_event(LOG_LEVEL_NOTICE, "leftovers_dropped", "granules=%u keys=%llu", granules,
                  (unsigned long long)keys);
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
        h->leftovers_len -= h->leftovers[g];
        h->leftovers[g] = h->closed[g] = h->swept[g] = h->is_set_aside[g] = false;
    }
    h->swept_len = 0;
    return opens;
}

static bool is_in_sweep(void *arg, struct slice name)
{
    const struct handover *h = arg;

    return h->swept[slot_of_key(name) / (SLOTS / h->granules)];
}

/* Chooses the granules to sweep. Those that this node is about to serve come first. If no node serves a
 * granule now, and this node may serve its items again, they stay. */
static void begin_sweep(struct server *server, bool all)
{
    struct handover *h = server->handover;
    const struct routes *r = atomic_load(&server->routes); /* only this thread replaces the routes */

    h->sweep_at = h->sweep_dropped = 0;
    for (unsigned g = 0; g < h->granules; g++) {
        bool waits = h->items[g] != 0 && r->holders[g] == ROUTE_NOBODY;

        h->swept[g] = h->closed_len > 0 ? h->closed[g] : all && h->leftovers[g] && !waits;
        h->swept_len += h->swept[g];
        if (h->swept[g])
            h->items[g] = 0;
    }
    if (h->swept_len > 0)
        joined_outdate(server->joined, is_in_sweep, h);
}

enum sweep_result handover_sweep(struct server *server, struct store_local *local, bool all)
{
    struct handover *h = server->handover;
    enum part part = PART_MORE;

    prolong_stretch(server);
    stretch_keep(server);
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
        part = drop_some(server, local, h->swept, &h->sweep_at, &h->sweep_dropped);
    if (part != PART_LAST || !drop_frozen(server, local))
        return SWEEP_MORE;
    log_dropped(h->swept_len, h->sweep_dropped);
    return forget_swept(h) ? SWEEP_OPENS : SWEEP_MORE;
}

bool handover_has_old_items(const struct server *server, unsigned granule)
{
    return server->handover->closed[granule];
}

/* ---- before and after new routes ---- */

/* This node is about to serve slots of which it had some keys as the joint node. Their home may have given
 * them up, so they are deleted like old items. */
static void mark_guests(struct server *server, const struct routes *before, const struct routes *next)
{
    struct handover *h = server->handover;

    for (unsigned slot = 0; slot < SLOTS; slot++) {
        unsigned g = routes_granule(next, slot);

        if (routes_holder(next, slot) != ROUTE_HERE ||
            (before != NULL && routes_holder(before, slot) == ROUTE_HERE) ||
            !joined_in_slot(server->joined, slot))
            continue;
        h->leftovers_len += !h->leftovers[g];
        h->leftovers[g] = true;
        h->items[g] = 0;
        h->losses[g] = NO_FAILOVER;
    }
    joint_forget(server, next);
}

/* No other node has served these granules since this node did. So their items are still valid, and are
 * kept. */
static void keep_own(struct handover *h, const struct routes *next)
{
    for (unsigned g = 0; g < h->granules; g++) {
        if (!h->leftovers[g] || h->items[g] == 0 || h->items[g] != next->items[g] ||
            next->holders[g] != ROUTE_HERE)
            continue;
        h->leftovers[g] = false;
        h->leftovers_len--;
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
 * So the granule is closed until put_guests_away() has run. */
static void close_for_guests(struct server *server, struct routes *next)
{
    struct handover *h = server->handover;

    joined_dismiss(server->joined, note_if_here, &(struct arriving){next, h->has_guests}, NULL);
    if (memchr(h->has_guests, 1, h->granules) != NULL)
        routes_close(next, h->has_guests);
}

void handover_recall(struct server *server, const uint32_t *items, unsigned granules)
{
    struct handover *h = server->handover;

    h->granules = h->leftovers_len = granules;
    for (unsigned g = 0; g < granules; g++) {
        h->leftovers[g] = true;
        h->items[g] = items[g];
        h->losses[g] = NO_FAILOVER;
    }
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
    for (unsigned g = 0; g < h->granules; g++) {
        if (next->source[g] == SOURCE_AWAITED && (before == NULL || before->source[g] != SOURCE_AWAITED)) {
            h->awaited_ms[g] = clock_ticks_ms();
            move_doubt_all(server); /* the giver's heir may still have their items */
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
            some |= slots[slot] = before->view->slot_holder[slot] == m ||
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
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        unsigned g = routes_granule(now, slot);

        if (routes_holder(before, slot) != ROUTE_HERE || routes_holder(now, slot) == ROUTE_HERE)
            continue;
        some = true;
        h->leftovers_len += !h->leftovers[g];
        h->leftovers[g] = true;
        h->items[g] = before->items[g];
        h->losses[g] = losses_to_compare(server, before, g);
    }
    note_share(server, before, now);
    if (some)
        herd_flushed(server, CHANGES_ALL_DATABASES);
}
