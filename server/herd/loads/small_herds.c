#include "server/herd/loads/small_herds.h"

#include "server/herd/loads/fetching_row.h"

enum { READERS_MAX = 12, APART_MS = 10 };

/* Allows for a load that is a fifth quicker than usual. */
static bool might_reload(const struct row *r, const struct fetching_by *by)
{
    return since(by->now, r->last_miss).ms > by->took.ms * 4 / 5 / HERD_BURST_PART + 1;
}

static bool might_block_value(const struct row *r, const struct fetching_by *by, unsigned readers)
{
    return row_find_sent(r, by->client) >= 0 && row_age(r->missed_ms, by->now) > readers * APART_MS;
}

bool small_herds_release(const struct row *r, const struct fetching_by *by)
{
    unsigned readers = row_fetches(r) + by->waiting + 1;

    return !by->copies && !by->waits && readers <= READERS_MAX &&
           (might_reload(r, by) || might_block_value(r, by, readers));
}
