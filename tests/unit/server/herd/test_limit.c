/* test_limit.c - places for fetches, the waiting list, and the limit that `fetches auto` finds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/herd/limit.h"

static const span lease = {1000};
static instant now = {5000};

static bool take(struct limit *l, uint64_t key, int64_t ms, bool learned)
{
    return limit_take(l, &(struct limited_fetch){key, key + 1000, false}, after(now, (span){ms}), lease,
                      learned);
}

static bool leave(struct limit *l, uint64_t key, uint32_t took_ms)
{
    return limit_leave(l, &(struct limited_fetch){key, key + 1000, false}, false, took_ms);
}

static int fresh(void **state)
{
    *state = limit_new();
    return *state == NULL;
}

static int done(void **state)
{
    struct limit *l = *state;

    limit_free(&l);
    return 0;
}

static void places_end_by_fills_and_by_time(void **state)
{
    struct limit *l = *state;

    limit_set(l, 2);
    assert_true(take(l, 1, 0, true));
    assert_true(take(l, 2, 0, true));
    assert_false(take(l, 3, 0, true));
    assert_true(take(l, 2, 0, true)); /* this key already has a place */
    assert_true(leave(l, 1, 20));
    assert_false(leave(l, 1, 20));
    assert_true(take(l, 3, 0, true));
    assert_false(take(l, 4, 0, true));
    /* Now the limit has learned that fetches take 20 ms, so a place no longer lasts for a whole second. */
    assert_false(take(l, 4, 70, true));
    assert_true(take(l, 4, 90, true));
    leave(l, 2, 0);
    assert_true(take(l, 5, 90, false)); /* but it does if the rule sets the length of the lease */
    assert_true(take(l, 6, 1080, true));
    assert_false(take(l, 7, 1080, true));
}

static void a_fetch_may_be_of_several_keys_or_stored_by_another(void **state)
{
    struct limit *l = *state;

    limit_set(l, 2);
    assert_true(limit_take(l, &(struct limited_fetch){1, 50, true}, now, lease, false));
    assert_true(limit_take(l, &(struct limited_fetch){2, 60, false}, now, lease, false));
    assert_false(limit_leave(l, &(struct limited_fetch){2, 70, false}, false, 0));
    assert_true(limit_leave(l, &(struct limited_fetch){2, 70, false}, true, 0));
    /* Ends the fetch of one of the other keys. */
    assert_true(limit_leave(l, &(struct limited_fetch){9, 50, false}, false, 0));
    assert_int_equal(limit_stats(l, now).taken, 0);
    assert_true(limit_take(l, &(struct limited_fetch){1, 50, false}, now, lease, false));
    assert_true(limit_take(l, &(struct limited_fetch){2, 50, false}, now, lease, false));
    assert_int_equal(limit_leave_all(l, 50), 2);
}

static void each_node_has_its_part_of_the_limit(void **state)
{
    struct limit *l = *state;

    limit_set(l, 10);
    assert_int_equal(limit_stats(l, now).places, 10);
    limit_share(l, 0, 16384 / 3);
    assert_int_equal(limit_stats(l, now).places, 3);
    limit_share(l, 5, 6);
    assert_int_equal(limit_stats(l, now).places, 1);
}

static void the_parts_of_all_nodes_add_up_to_the_limit(void **state)
{
    /* Three nodes with about a third of the keys each. */
    static const unsigned ends[] = {5400, 10900, 16384};
    struct limit *l = *state;

    for (uint32_t most = 3; most < 100; most++) {
        uint32_t all = 0;

        limit_set(l, most);
        for (unsigned i = 0; i < 3; i++) {
            limit_share(l, i > 0 ? ends[i - 1] : 0, ends[i]);
            all += limit_stats(l, now).places;
        }
        assert_int_equal(all, most);
    }
}

/* Key n has n waiting requests. For keys above 100, the requests have gone. */
static uint32_t waiting(void *arg, uint64_t key, uint8_t db)
{
    (void)arg;
    (void)db;
    return key <= 100 ? (uint32_t)key : 0;
}

static void most_wanted_keys_go_first(void **state)
{
    struct limit *l = *state;
    uint64_t key, sum = 0;
    uint8_t db;

    limit_set(l, 1);
    /* There is a free place, so try again at once. */
    assert_int_equal(limit_enqueue(l, 7, 3, now).ms, now.ms);
    assert_true(take(l, 1, 0, true));
    for (uint64_t k = 5; k > 0; k--)
        assert_int_equal(limit_enqueue(l, k, 3, now).ms, 0);
    assert_int_equal(limit_enqueue(l, 500, 3, now).ms, 0);
    assert_false(limit_next(l, now, waiting, NULL, &key, &db));
    leave(l, 1, 0);
    for (uint64_t k = 5; k > 0; k--) {
        assert_true(limit_next(l, now, waiting, NULL, &key, &db));
        assert_int_equal(key, k);
        assert_int_equal(db, 3);
    }
    assert_false(limit_next(l, now, waiting, NULL, &key, &db));

    /* In a long list, only random keys are compared. The result is still far above the middle. */
    assert_true(take(l, 1, 0, true));
    for (unsigned i = 0; i < 1000; i++)
        limit_enqueue(l, 1 + i % 100, 0, now);
    leave(l, 1, 0);
    for (unsigned i = 0; i < 50; i++) {
        assert_true(limit_next(l, now, waiting, NULL, &key, &db));
        sum += key;
    }
    assert_true(sum / 50 > 85);
}

/* Simulates an origin that answers 20 requests at the same time in 10 ms, and lets the others wait. */
static uint32_t origin_ms(uint32_t fetches)
{
    return fetches <= 20 ? 10 : 10 * fetches / 20;
}

static void an_automatic_limit_finds_the_right_value(void **state)
{
    struct limit *l = *state;
    uint32_t places = 0, most = 0;

    limit_set(l, LIMIT_AUTO);
    for (unsigned round = 0; round < 3000; round++) {
        places = limit_stats(l, now).places;
        for (uint64_t k = 0; k <= places; k++) /* one more than there are places */
            take(l, k, 0, true);
        for (uint64_t k = 0; k < places; k++)
            leave(l, k, origin_ms(places));
        now = after(now, (span){origin_ms(places)});
        if (round > 300 && places > most)
            most = places;
    }
    assert_in_range(places, 15, 50);
    assert_in_range(most, 20, 60);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(places_end_by_fills_and_by_time, fresh, done),
        cmocka_unit_test_setup_teardown(a_fetch_may_be_of_several_keys_or_stored_by_another, fresh, done),
        cmocka_unit_test_setup_teardown(each_node_has_its_part_of_the_limit, fresh, done),
        cmocka_unit_test_setup_teardown(the_parts_of_all_nodes_add_up_to_the_limit, fresh, done),
        cmocka_unit_test_setup_teardown(most_wanted_keys_go_first, fresh, done),
        cmocka_unit_test_setup_teardown(an_automatic_limit_finds_the_right_value, fresh, done),
    };

    return cmocka_run_group_tests_name("limit", tests, NULL, NULL);
}
