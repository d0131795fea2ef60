/* test_expire.c - gives existing items an expiry. An item that was stored without one has no room for it, so
 * it has to move. Clients must not notice this. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/store/store.h"
#include "tests/unit/support/store_rig.h"

enum { MIB = 1 << 20 };

static struct rig rig_new(uint64_t memory, enum evict_scope scope, const char *policy)
{
    struct store_config config = {.memory_max = memory,
                                  .item_max = MIB,
                                  .shards = 1,
                                  .workers = 1,
                                  .scope = scope,
                                  .policy = policy != NULL ? evict_type_find(policy) : NULL,
                                  .seed = 5};

    return rig_open(&config);
}

static void begin(struct rig *r, unsigned k, struct store_edit *e)
{
    static char text[16];
    int len = snprintf(text, sizeof text, "key:%07u", k);
    struct key key = store_key(r->store, (struct slice){(uint8_t *)text, (size_t)len});

    store_edit_begin(r->store, r->local, &key, r->now, e);
}

static enum store_status put(struct rig *r, unsigned k, instant expires)
{
    struct store_value v = {.head = slice_of("a value"), .expires = expires, .sets_expiry = true};
    enum store_status status;
    struct store_edit e;

    begin(r, k, &e);
    status = store_edit_put(&e, &v);
    store_edit_end(&e);
    return status;
}

/* Returns true if the key exists. Then it keeps its value. */
static bool expire(struct rig *r, unsigned k, instant expires)
{
    struct store_edit e;
    bool found;

    begin(r, k, &e);
    found = e.found;
    assert_int_equal(store_edit_expire(&e, expires), STORE_OK);
    if (found) {
        assert_true(e.found);
        assert_true(slice_equals(store_edit_value(&e), slice_of("a value")));
        assert_int_equal(e.expires.ms, expires.ms);
    }
    store_edit_end(&e);
    return found;
}

static struct store_stats stats_of(struct rig *r)
{
    struct store_stats stats;

    store_stats(r->store, &stats);
    return stats;
}

/* An item has 4 bytes for its expiry only if it has one, has had one, or will probably get one. */
static void an_item_gets_room_for_an_expiry_when_it_needs_it(void **state)
{
    enum { SMALL = 4 + 11 + 7 + 2, WIDE = SMALL + 4 };
    struct rig r = rig_new(64 * MIB, EVICT_ALLKEYS, "adaptive");
    instant never = {0}, soon = after(r.now, (span){1000}), later = after(r.now, (span){2000});

    (void)state;
    (void)put(&r, 1, never);
    assert_int_equal(stats_of(&r).value_bytes, SMALL);
    (void)expire(&r, 1, never);
    assert_int_equal(stats_of(&r).value_bytes, SMALL);
    (void)expire(&r, 1, soon);
    assert_int_equal(stats_of(&r).value_bytes, WIDE);
    (void)expire(&r, 1, never);
    (void)expire(&r, 1, later);
    (void)put(&r, 1, never);
    assert_int_equal(stats_of(&r).value_bytes, WIDE);
    (void)put(&r, 2, soon);
    assert_int_equal(stats_of(&r).value_bytes, 2 * WIDE);
    (void)put(&r, 3,
              never); /* this client sets the expiry after the value, so it will probably do so again */
    assert_int_equal(stats_of(&r).value_bytes, 3 * WIDE);
    for (unsigned k = 4; k < 1000; k++)
        (void)put(&r, k, never);
    assert_in_range(stats_of(&r).value_bytes, 999 * SMALL, 999 * SMALL + 50 * 4);
    rig_free(&r);
}

/* Fills the store, and returns the number of keys that were stored. */
static unsigned fill(struct rig *r)
{
    enum { ENOUGH = 300000 };
    unsigned k = 0;

    while (k < ENOUGH && put(r, k, (instant){0}) == STORE_OK)
        k++;
    return k;
}

