/* test_last_loss.c - three nodes with wrong clocks agree on a new time after each loss, and only then. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/core/stats/last_loss.h"

enum { NODES = 3, BEFORE = 1000000, KINDS = 2 * NODES + NODES * NODES, STEPS = 4 };

static const uint64_t clocks[NODES] = {2 * BEFORE, BEFORE / 2, 1};

/* Each digit of `story` is a step: a node loses keys, takes a backup, or hears from another one. The nodes in
 * `restarted` begin without a time. */
static void play(unsigned story, unsigned restarted)
{
    struct last_loss nodes[NODES] = {0};
    bool has_lost = false, has_guessed = false;

    for (unsigned i = 0; i < NODES; i++)
        last_loss_merge(&nodes[i], restarted >> i & 1 ? 0 : BEFORE, clocks[i]);
    for (unsigned step = 0; step < STEPS; step++, story /= KINDS) {
        unsigned i = story % NODES, kind = story % KINDS / NODES;

        has_lost |= kind == 0;
        has_guessed |= kind == 1 && nodes[i].us == 0;
        if (kind == 0)
            last_loss_note(&nodes[i], clocks[i]);
        else if (kind == 1)
            (void)last_loss_settle(&nodes[i], clocks[i]);
        else if (kind - 2 != i)
            last_loss_merge(&nodes[i], nodes[kind - 2].us, clocks[i]);
    }
    for (unsigned i = 0; i < 4 * NODES; i++)
        last_loss_merge(&nodes[i % NODES], nodes[(i + 1) % NODES].us, clocks[i % NODES]);
    assert_true(nodes[0].us == nodes[1].us && nodes[1].us == nodes[2].us);
    if (has_lost || restarted == (1 << NODES) - 1)
        assert_int_not_equal(nodes[0].us, BEFORE);
    else if (!has_guessed)
        assert_int_equal(nodes[0].us, BEFORE);
}

static void test_all_short_stories(void **state)
{
    (void)state;
    for (unsigned restarted = 0; restarted < 1 << NODES; restarted++)
        for (unsigned story = 0; story < KINDS * KINDS * KINDS * KINDS; story++)
            play(story, restarted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_all_short_stories)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
