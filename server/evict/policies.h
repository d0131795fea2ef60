/* policies.h - declares the evict_type of every row of policies.def.
 *
 * This is only for evict.c and the policies themselves. Other files use evict_type_find(). */
#ifndef CORRAL_EVICT_POLICIES_H
#define CORRAL_EVICT_POLICIES_H

#include "server/evict/evict.h"

#define EVICT_POLICY(name, help) extern const struct evict_type evict_##name;
#include "server/evict/policies.def"
#undef EVICT_POLICY
/* the variant of evict_wtinylfu with a doorkeeper */
extern const struct evict_type evict_wtinylfu_doorkeeper;

/* Returns `share` times the capacity, rounded down. */
static inline uint64_t evict_share(uint64_t capacity, double share)
{
    double part = (double)capacity * share;

    return part < 0x1p63 ? (uint64_t)(int64_t)part : INT64_MAX;
}

/* `arriving` of policies that remember no evicted items, and have no second queue. */
static inline unsigned evict_no_ghosts(struct evict_policy *p, uint64_t hash, uint32_t weight)
{
    (void)p, (void)hash, (void)weight;
    return 0;
}

#endif
