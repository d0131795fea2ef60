/* test_serving.c - replies must not be sent after the serving lease has expired. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/base/ticks.h"
#include "server/core/serving.h"

enum { HOUR_US = 3600 * 1000 * 100 };

static void extend(struct serving *serving, int64_t left_us)
{
    struct clock_sample now;

    clock_sample_now(&now);
    serving_extend(serving, &now, left_us);
}

static void a_node_without_serving_leases_serves_for_ever(void **state)
{
    struct serving serving = {0};

    (void)state;
    assert_false(serving_is_over(&serving, serving_term(&serving)));
    serving_lapsed(&serving);
    assert_false(serving_is_over(&serving, 0));
}

static void a_term_ends_as_soon_as_one_clock_says_so(void **state)
{
    struct serving serving = {.strict = true};
    uint64_t term = serving_term(&serving);

    (void)state;
    assert_true(serving_is_over(&serving, term)); /* the node has no serving lease yet */
    extend(&serving, HOUR_US);
    term = serving_term(&serving);
    extend(&serving, HOUR_US);
    assert_false(serving_is_over(&serving, term));
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++) {
        int64_t until = atomic_exchange(&serving.until_us[c], 1);

        assert_true(serving_is_over(&serving, term));
        atomic_store(&serving.until_us[c], until);
    }
    assert_false(serving_is_over(&serving, term));
    extend(&serving, 0);
    assert_true(serving_is_over(&serving, term));
}

/* The node was frozen while its term ended. When it continues, there is already a new term. */
static void an_older_batch_cannot_use_a_later_term(void **state)
{
    struct serving serving = {.strict = true};
    uint64_t before;

    (void)state;
    extend(&serving, HOUR_US);
    before = serving_term(&serving);
    serving_lapsed(&serving);
    extend(&serving, HOUR_US);
    assert_true(serving_is_over(&serving, before));
    assert_false(serving_is_over(&serving, serving_term(&serving)));
}

/* The batch ran after the lease had ended, but before there were routes without its granules. */
static void a_batch_without_a_lease_stays_void(void **state)
{
    struct serving serving = {.strict = true};
    uint64_t term;

    (void)state;
    serving_lapsed(&serving);
    extend(&serving, 0);
    term = serving_term(&serving);
    extend(&serving, HOUR_US);
    assert_true(serving_is_over(&serving, term));
}

static void a_freeze_of_the_control_thread_does_not_prolong_the_lease(void **state)
{
    struct serving serving = {.strict = true};
    struct clock_sample before_freeze;

    (void)state;
    clock_sample_now(&before_freeze);
    before_freeze.us[SERVING_BOOT] -= HOUR_US;
    serving_extend(&serving, &before_freeze, HOUR_US);
    assert_true(serving_is_over(&serving, serving_term(&serving)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_without_serving_leases_serves_for_ever),
        cmocka_unit_test(a_term_ends_as_soon_as_one_clock_says_so),
        cmocka_unit_test(an_older_batch_cannot_use_a_later_term),
        cmocka_unit_test(a_batch_without_a_lease_stays_void),
        cmocka_unit_test(a_freeze_of_the_control_thread_does_not_prolong_the_lease),
    };

    ticks_calibrate();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
