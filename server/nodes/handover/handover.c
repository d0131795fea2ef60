/* handover.c - pulls items from the node that served a granule before. handover_give.c is the other side.
 *
 * Worker 0 does the background work. It makes rounds for each source: a round first pulls the unevictable
 * items (store/eviction/moved.h), then the used ones, and then all others. If a round has left out no key, it
 * closes the granules that had this source when the round began. */
#include "server/nodes/handover/handover.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cluster/slot.h"
#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/base/pages.h"
#include "server/core/changes.h"
#include "server/core/state.h"
#include "server/herd/moves/moving_loads.h"
#include "server/nodes/control/control.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/nodes/handover/wire_item.h"
#include "server/nodes/loss/losses.h"
#include "server/nodes/remote/ask/rule_news.h"
#include "server/push/park.h"
#include "server/nodes/remote/link/link.h"
#include "server/store/eviction/overdraft.h"
#include "server/store/eviction/moved.h"
#include "server/journal/core/standby_records.h"
#include "server/nodes/handover/retention.h"
#include "server/nodes/handover/hidden.h"
#include "cluster/cluster.h"

enum {
    PAGE_KEYS = 128, /* a page of the background work has about this many names */
    TAKE_MS = 40,    /* see pace() for these two */
    SMALL_TAKE_BYTES = 16 * 1024,
    PAGE_REST_MS = 100,   /* pause after a page whose keys have found no room */
    ROUND_REST_MS = 500,  /* pause after a round with such a page */
    NARROW_FIRST = 16,    /* granules, see narrow() */
    KEEP_DROPS_MS = 5000, /* how long the store remembers drops of groups after the last item was expected */
    LOOK_MS = 50,         /* between two checks of a key that could not be pulled */
    TAKE_BODY = 128 * 1024,
    BODY_MAX = 2 + 3 + STORE_KEY_MAX > TAKE_BODY ? 3 * STORE_KEY_MAX : TAKE_BODY,
};

bool handover_init(struct server *server)
{
    struct handover *h = pages_reserve_struct(sizeof *h); /* most of its tables are never touched */

    if (h == NULL || (h->pulls = pulls_new()) == NULL || (h->moves = moves_new()) == NULL ||
        (h->unpacker = unpacker_new()) == NULL) {
        if (h != NULL) {
            pulls_free(&h->pulls);
            moves_free(&h->moves);
            pages_release(h, sizeof *h);
        }
        return false;
    }
    server->handover = h;
    return !server->options.cluster_enabled ||
           (h->void_source = calloc(STORE_DATABASES_MAX, sizeof *h->void_source)) != NULL;
}

bool handover_init_standby(struct server *server)
{
    struct handover *h = server->handover;

    if ((h->hidden = calloc(1, sizeof *h->hidden)) == NULL)
        return false;
    pthread_mutex_init(&h->hidden->lock, NULL);
    return (h->retention = retention_new()) != NULL;
}

void handover_free(struct server *server)
{
    struct handover *h = server->handover;

    server->handover = NULL;
    if (h == NULL)
        return;
    while (h->rounds != NULL) {
        struct round *r = h->rounds;

        h->rounds = r->next;
        out_free(&r->page);
        free(r);
    }
    free(h->void_source);
    free(h->hidden);
    retention_free(&h->retention);
    unpacker_free(&h->unpacker);
    moves_free(&h->moves);
    pulls_free(&h->pulls);
    pages_release(h, sizeof *h);
}

/* With the option standby, a granule keeps its source while its lease has lapsed. Items that are on their way
 * are still stored then, but no more are asked for. */
static bool has_source(const struct handover *h, const struct routes *r, uint8_t db, unsigned granule)
{
    return r->source[granule] != NOBODY &&
           !atomic_load_explicit(&h->void_source[db][granule], memory_order_relaxed);
}

static uint16_t source_of(const struct handover *h, const struct routes *r, uint8_t db, struct slice name)
{
    unsigned granule = routes_granule(r, slot_of_key(name));

    return r->holders[granule] == ROUTE_HERE && has_source(h, r, db, granule) ? r->source[granule] : NOBODY;
}

