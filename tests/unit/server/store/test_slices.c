/* test_slices.c - operations on all items return at once, and the ticks do the work in small steps.
 *
 * So no request has to wait for them. The tests count steps instead of measuring time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "server/store/store_inside.h"
#include "tests/unit/support/store_rig.h"

enum { ITEMS = 20000, MIB = 1 << 20 };

static struct rig rig_new(enum evict_scope scope, const char *policy)
{
    struct store_config config = {.memory_max = 64 * MIB,
                                  .item_max = 8 * MIB,
                                  .shards = 2,
                                  .workers = 1,
                                  .scope = scope,
                                  .policy = policy != NULL ? evict_type_find(policy) : NULL,
                                  .seed = 7};

    return rig_open(&config);
}

static void fill(struct rig *r, unsigned db, unsigned items)
{
    char name[16];
    struct store_value v = {.head = {(const uint8_t *)"value", 5}};
    struct store_edit e;

    for (unsigned i = 0; i < items; i++) {
        int len = snprintf(name, sizeof name, "i%u", i);
        struct key key = store_key_in(r->store, db, (struct slice){(uint8_t *)name, (size_t)len});

        store_edit_begin(r->store, r->local, &key, r->now, &e);
        assert_int_equal(store_edit_put(&e, &v), STORE_OK);
        store_edit_end(&e);
    }
}

static void tick_to_the_end(struct rig *r)
{
    while (store_tick(r->store, 0, r->now, 1000))
        ;
}

static uint64_t not_handed_over(struct rig *r)
{
    struct store_shadow_report report;

    store_shadow_report(r->store, &report);
    return report.handing_over;
}

static void a_change_of_policy_does_not_finish_the_one_before(void **state)
{
    struct rig r = rig_new(EVICT_ALLKEYS, "lru");

    (void)state;
    fill(&r, 0, ITEMS);
    assert_true(store_set_policy(r.store, EVICT_ALLKEYS, evict_type_find("lfu")));
    (void)store_tick(r.store, 0, r.now, 1);
    assert_true(store_set_policy(r.store, EVICT_ALLKEYS, evict_type_find("arc")));
    assert_int_equal(not_handed_over(&r), ITEMS);
    store_check(r.store);
    assert_true(store_set_policy(r.store, EVICT_ALLKEYS, evict_type_find("adaptive")));
    assert_int_equal(not_handed_over(&r), 0); /* this policy identifies items by their place in the log */
    store_check(r.store);
    assert_true(store_set_policy(r.store, EVICT_ALLKEYS, evict_type_find("lru")));
    tick_to_the_end(&r);
    assert_int_equal(not_handed_over(&r), 0);
    rig_free(&r);
}

static struct key key_in(struct rig *r, unsigned db, unsigned i, char name[16])
{
    int len = snprintf(name, 16, "i%u", i);

    return store_key_in(r->store, db, (struct slice){(uint8_t *)name, (size_t)len});
}

static bool is_there(struct rig *r, unsigned db, unsigned i)
{
    char name[16];
    struct key key = key_in(r, db, i, name);
    struct store_peek peek;

    return store_look(r->store, r->local, &key, r->now, false, &peek) != PEEK_MISS;
}

static uint64_t bytes_held(struct rig *r, uint64_t *items)
{
    struct store_stats stats;

    store_stats(r->store, &stats);
    *items = stats.items;
    return stats.value_bytes;
}

static void count(void *arg, const struct scan_item *item)
{
    (void)item;
    ++*(unsigned *)arg;
}

static unsigned scanned(struct rig *r, unsigned db)
{
    unsigned n = 0;
    uint64_t cursor = 0;

    do
        cursor = store_scan(r->store, db, cursor, 100, r->now, count, &n);
    while (cursor != 0);
    return n;
}

/* When the flush returns, all bytes are still in use. So it has not visited the items. But no item can be
 * found any more. */
