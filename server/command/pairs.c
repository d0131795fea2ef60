/* pairs.c - RENAME, COPY, MOVE, MSETNX and MSETEX: change several keys in one step.
 *
 * These commands are CMD_EXCLUSIVE, so no other client can see the keys while a value is moved from one to
 * another. If such a command fails, all keys are as they were before. */
#include <stdlib.h>

#include "server/core/state.h"
#include "server/command/admission/admission.h"
#include "server/command/arguments.h"
#include "server/command/databases.h"
#include "server/command/fills/fills.h"
#include "server/command/fills/stale_keys.h"
#include "server/command/handlers.h"
#include "server/command/string/value_options.h"
#include "server/store/eviction/keep_all.h"

/* ---- moving a value ---- */

/* Everything about an item except its key: the value, expiry time, flags, cas number and lease. */
struct taken_value {
    struct store_value item;
    struct blob *blob; /* pinned, because large values are shared and not copied */
    uint8_t *copy;
    struct store_tags tags;
};

enum load_status { LOADED, NOT_THERE, NO_MEMORY };

/* A filter is changed in place, so two keys must not share it, except during a move. They can share a
 * collection, because the first change of one of them copies it (writing_own()). But that change first waits
 * for the other key as if it were a reader, which takes longer than a copy unless the collection is huge. */
static bool needs_copy(const struct store_edit *edit)
{
    enum { HUGE_BYTES = 8 << 20 };

    return state_is_filter(edit->state) ||
           (state_is_collection(edit->state) && edit->stored.len < HUGE_BYTES);
}

static bool copy_bytes(struct taken_value *taken, struct slice value)
{
    if ((taken->blob = blob_new(value.len)) == NULL)
        return false;
    memcpy(taken->blob->data, value.data, value.len);
    taken->item.head.data = taken->blob->data;
    taken->item.backing = taken->blob;
    return true;
}

static enum load_status take_value(struct exec *x, const struct key *from, bool moves,
                                   struct taken_value *taken)
{
    enum load_status status = NOT_THERE;
    struct store_edit edit;

    taken->blob = NULL;
    taken->copy = NULL;
    store_edit_begin(x->store, x->local, from, x->now, &edit);
    if (edit_exists(&edit)) {
        taken->item = (struct store_value){.head = store_edit_value(&edit),
                                           .flags = edit.flags,
                                           .expires = edit.expires,
                                           .state = edit.state,
                                           .key_binary = edit.key_binary,
                                           .brief = edit.brief,
                                           .cas = edit.cas,
                                           .tags = &taken->tags};
        store_edit_tags(&edit, &taken->tags);
        status = LOADED;
        if (edit.blob != NULL && !moves && needs_copy(&edit)) {
            status = copy_bytes(taken, store_edit_value(&edit)) ? LOADED : NO_MEMORY;
        } else if (edit.blob != NULL) {
            blob_pin(edit.blob);
            taken->blob = taken->item.backing = edit.blob;
        } else if ((taken->copy = malloc(store_edit_value(&edit).len + 1)) != NULL) {
            if (store_edit_value(&edit).len > 0)
                memcpy(taken->copy, store_edit_value(&edit).data, store_edit_value(&edit).len);
            taken->item.head.data = taken->copy;
        } else {
            status = NO_MEMORY;
        }
    }
    store_edit_end(&edit);
    return status;
}

static void release_value(struct taken_value *taken)
{
    blob_unpin(&taken->blob);
    free(taken->copy);
}

static bool is_there(struct exec *x, const struct key *key)
{
    struct store_edit edit;
    bool there;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    there = edit_exists(&edit);
    store_edit_end(&edit);
    return there;
}

static void drop(struct exec *x, const struct key *key)
{
    struct store_edit edit;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    store_edit_drop(&edit);
    store_edit_end(&edit);
}

static enum store_status put(struct exec *x, const struct key *key, struct store_value *item,
                             enum fill_how how)
{
    struct store_edit edit;
    enum store_status status;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    status = fill_string(x, &edit, item, how);
    store_edit_end(&edit);
    return status;
}

/* A move needs no memory. But if the key is kept only under its new name, it counts for keep-memory. In
 * another database, it counts for that one's db-keep-memory. */
static bool may_move(struct exec *x, const struct key *from, const struct key *to, size_t bytes)
{
    bool was_kept = store_keeps(x->store, from->db, key_slice(from));

    if (!store_keeps(x->store, to->db, key_slice(to)) || (was_kept && from->db == to->db))
        return true;
    return store_db_may_keep(x->local, to->db, bytes, x->now) &&
           (was_kept || store_may_keep(x->store, x->local, bytes));
}

enum transfer_status { TRANSFERRED, TRANSFER_ABSENT, TRANSFER_OCCUPIED, TRANSFER_REFUSED };

