/* test_small_shards.c - a store with many small shards holds as much as one with a single shard, whatever the
 * sizes of the values, and stays within its limit. */
#include <stdio.h>

#include "server/base/machine.h"
#include "server/collection/collection.h"
#include "server/store/eviction/overdraft.h"
#include "server/store/store_inside.h"
#include "tests/unit/support/store_rig.h"

#define MIB (UINT64_C(1) << 20)
enum { MEMORY = 256 << 20, SHARDS = 8, SMALL = 8000, PER_CENT = MEMORY / 100 };

static struct rig rig_with(uint64_t memory, unsigned workers, enum evict_scope scope)
{
    const char *policy = scope == EVICT_VOLATILE ? "lru" : "s3fifo";
    struct store_config config = {.memory_max = memory,
                                  .item_max = 1000 * MIB,
                                  .workers = workers,
                                  .scope = scope,
                                  .policy = scope != EVICT_NOTHING ? evict_type_find(policy) : NULL,
                                  .seed = 9};

    return rig_open(&config);
}

static struct rig rig_new(enum evict_scope scope)
{
    return rig_with(MEMORY, 2, scope);
}

static struct key key_of(const struct rig *r, const char *kind, unsigned number)
{
    static char name[32];

    snprintf(name, sizeof name, "%s:%u", kind, number);
    return store_key(r->store, slice_of(name));
}

static struct store_edit open_at(struct rig *r, const char *kind, unsigned number)
{
    struct key key = key_of(r, kind, number);
    struct store_edit e;

    store_edit_begin(r->store, r->local, &key, r->now, &e);
    return e;
}

/* Only keys of the kind "page" expire. The bytes of large values are never written, so they need no memory.
 */
static bool put(struct rig *r, const char *kind, unsigned number, size_t size)
{
    struct blob *blob = blob_new(size);
    struct store_value v = {.head = {blob->data, size}, .backing = blob};
    struct store_edit e = open_at(r, kind, number);
    enum store_status status;

    if (strcmp(kind, "page") == 0)
        v.expires = after(r->now, (span){3600000});
    status = store_edit_put(&e, &v);
    store_edit_end(&e);
    blob_unpin(&blob);
    return status == STORE_OK;
}

static bool is_there(struct rig *r, const char *kind, unsigned number)
{
    struct key key = key_of(r, kind, number);
    struct store_peek peek;

    return store_look(r->store, r->local, &key, r->now, true, &peek) != PEEK_MISS;
}

static void drop(struct rig *r, const char *kind, unsigned number)
{
    struct store_edit e = open_at(r, kind, number);

    store_edit_drop(&e);
    store_edit_end(&e);
}

/* Makes a collection larger, 1 MB at a time. Returns its size when it has `most` bytes, or cannot grow. */
static size_t grow(struct rig *r, const char *kind, size_t most)
{
    static const uint8_t empty[4096] = {COLLECTION_LIST};
    struct store_edit e = open_at(r, kind, 0);
    size_t size;

    if (!e.found)
        assert_int_equal(store_edit_put(&e, &(struct store_value){.head = {empty, sizeof empty},
                                                                  .state = ITEM_COLLECTION}),
                         STORE_OK);
    while (e.stored.len < most && store_edit_resize(&e, e.stored.len + MIB, 2 * (size_t)MEMORY) == STORE_OK)
        ;
    size = e.stored.len;
    store_edit_end(&e);
    return size;
}

static void tick(struct rig *r)
{
    r->now.ms += 100;
    for (unsigned worker = 0; worker < r->store->workers; worker++)
        while (store_tick(r->store, worker, r->now, 100000))
            ;
}

static struct store_stats stats_of(struct rig *r)
{
    struct store_stats stats;

    store_stats(r->store, &stats);
    return stats;
}

static void expect_within(struct rig *r, uint64_t limit)
{
    assert_in_range(stats_of(r).memory_bytes, 0, limit + limit / 100);
}

static void fill_cache(struct rig *r)
{
    for (unsigned n = 0; n < MEMORY / SMALL; n++)
        assert_true(put(r, "page", n, SMALL));
    assert_true(stats_of(r).evicted > 0);
}

/* Returns how many values are stored before the first one is refused. */
static unsigned put_until_refused(struct rig *r, const char *kind, size_t size)
{
    unsigned stored = 0;

    while (put(r, kind, stored, size))
        assert_true(++stored * size <= MEMORY);
    return stored;
}

static void keep(struct rig *r, uint64_t bytes)
{
    static _Atomic uint8_t databases[STORE_DATABASES_MAX];

    assert_true(store_set_keep(r->store, slice_of("kept:*"), databases, bytes));
}

