/* test_serving.c - replies must not be sent after the serving lease has expired. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/base/ticks.h"
#include "server/core/serving.h"

enum { HOUR_US = 3600 * 1000 * 100 };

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
    serving_extend(&serving, HOUR_US);
    assert_false(serving_is_over(&serving, term));
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++) {
        int64_t until = atomic_exchange(&serving.until_us[c], 1);

        assert_true(serving_is_over(&serving, term));
        atomic_store(&serving.until_us[c], until);
    }
    assert_false(serving_is_over(&serving, term));
    serving_extend(&serving, 0);
    assert_true(serving_is_over(&serving, term));
}

/* The node was frozen while its term ended. When it continues, there is already a new term. */
static void an_older_batch_cannot_use_a_later_term(void **state)
{
    struct serving serving = {.strict = true};
    uint64_t before;

    (void)state;
    serving_extend(&serving, HOUR_US);
    before = serving_term(&serving);
    serving_lapsed(&serving);
    serving_extend(&serving, HOUR_US);
    assert_true(serving_is_over(&serving, before));
    assert_false(serving_is_over(&serving, serving_term(&serving)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_without_serving_leases_serves_for_ever),
        cmocka_unit_test(a_term_ends_as_soon_as_one_clock_says_so),
        cmocka_unit_test(an_older_batch_cannot_use_a_later_term),
    };

    ticks_calibrate();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
