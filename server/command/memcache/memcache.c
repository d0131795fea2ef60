/* memcache.c - memcached's classic text commands, except those that read (memcache_get.c).
 *
 * Clients see the same behaviour as with memcached 1.6, even in rare cases. For example, a set that fails
 * also removes the old value, so that no client reads outdated data. */
#include "server/command/memcache/memcache.h"

#include "protocol/memcache_meta.h"
#include "protocol/memcache_text.h"
#include "server/base/check.h"
#include "server/core/state.h"
#include "server/command/databases.h"
#include "server/command/fills/fills.h"
#include "server/command/memcache/memcache_edit.h"
#include "server/herd/protect.h"
#include "server/origin/old_values.h"
#include "server/store/history/removal_log.h"

/* ---- lines ---- */

/* A hostile web page could make a browser post commands to this port. So if a line looks like HTTP, the
 * connection is closed before the body of the request can be taken for commands. */
static void unknown_verb(struct exec *x, const struct request *rq)
{
    struct slice last = rq->argv[rq->argc - 1];

    counter_add(x->counters, protocol_errors, 1);
    if (last.len >= 5 && memcmp(last.data, "HTTP/", 5) == 0)
        x->session->close_after_reply = true;
    else
        reply_line(x, "ERROR");
}

void memcache_execute(struct exec *x, const struct command *command, struct request *rq)
{
    size_t mark = out_mark(x->out);

    if (command == NULL) {
        unknown_verb(x, rq);
        return;
    }
    session_doing(x->session, command->name);
    if (!command_arity_ok(command->arity, rq->argc) ||
        (command->words_max != 0 && rq->argc > command->words_max)) {
        counter_add(x->counters, protocol_errors, 1);
        reply_line(x, "ERROR");
        return;
    }
    command->handler(x, rq);
    if ((command->flags & CMD_QUIET) && memcache_noreply(rq))
        out_rollback(x->out, mark);
}

/* ---- requests that the parser refused ---- */

/* Removes an item whose new value could not be stored. `win` is the number of the lease that the request
 * named, or 0 for none. If the lease is not valid any more, the item stays, because it is not outdated. */
static void drop(struct exec *x, struct slice name, uint64_t win)
{
    struct key key = store_key_in(x->store, x->db, name);
    struct store_edit edit;

    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    if (win == 0 || herd_give_back(x, &edit, win & ~LEASE_MARK))
        store_edit_drop(&edit);
    store_edit_note_too_large(&edit);
    store_edit_end(&edit);
}

static void note_too_large(struct exec *x, struct slice name)
{
    struct key key = store_key_in(x->store, x->db, name);

    store_note_too_large(x->store, &key, x->now);
}

static uint64_t win_of(const struct exec *x, const struct meta_request *meta)
{
    return memcache_is_fenced(x) && meta->has_cas && (meta->cas & LEASE_MARK) != 0 ? meta->cas : 0;
}

static void give_back(struct exec *x, struct slice name, uint64_t token)
{
    struct key key = store_key_in(x->store, x->db, name);
    struct store_edit edit;

    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    herd_give_back(x, &edit, token);
    store_edit_end(&edit);
}

/* Called for a value that was too large. Commands that replace any value also remove the old item. An add or
 * append that fails leaves it unchanged. If other clients wait for this fill, they must not wait any
 * longer. */
static void drop_outdated(struct exec *x, const struct request *rq)
{
    uint8_t key_room[META_KEY_ROOM];
    struct memcache_store line;
    struct meta_request meta;

    if (slice_is(rq->argv[0], "set"))
        drop(x, rq->argv[1], 0);
    else if (slice_is(rq->argv[0], "add"))
        note_too_large(x, rq->argv[1]);
    else if (slice_is(rq->argv[0], "ms") && meta_decode(rq, META_SET, key_room, &meta) == NULL)
        drop(x, meta.key, win_of(x, &meta));
    else if (slice_is(rq->argv[0], "cas") && memcache_is_fenced(x) &&
             memcache_store_decode(rq, true, &line) == NULL && (line.cas & LEASE_MARK) != 0)
        give_back(x, rq->argv[1], line.cas & ~LEASE_MARK);
    else if (slice_is(rq->argv[0], "lease-set") && memcache_lease_decode(rq, &line) == NULL)
        give_back(x, rq->argv[1], line.token);
}

