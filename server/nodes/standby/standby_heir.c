/* standby_heir.c - this node as an heir: keeps copies of other nodes' items, and serves them after the other
 * node has died. */
#include <stdlib.h>
#include <string.h>

#include <sodium.h>

#include "protocol/key_names.h"
#include "server/base/gate.h"
#include "server/client/node_question.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/parcel.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/standby/standby_inside.h"

enum {
    PASS_MS = 1000, /* from one question for new items to the next, if the holder has to search for them */
    /* The same for holders that know where their new items are. Each node has such questions from all others,
     * so they are rare in a large cluster. */
    NEWEST_MS = 100,
    NEWEST_LEAST_MS = 200,
    PAGE_PAUSE_MS = 250, /* older holders search in each answer: see standby_holder.c */
    RETRY_MS = 200,      /* after a question that was not answered */
    REFUSED_MS = 5000,   /* how long copies are kept if the holder does not know the session any more */
    FORGET_MS = 10000,   /* copies are kept for this time after the leases of their dead holder */
    BRING = 64,          /* items that are moved in one turn */
    FULL_PART = 2,       /* while memory is short, at most one item in FULL_PART is a copy */
    LOOK_MS = 1000,
    LACKING_MS = 4000, /* until lacking copies are asked for again. It doubles with each vain attempt */
    LACKING_DOUBLINGS = 7,
    AHEAD = 16, /* number of keys whose memory is prefetched together */
};

static struct kept *find(struct standby *s, const struct holder *holder)
{
    for (unsigned i = 0; i < HOLDERS_MAX; i++) {
        if (s->kept[i].session != 0 && holder_equals(&s->kept[i].holder, holder))
            return &s->kept[i];
    }
    return NULL;
}

static uint64_t new_session(void)
{
    uint64_t session = 0;

    while (session == 0)
        randombytes_buf(&session, sizeof session);
    return session;
}

static void flush_hidden(struct server *server, const struct kept *k, int db)
{
    for (unsigned i = 0; i < STORE_DATABASES_MAX; i++) {
        if (k->hidden[i] != 0 && (db < 0 || db == (int)i))
            store_flush_db(server->store, k->hidden[i], clock_items());
    }
}

/* ---- keys that change while a COPY is under way ---- */

/* A skipped key must be copied later. Usually, its name was noted for this when it changed. */
enum skipped { SKIPPED = 1, SKIPPED_UNNAMED = 2, SKIPPED_BITS = 3 };

/* Returns the place of this hash, or the free one where it belongs. */
static uint64_t *skipped_place(struct kept *k, uint64_t hash)
{
    unsigned i = (hash >> 32) % SKIPPED_PLACES;

    while (k->skipped[i] != 0 && ((k->skipped[i] ^ hash) & ~(uint64_t)SKIPPED_BITS) != 0)
        i = (i + 1) % SKIPPED_PLACES;
    return &k->skipped[i];
}

static unsigned skipped_bits(struct kept *k, uint64_t hash)
{
    return k->skips_all ? SKIPPED_BITS : *skipped_place(k, hash) & SKIPPED_BITS;
}

/* Notes that a key has changed while a page of copies is on its way. Its copy in that page may be old, so
 * it will be skipped. */
static void skip(struct kept *k, uint64_t hash, bool named)
{
    uint64_t *place = skipped_place(k, hash);

    if (!k->asking)
        return;
    if (*place == 0 && ++k->skipped_len > SKIPPED_PLACES / 2)
        k->skips_all = true;
    else
        *place = (hash & ~(uint64_t)SKIPPED_BITS) | SKIPPED | (named ? 0 : SKIPPED_UNNAMED);
}

static void skip_none(struct kept *k)
{
    if (k->skipped_len > 0)
        memset(k->skipped, 0, sizeof k->skipped);
    k->skipped_len = 0;
    k->skips_all = k->misses = false;
}