static enum store_room room_for(struct rig *r, const char *kind, unsigned writes, int64_t bytes)
{
    static struct store_need need;
    struct key key = key_of(r, kind, 0);

    store_need_begin(&need, r->store);
    for (unsigned i = 0; i < writes; i++)
        store_need_add(&need, &key, bytes);
    return store_room_for(&need, r->local, r->now);
}

static void workers_and_memory_choose_the_shards(void **state)
{
    static const struct {
        unsigned mb, workers, shards, max_gb;
    } rows[] = {{1024, 1, 1, 15},  {4, 64, 1, 15},     {64, 2, 2, 15},   {256, 2, 8, 15},
                {1024, 2, 16, 60}, {1024, 64, 32, 60}, {16384, 1, 2, 30}};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct rig r = rig_with(rows[i].mb * MIB, rows[i].workers, EVICT_ALLKEYS);
        uint64_t addressed = machine_memory_to_address(rows[i].mb * MIB),
                 most = (uint64_t)rows[i].max_gb << 30;

        assert_int_equal(stats_of(&r).shards, rows[i].shards);
        assert_int_equal(store_set_memory_max(r.store, UINT64_MAX), addressed < most ? addressed : most);
        rig_free(&r);
    }
}

/* Some keys are popular, so that both queues of the policy are in use. */
static void a_cache_has_nearly_as_many_items_and_hits(void **state)
{
    enum { KEYS = 8 * (MEMORY / 2000), READS = KEYS / 2 };
    uint64_t items[2], hits[2] = {0, 0};

    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        struct rig r = rig_with(MEMORY, i + 1, EVICT_ALLKEYS);

        for (unsigned n = 0; n < READS; n++) {
            unsigned number = roll(&r, 1 + roll(&r, 1 + roll(&r, KEYS)));

            if (is_there(&r, "page", number))
                hits[i]++;
            else
                assert_true(put(&r, "page", number, 2000));
        }
        assert_true(stats_of(&r).evicted > stats_of(&r).items);
        expect_within(&r, MEMORY);
        items[i] = stats_of(&r).items;
        rig_free(&r);
    }
    assert_in_range(items[1] * 1000, items[0] * 988, items[0] * 1000);
    assert_in_range(hits[1] * 1000, hits[0] * 988, hits[0] * 1010);
}

/* There is no tick in between. */
static void all_shards_pay_for_a_heavy_value(void **state)
{
    (void)state;
    for (enum evict_scope scope = EVICT_ALLKEYS; scope <= EVICT_VOLATILE; scope++) {
        struct rig r = rig_new(scope);
        uint64_t before[SHARDS];

        fill_cache(&r);
        for (unsigned i = 0; i < SHARDS; i++)
            before[i] = r.store->shards[i].log.live;
        assert_true(put(&r, "heavy", 0, 24 * MIB));
        expect_within(&r, MEMORY);
        for (unsigned i = 0; i < SHARDS; i++)
            assert_in_range(before[i] - r.store->shards[i].log.live, 2 * MIB, 4 * MIB);
        assert_true(put(&r, "heavy", 1, 200 * MIB));
        expect_within(&r, MEMORY);
        drop(&r, "heavy", 0);
        drop(&r, "heavy", 1);
        fill_cache(&r);
        assert_in_range(stats_of(&r).value_bytes, 94 * (uint64_t)PER_CENT, MEMORY);
        rig_free(&r);
    }
}

static void heavy_values_replace_each_other(void **state)
{
    enum { VALUES = 400 };
    struct rig r = rig_new(EVICT_ALLKEYS);

    (void)state;
    for (unsigned n = 0; n < VALUES; n++) {
        size_t size = (2 + roll(&r, 10)) * MIB;

        store_set_other_bytes(r.store, size); /* as while it is received */
        store_give_way(r.store, 2 * size);
        store_set_other_bytes(r.store, 0);
        assert_true(put(&r, "heavy", n, size));
        assert_true(is_there(&r, "heavy", n));
        expect_within(&r, MEMORY);
    }
    assert_in_range(stats_of(&r).value_bytes, 85 * (uint64_t)PER_CENT, MEMORY);
    for (unsigned n = 0; n < VALUES / 4; n++)
        assert_false(is_there(&r, "heavy", n));
    store_set_memory_max(r.store, MEMORY / 4);
    tick(&r);
    expect_within(&r, MEMORY / 4);
    rig_free(&r);
}

