/* test_search_limit.c - no policy visits the whole cache for one new item, even if all items were hit. */
#include "bench/sim/replay_host.h"
#include "server/evict/search_limit.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

enum { ITEMS = 100000, LARGE = 1000 };

/* A policy cannot pass over an item without asking for its hits or its weight. */
static struct evict_host host;
static unsigned questions;

static unsigned counted_hits(void *ctx, evict_id id)
{
    questions++;
    return host.hits(ctx, id);
}

static uint32_t counted_weight(void *ctx, evict_id id)
{
    questions++;
    return host.weight(ctx, id);
}

/* Returns a full cache whose keys were all read four times. Each of them weighs 1. */
static struct replay *popular_cache(const struct evict_type *type)
{
    struct replay *r = replay_new(type, ITEMS, 2 * ITEMS, 1, REPLAY_WEIGHTS);

    assert_non_null(r);
    for (uint32_t i = 0; i < 4 * ITEMS; i++)
        replay_get(r, 1 + i % ITEMS, 1);
    assert_int_equal(replay_evicted(r), 0);
    host = r->host;
    r->host.hits = counted_hits;
    r->host.weight = counted_weight;
    return r;
}

static void expect_questions(struct replay *r, uint32_t key, uint32_t weight, unsigned most)
{
    questions = 0;
    assert_false(replay_get(r, key, weight));
    if (questions > most)
        fail_msg("%s asks %u questions for key %u", r->type->name, questions, key);
}

static void each_eviction_takes_few_steps(void **state)
{
    const struct evict_type *type;

    (void)state;
    for (size_t i = 0; (type = evict_type_at(i)) != NULL; i++) {
        struct replay *r = popular_cache(type);
        uint32_t left = 0;

        for (uint32_t key = ITEMS + 1; key <= ITEMS + ITEMS / 100; key++)
            expect_questions(r, key, 1, 8 * SEARCH_STEPS);
        for (uint32_t key = 1; key <= ITEMS; key++)
            left += replay_holds(r, key);
        assert_in_range(left, ITEMS - ITEMS / 100, ITEMS);
        replay_check(r);
        replay_free(&r);
    }
}

static void a_large_item_takes_few_steps_for_each_victim(void **state)
{
    const struct evict_type *type;

    (void)state;
    for (size_t i = 0; (type = evict_type_at(i)) != NULL; i++) {
        struct replay *r = popular_cache(type);

        expect_questions(r, ITEMS + 1, LARGE,
                         6 * (SEARCHES_LONG * SEARCH_STEPS + LARGE * SEARCH_STEPS_SHORT));
        replay_check(r);
        replay_free(&r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_eviction_takes_few_steps),
        cmocka_unit_test(a_large_item_takes_few_steps_for_each_victim),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
