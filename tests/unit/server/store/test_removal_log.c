/* test_removal_log.c - the store knows why keys are gone, for single keys and for misses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "server/groups/groups.h"
#include "server/store/history/removal_log.h"
#include "server/store/store.h"
#include "tests/unit/support/store_rig.h"

enum { MIB = 1 << 20, KEYS = 64000 };

static struct rig rig_new(void)
{
    struct store_config config = {.memory_max = 32 * MIB,
                                  .item_max = MIB,
                                  .shards = 2,
                                  .workers = 1,
                                  .scope = EVICT_ALLKEYS,
                                  .policy = evict_type_find("adaptive"),
                                  .seed = 9};

    return rig_open(&config);
}

static struct key key_of(struct rig *r, const char *kind, unsigned number)
{
    static char name[32];

    snprintf(name, sizeof name, "%s:%u", kind, number);
    return store_key(r->store, slice_of(name));
}

static void put_all(struct rig *r, const char *kind, size_t size, int64_t ttl_ms)
{
    static uint8_t bytes[1000];

    for (unsigned i = 0; i < KEYS; i++) {
        struct key key = key_of(r, kind, i);
        struct store_value v = {.head = {bytes, size}, .expires = after(r->now, (span){ttl_ms})};
        struct store_edit e;

        store_edit_begin(r->store, r->local, &key, r->now, &e);
        assert_int_equal(store_edit_put(&e, &v), STORE_OK);
        store_edit_end(&e);
    }
}

static void delete_all(struct rig *r, const char *kind)
{
    for (unsigned i = 0; i < KEYS; i++) {
        struct key key = key_of(r, kind, i);
        struct store_edit e;

        store_edit_begin(r->store, r->local, &key, r->now, &e);
        store_edit_drop(&e);
        store_edit_end(&e);
    }
}

static void wait_ms(struct rig *r, int64_t ms)
{
    r->now.ms += ms;
    while (store_tick(r->store, 0, r->now, 100000))
        ;
}

/* Reads all keys. At least 98 % of the misses must have this reason. */
static void misses_are(struct rig *r, const char *kind, enum removal_cause cause)
{
    struct store_stats before, now;
    uint64_t all = 0;

    store_stats(r->store, &before);
    for (unsigned i = 0; i < KEYS; i++) {
        struct key key = key_of(r, kind, i);
        struct store_peek peek;

        (void)store_peek(r->store, r->local, &key, r->now, true, &peek);
    }
    store_stats(r->store, &now);
    for (unsigned i = 0; i < REMOVAL_CAUSES; i++)
        all += now.misses[i] - before.misses[i];
    assert_in_range(all, KEYS / 64 / 3, KEYS / 64 * 2);
    assert_true((now.misses[cause] - before.misses[cause]) * 100 >= all * 98);
}

static enum removal_cause why(struct rig *r, const char *kind, unsigned number, struct store_removal *removal)
{
    struct key key = key_of(r, kind, number);

    store_why(r->store, &key, r->now, removal);
    return removal->cause;
}

static void each_reason_is_known(void **state)
{
    struct slice prefix = slice_of("dropped:");
    struct group_drop drop = {.kind = GROUP_PREFIX, .names = &prefix, .len = 1};
    struct store_removal removal;
    struct rig r = rig_new();

    (void)state;
    put_all(&r, "expired", 10, 1000);
    wait_ms(&r, 60000);
    assert_int_equal(why(&r, "expired", 5, &removal), REMOVAL_EXPIRED);
    put_all(&r, "deleted", 10, 3600000);
    delete_all(&r, "deleted");
    put_all(&r, "dropped", 10, 3600000);
    assert_true(store_drop_groups(r.store, &drop));
    wait_ms(&r, 7000);
    misses_are(&r, "expired", REMOVAL_EXPIRED);
    misses_are(&r, "deleted", REMOVAL_DELETED);
    misses_are(&r, "dropped", REMOVAL_DROPPED);
    misses_are(&r, "nobody", REMOVAL_UNKNOWN);
    assert_int_equal(why(&r, "deleted", KEYS - 1, &removal), REMOVAL_DELETED);
    assert_in_range(removal.ago.ms, 5900, 8100);
    assert_int_equal(why(&r, "nobody", 1, &removal), REMOVAL_UNKNOWN);
    put_all(&r, "evicted", 900, 3600000);
    put_all(&r, "new", 900, 3600000);
    misses_are(&r, "evicted", REMOVAL_EVICTED);
    rig_free(&r);
}

