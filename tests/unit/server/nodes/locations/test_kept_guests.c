/* test_kept_guests.c - with the option standby, a home never gives up a kept key that is away, and the joint
 * node serves such a guest only while it is the host. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "protocol/key_names.h"
#include "server/core/out.h"
#include "server/nodes/locations/joint_keys.h"

enum { GRANT_MS = 100, HOST = 42, OTHER_HOST = 46, KEYS_MAX = 10, GENERATION = 7, GRANULE = 5, GRANULES = 8 };

static const struct node_id home_id = {{1}}, joint_id = {{2}};
static const instant now = {1000}, later = {1000 + 10 * GRANT_MS};
static struct joint_keys *home, *joint;
static struct joint_keys_grant grant;
static struct clock_sample moment;
static char visited[KEYS_MAX + 1]; /* all names have one letter */

/* All other granules are served, and have not changed. */
static void follow(unsigned granule, uint32_t generation, bool is_served)
{
    uint32_t generations[GRANULES];
    bool serves[GRANULES];

    for (unsigned g = 0; g < GRANULES; g++) {
        generations[g] = g == granule ? generation : GENERATION;
        serves[g] = g != granule || is_served;
    }
    joint_keys_follow_hosts(joint, generations, serves, GRANULES);
}

static int open_both(void **state)
{
    (void)state;
    home = joint_keys_new();
    joint = joint_keys_new();
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++)
        moment.us[c] = now.ms * 1000;
    assert_true(joint_keys_give_grant(home, &joint_id, joint_keys_process(joint), now, GRANT_MS, &grant));
    assert_true(joint_keys_heard(joint, &home_id, &grant, &moment));
    follow(0, GENERATION, true);
    return 0;
}

static int close_both(void **state)
{
    (void)state;
    joint_keys_free(&home);
    joint_keys_free(&joint);
    return 0;
}

/* ---- at the home ---- */

static bool leaves(const char *name, uint64_t host)
{
    return joint_keys_leaves(home, 0, slice_of(name), &joint_id, grant.number, 0, KEYS_MAX, host);
}

static enum joint_keys_place place_of(const char *name)
{
    struct node_id recipient;

    return joint_keys_place(home, 0, slice_of(name), &recipient);
}

static void visit(void *arg, uint8_t db, struct slice name)
{
    (void)arg;
    assert_int_equal(db, 0);
    strncat(visited, (const char *)name.data, name.len);
}

static bool visit_back(struct joint_keys_back *back, uint8_t db, struct slice name, uint64_t number)
{
    assert_int_equal(number, grant.number);
    visit(back, db, name);
    return true;
}

/* Returns the names in the next question. `host` is 0 for keys without notes. */
static const char *asked_back(uint64_t host)
{
    struct joint_keys_back back = {.kind = stay_kind_of(host), .visit = visit_back};

    visited[0] = '\0';
    if (joint_keys_next_back(home, &back, KEYS_MAX) > 0)
        assert_int_equal(back.process, host != 0 ? host : joint_keys_process(joint));
    return visited;
}

static const char *lost(void)
{
    visited[0] = '\0';
    joint_keys_each_lost(home, visit, NULL);
    return visited;
}

static enum presence has_gone(void *arg, const struct node_id *recipient)
{
    (void)arg;
    (void)recipient;
    return NODE_HAS_GONE;
}

static enum slot_change change_of_a(void *arg, struct slice name)
{
    return name.data[0] == 'a' ? *(enum slot_change *)arg : SLOT_IS_AS_BEFORE;
}

static bool is_b(void *arg, uint8_t db, struct slice name)
{
    (void)arg;
    (void)db;
    return name.data[0] == 'b';
}

static void slot_of_a(enum slot_change change)
{
    joint_keys_follow_slots(home, change_of_a, is_b, &change);
}

static bool grants(void)
{
    struct joint_keys_grant next;

    return joint_keys_give_grant(home, &joint_id, joint_keys_process(joint), now, GRANT_MS, &next);
}

