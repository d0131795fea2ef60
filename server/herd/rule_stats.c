#include "server/herd/rule_stats.h"

uint32_t tally_quantile(const _Atomic uint64_t *waits, unsigned percent)
{
    uint64_t bins[STATS_BUCKETS] = {0};

    for (unsigned i = 0; i < BINS; i++)
        bins[i] = tally_get(&waits[i]);
    return (uint32_t)(stats_percentile(bins, percent) / BIN_SCALE);
}

void tally_reset(struct tally *t)
{
    t->parked = t->fetches = t->avoided = t->stale = t->early = t->late = t->expired = 0;
    t->not_parked = t->turned_away = t->disconnected = t->disconnected_before = t->parked_before = 0;
    for (unsigned i = 0; i < BINS; i++)
        t->waits[i] = 0;
}
