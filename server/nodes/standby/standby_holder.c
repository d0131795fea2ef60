/* standby_holder.c - this node as the holder: gives copies of its items to other nodes, and has them deleted
 * before the items change. */
#include <stdlib.h>
#include <string.h>

#include "cluster/heir.h"
#include "protocol/key_names.h"
#include "server/base/glob.h"
#include "server/base/log.h"
#include "server/client/node_question.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/parcel.h"
#include "server/nodes/near/joined.h"
#include "server/nodes/near/voids.h"
#include "server/nodes/remote/link/call.h"
#include "server/nodes/standby/standby_inside.h"
#include "server/options/keep_words.h"

enum {
    PATIENCE_MS = 80, /* an heir that needs longer to delete its copies loses them all */
    LOOK = 256,       /* items that one search in the store visits */
    PAGE_LOOKS = 64,  /* searches for one answer */
    PAGE_BYTES = 256 * 1024,
    NAMES_BYTES = 64 * 1024,
    SHORT_MS = 4000, /* an item that lives no longer is not worth a copy */
    /* Each page of a search takes 5 ms if its items are not in the processor's cache. This node should spend
     * at most 2 % of its time on this. */
    SEARCH_MS = 1000,
    PAGE_PAUSE_MS = 250,
};

/* ---- heirs ---- */

static struct heir *find(struct standby *s, const struct node_id *node)
{
    for (unsigned i = 0; i < HEIRS_MAX; i++) {
        if (s->heirs[i].state != HEIR_NONE && node_id_equals(&s->heirs[i].node, node))
            return &s->heirs[i];
    }
    return NULL;
}

static struct store_stats stats_of(const struct server *server)
{
    struct store_stats stats;

    store_stats(server->store, &stats);
    return stats;
}

/* Returns how many of its own items this node has ever stored. */
static uint64_t stored_items(const struct server *server)
{
    return stats_of(server).items_total - server->standby->received;
}

/* Returns the part of this node's granules for which the heir has all items and knows the lineage. Other
 * granules are new here or have a new heir, because nodes have joined or died. Items that are still at the
 * previous holder have no copy. */
static double given_part(const struct server *server, const struct routes *r)
{
    struct standby *s = server->standby;
    unsigned granules = r->view->rules.granules, held = 0, given = 0;

    for (unsigned g = 0; g < granules; g++) {
        uint16_t member = r->holders[g] == ROUTE_HERE ? view_heir(r->view, g) : NOBODY;
        const struct heir *h = member != NOBODY ? find(s, &r->view->members[member].id) : NULL;

        held += member != NOBODY;
        if (h != NULL && h->state == HEIR_COPIES && r->source[g] == NOBODY)
            given += (s->given[h - s->heirs][g / 8] & s->knows[h - s->heirs][g / 8]) >> g % 8 & 1;
    }
    return held > 0 ? (double)given / held : 0;
}

/* Returns the part of all granules that some node serves. The keys of a dead node exist only once until an
 * heir serves them, and no node counts them as its own. */
static double served_part(const struct routes *r)
{
    unsigned granules = r->view->rules.granules, served = 0;

    for (unsigned g = 0; g < granules; g++)
        served += r->holders[g] != ROUTE_NOBODY;
    return (double)served / granules;
}

/* The last search of each heir does not know the items that were stored since its last question. Each heir
 * should get its part of them. */
unsigned standby_percent(struct server *server, const struct routes *routes)
{
    struct standby *s = server->standby;
    uint64_t all = 0, copies = 0, waiting = 0, stored;
    unsigned heirs = 0;
    double part;

    pthread_mutex_lock(&s->lock);
    part = given_part(server, routes) * served_part(routes);
    stored = stored_items(server);
    for (unsigned i = 0; i < HEIRS_MAX; i++) {
        const struct heir *h = &s->heirs[i];
        uint16_t member = view_find(routes->view, &h->node);

        /* Until the voters know that this heir is lost, no copy counts. */
        if (h->state == HEIR_STRUCK || (h->state == HEIR_COPIES && !view_lives(routes->view, member)))
            part = 0;
        if (h->state != HEIR_COPIES)
            continue;
        all += h->all;
        copies += h->copies > h->lacks ? h->copies - h->lacks : 0;
        waiting += stored > h->stored ? stored - h->stored : 0;
        heirs++;
    }
    pthread_mutex_unlock(&s->lock);
    all += heirs > 0 ? waiting / heirs : 0;
    return (unsigned)(part * (all == 0 ? 100 : (double)copies * 100 / (double)all));
}

