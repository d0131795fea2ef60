/* test_groups.c - which drops of groups all nodes know, and until when clients that accept old values can
 * still read dropped ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/groups/groups.h"

enum { ANNA = 7, BERT = 8 }; /* identify two drops on all nodes */

static struct groups *groups;

static int begin(void **state)
{
    (void)state;
    groups = groups_new(5, 128 << 20);
    return groups == NULL;
}

static int end(void **state)
{
    (void)state;
    groups_check(groups);
    groups_free(&groups);
    return 0;
}

static uint64_t drop_by(uint64_t who, const char *prefix)
{
    struct slice name = slice_of(prefix);

    return groups_drop(groups, &(struct group_drop){.names = &name, .len = 1, .begun_by = who});
}

static bool is_open_at(uint64_t settled, const char *key)
{
    return groups_open_at(groups, &(struct grouped){.key = slice_of(key)}, settled);
}

static bool is_open(const char *key)
{
    return is_open_at(groups_settled(groups), key);
}

static void a_drop_stays_open_until_its_node_settles_it(void **state)
{
    uint64_t before = groups_settled(groups);

    (void)state;
    assert_false(is_open("a:1"));
    drop_by(ANNA, "a:");
    assert_true(is_open("a:1"));
    assert_false(is_open("b:1"));
    groups_settle(groups, BERT);
    assert_true(is_open("a:1"));
    groups_settle(groups, ANNA);
    assert_false(is_open("a:1"));
    /* A request from before the drop may get an older item. */
    assert_true(is_open_at(before, "a:1"));
}

static void a_drop_without_other_nodes_is_settled_at_once(void **state)
{
    uint64_t before = groups_settled(groups);

    (void)state;
    drop_by(0, "a:");
    assert_false(is_open("a:1"));
    assert_true(is_open_at(before, "a:1"));
}

/* The nodes may learn about two drops in different orders. */
static void a_group_that_two_nodes_drop_is_settled_by_both(void **state)
{
    (void)state;
    drop_by(ANNA, "a:");
    drop_by(BERT, "a:");
    drop_by(ANNA,
            "a:"); /* the same drop again, because the nodes did not agree about the members of the cluster */
    groups_settle(groups, ANNA);
    assert_true(is_open("a:1"));
    groups_settle(groups, BERT);
    assert_false(is_open("a:1"));
    drop_by(BERT, "a:");
    assert_true(is_open("a:1"));
}

static void a_drop_that_is_never_settled_ends_with_its_entry(void **state)
{
    uint64_t number = drop_by(ANNA, "a:");

    (void)state;
    assert_false(groups_forget(groups, (struct groups_swept){.number = number}, (instant){1}));
    assert_false(groups_have(groups, GROUP_PREFIX));
    assert_false(is_open("a:1"));
    drop_by(BERT, "a:");
    groups_settle(groups, BERT);
    assert_false(is_open("a:1"));
}

/* In a large cache, an entry stays until a slow walk has ended. Items that move must not be lost for so long.
 */
static void a_drop_that_is_never_settled_is_open_only_for_its_time(void **state)
{
    struct slice name = slice_of("a:");

    (void)state;
    groups_drop(groups, &(struct group_drop){.names = &name, .len = 1, .begun_by = ANNA, .keep = {6000}});
    groups_forget(groups, (struct groups_swept){0}, (instant){5999});
    assert_true(is_open("a:1"));
    groups_forget(groups, (struct groups_swept){0}, (instant){6000});
    assert_false(is_open("a:1"));
    assert_int_equal(groups_last(groups, &(struct grouped){.key = slice_of("a:1")}), 1);
}

/* If too many drops are open, the next one is refused. None of them counts as settled too early or too late.
 */
static void open_drops_are_limited(void **state)
{
    uint64_t who = 1;

    (void)state;
    while (drop_by(who, "a:") != 0)
        who++;
    assert_int_equal(who, GROUPS_PER_DROP_MAX + 1);
    while (--who > 0) {
        assert_true(is_open("a:1"));
        groups_settle(groups, who);
    }
    assert_false(is_open("a:1"));
}

static uint64_t drop_numbered(unsigned n, bool is_hidden, instant keep)
{
    char text[32];
    struct slice name = {(uint8_t *)text, (size_t)sprintf(text, "%u:", n)};

    return groups_drop(groups,
                       &(struct group_drop){
                           .db = is_hidden, .is_hidden = is_hidden, .names = &name, .len = 1, .keep = keep});
}