/* Notes that this node has to ask for the item. Returns false if there is no room for the name. */
static bool ask_later(const struct worker *w, struct kept *k, uint8_t db, struct slice name)
{
    if (k->changed_len + KEY_NAME_HEAD + name.len > CHANGED_BYTES)
        return false;
    if (k->changed_len == 0)
        k->changed_at = w->steady;
    k->changed_len = (size_t)(key_name_put(k->changed + k->changed_len, db, name) - k->changed);
    return true;
}

/* ---- copies for which there is no room ---- */

static void note_lacking(struct lacking *l, instant now)
{
    if (l->count++ == 0)
        l->retry_at = after(now, (span){LACKING_MS});
    l->in_pass++;
}

/* Returns true if the next pass has to ask for all items. */
static bool begin_retry(struct lacking *l, instant now)
{
    if (l->count == 0 || l->retries || is_before(now, l->retry_at))
        return false;
    l->retries = true;
    l->in_pass = 0;
    return true;
}

static void end_retry(struct lacking *l, instant now)
{
    l->retries = false;
    l->count = l->in_pass;
    l->tries = l->count == 0 ? 0 : l->tries + (l->tries < LACKING_DOUBLINGS);
    l->retry_at = after(now, (span){(int64_t)LACKING_MS << l->tries});
}

/* ---- the copies of one holder ---- */

/* Deletes all copies of this holder, and begins again. */
static void begin_again(struct server *server, struct kept *k)
{
    flush_hidden(server, k, -1);
    k->session = new_session();
    k->known = k->begun = k->over = false;
    k->refused = (instant){0};
    atomic_store(&k->flushed, false);
    k->all = true;
    k->cursor = 0;
    skip_none(k);
    k->changed_len = 0;
    k->lacking = (struct lacking){0};
}

static void forget(struct server *server, struct kept *k)
{
    flush_hidden(server, k, -1);
    for (unsigned i = 0; i < STORE_DATABASES_MAX; i++) {
        if (k->hidden[i] != 0)
            server->standby->hidden[k->hidden[i]] = false;
    }
    *k = (struct kept){.session = 0};
}

/* Returns the hidden database for this one, or 0 if there is none left. */
static uint8_t hidden_for(struct server *server, struct kept *k, uint8_t db)
{
    struct standby *s = server->standby;

    for (unsigned i = DATABASE_OF_NOTHING - 1; k->hidden[db] == 0 && server_db_is_hidden(server, i); i--) {
        if (!s->hidden[i]) {
            s->hidden[i] = true;
            store_keep_like(server->store, i, db);
            k->hidden[db] = (uint8_t)i;
        }
    }
    return k->hidden[db];
}

uint64_t standby_session(struct server *server, const struct holder *holder)
{
    struct standby *s = server->standby;
    uint64_t session = 0;
    struct kept *k;
    LOCKED(&s->lock);

    if ((k = find(s, holder)) == NULL) {
        for (unsigned i = 0; i < HOLDERS_MAX && k == NULL; i++) {
            if (s->kept[i].session == 0)
                k = &s->kept[i];
        }
        if (k != NULL)
            *k = (struct kept){.session = new_session(), .holder = *holder, .all = true};
    }
    if (k != NULL)
        session = k->session;
    return session;
}

void standby_known(struct server *server, const struct holder *holder)
{
    struct standby *s = server->standby;
    struct kept *k;
    LOCKED(&s->lock);

    if ((k = find(s, holder)) != NULL)
        k->known = true;
}

/* ---- asking for copies ---- */

struct asking {
    struct worker *worker;
    struct holder holder;
    uint64_t session, settled;
    bool named;
    instant written; /* of the answer; the time that an item has left counts from here */
};

/* Prefetches the bucket of the key, and returns its hash. So the cache misses of several keys overlap. */
static uint64_t fetch_ahead(const struct server *server, uint8_t db, struct slice name)
{
    uint64_t hash = store_key_in(server->store, db, name).hash;

    store_prefetch_bucket(server->store, hash);
    return hash;
}