bool standby_has_heir(struct server *server, const struct node_id *node, uint64_t session)
{
    struct standby *s = server->standby;
    struct heir *h;
    LOCKED(&s->lock);

    return voids_are_settled(server->voids, atomic_load(&s->gained)) && (h = find(s, node)) != NULL &&
           h->state == HEIR_COPIES && h->session == session;
}

static void log_lost(const struct heir *h)
{
    char id[NODE_ID_TEXT + 1];

    node_id_to_text(&h->node, id);
    id[NODE_ID_TEXT] = '\0';
    log_event(LOG_LEVEL_NOTICE, "standby_lost",
              "node=%s copies=%llu: it did not answer in time, and copies all keys again", id,
              (unsigned long long)h->copies);
}

/* Returns true if this node still holds one of its granules, and the granule still has the same heir. */
static bool is_unchanged(const struct routes *before, const struct routes *now, unsigned granule)
{
    uint16_t was = view_heir(before->view, granule), is = view_heir(now->view, granule);

    return now->view->holder[granule] == now->self && was != NOBODY && is != NOBODY &&
           node_id_equals(&before->view->members[was].id, &now->view->members[is].id);
}

/* Call this when a granule gets another heir or holder. The mark of an item does not say which heir has the
 * copy. So if the earlier heir comes back, it needs all items again. */
static void forget_heir(struct standby *s, unsigned granule)
{
    uint8_t bit = (uint8_t)(1 << granule % 8);
    LOCKED(&s->lock);

    for (unsigned i = 0; i < HEIRS_MAX; i++) {
        s->given[i][granule / 8] &= (uint8_t)~bit;
        s->sought[i][granule / 8] &= (uint8_t)~bit;
        s->knows[i][granule / 8] &= (uint8_t)~bit;
    }
}

void standby_after(struct server *server, const struct routes *before, const struct routes *now)
{
    if (server->standby == NULL)
        return;
    if (routes_have_more(now, before))
        atomic_store(&server->standby->gained, voids_number(server->voids));
    if (before == NULL || before->self == NOBODY || before->view == now->view)
        return;
    for (unsigned g = 0; g < before->view->rules.granules; g++) {
        if (before->view->holder[g] == before->self && !is_unchanged(before, now, g))
            forget_heir(server->standby, g);
    }
}

/* Ends the session with an heir that did not delete its copies in time. The control thread then makes all
 * copies of this node's keys invalid. */
static void strike(struct server *server, struct heir *h)
{
    if (h->state != HEIR_COPIES)
        return;
    h->state = HEIR_FAILED;
    log_lost(h);
    atomic_store(&server->standby->must_strike, true);
    control_strike(server->control);
}

/* The next change would end the session of a dead heir anyway. But then, no copy counts until the voters know
 * this, and another node may die at this very moment. */
void holder_tick(struct worker *w)
{
    struct standby *s = w->server->standby;
    const struct routes *r;

    routes_enter(w->server, &w->routes);
    r = w->routes.routes;
    pthread_mutex_lock(&s->lock);
    for (unsigned i = 0; r != NULL && r->version != s->followed && i < HEIRS_MAX; i++) {
        uint16_t member = view_find(r->view, &s->heirs[i].node);

        if (s->heirs[i].state == HEIR_COPIES &&
            (member == NOBODY || r->view->members[member].state == VIEW_FAILED))
            strike(w->server, &s->heirs[i]);
    }
    s->followed = r != NULL ? r->version : 0;
    pthread_mutex_unlock(&s->lock);
    routes_leave(&w->routes);
}

/* Begins a session. The heir has deleted all copies of the previous one. But changes of that time may still
 * wait for its answer, so it first has to be struck out like an heir that does not answer. */
static struct heir *begin_session(struct server *server, const struct node_id *node, uint64_t session)
{
    struct standby *s = server->standby;
    struct heir *h = find(s, node);

