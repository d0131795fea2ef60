/* test_keep.c - kept keys stay when memory is full, with every policy, and never use more than their part. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "server/store/eviction/keep_all.h"
#include "server/store/eviction/moved.h"
#include "server/store/store.h"
#include "tests/unit/support/store_rig.h"

enum { MIB = 1 << 20, MEMORY = 16 * MIB, SESSIONS = 4000, VALUE = 900 };

static struct rig rig_with(enum evict_scope scope, const char *policy)
{
    struct store_config config = {.memory_max = MEMORY,
                                  .item_max = MIB,
                                  .shards = 2,
                                  .workers = 1,
                                  .scope = scope,
                                  .policy = policy != NULL ? evict_type_find(policy) : NULL,
                                  .seed = 3};

    return rig_open(&config);
}

static void tick(struct rig *r)
{
    r->now.ms += 100;
    while (store_tick(r->store, 0, r->now, 100000))
        ;
}

static struct store_edit open_at(struct rig *r, unsigned db, const char *kind, unsigned number)
{
    static char name[32];
    struct store_edit e;
    struct key key;

    snprintf(name, sizeof name, "%s:%u", kind, number);
    key = store_key_in(r->store, db, slice_of(name));
    store_edit_begin(r->store, r->local, &key, r->now, &e);
    return e;
}

static enum store_status put(struct rig *r, unsigned db, const char *kind, unsigned number, size_t size)
{
    static uint8_t bytes[MIB];
    struct store_value v = {.head = {bytes, size}, .expires = after(r->now, (span){3600000})};
    struct store_edit e = open_at(r, db, kind, number);
    enum store_status status = store_edit_put(&e, &v);

    store_edit_end(&e);
    return status;
}

static unsigned count(struct rig *r, unsigned db, const char *kind, unsigned most)
{
    unsigned found = 0;

    for (unsigned i = 0; i < most; i++) {
        struct store_edit e = open_at(r, db, kind, i);

        found += e.found;
        store_edit_end(&e);
    }
    return found;
}

/* Writes three times as many pages as there is memory. */
static void fill(struct rig *r, unsigned from)
{
    for (unsigned i = 0; i < 3 * MEMORY / VALUE; i++) {
        assert_int_equal(put(r, 0, "page", from + i, VALUE), STORE_OK);
        if (i % 4096 == 0)
            tick(r);
    }
}

static void set_keep(struct rig *r, const char *words, uint64_t bytes)
{
    static _Atomic uint8_t same[STORE_DATABASES_MAX];

    for (unsigned i = 0; i < STORE_DATABASES_MAX; i++)
        same[i] = (uint8_t)i;
    assert_true(store_set_keep(r->store, slice_of(words), same, bytes));
}

static struct store_stats stats_of(struct rig *r)
{
    struct store_stats stats;

    store_stats(r->store, &stats);
    return stats;
}

static void kept_keys_stay_with_every_policy(void **state)
{
    (void)state;
    for (size_t i = 0; evict_type_at(i) != NULL; i++) {
        const char *policy = evict_type_at(i)->name;
        struct rig r = rig_with(strcmp(policy, "ttl") == 0 ? EVICT_VOLATILE : EVICT_ALLKEYS, policy);

        set_keep(&r, "session:* db:2", MEMORY / 2);
        for (unsigned n = 0; n < SESSIONS; n++) {
            assert_int_equal(put(&r, 0, "session", n, VALUE), STORE_OK);
            if (n % 4 == 0)
                assert_int_equal(put(&r, 2, "job", n / 4, VALUE), STORE_OK);
        }
        fill(&r, 0);
        assert_int_equal(count(&r, 0, "session", SESSIONS), SESSIONS);
        assert_int_equal(count(&r, 2, "job", SESSIONS / 4), SESSIONS / 4);
        assert_true(stats_of(&r).evicted > 0);
        assert_int_equal(stats_of(&r).kept, SESSIONS + SESSIONS / 4);
        rig_free(&r);
    }
}

