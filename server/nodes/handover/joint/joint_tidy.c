/* joint_tidy.c - gives keys back that no joint request needs any more, and deletes those that their homes
 * have given up. */
#include <limits.h>

#include <utlist.h>

#include "cluster/slot.h"
#include "server/base/gate.h"
#include "server/base/log.h"
#include "server/core/blocked_pops.h"
#include "server/core/changes.h"
#include "server/core/pause.h"
#include "server/core/state.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/joint/joint_inside.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/locations/tag_returns.h"
#include "server/nodes/remote/copies/tracked.h"
#include "server/nodes/handover/joint/hosting.h"
#include "server/nodes/locations/move_notes.h"
#include "server/store/eviction/moved.h"

enum {
    LOOKED_THROUGH = 256,     /* number of guests that are checked in each turn */
    IDLE_MS = 1000,           /* a key goes home when no joint request has needed it for this time */
    IDLE_BYTES = 4096,        /* a large key stays for one more second for each of these bytes */
    IDLE_MAX_MS = 600 * 1000, /* no key stays longer than this without being needed */
    /* While the node is full, an unevictable key stays only about as long as its move takes. */
    FULL_IDLE_MS = 50,
    FULL_BYTES_PER_MS = 128 * 1024,
    FULL_LOOKED_THROUGH = 4096,
    RETURN_LOOKED_THROUGH = 32768, /* while requests wait for the return of a hash tag */
    RETURN_PART = 4,               /* they wait for at most this part of cluster-forward-timeout */
    SILENCES = 10, /* a joint node has gone if it is silent for this multiple of cluster-lease-ms */
};

/* ---- in the background ---- */

/* A joint node of 0.4.0 drops the items that are on their way when it declares this node dead. */
static enum presence presence_of(void *arg, const struct node_id *recipient)
{
    const struct worker *w = arg;
    const struct routes *r = w->routes.routes;

    if (view_lives(r->view, view_find(r->view, recipient)))
        return NODE_IS_PRESENT;
    return w->server->notes == NULL && r->holders[0] == ROUTE_NOBODY && !w->links->joint->has_brief_moves
               ? NODE_IS_ABSENT
               : NODE_HAS_GONE;
}

/* A node that stops cannot wait for such a key, or it would lose the rest of its granule, too. */
static bool is_worth_waiting(void *arg, uint8_t db, struct slice name)
{
    const struct worker *w = arg;

    return !control_drains(w->server->control) && store_may_be_unevictable(w->server->store, db, name);
}

/* The guests of one turn that are not needed any more. */
struct tidying {
    struct worker *worker;
    bool all;            /* this node is not the joint node any more */
    bool is_full;        /* of unevictable items */
    bool begins_returns; /* of hash tags */
    struct question *spared, *lost;
    uint64_t homes; /* a bit for each home of a guest, by the last bits of its index */
};

static bool leaves_at_once(const struct tidying *t, struct slice name)
{
    return t->all || tag_returns_now(t->worker->server->joint_keys, tag_hash_of(name), t->worker->steady);
}

/* Decides what to do with a key of another node: keep it, give it back, or delete it because its node does
 * not rely on this one any more. */
static bool tidy(void *arg, uint8_t db, struct slice name, const struct node_id *home, enum guest_state state,
                 instant needed)
{
    struct tidying *t = arg;
    const struct routes *r = t->worker->routes.routes;
    uint16_t holder = routes_holder(r, slot_of_key(name));

    if (state == GUEST_COMES || holder >= ROUTE_HERE)
        return false;
    if (t->begins_returns)
        tag_returns_begin(
            t->worker->server->joint_keys, tag_hash_of(name), t->worker->steady,
            (span){option_live(t->worker->exec.options, cluster_forward_timeout) / RETURN_PART});
    if (state == GUEST_NOT || !node_id_equals(&r->view->members[holder].id, home))
        question_add(&t->lost, t->worker, holder, db, name);
    else if (leaves_at_once(t, name) ||
             !is_before(t->worker->steady, after(needed, (span){t->is_full ? FULL_IDLE_MS : IDLE_MS})))
        question_add(&t->spared, t->worker, holder, db, name);
    t->homes |= (uint64_t)1 << holder % 64;
    return false;
}

/* Deletes the items of keys that their homes have given up. */
static void delete_lost(struct worker *w, const struct question *q)
{
    const struct routes *r = w->routes.routes;
    struct joint_keys *j = w->server->joint_keys;
    struct slice keys = {q->body + JOINT_PROCESS_BYTES, q->len - JOINT_PROCESS_BYTES}, name;
    uint8_t db;

    while (key_name_cut(&keys, &db, &name)) {
        struct key key = store_key_in(w->server->store, db, name);
        uint16_t holder = routes_holder(r, slot_of_key(name));

        joint_begin_alone(w, &key);
        if (holder < ROUTE_HERE &&
            joint_keys_guest(j, db, name, &r->view->members[holder].id, &q->sent) == GUEST_NOT) {
            hosting_put_away(w->server, w->exec.local, &key);
            changes_moved(w->server, &key); /* also if there was no item: clients keep misses, too */
            joint_keys_forget(j, db, name);
        }
        gate_open(w->server->gate, w->index);
    }
}

