#include "server/command/fills/open_fills.h"

#include <sys/param.h>
#include <xxhash.h>

#include "server/base/lock.h"
#include "server/base/pages.h"

enum {
    NEAR_MS = 50,
    /* The rest of an accepted fill is expected for so long after each write. This is also the limit for all
     * writes that only follow closely, or else a stampede could keep its key out of the cache. */
    REST_MS = 1000,
    /* One HSET with several fields is usually the whole hash. A single field is usually not. */
    SHORT_PAUSE_MS = 20,
    LONG_PAUSE_MS = 100,
};

#define LOCK_SET_OF(table, key) LOCKED(&(table)->sets[(key) % OPEN_FILLS_SETS].lock)
#define EACH_WAY(f, table, key)                                                                              \
    for (struct open_fill *f = (table)->sets[(key) % OPEN_FILLS_SETS].fills, *end_ = f + OPEN_FILLS_WAYS;    \
         f < end_; f++)

struct open_fills *open_fills_new(void)
{
    return pages_reserve(sizeof(struct open_fills));
}

void open_fills_free(struct open_fills **table)
{
    pages_release(*table, sizeof **table);
    *table = NULL;
}

static uint64_t hash_of_field(struct field_list fields, uint32_t i)
{
    struct slice field = fields.words[i * fields.step];

    return XXH3_64bits(field.data, field.len) | 1;
}

static bool repeats(const struct fill_write *w, const struct open_fill *f)
{
    for (uint32_t i = 0; f->field != 0 && i < w->fields.count; i++) {
        if (hash_of_field(w->fields, i) == f->field)
            return true;
    }
    return false;
}

static void prolong(struct open_fills *table, struct open_fill *f, const struct fill_write *w)
{
    _Atomic int64_t *until_ms = &table->until_ms[f->key % OPEN_FILLS_SETS];

    f->last = w->now;
    f->until = after(f->began, w->longest);
    if (f->state != OPEN_REFUSED)
        f->until.ms = MIN(f->until.ms, w->now.ms + REST_MS);
    if (*until_ms < f->until.ms)
        *until_ms = f->until.ms;
}

static bool follows_closely(const struct fill_write *w, const struct open_fill *f)
{
    return since(w->now, f->last).ms < NEAR_MS && since(w->now, f->began).ms < REST_MS &&
           (f->client == w->client || !w->has_missed);
}

/* Returns true if the write has to be refused as the rest of this fill. Without a rule, a missing key may
 * simply have been deleted by its owner, and another connection must not cause the loss of a value. */
static bool is_spoiled_by(const struct fill_write *w, const struct open_fill *f, bool is_own)
{
    if (!w->key_exists)
        return w->has_rule || f->state == OPEN_REFUSED;
    return is_own ? f->state != OPEN_ACCEPTED : w->has_rule && f->state == OPEN_REFUSED;
}

enum fill_part open_fills_continue(struct open_fills *table, const struct fill_write *w)
{
    LOCK_SET_OF(table, w->key);
    struct open_fill *accepted = NULL, *spoiled = NULL;
    bool is_own_accepted = false;

    EACH_WAY(f, table, w->key)
    {
        bool is_own = f->client == w->client && !f->has_moved_on;

        if (f->key != w->key || !is_before(w->now, f->until) || !(is_own || follows_closely(w, f)) ||
            repeats(w, f) || (w->transaction != 0 && f->deleted_in == w->transaction))
            continue;
        if (is_spoiled_by(w, f, is_own)) {
            spoiled = f;
            /* If the write begins a new fill with the fields in another order, its rest must go, too. */
            if (f->client == w->client && f->has_moved_on && !w->key_exists && w->fields.count > 0) {
                f->field = 0;
                f->has_moved_on = false;
            }
            if (is_own && f->state == OPEN_ACCEPTED)
                f->state = OPEN_OVERTAKEN;
            if (is_own || !w->key_exists)
                prolong(table, f, w);
        } else if (f->state == OPEN_ACCEPTED && w->key_exists && w->only_adds && f->address == w->address &&
                   !is_own_accepted) {
            accepted = f;
            is_own_accepted = is_own;
        }
    }
    if (spoiled != NULL && !is_own_accepted)
        return PART_STALE_REST;
    if (accepted == NULL)
        return PART_FIRST;
    accepted->pause_ms = LONG_PAUSE_MS;
    prolong(table, accepted, w);
    return PART_REST;
}

static bool is_less_needed(const struct open_fill *a, const struct open_fill *b, instant now)
{
    bool a_matters = a->state != OPEN_ACCEPTED && is_before(now, a->until);
    bool b_matters = b->state != OPEN_ACCEPTED && is_before(now, b->until);

    return a_matters == b_matters ? is_before(a->last, b->last) : b_matters;
}

void open_fills_begin(struct open_fills *table, const struct fill_write *w, bool is_refused)
{
    LOCK_SET_OF(table, w->key);
    struct open_fill *place = table->sets[w->key % OPEN_FILLS_SETS].fills;

    EACH_WAY(f, table, w->key)
    {
        f->has_moved_on |= f->key == w->key && f->client == w->client;
        /* The key has lost the first part of this fill, for example by a flush. */
        if (f->key == w->key && f->state == OPEN_ACCEPTED && w->has_rule && !w->key_exists)
            f->state = OPEN_OVERTAKEN;
        if (is_less_needed(f, place, w->now))
            place = f;
    }
    *place = (struct open_fill){.key = w->key,
                                .client = w->client,
                                .field = w->fields.count > 0 ? hash_of_field(w->fields, 0) : 0,
                                .address = w->address,
                                .began = w->now,
                                .state = is_refused ? OPEN_REFUSED : OPEN_ACCEPTED};
    if (!w->key_exists && w->transaction == 0)
        place->pause_ms = w->fields.count == 1 ? LONG_PAUSE_MS : SHORT_PAUSE_MS;
    prolong(table, place, w);
}

void open_fills_move_on(struct open_fills *table, uint64_t key, uint64_t client)
{
    LOCK_SET_OF(table, key);

    EACH_WAY(f, table, key)
    {
        f->has_moved_on |= f->key == key && f->client == client;
    }
}

bool open_fills_overtake(struct open_fills *table, uint64_t key, uint64_t transaction, instant now)
{
    LOCK_SET_OF(table, key);
    bool has_overtaken = false;

    EACH_WAY(f, table, key)
    {
        if (f->key != key || !is_before(now, f->until))
            continue;
        f->deleted_in = transaction;
        if (f->state == OPEN_ACCEPTED) {
            f->state = OPEN_OVERTAKEN;
            has_overtaken = true;
        }
    }
    return has_overtaken;
}

instant open_fills_end(struct open_fills *table, uint64_t key, bool is_hurried)
{
    LOCK_SET_OF(table, key);
    instant end = {0};

    EACH_WAY(f, table, key)
    {
        if (f->key == key && f->state == OPEN_ACCEPTED && f->pause_ms > 0)
            end.ms = MAX(end.ms, f->last.ms + (is_hurried ? SHORT_PAUSE_MS : f->pause_ms));
    }
    return end;
}
