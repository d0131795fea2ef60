/* links.c - all links of a worker: finds them, sends their frames, and follows new routes and keys. */
#include "server/nodes/remote/link/link.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/core/state.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/news/count_news.h"
#include "server/nodes/remote/news/event_news.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/copies/near.h"
#include "server/nodes/remote/ask/put_back.h"
#include "server/nodes/remote/copies/tracked.h"
#include "server/nodes/remote/link/link_inside.h"
#include "server/nodes/remote/link/notice.h"
#include "server/nodes/remote/locks/recovery.h"

enum { KEPT = 8 /* number of links that are kept although no request needs them */ };
enum { IDLE_RETRY_MAX_MS = 4000 };
enum { CLOCK_WAIT_MS = 90000 /* so that the link to a busy node does not count as silent */ };
enum { QUIET_PROBE_MS = 100 /* the pause between two probes of links_probe_quiet() */ };

/* ---- finding a link ---- */

static struct link *find_or_make(struct links *links, const struct node_id *node)
{
    struct link *l;

    HASH_FIND(hh, links->by_node, node, sizeof *node, l);
    if (l != NULL || (l = calloc(1, sizeof *l)) == NULL)
        return l;
    l->node = *node;
    l->links = links;
    l->fd = -1;
    HASH_ADD(hh, links->by_node, node, sizeof l->node, l);
    if (l->hh.tbl != NULL)
        return l;
    free(l);
    return NULL;
}

/* The members have other indexes in every view. If there is no memory for the index, links are found by
 * node id. */
static void index_members(struct links *links, const struct routes *routes)
{
    if (links->indexed == routes->version)
        return;
    links->indexed = routes->version;
    free(links->by_member);
    links->by_member = calloc(routes->view->member_count + 1, sizeof(struct link *));
    links->members = links->by_member != NULL ? routes->view->member_count : 0;
}

struct link *links_make(struct links *links, uint16_t member)
{
    const struct routes *routes = links->worker->routes.routes;
    const struct view_member *m = &routes->view->members[member];
    struct link *l;

    index_members(links, routes);
    l = member < links->members ? links->by_member[member] : NULL;
    if (l == NULL && (l = find_or_make(links, &m->id)) == NULL)
        return NULL;
    if (member < links->members)
        links->by_member[member] = l;
    if (l->state == LINK_DOWN && !is_before(links->worker->steady, l->retry_at))
        link_connect(l, m);
    return l;
}

struct link *links_find(struct links *links, uint16_t member)
{
    struct link *l;

    HASH_FIND(hh, links->by_node, &links->worker->routes.routes->view->members[member].id,
              sizeof(struct node_id), l);
    return l;
}

int64_t links_unreachable_ms(struct links *links, uint16_t member)
{
    const struct link *l;

    index_members(links, links->worker->routes.routes);
    l = member < links->members ? links->by_member[member] : NULL;
    return l != NULL && l->down_since_ms != 0 ? links->worker->ticks_ms - l->down_since_ms : 0;
}

static void forget(struct link *l)
{
    link_take_down(l);
    for (size_t i = 0; i < l->links->members; i++) {
        if (l->links->by_member[i] == l)
            l->links->by_member[i] = NULL;
    }
    HASH_DEL(l->links->by_node, l);
    out_free(&l->out);
    free(l);
}

/* ---- ending ---- */

static void follow_keys(struct links *links)
{
    for (struct link *l = links->by_node; l != NULL; l = l->hh.next) {
        if (l->state == LINK_UP && !link_may_stay(links->worker->server, &l->handshake))
            link_end(l);
    }
}

/* Closes the ending links that have received all answers. The calls whose frames were held back use the
 * next link. Waiting requests are not taken back at once, because the outcome may be unknown if the other
 * node has passed one on. */
static void end_idle(struct links *links)
{
    instant now = links->worker->steady;

    for (struct link *l = links->by_node; l != NULL; l = l->hh.next) {
        if (l->ends && !l->withdraws && !is_before(now, l->ends_by)) {
            calls_withdraw_parked(l);
            l->ends_by = after(now, (span){LINK_ENDING_MS / 2});
        }
        if (l->ends && (l->calls == NULL || l->calls->at >= l->ends_at || !is_before(now, l->ends_by))) {
            link_take_down(l);
            l->retry_at = (instant){0};
        }
    }
}

struct links *links_new(struct worker *w)
{
    struct links *links = calloc(1, sizeof *links);

    if (links == NULL || (links->hints = hints_new(w)) == NULL) {
        free(links);
        return NULL;
    }
    links->worker = w;
    return links;
}

