/* test_score.c - scores are written with the same digits as they were sent. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/command/collection/score.h"

static void assert_written(double score, const char *expected)
{
    char text[SCORE_TEXT_MAX + 1];

    text[score_write(text, score)] = '\0';
    assert_string_equal(text, expected);
}

/* A double can store any 15 digits without a change. */
static void decimal_numbers_are_written_as_they_were_read(void **state)
{
    static const uint64_t tens[] = {1, 10, 100, 1000, 10000, 100000, 1000000};
    uint64_t rng = 1;

    (void)state;
    for (unsigned i = 0; i < 200000; i++) {
        char text[40];
        uint64_t digits, after = i % 6 + 1;

        rng = rng * UINT64_C(6364136223846793005) + 1442695040888963407;
        digits = (rng >> 8) % UINT64_C(1000000000000000) >> (i / 6) % 50;
        if (digits % 10 == 0)
            digits++;
        snprintf(text, sizeof text, "%s%llu.%0*llu", i % 2 == 0 ? "" : "-",
                 (unsigned long long)(digits / tens[after]), (int)after,
                 (unsigned long long)(digits % tens[after]));
        assert_written(strtod(text, NULL), text);
    }
}

static void all_numbers_have_the_fewest_exact_digits(void **state)
{
    (void)state;
    assert_written(1.0 / 3, "0.3333333333333333");
    assert_written(0.1 + 0.2, "0.30000000000000004");
    assert_written(1e-7, "1e-7");
    assert_written(1234567890123.4567, "1234567890123.4568");
    assert_written(0, "0");
    assert_written(-0.0, "-0");
    assert_written(17, "17");
}

/* Copies the digits of a number, without its exponent and without zeros at both ends. */
static void keep_digits(char *to, const char *text)
{
    size_t len = 0;

    for (; *text != '\0' && *text != 'e'; text++)
        if (*text != '.' && (*text != '0' || len > 0))
            to[len++] = *text;
    while (to[len - 1] == '0')
        len--;
    to[len] = '\0';
}

static void assert_like_printf(double score)
{
    char text[SCORE_TEXT_MAX + 1], ours[40], theirs[40];

    text[score_write(text, score)] = '\0';
    assert_true(strtod(text, NULL) == score);
    keep_digits(ours, text);
    for (int after = 14; snprintf(text, sizeof text, "%.*e", after, score), strtod(text, NULL) != score;)
        after++;
    keep_digits(theirs, text);
    assert_string_equal(ours, theirs);
}

static void fractions_have_the_digits_that_printf_finds(void **state)
{
    uint64_t rng = 1;

    (void)state;
    for (int i = 0; i < 100000; i++) {
        rng = rng * UINT64_C(6364136223846793005) + 1442695040888963407;
        /* With few bits, the number often lies exactly between two texts. */
        uint64_t mantissa = (rng >> 11 | UINT64_C(1) << 52) & UINT64_MAX << (i % 3 == 0 ? i % 53 : 0);

        assert_like_printf(ldexp((double)mantissa, -(i % 131)));
    }
    for (int power = -25; power < 15; power++) {
        assert_like_printf(pow(10, power));
        assert_like_printf(nextafter(pow(10, power), 0));
        assert_like_printf(nextafter(pow(10, power), INFINITY));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(decimal_numbers_are_written_as_they_were_read),
        cmocka_unit_test(all_numbers_have_the_fewest_exact_digits),
        cmocka_unit_test(fractions_have_the_digits_that_printf_finds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
