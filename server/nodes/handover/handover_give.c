/* handover_give.c - gives the items of a granule to its new holder. */
#include <string.h>

#include "cluster/slot.h"
#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/core/hooks.h"
#include "server/core/node_question.h"
#include "server/herd/moves/moving_loads.h"
#include "server/nodes/handover/retention.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/nodes/handover/hidden.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/store/eviction/moved.h"
#include "server/store/visits.h"

enum {
    PAGE_KEYS_MAX = 1024,
    PAGE_BYTES = 64 * 1024,
    PAGE_SLOTS = 4096, /* number of slots of the store that are searched for one page */
    LOOK = 256,        /* number of slots that are searched while a shard is locked */
};

static_assert((int)KEY_NAME_MAX == (int)STORE_KEY_MAX, "key_names.h refuses longer ones");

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

/* The asking node may not know yet that this node has restarted. The items that it wants are then at the
 * standby of the previous process. */
static bool is_meant(const struct routes *r, uint64_t boots)
{
    return r->self == NOBODY || routes_boots(&r->view->members[r->self]) == boots;
}

/* After a failover, the asking node may know that it holds a granule before this node does. The list would
 * then lack the keys of that granule. */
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

/* Returns the replica from which the holder of this key pulls its items, or HIDDEN_NOBODY. */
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
        hooks.retain_copy(w, key);
    /* This node has got a guest later, as the joint node. So the asking node must not take it over. */
    if (is_offered ? !retention_has(server, key, PEER_TAKE)
                   : joint_keys_is_guest(server->joint_keys, key->db, key_slice(key)) ||
                         notes_get(server->notes, NOTE_GUEST, key, NULL))
        move_give_no_item(q, out, TAKEN_NONE);
    else if (is_offered)
        (void)move_give_retained(w, q, key, out, begun);
    else
        (void)move_give(w, q, key, out, begun);
}

enum peer_status handover_serve_take(struct worker *w, const struct node_question *q, struct out *out)
{
    struct slice body = q->body;
    const struct routes *r = w->routes.routes;
    size_t begun = out->len;
    unsigned keys;

    if (body.len < 2 || (q->terms != NULL && q->terms->retains && !is_meant(r, q->terms->host)))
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
    unsigned keys, max;
    size_t begun;
};

static bool is_in_pass(const struct listing *l, const struct scan_item *item)
{
    if (l->pass == PASS_UNEVICTABLE)
        return store_is_unevictable(l->server->store, item->db, item->key, item->expires.ms != 0);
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

static void list_name(struct listing *l, uint8_t db, struct slice name)
{
    out_commit(l->out, key_name_put(out_room(l->out, KEY_NAME_HEAD + name.len), db, name));
    l->keys++;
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
        (owner != HIDDEN_RETENTION && owner != offered_from(l->server, l->routes, item->key)))
        return;
    list_name(l, db, item->key);
}

/* The same for a key that a client is loading. The TAKE for it brings its loads. */
static void list_load(void *arg, uint8_t db, struct slice name)
{
    struct listing *l = arg;

    if (routes_holder(l->routes, slot_of_key(name)) == l->asker)
        list_name(l, db, name);
}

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
    l.max = (unsigned)number_get(body.data + 9, 2);
    if (l.max > PAGE_KEYS_MAX)
        l.max = PAGE_KEYS_MAX;
    out_append(out, head, sizeof head);
    VISITS_ARE_FREE(); /* the other node asks for a part of a scan */
    do {
        /* All keys of one search are listed, even if there are more than `max`, because the cursor cannot
         * point between them. */
        cursor = store_scan(w->server->store, STORE_ALL_DATABASES, cursor, l.max < LOOK ? l.max : LOOK,
                            long_ago, list, &l);
        looked += LOOK;
    } while (cursor != 0 && looked < PAGE_SLOTS && l.keys < l.max && out->len - l.begun < PAGE_BYTES);
    if (cursor == 0 && l.pass == PASS_ALL)
        loads_each_key(w, list_load, &l);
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
