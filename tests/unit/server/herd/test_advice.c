/* test_advice.c - the patterns that the node suggests for `corral protect`. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/herd/advice.h"

static struct advice advice = {.lock = PTHREAD_MUTEX_INITIALIZER};
static const struct advice_cause old = {.reason = ADVICE_OLD_VALUES};

static void similar_keys_are_counted_together(void **state)
{
    (void)state;
    advice_note(&advice, 0, slice_of("page:1"), old);
    advice_note(&advice, 0, slice_of("front page"), old);
    advice_note(&advice, 0, slice_of("page:2"), old);
    assert_int_equal(advice.len, 2);
    assert_string_equal(advice.kinds[0].glob, "page:*");
    assert_int_equal(advice.kinds[0].values, 2);
    assert_string_equal(advice.kinds[1].glob, "front?page"); /* it has no prefix */
    advice_reset(&advice);
    assert_int_equal(advice.len, 0);
}

static void a_pattern_needs_no_quotes_and_has_no_special_characters(void **state)
{
    char name[300];

    (void)state;
    advice.len = 0;
    advice_note(&advice, 0, slice_of("a'; reboot[*\n\xc3\xa9:1"), old);
    assert_string_equal(advice.kinds[0].glob, "a???reboot?????:*");
    memset(name, 'x', sizeof name);
    advice_note(&advice, 0, (struct slice){(const uint8_t *)name, sizeof name}, old);
    assert_int_equal(strlen(advice.kinds[1].glob), ADVICE_GLOB_MAX - 1);
    assert_int_equal(advice.kinds[1].glob[ADVICE_GLOB_MAX - 2], '*');
}

static void hashed_keys_are_counted_together(void **state)
{
    (void)state;
    advice.len = 0;
    advice_note(&advice, 0, slice_of("flask_cache_q3Zk+1uXbT0aWm9cR2d4Lg"), old);
    advice_note(&advice, 0, slice_of("flask_cache_Hn/7yPe0sVx2KjQaR2d4Lg"), old);
    advice_note(&advice, 0, slice_of("front_page"), old);
    assert_string_equal(advice.kinds[0].glob, "flask_cache_*");
    assert_string_equal(advice.kinds[1].glob, "front_page");
}

static void bare_hashes_of_one_length_are_one_kind(void **state)
{
    char longest[129] = {0};

    (void)state;
    advice.len = 0;
    advice_note(&advice, 0, slice_of("9c28fcf70883e765"), old);
    advice_note(&advice, 0, slice_of("deadbeefdeadbeef"), old);
    advice_note(&advice, 0, slice_of("3F2504E0-4F89-11D3-9A0C-0305E82C3301"), old);
    advice_note(&advice, 0, slice_of(memset(longest, 'a', sizeof longest - 1)), old);
    assert_int_equal(advice.len, 3);
    assert_string_equal(advice.kinds[0].glob, "[0-9a-f][0-9a-f][0-9a-f][0-9a-f]????????????");
    assert_false(advice.kinds[0].is_key);
    assert_memory_equal(advice.kinds[1].glob, "[0-9A-F]", 8);
    assert_string_equal(advice.kinds[2].glob + ADVICE_GLOB_MAX - 3, "?*");
}

static void a_new_kind_replaces_the_one_with_the_oldest_event(void **state)
{
    (void)state;
    advice.len = 0;
    for (unsigned i = 1; i < ADVICE_KINDS; i++) {
        advice_note(&advice, 0, slice_of("busy:1"), old);
        advice_note(&advice, 0,
                    (struct slice){(uint8_t[]){(uint8_t)('a' + i / 8), (uint8_t)('a' + i % 8)}, 2}, old);
    }
    advice_log(&advice);
    advice_note(&advice, 0, slice_of("new:1"), old);
    assert_int_equal(advice.len, ADVICE_KINDS);
    assert_string_equal(advice.kinds[0].glob, "busy:*");
    assert_string_equal(advice.kinds[1].glob, "new:*");
    assert_int_equal(advice.kinds[1].values, 1);
    advice_log(&advice);
    assert_false(advice.kinds[1].logged); /* the log has had enough lines for this hour */
}

static void each_text_has_room_for_the_longest_pattern(void **state)
{
    char name[300], text[ADVICE_TEXT_MAX];

    (void)state;
    advice.len = 0;
    memset(name, 'x', sizeof name);
    for (unsigned reason = 0; reason <= ADVICE_TIMEOUTS; reason++) {
        advice_note(&advice, 0, (struct slice){(const uint8_t *)name, sizeof name},
                    (struct advice_cause){reason, 60000, 1000});
        assert_int_equal(advice.len, reason + 1);
        advice.kinds[reason].values = UINT32_MAX;
        advice.kinds[reason].has_rule = true;
        assert_int_equal(text[strlen(advice_text(&advice.kinds[reason], text)) - 1], '\'');
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(similar_keys_are_counted_together),
        cmocka_unit_test(a_pattern_needs_no_quotes_and_has_no_special_characters),
        cmocka_unit_test(hashed_keys_are_counted_together),
        cmocka_unit_test(bare_hashes_of_one_length_are_one_kind),
        cmocka_unit_test(a_new_kind_replaces_the_one_with_the_oldest_event),
        cmocka_unit_test(each_text_has_room_for_the_longest_pattern),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
