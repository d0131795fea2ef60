/* small_queue.h - computes the size of the small queue and of its ghost for policy_s3fifo.c and
 * policy_clock2q.c.
 *
 * New keys enter the small queue. It finds out which of them are used again. It gets a tenth of the
 * cache, but at least enough for about 32 objects of average weight (and at most half of the cache). If
 * it had only a few objects, a key would often be evicted before its second hit. On the worst published
 * traces, this costs 40 to 55 %. With 320 objects or more in the cache, this minimum has no effect.
 *
 * A job that *warms* the cache stores many keys that nobody has asked for yet. They would only push each
 * other out of the small queue before their first read. So while most new keys come without a miss, the small
 * queue gets half of the cache. This ends when it evicts unread keys all the same, for example because the
 * application always writes much that it never reads. It can begin again when misses bring most new keys, or
 * when most of them are read. A cache that is only filled after misses behaves exactly as in the papers. */
#ifndef CORRAL_EVICT_SMALL_QUEUE_H
#define CORRAL_EVICT_SMALL_QUEUE_H

#include <stdint.h>

enum { SMALL_PERCENT = 10, SMALL_OBJECTS_MIN = 32, GHOST_PERCENT = 90 };

static inline uint64_t percent_of(uint64_t capacity, uint64_t percent)
{
    return capacity / 100 * percent + capacity % 100 * percent / 100;
}

/* Both numbers stay between 0 and the usual size of the small queue, and count when they exceed half of it.
 */
struct warming {
    uint64_t unasked; /* weight of the new keys without a miss, minus that of the other new keys */
    uint64_t evicted; /* weight that the small queue has evicted meanwhile, minus what it has passed on */
};

static inline uint64_t warming_plus(uint64_t level, uint64_t weight, uint64_t capacity)
{
    uint64_t most = percent_of(capacity, SMALL_PERCENT);

    return level + weight < most ? level + weight : most;
}

static inline bool warming_counts(uint64_t level, uint64_t capacity)
{
    return level != 0 && level > percent_of(capacity, SMALL_PERCENT) / 2;
}

/* Call this for each new key. */
static inline void warming_admitted(struct warming *w, uint32_t weight)
{
    if (w->unasked >= weight)
        w->unasked -= weight;
    else
        *w = (struct warming){0};
}

/* Call this after warming_admitted() if no read had missed the key. */
static inline void warming_unasked(struct warming *w, uint32_t weight, uint64_t capacity)
{
    w->unasked = warming_plus(w->unasked, 2 * (uint64_t)weight, capacity);
}

/* Call this when an item leaves the small queue: for the main queue, or because it is evicted. */
static inline void warming_left(struct warming *w, uint32_t weight, bool evicted, uint64_t capacity)
{
    if (!evicted)
        w->evicted -= w->evicted < weight ? w->evicted : weight;
    else if (warming_counts(w->unasked, capacity))
        w->evicted = warming_plus(w->evicted, weight, capacity);
}

/* `usual` is the size of the small queue if nothing else applies. `count` is the number of objects in the
 * whole cache, and `weight` their total weight. */
static inline uint64_t small_queue_share(const struct warming *w, uint64_t capacity, uint64_t usual,
                                         uint64_t count, uint64_t weight)
{
    bool warms = warming_counts(w->unasked, capacity) && !warming_counts(w->evicted, capacity);
    uint64_t small = warms && usual < capacity / 2 ? capacity / 2 : usual;
    uint64_t floor = count > 0 ? weight / count * SMALL_OBJECTS_MIN : 0;

    if (floor > capacity / 2)
        floor = capacity / 2;
    return small > floor ? small : floor;
}

/* Returns the total weight of the items that the ghost remembers. */
static inline uint64_t small_queue_ghost(uint64_t capacity)
{
    return percent_of(capacity, GHOST_PERCENT);
}

#endif
