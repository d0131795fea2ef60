/* test_scan.c - a scan of one database shows all its items, and other databases do not slow it down.
 *
 * The tests count the calls. Each call may visit ten buckets for every requested item. */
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

/* Each shard reserves 16 GiB of addresses, and the sanitizers leave only a few. */
#if defined(__SANITIZE_THREAD__) || defined(__SANITIZE_ADDRESS__)
enum { SLOWNESS = 10, SHARDS_MANY = 64 };
#else
enum { SLOWNESS = 1, SHARDS_MANY = 256 };
#endif
enum { MIB = 1 << 20, MANY = 40000 / SLOWNESS, FEW = 100, COUNT = 10 };

static struct rig rig_new(unsigned shards)
{
    struct store_config config = {.memory_max = UINT64_C(512) * MIB,
                                  .item_max = MIB,
                                  .shards = shards,
                                  .workers = 1,
                                  .segment_bytes = 256 * 1024,
                                  .scope = EVICT_ALLKEYS,
                                  .policy = evict_type_find("adaptive"),
                                  .seed = 11};

    return rig_open(&config);
}

static void edit(struct rig *r, unsigned db, uint32_t k, bool put)
{
    char text[16];
    int len = snprintf(text, sizeof text, "%u", k);
    struct key key = store_key_in(r->store, db, (struct slice){(uint8_t *)text, (size_t)len});
    struct store_edit e;

    store_edit_begin(r->store, r->local, &key, r->now, &e);
    if (put)
        assert_int_equal(store_edit_put(&e, &(struct store_value){0}), STORE_OK);
    else
        store_edit_drop(&e);
    store_edit_end(&e);
}

static void fill(struct rig *r, unsigned db, uint32_t from, uint32_t to)
{
    for (uint32_t k = from; k < to; k++)
        edit(r, db, k, true);
}

static void tick(struct rig *r)
{
    while (store_tick(r->store, 0, r->now, 10000))
        ;
}

struct seen {
    unsigned db;
    uint8_t times[FEW]; /* how often the first keys of the database were shown */
};

static void note(void *arg, const struct scan_item *item)
{
    struct seen *seen = arg;
    char text[16] = "";
    unsigned long k;

    assert_true(seen->db == STORE_ALL_DATABASES || item->db == seen->db);
    memcpy(text, item->key.data, item->key.len);
    k = strtoul(text, NULL, 10);
    if (k < FEW && seen->times[k] < 100)
        seen->times[k]++;
}

/* Does a whole scan, which must show all of the first keys. Returns the number of calls. */
static unsigned scan(struct rig *r, unsigned db)
{
    struct seen seen = {.db = db};
    uint64_t cursor = 0;
    unsigned calls = 0;

    do {
        cursor = store_scan(r->store, db, cursor, COUNT, r->now, note, &seen);
        assert_true(cursor < UINT64_C(1) << STORE_CURSOR_BITS);
        calls++;
    } while (cursor != 0);
    for (unsigned k = 0; k < FEW; k++)
        assert_true(seen.times[k] > 0);
    return calls;
}

enum { CALLS = 2 * FEW / COUNT + 4 }; /* calls for a database with few keys, plus one for each shard */

static void scanning_a_small_database_is_quick(void **state)
{
    (void)state;
    for (unsigned shards = 1; shards <= 4; shards *= 4) {
        for (unsigned small = 0; small < 2; small++) {
            struct rig r = rig_new(shards);

            fill(&r, small, 0, FEW);
            fill(&r, !small, 0, MANY);
            assert_in_range(scan(&r, small), 1, CALLS);
            assert_true(scan(&r, !small) > MANY / COUNT / 20);
            rig_free(&r);
        }
    }
}

static void scanning_is_quick_if_other_databases_were_filled_first(void **state)
{
    struct rig r = rig_new(1);

    (void)state;
    fill(&r, 0, 0, MANY);
    fill(&r, 3, 0, FEW);
    assert_in_range(scan(&r, 3), 1, CALLS);
    fill(&r, 0, MANY, 4 * MANY); /* the index grows during the scan */
    assert_in_range(scan(&r, 3), 1, CALLS);
    rig_free(&r);
}

/* If a database was large earlier, this does not slow down the scan any more after some ticks. */
static void scanning_is_quick_after_a_database_has_shrunk(void **state)
{
    (void)state;
    for (unsigned db = 0; db < 2; db++) {
        struct rig r = rig_new(1);

        fill(&r, db, 0, MANY);
        fill(&r, 5, 0, MANY);
        for (uint32_t k = FEW; k < MANY; k++)
            edit(&r, db, k, false);
        tick(&r);
        assert_in_range(scan(&r, db), 1, CALLS);
        rig_free(&r);
    }
}

