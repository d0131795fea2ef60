/* splitmix.h - the output function of SplitMix64, which spreads a number over all 64 bits
 *
 * Different numbers give different results. Placement and messages between nodes depend on these results, so
 * they must never change. */
#ifndef CORRAL_SPLITMIX_H
#define CORRAL_SPLITMIX_H

#include <stdint.h>

static inline uint64_t splitmix(uint64_t z)
{
    z = (z ^ z >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ z >> 27) * UINT64_C(0x94d049bb133111eb);
    return z ^ z >> 31;
}

#endif
