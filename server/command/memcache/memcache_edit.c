/* memcache_edit.c - stores values and changes numbers with the same results as memcached.
 *
 * (1) A stored value begins with a clean state. Only marking as stale, and arithmetic in place, keep the
 *     state bits of the old item.
 * (2) An item gets a cas number only when a client asks for it. After that, every change gives it a new
 * one. */
#include "server/command/memcache/memcache_edit.h"

#include "protocol/memcache_text.h"
#include "server/base/check.h"
#include "server/base/racy.h"
#include "server/command/fills/fills.h"
#include "server/herd/refresh.h"
#include "server/store/history/removal_log.h"

enum {
    MS = 1000,
    /* The longest value that arithmetic accepts. The limit of memcached is half a megabyte, but no client has
     * such numbers. */
    NUMBER_LEN_MAX = 512,
};

/* ---- times ---- */

instant memcache_expiry(instant now, int64_t seconds)
{
    const int64_t last = INT64_MAX / MS;

    if (seconds == 0)
        return (instant){0};
    if (seconds < 0 || (seconds > MEMCACHE_MOMENT_MAX && seconds <= UINT32_MAX))
        return (instant){1};
    if (seconds <= MEMCACHE_SPAN_MAX)
        return after(now, (span){seconds * MS});
    return clock_from_unix((instant){(seconds < last ? seconds : last) * MS});
}

int64_t memcache_seconds_left(instant expires, instant now)
{
    int64_t ms = since(expires, now).ms;

    if (expires.ms == 0)
        return -1;
    return ms <= 0 ? 0 : (ms + MS - 1) / MS;
}

/* ---- finding items ---- */

bool memcache_is_hidden(enum peek_status status, struct store_peek *peek)
{
    if (status != PEEK_BLOB)
        return store_peek_ok(peek);
    blob_unpin(&peek->blob);
    return true;
}

/* ---- storing ---- */

static enum memcache_outcome outcome_of(enum store_status status)
{
    switch (status) {
    case STORE_OK: return PUT_STORED;
    case STORE_TOO_BIG: return PUT_TOO_LARGE;
    case STORE_NO_SPACE: return PUT_NO_MEMORY;
    case STORE_LATE: return PUT_NOT_STORED;
    }
    CHECK_UNREACHABLE();
}

static struct store_value whole_value(const struct memcache_put *put)
{
    return (struct store_value){
        .head = put->data,
        .flags = put->flags,
        .expires = put->expires,
        .sets_expiry = true,
        .may_be_lock = put->how == HOW_ADD,
        .key_binary = put->key_binary,
        .cas = put->cas_new,
        .wants_cas = put->wants_cas,
        .tags = put->tags,
        .backing = put->backing,
    };
}

static enum memcache_outcome put_whole(struct store_edit *edit, const struct memcache_put *put)
{
    struct store_value value = whole_value(put);

    return outcome_of(store_edit_put(edit, &value));
}

/* Returns true if an append changes nothing but the value. It changes more if the key was sent in base64,
 * because memcached forgets this. */
static bool may_write_behind(const struct store_edit *edit, const struct memcache_put *put)
{
    return edit->state == ITEM_LIVE && put->cas_new == 0 && !edit->key_binary;
}

/* If there is free memory after the value, only the new bytes are copied. */
static enum store_status append(struct store_edit *edit, const struct memcache_put *put)
{
    enum store_status status = store_edit_write(edit, store_edit_value(edit).len, put->data);

    if (status == STORE_OK && put->wants_cas)
        (void)store_edit_cas(edit);
    return status;
}

/* Executes append and prepend. The item keeps its flags and its expiry time. If the result is too large, the
 * reply is "not stored", like in memcached, and the item does not change. */
static enum memcache_outcome put_beside(struct store_edit *edit, const struct memcache_put *put)
{
    bool before = put->how == HOW_PREPEND;
    struct store_value value = {
        .head = before ? put->data : store_edit_value(edit),
        .tail = before ? store_edit_value(edit) : put->data,
        .flags = edit->flags,
        .expires = edit->expires,
        .cas = put->cas_new,
        .wants_cas = put->wants_cas,
    };

    if (!memcache_finds(edit))
        return PUT_NOT_STORED;
    if (put->has_cas && put->cas != 0 && put->cas != edit->cas)
        return PUT_EXISTS;
    if (!before && may_write_behind(edit, put))
        return append(edit, put) == STORE_OK ? PUT_STORED : PUT_NOT_STORED;
    return store_edit_put(edit, &value) == STORE_OK ? PUT_STORED : PUT_NOT_STORED;
}

/* Stores a value that is older than the present item. It is marked as stale, for clients that accept stale
 * values, until a client stores a fresh one. It expires at the same time as the old item. If a client has the
 * lease to refresh the item, it keeps this lease. */
