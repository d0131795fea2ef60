#include "server/store/visits.h"

#include <stdatomic.h>

#include "server/evict/search_limit.h"

/* A policy may need a long search for each victim, but only a limited one. */
enum { WEIGHED_PER_REMOVAL = 8 * SEARCH_STEPS };

thread_local struct visits visits;
static _Atomic int64_t debt; /* how far the account is below VISITS_SAVED_MAX */

bool visits_charge(uint64_t words)
{
    uint64_t searches = visits.removed * WEIGHED_PER_REMOVAL;
    uint64_t cost = visits.walked + (visits.weighed > searches ? visits.weighed - searches : 0);
    int64_t change =
        (int64_t)(cost - words * VISITS_PER_WORD - visits.removed * VISITS_PER_REMOVAL - visits.paid);
    int64_t before = atomic_load_explicit(&debt, memory_order_relaxed), now;

    visits = (struct visits){0};
    do
        now = before + change > 0 ? before + change : 0;
    while (now != before && !atomic_compare_exchange_weak_explicit(&debt, &before, now, memory_order_relaxed,
                                                                   memory_order_relaxed));
    return now <= VISITS_SAVED_MAX;
}

void visits_forgive(void)
{
    visits.walked = visits.weighed = 0;
    (void)visits_charge(0);
}
