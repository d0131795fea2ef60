/* joint_refusals.c - finds out that a home has lost its serving leases.
 *
 * A home that cannot reach the voters still answers pings, and the routes still name it. It even renews
 * grants. The joint node sees the fault only because the home refuses every question that has a key. */
#include "protocol/key_names.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/joint/joint_inside.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/remote/ask/key_places.h"

enum { LAPSED_MS = 75 /* a healthy home may refuse for a moment, while it gets new routes */ };

static bool is_recent(const struct worker *w, instant event)
{
    return event.ms != 0 && since(w->steady, event).ms < JOINT_MOVES_MS;
}

/* While slots change their holder, a refusal does not prove a fault. The old holder refuses, and so does the
 * new one until it has a lease. */
static bool may_change_holders(const struct worker *w)
{
    const struct routes *r = w->routes.routes;

    return r->view->moving > 0 || is_recent(w, r->moving_since) || is_recent(w, r->failed_at);
}

void joint_note_answer(struct worker *w, const struct question *q, enum call_end end)
{
    struct slice keys = {q->body + JOINT_PROCESS_BYTES, q->len - JOINT_PROCESS_BYTES}, name;
    uint8_t db;

    if (keys.len > 0 && end == CALL_ANSWERED)
        joint_keys_end_refusal(w->server->joint_keys, &q->to);
    else if (end == CALL_NOT_MINE && !may_change_holders(w) && key_name_cut(&keys, &db, &name))
        joint_keys_note_refusal(w->server->joint_keys, &q->to, db, name, clock_steady());
}

bool joint_give_up_lapsed_home(const struct exec *x, uint16_t home)
{
    const struct node_id *id = &x->worker->routes.routes->view->members[home].id;

    return !may_change_holders(x->worker) &&
           joint_keys_renew_refusal(x->server->joint_keys, id, (span){LAPSED_MS}, clock_steady());
}

bool joint_probe_refusing_home(struct exec *x)
{
    struct refused_key key;
    uint8_t db = x->db;

    if (x->worker->routes.routes->holders[0] != ROUTE_HERE || may_change_holders(x->worker) ||
        !joint_keys_find_refusal(x->server->joint_keys, (span){JOINT_MOVES_MS}, x->steady, &key) ||
        keys_holder(x->worker, key.db, (struct slice){key.name, key.len}) == ROUTE_HERE)
        return false;
    if (key.is_due) {
        x->db = key.db;
        (void)joint_fetches(x, (struct slice){key.name, key.len});
        x->db = db;
    }
    return true;
}