static void more_than_keep_memory_is_refused(void **state)
{
    struct rig r = rig_with(EVICT_ALLKEYS, "adaptive");
    unsigned stored = 0;

    (void)state;
    set_keep(&r, "session:*", 2 * MIB);
    fill(&r, 0);
    while (put(&r, 0, "session", stored, VALUE) == STORE_OK)
        stored++;
    assert_in_range(stored, 2 * MIB / (VALUE + 40), 2 * MIB / VALUE);
    assert_int_equal(count(&r, 0, "session", stored), stored);
    assert_int_equal(put(&r, 0, "session", 0, VALUE), STORE_OK); /* an existing one can still change */
    assert_int_equal(put(&r, 0, "session", 1, 10), STORE_OK);
    assert_int_equal(put(&r, 0, "page", 0, VALUE), STORE_OK);
    store_set_keep_max(r.store, 3 * MIB);
    assert_int_equal(put(&r, 0, "session", stored, VALUE), STORE_OK);
    rig_free(&r);
}

static unsigned fill_until_refused(struct rig *r, const char *kind)
{
    unsigned stored = 0;

    while (put(r, 0, kind, stored, VALUE) == STORE_OK)
        stored++;
    return stored;
}

/* The store gets no tick after the changes, because a client's next write comes before one. */
static void keeping_by_policy_takes_no_memory_and_no_time(void **state)
{
    static const char *const policies[] = {"lru", "adaptive"};
    struct rig r = rig_with(EVICT_NOTHING, NULL);
    unsigned fit = fill_until_refused(&r, "job");

    (void)state;
    rig_free(&r);
    for (size_t i = 0; i < sizeof policies / sizeof *policies; i++) {
        r = rig_with(EVICT_NOTHING, NULL);
        assert_true(store_keep_by_policy(r.store, MEMORY));
        assert_in_range(fill_until_refused(&r, "job"), fit - fit / 200, fit + fit / 200);
        assert_true(store_keeps(r.store, 0, slice_of("job:0")));
        assert_false(store_keeps_by_name(r.store, 0, slice_of("job:0")));
        set_keep(&r, "", MEMORY / 2);
        assert_true(store_set_policy(r.store, EVICT_ALLKEYS, evict_type_find(policies[i])));
        assert_int_equal(stats_of(&r).kept, 0);
        for (unsigned n = 0; n < SESSIONS; n++)
            assert_int_equal(put(&r, 0, "page", n, VALUE), STORE_OK);
        store_check(r.store);
        assert_true(store_set_policy(r.store, EVICT_NOTHING, NULL));
        assert_true(store_keep_by_policy(r.store, MEMORY));
        assert_int_equal(stats_of(&r).kept, stats_of(&r).items);
        store_check(r.store);
        rig_free(&r);
    }
}

/* New rules also count for what is there, and a new policy does not evict what is kept. */
static void rules_and_policies_change(void **state)
{
    static const char *const policies[] = {"lru",    "s3fifo", "arc", "fifo",
                                           "random", "clock",  "lfu", "adaptive"};
    struct rig r = rig_with(EVICT_ALLKEYS, "adaptive");

    (void)state;
    for (unsigned n = 0; n < SESSIONS; n++)
        assert_int_equal(put(&r, 0, "session", n, VALUE), STORE_OK);
    for (size_t i = 0; i < sizeof policies / sizeof *policies; i++) {
        set_keep(&r, "session:*", MEMORY / 2);
        tick(&r);
        assert_int_equal(stats_of(&r).kept, SESSIONS);
        assert_true(store_set_policy(r.store, EVICT_ALLKEYS, evict_type_find(policies[i])));
        fill(&r, (unsigned)i * MEMORY);
        store_check(r.store);
        assert_int_equal(count(&r, 0, "session", SESSIONS), SESSIONS);
        set_keep(&r, "", MEMORY / 2);
        tick(&r);
        assert_int_equal(stats_of(&r).kept, 0);
        store_check(r.store);
    }
    fill(&r, 0);
    assert_true(count(&r, 0, "session", SESSIONS) < SESSIONS);
    rig_free(&r);
}

