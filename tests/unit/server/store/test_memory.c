/* test_memory.c - the memory of the store never exceeds its budget, not even between two ticks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/store/store.h"
#include "tests/unit/support/store_rig.h"

enum { MIB = 1 << 20, SEGMENT = 256 * 1024 };

static struct rig rig_new(uint64_t memory, const char *policy, unsigned shards)
{
    struct store_config config = {.memory_max = memory,
                                  .item_max = 64 * MIB,
                                  .shards = shards,
                                  .workers = 1,
                                  .segment_bytes = SEGMENT,
                                  .scope = EVICT_ALLKEYS,
                                  .policy = evict_type_find(policy),
                                  .seed = 7};

    return rig_open(&config);
}

static struct key key_of(struct rig *r, char text[32], const char *kind, uint32_t k)
{
    int len = snprintf(text, 32, "%s:%u", kind, k);

    return store_key(r->store, (struct slice){(uint8_t *)text, (size_t)len});
}

static enum store_status try_put(struct rig *r, const char *kind, uint32_t k, size_t size)
{
    static const uint8_t bytes[16 * MIB];
    struct store_value v = {.head = {bytes, size}};
    struct store_edit e;
    char text[32];
    struct key key = key_of(r, text, kind, k);
    enum store_status status;

    store_edit_begin(r->store, r->local, &key, r->now, &e);
    status = store_edit_put(&e, &v);
    store_edit_end(&e);
    return status;
}

static void put(struct rig *r, const char *kind, uint32_t k, size_t size)
{
    assert_int_equal(try_put(r, kind, k, size), STORE_OK);
}

static bool is_there(struct rig *r, const char *kind, uint32_t k)
{
    struct store_peek peek;
    char text[32];
    struct key key = key_of(r, text, kind, k);

    return store_look(r->store, r->local, &key, r->now, true, &peek) != PEEK_MISS;
}

static struct store_stats stats_of(struct rig *r)
{
    struct store_stats stats;

    store_stats(r->store, &stats);
    return stats;
}

static void expect_within(struct rig *r, uint64_t most, const char *policy)
{
    uint64_t held = stats_of(r).memory_bytes;

    if (held > most + SEGMENT) /* the index may have grown since the budget was last computed */
        fail_msg("%s: %lu KiB are held, and %lu may be", policy, (unsigned long)held >> 10,
                 (unsigned long)most >> 10);
}

/* Small values fill the store. Then large ones arrive, and there is no tick in between. */
static void large_values_get_memory_only_after_evictions(void **state)
{
    static const size_t sizes[] = {50000, 300000, 1500000};

    (void)state;
    for (unsigned p = 0; evict_type_at(p) != NULL; p++) {
        const char *policy = evict_type_at(p)->name;
        if (strcmp(policy, "ttl") == 0)
            continue; /* this policy only evicts items with an expiry */
        struct rig r = rig_new(16 * MIB, policy, 1);
        for (uint32_t k = 0; k < 130000; k++)
            put(&r, "small", k, 100);
        for (uint32_t k = 0; k < 90; k++) {
            put(&r, "large", k, sizes[k / 30]);
            expect_within(&r, 16 * MIB, policy);
            if (!is_there(&r, "large", k))
                fail_msg("%s: large value %u is gone right after it was stored", policy, k);
        }
        rig_free(&r);
    }
}

/* Soon after the first evictions, these policies allocate a large table of ghosts. A fast writer fills it
 * before the next tick. */
static void a_writer_returns_the_memory_that_the_ghosts_need(void **state)
{
    static const char *const policies[] = {"adaptive", "s3fifo", "clock2q", "twoq"};

    (void)state;
    for (size_t p = 0; p < sizeof policies / sizeof policies[0]; p++) {
        struct rig r = rig_new(32 * MIB, policies[p], 1);
        for (uint32_t k = 0; k % 1000 != 0 || stats_of(&r).evicted < 100000; k++)
            put(&r, "small", k, 10);
        assert_true(stats_of(&r).policy_bytes > 3 * SEGMENT);
        expect_within(&r, 32 * MIB, policies[p]);
        rig_free(&r);
    }
}

/* Other parts of the process need memory. The store returns as much as requested at once, without a tick.
 * But it does not return everything that exceeds its limit, because the caller would have to wait too
 * long. */
static void the_store_frees_as_much_as_others_allocate(void **state)
{
    static const char *const policies[] = {"s3fifo", "lru", "random", "adaptive"};

    (void)state;
    for (size_t p = 0; p < sizeof policies / sizeof policies[0]; p++)
        for (unsigned shards = 1; shards <= 4; shards *= 4) {
            struct rig r = rig_new(32 * MIB, policies[p], shards);
            for (uint32_t k = 0; k < 300000; k++)
                put(&r, "small", k, 100);
            uint64_t full = stats_of(&r).memory_bytes;
            store_set_other_bytes(r.store, 16 * MIB);
            store_give_way(r.store, 2 * MIB);
            uint64_t after = stats_of(&r).memory_bytes;
            if (after > full - 2 * MIB || after < full - 6 * MIB)
                fail_msg("%s, %u shards: %lu KiB before, %lu after", policies[p], shards,
                         (unsigned long)full >> 10, (unsigned long)after >> 10);
            for (unsigned i = 0; i < 8; i++)
                store_give_way(r.store, 2 * MIB);
            expect_within(&r, 16 * MIB, policies[p]);
            assert_true(stats_of(&r).items > 80000);
            rig_free(&r);
        }
}

