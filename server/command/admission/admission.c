#include "server/command/admission/admission.h"

#include <sys/param.h>

#include "server/core/batch.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/core/transaction.h"
#include "server/command/admission/kept_writes.h"
#include "server/command/handlers.h"
#include "server/herd/protect.h"

enum { WORD_BYTES = 16 }; /* about what headers and links need for each key, value or member */

/* ---- kinds of commands ---- */

static bool adds(const struct command *c, const struct request *rq)
{
    return (command_flags(c, rq) & CMD_DENYOOM) && !c->consumes;
}

/* Returns true if the command is allowed when memory is full, although it may need much more. */
static bool may_grow(const struct command *c, const struct request *rq)
{
    (void)rq;
    return c->consumes || ((c->flags & CMD_WRITE) && command_is_script(c));
}

void admission_call(struct exec *x, const struct command *c, struct request *rq)
{
    /* Scripts and EXEC decide for themselves. A lease is of no use if its value will be refused. */
    if (!(c->flags & CMD_WRITE) || adds(c, rq) || command_is_script(c) || c->handler == cmd_getlease ||
        store_overdraft_of(x->local) != OVERDRAFT_NONE) {
        c->handler(x, rq);
        return;
    }
    store_overdraw(x->local, OVERDRAFT_HALF);
    c->handler(x, rq);
    store_overdraw(x->local, OVERDRAFT_NONE);
}

/* ---- estimating what a request needs ---- */

struct estimate {
    struct exec *x;
    uint8_t db;
    /* Values that are replaced or deleted count as free. This costs a lookup for each key, so it is only done
     * if the request does not fit otherwise. */
    bool precise;
    bool is_split; /* other nodes execute a part of the transaction, and decide for their own keys */
    struct store_need need;
};

static void estimate_begin(struct estimate *e, struct exec *x, bool precise)
{
    e->x = x;
    e->db = x->db;
    e->precise = precise;
    e->is_split = false;
    store_need_begin(&e->need, x->store);
}

static int64_t bytes_of(const struct request *rq, uint32_t first, uint32_t words)
{
    int64_t bytes = 0;

    for (uint32_t i = first; i < first + words && i < rq->argc; i++)
        bytes += (int64_t)rq->argv[i].len + WORD_BYTES;
    return bytes;
}

static void estimate_key(struct estimate *e, struct slice name, int64_t bytes, bool replaces)
{
    struct key key;
    size_t old;

    if (name.len > STORE_KEY_MAX || (e->is_split && !hooks.is_in_share(e->x, name)))
        return;
    key = store_key_in(e->x->store, e->db, name);
    if (replaces && e->precise && store_guess_length(e->x->local, &key, e->x->now, &old))
        bytes -= (int64_t)(name.len + old) + 2 * WORD_BYTES;
    store_need_add(&e->need, &key, bytes);
}

/* Notes the keys without any bytes. If there are none, the empty key stands for the database. */
static void estimate_keys(struct estimate *e, const struct request *rq, struct key_words keys)
{
    for (uint32_t n = 0; n < keys_count(keys); n++)
        estimate_key(e, rq->argv[keys_word(keys, n)], 0, false);
    if (keys_count(keys) == 0)
        estimate_key(e, slice_of(""), 0, false);
}

static void estimate_pairs(struct estimate *e, const struct request *rq, struct key_words keys)
{
    for (uint32_t n = 0; n < keys_count(keys); n++)
        estimate_key(e, rq->argv[keys_word(keys, n)], bytes_of(rq, keys_word(keys, n), 2), true);
}

struct key_growth admission_growth(const struct command *c, const struct request *rq, uint32_t n)
{
    struct key_words keys = command_keys(c, rq);
    struct key_growth g = {.adds = adds(c, rq), .replaces = c->writes == WRITES_DELETE};

    if (!g.adds || n >= keys_count(keys) || (keys.step != 2 && keys_count(keys) > 1))
        return g;
    g.replaces = keys.step == 2 || (c->writes >= WRITES_VALUE && c->writes <= WRITES_MILLISECONDS);
    g.bytes = (uint32_t)MIN(keys.step == 2 ? bytes_of(rq, keys_word(keys, n), 2) : bytes_of(rq, 1, rq->argc),
                            UINT32_MAX);
    return g;
}