static void no_grant_is_given_until_the_keys_of_lapsed_slots_are_home(void **state)
{
    (void)state;
    assert_true(leaves("a", 0) && leaves("b", 0));
    slot_of_a(SLOT_LAPSES);
    assert_false(grants());
    assert_string_equal(asked_back(0), "a");
    joint_keys_on_back(home, 0, slice_of("a"), grant.number);
    assert_true(grants());
    assert_int_equal(place_of("b"), JOINT_KEYS_AWAY);
}

static void a_lapse_that_fails_loses_all_keys(void **state)
{
    (void)state;
    assert_true(leaves("a", 0) && leaves("b", 0));
    slot_of_a(SLOT_LAPSES);
    slot_of_a(SLOT_LAPSE_FAILS);
    assert_true(joint_keys_give_grant(home, &joint_id, joint_keys_process(joint), later, GRANT_MS, &grant));
    assert_string_equal(lost(), "ba");
}

static void a_noted_key_is_asked_back_when_the_joint_node_has_gone(void **state)
{
    (void)state;
    assert_true(leaves("n", HOST) && leaves("p", 0));
    joint_keys_give_up(home, has_gone, NULL, NULL, later, (span){GRANT_MS});
    assert_string_equal(lost(), "p");
    assert_int_equal(place_of("n"), JOINT_KEYS_COMES_BACK);
    assert_string_equal(asked_back(0), "");
    assert_string_equal(asked_back(HOST), "n");
    /* No node serves it, so it is asked for again after a lack of room. */
    joint_keys_stays_away(home, 0, slice_of("n"), grant.number);
    assert_string_equal(asked_back(HOST), "n");
    joint_keys_on_back(home, 0, slice_of("n"), grant.number);
    assert_int_equal(place_of("n"), JOINT_KEYS_HOME);
    assert_string_equal(lost(), "");
}

static bool is_not_q(void *arg, uint8_t db, struct slice name)
{
    (void)arg;
    (void)db;
    return name.data[0] != 'q';
}

static void only_a_noted_key_is_awaited_after_its_slot_was_swept(void **state)
{
    (void)state;
    assert_true(leaves("n", HOST) && leaves("p", 0) && leaves("q", 0));
    joint_keys_outdate(home, is_not_q, NULL);
    joint_keys_want_back(home, 0, slice_of("n"));
    joint_keys_want_back(home, 0, slice_of("p"));
    joint_keys_want_back(home, 0, slice_of("q"));
    assert_string_equal(asked_back(HOST), "n");
    assert_string_equal(asked_back(0), "pq");
    assert_true(joint_keys_awaits(home, 0, slice_of("n"), grant.number));
    assert_false(joint_keys_awaits(home, 0, slice_of("p"), grant.number));
    assert_true(joint_keys_awaits(home, 0, slice_of("q"), grant.number));
}

static void a_noted_key_is_lost_only_with_its_host(void **state)
{
    (void)state;
    assert_true(leaves("n", HOST));
    joint_keys_want_back(home, 0, slice_of("n"));
    assert_string_equal(asked_back(HOST), "n");
    joint_keys_on_not_back(home, 0, slice_of("n"), true, later);
    assert_string_equal(asked_back(HOST), "n");
    joint_keys_on_lost(home, 0, slice_of("n"), grant.number + 1); /* another stay */
    assert_string_equal(lost(), "");
    joint_keys_on_lost(home, 0, slice_of("n"), grant.number);
    assert_string_equal(lost(), "n");
    assert_int_equal(place_of("n"), JOINT_KEYS_HOME);
}

static void a_noted_key_comes_back_before_it_leaves_again(void **state)
{
    (void)state;
    assert_true(leaves("p", 0) && leaves("p", 0));
    assert_true(leaves("n", HOST));
    assert_false(leaves("n", HOST));
    assert_string_equal(asked_back(HOST), "n");
}

