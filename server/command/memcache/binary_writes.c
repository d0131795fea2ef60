/* binary_writes.c - the opcodes of memcached's binary protocol that store, delete and count. */
#include "server/base/check.h"
#include "server/command/fills/fills.h"
#include "server/core/state.h"
#include "server/command/memcache/binary_verbs.h"
#include "server/command/memcache/memcache.h"
#include "server/herd/protect.h"
#include "server/origin/old_values.h"

enum { DIGITS_MAX = 20 };
#define NEVER_MAKE UINT32_MAX /* the expiry of an increment that must not create the item */

/* ---- storing ---- */

/* If an add or a replace fails, the status depends on the opcode. The text protocol has only NOT_STORED. */
static enum binary_status not_stored(uint8_t opcode)
{
    switch (opcode) {
    case BINARY_ADD:
    case BINARY_ADDQ: return BINARY_EXISTS;
    case BINARY_REPLACE:
    case BINARY_REPLACEQ: return BINARY_NOT_FOUND;
    default: return BINARY_NOT_STORED;
    }
}

static enum binary_status status_of(enum memcache_outcome outcome, uint8_t opcode)
{
    switch (outcome) {
    case PUT_STORED: return BINARY_OK;
    case PUT_NOT_STORED: return not_stored(opcode);
    case PUT_EXISTS: return BINARY_EXISTS;
    case PUT_NOT_FOUND: return BINARY_NOT_FOUND;
    case PUT_TOO_LARGE: return BINARY_TOO_LARGE;
    case PUT_NO_MEMORY: return BINARY_NO_MEMORY;
    }
    CHECK_UNREACHABLE();
}

static void store(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb,
                  struct memcache_put *put)
{
    enum memcache_outcome outcome;
    struct store_edit edit;
    uint64_t cas;

    put->key_len = rq->argv[1].len;
    put->data = rq->data;
    put->backing = x->backing;
    put->has_cas = h->cas != 0;
    put->cas = h->cas;
    put->wants_cas = !(verb->marks & QUIET);
    exec_edit(x, rq, 1, &edit);
    if (old_value_is_gone(x, &edit))
        return;
    outcome = memcache_put(x, &edit, put);
    if (binary_is_set(h->opcode) && (outcome == PUT_TOO_LARGE || outcome == PUT_NO_MEMORY))
        store_edit_drop(&edit); /* other clients must not read the old value any more */
    cas = edit.cas;
    store_edit_end(&edit);
    if (prefixes_on(&x->server->prefixes))
        memcache_note(x, rq->argv[1], PREFIX_SET);
    if (outcome != PUT_STORED)
        binary_reply_error(x, h, status_of(outcome, h->opcode));
    else if (!(verb->marks & QUIET))
        binary_reply_done(x, h, cas);
}

/* If the packet has a cas number, set, add and replace all do the same: they store the value if the item
 * still has this number. */
static enum memcache_how how_of(const struct binary_header *h)
{
    if (h->cas != 0)
        return HOW_CAS;
    switch (h->opcode) {
    case BINARY_ADD:
    case BINARY_ADDQ: return HOW_ADD;
    case BINARY_REPLACE:
    case BINARY_REPLACEQ: return HOW_REPLACE;
    default: return HOW_SET;
    }
}

void bin_store(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    const uint8_t *extras = binary_extras(rq);
    struct memcache_put put = {
        .how = how_of(h),
        .flags = binary_u32(extras),
        .expires = memcache_expiry(x->now, binary_seconds(binary_u32(extras + 4))),
    };

    store(x, rq, h, verb, &put);
}

void bin_append(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    struct memcache_put put = {.how = HOW_APPEND};

    store(x, rq, h, verb, &put);
}

void bin_prepend(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    struct memcache_put put = {.how = HOW_PREPEND};

    store(x, rq, h, verb, &put);
}

