/* test_pulls.c - only one request pulls a key, and an item that was given up is not stored. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/nodes/handover/pulls.h"

static void count(void *arg)
{
    ++*(int *)arg;
}

static void a_key_is_pulled_only_once(void **state)
{
    struct pulls *ps = pulls_new();
    int stored = 0;

    (void)state;
    assert_int_equal(pulls_begin(ps, 42, 0), PULLS_YOURS);
    assert_int_equal(pulls_begin(ps, 42, 0), PULLS_UNDER_WAY);
    assert_int_equal(pulls_begin(ps, 43, 0), PULLS_YOURS);
    assert_int_equal(pulls_under_way(ps), 2);
    pulls_end(ps, NULL, 42, true, count, &stored);
    assert_int_equal(stored, 1);
    assert_int_equal(pulls_begin(ps, 42, 0), PULLS_SETTLED);
    assert_int_equal(pulls_begin(ps, 43, 0), PULLS_UNDER_WAY);
    pulls_end(ps, NULL, 42, true, count, &stored); /* there is no such pull: nothing happens */
    assert_int_equal(stored, 1);
    pulls_free(&ps);
}

static void after_a_failure_a_key_can_be_pulled_again(void **state)
{
    struct pulls *ps = pulls_new();

    (void)state;
    assert_int_equal(pulls_begin(ps, 42, 0), PULLS_YOURS);
    pulls_end(ps, NULL, 42, false, NULL, NULL);
    assert_int_equal(pulls_begin(ps, 42, 0), PULLS_YOURS);
    pulls_free(&ps);
}

static void dropping_an_unknown_pull_does_nothing(void **state)
{
    struct pulls *ps = pulls_new();

    (void)state;
    assert_int_equal(pulls_begin(ps, 42, 0), PULLS_YOURS);
    pulls_drop(ps, 42);
    pulls_drop(ps, 43); /* there is no such pull: nothing happens */
    assert_int_equal(pulls_under_way(ps), 0);
    assert_int_equal(pulls_begin(ps, 42, 0), PULLS_YOURS);
    pulls_free(&ps);
}

static void settling_waits_for_earlier_pulls(void **state)
{
    struct pulls *ps = pulls_new();
    uint64_t serial;

    (void)state;
    assert_true(pulls_ended_until(ps, pulls_serial(ps)));
    assert_int_equal(pulls_begin(ps, 42, 0), PULLS_YOURS);
    serial = pulls_serial(ps);
    assert_int_equal(pulls_begin(ps, UINT64_MAX, 0), PULLS_YOURS); /* later pulls do not count */
    assert_false(pulls_ended_until(ps, serial));
    pulls_end(ps, NULL, 42, true, NULL, NULL);
    assert_true(pulls_ended_until(ps, serial));
    assert_false(pulls_ended_until(ps, pulls_serial(ps)));
    pulls_free(&ps);
}

static void a_key_that_was_given_up_is_not_stored(void **state)
{
    struct pulls *ps = pulls_new();
    int stored = 0;

    (void)state;
    assert_int_equal(pulls_begin(ps, 42, 0), PULLS_YOURS);
    pulls_settle(ps, 42); /* a client writes the key without waiting */
    assert_int_equal(pulls_begin(ps, 42, 0), PULLS_SETTLED);
    pulls_end(ps, NULL, 42, false, count, &stored);
    assert_int_equal(stored, 0);
    assert_int_equal(pulls_begin(ps, 42, 0), PULLS_SETTLED);
    pulls_settle(ps, 43); /* a key without a pull */
    assert_int_equal(pulls_begin(ps, 43, 0), PULLS_SETTLED);
    pulls_free(&ps);
}

static uint64_t id_of(uint64_t i)
{
    return (i + 1) * UINT64_C(0x9e3779b97f4a7c15);
}

static unsigned count_settled(struct pulls *ps, uint64_t count)
{
    unsigned settled = 0;

    for (uint64_t i = 0; i < count; i++) {
        if (pulls_begin(ps, id_of(i), 0) == PULLS_SETTLED)
            settled++;
        else
            pulls_end(ps, NULL, id_of(i), false, NULL, NULL);
    }
    return settled;
}

static void a_forgotten_key_is_pulled_once_more(void **state)
{
    struct pulls *ps = pulls_new();
    unsigned settled;

    (void)state;
    for (uint64_t i = 0; i < 1000000; i++) {
        assert_int_equal(pulls_begin(ps, id_of(i), 0), PULLS_YOURS);
        pulls_end(ps, NULL, id_of(i), true, NULL, NULL);
    }
    settled = count_settled(ps, 1000000);
    assert_true(settled > 200000 && settled < 1000000);
    pulls_free(&ps);
}

static void all_keys_of_a_large_request_stay_settled(void **state)
{
    enum { KEYS = 300000 }; /* more than two generations of the usual size */
    struct pulls *ps = pulls_new();

    (void)state;
    for (uint64_t i = 0; i < KEYS; i++)
        assert_int_equal(pulls_begin(ps, id_of(i), 0), PULLS_YOURS);
    for (uint64_t i = 0; i < KEYS; i++)
        pulls_end(ps, NULL, id_of(i), true, NULL, NULL);
    assert_int_equal(count_settled(ps, KEYS), KEYS);
    pulls_free(&ps);
}

/* The item may still exist on the previous node, and would undo a delete. */
static void a_key_that_was_given_up_is_remembered(void **state)
{
    struct pulls *ps = pulls_new();

    (void)state;
    for (uint64_t i = 0; i < 1000000; i++)
        pulls_settle(ps, id_of(i));
    assert_int_equal(count_settled(ps, 1000000), 1000000);
    pulls_forget(ps); /* no more items can arrive */
    assert_int_equal(count_settled(ps, 1000000), 0);
    pulls_free(&ps);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_is_pulled_only_once),
        cmocka_unit_test(after_a_failure_a_key_can_be_pulled_again),
        cmocka_unit_test(dropping_an_unknown_pull_does_nothing),
        cmocka_unit_test(settling_waits_for_earlier_pulls),
        cmocka_unit_test(a_key_that_was_given_up_is_not_stored),
        cmocka_unit_test(a_forgotten_key_is_pulled_once_more),
        cmocka_unit_test(all_keys_of_a_large_request_stay_settled),
        cmocka_unit_test(a_key_that_was_given_up_is_remembered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
