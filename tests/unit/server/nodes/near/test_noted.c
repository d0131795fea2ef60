/* test_noted.c - with the option standby, a home never gives up a kept key that is away, and the joint node
 * serves such a guest only while it is the host. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "protocol/key_names.h"
#include "server/client/out.h"
#include "server/nodes/near/joined.h"

enum { GRANT_MS = 100, HOST = 42, OTHER_HOST = 44, MOST = 10, GENERATION = 7 };

static const struct node_id home_id = {{1}}, joint_id = {{2}};
static const instant now = {1000}, later = {1000 + 10 * GRANT_MS};
static struct joined *home, *joint;
static struct joined_grant grant;
static struct borrowed_moment moment;
static char visited[MOST + 1]; /* all names have one letter */

static int open_both(void **state)
{
    (void)state;
    home = joined_new();
    joint = joined_new();
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++)
        moment.us[c] = now.ms * 1000;
    assert_true(joined_give_grant(home, &joint_id, joined_process(joint), now, GRANT_MS, &grant));
    assert_true(joined_heard(joint, &home_id, &grant, &moment));
    joined_follow_host(joint, GENERATION, true);
    return 0;
}

static int close_both(void **state)
{
    (void)state;
    joined_free(&home);
    joined_free(&joint);
    return 0;
}

/* ---- at the home ---- */

static bool leaves(const char *name, uint64_t host)
{
    return joined_leaves(home, 0, slice_of(name), &joint_id, grant.number, 0, MOST, host);
}

static enum joined_place place_of(const char *name)
{
    struct node_id taker;

    return joined_place(home, 0, slice_of(name), &taker);
}

static void visit(void *arg, uint8_t db, struct slice name)
{
    (void)arg;
    assert_int_equal(db, 0);
    strncat(visited, (const char *)name.data, name.len);
}

static bool visit_back(struct joined_back *back, uint8_t db, struct slice name, uint64_t number)
{
    assert_int_equal(number, grant.number);
    visit(back, db, name);
    return true;
}

/* Returns the names in the next question. `host` is 0 for keys without notes. */
static const char *asked_back(uint64_t host)
{
    struct joined_back back = {.is_noted = host != 0, .visit = visit_back};

    visited[0] = '\0';
    if (joined_next_back(home, &back, MOST) > 0)
        assert_int_equal(back.process, host != 0 ? host : joined_process(joint));
    return visited;
}

static const char *lost(void)
{
    visited[0] = '\0';
    joined_each_lost(home, visit, NULL);
    return visited;
}

static bool has_gone(void *arg, const struct node_id *taker)
{
    (void)arg;
    (void)taker;
    return true;
}

static void a_noted_key_is_asked_back_when_the_joint_node_has_gone(void **state)
{
    (void)state;
    assert_true(leaves("n", HOST) && leaves("p", 0));
    joined_give_up(home, has_gone, NULL, later, (span){GRANT_MS});
    assert_string_equal(lost(), "p");
    assert_int_equal(place_of("n"), JOINED_COMES_BACK);
    assert_string_equal(asked_back(0), "");
    assert_string_equal(asked_back(HOST), "n");
    /* No node serves it, so it is asked for again after a lack of room. */
    joined_stays_away(home, 0, slice_of("n"), grant.number);
    assert_string_equal(asked_back(HOST), "n");
    joined_is_back(home, 0, slice_of("n"), grant.number);
    assert_int_equal(place_of("n"), JOINED_HOME);
    assert_string_equal(lost(), "");
}

static bool is_not_q(void *arg, struct slice name)
{
    (void)arg;
    return name.data[0] != 'q';
}

static void only_a_noted_key_is_awaited_after_its_slot_was_swept(void **state)
{
    (void)state;
    assert_true(leaves("n", HOST) && leaves("p", 0) && leaves("q", 0));
    joined_outdate(home, is_not_q, NULL);
    joined_want_back(home, 0, slice_of("n"));
    joined_want_back(home, 0, slice_of("p"));
    joined_want_back(home, 0, slice_of("q"));
    assert_string_equal(asked_back(HOST), "n");
    assert_string_equal(asked_back(0), "pq");
    assert_true(joined_awaits(home, 0, slice_of("n"), grant.number));
    assert_false(joined_awaits(home, 0, slice_of("p"), grant.number));
    assert_true(joined_awaits(home, 0, slice_of("q"), grant.number));
}