/* Returns true if there was a copy. */
static bool drop_hidden(struct worker *w, uint8_t db, struct slice name)
{
    struct key key = store_key_in(w->server->store, db, name);
    struct store_edit e;
    bool found;

    store_edit_begin(w->server->store, w->exec.local, &key, w->now, &e);
    found = e.found;
    store_edit_drop_moved(&e);
    store_edit_end(&e);
    return found;
}

/* Stores a copy, unless it may be older than the last change of its key. */
static void keep(struct asking *a, struct kept *k, struct parcel *p)
{
    struct worker *w = a->worker;
    unsigned skipped = skipped_bits(k, store_key_in(w->server->store, p->db, p->key).hash);

    if (skipped & SKIPPED_UNNAMED)
        k->misses |= !ask_later(w, k, p->db, p->key);
    if (skipped)
        return;
    if (k->hidden[p->db] == 0) {
        note_lacking(&k->lacking, w->steady);
        return;
    }
    p->db = k->hidden[p->db];
    p->trip.has_room = drop_hidden(w, p->db, p->key); /* an older copy would stay */
    parcel_age(p, since(w->now, a->written));
    if (parcel_store(w->server->store, w->exec.local, p, w->now, a->settled, NULL) == STORE_OK) {
        counter_add(&w->counters, standby_kept, 1);
        w->server->standby->received++;
    } else {
        note_lacking(&k->lacking, w->steady);
    }
}

/* Stores the next copies of a page. Returns false if there are no more. If this node already serves some of
 * the holder's keys, a client may have deleted one of these items, which must not come back. */
static bool keep_some(struct asking *a, struct slice *page)
{
    struct server *server = a->worker->server;
    struct standby *s = server->standby;
    struct parcel some[AHEAD];
    struct kept *k;
    unsigned n = 0;
    LOCKED(&s->lock);

    if ((k = find(s, &a->holder)) != NULL && k->session == a->session && !k->over) {
        for (; n < AHEAD && parcel_take(page, &some[n]); n++)
            fetch_ahead(server, hidden_for(server, k, some[n].db), some[n].key);
        for (unsigned i = 0; i < n; i++)
            keep(a, k, &some[i]);
    }
    return n == AHEAD;
}

static uint16_t living(const struct routes *r, const struct holder *holder)
{
    uint16_t member = view_find(r->view, &holder->id);

    return member != NOBODY && r->view->members[member].state != VIEW_FAILED &&
                   r->view->members[member].incarnation >> 16 == holder->boots
               ? member
               : NOBODY;
}

static bool holder_knows(const struct worker *w, uint16_t holder, enum peer_knows what)
{
    return holder != NOBODY && w->links != NULL && link_knows(links_find(w->links, holder), what);
}

/* Returns when to ask the holder for changed items again. The pause grows with the number of items and of
 * nodes. */
static instant next_pass(const struct worker *w, const struct kept *k)
{
    int64_t heirs = (int64_t)w->routes.routes->view->member_count - 1;
    int64_t pause = k->all ? 0 : k->pages * PAGE_PAUSE_MS * heirs, least = PASS_MS;

    if (holder_knows(w, living(w->routes.routes, &k->holder), PEER_KNOWS_NEWEST)) {
        pause = heirs * NEWEST_MS < PASS_MS ? heirs * NEWEST_MS : PASS_MS;
        least = NEWEST_LEAST_MS;
    }
    return after(w->steady, (span){pause > least ? pause : least});
}

