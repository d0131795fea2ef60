#include "server/nodes/remote/ask/outage.h"

#include <sys/param.h>

#include "cluster/slot.h"
#include "protocol/memcache_text.h"
#include "server/base/check.h"
#include "server/core/hooks.h"
#include "server/herd/protect.h"
#include "server/nodes/control/control.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/ask/late_delete.h"
#include "server/nodes/remote/link/detour.h"
#include "server/nodes/remote/link/link.h"
#include "server/store/eviction/moved.h"

enum {
    LAST_TRY_MS = 75,    /* for a request that has used up its time */
    FAILOVER_LEASES = 2, /* after this time, the successor of a failed node should have its leases */
    TRANSIT_TRIES = 4    /* so many refusals may only mean that the key is on its way to the joint node */
};

enum max_wait outage_max_wait(const struct exec *x, uint32_t flags, struct slice name)
{
    if ((flags & CMD_BLOCKING) || ((flags & CMD_WRITE) && x->session->dialect != DIALECT_MEMCACHE) ||
        store_may_be_unevictable(x->store, x->db, name))
        return MAX_WAIT_FULL;
    if ((flags & CMD_WRITE) || (x->server->standby != NULL && hooks.is_replicated(x->server, name)) ||
        (protect_on(x) && protect_has_rule(x, name)))
        return MAX_WAIT_HOLD;
    return MAX_WAIT_NONE;
}

/* With noreply, the client would not learn that its delete has failed. Without a hint, the old value would
 * stay. */
enum max_wait outage_max_wait_of(const struct exec *x, const struct entry *e, const struct key *key)
{
    if (e->command->writes == WRITES_DELETE && !x->session->binary && memcache_noreply(&e->request) &&
        !hints_cover(x->server, x->db, key_slice(key)))
        return MAX_WAIT_FULL;
    return outage_max_wait(x, command_flags(e->command, &e->request), key_slice(key));
}

/* ---- what is known about the node ---- */

/* Returns true if the key's last holder has failed, and its successor does not serve the key yet. The routes
 * name another node as the holder before that node has its serving lease. */
static bool fails_over(const struct exec *x, struct slice name)
{
    const struct routes *r = x->worker->routes.routes;
    unsigned g;

    if (name.data == NULL || !r->failed_over[g = routes_granule(r, slot_of_key(name))])
        return false;
    return r->view->holder[g] == NOBODY ||
           since(x->steady, r->failed_at).ms < FAILOVER_LEASES * (int64_t)x->options->cluster_lease_ms;
}

/* A successor that has its lease also refuses a key that is on its way to the joint node or back. */
static bool awaits_successor(const struct exec *x, uint16_t node, const struct ask *last, struct slice name)
{
    if (!fails_over(x, name))
        return false;
    if (node == ROUTE_NOBODY && routes_holder(x->worker->routes.routes, slot_of_key(name)) == ROUTE_NOBODY)
        return true;
    return last == NULL || last->cut_off || last->tries >= TRANSIT_TRIES || wait_budget_is_charged(x);
}

/* After one lease, control_has_majority() knows. Until then, even dead voters count as answering. */
bool outage_may_lack_quorum(const struct exec *x)
{
    return serving_is_strict(&x->server->serving) && !control_has_confirmed_failures(x->server->control) &&
           control_saw_failure(x->server->control, x->options->cluster_lease_ms);
}

/* For a forwarded request, the asking node decides. A late delete waits on purpose. */
static bool may_await_quorum(const struct exec *x)
{
    return x->asked == NULL && outage_may_lack_quorum(x) && !late_delete_waits(x->worker, x->guard);
}

static bool has_poor_path(const struct exec *x, const struct link *l)
{
    return l != NULL && link_path_is_poor(&l->path, x->steady);
}

static bool may_take_detour(const struct exec *x, uint16_t node)
{
    return x->asked == NULL && detour_to(x->worker, node, 0) != node;
}

/* A closed port proves nothing if a third node may still get through, or if the node has stopped as planned
 * and this one has not got the new routes yet. A reset makes the node suspect at once, but may have come from
 * a firewall or a proxy, so the next attempt to connect decides. */
