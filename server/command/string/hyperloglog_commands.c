/* hyperloglog_commands.c - PFADD, PFCOUNT and PFMERGE: estimate how many different elements a key got.
 *
 * The value is a string, and filter/hyperloglog.h describes its bytes. */
#include "server/filter/hyperloglog.h"

#include "server/command/fills/fills.h"
#include "server/command/handlers.h"
#include "server/command/value.h"

/* Returns false if the key of an open edit does not hold a HyperLogLog. Then the error was sent and the edit
 * has ended. */
static bool is_countable(struct exec *x, struct store_edit *edit)
{
    if (refuse_typed(x, edit))
        return false;
    if (!edit_shows(edit) || hll_is_one(store_edit_value(edit)))
        return true;
    store_edit_end(edit);
    return reply_error(x, "WRONGTYPE Key is not a valid HyperLogLog string value.");
}

static void reply_damaged(struct exec *x)
{
    reply_error(x, "INVALIDOBJ Corrupted HLL object detected");
}

/* Copies the old value, or creates an empty one if there is none. */
static size_t copy_out(const struct store_edit *edit, uint8_t bytes[HLL_DENSE])
{
    if (!edit_shows(edit))
        return hll_make(bytes);
    memcpy(bytes, store_edit_value(edit).data, store_edit_value(edit).len);
    return store_edit_value(edit).len;
}

static enum store_status put_back(struct store_edit *edit, const uint8_t *bytes, size_t len)
{
    struct store_value value = {.head = {bytes, len}};

    if (edit_shows(edit)) {
        value.flags = edit->flags;
        value.expires = edit->expires;
    }
    return store_edit_put(edit, &value);
}

/* Returns true if the value fits into HLL_DENSE bytes. A sparse value that a client has written itself may be
 * longer than those of Corral. */
static bool is_bounded(const struct store_edit *edit)
{
    return !edit_shows(edit) || store_edit_value(edit).len <= HLL_DENSE;
}

void cmd_pfadd(struct exec *x, struct request *rq)
{
    enum store_status status = STORE_OK;
    uint8_t bytes[HLL_DENSE], least;
    struct store_edit edit;
    bool changed, damaged;
    uint32_t index;
    size_t len;

    exec_edit(x, rq, 1, &edit);
    if (!is_countable(x, &edit))
        return;
    changed = !edit_shows(&edit);
    damaged = !is_bounded(&edit);
    len = damaged ? 0 : copy_out(&edit, bytes);
    for (uint32_t i = 2; i < rq->argc && !damaged; i++) {
        least = hll_place(rq->argv[i], &index);
        switch (hll_raise(bytes, &len, index, least)) {
        case HLL_DAMAGED: damaged = true; break;
        case HLL_SAME: break;
        case HLL_CHANGED: changed = true;
        }
    }
    if (changed && !damaged && fill_may_count(x, &edit))
        status = put_back(&edit, bytes, len);
    store_edit_end(&edit);
    if (damaged)
        reply_damaged(x);
    else
        reply_stored_count(x, status, changed);
}

/* Adds the registers of a key's value. Returns false, and replies with an error, if the key does not hold a
 * valid HyperLogLog. */
static bool merge_key(struct exec *x, const struct key *key, uint8_t registers[HLL_REGISTERS], bool *dense)
{
    struct store_edit edit;
    bool ok = true;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    if (!is_countable(x, &edit))
        return false;
    if (edit_shows(&edit)) {
        *dense = *dense || hll_is_dense(store_edit_value(&edit));
        ok = hll_merge(registers, store_edit_value(&edit));
    }
    store_edit_end(&edit);
    if (!ok)
        reply_damaged(x);
    return ok;
}

/* Counts the elements of one key. The result is stored in the value, like in redis, so that both have the
 * same bytes. */
static void count_one(struct exec *x, const struct key *key)
{
    uint8_t last[8];
    const struct command *running = x->running;
    struct store_edit edit;
    uint64_t estimate = 0;
    bool ok = true;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    if (!is_countable(x, &edit))
        return;
    count_lookup(x, edit_shows(&edit), edit.expired);
    if (edit_shows(&edit) && !hll_last(store_edit_value(&edit), &estimate) &&
        (ok = hll_count(store_edit_value(&edit), &estimate))) {
        for (unsigned i = 0; i < sizeof last; i++)
            last[i] = (uint8_t)(estimate >> (8 * i));
        x->running = NULL; /* storing the result must not send a keyspace event */
        (void)store_edit_write(&edit, 8, (struct slice){last, sizeof last});
        x->running = running;
    }
    store_edit_end(&edit);
    if (ok)
        reply_integer(x, (int64_t)estimate);
    else
        reply_damaged(x);
}

static void count_several(struct exec *x, const struct request *rq)
{
    alignas(32) uint8_t registers[HLL_REGISTERS] = {0};
    bool ignored = false;

    for (uint32_t i = 1; i < rq->argc; i++) {
        struct key key = exec_key(x, rq, i);

        if (!merge_key(x, &key, registers, &ignored))
            return;
    }
    reply_integer(x, (int64_t)hll_estimate(registers));
}

void cmd_pfcount(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);

    if (rq->argc == 2)
        count_one(x, &key);
    else
        count_several(x, rq);
}

/* This command runs alone (CMD_EXCLUSIVE), so no other client can change the keys between reading and
 * writing. */
void cmd_pfmerge(struct exec *x, struct request *rq)
{
    alignas(32) uint8_t registers[HLL_REGISTERS] = {0}, bytes[HLL_DENSE];
    struct key target = exec_key(x, rq, 1);
    enum store_status status;
    struct store_edit edit;
    bool dense = false;
    size_t len;

    for (uint32_t i = 1; i < rq->argc; i++) {
        struct key key = exec_key(x, rq, i);

        if (!merge_key(x, &key, registers, &dense))
            return;
    }
    store_edit_begin(x->store, x->local, &target, x->now, &edit);
    if (!is_bounded(&edit)) {
        store_edit_end(&edit);
        reply_damaged(x);
        return;
    }
    len = copy_out(&edit, bytes);
    if (dense)
        hll_become_dense(bytes, &len);
    hll_raise_all(bytes, &len, registers);
    status = put_back(&edit, bytes, len);
    store_edit_end(&edit);
    reply_stored(x, status);
}
