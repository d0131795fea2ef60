/* flush_all.c - FLUSHALL, FLUSHDB and memcached's flush_all at all nodes.
 *
 * As in invalidate_all.c, the members execute the command until all of them know the same members. But an
 * item does not show whether it is older than a flush. Instead, a node that flushes also stops pulling items
 * for the granules that it serves (handover_flush). So a granule is clean if the node that served it has
 * flushed.
 *
 * A granule may move from a node that has not flushed yet to one that already has. It is then in no node's
 * receipt (control/flush_receipt.h), and its new holder is asked again. */
#include "server/nodes/control/flush_receipt.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/gather/gather.h"

/* For a node of 0.4.0, only the routes can tell. */
static bool has_flushed(const struct routes *r, const struct ask *p, unsigned granule)
{
    if (p->state != ASK_ANSWERED)
        return false;
    if (flush_receipt_is_valid(r, p->reply))
        return flush_receipt_has(p->reply, granule);
    return r->holders[granule] < ROUTE_HERE &&
           node_id_equals(&r->view->members[r->holders[granule]].id, &p->to);
}

/* This node flushes last, in the batch in which it has checked the receipts. */
static bool is_clean(const struct routes *r, const struct gather *g, unsigned granule)
{
    bool clean = r->holders[granule] == ROUTE_HERE;

    for (uint32_t i = 0; i < g->parts_len && !clean; i++)
        clean = has_flushed(r, g->parts[i], granule);
    return clean;
}

static bool must_repeat(const struct routes *r, const struct gather *g, const struct ask *p)
{
    uint16_t member = view_find(r->view, &p->to);

    if (p->state != ASK_ANSWERED || !flush_receipt_is_valid(r, p->reply) || !view_lives(r->view, member))
        return false;
    for (unsigned granule = 0; granule < r->view->rules.granules; granule++) {
        if (r->holders[granule] == member && !is_clean(r, g, granule))
            return true;
    }
    return !flush_receipt_agrees(r, p->reply);
}

void everywhere_check_flush(struct exec *x, struct gather *g)
{
    if (g->under_way > 0 || gather_error(g).len > 0)
        return;
    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (must_repeat(x->worker->routes.routes, g, g->parts[i]))
            everywhere_repeat(x, g, g->parts[i]);
    }
}