void links_free(struct links **links)
{
    struct links *all = *links;
    struct link *l, *next;

    *links = NULL;
    if (all == NULL)
        return;
    for (l = all->by_node; l != NULL; l = next) {
        next = l->hh.next;
        l->tracks = false; /* no client is left that needs invalidations */
        forget(l);
    }
    tracked_end(all);
    timers_cancel(&all->worker->timers, &all->streams.timer);
    calls_end_orphans(all);
    calls_end_unsent(all);
    put_back_free(all);
    recoveries_free(all);
    hints_free(&all->hints);
    notices_free(all);
    CHECK(all->calls == 0);
    for (uint32_t chunk = 0; chunk * 64 < all->slots_len; chunk++)
        free(all->slots[chunk]);
    free(all->slots);
    free(all->by_member);
    near_free(&all->near);
    free(all);
}

static bool is_gone(const struct view *view, const struct node_id *node)
{
    uint16_t member = view_find(view, node);

    return member == NOBODY || view->members[member].state == VIEW_FAILED;
}

/* The node has left the view. Returns true if its link stays for a while, because some requests cannot be
 * sent again: if the node was only cut off for a moment, or answers while it leaves, their answers still
 * arrive. */
static bool part_with(struct link *l, const struct view *view)
{
    bool has_left = view_find(view, &l->node) == NOBODY;

    if (l->state != LINK_UP || l->ends || !calls_part(l, l->out_base + l->out.sent, has_left))
        return false;
    tracked_lost(l);
    l->links->gone += !l->gone;
    l->gone = true;
    return true;
}

static void forget_parted(struct links *links)
{
    struct link *next;

    for (struct link *l = links->by_node; l != NULL; l = next) {
        next = l->hh.next;
        if (l->gone && l->calls == NULL)
            forget(l);
    }
}

/* The node is back in the view. If it was restarted, the link leads nowhere. */
static void meet_again(struct link *l, const struct view *view)
{
    uint64_t incarnation = view->members[view_find(view, &l->node)].incarnation;

    l->retry_at = (instant){0};
    if (!l->gone)
        return;
    l->links->gone--;
    l->gone = false;
    if (l->incarnation != incarnation)
        link_take_down(l);
}

/* Follows new routes: links to nodes that have gone are closed, failed links may be tried again at once,
 * and requests that wait for a new holder look again. */
static void follow_routes(struct links *links)
{
    struct worker *w = links->worker;
    struct link *l, *next;

    routes_enter(w->server, &w->routes);
    routes_leave(&w->routes);
    if (w->routes.routes == NULL || w->routes.routes->version == links->followed)
        return;
    links->followed = w->routes.routes->version;
    index_members(links, w->routes.routes);
    for (l = links->by_node; l != NULL; l = next) {
        /* The callback of a call that ends here may take newer routes, which frees the older view. */
        const struct view *view = w->routes.routes->view;

        next = l->hh.next;
        if (!is_gone(view, &l->node))
            meet_again(l, view);
        else if (!part_with(l, view))
            forget(l);
    }
    hints_send(links->hints);
    forward_routes_changed(w);
}

void links_keep(struct links *links)
{
    const struct routes *routes = links->worker->routes.routes;
    size_t count;

    if (routes == NULL || routes->self == NOBODY)
        return;
    count = routes->view->member_count;
    for (size_t i = 1; i <= KEPT && i < count; i++)
        (void)links_to(links, (uint16_t)((routes->self + i) % count));
}

/* An empty CALL_IN has no effect, and waits for no script. */
static void send_ping(struct worker *w, uint16_t member)
{
    (void)call_message(w, member, (struct slice){0},
                       &(struct call_options){.kind = PEER_CALL_IN, .max_wait_ms = CLOCK_WAIT_MS});
}

/* Each answer contains the other node's time. */
static void ask_for_time(struct link *l, uint16_t member)
{
    struct worker *w = l->links->worker;

    if (is_before(l->clock.heard, l->time_asked) && since(w->steady, l->time_asked).ms < CLOCK_WAIT_MS)
        return; /* the last question is still open */
    l->time_asked = w->steady;
    send_ping(w, member);
}

/* A failed attempt delays the next one of a request, and may cause a suspicion or a warning. So without new
 * routes, the pause is as long as the link had been down before it. */
static bool is_due_for_retry(const struct link *l, instant now)
{
    int64_t pause_ms = since(now, l->connects).ms;

    return l->state == LINK_DOWN && l->down_since_ms != 0 &&
           (l->retry_at.ms == 0 || pause_ms >= IDLE_RETRY_MAX_MS ||
            pause_ms >= l->connects.ms - l->down_since_ms);
}