static enum outage outage_of_link(const struct exec *x, uint16_t node, const struct link *l)
{
    if (link_is_up(l)) /* a detour sends no pings, but a script must know for how long the node is mute */
        (void)control_ping(x->server->control, &l->node);
    if (x->worker->routes.routes->view->members[node].state == VIEW_LEAVING || l->was_reset)
        return OUTAGE_SUSPECTED;
    if (!control_is_alive(x->server->control, &l->node) ||
        (l->state == LINK_DOWN && l->port_was_closed && !may_take_detour(x, node)))
        return OUTAGE_CERTAIN;
    return OUTAGE_SUSPECTED;
}

enum outage outage_of(const struct exec *x, uint16_t node, const struct ask *last, struct slice name)
{
    bool was_asked = last != NULL && last->state == ASK_OPEN && (last->through || last->node == node);
    bool is_refused = was_asked && last->end == CALL_NOT_MINE;
    const struct link *l;

    if ((node == ROUTE_NOBODY || is_refused) && serving_is_cut_off(&x->server->serving))
        return OUTAGE_HERE;
    if (node == ROUTE_NOBODY && ask_all_nodes_stop(x))
        return OUTAGE_HERE;
    if ((node == ROUTE_NOBODY || is_refused) && awaits_successor(x, node, last, name))
        return OUTAGE_CERTAIN;
    if (node == ROUTE_NOBODY && may_await_quorum(x))
        return OUTAGE_SUSPECTED;
    if (node == ROUTE_NOBODY)
        return routes_are_long_unserved(x->worker) ? OUTAGE_SUSPECTED : OUTAGE_GAP;
    if (link_is_bad(l = links_to(x->worker->links, node)))
        return outage_of_link(x, node, l);
    if (has_poor_path(x, l) && name.data != NULL && !store_may_be_unevictable(x->store, x->db, name))
        return OUTAGE_SUSPECTED;
    /* The other node may have passed the request on to a third one that does not answer. */
    if ((was_asked && (last->cut_off || last->end == CALL_LOST)) || (is_refused && last->through) ||
        (is_refused && (!control_has_majority(x->server->control) || may_await_quorum(x))))
        return OUTAGE_SUSPECTED;
    return OUTAGE_NONE;
}

/* ---- how long a request waits ---- */

void outage_note_stall(struct server *server, instant began)
{
    instant now = clock_steady();

    if (since(now, began).ms < CONTROL_PING_MS)
        return;
    if (began.ms > server->stall_until_ms + CONTROL_PING_MS) /* otherwise, the last stall goes on */
        server->stall_from_ms = began.ms;
    server->stall_until_ms = now.ms;
}

bool outage_stall_is_likely(const struct exec *x, span within)
{
    int64_t stalled_ms = x->server->stall_until_ms, mute_ms = x->server->found_mute_ms;
    instant sign = {MAX(stalled_ms, mute_ms)};

    return sign.ms != 0 && since(x->steady, sign).ms < within.ms && links_probe_quiet(x->worker->links, sign);
}

/* Returns how much of `max_ms` was left when this node read the request, but at least the time for one try.
 */
static int64_t left_after_stall(const struct exec *x, instant deadline, int64_t max_ms)
{
    int64_t began_ms = wait_budget_end(x, ask_wait_began(x->options, deadline), (span){0}).ms;
    int64_t stalled_ms = began_ms - x->server->stall_from_ms;

    if (stalled_ms <= 0 || began_ms > x->server->stall_until_ms + CONTROL_PING_MS)
        return max_ms;
    return MAX(max_ms - stalled_ms, MIN(LAST_TRY_MS, max_ms));
}

instant outage_end(const struct exec *x, enum outage outage, enum max_wait max_wait, instant deadline)
{
    span limit = {option_live(x->options, cluster_forward_timeout)};
    int64_t hold_ms = option_live(x->options, cluster_hold_ms);

    CHECK(outage != OUTAGE_NONE);
    if (outage == OUTAGE_HERE || (outage == OUTAGE_CERTAIN && max_wait == MAX_WAIT_NONE))
        return x->steady;
    if (outage != OUTAGE_GAP && max_wait != MAX_WAIT_FULL && hold_ms < limit.ms)
        limit.ms = left_after_stall(x, deadline, hold_ms);
    return wait_budget_end(x, ask_wait_began(x->options, deadline), limit);
}

/* An attempt over a bad link would take its whole time, so only the first request of a pipeline gets one. The
 * same holds for a detour after one has failed. For a forwarded request, the asking node decides. */
bool outage_allows_attempt(const struct exec *x, enum outage outage, uint16_t node)
{
    return outage == OUTAGE_SUSPECTED && node != ROUTE_NOBODY && x->asked == NULL &&
           ((may_take_detour(x, node) && !x->session->budget.has_failed_detour) ||
            !wait_budget_is_charged(x));
}

