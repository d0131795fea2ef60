/* test_tracked_keys.c - the set of tracked keys, compared with a list. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "server/push/tracked_keys.h"

enum { NAMES = 600, STEPS = 60000, PHASE = 5000 };

struct model {
    struct tracked *keys[NAMES]; /* NULL if the name is not in the set */
    uint32_t added_at[NAMES];
    uint32_t len;
};

static struct tracked *key_new(uint32_t name, uint32_t hash)
{
    struct tracked *key = calloc(1, sizeof *key + sizeof name);

    assert_non_null(key);
    key->hash = hash;
    key->len = sizeof name;
    memcpy(key->name, &name, sizeof name);
    return key;
}

static uint32_t name_of(const struct tracked *key)
{
    uint32_t name;

    memcpy(&name, key->name, sizeof name);
    return name;
}

static void assert_in_order(const struct tracked *list, const struct model *m)
{
    uint32_t len = 0;

    for (const struct tracked *key = list; key != NULL; key = key->next, len++) {
        assert_ptr_equal(m->keys[name_of(key)], key);
        assert_true(key->next == NULL || m->added_at[name_of(key)] < m->added_at[name_of(key->next)]);
    }
    assert_int_equal(len, m->len);
}

/* The set grows and shrinks in turn. */
static void compare_with_model(uint32_t (*hash_of)(uint32_t name))
{
    struct tracked_keys set = {0};
    struct tracked *list = NULL;
    struct model m = {0};
    unsigned seed = 1;

    for (uint32_t step = 0; step < STEPS + PHASE; step++) {
        uint32_t name = (uint32_t)rand_r(&seed) % NAMES;
        bool adds = (step / PHASE % 2 == 0) != (rand_r(&seed) % 50 == 0);
        struct slice bytes = {(const uint8_t *)&name, sizeof name};

        assert_ptr_equal(tracked_keys_find(&set, hash_of(name), bytes), m.keys[name]);
        if (adds && m.keys[name] == NULL) {
            m.keys[name] = key_new(name, hash_of(name));
            m.added_at[name] = step;
            m.len++;
            assert_true(tracked_keys_add(&set, m.keys[name]));
        } else if (!adds && m.keys[name] != NULL) {
            tracked_keys_remove(&set, m.keys[name]);
            free(m.keys[name]);
            m.keys[name] = NULL;
            m.len--;
        }
        assert_int_equal(set.len, m.len);
        assert_in_range(set.slots, m.len, 8 * m.len + 16);
        if (step % 100 == 0)
            assert_in_order(set.oldest, &m);
    }
    tracked_keys_move_all(&set, &list);
    assert_int_equal(set.len, 0);
    assert_null(set.oldest);
    assert_in_order(list, &m);
    for (uint32_t name = 0; name < NAMES; name++)
        free(m.keys[name]);
}

static uint32_t well_mixed(uint32_t name)
{
    return (uint32_t)(name * UINT64_C(0x9E3779B97F4A7C15) >> 32);
}

/* Many names have the same hash, one of these is 0, and their slots wrap around the end of each table. */
static uint32_t colliding(uint32_t name)
{
    return name % 40 - 20;
}

static void it_agrees_with_a_list(void **state)
{
    (void)state;
    compare_with_model(well_mixed);
}

static void it_agrees_with_a_list_if_hashes_collide(void **state)
{
    (void)state;
    compare_with_model(colliding);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_agrees_with_a_list),
        cmocka_unit_test(it_agrees_with_a_list_if_hashes_collide),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
