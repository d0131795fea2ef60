/* test_placement_figures.c - measures how even the placement is, and how many granules a change moves
 *
 * The test suite uses up to 100 nodes. `make placement` uses up to 1000 (PLACEMENT_NODES), and prints the
 * table for bench/CLUSTERS.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include <cmocka.h>

#include "cluster/placement.h"

enum { NODES_MAX = 1001 };

static struct placement_node nodes[NODES_MAX];
static uint16_t before[GRANULES_MAX], after[GRANULES_MAX];

static uint64_t rng;

static uint64_t roll(void)
{
    rng ^= rng << 13;
    rng ^= rng >> 7;
    return rng ^= rng << 17;
}

enum weights { ALL_ALIKE, ONE_OR_TWO };

static void draw_nodes(size_t count, enum weights weights, uint64_t seed)
{
    rng = seed * 0x9e3779b97f4a7c15 + 1;
    for (size_t i = 0; i < count; i++) {
        for (size_t j = 0; j < NODE_ID_BYTES; j++)
            nodes[i].id.bytes[j] = (uint8_t)(roll() >> 32);
        nodes[i].weight = weights == ONE_OR_TWO && i % 2 == 1 ? 200 : 100;
    }
}

static void place(size_t count, unsigned granules, uint16_t *owners)
{
    struct placement_rules rules = {granules, HEADROOM_DEFAULT};

    assert_true(placement_owners(nodes, count, rules, owners));
}

static double weight_of(size_t count)
{
    double all = 0;

    for (size_t i = 0; i < count; i++)
        all += nodes[i].weight;
    return all;
}

/* Returns the highest share of a node, relative to the share that its weight asks for. */
static double imbalance(size_t count, unsigned granules, const uint16_t *owners)
{
    static unsigned has[NODES_MAX];
    double all = weight_of(count), max = 0;

    memset(has, 0, sizeof has);
    for (unsigned g = 0; g < granules; g++)
        has[owners[g]]++;
    for (size_t i = 0; i < count; i++) {
        double ratio = has[i] * all / (granules * (double)nodes[i].weight);

        if (ratio > max)
            max = ratio;
    }
    return max;
}

static unsigned differing(unsigned granules)
{
    unsigned count = 0;

    for (unsigned g = 0; g < granules; g++)
        count += before[g] != after[g];
    return count;
}

struct stats {
    double max, joint_keys, joined_max, reweighed, ms;
    int samples;
};

static double cpu_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

/* Measures `count` nodes. Then one more node joins, which is the same as leaving in the other direction.
 * Finally, one node gets a tenth more weight. */
static void measure(size_t count, unsigned granules, enum weights weights, uint64_t seed, struct stats *f)
{
    double all, was, joint_keys, start = cpu_ms();

    draw_nodes(count + 1, weights, seed);
    place(count, granules, before);
    f->ms += cpu_ms() - start;
    all = imbalance(count, granules, before);
    f->max = all > f->max ? all : f->max;

    place(count + 1, granules, after);
    joint_keys = differing(granules) * weight_of(count + 1) / (granules * (double)nodes[count].weight);
    f->joint_keys += joint_keys;
    f->joined_max = joint_keys > f->joined_max ? joint_keys : f->joined_max;

    all = weight_of(count);
    was = nodes[0].weight;
    nodes[0].weight = (uint16_t)(nodes[0].weight * 11 / 10);
    place(count, granules, after);
    f->reweighed += differing(granules) / (granules * (nodes[0].weight / weight_of(count) - was / all));
    f->samples++;
}

static struct stats stats_of(size_t count, unsigned granules, enum weights weights, int seeds)
{
    struct stats f = {0};

    for (int seed = 1; seed <= seeds; seed++)
        measure(count, granules, weights, (uint64_t)seed * 1000 + count, &f);
    f.joint_keys /= f.samples;
    f.reweighed /= f.samples;
    f.ms /= f.samples;
    return f;
}

