/* string.c - SET, GET, INCR and other commands that read and write whole strings.
 *
 * (1) Each command is atomic for each key, because it reads and writes the key in a single edit.
 * (2) SET and similar commands create a new item. So the old expiry time, memcached flags and leases are
 *     lost. INCR and APPEND change the item, so it keeps its expiry time and flags.
 * (3) If a write is refused, the old value stays, and the reply is only the error.
 * (4) MSET claims its keys, so nobody sees a part of it. */
#include <stdckdint.h>

#include "server/core/hooks.h"
#include "server/command/admission/admission.h"
#include "server/command/arguments.h"
#include "server/command/fills/fills.h"
#include "server/command/fills/nitro.h"
#include "server/command/run.h"
#include "server/command/handlers.h"
#include "server/command/string/value_options.h"
#include "server/command/tags.h"
#include "server/command/value.h"
#include "server/herd/loads/reload.h"
#include "server/herd/refresh.h"
#include "server/origin/old_values.h"
#include "server/store/eviction/own_writes.h"

/* ---- reading ---- */

void cmd_get(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);

    reply_value_of(x, &key);
}

void cmd_strlen(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    struct store_peek found;
    bool there = look_at_key(x, &key, !x->no_touch, &found);

    if (there && state_is_typed(found.state))
        reply_wrong_type(x);
    else
        reply_integer(x, there ? found.len : 0);
}

/* ---- writing ---- */

/* Stores a value without a condition. This is all that a SET without options does. */
static enum store_status set_value(struct exec *x, const struct key *key, struct slice value, instant expires)
{
    struct store_value item = {.head = value, .expires = expires, .sets_expiry = true, .backing = x->backing};
    struct store_edit edit;
    enum store_status status;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    status = fill_string(x, &edit, &item, FILL_PLAIN);
    store_edit_end(&edit);
    return status;
}

static enum protect_token token_of(const struct value_options *options, const struct store_edit *edit)
{
    if (!options->has_token)
        return TOKEN_NONE;
    if (options->token == 0)
        return TOKEN_UNCOUNTED;
    return lease_is_valid(edit, (uint64_t)options->token) ? TOKEN_VALID : TOKEN_ENDED;
}

/* Executes a SET with a condition, GET, GRACE, LEASE or KEEPTTL. The old value is written to the reply during
 * the edit, before the new one replaces it. If the store refuses the new value, this reply is removed again.
 * The old value is copied while the shard is locked, but only if the client asks for it. */
static void set_carefully(struct exec *x, const struct key *key, struct slice value,
                          const struct value_options *options, const struct store_tags *tags, instant expires)
{
    struct store_value item = {.head = value,
                               .expires = expires,
                               .sets_expiry = options->ttl.option != TTL_KEEP,
                               .may_be_lock = options->when == IF_ABSENT,
                               .backing = x->backing,
                               .tags = tags,
                               .herd.grace_ms = options->grace_ms};
    size_t mark = out_mark(x->out), pins = x->out->pins_len;
    enum store_status status = STORE_OK;
    struct store_edit edit;
    bool holds, replaces;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    if (old_value_is_gone(x, &edit))
        return;
    if ((options->get || options->when >= IF_EQUAL) && refuse_typed(x, &edit))
        return;
    replaces = options->when == IF_ABSENT && refresh_runs(x, &edit);
    if (options->get) {
        if (edit_shows(&edit) && !replaces)
            reply_edited(x, &edit);
        else
            reply_null(x);
        count_lookup(x, edit_shows(&edit), edit.expired);
    }
    holds = replaces || condition_holds(options->when, options->expected, &edit);
    if (holds) {
        if (options->ttl.option == TTL_KEEP && edit_exists(&edit))
            item.expires = edit.expires;
        x->token = token_of(options, &edit);
        status = fill_string(x, &edit, &item, options->when == IF_ANYTHING ? FILL_PLAIN : FILL_CONDITIONAL);
        x->token = TOKEN_NONE;
    } else if (options->when == IF_ABSENT) {
        protect_came(x, &edit, &item);
    }
    store_edit_end(&edit);

    if (status == STORE_LATE && options->get)
        return; /* the reply already contains the old value, and there is no reply that means "not stored" */
    if (status != STORE_OK) {
        out_cut(x->out, mark, pins);
        reply_store_refused(x, status);
    } else if (options->get) {
        return;
    } else if (holds) {
        reply_ok(x);
    } else {
        reply_null(x);
    }
}

