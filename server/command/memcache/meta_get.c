/* meta_get.c - mg, the get command of memcached's meta protocol.
 *
 * A request that only reads is answered from a peek. A request that changes something first edits the item,
 * and then peeks at the value: this concerns T, N, leases, and the first cas number of an item. So a large
 * value is never copied, whatever else the client asked for. */
#include "server/command/fills/fills.h"
#include "server/command/memcache/memcache_edit.h"
#include "server/command/memcache/meta_line.h"
#include "server/command/memcache/meta_win.h"
#include "server/command/read.h"
#include "server/origin/origins.h"

/* `edited` is NULL if there was no edit. Then everything comes from the peek. */
static struct mg_view view_of(const struct meta_request *meta, const struct store_peek *peek,
                              const struct mg_marks *edited)
{
    struct mg_view view = {
        .marks = {.state = peek->state, .fetched = peek->fetched, .expires = peek->expires, .cas = peek->cas},
        .len = peek->len,
        .flags = peek->flags,
        .key_binary = peek->key_binary,
        /* with the flag C, the value is sent only if the client does not have it yet */
        .with_value = meta->want_value && !(meta->has_cas && peek->cas != 0 && meta->cas == peek->cas),
    };

    if (edited != NULL) {
        view.marks = *edited;
        if (peek->cas != 0 && !edited->fenced)
            view.marks.cas = peek->cas;
    }
    return view;
}

enum mg_answer { MG_HIT, MG_MISS, MG_EDIT_FIRST };

static bool needs_edit(const struct exec *x, const struct meta_request *meta, const struct key *key,
                       const struct store_peek *peek)
{
    static const struct store_herd none;
    const struct store_herd *herd = peek->herded ? &peek->herd : &none;

    return mg_may_win(x, meta, key, peek->state, herd, peek->expires) ||
           (peek->cas == 0 && meta_wants(meta, 'c')) || meta->labels.len > 0;
}

/* Returns true if the client should get a miss: the item is only the placeholder of a lease on a protected
 * key, or this client should refresh the value. */
static bool hides(struct exec *x, const struct meta_request *meta, const struct key *key,
                  const struct store_peek *peek, struct mg_marks *marks)
{
    if (mg_takes_stale(meta))
        return false;
    if (peek->state & (ITEM_PENDING | ITEM_NEGATIVE))
        return reads_hide_place(x, key, peek->state);
    marks->refreshes = reads_hide_value(x, key, peek);
    return marks->refreshes;
}

/* Replies after a hit. After a miss, only returns MG_MISS, because the flag N may create the item. If there
 * was no edit yet, it may return MG_EDIT_FIRST. */
static enum mg_answer answer_mg(struct exec *x, const struct meta_request *meta, const struct key *key,
                                struct mg_marks *marks, bool edited)
{
    size_t mark = out_mark(x->out);
    struct store_peek peek;

    for (;; out_rollback(x->out, mark)) {
        enum peek_status status = store_peek(x->store, x->local, key, x->now, !meta->no_bump, &peek);
        struct mg_view view;

        if (status == PEEK_MISS) {
            if (peek.herded && !edited && mg_takes_stale(meta))
                return MG_EDIT_FIRST;
            marks->expired = peek.expired;
            return MG_MISS;
        }
        if (__builtin_expect(!memcache_shows(peek.state), 0)) {
            if (memcache_is_hidden(status, &peek))
                return MG_MISS;
            continue;
        }
        if (!edited && needs_edit(x, meta, key, &peek)) {
            marks->peeked = true;
            marks->fetched = peek.fetched;
            if (status == PEEK_BLOB)
                blob_unpin(&peek.blob);
            return MG_EDIT_FIRST;
        }
        if (!reads_is_plain(x, &peek) && hides(x, meta, key, &peek, marks)) {
            if (status == PEEK_BLOB)
                blob_unpin(&peek.blob);
            return MG_MISS;
        }
        view = view_of(meta, &peek, edited ? marks : NULL);
        if (status == PEEK_BLOB) {
            mg_note_stale(x, key, &view);
            mg_put_blob(x, meta, &view, &peek);
            return MG_HIT;
        }
        mg_put(x, meta, &view, peek.value);
        if (store_peek_ok(&peek)) {
            mg_note_stale(x, key, &view);
            return MG_HIT;
        }
    }
}

