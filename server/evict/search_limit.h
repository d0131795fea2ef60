/* search_limit.h - limits how many items a policy looks at to find one victim.
 *
 * Some policies pass over items that were hit, and remove their hits. If all items were hit, one search would
 * visit the whole cache while the shard is locked. So after some steps, the policy gives up and evicts an
 * item in spite of its hits. The next search continues at this place.
 *
 * One large value can need thousands of victims. If many searches in a row give up before the next item is
 * admitted, further searches are shorter. So the time of a write stays in proportion to its size. */
#ifndef CORRAL_EVICT_SEARCH_LIMIT_H
#define CORRAL_EVICT_SEARCH_LIMIT_H

enum {
    SEARCH_STEPS = 256,
    SEARCH_STEPS_SHORT = 8,
    SEARCHES_LONG = 16, /* a shard evicts this many items in one batch */
};

struct search_limit {
    unsigned given_up; /* searches in a row, up to SEARCHES_LONG */
};

/* Returns the number of items that the next search may pass over. */
static inline unsigned search_steps(const struct search_limit *s)
{
    return s->given_up < SEARCHES_LONG ? SEARCH_STEPS : SEARCH_STEPS_SHORT;
}

static inline void search_gave_up(struct search_limit *s)
{
    s->given_up += s->given_up < SEARCHES_LONG;
}

/* Call this when a search has found a victim in time, and when an item is admitted. */
static inline void search_reset(struct search_limit *s)
{
    s->given_up = 0;
}

#endif
