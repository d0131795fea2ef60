/* test_plain_copies.c - the values that are read most often get the memory, and no reader gets an outdated
 * copy. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "server/store/packing/plain_copies.h"

enum { PLAIN_BYTES = 20000, LIMIT = 50 * PLAIN_BYTES };

static _Atomic uint64_t total;

struct version {
    unsigned key, number, dictionary;
};

struct value {
    char packed_bytes[32], plain[PLAIN_BYTES];
    struct packed_value packed;
};

static void make_value(struct value *v, struct version of)
{
    snprintf(v->packed_bytes, sizeof v->packed_bytes, "packed %u", of.number);
    memset(v->plain, 'a' + (int)(of.key % 26), sizeof v->plain);
    snprintf(v->plain, sizeof v->plain, "version %u by dictionary %u", of.number, of.dictionary);
    v->packed = (struct packed_value){.key_hash = (of.key + 1) * UINT64_C(0xd6e8feb86659fd93) >> 3,
                                      .dictionary = of.dictionary,
                                      .bytes = slice_of(v->packed_bytes)};
}

/* Reads a value as a worker does. Returns true if it did not have to unpack it. */
static bool read_value(struct plain_copies *copies, struct version of)
{
    struct plain_copy copy;
    struct value v;
    bool is_wanted;

    make_value(&v, of);
    if ((copy = plain_copies_find(copies, &v.packed, &is_wanted)).blob == NULL) {
        if (is_wanted)
            plain_copies_add(copies, &v.packed, (struct slice){(const uint8_t *)v.plain, PLAIN_BYTES});
        return false;
    }
    assert_int_equal(copy.value.len, PLAIN_BYTES);
    assert_int_equal(memcmp(copy.value.data, v.plain, PLAIN_BYTES), 0);
    blob_unpin(&copy.blob);
    return true;
}

static bool read_key(struct plain_copies *copies, unsigned key)
{
    return read_value(copies, (struct version){.key = key});
}

static void make_copy(struct plain_copies *copies, unsigned key)
{
    assert_false(read_key(copies, key));
    assert_false(read_key(copies, key));
    assert_true(read_key(copies, key));
}

static int set_up(void **state)
{
    assert_non_null(*state = plain_copies_new(&total));
    plain_copies_round(*state, LIMIT);
    return 0;
}

static int tear_down(void **state)
{
    plain_copies_free((struct plain_copies **)state);
    return total != 0 || blob_bytes_total() != 0;
}

static void rare_values_do_not_replace_popular_ones(void **state)
{
    unsigned known = 0;

    for (unsigned i = 0; i < 4000; i++) {
        for (unsigned k = 0; k < 3; k++)
            (void)read_key(*state, 100 + (3 * i + k) % 3000);
        known += read_key(*state, i % 30);
        assert_in_range(total, 0, LIMIT);
    }
    assert_in_range(known, 3800, 4000);
}

static void another_value_or_dictionary_replaces_the_copy(void **state)
{
    const struct version later[] = {{.key = 7, .number = 1}, {.key = 7, .number = 1, .dictionary = 1}};

    make_copy(*state, 7);
    for (unsigned i = 0; i < 2; i++) {
        assert_false(read_value(*state, later[i]));
        assert_true(read_value(*state, later[i]));
        assert_in_range(total, PLAIN_BYTES, 2 * PLAIN_BYTES - 1);
    }
}

static void idle_copies_are_dropped(void **state)
{
    make_copy(*state, 1);
    make_copy(*state, 2);
    for (unsigned i = 0; i <= PLAIN_COPIES_IDLE_ROUNDS; i++) {
        plain_copies_round(*state, LIMIT);
        assert_true(read_key(*state, 1));
    }
    assert_false(read_key(*state, 2));
}

static void a_lower_limit_leaves_pinned_bytes_intact(void **state)
{
    struct plain_copy copy;
    struct value v;
    bool is_wanted;

    for (unsigned key = 0; key < 40; key++)
        make_copy(*state, key);
    make_value(&v, (struct version){.key = 3});
    copy = plain_copies_find(*state, &v.packed, &is_wanted);
    plain_copies_round(*state, 0);
    assert_int_equal(total, 0);
    for (unsigned i = 0; i < 3; i++)
        assert_false(read_key(*state, 3));
    assert_int_equal(memcmp(copy.value.data, v.plain, PLAIN_BYTES), 0);
    blob_unpin(&copy.blob);
}

static void a_hot_copy_is_neither_outdated_nor_replaced(void **state)
{
    make_copy(*state, 0);
    for (unsigned key = 1; key < 200; key++) {
        for (unsigned i = 0; i < 20; i++)
            assert_true(read_key(*state, 0));
        for (unsigned i = 0; i < 2 + key / 20; i++)
            (void)read_key(*state, key);
    }
    assert_true(read_key(*state, 199));
    assert_false(read_value(*state, (struct version){.dictionary = 1}));
    assert_false(read_value(*state, (struct version){.number = 1, .dictionary = 1}));
}

static void *read_and_replace(void *copies)
{
    for (unsigned i = 0; i < 20000; i++) {
        (void)read_value(copies, (struct version){.number = i % 100 == 0});
        if (i % 1000 == 0)
            plain_copies_round(copies, LIMIT);
    }
    return NULL;
}

static void threads_read_a_hot_copy_while_it_is_replaced(void **state)
{
    pthread_t threads[3];

    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, read_and_replace, *state), 0);
    for (unsigned i = 0; i < 3; i++)
        pthread_join(threads[i], NULL);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(rare_values_do_not_replace_popular_ones),
        TEST(another_value_or_dictionary_replaces_the_copy),
        TEST(idle_copies_are_dropped),
        TEST(a_lower_limit_leaves_pinned_bytes_intact),
        TEST(a_hot_copy_is_neither_outdated_nor_replaced),
        TEST(threads_read_a_hot_copy_while_it_is_replaced),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