static void a_flushed_database_is_freed_in_steps(void **state)
{
    struct rig r = rig_new(EVICT_ALLKEYS, "lru");
    uint64_t before, items;

    (void)state;
    fill(&r, 0, ITEMS);
    fill(&r, 3, 5);
    before = bytes_held(&r, &items);
    store_flush_db(r.store, 0, r.now);
    assert_int_equal(bytes_held(&r, &items), before);
    assert_int_equal(items, 5);
    assert_int_equal(store_db_count(r.store, 0).items, 0);
    assert_int_equal(scanned(&r, 0), 0);
    assert_int_equal(scanned(&r, STORE_ALL_DATABASES), 5);
    store_check(r.store);
    for (unsigned i = 0; i < 100; i++)
        assert_false(is_there(&r, 0, i));
    fill(&r, 0, 50); /* new items with the old names */
    assert_int_equal(store_db_count(r.store, 0).items, 50);
    store_flush_db(r.store, 3, r.now); /* two flushes at the same time */
    store_check(r.store);
    assert_int_equal(scanned(&r, STORE_ALL_DATABASES), 50);
    tick_to_the_end(&r);
    store_check(r.store);
    assert_true(bytes_held(&r, &items) < before / 100);
    assert_int_equal(items, 50);
    for (unsigned i = 0; i < ITEMS; i++)
        assert_int_equal(is_there(&r, 0, i), i < 50);
    rig_free(&r);
}

/* This must work even if the store may not evict anything. */
static void flushed_items_make_room_for_new_ones(void **state)
{
    static const uint8_t bytes[10000];
    struct rig r = rig_new(EVICT_NOTHING, NULL);
    struct store_value v = {.head = {bytes, sizeof bytes}};
    unsigned kept[2] = {0, 0};
    struct store_stats stats;
    struct store_edit e;
    char name[16];

    (void)state;
    fill(&r, 3, 5);
    for (unsigned round = 0; round < 2; round++) {
        store_flush_db(r.store, 0, r.now);
        for (unsigned i = 0; i < ITEMS; i++) {
            struct key key = key_in(&r, 0, i + round * ITEMS, name);

            store_edit_begin(r.store, r.local, &key, r.now, &e);
            kept[round] += store_edit_put(&e, &v) == STORE_OK;
            store_edit_end(&e);
        }
        store_check(r.store);
    }
    assert_true(kept[0] > 1000 && kept[0] < ITEMS);
    assert_true(kept[1] > kept[0] / 4 * 3); /* a part is reserved for compaction */
    store_stats(r.store, &stats);
    assert_int_equal(stats.evicted, 0);
    rig_free(&r);
}

/* Every shard gets some background work, even if there is little time and the first shard has a lot to
 * do. */
static void all_shards_get_their_maintenance(void **state)
{
    struct rig r = rig_new(EVICT_ALLKEYS, NULL);
    struct store_value v = {
        .head = {(const uint8_t *)"value", 5}, .expires = after(r.now, (span){10}), .sets_expiry = true};
    struct store_edit e;
    char name[16];

    (void)state;
    for (unsigned i = 0; i < ITEMS; i++) {
        struct key key = key_in(&r, 0, i, name);

        store_edit_begin(r.store, r.local, &key, r.now, &e);
        assert_int_equal(store_edit_put(&e, &v), STORE_OK);
        store_edit_end(&e);
    }
    r.now = after(r.now, (span){1000});
    for (unsigned i = 0; i < 20; i++)
        assert_true(store_tick(r.store, 0, r.now, 0));
    assert_true(r.store->shards[0].stats.expired > 0);
    assert_true(r.store->shards[1].stats.expired > 0);
    rig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_change_of_policy_does_not_finish_the_one_before),
        cmocka_unit_test(a_flushed_database_is_freed_in_steps),
        cmocka_unit_test(flushed_items_make_room_for_new_ones),
        cmocka_unit_test(all_shards_get_their_maintenance),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