static void a_collection_can_have_nearly_all_memory(void **state)
{
    (void)state;
    for (enum evict_scope scope = EVICT_NOTHING; scope <= EVICT_VOLATILE; scope++) {
        struct rig r = rig_new(scope);

        if (scope != EVICT_NOTHING)
            fill_cache(&r);
        assert_in_range(grow(&r, "list", 30 * MIB), 30 * MIB, 31 * MIB);
        for (unsigned n = 0; n < 4000; n++) /* its shard has as much room for them as the others */
            assert_true(put(&r, "small", n, SMALL));
        for (unsigned n = 0; n < 4000; n++)
            drop(&r, "small", n);
        assert_in_range(grow(&r, "list", 240 * MIB), 240 * MIB, 241 * MIB);
        expect_within(&r, MEMORY);
        rig_free(&r);
    }
}

/* Otherwise, a save-file of a full node would not fit into the next process, whose hashes differ. */
static void without_evictions_only_a_full_store_refuses(void **state)
{
    static const size_t sizes[] = {20000, 700000, 3 * MIB};

    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct rig r = rig_new(i == 1 ? EVICT_VOLATILE : EVICT_NOTHING);
        unsigned stored;

        assert_true(put(&r, "heavy", 0, 10 * MIB));
        stored = put_until_refused(&r, "value", sizes[i]);
        assert_in_range(stored * sizes[i] + 10 * MIB, 94 * (uint64_t)PER_CENT, MEMORY);
        for (unsigned n = 0; n < 100; n++)
            (void)put(&r, "more", n, sizes[i]);
        expect_within(&r, MEMORY);
        drop(&r, "heavy", 0);
        for (unsigned n = 0; n < 8 * MIB / sizes[i]; n++)
            assert_true(put(&r, "after", n, sizes[i]));
        rig_free(&r);
    }
}

static void kept_values_get_all_of_keep_memory(void **state)
{
    enum { KEEP_MEMORY = 88 * PER_CENT };
    static const size_t sizes[] = {900000, 5 * MIB};

    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct rig r = rig_new(EVICT_ALLKEYS);
        unsigned stored;

        keep(&r, KEEP_MEMORY);
        fill_cache(&r);
        assert_int_equal(room_for(&r, "kept", 1, 50 * MIB), ROOM_FREE);
        stored = put_until_refused(&r, "kept", sizes[i]);
        assert_int_equal(stored, KEEP_MEMORY / (sizes[i] + 100));
        for (unsigned n = 0; n < 4000; n++)
            assert_true(put(&r, "page", n, SMALL));
        assert_false(put(&r, "heavy", 0, 100 * MIB));
        tick(&r);
        assert_int_equal(stats_of(&r).kept, stored);
        expect_within(&r, MEMORY);
        rig_free(&r);
    }
}

static void one_key_may_use_the_whole_overdraft(void **state)
{
    struct rig r = rig_new(EVICT_NOTHING);
    uint64_t overdraft = store_overdraft_bytes(r.store);
    size_t before = grow(&r, "list", 4 * MIB);

    (void)state;
    assert_int_equal(room_for(&r, "list", 10000, 5000), ROOM_FREE); /* this is more than a shard has */
    (void)put_until_refused(&r, "value", SMALL);
    assert_int_equal(room_for(&r, "list", 10000, 5000), ROOM_FULL);
    store_overdraw(r.local, OVERDRAFT_WHOLE);
    assert_in_range(grow(&r, "list", 100 * MIB) - before, overdraft - 2 * MIB, overdraft + 2 * MIB);
    assert_int_equal(room_for(&r, "other", 1, 0), ROOM_SPENT);
    drop(&r, "list", 0);
    assert_int_equal(room_for(&r, "other", 1, 0), ROOM_FREE);
    rig_free(&r);
}

static void a_much_lower_limit_is_reached(void **state)
{
    struct rig r = rig_new(EVICT_ALLKEYS);

    (void)state;
    fill_cache(&r);
    store_set_memory_max(r.store, 12 * MIB);
    tick(&r);
    for (unsigned n = 0; n < 5000; n++)
        assert_true(put(&r, "value", n, n % 100 == 0 ? 2 * MIB : n % 10 == 0 ? 200000 : SMALL));
    tick(&r);
    assert_in_range(stats_of(&r).memory_bytes, 0,
                    (9 + SHARDS) * MIB); /* 3/4 are lent, and 1 MB for each shard */
    assert_true(stats_of(&r).value_bytes > 4 * MIB);
    rig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(workers_and_memory_choose_the_shards),
        cmocka_unit_test(a_cache_has_nearly_as_many_items_and_hits),
        cmocka_unit_test(all_shards_pay_for_a_heavy_value),
        cmocka_unit_test(heavy_values_replace_each_other),
        cmocka_unit_test(a_collection_can_have_nearly_all_memory),
        cmocka_unit_test(without_evictions_only_a_full_store_refuses),
        cmocka_unit_test(kept_values_get_all_of_keep_memory),
        cmocka_unit_test(one_key_may_use_the_whole_overdraft),
        cmocka_unit_test(a_much_lower_limit_is_reached),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
