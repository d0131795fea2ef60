/* bins.h - a histogram of times in ms.
 *
 * There are four bins for each power of two, so the upper end of a bin is at most a quarter above its
 * lower end. */
#ifndef CORRAL_BINS_H
#define CORRAL_BINS_H

#include <stdint.h>

enum { BINS_LOG = 2, BINS_BITS = 20, BINS = (BINS_BITS - BINS_LOG + 1) << BINS_LOG };

static inline unsigned bin_of(uint32_t ms)
{
    enum { MAX_MS = (1 << BINS_BITS) - 1 };
    unsigned shift;

    if (ms > MAX_MS)
        ms = MAX_MS;
    if (ms < 2u << BINS_LOG)
        return ms;
    shift = 31u - BINS_LOG - (unsigned)__builtin_clz(ms);
    return (shift << BINS_LOG) + (ms >> shift);
}

/* Returns the longest time that belongs to a bin. */
static inline uint32_t bin_top(unsigned bin)
{
    unsigned shift = (bin >> BINS_LOG) - 1;

    if (bin < 2u << BINS_LOG)
        return bin;
    return (((bin & ((1u << BINS_LOG) - 1)) + (1u << BINS_LOG) + 1) << shift) - 1;
}

#endif
