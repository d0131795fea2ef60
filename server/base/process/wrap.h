/* wrap.h - lets counters wrap around in tests, where they would need weeks for it.
 *
 * Call ids have only a few generations then. Counters that must stay unique for a long time cannot be made
 * shorter, so they begin just before their end. */
#ifndef CORRAL_WRAP_H
#define CORRAL_WRAP_H

#include <stdint.h>

/* Set before any other thread starts, if the node starts with self-check. */
extern bool wraps_early;

/* Returns the first value for a counter of which some code uses only so many bits. */
static inline uint64_t wrap_start(unsigned bits)
{
    enum { STEPS_LEFT = 3 };

    return wraps_early ? (UINT64_C(1) << bits) - STEPS_LEFT : 0;
}

#endif