static void keys_of_a_dead_node_are_asked_back_host_by_host(void **state)
{
    (void)state;
    assert_true(leaves("a", 0));
    assert_true(joint_keys_take_over(home, 0, slice_of("a"), HOST, grant.number, 0));
    assert_true(joint_keys_take_over(home, 0, slice_of("b"), OTHER_HOST, grant.number, 0));
    assert_true(joint_keys_take_over(home, 0, slice_of("c"), HOST, grant.number, 0));
    assert_int_equal(joint_keys_sizes(home).away, 3);
    assert_string_equal(asked_back(HOST), "ac");
    assert_string_equal(asked_back(OTHER_HOST), "b");
    assert_string_equal(asked_back(HOST), "");
}

/* ---- at the joint node ---- */

static bool arrives(const char *name, uint64_t host)
{
    assert_true(joint_keys_asks(joint, 0, slice_of(name), &home_id, 1));
    return joint_keys_arrives(joint, 0, slice_of(name), &home_id, grant.number, true, host, now);
}

static enum guest_state state_of(const char *name)
{
    return joint_keys_guest(joint, 0, slice_of(name), &home_id, &moment);
}

static void noted_guests_wait_while_granule_0_is_not_served(void **state)
{
    uint64_t host = joint_keys_host(joint, 0).own;

    (void)state;
    assert_true(arrives("n", host) && arrives("p", 0));
    follow(0, GENERATION, false);
    assert_int_equal(state_of("n"), GUEST_LATE);
    assert_int_equal(state_of("p"), GUEST_HERE);
    follow(0, GENERATION, true);
    assert_int_equal(state_of("n"), GUEST_HERE);
    assert_int_equal(joint_keys_host(joint, 0).own, host);
}

static void other_items_of_granule_0_make_a_new_host(void **state)
{
    uint64_t old = joint_keys_host(joint, 0).own;
    struct joint_keys_host host;

    (void)state;
    assert_true(arrives("n", old) && arrives("p", 0));
    joint_keys_adopts(joint, HOST);
    joint_keys_host_stays(joint, old, later.ms);
    joint_keys_count_question(joint, old, 1);
    follow(0, GENERATION + 1, true);
    host = joint_keys_host(joint, 0);
    assert_true(host.own != 0 && host.own != old);
    assert_true(host.adopted == 0 && !host.is_adopting && host.stays_until_ms == 0);
    assert_int_equal(host.questions, 1);
    assert_int_equal(state_of("n"), GUEST_NOT);
    assert_true(joint_keys_has_item(joint, 0, slice_of("n")));
    assert_int_equal(state_of("p"), GUEST_HERE);
    assert_false(arrives("l", old));
    assert_int_equal(joint_keys_coming(joint), 0);
    assert_true(arrives("l", host.own));
}

static void guests_of_scripts_belong_to_the_granule_of_their_host(void **state)
{
    uint64_t host;

    (void)state;
    assert_false(joint_keys_open_script_host(joint, GRANULE, GENERATION - 1, now));
    assert_true(joint_keys_open_script_host(joint, GRANULE, GENERATION, now));
    host = joint_keys_script_host(joint).number;
    assert_true(stay_kind_of(host) == STAY_FOR_SCRIPT && host_granule(host) == GRANULE);
    assert_true(arrives("s", host) && arrives("j", joint_keys_host(joint, 0).own));
    follow(GRANULE, GENERATION, false);
    assert_true(state_of("s") == GUEST_LATE && state_of("j") == GUEST_HERE);
    follow(GRANULE, GENERATION + 1, true);
    assert_true(state_of("s") == GUEST_NOT && state_of("j") == GUEST_HERE);
    assert_int_equal(joint_keys_script_host(joint).number, 0);
    assert_false(arrives("l", host));
}

