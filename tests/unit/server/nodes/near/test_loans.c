/* test_loans.c - a hot key does not change before all copies at other nodes have ended. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "server/nodes/near/loans.h"

static const instant start = {1000};

static instant at(int64_t ms)
{
    return after(start, (span){ms});
}

static struct loan loan_of(uint64_t key, uint8_t node, uint64_t ticket, int64_t until)
{
    return (struct loan){.key = key, .ticket = ticket, .holder = {{node}}, .until = at(until)};
}

static enum loans_answer lend(struct loans *l, uint64_t key, uint8_t node, int64_t now, bool alone)
{
    struct loan loan = loan_of(key, node, node, now + 250);

    return loans_lend(l, &loan, at(now), alone);
}

static bool call_in(struct loans *l, uint64_t key, int64_t now, struct loans_due *due)
{
    due->len = 0;
    due->until = (instant){0};
    return loans_call_in(l, key, at(now), due);
}

static void the_first_loan_of_a_key_needs_the_gate(void **state)
{
    struct loans *l = loans_new();

    (void)state;
    assert_false(loans_some(l));
    assert_int_equal(lend(l, 7, 1, 0, false), LOANS_BE_ALONE);
    assert_int_equal(lend(l, 7, 1, 0, true), LOANS_LENT);
    assert_true(loans_some(l));
    assert_int_equal(lend(l, 7, 2, 10, false), LOANS_LENT);
    assert_int_equal(lend(l, 7, 1, 100, false), LOANS_LONGER);
    assert_int_equal(lend(l, 8, 1, 100, false), LOANS_BE_ALONE);
    assert_int_equal(lend(l, 7, 1, 400, false), LOANS_BE_ALONE); /* the last loan had ended before */
    loans_check(l);
    loans_free(&l);
}

static void a_change_waits_for_all_loans(void **state)
{
    struct loans *l = loans_new();
    struct loans_due due;

    (void)state;
    assert_false(call_in(l, 7, 0, &due));
    lend(l, 7, 1, 0, true);
    lend(l, 7, 2, 50, false);
    lend(l, 8, 1, 50, true);
    assert_true(call_in(l, 7, 100, &due));
    assert_int_equal(due.len, 2);
    assert_int_equal(due.until.ms, at(300).ms);
    assert_int_equal(lend(l, 7, 3, 200, true), LOANS_REFUSED); /* otherwise the change might wait for ever */
    assert_int_equal(lend(l, 7, 1, 200, false), LOANS_REFUSED);
    loans_returned(
        l, &due.loans[due.loans[0].until.ms == at(300).ms]); /* the other node may keep its copy for longer */
    assert_true(call_in(l, 7, 200, &due));
    assert_int_equal(due.len, 0); /* these nodes have been asked already */
    assert_true(call_in(l, 7, 299, &due));
    assert_false(call_in(l, 7, 300, &due)); /* if a node does not reply, its loan ends by itself */
    assert_true(call_in(l, 8, 299, &due));
    loans_returned(l, &due.loans[0]);
    loans_returned(l, &due.loans[0]); /* the same message again has no effect */
    assert_false(loans_some(l));
    loans_check(l);
    loans_free(&l);
}

static void a_change_of_everything_recalls_all_loans(void **state)
{
    struct loans *l = loans_new();
    struct loans_due due = {0};
    unsigned called = 0;

    (void)state;
    for (uint64_t key = 1; key <= 100; key++)
        assert_int_equal(lend(l, key, 1, 0, true), LOANS_LENT);
    while (loans_call_in_all(l, at(1), &due)) {
        assert_int_not_equal(due.len, 0);
        for (unsigned i = 0; i < due.len; i++)
            loans_returned(l, &due.loans[i]);
        called += due.len;
        due.len = 0;
    }
    assert_int_equal(called, 100);
    assert_int_equal(lend(l, 1, 1, 1, true), LOANS_REFUSED);
    loans_check(l);
    loans_free(&l);
}

static void no_key_is_lent_after_a_writer_has_checked(void **state)
{
    struct loans *l = loans_new();

    (void)state;
    loans_hold(l, 3);
    assert_int_equal(lend(l, 7, 1, 0, true), LOANS_REFUSED);
    assert_false(loans_some(l));
    loans_go_on(l, 3);
    assert_int_equal(lend(l, 7, 1, 0, true), LOANS_LENT);
    assert_int_equal(loans_close(l, at(10), at(1000)).ms, at(250).ms);
    assert_int_equal(lend(l, 9, 1, 20, true), LOANS_REFUSED);
    assert_int_equal(lend(l, 7, 1, 20, false), LOANS_REFUSED);
    assert_int_equal(loans_close(l, at(260), at(1000)).ms, 0);
    assert_int_equal(lend(l, 9, 1, 1000, true), LOANS_LENT);
    loans_check(l);
    loans_free(&l);
}

/* A key that changes every 20 ms is soon not lent any more. A key that changes rarely is lent again
 * at once. */
static void keys_that_change_often_are_not_lent(void **state)
{
    struct loans *l = loans_new();
    struct loans_due due;
    unsigned lent = 0;

    (void)state;
    for (int64_t now = 0; now < 10000; now += 20) {
        lent += lend(l, 7, 1, now, true) == LOANS_LENT;
        if (call_in(l, 7, now + 10, &due))
            loans_returned(l, &due.loans[0]);
    }
    assert_in_range(lent, 1, 3);
    for (int64_t now = 20000; now < 200000; now += 10000) {
        assert_int_equal(lend(l, 7, 1, now, true), LOANS_LENT);
        assert_true(call_in(l, 7, now + 10, &due));
        loans_returned(l, &due.loans[0]);
    }
    assert_int_equal(lend(l, 7, 1, 190021, true), LOANS_LENT);
    loans_check(l);
    loans_free(&l);
}

static void there_is_a_highest_number_of_loans(void **state)
{
    struct loans *l = loans_new();
    uint64_t key = 1;

    (void)state;
    while (lend(l, key, 1, 0, true) == LOANS_LENT)
        key++;
    assert_int_equal(key, 4097);
    loans_check(l);
    for (key = 1; key <= 4096; key++)
        assert_int_equal(lend(l, key, 1, 300, false), LOANS_BE_ALONE);
    assert_false(loans_some(l));
    loans_check(l);
    loans_free(&l);
}

static void a_write_of_another_key_removes_the_last_loans(void **state)
{
    struct loans *l = loans_new();

    (void)state;
    lend(l, 7, 1, 0, true);
    lend(l, 7, 1, 100, false);
    assert_false(loans_have(l, 8, at(349)));
    assert_true(loans_have(l, 7, at(349)));
    assert_false(loans_have(l, 8, at(351)));
    assert_false(loans_some(l));
    loans_check(l);
    loans_free(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_loan_of_a_key_needs_the_gate),
        cmocka_unit_test(a_change_waits_for_all_loans),
        cmocka_unit_test(a_change_of_everything_recalls_all_loans),
        cmocka_unit_test(no_key_is_lent_after_a_writer_has_checked),
        cmocka_unit_test(keys_that_change_often_are_not_lent),
        cmocka_unit_test(there_is_a_highest_number_of_loans),
        cmocka_unit_test(a_write_of_another_key_removes_the_last_loans),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