/* With EXPIRE, an operator can make room in a full node. */
static void a_full_store_accepts_every_expiry_and_evicts_nothing_for_it(void **state)
{
    static const struct {
        enum evict_scope scope;
        const char *policy;
    } cases[] = {{EVICT_NOTHING, NULL},     {EVICT_VOLATILE, "lru"},   {EVICT_VOLATILE, "s3fifo"},
                 {EVICT_ALLKEYS, "fifo"},   {EVICT_ALLKEYS, "s3fifo"}, {EVICT_ALLKEYS, "lru"},
                 {EVICT_ALLKEYS, "random"}, {EVICT_ALLKEYS, "arc"}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct rig r = rig_new(8 * MIB, cases[i].scope, cases[i].policy);
        unsigned keys = fill(&r), found = 0;
        uint64_t items = stats_of(&r).items;

        for (unsigned k = 0; k < keys; k++)
            found += expire(&r, k, after(r.now, (span){100000 + k}));
        assert_int_equal(found, items);
        assert_int_equal(stats_of(&r).items, items);
        assert_int_equal(stats_of(&r).items_expiring, items);
        assert_in_range(stats_of(&r).memory_bytes, 0, 9 * MIB);
        rig_free(&r);
    }
}

/* The policy is changed to one that never evicts, so the items have no room for an expiry, and there is no
 * free memory to move them. */
static void a_store_that_became_strict_still_accepts_expiries(void **state)
{
    struct rig r = rig_new(8 * MIB, EVICT_ALLKEYS, "adaptive");
    unsigned keys = fill(&r), found = 0;
    uint64_t items;

    (void)state;
    assert_true(store_set_policy(r.store, EVICT_NOTHING, NULL));
    items = stats_of(&r).items;
    for (unsigned k = 0; k < keys; k++)
        found += expire(&r, k, after(r.now, (span){100000 + k}));
    assert_int_equal(found, items);
    assert_in_range(stats_of(&r).memory_bytes, 0, 9 * MIB);
    rig_free(&r);
}

static void an_expiry_does_not_count_as_a_use(void **state)
{
    struct rig r = rig_new(8 * MIB, EVICT_ALLKEYS, "lfu");
    struct store_edit e;
    unsigned before;

    (void)state;
    (void)put(&r, 1, (instant){0});
    begin(&r, 1, &e);
    before = store_edit_frequency(&e);
    for (int64_t ms = 1; ms < 100; ms++)
        assert_int_equal(store_edit_expire(&e, after(r.now, (span){ms})), STORE_OK);
    assert_int_equal(store_edit_frequency(&e), before);
    store_edit_end(&e);
    rig_free(&r);
}

/* Only the expiry changes, in place. Otherwise, each EXPIRE would copy the value, and end its second copy. */
static void tags_and_grace_stay_when_the_expiry_changes(void **state)
{
    struct rig r = rig_new(8 * MIB, EVICT_ALLKEYS, "adaptive");
    struct store_tags tags = {2, {11, 12}}, kept;
    struct store_value v = {.head = slice_of("a value"),
                            .expires = after(r.now, (span){1000}),
                            .tags = &tags,
                            .herd = {.grace_ms = 500}};
    const uint8_t *place;
    struct store_edit e;

    (void)state;
    begin(&r, 1, &e);
    assert_int_equal(store_edit_put(&e, &v), STORE_OK);
    place = store_edit_value(&e).data;
    assert_int_equal(store_edit_expire(&e, after(r.now, (span){3000})), STORE_OK);
    store_edit_end(&e);
    r.now.ms += 2999;
    begin(&r, 1, &e);
    assert_true(e.found);
    assert_ptr_equal(store_edit_value(&e).data, place);
    store_edit_tags(&e, &kept);
    assert_true(kept.len == 2 && kept.tags[0] == 11 && kept.tags[1] == 12);
    store_edit_end(&e);
    r.now.ms += 500;
    begin(&r, 1, &e);
    assert_true(e.graced);
    store_edit_end(&e);
    r.now.ms += 1;
    begin(&r, 1, &e);
    assert_false(e.graced);
    store_edit_end(&e);
    rig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_item_gets_room_for_an_expiry_when_it_needs_it),
        cmocka_unit_test(a_full_store_accepts_every_expiry_and_evicts_nothing_for_it),
        cmocka_unit_test(a_store_that_became_strict_still_accepts_expiries),
        cmocka_unit_test(an_expiry_does_not_count_as_a_use),
        cmocka_unit_test(tags_and_grace_stay_when_the_expiry_changes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
