/* prefetch_queue.h - prefetches the long values of a batch, two requests before they are needed.
 *
 * A core has only a few dozen reads from memory under way. If it is asked for all values of a batch at once,
 * it drops most of the prefetches. Private to server/store. */
#ifndef CORRAL_PREFETCH_QUEUE_H
#define CORRAL_PREFETCH_QUEUE_H

#include "server/store/store.h"

/* The addresses may be out of date, so they are only prefetched, and never read. */
struct prefetch_queue {
    unsigned next, len;
    struct prefetch_range {
        const uint8_t *from, *to;
    } values[STORE_PREFETCH_MAX];
};

/* Call it for each lookup of a key. */
static inline void prefetch_queue_step(struct prefetch_queue *q)
{
    enum { CACHE_LINE = 64 };

    if (__builtin_expect(q->next == q->len, 1))
        return;
    struct prefetch_range value = q->values[q->next++];
    for (const uint8_t *at = value.from; at < value.to; at += CACHE_LINE)
        __builtin_prefetch(at);
}

#endif
