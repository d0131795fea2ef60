/* test_reply_cache.c - answers with items that wait for their confirmation. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/nodes/handover/reply_cache.h"

enum { RECIPIENT = 7, OTHER = 8 };

static const instant noon = {1000000};
static struct reply_cache *all;
static struct out out;
static struct cached_reply_news news;

static int begin(void **state)
{
    (void)state;
    all = reply_cache_new();
    return all == NULL;
}

static int end(void **state)
{
    (void)state;
    reply_cache_free(&all);
    out_free(&out);
    out = (struct out){0};
    return 0;
}

static enum cached_reply_state ask(uint64_t process, uint64_t floor, uint64_t number, instant now)
{
    reply_cache_confirm(all, process, floor, now);
    return reply_cache_begin(all, (struct cached_reply_id){process, number}, now, &out, &news);
}

static void keep(uint64_t number, struct slice bytes, struct cached_reply_load load)
{
    struct out written = {0};

    out_append(&written, "earlier", 7);
    out_append(&written, bytes.data, bytes.len);
    reply_cache_end(all, (struct cached_reply_id){RECIPIENT, number}, &written, (struct out_place){7, 0},
                    load);
    out_free(&written);
}

static void answer(uint64_t number, const char *text, uint64_t unevictable)
{
    keep(number, slice_of(text),
         (struct cached_reply_load){.unevictable = unevictable, .last_copies = unevictable > 0});
}

static void a_repeated_question_gets_the_same_answer(void **state)
{
    (void)state;
    assert_int_equal(ask(RECIPIENT, 1, 3, noon), CACHED_REPLY_NEW);
    assert_int_equal(ask(RECIPIENT, 1, 3, noon), CACHED_REPLY_LATER);
    assert_int_equal(ask(RECIPIENT, 1, 1, noon), CACHED_REPLY_NEW);
    answer(3, "three", 0);
    answer(1, "one", 0);
    assert_int_equal(ask(RECIPIENT, 1, 3, after(noon, (span){50})), CACHED_REPLY_AGAIN);
    assert_int_equal(news.began.ms, noon.ms);
    assert_int_equal(ask(RECIPIENT, 1, 1, noon), CACHED_REPLY_AGAIN);
    assert_int_equal(out.len, 8);
    assert_memory_equal(out.data, "threeone", 8);
    assert_int_equal(ask(OTHER, 1, 3, noon), CACHED_REPLY_NEW);
}

static void a_late_question_is_not_executed(void **state)
{
    (void)state;
    assert_int_equal(ask(RECIPIENT, 1, 1, noon), CACHED_REPLY_NEW);
    reply_cache_confirm(all, RECIPIENT, 3, noon);
    answer(1, "nobody waits for this", 5);
    assert_false(reply_cache_is_open(all, noon));
    assert_int_equal(ask(RECIPIENT, 1, 1, noon), CACHED_REPLY_OVER);
    assert_int_equal(ask(RECIPIENT, 2, 2, noon), CACHED_REPLY_OVER);
    reply_cache_expire(all, after(noon, (span){REPLY_CACHE_KEPT_MS - 1}));
    assert_int_equal(ask(RECIPIENT, 2, 2, noon), CACHED_REPLY_OVER);
}

static void unconfirmed_items_count_until_the_floor_passes_them(void **state)
{
    (void)state;
    assert_int_equal(ask(RECIPIENT, 1, 1, noon), CACHED_REPLY_NEW);
    answer(1, "one", 100);
    assert_int_equal(ask(RECIPIENT, 1, 2, noon), CACHED_REPLY_NEW);
    assert_int_equal(news.unevictable, 100);
    answer(2, "two", 20);
    assert_int_equal(ask(RECIPIENT, 2, 3, noon), CACHED_REPLY_NEW);
    assert_int_equal(news.unevictable, 20);
    assert_true(reply_cache_is_open(all, noon));
    assert_false(reply_cache_is_open(all, after(noon, (span){1})));
    reply_cache_expire(all, after(noon, (span){REPLY_CACHE_KEPT_MS}));
    assert_false(reply_cache_is_open(all, noon));
}

static void only_the_oldest_question_passes_a_full_table(void **state)
{
    uint8_t *large = calloc(1, REPLY_CACHE_BYTES);

    (void)state;
    assert_int_equal(ask(RECIPIENT, 1, 2, noon), CACHED_REPLY_NEW);
    keep(2, (struct slice){large, REPLY_CACHE_BYTES}, (struct cached_reply_load){0});
    free(large);
    assert_int_equal(ask(RECIPIENT, 1, 3, noon), CACHED_REPLY_LATER);
    assert_int_equal(ask(RECIPIENT, 1, 1, noon), CACHED_REPLY_NEW);
    assert_int_equal(ask(RECIPIENT, 3, 4, noon), CACHED_REPLY_NEW);
}

static void each_last_copy_is_confirmed_or_lost_once(void **state)
{
    (void)state;
    for (uint64_t number = 1; number <= 3; number++) {
        assert_int_equal(ask(RECIPIENT, 1, number, noon), CACHED_REPLY_NEW);
        answer(number, "item", 4);
    }
    reply_cache_confirm(all, RECIPIENT, 2, noon);
    assert_int_equal(reply_cache_last_copies(all), 2);
    assert_int_equal(reply_cache_write_off(all, (struct cached_reply_id){RECIPIENT, 2}), 1);
    assert_int_equal(reply_cache_write_off(all, (struct cached_reply_id){RECIPIENT, 2}), 0);
    assert_int_equal(reply_cache_write_off(all, (struct cached_reply_id){RECIPIENT, 4}),
                     0); /* never executed */
    assert_int_equal(reply_cache_expire(all, after(noon, (span){REPLY_CACHE_KEPT_MS})), 1);
    assert_int_equal(reply_cache_last_copies(all), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_repeated_question_gets_the_same_answer, begin, end),
        cmocka_unit_test_setup_teardown(a_late_question_is_not_executed, begin, end),
        cmocka_unit_test_setup_teardown(unconfirmed_items_count_until_the_floor_passes_them, begin, end),
        cmocka_unit_test_setup_teardown(only_the_oldest_question_passes_a_full_table, begin, end),
        cmocka_unit_test_setup_teardown(each_last_copy_is_confirmed_or_lost_once, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
