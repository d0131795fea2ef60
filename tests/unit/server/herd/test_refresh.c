/* test_refresh.c - which reads may get an early miss. The scenarios test what their clients see. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#define known_has_origin fake_has_origin
#include "server/herd/refresh.c"

static struct herd herd;
static struct server node = {.herd = &herd};
static bool has_origin;

bool fake_has_origin(struct exec *x, const struct key *key)
{
    (void)x, (void)key;
    return has_origin;
}

enum when { NEVER, ONLY_IF_ON, UNLESS_OFF };

static void expect_misses(struct exec x, struct session session, enum when misses)
{
    const struct key key = {0};

    x.session = &session;
    x.server = &node;
    assert_false(applies(&x, &key, NULL));
    assert_false(applies(&x, &key, &(struct herd_rule){.early = EARLY_OFF}));
    assert_int_equal(applies(&x, &key, &(struct herd_rule){.early = EARLY_DEFAULT}), misses == UNLESS_OFF);
    assert_int_equal(applies(&x, &key, &(struct herd_rule){.early = EARLY_ON}), misses != NEVER);
}

static void test_a_plain_read_misses(void **state)
{
    (void)state;
    expect_misses((struct exec){0}, (struct session){0}, UNLESS_OFF);
    expect_misses((struct exec){.asked = &(struct asked){.header.marks = PEER_PART}}, (struct session){0},
                  UNLESS_OFF);
}

static void test_an_atomic_read_misses_only_if_the_rule_asks_for_it(void **state)
{
    (void)state;
    expect_misses((struct exec){.scripted = true}, (struct session){0}, ONLY_IF_ON);
    expect_misses((struct exec){.alone = true}, (struct session){0}, ONLY_IF_ON);
    expect_misses((struct exec){0}, (struct session){.modes = SESSION_MULTI}, ONLY_IF_ON);
    expect_misses((struct exec){0}, (struct session){.watched = 1}, ONLY_IF_ON);
    expect_misses((struct exec){0}, (struct session){.watched = 2}, ONLY_IF_ON);
    expect_misses((struct exec){.asked = &(struct asked){.header.marks = PEER_WATCHES}}, (struct session){0},
                  ONLY_IF_ON);
}

static void test_a_client_that_need_not_or_cannot_load_the_value_never_misses(void **state)
{
    (void)state;
    expect_misses((struct exec){.renews = true}, (struct session){0}, NEVER);
    expect_misses((struct exec){0}, (struct session){.hung_up = true}, NEVER);
    has_origin = true;
    expect_misses((struct exec){0}, (struct session){0}, NEVER);
    has_origin = false;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_plain_read_misses),
        cmocka_unit_test(test_an_atomic_read_misses_only_if_the_rule_asks_for_it),
        cmocka_unit_test(test_a_client_that_need_not_or_cannot_load_the_value_never_misses),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
