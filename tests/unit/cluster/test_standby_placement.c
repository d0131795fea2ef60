/* test_standby_placement.c - which node has the replica of another one */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster/standby_placement.h"

enum { NODES = 6 };

static struct view_member members[NODES];

static int set_up(void **state)
{
    (void)state;
    for (unsigned i = 0; i < NODES; i++) {
        members[i] = (struct view_member){
            .incarnation = 1, .weight = 100, .ip_bytes = 4, .port = 6379, .zone = "a", .hostname = ""};
        members[i].id.bytes[0] = (uint8_t)(i + 1); /* so they stay in this order */
        members[i].cluster_port = (uint16_t)(7000 + i);
    }
    return 0;
}

static const struct view *view_of(unsigned count)
{
    struct view_parts parts = {
        .epoch = 1, .rules = {GRANULES_DEFAULT, HEADROOM_DEFAULT}, .members = members, .member_count = count};
    enum view_fault fault;
    const struct view *view = view_new(&parts, &fault);

    assert_non_null(view);
    return view;
}

static bool is_not_in(void *arg, uint16_t member)
{
    return !(*(const unsigned *)arg >> member & 1);
}

/* `unable` has one bit for each member. */
static uint16_t standby_of(uint16_t holder, unsigned count, unsigned unable)
{
    const struct view *view = view_of(count);
    uint16_t standby_node = view_standby(view, holder, is_not_in, &unable);

    view_unpin(&view);
    return standby_node;
}

static void it_is_the_next_node(void **state)
{
    (void)state;
    for (uint16_t i = 0; i < NODES; i++)
        assert_int_equal(standby_of(i, NODES, 0), (i + 1) % NODES);
    assert_int_equal(standby_of(4, NODES, 1U << 5 | 1U << 0), 1);
    assert_int_equal(standby_of(0, 2, 1U << 1), NOBODY);
}

static void with_zones_of_one_size_each_node_is_one_standby(void **state)
{
    static const char *const zones[NODES] = {"b", "b", "a", "c", "c", "a"};
    static const uint16_t standbys[NODES] = {3, 4, 0, 2, 5, 1};

    (void)state;
    for (unsigned i = 0; i < NODES; i++)
        members[i].zone = zones[i];
    for (uint16_t i = 0; i < NODES; i++)
        assert_int_equal(standby_of(i, NODES, 0), standbys[i]);
}

static void another_zone_comes_first(void **state)
{
    (void)state;
    members[1].zone = members[4].zone = "b";
    for (uint16_t i = 0; i < NODES; i++)
        assert_string_not_equal(members[standby_of(i, NODES, 0)].zone, members[i].zone);
    assert_int_equal(standby_of(0, NODES, 1U << 1), 4);
    assert_int_equal(standby_of(0, NODES, 1U << 1 | 1U << 4), 2);
}

static void a_node_without_keys_is_no_standby(void **state)
{
    (void)state;
    assert_int_equal(standby_of(0, 1, 0), NOBODY);
    members[1].weight = 0;
    members[2].state = VIEW_LEAVING;
    members[3].state = VIEW_FAILED;
    assert_int_equal(standby_of(0, 4, 0), NOBODY);
    assert_int_equal(standby_of(0, 5, 0), 4);
    members[2].zone = "b"; /* a node that leaves still needs a standby, even as the last one of its zone */
    assert_int_equal(standby_of(2, 4, 0), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup(name, set_up)
    const struct CMUnitTest tests[] = {
        TEST(it_is_the_next_node), TEST(with_zones_of_one_size_each_node_is_one_standby),
        TEST(another_zone_comes_first), TEST(a_node_without_keys_is_no_standby)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