static enum memcache_outcome put_stale(struct store_edit *edit, const struct memcache_put *put)
{
    struct store_value value = {
        .head = put->data,
        .flags = put->flags,
        .expires = edit->expires,
        .state = (uint8_t)(ITEM_STALE | (edit->state & ITEM_WON)),
        .herd = edit->herd,
        .key_binary = put->key_binary,
        .cas = put->cas_new,
        .wants_cas = put->wants_cas,
        .backing = put->backing,
    };

    return outcome_of(store_edit_put(edit, &value));
}

static enum memcache_outcome put_if_current(struct exec *x, struct store_edit *edit,
                                            const struct memcache_put *put)
{
    if (!memcache_finds(edit)) {
        counter_add(x->counters, mc_cas_misses, 1);
        return PUT_NOT_FOUND;
    }
    if (memcache_is_fenced(x) && (lease_is_out(edit) || (edit->state & ITEM_PENDING) != 0)) {
        counter_add(x->counters, mc_cas_badval, 1);
        return PUT_EXISTS;
    }
    /* No item has the cas number 0. If an item has no cas number yet, this client has never asked for one. */
    if (put->cas != 0 && put->cas == edit->cas) {
        counter_add(x->counters, mc_cas_hits, 1);
        return put_whole(edit, put);
    }
    if (put->late_is_ok && put->cas != 0 && put->cas < store_edit_cas(edit)) {
        counter_add(x->counters, mc_cas_hits, 1);
        return put_stale(edit, put);
    }
    counter_add(x->counters, mc_cas_badval, 1);
    return PUT_EXISTS;
}

static bool is_for_win(const struct exec *x, const struct memcache_put *put)
{
    return put->how == HOW_CAS && (put->cas & LEASE_MARK) != 0 && memcache_is_fenced(x);
}

static enum memcache_outcome fill_win(struct exec *x, struct store_edit *edit, const struct memcache_put *put)
{
    struct slice name = {edit->key.data, edit->key.len};
    enum store_status why = STORE_OK;
    bool there = memcache_finds(edit);
    uint32_t took_ms = 0;

    switch (lease_fill(edit, put->cas & ~LEASE_MARK, whole_value(put), &why, &took_ms)) {
    case FILL_STORED:
        counter_add(x->counters, mc_cas_hits, 1);
        herd_note_filled(x, name, took_ms);
        return PUT_STORED;
    case FILL_LATE:
    case FILL_LATE_STALE:
        counter_add(x->counters, mc_cas_badval, there);
        counter_add(x->counters, mc_cas_misses, !there);
        herd_note_late(x, name);
        return there ? PUT_EXISTS : PUT_NOT_FOUND;
    case FILL_REFUSED:
        /* other clients must not wait for this fill any longer */
        herd_give_back(x, edit, put->cas & ~LEASE_MARK);
        return outcome_of(why);
    }
    CHECK_UNREACHABLE();
}

/* Returns true if an ms must not be stored because of herd-fence: a client has the lease, but the ms does not
 * name it. It may be a fill without a lease, or a newer value that the fill must not replace later. Because
 * of the second case, the old item and the lease are removed, like after every set that fails. */
static bool is_fenced_off(const struct exec *x, struct store_edit *edit, const struct memcache_put *put)
{
    if (!put->is_meta || put->has_cas || !memcache_is_fenced(x) || !lease_is_out(edit))
        return false;
    if (put->how == HOW_SET || put->how == HOW_REPLACE)
        store_edit_drop(edit);
    return true;
}

static enum memcache_outcome fill(struct exec *x, struct store_edit *edit, struct store_value *value,
                                  enum fill_how how)
{
    enum store_status status = fill_string(x, edit, value, how);

    return status == STORE_LATE ? PUT_NOT_STORED : outcome_of(status);
}

static enum memcache_outcome put_as_told(struct exec *x, struct store_edit *edit,
                                         const struct memcache_put *put)
{
    struct store_value whole = whole_value(put);

    if (is_fenced_off(x, edit, put))
        return PUT_NOT_STORED;
    if (put->how == HOW_ADD && (memcache_finds(edit) || memcache_finds_typed(edit)) &&
        !refresh_runs(x, edit)) {
        protect_came(x, edit, &whole);
        return PUT_NOT_STORED;
    }
    switch (put->how) {
    case HOW_SET: return fill(x, edit, &whole, FILL_PLAIN);
    case HOW_ADD: return fill(x, edit, &whole, FILL_CONDITIONAL);
    case HOW_REPLACE: return memcache_finds(edit) ? fill(x, edit, &whole, FILL_CONDITIONAL) : PUT_NOT_STORED;
    case HOW_APPEND:
    case HOW_PREPEND:
        if (!fill_may_extend(x, edit))
            return put->make_missing ? PUT_STORED : PUT_NOT_STORED;
        if (put->make_missing && !memcache_finds(edit) && !memcache_finds_typed(edit))
            return fill(x, edit, &whole, FILL_IF_RULE);
        return put_beside(edit, put);
    case HOW_CAS: return put_if_current(x, edit, put);
    }
    CHECK_UNREACHABLE();
}

