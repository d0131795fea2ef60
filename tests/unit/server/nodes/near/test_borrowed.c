/* test_borrowed.c - the copy of a hot key is valid only while the key cannot have changed, in whatever order
 * messages arrive. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "server/nodes/near/borrowed.h"

enum { KEYS_MAX = 64, LONG_MS = 100000000 };

/* Asks for a copy. The request was sent `ago` milliseconds before now. */
static struct borrowed_answer ask(struct borrowed *b, uint64_t key, int64_t ago)
{
    struct borrowed_answer a = {.ms = LONG_MS, .without_gap = true};

    clock_sample_now(&a.sent);
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++)
        a.sent.us[c] -= ago * 1000;
    a.ticket = borrowed_ask(b, key, KEYS_MAX, true, &a.renews);
    return a;
}

static uint64_t ticket_of(const struct borrowed *b, uint64_t key)
{
    struct clock_sample now;

    clock_sample_now(&now);
    return borrowed_ticket(b, key, KEYS_MAX, &now);
}

static void a_copy_can_be_used_once_it_is_lent(void **state)
{
    struct borrowed *b = borrowed_new();
    struct borrowed_answer a = ask(b, 7, 0);

    (void)state;
    assert_int_not_equal(a.ticket, 0);
    assert_false(a.renews);
    assert_false(borrowed_is_good(b, a.ticket));
    assert_int_equal(ask(b, 7, 0).ticket, 0); /* only one request at a time */
    borrowed_answered(b, &a);
    assert_true(borrowed_is_good(b, a.ticket));
    assert_int_equal(ticket_of(b, 7), a.ticket);
    assert_int_equal(ticket_of(b, 8), 0);
    borrowed_return(b, a.ticket);
    assert_false(borrowed_is_good(b, a.ticket));
    assert_int_equal(ticket_of(b, 7), 0);
    borrowed_free(&b);
}

static void a_copy_is_recalled_before_it_has_arrived(void **state)
{
    struct borrowed *b = borrowed_new();
    struct borrowed_answer a = ask(b, 7, 0), next;

    (void)state;
    borrowed_return(b, a.ticket);
    borrowed_answered(b, &a);
    assert_int_equal(ticket_of(b, 7), 0);
    next = ask(b, 7, 0);
    assert_int_not_equal(next.ticket, 0);
    assert_int_not_equal(next.ticket, a.ticket);
    borrowed_answered(b, &next);
    borrowed_return(b, a.ticket); /* the same message again, and late */
    assert_true(borrowed_is_good(b, next.ticket));
    borrowed_free(&b);
}

/* A loan begins when the request is sent. If the reply takes as long as the loan, there is no copy. */
static void a_loan_begins_when_the_copy_is_requested(void **state)
{
    struct borrowed *b = borrowed_new();
    struct borrowed_answer a = ask(b, 7, LONG_MS);

    (void)state;
    borrowed_answered(b, &a);
    assert_false(borrowed_is_good(b, a.ticket));
    a = ask(b, 7, LONG_MS / 2);
    borrowed_answered(b, &a);
    assert_true(borrowed_is_good(b, a.ticket));
    assert_true(borrowed_ends_soon(b, a.ticket));
    borrowed_free(&b);
}

static void a_loan_can_be_extended_only_before_it_ends(void **state)
{
    struct borrowed *b = borrowed_new();
    struct borrowed_answer a = ask(b, 7, 0), more;

    (void)state;
    borrowed_answered(b, &a);
    more = ask(b, 7, 0);
    assert_int_equal(more.ticket, a.ticket);
    assert_true(more.renews);
    borrowed_answered(b, &more);
    assert_true(borrowed_is_good(b, a.ticket));
    more = ask(b, 7, 0);
    more.without_gap = false;
    borrowed_answered(b, &more);
    assert_false(borrowed_is_good(b, a.ticket));
    borrowed_free(&b);
}

static void refused_loans_and_a_full_table(void **state)
{
    struct borrowed *b = borrowed_new();
    struct borrowed_answer a = ask(b, 7, 0);
    unsigned lent = 0;

    (void)state;
    a.ms = 0;
    borrowed_answered(b, &a);
    assert_int_equal(ticket_of(b, 7), 0);
    assert_int_equal(borrowed_ask(b, 9, 0, true, &a.renews), 0);
    for (uint64_t key = 101; key < 10000; key += 2) { /* as in near.c, the last bit of all keys is 1 */
        a = ask(b, key, 0);
        if (a.ticket == 0)
            continue;
        borrowed_answered(b, &a);
        lent++;
    }
    assert_int_equal(lent, KEYS_MAX);
    borrowed_free(&b);
}

static void warm_keys_leave_room_for_hot_ones(void **state)
{
    struct borrowed *b = borrowed_new();
    unsigned asked = 0;
    bool renews;

    (void)state;
    for (uint64_t key = 101; key < 10000; key += 2)
        asked += borrowed_ask(b, key, KEYS_MAX, false, &renews) != 0;
    assert_int_equal(asked, KEYS_MAX / 2);
    assert_false(borrowed_wants(b, 7, KEYS_MAX, false));
    assert_true(borrowed_wants(b, 7, KEYS_MAX, true));
    borrowed_free(&b);
}

static void closing_waits_for_answers_and_loans(void **state)
{
    for (int lends = 0; lends <= 1; lends++) {
        struct borrowed *b = borrowed_new();
        struct borrowed_answer a = ask(b, 7, 0);

        assert_false(borrowed_close(b));
        a.ms = lends ? LONG_MS : 0;
        borrowed_answered(b, &a);
        assert_int_equal(borrowed_close(b), !lends);
        assert_int_equal(ask(b, 7, 0).ticket, 0);
        assert_int_equal(ask(b, 9, 0).ticket, 0);
        borrowed_free(&b);
    }
    (void)state;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_can_be_used_once_it_is_lent),
        cmocka_unit_test(a_copy_is_recalled_before_it_has_arrived),
        cmocka_unit_test(a_loan_begins_when_the_copy_is_requested),
        cmocka_unit_test(a_loan_can_be_extended_only_before_it_ends),
        cmocka_unit_test(refused_loans_and_a_full_table),
        cmocka_unit_test(warm_keys_leave_room_for_hot_ones),
        cmocka_unit_test(closing_waits_for_answers_and_loans),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
