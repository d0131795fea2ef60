/* test_standby_holder.c - what a holder believes about its heirs after nodes have joined and left */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "cluster/heir.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/standby/standby_inside.h"

enum { SELF = 0, NODES = 3 };

static const struct routes *routes_of(unsigned count)
{
    struct view_member members[NODES + 1];
    struct view_parts parts = {
        .epoch = 1, .rules = {GRANULES_DEFAULT, HEADROOM_DEFAULT}, .members = members, .member_count = count};
    const struct routes *routes;
    const struct view *view;
    enum view_fault fault;

    for (unsigned i = 0; i < count; i++) {
        members[i] = (struct view_member){
            .incarnation = 1, .weight = 100, .ip_bytes = 4, .port = 6379, .zone = "", .hostname = ""};
        members[i].id.bytes[0] = (uint8_t)(i + 1); /* so they stay in this order */
        members[i].cluster_port = (uint16_t)(7000 + i);
    }
    view = view_new(&parts, &fault);
    assert_non_null(view);
    routes = routes_new(view, SELF);
    assert_non_null(routes);
    view_unpin(&view);
    return routes;
}

/* A node joins and leaves between two searches. The keys that were stored meanwhile were copied only to this
 * node, so the earlier heir does not have all items any more. */
static void an_heir_that_comes_back_needs_all_items_again(void **state)
{
    static struct standby s = {.lock = PTHREAD_MUTEX_INITIALIZER};
    static struct server server = {.standby = &s};
    const struct routes *three = routes_of(NODES), *four = routes_of(NODES + 1);
    unsigned other_holder = 0, other_heir = 0, unchanged = 0;

    (void)state;
    memset(s.given, 0xff, sizeof s.given);
    memset(s.sought, 0xff, sizeof s.sought);
    memset(s.knows, 0xff, sizeof s.knows);
    standby_after(&server, three, four);
    standby_after(&server, four, three);
    for (unsigned g = 0; g < GRANULES_DEFAULT; g++) {
        bool stayed = four->view->holder[g] == SELF;
        bool same = stayed && view_heir(three->view, g) == view_heir(four->view, g);

        if (three->view->holder[g] != SELF)
            continue;
        assert_int_equal(s.given[0][g / 8] >> g % 8 & 1, same);
        assert_int_equal(s.sought[0][g / 8] >> g % 8 & 1, same);
        assert_int_equal(s.knows[0][g / 8] >> g % 8 & 1, same);
        other_holder += !stayed;
        other_heir += stayed && !same;
        unchanged += same;
    }
    assert_true(other_holder > 0 && other_heir > 0 && unchanged > 0);
    routes_unpin(&three);
    routes_unpin(&four);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(an_heir_that_comes_back_needs_all_items_again)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
