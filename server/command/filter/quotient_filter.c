/* quotient_filter.c - the QF.* commands: filters that count, and from which items can be removed.
 *
 * These commands exist only in Corral. They and their replies are similar to BF.*, and the filters can be
 * merged.
 *
 * (1) All commands lock the shard, even those that only read, because adding and removing items move other
 *     items in the filter.
 * (2) A full filter grows to twice its size, during the request that adds an item.
 * (3) A merge creates a new filter, and stores it when it is complete. So a merge that is refused changes
 *     nothing. */
#include "server/command/filter/filter.h"

#include <stdlib.h>

#include "server/command/handlers.h"
#include "server/filter/quotient.h"
#include "server/journal/core/steps.h"

/* How far a filter can grow without a higher error rate, if the client does not say it: GROWTH times its
 * first capacity. Each doubling costs one bit for each item. A filter that was created without QF.RESERVE
 * begins small, so it can grow to at least DEFAULT_LIMIT items. */
enum { GROWTH = 16, DEFAULT_LIMIT = 1 << 20 };

struct quotient_plan {
    uint64_t capacity, max;
    double error;
};

static struct quotient_plan default_plan(const struct exec *x)
{
    uint64_t capacity = (uint64_t)option_live(x->options, bf_initial_size);

    return (struct quotient_plan){.capacity = capacity,
                                  .max =
                                      capacity * GROWTH > DEFAULT_LIMIT ? capacity * GROWTH : DEFAULT_LIMIT,
                                  .error = filter_default_error(x)};
}

static enum filter_made make(struct exec *x, const struct quotient_plan *plan, struct blob **blob)
{
    struct quotient_shape shape = quotient_shape_for(plan->capacity, plan->max, plan->error);
    enum filter_made made = filter_room(x, quotient_size(&shape), blob);

    if (made == FILTER_MADE)
        quotient_make((void *)(*blob)->data, &shape);
    return made;
}

/* ---- QF.RESERVE ---- */

/* Reads the arguments. After MOST comes the number of items up to which the error rate is guaranteed. */
static bool read_plan(struct exec *x, const struct request *rq, struct quotient_plan *plan)
{
    if (!filter_read_error(x, rq->argv[2], "ERR bad error rate", &plan->error) ||
        !filter_read_capacity(x, rq->argv[3], "ERR bad capacity", &plan->capacity))
        return false;
    plan->max = plan->capacity * GROWTH;
    if (rq->argc == 4)
        return true;
    if (rq->argc != 6 || !slice_is(rq->argv[4], "most"))
        return reply_syntax_error(x);
    if (!filter_read_capacity(x, rq->argv[5], "ERR bad capacity", &plan->max))
        return false;
    if (plan->max >= plan->capacity)
        return true;
    return reply_error(x, "ERR MOST is less than the capacity");
}

void cmd_qf_reserve(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    struct quotient_plan plan;
    struct blob *blob = NULL;
    enum filter_made made;

    if (!read_plan(x, rq, &plan))
        return;
    if ((made = make(x, &plan, &blob)) != FILTER_MADE)
        filter_reply_unmade(x, made);
    else
        filter_store_new(x, &key, blob);
}

/* ---- changing ---- */

/* Replaces the filter of the edit with the larger one in `f`. Returns false, and replies with an error, if
 * this fails. */
static bool put_grown(struct exec *x, struct store_edit *edit, const struct quotient *f)
{
    struct blob *blob = NULL;
    enum filter_made made = filter_room(x, quotient_bytes(f), &blob);
    enum store_status status;

    if (made != FILTER_MADE)
        return filter_reply_unmade(x, made);
    memcpy(blob->data, f, quotient_bytes(f));
    status = filter_put(edit, blob);
    blob_unpin(&blob);
    if (status != STORE_OK)
        reply_store_refused(x, status);
    return status == STORE_OK;
}

static bool reply_status(struct exec *x, enum quotient_status status)
{
    switch (status) {
    case QUOTIENT_OK: return true;
    case QUOTIENT_FULL: reply_error(x, "ERR filter is full"); return false;
    case QUOTIENT_NO_MEMORY: filter_reply_unmade(x, FILTER_NO_MEMORY); return false;
    }
    return false;
}

/* Returns true if the next size of the filter would exceed filter-max-bytes. */
static bool outgrows(struct exec *x, const struct quotient *image)
{
    struct quotient_shape larger;

    if (!quotient_larger(image, &larger) ||
        quotient_size(&larger) <= option_live(x->options, filter_max_bytes))
        return false;
    counter_add(x->counters, filters_refused, 1);
    return true;
}

static void note_change(struct store_edit *edit, enum step_kind kind, uint64_t hash, uint64_t count)
{
    struct out *steps = steps_of(edit);

    STEP(steps, quotient, kind, hash, count);
    store_edit_changed(edit);
}