/* Decides what to ask for after this answer: the next page, the same again, or everything. */
static void turn_page(struct asking *a, const struct call_answer *answer, uint64_t cursor)
{
    struct worker *w = a->worker;
    struct standby *s = w->server->standby;
    struct kept *k;
    LOCKED(&s->lock);

    s->ahead += answer->bytes.len;
    if ((k = find(s, &a->holder)) != NULL && k->session == a->session) {
        bool misses = k->misses;

        k->asking = false;
        skip_none(k);
        if (answer->end == CALL_NOT_MINE) {
            if (k->begun)
                k->refused = w->steady; /* see look_at() */
            else
                begin_again(w->server, k);
            k->next = after(w->steady, (span){RETRY_MS});
        } else if (answer->end != CALL_ANSWERED || misses) {
            /* Some items have a mark, but there is no copy of them. If they were named, they can be
             * anywhere. */
            k->all = true;
            k->cursor = a->named ? 0 : k->cursor;
            k->next = after(w->steady, (span){RETRY_MS});
        } else if (!a->named) {
            k->begun = true;
            k->cursor = cursor;
            k->pages++;
            k->next = cursor == 0 ? next_pass(w, k) : w->steady;
            k->all = k->all && cursor != 0;
            if (k->lacking.retries && cursor == 0)
                end_retry(&k->lacking, w->steady);
        }
    }
}

/* Handles an answer of a holder: stores the copies in it. */
static void on_page(void *arg, struct call *call, const struct call_answer *answer)
{
    struct asking *a = arg;
    struct worker *w = a->worker;
    struct slice rest = answer->bytes;
    uint64_t cursor = 0;

    (void)call;
    if (answer->end == CALL_ANSWERED && rest.len >= COPY_ANSWER_HEAD) {
        cursor = number_get(rest.data, COPY_ANSWER_HEAD);
        rest.data += COPY_ANSWER_HEAD;
        rest.len -= COPY_ANSWER_HEAD;
        a->written = answer->written;
        while (keep_some(a, &rest))
            ;
        store_local_forget_unsettled(w->exec.local);
    }
    turn_page(a, answer, cursor);
    free(a);
    if (w->links != NULL) /* otherwise the worker is ending, and asks no other node any more */
        heir_tick(w);
}

/* Asks the holder for the next page of copies, or for the keys that have changed (`named`). */
static void ask(struct worker *w, struct kept *k, uint16_t member, bool named)
{
    struct asking *a = malloc(sizeof *a);
    struct call_options o = {.kind = PEER_COPY,
                             .patience_ms = (uint32_t)option_live(w->exec.options, cluster_forward_timeout),
                             .done = on_page,
                             .arg = a};
    uint8_t body[COPY_HEAD + CHANGED_BYTES]; /* has room for the other fields, too */
    size_t len = COPY_HEAD;

    if (a == NULL)
        return;
    if (!named && k->cursor == 0 && begin_retry(&k->lacking, w->steady))
        k->all = true;
    *a = (struct asking){w, k->holder, k->session, store_settled_drops(w->server->store), named, {0}};
    number_put(body, k->session, 8);
    number_put(body + 8, k->cursor, 8);
    body[16] =
        (uint8_t)((k->begun ? 0 : COPY_BEGINS) | (named ? COPY_NAMED : COPY_CLOCK | (k->all ? COPY_ALL : 0)));
    if (named) {
        memcpy(body + len, k->changed, k->changed_len);
        len += k->changed_len;
        k->changed_len = 0;
    } else {
        number_put(body + len, (uint64_t)w->now.ms, COPY_CLOCK_BYTES);
        len += COPY_CLOCK_BYTES;
        number_put(body + len, k->lacking.count, COPY_LACKS_BYTES);
        len += COPY_LACKS_BYTES;
        k->lacking.is_told = k->lacking.count > 0;
        k->pages = k->cursor == 0 ? 0 : k->pages;
    }
    k->asking = call_message(w, member, (struct slice){body, len}, &o) != NULL;
    if (!k->asking) {
        free(a);
        k->next = after(w->steady, (span){RETRY_MS});
    }
}

/* Copies must not push out most of this node's own items. */
static bool is_full(struct server *server)
{
    struct standby *s = server->standby;
    struct store_stats stats;
    uint64_t copies = 0;

    store_stats(server->store, &stats);
    if (stats.value_bytes < stats.capacity_bytes / 10 * 9)
        return false;
    for (unsigned i = 0; i < STORE_DATABASES_MAX; i++)
        copies += s->hidden[i] ? store_db_count(server->store, i).items : 0;
    return copies * FULL_PART > stats.items;
}

