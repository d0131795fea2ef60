/* test_load_state.c - what the table of a load's states promises. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/herd/loads/load_state.h"

static void only_writes_and_fresh_or_tolerated_values_change_a_key(void **state)
{
    (void)state;
    for (enum load_state s = 0; s < LOAD_STATES; s++) {
        bool is_stored = s == LOAD_NONE || s == LOAD_FRESH || s == LOAD_TOLERATED;
        enum load_action usual = is_stored ? VALUE_STORE : VALUE_DELETE;

        assert_int_equal(load_decide(s, CACHED_NOTHING, false), usual);
        assert_int_equal(load_decide(s, CACHED_OTHER, false), s == LOAD_SUPERSEDED ? VALUE_IGNORE : usual);
        assert_int_equal(load_decide(s, CACHED_NOTHING, true), VALUE_REJECT);
        assert_int_equal(load_decide(s, CACHED_OTHER, true), VALUE_REJECT);
    }
}

static void the_cached_bytes_are_accepted_unless_they_may_hide_a_write(void **state)
{
    (void)state;
    for (enum load_state s = 0; s < LOAD_STATES; s++) {
        assert_int_equal(load_decide(s, CACHED_SAME, false),
                         s == LOAD_HIDES_WRITE ? VALUE_DELETE : VALUE_STORE);
        assert_int_equal(load_decide(s, CACHED_SAME, true),
                         s == LOAD_HIDES_WRITE ? VALUE_REJECT : VALUE_STORE);
    }
}

static void a_forgotten_load_only_adds_a_refusal(void **state)
{
    (void)state;
    for (enum load_state s = 0; s < LOAD_STATES; s++) {
        enum load_state next = load_cases[s].if_forgotten;

        assert_true(load_is_refused(next));
        assert_int_equal(next == s, load_is_refused(s));
        assert_int_equal(load_cases[next].ends_fetch, load_cases[s].ends_fetch);
        assert_int_equal(load_cases[next].is_old, load_cases[s].is_old);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_writes_and_fresh_or_tolerated_values_change_a_key),
        cmocka_unit_test(the_cached_bytes_are_accepted_unless_they_may_hide_a_write),
        cmocka_unit_test(a_forgotten_load_only_adds_a_refusal),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