/* Copies or moves the value from `from` to `to`. If the store refuses it, replies with an error. */
static enum transfer_status transfer(struct exec *x, const struct key *from, const struct key *to,
                                     bool replaces, bool moves)
{
    struct taken_value taken;
    struct store_edit edit;
    enum store_status status = STORE_NO_SPACE;
    enum load_status load = take_value(x, from, moves, &taken);

    if (load == NOT_THERE)
        return TRANSFER_ABSENT;
    if (!replaces && is_there(x, to)) {
        release_value(&taken);
        return TRANSFER_OCCUPIED;
    }
    taken.item.moves = taken.item.accepted = moves;
    if (load == LOADED && (!moves || may_move(x, from, to, taken.item.head.len)))
        status = put(x, to, &taken.item, FILL_IF_RULE);
    release_value(&taken);
    if (status != STORE_OK) {
        reply_store_refused(x, status);
        return TRANSFER_REFUSED;
    }
    if (moves) {
        store_edit_begin(x->store, x->local, from, x->now, &edit);
        store_edit_drop(&edit);
        delete_if_rule(x, &edit);
        store_edit_end(&edit);
    }
    return TRANSFERRED;
}

/* Replies with 1 after a success, and with 0 if there was no value or `to` already exists. */
static void reply_transfer(struct exec *x, enum transfer_status status)
{
    if (status != TRANSFER_REFUSED)
        reply_integer(x, status == TRANSFERRED);
}

/* ---- RENAME, COPY and MOVE ---- */

static bool is_same(const struct key *a, const struct key *b)
{
    return a->db == b->db && a->len == b->len && (a->len == 0 || memcmp(a->data, b->data, a->len) == 0);
}

static void rename_key(struct exec *x, struct request *rq, bool replaces)
{
    struct key from = exec_key(x, rq, 1), to = exec_key(x, rq, 2);
    enum transfer_status status;

    if (is_same(&from, &to))
        status = is_there(x, &from) ? (replaces ? TRANSFERRED : TRANSFER_OCCUPIED) : TRANSFER_ABSENT;
    else
        status = transfer(x, &from, &to, replaces, true);
    if (status == TRANSFER_ABSENT)
        reply_error(x, "ERR no such key");
    else if (!replaces)
        reply_transfer(x, status);
    else if (status == TRANSFERRED)
        reply_ok(x);
}

void cmd_rename(struct exec *x, struct request *rq)
{
    rename_key(x, rq, true);
}

void cmd_renamenx(struct exec *x, struct request *rq)
{
    rename_key(x, rq, false);
}

void cmd_move(struct exec *x, struct request *rq)
{
    struct key from = exec_key(x, rq, 1), to;
    int db;

    if (!read_database(x, rq->argv[2], &db))
        return;
    to = store_key_in(x->store, server_db(x->server, db), rq->argv[1]);
    if (to.db == from.db)
        reply_error(x, "ERR source and destination objects are the same");
    else
        reply_transfer(x, transfer(x, &from, &to, false, true));
}

void cmd_copy(struct exec *x, struct request *rq)
{
    struct key from = exec_key(x, rq, 1), to;
    int db = x->session->db;
    bool replaces = false;

    for (uint32_t i = 3; i < rq->argc; i++) {
        if (slice_is(rq->argv[i], "replace")) {
            replaces = true;
        } else if (slice_is(rq->argv[i], "db") && i + 1 < rq->argc) {
            if (!read_database(x, rq->argv[++i], &db))
                return;
        } else {
            reply_syntax_error(x);
            return;
        }
    }
    to = store_key_in(x->store, server_db(x->server, db), rq->argv[2]);
    if (is_same(&from, &to))
        reply_error(x, "ERR source and destination objects are the same");
    else
        reply_transfer(x, transfer(x, &from, &to, replaces, false));
}

/* ---- MSETNX ---- */

/* After a stale value, the others are still judged, so that their loads end. */
static bool goes_on(enum store_status status)
{
    return status == STORE_OK || status == STORE_LATE;
}

static enum store_status worse(enum store_status so_far, enum store_status next)
{
    return next == STORE_OK ? so_far : next;
}

static bool any_is_there(struct exec *x, const struct request *rq)
{
    for (uint32_t i = 1; i < rq->argc; i += 2) {
        struct key key = exec_key(x, rq, i);

        if (is_there(x, &key))
            return true;
    }
    return false;
}

void cmd_msetnx(struct exec *x, struct request *rq)
{
    enum store_status status = STORE_OK;
    uint32_t i;

    if (rq->argc % 2 == 0) {
        reply_wrong_arity(x, "msetnx");
        return;
    }
    if (any_is_there(x, rq)) {
        reply_integer(x, 0);
        return;
    }
    for (i = 1; i < rq->argc && goes_on(status); i += 2) {
        struct key key = exec_key(x, rq, i);
        struct store_value item = {.head = rq->argv[i + 1], .may_be_lock = true, .backing = x->backing};

        status = worse(status, put(x, &key, &item, FILL_CONDITIONAL));
    }
    if (status == STORE_OK) {
        reply_integer(x, 1);
        return;
    }
    for (uint32_t k = 1; k < i; k += 2) { /* none of these keys existed before */
        struct key key = exec_key(x, rq, k);

        drop(x, &key);
    }
    reply_stored_count(x, status == STORE_LATE ? STORE_OK : status, 0);
}