/* The old policy has an order, in which the new one gets the items. But it does not know the kept ones. */
static void policies_with_an_order_change(void **state)
{
    static const char *const policies[] = {"lfu", "arc", "sieve", "lru"};
    struct rig r = rig_with(EVICT_ALLKEYS, "lru");

    (void)state;
    set_keep(&r, "session:*", MEMORY / 2);
    for (unsigned n = 0; n < SESSIONS; n++) {
        assert_int_equal(put(&r, 0, "session", n, VALUE), STORE_OK);
        assert_int_equal(put(&r, 0, "page", n, VALUE), STORE_OK);
    }
    for (size_t i = 0; i < sizeof policies / sizeof *policies; i++) {
        assert_true(store_set_policy(r.store, EVICT_ALLKEYS, evict_type_find(policies[i])));
        for (unsigned n = 0; n < SESSIONS; n += 4) { /* before the new policy has all items */
            struct store_edit e = open_at(&r, 0, "session", n);

            store_edit_touch(&e);
            assert_int_equal(store_edit_expire(&e, after(r.now, (span){7200000 + n})), STORE_OK);
            if (n % 8 == 0)
                store_edit_drop(&e);
            store_edit_end(&e);
            assert_int_equal(put(&r, 0, "session", n, VALUE), STORE_OK);
        }
        store_check(r.store);
        tick(&r);
        fill(&r, (unsigned)i * MEMORY);
        store_check(r.store);
        assert_int_equal(count(&r, 0, "session", SESSIONS), SESSIONS);
    }
    rig_free(&r);
}

enum { HIDDEN = 200, REPLICAS = 201, COPIES = 202 };

static struct rig rig_with_hidden(const char *words, uint64_t bytes)
{
    struct rig r = rig_with(EVICT_ALLKEYS, "lru");

    store_hide_databases(r.store, HIDDEN);
    store_keep_always(r.store, REPLICAS, true);
    assert_int_equal(store_keep_version(r.store), 0);
    set_keep(&r, words, bytes);
    assert_int_not_equal(store_keep_version(r.store), 0);
    return r;
}

static void a_hidden_database_is_kept_without_any_rule(void **state)
{
    struct rig r = rig_with_hidden("", MIB);
    uint64_t version = store_keep_version(r.store), hidden;

    (void)state;
    for (unsigned n = 0; n < SESSIONS; n++) { /* much more than keep-memory */
        assert_int_equal(put(&r, REPLICAS, "session", n, VALUE), STORE_OK);
        assert_int_equal(put(&r, COPIES, "page", n, VALUE), STORE_OK);
    }
    fill(&r, 0);
    assert_int_equal(count(&r, REPLICAS, "session", SESSIONS), SESSIONS);
    assert_in_range(count(&r, COPIES, "page", SESSIONS), 0, SESSIONS / 2);
    set_keep(&r, "other:*", MIB);
    assert_int_not_equal(store_keep_version(r.store), version);
    tick(&r);
    assert_int_equal(stats_of(&r).kept, SESSIONS);

    /* The next owner of the database may use it for copies. */
    store_flush_db(r.store, REPLICAS, r.now);
    store_keep_always(r.store, REPLICAS, false);
    assert_int_equal(put(&r, REPLICAS, "page", 0, VALUE), STORE_OK);
    tick(&r);
    assert_int_equal(store_kept_bytes(r.store, &hidden), 0);
    rig_free(&r);
}

static void hidden_items_take_at_most_half_of_keep_memory(void **state)
{
    static const unsigned replicas[] = {0, MIB / VALUE / 4, 4 * MIB / VALUE};
    static const uint64_t left[] = {MIB, MIB / 4 * 3, MIB / 2};

    (void)state;
    for (size_t i = 0; i < sizeof left / sizeof *left; i++) {
        struct rig r = rig_with_hidden("session:*", MIB);
        uint64_t all, hidden;

        for (unsigned n = 0; n < replicas[i]; n++)
            assert_int_equal(put(&r, REPLICAS, "job", n, VALUE), STORE_OK);
        for (unsigned n = 0; put(&r, 0, "session", n, VALUE) == STORE_OK;)
            n++;
        all = store_kept_bytes(r.store, &hidden);
        assert_in_range(all - hidden, left[i] - MIB / 20, left[i]);
        rig_free(&r);
    }
}

