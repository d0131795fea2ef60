/* prefetch.h - asks for memory that another core may have written last. */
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

#endif