static uint64_t last_of_numbered(unsigned n, bool is_hidden)
{
    char text[32];

    sprintf(text, "%u:key", n);
    return groups_last(groups, &(struct grouped){.db = is_hidden, .key = slice_of(text)});
}

static void forget_up_to(uint64_t number, instant now)
{
    while (groups_forget(groups, (struct groups_swept){.number = number}, now))
        ;
}

/* A cluster keeps each name for 6 s. */
static void a_node_of_128_mb_takes_10000_groups_a_second(void **state)
{
    enum { EACH_SECOND = 10000, SECONDS = 10 };

    (void)state;
    groups_set_memory(groups, 128 << 20);
    for (unsigned n = 0; n < SECONDS * EACH_SECOND; n++) {
        instant now = {n * 1000 / EACH_SECOND};

        assert_int_equal(drop_numbered(n, false, after(now, (span){6000})), n + 1);
        forget_up_to(n + 1, now);
        if (n >= 6 * EACH_SECOND)
            assert_int_not_equal(last_of_numbered(n - 6 * EACH_SECOND + 20, false), 0);
    }
    assert_false(groups_want_room(groups));
    assert_in_range(groups_bytes(groups), 4 << 20, 6 << 20);
    forget_up_to(UINT64_MAX, (instant){1000000});
    assert_in_range(groups_bytes(groups), 0, 256 << 10);
}

/* The option max-age keeps its drops open for as long as its limit. */
static void a_drop_that_is_kept_for_an_hour_does_not_delay_later_ones(void **state)
{
    struct slice first = slice_of("a:"), failed = slice_of("b:");

    (void)state;
    groups_drop(groups, &(struct group_drop){.names = &first, .len = 1, .begun_by = ANNA, .keep = {3600000}});
    groups_drop(groups, &(struct group_drop){.names = &failed, .len = 1, .begun_by = BERT, .keep = {6000}});
    for (unsigned n = 0; n < 3 * GROUPS_PER_DROP_MAX; n++) {
        assert_int_not_equal(drop_numbered(n, false, (instant){0}), 0);
        if (n % 1000 == 0)
            forget_up_to(UINT64_MAX, (instant){6000});
    }
    assert_true(is_open("a:1"));
    assert_false(is_open("b:1"));
    forget_up_to(UINT64_MAX, (instant){3600000});
    assert_false(groups_have(groups, GROUP_PREFIX));
}

/* A call of groups_forget() looks at a limited number of entries, so this needs several. */
static void thousands_of_such_drops_do_not_delay_later_ones(void **state)
{
    enum { LONG = 3000, CALLS = 8 };
    struct slice failed = slice_of("b:");
    char text[32];

    (void)state;
    for (unsigned n = 0; n < LONG; n++) {
        struct slice name = {(uint8_t *)text, (size_t)sprintf(text, "%u:", n)};

        groups_drop(groups,
                    &(struct group_drop){.names = &name, .len = 1, .begun_by = 100 + n, .keep = {3600000}});
    }
    groups_drop(groups, &(struct group_drop){.names = &failed, .len = 1, .begun_by = BERT, .keep = {6000}});
    assert_int_not_equal(drop_numbered(LONG, false, (instant){0}), 0);
    for (unsigned i = 0; i < CALLS; i++)
        forget_up_to(UINT64_MAX, (instant){6000});
    assert_false(is_open("b:1"));
    assert_int_equal(last_of_numbered(LONG, false), 0);
    assert_true(is_open("0:key") && is_open("2999:key"));
    for (unsigned i = 0; i < CALLS; i++)
        forget_up_to(UINT64_MAX, (instant){3600000});
    assert_false(groups_have(groups, GROUP_PREFIX));
}

static void the_table_agrees_with_a_model(void **state)
{
    enum { NAMES = 3000, STEPS = 40000 };
    static uint64_t last[2][NAMES];
    uint64_t swept = 0;
    unsigned seed = 1;

    (void)state;
    for (unsigned step = 1; step <= STEPS; step++) {
        unsigned n = (unsigned)rand_r(&seed) % NAMES, is_hidden = (unsigned)rand_r(&seed) % 2;

        assert_int_equal(last_of_numbered(n, is_hidden), last[is_hidden][n] > swept ? last[is_hidden][n] : 0);
        assert_int_equal(last[is_hidden][n] = drop_numbered(n, is_hidden, (instant){0}), step);
        if (rand_r(&seed) % 2000 == 0) {
            groups_check(groups);
            swept += (unsigned)rand_r(&seed) % (step - swept + 1);
            forget_up_to(swept, (instant){1});
        }
    }
}

