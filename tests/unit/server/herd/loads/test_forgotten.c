/* test_forgotten.c - no forgotten load is missed, and other keys are not taken for deleted copies. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "server/herd/loads/forgotten.h"

enum { LONGEST_MS = 10000, STEP_MS = 100 };

static struct forgotten forgotten;
static instant now;

static int setup(void **state)
{
    (void)state;
    memset(&forgotten, 0, sizeof forgotten);
    forgotten.longest_ms = LONGEST_MS;
    now.ms = 1000000;
    return 0;
}

static uint64_t key(uint64_t number)
{
    return (number + 1) * 0x9e3779b97f4a7c15u;
}

static void forget(uint32_t number, uint32_t drops)
{
    forgotten_add(&forgotten, key(number),
                  (struct forgotten_load){forgotten_deadline(&forgotten, now), drops, false}, now);
}

static void a_load_counts_for_its_whole_time_and_not_much_longer(void **state)
{
    enum { STEPS = LONGEST_MS / STEP_MS, SLACK = STEPS / 5 };

    (void)state;
    for (uint32_t n = 0; n < 5 * STEPS; n++, now.ms += STEP_MS) {
        forget(n, n - STEPS); /* the numbers of the drops wrap around */
        for (uint32_t age = 0; age <= n; age++) {
            struct forgotten_load load = forgotten_find(&forgotten, key(n - age), true, now);

            if (age < STEPS)
                assert_true(load.until.ms != 0 && n - age - STEPS - load.drops < SLACK);
            else if (age > STEPS + SLACK)
                assert_int_equal(load.until.ms, 0);
        }
    }
}

static void a_delete_counts_only_after_the_miss(void **state)
{
    (void)state;
    forgotten_deleted(&forgotten, key(1), now);
    forget(1, 0);
    assert_false(forgotten_find(&forgotten, key(1), true, now).is_deleted);
    forgotten_deleted(&forgotten, key(1), now);
    assert_true(forgotten_find(&forgotten, key(1), false, now).is_deleted);
}

static void too_many_deletes_concern_only_keys_with_a_rule(void **state)
{
    enum { KEYS = 4 * FORGOTTEN_SETS * FORGOTTEN_WAYS };

    (void)state;
    for (uint32_t n = 0; n < KEYS; n++) {
        forget(n, 0);
        if (n < KEYS / 2)
            forgotten_deleted(&forgotten, key(n), now);
    }
    for (uint32_t n = 0; n < KEYS; n++)
        assert_int_equal(forgotten_find(&forgotten, key(n), n < KEYS / 2, now).is_deleted, n < KEYS / 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_load_counts_for_its_whole_time_and_not_much_longer, setup),
        cmocka_unit_test_setup(a_delete_counts_only_after_the_miss, setup),
        cmocka_unit_test_setup(too_many_deletes_concern_only_keys_with_a_rule, setup),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
