/* test_fingerprints.c - the ghost of fingerprints: exact if it is small, and almost exact if it is large.
 *
 * With many entries, the order is exact to 1/448 of the capacity. An entry needs 4.6 bytes at most.
 * Old entries never become valid again when the 11-bit stamps overflow. */
#include "server/evict/fingerprints.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

static const size_t fixed = 16 * 1024; /* memory of the ring of epochs */

static uint64_t hash_of(uint64_t key)
{
    uint64_t x = (key + 1) * UINT64_C(0x9E3779B97F4A7C15);

    x = (x ^ (x >> 30)) * UINT64_C(0xBF58476D1CE4E5B9);
    x = (x ^ (x >> 27)) * UINT64_C(0x94D049BB133111EB);
    return x ^ (x >> 31);
}

/* Adds keys from..to-1 of weight 1. */
static void add(struct fingerprints *p, uint64_t from, uint64_t to)
{
    for (uint64_t key = from; key < to; key++)
        fingerprints_add(p, hash_of(key), 1);
}

static uint64_t take(struct fingerprints *p, uint64_t from, uint64_t to)
{
    uint64_t found = 0;

    for (uint64_t key = from; key < to; key++)
        found += fingerprints_take(p, hash_of(key), 1);
    return found;
}

static void a_small_table_is_an_exact_fifo(void **state)
{
    (void)state;
    for (uint64_t capacity = 1; capacity < 448; capacity = capacity * 3 + 1) {
        struct fingerprints *p = fingerprints_new(capacity);

        assert_non_null(p);
        add(p, 0, 2000);
        fingerprints_check(p);
        assert_int_equal(fingerprints_weight(p), capacity);
        assert_int_equal(fingerprints_count(p), capacity);
        assert_int_equal(take(p, 0, 2000 - capacity), 0);
        assert_int_equal(take(p, 2000 - capacity, 2000), capacity);
        assert_int_equal(fingerprints_weight(p), 0);
        fingerprints_check(p);
        fingerprints_free(&p);
        assert_null(p);
    }
}

static void a_hit_makes_room_for_older_entries(void **state)
{
    struct fingerprints *p = fingerprints_new(400);

    (void)state;
    add(p, 1000, 1400); /* none of these keys have the same print */
    assert_int_equal(take(p, 1200, 1250), 50);
    assert_int_equal(take(p, 1200, 1250), 0);
    add(p, 1400, 1450);
    fingerprints_check(p);
    assert_int_equal(fingerprints_weight(p), 400);
    assert_int_equal(take(p, 1000, 1050), 50); /* the last fifty entries fit without removing others */
    fingerprints_free(&p);
}

static void a_large_table_drops_a_small_part_at_a_time(void **state)
{
    const uint64_t capacity = 1000000, added = 3000000;
    struct fingerprints *p = fingerprints_new(capacity);

    (void)state;
    add(p, 0, added);
    fingerprints_check(p);
    assert_in_range(fingerprints_weight(p), capacity - capacity / 448, capacity);
    assert_in_range(fingerprints_count(p), capacity - capacity / 100, capacity);
    /* These keys were never added. 21 bits of the hash are compared with 32 entries, so one lookup in 70,000
     * finds an entry anyway. */
    assert_in_range(take(p, added, 2 * added), 0, added / 30000);
    assert_in_range(take(p, 0, added - capacity), 0, added / 30000);
    assert_in_range(take(p, added - capacity, added), capacity - capacity / 100, capacity);
    fingerprints_free(&p);
}

static void an_entry_takes_less_than_five_bytes(void **state)
{

    (void)state;
    for (uint64_t capacity = 20000; capacity <= 300000; capacity = capacity * 4 / 3) {
        struct fingerprints *p = fingerprints_new(capacity);

        add(p, 0, capacity);
        add(p, capacity, 4 * capacity);
        assert_true(fingerprints_bytes(p) - fixed <= capacity * 46 / 10);
        fingerprints_free(&p);
    }
}

static void the_size_follows_from_the_weights(void **state)
{
    const uint32_t capacity = 64 << 20, weight = 200, entries = capacity / weight;
    struct fingerprints *p = fingerprints_new(capacity);

    (void)state;
    for (uint64_t key = 0; key < entries; key++)
        fingerprints_add(p, hash_of(key), weight);
    assert_in_range(fingerprints_count(p), entries - entries / 250, entries);
    for (uint64_t key = entries; key < 3 * entries; key++)
        fingerprints_add(p, hash_of(key), weight);
    fingerprints_check(p);
    assert_in_range(fingerprints_count(p), entries - entries / 250, entries);
    assert_true(fingerprints_bytes(p) <= entries * 46 / 10 + fixed);
    fingerprints_free(&p);
}

static void removed_entries_do_not_come_back(void **state)
{
    struct fingerprints *p = fingerprints_new(100);
    unsigned found = 0;

    (void)state;
    /* Each epoch has one entry. The table is large enough to keep outdated entries for a long time. */
    add(p, 0, 300);
    for (uint64_t key = 300; key < 400000; key++) {
        fingerprints_add(p, hash_of(key), 1);
        found += fingerprints_take(p, hash_of(key % 97), 1);
        if (key % 1000 == 0)
            assert_in_range(fingerprints_count(p), 95, 100);
    }
    assert_in_range(found, 0, 60); /* about 20 of the other keys have the same print */
    fingerprints_check(p);
    fingerprints_free(&p);
}