    if (h != NULL && h->session == session)
        return h->state == HEIR_COPIES ? h : NULL;
    if (h != NULL) {
        strike(server, h);
        return NULL;
    }
    for (unsigned i = 0; i < HEIRS_MAX; i++) {
        h = &s->heirs[i];
        if (h->state == HEIR_NONE) {
            *h = (struct heir){
                .state = HEIR_COPIES, .node = *node, .session = session, .stored = stored_items(server)};
            memset(s->given[i], 0, sizeof s->given[i]);
            memset(s->knows[i], 0, sizeof s->knows[i]);
            return h;
        }
    }
    return NULL;
}

/* ---- changes ---- */

struct telling {
    struct worker *worker;
    struct voids_batch *batch;
    unsigned heir;
    uint64_t session;
};

/* Ends the session, and lets the change wait until the copies are worth nothing. */
static void fail(struct worker *w, struct voids_batch *b, unsigned heir, uint64_t session)
{
    struct standby *s = w->server->standby;
    struct heir *h = &s->heirs[heir];
    bool over;

    pthread_mutex_lock(&s->lock);
    over = h->session != session || h->state == HEIR_NONE;
    if (!over) {
        voids_failed(w->server->voids, b, (uint64_t)1 << heir);
        if (h->state == HEIR_COPIES)
            counter_add(&w->counters, standby_struck_out, 1);
        strike(w->server, h);
    }
    pthread_mutex_unlock(&s->lock);
    if (over && voids_answered(w->server->voids, b))
        standby_settled(w->server, w);
}

/* An heir has deleted its copies of the changed keys, or has not answered in time. */
static void on_told(void *arg, struct call *call, const struct call_answer *answer)
{
    struct telling *t = arg;

    (void)call;
    t->worker->heirs_asked--;
    if (answer->end != CALL_ANSWERED)
        fail(t->worker, t->batch, t->heir, t->session);
    else if (voids_answered(t->worker->server->voids, t->batch))
        standby_settled(t->worker->server, t->worker);
    free(t);
}

static uint64_t heirs_with(struct worker *w, const struct void_item *item)
{
    struct standby *s = w->server->standby;

    if (item->kind != VOID_KEY && item->kind != VOID_TIME)
        return UINT64_MAX;
    return atomic_load(&s->copied_to[routes_granule(w->routes.routes, slot_of_key(item->name))]);
}

/* Writes the changes that concern this heir. Returns their length. */
static size_t select_for(struct worker *w, const struct voids_batch *b, const struct heir *h, uint64_t bit,
                         uint8_t *to)
{
    struct slice rest = b->bytes;
    struct void_item item;
    size_t len = 0;

    for (const uint8_t *at = rest.data; voids_next(&rest, &item); at = rest.data) {
        if (!(heirs_with(w, &item) & bit) || (item.kind == VOID_TIME && !h->has_clock))
            continue;
        memcpy(to + len, at, (size_t)(rest.data - at));
        if (item.kind == VOID_TIME && item.expires.ms != 0)
            number_put(to + len + VOID_TIME_AT, (uint64_t)(item.expires.ms - h->ahead.ms), 8);
        len += (size_t)(rest.data - at);
    }
    return len;
}

/* Sends an heir the names of its copies that are no longer valid. If this is impossible, all its copies
 * become invalid. */
static void tell(struct worker *w, struct voids_batch *b, unsigned heir, const struct heir *h, uint8_t *room)
{
    uint16_t member = view_find(w->routes.routes->view, &h->node);
    size_t len = select_for(w, b, h, (uint64_t)1 << heir, room + VOID_HEAD);
    struct telling *t;
    struct call_options o = {.kind = PEER_VOID, .patience_ms = PATIENCE_MS, .done = on_told};

    if (len == 0)
        return;
    voids_wait(w->server->voids, b);
    if (h->state != HEIR_COPIES || member == NOBODY || (t = malloc(sizeof *t)) == NULL) {
        fail(w, b, heir, h->session);
        return;
    }
    *t = (struct telling){w, b, heir, h->session};
    o.arg = t;
    number_put(room, h->session, VOID_HEAD);
    counter_add(&w->counters, standby_voids, 1);
    if (call_message(w, member, (struct slice){room, VOID_HEAD + len}, &o) == NULL) {
        free(t);
        fail(w, b, heir, h->session);
        return;
    }
    w->heirs_asked++;
}