static void a_host_for_scripts_tells_if_it_is_used_before_it_is_known(void **state)
{
    uint64_t old, host;

    (void)state;
    assert_true(joint_keys_open_script_host(joint, GRANULE, GENERATION, now));
    old = joint_keys_script_host(joint).number;
    assert_true(joint_keys_open_script_host(joint, GRANULE + 1, GENERATION, now));
    assert_false(arrives("l", old));
    assert_false(joint_keys_script_host(joint).is_used_early);
    host = joint_keys_use_script_host(joint);
    joint_keys_on_script_host_known(joint, old);
    assert_true(joint_keys_script_host(joint).is_used_early);
    joint_keys_on_script_host_known(joint, host);
    assert_int_equal(joint_keys_use_script_host(joint), host);
    assert_false(joint_keys_script_host(joint).is_used_early);
}

static void hosts_of_several_granules_are_adopted_at_once(void **state)
{
    const uint64_t script_host = 4 * (GRANULES_DEFAULT + GRANULE);

    (void)state;
    joint_keys_adopts(joint, HOST);
    joint_keys_adopts(joint, script_host);
    joint_keys_on_adopted(joint, HOST, now.ms);
    assert_true(joint_keys_answers_for_dead(joint, later.ms));
    joint_keys_on_adopted(joint, script_host, later.ms);
    assert_true(joint_keys_answers_for_dead(joint, now.ms));
    assert_false(joint_keys_answers_for_dead(joint, later.ms));
    assert_int_equal(joint_keys_host(joint, 0).adopted, HOST);
    assert_int_equal(joint_keys_host(joint, GRANULE).adopted, script_host);
}

static void only_the_latest_adoption_ends(void **state)
{
    (void)state;
    joint_keys_adopts(joint, HOST);
    joint_keys_adopts(joint, OTHER_HOST);
    joint_keys_on_adopted(joint, HOST, later.ms);
    assert_true(joint_keys_host(joint, 0).is_adopting);
    joint_keys_on_adopted(joint, OTHER_HOST, later.ms);
    assert_false(joint_keys_host(joint, 0).is_adopting);
    assert_int_equal(joint_keys_host(joint, 0).adopted, OTHER_HOST);
    assert_int_equal(joint_keys_host(joint, 0).adopted_until_ms, later.ms);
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
    assert_true(arrives("n", joint_keys_host(joint, 0).own) && arrives("s", 0));
    assert_true(joint_keys_asks(joint, 0, slice_of("c"), &home_id, 1));
    joint_keys_dismiss(joint, is_not_s, NULL, &names);
    assert_int_equal(names.len, KEY_NAME_HEAD + 1);
    assert_int_equal(names.data[KEY_NAME_HEAD], 'n');
    assert_int_equal(joint_keys_coming(joint), 0);
    assert_int_equal(state_of("n"), GUEST_NOT);
    assert_int_equal(state_of("s"), GUEST_HERE);
    assert_true(joint_keys_asks(joint, 0, slice_of("n"), &home_id, 1));
    assert_true(joint_keys_has_item(joint, 0, slice_of("n")));
    joint_keys_item_left(joint, 0, slice_of("n"));
    assert_false(joint_keys_has_item(joint, 0, slice_of("n")));
    assert_true(joint_keys_may_come(joint, 0, slice_of("n"), 1));
    out_free(&names);
}

/* The sweep would drop its item as a leftover otherwise. */
static void a_guest_has_its_item_while_that_is_being_stored(void **state)
{
    const struct node_id other_home = {{0x77}};
    struct slice name = slice_of("n");

    (void)state;
    assert_false(joint_keys_begin_arrival(joint, 0, name, &home_id));
    assert_true(joint_keys_asks(joint, 0, name, &home_id, 1));
    assert_false(joint_keys_begin_arrival(joint, 0, name, &other_home));
    assert_false(joint_keys_has_item(joint, 0, name));
    assert_true(joint_keys_begin_arrival(joint, 0, name, &home_id));
    assert_true(joint_keys_has_item(joint, 0, name));
    assert_false(joint_keys_is_guest(joint, 0, name));
    assert_true(joint_keys_asks(joint, 0, name, &other_home, 2));
    assert_false(joint_keys_has_item(joint, 0, name));
}

