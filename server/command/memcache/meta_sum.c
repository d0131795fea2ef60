/* meta_sum.c - ma, the arithmetic command of memcached's meta protocol. */
#include "server/base/check.h"
#include "server/command/fills/fills.h"
#include "server/command/memcache/memcache_edit.h"
#include "server/command/memcache/meta_line.h"
#include "server/origin/old_values.h"

/* The result of an ma, for its reply. */
struct ma_result {
    enum { MA_DONE, MA_NOT_FOUND, MA_EXISTS, MA_NOT_A_NUMBER, MA_NO_MEMORY } status;
    bool made;
    uint64_t number;
    uint64_t cas;
    instant expires; /* the time before the flags T and N were applied */
};

static void make_number(struct exec *x, const struct meta_request *meta, struct store_edit *edit,
                        struct ma_result *result)
{
    uint8_t digits[20];
    struct store_value value = {
        .head = {digits, u64_to_text(digits, meta->initial)},
        .expires = meta_expiry_after(x, meta, (instant){0}, true),
        .cas = meta->cas_new,
    };

    result->number = meta->initial;
    result->made = !fill_may_count(x, edit) || store_edit_put(edit, &value) == STORE_OK;
    result->status = result->made ? MA_DONE : MA_NO_MEMORY;
}

static void change_number(struct exec *x, const struct meta_request *meta, bool up, struct store_edit *edit,
                          struct ma_result *result)
{
    enum memcache_sum sum;

    result->expires = edit->expires;
    if (store_edit_value(edit).len != 0 && meta->has_cas && meta->cas != 0 && meta->cas != edit->cas) {
        result->status = MA_EXISTS;
        return;
    }
    sum = memcache_add(edit, up, meta->delta, meta->cas_new, &result->number);
    if (sum == SUM_DONE && meta->has_exptime &&
        store_edit_expire(edit, meta_expiry_after(x, meta, edit->expires, false)) != STORE_OK)
        sum = SUM_NO_MEMORY;
    result->status = sum == SUM_DONE ? MA_DONE : sum == SUM_NOT_A_NUMBER ? MA_NOT_A_NUMBER : MA_NO_MEMORY;
}

/* Returns false if the request has to begin again. */
static bool run_ma(struct exec *x, const struct key *key, const struct meta_request *meta, bool up,
                   struct ma_result *result)
{
    struct store_edit edit;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    if (old_value_is_gone(x, &edit))
        return false;
    if (memcache_finds(&edit))
        change_number(x, meta, up, &edit, result);
    else if (meta->has_vivify && !memcache_finds_typed(&edit))
        make_number(x, meta, &edit, result);
    else
        result->status = MA_NOT_FOUND;
    if (result->status == MA_DONE && meta_wants(meta, 'c'))
        result->cas = store_edit_cas(&edit);
    store_edit_end(&edit);
    return true;
}

static void reply_ma(struct exec *x, const struct meta_request *meta, const struct ma_result *result)
{
    uint8_t *p = out_room(x->out, META_REPLY_ROOM);
    instant expires = result->expires;
    uint8_t digits[20];
    size_t len = u64_to_text(digits, result->number);

    p = meta->want_value ? meta_put_va(p, len) : meta_put_code(p, "HD");
    for (unsigned i = 0; i < meta->flag_count; i++) {
        switch (meta->flags[i]) {
        case 'c': p = meta_put_u64(p, 'c', result->cas); break;
        case 't': p = meta_put_i64(p, 't', memcache_seconds_left(expires, x->now)); break;
        case 'T': expires = memcache_expiry(x->now, meta->exptime); break;
        case 'N': expires = result->made ? memcache_expiry(x->now, meta->vivify) : expires; break;
        default: p = meta_put_echo(p, meta, meta->flags[i], meta->key_binary);
        }
    }
    p = meta_put_end(p);
    if (meta->want_value)
        p = memcache_copy_value(p, digits, len);
    out_commit(x->out, p);
}

static void count_ma(struct exec *x, bool up, const struct ma_result *result)
{
    bool hit = result->status == MA_DONE && !result->made;
    bool miss = result->status == MA_NOT_FOUND;

    counter_add(x->counters, mc_incr_hits, up && hit);
    counter_add(x->counters, mc_incr_misses, up && miss);
    counter_add(x->counters, mc_decr_hits, !up && hit);
    counter_add(x->counters, mc_decr_misses, !up && miss);
    counter_add(x->counters, oom_refused, result->status == MA_NO_MEMORY);
}

void mc_ma(struct exec *x, struct request *rq)
{
    struct ma_result result = {0};
    uint8_t key_room[META_KEY_ROOM];
    struct meta_request meta;
    struct key key;
    bool up;

    if (!meta_read(x, rq, META_ARITHMETIC, key_room, &meta))
        return;
    up = meta.mode != 'D' && meta.mode != '-';
    key = meta_key_of(x, rq, &meta);
    if (!run_ma(x, &key, &meta, up, &result))
        return;
    count_ma(x, up, &result);
    switch (result.status) {
    case MA_DONE:
        if (!meta.quiet)
            reply_ma(x, &meta, &result);
        return;
    case MA_NOT_FOUND: meta_reply_code(x, &meta, "NF"); return;
    case MA_EXISTS: meta_reply_code(x, &meta, "EX"); return;
    case MA_NOT_A_NUMBER: reply_line(x, MEMCACHE_NOT_A_NUMBER); return;
    case MA_NO_MEMORY: reply_line(x, MEMCACHE_OUT_OF_MEMORY); return;
    }
    CHECK_UNREACHABLE();
}