/* Does this for all heirs. The clients get their replies when all have answered. */
static void tell_all(struct worker *w, struct voids_batch *b)
{
    struct standby *s = w->server->standby;
    struct heir heirs[HEIRS_MAX];
    uint8_t *room = malloc(VOID_HEAD + b->bytes.len);

    pthread_mutex_lock(&s->lock);
    memcpy(heirs, s->heirs, sizeof heirs);
    pthread_mutex_unlock(&s->lock);
    for (unsigned i = 0; i < HEIRS_MAX; i++) {
        if (heirs[i].state == HEIR_NONE)
            continue;
        if (room != NULL) {
            tell(w, b, i, &heirs[i], room);
        } else {
            voids_wait(w->server->voids, b);
            fail(w, b, i, heirs[i].session);
        }
    }
    free(room);
}

void holder_tell_voids(struct worker *w)
{
    struct voids_batch *b = voids_take(w->server->voids);

    if (b == NULL)
        return;
    routes_enter(w->server, &w->routes);
    tell_all(w, b);
    routes_leave(&w->routes);
    if (voids_answered(w->server->voids, b))
        standby_settled(w->server, w);
}

/* ---- heirs that do not answer ---- */

/* Called directly before all items get a new lineage. */
bool standby_must_strike(struct server *server)
{
    struct standby *s = server->standby;

    if (s == NULL || !atomic_exchange(&s->must_strike, false))
        return false;
    LOCKED(&s->lock);
    for (unsigned i = 0; i < HEIRS_MAX; i++) {
        if (s->heirs[i].state == HEIR_FAILED)
            s->heirs[i].state = HEIR_STRUCK;
    }
    return true;
}

/* The marks of their items stay. So the next changes of these keys are reported, too, although no node has a
 * copy any more. */
void standby_struck(struct server *server)
{
    struct standby *s = server->standby;
    uint64_t struck = 0;
    LOCKED(&s->lock);

    for (unsigned i = 0; i < HEIRS_MAX; i++) {
        if (s->heirs[i].state == HEIR_STRUCK)
            struck |= (uint64_t)1 << i;
    }
    for (unsigned g = 0; g < GRANULES_MAX; g++) {
        if (atomic_load_explicit(&s->copied_to[g], memory_order_relaxed) & struck)
            atomic_fetch_and(&s->copied_to[g], ~struck);
    }
    if (voids_struck(server->voids, struck))
        standby_settled(server, NULL);
    for (unsigned i = 0; i < HEIRS_MAX; i++) {
        if (struck >> i & 1) {
            free(s->heirs[i].newest);
            s->heirs[i] = (struct heir){.state = HEIR_NONE};
        }
    }
    memset(s->knows, 0, sizeof s->knows); /* the items have a new lineage */
}

/* ---- copies ---- */

struct page {
    struct worker *worker;
    uint16_t asker;
    bool all;
    uint8_t whose[GRANULES_MAX];     /* 0: not known yet, 1: another heir has the granule, 2: the asker */
    uint8_t given[GRANULES_MAX / 8]; /* see struct standby */
    bool some_new;                   /* the asker is the heir of other granules, too */
    uint8_t names[NAMES_BYTES];
    size_t len;
    bool full;
    uint64_t looked, had;
};

/* Returns true if the option `standby` asks for a copy of this item. */
static bool is_chosen(const struct server *server, const struct scan_item *item)
{
    struct slice words = slice_of(server->options.standby), word;
    bool chosen = false;

    while (!chosen && keep_word_next(&words, &word)) {
        if (slice_equals(word, slice_of("kept")))
            chosen = store_keeps(server->store, item->db, item->key);
        else
            chosen = slice_equals(word, slice_of("yes")) || glob_matches(word, item->key);
    }
    return chosen;
}

static bool lives_long(const struct worker *w, instant expires)
{
    return expires.ms == 0 || expires.ms - w->now.ms >= SHORT_MS;
}

/* view_heir() needs some time, so it is called only once for each granule. */
static bool is_for_asker(struct page *p, unsigned granule)
{
    if (p->whose[granule] == 0)
        p->whose[granule] = view_heir(p->worker->routes.routes->view, granule) == p->asker ? 2 : 1;
    return p->whose[granule] == 2;
}

static bool is_given(const struct page *p, unsigned granule)
{
    return p->given[granule / 8] >> granule % 8 & 1;
}

/* Call this under the lock, before the first page of a search and after the last one. At the end, the asker
 * has the items of all granules of which it was the heir all the time. */