/* Arriving items check `void_source` while their shard is locked. The flush also locks the shard, after
 * this function has run. So an item either arrives before the flush and is flushed, or is refused. */
void handover_flush(struct server *server, int db)
{
    struct handover *h = server->handover;

    for (int d = 0; d < STORE_DATABASES_MAX && h->void_source != NULL; d++) {
        for (unsigned g = 0; g < GRANULES_DEFAULT && (d == db || db == CHANGES_ALL_DATABASES); g++)
            atomic_store_explicit(&h->void_source[d][g], true, memory_order_relaxed);
    }
}

/* Returns the id of the key in `pulls` for this handover. */
static uint64_t pull_id(const struct worker *w, const struct key *key)
{
    unsigned slot = slot_of_key(key_slice(key));
    unsigned granule = routes_granule(w->routes.routes, slot);
    uint64_t gained = atomic_load_explicit(&w->server->handover->gained[granule], memory_order_relaxed);

    return key->hash + (gained << 8 | key->db) * UINT64_C(0x9e3779b97f4a7c15);
}

/* Returns true if there is anything with this key: a value, an expired one in its grace, or a lease. */
static bool is_here(struct exec *x, const struct key *key)
{
    struct store_peek peek;

    return store_look(x->store, x->local, key, x->now, false, &peek) != PEEK_MISS || peek.herded;
}

/* The source may still have a retained item of such a key. */
static bool has_arrived(const struct worker *w, const struct key *key)
{
    return notes_get(w->server->notes, NOTE_ARRIVED, key, NULL);
}

bool handover_has_had(struct worker *w, const struct key *key)
{
    const struct handover *h = w->server->handover;
    unsigned granule = routes_granule(w->routes.routes, slot_of_key(key_slice(key)));

    return has_arrived(w, key) || pulls_is_settled(h->pulls, pull_id(w, key)) ||
           atomic_load(&h->void_source[key->db][granule]);
}

/* Returns true if the item of this key is not at the source. If a replica here has it, brings it. */
static bool needs_no_pull(struct worker *w, const struct key *key, uint16_t source)
{
    if (is_here(&w->exec, key))
        return true;
    if (w->server->notes == NULL)
        return false;
    hooks.bring_copy(w, key);
    if (source == w->routes.routes->self || is_here(&w->exec, key))
        return true;
    if (!has_arrived(w, key))
        return false;
    /* The note comes before the item. This waits for the lock under which another worker stores both. */
    (void)pulls_is_settled(w->server->handover->pulls, pull_id(w, key));
    return true;
}

/* From now on, this node serves the key without its item. After a failover, the standby must not pull that
 * item either. */
static void give_up(struct worker *w, const struct key *key, uint64_t id)
{
    hooks.spoils_source(w->server, routes_granule(w->routes.routes, slot_of_key(key_slice(key))));
    loads_note_lost(w, key);
    pulls_settle(w->server->handover->pulls, id);
    hooks.bring_copy(w, key); /* waits for a worker that is just bringing it */
}

static unsigned granule_of_key(const struct worker *w, const struct key *key)
{
    return routes_granule(w->routes.routes, slot_of_key(key_slice(key)));
}

/* Call it before a key that needs no pull is changed. A read that has missed may have left a lease. The key
 * then seems to have arrived, but its old item could still come and undo a delete. */
static void refuse_missed_item(struct worker *w, const struct key *key)
{
    const struct handover *h = w->server->handover;
    unsigned granule = granule_of_key(w, key);

    if (h->missed[granule] == h->gained[granule] && !store_keeps(w->server->store, key->db, key_slice(key)) &&
        !handover_has_had(w, key))
        give_up(w, key, pull_id(w, key));
}

/* ---- pulling items ---- */

