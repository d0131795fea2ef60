/* test_pings.c - tests which answers to pings show a lossy or slow path */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster/members/pings.h"

enum { STEP_US = 25 * 1000, BREAK_US = 250 * 1000 };

static int64_t now = 1;

static uint32_t ping(struct pings *p)
{
    return pings_next(p, now += STEP_US, BREAK_US);
}

/* In `story`, + is a ping with an answer, - one without, and a space a pause of one second. */
static bool is_lossy(const char *story)
{
    struct pings p = {.count = 32760, .sent_us = now}; /* the count wraps around */

    for (; *story != '\0'; story++) {
        uint32_t seq = *story != ' ' ? ping(&p) : 0;

        if (*story == '+')
            pings_answered(&p, seq, now);
        now += *story == ' ' ? 1000 * 1000 : 0;
    }
    return pings_report(&p, now).is_lossy;
}

static void only_several_recent_gaps_make_a_path_lossy(void **state)
{
    (void)state;
    assert_false(is_lossy("+++-++++"));
    assert_false(is_lossy("+++-+++--"));
    assert_false(is_lossy("++--- --- ---++"));
    assert_true(is_lossy("+++++-++--+"));
    assert_true(is_lossy("-+-+   +"));
    assert_false(is_lossy("-+-+ + + + + + +"));
}

static void late_answers_show_the_round_trip_and_no_loss(void **state)
{
    struct pings p = {0};
    uint32_t seqs[20];

    (void)state;
    for (unsigned i = 0; i < 20; i++)
        seqs[i] = ping(&p);
    assert_int_equal(pings_report(&p, now).unanswered_ms, 475);
    for (unsigned i = 0; i < 20; i++)
        pings_answered(&p, seqs[(i + 1) * 7 % 20], now);
    pings_answered(&p, 12345, now); /* a probe */
    assert_false(pings_report(&p, now).is_lossy);
    assert_int_equal(pings_report(&p, now).unanswered_ms, 0);
    assert_int_equal(pings_report(&p, now).round_trip_ms, 0);
    for (unsigned i = 0; i < 3; i++)
        ping(&p);
    assert_int_equal(pings_report(&p, now).round_trip_ms, 475);
    now += BREAK_US;
    for (unsigned i = 0; i < 3; i++)
        ping(&p);
    assert_int_equal(pings_report(&p, now).round_trip_ms, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_several_recent_gaps_make_a_path_lossy),
        cmocka_unit_test(late_answers_show_the_round_trip_and_no_loss),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
