/* test_fill_profiles.c - for which prefixes it pays to wait. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "server/herd/loads/fetching.h"
#include "server/herd/fill_profiles.h"

static struct fill_profiles *fill_profiles;
static instant now;

static struct prefix prefix(const char *name)
{
    return prefix_of(slice_of(name), 7);
}

static int setup(void **state)
{
    (void)state;
    fill_profiles = fill_profiles_new();
    now = (instant){1000000};
    return fill_profiles == NULL;
}

static int teardown(void **state)
{
    (void)state;
    fill_profiles_free(&fill_profiles);
    return 0;
}

static struct fill_profile fill_profile(const char *name)
{
    return fill_profiles_of(fill_profiles, prefix(name), now);
}

static void misses(const char *name, unsigned times)
{
    while (times-- > 0) {
        fill_profiles_sent(fill_profiles, prefix(name), false, now);
        now.ms += 50;
    }
}

static void fills_with(const char *name, struct fill_sample value)
{
    value.answers = 1;
    fill_profiles_filled(fill_profiles, prefix(name), &value);
}

static void fills(const char *name, unsigned times)
{
    while (times-- > 0)
        fills_with(name, (struct fill_sample){.took = {40}, .unmatched = true, .measures = true});
}

static void kinds_are_filled_if_values_follow_their_misses(void **state)
{
    (void)state;
    assert_false(fill_profile("page:1").filled || fill_profile("page:1").rarely);
    misses("page:1", 3);
    fills("page:1", 2);
    assert_false(fill_profile("page:2").filled);
    fills("page:1", 1);
    assert_true(fill_profile("page:2").filled);
    assert_int_equal(fill_profile("page:2").took_ms, 40);
    assert_false(fill_profile("user:2").filled);
}

/* A third of the misses may go without a value, for example because clients crash. */
static void two_thirds_of_the_misses_must_be_filled(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 50; i++) {
        misses("page:1", 10);
        fills("page:1", 7);
        misses("order:1", 10);
        fills("order:1", 6);
    }
    assert_true(fill_profile("page:1").filled);
    assert_true(fill_profile("order:1").rarely && !fill_profile("order:1").filled);
}

/* If many clients query the database at once, all become slow. Otherwise one crowd would cause the next. */
static void only_the_first_value_counts_as_the_time_of_a_fetch(void **state)
{
    (void)state;
    fills("page:1", 1);
    for (unsigned i = 0; i < 100; i++)
        fills_with("page:1", (struct fill_sample){.took = {900}});
    assert_int_equal(fill_profile("page:2").took_ms, 40);
}

static void one_slow_query_is_soon_forgotten(void **state)
{
    (void)state;
    fills_with("page:1", (struct fill_sample){.took = {700}, .measures = true});
    fills("page:1", 2);
    assert_in_range(fill_profile("page:2").took_ms, 40, 250);
    fills_with("page:1", (struct fill_sample){.took = {2000}, .measures = true});
    assert_true(fill_profile("page:2").took_ms < 400);
}

/* Otherwise waits would make loads look slow, and slow loads would make waits longer. */
static void a_time_that_may_include_a_wait_counts_little(void **state)
{
    (void)state;
    fills("page:1", 3);
    fills_with("page:1", (struct fill_sample){.took = {900}, .measures = true, .includes_wait = true});
    assert_in_range(fill_profile("page:2").took_ms, 40, 51);
}

static void keys_that_are_never_stored_are_rarely_filled(void **state)
{
    (void)state;
    fills("flag:1", 8);
    misses("flag:1", 100);
    assert_true(fill_profile("flag:1").rarely);
    assert_false(fill_profile("flag:1").filled);
}

/* Misses of the last moments do not count, because their values may still come. */
static void young_misses_do_not_count(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 20; i++) {
        misses("page:1", 1);
        fills("page:1", 1);
    }
    for (unsigned i = 0; i < 200; i++)
        fill_profiles_sent(fill_profiles, prefix("page:1"), false, now);
    assert_true(fill_profile("page:1").filled);
}

/* A flag that nobody sets is not worth following. But a dead link must not end the protection of all pages.
 */
static void misses_of_the_same_key_count_only_until_there_is_a_value(void **state)
{
    (void)state;
    misses("page:404", FETCHING_COUNTED);
    for (unsigned i = 0; i < 100; i++, now.ms += 10)
        fill_profiles_sent(fill_profiles, prefix("page:404"), true, now);
    assert_true(fill_profile("page:1").rarely);
    fills("page:1", 3);
    assert_true(fill_profile("page:1").filled);
}