static void a_noted_key_is_lost_only_with_its_host(void **state)
{
    (void)state;
    assert_true(leaves("n", HOST));
    joined_want_back(home, 0, slice_of("n"));
    assert_string_equal(asked_back(HOST), "n");
    joined_is_not_back(home, 0, slice_of("n"), true, later);
    assert_string_equal(asked_back(HOST), "n");
    joined_is_lost(home, 0, slice_of("n"), grant.number + 1); /* another stay */
    assert_string_equal(lost(), "");
    joined_is_lost(home, 0, slice_of("n"), grant.number);
    assert_string_equal(lost(), "n");
    assert_int_equal(place_of("n"), JOINED_HOME);
}

static void a_noted_key_comes_back_before_it_leaves_again(void **state)
{
    (void)state;
    assert_true(leaves("p", 0) && leaves("p", 0));
    assert_true(leaves("n", HOST));
    assert_false(leaves("n", HOST));
    assert_string_equal(asked_back(HOST), "n");
}

static void inherited_keys_are_asked_back_host_by_host(void **state)
{
    (void)state;
    assert_true(leaves("a", 0));
    assert_true(joined_inherits(home, 0, slice_of("a"), HOST, grant.number, 0));
    assert_true(joined_inherits(home, 0, slice_of("b"), OTHER_HOST, grant.number, 0));
    assert_true(joined_inherits(home, 0, slice_of("c"), HOST, grant.number, 0));
    assert_int_equal(joined_sizes(home).away, 3);
    assert_string_equal(asked_back(HOST), "ac");
    assert_string_equal(asked_back(OTHER_HOST), "b");
    assert_string_equal(asked_back(HOST), "");
}

/* ---- at the joint node ---- */

static bool arrives(const char *name, uint64_t host)
{
    assert_true(joined_asks(joint, 0, slice_of(name), &home_id, 1));
    return joined_arrives(joint, 0, slice_of(name), &home_id, grant.number, true, host, now);
}

static enum guest_state state_of(const char *name)
{
    return joined_guest(joint, 0, slice_of(name), &home_id, &moment);
}

static void noted_guests_wait_while_granule_0_is_not_served(void **state)
{
    uint64_t host = joined_host(joint).own;

    (void)state;
    assert_true(arrives("n", host) && arrives("p", 0));
    joined_follow_host(joint, GENERATION, false);
    assert_int_equal(state_of("n"), GUEST_LATE);
    assert_int_equal(state_of("p"), GUEST_HERE);
    joined_follow_host(joint, GENERATION, true);
    assert_int_equal(state_of("n"), GUEST_HERE);
    assert_int_equal(joined_host(joint).own, host);
}

static void other_items_of_granule_0_make_a_new_host(void **state)
{
    uint64_t old = joined_host(joint).own;
    struct joined_host host;

    (void)state;
    assert_true(arrives("n", old) && arrives("p", 0));
    joined_adopts(joint, HOST);
    joined_host_stays(joint, later.ms);
    joined_count_question(joint, 1);
    joined_follow_host(joint, GENERATION + 1, true);
    host = joined_host(joint);
    assert_true(host.own != 0 && host.own != old);
    assert_true(host.adopted == 0 && !host.is_adopting && host.stays_until_ms == 0);
    assert_int_equal(host.questions, 1);
    assert_int_equal(state_of("n"), GUEST_NOT);
    assert_true(joined_has_item(joint, 0, slice_of("n")));
    assert_int_equal(state_of("p"), GUEST_HERE);
    assert_false(arrives("l", old));
    assert_int_equal(joined_coming(joint), 0);
    assert_true(arrives("l", host.own));
}

static void only_the_latest_adoption_ends(void **state)
{
    (void)state;
    joined_adopts(joint, HOST);
    joined_adopts(joint, OTHER_HOST);
    joined_has_adopted(joint, HOST, later.ms);
    assert_true(joined_host(joint).is_adopting);
    joined_has_adopted(joint, OTHER_HOST, later.ms);
    assert_false(joined_host(joint).is_adopting);
    assert_int_equal(joined_host(joint).adopted, OTHER_HOST);
    assert_int_equal(joined_host(joint).adopted_until_ms, later.ms);
}

static bool is_not_s(void *arg, struct slice name)
{
    (void)arg;
    return name.data[0] != 's';
}

