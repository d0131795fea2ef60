/* test_pages.c - regions on a system with pages of 64 KB, which refuses addresses inside of a page. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>
#include <cmocka.h>

enum { PAGE = 64 * 1024 };

static int advise_large_pages(void *at, size_t len, int advice)
{
    return (uintptr_t)at % PAGE != 0 ? -1 : madvise(at, len, advice);
}

#define sysconf(name) ((long)PAGE)
#define madvise       advise_large_pages
#include "server/base/pages.h"

static void a_region_that_shrinks_inside_of_a_page_reads_as_zeros(void **state)
{
    enum { BEFORE = 3 * PAGE, NOW = PAGE + 4096 };
    uint8_t *region = pages_reserve(PAGE_HUGE);

    (void)state;
    memset(region, 1, BEFORE);
    pages_shrunk(region, BEFORE, NOW);
    assert_null(memchr(region, 0, NOW));
    assert_null(memchr(region + NOW, 1, BEFORE - NOW));
    pages_release(region, PAGE_HUGE);
}

static void sizes_are_rounded_to_the_pages_of_the_system(void **state)
{
    (void)state;
    assert_int_equal(pages_round_up(4096), PAGE);
    assert_int_equal(pages_round_up(PAGE), PAGE);
    assert_int_equal(pages_round_down(2 * PAGE - 1), PAGE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_region_that_shrinks_inside_of_a_page_reads_as_zeros),
        cmocka_unit_test(sizes_are_rounded_to_the_pages_of_the_system),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
