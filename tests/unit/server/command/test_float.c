/* test_float.c - numbers with a fixed number of decimals are written as printf() writes them. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <math.h>
#include <stdio.h>
#include <cmocka.h>

#include "server/command/string/float.h"

static void assert_like_printf(long double number, unsigned decimals)
{
    char ours[FLOAT_TEXT_MAX], theirs[FLOAT_TEXT_MAX];

    ours[float_write_fixed(ours, number, decimals)] = '\0';
    snprintf(theirs, sizeof theirs, "%.*Lf", (int)decimals, number);
    assert_string_equal(ours, theirs);
}

static void numbers_are_rounded_as_by_printf(void **)
{
    uint64_t rng = 1;

    for (int i = 0; i < 200000; i++) {
        rng = rng * UINT64_C(6364136223846793005) + 1442695040888963407;
        /* With few bits, the number often lies exactly between two texts. */
        double number = ldexp((double)(rng >> 11 & UINT64_MAX << (i % 3 == 0 ? i % 53 : 0)), 3 - i % 131);

        assert_like_printf(i % 2 == 0 ? number : -number, 1 + (unsigned)i % FLOAT_DECIMALS_MAX);
    }
    assert_like_printf(9.99999, 4);
    assert_like_printf(0.1L, FLOAT_DECIMALS_MAX);
    assert_like_printf(INFINITY, 4);
    assert_like_printf(NAN, 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(numbers_are_rounded_as_by_printf)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
