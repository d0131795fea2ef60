/* test_segment_pool.c - memory that was returned to the system stays returned when the kernel makes huge
 * pages.
 *
 * MADV_COLLAPSE does at once what the kernel otherwise does in the background. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/base/pages.h"
#include "server/store/memory/segment_pool.h"

enum { SEGMENT = 256 * 1024, SEGMENTS = PAGE_HUGE / SEGMENT, PAGE_MIN = 4096 };

static uint8_t *bytes_of(const struct segment_pool *pool, uint32_t number)
{
    return pool->arena + (size_t)number * SEGMENT;
}

static bool has_memory(const struct segment_pool *pool, uint32_t number)
{
    unsigned char pages[SEGMENT / PAGE_MIN];

    assert_int_equal(mincore(bytes_of(pool, number), SEGMENT, pages), 0);
    return pages[0] & 1;
}

/* Returns false if the kernel does not know this advice, or if the range must not get huge pages. */
static bool collapse(const struct segment_pool *pool)
{
    return madvise(bytes_of(pool, 1), PAGE_HUGE, MADV_COLLAPSE) == 0 || errno != EINVAL;
}

static void cold_segments_stay_without_memory(void **state)
{
    struct segment_pool pool;

    (void)state;
    assert_true(segment_pool_init(&pool, SEGMENT, 4 * PAGE_HUGE, 1));
    for (unsigned i = 0; i < SEGMENTS; i++)
        memset(bytes_of(&pool, segment_pool_take(&pool)), 1, SEGMENT);
    if (!collapse(&pool)) {
        segment_pool_destroy(&pool);
        skip();
    }
    segment_pool_give(&pool, 3);
    segment_pool_give(&pool, SEGMENTS);
    assert_true(segment_pool_trim(&pool, 0) && segment_pool_trim(&pool, 0));
    assert_int_equal(segment_pool_take(&pool), 3);
    (void)collapse(&pool);
    assert_false(has_memory(&pool, SEGMENTS));

    assert_int_equal(segment_pool_take(&pool), SEGMENTS);
    assert_true(collapse(&pool));
    segment_pool_destroy(&pool);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(cold_segments_stay_without_memory)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