void links_tick(struct links *links)
{
    const struct worker *w = links->worker;
    const struct view *view = w->routes.routes != NULL ? w->routes.routes->view : NULL;

    for (struct link *l = links->by_node; view != NULL && l != NULL; l = l->hh.next) {
        bool retries = is_due_for_retry(l, w->steady);
        bool needs_time = l->state == LINK_UP && peer_clock_is_vague(&l->clock, w->steady);
        uint16_t member = retries || needs_time ? view_find(view, &l->node) : NOBODY;

        if (!view_lives(view, member))
            continue;
        if (retries)
            (void)links_make(links, member);
        else
            ask_for_time(l, member);
    }
}

bool links_probe_quiet(struct links *links, instant from)
{
    struct worker *w = links->worker;
    const struct view *view = w->routes.routes->view;
    bool is_due = since(w->steady, links->probed_quiet).ms >= QUIET_PROBE_MS, some = false;

    for (struct link *l = links->by_node; l != NULL; l = l->hh.next) {
        uint16_t member = link_is_up(l) && l->heard_ms < from.ms ? view_find(view, &l->node) : NOBODY;

        if (!view_lives(view, member))
            continue;
        some = true;
        if (is_due)
            send_ping(w, member);
    }
    if (is_due)
        links->probed_quiet = w->steady;
    return some;
}

void links_turn(struct links *links)
{
    struct worker *w = links->worker;
    uint64_t demands = link_demands(w->server);

    if (atomic_load_explicit(&w->server->routes, memory_order_relaxed) != w->routes.routes ||
        (w->routes.routes != NULL && w->routes.routes->version != links->followed))
        follow_routes(links);
    if (demands != links->keys)
        follow_keys(links);
    links->keys = demands;
    if (links->ending > 0)
        end_idle(links);
    if (links->gone > 0)
        forget_parted(links);
    if (links->notices != NULL)
        notices_turn(links);
    tracked_turn(links);
    event_news_turn(links);
    if (w->index == 0)
        stream_news_turn(links);
    count_news_turn(w);
    calls_end_unsent(links);
    if (links->taken != NULL)
        put_back_turn(links);
    if (links->recoveries != NULL)
        recoveries_turn(links);
    hints_turn(links->hints);
}

void links_send(struct links *links)
{
    struct link *l;

    while ((l = links->dirty) != NULL) {
        links->dirty = l->dirty_next;
        l->dirty = false;
        link_send_frames(l);
        if (l->kept.len > 0)
            (void)link_read_kept(l);
    }
}

/* ---- for tests ---- */

/* Returns how many calls use this link. */
static uint32_t check_link(const struct link *l)
{
    uint32_t calls = 0;
    uint64_t at = 0;

    CHECK((l->state == LINK_DOWN) == (l->fd < 0));
    CHECK(l->state != LINK_DOWN || (l->calls == NULL && l->abandoned == NULL && !l->dirty && !l->ends));
    CHECK(l->state == LINK_UP || !l->dirty);
    CHECK((l->abandoned != NULL) == (l->abandoned_len > 0));
    CHECK((l->seal != NULL) == (l->state >= LINK_SEALING && l->handshake.seals));
    CHECK(l->connecting == NULL || (l->state != LINK_DOWN && l->state != LINK_UP));
    CHECK((l->rest != NULL) == (l->rest_len > 0) && (l->rest == NULL || l->big == NULL));
    CHECK(!l->ends || l->ends_at <= l->out_base + l->out.len);
    for (const struct call *c = l->calls; c != NULL; c = c->next, calls++) {
        CHECK(c->link == l && !c->abandoned);
        /* answers may arrive in any order, but frames are sent in this one */
        CHECK(c->at >= at && c->at < l->out_base + l->out.len);
        at = c->at;
    }
    for (const struct call *c = l->connecting; c != NULL; c = c->next)
        calls++;
    return calls;
}

void links_check(const struct links *links)
{
    uint32_t calls = 0, dirty = 0, ending = 0, gone = 0;

    for (const struct link *l = links->by_node; l != NULL; l = l->hh.next) {
        CHECK(l->links == links);
        calls += check_link(l);
        dirty += l->dirty;
        ending += l->ends;
        gone += l->gone;
    }
    for (const struct link *l = links->dirty; l != NULL; l = l->dirty_next) {
        CHECK(l->dirty && dirty > 0);
        dirty--;
    }
    for (const struct call *c = links->ended; c != NULL; c = c->next) {
        CHECK(c->link == NULL);
        calls++;
    }
    for (const struct call *c = links->orphans; c != NULL; c = c->next) {
        CHECK(c->link == NULL && links->orphans_timer.place != 0);
        calls++;
    }
    CHECK(dirty == 0 && ending == links->ending && gone == links->gone && calls == links->calls);
}

bool links_lack(const struct links *links, enum peer_kind kind)
{
    const struct link *l = links->by_node;

    while (l != NULL && !(link_is_up(l) && !link_takes(l, kind)))
        l = l->hh.next;
    return l != NULL;
}