static void the_table_shrinks_with_its_capacity(void **state)
{
    struct fingerprints *p = fingerprints_new(1000000);
    size_t before;

    (void)state;
    add(p, 0, 1001000);
    before = fingerprints_bytes(p);
    fingerprints_set_capacity(p, 600000);
    fingerprints_check(p);
    assert_in_range(fingerprints_weight(p), 597000, 600000);
    assert_in_range(fingerprints_bytes(p), before / 2, before);
    assert_in_range(take(p, 401000, 1001000), 595000, 600000);
    fingerprints_set_capacity(p, 0);
    assert_int_equal(fingerprints_weight(p), 0);
    assert_true(fingerprints_bytes(p) < 32 * 1024 + 512);
    fingerprints_add(p, hash_of(1), 1);
    assert_false(fingerprints_take(p, hash_of(1), 1));
    fingerprints_check(p);
    fingerprints_set_capacity(p, 1000);
    add(p, 0, 2000);
    fingerprints_check(p);
    assert_in_range(take(p, 0, 2000), 995, 1000);
    fingerprints_free(&p);
}

/* The capacity shrinks slightly many times per second, for example because clients need memory for their
 * buffers. */
static void the_table_shrinks_in_small_steps(void **state)
{
    struct fingerprints *p = fingerprints_new(1000000);
    size_t before;

    (void)state;
    add(p, 0, 1000000);
    before = fingerprints_bytes(p);
    for (uint64_t capacity = 1000000; capacity > 100000; capacity -= 100) {
        fingerprints_set_capacity(p, capacity);
        fingerprints_add(p, hash_of(capacity), 1);
    }
    fingerprints_check(p);
    add(p, 2000000, 2200000);
    fingerprints_check(p);
    assert_true(fingerprints_bytes(p) < before / 2);
    assert_in_range(take(p, 2000000, 2200000), 99000, 100100);
    fingerprints_free(&p);
}

static void weights_can_change_after_the_eviction(void **state)
{
    struct fingerprints *p = fingerprints_new(1000);

    (void)state;
    fingerprints_add(p, hash_of(1), 10);
    fingerprints_add(p, hash_of(2), 10);
    assert_true(
        fingerprints_take(p, hash_of(1), 500)); /* this only subtracts the weight with which it was added */
    assert_int_equal(fingerprints_weight(p), 10);
    fingerprints_add(p, hash_of(3), 2000); /* larger than the capacity, so it is not remembered */
    assert_false(fingerprints_take(p, hash_of(3), 2000));
    assert_true(fingerprints_take(p, hash_of(2), 10));
    fingerprints_check(p);
    fingerprints_free(&p);
}

/* All keys belong to the same two buckets. */
static void a_bad_hash_loses_entries_but_needs_no_more_memory(void **state)
{
    struct fingerprints *p = fingerprints_new(100000);

    (void)state;
    for (uint32_t i = 0; i < 100000; i++)
        fingerprints_add(p, 7, 1);
    assert_true(fingerprints_bytes(p) <= 100000 * 46 / 10 + fixed);
    fingerprints_check(p);
    fingerprints_free(&p);
}

static void tags_and_ages_survive_in_a_large_table(void **state)
{
    enum { KEYS = 100000 };
    struct fingerprints *p = prints_new_tagged(KEYS);
    unsigned right = 0;

    (void)state;
    for (uint64_t key = 0; key < KEYS; key++)
        prints_add_tagged(p, hash_of(key), 1, key % 4);
    for (uint64_t key = 0; key < KEYS; key += 2)
        (void)prints_set_tag_bits(p, hash_of(key), 4);
    for (uint64_t key = 0; key < KEYS; key++) {
        struct print print = prints_take_tagged(p, hash_of(key), 1);

        right += print.found && print.tag == (key % 4 | (key % 2 == 0 ? 4 : 0)) && print.age >= KEYS - key &&
                 print.age < KEYS - key + KEYS / 400;
    }
    assert_in_range(right, KEYS - KEYS / 500, KEYS);
    fingerprints_check(p);
    fingerprints_free(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_small_table_is_an_exact_fifo),
        cmocka_unit_test(a_hit_makes_room_for_older_entries),
        cmocka_unit_test(a_large_table_drops_a_small_part_at_a_time),
        cmocka_unit_test(an_entry_takes_less_than_five_bytes),
        cmocka_unit_test(the_size_follows_from_the_weights),
        cmocka_unit_test(removed_entries_do_not_come_back),
        cmocka_unit_test(the_table_shrinks_with_its_capacity),
        cmocka_unit_test(the_table_shrinks_in_small_steps),
        cmocka_unit_test(weights_can_change_after_the_eviction),
        cmocka_unit_test(tags_and_ages_survive_in_a_large_table),
        cmocka_unit_test(a_bad_hash_loses_entries_but_needs_no_more_memory),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
