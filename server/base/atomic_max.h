/* atomic_max.h - for a number that several threads raise, and that must never fall. */
#ifndef CORRAL_ATOMIC_MAX_H
#define CORRAL_ATOMIC_MAX_H

#include <stdatomic.h>
#include <stdint.h>

static inline void atomic_max(_Atomic uint64_t *number, uint64_t value)
{
    uint64_t seen = atomic_load(number);

    while (seen < value && !atomic_compare_exchange_weak(number, &seen, value))
        continue;
}

/* The same for a time. */
static inline void atomic_max_ms(_Atomic int64_t *ms, int64_t value)
{
    int64_t seen = atomic_load(ms);

    while (seen < value && !atomic_compare_exchange_weak(ms, &seen, value))
        continue;
}

#endif