/* Returns true if this node serves the granule, and still has to move its copies. */
static bool is_coming(const struct worker *w, unsigned granule, unsigned kept)
{
    const struct routes *r = w->routes.routes;

    return atomic_load_explicit(&w->server->standby->inherited[granule], memory_order_relaxed) == kept &&
           r->source[granule] == r->self && r->holders[granule] == ROUTE_HERE;
}

static bool has_inherited(const struct standby *s, const struct kept *k)
{
    unsigned g = 0;

    while (g < GRANULES_MAX &&
           atomic_load_explicit(&s->inherited[g], memory_order_relaxed) != k - s->kept + 1)
        g++;
    return g < GRANULES_MAX;
}

/* Returns how many bytes may arrive at once. */
static uint64_t burst(const struct worker *w)
{
    return option_live(w->exec.options, cluster_handover_rate) / 2 / 5;
}

static void refill(struct worker *w)
{
    struct standby *s = w->server->standby;
    uint64_t allowed = (uint64_t)(w->ticks_ms - s->refilled_ms) * (burst(w) / 200);

    s->refilled_ms = w->ticks_ms;
    s->ahead -= allowed < s->ahead ? allowed : s->ahead;
}

/* If this node has lost its lease for a granule before all copies were moved, they are invalid. */
static void give_up_lost(struct worker *w, unsigned number)
{
    for (unsigned g = 0; g < w->routes.routes->view->rules.granules; g++) {
        if (atomic_load(&w->server->standby->inherited[g]) == number && !is_coming(w, g, number))
            atomic_store(&w->server->standby->inherited[g], 0);
    }
}

/* A key that has just changed may soon change again, so its new value is not copied at once. An older holder
 * would take such a question for a new session. */
static bool wants_changed(const struct worker *w, const struct kept *k, uint16_t holder)
{
    return k->begun && k->changed_len > 0 && holder_knows(w, holder, PEER_KNOWS_NAMED) &&
           (k->changed_len > CHANGED_BYTES / 2 || since(w->steady, k->changed_at).ms >= PASS_MS);
}

/* Does what is necessary for one holder: asks for more copies, or forgets them some time after it has
 * died. */
static void look_at(struct worker *w, struct kept *k)
{
    struct standby *s = w->server->standby;
    uint16_t member = living(w->routes.routes, &k->holder);

    if (member != NOBODY) {
        k->died = (instant){0};
        if (k->over && !has_inherited(s, k))
            begin_again(w->server, k); /* the holder was only frozen, and has its keys again */
        /* Either the holder has ended the session. Or it was killed, and its next process has answered. Then
         * the copies are all that is left, and this node will soon hear of it. */
        if (k->refused.ms != 0 && since(w->steady, k->refused).ms >= REFUSED_MS && !has_inherited(s, k))
            begin_again(w->server, k);
        if (!k->known || k->asking || k->refused.ms != 0)
            return;
        if (k->lacking.count > 0 && !k->lacking.is_told) {
            ask(w, k, member, false); /* at once, because the holder may report that all keys have a copy */
        } else if (!s->is_full && s->ahead < burst(w)) {
            if (wants_changed(w, k, member))
                ask(w, k, member, true);
            else if (!is_before(w->steady, k->next))
                ask(w, k, member, false);
        }
    } else if (k->died.ms == 0) {
        k->died = w->steady;
    } else if (since(w->steady, k->died).ms > FORGET_MS + w->exec.options->cluster_lease_ms && !k->asking) {
        give_up_lost(w, (unsigned)(k - s->kept) + 1);
        if (!has_inherited(s, k))
            forget(w->server, k);
    }
}

void heir_tick(struct worker *w)
{
    struct standby *s = w->server->standby;

    routes_enter(w->server, &w->routes);
    pthread_mutex_lock(&s->lock);
    refill(w);
    if (!is_before(w->steady, s->look)) {
        s->look = after(w->steady, (span){LOOK_MS});
        s->is_full = is_full(w->server);
    }
    for (unsigned i = 0; w->routes.routes != NULL && i < HOLDERS_MAX; i++) {
        if (s->kept[i].session != 0)
            look_at(w, &s->kept[i]);
    }
    pthread_mutex_unlock(&s->lock);
    routes_leave(&w->routes);
}

