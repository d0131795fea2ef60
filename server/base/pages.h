/* pages.h - reserves large ranges of addresses, which use memory only where they are written. */
#ifndef CORRAL_PAGES_H
#define CORRAL_PAGES_H

#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "server/base/machine.h"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/lsan_interface.h>
#endif

#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE 25 /* Linux has it since 6.1, but glibc only since 2.37 */
#endif

enum { PAGE_HUGE = 2 << 20 };

/* Some ARM and POWER systems have pages of 16 or 64 KB. */
static inline size_t pages_size(void)
{
    return (size_t)sysconf(_SC_PAGESIZE);
}
static inline uintptr_t pages_round_down(uintptr_t bytes)
{
    return bytes & ~(pages_size() - 1);
}
static inline uintptr_t pages_round_up(uintptr_t bytes)
{
    return pages_round_down(bytes + pages_size() - 1);
}

/* A large region begins at the beginning of a huge page. But it gets small pages, even if the system uses
 * huge ones for everything. Otherwise, each table that is nearly empty would need 2 MB. */
static inline void *pages_map(size_t bytes, int protection)
{
    size_t more = bytes >= PAGE_HUGE ? PAGE_HUGE : 0;
    uint8_t *p = mmap(NULL, bytes + more, protection, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    if (p == MAP_FAILED)
        return NULL;
    if (more > 0) {
        size_t before = (0 - (uintptr_t)p) % PAGE_HUGE;

        if (before > 0)
            munmap(p, before);
        p += before;
        munmap(p + pages_round_up(bytes), more - before);
    }
    madvise(p, bytes, MADV_NOHUGEPAGE);
    return p;
}

/* Reserves pages that read as zeros. Returns NULL if there is not enough address space. */
static inline void *pages_reserve(size_t bytes)
{
    return pages_map(bytes, PROT_READ | PROT_WRITE);
}

/* The same for a structure that points to the heap. LeakSanitizer searches mapped pages only on request. */
static inline void *pages_reserve_struct(size_t bytes)
{
    void *p = pages_reserve(bytes);

#ifdef __SANITIZE_ADDRESS__
    if (p != NULL)
        __lsan_register_root_region(p, bytes);
#endif
    return p;
}

/* Makes the beginning of a read-only region writable. Only writable pages count for LimitDATA= and
 * vm.overcommit_memory=2. Returns false if the system does not allow the process so much memory. */
static inline bool pages_open(void *region, size_t bytes)
{
    return mprotect(region, pages_round_up(bytes), PROT_READ | PROT_WRITE) == 0;
}

/* Call this when a region that fills from its start has grown from `before` to `now` bytes. It requests
 * huge pages for the part that is now completely full. The rest keeps small pages. Otherwise, the region
 * would use much more memory than it needs, which would matter for a table of a million items. */
static inline void pages_grown(void *region, size_t before, size_t now)
{
    const size_t huge = PAGE_HUGE;
    size_t from = ((uintptr_t)region + before) & ~(huge - 1);
    size_t to = ((uintptr_t)region + now) & ~(huge - 1);

    if (from < (uintptr_t)region)
        from += huge;
    if (from >= to || !machine_has_huge_pages(""))
        return;
    madvise((void *)from, to - from, MADV_HUGEPAGE);
    /* This makes the huge pages at once. Kernels before 6.1 cannot do that and make them later. */
    madvise((void *)from, to - from, MADV_COLLAPSE);
}

/* Like calloc(), for a table that is scanned all the time. It gets huge pages if it fills half of one. */
static inline void *pages_calloc_huge(size_t bytes)
{
    size_t rounded = (bytes + PAGE_HUGE - 1) / PAGE_HUGE * PAGE_HUGE;
    void *p;

    if (bytes < PAGE_HUGE / 2)
        return calloc(1, bytes);
    if ((p = aligned_alloc(PAGE_HUGE, rounded)) == NULL)
        return NULL;
    madvise(p, rounded, MADV_HUGEPAGE);
    return memset(p, 0, bytes);
}

/* Returns the memory of a region between `now` and `before` to the system. This part then reads as zeros, and
 * gets small pages again. */
static inline void pages_shrunk(void *region, size_t before, size_t now)
{
    size_t whole = pages_round_up(now) < before ? pages_round_up(now) : before;

    memset((uint8_t *)region + now, 0, whole - now);
    if (whole == before)
        return;
    madvise((uint8_t *)region + whole, before - whole, MADV_NOHUGEPAGE);
    madvise((uint8_t *)region + whole, before - whole, MADV_DONTNEED);
}

/* Releases the addresses. `pages` may be NULL. */
static inline void pages_release(void *pages, size_t bytes)
{
    if (pages != NULL)
        munmap(pages, bytes);
}

#endif