/* A large value stays longer, because moving it takes long. Keys for which clients wait stay, too, and so
 * does the list to which a waiting BLMOVE will move its element. Otherwise the client would have to wait for
 * that list once more when the element arrives. */
static bool is_idle(struct worker *w, const struct key *key, instant needed, bool is_full)
{
    struct store_peek peek;
    int64_t ms = IDLE_MS;
    bool exists = store_look(w->exec.store, w->exec.local, key, w->now, false, &peek) != PEEK_MISS;

    if (blocked_pops_has(w->server, key) || blocked_pops_may_fill(w->server, key))
        return false;
    if (exists && is_full &&
        store_is_unevictable(w->exec.store, key->db, key_slice(key), peek.expires.ms != 0))
        ms = FULL_IDLE_MS + (int64_t)peek.len / FULL_BYTES_PER_MS;
    else if (exists)
        ms += (int64_t)peek.len / IDLE_BYTES * 1000;
    return !is_before(w->steady, after(needed, (span){ms < IDLE_MAX_MS ? ms : IDLE_MAX_MS}));
}

/* Tells a node which of its keys the joint node does not need any more. That node then takes them back. */
static void send_spared(struct worker *w, struct question *q, const struct tidying *t)
{
    struct question *idle = question_new(w, q->member, joint_keys_process(w->server->joint_keys));
    struct slice keys = {q->body + JOINT_PROCESS_BYTES, q->len - JOINT_PROCESS_BYTES}, name;
    uint8_t db;

    while (idle != NULL && key_name_cut(&keys, &db, &name)) {
        struct key key = store_key_in(w->server->store, db, name);

        if (leaves_at_once(t, name) ||
            is_idle(w, &key, joint_keys_needed(w->server->joint_keys, db, name), t->is_full))
            question_key(idle, db, name);
    }
    if (idle != NULL)
        question_tell(idle);
}

static void tidy_up(struct worker *w)
{
    struct clock_sample now;
    struct tidying t = {
        .worker = w,
        .is_full = store_is_full_of_unevictable(w->exec.store),
        .all = w->routes.routes->holders[0] != ROUTE_HERE || control_drains(w->server->control) ||
               option_live(w->exec.options, joined_keys_max) == 0 || hosting_delays_transfer(w)};
    struct question *q, *next;

    clock_sample_now(&now);
    t.begins_returns = tag_returns_are_pending(w->server->joint_keys, w->steady) &&
                       w->routes.routes->view->moving == 0 && !pause_is_on_kept_keys(w->server, w->steady);
    joint_keys_look_through(w->server->joint_keys,
                            t.all              ? UINT_MAX
                            : t.begins_returns ? RETURN_LOOKED_THROUGH
                            : t.is_full        ? FULL_LOOKED_THROUGH
                                               : LOOKED_THROUGH,
                            tidy, &t);
    for (uint16_t i = 0; i < w->routes.routes->view->member_count; i++) {
        if ((t.homes >> i % 64 & 1) && i != w->routes.routes->self) {
            joint_renew(w, i, &now);
            tracked_rely_on(w, i);
        }
    }
    for (q = t.lost; q != NULL; q = next) {
        next = q->next;
        delete_lost(w, q);
        question_free(q);
    }
    for (q = t.spared; q != NULL; q = next) {
        next = q->next;
        if (!pause_is_on_kept_keys(w->server, w->steady)) /* a backup waits until no key moves */
            send_spared(w, q, &t);
        question_free(q);
    }
}

static void note_lost(void *arg, uint8_t db, struct slice name)
{
    struct worker *w = arg;
    struct key key = store_key_in(w->server->store, db, name);

    joint_note_lost(w, &key);
}

void joint_report_lost(struct worker *w)
{
    size_t lost = joint_keys_each_lost(w->server->joint_keys, note_lost, w);

    if (lost > 0)
        log_event(LOG_LEVEL_WARNING, "joined_keys_lost", "keys=%zu", lost);
}

void joint_tick(struct worker *w)
{
    struct joint_keys *j = w->server->joint_keys;
    struct joint_keys_sizes sizes;

    if (w->index != 0 || w->links == NULL)
        return;
    joint_report_lost(w);
    store_forget_borrowed(w->server->store, w->steady);
    sizes = joint_keys_sizes(j);
    if (sizes.away + sizes.guests + notes_count(w->server->notes, NOTE_GUEST) == 0)
        return;
    gate_enter(w->server->gate, w->index);
    routes_enter(w->server, &w->routes);
    if (w->routes.routes != NULL) {
        if (sizes.away > 0 && w->routes.routes->unserved_since.ms == 0) /* a dead node has no link */
            w->links->joint->has_brief_moves = !joint_all_know(w, PEER_IS_AFTER_0_4);
        (void)joint_keys_give_up(j, presence_of, is_worth_waiting, w, w->steady,
                                 (span){SILENCES * option_live(w->exec.options, cluster_lease_ms)});
        joint_report_lost(w);
        if (control_drains(w->server->control))
            joint_keys_want_all_back(j, joint_any_key, NULL);
        hosting_tick(w);
        joint_call_back(w);
        joint_call_back_here(w);
        tidy_up(w);
    }
    routes_leave(&w->routes);
    gate_leave(w->server->gate, w->index);
}
