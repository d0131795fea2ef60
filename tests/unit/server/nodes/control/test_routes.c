/* test_routes.c - when routes_publish() returns true, no worker uses older routes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <pthread.h>
#include <unistd.h>

#include "server/nodes/control/routes.h"
#include "server/worker.h"

enum { WORKERS = 3, PUBLICATIONS = 2000, BATCHES = 2000, LOOKERS = 1 };

static struct server server;
static struct worker workers[WORKERS];
static struct worker *pointers[WORKERS];
static _Atomic bool stop;
/* no worker uses older routes than this version, according to routes_publish() */
static _Atomic uint64_t published;
static _Atomic uint64_t batches;
static _Atomic uint64_t errors;

static const struct view *one_node(void)
{
    struct view_member member = {
        .id = {.bytes = {1}}, .state = VIEW_ACTIVE, .weight = 1, .ip_bytes = 4, .zone = "", .hostname = ""};
    struct view_parts parts = {.rules = {.granules = GRANULES_MIN, .headroom = HEADROOM_DEFAULT},
                               .members = &member,
                               .member_count = 1};
    enum view_fault fault;
    const struct view *view = view_new(&parts, &fault);

    assert_non_null(view);
    return view;
}

static int set_up(void **state)
{
    (void)state;
    memset(&server, 0, sizeof server);
    memset(workers, 0, sizeof workers);
    pthread_mutex_init(&server.routes_lock, NULL);
    for (unsigned i = 0; i < WORKERS; i++)
        pointers[i] = &workers[i];
    server.workers = pointers;
    server.workers_len = WORKERS;
    atomic_store(&stop, false);
    atomic_store(&published, 0);
    atomic_store(&batches, 0);
    return 0;
}

static int tear_down(void **state)
{
    const struct routes *last = atomic_load(&server.routes);

    (void)state;
    for (unsigned i = 0; i < WORKERS; i++)
        routes_unpin(&workers[i].routes.routes);
    routes_unpin(&last);
    pthread_mutex_destroy(&server.routes_lock);
    return 0;
}

static struct routes *make(const struct view *view, uint16_t mark)
{
    struct routes *r = routes_new(view, 0);

    assert_non_null(r);
    for (unsigned g = 0; g < view->rules.granules; g++)
        r->holders[g] = mark;
    return r;
}

static void new_routes_contain_no_holders(void **state)
{
    const struct view *view = one_node();
    const struct routes *r = routes_new(view, 0);

    (void)state;
    assert_non_null(r);
    assert_int_equal(r->holders[0], ROUTE_NOBODY);
    assert_int_equal(r->source[GRANULES_MAX - 1], NOBODY);
    assert_int_equal(routes_granule(r, SLOTS - 1), GRANULES_MIN - 1);
    routes_unpin(&r);
    assert_null(r);
    routes_unpin(&r); /* calling it twice does no harm */
    view_check(view); /* the view still has our pin */
    view_unpin(&view);
}

static void a_batch_keeps_its_routes(void **state)
{
    const struct view *view = one_node();
    struct routes_user *user = &workers[0].routes;
    const struct routes *seen;

    (void)state;
    assert_null(routes_pin_current(&server));
    routes_enter(&server, user); /* there are no routes yet, so nothing has to wait */
    assert_null(user->routes);
    assert_int_equal(atomic_load(&user->acting_by), 0);
    routes_leave(user);

    routes_publish(&server, make(view, 1));
    routes_enter(&server, user);
    assert_int_equal(user->routes->version, 1);
    assert_int_equal(routes_holder(user->routes, 5), 1);
    routes_leave(user);
    /* this does not wait, because the worker is between two batches */
    routes_publish(&server, make(view, 2));
    assert_int_equal(routes_holder(user->routes, 5), 1);
    routes_enter(&server, user);
    assert_int_equal(user->routes->version, 2);
    assert_int_equal(routes_holder(user->routes, 5), 2);
    routes_leave(user);

    seen = routes_pin_current(&server);
    assert_ptr_equal(seen, user->routes);
    routes_publish(&server, make(view, 3));
    assert_int_equal(seen->holders[0], 2);
    routes_unpin(&seen);
    view_unpin(&view);
}