/* The keys of one TAKE that is under way. */
struct taking {
    struct worker *worker;
    struct round *round; /* the background work to which it belongs, or NULL */
    /* number of the latest drop of a group that all nodes knew before the TAKE was sent */
    uint64_t settled;
    struct note note; /* for the keys that the source has retained */
    size_t bytes;     /* of its answer */
    instant began;
    bool left_some, lacked_room; /* like in struct round */
    uint16_t len;
    struct taken {
        uint64_t hash, id;
        uint8_t db;
    } keys[];
};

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

    if (has_source(h, w->routes.routes, key.db, granule) && pull_id(w, &key) == a->id &&
        note_arrival(w, &key, a) &&
        move_store_item(w, a->wire_item, a->settled, &h->void_source[key.db][granule]))
        counter_add(&w->counters, handover_taken, 1);
    else
        counter_add(&w->counters, handover_lost, 1);
    if (a->wire_item->trip.is_noted &&
        routes_holder(w->routes.routes, slot_of_key(a->wire_item->key)) != ROUTE_HERE)
        move_doubt_all(w->server); /* this node's standby may pull the item */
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

/* Stores a collection that the thread of unpacker.c has finished, within a batch. */
static void store_unpacked(struct worker *w, struct unpacked *p)
{
    struct arrival arrival = {w, p->id, p->settled, &p->wire_item, {0}};
    bool valid = p->status == STORE_OK;

    wire_item_age(&p->wire_item, since(w->now, p->now));
    if (!valid) {
        counter_add(&w->counters, handover_lost, 1);
        losses_add_key(control_losses(w->server), p->wire_item.db, p->wire_item.key);
        wire_item_note_lost(w->server->store, &p->wire_item, p->status, w->now, &w->log);
    }
    pulls_end(w->server->handover->pulls, w->server, p->id, true, valid ? store_arrival : NULL, &arrival);
    unpacker_stored(w->server->handover->unpacker, p);
    unpacked_free(&p);
}

/* Between two batches. */
static void store_all_unpacked(struct worker *w)
{
    struct unpacked *p;

    if (!unpacker_has_some(w->server->handover->unpacker))
        return;
    gate_enter(w->server->gate, w->index); /* first, because a script may wait for one of the collections */
    routes_enter(w->server, &w->routes);
    while ((p = unpacker_next(w->server->handover->unpacker)) != NULL)
        store_unpacked(w, p);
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

static void round_took(struct round *r, const struct taking *t);

static void end_taking(void *arg)
{
    struct taking *t = arg;

    if (t->round != NULL)
        round_took(t->round, t);
    free(t);
}

struct take_body {
    uint8_t *bytes;
    size_t len, cap;
};

static bool body_add(struct take_body *b, uint8_t db, struct slice name)
{
    if (b->len + KEY_NAME_HEAD + name.len > b->cap)
        return false;
    b->len = (size_t)(key_name_put(b->bytes + b->len, db, name) - b->bytes);
    return true;
}

/* Sends a TAKE and takes over `t`. Returns false if it could not be sent; `t` then still belongs to the
 * caller. */
static bool send_take(struct taking *t, uint16_t source, struct take_body *body, enum move_urge urge)
{
    struct move_options options = {
        .kind = PEER_TAKE, .urge = urge, .store = store_taken, .done = end_taking, .arg = t};

    t->settled = store_settled_drops(t->worker->server->store);
    number_put(body->bytes, t->len, 2);
    t->note.party = node_id_mark(&t->worker->routes.routes->view->members[source].id);
    t->note.number = move_begin(t->worker, source, (struct slice){body->bytes, body->len}, &options);
    return t->note.number != 0;
}

static void not_sent(struct taking *t)
{
    if (t->round != NULL)
        t->round->left_some = true;
    for (uint16_t i = 0; i < t->len; i++)
        pulls_drop(t->worker->server->handover->pulls, t->keys[i].id);
    free(t);
}

/* Pulls one key for which a request waits. */
static void take_one(struct exec *x, const struct key *key, uint64_t id, uint16_t source)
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
    CHECK(body_add(&body, key->db, key_slice(key)));
    if (!send_take(t, source, &body, x->alone ? URGE_UTMOST : URGE_REQUEST))
        not_sent(t);
}