/* ---- deleting copies ---- */

/* Deletes the copies that belong to a group of keys that the holder has dropped. */
static void drop_group(struct server *server, const struct kept *k, const struct group_drop *drop)
{
    struct group_drop hidden = *drop;

    if (k->hidden[drop->db] == 0)
        return;
    hidden.db = k->hidden[drop->db];
    hidden.begun_by = 0;
    hidden.stale_ms = 0;
    if (!store_drop_groups(server->store, &hidden))
        flush_hidden(server, k, drop->db);
}

/* Does this for a group that the holder has reported. */
static void drop_names(struct worker *w, const struct kept *k, const struct void_item *item)
{
    struct slice *names = malloc(item->names_len * sizeof *names), rest = item->names;
    struct group_drop drop = {.kind = item->group,
                              .db = item->db,
                              .names = names,
                              .len = item->names_len,
                              .keep = w->steady,
                              .now = w->now};

    for (unsigned i = 0; names != NULL && i < item->names_len; i++)
        names[i] = voids_next_name(&rest);
    if (names == NULL)
        flush_hidden(w->server, k, item->db);
    else
        drop_group(w->server, k, &drop);
    free(names);
}

/* Gives the copy its new expiry. Returns false if there is no copy. */
static bool prolong(struct worker *w, uint8_t db, const struct void_item *item)
{
    struct key key = store_key_in(w->server->store, db, item->name);
    struct store_edit e;
    bool found;

    store_edit_begin(w->server->store, w->exec.local, &key, w->now, &e);
    found = e.found;
    (void)store_edit_expire(&e, item->expires); /* if there is no memory, the copy keeps its old expiry */
    store_edit_end(&e);
    counter_add(&w->counters, standby_prolonged, found);
    return found;
}

/* If a COPY is under way, its answer may contain the item with its old value or expiry. */
static void drop(struct worker *w, struct kept *k, const struct void_item *item)
{
    uint64_t hash = store_key_in(w->server->store, item->db, item->name).hash;
    uint8_t hidden = k->hidden[item->db];

    switch (item->kind) {
    case VOID_KEY:
        skip(k, hash, ask_later(w, k, item->db, item->name));
        if (hidden != 0)
            (void)drop_hidden(w, hidden, item->name);
        return;
    case VOID_TIME:
        skip(k, hash, (hidden != 0 && prolong(w, hidden, item)) || ask_later(w, k, item->db, item->name));
        return;
    case VOID_GROUP:
        k->skips_all |= k->asking;
        drop_names(w, k, item);
        return;
    case VOID_ALL:
        k->skips_all |= k->asking;
        flush_hidden(w->server, k, item->db == VOID_ALL_DATABASES ? -1 : item->db);
        return;
    }
}

/* Deletes the copies of the next changes. Returns false if there are no more. */
static bool drop_some(struct worker *w, struct kept *k, struct slice *changes)
{
    struct void_item items[AHEAD];
    uint64_t hashes[AHEAD];
    unsigned n = 0;

    for (; n < AHEAD && voids_next(changes, &items[n]); n++)
        hashes[n] = fetch_ahead(w->server, k->hidden[items[n].db], items[n].name);
    for (unsigned i = 0; i < n; i++)
        store_prefetch_item(w->server->store, hashes[i]);
    for (unsigned i = 0; i < n; i++)
        drop(w, k, &items[i]);
    return n == AHEAD;
}

enum peer_status standby_serve_void(struct worker *w, const struct node_question *q, struct out *out)
{
    struct standby *s = w->server->standby;
    struct slice body = q->body;
    uint64_t session = body.len >= VOID_HEAD ? number_get(body.data, VOID_HEAD) : 0;
    struct slice rest = {body.data + VOID_HEAD, body.len - VOID_HEAD};
    struct kept *k = NULL;

