/* test_dense_ghosts.c - the ghost lists of a compiled policy (bench/dense/) are independent of each other. */
#include "bench/dense/server/evict/ghost.h"
#include "bench/dense/server/evict/fingerprints.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

static void a_key_can_be_in_several_lists(void **state)
{
    enum { KEY = 5, OTHER = 6 };
    struct replay *r = replay_being_made = replay_new(evict_type_find("fifo"), 10, 10, 1, 0);
    struct fingerprints *prints[2] = {fingerprints_new(10), fingerprints_new(10)};
    struct ghost *ghosts[2] = {ghost_new(), ghost_new()};

    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        fingerprints_add(prints[i], KEY, 1);
        ghost_push(ghosts[i], KEY, 1);
    }
    fingerprints_add(prints[0], OTHER, 1);
    assert_false(fingerprints_take(prints[1], OTHER, 1));
    for (unsigned i = 0; i < 2; i++) {
        assert_true(fingerprints_take(prints[i], KEY, 1));
        assert_true(ghost_take(ghosts[i], KEY));
        fingerprints_free(&prints[i]);
        ghost_free(&ghosts[i]);
    }
    replay_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_can_be_in_several_lists),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
