/* segment_pool.h - an arena, and the free segments of the shards that share it.
 *
 * The first and the last segment of each queue are only partly used: half on average, but sometimes hardly at
 * all. A shard with an arena of its own needs a reserve for the worst case, which is too much for a small
 * shard. Shards that share a pool need only the average. And a segment that one of them has freed goes to the
 * next one with its memory, without a page fault.
 *
 * The arena has huge pages. The kernel makes one from any range of 2 MB, even if only one of its small pages
 * is in use. That would refill the *cold* segments, whose memory was returned. So the arena is divided into
 * *zones*, and a zone gets no new huge pages while it has a cold segment.
 *
 * Any thread may call these functions. A shard needs the lock of the pool about twice for each segment that
 * it fills. No other lock is taken under it. */
#ifndef CORRAL_SEGMENT_POOL_H
#define CORRAL_SEGMENT_POOL_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

struct segment_pool {
    uint8_t *arena;    /* segment 0 is never used */
    void *reserved;    /* the reserved addresses that contain the arena */
    uint32_t *next;    /* for each free segment, the next one of its list. 0: none */
    uint32_t *cold_in; /* for each zone, the number of its cold segments */
    uint64_t zone_bytes;
    uint32_t segment_bytes;
    uint32_t segments_max; /* number of segments that the arena can address */
    uint32_t shards;       /* that use this pool */

    alignas(64) pthread_mutex_t lock; /* protects the lists. The next two counters change only under it */
    _Atomic uint32_t taken;           /* segments that shards have */
    _Atomic uint32_t warm_count;
    _Atomic uint64_t allowed; /* bytes that the shards may use for segments. Each shard adds its part */
    uint32_t fresh;           /* the lowest number that was never used */
    uint32_t warm;            /* free segments that still have memory */
    uint32_t cold;            /* free segments whose memory was returned to the system */
};

/* The segments use at most `memory` bytes. Returns false if there is not enough memory or address space.
 * segment_pool_destroy() is necessary in any case. */
bool segment_pool_init(struct segment_pool *pool, uint32_t segment_bytes, uint64_t memory, uint32_t shards);
void segment_pool_destroy(struct segment_pool *pool);

/* Returns a free segment, preferably one that still has memory. Returns 0 if the arena is full. */
uint32_t segment_pool_take(struct segment_pool *pool);
/* Another shard may overwrite this segment at once. */
void segment_pool_give(struct segment_pool *pool, uint32_t number);

/* Returns how many more bytes of segments the shards may take. This is negative if they have too many. */
int64_t segment_pool_room(const struct segment_pool *pool);
/* Returns by how many bytes the shards may exceed this before they have to wait for a compaction. A shard
 * needs a few free segments to compact early, and only one of them is really used. So the pool has them once
 * for all its shards. */
static inline int64_t segment_pool_tolerance(const struct segment_pool *pool)
{
    return pool->shards > 1 ? 6 * (int64_t)pool->segment_bytes : 0;
}
/* Returns true if there are free segments with more memory than the shards may take. */
bool segment_pool_has_surplus(const struct segment_pool *pool);
/* If the free segments have more than `keep` bytes of memory, returns that of one of them to the system.
 * Otherwise, returns false. */
bool segment_pool_trim(struct segment_pool *pool, int64_t keep);

/* `taken` is the number of segments that the shards have. */
void segment_pool_check(struct segment_pool *pool, uint32_t taken);

#endif