static void a_kind_with_many_misses_asks_for_a_sample(void **state)
{
    unsigned noted = 0;

    (void)state;
    for (unsigned i = 0; i < 300000; i++, now.ms += i % 100 == 0) {
        if (!fill_profile("page:1").busy) {
            fill_profiles_sent(fill_profiles, prefix("page:1"), false, now);
            noted++;
        }
    }
    assert_in_range(noted, 100, 1000);
    assert_false(fill_profile("user:1").busy);
}

/* Thousands of misses are judged at once. */
static void busy_kinds_stay_filled(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 20000; i++) {
        fill_profiles_sent(fill_profiles, prefix("page:1"), false, now);
        fills("page:1", 1);
        now.ms += i % 2;
        assert_true(i < 5 || fill_profile("page:1").filled);
    }
}

static void waste_waits(const char *name, unsigned times)
{
    while (times-- > 0) {
        fill_profiles_wasted_wait(fill_profiles, prefix(name), now);
        fill_profiles_wasted_wait(fill_profiles, prefix(name), now); /* those at the same time count once */
        now.ms += 300;
    }
}

/* Some programs miss a key, lock it, and read it again, each over any connection of a pool. */
static void clients_that_wait_in_vain_stop_waiting(void **state)
{
    (void)state;
    fills("page:1", 5);
    waste_waits("page:1", 3);
    assert_false(fill_profile("page:1").wasted_wait);
    fills_with("page:1", (struct fill_sample){.took = {40}, .measures = true, .gains = true});
    waste_waits("page:1", 1);
    assert_false(fill_profile("page:1").wasted_wait); /* a wait that was of use makes up for one */
    waste_waits("page:1", 1);
    assert_true(fill_profile("page:1").wasted_wait);
    fills("page:1", 1000);
    assert_true(fill_profile("page:1").wasted_wait);
    fills("page:1", 100);
    assert_false(fill_profile("page:1").wasted_wait);
}

/* Some programs miss a key, lock it, and read it again before they load it. */
static void clients_that_look_twice_do_not_wait_for_themselves(void **state)
{
    struct fill_sample value = {.took = {400}, .looked_twice = true};

    (void)state;
    fills("page:1", 5);
    fills_with("page:1", value);
    assert_false(fill_profile("page:1").looks_twice);
    fills_with("page:1", value);
    assert_true(fill_profile("page:1").looks_twice);
    fills("page:1", 2);
    assert_false(fill_profile("page:1").looks_twice);
}

/* Until a kind is known, clients may wait, but only a few times for nothing. */
static void new_kinds_are_tried(void **state)
{
    (void)state;
    waste_waits("flag:1", 1);
    assert_false(fill_profile("flag:3").wasted_wait); /* the value may only be late */
    waste_waits("flag:1", 1);
    assert_true(fill_profile("flag:3").wasted_wait);
    assert_false(fill_profile("page:1").wasted_wait);
    fills("flag:1", 3);
    assert_false(fill_profile("flag:2").wasted_wait); /* the values were late */
}

static void each_key_without_a_prefix_is_learned_separately(void **state)
{
    (void)state;
    fills("homepage", 3);
    assert_true(fill_profile("homepage").filled);
    assert_false(fill_profile("maintenance").filled);
    for (unsigned i = 0; i < 100; i++) {
        char name[16];

        snprintf(name, sizeof name, "flag%u", i);
        misses(name, 1);
    }
    assert_true(fill_profile("another").rarely); /* most of such keys are never stored */
    assert_true(fill_profile("homepage").filled);
}

/* ---- the length of leases ---- */

static const struct fill_profiles_bounds bounds = {.min_ms = 50, .max_ms = 10000, .default_ms = 1000};

static uint32_t lease(const char *name)
{
    return fill_profiles_lease_ms(fill_profiles, prefix(name), &bounds);
}

static void note(const char *name, uint32_t ms, int times)
{
    while (times-- > 0)
        fill_profiles_took(fill_profiles, prefix(name), ms, now);
}

static void the_default_applies_until_enough_fills_are_known(void **state)
{
    (void)state;
    assert_int_equal(lease("a:1"), 1000);
    note("a:1", 20, 4);
    assert_int_equal(lease("a:1"), 1000);
    note("a:1", 20, 1);
    assert_in_range(lease("a:2"), 50, 60);
    assert_int_equal(lease("b:1"), 1000);
}

static void slow_fills_count_at_once(void **state)
{
    (void)state;
    note("a:1", 3000, 1);
    assert_in_range(lease("a:1"), 4500, 5700);
}

static void a_lease_stays_within_the_limits(void **state)
{
    (void)state;
    note("quick:", 1, 100);
    note("slow:", 60000, 100);
    assert_int_equal(lease("quick:1"), 50);
    assert_int_equal(lease("slow:1"), 10000);
}