static void __attribute__((noinline))
set_tagged(struct exec *x, const struct key *key, const struct request *rq,
           const struct value_options *options, instant expires)
{
    struct store_tags tags;

    if (read_tags(x, rq, options->tags, &tags))
        set_carefully(x, key, rq->argv[2], options, &tags, expires);
}

void cmd_set(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    struct value_options options;
    instant expires = {0};

    if (rq->argc == 3) {
        reply_stored(x, nitro_delete(x, &key, rq->argv[2]) ? STORE_OK
                                                           : set_value(x, &key, rq->argv[2], expires));
        return;
    }
    if (!read_set_options(x, rq, 3, &options) || !read_ttl_moment(x, "set", options.ttl, &expires))
        return;
    if (options.has_grace && !read_span_ms(x, "set", "grace", options.grace, 1, &options.grace_ms))
        return;
    if (options.tags > 0)
        set_tagged(x, &key, rq, &options, expires);
    else if (options.when == IF_ANYTHING && !options.get && !options.has_grace && !options.has_token &&
             options.ttl.option != TTL_KEEP)
        reply_stored(x, set_value(x, &key, rq->argv[2], expires));
    else
        set_carefully(x, &key, rq->argv[2], &options, NULL, expires);
}

void cmd_setnx(struct exec *x, struct request *rq)
{
    struct store_value item = {.head = rq->argv[2], .may_be_lock = true, .backing = x->backing};
    enum store_status status = STORE_OK;
    struct store_edit edit;
    bool stored = false;

    exec_edit(x, rq, 1, &edit);
    if (old_value_is_gone(x, &edit))
        return;
    if (edit_exists(&edit) && !refresh_runs(x, &edit))
        protect_came(x, &edit, &item);
    else
        stored = (status = fill_string(x, &edit, &item, FILL_CONDITIONAL)) == STORE_OK;
    store_edit_end(&edit);
    reply_stored_count(x, status == STORE_LATE ? STORE_OK : status, stored);
}

static void set_for_a_time(struct exec *x, struct request *rq, const char *command, enum ttl_option unit)
{
    struct key key = exec_key(x, rq, 1);
    instant expires;

    if (read_expiry(x, command, rq->argv[2], form_of(unit), &expires))
        reply_stored(x, set_value(x, &key, rq->argv[3], expires));
}

void cmd_setex(struct exec *x, struct request *rq)
{
    set_for_a_time(x, rq, "setex", TTL_EX);
}

void cmd_psetex(struct exec *x, struct request *rq)
{
    set_for_a_time(x, rq, "psetex", TTL_PX);
}

void cmd_getset(struct exec *x, struct request *rq)
{
    static const struct value_options get_old = {.get = true};
    struct key key = exec_key(x, rq, 1);

    set_carefully(x, &key, rq->argv[2], &get_old, NULL, (instant){0});
}

static void set_values(struct exec *x, const struct request *rq)
{
    struct key keys[KEYS_AT_ONCE];
    enum store_status status = STORE_OK;

    for (uint32_t i = 1; i < rq->argc && status == STORE_OK;) {
        uint32_t n = fetch_keys(x, rq, i, 2, keys);

        for (uint32_t k = 0; k < n && status == STORE_OK; k++) {
            status = set_value(x, &keys[k], rq->argv[i + 2 * k + 1], (instant){0});
            if (status == STORE_LATE)
                status = STORE_OK; /* MSET has no reply for this case, but a counter shows it */
        }
        i += 2 * n;
    }
    reply_stored(x, status);
}

static void set_all_or_none(struct exec *x, const struct request *rq)
{
    struct key_words keys = {.first = 1, .last = rq->argc - 2, .step = 2};
    enum overdraft overdraft;

    if (!admit_values(x, rq, keys))
        return;
    overdraft = store_overdraw(x->local, OVERDRAFT_WHOLE);
    own_writes_begin(x->local);
    set_values(x, rq);
    own_writes_end(x->local);
    store_overdraw(x->local, overdraft);
}

void cmd_mset(struct exec *x, struct request *rq)
{
    bool began;

    if (rq->argc % 2 == 0) {
        reply_wrong_arity(x, "mset");
    } else if (rq->argc == 3 && !exec_has_locks(x)) { /* with locks, it may be a part that must not fail */
        set_values(x, rq);
    } else if (!admission_needs_to_be_alone(x, rq)) {
        if (!command_begin_group(x, rq, 2, &began))
            return;
        set_all_or_none(x, rq);
        command_end_ordered(x, began);
    } else if (command_begin_alone(x)) {
        set_all_or_none(x, rq);
        command_end_alone(x);
    }
}

