#include "server/command/memcache/meta_win.h"

#include "server/command/memcache/memcache_edit.h"
#include "server/command/memcache/meta_line.h"
#include "server/command/memcache/meta_labels.h"
#include "server/herd/refresh.h"

/* Returns true if a client has the lease. A lease that has timed out or can be taken over does not count,
 * because its client has died or is too slow. */
static bool is_won(const struct exec *x, const struct key *key, uint8_t state, const struct store_herd *herd)
{
    return (state & ITEM_WON) != 0 && herd->token != 0 && is_before(x->steady, herd_lease_end(x, key, herd));
}

/* Returns the length of the lease that the flag N asks for, or 0 if it names no time in the future. */
static uint32_t asked_ms(const struct exec *x, const struct meta_request *meta)
{
    int64_t ms = meta->has_vivify ? since(memcache_expiry(x->now, meta->vivify), x->now).ms : 0;

    if (ms <= 0)
        return 0;
    return ms < STORE_LEASE_MAX_MS ? (uint32_t)ms : STORE_LEASE_MAX_MS;
}

bool mg_may_win(const struct exec *x, const struct meta_request *meta, const struct key *key, uint8_t state,
                const struct store_herd *herd, instant expires)
{
    if (is_won(x, key, state, herd))
        return false;
    if ((state & ITEM_STALE) != 0)
        return true;
    if ((state & ITEM_PENDING) != 0 && meta->has_vivify)
        return true;
    return meta->has_recache && expires.ms != 0 &&
           memcache_seconds_left(expires, x->now) <
               memcache_seconds_left(memcache_expiry(x->now, meta->recache), x->now);
}

/* Notes that this client has got the lease. If herd-fence is on, the client gets the number of the lease
 * instead of the item's cas number. */
static void tell_win(const struct exec *x, struct mg_marks *marks, uint64_t token)
{
    marks->won = true;
    marks->fenced = memcache_is_fenced(x);
    if (marks->fenced)
        marks->cas = token | LEASE_MARK;
}

/* After a miss with the flag N, creates an item without a value. The next clients find this item. */
static void make_pending(struct exec *x, const struct meta_request *meta, struct store_edit *edit,
                         struct mg_marks *marks)
{
    struct store_value value = {
        .head = slice_of(""),
        .expires = meta_expiry_after(x, meta, (instant){0}, true),
        .key_binary = meta->key_binary,
        .cas = meta->cas_new,
    };
    uint64_t token;

    switch (herd_vivify(x, edit, &value, asked_ms(x, meta), &token)) {
    /* The lease belongs to a client of another protocol, which does not show the item yet. Or too many
     * clients already load missing keys. */
    case LEASE_HELD:
        marks->held = true;
        marks->state = ITEM_WON;
        marks->expires = after(x->now, herd_left(x, edit));
        return;
    case LEASE_NO_ROOM: return;
    case LEASE_GRANTED: break;
    }
    marks->made = true;
    if (meta_wants(meta, 'c'))
        marks->cas = store_edit_cas(edit);
    tell_win(x, marks, token);
}

static void change_found(struct exec *x, const struct meta_request *meta, struct store_edit *edit,
                         struct mg_marks *marks)
{
    instant expires = meta_expiry_after(x, meta, edit->expires, false);
    uint64_t token;

    if (!marks->peeked)
        marks->fetched = edit->fetched;
    marks->state = edit->state;
    marks->expires = edit->expires;
    if (meta_wants(meta, 'c'))
        marks->cas = store_edit_cas(edit);
    if (mg_may_win(x, meta, &edit->key, edit->state, &edit->herd,
                   meta_expiry_until(x, meta, edit->expires, false, 'R')) &&
        herd_win(x, edit, asked_ms(x, meta), &token) == LEASE_GRANTED)
        tell_win(x, marks, token);
    marks->expire_later = meta->has_exptime && expires.ms != 0 && !is_before(x->now, expires);
    if (meta->has_exptime && !marks->expire_later)
        refresh_expire(x, edit, expires); /* if there is no memory, the item keeps its old expiry time */
}

/* Replies with an item that has expired but is still in its grace, as if md I had marked it as stale. The
 * flag T does not make it valid again. The reply must be written here, because a later peek would not find
 * the item. */
static void answer_graced(struct exec *x, const struct meta_request *meta, const struct key *key,
                          struct store_edit *edit, struct mg_marks *marks)
{
    struct mg_view view = {
        .len = store_edit_value(edit).len, .flags = edit->flags, .key_binary = edit->key_binary};
    struct store_peek value = {.len = (uint32_t)store_edit_value(edit).len, .blob = edit->blob};
    uint64_t token;

    marks->answered = true;
    marks->fetched = edit->fetched;
    marks->state = edit->state | ITEM_STALE;
    marks->expires = edit->expires;
    marks->cas = edit->cas;
    if (herd_take(x, edit, asked_ms(x, meta), &token) == LEASE_GRANTED)
        tell_win(x, marks, token);
    value.value = store_edit_value(edit).data; /* taking the lease may have moved the value */
    view.marks = *marks;
    view.with_value = meta->want_value && !(meta->has_cas && edit->cas != 0 && meta->cas == edit->cas);
    mg_note_stale(x, key, &view);
    if (edit->blob == NULL) {
        mg_put(x, meta, &view, value.value);
        return;
    }
    blob_pin(edit->blob);
    mg_put_blob(x, meta, &view, &value);
}

bool mg_edit(struct exec *x, const struct meta_request *meta, const struct key *key, struct mg_marks *marks)
{
    struct store_edit edit;
    bool there;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    there = memcache_finds(&edit);
    if (meta->labels.len > 0)
        marks->labels = labels_found(&edit, meta->labels);
    if (there)
        change_found(x, meta, &edit, marks);
    else if (edit.graced && lease_state(&edit) == LEASE_STALE && mg_takes_stale(meta))
        answer_graced(x, meta, key, &edit, marks);
    else if (meta->has_vivify)
        make_pending(x, meta, &edit, marks);
    store_edit_end(&edit);
    return there || marks->made || marks->held || marks->answered;
}
