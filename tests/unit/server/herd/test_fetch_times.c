/* test_fetch_times.c - how long a fetch took, if only the miss and the store of the key are known. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/herd/fetch_times.h"

static struct fetch_times *times;

static int setup(void **state)
{
    (void)state;
    times = fetch_times_new();
    return times == NULL;
}

static int teardown(void **state)
{
    (void)state;
    fetch_times_free(&times);
    return 0;
}

static uint64_t key(unsigned number)
{
    return (number + 1) * UINT64_C(0x9e3779b97f4a7c15);
}

static void test_from_the_first_miss_to_the_next_set(void **state)
{
    (void)state;
    /* No client has missed this key. */
    assert_int_equal(fetch_times_take(times, key(1), (instant){1000}).ms, 0);
    fetch_times_missed(times, key(1), 1, (instant){1000});
    fetch_times_missed(times, key(1), 1, (instant){1030}); /* another client, which also loads the key */
    assert_int_equal(fetch_times_take(times, key(1), (instant){1250}).ms, 250);
    assert_int_equal(fetch_times_take(times, key(1), (instant){1300}).ms, 0); /* an independent write */
}

static void test_the_shortest_time_is_a_millisecond(void **state)
{
    (void)state;
    fetch_times_missed(times, key(1), 1, (instant){1000});
    assert_int_equal(fetch_times_take(times, key(1), (instant){1000}).ms, 1);
    fetch_times_missed(times, key(2), 1, (instant){1001}); /* noted by a worker whose clock is ahead */
    assert_int_equal(fetch_times_take(times, key(2), (instant){1000}).ms, 1);
}

static void test_a_failed_fetch_is_forgotten(void **state)
{
    (void)state;
    fetch_times_missed(times, key(1), 1, (instant){1000});
    assert_int_equal(fetch_times_take(times, key(1), (instant){100000}).ms, 0);
    fetch_times_missed(times, key(1), 1, (instant){1000});
    fetch_times_missed(times, key(1), 1, (instant){200000});
    assert_int_equal(fetch_times_take(times, key(1), (instant){200007}).ms, 7);
    /* The 32 bits for the time in ms overflow after 49.7 days. */
    for (int64_t days = 1; days < 49; days++) {
        fetch_times_missed(times, key(1), 1, (instant){1000});
        assert_int_equal(fetch_times_take(times, key(1), (instant){1000 + days * 86400000}).ms, 0);
    }
}

static void test_keys_of_one_request_share_the_time(void **state)
{
    (void)state;
    fetch_times_missed(times, key(1), 40, (instant){1000});
    fetch_times_missed(times, key(1), 1, (instant){1001});
    assert_int_equal(fetch_times_take(times, key(1), (instant){1250}).keys, 40);
    assert_int_equal(fetch_times_take(times, key(1), (instant){1250}).keys, 1);
    fetch_times_missed(times, key(1), 1024, (instant){2000});
    assert_int_equal(fetch_times_take(times, key(1), (instant){2250}).keys, FETCH_KEYS_MAX);
}

/* Many keys share a place. Some fetches are then unknown, but no time counts for another key. */
static void test_a_full_table_gives_no_wrong_times(void **state)
{
    enum { KEYS = 100000 };
    unsigned known = 0;

    (void)state;
    for (unsigned i = 0; i < KEYS; i++)
        fetch_times_missed(times, key(i), 1, (instant){1000 + i % 100});
    for (unsigned i = 0; i < KEYS; i++) {
        uint32_t took = fetch_times_take(times, key(i), (instant){2000}).ms;

        assert_true(took == 0 || took == 1000 - i % 100);
        known += took > 0;
    }
    assert_true(known > 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_from_the_first_miss_to_the_next_set, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_shortest_time_is_a_millisecond, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_failed_fetch_is_forgotten, setup, teardown),
        cmocka_unit_test_setup_teardown(test_keys_of_one_request_share_the_time, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_full_table_gives_no_wrong_times, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
