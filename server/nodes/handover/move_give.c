/* move_give.c - answers a MOVE, and puts items into the answer; see move.h. */
#include "cluster/slot.h"
#include "server/herd/moves/moving_loads.h"
#include "server/collection/portable.h"
#include "server/nodes/handover/joint/hosting.h"
#include "server/nodes/handover/move_inside.h"
#include "server/store/eviction/moved.h"
#include "server/base/lock.h"
#include "server/journal/core/journal.h"
#include "server/nodes/handover/retention.h"
#include "server/base/check.h"
#include "server/net/sending.h"
#include "server/nodes/control/control.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/loss/aside.h"

enum {
    ANSWER_MAX = 1 << 20, /* most bytes of items in one answer. The recipient asks again for the rest */
    PINNED_MIN = 16 * 1024,
    CONFIRM_MS = 5000, /* how long a node that stops waits until an answer is confirmed */
};

/* ---- items ---- */

void move_give_no_item(const struct node_question *q, struct out *out, enum taken_what what)
{
    uint8_t byte = (uint8_t)(what == TAKEN_NO_ROOM && q->terms == NULL ? TAKEN_LATER : what);

    out_append(out, &byte, 1);
}

void move_give_cut_off(struct out *out)
{
    out_append(out, &(uint8_t){TAKEN_LATER | TAKEN_NOTED}, 1);
}

/* `terms` is NULL if the recipient's room does not matter. `sent` bytes are in the answer already. */
static enum taken_what decide(const struct move_terms *terms, size_t size, size_t sent)
{
    if (terms != NULL && size + terms->on_the_way > terms->room)
        return size > terms->room ? TAKEN_NO_ROOM : TAKEN_LATER;
    /* The first item is sent even if it is larger than the limit. Otherwise it could never be sent. */
    return sent > 0 && sent + size > ANSWER_MAX ? TAKEN_LATER : TAKEN_WIRE_ITEM;
}

/* Appends the item of an open edit, and returns TAKEN_WIRE_ITEM, unless it has to stay. */
static enum taken_what put_item(struct store_edit *e, const struct node_question *q, struct wire_item *item,
                                struct out *out, size_t sent)
{
    struct move_terms *terms =
        store_is_unevictable(e->store, item->db, item->key, item->timed) ? q->terms : NULL;
    size_t size = wire_item_size(item);
    enum taken_what what = decide(terms, size, sent + (q->terms != NULL ? q->terms->pinned : 0));
    bool pins = q->terms != NULL && q->terms->is_sent && e->blob != NULL &&
                item->value.data == e->stored.data && item->value.len >= PINNED_MIN;
    uint8_t *to;

    if (what != TAKEN_WIRE_ITEM)
        return what;
    if ((to = out_room(out, 1 + size - (pins ? item->value.len : 0))) == NULL)
        return TAKEN_LATER;
    *to = TAKEN_WIRE_ITEM;
    if (q->terms != NULL)
        *to |= (uint8_t)(store_edit_rank(e) << TAKEN_RANK_SHIFT | (terms != NULL ? TAKEN_UNEVICTABLE : 0));
    out_commit(out, (pins ? wire_item_put_head : wire_item_put)(to + 1, item));
    if (pins) { /* the item leaves the clients' databases, so nothing changes it any more */
        blob_pin(e->blob);
        blob_set_moving(e->blob, true);
        out_blob(out, e->blob, item->value);
        out_commit(out, wire_item_put_tail(out_room(out, size - item->value.len), item));
        q->terms->pinned += item->value.len;
    }
    if (terms != NULL) {
        terms->room -= size;
        terms->load.unevictable += size;
    }
    return TAKEN_WIRE_ITEM;
}

/* A dense collection is converted first. */
static enum taken_what put_portable(struct store_edit *e, const struct node_question *q,
                                    struct wire_item *item, struct out *out, size_t sent)
{
    struct portable portable;
    enum taken_what what;

    if (!state_is_collection(item->state) || !collection_is_dense(item->value.data))
        return put_item(e, q, item, out, sent);
    if (!portable_of(&portable, item->value.data, e->key.hash, -COLLECTION_NEVER))
        return TAKEN_LATER;
    item->value = portable.bytes;
    what = put_item(e, q, item, out, sent);
    portable_free(&portable);
    return what;
}