/* A scan misses no item, even if items of any database are added and removed in the meantime. */
static void all_keys_that_stay_are_returned_while_others_change(void **state)
{
    (void)state;
    for (unsigned turn = 0; turn < 12; turn++) {
        struct rig r = rig_new(turn % 2 ? 1 : 4);
        unsigned db = turn % 3 == 0 ? 0 : turn, other = turn % 3 == 1 ? 0 : 200;
        struct seen seen = {.db = db};
        uint32_t come = FEW, gone = FEW;
        uint64_t cursor = 0;

        fill(&r, db, 0, FEW);
        fill(&r, other, 0, turn < 6 ? 10 : MANY / 4);
        come = gone = turn < 6 ? FEW : MANY / 4;
        do {
            cursor = store_scan(r.store, db, cursor, 1, r.now, note, &seen);
            for (unsigned i = 0; i < 300; i++) {
                if (turn < 6 && come < MANY / 4)
                    edit(&r, i % 8 ? other : db, come++, true);
                else if (turn >= 6 && gone > FEW)
                    edit(&r, other, --gone, false);
            }
            if (turn % 4 == 0)
                store_tick(r.store, 0, r.now, 100);
        } while (cursor != 0);
        for (unsigned k = 0; k < FEW; k++)
            assert_true(seen.times[k] > 0);
        rig_free(&r);
    }
}

/* With many shards, a cursor has no room for a whole position. Then it only stops between buckets that it
 * can identify. */
static void many_shards_are_scanned_as_well(void **state)
{
    struct rig r = rig_new(SHARDS_MANY);

    (void)state;
    fill(&r, 0, 0, MANY / 4);
    fill(&r, 1, 0, FEW);
    scan(&r, 0);
    scan(&r, 1);
    scan(&r, STORE_ALL_DATABASES);
    rig_free(&r);
}

/* The keys that one call of a scan has shown. */
struct step {
    unsigned len;
    char names[2 * MANY][12];
};

static void note_name(void *arg, const struct scan_item *item)
{
    struct step *step = arg;

    assert_in_range(step->len, 0, 2 * MANY - 1);
    assert_in_range(item->key.len, 1, sizeof step->names[0] - 1);
    memcpy(step->names[step->len], item->key.data, item->key.len);
    step->names[step->len++][item->key.len] = 0;
}

/* This happens when a node moves all its items to others. The remaining items must not gather in a few
 * buckets. */
static void a_step_stays_short_when_items_leave_in_the_order_of_the_scan(void **state)
{
    static struct step step;
    struct rig r = rig_new(1);
    struct store_stats stats;
    uint64_t cursor = 0;

    (void)state;
    fill(&r, 0, 0, 2 * MANY);
    do {
        step.len = 0;
        cursor = store_scan(r.store, 0, cursor, COUNT, r.now, note_name, &step);
        assert_in_range(step.len, 0, 64);
        for (unsigned i = 0; i < step.len; i++)
            edit(&r, 0, (uint32_t)strtoul(step.names[i], NULL, 10), false);
    } while (cursor != 0);
    tick(&r);
    store_stats(r.store, &stats);
    assert_int_equal(stats.items, 0);
    assert_in_range(stats.index_bytes, 0, 64 * 1024); /* the table has become smaller, too */
    rig_free(&r);
}

static void ignore(void *arg, const struct scan_item *item)
{
    (void)arg;
    (void)item;
}

/* The cursor may come from another node or another version, or it may be invalid. */
static void every_cursor_reaches_the_end(void **state)
{
    static const uint64_t cursors[] = {1,          1023,           UINT32_MAX,         UINT64_C(1) << 42 | 5,
                                       UINT64_MAX, UINT64_MAX / 3, UINT64_C(77) << 10, 1 << 24};
    struct rig r = rig_new(4);

    (void)state;
    fill(&r, 0, 0, 5000);
    fill(&r, 1, 0, FEW);
    for (unsigned db = 0; db < 2; db++) {
        for (size_t i = 0; i < sizeof cursors / sizeof *cursors; i++) {
            uint64_t cursor = cursors[i];

            for (unsigned calls = 0; cursor != 0; calls++) {
                assert_true(calls < 5000);
                cursor = store_scan(r.store, db, cursor, COUNT, r.now, ignore, NULL);
            }
        }
    }
    rig_free(&r);
}

static void new_items_are_visited_once(void **state)
{
    struct rig r = rig_new(4);
    struct store_place *places = calloc(store_places(r.store), sizeof *places);
    struct seen seen = {.db = 0};
    unsigned calls = 1;
    bool skips = false;

    (void)state;
    while (store_scan_new(r.store, places, COUNT, r.now, &skips, note, &seen))
        calls++;
    fill(&r, 0, 0, FEW / 2);
    while (store_scan_new(r.store, places, COUNT, r.now, &skips, note, &seen))
        calls++;
    assert_true(calls >= FEW / 2 / COUNT && calls <= FEW);
    fill(&r, 0, FEW / 2, FEW);
    edit(&r, 0, FEW - 1, false);
    while (store_scan_new(r.store, places, COUNT, r.now, &skips, note, &seen))
        ;
    for (unsigned k = 0; k < FEW; k++)
        assert_int_equal(seen.times[k], k < FEW - 1);
    assert_false(skips);
    free(places);
    rig_free(&r);
}

