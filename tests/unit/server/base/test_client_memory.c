/* test_client_memory.c - finds the connections that use the most memory, while connections come and go. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "server/base/client_memory.h"

enum { MANY = 200 };

static unsigned count(struct client_memory_list *list)
{
    unsigned n = 0;

    for (struct client_memory *b = client_memory_first(list); b != NULL; b = client_memory_next(list))
        n++;
    return n;
}

static void the_client_that_uses_most_memory_is_found(void **state)
{
    struct client_memory_list list = {0};
    struct client_memory small = {0}, middle = {0}, large = {0};

    (void)state;
    assert_null(client_memory_heaviest(&list));
    assert_int_equal(client_memory_class(&list), 0);
    client_memory_set(&list, &middle, 5000);
    client_memory_set(&list, &small, 1);
    assert_ptr_equal(client_memory_heaviest(&list), &middle);
    client_memory_set(&list, &large, SIZE_MAX);
    assert_ptr_equal(client_memory_heaviest(&list), &large);
    client_memory_set(&list, &large, 0);
    assert_ptr_equal(client_memory_heaviest(&list), &middle);
    client_memory_set(&list, &middle, 100);
    client_memory_set(&list, &small, 1000);
    assert_ptr_equal(client_memory_heaviest(&list), &small);
    client_memory_set(&list, &small, 0);
    client_memory_set(&list, &small, 0);
    client_memory_set(&list, &middle, 0);
    assert_null(client_memory_heaviest(&list));
    assert_int_equal(count(&list), 0);
}

/* Compares the result with that of looking at all connections. */
static void the_result_equals_that_of_a_full_search(void **state)
{
    static struct client_memory memories[MANY];
    static size_t held[MANY];
    struct client_memory_list list = {0};
    uint32_t rng = 12345;

    (void)state;
    for (int step = 0; step < 20000; step++) {
        size_t most = 0;
        unsigned holding = 0;

        rng = rng * 1664525 + 1013904223;
        size_t i = (rng >> 8) % MANY;
        held[i] = (rng >> 3) % 4 == 0 ? 0 : (size_t)1 << (rng >> 27);
        client_memory_set(&list, &memories[i], held[i]);
        for (size_t j = 0; j < MANY; j++) {
            most = held[j] > most ? held[j] : most;
            holding += held[j] > 0;
        }
        struct client_memory *heaviest = client_memory_heaviest(&list);
        assert_int_equal(count(&list), holding);
        assert_int_equal(heaviest == NULL, most == 0);
        if (heaviest != NULL)
            assert_int_equal(held[heaviest - memories], most);
    }
}

static void a_walk_skips_the_requests_of_a_link_that_it_closes(void **state)
{
    struct client_memory_list list = {0};
    struct client_memory link = {0}, requests[2] = {{0}}, client = {0};

    (void)state;
    client_memory_set(&list, &link, 1);
    client_memory_set(&list, &requests[0], 10);
    client_memory_set(&list, &requests[1], 100);
    client_memory_set(&list, &client, 1000);
    assert_ptr_equal(client_memory_first(&list), &link);
    client_memory_set(&list, &link, 0);
    client_memory_set(&list, &requests[0], 0);
    client_memory_set(&list, &requests[1], 0);
    assert_ptr_equal(client_memory_next(&list), &client);
    assert_null(client_memory_next(&list));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_client_that_uses_most_memory_is_found),
        cmocka_unit_test(the_result_equals_that_of_a_full_search),
        cmocka_unit_test(a_walk_skips_the_requests_of_a_link_that_it_closes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
