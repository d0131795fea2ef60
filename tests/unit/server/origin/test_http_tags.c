/* test_http_tags.c - tags in HTTP headers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/origin/http/http_tags.h"

static void has(const struct http_tags *t, const char *const *names)
{
    unsigned n = 0;

    assert_false(t->unclear);
    for (; names[n] != NULL; n++)
        assert_int_equal(t->all.tags[n], group_tag(slice_of(names[n])));
    assert_int_equal(t->all.len, n);
}
#define HAS(t, ...) has((t), (const char *const[]){__VA_ARGS__, NULL})

static struct http_tags strings(const char *value)
{
    struct http_tags t = {0};

    http_tags_read_strings(&t, slice_of(value));
    return t;
}

static void tags_are_separated_by_commas(void **state)
{
    struct http_tags t = {0};

    (void)state;
    http_tags_read_names(&t, slice_of(" shirts,, red wine ,shirts,"));
    http_tags_read_names(&t, slice_of("Big"));
    HAS(&t, "shirts", "red wine", "Big");
    http_tags_read_names(&t, slice_of(""));
    assert_int_equal(t.all.len, 3);
}

static void groups_are_quoted_strings(void **state)
{
    struct http_tags t;

    (void)state;
    t = strings("\"scripts\"");
    HAS(&t, "scripts");
    t = strings(" \"a, b\" ,\t\"say \\\"\\\\\\\"\";x;y=1;*z=\"a,;b\";w=?1;v=:cGFk:, \"\" ");
    HAS(&t, "a, b", "say \"\\\"", "");
    assert_false(strings("").unclear);
}

/* If a value had unknown tags, clients could not drop it by them. So the value is not stored. */
static void invalid_tags_are_recognised(void **state)
{
    static const char *const wrong[] = {"scripts",  "\"a\",",       "\"a\" \"b\"",   "\"a",    "\"a\\n\"",
                                        "1, \"a\"", "\"\xc3\xa4\"", "(\"a\" \"b\")", "\"a\";", "\"a\";X=1",
                                        "\"a\";x=", ",\"a\"",       "\"a\\"};

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        if (!strings(wrong[i]).unclear)
            fail_msg("%s", wrong[i]);
    }
}

static void up_to_64_tags_are_read(void **state)
{
    struct http_tags t = {0};
    char name[16];

    (void)state;
    for (int i = 0; i <= STORE_TAGS_MAX; i++) {
        assert_false(t.unclear);
        snprintf(name, sizeof name, "\"%d\"", i);
        http_tags_read_strings(&t, slice_of(name));
    }
    assert_true(t.unclear);
}

/* Names can have any length, and up to a kilobyte if they contain escapes. */
static void long_tags_are_accepted(void **state)
{
    static char text[5000];
    struct http_tags t;

    (void)state;
    memset(text, 'x', sizeof text - 1);
    text[0] = text[sizeof text - 2] = '"';
    t = strings(text);
    assert_false(t.unclear);
    assert_int_equal(t.all.tags[0], group_tag((struct slice){(uint8_t *)text + 1, sizeof text - 3}));
    text[1] = '\\';
    text[2] = '"';
    assert_true(strings(text).unclear);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tags_are_separated_by_commas), cmocka_unit_test(groups_are_quoted_strings),
        cmocka_unit_test(invalid_tags_are_recognised),  cmocka_unit_test(up_to_64_tags_are_read),
        cmocka_unit_test(long_tags_are_accepted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