static void note_given(struct page *p, unsigned heir, bool ends)
{
    struct standby *s = p->worker->server->standby;
    const struct routes *r = p->worker->routes.routes;
    unsigned granules = r->view->rules.granules;

    for (unsigned g = 0; g < granules; g++) {
        uint8_t bit = (uint8_t)(1 << g % 8), *given = &s->given[heir][g / 8],
                *sought = &s->sought[heir][g / 8];
        bool its = r->holders[g] == ROUTE_HERE && is_for_asker(p, g);

        if (!its)
            *given &= (uint8_t)~bit;
        if (!ends)
            *sought = its ? *sought | bit : *sought & (uint8_t)~bit;
        else if (its)
            *given |= *sought & bit;
    }
}

/* Adds the name of an item to the page if the heir needs a copy of it. */
static void choose(void *arg, const struct scan_item *item)
{
    struct page *p = arg;
    const struct routes *r = p->worker->routes.routes;
    const struct server *server = p->worker->server;
    unsigned slot;

    if (server_db_is_hidden(server, item->db) || !lives_long(p->worker, item->expires) ||
        (item->state & ~(unsigned)(ITEM_FILTER | ITEM_COLLECTION)) != 0)
        return;
    slot = slot_of_key(item->key);
    if (routes_holder(r, slot) != ROUTE_HERE || !is_for_asker(p, routes_granule(r, slot)) ||
        !is_chosen(server, item))
        return;
    p->looked++;
    if (item->copied && !p->all && is_given(p, routes_granule(r, slot))) {
        p->had++;
        return;
    }
    if (p->len + KEY_NAME_HEAD + item->key.len > NAMES_BYTES) {
        p->full = true;
        return;
    }
    p->len = (size_t)(key_name_put(p->names + p->len, item->db, item->key) - p->names);
}

/* The item is marked before its value is read, and both under the lock of the shard. */
static bool copy(struct worker *w, const struct key *key, uint64_t bit, struct out *out)
{
    bool copied;
    struct standby *s = w->server->standby;
    unsigned granule = routes_granule(w->routes.routes, slot_of_key(key_slice(key)));
    struct store_edit e;
    struct parcel p;
    uint8_t *to;

    atomic_fetch_or(&s->copied_to[granule], bit);
    store_edit_begin(w->server->store, w->exec.local, key, w->now, &e);
    copied = e.found && lives_long(w, e.expires) &&
             (e.state & ~(unsigned)(ITEM_FILTER | ITEM_COLLECTION)) == 0 && e.herd.token == 0 &&
             store_edit_copied(&e) && parcel_of(&e, &p) && (to = out_room(out, parcel_size(&p))) != NULL;
    if (copied)
        out_commit(out, parcel_put(to, &p));
    else
        store_edit_end_copies(&e); /* with a mark from another heir, the next search would skip the item */
    store_edit_end(&e);
    return copied;
}

/* The answer is full. If the item has a mark, a later search would not copy it, so the mark has to go. */
static void leave_for_later(struct worker *w, const struct key *key)
{
    struct store_edit e;

    store_edit_begin(w->server->store, w->exec.local, key, w->now, &e);
    store_edit_end_copies(&e);
    store_edit_end(&e);
}

/* Copies the chosen items. Returns false if the answer had no room for some of them. */
static bool copy_page(struct worker *w, struct page *p, uint64_t bit, struct out *out, size_t most)
{
    struct slice names = {p->names, p->len}, name;
    bool all = true;
    uint8_t db;

    while (key_name_cut(&names, &db, &name)) {
        struct key key = store_key_in(w->server->store, db, name);

        if (joined_is_guest(w->server->joined, key.db, name))
            continue;
        if (out->len < most) {
            p->had += copy(w, &key, bit, out);
        } else {
            leave_for_later(w, &key);
            all = false;
        }
    }
    p->len = 0;
    return all;
}

void standby_heir_knows(struct server *server, const struct node_id *node, const bool *granules)
{
    struct standby *s = server->standby;
    struct heir *h;
    LOCKED(&s->lock);

    if ((h = find(s, node)) == NULL)
        return;
    memset(s->knows[h - s->heirs], 0, sizeof *s->knows);
    for (unsigned g = 0; granules != NULL && g < GRANULES_MAX; g++)
        s->knows[h - s->heirs][g / 8] |= (uint8_t)(granules[g] << g % 8);
}