static bool retains(const struct node_question *q)
{
    return q->terms != NULL && q->terms->retains;
}

static void put_loads(struct worker *w, const struct node_question *q, const struct key *key, struct out *out)
{
    struct out record = {0};
    size_t name_bytes = KEY_NAME_HEAD + key->len;
    uint8_t *to;

    if (q->terms == NULL || !q->terms->is_sent)
        return;
    loads_give(w, key, q->header->kind == PEER_TAKE, &record);
    if (record.len > 0 && (to = out_room(out, LOADS_HEAD + name_bytes)) != NULL) {
        to = number_put(number_put(to, TAKEN_LOADS, 1), name_bytes + record.len, 4);
        out_commit(out, key_name_put(to, key->db, key_slice(key)));
        out_append(out, record.data, record.len);
    }
    out_free(&record);
}

/* Writes what the answer says about the key of an open edit, which clients know as `key`. Returns
 * true unless the item stays. */
static bool put_key(struct worker *w, const struct node_question *q, struct store_edit *e,
                    const struct key *key, struct out *out, size_t begun)
{
    enum taken_what what = TAKEN_NONE;
    struct wire_item wire_item;

    if (wire_item_of(e, &wire_item)) {
        wire_item.db = key->db;
        if (q->terms == NULL || !q->terms->is_sent)
            wire_item.age_ms = 0;
        wire_item_age(&wire_item, since(q->began, w->now));
        what = put_portable(e, q, &wire_item, out, out->len - begun);
    }
    if (what != TAKEN_WIRE_ITEM)
        move_give_no_item(q, out, what);
    counter_add(&w->counters, handover_given, what == TAKEN_WIRE_ITEM);
    if (what == TAKEN_NO_ROOM)
        atomic_store(&moves_of(w->server)->refused_until_ms, w->steady.ms + REFUSED_MS);
    if (what != TAKEN_WIRE_ITEM && what != TAKEN_NONE)
        return false;
    put_loads(w, q, key, out);
    return true;
}

/* The key's part of the answer begins at `mark`. */
static void ship_retained(struct worker *w, const struct node_question *q, const struct key *key,
                          struct out *out, size_t mark)
{
    retention_ships(w->server, key, q->terms->process, q->terms->move);
    if (!out->failed && q->header->kind != PEER_BACK)
        out->data[mark] |= TAKEN_NOTED;
}

/* If a TAKE names a guest, ends the edit and answers without an item. The guest may have just arrived. */
static bool spares_guest(struct worker *w, const struct node_question *q, struct store_edit *e,
                         struct out *out)
{
    struct joint_keys *j = w->server->joint_keys;
    struct slice name = key_slice(&e->key);

    if (q->header->kind != PEER_TAKE || !joint_keys_in_slot(j, slot_of_key(name)) ||
        !joint_keys_has_item(j, e->key.db, name))
        return false;
    store_edit_end(e);
    move_give_no_item(q, out, TAKEN_NONE);
    return true;
}

static bool give_and_drop(struct worker *w, const struct node_question *q, const struct key *key,
                          struct out *out, size_t begun)
{
    size_t mark = out_mark(out);
    struct store_edit edit;
    bool leaves;

    store_edit_begin(w->server->store, w->exec.local, key, w->now, &edit);
    if (spares_guest(w, q, &edit, out))
        return true;
    leaves = put_key(w, q, &edit, key, out, begun);
    if (q->terms != NULL && !out->failed && (out->data[mark] & TAKEN_UNEVICTABLE)) {
        q->terms->load.last_copies++;
        if (q->terms->is_sent)
            aside_frame_add(w->server, &q->terms->load.records, &edit);
    }
    if (leaves && (edit.found || edit.graced))
        store_edit_drop_moved(&edit);
    store_edit_end(&edit);
    return leaves;
}

static bool give_and_retain(struct worker *w, const struct node_question *q, const struct key *key,
                            struct out *out, size_t begun, bool even_if_missing)
{
    LOCKED(retention_lock(w->server, key));
    size_t mark = out_mark(out);
    struct store_edit edit;
    bool leaves;

