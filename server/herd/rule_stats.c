#include "server/herd/rule_stats.h"

uint32_t tally_quantile(const _Atomic uint64_t *waits, unsigned percent)
{
    uint64_t bins[BINS], all = 0, passed = 0;

    for (unsigned i = 0; i < BINS; i++)
        all += bins[i] = tally_get(&waits[i]);
    for (unsigned i = 0; i < BINS; i++) {
        passed += bins[i];
        if (passed > 0 && passed * 100 >= all * percent)
            return bin_top(i);
    }
    return 0;
}

void tally_reset(struct tally *t)
{
    t->parked = t->fetches = t->avoided = t->stale = t->early = t->late = t->expired = 0;
    t->not_parked = t->turned_away = t->disconnected = t->disconnected_before = t->parked_before = 0;
    for (unsigned i = 0; i < BINS; i++)
        t->waits[i] = 0;
}
