/* test_recent_keys.c - which keys the table remembers when several of them compete for its places. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/base/recent_keys.h"

static struct recent_keys recent;

/* All these keys have the same lower bits, which choose the places. */
static uint64_t rival(uint64_t n)
{
    return n << RECENT_TIME_BITS | 5820;
}

static bool has(uint64_t key)
{
    return recent_keys_has(&recent, key, (instant){1000}, (span){1000});
}

static int clear(void **state)
{
    (void)state;
    recent = (struct recent_keys){0};
    return 0;
}

static void keys_of_one_millisecond_do_not_replace_each_other(void **state)
{
    (void)state;
    for (uint64_t n = 0; n < 4; n++)
        recent_keys_note(&recent, rival(n), (instant){100});
    for (uint64_t n = 0; n < 4; n++)
        assert_true(has(rival(n)));
    assert_false(has(rival(4)));
}

static void a_new_key_replaces_the_one_that_was_noted_longest_ago(void **state)
{
    (void)state;
    for (int n = 1; n <= 4; n++)
        recent_keys_note(&recent, rival((uint64_t)n), (instant){100 + n});
    recent_keys_note(&recent, rival(1), (instant){200});
    recent_keys_note(&recent, rival(5), (instant){201});
    for (uint64_t n = 1; n <= 5; n++)
        assert_int_equal(has(rival(n)), n != 2);
    assert_true(recent_keys_has(&recent, rival(1), (instant){210}, (span){11}));
    assert_false(recent_keys_has(&recent, rival(1), (instant){210}, (span){10}));
}

static void a_removal_spares_other_keys(void **state)
{
    (void)state;
    for (uint64_t n = 1; n <= 4; n++)
        recent_keys_note(&recent, rival(n), (instant){100});
    recent_keys_remove(&recent, rival(1));
    recent_keys_note(&recent, rival(2), (instant){101}); /* must not take the free place as well */
    recent_keys_remove(&recent, rival(2));
    recent_keys_note(&recent, rival(5), (instant){102});
    recent_keys_note(&recent, rival(6), (instant){102});
    recent_keys_remove(&recent, rival(7));
    for (uint64_t n = 1; n <= 6; n++)
        assert_int_equal(has(rival(n)), n > 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(keys_of_one_millisecond_do_not_replace_each_other, clear),
        cmocka_unit_test_setup(a_new_key_replaces_the_one_that_was_noted_longest_ago, clear),
        cmocka_unit_test_setup(a_removal_spares_other_keys, clear),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
