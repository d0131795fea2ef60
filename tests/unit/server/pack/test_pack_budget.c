/* test_pack_budget.c - a simulated worker with a given load: how much it packs, and when it thaws. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/pack/pack_budget.h"

enum { US = 1000, MS = 1000 * US, PERIOD = 200 * US, STEP = 10 * US };

struct worker {
    struct pack_budget pack_budget;
    int64_t now, delay, unpacking;
};

/* Parts of the worker's time, in percent. */
struct load {
    int requests;
    int unpacking; /* a part of `requests` */
    int delay;     /* the worker waits for a CPU */
};

static void wait_for(struct worker *w, int64_t ns)
{
    w->now += ns;
    if (pack_budget_waited(&w->pack_budget, w->now - ns, w->now))
        pack_budget_review(&w->pack_budget, w->now, w->delay, w->unpacking);
}

/* There is always something to pack. Returns the percent of the time that the worker has used for this. */
static int64_t run(struct worker *w, struct load load, int64_t ms)
{
    int64_t end = w->now + ms * MS, packed = 0;

    while (w->now < end) {
        int64_t next = w->now + PERIOD;

        w->now += PERIOD / 100 * load.requests;
        w->unpacking += PERIOD / 100 * load.unpacking;
        w->delay += PERIOD / 100 * load.delay;
        for (; w->now + STEP <= next && pack_budget_has_time(&w->pack_budget, w->now); packed += STEP)
            w->now += STEP;
        wait_for(w, next - w->now);
    }
    return packed * 100 / (ms * MS);
}

static void packing_leaves_a_third_of_the_time(void **state)
{
    struct worker w = {0};

    (void)state;
    run(&w, (struct load){.requests = 0}, 200);
    assert_in_range(run(&w, (struct load){.requests = 0}, 1000), 63, 67);
    assert_in_range(run(&w, (struct load){.requests = 40}, 1000), 24, 27);
    assert_int_equal(run(&w, (struct load){.requests = 70}, 1000), 0);
    assert_in_range(run(&w, (struct load){.requests = 40}, 100), 20, 27);
}

static void waiting_for_a_cpu_earns_nothing(void **state)
{
    struct worker w = {0};

    (void)state;
    run(&w, (struct load){.requests = 0}, 200);
    assert_in_range(run(&w, (struct load){.requests = 40, .delay = 10}, 1000), 24, 27);
    assert_int_equal(run(&w, (struct load){.requests = 40, .delay = 55}, 2000), 0);
}

static void thawing_needs_three_seconds_of_saturation(void **state)
{
    const struct load saturated = {.requests = 95, .unpacking = 30};
    struct worker w = {0};

    (void)state;
    run(&w, (struct load){.requests = 80, .unpacking = 30}, 10000);
    assert_false(w.pack_budget.thaws);
    run(&w, saturated, 2900);
    assert_false(w.pack_budget.thaws);
    run(&w, saturated, 2000);
    assert_true(w.pack_budget.thaws);
    run(&w, (struct load){.requests = 80, .unpacking = 20}, 50);
    assert_false(w.pack_budget.thaws);
    run(&w, saturated, 50);
    assert_true(w.pack_budget.thaws);
    run(&w, (struct load){.requests = 95, .unpacking = 1}, 50);
    assert_false(w.pack_budget.thaws);
    run(&w, (struct load){.requests = 50, .unpacking = 20}, 5000);
    run(&w, saturated, 2900);
    assert_false(w.pack_budget.thaws);
}

static void a_freeze_is_no_saturation(void **state)
{
    struct worker w = {0};

    (void)state;
    w.now += INT64_C(60000) * MS;
    run(&w, (struct load){.requests = 95, .unpacking = 30}, 2000);
    assert_false(w.pack_budget.thaws);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(packing_leaves_a_third_of_the_time),
        cmocka_unit_test(waiting_for_a_cpu_earns_nothing),
        cmocka_unit_test(thawing_needs_three_seconds_of_saturation),
        cmocka_unit_test(a_freeze_is_no_saturation),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