void memcache_refused(struct exec *x, struct request *rq, const char *error, bool too_large)
{
    counter_add(x->counters, protocol_errors, !too_large);
    counter_add(x->counters, too_large, too_large);
    if (too_large)
        drop_outdated(x, rq);
    reply_line(x, error);
}

/* ---- storing ---- */

static const char *outcome_text(enum memcache_outcome outcome)
{
    switch (outcome) {
    case PUT_STORED: return "STORED";
    case PUT_NOT_STORED: return "NOT_STORED";
    case PUT_EXISTS: return "EXISTS";
    case PUT_NOT_FOUND: return "NOT_FOUND";
    case PUT_TOO_LARGE: return MEMCACHE_TOO_LARGE;
    case PUT_NO_MEMORY: return MEMCACHE_NO_MEMORY;
    }
    CHECK_UNREACHABLE();
}

static void store(struct exec *x, const struct request *rq, enum memcache_how how)
{
    struct memcache_put put = {
        .how = how, .key_len = rq->argv[1].len, .data = rq->data, .backing = x->backing};
    enum memcache_outcome outcome;
    struct memcache_store line;
    const char *error = memcache_store_decode(rq, how == HOW_CAS, &line);
    struct store_edit edit;

    /* The parser has already checked the line, unless another node has sent it. */
    if (error != NULL) {
        reply_line(x, error);
        return;
    }
    put.flags = line.flags;
    put.expires = memcache_expiry(x->now, line.exptime);
    put.has_cas = how == HOW_CAS;
    put.cas = line.cas;

    exec_edit(x, rq, 1, &edit);
    if (old_value_is_gone(x, &edit))
        return;
    outcome = memcache_put(x, &edit, &put);
    if (how == HOW_SET && (outcome == PUT_TOO_LARGE || outcome == PUT_NO_MEMORY))
        store_edit_drop(&edit);
    store_edit_end(&edit);
    if (prefixes_on(&x->server->prefixes))
        memcache_note(x, rq->argv[1], PREFIX_SET);
    if (outcome == PUT_STORED)
        reply_raw(x, MEMCACHE_STORED, 8);
    else
        reply_line(x, outcome_text(outcome));
}

void mc_set(struct exec *x, struct request *rq)
{
    store(x, rq, HOW_SET);
}

void mc_add(struct exec *x, struct request *rq)
{
    store(x, rq, HOW_ADD);
}

void mc_replace(struct exec *x, struct request *rq)
{
    store(x, rq, HOW_REPLACE);
}

void mc_append(struct exec *x, struct request *rq)
{
    store(x, rq, HOW_APPEND);
}

void mc_prepend(struct exec *x, struct request *rq)
{
    store(x, rq, HOW_PREPEND);
}

void mc_cas(struct exec *x, struct request *rq)
{
    store(x, rq, HOW_CAS);
}

/* ---- delete ---- */

/* Old clients send a time of 0 after the key. */
static bool delete_line_ok(const struct request *rq)
{
    bool zero = rq->argc > 2 && slice_is(rq->argv[2], "0");

    switch (rq->argc) {
    case 2: return true;
    case 3: return zero || memcache_noreply(rq);
    default: return zero && memcache_noreply(rq);
    }
}

void mc_delete(struct exec *x, struct request *rq)
{
    struct store_edit edit;
    struct key key;
    bool found;

    if (!delete_line_ok(rq)) {
        reply_line(x, "CLIENT_ERROR bad command line format.  Usage: delete <key> [noreply]");
        return;
    }
    if (rq->argv[1].len > MEMCACHE_KEY_MAX) {
        reply_line(x, MEMCACHE_BAD_LINE);
        return;
    }
    key = exec_key(x, rq, 1);
    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    found = memcache_finds(&edit) || memcache_finds_typed(&edit);
    found &= delete_key(x, &edit, DELETE_BY_RULE);
    store_edit_end(&edit);
    counter_add(x->counters, mc_delete_hits, found);
    counter_add(x->counters, mc_delete_misses, !found);
    if (prefixes_on(&x->server->prefixes))
        memcache_note(x, rq->argv[1], PREFIX_DELETE);
    reply_line(x, found ? "DELETED" : "NOT_FOUND");
}

/* ---- touch ---- */