/* Adds an item to a copy that can grow. The shard is unlocked during this time. quotient_changes()
 * shows if another client has changed the filter in the meantime. Then all is done again, and the last
 * attempt keeps the shard locked. After this function, the edit may be a new one. Returns false if it has
 * replied with an error. */
static bool add_growing(struct exec *x, struct store_edit *edit, uint64_t hash, uint64_t count)
{
    enum { TRIES = 3 };
    struct key key = edit->key;
    bool added = false;

    for (unsigned tries = 1;; tries++) {
        const struct quotient *image = filter_view(edit);
        uint64_t changes = quotient_changes(image);
        struct blob *old = edit->blob;
        enum quotient_status status;
        struct quotient *f;

        if (outgrows(x, image))
            return filter_reply_unmade(x, FILTER_TOO_LARGE);
        f = quotient_copy(image);
        blob_pin(old);
        if (tries < TRIES)
            store_edit_end(edit);
        status = f != NULL ? quotient_add_growing(&f, hash, count) : QUOTIENT_NO_MEMORY;
        if (tries < TRIES)
            store_edit_begin(x->store, x->local, &key, x->now, edit);
        if (filter_in(edit, IMAGE_QUOTIENT) != FILTER_FOUND) {
            filter_reply_unfound(x, filter_in(edit, IMAGE_QUOTIENT));
        } else if (edit->blob != old || quotient_changes(filter_bytes(edit)) != changes) {
            blob_unpin(&old);
            free(f);
            if ((status = quotient_add(filter_bytes(edit), hash, count)) == QUOTIENT_NO_MEMORY)
                continue;
            if (status == QUOTIENT_OK)
                note_change(edit, STEP_QUOTIENT_ADD, hash, count);
            return reply_status(x, status);
        } else {
            added = reply_status(x, status) && put_grown(x, edit, f);
        }
        blob_unpin(&old);
        free(f);
        return added;
    }
}

/* Adds an item in an open edit, and replies with its new count. */
static void add(struct exec *x, struct store_edit *edit, uint64_t hash, uint64_t count)
{
    enum quotient_status status = quotient_add(filter_bytes(edit), hash, count);
    uint64_t sum;

    if (status == QUOTIENT_NO_MEMORY) {
        if (!add_growing(x, edit, hash, count))
            return;
    } else if (reply_status(x, status)) {
        note_change(edit, STEP_QUOTIENT_ADD, hash, count);
    } else {
        return;
    }
    sum = quotient_count(filter_bytes(edit), hash);
    reply_integer(x, sum < INT64_MAX ? (int64_t)sum : INT64_MAX);
}

/* Reads the arguments of QF.ADD and QF.DEL: key item [count]. Returns false, and replies with an error, if
 * they are wrong. */
static bool read_count(struct exec *x, const struct request *rq, const char *command, uint64_t *count)
{
    int64_t number = 1;

    if (rq->argc > 4)
        return reply_wrong_arity(x, command);
    if (rq->argc == 4 && (!slice_to_i64(rq->argv[3], &number) || number < 1))
        return reply_error(x, "ERR bad count");
    *count = (uint64_t)number;
    return true;
}

void cmd_qf_add(struct exec *x, struct request *rq)
{
    struct quotient_plan plan = default_plan(x);
    enum store_status status = STORE_OK;
    struct blob *blob = NULL;
    enum filter_found found;
    enum filter_made made;
    struct store_edit edit;
    uint64_t count;

    if (!read_count(x, rq, "qf.add", &count))
        return;
    for (;;) {
        exec_edit(x, rq, 1, &edit);
        found = filter_in(&edit, IMAGE_QUOTIENT);
        if (found != FILTER_ABSENT || blob != NULL)
            break;
        store_edit_end(&edit);
        if ((made = make(x, &plan, &blob)) != FILTER_MADE) {
            filter_reply_unmade(x, made);
            return;
        }
    }
    if (found == FILTER_ABSENT)
        status = filter_put(&edit, blob);
    blob_unpin(&blob);
    if (status != STORE_OK)
        reply_store_refused(x, status);
    else if (found == FILTER_OTHER)
        reply_wrong_type(x);
    else
        add(x, &edit, filter_hash(rq->argv[2]), count);
    store_edit_end(&edit);
}

/* Removes an item up to `count` times, and replies with the number of times that it was removed. */
void cmd_qf_del(struct exec *x, struct request *rq)
{
    enum filter_found found;
    struct store_edit edit;
    uint64_t count;

    if (!read_count(x, rq, "qf.del", &count))
        return;
    exec_edit(x, rq, 1, &edit);
    found = filter_in(&edit, IMAGE_QUOTIENT);
    if (found == FILTER_FOUND) {
        count = quotient_remove(filter_bytes(&edit), filter_hash(rq->argv[2]), count);
        if (count > 0)
            note_change(&edit, STEP_QUOTIENT_REMOVE, filter_hash(rq->argv[2]), count);
    }
    store_edit_end(&edit);
    if (found == FILTER_FOUND)
        reply_integer(x, (int64_t)count);
    else
        filter_reply_unfound(x, found);
}