static void estimate_growth(struct estimate *e, const struct command *c, const struct request *rq)
{
    struct key_words keys = command_keys(c, rq);

    for (uint32_t n = 0; n < keys_count(keys); n++) {
        struct key_growth g = admission_growth(c, rq, n);

        estimate_key(e, rq->argv[keys_word(keys, n)], g.bytes, g.replaces);
    }
    if (keys_count(keys) == 0)
        estimate_keys(e, rq, keys);
}

static enum store_room room_for_keys(struct exec *x, const struct request *rq, struct key_words keys)
{
    struct estimate e;

    estimate_begin(&e, x, false);
    estimate_keys(&e, rq, keys);
    return store_room_for(&e.need, x->local, x->now);
}

/* Other clients may be waiting for the values of a refused request. */
static void wake_waiters(struct exec *x, const struct request *rq, struct key_words keys)
{
    for (uint32_t n = 0; n < keys_count(keys); n++) {
        struct slice name = rq->argv[keys_word(keys, n)];
        struct key key;

        if (name.len > STORE_KEY_MAX)
            continue;
        key = store_key_in(x->store, x->db, name);
        protect_refused(x, &key);
    }
}

/* ---- single commands with several keys ---- */

bool admission_is_too_long(const struct exec *x, const struct request *rq, struct key_words keys)
{
    uint64_t most = option_live(x->options, max_item_size);

    for (uint32_t i = keys.first; i <= keys.last; i += 2)
        if (rq->argv[i].len > STORE_KEY_MAX || (uint64_t)rq->argv[i].len + rq->argv[i + 1].len > most)
            return true;
    return false;
}

static bool values_fit(struct exec *x, const struct request *rq, struct key_words keys, bool precise)
{
    struct estimate e;

    estimate_begin(&e, x, precise);
    estimate_pairs(&e, rq, keys);
    return store_room_for(&e.need, x->local, x->now) == ROOM_FREE;
}

static bool is_decided(const struct exec *x)
{
    return !store_may_be_full(x->store) || store_overdraft_of(x->local) == OVERDRAFT_WHOLE;
}

/* The nodes know nothing about the writes of a script when they lock its keys. */
bool admission_is_granted(const struct exec *x)
{
    return exec_has_locks(x) && !x->scripted;
}

bool admit_move(struct exec *x, const struct request *rq)
{
    return is_decided(x) || room_for_keys(x, rq, (struct key_words){1, 2, 1, 0}) != ROOM_SPENT ||
           reply_store_refused(x, STORE_NO_SPACE);
}

bool admit_values(struct exec *x, const struct request *rq, struct key_words keys)
{
    bool too_long = admission_is_too_long(x, rq, keys);

    if (!too_long && (is_decided(x) || admission_is_granted(x) || values_fit(x, rq, keys, false) ||
                      values_fit(x, rq, keys, true)))
        return true;
    wake_waiters(x, rq, keys);
    return reply_store_refused(x, too_long ? STORE_TOO_BIG : STORE_NO_SPACE);
}

bool admission_needs_to_be_alone(const struct exec *x, const struct request *rq)
{
    enum { SMALL = 64 * 1024 };

    return !x->alone && x->server->workers_len > 1 && !is_decided(x) && bytes_of(rq, 1, rq->argc) > SMALL;
}

/* ---- transactions ---- */

/* Returns the room for the commands of one kind. */
static enum store_room room_for_queue(struct exec *x, const struct transaction *t,
                                      bool (*kind)(const struct command *, const struct request *),
                                      bool precise)
{
    struct estimate e;
    bool some = false;

    estimate_begin(&e, x, precise);
    e.is_split = x->gathered != NULL;
    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        const struct command *c = q->command;
        bool counts = kind(c, &q->request);

        e.db = server_db(x->server, q->db);
        if (counts ? kind == adds : precise && c->writes == WRITES_DELETE)
            estimate_growth(&e, c, &q->request);
        else if (counts)
            estimate_keys(&e, &q->request, command_keys(c, &q->request));
        some |= counts;
    }
    return some ? store_room_for(&e.need, x->local, x->now) : ROOM_FREE;
}

bool admit_transaction(struct exec *x, const struct transaction *t)
{
    if (!store_may_be_full(x->store) ||
        ((admission_is_granted(x) || room_for_queue(x, t, adds, false) == ROOM_FREE ||
          room_for_queue(x, t, adds, true) == ROOM_FREE) &&
         room_for_queue(x, t, may_grow, false) != ROOM_SPENT))
        return true;
    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        if (adds(q->command, &q->request))
            wake_waiters(x, &q->request, command_keys(q->command, &q->request));
    }
    counter_add(x->counters, oom_refused, 1);
    return false;
}