static bool is_unreachable(struct worker *w, uint16_t member)
{
    const struct routes *r = w->routes.routes;

    return member != r->self && (link_is_bad(links_find(w->links, member)) ||
                                 !control_is_alive(w->server->control, &r->view->members[member].id));
}

/* Most pulls end within a round trip, and need no pings. */
static bool has_poor_path(const struct exec *x, uint16_t source)
{
    struct link *l;

    if (source == x->worker->routes.routes->self ||
        (since(x->steady, wait_budget_began(x)).ms < CONTROL_PING_MS && !wait_budget_is_charged(x)))
        return false;
    return (l = links_find(x->worker->links, source)) != NULL &&
           link_path_is_poor(link_path_look(l, x->steady), x->steady);
}

/* Returns true if the request does not wait any longer for a donor that has failed or cannot be reached.
 * The standby of a failed donor offers its items within 1.5 leases. The longer wait for the donor itself must
 * not hold up the cache. */
static bool is_donor_overdue(struct exec *x, const struct key *key, uint16_t source, bool reads)
{
    bool is_kept = store_keeps(x->store, key->db, key_slice(key));
    instant began = wait_budget_began(x);
    span hold = {option_live(x->options, cluster_hold_ms)};
    int64_t absent_ms;

    if (source != SOURCE_AWAITED && !is_unreachable(x->worker, source))
        return reads && !is_kept && has_poor_path(x, source) && !wait_budget_allows(x, began, hold);
    if (reads && !is_kept && !wait_budget_allows(x, began, hold))
        return true;
    if (source != SOURCE_AWAITED)
        return wait_budget_is_spent(x);
    absent_ms = clock_ticks_ms() - x->server->handover->awaited_ms[granule_of_key(x->worker, key)];
    return absent_ms >= (int64_t)x->server->options.cluster_lease_ms * 3 / 2 &&
           (!is_kept ||
            !wait_budget_allows(x, began, (span){option_live(x->options, cluster_forward_timeout)}));
}

/* A write that has timed out gives up the old value, unless that may be an unevictable item. Only the source
 * knows whether the item has a TTL. No request goes on without a kept key, not even a read. */
static enum handover_key stop_waiting(struct exec *x, const struct key *key, uint64_t id, bool reads,
                                      bool is_late)
{
    struct handover *h = x->server->handover;
    unsigned granule = granule_of_key(x->worker, key);

    if (store_keeps(x->store, key->db, key_slice(key)))
        return HANDOVER_LATE;
    if (is_late && !reads && store_is_unevictable(x->store, key->db, key_slice(key), false))
        return HANDOVER_LATE;
    if (!is_late || !reads)
        give_up(x->worker, key, id);
    else
        h->missed[granule] = h->gained[granule];
    return HANDOVER_HERE;
}

enum handover_key handover_look_for(struct exec *x, struct slice name, bool reads)
{
    struct handover *h = x->server->handover;
    uint16_t source = source_of(h, x->worker->routes.routes, x->db, name);
    bool is_late = exec_outcome(x) == PARK_TIMED_OUT || exec_outcome(x) == PARK_UNBLOCKED;
    struct key key;
    uint64_t id;

    if (source == NOBODY)
        return HANDOVER_HERE;
    key = store_key_in(x->store, x->db, name);
    if (needs_no_pull(x->worker, &key, source)) {
        if (!reads)
            refuse_missed_item(x->worker, &key);
        return HANDOVER_HERE;
    }
    id = pull_id(x->worker, &key);
    if (pulls_is_settled(h->pulls, id))
        return HANDOVER_HERE;
    if (move_lacks_room(x->worker, key.hash))
        return HANDOVER_NO_ROOM;
    is_late = is_late || is_donor_overdue(x, &key, source, reads);
    if (is_late &&
        (source == SOURCE_AWAITED || is_unreachable(x->worker, source) || has_poor_path(x, source)))
        wait_budget_charge(x, wait_budget_began(x));
    if (!exec_may_park(x) || is_late)
        return stop_waiting(x, &key, id, reads, is_late);
    if (source == SOURCE_AWAITED)
        return HANDOVER_COMES;
    switch (pulls_begin(h->pulls, id, address_of(x->session))) {
    case PULLS_SETTLED: return HANDOVER_HERE;
    case PULLS_UNDER_WAY: return HANDOVER_COMES;
    case PULLS_YOURS: take_one(x, &key, id, source); return HANDOVER_COMES;
    case PULLS_NO_MEMORY: break;
    }
    return stop_waiting(x, &key, id, reads, false);
}

