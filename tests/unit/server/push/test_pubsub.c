/* test_pubsub.c - loops over a large number of subscriptions, and cancels them, in small steps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "server/core/state.h"
#include "server/push/push.h"

enum { NAMES = 1000 };

struct rig {
    struct server *server;
    struct session session;
    struct push push;
    struct exec x;
    unsigned met[NAMES];
};

static int set_up(void **state)
{
    struct rig *r = calloc(1, sizeof *r);

    assert_non_null(r);
    r->server = aligned_alloc(64, (sizeof *r->server + 63) / 64 * 64);
    assert_non_null(r->server);
    memset(r->server, 0, sizeof *r->server);
    options_defaults(&r->server->options);
    r->server->pubsub = pubsub_new();
    r->session.push = &r->push;
    r->push.session = &r->session;
    r->x = (struct exec){.server = r->server, .session = &r->session, .options = &r->server->options};
    *state = r;
    return 0;
}

static int tear_down(void **state)
{
    struct rig *r = *state;

    pubsub_free(&r->server->pubsub); /* aborts if a subscription is left */
    options_free(&r->server->options);
    free(r->server);
    free(r);
    return 0;
}

static struct slice name_of(unsigned i, char text[16])
{
    return (struct slice){(uint8_t *)text, (size_t)snprintf(text, 16, "name:%u", i)};
}

static void subscribe_to_all(struct rig *r)
{
    char text[16];

    for (unsigned i = 0; i < NAMES; i++)
        assert_true(pubsub_subscribe(&r->x, &r->push, PUBSUB_CHANNEL, name_of(i, text)));
}

static void the_subscriptions_of_a_client_are_removed_in_steps(void **state)
{
    struct rig *r = *state;

    subscribe_to_all(r);
    assert_int_equal(pubsub_clients(r->server->pubsub), 1);
    pubsub_leave(r->server, &r->push);
    /* The client is no longer counted at once. */
    assert_int_equal(pubsub_clients(r->server->pubsub), 0);
    for (size_t left = NAMES; left > 100; left -= 100) {
        assert_int_equal(pubsub_names(r->server->pubsub, PUBSUB_CHANNEL), left);
        assert_true(pubsub_unsubscribe_some(r->server, &r->push, 100));
    }
    while (pubsub_unsubscribe_some(r->server, &r->push, 100))
        ;
    assert_int_equal(pubsub_names(r->server->pubsub, PUBSUB_CHANNEL), 0);
}

static void note_name(void *arg, struct slice name)
{
    struct rig *r = arg;
    char text[16] = "";
    unsigned i;

    memcpy(text, name.data, name.len < 15 ? name.len : 15);
    assert_int_equal(sscanf(text, "name:%u", &i), 1);
    r->met[i]++;
}

/* Meanwhile, every third name is removed, which is often the next one. */
static void a_loop_visits_each_name_once_while_others_are_removed(void **state)
{
    struct rig *r = *state;
    struct pubsub_place one, other;
    unsigned gone = 0;
    char text[16];

    subscribe_to_all(r);
    pubsub_look_begin(r->server->pubsub, PUBSUB_CHANNEL, &one);
    pubsub_look_begin(r->server->pubsub, PUBSUB_CHANNEL, &other);
    while (pubsub_look_on(r->server->pubsub, &one, 2, slice_of("name:*"), note_name, r)) {
        pubsub_unsubscribe(r->server, &r->push, PUBSUB_CHANNEL, name_of(gone, text));
        gone += 3;
    }
    pubsub_look_end(r->server->pubsub, &one);
    pubsub_look_end(r->server->pubsub, &other);
    for (unsigned i = 0; i < NAMES; i++)
        assert_true(r->met[i] == 1 || (r->met[i] == 0 && i % 3 == 0));
    pubsub_unsubscribe_all(r->server, &r->push);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_subscriptions_of_a_client_are_removed_in_steps, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_loop_visits_each_name_once_while_others_are_removed, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
