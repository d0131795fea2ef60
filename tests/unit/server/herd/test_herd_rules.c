/* test_herd_rules.c - parsing the option herd-protect. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "server/herd/herd_rules.h"

static struct herd_rules rules;
static char why[RULES_ERROR_MAX];

static void accepted(const char *text, unsigned len)
{
    assert_true(rules_parse(text, &rules, why));
    assert_int_equal(rules.len, len);
}

static void refused(const char *text, const char *reason)
{
    assert_false(rules_parse(text, &rules, why));
    assert_string_equal(why, reason);
}

static void test_no_rules(void **state)
{
    (void)state;
    accepted("", 0);
    accepted("  ; ;; ", 0);
}

static void test_the_word_no_turns_automatic_protection_off(void **state)
{
    (void)state;
    accepted("", 0);
    assert_true(rules.automatic);
    accepted("a:* park 1", 1);
    assert_true(rules.automatic);
    accepted("no", 0);
    assert_false(rules.automatic);
    accepted(" a:* park 1 ; no ", 1);
    assert_false(rules.automatic);
    accepted("no; auto", 0);
    assert_true(rules.automatic);
    accepted("no park 1", 1); /* a key with this name */
    assert_true(rules.automatic);
}

static void test_defaults(void **state)
{
    const struct herd_rule *r = &rules.rules[0];

    (void)state;
    accepted("user:*", 1);
    assert_string_equal(r->glob, "user:*");
    assert_int_equal(r->park_ms, RULES_PARK_DEFAULT_MS);
    assert_int_equal(r->lease_ms, 0);
    assert_int_equal(r->grace_ms, 0);
    assert_false(r->soft_deletes);
    assert_int_equal(r->early, EARLY_DEFAULT);
    assert_false(rules.graces);
    accepted("user:* grace 0", 1);
    assert_int_equal(r->grace_ms, 0);
    accepted("a deletes SOFT", 1);
    assert_true(r->soft_deletes);
}

static void test_a_rule_with_all_settings(void **state)
{
    const struct herd_rule *r = rules.rules;

    (void)state;
    accepted(" user:* park 250 LEASE 3000 grace 60000 early ON;page:?\tearly off park 0 ; *", 3);
    assert_int_equal(r[0].park_ms, 250);
    assert_int_equal(r[0].lease_ms, 3000);
    assert_int_equal(r[0].grace_ms, 60000);
    assert_true(r[0].early);
    assert_true(rules.graces);
    assert_string_equal(r[1].glob, "page:?");
    assert_int_equal(r[1].park_ms, 0);
    assert_false(r[1].early);
    assert_string_equal(r[2].glob, "*");
}

static void test_the_first_matching_rule_counts(void **state)
{
    (void)state;
    accepted("a:1 park 1; a:* park 2; b* park 3", 3);
    assert_int_equal(rules_find(&rules, 0, slice_of("a:1"))->park_ms, 1);
    assert_int_equal(rules_find(&rules, 0, slice_of("a:2"))->park_ms, 2);
    assert_int_equal(rules_find(&rules, 0, slice_of("b"))->park_ms, 3);
    assert_null(rules_find(&rules, 0, slice_of("c")));
    assert_null(rules_find(&rules, 0, slice_of("")));
}

static void test_a_rule_may_name_a_database(void **state)
{
    (void)state;
    accepted("db:1  a:* park 1; db:2 * park 2; a:* park 3; db:4 park 4; db:5", 5);
    assert_string_equal(rules.rules[0].glob, "db:1 a:*");
    assert_int_equal(rules_find(&rules, 1, slice_of("a:1"))->park_ms, 1);
    assert_int_equal(rules_find(&rules, 2, slice_of("a:1"))->park_ms, 2);
    assert_int_equal(rules_find(&rules, 0, slice_of("a:1"))->park_ms, 3);
    assert_null(rules_find(&rules, 1, slice_of("b")));
    /* Without a pattern behind it, the word is the name of a key. */
    assert_int_equal(rules_find(&rules, 0, slice_of("db:4"))->park_ms, 4);
    assert_non_null(rules_find(&rules, 0, slice_of("db:5")));
    assert_null(rules_find(&rules, 5, slice_of("b")));
}

static void test_errors_in_rules(void **state)
{
    char text[2048] = "";

    (void)state;
    refused("a park", "rule 1: 'park' needs a value");
    refused("a; b park x", "rule 2: park takes 0 to 600000 milliseconds, not 'x'");
    refused("a park 600001", "rule 1: park takes 0 to 600000 milliseconds, not '600001'");
    refused("a pool 8", "rule 1: pool is auto or large, not '8'");
    refused("a lease 0", "rule 1: lease takes 1 to 1048575 milliseconds, not '0'");
    refused("a grace -1", "rule 1: grace takes 0 to 2147483647 milliseconds, not '-1'");
    refused("a early maybe", "rule 1: early is on or off, not 'maybe'");
    refused("a ttl 5", "rule 1: 'ttl' is none of park, lease, grace, early, reload, lock, pool, addresses, "
                       "deletes and fetches");
    refused("a reload no", "rule 1: reload is on or off, not 'no'");
    refused("a deletes on", "rule 1: deletes is hard or soft, not 'on'");
    for (unsigned i = 0; i <= RULES_MAX; i++)
        strcat(text, "a;");
    refused(text, "rule 65: there can be no more than 64");
    memset(text, 'x', 300);
    text[300] = '\0';
    refused(text, "rule 1: its pattern is longer than 255 bytes");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_rules),
        cmocka_unit_test(test_the_word_no_turns_automatic_protection_off),
        cmocka_unit_test(test_defaults),
        cmocka_unit_test(test_a_rule_with_all_settings),
        cmocka_unit_test(test_the_first_matching_rule_counts),
        cmocka_unit_test(test_a_rule_may_name_a_database),
        cmocka_unit_test(test_errors_in_rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