bool outage_is_worth_asking(const struct exec *x, uint16_t node)
{
    return !wait_budget_is_spent(x) || !link_is_bad(links_to(x->worker->links, node));
}

static int64_t silence_max_ms(const struct exec *x)
{
    int64_t ms = option_live(x->options, cluster_hold_ms);

    return ms > LINK_SILENCE_MIN_MS ? ms : LINK_SILENCE_MIN_MS;
}

/* Returns how much of `max_ms` is left for this attempt. The reads of a pipeline share that time. */
static int64_t time_left_ms(const struct exec *x, instant deadline, bool writes, int64_t max_ms)
{
    instant began = ask_wait_began(x->options, deadline);
    int64_t ms = max_ms - since(x->steady, began).ms;

    if (!writes && x->asked == NULL && wait_budget_is_charged(x)) {
        ms = since(wait_budget_end(x, began, (span){max_ms}), x->steady).ms;
        ms = ms > 0 ? ms : LAST_TRY_MS;
    }
    return ms > 0 && ms < max_ms ? ms : max_ms;
}

/* For a write in a pipeline that has used up cluster-hold-ms. A detour still gets the usual time, because the
 * relay may be slow. But the relay waits only briefly for a mute node. Returns how much of `ms` the write
 * gets. */
static int64_t limit_write_at_relay(const struct exec *x, const struct ask *a, const struct link *l,
                                    int64_t ms, struct call_options *o)
{
    if (a->through)
        o->marks |= PEER_NO_BUDGET;
    if (x->asked == NULL || !link_is_up(l))
        return ms;
    (void)control_ping(x->server->control, &l->node); /* the usual first ping would come too late */
    return MIN(ms, LAST_TRY_MS);
}

/* The client may have waited for this node without a call that has timed out, for example in a lock's queue.
 */
static bool is_still_mute(const struct exec *x, struct link *l)
{
    return wait_budget_is_charged(x) && link_is_up(l) &&
           link_path_mute_ms(l, x->steady) >= LINK_SILENCE_MIN_MS;
}

/* All attempts over bad links and detours share the time. A read spends half of it on the direct link, so
 * that it can still take a detour. A write must not be executed after its error, so it gets a short deadline.
 * If a busy node refuses it as late, it is sent again with the usual one. */
void outage_limit_call(const struct exec *x, const struct ask *a, uint16_t node, bool writes,
                       instant deadline, struct call_options *o)
{
    int64_t max_ms = silence_max_ms(x), ms = left_after_stall(x, deadline, max_ms);
    struct link *l = links_to(x->worker->links, node);
    bool is_bad = a->through || link_is_bad(l);
    bool follows_detour = a->tries > 0 && a->node != node && a->version == x->worker->routes.routes->version;

    if (writes && a->end == CALL_REFUSED && !is_bad && !has_poor_path(x, l))
        return;
    if (ms < max_ms && !is_bad) { /* after a stall, a node that answers pings may still resend a packet */
        if (link_is_up(l) && link_path_mute_ms(l, x->steady) >= 2 * CONTROL_PING_MS)
            max_ms = ms;
        else
            ms = MAX(ms, LINK_SILENCE_MIN_MS);
    }
    if (is_bad || follows_detour || has_poor_path(x, l) || is_still_mute(x, l))
        ms = time_left_ms(x, deadline, writes, ms);
    if (writes && !wait_budget_allows(x, x->steady, (span){silence_max_ms(x) - LAST_TRY_MS}))
        ms = limit_write_at_relay(x, a, l, ms, o);
    if (!is_bad && !writes && ms > max_ms / 2)
        ms = max_ms / 2;
    o->silence_ms = (uint32_t)ms;
    if (writes) {
        o->silence_timeout_ms =
            o->silence_timeout_ms != 0 && o->silence_timeout_ms < ms ? o->silence_timeout_ms : (uint32_t)ms;
        o->writes = true;
    }
}

uint32_t outage_max_silence_in_script(const struct exec *x)
{
    return (uint32_t)(silence_max_ms(x) / 2);
}

/* Many such scripts may follow each other, so only the first one waits for long. */
uint32_t outage_silence_in_script(const struct exec *x, uint16_t node)
{
    return link_is_bad(links_find(x->worker->links, node)) ? 2 * CONTROL_PING_MS
                                                           : outage_max_silence_in_script(x);
}
