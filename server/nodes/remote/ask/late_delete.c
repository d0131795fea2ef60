#include "server/nodes/remote/ask/late_delete.h"

#include "server/nodes/control/control.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/link/detour.h"
#include "server/nodes/remote/locks/locking.h"

enum { ROUND_TRIP_MS = 10 };

static bool is_no_delete(const struct queued *q)
{
    return !request_deletes(q->command, &q->request);
}

static bool only_deletes(const struct session *s, const struct entry *e)
{
    const struct transaction *t = s->transaction;

    return e->command->asks != ASK_BY_QUEUE || (t != NULL && !t->is_aborted && t->watched.len == 0 &&
                                                t->expected == NULL && !transaction_has(t, is_no_delete));
}

struct key_check {
    struct exec *x;
    bool all_are_cached, some_are_here;
};

static void check_key(void *arg, struct slice name)
{
    struct key_check *c = arg;

    c->all_are_cached &= hints_cover(c->x->server, c->x->db, name);
    c->some_are_here |= keys_holder(c->x->worker, c->x->db, name) == ROUTE_HERE;
}

/* A guard would spare only some keys of a request. So for one with several, a wait alone does not count: keys
 * also move, or are locked or paused, in a healthy cluster. */
static bool has_met_fault(const struct exec *x, instant arrived)
{
    const struct gather *g = gather_of(x);
    int64_t waited_ms = since(x->steady, arrived).ms;
    bool is_lost = wait_budget_is_charged(x);

    for (uint32_t i = 0; g != NULL && i < g->parts_len; i++)
        is_lost |= g->parts[i]->lost || g->parts[i]->through;
    return is_lost || is_before(arrived, late_delete_turn(x->worker)) ||
           control_saw_failure(x->server->control, waited_ms) ||
           control_has_new_suspect(x->server->control, waited_ms);
}

static bool has_one_key(const struct entry *e)
{
    return e->command->asks != ASK_BY_QUEUE && keys_count(command_keys(e->command, &e->request)) <= 1;
}

static bool has_waited(const struct exec *x, const struct entry *e, const struct forward *f)
{
    const struct gather *g = gather_of(x);
    instant arrived = x->session->deleting.arrived;

    if (g != NULL)
        return (g->failures > 0 || since(x->steady, arrived).ms >= ROUND_TRIP_MS) &&
               has_met_fault(x, arrived);
    if (f == NULL && locking_is_for_one(x->session)) /* it has waited for its locks */
        return since(x->steady, arrived).ms >= ROUND_TRIP_MS && has_met_fault(x, arrived);
    return f != NULL && f->ask->tries > 0 && (has_one_key(e) || f->ask->lost || has_met_fault(x, arrived));
}

static bool is_late(struct exec *x, const struct entry *e, bool waited)
{
    struct key_check keys = {.x = x, .all_are_cached = true};

    if ((!waited && !is_before(x->steady, late_delete_turn(x->worker))) || !only_deletes(x->session, e))
        return false;
    keys_each(x, e->command, &e->request, check_key, &keys);
    return keys.all_are_cached && (waited || keys.some_are_here);
}

void late_delete_begin(struct exec *x, const struct entry *e, const struct forward *f)
{
    struct current_delete *d = &x->session->deleting;
    uint64_t ends = queue_place(x->session, e->end);

    /* The guard begins only now, because the client's earlier requests may have created the key. x->now may
     * be older than the request. */
    if (d->ends != ends)
        *d = (struct current_delete){.ends = ends,
                                     .arrived = f != NULL ? f->ask->began : x->steady,
                                     .guard.locks_after = clock_items()};
}

/* A delete of several keys charges the budget itself when it gives up its wait for locks. */
static bool has_budget(const struct exec *x, const struct entry *e)
{
    return !wait_budget_is_charged(x) ||
           (!has_one_key(e) && !is_before(x->session->budget.since, x->session->deleting.arrived));
}

static bool look_for_client(struct exec *x, const struct entry *e, const struct forward *f)
{
    struct current_delete *d = &x->session->deleting;
    int64_t max_wait_ms = option_live(x->options, cluster_forward_timeout) - 2 * LATE_DELETE_MS;

    late_delete_begin(x, e, f);
    if (!is_late(x, e, has_waited(x, e, f)))
        return false;
    d->guard.goes_last =
        has_budget(x, e) && !x->worker->finishing && since(x->steady, d->arrived).ms < max_wait_ms;
    x->guard = &d->guard;
    if (!late_delete_waits(x->worker, x->guard))
        return false;
    if (gather_of(x) == NULL && locking_is_for_one(x->session))
        locking_end(x->worker, x->session); /* the locks would keep the earlier SET waiting */
    return true;
}

/* If a new delete is handed back, it returns with a guard. A delete that this node has split into parts, for
 * example as a relay, is not handed back, so it gets its guard here. */
static bool look_for_node(struct exec *x, const struct entry *e)
{
    if (delete_guard_of(x) == NULL && gather_of(x) != NULL &&
        ((x->asked->header.flags & PEER_HOPS) == HOPS_BY_ANOTHER || has_met_fault(x, gather_of(x)->began)) &&
        is_late(x, e, true)) {
        x->asked->guard =
            (struct delete_guard){.locks_after = clock_items(), .goes_last = !wait_budget_is_charged(x)};
        x->asked->header.marks |= PEER_GUARDED;
    }
    if (delete_guard_of(x) != NULL)
        return late_delete_waits(x->worker, delete_guard_of(x));
    return !wait_budget_is_charged(x) && is_late(x, e, false);
}

bool late_delete_is_handed_back(struct exec *x, const struct entry *e)
{
    const struct command *c = e->command;

    return x->worker->routes.routes != NULL && c != NULL && command_arity_ok(c->arity, e->request.argc) &&
           request_deletes(c, &e->request) && is_late(x, e, false);
}

bool late_delete_look(struct exec *x, const struct entry *e, const struct forward *f)
{
    if (x->worker->routes.routes == NULL ||
        (e->command->asks != ASK_BY_QUEUE &&
         ((x->session->modes & SESSION_MULTI) || !request_deletes(e->command, &e->request))))
        return false;
    return x->asked != NULL ? look_for_node(x, e) : look_for_client(x, e, f);
}
