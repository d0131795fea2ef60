/* test_visits.c - which numbers of visited items self-check accepts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/store/visits.h"

enum { SET_WORDS = 3 };

static int pay_all_debts(void **state)
{
    (void)state;
    visits = (struct visits){.paid = UINT32_MAX};
    return !visits_charge(0);
}

static void one_long_walk_is_refused(void **state)
{
    (void)state;
    visits.walked = 100000;
    assert_false(visits_charge(SET_WORDS));
}

static void a_short_walk_in_each_request_is_refused(void **state)
{
    unsigned requests = 0;

    (void)state;
    do
        visits = (struct visits){.walked = 256, .removed = 1};
    while (visits_charge(SET_WORDS) && ++requests < 1000);
    assert_in_range(requests, 100, 999);
}

static void a_policy_may_search_for_each_victim_but_not_everywhere(void **state)
{
    (void)state;
    visits = (struct visits){.weighed = 100000, .removed = 100};
    assert_true(visits_charge(SET_WORDS));
    visits = (struct visits){.weighed = 100000, .removed = 1};
    assert_false(visits_charge(SET_WORDS));
}

static void background_work_and_requested_walks_are_free(void **state)
{
    (void)state;
    visits.walked = 100000;
    visits_forgive();
    {
        VISITS_ARE_FREE();
        visits.walked += 100000;
    }
    assert_true(visits_charge(0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(one_long_walk_is_refused, pay_all_debts),
        cmocka_unit_test_setup(a_short_walk_in_each_request_is_refused, pay_all_debts),
        cmocka_unit_test_setup(a_policy_may_search_for_each_victim_but_not_everywhere, pay_all_debts),
        cmocka_unit_test_setup(background_work_and_requested_walks_are_free, pay_all_debts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
