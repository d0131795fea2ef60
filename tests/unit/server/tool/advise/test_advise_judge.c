/* test_advise_judge.c - when `corral advise` trusts its simulation, and which sizes it offers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

/* The files of the tool are not in the library. */
#include "server/tool/advise/advise_judge.c"

/* A node with 20 MB, of which it needs half for itself. */
double advise_room(const struct watched_node *n, const struct evict_type *type, unsigned size)
{
    double maxmemory = advise_scale(size) * (20 << 20);

    (void)n, (void)type;
    return sizing_room_at_least(maxmemory - (10 << 20), maxmemory);
}

/* The node and all other sizes miss 1%. Its simulation has these ratios in the two halves of the time. */
static struct advise_judgement judge(double early, double late)
{
    enum { MOMENTS = 5, READS = 100000 };
    struct advise_moment history[MOMENTS] = {{.fill_levels = {1, 1, 1, 1, 1}}};
    struct watched_node node = {0};

    for (unsigned i = 1; i < MOMENTS; i++) {
        struct advise_moment *m = &history[i];

        *m = history[i - 1];
        m->seconds = i;
        m->reads = m->sampled.reads = i * READS;
        m->misses = m->sampled.key_misses = m->reads / 100;
        for (unsigned size = 0; size < ADVISE_SIZES; size++)
            m->sampled.caches[size].misses += READS * (size != SIZE_NOW   ? .01
                                                       : i <= MOMENTS / 2 ? early
                                                                          : late);
    }
    return advise_judge(&(struct advise_watch){.nodes = &node,
                                               .count = 1,
                                               .scope = SHADOW_EVICTS_ALL,
                                               .policy_count = 1,
                                               .history = history,
                                               .moments = MOMENTS});
}

static void a_simulation_that_has_caught_up_with_the_node_is_warm(void **state)
{
    (void)state;
    assert_int_equal(judge(.02, .01).verdict, ADVISE_READY);
    assert_int_equal(judge(.02, .015).verdict, ADVISE_MODEL_COLD);
    assert_int_equal(judge(.02, .005).verdict, ADVISE_MISMATCH);
}

static void a_size_with_the_least_room_is_shown_but_not_recommended(void **state)
{
    struct advise_judgement j = judge(.01, .01);

    (void)state;
    assert_false(j.rows[0].is_possible);
    assert_true(j.rows[SIZE_HALF].is_possible);
    assert_int_equal(j.chosen, SIZE_NOW);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_simulation_that_has_caught_up_with_the_node_is_warm),
        cmocka_unit_test(a_size_with_the_least_room_is_shown_but_not_recommended),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
