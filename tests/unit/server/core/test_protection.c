/* test_protection.c - for how long /readyz and `corral restart` wait until kept keys are protected. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/core/protection.h"

static void test_each_word_names_its_gap(void **state)
{
    (void)state;
#define X(name, word, sentence) assert_int_equal(protection_gap_of(protection_word(GAP_##name)), GAP_##name);
    PROTECTION_GAPS(X)
#undef X
    assert_int_equal(protection_gap_of("of-a-later-version"), GAP_OTHER_NODE);
}

static void test_gaps_that_close_by_themselves_are_awaited(void **state)
{
    (void)state;
    assert_true(protection_max_wait_s(GAP_COPYING, 2, 1) > protection_max_wait_s(GAP_VOTERS, 3, 3));
    assert_true(protection_max_wait_s(GAP_VOTERS, 3, 3) > 0);
    assert_true(protection_max_wait_s(GAP_RECOVERING, 2, 3) > 0);
    assert_true(protection_max_wait_s(GAP_NO_STANDBY, 2, 3) > 0);
}

static void test_impossible_protection_is_not_awaited(void **state)
{
    static const enum protection_gap unevictable[] = {GAP_NONE, GAP_OFF, GAP_NOT_STRICT, GAP_NO_ROOM,
                                                      GAP_OTHER_NODE};

    (void)state;
    for (size_t i = 0; i < sizeof unevictable / sizeof *unevictable; i++)
        assert_int_equal(protection_max_wait_s(unevictable[i], 5, 5), 0);
    assert_int_equal(protection_max_wait_s(GAP_NO_STANDBY, 1, 1), 0);
    assert_int_equal(protection_max_wait_s(GAP_VOTERS, 2, 3), 0);
    assert_int_equal(protection_max_wait_s(GAP_VOTERS, 5, 1), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_word_names_its_gap),
        cmocka_unit_test(test_gaps_that_close_by_themselves_are_awaited),
        cmocka_unit_test(test_impossible_protection_is_not_awaited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
