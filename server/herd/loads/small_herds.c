#include "server/herd/loads/small_herds.h"

#include <sys/param.h>

#include "server/herd/loads/fetching_row.h"

enum {
    READERS_MAX = 12,
    PAUSE_MS = 10,
    WASTED_PAUSES_MAX = 16,
};

/* Allows for a load that is a fifth quicker than usual. */
static bool might_reload(const struct row *r, const struct fetching_by *by)
{
    return since(by->now, r->last_miss).ms > by->took.ms * 4 / 5 / HERD_BURST_PART + 1;
}

static bool might_block_value(const struct row *r, const struct fetching_by *by, unsigned readers)
{
    return row_find_sent(r, by->client) >= 0 && row_age(r->missed_ms, by->now) > readers * PAUSE_MS;
}

static bool pauses(struct small_herds *herds, const struct fetching_by *by, instant *until)
{
    instant end = after(by->waits ? by->began : by->now, (span){PAUSE_MS});

    if (atomic_load_explicit(&herds->wasted_pauses, memory_order_relaxed) >= WASTED_PAUSES_MAX)
        return false;
    if (!is_before(by->now, end)) {
        atomic_fetch_add_explicit(&herds->wasted_pauses, 1, memory_order_relaxed);
        return false;
    }
    if (is_before(end, *until))
        *until = end;
    return true;
}

bool small_herds_release(struct small_herds *herds, const struct row *r, const struct fetching_by *by,
                         unsigned released, instant *until)
{
    unsigned readers = row_fetches(r) + by->waiting + !by->waits;

    /* A request that another thread has just released may still count as waiting. */
    if (by->took.ms == 0 && by->waits && since(by->now, r->last_miss).ms <= 1)
        readers = MAX(readers - MIN(released, by->waiting), row_fetches(r) + 1);
    if (by->copies || readers > READERS_MAX)
        return false;
    if (by->took.ms == 0)
        return !pauses(herds, by, until);
    return !by->waits && (might_reload(r, by) || might_block_value(r, by, readers));
}

void small_herds_note_value(struct small_herds *herds, const struct fetching_by *by)
{
    if (by->took.ms == 0 && atomic_load_explicit(&herds->wasted_pauses, memory_order_relaxed) > 0)
        atomic_store_explicit(&herds->wasted_pauses, 0, memory_order_relaxed);
}
