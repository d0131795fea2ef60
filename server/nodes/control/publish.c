/* publish.c - makes routes for the workers from the state of the cluster, and logs changes.
 *
 * Rule: nothing here waits for a batch that takes long. If granules are to be given away, they are closed
 * first, and stay here if this takes too long. For other granules, workers may use older routes for a
 * while. If a worker has served keys without a lease, it notices this before it sends its replies
 * (serving.h). */
#include <stdio.h>
#include <time.h>

#include "server/base/log.h"
#include "server/core/hooks.h"
#include "server/nodes/control/control_inside.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/loss/losses.h"
#include "server/nodes/near/key_locks.h"
#include "server/nodes/near/loans.h"

/* ---- routes ---- */

static void fill_holders(struct routes *r)
{
    const struct view *view = r->view;

    r->all_slots = true;
    for (unsigned g = 0; g < view->rules.granules; g++) {
        uint16_t holder = view->holder[g];

        r->holders[g] = holder == r->self && holder != NOBODY ? ROUTE_HERE : holder;
        r->all_slots &= r->holders[g] == ROUTE_HERE;
        if (holder == NOBODY)
            r->unserved_since = r->since;
    }
}

static void fill_sources(struct routes *r, const uint16_t *source)
{
    for (unsigned granule = 0; granule < r->view->rules.granules; granule++) {
        r->source[granule] = source[granule];
        r->pulls |= source[granule] != NOBODY;
    }
}

/* Returns true if the same process holds the granule as before. Such a process still knows which misses it
 * has reported to its clients. */
static bool is_with_the_same(const struct view *before, const struct view *now, unsigned granule)
{
    uint16_t was = before->holder[granule], is = now->holder[granule];

    if (was == NOBODY || is == NOBODY)
        return was == is;
    return node_id_equals(&before->members[was].id, &now->members[is].id) &&
           before->members[was].incarnation == now->members[is].incarnation;
}

static bool holds(const struct routes *r, unsigned granule)
{
    return r->self != NOBODY && r->view->holder[granule] == r->self;
}

/* While this node needs no leases, `items_id` is 0. Its items are then valid until it loses the granule. */
static bool has_other_items(const struct routes *before, const struct routes *now, unsigned granule)
{
    uint32_t was = before->items_id[granule], is = now->items_id[granule];

    if (holds(before, granule) && holds(now, granule) && (was == 0 || is == 0))
        return false;
    return was != is || (is == 0 && holds(before, granule) != holds(now, granule));
}

static void count_changes(const struct routes *before, struct routes *r)
{
    for (unsigned g = 0; before != NULL && g < r->view->rules.granules; g++) {
        r->moved[g] = before->moved[g] + !is_with_the_same(before->view, r->view, g);
        r->generation[g] = before->generation[g] + has_other_items(before, r, g);
    }
    if (before != NULL && before->unserved_since.ms != 0 && r->unserved_since.ms != 0)
        r->unserved_since = before->unserved_since;
    if (r->view->moving > (before != NULL ? before->view->moving : 0))
        r->moving_since = clock_steady();
    else if (before != NULL)
        r->moving_since = before->moving_since;
}

/* Asks the membership, because the news of a new holder may arrive before this node declares the old one
 * dead. */
static bool has_failed(const struct control *c, const struct view_member *was)
{
    const struct record *now = membership_find(cluster_membership(c->cluster), &was->id, NULL);

    return now != NULL && (now->state == MEMBER_SUSPECT || now->state == MEMBER_DEAD ||
                           now->incarnation >> 16 != routes_boots(was));
}

/* A planned move also leaves a gap, but it is short, and its recipient has a source. */
static bool ends_outage(const struct routes *before, const struct routes *r, unsigned g)
{
    enum { PLANNED_GAP_MS = 500 };

    if (r->view->holder[g] == NOBODY || is_with_the_same(before->view, r->view, g))
        return false;
    return r->failed_over[g] || (before->view->holder[g] == NOBODY &&
                                 ((holds(r, g) && r->source[g] == NOBODY) ||
                                  since(r->since, before->unserved_since).ms > PLANNED_GAP_MS));
}