static void count_item(void *arg, const struct scan_item *item)
{
    (void)item;
    ++*(unsigned *)arg;
}

/* Returns how many items were visited. */
static unsigned scan_all_new(struct rig *r, struct store_place *places, bool *skips)
{
    unsigned visited = 0;

    while (store_scan_new(r->store, places, COUNT, r->now, skips, count_item, &visited))
        ;
    return visited;
}

enum { BURST = 100000 }; /* items that fill several segments */

static void a_burst_into_an_empty_store_is_visited(void **state)
{
    struct rig r = rig_new(1);
    struct store_place *places = calloc(store_places(r.store), sizeof *places);
    bool skips = false;

    (void)state;
    fill(&r, 0, 0, BURST);
    assert_int_equal(scan_all_new(&r, places, &skips), BURST);
    assert_false(skips);
    free(places);
    rig_free(&r);
}

static void a_lost_place_is_reported_if_items_are_skipped(void **state)
{
    struct rig r = rig_new(1);
    struct store_place *places = calloc(store_places(r.store), sizeof *places);
    bool skips = false;

    (void)state;
    fill(&r, 0, 0, FEW);
    assert_int_equal(scan_all_new(&r, places, &skips), FEW);
    store_flush(r.store);
    fill(&r, 0, 0, FEW);
    assert_int_equal(scan_all_new(&r, places, &skips), FEW);
    assert_false(skips);
    store_flush(r.store);
    fill(&r, 0, 0, BURST);
    assert_true(scan_all_new(&r, places, &skips) < BURST);
    assert_true(skips);
    free(places);
    rig_free(&r);
}

static void skipped_items_are_not_new(void **state)
{
    struct rig r = rig_new(4);
    struct store_place *places = calloc(store_places(r.store), sizeof *places);
    bool skips = false;

    (void)state;
    fill(&r, 0, 0, BURST);
    store_skip_new(r.store, places);
    fill(&r, 0, BURST, BURST + FEW);
    assert_int_equal(scan_all_new(&r, places, &skips), FEW);
    assert_false(skips);
    free(places);
    rig_free(&r);
}

/* Stores one item that lives on, among several that are deleted at once. */
static void put_among_dead(struct rig *r, uint32_t k)
{
    enum { DEAD = 3 };

    fill(r, 1, 0, DEAD);
    edit(r, 0, k, true);
    for (uint32_t n = 0; n < DEAD; n++)
        edit(r, 1, n, false);
}

/* Returns true if the scan has reported a skip. The old items leave no gaps, so compaction begins at the
 * place. */
static bool scan_after_writes(unsigned old, unsigned stored)
{
    struct store_config config = {.memory_max = MIB / 2,
                                  .item_max = 1024,
                                  .shards = 1,
                                  .workers = 1,
                                  .segment_bytes = 16 * 1024,
                                  .scope = EVICT_NOTHING,
                                  .seed = 11};
    struct rig r = rig_open(&config);
    struct store_place *places = calloc(store_places(r.store), sizeof *places);
    bool skips = false;
    unsigned visited;

    fill(&r, 2, 0, old);
    store_skip_new(r.store, places);
    for (uint32_t k = 0; k < stored; k++)
        put_among_dead(&r, k);
    visited = scan_all_new(&r, places, &skips);
    assert_true(skips || visited == stored);
    free(places);
    rig_free(&r);
    return skips;
}

static void compaction_hides_no_new_item(void **state)
{
    enum { OLD = 12000, STEP = 50, LIMIT = 4000 };
    unsigned first = FEW;

    (void)state;
    while (!scan_after_writes(OLD, first)) {
        first += STEP;
        assert_true(first < LIMIT);
    }
    assert_true(first > FEW);
    /* Around here, compaction has moved only a part of the place's segment. */
    for (unsigned stored = first - STEP; stored < first + STEP; stored += SLOWNESS)
        (void)scan_after_writes(OLD, stored);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(scanning_a_small_database_is_quick),
        cmocka_unit_test(scanning_is_quick_if_other_databases_were_filled_first),
        cmocka_unit_test(scanning_is_quick_after_a_database_has_shrunk),
        cmocka_unit_test(all_keys_that_stay_are_returned_while_others_change),
        cmocka_unit_test(many_shards_are_scanned_as_well),
        cmocka_unit_test(a_step_stays_short_when_items_leave_in_the_order_of_the_scan),
        cmocka_unit_test(every_cursor_reaches_the_end),
        cmocka_unit_test(new_items_are_visited_once),
        cmocka_unit_test(skipped_items_are_not_new),
        cmocka_unit_test(compaction_hides_no_new_item),
        cmocka_unit_test(a_burst_into_an_empty_store_is_visited),
        cmocka_unit_test(a_lost_place_is_reported_if_items_are_skipped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
