#include "server/store/memory/segment_pool.h"

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/base/machine.h"
#include "server/base/pages.h"

/* 32-bit refs in units of 4 bytes can address this much */
static const uint64_t ARENA_BYTES = UINT64_C(1) << 34;
/* A reader that has an outdated ref may read this far beyond the last item. */
static const size_t ARENA_SLACK = 1 << 20;

static uint64_t arena_bytes(const struct segment_pool *pool)
{
    return ((uint64_t)pool->segments_max + 1) * pool->segment_bytes;
}

/* The last zone may end behind the arena. */
static size_t reserved_bytes(const struct segment_pool *pool)
{
    return PAGE_HUGE + arena_bytes(pool) + ARENA_SLACK + pool->zone_bytes;
}

static size_t list_bytes(const struct segment_pool *pool)
{
    return ((size_t)pool->segments_max + 1) * sizeof *pool->next;
}

/* Each zone may become a mapping of its own, and by default a process can have only 65,530 of them. */
static uint64_t choose_zone_bytes(void)
{
    enum { ZONES_MAX = 16384 };
    uint64_t machine = machine_memory("").bytes, bytes = PAGE_HUGE;

    while (bytes < ARENA_BYTES && machine / bytes > ZONES_MAX)
        bytes *= 2;
    return bytes;
}

static size_t zone_list_bytes(const struct segment_pool *pool)
{
    return ARENA_BYTES / PAGE_HUGE * sizeof *pool->cold_in;
}

bool segment_pool_init(struct segment_pool *pool, uint32_t segment_bytes, uint64_t memory, uint32_t shards)
{
    uint64_t arena = memory < ARENA_BYTES ? memory : ARENA_BYTES;

    *pool = (struct segment_pool){.zone_bytes = choose_zone_bytes(),
                                  .segment_bytes = segment_bytes,
                                  .segments_max = (uint32_t)(arena / segment_bytes) - 1,
                                  .shards = shards,
                                  .fresh = 1};
    pthread_mutex_init(&pool->lock, NULL);
    pool->reserved = pages_reserve(reserved_bytes(pool));
    pool->next = pages_reserve(list_bytes(pool));
    pool->cold_in = pages_reserve(zone_list_bytes(pool));
    if (pool->reserved == NULL || pool->next == NULL || pool->cold_in == NULL)
        return false;
    /* Segment 1 starts at the beginning of a huge page. */
    pool->arena = (uint8_t *)pool->reserved + PAGE_HUGE - segment_bytes;
    madvise(pool->arena + segment_bytes, arena_bytes(pool) - segment_bytes, MADV_HUGEPAGE);
    madvise(pool->arena, arena_bytes(pool) + ARENA_SLACK, MADV_DONTDUMP);
    return true;
}

void segment_pool_destroy(struct segment_pool *pool)
{
    pages_release(pool->reserved, reserved_bytes(pool));
    pages_release(pool->next, list_bytes(pool));
    pages_release(pool->cold_in, zone_list_bytes(pool));
    pthread_mutex_destroy(&pool->lock);
}

static uint32_t pop(struct segment_pool *pool, uint32_t *list)
{
    uint32_t number = *list;

    *list = pool->next[number];
    return number;
}

static void push(struct segment_pool *pool, uint32_t *list, uint32_t number)
{
    pool->next[number] = *list;
    *list = number;
}

/* Call it under the lock, so that the kernel gets the advice for a zone in the right order. */
static void set_cold(struct segment_pool *pool, uint32_t number, bool is_cold)
{
    uint64_t zone = (uint64_t)(number - 1) * pool->segment_bytes / pool->zone_bytes;
    uint32_t *count = &pool->cold_in[zone];

    CHECK(is_cold || *count > 0);
    if (is_cold ? ++*count == 1 : --*count == 0)
        madvise(pool->arena + pool->segment_bytes + zone * pool->zone_bytes, pool->zone_bytes,
                is_cold ? MADV_NOHUGEPAGE : MADV_HUGEPAGE);
}

uint32_t segment_pool_take(struct segment_pool *pool)
{
    uint32_t number;
    LOCKED(&pool->lock);

    if (pool->warm != 0) {
        number = pop(pool, &pool->warm);
        pool->warm_count--;
    } else if (pool->cold != 0) {
        number = pop(pool, &pool->cold);
        set_cold(pool, number, false);
    } else if (pool->fresh <= pool->segments_max) {
        number = pool->fresh++;
    } else {
        return 0;
    }
    pool->taken++;
    return number;
}

void segment_pool_give(struct segment_pool *pool, uint32_t number)
{
    LOCKED(&pool->lock);

    push(pool, &pool->warm, number);
    pool->taken--;
    pool->warm_count++;
}

int64_t segment_pool_room(const struct segment_pool *pool)
{
    return (int64_t)pool->allowed - (int64_t)pool->taken * pool->segment_bytes;
}

static bool is_warmer_than(const struct segment_pool *pool, int64_t bytes)
{
    int64_t warm = (int64_t)pool->warm_count * pool->segment_bytes;

    return warm > 0 && warm > bytes;
}

bool segment_pool_has_surplus(const struct segment_pool *pool)
{
    return is_warmer_than(pool, segment_pool_room(pool));
}

/* Returning the memory takes long, so it is done without the lock. Meanwhile, the segment is in no list. */
bool segment_pool_trim(struct segment_pool *pool, int64_t keep)
{
    uint32_t number = 0;

    if (!is_warmer_than(pool, keep))
        return false;
    pthread_mutex_lock(&pool->lock);
    if (pool->warm != 0) {
        number = pop(pool, &pool->warm);
        pool->warm_count--;
        set_cold(pool, number, true);
    }
    pthread_mutex_unlock(&pool->lock);
    if (number == 0)
        return false;
    madvise(pool->arena + (size_t)number * pool->segment_bytes, pool->segment_bytes, MADV_DONTNEED);
    LOCKED(&pool->lock);
    push(pool, &pool->cold, number);
    return true;
}

static uint32_t length_of(const struct segment_pool *pool, uint32_t list)
{
    uint32_t length = 0;

    for (; list != 0; list = pool->next[list])
        CHECK(++length < pool->fresh);
    return length;
}

void segment_pool_check(struct segment_pool *pool, uint32_t taken)
{
    LOCKED(&pool->lock);

    CHECK(taken == pool->taken && length_of(pool, pool->warm) == pool->warm_count);
    CHECK(taken + pool->warm_count + length_of(pool, pool->cold) == pool->fresh - 1);
}
