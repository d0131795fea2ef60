/* thread_cache.h - the allocator keeps the blocks that a thread has freed, so that this thread can reuse
 * them. */
#ifndef CORRAL_THREAD_CACHE_H
#define CORRAL_THREAD_CACHE_H

#include "config.h"

#ifdef CORRAL_JEMALLOC
#include <jemalloc/jemalloc.h>
#endif

/* For a thread that frees what others have allocated. Its cache would grow to megabytes, which count for
 * maxmemory. */
static inline void thread_cache_disable(void)
{
#ifdef CORRAL_JEMALLOC
    mallctl("thread.tcache.enabled", NULL, NULL, &(bool){false}, sizeof(bool));
#endif
}

#endif
