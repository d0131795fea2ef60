/* test_scope.c - where keys are, how SCAN visits the nodes, and how often clients get MOVED. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "server/command/memcache/lines.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/cluster_scan/cursor.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/redirect.h"

/* Makes a view of members whose ids begin with these three bytes. If two ids differ only in the third
 * byte, both members would get the same number in SCAN's cursor. */
static const struct view *view_of(const unsigned *ids, size_t count)
{
    struct view_member members[8];
    struct view_parts parts = {
        .rules = {GRANULES_MIN, HEADROOM_DEFAULT}, .members = members, .member_count = count};
    enum view_fault fault;
    const struct view *view;

    for (size_t i = 0; i < count; i++)
        members[i] = (struct view_member){
            .id = {.bytes = {(uint8_t)(ids[i] >> 16), (uint8_t)(ids[i] >> 8), (uint8_t)ids[i]}},
            .state = VIEW_ACTIVE,
            .weight = 1,
            .ip_bytes = 4,
            .zone = "",
            .hostname = ""};
    view = view_new(&parts, &fault);
    assert_non_null(view);
    return view;
}

/* ---- SCAN ---- */

static void test_scan_visits_all_nodes(void **state)
{
    /* One node whose number would be 0, two with the same number, and the last possible one. */
    const unsigned ids[] = {0x000001, 0x102000, 0x102033, 0x102101, 0xffff00};
    const struct view *view = view_of(ids, 5);
    const uint64_t last = (UINT64_C(1) << STORE_CURSOR_BITS) - 1; /* the largest cursor of a single node */
    uint64_t cursor = 0, at, steps = 0;
    unsigned visited = 0;

    (void)state;
    do {
        uint16_t member = scan_member(view, cursor, &at);

        assert_int_not_equal(member, NOBODY);
        assert_true(at == 0 || at == 77 || at == last);
        visited |= 1u << member;
        at = at == 0 ? 77 : at == 77 ? last : 0;
        cursor = scan_next(view, member, at);
        assert_true(cursor < UINT64_C(1) << 53); /* a double can represent these numbers exactly */
        steps++;
    } while (cursor != 0);
    assert_int_equal(visited, 31);
    assert_int_equal(steps, 15);
    view_unpin(&view);
}

static void test_scan_continues_when_a_node_leaves(void **state)
{
    const unsigned all[] = {0x100000, 0x200000, 0x300000}, rest[] = {0x100000, 0x300000};
    const struct view *before = view_of(all, 3), *now = view_of(rest, 2);
    uint64_t at;

    (void)state;
    /* The node that leaves was being scanned: the SCAN continues with the next one. */
    assert_int_equal(scan_member(now, scan_next(before, 1, 5), &at), 1);
    assert_int_equal(at, 0);
    /* Another node was being scanned: its own cursor stays valid. */
    assert_int_equal(scan_member(now, scan_next(before, 2, 5), &at), 1);
    assert_int_equal(at, 5);
    /* A node of another version has returned a cursor that is too large: the next node begins. */
    assert_int_equal(scan_member(before, scan_next(before, 1, (uint64_t)5 << STORE_CURSOR_BITS), &at), 2);
    assert_int_equal(at, 0);
    /* The last node has left. */
    assert_int_equal(scan_member(now, (uint64_t)0x4000 << STORE_CURSOR_BITS | 3, &at), NOBODY);
    /* A node that has joined before the current position is not scanned. */
    assert_int_equal(scan_member(before, scan_next(now, 1, 9), &at), 2);
    assert_int_equal(at, 9);
    /* An old node has joined during a cluster scan: the SCAN starts again, and does not end. */
    assert_int_equal(scan_member(before, cursor_pack(&(struct cursor){.token = CURSOR_TOKEN_MIN}) | 3, &at),
                     0);
    assert_int_equal(at, 0);
    view_unpin(&before);
    view_unpin(&now);
}

/* ---- keys ---- */

static struct request words(struct slice *argv, const char *line, char *room)
{
    struct request rq = {.argv = argv};

    strcpy(room, line);
    for (char *w = strtok(room, " "); w != NULL; w = strtok(NULL, " "))
        argv[rq.argc++] = slice_of(w);
    return rq;
}

static void expect_keys(const char *line, uint32_t first, uint32_t last, uint32_t step)
{
    struct slice argv[16];
    char room[128];
    struct request rq = words(argv, line, room);
    struct key_words keys = command_keys(command_find(argv[0]), &rq);

    if (step == 0) {
        assert_int_equal(keys_count(keys), 0);
        return;
    }
    assert_int_equal(keys.first, first);
    assert_int_equal(keys.last, last);
    assert_int_equal(keys.step, step);
}