static _Atomic unsigned newest; /* this group and some before it are noted */
static _Atomic bool ends;

static void *count_overlooked(void *overlooked)
{
    for (unsigned n; !ends;) {
        n = newest;
        *(unsigned *)overlooked += last_of_numbered(n - 50, false) == 0 && newest < n + 40;
    }
    return NULL;
}

static void readers_find_an_entry_while_the_table_changes(void **state)
{
    unsigned overlooked = 0;
    pthread_t reader;

    (void)state;
    for (unsigned n = 1; n <= 200000; n++) {
        assert_int_equal(drop_numbered(n, false, (instant){0}), n);
        newest = n;
        if (n == 100)
            pthread_create(&reader, NULL, count_overlooked, &overlooked);
        if (n % 100 == 0)
            forget_up_to(n - 100, (instant){1});
    }
    ends = true;
    pthread_join(reader, NULL);
    assert_int_equal(overlooked, 0);
}

static uint64_t drop_at(int64_t now_ms, uint32_t stale_ms, const char *prefix)
{
    struct slice name = slice_of(prefix);
    struct group_drop drop = {.names = &name, .len = 1, .now = {now_ms}, .stale_ms = stale_ms};

    return groups_drop(groups, &drop);
}

static int64_t stale_until(const char *key, uint64_t since)
{
    return groups_stale_until(groups, &(struct grouped){.key = slice_of(key)}, since).ms;
}

static void a_second_drop_does_not_extend_the_grace(void **state)
{
    uint64_t first, second, third;

    (void)state;
    first = drop_at(1000, 500, "a:");
    assert_int_equal(stale_until("a:1", 0), 1500);
    second = drop_at(1200, 500, "a:");
    assert_int_equal(stale_until("a:1", 0), 1500);
    assert_int_equal(stale_until("a:1", first), 1500);
    third = drop_at(1600, 500, "a:");
    assert_int_equal(stale_until("a:1", 0), 0);
    assert_int_equal(stale_until("a:1", first), 0);
    assert_int_equal(stale_until("a:1", second), 2100);
    drop_at(1700, 0, "a:");
    assert_int_equal(stale_until("a:1", third), 0);
}

static void if_an_item_has_several_groups_the_strictest_counts(void **state)
{
    (void)state;
    drop_at(1000, 500, "a:");
    drop_at(1000, 300, "a:b:");
    assert_int_equal(stale_until("a:b:1", 0), 1300);
    drop_at(1000, 0, "a:b:c");
    assert_int_equal(stale_until("a:b:c", 0), 0);
    assert_int_equal(stale_until("a:b:1", 0), 1300);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_drop_stays_open_until_its_node_settles_it, begin, end),
        cmocka_unit_test_setup_teardown(a_drop_without_other_nodes_is_settled_at_once, begin, end),
        cmocka_unit_test_setup_teardown(a_group_that_two_nodes_drop_is_settled_by_both, begin, end),
        cmocka_unit_test_setup_teardown(a_drop_that_is_never_settled_ends_with_its_entry, begin, end),
        cmocka_unit_test_setup_teardown(a_drop_that_is_never_settled_is_open_only_for_its_time, begin, end),
        cmocka_unit_test_setup_teardown(open_drops_are_limited, begin, end),
        cmocka_unit_test_setup_teardown(a_node_of_128_mb_takes_10000_groups_a_second, begin, end),
        cmocka_unit_test_setup_teardown(a_drop_that_is_kept_for_an_hour_does_not_delay_later_ones, begin,
                                        end),
        cmocka_unit_test_setup_teardown(thousands_of_such_drops_do_not_delay_later_ones, begin, end),
        cmocka_unit_test_setup_teardown(the_table_agrees_with_a_model, begin, end),
        cmocka_unit_test_setup_teardown(readers_find_an_entry_while_the_table_changes, begin, end),
        cmocka_unit_test_setup_teardown(a_second_drop_does_not_extend_the_grace, begin, end),
        cmocka_unit_test_setup_teardown(if_an_item_has_several_groups_the_strictest_counts, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