static void a_dismissed_guest_is_remembered_until_its_item_has_left(void **state)
{
    struct out names = {0};

    (void)state;
    assert_true(arrives("n", joined_host(joint).own) && arrives("s", 0));
    assert_true(joined_asks(joint, 0, slice_of("c"), &home_id, 1));
    joined_dismiss(joint, is_not_s, NULL, &names);
    assert_int_equal(names.len, KEY_NAME_HEAD + 1);
    assert_int_equal(names.data[KEY_NAME_HEAD], 'n');
    assert_int_equal(joined_coming(joint), 0);
    assert_int_equal(state_of("n"), GUEST_NOT);
    assert_int_equal(state_of("s"), GUEST_HERE);
    assert_true(joined_asks(joint, 0, slice_of("n"), &home_id, 1));
    assert_true(joined_has_item(joint, 0, slice_of("n")));
    joined_item_left(joint, 0, slice_of("n"));
    assert_false(joined_has_item(joint, 0, slice_of("n")));
    assert_true(joined_may_come(joint, 0, slice_of("n"), 1));
    out_free(&names);
}

static void a_later_question_cannot_bring_a_stay_that_was_asked_back(void **state)
{
    struct slice name = slice_of("n");
    uint64_t stay = UINT64_MAX / 4, of_old_version = 1;

    (void)state;
    assert_true(joined_asks(joint, 0, name, &home_id, 1));
    assert_true(joined_may_come(joint, 0, name, of_old_version));
    assert_true(joined_may_come(joint, 0, name, stay));
    assert_int_equal(joined_return(joint, 0, name, stay, (instant){0}), RETURN_LATER);
    assert_false(joined_arrives(joint, 0, name, &home_id, 0, false, 0, (instant){0}));
    assert_true(joined_asks(joint, 0, name, &home_id, 1));
    assert_false(joined_may_come(joint, 0, name, stay));
    assert_int_equal(joined_return(joint, 0, name, stay, (instant){0}), RETURN_NONE);
    assert_true(joined_may_come(joint, 0, name, stay + 1));
    assert_true(joined_may_come(joint, 0, name, of_old_version));
}

static void a_worker_with_older_routes_does_not_ask_the_previous_home(void **state)
{
    const struct node_id next_home = {{0x77}};
    struct slice name = slice_of("n");

    (void)state;
    assert_true(joined_asks(joint, 0, name, &home_id, 1));
    assert_true(joined_asks(joint, 0, name, &next_home, 2));
    assert_false(joined_asks(joint, 0, name, &home_id, 1));
    assert_false(joined_asks(joint, 0, name, &next_home, 2));
    assert_true(joined_asks(joint, 0, name, &home_id, 3));
}

/* ---- at both ---- */

static bool is_not_p(void *arg, uint8_t db, struct slice name)
{
    (void)arg;
    (void)db;
    return name.data[0] != 'p';
}

static void kept_keys_without_notes_are_found(void **state)
{
    (void)state;
    assert_true(leaves("n", HOST) && leaves("p", 0));
    assert_true(arrives("n", joined_host(joint).own) && arrives("p", 0));
    assert_false(joined_lacks_notes(home, is_not_p, NULL, true));
    assert_false(joined_lacks_notes(joint, is_not_p, NULL, true));
    assert_true(leaves("a", 0) && leaves("b", 0) && arrives("a", 0));
    assert_true(joined_lacks_notes(joint, is_not_p, NULL, false));
    assert_true(joined_lacks_notes(home, is_not_p, NULL, false));
    assert_string_equal(asked_back(0), "");
    assert_true(joined_lacks_notes(home, is_not_p, NULL, true));
    assert_string_equal(asked_back(0), "ab");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_both, close_both)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_noted_key_is_asked_back_when_the_joint_node_has_gone),
        TEST(only_a_noted_key_is_awaited_after_its_slot_was_swept),
        TEST(a_noted_key_is_lost_only_with_its_host),
        TEST(a_noted_key_comes_back_before_it_leaves_again),
        TEST(inherited_keys_are_asked_back_host_by_host),
        TEST(noted_guests_wait_while_granule_0_is_not_served),
        TEST(other_items_of_granule_0_make_a_new_host),
        TEST(only_the_latest_adoption_ends),
        TEST(a_dismissed_guest_is_remembered_until_its_item_has_left),
        TEST(a_worker_with_older_routes_does_not_ask_the_previous_home),
        TEST(a_later_question_cannot_bring_a_stay_that_was_asked_back),
        TEST(kept_keys_without_notes_are_found),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
