/* test_replication_model.c - searches all states of the models of cluster/REPLICATION.md
 *
 * To show that each rule is needed, and that the search would notice a fault, each model is also searched
 * with each of its mistakes.
 *
 *     MODEL_FAULTS=3 test_replication_model     more faults in one story
 *     MODEL_STORIES=1 test_replication_model    prints the shortest story for each mistake */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/sim_cluster/replication_model.h"

enum { FAULTS = 2 };

static void no_story_breaks_the_rules(const struct model *model)
{
    const char *text = getenv("MODEL_FAULTS");
    unsigned faults = text != NULL ? (unsigned)strtoul(text, NULL, 10) : FAULTS;
    struct search_result result = search(model, 0, faults, stdout);

    if (result.broken != NULL)
        fail_msg("%s", result.broken);
    if (result.unused != NULL)
        fail_msg("this never happens: %s", result.unused->text);
    printf("# %zu states, in %zu of which the key must survive\n", result.states, result.promises);
}

static void each_mistake_is_found(const struct model *model)
{
    FILE *story = getenv("MODEL_STORIES") != NULL ? stdout : NULL;

    for (unsigned m = 1; model->mistakes[m] != NULL; m++) {
        const char *broken = NULL;

        for (unsigned faults = 0; broken == NULL && faults <= FAULTS; faults++)
            broken = search(model, m, faults, story).broken;
        if (broken == NULL)
            fail_msg("not found: %s", model->mistakes[m]);
        printf("# If %s, %s\n", model->mistakes[m], broken);
    }
}

static void a_granule_that_is_given_away_survives_a_crash(void **state)
{
    (void)state;
    no_story_breaks_the_rules(&claim_model);
    each_mistake_is_found(&claim_model);
}

static void an_item_that_moves_with_its_granule_survives_a_crash(void **state)
{
    (void)state;
    no_story_breaks_the_rules(&item_model);
    each_mistake_is_found(&item_model);
}

static void a_guest_of_the_joint_node_survives_a_crash(void **state)
{
    (void)state;
    no_story_breaks_the_rules(&guest_model);
    each_mistake_is_found(&guest_model);
}

static void an_ill_holder_does_not_discard_its_last_replica(void **state)
{
    (void)state;
    no_story_breaks_the_rules(&fence_model);
    each_mistake_is_found(&fence_model);
}

static void one_of_two_standbys_gets_all_granules(void **state)
{
    (void)state;
    no_story_breaks_the_rules(&rivals_model);
    each_mistake_is_found(&rivals_model);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_granule_that_is_given_away_survives_a_crash),
                                       cmocka_unit_test(an_item_that_moves_with_its_granule_survives_a_crash),
                                       cmocka_unit_test(a_guest_of_the_joint_node_survives_a_crash),
                                       cmocka_unit_test(an_ill_holder_does_not_discard_its_last_replica),
                                       cmocka_unit_test(one_of_two_standbys_gets_all_granules)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