static void the_duplicate_of_a_large_item_takes_no_room_for_a_while(void **state)
{
    struct rig r = rig_with_hidden("session:*", MIB);
    unsigned n = 0;
    uint64_t hidden;

    (void)state;
    assert_int_equal(put(&r, REPLICAS, "queue", 0, MIB / 2), STORE_OK);
    assert_int_equal(put(&r, 0, "session", n++, MIB / 2), STORE_NO_SPACE);
    store_expect_duplicate(r.store, 1, VALUE, r.now); /* too small */
    assert_in_range(store_keep_max(r.store), MIB, MIB + VALUE / 2);

    for (unsigned i = 0; i < 3; i++) /* a key that moves back and forth counts once */
        store_expect_duplicate(r.store, 2, MIB / 8, r.now);
    assert_in_range(store_keep_max(r.store), MIB + MIB / 8, MIB + MIB / 8 + VALUE / 2);

    store_expect_duplicate(r.store, 3, 4 * MIB, r.now);
    store_forget_duplicates(r.store, after(r.now, (span){STORE_DUPLICATE_MS - 1}));
    while (put(&r, 0, "session", n, VALUE) == STORE_OK)
        n++;
    uint64_t all = store_kept_bytes(r.store, &hidden);
    assert_in_range(all - hidden, MIB - MIB / 20, MIB); /* keep-memory still limits the node's own keys */

    store_forget_duplicates(r.store, after(r.now, (span){STORE_DUPLICATE_MS}));
    assert_in_range(store_keep_max(r.store), MIB, MIB + VALUE / 2);
    rig_free(&r);
}

static void hidden_bytes_follow_their_items(void **state)
{
    enum { LARGE = MIB / 2 };
    struct rig r = rig_with_hidden("session:*", MEMORY / 2);
    uint64_t own, hidden;
    struct store_edit e;

    (void)state;
    assert_int_equal(put(&r, 0, "session", 0, VALUE), STORE_OK);
    own = store_kept_bytes(r.store, &hidden);
    assert_true(own >= VALUE && hidden == 0);
    for (unsigned step = 0; step < 2000; step++) {
        unsigned n = roll(&r, 4);

        assert_int_equal(put(&r, REPLICAS, "job", n, roll(&r, 20) == 0 ? LARGE : roll(&r, VALUE)), STORE_OK);
        e = open_at(&r, REPLICAS, "job", n);
        if (roll(&r, 3) == 0)
            store_edit_drop(&e);
        else if (roll(&r, 2) == 0)
            assert_int_equal(
                store_edit_write(&e, store_edit_value(&e).len + roll(&r, 20000), slice_of("end")), STORE_OK);
        store_edit_end(&e);
        uint64_t all = store_kept_bytes(r.store, &hidden);
        assert_int_equal(all - hidden, own);
    }
    assert_int_equal(put(&r, REPLICAS, "job", 0, VALUE), STORE_OK);
    store_flush(r.store);
    assert_int_equal(store_kept_bytes(r.store, &hidden), 0);
    rig_free(&r);
}

static void words_are_checked(void **state)
{
    static const char *const good[] = {"", "*", "db:0", "db:255 a*", "  user:7:*  b*", "db:*"};
    static const char *const bad[] = {"session", "db:256", "db:-1", "a*b*", "a?*", "[ab]*", "a* b"};

    (void)state;
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        assert_true(store_keep_ok(slice_of(good[i])));
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_false(store_keep_ok(slice_of(bad[i])));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(kept_keys_stay_with_every_policy),
        cmocka_unit_test(more_than_keep_memory_is_refused),
        cmocka_unit_test(keeping_by_policy_takes_no_memory_and_no_time),
        cmocka_unit_test(rules_and_policies_change),
        cmocka_unit_test(policies_with_an_order_change),
        cmocka_unit_test(a_hidden_database_is_kept_without_any_rule),
        cmocka_unit_test(hidden_items_take_at_most_half_of_keep_memory),
        cmocka_unit_test(the_duplicate_of_a_large_item_takes_no_room_for_a_while),
        cmocka_unit_test(hidden_bytes_follow_their_items),
        cmocka_unit_test(words_are_checked),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