static void refuse_all(struct rig *r, const char *kind)
{
    for (unsigned i = 0; i < KEYS; i++) {
        struct key key = key_of(r, kind, i);
        struct store_edit e;

        store_edit_begin(r->store, r->local, &key, r->now, &e);
        store_edit_note_refused(&e);
        store_edit_end(&e);
    }
}

/* Nobody notes single keys when a database is flushed or a node fails. */
static void keys_vanish_with_others(void **state)
{
    static bool slots[16384];
    struct store_removal removal;
    struct rig r = rig_new();

    (void)state;
    put_all(&r, "flushed", 10, 3600000);
    store_flush_db(r.store, 0, r.now);
    misses_are(&r, "flushed", REMOVAL_FLUSHED);
    assert_int_equal(why(&r, "flushed", 1, &removal), REMOVAL_FLUSHED);
    misses_are(&r, "nobody", REMOVAL_UNKNOWN); /* there were no more keys */
    wait_ms(&r, 60000);
    misses_are(&r, "flushed", REMOVAL_UNKNOWN); /* nobody stores them */

    put_all(&r, "here", 10, 3600000);
    memset(slots, true, sizeof slots);
    store_note_lost(r.store, slots, "10.0.0.5:6379", KEYS / 2, r.now); /* all its keys have a copy */
    misses_are(&r, "new", REMOVAL_UNKNOWN);
    store_note_lost(r.store, slots, "10.0.0.5:6379", 0, r.now);
    misses_are(&r, "there", REMOVAL_LOST);
    assert_int_equal(why(&r, "there", 1, &removal), REMOVAL_LOST);
    assert_string_equal(removal.by.name, "10.0.0.5:6379");
    wait_ms(&r, 2000);
    delete_all(&r, "here");
    refuse_all(&r, "there");
    misses_are(&r, "here", REMOVAL_DELETED);
    misses_are(&r, "there", REMOVAL_REFUSED);
    rig_free(&r);
}

/* The memory of an expired item is freed later. */
static void an_expired_key_counts_at_once(void **state)
{
    struct rig r = rig_new();

    (void)state;
    put_all(&r, "expired", 10, 1000);
    r.now.ms += 1001;
    misses_are(&r, "expired", REMOVAL_EXPIRED);
    rig_free(&r);
}

/* CORRAL WHY must not remove the item about which it asks. */
static void asking_changes_nothing(void **state)
{
    struct store_tags tags = {1, {group_tag(slice_of("red"))}};
    struct slice red = slice_of("red");
    struct group_drop drop = {.kind = GROUP_TAG, .names = &red, .len = 1};
    struct store_removal removal;
    struct store_stats stats;
    struct rig r = rig_new();

    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        struct key key = key_of(&r, "k", i);
        struct store_value v = {.expires = after(r.now, (span){i == 0 ? 1000 : 3600000}),
                                .herd = {.grace_ms = 60000},
                                .tags = i == 1 ? &tags : NULL};
        struct store_edit e;

        store_edit_begin(r.store, r.local, &key, r.now, &e);
        assert_int_equal(store_edit_put(&e, &v), STORE_OK);
        store_edit_end(&e);
    }
    assert_true(store_drop_groups(r.store, &drop));
    r.now.ms += 11000;
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(why(&r, "k", 0, &removal), REMOVAL_EXPIRED);
        assert_in_range(removal.ago.ms, 8900, 11100);
        assert_int_equal(why(&r, "k", 1, &removal), REMOVAL_DROPPED);
        assert_true(removal.in_memory);
        struct key there = key_of(&r, "k", 2);
        assert_false(store_why(r.store, &there, r.now, &removal));
    }
    store_stats(r.store, &stats);
    assert_int_equal(stats.items, 3);
    rig_free(&r);
}