    store_edit_begin(w->server->store, w->exec.local, key, w->now, &edit);
    if (spares_guest(w, q, &edit, out))
        return true;
    leaves = put_key(w, q, &edit, key, out, begun);
    if (!leaves || !(edit.found || edit.graced || even_if_missing)) {
        store_edit_end(&edit);
        return leaves;
    }
    retention_take(w->server, &edit, (enum peer_kind)q->header->kind);
    ship_retained(w, q, key, out, mark);
    return true;
}

bool move_give(struct worker *w, const struct node_question *q, const struct key *key, struct out *out,
               size_t begun)
{
    if (!retains(q) || q->header->kind != PEER_TAKE)
        return give_and_drop(w, q, key, out, begun);
    if (retention_has(w->server, key, PEER_TAKE))
        return move_give_retained(w, q, key, out, begun);
    return store_keeps(w->server->store, key->db, key_slice(key))
               ? give_and_retain(w, q, key, out, begun, false)
               : give_and_drop(w, q, key, out, begun);
}

bool move_give_noted(struct worker *w, const struct node_question *q, const struct key *key, struct out *out,
                     size_t begun)
{
    CHECK(retains(q));
    return give_and_retain(w, q, key, out, begun, true);
}

/* The first answer with this item may still wait for the standby. */
bool move_give_retained(struct worker *w, const struct node_question *q, const struct key *key,
                        struct out *out, size_t begun)
{
    LOCKED(retention_lock(w->server, key));
    struct key retained = retention_key(w->server, key);
    size_t mark = out_mark(out);
    struct store_edit edit;
    bool leaves;

    store_edit_begin(w->server->store, w->exec.local, &retained, w->now, &edit);
    leaves = put_key(w, q, &edit, key, out, begun);
    store_edit_end(&edit);
    if (leaves && retains(q))
        ship_retained(w, q, key, out, mark);
    journal_see_all(&w->exec);
    return leaves;
}

void move_give_lost(struct worker *w, const struct node_question *q, const struct key *key, struct out *out)
{
    move_give_no_item(q, out, TAKEN_NONE);
    loads_note_lost(w, key);
    put_loads(w, q, key, out);
}

void move_give_never(struct out *out)
{
    out_append(out, &(uint8_t){TAKEN_NONE | TAKEN_NOTED}, 1);
}

/* ---- answers that do not arrive ---- */

/* Notes that so many unevictable items of this node have not reached their recipient. */
static void note_undelivered(struct server *server, uint64_t items)
{
    if (items > 0 && control_drains(server->control))
        moves_of(server)->lost_in_drain += items;
}

static bool has_ended(void *arg, const struct node_process *recipient)
{
    const struct worker *w = arg;
    const struct view *view = w->routes.routes->view;
    uint16_t member = view_find(view, &recipient->id);

    return !view_lives(view, member) || routes_boots(&view->members[member]) != recipient->boots;
}

bool move_partner_is_absent(const struct worker *w, const struct node_id *partner)
{
    const struct routes *r = w->routes.routes;

    return w->server->notes == NULL && r->unserved_since.ms != 0 &&
           !view_lives(r->view, view_find(r->view, partner));
}

static bool has_gone(void *arg, const struct node_process *recipient)
{
    return has_ended(arg, recipient) && !move_partner_is_absent(arg, &recipient->id);
}

static void set_aside(struct server *server, bool (*selects)(void *arg, const struct node_process *recipient),
                      void *arg)
{
    struct aside_frame *frames = reply_cache_take_records(moves_of(server)->reply_cache, selects, arg);

    if (frames != NULL)
        aside_add_frames(control_losses(server), frames);
}

void move_give_tick(struct worker *w)
{
    struct reply_cache *reply_cache = moves_of(w->server)->reply_cache;

    routes_enter(w->server, &w->routes);
    note_undelivered(w->server, reply_cache_write_off_ended(reply_cache, has_ended, w));
    reply_cache_hold(reply_cache, has_gone, w, w->steady);
    set_aside(w->server, has_gone, w);
    routes_leave(&w->routes);
    note_undelivered(w->server, reply_cache_expire(reply_cache, w->steady));
}

/* ---- the question inside of a MOVE ---- */

static node_question_serve *server_of(unsigned kind)
{
    switch (kind) {
    case PEER_TAKE: return handover_serve_take;
    case PEER_JOIN: return joint_serve_join;
    case PEER_BACK: return joint_serve_back;
    default: return NULL;
    }
}