static void expire_now(struct exec *x, const struct key *key)
{
    struct store_edit edit;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    (void)delete_key(x, &edit, DELETE_HARD);
    store_edit_end(&edit);
}

static bool edit_and_answer_mg(struct exec *x, const struct meta_request *meta, const struct key *key,
                               struct mg_marks *marks)
{
    if (!mg_edit(x, meta, key, marks))
        return false;
    if (marks->answered)
        return true;
    if (marks->held || answer_mg(x, meta, key, marks, true) == MG_MISS) {
        struct mg_view view = {
            .marks = *marks, .key_binary = meta->key_binary, .with_value = meta->want_value};

        if (!marks->made && !marks->held) /* another client has just removed the item */
            return false;
        mg_put(x, meta, &view, (const uint8_t *)""); /* the expiry time of the flag N is already over */
    }
    if (marks->expire_later)
        expire_now(x, key);
    return true;
}

static void put_for_mg(struct exec *x, const void *arg, const struct key *key, const struct store_peek *peek)
{
    const struct meta_request *meta = arg;
    struct mg_view view = view_of(meta, peek, NULL);
    struct store_peek pinned = *peek;

    (void)key;
    if (peek->blob != NULL)
        mg_put_blob(x, meta, &view, &pinned);
    else
        mg_put(x, meta, &view, peek->value);
}

static void count_mg(struct exec *x, const struct meta_request *meta, bool hit)
{
    bool touched = hit && meta->has_exptime;

    counter_add(x->counters, mc_cmd_meta, 1);
    count_hits(x, hit);
    count_misses(x, !hit);
    if (touched) {
        counter_add(x->counters, mc_cmd_touch, 1);
        counter_add(x->counters, mc_touch_hits, 1);
        return;
    }
    counter_add(x->counters, mc_cmd_get, 1);
    counter_add(x->counters, mc_get_hits, hit);
    counter_add(x->counters, mc_get_misses, !hit);
}

void mc_mg(struct exec *x, struct request *rq)
{
    static const struct value_form form = {.put = put_for_mg, .memcached = true};
    enum mg_answer answer = MG_EDIT_FIRST;
    enum read_absent absent;
    uint8_t key_room[META_KEY_ROOM];
    struct mg_marks marks = {0};
    struct meta_request meta;
    struct key key;
    bool hit;

    if (!meta_read(x, rq, META_GET, key_room, &meta))
        return;
    key = meta_key_of(x, rq, &meta);
    if (x->park_on_origin_miss && (meta.has_exptime || mg_takes_stale(&meta)) && origins_ask(x, &key))
        return; /* The request may change the item. So first find out whether there is one to reply with. */
    if (!meta.has_exptime)
        answer = answer_mg(x, &meta, &key, &marks, false);
    if (answer == MG_EDIT_FIRST || (answer == MG_MISS && meta.has_vivify))
        hit = edit_and_answer_mg(x, &meta, &key, &marks);
    else
        hit = answer == MG_HIT;
    hit = hit || (!marks.refreshes && read_instead(x, &key, &form, &meta));
    /* If a client did not ask for a lease, a rule may make it wait, or serve it an expired value in its
     * grace. */
    if (!hit && !mg_takes_stale(&meta) && !marks.refreshes &&
        (absent = read_missed(x, &key, &form, &meta)) != ABSENT_MISSED)
        hit = absent == ABSENT_ANSWERED || edit_and_answer_mg(x, &meta, &key, &marks);
    if (x->session->parked != PARK_NOT)
        return;
    if (marks.expired)
        read_note_expired(x);
    if (!hit && !meta.quiet)
        meta_reply_code(x, &meta, "EN");
    count_mg(x, &meta, hit);
}