void mc_touch(struct exec *x, struct request *rq)
{
    struct memcache_touched touched;
    int64_t seconds;

    if (rq->argv[1].len > MEMCACHE_KEY_MAX) {
        reply_line(x, MEMCACHE_BAD_LINE);
    } else if (!memcache_i64(rq->argv[2], &seconds)) {
        reply_line(x, "CLIENT_ERROR invalid exptime argument");
    } else {
        struct key key = exec_key(x, rq, 1);

        touched = memcache_touch(x, &key, memcache_expiry(x->now, seconds));
        if (!touched.found)
            reply_line(x, "NOT_FOUND");
        else
            reply_line(x, touched.refused ? MEMCACHE_OUT_OF_MEMORY : "TOUCHED");
    }
}

/* ---- incr, decr ---- */

static void count_sum(struct exec *x, bool up, bool hit)
{
    counter_add(x->counters, mc_incr_hits, up && hit);
    counter_add(x->counters, mc_incr_misses, up && !hit);
    counter_add(x->counters, mc_decr_hits, !up && hit);
    counter_add(x->counters, mc_decr_misses, !up && !hit);
}

static void reply_sum(struct exec *x, bool up, enum memcache_sum sum, uint64_t result)
{
    switch (sum) {
    case SUM_DONE:
        count_sum(x, up, true);
        out_commit(x->out, memcache_put_number(out_room(x->out, MEMCACHE_NUMBER_ROOM), result));
        return;
    case SUM_NOT_A_NUMBER: reply_line(x, MEMCACHE_NOT_A_NUMBER); return;
    case SUM_NO_MEMORY:
        counter_add(x->counters, oom_refused, 1);
        reply_line(x, MEMCACHE_OUT_OF_MEMORY);
        return;
    }
    CHECK_UNREACHABLE();
}

static void add_to(struct exec *x, const struct request *rq, bool up)
{
    enum memcache_sum sum = SUM_NOT_A_NUMBER;
    struct store_edit edit;
    uint64_t delta;
    uint64_t result = 0;
    struct key key;
    bool found;

    if (rq->argv[1].len > MEMCACHE_KEY_MAX) {
        reply_line(x, MEMCACHE_BAD_LINE);
        return;
    }
    if (!memcache_u64(rq->argv[2], &delta)) {
        reply_line(x, "CLIENT_ERROR invalid numeric delta argument");
        return;
    }
    key = exec_key(x, rq, 1);
    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    if (old_value_is_gone(x, &edit))
        return;
    found = memcache_finds(&edit);
    if (found)
        sum = memcache_add(&edit, up, delta, 0, &result);
    store_edit_end(&edit);
    if (found) {
        reply_sum(x, up, sum, result);
    } else {
        count_sum(x, up, false);
        reply_line(x, "NOT_FOUND");
    }
}

void mc_incr(struct exec *x, struct request *rq)
{
    add_to(x, rq, true);
}

void mc_decr(struct exec *x, struct request *rq)
{
    add_to(x, rq, false);
}

/* ---- the rest ---- */

void mc_version(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_line(x, "VERSION " MEMCACHE_VERSION);
}

void mc_quit(struct exec *x, struct request *rq)
{
    (void)rq;
    x->session->close_after_reply = true;
}

void mc_verbosity(struct exec *x, struct request *rq)
{
    uint32_t level;

    reply_line(x, memcache_u32(rq->argv[1], &level) ? "OK" : MEMCACHE_BAD_LINE);
}

/* flush_all [delay] [noreply] */
void mc_flush_all(struct exec *x, struct request *rq)
{
    uint32_t words = rq->argc - memcache_noreply(rq);
    int64_t delay = 0;

    counter_add(x->counters, mc_cmd_flush, 1);
    if (!option_live(x->options, memcache_flush_enabled)) {
        reply_line(x, "CLIENT_ERROR flush_all not allowed");
        return;
    }
    if (words > 1 && x->asked != NULL && x->session->db != 0) {
        delay = !slice_is(rq->argv[1], FLUSH_OWN_NOW);
    } else if (words > 1 && !memcache_i64(rq->argv[1], &delay)) {
        reply_line(x, "CLIENT_ERROR invalid exptime argument");
        return;
    }
    if (delay != 0 && x->session->db != 0) {
        reply_line(x, "CLIENT_ERROR flush_all with a delay works only in database 0");
        return;
    }
    /* In both cases, this replaces a flush that was planned for later. */
    if (!command_flush_at(x, delay > 0 ? memcache_expiry(x->now, delay) : (instant){0}))
        return;
    if (!flush_reply_to_node(x))
        reply_line(x, "OK");
}