bool handover_source_works(struct worker *w, struct slice name)
{
    uint16_t source = source_of(w->server->handover, w->routes.routes, w->exec.db, name);

    return source == NOBODY || source == w->routes.routes->self || source == SOURCE_AWAITED ||
           links_work(w->links, source);
}

bool handover_is_settled(struct worker *w, const struct key *key)
{
    struct handover *h = w->server->handover;
    uint16_t source = source_of(h, w->routes.routes, key->db, key_slice(key));
    uint64_t id;

    if (source == NOBODY)
        return true;
    if (needs_no_pull(w, key, source)) {
        refuse_missed_item(w, key);
        return true;
    }
    id = pull_id(w, key);
    if (source == SOURCE_AWAITED)
        return pulls_is_settled(h->pulls, id);
    switch (pulls_begin(h->pulls, id, 0)) {
    case PULLS_SETTLED: return true;
    case PULLS_YOURS: take_one(&w->exec, key, id, source); break;
    case PULLS_UNDER_WAY:
    case PULLS_NO_MEMORY: break;
    }
    return false;
}

bool handover_settle_now(struct worker *w, const struct key *key, int64_t most_ms)
{
    static const struct timespec pause = {.tv_nsec = 200 * 1000};
    struct handover *h = w->server->handover;
    int64_t until = clock_ticks_ms() + most_ms, left;

    CHECK(w->exec.alone);
    while (!handover_is_settled(w, key)) {
        uint64_t move = move_that_brings(w, PEER_TAKE, key);
        struct unpacked *p;

        if ((left = until - clock_ticks_ms()) <= 0 || (move != 0 && !move_await(w, move, left)))
            return false;
        if (move == 0 && (p = unpacker_next(h->unpacker)) != NULL)
            store_unpacked(w, p);
        else if (move == 0)
            nanosleep(&pause, NULL);
    }
    return true;
}

void handover_park(struct exec *x, span most)
{
    if (exec_outcome(x) == PARK_FRESH)
        counter_add(x->counters, handover_waits, 1);
    exec_park_look(x, most, after(x->steady, (span){LOOK_MS}));
    x->session->waits_for = "another-node";
}

/* ---- in the background ---- */

static void round_go_on(struct worker *w, struct round *r);

/* Returns the state of the transfer from this node. Creates it if there is none. */
static struct round *round_of(struct handover *h, const struct node_id *id)
{
    struct round *r;

    for (r = h->rounds; r != NULL; r = r->next) {
        if (node_id_compare(&r->source, id) == 0)
            return r;
    }
    if ((r = calloc(1, sizeof *r)) == NULL)
        return NULL;
    r->source = *id;
    r->take_keys = 1;
    r->next = h->rounds;
    h->rounds = r;
    return r;
}

/* A granule can move on only when all its items have arrived. If this node has no room for all granules, it
 * would keep them for ever, and could not even stop. So it pulls only a few of those that should move on,
 * with the whole overdraft. When they have gone, there is room for more. Returns false if there are none. */
static bool narrow(struct round *r, const struct routes *routes)
{
    bool goes[GRANULES_MAX];
    unsigned count = 0;

    for (unsigned g = 0; g < routes->view->rules.granules; g++) {
        uint16_t owner = routes->view->owner[g];

        goes[g] = r->gained[g] != 0 && owner != routes->self && owner != NOBODY && count < r->width;
        count += goes[g];
    }
    for (unsigned g = 0; count > 0 && g < routes->view->rules.granules; g++)
        r->gained[g] = goes[g] ? r->gained[g] : 0;
    return count > 0;
}