enum memcache_outcome memcache_put(struct exec *x, struct store_edit *edit, const struct memcache_put *put)
{
    bool fits = put->key_len + put->data.len <= option_live(x->options, max_item_size);
    enum memcache_outcome outcome = PUT_TOO_LARGE;

    if (is_for_win(x, put)) /* even if the value is too large, a store for an old lease must change nothing */
        outcome = fill_win(x, edit, put);
    else if (fits)
        outcome = put_as_told(x, edit, put);
    else
        store_edit_note_too_large(edit);
    counter_add(x->counters, mc_cmd_set, 1);
    if (outcome == PUT_TOO_LARGE)
        counter_add(x->counters, too_large, 1);
    if (outcome == PUT_NO_MEMORY)
        counter_add(x->counters, oom_refused, 1);
    return outcome;
}

/* ---- arithmetic ---- */

static uint64_t sum_of(bool up, uint64_t number, uint64_t delta)
{
    if (up)
        return number + delta;
    return delta < number ? number - delta : 0;
}

static enum store_status put_number(struct store_edit *edit, struct slice digits, uint64_t cas_new)
{
    static const uint8_t blanks[NUMBER_LEN_MAX] = {[0 ... NUMBER_LEN_MAX - 1] = ' '};
    bool in_place = digits.len <= store_edit_value(edit).len;
    struct store_value value = {
        .head = digits,
        .flags = edit->flags,
        .expires = edit->expires,
        .cas = cas_new,
    };

    if (in_place) {
        value.tail = (struct slice){blanks, store_edit_value(edit).len - digits.len};
        value.state = edit->state;
        value.herd = lease_orphaned(edit);
        value.key_binary = edit->key_binary;
    }
    return store_edit_put(edit, &value);
}

/* Returns true if the new number changes nothing but the bytes of the value, like INCR. */
static bool only_digits_change(const struct store_edit *edit, struct slice digits, uint64_t cas_new)
{
    return digits.len == store_edit_value(edit).len && cas_new == 0 && edit->state == ITEM_LIVE &&
           edit->herd.token == 0 && edit->herd.fill_ms == 0;
}

static enum store_status change_number(struct store_edit *edit, struct slice digits, uint64_t cas_new)
{
    bool stays_fetched = edit->fetched && digits.len <= store_edit_value(edit).len;
    enum store_status status = only_digits_change(edit, digits, cas_new)
                                   ? store_edit_replace(edit, digits, ITEM_LIVE)
                                   : put_number(edit, digits, cas_new);

    if (status == STORE_OK && stays_fetched && edit->found)
        store_edit_touch(edit);
    return status;
}

enum memcache_sum memcache_add(struct store_edit *edit, bool up, uint64_t delta, uint64_t cas_new,
                               uint64_t *result)
{
    uint8_t digits[20];
    uint64_t number;
    size_t len;

    if (store_edit_value(edit).len > NUMBER_LEN_MAX || !memcache_u64(store_edit_value(edit), &number))
        return SUM_NOT_A_NUMBER;
    *result = sum_of(up, number, delta);
    len = u64_to_text(digits, *result);
    while (len < store_edit_value(edit).len && len < sizeof digits) /* a shorter number keeps the length */
        digits[len++] = ' ';
    return change_number(edit, (struct slice){digits, len}, cas_new) == STORE_OK ? SUM_DONE : SUM_NO_MEMORY;
}

/* ---- expiry ---- */

struct memcache_touched memcache_touch(struct exec *x, const struct key *key, instant expires)
{
    struct memcache_touched touched;
    struct store_edit edit;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    touched.found = memcache_finds(&edit);
    touched.refused = touched.found && refresh_expire(x, &edit, expires) != STORE_OK;
    if (touched.found && edit.found)
        store_edit_touch(&edit);
    delete_if_past(x, &edit, expires);
    store_edit_end(&edit);
    counter_add(x->counters, mc_cmd_touch, 1);
    counter_add(x->counters, mc_touch_hits, touched.found);
    counter_add(x->counters, mc_touch_misses, !touched.found);
    counter_add(x->counters, oom_refused, touched.refused);
    return touched;
}

/* ---- reading ---- */

bool memcache_give_cas(struct exec *x, const struct key *key)
{
    struct store_edit edit;
    bool given;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    given = memcache_finds(&edit) && store_edit_cas(&edit) != 0;
    store_edit_end(&edit);
    return given;
}

uint8_t *memcache_copy_value(uint8_t *p, const uint8_t *value, size_t len)
{
    racy_read(p, value, len);
    p += len;
    p[0] = '\r';
    p[1] = '\n';
    return p + 2;
}