static bool follows_failure(const struct control *c, const struct routes *r)
{
    return r->failed_at.ms != 0 &&
           since(clock_steady(), r->failed_at).ms < (int64_t)option_live(&c->server->options, lease_max_ms);
}

/* A holder's incarnation also grows if it only refutes a suspicion, or changes its weight. */
static bool has_other_holder(const struct routes *before, const struct routes *r, unsigned g)
{
    uint16_t was = before->view->holder[g], is = r->view->holder[g];

    return !is_with_the_same(before->view, r->view, g) &&
           (r->failed_over[g] || was == NOBODY || is == NOBODY ||
            !node_id_equals(&before->view->members[was].id, &r->view->members[is].id));
}

/* Call it after r->failed_at is set. See herd/moves/moving_loads.h. */
static void note_lost_loads(const struct control *c, const struct routes *before, struct routes *r)
{
    bool keeps_marks = follows_failure(c, before);

    if (!follows_failure(c, r))
        return;
    for (unsigned g = 0; g < r->view->rules.granules; g++)
        r->lacks_loads[g] = has_other_holder(before, r, g) || (keeps_marks && before->lacks_loads[g]);
}

static void note_failovers(const struct control *c, const struct routes *before, struct routes *r)
{
    if (before == NULL)
        return;
    r->failed_at = before->failed_at;
    r->resumed_at = before->resumed_at;
    for (unsigned g = 0; g < r->view->rules.granules; g++) {
        uint16_t was = before->view->holder[g];

        if (was == NOBODY || is_with_the_same(before->view, r->view, g))
            r->failed_over[g] = before->failed_over[g];
        else if ((r->failed_over[g] = has_failed(c, &before->view->members[was])))
            r->failed_at = clock_steady();
        if (ends_outage(before, r, g))
            r->resumed_at = clock_steady();
    }
    note_lost_loads(c, before, r);
}

static struct routes *make_routes(const struct cluster_state *state)
{
    struct routes *r = routes_new(state->view, state->self);
    const struct routes *half = r;

    if (r == NULL)
        return NULL;
    if ((r->description = describe_new(r->view, r->self)) == NULL) {
        routes_unpin(&half);
        return NULL;
    }
    fill_holders(r);
    fill_sources(r, state->source);
    r->pulls_from_standby = state->pulls_from_standby;
    memcpy(r->losses, state->losses, r->view->rules.granules * sizeof *r->losses);
    if (state->items_id != NULL)
        memcpy(r->items_id, state->items_id, r->view->rules.granules * sizeof *r->items_id);
    return r;
}

/* The cluster relies on this node to use the new routes. So this waits until there is enough memory for
 * them. */
static struct routes *make_routes_at_last(const struct cluster_state *state)
{
    static const struct timespec pause = {.tv_nsec = 10 * 1000 * 1000};
    struct routes *r;

    for (bool said = false; (r = make_routes(state)) == NULL; said = true) {
        if (!said)
            log_event(LOG_LEVEL_WARNING, "cluster_waits_for_memory", "epoch=%llu",
                      (unsigned long long)state->view->epoch);
        nanosleep(&pause, NULL);
    }
    return r;
}

static void count_moves(const struct routes *before, const struct routes *now, unsigned *here,
                        unsigned *gained, unsigned *lost)
{
    unsigned slots = 1U << now->slot_bits;

    *here = *gained = *lost = 0;
    for (unsigned g = 0; g < now->view->rules.granules; g++) {
        bool was = before != NULL && before->holders[g] == ROUTE_HERE;
        bool is = now->holders[g] == ROUTE_HERE;

        *here += is ? slots : 0;
        *gained += is && !was ? slots : 0;
        *lost += was && !is ? slots : 0;
    }
}

/* Returns true if a granule of this node has gone to no other one. */
static bool has_orphans(const struct routes *before, const struct routes *now)
{
    for (unsigned g = 0; g < now->view->rules.granules; g++) {
        if (holds(before, g) && now->view->holder[g] == NOBODY)
            return true;
    }
    return false;
}