static void round_begin(struct handover *h, struct round *r, const struct routes *routes, uint16_t source)
{
    r->running = true;
    r->left_some = r->lacked_room = false;
    r->cursor = 0;
    out_free(&r->page);
    r->page_done = 0;
    for (unsigned g = 0; g < routes->view->rules.granules; g++) {
        uint32_t gained = atomic_load_explicit(&h->gained[g], memory_order_relaxed);

        r->gained[g] = routes->source[g] == source && atomic_load(&h->pulled[g]) != gained ? gained : 0;
    }
    if (!(r->is_narrow = narrow(r, routes)))
        r->width = 0;
    r->pass = store_has_both_kinds(r->worker->server->store) ? PASS_UNEVICTABLE : PASS_USED;
}

/* The TAKE of a request may be slower than the whole round, and after the granule is closed, its item would
 * be thrown away. The source also drops its retained items then, so this node's standby must have them
 * first. */
static bool has_all_items(struct worker *w, struct round *r)
{
    if (!pulls_ended_until(w->server->handover->pulls, r->last_pull))
        return false;
    if (w->server->notes == NULL)
        return true;
    if (r->last_move == UINT64_MAX)
        r->last_move = move_last_number(w->server);
    return move_has_committed(w->server, &r->source, r->last_move) && !routes_are_void(w->server, &w->routes);
}

/* Closes the granules that had this source during the whole round, because the source has no more items of
 * them. */
static void round_close(struct worker *w, struct round *r, uint16_t source)
{
    const struct routes *routes = w->routes.routes;
    struct handover *h = w->server->handover;

    if (!has_all_items(w, r))
        return; /* handover_tick() tries again */
    r->closing = false;
    for (unsigned g = 0; g < routes->view->rules.granules; g++) {
        uint32_t gained = atomic_load_explicit(&h->gained[g], memory_order_relaxed);

        if (routes->source[g] != source || routes->holders[g] != ROUTE_HERE ||
            (r->gained[g] != gained && atomic_load(&h->pulled[g]) != gained))
            continue;
        atomic_store(&h->pulled[g], gained);
        control_pulled(w->server->control, (uint16_t)g);
    }
}

static void round_end(struct worker *w, struct round *r, uint16_t source)
{
    r->running = false;
    if (r->lacked_room) {
        r->width = r->is_narrow ? (r->width + 1) / 2 : NARROW_FIRST;
        r->rests_until_ms = w->ticks_ms + ROUND_REST_MS;
    } else if (!r->is_narrow) {
        r->width = 0;
    } else if (!r->left_some && r->width < GRANULES_MAX) {
        r->width *= 2;
    }
    if (r->left_some)
        return; /* another round will follow */
    r->closing = true;
    r->last_pull = pulls_serial(w->server->handover->pulls);
    r->last_move = UINT64_MAX;
    round_close(w, r, source);
}

static void round_rest(struct round *r)
{
    r->left_some = r->lacked_room = true;
    r->rests_until_ms = r->worker->ticks_ms + PAGE_REST_MS;
}

/* Pulls the next keys of the page that are still missing here. Returns true if a TAKE was sent. Otherwise the
 * page is finished. */
static bool take_part(struct worker *w, struct round *r, uint16_t source)
{
    struct handover *h = w->server->handover;
    struct slice page = {r->page.data + r->page_done, r->page.len - r->page_done};
    struct taking *t = malloc(sizeof *t + r->take_keys * sizeof t->keys[0]);
    uint8_t *bytes = malloc(BODY_MAX);
    struct take_body body = {bytes, 2, BODY_MAX};
    bool sent = false;

    if (t == NULL || bytes == NULL) {
        free(t);
        free(bytes);
        r->left_some = true;
        return false;
    }
    *t = (struct taking){.worker = w, .round = r, .began = w->steady};
    while (t->len < r->take_keys) {
        uint8_t db;
        struct slice name;
        struct key key;
        uint64_t id;
        unsigned g;
        enum pulls_answer pull;

        if (!key_name_cut(&page, &db, &name))
            break;
        key = store_key_in(w->server->store, db, name);
        id = pull_id(w, &key);
        g = routes_granule(w->routes.routes, slot_of_key(name));
        r->left_some |= r->gained[g] != 0 && w->routes.routes->holders[g] != ROUTE_HERE;
        if (source_of(h, w->routes.routes, db, name) != source || needs_no_pull(w, &key, source) ||
            (r->is_narrow && r->gained[g] == 0))
            continue;
        pull = pulls_begin(h->pulls, id, 0);
        r->left_some |= pull == PULLS_UNDER_WAY || pull == PULLS_NO_MEMORY;
        if (pull != PULLS_YOURS)
            continue;
        t->keys[t->len++] = (struct taken){key.hash, id, db};
        if (!body_add(&body, db, name)) {
            t->len--;
            r->left_some = true;
            pulls_end(h->pulls, w->server, id, false, NULL, NULL);
            break;
        }
    }
    r->page_done = r->page.len - page.len;
    if (t->len == 0)
        free(t);
    else if (!(sent = send_take(t, source, &body, r->is_narrow ? URGE_UTMOST : URGE_BACKGROUND)))
        not_sent(t);
    free(bytes);
    return sent;
}