/* Notes how much of the search is done. */
static void note_figures(struct worker *w, uint64_t bit, struct page *p, bool begins, bool ends)
{
    struct server *server = w->server;
    struct standby *s = server->standby;
    const struct view *view = w->routes.routes->view;
    int64_t pause;
    struct heir *h = &s->heirs[__builtin_ctzll(bit)];
    LOCKED(&s->lock);

    if (begins)
        h->looked = h->had = h->pages = 0;
    h->looked += p->looked;
    h->had += p->had;
    h->pages++;
    if (ends) {
        pause =
            (int64_t)h->pages * PAGE_PAUSE_MS * ((int64_t)view->member_count - 1); /* each of them searches */
        h->search_at = after(w->steady, (span){pause > SEARCH_MS ? pause : SEARCH_MS});
        h->all = h->looked;
        h->copies = h->had;
        note_given(p, (unsigned)(h - s->heirs), true);
    }
}

/* Copies the items that the heir has named. Some of them may not be here any more, or have another heir. */
static void copy_named(struct worker *w, struct page *p, struct slice names, uint64_t bit, struct out *out)
{
    const struct routes *r = w->routes.routes;
    size_t most = out->len + PAGE_BYTES;
    struct slice name;
    uint8_t db;

    while (key_name_cut(&names, &db, &name)) {
        unsigned slot = slot_of_key(name);

        if (routes_holder(r, slot) == ROUTE_HERE && is_for_asker(p, routes_granule(r, slot)) &&
            !server_db_is_hidden(w->server, db))
            p->len = (size_t)(key_name_put(p->names + p->len, db, name) - p->names);
    }
    copy_page(w, p, bit, out, most);
}

/* Appends copies of the next items to the answer, and returns where to continue, or 0 at the end. */
static uint64_t copy_next(struct worker *w, struct page *p, uint64_t cursor, uint64_t bit, struct out *out)
{
    size_t begun = out->len;

    for (unsigned i = 0; i < PAGE_LOOKS; i++) {
        uint64_t next;

        p->full = false;
        next = store_scan(w->server->store, STORE_ALL_DATABASES, cursor, LOOK, w->now, choose, p);
        copy_page(w, p, bit, out, begun + PAGE_BYTES);
        /* If not all names had room, the same part is searched again. Items that are copied now have a mark,
         * and a second copy does no harm. */
        cursor = p->full && !p->all && !p->some_new ? cursor : next;
        if (cursor == 0 || out->len - begun >= PAGE_BYTES)
            break;
    }
    return cursor;
}

/* Copies the items that are new since the last answer. Returns true if there are more. */
static bool copy_newest(struct worker *w, struct page *p, struct store_place *places, uint64_t bit,
                        struct out *out)
{
    size_t begun = out->len, len = store_places(w->server->store) * sizeof *places;
    struct store_place *before = malloc(len);
    bool more = before != NULL;

    for (unsigned i = 0; i < PAGE_LOOKS && more && out->len - begun < PAGE_BYTES; i++) {
        memcpy(before, places, len);
        p->full = false;
        more = store_scan_new(w->server->store, places, LOOK, w->now, choose, p);
        if (!copy_page(w, p, bit, out, begun + PAGE_BYTES) || p->full) {
            memcpy(places, before, len); /* those that were copied have a mark now */
            more = true;
        }
    }
    free(before);
    return more;
}

/* The heir has read its clock before it sent the question. So the difference contains the time on the way. */
static void note_clock(const struct worker *w, struct heir *h, struct slice question)
{
    if (!(question.data[16] & COPY_CLOCK) || question.len < COPY_HEAD + COPY_CLOCK_BYTES)
        return;
    h->has_clock = true;
    h->ahead = since(w->now, (instant){(int64_t)number_get(question.data + COPY_HEAD, COPY_CLOCK_BYTES)});
}

static void note_lacks(struct heir *h, struct slice question)
{
    size_t at = COPY_HEAD + COPY_CLOCK_BYTES;

    if ((question.data[16] & COPY_CLOCK) && question.len >= at + COPY_LACKS_BYTES)
        h->lacks = number_get(question.data + at, COPY_LACKS_BYTES);
}

