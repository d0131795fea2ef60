/* test_consistency.c - what an operator is advised to do if voters are missing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "server/nodes/control/consistency.h"

/* This node is a voter and answers. Two other voters do not answer, and no node is known at their
 * addresses. */
static struct cluster_voters alone_of_three(void)
{
    struct cluster_voters s = {.binding = CLUSTER_BOUND, .voters = 3, .answering = 1};

    for (unsigned i = 1; i < 3; i++) {
        s.voter[i].state = VOTER_STATUS_ABSENT;
        assert_true(address_parse(i == 1 ? "10.0.0.1:7946" : "10.0.0.2:7946", &s.voter[i].name));
    }
    return s;
}

static void expect_advice(const struct cluster_voters *voters, const char *middle)
{
    static const char end[] = ". If they have stopped for good, type 'corral voters --lost'";
    static const char begin[] = "1 of 3 voters answers, and this node serves nothing: ";
    char text[CONSISTENCY_ADVICE_MAX];

    consistency_advice(voters, text);
    assert_memory_equal(text, begin, sizeof begin - 1);
    assert_memory_equal(text + sizeof begin - 1, middle, strlen(middle));
    assert_string_equal(text + sizeof begin - 1 + strlen(middle), voters->doubled ? "" : end);
}

static const char network[] =
    "start the nodes at 10.0.0.1:7946 and 10.0.0.2:7946; if they run, check the network "
    "between them and this node";

static void the_advice_is_to_start_missing_nodes(void **state)
{
    struct cluster_voters s = alone_of_three();
    struct consistency_signs signs = {0};

    (void)state;
    consistency_add_signs(&s, &signs, 0, 0, 1000);
    expect_advice(&s, network);
}

static void the_advice_mentions_packets_that_cannot_be_read(void **state)
{
    static const char strangers[] = "start the nodes at 10.0.0.1:7946 and 10.0.0.2:7946; if they run, make "
                                    "cluster-name, secret and version "
                                    "the same on all nodes, because a node that sends to this one has others";
    struct cluster_voters s = alone_of_three();
    struct consistency_signs signs = {0};

    (void)state;
    consistency_add_signs(&s, &signs, 1, 0, 1000);
    expect_advice(&s, strangers);
    consistency_add_signs(&s, &signs, 2, 0, 30000);
    consistency_add_signs(&s, &signs, 2, 0, 60000);
    expect_advice(&s, strangers);
    consistency_add_signs(&s, &signs, 2, 0, 90000); /* the fault was repaired, or these nodes have gone */
    expect_advice(&s, network);
}

static void the_advice_says_that_another_node_has_the_same_id(void **state)
{
    struct cluster_voters s = alone_of_three();
    struct consistency_signs signs = {0};

    (void)state;
    consistency_add_signs(&s, &signs, 0, 1, 1000);
    consistency_add_signs(&s, &signs, 0, 1,
                          50000); /* the two nodes notice each other only about every 40 s */
    expect_advice(&s, "another node has the same id as this one: give each node its own "
                      "cluster-config-file");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_advice_is_to_start_missing_nodes),
        cmocka_unit_test(the_advice_mentions_packets_that_cannot_be_read),
        cmocka_unit_test(the_advice_says_that_another_node_has_the_same_id),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