static void log_placement(struct control *c, const struct routes *before, const struct routes *now,
                          enum cluster_cause cause, const struct node_id *about)
{
    char id[NODE_ID_TEXT + 1] = "-", endpoint[ADDRESS_TEXT_MAX];
    unsigned here, gained, lost;
    bool is_outage;

    if (about != NULL) {
        node_id_to_text(about, id);
        id[NODE_ID_TEXT] = '\0';
    }
    count_moves(before, now, &here, &gained, &lost);
    is_outage = lost > 0 && here == 0 && has_orphans(before, now) && !control_drains(c);
    control_print_name(c, about, endpoint);
    log_event(
        is_outage  ? LOG_LEVEL_WARNING
        : lost > 0 ? LOG_LEVEL_NOTICE
                   : LOG_LEVEL_VERBOSE,
        "placement",
        "epoch=%llu cause=%s node=%s members=%zu slots_here=%u slots_gained=%u slots_lost=%u endpoint=%s%s",
        (unsigned long long)now->view->epoch, cluster_cause_name(cause), id, now->view->member_count, here,
        gained, lost, endpoint,
        is_outage ? " advice=\"this node no longer serves any keys: see corral status\"" : "");
}

static size_t nodes_with_weight(const struct routes *r)
{
    size_t count = 0;

    for (size_t i = 0; r != NULL && i < r->view->member_count; i++)
        count += r->view->members[i].state == VIEW_ACTIVE && r->view->members[i].weight > 0;
    return count;
}

/* Warns once when the cluster becomes larger than the placement can handle well. */
static void log_size(const struct routes *before, const struct routes *now)
{
    size_t nodes = nodes_with_weight(now);

    if (nodes > PLACEMENT_NODES_EVEN && nodes_with_weight(before) <= PLACEMENT_NODES_EVEN)
        log_event(LOG_LEVEL_WARNING, "cluster_too_large",
                  "nodes=%zu advice=\"With more than %d nodes, some get no keys, and others up to twice "
                  "their share. "
                  "Use fewer and larger nodes\"",
                  nodes, PLACEMENT_NODES_EVEN);
}

/* Returns the last routes before granules were closed, because closing them for a moment does not count as
 * a loss. */
static const struct routes *pin_before(const struct control *c)
{
    return c->before_closing != NULL ? routes_pin(c->before_closing) : routes_pin_current(c->server);
}

/* Returns true if a running batch may serve a granule that `next` does not serve here. Once all workers use
 * the closed routes, the routes from before the closing no longer count. */
static bool may_serve_more(const struct control *c, const struct routes *before, const struct routes *next)
{
    bool all_use_closed = c->before_closing != NULL && routes_are_followed(c->server);

    /* only this thread replaces the routes */
    return routes_have_more(all_use_closed ? atomic_load(&c->server->routes) : before, next);
}

/* Publishes the routes `r`. Takes over the pins of `before` and `r`. */
static void put_in_place(struct control *c, const struct routes *before, struct routes *r)
{
    bool revokes;

    if (before != NULL && before->view->epoch == r->view->epoch)
        r->since = before->since;
    count_changes(before, r);
    note_failovers(c, before, r);
    hooks.before_routes(c->server, before, r);
    if (c->server->standby != NULL)
        standbys_before_routes(c);
    revokes = may_serve_more(c, before, r);
    routes_unpin(&c->before_closing);
    /* only this thread replaces routes, so `r` stays valid until then */
    c->straggles = !routes_publish(c->server, r);
    if (c->straggles && revokes) {
        c->serves_revoked = true;
        serving_lapsed(&c->server->serving);
    }
    terms_look(c);
    server_wake_workers(c->server); /* requests may be waiting for the new routes */
    hooks.after_routes(c->server, before, r);
    routes_unpin(&before);
}

void publish_routes(void *owner, const struct cluster_state *state, enum cluster_cause cause,
                    const struct node_id *about)
{
    struct control *c = owner;
    const struct routes *before = pin_before(c);
    struct routes *r = make_routes_at_last(state);

    log_placement(c, before, r, cause, about);
    log_size(before, r);
    for (unsigned g = 0; before != NULL && g < r->view->rules.granules; g++) {
        if (r->losses[g] != before->losses[g])
            losses_note_granule(c->losses, g);
    }
    put_in_place(c, before, r);
}