static void count_miss(void *arg, struct slice name, const struct store_removal *why)
{
    unsigned *misses = arg;

    assert_memory_equal(name.data, why->cause == REMOVAL_EXPIRED ? "expired:" : "nobody:", 7);
    assert_int_equal(why->lived.ms, why->cause == REMOVAL_EXPIRED ? 1000 : 0);
    misses[why->cause]++;
}

/* Very many misses within a second do not push out those before. */
static void the_latest_misses_are_known(void **state)
{
    unsigned misses[REMOVAL_CAUSES] = {0};
    struct rig r = rig_new();

    (void)state;
    put_all(&r, "expired", 10, 1000);
    wait_ms(&r, 5000);
    misses_are(&r, "expired", REMOVAL_EXPIRED);
    for (unsigned i = 0; i < 3; i++) {
        r.now.ms += 2000;
        misses_are(&r, "nobody", REMOVAL_UNKNOWN);
    }
    store_each_miss(r.store, r.now, count_miss, misses);
    assert_int_equal(misses[REMOVAL_EXPIRED], 64);
    assert_int_equal(misses[REMOVAL_UNKNOWN], 192);
    r.now.ms += 3600 * 1000 - 3000;
    memset(misses, 0, sizeof misses);
    store_each_miss(r.store, r.now, count_miss, misses);
    assert_int_equal(misses[REMOVAL_EXPIRED], 0);
    assert_in_range(misses[REMOVAL_UNKNOWN], 64, 192);
    rig_free(&r);
}

static void count_hot_miss(void *arg, struct slice name, const struct store_removal *why)
{
    unsigned *misses = arg;
    bool is_hot = name.data[0] == 'h';

    assert_int_equal(why->cause, is_hot ? REMOVAL_REFUSED : REMOVAL_UNKNOWN);
    misses[is_hot]++;
}

/* In each second, other keys are missed first, and then the hot key has 70 % of the misses. */
static unsigned percent_of_hot_key(bool is_sampled)
{
    unsigned misses[2] = {0}, number = 0, others = 0;
    struct rig r = rig_new();
    struct store_peek peek;
    struct store_edit e;
    struct key key;

    do
        key = key_of(&r, "hot", ++number);
    while (removals_sample(key.hash) != is_sampled);
    store_edit_begin(r.store, r.local, &key, r.now, &e);
    store_edit_note_refused(&e);
    store_edit_end(&e);
    for (unsigned second = 0; second < 20; second++, r.now.ms += 1024) {
        for (unsigned i = 0; i < 10000; i++) {
            key = i < 3000 ? key_of(&r, "other", others++) : key_of(&r, "hot", number);
            assert_int_equal(store_peek(r.store, r.local, &key, r.now, true, &peek), PEEK_MISS);
        }
    }
    store_each_miss(r.store, r.now, count_hot_miss, misses);
    rig_free(&r);
    return 100 * misses[1] / (misses[0] + misses[1]);
}

static void a_hot_key_gets_its_share_of_the_misses(void **state)
{
    unsigned outside = percent_of_hot_key(false), inside = percent_of_hot_key(true);

    (void)state;
    assert_in_range(outside, 63, 77);
    assert_in_range(inside, 63, 77);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_reason_is_known),
        cmocka_unit_test(keys_vanish_with_others),
        cmocka_unit_test(an_expired_key_counts_at_once),
        cmocka_unit_test(asking_changes_nothing),
        cmocka_unit_test(the_latest_misses_are_known),
        cmocka_unit_test(a_hot_key_gets_its_share_of_the_misses),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