static void take_page(struct worker *w, struct round *r)
{
    uint16_t source;

    gate_enter(w->server->gate, w->index);
    routes_enter(w->server, &w->routes);
    source = view_find(w->routes.routes->view, &r->source);
    if (source == NOBODY)
        r->running = false;
    else
        r->asking = take_part(w, r, source);
    routes_leave(&w->routes);
    gate_leave(w->server->gate, w->index);
    if (!r->asking || r->page_done == r->page.len) {
        out_free(&r->page);
        r->page_done = 0;
    }
}

/* Handles a page with the names of keys that are still at another node, and asks for these items. */
static void on_page(void *arg, struct call *call, const struct call_answer *answer)
{
    struct paging *p = arg;
    struct worker *w = p->worker;
    struct round *r = p->round;
    struct slice page = answer->bytes;
    unsigned keys;

    (void)call;
    free(p);
    r->asking = false;
    if (answer->end != CALL_ANSWERED || !page_open(&page, &r->cursor, &keys)) {
        r->running = false; /* the next round begins from the start */
        return;
    }
    r->page_last = r->cursor == 0;
    if (keys > 0)
        out_append(&r->page, page.data, page.len);
    if (r->page.failed) {
        r->left_some = true;
        out_free(&r->page);
    }
    if (r->page.len > 0)
        take_page(w, r);
    if (!r->asking && r->running)
        round_go_on(w, r);
}

/* All other answers on the link wait behind that of a TAKE, also the grants of a joint node. So a TAKE should
 * need only TAKE_MS longer than the smallest one, whose time is that of the network and the source's
 * standby. */
static void pace(struct round *r, const struct taking *t)
{
    int64_t took_ms = since(r->worker->steady, t->began).ms, more_ms;

    if (t->bytes <= SMALL_TAKE_BYTES || r->take_keys == 1 || took_ms < r->least_ms)
        r->least_ms = took_ms;
    more_ms = took_ms - r->least_ms;
    if (more_ms > TAKE_MS)
        r->take_keys = 1 + (unsigned)((t->len - 1) * TAKE_MS / more_ms);
    else if (t->len == r->take_keys)
        r->take_keys += more_ms <= TAKE_MS / 2 ? t->len : 1;
}

/* A TAKE of the background work has ended. */
static void round_took(struct round *r, const struct taking *t)
{
    struct worker *w = r->worker;
    struct handover *h = w->server->handover;

    r->asking = false;
    r->left_some |= t->left_some;
    if (t->bytes > 0)
        pace(r, t);
    if (t->lacked_room)
        round_rest(r);
    h->bytes_ahead += t->bytes;
    /* within a script, this is left to handover_tick() */
    if (!w->exec.alone && h->bytes_ahead < rate_burst(w) && !unpacker_is_busy(h->unpacker))
        round_go_on(w, r);
}