    (void)out;
    if (s == NULL || session == 0)
        return PEER_NOT_MINE;
    pthread_mutex_lock(&s->lock);
    for (unsigned i = 0; i < HOLDERS_MAX && k == NULL; i++) {
        if (s->kept[i].session == session && node_id_equals(&s->kept[i].holder.id, q->from))
            k = &s->kept[i];
    }
    /* This node may already serve the copies, and then it is too late to delete them. */
    if (k != NULL && k->over)
        k = NULL;
    while (k != NULL && drop_some(w, k, &rest))
        ;
    pthread_mutex_unlock(&s->lock);
    store_local_forget_unsettled(w->exec.local);
    return k != NULL && rest.len == 0 ? PEER_OK : PEER_NOT_MINE;
}

/* Some copies may be on their way to the clients' databases. As in a hand-over, a flush of any database then
 * ends this, and the rest is lost. */
void heir_flushed(struct server *server, int db)
{
    struct standby *s = server->standby;
    LOCKED(&s->lock);

    for (unsigned i = 0; i < HOLDERS_MAX; i++) {
        if (s->kept[i].session == 0)
            continue;
        s->kept[i].skips_all |= s->kept[i].asking;
        if (s->kept[i].over)
            atomic_store(&s->kept[i].flushed, true);
        flush_hidden(server, &s->kept[i], s->kept[i].over ? -1 : db);
    }
}

void heir_dropped(struct server *server, const struct group_drop *group)
{
    struct standby *s = server->standby;
    LOCKED(&s->lock);

    for (unsigned i = 0; i < HOLDERS_MAX; i++) {
        if (s->kept[i].session == 0)
            continue;
        s->kept[i].skips_all |= s->kept[i].asking;
        drop_group(server, &s->kept[i], group);
    }
}

/* ---- inheriting ---- */

void standby_inherits(struct server *server, unsigned granule, const struct holder *holder)
{
    struct standby *s = server->standby;
    struct kept *k;
    LOCKED(&s->lock);

    if ((k = find(s, holder)) != NULL) {
        k->over = true;
        atomic_store(&s->inherited[granule], (uint8_t)(k - s->kept + 1));
    }
}

/* Takes the copy out of its hidden database. Returns false if there is none. */
static bool take_out(struct worker *w, const struct key *hidden, struct out *out)
{
    struct store_edit e;
    struct parcel p;
    uint8_t *to;
    bool found;

    store_edit_begin(w->server->store, w->exec.local, hidden, w->now, &e);
    if ((found = parcel_of(&e, &p)) && (to = out_room(out, parcel_size(&p))) != NULL)
        out_commit(out, parcel_put(to, &p));
    store_edit_drop_moved(&e);
    store_edit_end(&e);
    return found && !out->failed;
}

/* Each database of the clients has a hidden one, which contains the copies. */
void standby_bring(struct worker *w, const struct key *key)
{
    struct standby *s = w->server->standby;
    struct slice name = {key->data, key->len};
    unsigned kept = atomic_load(&s->inherited[routes_granule(w->routes.routes, slot_of_key(name))]);
    pthread_mutex_t *stripe = &s->stripes[key->hash % STRIPES];
    uint64_t settled = store_settled_drops(w->server->store);
    struct out out = {0};
    struct slice bytes;
    struct parcel p;
    struct key hidden;

    if (kept == 0 || s->kept[kept - 1].hidden[key->db] == 0)
        return;
    hidden = store_key_in(w->server->store, s->kept[kept - 1].hidden[key->db], name);
    pthread_mutex_lock(stripe);
    if (take_out(w, &hidden, &out)) {
        bytes = (struct slice){out.data, out.len};
        if (parcel_take(&bytes, &p)) {
            p.db = key->db;
            p.trip = (struct parcel_trip){.handed = true, .has_room = true}; /* the room of the copy */
            (void)parcel_store(w->server->store, w->exec.local, &p, w->now, settled,
                               &s->kept[kept - 1].flushed);
            counter_add(&w->counters, standby_inherited, 1);
        }
    }
    pthread_mutex_unlock(stripe);
    out_free(&out);
}

