/* test_rounds.c - a count is only accepted if no key is on its way. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/nodes/cluster_scan/scan_rounds.h"

/* The home has sent two keys away, and neither node has an open move. */
static enum round_end count(struct rounds *r, uint64_t arrived)
{
    struct scan_answer home = {.flags = ANSWER_SHARES, .count = 5, .away = 2, .process = 1};
    struct scan_answer joint = {.flags = ANSWER_SHARES, .count = arrived, .guests = arrived, .process = 2};

    bitmap_add(home.served, 0);
    bitmap_add(joint.served, 1);
    rounds_add(r, &home);
    rounds_add(r, &joint);
    return rounds_end(r, 2);
}

static void it_waits_for_a_key_whose_answer_was_lost(void **state)
{
    struct rounds r = {.kind = KIND_COUNT, .step = STEP_COUNT};

    (void)state;
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(count(&r, 1), ROUND_MOVING);
    assert_true(r.recalls);
    assert_int_equal(count(&r, 2), ROUND_DONE);
    assert_int_equal(r.count, 7);
    rounds_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_waits_for_a_key_whose_answer_was_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
