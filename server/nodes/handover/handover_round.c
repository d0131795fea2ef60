/* handover_round.c - pulls the items for which no request waits.
 *
 * Worker 0 does the background work. It makes rounds for each source: a round first pulls the unevictable
 * items (store/eviction/moved.h), then the used ones, and then all others. If a round has left out no key, it
 * closes the granules that had this source when the round began. */
#include <stdlib.h>

#include "server/base/gate.h"
#include "server/nodes/control/control.h"
#include "server/nodes/handover/handover_take.h"
#include "server/nodes/remote/news/rule_news.h"
#include "server/store/eviction/moved.h"

enum {
    PAGE_KEYS = 128, /* a page of the background work has about this many names */
    TAKE_MS = 40,    /* see pace() for these two */
    SMALL_TAKE_BYTES = 16 * 1024,
    PAGE_REST_MS = 100,   /* pause after a page whose keys have found no room */
    ROUND_REST_MS = 500,  /* pause after a round with such a page */
    NARROW_FIRST = 16,    /* granules, see narrow() */
    KEEP_DROPS_MS = 5000, /* how long the store remembers drops of groups after the last item was expected */
    TAKE_BODY = 128 * 1024,
    BODY_MAX = 2 + 3 + STORE_KEY_MAX > TAKE_BODY ? 3 * STORE_KEY_MAX : TAKE_BODY,
};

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
        if (source_of(h, w->routes.routes, db, name) != source || handover_needs_no_pull(w, &key, source) ||
            (r->is_narrow && r->gained[g] == 0))
            continue;
        pull = pulls_begin(h->pulls, id, 0);
        r->left_some |= pull == PULLS_UNDER_WAY || pull == PULLS_NO_MEMORY;
        if (pull != PULLS_YOURS)
            continue;
        t->keys[t->len++] = (struct taken){key.hash, id, db};
        if (!take_body_add(&body, db, name)) {
            t->len--;
            r->left_some = true;
            pulls_end(h->pulls, w->server, id, false, NULL, NULL);
            break;
        }
    }
    r->page_done = r->page.len - page.len;
    if (t->len == 0)
        free(t);
    else if (!(sent = take_send(t, source, &body, r->is_narrow ? PRIORITY_CRITICAL : PRIORITY_BACKGROUND)))
        take_cancel(t);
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

    if (t->bytes <= SMALL_TAKE_BYTES || r->take_keys == 1 || took_ms < r->min_ms)
        r->min_ms = took_ms;
    more_ms = took_ms - r->min_ms;
    if (more_ms > TAKE_MS)
        r->take_keys = 1 + (unsigned)((t->len - 1) * TAKE_MS / more_ms);
    else if (t->len == r->take_keys)
        r->take_keys += more_ms <= TAKE_MS / 2 ? t->len : 1;
}

void handover_round_took(struct round *r, const struct taking *t)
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
    take_store_all_unpacked(w);
    passed = w->ticks_ms - h->refilled_ms;
    rate = option_live(w->exec.options, cluster_handover_rate);
    h->refilled_ms = w->ticks_ms;
    if (rate == 0 || (uint64_t)passed * rate / 1000 >= h->bytes_ahead)
        h->bytes_ahead = 0;
    else
        h->bytes_ahead -= (uint64_t)passed * rate / 1000;
    routes_enter(w->server, &w->routes);
    routes = w->routes.routes;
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