/* ---- reading and changing in one step ---- */

void cmd_getdel(struct exec *x, struct request *rq)
{
    struct store_edit edit;

    exec_edit(x, rq, 1, &edit);
    if (delete_spares(x, &edit)) {
        (void)delete_key(x, &edit, DELETE_KEEPS_ITEM);
        store_edit_end(&edit);
        reply_null(x);
        return;
    }
    if (refuse_typed(x, &edit))
        return;
    count_lookup(x, edit_shows(&edit), edit.expired);
    if (edit_shows(&edit)) {
        reply_edited(x, &edit);
    } else {
        reply_null(x);
    }
    (void)delete_key(x, &edit, DELETE_HARD);
    store_edit_end(&edit);
}

/* Replies with the value, and changes the item's expiry time as `options` say. For a missing key, the reply
 * is null even if the expiry time is wrong, because redis checks the key first. */
static void get_and_expire(struct exec *x, struct store_edit *edit, const struct value_options *options)
{
    size_t mark = out_mark(x->out), pins = x->out->pins_len;
    instant expires = {0};
    enum store_status status = STORE_OK;

    count_lookup(x, edit_shows(edit), edit->expired);
    if (!edit_shows(edit)) {
        reply_null(x);
        return;
    }
    if (!read_ttl_moment(x, "getex", options->ttl, &expires))
        return;
    store_edit_touch(edit);
    reply_edited(x, edit);
    if (expires.ms != 0 || edit->expires.ms != 0) { /* otherwise nothing changes, so there must be no event */
        status = refresh_expire(x, edit, expires);
        store_edit_renew_cas(edit);
        delete_if_past(x, edit, expires);
    }
    if (status != STORE_OK) {
        out_cut(x->out, mark, pins);
        reply_store_refused(x, status);
    }
}

void cmd_getex(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    struct value_options options;
    struct store_edit edit;

    if (!read_getex_options(x, rq, 2, &options))
        return;
    if (options.ttl.option == TTL_UNSAID) {
        reply_value_of(x, &key);
        return;
    }
    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    if (refuse_typed(x, &edit))
        return;
    if ((protect_fetching(x) != NULL || x->origin_findings != NULL) && !edit_shows(&edit)) {
        store_edit_end(&edit);
        /* The request may have to wait. Then it is executed again from the beginning. */
        reply_value_of(x, &key);
        return;
    }
    if (reload_send(x, &key)) {
        count_lookup(x, false, false);
        reply_null(x);
    } else {
        get_and_expire(x, &edit, &options);
    }
    store_edit_end(&edit);
}

/* ---- counting ---- */

static void add_to_number(struct exec *x, struct request *rq, int64_t amount)
{
    enum store_status status = STORE_OK;
    struct store_edit edit;
    int64_t number = 0;
    uint8_t text[20];

    exec_edit(x, rq, 1, &edit);
    if (old_value_is_gone(x, &edit) || refuse_typed(x, &edit))
        return;
    if (edit_shows(&edit) && !slice_to_i64(store_edit_value(&edit), &number)) {
        store_edit_end(&edit);
        reply_not_integer(x);
        return;
    }
    if (ckd_add(&number, number, amount)) {
        store_edit_end(&edit);
        reply_error(x, "ERR increment or decrement would overflow");
        return;
    }
    if (fill_may_count(x, &edit))
        status = store_edit_replace(&edit, (struct slice){text, i64_to_text(text, number)}, ITEM_LIVE);
    store_edit_end(&edit);
    reply_stored_count(x, status, number);
}

void cmd_incr(struct exec *x, struct request *rq)
{
    add_to_number(x, rq, 1);
}

void cmd_decr(struct exec *x, struct request *rq)
{
    add_to_number(x, rq, -1);
}

void cmd_incrby(struct exec *x, struct request *rq)
{
    int64_t amount;

    if (slice_to_i64(rq->argv[2], &amount))
        add_to_number(x, rq, amount);
    else
        reply_not_integer(x);
}

void cmd_decrby(struct exec *x, struct request *rq)
{
    int64_t amount;

    if (!slice_to_i64(rq->argv[2], &amount))
        reply_not_integer(x);
    else if (amount == INT64_MIN) /* has no positive counterpart */
        reply_error(x, "ERR decrement would overflow");
    else
        add_to_number(x, rq, -amount);
}
