/* test_refusals.c - an old refusal of a home says nothing about a new fault. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/nodes/locations/joint_keys.h"

static const struct node_id home = {{1}}, other_home = {{2}};
static const span least = {75}, within = {2500};

static int set_up(void **state)
{
    return (*state = joint_keys_new()) == NULL;
}

static int tear_down(void **state)
{
    struct joint_keys *j = *state;

    joint_keys_free(&j);
    return 0;
}

static bool refuses_for_long(struct joint_keys *j, int64_t ms)
{
    joint_keys_note_refusal(j, &home, 0, slice_of("key"), (instant){ms});
    return joint_keys_renew_refusal(j, &home, least, (instant){ms});
}

static void begins_again_after_answer_or_pause(void **state)
{
    struct joint_keys *j = *state;

    assert_false(refuses_for_long(j, 1000));
    assert_true(refuses_for_long(j, 1080));
    assert_false(joint_keys_renew_refusal(j, &home, least, (instant){2000}));
    joint_keys_end_refusal(j, &home);
    assert_false(refuses_for_long(j, 2000));
    assert_false(refuses_for_long(j, 60000));
    assert_true(refuses_for_long(j, 63000));
}

static void probes_latest_key_now_and_then(void **state)
{
    struct joint_keys *j = *state;
    struct refused_key key;

    joint_keys_note_refusal(j, &home, 0, slice_of("moved"), (instant){1000});
    joint_keys_note_refusal(j, &other_home, 0, slice_of("other"), (instant){1500});
    joint_keys_note_refusal(j, &home, 3, slice_of("latest"), (instant){2000});
    assert_true(joint_keys_renew_refusal(j, &home, least, (instant){2000}));
    assert_true(joint_keys_find_refusal(j, within, (instant){2000}, &key) && key.is_due);
    assert_true(key.db == 3 && slice_equals((struct slice){key.name, key.len}, slice_of("latest")));
    assert_true(joint_keys_find_refusal(j, within, (instant){2002}, &key) && !key.is_due);
    assert_true(joint_keys_find_refusal(j, within, (instant){2100}, &key) && key.is_due);
    assert_false(joint_keys_find_refusal(j, within, (instant){4500}, &key));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(begins_again_after_answer_or_pause, set_up, tear_down),
        cmocka_unit_test_setup_teardown(probes_latest_key_now_and_then, set_up, tear_down)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
