/* test_handover_routes.c - when the guests of the joint node close a granule that it has gained. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/nodes/control/routes.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/locations/move_notes.h"

enum { SELF, DONOR, MEMBERS };

static const char key_of_slot_0[] = "{06S}";
static const struct view_member members[MEMBERS] = {
    {.id = {.bytes = {1}}, .state = VIEW_ACTIVE, .weight = 1, .ip_bytes = 4, .zone = "", .hostname = ""},
    {.id = {.bytes = {2}}, .state = VIEW_ACTIVE, .ip_bytes = 4, .zone = "", .hostname = ""}};

static struct server server;
static const struct routes *routes;

static int set_up(void **state)
{
    (void)state;
    server.options.cluster_enabled = true;
    assert_true(handover_init(&server));
    assert_non_null(server.joint_keys = joint_keys_new());
    assert_non_null(server.notes = notes_new());
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    routes_unpin(&routes);
    server.routes = NULL;
    notes_free(&server.notes);
    joint_keys_free(&server.joint_keys);
    handover_free(&server);
    return 0;
}

/* Replaces the routes by those in which granule 0 has this holder and source. */
static void publish(uint16_t holder, uint16_t source)
{
    uint16_t holders[GRANULES_MIN] = {holder};
    struct view_parts parts = {.rules = {.granules = GRANULES_MIN, .headroom = HEADROOM_DEFAULT},
                               .members = members,
                               .member_count = MEMBERS,
                               .holders = holders};
    enum view_fault fault;
    const struct view *view = view_new(&parts, &fault);
    struct routes *next;

    assert_non_null(view);
    assert_non_null(next = routes_new(view, SELF));
    next->holders[0] = holder == SELF ? ROUTE_HERE : holder;
    next->source[0] = source;
    handover_before(&server, routes, next);
    routes_unpin(&routes);
    server.routes = routes = next;
    view_unpin(&view);
}

static bool ask_donor_for_guest(void)
{
    return joint_keys_asks(server.joint_keys, 0, slice_of(key_of_slot_0), &members[DONOR].id, 1);
}

static void a_guest_keeps_a_new_granule_closed(void **state)
{
    (void)state;
    assert_true(ask_donor_for_guest());
    publish(SELF, DONOR);
    assert_int_equal(routes->holders[0], ROUTE_NOBODY);
    assert_int_equal(server.handover->gained[0], 0);
}

static void a_question_by_old_routes_leaves_the_transfer_alone(void **state)
{
    (void)state;
    publish(SELF, DONOR);
    assert_false(ask_donor_for_guest());
    publish(NOBODY, DONOR); /* the lease has lapsed */
    assert_false(ask_donor_for_guest());
    publish(SELF, DONOR);
    assert_int_equal(routes->holders[0], ROUTE_HERE);
    assert_int_equal(routes->source[0], DONOR);
    assert_int_equal(server.handover->gained[0], 1);
    publish(DONOR, NOBODY);
    assert_true(ask_donor_for_guest());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_guest_keeps_a_new_granule_closed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_question_by_old_routes_leaves_the_transfer_alone, set_up,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
