/* test_peer_clock.c - a deadline by another node's clock is never later than it was meant, and an
 * answer is never taken for younger than it is. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "server/nodes/remote/link/peer_clock.h"

/* Two clocks that started at any time, and drift apart by up to 500 parts per million. */
struct pair {
    int64_t here, there;
    double drift;
};

static instant here(const struct pair *p, int64_t true_ms)
{
    return (instant){p->here + true_ms};
}

static instant there(const struct pair *p, int64_t true_ms)
{
    return (instant){p->there + true_ms + (int64_t)((double)true_ms * p->drift)};
}

/* `delay`: how long the report was on its way. */
static struct peer_clock heard(const struct pair *p, int64_t at, int64_t delay)
{
    struct peer_clock c = {0};

    peer_clock_heard(&c, (uint32_t)there(p, at - delay).ms, here(p, at));
    return c;
}

static int64_t roll(int64_t n)
{
    return (int64_t)(((uint64_t)rand() << 31 | (uint64_t)rand()) % (uint64_t)n);
}

static void a_deadline_is_the_same_on_both_nodes(void **state)
{
    (void)state;
    srand(1);
    for (int i = 0; i < 100000; i++) {
        struct pair p = {.here = roll(INT64_C(1) << 40),
                         .there = roll(INT64_C(1) << 40),
                         .drift = (double)(roll(1001) - 500) / 1e6};
        int64_t at = 1000 + roll(86400000), delay = roll(500), age = roll(i % 2 == 0 ? 2000 : 86400000);
        struct peer_clock c = heard(&p, at, delay);
        instant now = here(&p, at + age), deadline = after(now, (span){2000});
        uint32_t until = peer_clock_at(&c, deadline, now);
        int64_t left = peer_clock_left(until, there(&p, at + age)).ms;

        assert_true(peer_clock_left(until, there(&p, at + age + 2000)).ms <= 1); /* tolerance for rounding */
        /* The deadline is not much earlier there: only by the delay of the report, and by the possible drift
         * of the clocks. */
        assert_true(left >= 2000 - delay - 2 * age / PEER_CLOCK_DRIFT - 4);
    }
}

/* A question is sent at `at`, and answered after `wait`. The answer arrives after `back` more. Returns the
 * estimate of `wait`. */
static int64_t answered(struct peer_clock *c, const struct pair *p, int64_t at, int64_t wait, int64_t back)
{
    return peer_clock_answered(c, (uint32_t)there(p, at + wait).ms, here(p, at), here(p, at + wait + back))
        .ms;
}

static void the_age_of_an_answer_is_known_if_either_node_is_busy(void **state)
{
    (void)state;
    srand(2);
    for (int i = 0; i < 2000; i++) {
        struct pair p = {.here = 1 + roll(INT64_C(1) << 40),
                         .there = roll(INT64_C(1) << 40),
                         .drift = (double)(roll(1001) - 500) / 1e6};
        struct peer_clock c = {0};
        int64_t at = 0, latency = roll(5);

        assert_int_equal(answered(&c, &p, at, latency, roll(3000)), 0);
        for (int n = 0; n < 50; n++) {
            int64_t wait = latency + roll(2) * roll(3000), back = roll(2) * roll(3000), known;

            at += roll(i % 2 == 0 ? 1000 : 1000000);
            known = answered(&c, &p, at, wait, back);
            assert_in_range(known, 0, wait);
            assert_true(known >= wait - latency - 2 * (at + wait + back) / PEER_CLOCK_DRIFT - 3);
        }
    }
}

static void a_clock_that_has_stopped_makes_no_answer_younger(void **state)
{
    struct pair p = {.here = 50000, .there = 777};
    struct peer_clock c = {0};

    (void)state;
    (void)answered(&c, &p, 0, 1, 1);
    p.here -= 10000; /* this machine has slept for ten seconds */
    assert_int_equal(answered(&c, &p, 11000, 1, 1), 0);
    assert_in_range(answered(&c, &p, 11010, 500, 500), 490, 500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_deadline_is_the_same_on_both_nodes),
        cmocka_unit_test(the_age_of_an_answer_is_known_if_either_node_is_busy),
        cmocka_unit_test(a_clock_that_has_stopped_makes_no_answer_younger),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