/* The parts of a MOVE. */
struct move_question {
    struct cached_reply_id id;
    uint64_t floor, room, last_uncertain, host;
    uint8_t kind; /* 0: it only confirms earlier answers */
    bool retains;
    struct slice body;
};

static bool read_question(struct slice body, struct move_question *m)
{
    size_t head = MOVE_HEAD;

    *m = (struct move_question){.retains = body.len == MOVE_RECEIPT + MOVE_UNCERTAIN};
    if (body.len != MOVE_RECEIPT && !m->retains && body.len < MOVE_HEAD)
        return false;
    m->id.process = number_get(body.data, 8);
    m->floor = number_get(body.data + 8, 8);
    if (body.len < MOVE_HEAD) {
        m->last_uncertain = m->retains ? number_get(body.data + MOVE_RECEIPT, MOVE_UNCERTAIN) : 0;
        return true;
    }
    m->id.number = number_get(body.data + 16, 8);
    m->room = number_get(body.data + 24, 8);
    m->kind = body.data[MOVE_HEAD - 1] & MOVE_KIND;
    if ((m->retains = body.data[MOVE_HEAD - 1] & MOVE_KIND_RETAINS)) {
        if (body.len < (head += MOVE_UNCERTAIN + MOVE_HOST))
            return false;
        m->last_uncertain = number_get(body.data + MOVE_HEAD, MOVE_UNCERTAIN);
        m->host = number_get(body.data + MOVE_HEAD + MOVE_UNCERTAIN, MOVE_HOST);
    }
    m->body = (struct slice){body.data + head, body.len - head};
    return server_of(m->kind) != NULL;
}

bool move_names_some(const struct worker *w, enum peer_kind kind, struct slice body,
                     const struct gate_keys *keys)
{
    struct peer_header header = {.kind = (uint8_t)kind};
    struct node_question q = {.header = &header, .body = body};

    return kind == PEER_TAKE ? handover_take_is_about(w, &q, keys) : joint_is_about(w, &q, keys);
}

bool move_is_about(const struct worker *w, const struct node_question *q, const struct gate_keys *keys)
{
    struct move_question m;

    return read_question(q->body, &m) && m.kind != 0 &&
           move_names_some(w, (enum peer_kind)m.kind, m.body, keys);
}

static void put_head(struct out *out, uint8_t flags)
{
    uint8_t head[MOVE_ANSWER_HEAD + MOVE_FENCE_COUNT] = {[MOVE_ANSWER_HEAD - 1] = flags};

    out_append(out, head, flags & MOVE_RETAINS ? sizeof head : MOVE_ANSWER_HEAD);
}

/* Executes a question that comes for the first time, and keeps its answer. */
static void ship(struct worker *w, const struct node_question *q, const struct move_question *m,
                 uint64_t on_the_way, struct out *out)
{
    struct move_terms terms = {.room = m->room,
                               .on_the_way = on_the_way,
                               .retains = m->retains,
                               .process = m->id.process,
                               .move = m->id.number,
                               .is_sent = true,
                               .host = m->host};
    struct peer_header header = *q->header;
    struct node_question inner = *q;
    struct out_place begun = {out->len, out->pins_len};

    terms.load.recipient =
        (struct node_process){*q->from, routes_boots(&w->routes.routes->view->members[q->member])};
    header.kind = m->kind;
    inner.header = &header;
    inner.body = m->body;
    inner.terms = &terms;
    put_head(out, (store_packs(w->server->store) ? MOVE_PACKS : 0) | (m->retains ? MOVE_RETAINS : 0));
    if (server_of(header.kind)(w, &inner, out) != PEER_OK && !out->failed)
        out->data[begun.at + MOVE_ANSWER_HEAD - 1] = MOVE_REFUSED;
    reply_cache_end(moves_of(w->server)->reply_cache, m->id, out, begun, terms.load);
    if (out->failed)
        note_undelivered(w->server, reply_cache_write_off(moves_of(w->server)->reply_cache, m->id));
}