static bool ask_for_page(struct worker *w, struct round *r, uint16_t source)
{
    const struct routes *routes = w->routes.routes;
    struct paging *p = malloc(sizeof *p);
    uint8_t body[PAGE_ASK + PAGE_EXPECTS];
    bool expects = rule_news_standby_of(w->server, &routes->view->members[source]) == PEER_HAS_STANDBY;
    struct call_options options = {.kind = PEER_BATCH,
                                   .max_wait_ms =
                                       (uint32_t)option_live(w->exec.options, cluster_forward_timeout),
                                   .done = on_page,
                                   .arg = p};

    if (p == NULL)
        return false;
    *p = (struct paging){w, r};
    page_ask(body, r->cursor, r->pass, PAGE_KEYS);
    page_expect(body + PAGE_ASK, r, routes, source);
    if (call_message(w, source, (struct slice){body, expects ? sizeof body : PAGE_ASK}, &options) != NULL)
        return true;
    free(p);
    return false;
}

/* Continues a round: pulls more keys of its page, asks for the next page, begins the next pass, or ends the
 * round. */
static void round_go_on(struct worker *w, struct round *r)
{
    uint16_t source;
    bool over = false;

    if (w->links == NULL || w->ticks_ms < r->rests_until_ms) /* no links: the worker is ending */
        return;
    if (r->page.len > 0)
        take_page(w, r);
    if (r->asking || !r->running || w->ticks_ms < r->rests_until_ms)
        return;
    routes_enter(w->server, &w->routes);
    source = view_find(w->routes.routes->view, &r->source);
    if (source != NOBODY && r->page_last) {
        r->page_last = false;
        over = r->pass == PASS_ALL;
        r->pass = r->pass == PASS_UNEVICTABLE ? PASS_USED : PASS_ALL;
    }
    if (over)
        round_end(w, r, source);
    if (source == NOBODY)
        r->running = false;
    if (r->running)
        r->asking = ask_for_page(w, r, source);
    routes_leave(&w->routes);
}

void handover_tick(struct worker *w)
{
    struct handover *h = w->server->handover;
    const struct routes *routes;
    int64_t passed;
    uint64_t rate;

    if (w->index != 0 || h == NULL)
        return;
    store_all_unpacked(w);
    passed = w->ticks_ms - h->refilled_ms;
    rate = option_live(w->exec.options, cluster_handover_rate);
    h->refilled_ms = w->ticks_ms;
    if (rate == 0 || (uint64_t)passed * rate / 1000 >= h->bytes_ahead)
        h->bytes_ahead = 0;
    else
        h->bytes_ahead -= (uint64_t)passed * rate / 1000;
    routes_enter(w->server, &w->routes);
    routes = w->routes.routes;
    if (h->gives_up && (routes == NULL || !routes->pulls)) {
        pulls_forget(h->pulls);
        move_forget_fence_counts(w->server);
        h->gives_up = false;
    }
    h->gives_up |= routes != NULL && routes->pulls;
    if (routes != NULL && routes->pulls)
        store_keep_drops(w->server->store, (span){KEEP_DROPS_MS});
    for (struct round *r = h->rounds; routes != NULL && routes->pulls && r != NULL; r = r->next) {
        uint16_t source = view_find(routes->view, &r->source);

        if (r->closing && source != NOBODY)
            round_close(w, r, source);
    }
    for (unsigned g = 0; routes != NULL && routes->pulls && g < routes->view->rules.granules; g++) {
        uint16_t source = routes->source[g];
        struct round *r = source == NOBODY || source == SOURCE_AWAITED || source == routes->self ||
                                  routes->holders[g] != ROUTE_HERE
                              ? NULL
                              : round_of(h, &routes->view->members[source].id);

        if (r == NULL)
            continue;
        r->worker = w;
        if (!r->closing && !r->running && !r->asking && w->ticks_ms >= r->rests_until_ms &&
            rule_news_has_compared(w->server, &routes->view->members[source]))
            round_begin(h, r, routes, source);
    }
    routes_leave(&w->routes);
    if (h->bytes_ahead >= rate_burst(w) || unpacker_is_busy(h->unpacker))
        return;
    for (struct round *r = h->rounds; r != NULL; r = r->next) {
        if (r->running && !r->asking)
            round_go_on(w, r);
    }
}
