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
    notes_free(&server.notes);
    joint_keys_free(&server.joint_keys);
    handover_free(&server);
    return 0;
}

/* Replaces the routes by those in which this node holds granule 0, and pulls its items from the donor. */
static void publish_transfer(void)
{
    static const uint16_t holders[GRANULES_MIN] = {SELF};
    struct view_parts parts = {.rules = {.granules = GRANULES_MIN, .headroom = HEADROOM_DEFAULT},
                               .members = members,
                               .member_count = MEMBERS,
                               .holders = holders};
    enum view_fault fault;
    const struct view *view = view_new(&parts, &fault);
    struct routes *next;

    assert_non_null(view);
    assert_non_null(next = routes_new(view, SELF));
    next->holders[0] = ROUTE_HERE;
    next->source[0] = DONOR;
    handover_before(&server, routes, next);
    routes_unpin(&routes);
    routes = next;
    view_unpin(&view);
}

static void ask_donor_for_guest(void)
{
    assert_true(joint_keys_asks(server.joint_keys, 0, slice_of(key_of_slot_0), &members[DONOR].id, 1));
}

static void a_guest_keeps_a_new_granule_closed(void **state)
{
    (void)state;
    ask_donor_for_guest();
    publish_transfer();
    assert_int_equal(routes->holders[0], ROUTE_NOBODY);
    assert_int_equal(server.handover->gained[0], 0);
}

static void a_question_by_old_routes_leaves_the_transfer_alone(void **state)
{
    (void)state;
    publish_transfer();
    ask_donor_for_guest();
    publish_transfer();
    assert_int_equal(routes->holders[0], ROUTE_HERE);
    assert_int_equal(routes->source[0], DONOR);
    assert_int_equal(server.handover->gained[0], 1);
    assert_int_equal(joint_keys_sizes(server.joint_keys).guests, 0);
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
