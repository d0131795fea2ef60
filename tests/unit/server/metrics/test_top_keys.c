/* test_top_keys.c - finds the most used keys, and compares them with exact counts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "server/metrics/top_keys.h"

enum { KEYS = 20000, SHOWN = 10, TABLES = 3 };

static uint64_t rng = 7;

static uint64_t roll(void)
{
    rng ^= rng << 13;
    rng ^= rng >> 7;
    rng ^= rng << 17;
    return rng;
}

static void add(struct top_keys *table, unsigned number, uint64_t weight)
{
    char name[16];
    int len = snprintf(name, sizeof name, "key:%u", number);
    struct top_key key = {.hash = (number + 1) * UINT64_C(0x9e3779b97f4a7c15),
                          .weight = weight,
                          .db = number % 2,
                          .name = {(const uint8_t *)name, (size_t)len}};

    key.hash ^= key.hash >> 29; /* distributes the hashes as evenly as real ones */
    key.hash *= UINT64_C(0xbf58476d1ce4e5b9);
    top_keys_add(table, &key);
}

static unsigned number_of(const struct top_key *key)
{
    char text[16] = "";

    memcpy(text, key->name.data, key->name.len);
    return (unsigned)strtoul(text + strlen("key:"), NULL, 10);
}

/* All threads use key n about 1 / (n + 1) times as often as key 0. */
static void the_keys_with_the_highest_sums_are_found(void **state)
{
    static uint64_t exact[KEYS];
    struct top_keys *tables[TABLES + 1] = {NULL}; /* one worker has no table yet */
    struct top_key top[SHOWN];
    uint64_t total = 0;

    (void)state;
    for (unsigned t = 0; t < TABLES; t++)
        assert_non_null(tables[t] = top_keys_new(8 * SHOWN));
    for (unsigned i = 0; i < 300000; i++) {
        unsigned range = 1u << roll() % 15, number = (unsigned)(roll() % range) % KEYS;
        uint64_t weight = 1 + roll() % 3;

        add(tables[roll() % TABLES], number, weight);
        exact[number] += weight;
        total += weight;
    }
    assert_int_equal(top_keys_merge(tables, TABLES + 1, top, SHOWN), SHOWN);
    for (unsigned i = 0; i < SHOWN; i++) {
        unsigned number = number_of(&top[i]);

        assert_int_equal(top[i].db, number % 2);
        assert_true(top[i].weight >= exact[number]);
        assert_true(top[i].weight - exact[number] <= total / 1000);
        assert_true(i == 0 || top[i].weight <= top[i - 1].weight);
    }
    assert_int_equal(number_of(&top[0]), 0);
    for (unsigned t = 0; t < TABLES; t++)
        top_keys_free(&tables[t]);
}

static void a_late_key_with_a_high_sum_gets_a_place(void **state)
{
    struct top_keys *table = top_keys_new(4);
    struct top_key top[4];

    (void)state;
    for (unsigned i = 0; i < 100; i++)
        add(table, i, 1);
    add(table, 500, 50);
    assert_int_equal(top_keys_merge(&table, 1, top, 4), 4);
    assert_int_equal(number_of(&top[0]), 500);
    assert_int_equal(top[0].weight, 50);
    top_keys_clear(table);
    assert_int_equal(top_keys_merge(&table, 1, top, 4), 0);
    add(table, 3, 2);
    assert_int_equal(top_keys_merge(&table, 1, top, 4), 1);
    assert_int_equal(top[0].weight, 2);
    top_keys_free(&table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_keys_with_the_highest_sums_are_found),
        cmocka_unit_test(a_late_key_with_a_high_sum_gets_a_place),
    };

    return cmocka_run_group_tests_name("top_keys", tests, NULL, NULL);
}