/* ---- requests for several nodes ---- */

static bool writes_fit(struct exec *x, const struct planned_write *writes, size_t len, bool precise)
{
    struct estimate e;
    bool some = false;

    estimate_begin(&e, x, precise);
    for (const struct planned_write *w = writes; w < writes + len; w++) {
        e.db = w->db;
        if (w->growth.adds || precise)
            estimate_key(&e, w->name, w->growth.bytes, w->growth.replaces);
        some |= w->growth.adds;
    }
    return !some || store_room_for(&e.need, x->local, x->now) == ROOM_FREE;
}

bool admit_writes(struct exec *x, const struct planned_write *writes, size_t len)
{
    return len == 0 || writes_fit(x, writes, len, false) || writes_fit(x, writes, len, true);
}

/* ---- several workers ---- */

/* Returns true if the overdraft is enough for such a transaction of each worker. */
static bool is_small(const struct exec *x, const struct transaction *t)
{
    enum { ALL_WORKERS_BYTES = 128 * 1024 };

    if (t->bytes * x->server->workers_len > ALL_WORKERS_BYTES)
        return false;
    /* These commands may copy any number of bytes from other keys. */
    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        if ((q->command->flags & CMD_EXCLUSIVE) || q->command->consumes)
            return false;
    }
    return true;
}

bool admission_may_overdraw(struct exec *x, const struct command *c, const struct request *rq)
{
    return !store_can_evict_enough(x->store) ||
           (c->asks == ASK_BY_QUEUE ? transaction_may_use_kept_key(x) : request_names_kept_key(x, c, rq));
}

unsigned admission_concurrency(struct exec *x, const struct command *c, const struct request *rq)
{
    const struct transaction *t = c->asks == ASK_BY_QUEUE ? x->session->transaction : NULL;
    unsigned all = x->server->workers_len;
    uint64_t spare;

    if (!store_may_be_full(x->store) || (t != NULL && is_small(x, t)))
        return all;
    if (!(c->flags & CMD_EXCLUSIVE) && !command_is_script(c))
        return all; /* MSET and DEL are atomic only for the journal */
    /* Other workers could take the room with which so large a request is admitted. */
    if ((t != NULL ? t->bytes : (uint64_t)bytes_of(rq, 1, rq->argc)) > store_overdraft_bytes(x->store) / 4)
        return 1;
    if (!admission_may_overdraw(x, c, rq))
        return all;
    /* One request has the overdraft, and each further one needs as much free memory. */
    spare = store_spare_overdrafts(x->store);
    return spare < all ? (unsigned)spare + 1 : all;
}

/* ---- scripts ---- */

bool admission_begin_script(struct exec *x, struct admission *a, const struct request *rq, uint32_t keys)
{
    a->begun = is_decided(x); /* for example, because its transaction has begun */
    if (!a->begun)
        a->room = room_for_keys(x, rq, (struct key_words){.first = 3, .last = 2 + keys, .step = 1});
    return a->room == ROOM_FREE;
}

/* In redis, a script may write anything after a command that adds no data, even after a DEL of a missing key.
 * Rate limiters begin like this, so they could use up the overdraft. From ROOM_LOW on, only a command that
 * has really changed something counts. */
bool admit_call(struct exec *x, struct admission *a, const struct command *c, const struct request *rq)
{
    enum store_room room;
    bool is_adding;

    if (a->begun || !(command_flags(c, rq) & CMD_WRITE))
        return true;
    room = room_for_keys(x, rq, command_keys(c, rq));
    if (a->room > room)
        room = a->room;
    is_adding = adds(c, rq) && !a->allows_oom;
    if (room == ROOM_SPENT || (is_adding && room != ROOM_FREE)) {
        wake_waiters(x, rq, command_keys(c, rq));
        counter_add(x->counters, oom_refused, 1);
        return false;
    }
    a->begun = a->allows_oom || (!is_adding && room < ROOM_LOW);
    return true;
}

void admission_step_begin(struct exec *x, struct admission *a)
{
    a->changes = store_changes_by(x->local);
    a->outside = store_overdraw(x->local, a->begun ? OVERDRAFT_WHOLE : OVERDRAFT_NONE);
}

void admission_step_end(struct exec *x, struct admission *a, const struct command *command)
{
    store_overdraw(x->local, a->outside);
    a->begun |= (command->flags & CMD_WRITE) && store_changes_by(x->local) != a->changes;
}
