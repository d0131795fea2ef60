/* test_lending.c - the store accepts every value for which it has enough memory, even if it is larger
 * than a shard's share. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "server/store/store.h"
#include "tests/unit/support/store_rig.h"

enum { MIB = 1 << 20, SHARDS = 8, LOWERED = 50 };

/* Creates a store for much more memory than it has afterwards. */
static struct rig rig_new(enum evict_scope scope, const char *policy)
{
    struct store_config config = {.memory_max = UINT64_C(2048) * MIB,
                                  .item_max = 64 * MIB,
                                  .shards = SHARDS,
                                  .workers = 1,
                                  .scope = scope,
                                  .policy = policy != NULL ? evict_type_find(policy) : NULL,
                                  .seed = 5};
    struct rig r = rig_open(&config);

    store_set_memory_max(r.store, (uint64_t)LOWERED * MIB);
    return r;
}

static void tick(struct rig *r)
{
    r->now.ms += 100;
    while (store_tick(r->store, 0, r->now, 100000))
        ;
}

static struct store_edit open_at(struct rig *r, unsigned number)
{
    static char name[16];
    struct store_edit e;
    struct key key;

    snprintf(name, sizeof name, "%u", number);
    key = store_key(r->store, slice_of(name));
    store_edit_begin(r->store, r->local, &key, r->now, &e);
    return e;
}

static enum store_status put(struct rig *r, unsigned number, size_t size)
{
    struct blob *blob = blob_new(size);
    struct store_value v = {.head = {blob->data, size}, .backing = blob};
    struct store_edit e = open_at(r, number);
    enum store_status status = store_edit_put(&e, &v);

    store_edit_end(&e);
    blob_unpin(&blob);
    return status;
}

static bool is_there(struct rig *r, unsigned number)
{
    struct store_edit e = open_at(r, number);

    store_edit_end(&e);
    return e.found;
}

static uint64_t held(struct rig *r)
{
    struct store_stats stats;

    store_stats(r->store, &stats);
    return stats.memory_bytes;
}

static void any_policy_makes_room_for_a_large_value(void **state)
{
    static const char *const policies[] = {"s3fifo", "lru", "lfu", "arc", "random", "adaptive"};

    (void)state;
    for (size_t i = 0; i < sizeof policies / sizeof *policies; i++) {
        struct rig r;

        if (evict_type_find(policies[i]) == NULL)
            continue;
        r = rig_new(EVICT_ALLKEYS, policies[i]);
        for (unsigned n = 0; n < 200; n++) {
            size_t size = (1 + n * 7 % 20) * (size_t)MIB;

            assert_int_equal(put(&r, n, size), STORE_OK);
            assert_true(is_there(&r, n));
            for (unsigned small = 0; small < 20; small++)
                assert_int_equal(put(&r, 1000 + n * 20 + small, 20000), STORE_OK);
            if (n % 5 == 0)
                tick(&r);
        }
        tick(&r);
        /* each shard keeps some segments, even if its share is smaller */
        assert_in_range(held(&r), 0, (LOWERED + 32) * (uint64_t)MIB);
        rig_free(&r);
    }
}

/* The large value is not evicted again soon. */
static void a_large_value_stays(void **state)
{
    struct rig r = rig_new(EVICT_ALLKEYS, "lru");

    (void)state;
    assert_int_equal(put(&r, 1, 12 * MIB), STORE_OK);
    for (unsigned i = 0; i < 20; i++)
        tick(&r);
    assert_true(is_there(&r, 1));
    assert_int_equal(put(&r, 1, 9 * MIB), STORE_OK); /* this replaces the old value */
    tick(&r);
    assert_true(is_there(&r, 1));
    rig_free(&r);
}

/* If the store evicts nothing, shards can still lend free memory, but not memory that is in use. */
static void without_evictions_free_memory_is_still_used(void **state)
{
    struct rig r = rig_new(EVICT_NOTHING, NULL);
    unsigned stored = 0;

    (void)state;
    for (unsigned n = 0; n < 20; n++)
        stored += put(&r, n, 8 * MIB) == STORE_OK;
    assert_in_range(stored, 2, 6);
    for (unsigned n = 0, seen = 0; n < 20; n++) {
        seen += is_there(&r, n);
        assert_true(n < 19 || seen == stored);
    }
    rig_free(&r);
}

/* Large values are in the same shard by chance, while others are empty. */
static void no_value_is_evicted_while_there_is_room(void **state)
{
    enum { VALUES = 24, SIZE = 1500000 };
    struct rig r = rig_new(EVICT_ALLKEYS, "adaptive");
    unsigned there = 0;

    (void)state;
    for (unsigned n = 0; n < VALUES; n++) {
        assert_int_equal(put(&r, n, SIZE), STORE_OK);
        if (n % 4 == 0)
            tick(&r);
    }
    for (unsigned i = 0; i < 10; i++)
        tick(&r);
    for (unsigned n = 0; n < VALUES; n++)
        there += is_there(&r, n);
    assert_int_equal(there, VALUES);
    rig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_policy_makes_room_for_a_large_value),
        cmocka_unit_test(a_large_value_stays),
        cmocka_unit_test(no_value_is_evicted_while_there_is_room),
        cmocka_unit_test(without_evictions_free_memory_is_still_used),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
