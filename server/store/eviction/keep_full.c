#include "server/store/eviction/keep_full.h"

#include <inttypes.h>

#include "server/base/log.h"
#include "server/store/store_inside.h"

enum { SWEEPS_MIN = 16, LOG_EVERY_MS = 60 * 1000 };

bool store_keep_was_full(const struct store_local *local)
{
    return local->keep_was_full;
}

void store_keep_forget_reason(struct store_local *local)
{
    local->keep_was_full = false;
}

instant store_keep_full_at(const struct store *store)
{
    return (instant){atomic_load_explicit(&store->kept.full_ms, memory_order_relaxed)};
}

bool keep_lacks(const struct store *store, uint64_t bytes)
{
    return atomic_load_explicit(&store->kept.weight, memory_order_relaxed) + bytes > store_keep_max(store) &&
           atomic_load_explicit(&store->scope, memory_order_relaxed) != EVICT_NOTHING;
}

bool keep_needs_stretch(const struct store *store)
{
    uint64_t usual = keep_limit_with(&store->kept, 0) + keep_borrowed(&store->kept),
             most = store_keep_max(store);

    return most > usual && keep_lacks(store, most - usual);
}

/* A thread that holds the lock of one shard must not wait for another one, so it skips busy shards. */
static bool enter(struct shard *s, const struct shard *locked)
{
    return s == locked ||
           (locked != NULL ? pthread_mutex_trylock(&s->lock) : pthread_mutex_lock(&s->lock)) == 0;
}

void keep_sweep(struct store *store, struct shard *locked, uint64_t bytes, instant now)
{
    uint64_t sweeps = SWEEPS_MIN + 4 * bytes / store->shards[0].log.segment_bytes;

    for (uint32_t i = 0; i < store->shards_len && sweeps > 0 && keep_lacks(store, bytes); i++) {
        struct shard *s = &store->shards[i];

        if (!enter(s, locked))
            continue;
        s->now = now;
        while (sweeps > 0 && keep_lacks(store, bytes) && expiry_sweep(s, true))
            sweeps--;
        if (s != locked)
            pthread_mutex_unlock(&s->lock);
    }
}

void keep_note_reason(struct store_local *local, bool is_reason, instant now)
{
    struct keep_total *kept = &local->store->kept;
    int64_t logged = atomic_load_explicit(&kept->logged_ms, memory_order_relaxed);

    local->keep_was_full = is_reason;
    if (!is_reason)
        return;
    (void)store_hurry_drops(local->store);
    atomic_store_explicit(&kept->full_ms, now.ms, memory_order_relaxed);
    if ((logged == 0 || now.ms - logged >= LOG_EVERY_MS) &&
        atomic_compare_exchange_strong(&kept->logged_ms, &logged, now.ms))
        log_event(LOG_LEVEL_WARNING, "keep_memory_full",
                  "kept_bytes=%" PRIu64 " limit=%" PRIu64
                  ": writes of kept keys are refused. Raise keep-memory, or delete kept keys",
                  atomic_load(&kept->weight), store_keep_max(local->store));
}

void keep_count_refusal(const struct store_edit *e, uint64_t kept_bytes)
{
    keep_note_reason(e->local, kept_bytes > 0 && keep_lacks(e->store, kept_bytes), e->now);
    e->shard->stats.refused++;
    e->shard->stats.refused_kept += e->local->keep_was_full;
}