static void a_later_question_cannot_bring_a_stay_that_was_asked_back(void **state)
{
    struct slice name = slice_of("n");
    uint64_t stay = UINT64_MAX / 4;

    (void)state;
    assert_true(joint_keys_asks(joint, 0, name, &home_id, 1));
    assert_true(joint_keys_may_come(joint, 0, name, stay));
    assert_int_equal(joint_keys_return(joint, 0, name, stay, (instant){0}), RETURN_LATER);
    assert_false(joint_keys_arrives(joint, 0, name, &home_id, 0, false, 0, (instant){0}));
    assert_true(joint_keys_asks(joint, 0, name, &home_id, 1));
    assert_false(joint_keys_may_come(joint, 0, name, stay));
    assert_int_equal(joint_keys_return(joint, 0, name, stay, (instant){0}), RETURN_NONE);
    assert_true(joint_keys_may_come(joint, 0, name, stay + 1));
}

static void a_worker_with_older_routes_does_not_ask_the_previous_home(void **state)
{
    const struct node_id next_home = {{0x77}};
    struct slice name = slice_of("n");

    (void)state;
    assert_true(joint_keys_asks(joint, 0, name, &home_id, 1));
    assert_true(joint_keys_asks(joint, 0, name, &next_home, 2));
    assert_false(joint_keys_asks(joint, 0, name, &home_id, 1));
    assert_false(joint_keys_asks(joint, 0, name, &next_home, 2));
    assert_true(joint_keys_asks(joint, 0, name, &home_id, 3));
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
    assert_true(arrives("n", joint_keys_host(joint, 0).own) && arrives("p", 0));
    assert_false(joint_keys_lacks_notes(home, is_not_p, NULL, true));
    assert_false(joint_keys_lacks_notes(joint, is_not_p, NULL, true));
    assert_true(leaves("a", 0) && leaves("b", 0) && arrives("a", 0));
    assert_true(joint_keys_lacks_notes(joint, is_not_p, NULL, false));
    assert_true(joint_keys_lacks_notes(home, is_not_p, NULL, false));
    assert_string_equal(asked_back(0), "");
    assert_true(joint_keys_lacks_notes(home, is_not_p, NULL, true));
    assert_string_equal(asked_back(0), "ab");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_both, close_both)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(no_grant_is_given_until_the_keys_of_lapsed_slots_are_home),
        TEST(a_lapse_that_fails_loses_all_keys),
        TEST(a_noted_key_is_asked_back_when_the_joint_node_has_gone),
        TEST(only_a_noted_key_is_awaited_after_its_slot_was_swept),
        TEST(a_noted_key_is_lost_only_with_its_host),
        TEST(a_noted_key_comes_back_before_it_leaves_again),
        TEST(keys_of_a_dead_node_are_asked_back_host_by_host),
        TEST(noted_guests_wait_while_granule_0_is_not_served),
        TEST(other_items_of_granule_0_make_a_new_host),
        TEST(guests_of_scripts_belong_to_the_granule_of_their_host),
        TEST(a_host_for_scripts_tells_if_it_is_used_before_it_is_known),
        TEST(hosts_of_several_granules_are_adopted_at_once),
        TEST(only_the_latest_adoption_ends),
        TEST(a_dismissed_guest_is_remembered_until_its_item_has_left),
        TEST(a_worker_with_older_routes_does_not_ask_the_previous_home),
        TEST(a_guest_has_its_item_while_that_is_being_stored),
        TEST(a_later_question_cannot_bring_a_stay_that_was_asked_back),
        TEST(kept_keys_without_notes_are_found),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