struct names {
    uint8_t bytes[64 * 1024];
    size_t len;
};

static void note_name(void *arg, const struct scan_item *item)
{
    struct names *n = arg;

    if (n->len + KEY_NAME_HEAD + item->key.len > sizeof n->bytes)
        return; /* these keys are longer than those of any real program, so this copy is given up */
    n->len = (size_t)(key_name_put(n->bytes + n->len, item->db, item->key) - n->bytes);
}

/* Moves some items of the next database. Returns true at the end of the last one. */
static bool bring_from(struct worker *w, struct kept *k, unsigned number)
{
    static struct names names; /* only worker 0 uses it */
    struct store *store = w->server->store;
    struct slice list, name;
    uint8_t db;

    while (k->bring_db < STORE_DATABASES_MAX && k->hidden[k->bring_db] == 0)
        k->bring_db++;
    if (k->bring_db == STORE_DATABASES_MAX)
        return true;
    names.len = 0;
    k->bring_cursor =
        store_scan(store, k->hidden[k->bring_db], k->bring_cursor, BRING, w->now, note_name, &names);
    list = (struct slice){names.bytes, names.len};
    while (key_name_cut(&list, &db, &name)) {
        struct key key = store_key_in(store, k->bring_db, name);

        if (is_coming(w, routes_granule(w->routes.routes, slot_of_key(name)), number))
            standby_bring(w, &key);
    }
    k->bring_db += k->bring_cursor == 0;
    return false;
}

/* Everything is moved for the granules that were there when the search began. */
static void end_search(struct worker *w, struct kept *k, unsigned number)
{
    struct standby *s = w->server->standby;

    for (unsigned g = 0; g < w->routes.routes->view->rules.granules; g++) {
        if (s->searched[g] != number)
            continue;
        s->searched[g] = 0;
        atomic_store(&s->inherited[g], 0);
        control_pulled(w->server->control, (uint16_t)g);
    }
    k->brings = false;
}

/* Returns true if there are granules whose copies have to be moved. */
static bool begin_search(struct worker *w, struct kept *k, unsigned number)
{
    struct standby *s = w->server->standby;

    for (unsigned g = 0; g < w->routes.routes->view->rules.granules; g++) {
        if (!is_coming(w, g, number))
            continue;
        s->searched[g] = (uint8_t)number;
        k->brings = true;
    }
    k->bring_db = 0;
    k->bring_cursor = 0;
    return k->brings;
}

/* Returns which places in `kept` are in use, with one bit for each. The control thread may take another one
 * at any time. */
static uint64_t used_places(struct standby *s)
{
    uint64_t used = 0;

    _Static_assert(HOLDERS_MAX <= 64, "there is a bit for each place");
    LOCKED(&s->lock);
    for (unsigned i = 0; i < HOLDERS_MAX; i++)
        used |= (uint64_t)(s->kept[i].session != 0) << i;
    return used;
}

bool heir_bring_some(struct worker *w)
{
    struct standby *s = w->server->standby;
    bool more = false;
    uint64_t used;

    if (w->server->routes == NULL || (w->routes.routes != NULL && !w->routes.routes->pulls))
        return false;
    used = used_places(s);
    gate_enter(w->server->gate, w->index);
    routes_enter(w->server, &w->routes);
    for (unsigned i = 0; i < HOLDERS_MAX; i++) {
        struct kept *k = &s->kept[i];

        if (!(used >> i & 1) || (!k->brings && !begin_search(w, k, i + 1)))
            continue;
        if (bring_from(w, k, i + 1))
            end_search(w, k, i + 1);
        more = true;
    }
    store_local_forget_unsettled(w->exec.local);
    routes_leave(&w->routes);
    gate_leave(w->server->gate, w->index);
    return more;
}
