#include "server/core/stats/last_loss.h"

#include "server/base/atomic_max.h"

void last_loss_note(struct last_loss *loss, uint64_t now_us)
{
    loss->has_noted = true;
    loss->us++;
    atomic_max(&loss->us, now_us);
}

/* A node whose clock is behind may have noted a loss before it knew which time it had to exceed. It ignores
 * small differences, because two such nodes would otherwise raise each other's time for ever. */
void last_loss_merge(struct last_loss *loss, uint64_t other_us, uint64_t now_us)
{
    enum { SMALL_US = 1000 };
    bool hides_own_loss = loss->has_noted && other_us >= now_us && other_us > loss->us + SMALL_US;

    if (other_us <= INT64_MAX)
        atomic_max(&loss->us, other_us + hides_own_loss);
}

uint64_t last_loss_settle(struct last_loss *loss, uint64_t now_us)
{
    uint64_t known = 0;

    return atomic_compare_exchange_strong(&loss->us, &known, now_us) ? now_us : known;
}