/* The lease must be long enough for nearly all fills. Only one in a hundred may take longer. */
static void a_lease_follows_the_99th_percentile(void **state)
{
    (void)state;
    note("a:", 100, 97);
    note("a:", 800, 3);
    assert_in_range(lease("a:"), 1200, 1520);
    note("b:", 100, 199);
    note("b:", 800, 1);
    assert_in_range(lease("b:"), 150, 200);
}

static void old_fills_are_forgotten(void **state)
{
    (void)state;
    note("a:", 5000, 200);
    note("a:", 100, 4000);
    assert_in_range(lease("a:"), 150, 200);
}

static void a_rare_slow_load_is_remembered_for_a_while(void **state)
{
    (void)state;
    note("a:", 2000, 1);
    note("a:", 20, 4000);
    assert_int_equal(fill_profile("a:1").slowest_ms, 2000);
    now = after(now, (span){3600 * 1000});
    note("a:", 20, 1);
    assert_int_equal(fill_profile("a:1").slowest_ms, 20);
}

static void writers_are_not_taken_for_a_pool(void **state)
{
    (void)state;
    for (int i = 0; i < 10; i++) {
        fill_profiles_unmatched(fill_profiles, prefix("a:1"), false, now);
        assert_false(fill_profile("a:2").pooled);
        fill_profiles_unmatched(fill_profiles, prefix("a:1"), true, now);
    }
    fill_profiles_unmatched(fill_profiles, prefix("a:1"), false, now);
    fill_profiles_unmatched(fill_profiles, prefix("a:1"), false, now);
    assert_true(fill_profile("a:2").pooled);
}

/* There are more prefixes than places. Those that are used often stay in the table, and others get the
 * default. */
static void the_size_of_the_table_is_limited(void **state)
{
    char name[32];

    (void)state;
    note("kept:", 100, 50);
    uint32_t kept = lease("kept:");
    for (int i = 0; i < 100000; i++) {
        snprintf(name, sizeof name, "%d:x", i);
        note(name, 2000, 1);
        if (i % 10 == 0)
            note("kept:", 100, 1);
    }
    assert_int_equal(lease("kept:"), kept);
    assert_int_equal(lease("never:"), 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(kinds_are_filled_if_values_follow_their_misses, setup, teardown),
        cmocka_unit_test_setup_teardown(two_thirds_of_the_misses_must_be_filled, setup, teardown),
        cmocka_unit_test_setup_teardown(only_the_first_value_counts_as_the_time_of_a_fetch, setup, teardown),
        cmocka_unit_test_setup_teardown(one_slow_query_is_soon_forgotten, setup, teardown),
        cmocka_unit_test_setup_teardown(a_time_that_may_include_a_wait_counts_little, setup, teardown),
        cmocka_unit_test_setup_teardown(keys_that_are_never_stored_are_rarely_filled, setup, teardown),
        cmocka_unit_test_setup_teardown(young_misses_do_not_count, setup, teardown),
        cmocka_unit_test_setup_teardown(misses_of_the_same_key_count_only_until_there_is_a_value, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_kind_with_many_misses_asks_for_a_sample, setup, teardown),
        cmocka_unit_test_setup_teardown(busy_kinds_stay_filled, setup, teardown),
        cmocka_unit_test_setup_teardown(clients_that_wait_in_vain_stop_waiting, setup, teardown),
        cmocka_unit_test_setup_teardown(clients_that_look_twice_do_not_wait_for_themselves, setup, teardown),
        cmocka_unit_test_setup_teardown(new_kinds_are_tried, setup, teardown),
        cmocka_unit_test_setup_teardown(each_key_without_a_prefix_is_learned_separately, setup, teardown),
        cmocka_unit_test_setup_teardown(the_default_applies_until_enough_fills_are_known, setup, teardown),
        cmocka_unit_test_setup_teardown(slow_fills_count_at_once, setup, teardown),
        cmocka_unit_test_setup_teardown(a_lease_stays_within_the_limits, setup, teardown),
        cmocka_unit_test_setup_teardown(a_lease_follows_the_99th_percentile, setup, teardown),
        cmocka_unit_test_setup_teardown(old_fills_are_forgotten, setup, teardown),
        cmocka_unit_test_setup_teardown(a_rare_slow_load_is_remembered_for_a_while, setup, teardown),
        cmocka_unit_test_setup_teardown(writers_are_not_taken_for_a_pool, setup, teardown),
        cmocka_unit_test_setup_teardown(the_size_of_the_table_is_limited, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
