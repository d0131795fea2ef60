/* prefetch.h - asks for memory before it is needed. */
#ifndef CORRAL_PREFETCH_H
#define CORRAL_PREFETCH_H

/* Fetches a cache line, and takes it away from all other cores. */
static inline void prefetch_to_write(const void *p)
{
#ifdef __x86_64__
    __asm__ volatile("prefetchw (%0)" : : "r"(p)); /* gcc would make an ordinary prefetch */
#else
    __builtin_prefetch(p, 1);
#endif
}

/* Asks for consecutive cache lines, to read them. If it were not inlined early, gcc could drop the call. */
__attribute__((always_inline)) static inline void prefetch_lines(const void *first, unsigned count)
{
#pragma GCC unroll 4
    for (unsigned i = 0; i < count; i++)
        __builtin_prefetch((const char *)first + 64 * i);
}

#endif
