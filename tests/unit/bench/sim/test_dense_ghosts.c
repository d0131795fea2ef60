/* test_dense_ghosts.c - the ghost lists of a compiled policy (bench/dense/) are independent of each other. */
#include "bench/dense/server/evict/ghost.h"
#include "bench/dense/server/evict/fingerprints.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

static void a_key_can_be_in_several_lists(void **state)
{
    const uint64_t key = replay_mix(5), other = replay_mix(6);
    struct replay *r = replay_being_made = replay_new(evict_type_find("fifo"), 10, 10, 1, 0);
    struct fingerprints *prints[2] = {fingerprints_new(10), fingerprints_new(10)};
    struct ghost *ghosts[2] = {ghost_new(), ghost_new()};

    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        fingerprints_add(prints[i], key, 1);
        ghost_push(ghosts[i], key, 1);
    }
    fingerprints_add(prints[0], other, 1);
    assert_false(fingerprints_take(prints[1], other, 1));
    for (unsigned i = 0; i < 2; i++) {
        assert_true(fingerprints_take(prints[i], key, 1));
        assert_true(ghost_take(ghosts[i], key));
        fingerprints_free(&prints[i]);
        ghost_free(&ghosts[i]);
    }
    replay_free(&r);
}

/* A policy passes the same hash to its ghosts and to its sketch. */
static void a_mixed_hash_leads_back_to_its_key(void **state)
{
    (void)state;
    for (uint32_t key = (1 << 28) - 1; key > 0; key = key / 8 * 7)
        assert_int_equal(replay_key_of(replay_mix(key)), key);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_can_be_in_several_lists),
        cmocka_unit_test(a_mixed_hash_leads_back_to_its_key),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
