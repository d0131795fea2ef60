#include "server/store/history/write_times.h"

#include "server/base/pages.h"
#include "server/store/edit_inside.h"

enum { SET_BITS = 13, WAYS = 4, LOCK_BYTES_MAX = 512 };

struct write_time {
    uint64_t hash;
    instant when;
};

/* Each set is one cache line, and begins with its latest write. */
struct write_times {
    struct write_time sets[1 << SET_BITS][WAYS];
};

struct write_times *write_times_new(void)
{
    return pages_reserve(sizeof(struct write_times));
}

void write_times_free(struct write_times *times)
{
    pages_release(times, sizeof *times);
}

/* The top bits of a hash also choose the shard, so the shard's lock protects the set. */
static struct write_time *set_of(const struct store_edit *e)
{
    static_assert(STORE_SHARDS_MAX <= 1 << SET_BITS, "no set may belong to two shards");
    return e->store->write_times->sets[e->key.hash >> (64 - SET_BITS)];
}

void store_expect_locks(struct store_local *local, bool on)
{
    local->expects_locks = on;
}

static bool may_take_lock(const struct store_edit *e, const struct store_value *v)
{
    return (v->may_be_lock || e->local->expects_locks) && !v->again && !exists(e) && state_exists(v->state) &&
           v->head.len + v->tail.len <= LOCK_BYTES_MAX;
}

void write_times_plan(const struct store_edit *e, const struct store_value *v, const struct found *f,
                      struct item_plan *plan)
{
    prefetch_to_write(set_of(e));
    if (plan->kept || e->shard->scope == EVICT_NOTHING) /* no delete of such a key is late */
        return;
    plan->created = may_take_lock(e, v) ? e->now
                    : f->ref != 0       ? item_created(f->item, &f->shape)
                                        : v->created;
    if (plan->created.ms != 0)
        plan->meta |= ITEM_META_CREATED;
}

/* HSET or APPEND leaves a part of the old value, so it does not count. */
void write_times_note(const struct store_edit *e, const struct store_value *v, bool existed)
{
    struct write_time *set = set_of(e), next = {e->key.hash, e->now};

    if (v->again || !state_exists(v->state) || (existed && (!v->sets_expiry || v->state != ITEM_LIVE)))
        return;
    for (unsigned i = 0; i < WAYS; i++) {
        struct write_time older = set[i];

        set[i] = next;
        if (older.hash == e->key.hash)
            return;
        next = older;
    }
}

instant store_edit_created(struct store_edit *e)
{
    struct found f = find_for(e);

    return f.ref != 0 ? item_created(f.item, &f.shape) : (instant){0};
}

instant store_edit_replaced(const struct store_edit *e)
{
    for (unsigned i = 0; e->store->write_times != NULL && i < WAYS; i++) {
        if (set_of(e)[i].hash == e->key.hash)
            return set_of(e)[i].when;
    }
    return (instant){0};
}