/* ---- reading ---- */

/* Returns how often the item was added, or 0 if there is no such filter. */
static uint64_t count_of(struct exec *x, const struct key *key, struct slice item)
{
    uint64_t count = 0, hash = filter_hash(item);
    enum filter_found found;
    struct store_edit edit;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    found = filter_in(&edit, IMAGE_QUOTIENT);
    if (found == FILTER_FOUND) {
        count = quotient_count(filter_view(&edit), hash);
        if (!x->no_touch)
            store_edit_touch(&edit);
    }
    store_edit_end(&edit);
    count_lookup(x, found != FILTER_ABSENT, edit.expired);
    return count;
}

void cmd_qf_count(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    uint64_t count = count_of(x, &key, rq->argv[2]);

    reply_integer(x, count < INT64_MAX ? (int64_t)count : INT64_MAX);
}

void cmd_qf_exists(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);

    reply_bool(x, count_of(x, &key, rq->argv[2]) > 0);
}

static void put_info(struct exec *x, const struct quotient *f)
{
    const struct {
        const char *title;
        uint64_t value;
    } fields[] = {
        {"Capacity", quotient_capacity(f)},   {"Size", quotient_bytes(f) + sizeof(struct blob)},
        {"Slots used", quotient_used(f)},     {"Number of items", quotient_distinct(f)},
        {"Sum of counts", quotient_total(f)}, {"Fingerprint bits", quotient_bits(f)},
    };
    enum { FIELDS = sizeof fields / sizeof fields[0] };

    reply_map(x, FIELDS + 1);
    for (unsigned i = 0; i < FIELDS; i++) {
        reply_simple(x, fields[i].title);
        reply_integer(x, fields[i].value < INT64_MAX ? (int64_t)fields[i].value : INT64_MAX);
    }
    reply_simple(x, "Error rate");
    reply_double(x, quotient_rate(f));
}

void cmd_qf_info(struct exec *x, struct request *rq)
{
    enum filter_found found;
    struct store_edit edit;

    exec_edit(x, rq, 1, &edit);
    found = filter_in(&edit, IMAGE_QUOTIENT);
    if (found == FILTER_FOUND)
        put_info(x, filter_view(&edit));
    store_edit_end(&edit);
    count_lookup(x, found != FILTER_ABSENT, edit.expired);
    if (found != FILTER_FOUND)
        filter_reply_unfound(x, found);
}

/* ---- QF.MERGE ---- */

/* Returns a copy of the filter under a key. Returns NULL if there is none. Then it has replied with an error,
 * unless the key is missing and `may_miss` is true. */
static struct quotient *copy_of(struct exec *x, const struct key *key, bool may_miss,
                                enum filter_found *found)
{
    struct quotient *f = NULL;
    struct store_edit edit;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    *found = filter_in(&edit, IMAGE_QUOTIENT);
    if (*found == FILTER_FOUND)
        f = quotient_copy(filter_view(&edit));
    store_edit_end(&edit);
    if (*found == FILTER_OTHER || (*found == FILTER_ABSENT && !may_miss))
        filter_reply_unfound(x, *found);
    else if (*found == FILTER_FOUND && f == NULL)
        filter_reply_unmade(x, FILTER_NO_MEMORY);
    return f;
}

/* Returns false if it has replied with an error. */
static bool merge_key(struct exec *x, struct quotient **into, const struct key *key)
{
    enum filter_found found;
    struct quotient *from = copy_of(x, key, false, &found);
    bool merged = false;

    if (from == NULL)
        return false;
    if (quotient_bits(from) < quotient_bits(*into))
        reply_error(x, "ERR a source has shorter fingerprints than the destination");
    else
        merged = reply_status(x, quotient_merge(into, from));
    free(from);
    return merged;
}

/* This command runs alone (CMD_EXCLUSIVE), so no other client can change the filters in the meantime. If the
 * destination does not exist, it begins as a copy of the first source. */
void cmd_qf_merge(struct exec *x, struct request *rq)
{
    struct key to = exec_key(x, rq, 1), first = exec_key(x, rq, 2);
    enum filter_found found;
    struct quotient *into = copy_of(x, &to, true, &found);
    struct store_edit edit;
    bool merged = true;
    uint32_t i = 2;

    if (into == NULL && found == FILTER_ABSENT) {
        into = copy_of(x, &first, false, &found);
        i = 3;
    }
    if (into == NULL)
        return;
    for (; i < rq->argc && merged; i++) {
        struct key key = exec_key(x, rq, i);

        merged = merge_key(x, &into, &key);
    }
    if (merged) {
        store_edit_begin(x->store, x->local, &to, x->now, &edit);
        if (put_grown(x, &edit, into))
            reply_ok(x);
        store_edit_end(&edit);
    }
    free(into);
}