/* Only one question of each heir is answered at a time, so this one can have the places for itself. */
static struct store_place *take_places(struct worker *w, struct heir *h)
{
    struct store_place *places = h->newest;

    h->newest = NULL;
    return places != NULL ? places : calloc(store_places(w->server->store), sizeof *places);
}

/* `stored`: the number of items that were ever stored when all new ones were copied, or 0. */
static void put_back_places(struct worker *w, uint64_t bit, uint64_t session, struct store_place *places,
                            uint64_t copied, uint64_t stored)
{
    struct standby *s = w->server->standby;
    struct heir *h = &s->heirs[__builtin_ctzll(bit)];
    LOCKED(&s->lock);

    if (h->state == HEIR_COPIES && h->session == session && h->newest == NULL) {
        h->newest = places;
        h->all += copied;
        h->copies += copied;
        h->stored = stored != 0 ? stored : h->stored;
    } else {
        free(places);
    }
}

enum peer_status standby_serve_copy(struct worker *w, const struct node_question *q, struct out *out)
{
    struct standby *s = w->server->standby;
    const struct node_id *asker = q->from;
    struct slice body = q->body;
    const struct routes *r = w->routes.routes;
    uint8_t head[COPY_ANSWER_HEAD] = {0};
    size_t begun = out->len;
    uint64_t session, cursor, bit = 0;
    struct store_place *places = NULL;
    struct page *p;
    struct heir *h;
    bool begins, searches = false, more = false, named = body.len > COPY_HEAD && (body.data[16] & COPY_NAMED);

    if (s == NULL || body.len < COPY_HEAD || body.len > COPY_HEAD + NAMES_BYTES || r == NULL ||
        !serving_is_strict(&w->server->serving))
        return PEER_NOT_MINE;
    session = number_get(body.data, 8);
    cursor = number_get(body.data + 8, 8);
    cursor = cursor == CURSOR_NEWEST ? 0 : cursor;
    pthread_mutex_lock(&s->lock);
    h = body.data[16] & COPY_BEGINS ? begin_session(w->server, asker, session) : find(s, asker);
    if (h != NULL && h->state == HEIR_COPIES && h->session == session) {
        bit = (uint64_t)1 << (h - s->heirs);
        note_clock(w, h, body);
        note_lacks(h, body);
        searches = cursor != 0 || (body.data[16] & COPY_ALL) || !is_before(w->steady, h->search_at);
        /* The first search copies all items anyway. */
        places = named || (body.data[16] & COPY_ALL) ? NULL : take_places(w, h);
    }
    pthread_mutex_unlock(&s->lock);
    if (bit == 0)
        return PEER_NOT_MINE;
    if ((p = malloc(sizeof *p)) == NULL) {
        free(places);
        return PEER_OVERLOADED;
    }
    p->worker = w;
    p->asker = view_find(r->view, asker);
    p->all = body.data[16] & COPY_ALL;
    memset(p->whose, 0, sizeof p->whose);
    pthread_mutex_lock(&s->lock);
    if (searches && cursor == 0)
        note_given(p, (unsigned)__builtin_ctzll(bit), false);
    memcpy(p->given, s->given[__builtin_ctzll(bit)], sizeof p->given);
    p->some_new = memcmp(p->given, s->sought[__builtin_ctzll(bit)], sizeof p->given) != 0;
    pthread_mutex_unlock(&s->lock);
    p->len = 0;
    p->looked = p->had = 0;
    begins = cursor == 0;
    out_append(out, head, sizeof head);
    if (named) {
        copy_named(w, p, (struct slice){body.data + COPY_HEAD, body.len - COPY_HEAD}, bit, out);
    } else if (places != NULL) {
        uint64_t stored = stored_items(w->server);

        more = copy_newest(w, p, places, bit, out);
        put_back_places(w, bit, session, places, p->had, more ? 0 : stored);
        p->looked = p->had = 0;
    }
    if (searches && !named) {
        cursor = copy_next(w, p, cursor, bit, out);
        note_figures(w, bit, p, begins, cursor == 0);
    } else if (more) {
        cursor = CURSOR_NEWEST;
    }
    free(p);
    store_local_forget_unsettled(w->exec.local);
    if (out->failed)
        return PEER_OVERLOADED;
    number_put(out->data + begun, cursor, 8);
    return PEER_OK;
}