static void the_thread_does_not_wait_for_a_long_batch(void **state)
{
    const struct view *view = one_node();
    bool closed[GRANULES_MAX] = {[3] = true};
    struct routes *r = make(view, ROUTE_HERE);

    (void)state;
    assert_true(routes_publish(&server, make(view, ROUTE_HERE)));
    routes_enter(&server, &workers[1].routes);
    r->source[3] = r->source[4] = 0;
    r->all_slots = r->pulls = true;
    routes_close(r, closed);
    assert_int_equal(routes_holder(r, 3 * SLOTS / GRANULES_MIN), ROUTE_NOBODY);
    assert_int_equal(routes_holder(r, 4 * SLOTS / GRANULES_MIN), ROUTE_HERE);
    assert_int_equal(r->source[3], NOBODY);
    assert_true(r->pulls && !r->all_slots);
    assert_false(routes_publish(&server, r));
    assert_false(routes_are_followed(&server));
    routes_leave(&workers[1].routes);
    assert_true(routes_are_followed(&server));
    view_unpin(&view);
}

/* A worker that executes batches, with and without pauses between them. */
static void *work(void *arg)
{
    struct routes_user *user = &((struct worker *)arg)->routes;
    uint64_t last = 0;

    while (!atomic_load_explicit(&stop, memory_order_relaxed)) {
        uint64_t before = atomic_load(&published);

        routes_enter(&server, user);
        if (user->routes != NULL) {
            uint64_t version = user->routes->version;

            if (version < before || version < last || user->routes->holders[0] != (uint16_t)version ||
                routes_holder(user->routes, SLOTS - 1) != (uint16_t)version)
                atomic_fetch_add(&errors, 1);
            /* This is the rule to test: while a batch runs, no later version counts as published. */
            for (int i = 0; i < 20; i++)
                if (atomic_load(&published) > version)
                    atomic_fetch_add(&errors, 1);
            last = version;
        }
        routes_leave(user);
        if (atomic_fetch_add_explicit(&batches, 1, memory_order_relaxed) % 64 == 0)
            usleep(50);
    }
    return NULL;
}

/* A thread that reads the routes at any time, like INFO. */
static void *look(void *arg)
{
    (void)arg;
    while (!atomic_load_explicit(&stop, memory_order_relaxed)) {
        const struct routes *r = routes_pin_current(&server);

        if (r != NULL && routes_holder(r, 7) != (uint16_t)r->version)
            atomic_fetch_add(&errors, 1);
        routes_unpin(&r);
        usleep(20);
    }
    return NULL;
}

static void no_worker_uses_older_routes(void **state)
{
    const struct view *view = one_node();
    pthread_t threads[WORKERS + LOOKERS];

    (void)state;
    for (unsigned i = 0; i < WORKERS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, work, &workers[i]), 0);
    for (unsigned i = 0; i < LOOKERS; i++)
        assert_int_equal(pthread_create(&threads[WORKERS + i], NULL, look, NULL), 0);
    /* On a busy machine, the workers may start late. */
    for (uint64_t version = 1; version <= PUBLICATIONS || atomic_load(&batches) < BATCHES; version++) {
        if (!routes_publish(&server, make(view, (uint16_t)version))) {
            while (!routes_are_followed(&server)) /* this happens on a very busy machine */
                usleep(100);
        }
        atomic_store(&published, version);
    }
    atomic_store(&stop, true);
    for (unsigned i = 0; i < WORKERS + LOOKERS; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(atomic_load(&errors), 0);
    view_unpin(&view);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(new_routes_contain_no_holders, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_batch_keeps_its_routes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_thread_does_not_wait_for_a_long_batch, set_up, tear_down),
        cmocka_unit_test_setup_teardown(no_worker_uses_older_routes, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
