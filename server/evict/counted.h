/* counted.h - what policy_fifo.c, policy_clock.c and policy_random.c have in common: they only count the
 * items.
 *
 * The host knows the order of the items, so these policies need no memory for each item. */
#ifndef CORRAL_EVICT_COUNTED_H
#define CORRAL_EVICT_COUNTED_H

#include "server/base/check.h"
#include "server/evict/policies.h"
#include "server/evict/search_limit.h"

struct evict_policy {
    const struct evict_host *host;
    uint64_t count;
    uint64_t rng;               /* only for policy_random.c */
    struct search_limit search; /* only for policy_clock.c */
};

static inline void counted_admitted(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight,
                                    unsigned queue)
{
    (void)id, (void)hash, (void)weight, (void)queue;
    p->count++;
    search_reset(&p->search);
}

static inline void counted_adopted(struct evict_policy *p, uint64_t count, uint64_t weight)
{
    (void)weight;
    p->count += count;
}

static inline void counted_gone(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight,
                                unsigned queue, enum evict_reason why)
{
    (void)id, (void)hash, (void)weight, (void)queue, (void)why;
    CHECK(p->count > 0);
    p->count--;
}

/* For policies with one queue. */
static inline void counted_check(const struct evict_policy *p)
{
    CHECK((evict_host_oldest(p->host, 0) == EVICT_NOBODY) == (p->count == 0));
}

/* The members of struct evict_type that these policies share. */
#define COUNTED                                                                                              \
    .size = sizeof(struct evict_policy), .arriving = evict_no_ghosts, .admitted = counted_admitted,          \
    .adopted = counted_adopted, .gone = counted_gone

#endif
