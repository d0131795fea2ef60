#include "server/origin/backoff.h"

static int64_t ceiling(unsigned attempt, int64_t base_ms, int64_t max_ms)
{
    int64_t ms = base_ms;

    while (attempt-- > 0 && ms < max_ms)
        ms *= 2;
    return ms < max_ms ? ms : max_ms;
}

int64_t backoff_ms(unsigned attempt, int64_t base_ms, int64_t max_ms, uint64_t rng)
{
    return (int64_t)(rng % (uint64_t)(ceiling(attempt, base_ms, max_ms) + 1));
}

int64_t backoff_max_ms(unsigned retries, int64_t base_ms, int64_t max_ms)
{
    int64_t sum = 0;

    for (unsigned i = 0; i < retries; i++)
        sum += ceiling(i, base_ms, max_ms);
    return sum;
}