/* malloc() fails, although the store is below its limit. The store evicts large values until the
 * requested number of bytes is free. */
static void large_values_are_freed_within_the_limit(void **state)
{
    (void)state;
    for (unsigned shards = 1; shards <= 4; shards *= 4) {
        struct rig r = rig_new(64 * MIB, "adaptive", shards);
        for (uint32_t k = 0; k < 1000; k++)
            put(&r, "small", k, 100);
        /* there are no large values, and no other items are evicted instead */
        store_free_blobs(r.store, 4 * MIB);
        assert_int_equal(stats_of(&r).evicted, 0);
        for (uint32_t k = 0; k < 40; k++)
            put(&r, "large", k, MIB);
        uint64_t full = stats_of(&r).blob_bytes;
        store_free_blobs(r.store, 4 * MIB);
        uint64_t after = stats_of(&r).blob_bytes;
        if (after > full - 4 * MIB || after < full - 9 * MIB)
            fail_msg("%u shards: %lu KiB before, %lu after", shards, (unsigned long)full >> 10,
                     (unsigned long)after >> 10);
        rig_free(&r);
    }
}

static void drop(struct rig *r, const char *kind, uint32_t k)
{
    struct store_edit e;
    char text[32];
    struct key key = key_of(r, text, kind, k);

    store_edit_begin(r->store, r->local, &key, r->now, &e);
    store_edit_drop(&e);
    store_edit_end(&e);
}

/* Nine of ten keys are deleted, all over the log. Their memory is returned, and the others stay. */
static void the_memory_of_deleted_keys_is_returned(void **state)
{
    static const char *const policies[] = {"s3fifo", "lru", "random", "adaptive"};

    (void)state;
    for (size_t p = 0; p < sizeof policies / sizeof policies[0]; p++) {
        struct rig r = rig_new(256 * MIB, policies[p], 1);
        for (uint32_t k = 0; k < 50000; k++)
            put(&r, "k", k, 1000);
        uint64_t full = stats_of(&r).memory_bytes;
        for (uint32_t k = 0; k < 50000; k++)
            if (k % 10 != 0)
                drop(&r, "k", k);
        while (store_tick(r.store, 0, r.now, 1000))
            ;
        if (stats_of(&r).memory_bytes > full / 4)
            fail_msg("%s: %lu KiB of %lu are still held", policies[p],
                     (unsigned long)stats_of(&r).memory_bytes >> 10, (unsigned long)full >> 10);
        for (uint32_t k = 0; k < 50000; k += 10)
            assert_true(is_there(&r, "k", k));
        rig_free(&r);
    }
}

/* Clients need more memory now, so the store has less than its items fill. */
static void a_full_store_without_evictions_accepts_smaller_values(void **state)
{
    struct rig r = rig_new(16 * MIB, "noeviction", 1);
    uint32_t k = 0;

    (void)state;
    for (uint32_t large = 0; large < 12; large++)
        put(&r, "large", large, 400000);
    while (try_put(&r, "small", k, 500) == STORE_OK)
        k++;
    assert_true(k > 10000);
    store_set_memory_max(r.store, 8 * MIB);
    assert_int_equal(try_put(&r, "small", k, 500), STORE_NO_SPACE);
    for (uint32_t large = 0; large < 12; large++)
        put(&r, "large", large, 30000);
    rig_free(&r);
}

/* A few overwrites leave so little garbage that a compaction would have to copy dozens of segments. */
static void a_writer_evicts_instead_of_copying_many_large_segments(void **state)
{
    enum { MEMORY = 192 * MIB, LARGE_SEGMENT = 2 * SEGMENT, SIZE = 1000, KEYS = MEMORY / SIZE };
    struct rig r = rig_open(&(struct store_config){.memory_max = MEMORY,
                                                   .item_max = MIB,
                                                   .shards = 1,
                                                   .workers = 1,
                                                   .segment_bytes = LARGE_SEGMENT,
                                                   .scope = EVICT_ALLKEYS,
                                                   .policy = evict_type_find("adaptive"),
                                                   .seed = 7});
    struct store_stats before, now;
    uint64_t longest = 0, fewest = UINT64_MAX;

    (void)state;
    store_stats(r.store, &before);
    for (uint32_t k = 0; k < 3 * KEYS; k++, before = now) {
        put(&r, "page", k, SIZE);
        if (k % 100 == 0)
            put(&r, "page", k - roll(&r, (k < KEYS ? k : KEYS) + 1), SIZE + 100);
        store_stats(r.store, &now);
        if (now.relocated - before.relocated > longest)
            longest = now.relocated - before.relocated;
        if (k >= KEYS && now.items < fewest)
            fewest = now.items;
    }
    assert_in_range(longest * SIZE, 1, 2 * LARGE_SEGMENT);
    assert_in_range(fewest, KEYS / 100 * 93, KEYS);
    rig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_writer_evicts_instead_of_copying_many_large_segments),
        cmocka_unit_test(large_values_get_memory_only_after_evictions),
        cmocka_unit_test(a_writer_returns_the_memory_that_the_ghosts_need),
        cmocka_unit_test(the_store_frees_as_much_as_others_allocate),
        cmocka_unit_test(large_values_are_freed_within_the_limit),
        cmocka_unit_test(the_memory_of_deleted_keys_is_returned),
        cmocka_unit_test(a_full_store_without_evictions_accepts_smaller_values),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
