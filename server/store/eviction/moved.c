#include "server/store/eviction/moved.h"

#include "server/store/edit_inside.h"
#include "server/store/eviction/overdraft.h"
#include "server/store/eviction/keep_all.h"

uint8_t store_edit_rank(struct store_edit *e)
{
    struct found f = find_for(e);

    if (f.ref == 0)
        return 0;
    unsigned queue = shard_queue_of(e->shard, f.ref);
    return (uint8_t)(bucket_hits(index_bucket(&e->shard->index, f.place.id), slot_of(f.place.id)) |
                     (e->fetched ? RANK_FETCHED : 0) |
                     (queue % EVICT_QUEUES_MAX == 1 && !queue_is_aside(queue) ? RANK_MAIN : 0));
}

bool store_is_unevictable(const struct store *store, unsigned db, struct slice name, bool expires)
{
    enum evict_scope scope = atomic_load_explicit(&store->scope, memory_order_relaxed);

    return scope == EVICT_NOTHING || (scope == EVICT_VOLATILE && !expires) || store_keeps(store, db, name);
}

bool store_spares_keys(const struct store *store)
{
    return atomic_load_explicit(&store->scope, memory_order_relaxed) != EVICT_ALLKEYS ||
           store_has_keep_rules(store);
}

bool store_spares_unkept_keys(const struct store *store)
{
    return atomic_load_explicit(&store->scope, memory_order_relaxed) != EVICT_ALLKEYS &&
           !store_keeps_all(store);
}

bool store_has_both_kinds(const struct store *store)
{
    return store_may_be_full(store) &&
           atomic_load_explicit(&store->scope, memory_order_relaxed) != EVICT_NOTHING;
}

/* The shard does not weigh its expiring items separately, so their part is estimated from their number. */
static uint64_t unevictable_weight(const struct shard *s)
{
    uint64_t unevictable = s->scope == EVICT_ALLKEYS ? 0 : s->weight;

    if (s->scope == EVICT_VOLATILE && s->index.items > 0)
        unevictable -= s->weight / s->index.items * s->stats.items_expiring;
    return unevictable > s->keep.weight ? unevictable : s->keep.weight;
}

uint64_t store_room_for_unevictable(struct store *store, uint64_t beyond)
{
    uint64_t most = beyond, used = 0;

    for (struct shard *s = NULL; (s = store_lock_next(store, s)) != NULL;) {
        overdraft_refresh(s);
        most += s->debt_base;
        used += unevictable_weight(s) + index_bytes(&s->index);
    }
    return most > used ? most - used : 0;
}

/* Writes are refused a little below the limits. With noeviction, keep-memory does not apply. */
bool store_is_full_of_unevictable(struct store *store)
{
    enum { MARGIN_PART = 64 };
    uint64_t kept = atomic_load(&store->kept.weight), used = 0, capacity = 0;

    if (!store_may_be_full(store))
        return false;
    if (store_has_both_kinds(store) &&
        kept + kept / MARGIN_PART + keep_borrowed(&store->kept) > store_keep_max(store))
        return true;
    for (struct shard *s = NULL; (s = store_lock_next(store, s)) != NULL;) {
        capacity += s->capacity;
        used += unevictable_weight(s);
    }
    return used + used / MARGIN_PART > capacity;
}

/* Small items come and go all the time. A queue that outgrows keep-memory must not gain room with each move.
 */
void store_expect_borrowed(struct store *store, uint64_t bytes)
{
    uint64_t max = store->kept.weight_max;

    if (bytes >= max / 256 && bytes <= max / 4 * 3)
        store->kept.borrowed[0] += bytes;
}

void store_forget_borrowed(struct store *store, instant steady)
{
    enum { PERIOD_MS = 3000 };
    struct keep_total *kept = &store->kept;

    if (since(steady, kept->borrowed_since).ms < PERIOD_MS)
        return;
    kept->borrowed_since = steady;
    kept->borrowed[1] = atomic_load(&kept->borrowed[0]);
    kept->borrowed[0] -= kept->borrowed[1];
}

void store_note_lost_key(struct store *store, const struct key *key, instant now)
{
    struct shard *s = shard_of(store, key->hash);
    LOCKED(&s->lock);

    s->now = now;
    removals_note(s, key->hash, REMOVAL_LOST, 0);
}