static void test_keys_of_commands(void **state)
{
    struct slice argv[16];
    char room[128];
    struct request rq;

    (void)state;
    expect_keys("get a", 1, 1, 1);
    expect_keys("mget a b c", 1, 3, 1);
    expect_keys("mset a 1 b 2", 1, 4, 2);
    expect_keys("bitop and dest a b", 2, 4, 1);
    expect_keys("copy a b db 1", 1, 2, 1);
    expect_keys("object encoding k", 2, 2, 1);
    expect_keys("object help", 0, 0, 0);
    expect_keys("memory usage k samples 5", 2, 2, 1);
    expect_keys("memory stats", 0, 0, 0);
    expect_keys("ping", 0, 0, 0);
    expect_keys("spublish channel text", 1, 1, 1);
    rq = words(argv, "gat 10 a b", room);
    assert_int_equal(command_keys(memcache_command(argv[0]), &rq).first, 2);
    assert_int_equal(keys_count(command_keys(memcache_command(argv[0]), &rq)), 2);
    rq = words(argv, "gets a", room);
    assert_int_equal(keys_count(command_keys(memcache_command(argv[0]), &rq)), 1);
    rq = words(argv, "version", room);
    assert_int_equal(keys_count(command_keys(memcache_command(argv[0]), &rq)), 0);
}

static void test_places(void **state)
{
    const unsigned ids[] = {0x100000, 0x200000};
    const struct view *view = view_of(ids, 2);
    struct routes *routes = routes_new(view, 0);
    const struct routes *unpin = routes;
    struct server *server = calloc(1, sizeof *server);
    struct worker worker = {.server = server, .routes = {.routes = routes}};
    struct exec x = {.server = server, .worker = &worker};
    struct key_place place = {0};
    struct slice argv[16];
    char room[128];
    struct request rq;

    (void)state;
    assert_non_null(routes);
    assert_non_null(server);
    server->joint_keys = joint_keys_new();
    for (unsigned i = 0; i < SLOTS; i++)
        routes->holders[routes_granule(routes, i)] = i < SLOTS / 2 ? ROUTE_HERE : 1;
    rq = words(argv, "mget foo bar", room); /* slots 12182 and 5061 */
    keys_place(&x, command_find(argv[0]), &rq, &place);
    assert_true(place.some && place.many_slots && place.many_holders);
    assert_int_equal(place.slot, 12182);
    assert_int_equal(place.holder, 1);
    place = (struct key_place){0};
    rq = words(argv, "mget {foo}1 foo {foo}2", room);
    keys_place(&x, command_find(argv[0]), &rq, &place);
    assert_true(place.some && !place.many_slots && !place.many_holders);
    place = (struct key_place){0};
    rq = words(argv, "mget bar hello", room); /* 5061 and 866 */
    keys_place(&x, command_find(argv[0]), &rq, &place);
    assert_true(place.many_slots && !place.many_holders);
    assert_int_equal(place.holder, ROUTE_HERE);
    place = (struct key_place){0};
    rq = words(argv, "ping", room);
    keys_place(&x, command_find(argv[0]), &rq, &place);
    assert_false(place.some);
    joint_keys_free(&server->joint_keys);
    free(server);
    routes_unpin(&unpin);
    view_unpin(&view);
}

/* ---- MOVED ---- */

static bool tells(instant *told, int64_t created, int64_t changed, int64_t now)
{
    return redirect_tells(told, (instant){created}, (instant){changed}, (instant){now});
}

static void test_clients_get_few_moved_replies(void **state)
{
    instant told = {0};

    (void)state;
    /* A connection that is younger than the last change gets MOVED at once, and again after a second. */
    assert_true(tells(&told, 4500, 4000, 4600));
    assert_false(tells(&told, 4500, 4000, 4600));
    assert_false(tells(&told, 4500, 4000, 5599));
    assert_true(tells(&told, 4500, 4000, 5600));
    /* The cluster changes in three steps: the connection gets one MOVED, a second after the last step. */
    assert_false(tells(&told, 4500, 7000, 7000));
    assert_false(tells(&told, 4500, 7500, 7999));
    assert_false(tells(&told, 4500, 7800, 8500));
    assert_true(tells(&told, 4500, 7800, 8800));
    assert_false(tells(&told, 4500, 7800, 9799));
    /* An old connection that never got a MOVED has the same rules. */
    told = (instant){0};
    assert_false(tells(&told, 100, 7800, 8000));
    assert_true(tells(&told, 100, 7800, 8800));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_scan_visits_all_nodes),
        cmocka_unit_test(test_scan_continues_when_a_node_leaves),
        cmocka_unit_test(test_keys_of_commands),
        cmocka_unit_test(test_places),
        cmocka_unit_test(test_clients_get_few_moved_replies),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