void publish_again(struct control *c)
{
    put_in_place(c, pin_before(c), make_routes_at_last(cluster_state(c->cluster)));
}

void publish_follow(struct control *c)
{
    if (!c->straggles || !routes_are_followed(c->server))
        return;
    c->straggles = false;
    /* A batch with older routes may have read, watched or waited for keys after these had moved away. At
     * that time, the clients of such keys had already been told. It is unknown which keys these were, so
     * all clients are told again. */
    if (c->serves_revoked)
        hooks.old_routes_released(c->server);
    c->serves_revoked = false;
}

enum { LOANS_REST_MS = 3000 }; /* time without new loans, until the granule is claimed again */

/* The next holder does not know about this node's locks. Returns true if they have ended within a moment. The
 * caller then has to open the table again. Otherwise, it closes shortly before the granule is claimed again.
 */
static bool end_locks(struct key_locks *locks, instant now)
{
    enum { MAX_WAIT_MS = 20, CLOSES_AFTER_MS = 600, OPENS_AFTER_MS = 1500 };

    key_locks_close(locks, (instant){0}, (instant){INT64_MAX});
    while (key_locks_some(locks) && since(clock_steady(), now).ms < MAX_WAIT_MS)
        nanosleep(&(struct timespec){.tv_nsec = 200 * 1000}, NULL);
    if (!key_locks_some(locks))
        return true;
    key_locks_close(locks, after(now, (span){CLOSES_AFTER_MS}), after(now, (span){OPENS_AFTER_MS}));
    return false;
}

/* Tries to stop serving the given granules, so that another node can have them. Returns false if a worker
 * is in a long batch and may still serve them. Waiting for this worker would cost this node its leases. So
 * the granules stay, and will be claimed again. */
bool publish_let_go(void *owner, bool *granules)
{
    struct control *c = owner;
    instant now = clock_steady();
    struct routes *r;
    bool is_followed;

    /* The next holder does not know about this node's loans. So the granules stay until all loans have
     * ended. */
    if (loans_close(c->server->loans, now, after(now, (span){LOANS_REST_MS})).ms != 0)
        return false;
    publish_follow(c);
    if (!hooks.may_go(c->server, granules, false))
        return false;
    if (c->straggles || (r = make_routes(cluster_state(c->cluster))) == NULL)
        return false;
    if (!end_locks(c->server->key_locks, now)) {
        routes_unpin(&(const struct routes *){r});
        return false;
    }
    if (c->before_closing == NULL)
        c->before_closing = routes_pin_current(c->server);
    count_changes(c->before_closing, r);
    note_failovers(c, c->before_closing, r);
    r->since = c->before_closing->since;
    hooks.before_routes(c->server, c->before_closing, r);
    c->manifest.is_current = false;
    routes_close(r, granules);
    is_followed = routes_publish(c->server, r);
    key_locks_close(c->server->key_locks, (instant){0}, (instant){0});
    if (is_followed && hooks.may_go(c->server, granules, true))
        return true;
    publish_again(c);
    return false;
}

/* ---- the log ---- */

void publish_log_member(enum member_event event, const struct record *record)
{
    char name[32], id[NODE_ID_TEXT + 1] = "", address[ADDRESS_TEXT_MAX], endpoint[ADDRESS_TEXT_MAX];
    struct address for_clients = control_name_of(record);
    enum log_level level =
        event == MEMBER_FAILED || event == MEMBER_CONFLICT ? LOG_LEVEL_WARNING : LOG_LEVEL_NOTICE;

    if (!log_wanted(level))
        return;
    snprintf(name, sizeof name, "member_%s", member_event_name(event));
    node_id_to_text(&record->id, id);
    address_print(&record->address, address);
    address_print(&for_clients, endpoint);
    log_event(level, name,
              "node=%s addr=%s state=%s incarnation=%llu weight=%u probation=%u zone=%s endpoint=%s", id,
              address, member_state_name(record->state), (unsigned long long)record->incarnation,
              record->weight, record->probation, record->zone, endpoint);
}
