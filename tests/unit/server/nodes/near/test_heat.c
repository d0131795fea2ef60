/* test_heat.c - how often a key has to be read to count as warm or hot. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/nodes/near/heat.h"

static struct heat_table table;

/* Returns the highest heat of these reads. */
static enum heat read_often(uint64_t key, int64_t from_ms, int64_t every_ms, unsigned reads)
{
    enum heat most = HEAT_COLD;

    for (unsigned i = 0; i < reads; i++) {
        enum heat heat = heat_count(&table, key, from_ms + i * every_ms);

        most = heat > most ? heat : most;
    }
    return most;
}

static void the_heat_follows_the_rate(void **state)
{
    (void)state;
    assert_int_equal(read_often(1, 0, 100, 1000), HEAT_COLD);
    assert_int_equal(read_often(3, 0, 60, 1000), HEAT_WARM);
    assert_int_equal(read_often(5, 0, 7, 10000), HEAT_WARM);
    assert_int_equal(read_often(7, 0, 5, 100), HEAT_HOT);
    assert_int_equal(heat_count(&table, 7, 1100), HEAT_COLD);
}

static void a_short_burst_is_not_warm(void **state)
{
    (void)state;
    assert_int_equal(read_often(9, 0, 1, 20), HEAT_COLD);
}

static void a_worker_with_an_earlier_time_counts_too(void **state)
{
    (void)state;
    assert_int_equal(read_often(11, 1030, 0, 12), HEAT_COLD);
    assert_int_equal(read_often(11, 1010, 0, 12), HEAT_HOT);
}

static void the_most_used_key_gets_a_shared_cell(void **state)
{
    (void)state;
    for (int64_t i = 1; i < 100; i++) {
        assert_int_equal(heat_count(&table, 13 + ((uint64_t)i << 32), i * 256), HEAT_COLD);
        assert_int_equal(read_often(13, i * 256, 4, 64), HEAT_HOT);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_heat_follows_the_rate),
        cmocka_unit_test(a_short_burst_is_not_warm),
        cmocka_unit_test(a_worker_with_an_earlier_time_counts_too),
        cmocka_unit_test(the_most_used_key_gets_a_shared_cell),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