static size_t nodes_max(void)
{
    const char *text = getenv("PLACEMENT_NODES");

    return text != NULL ? (size_t)atoi(text) : 100;
}

static const size_t counts[] = {3, 10, 30, 60, 100, 300, 1000};

static void show(const char *what, unsigned granules, size_t count, const struct stats *f)
{
    if (getenv("PLACEMENT_NODES") != NULL)
        print_message("# %-12s %5u granules %4zu nodes: most/share %.3f  join %.2f (worst %.2f)  "
                      "weight +10%% %.2f  CPU %.2f ms\n",
                      what, granules, count, f->max, f->joint_keys, f->joined_max, f->reweighed, f->ms);
}

/* With one granule for each slot, the highest share is at most 1.10, or 1.11 with different weights. A
 * joining node moves at most 1.25 times the ideal number of granules, or 2.1 times with more than 100
 * nodes. */
static void with_a_granule_for_each_slot(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof counts / sizeof counts[0] && counts[i] <= nodes_max(); i++) {
        size_t n = counts[i];
        struct stats alike = stats_of(n, SLOTS, ALL_ALIKE, n <= 100 ? 10 : 4);
        struct stats mixed = stats_of(n, SLOTS, ONE_OR_TWO, n <= 100 ? 10 : 4);

        show("alike", SLOTS, n, &alike);
        show("weights 1:2", SLOTS, n, &mixed);
        assert_true(alike.max <= 1.10);
        assert_true(mixed.max <= 1.11);
        assert_true(alike.joint_keys <= (n <= 100 ? 1.25 : 2.1));
        assert_true(mixed.joint_keys <= (n <= 100 ? 1.30 : 2.1));
    }
}

static void with_fewer_granules(void **state)
{
    static const unsigned granules[] = {GRANULES_DEFAULT, 4096};
    static const size_t good_until[] = {60, 250};
    static const double moved[] = {1.6, 2.0};

    (void)state;
    for (int j = 0; j < 2; j++) {
        for (size_t i = 0; i < sizeof counts / sizeof counts[0] && counts[i] <= nodes_max(); i++) {
            size_t n = counts[i];
            struct stats alike = stats_of(n, granules[j], ALL_ALIKE, 40);

            show("alike", granules[j], n, &alike);
            if (n > good_until[j])
                continue;
            assert_true(alike.max <= (j == 0 ? 1.056 : 1.10));
            assert_true(alike.joint_keys <= moved[j]);
        }
    }
}

/* Lets nodes join one after the other, from 3 to 100. */
static void from_three_to_a_hundred(void **state)
{
    double max = 0, sum = 0, worst = 0;
    size_t worst_at = 0;

    (void)state;
    draw_nodes(101, ALL_ALIKE, 7);
    place(3, SLOTS, before);
    for (size_t n = 3; n <= 100; n++) {
        double ratio = imbalance(n, SLOTS, before), joint_keys;

        max = ratio > max ? ratio : max;
        place(n + 1, SLOTS, after);
        joint_keys = differing(SLOTS) * (double)(n + 1) / SLOTS;
        sum += joint_keys;
        if (joint_keys > worst) {
            worst = joint_keys;
            worst_at = n;
        }
        memcpy(before, after, sizeof before);
    }
    if (getenv("PLACEMENT_NODES") != NULL)
        print_message(
            "# 3 to 100 by joins: most/share %.3f, a join %.3f x on average, %.2f x at worst (%zu)\n", max,
            sum / 98, worst, worst_at);
    assert_true(max <= 1.057); /* 1.05, and a little more because quotas are rounded up */
    assert_true(sum / 98 <= 1.25);
    assert_true(worst <= 1.5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(with_a_granule_for_each_slot),
        cmocka_unit_test(with_fewer_granules),
        cmocka_unit_test(from_three_to_a_hundred),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
