/* test_cache_model.c - what an application would have done with a smaller or a larger cache. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "server/traffic/cache_model.h"

enum { SMALL, LARGE };

static struct cache_model *model;

static int begin(void **state)
{
    const struct evict_type *lru = evict_type_find("lru");

    (void)state;
    model = cache_model_new((struct shadow_kind[]){{lru, SHADOW_EVICTS_ALL, .5}, {lru, SHADOW_EVICTS_ALL, 2}},
                            2, 100);
    cache_model_set_room(model, SMALL, 1000, false);
    cache_model_set_room(model, LARGE, 10000, true);
    cache_model_set_evicting(model, true);
    return 0;
}

static int end(void **state)
{
    (void)state;
    cache_model_check(model);
    cache_model_free(&model);
    return 0;
}

static void replay(struct sample_event event)
{
    uint8_t bytes[SAMPLE_EVENT_BYTES];

    sample_event_write(bytes, &event);
    assert_true(cache_model_replay(model, (struct slice){bytes, sizeof bytes}));
}

#define EVENT(what, ...)               replay((struct sample_event){.op = SAMPLE_##what, .hash = __VA_ARGS__})
#define assert_counted(cache, what, n) assert_int_equal((int)cache_model_counts(model)->caches[cache].what, n)

static void first_reads_are_uncertain_where_the_node_cannot_tell(void **state)
{
    (void)state;
    EVENT(HIT, 1, .weight = 100);
    assert_counted(SMALL, uncertain, 1);
    assert_counted(LARGE, misses, 0);
    EVENT(MISSED, 2);
    assert_counted(LARGE, uncertain, 0); /* the key may not exist at all */
    EVENT(STORED, 2, .weight = 100);
    assert_counted(LARGE, uncertain, 1);
    assert_counted(SMALL, uncertain, 1);
}

static void items_count_with_their_compressed_size(void **state)
{
    (void)state;
    for (uint64_t key = 1; key <= 5; key++) {
        EVENT(STORED, key, .weight = 500);
        EVENT(RESIZED, key, .weight = 100);
    }
    EVENT(HIT, 1, .weight = 100);
    assert_counted(SMALL, misses, 0);
}

static void a_fill_does_not_renew_the_ttl_in_a_cache_that_had_a_hit(void **state)
{
    (void)state;
    EVENT(STORED, 1, .weight = 100, .time_ms = 1000, .expires_ms = 11000);
    EVENT(MISSED, 1, .time_ms = 9000);
    EVENT(STORED, 1, .weight = 100, .time_ms = 9000, .expires_ms = 19000);
    assert_counted(LARGE, misses, 0);
    EVENT(HIT, 1, .weight = 100, .time_ms = 12000, .expires_ms = 19000);
    assert_counted(LARGE, misses, 1);
}

/* The node has three fields of key 1. The small cache loses it, and all fields are read again. */
static void evict_and_read_fields(void)
{
    EVENT(STORED, 2, .weight = 950);
    for (uint32_t field = 0; field < 3; field++) {
        EVENT(HIT, 1, .weight = 300);
        EVENT(FIELD_HIT, 1, .field = field, .fields = 3);
    }
}

static void a_hash_that_grew_by_fields_misses_each_of_them_again(void **state)
{
    (void)state;
    for (uint32_t field = 0; field < 3; field++) {
        replay((struct sample_event){
            .op = field > 0 ? SAMPLE_HIT : SAMPLE_MISSED, .hash = 1, .weight = 100 * field});
        EVENT(FIELD_MISSED, 1, .field = field, .fields = field);
        EVENT(STORED, 1, .weight = 100 * (field + 1));
    }
    evict_and_read_fields();
    assert_counted(SMALL, misses, (int)cache_model_counts(model)->caches[LARGE].misses + 3);
}

static void a_hash_that_is_filled_at_once_misses_once(void **state)
{
    (void)state;
    EVENT(MISSED, 1);
    EVENT(FIELD_MISSED, 1);
    EVENT(STORED, 1, .weight = 300);
    evict_and_read_fields();
    assert_counted(LARGE, misses, 1);
    assert_counted(SMALL, misses, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(first_reads_are_uncertain_where_the_node_cannot_tell, begin, end),
        cmocka_unit_test_setup_teardown(items_count_with_their_compressed_size, begin, end),
        cmocka_unit_test_setup_teardown(a_fill_does_not_renew_the_ttl_in_a_cache_that_had_a_hit, begin, end),
        cmocka_unit_test_setup_teardown(a_hash_that_grew_by_fields_misses_each_of_them_again, begin, end),
        cmocka_unit_test_setup_teardown(a_hash_that_is_filled_at_once_misses_once, begin, end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
