/* test_expired_room.c - expired items give their room back before a write is refused, without any tick. */
#include <stdio.h>

#include "server/evict/evict.h"
#include "server/store/eviction/keep_full.h"
#include "server/store/eviction/overdraft.h"
#include "tests/unit/support/store_rig.h"

enum { MIB = 1 << 20, VALUE = 1000, LIFE_MS = 1000, SHORT_EVERY = 50 };

static struct rig rig_new(enum evict_scope scope, unsigned shards)
{
    struct store_config config = {.memory_max = 16 * MIB,
                                  .item_max = MIB,
                                  .shards = shards,
                                  .workers = 1,
                                  .scope = scope,
                                  .policy = scope == EVICT_NOTHING ? NULL : evict_type_find("adaptive"),
                                  .seed = 7};

    return rig_open(&config);
}

static struct key key_of(struct rig *r, char text[16], uint32_t k)
{
    return store_key(r->store, (struct slice){(uint8_t *)text, (size_t)snprintf(text, 16, "%06u", k)});
}

static enum store_status put(struct rig *r, uint32_t k, int64_t life_ms)
{
    static const uint8_t bytes[VALUE];
    struct store_value v = {.head = {bytes, VALUE}, .expires = {r->now.ms + life_ms}};
    char text[16];
    struct key key = key_of(r, text, k);
    enum store_status status;
    struct store_edit e;

    store_edit_begin(r->store, r->local, &key, r->now, &e);
    status = store_edit_put(&e, &v);
    store_edit_end(&e);
    return status;
}

/* Stores keys until one is refused, and returns their number. Every fiftieth one expires soon. */
static uint32_t fill(struct rig *r, uint32_t first)
{
    uint32_t k = first;

    while (put(r, k, k % SHORT_EVERY == 0 ? LIFE_MS : 1000 * LIFE_MS) == STORE_OK)
        k++;
    return k - first;
}

static enum store_room room(struct rig *r)
{
    static struct store_need need;
    char text[16];
    struct key key = key_of(r, text, 0);

    store_need_begin(&need, r->store);
    store_need_add(&need, &key, VALUE);
    return store_room_for(&need, r->local, r->now);
}

static void keep_memory_takes_the_room_of_expired_keys_of_all_shards(void **state)
{
    static const _Atomic uint8_t databases[STORE_DATABASES_MAX];
    struct rig r = rig_new(EVICT_ALLKEYS, 4);
    uint32_t stored;

    (void)state;
    assert_true(store_set_keep(r.store, slice_of("*"), databases, 4 * MIB));
    stored = fill(&r, 0);
    assert_true(store_keep_was_full(r.local));
    assert_int_equal(store_keep_full_at(r.store).ms, r.now.ms);
    assert_int_equal(room(&r), ROOM_FULL);
    r.now.ms += LIFE_MS;
    assert_int_equal(room(&r), ROOM_FREE);
    assert_false(store_keep_was_full(r.local));
    assert_in_range(fill(&r, stored), stored / SHORT_EVERY, stored / SHORT_EVERY + 1);
    rig_free(&r);
}

static void noeviction_takes_the_room_of_expired_keys(void **state)
{
    struct rig r = rig_new(EVICT_NOTHING, 1);
    uint32_t stored = fill(&r, 0);

    (void)state;
    assert_false(store_keep_was_full(r.local));
    r.now.ms += LIFE_MS;
    assert_in_range(fill(&r, stored), stored / SHORT_EVERY * 3 / 4, stored / SHORT_EVERY + 1);
    rig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keep_memory_takes_the_room_of_expired_keys_of_all_shards),
        cmocka_unit_test(noeviction_takes_the_room_of_expired_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
