/* test_no_memory.c - if there is not enough memory, a policy remembers less, but still evicts the right
 * items.
 *
 * This file includes the sources of the policies and replaces the allocator. So their object files must
 * not be linked directly. Linking an archive is fine, because the linker does not take them from it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

static _Bool memory_short;

static void *test_calloc_or_null(size_t n, size_t size)
{
    return memory_short ? NULL : calloc(n, size);
}
static void *test_realloc_or_null(void *at, size_t size)
{
    return memory_short ? NULL : realloc(at, size);
}
#define calloc  test_calloc_or_null
#define realloc test_realloc_or_null
#include "server/evict/ghost.c"
#include "server/evict/fingerprints.c"
#include "server/evict/policy_ttl.c"
#undef calloc
#undef realloc

static uint64_t hash_of(uint64_t key)
{
    uint64_t x = (key + 1) * UINT64_C(0x9E3779B97F4A7C15);

    x = (x ^ (x >> 30)) * UINT64_C(0xBF58476D1CE4E5B9);
    x = (x ^ (x >> 27)) * UINT64_C(0x94D049BB133111EB);
    return x ^ (x >> 31);
}

static void without_memory_no_ghost_list_is_created(void **state)
{
    (void)state;
    memory_short = true;
    assert_null(ghost_new());
    assert_null(fingerprints_new(1000));
    memory_short = false;
}

static void without_memory_a_ghost_list_stays_short(void **state)
{
    struct ghost *g = ghost_new();
    uint64_t fits;

    (void)state;
    memory_short = true;
    ghost_push(g, hash_of(0), 1); /* the list never had any memory */
    assert_int_equal(ghost_count(g), 0);
    memory_short = false;
    for (uint64_t key = 0; key < 100; key++)
        ghost_push(g, hash_of(key), 1);
    memory_short = true;
    for (uint64_t key = 100; key < 1000; key++)
        ghost_push(g, hash_of(key), 1);
    ghost_check(g);
    fits = ghost_count(g);
    assert_in_range(fits, 100, 300);
    for (uint64_t key = 0; key < 1000; key++) /* the newest ones are still there */
        assert_int_equal(ghost_has(g, hash_of(key)), key >= 1000 - fits);
    while (ghost_drop_oldest(g))
        ghost_check(g);
    memory_short = false;
    ghost_free(&g);
}

static void without_memory_the_oldest_fingerprints_are_dropped(void **state)
{
    struct fingerprints *p = fingerprints_new(1000000);
    uint64_t found = 0;

    (void)state;
    memory_short = true; /* so the table keeps its first size, with 2048 places */
    for (uint64_t key = 0; key < 50000; key++)
        fingerprints_add(p, hash_of(key), 1);
    fingerprints_check(p);
    for (uint64_t key = 49500; key < 50000; key++)
        found += fingerprints_take(p, hash_of(key), 1);
    assert_in_range(found, 490, 500);
    fingerprints_check(p);
    memory_short = false;
    fingerprints_free(&p);
}

enum { IDS = 1000 };

static int64_t expires_at(void *ctx, evict_id id)
{
    (void)ctx;
    return 1 + (id * 7919) % 1009; /* all results are different */
}
static uint32_t weighs_one(void *ctx, evict_id id)
{
    (void)ctx, (void)id;
    return 1;
}

static void count_visit(void *arg, evict_id id)
{
    (void)id;
    ++*(unsigned *)arg;
}

static void without_memory_ttl_inserts_items_later(void **state)
{
    static uint64_t nodes[IDS + 1];
    struct evict_host host = {.expires = expires_at, .weight = weighs_one, .nodes = nodes};
    struct evict_policy *p = evict_new(&evict_ttl, &host, &(struct evict_config){.capacity = IDS});
    unsigned visited = 0;
    int64_t last = 0;
    evict_id id;

    (void)state;
    evict_ttl.admitted(p, 1, 0, 1, 0);
    memory_short = true;
    for (id = 2; id <= 500; id++) {
        evict_ttl.admitted(p, id, 0, 1, 0);
        evict_ttl.check(p);
    }
    evict_ttl.moved(p, 500, 600);
    evict_ttl.resized(p, 600, 1, 1, 0);
    evict_ttl.expiry_changed(p, 600);
    evict_ttl.gone(p, 400, 0, 1, 0, EVICT_REMOVED); /* an item that waits outside the heap */
    evict_ttl.gone(p, 2, 0, 1, 0, EVICT_REMOVED);   /* an item in the heap, so another one takes its place */
    evict_ttl.check(p);
    evict_ttl.each_cold_first(p, count_visit, &visited);
    assert_int_equal(visited, 498);
    evict_ttl.check(p);
    /* Waiting items enter the heap when places become free. So the heap stays full until no item waits.
     * From then on, the order is exact. */
    for (unsigned left = 498; left > 0; left--) {
        id = evict_ttl.victim(p);
        assert_true(id != EVICT_NOBODY);
        if (left < HEAP_MIN) {
            assert_true(expires_at(NULL, id) > last);
            last = expires_at(NULL, id);
        }
        evict_ttl.gone(p, id, 0, 1, 0, EVICT_EVICTED);
        evict_ttl.check(p);
    }
    assert_int_equal(evict_ttl.victim(p), EVICT_NOBODY);
    memory_short = false;
    evict_free(&evict_ttl, &p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_memory_no_ghost_list_is_created),
        cmocka_unit_test(without_memory_a_ghost_list_stays_short),
        cmocka_unit_test(without_memory_the_oldest_fingerprints_are_dropped),
        cmocka_unit_test(without_memory_ttl_inserts_items_later),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