/* ---- MSETEX ---- */

struct pairs {
    uint32_t end; /* the argument after the last value; the first key is argument 2 */
    enum value_condition when;
    struct ttl_choice ttl;
    instant expires;
};

/* Reads NX or XX. The result is like that of read_ttl_option(). */
static uint32_t read_existence(struct slice word, enum value_condition *when)
{
    enum value_condition wanted = slice_is(word, "nx")   ? IF_ABSENT
                                  : slice_is(word, "xx") ? IF_PRESENT
                                                         : IF_ANYTHING;

    if (wanted == IF_ANYTHING || (*when != IF_ANYTHING && *when != wanted))
        return 0;
    *when = wanted;
    return 1;
}

static bool read_pairs(struct exec *x, const struct request *rq, struct pairs *pairs)
{
    int64_t count;

    *pairs = (struct pairs){0};
    if (!slice_to_i64(rq->argv[1], &count) || count <= 0 || count > INT32_MAX)
        return reply_error(x, "ERR invalid numkeys value");
    if (count > ((int64_t)rq->argc - 2) / 2)
        return reply_error(x, "ERR wrong number of key-value pairs");
    pairs->end = 2 + 2 * (uint32_t)count;
    for (uint32_t i = pairs->end, words; i < rq->argc; i += words) {
        words = read_ttl_option(rq, i, TTL_MAY_KEEP, &pairs->ttl);
        if (words == 0 && (words = read_existence(rq->argv[i], &pairs->when)) == 0)
            return reply_syntax_error(x);
    }
    return read_ttl_moment(x, "msetex", pairs->ttl, &pairs->expires);
}

static bool existence_holds(struct exec *x, const struct request *rq, const struct pairs *pairs)
{
    for (uint32_t i = 2; i < pairs->end && pairs->when != IF_ANYTHING; i += 2) {
        struct key key = exec_key(x, rq, i);

        if (is_there(x, &key) != (pairs->when == IF_PRESENT))
            return false;
    }
    return true;
}

static enum store_status put_pair(struct exec *x, const struct request *rq, uint32_t i,
                                  const struct pairs *pairs)
{
    struct store_value item = {.head = rq->argv[i + 1],
                               .expires = pairs->expires,
                               .sets_expiry = true,
                               .may_be_lock = pairs->when == IF_ABSENT,
                               .backing = x->backing};
    struct key key = exec_key(x, rq, i);
    enum store_status status;
    struct store_edit edit;

    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    if (pairs->ttl.option == TTL_KEEP) {
        item.sets_expiry = false;
        if (edit_exists(&edit))
            item.expires = edit.expires;
    }
    status = fill_string(x, &edit, &item, pairs->when == IF_ABSENT ? FILL_CONDITIONAL : FILL_PLAIN);
    store_edit_end(&edit);
    return status == STORE_LATE && pairs->when != IF_ABSENT ? STORE_OK : status;
}

/* The copies of one request go together. Other values stay, because they may exist nowhere else. */
static void evict_copies(struct exec *x, const struct request *rq, const struct pairs *pairs)
{
    for (uint32_t i = 2; i < pairs->end; i += 2) {
        struct key key = exec_key(x, rq, i);

        if (protect_has_rule(x, rq->argv[i]) && !store_keeps_by_name(x->store, key.db, rq->argv[i]))
            (void)stale_keys_add(x, &key);
    }
}

/* If a value is refused although the request was admitted, for example because it is larger than all memory,
 * the keys that were already written are removed. So no client finds only a part of the new values. */
void cmd_msetex(struct exec *x, struct request *rq)
{
    enum store_status status = STORE_OK;
    enum overdraft overdraft;
    struct pairs pairs;
    uint64_t stale_values = x->counters->herd_late_fills;
    uint32_t i;

    if (!read_pairs(x, rq, &pairs))
        return;
    if (!existence_holds(x, rq, &pairs)) {
        reply_integer(x, 0);
        return;
    }
    if (!admit_values(x, rq, (struct key_words){.first = 2, .last = pairs.end - 2, .step = 2}))
        return;
    overdraft = store_overdraw(x->local, OVERDRAFT_WHOLE);
    for (i = 2; i < pairs.end && goes_on(status); i += 2)
        status = worse(status, put_pair(x, rq, i, &pairs));
    store_overdraw(x->local, overdraft);
    if (status == STORE_OK) {
        if (x->counters->herd_late_fills != stale_values)
            evict_copies(x, rq, &pairs);
        reply_integer(x, 1);
        return;
    }
    for (uint32_t k = 2; k < i; k += 2) {
        struct key key = exec_key(x, rq, k);

        drop(x, &key);
    }
    reply_stored_count(x, status == STORE_LATE ? STORE_OK : status, 0);
}
