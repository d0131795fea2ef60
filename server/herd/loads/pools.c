#include "server/herd/loads/pools.h"

#include "server/herd/loads/fetching.h"

enum {
    BURST = 4, /* so many reads in a row after a silence show that threads have queued up */
    TRAIT_MS = 60 * 60 * 1000,
};

static unsigned all_marks(const struct pools *p, uint64_t client)
{
    uint32_t word = atomic_load_explicit(&p->marks[pools_client(client) % POOLS_MARKS], memory_order_relaxed);

    return word >> 4 == pools_client(client) ? word & 15 : 0;
}

unsigned pools_marks(const struct pools *p, uint64_t client)
{
    return all_marks(p, client) & ~(unsigned)POOLS_READER;
}

bool pools_is_reader(const struct pools *p, uint64_t client)
{
    return all_marks(p, client) & POOLS_READER;
}

void pools_mark(struct pools *p, uint64_t client, unsigned mark)
{
    unsigned marks = all_marks(p, client);

    if ((marks & mark) != mark)
        atomic_store_explicit(&p->marks[pools_client(client) % POOLS_MARKS],
                              pools_client(client) << 4 | marks | mark, memory_order_relaxed);
}

static void note_trait(struct pools *p, const struct fetching_by *by, enum pools_trait trait)
{
    uint32_t client = pools_client(by->client);

    atomic_store_explicit(&p->traits[client % POOLS_TRAITS],
                          (uint64_t)(client << 2 | trait) << 32 | (uint32_t)by->now.ms, memory_order_relaxed);
}

enum pools_trait pools_trait_of(const struct pools *p, uint64_t client, instant now)
{
    uint64_t word =
        atomic_load_explicit(&p->traits[pools_client(client) % POOLS_TRAITS], memory_order_relaxed);
    int32_t age = (int32_t)((uint32_t)now.ms - (uint32_t)word);

    return word >> 34 == pools_client(client) && age > -TRAIT_MS && age < TRAIT_MS ? word >> 32 & 3
                                                                                   : TRAIT_ORDINARY;
}

bool pools_is_used_up(const struct pool_watch *w)
{
    return w->burst == BURST;
}

bool pools_has_queued(const struct pool_watch *w, const struct fetching_by *by)
{
    return w->burst > 0 && (int16_t)(by->now.ms - w->free_ms) <= 3 + by->brief.ms / 8;
}

/* Returns true if a long time has passed since `ms`. */
static bool is_silent(const struct fetching_by *by, uint16_t ms)
{
    return (int16_t)(by->now.ms - ms) * 2 >=
           (by->brief.ms < by->max_wait.ms ? by->brief.ms : by->max_wait.ms);
}

bool pools_was_stuck(const struct pool_watch *w, const struct fetching_by *by)
{
    return w->drains && !is_silent(by, w->free_ms);
}

/* If no other request has begun to wait for a long time, all connections of the pool may be waiting, so that
 * the value cannot be sent. So this connection stays free. */
void pools_released(struct pools *p, struct pool_watch *w, const struct fetching_by *by, bool cut_short)
{
    int64_t waited = since(by->now, by->began).ms;

    if (cut_short && waited < by->brief.ms && waited < by->max_wait.ms) {
        note_trait(p, by, TRAIT_MULTIPLEXED);
    } else if (is_silent(by, w->joined_ms)) {
        w->free = pools_client(by->client);
        w->free_ms = (uint16_t)by->now.ms;
        w->burst = 1;
        w->drains = false;
    }
}

/* Once threads have queued up for the free connection, no request waits, and each connection that is used
 * again at once belongs to the same small pool. */
bool pools_keep_free(struct pools *p, struct pool_watch *w, const struct fetching_by *by)
{
    if (by->takes_old)
        return false;
    if (pools_is_used_up(w) && pools_has_queued(w, by)) {
        if (by->waits || pools_trait_of(p, by->client, by->now) == TRAIT_RELEASED)
            note_trait(p, by, by->waits ? TRAIT_RELEASED : TRAIT_SMALL_POOL);
        return true;
    }
    if (w->free != pools_client(by->client))
        return false;
    /* After another silence, no thread needs the connection, so it belongs to a large pool. */
    if (by->waiting > 0 && is_silent(by, w->free_ms))
        return false;
    if (!pools_has_queued(w, by))
        w->burst = 0;
    else if (++w->burst == BURST)
        note_trait(p, by, TRAIT_SMALL_POOL);
    w->free_ms = (uint16_t)by->now.ms;
    return w->drains = true;
}