static enum peer_status answer_move(struct worker *w, const struct node_question *q,
                                    const struct move_question *m, struct out *out)
{
    struct cached_reply_news news;
    size_t begun = out->len, pins = out->pins_len;

    moves_of(w->server)->activity++;
    if (q->link != NULL)
        conn_set_unsent_move(conn_of(q->link), MOVE_UNFINISHED); /* a script may get the next turn */
    switch (reply_cache_begin(moves_of(w->server)->reply_cache, m->id, q->began_steady, out, &news)) {
    case CACHED_REPLY_NEW: ship(w, q, m, news.unevictable, out); break;
    case CACHED_REPLY_LATER: return PEER_OVERLOADED;
    case CACHED_REPLY_OVER: put_head(out, MOVE_REFUSED); break;
    case CACHED_REPLY_AGAIN:
        if (!out->failed && m->kind == PEER_BACK && !hosting_may_repeat(w, m->body, news.began)) {
            out_cut(out, begun, pins);
            put_head(out, MOVE_REFUSED); /* the items are retained, so the home can ask again */
            break;
        }
        if (!out->failed && is_before(news.began, q->began_steady))
            number_put(out->data + begun, (uint64_t)since(q->began_steady, news.began).ms, 4);
        journal_see_all(&w->exec); /* the first answer may still wait for the standby */
        if (receipts_are_open(&w->server->receipts))
            move_mark_undelivered(out, begun); /* or for a receipt */
    }
    if (!out->failed && (out->data[begun + MOVE_ANSWER_HEAD - 1] & MOVE_RETAINS))
        number_put(out->data + begun + MOVE_ANSWER_HEAD, q->fence_count, MOVE_FENCE_COUNT);
    return PEER_OK;
}

void move_mark_undelivered(struct out *answer, size_t at)
{
    if (!answer->failed && at + MOVE_ANSWER_HEAD <= answer->len)
        answer->data[at + MOVE_ANSWER_HEAD - 1] |= MOVE_UNDELIVERED;
}

enum peer_status move_serve(struct worker *w, const struct node_question *q, struct out *out)
{
    struct move_question m;

    if (q->body.len == MOVE_GIVEN_UP) {
        struct cached_reply_id id = {number_get(q->body.data, 8), number_get(q->body.data + 8, 8)};

        note_undelivered(w->server, reply_cache_write_off(moves_of(w->server)->reply_cache, id));
        return PEER_OK;
    }
    if (!read_question(q->body, &m))
        return PEER_NOT_MINE;
    if (w->server->notes == NULL)
        m.host = m.retains = false;
    reply_cache_confirm(moves_of(w->server)->reply_cache, m.id.process, m.floor, w->steady);
    if (m.retains)
        retention_confirm(w, m.id.process, m.floor, m.last_uncertain);
    if (m.kind == 0) {
        if (m.retains)
            out_commit(out, number_put(out_room(out, MOVE_FENCE_COUNT), q->fence_count, MOVE_FENCE_COUNT));
        return PEER_OK;
    }
    if (m.kind != PEER_TAKE)
        atomic_store(&moves_of(w->server)->moved_ms, w->steady.ms);
    return answer_move(w, q, &m, out);
}

bool move_was_answered(struct server *server, struct cached_reply_id id)
{
    return reply_cache_has_answered(moves_of(server)->reply_cache, id);
}

/* ---- before the node stops ---- */

uint64_t move_count_undelivered(struct server *server)
{
    uint64_t unconfirmed = reply_cache_last_copies(moves_of(server)->reply_cache);

    return unconfirmed + moves_of(server)->lost_in_drain;
}

static bool is_any(void *arg, const struct node_process *recipient)
{
    (void)arg;
    (void)recipient;
    return true;
}

void move_set_undelivered_aside(struct server *server)
{
    if (control_losses(server) != NULL && !atomic_load(&server->saves_not))
        set_aside(server, is_any, NULL);
}

bool move_has_last_copies(struct server *server)
{
    return reply_cache_last_copies(moves_of(server)->reply_cache) > 0;
}

/* Most answers to TAKE need no check, because the node waits until their granules are closed. But only a
 * receipt shows that a last copy has arrived. */
bool move_is_unconfirmed(struct server *server)
{
    struct moves *ms = moves_of(server);
    instant lately = after(clock_steady(), (span){-CONFIRM_MS});

    if (move_has_last_copies(server))
        return true;
    return atomic_load(&ms->moved_ms) > lately.ms &&
           (reply_cache_is_open(ms->reply_cache, lately) || atomic_load(&ms->has_donors));
}

bool move_was_refused(struct server *server)
{
    return clock_steady().ms < atomic_load(&moves_of(server)->refused_until_ms);
}