void bin_delete(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    struct store_edit edit;
    bool stays, found, other;

    exec_edit(x, rq, 1, &edit);
    stays = delete_spares(x, &edit);
    found = !stays && (memcache_finds(&edit) || memcache_finds_typed(&edit));
    other = found && h->cas != 0 && h->cas != edit.cas;
    if (!other)
        (void)delete_key(x, &edit, stays ? DELETE_KEEPS_ITEM : DELETE_BY_RULE);
    store_edit_end(&edit);
    counter_add(x->counters, mc_delete_hits, found && !other);
    counter_add(x->counters, mc_delete_misses, !found);
    if (prefixes_on(&x->server->prefixes))
        memcache_note(x, rq->argv[1], PREFIX_DELETE);
    if (!found)
        binary_reply_error(x, h, BINARY_NOT_FOUND);
    else if (other)
        binary_reply_error(x, h, BINARY_EXISTS);
    else if (!(verb->marks & QUIET))
        binary_reply_done(x, h, 0);
}

/* ---- arithmetic ---- */

struct sum {
    uint64_t delta, initial, value, cas;
    uint32_t seconds;
    bool up, quiet;
};

static enum binary_status make_counter(struct exec *x, struct store_edit *edit, struct sum *sum)
{
    uint8_t digits[DIGITS_MAX];
    struct store_value value = {
        .head = {digits, u64_to_text(digits, sum->initial)},
        .expires = memcache_expiry(x->now, binary_seconds(sum->seconds)),
        .wants_cas = !sum->quiet,
    };

    if (fill_may_count(x, edit) && store_edit_put(edit, &value) != STORE_OK) {
        counter_add(x->counters, oom_refused, 1);
        return BINARY_NO_MEMORY;
    }
    sum->value = sum->initial;
    sum->cas = edit->cas;
    return BINARY_OK;
}

static enum binary_status change_counter(struct exec *x, struct store_edit *edit,
                                         const struct binary_header *h, struct sum *sum)
{
    if (store_edit_value(edit).len != 0 && h->cas != 0 && h->cas != edit->cas)
        return BINARY_EXISTS;
    switch (memcache_add(edit, sum->up, sum->delta, 0, &sum->value)) {
    case SUM_DONE: break;
    case SUM_NOT_A_NUMBER: return BINARY_NOT_A_NUMBER;
    case SUM_NO_MEMORY: counter_add(x->counters, oom_refused, 1); return BINARY_NO_MEMORY;
    }
    sum->cas = sum->quiet ? 0 : store_edit_cas(edit);
    counter_add(x->counters, mc_incr_hits, sum->up);
    counter_add(x->counters, mc_decr_hits, !sum->up);
    return BINARY_OK;
}

void bin_sum(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    const uint8_t *extras = binary_extras(rq);
    struct sum sum = {
        .delta = binary_u64(extras),
        .initial = binary_u64(extras + 8),
        .seconds = binary_u32(extras + 16),
        .up = h->opcode == BINARY_INCREMENT || h->opcode == BINARY_INCREMENTQ,
        .quiet = verb->marks & QUIET,
    };
    enum binary_status status = BINARY_NOT_FOUND;
    struct store_edit edit;
    uint8_t *p;

    exec_edit(x, rq, 1, &edit);
    if (old_value_is_gone(x, &edit))
        return;
    if (memcache_finds(&edit))
        status = change_counter(x, &edit, h, &sum);
    else if (sum.seconds != NEVER_MAKE && !memcache_finds_typed(&edit))
        status = make_counter(x, &edit, &sum);
    store_edit_end(&edit);
    if (status == BINARY_NOT_FOUND) {
        counter_add(x->counters, mc_incr_misses, sum.up);
        counter_add(x->counters, mc_decr_misses, !sum.up);
    }
    if (status != BINARY_OK) {
        binary_reply_error(x, h, status);
    } else if (!sum.quiet) {
        p = out_room(x->out, BINARY_HEADER + sizeof sum.value);
        p = binary_put_header(p, h, BINARY_OK, 0, 0, sizeof sum.value, sum.cas);
        out_commit(x->out, binary_put_u64(p, sum.value));
    }
}
