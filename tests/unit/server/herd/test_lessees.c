/* test_lessees.c - the table of the clients that have leases. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/herd/lessees.h"

static void add(struct lessees *t, uint64_t key, struct lessee_route route)
{
    lessees_add(t, &(struct lessee){
                       .key = key, .token = key, .route = route, .end = {(int64_t)key}, .takeover_ms = 50});
}

static void count(void *arg, const struct lessee *lessee)
{
    (void)lessee;
    ++*(unsigned *)arg;
}

static unsigned leave(struct lessees *t, struct lessee_route route)
{
    unsigned n = 0;

    lessees_leave(t, route, count, &n);
    return n;
}

static void only_clients_with_the_route_are_gone(void **state)
{
    static const char links[2];
    struct lessees *t = lessees_new();

    (void)state;
    add(t, 1, (struct lessee_route){&links[0], 7, 1});
    add(t, 2, (struct lessee_route){&links[0], 7, 2});
    add(t, 3, (struct lessee_route){&links[1], 8, 1});
    assert_int_equal(leave(t, (struct lessee_route){.connection = &links[0], .client = 1}), 1);
    assert_int_equal(lessees_takeover_ms(t, 1, 1), 50);
    assert_int_equal(lessees_takeover_ms(t, 1, 99), 0); /* another lease on this key */
    assert_int_equal(leave(t, (struct lessee_route){.node = 7}), 1);
    assert_int_equal(lessees_takeover_ms(t, 3, 3), 0);
    lessees_free(&t);
}

static void only_open_leases_displace_older_ones(void **state)
{
    struct lessees *t = lessees_new();
    struct lessee_route route = {.connection = state};

    add(t, 1, route);
    for (uint64_t key = 2; key < 3 * LESSEES_MAX; key++) {
        add(t, key, route);
        lessees_remove(t, key);
    }
    assert_int_equal(leave(t, route), 1);
    assert_int_equal(lessees_takeover_ms(t, 1, 1), 50);
    for (uint64_t key = 2; key < 3 * LESSEES_MAX; key++)
        add(t, key, route);
    assert_int_equal(leave(t, route), LESSEES_MAX);
    assert_int_equal(lessees_takeover_ms(t, 1, 1), 0);
    lessees_free(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_clients_with_the_route_are_gone),
        cmocka_unit_test(only_open_leases_displace_older_ones),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
