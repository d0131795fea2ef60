/* handover.c - decides whether a request has to wait for an item of the node that served its granule before.
 * handover_take.c pulls the item, and handover_give.c is the other side. */
#include "server/nodes/handover/handover.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "cluster/slot.h"
#include "server/base/check.h"
#include "server/base/pages.h"
#include "server/core/changes.h"
#include "server/core/state.h"
#include "server/herd/moves/moving_loads.h"
#include "server/nodes/control/control.h"
#include "server/nodes/handover/handover_take.h"
#include "server/push/park.h"
#include "server/nodes/remote/link/link.h"
#include "server/store/eviction/moved.h"
#include "server/journal/core/standby_records.h"
#include "server/nodes/handover/retention.h"
#include "server/nodes/handover/hidden.h"
#include "cluster/cluster.h"

/* The time between two checks of a key that has not arrived. Most cache requests ping the donor then. */
enum { LOOK_MS = CONTROL_PING_MS };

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
    pthread_mutex_init(&h->gains.lock, NULL);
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

/* Arriving items check `void_source` while their shard is locked. The flush also locks the shard, after
 * this function has run. So an item either arrives before the flush and is flushed, or is refused. */
void handover_flush(struct server *server, int db)
{
    struct handover *h = server->handover;

    for (int d = 0; d < STORE_DATABASES_MAX && h->void_source != NULL; d++) {
        for (unsigned g = 0; g < GRANULES_DEFAULT && (d == db || db == CHANGES_ALL_DATABASES); g++)
            atomic_store_explicit(&h->void_source[d][g], true, memory_order_relaxed);
    }
    joint_keys_flush(server->joint_keys, db);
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

bool handover_needs_no_pull(struct worker *w, const struct key *key, uint16_t source)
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
    hooks.mark_source_stale(w->server, routes_granule(w->routes.routes, slot_of_key(key_slice(key))));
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

/* ---- requests that need an item ---- */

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
    bool may_miss = !store_may_be_unevictable(x->store, key->db, key_slice(key));
    instant began = wait_budget_began(x);
    span hold = {option_live(x->options, cluster_hold_ms)};
    int64_t absent_ms;

    if (source != SOURCE_AWAITED && !is_unreachable(x->worker, source))
        return reads && may_miss && has_poor_path(x, source) && !wait_budget_allows(x, began, hold);
    if (reads && may_miss && !wait_budget_allows(x, began, hold))
        return true;
    if (source != SOURCE_AWAITED)
        return wait_budget_is_spent(x);
    absent_ms = clock_ticks_ms() - x->server->handover->awaited_ms[granule_of_key(x->worker, key)];
    return absent_ms >= (int64_t)x->server->options.cluster_lease_ms * 3 / 2 &&
           (may_miss ||
            !wait_budget_allows(x, began, (span){option_live(x->options, cluster_forward_timeout)}));
}

/* A write that has timed out gives up the old value. But no request goes on without an item that may be
 * unevictable, not even a read. Only the source knows whether the item has a TTL. */
static enum handover_key stop_waiting(struct exec *x, const struct key *key, uint64_t id, bool reads,
                                      bool is_late)
{
    struct handover *h = x->server->handover;
    unsigned granule = granule_of_key(x->worker, key);

    if (store_may_be_unevictable(x->store, key->db, key_slice(key)))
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
    if (handover_needs_no_pull(x->worker, &key, source)) {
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
    case PULLS_YOURS: take_one_key(x, &key, id, source); return HANDOVER_COMES;
    case PULLS_NO_MEMORY: break;
    }
    return stop_waiting(x, &key, id, reads, false);
}

/* A donor that is only busy, or behind a lossy path, still answers some pings. */
static bool is_silent(struct exec *x, uint16_t source, span hold)
{
    struct link *l;

    if (source == SOURCE_AWAITED)
        return true;
    if (source == NOBODY || source == x->worker->routes.routes->self ||
        (l = links_find(x->worker->links, source)) == NULL)
        return false;
    return link_is_up(l) ? link_path_mute_ms(l, x->steady) >= MAX(hold.ms, LINK_SILENCE_MIN_MS) * 3 / 4
                         : link_is_bad(l);
}

enum handover_key handover_limit_write(struct exec *x, struct slice name)
{
    struct worker *w = x->worker;
    uint16_t source = source_of(x->server->handover, w->routes.routes, x->db, name);
    span hold = {option_live(x->options, cluster_hold_ms)};
    instant began = wait_budget_began(x);
    struct key key = store_key_in(x->store, x->db, name);

    if ((since(x->steady, began).ms < CONTROL_PING_MS && !wait_budget_is_charged(x)) ||
        !is_silent(x, source, hold) || wait_budget_allows(x, began, hold))
        return HANDOVER_COMES;
    wait_budget_charge(x, began);
    if (links_unreachable_ms(w->links, source) < (int64_t)option_live(x->options, cluster_forward_timeout))
        return HANDOVER_UNREACHABLE;
    return stop_waiting(x, &key, pull_id(w, &key), false, true);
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
    if (handover_needs_no_pull(w, key, source)) {
        refuse_missed_item(w, key);
        return true;
    }
    id = pull_id(w, key);
    if (source == SOURCE_AWAITED)
        return pulls_is_settled(h->pulls, id);
    switch (pulls_begin(h->pulls, id, 0)) {
    case PULLS_SETTLED: return true;
    case PULLS_YOURS: take_one_key(&w->exec, key, id, source); break;
    case PULLS_UNDER_WAY:
    case PULLS_NO_MEMORY: break;
    }
    return false;
}

bool handover_settle_now(struct worker *w, const struct key *key, int64_t max_ms)
{
    static const struct timespec pause = {.tv_nsec = 200 * 1000};
    struct handover *h = w->server->handover;
    int64_t until = clock_ticks_ms() + max_ms, left;

    CHECK(w->exec.alone);
    while (!handover_is_settled(w, key)) {
        uint64_t move = move_that_brings(w, PEER_TAKE, key);
        struct unpacked *p;

        if ((left = until - clock_ticks_ms()) <= 0 || (move != 0 && !move_await(w, move, left)))
            return false;
        if (move == 0 && (p = unpacker_next(h->unpacker)) != NULL)
            take_store_unpacked(w, p);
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
