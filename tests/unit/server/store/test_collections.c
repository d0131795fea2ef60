/* test_collections.c - items that are collections: small ones are in the log, and large ones are blobs
 * that change in place. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/store/store.h"

enum { MIB = 1 << 20 };

struct rig {
    struct store *store;
    struct store_local *local;
};

static const instant now = {1000000};

static void rig_new(struct rig *r, uint64_t memory, const char *policy)
{
    struct store_config config = {.memory_max = memory,
                                  .item_max = 8 * MIB,
                                  .shards = 1,
                                  .workers = 1,
                                  .scope = policy != NULL ? EVICT_ALLKEYS : EVICT_NOTHING,
                                  .policy = policy != NULL ? evict_type_find(policy) : NULL};
    char err[256];

    *r = (struct rig){.store = store_new(&config, err, sizeof err)};
    assert_non_null(r->store);
    r->local = store_local_new(r->store);
}

static void rig_free(struct rig *r)
{
    store_check(r->store);
    store_local_free(&r->local);
    store_free(&r->store);
}

static void open_at(struct rig *r, const char *name, struct store_edit *e)
{
    struct key key = store_key(r->store, slice_of(name));

    store_edit_begin(r->store, r->local, &key, now, e);
}

static enum store_status put(struct rig *r, const char *name, size_t len, uint8_t state)
{
    uint8_t *bytes = malloc(len);
    struct store_value value = {.head = {bytes, len}, .state = state};
    enum store_status status;
    struct store_edit edit;

    memset(bytes, 7, len);
    open_at(r, name, &edit);
    status = store_edit_put(&edit, &value);
    store_edit_end(&edit);
    free(bytes);
    return status;
}

static void the_length_of_a_collection_decides_where_it_is_stored(void **state)
{
    struct store_peek peek;
    struct store_edit edit;
    struct rig r;

    (void)state;
    rig_new(&r, 64 * MIB, "adaptive");
    assert_int_equal(put(&r, "small", STORE_COLLECTION_PACKED_MAX, ITEM_COLLECTION), STORE_OK);
    assert_int_equal(put(&r, "large", STORE_COLLECTION_PACKED_MAX + 1, ITEM_COLLECTION), STORE_OK);
    open_at(&r, "small", &edit);
    assert_true(edit.blob == NULL && state_is_collection(edit.state) && !state_shows(edit.state));
    store_edit_end(&edit);
    open_at(&r, "large", &edit);
    assert_non_null(edit.blob);
    assert_int_equal((uintptr_t)store_edit_bytes(&edit) % 8, 0);
    store_edit_end(&edit);
    struct key small = store_key(r.store, slice_of("small")), large = store_key(r.store, slice_of("large"));
    assert_int_equal(store_look(r.store, r.local, &small, now, true, &peek), PEEK_HIT);
    assert_true(peek.value != NULL && peek.value[0] == 7);
    assert_int_equal(store_look(r.store, r.local, &large, now, true, &peek), PEEK_HIT);
    assert_null(peek.value);
    rig_free(&r);
}

/* This must also work while a reader has pinned the old bytes. All policies must learn the new weight. */
static void a_collection_can_grow_and_shrink(void **state)
{
    static const char *const policies[] = {"s3fifo",   "lru",  "arc", "lfu",     "gdsf",
                                           "wtinylfu", "lirs", NULL,  "adaptive"};
    struct store_stats before, after;
    struct store_edit edit;
    struct rig r;

    (void)state;
    for (unsigned i = 0; i < sizeof policies / sizeof *policies; i++) {
        rig_new(&r, 64 * MIB, policies[i]);
        assert_int_equal(put(&r, "k", 5000, ITEM_COLLECTION), STORE_OK);
        store_stats(r.store, &before);
        for (size_t len = 6000; len < 3 * MIB; len += len / 3) {
            struct blob *pin = NULL;

            open_at(&r, "k", &edit);
            if (len % 2 == 0) {
                pin = edit.blob;
                blob_pin(pin);
            }
            assert_int_equal(store_edit_resize(&edit, len, 4 * len), STORE_OK);
            assert_int_equal(store_edit_value(&edit).len, len);
            assert_true(store_edit_bytes(&edit)[0] == 7 && store_edit_bytes(&edit)[4999] == 7);
            memset(store_edit_bytes(&edit), 7, len);
            store_edit_changed(&edit);
            store_edit_end(&edit);
            blob_unpin(&pin);
            store_check(r.store);
        }
        open_at(&r, "k", &edit);
        assert_int_equal(store_edit_resize(&edit, 5000, 5000), STORE_OK);
        assert_int_equal(store_edit_bytes(&edit)[4999], 7);
        store_edit_end(&edit);
        store_stats(r.store, &after);
        assert_int_equal(after.value_bytes, before.value_bytes);
        assert_int_equal(after.blob_bytes, before.blob_bytes);
        rig_free(&r);
    }
}

/* Other items are evicted to make room for a growing collection. If nothing can be evicted, the store
 * refuses the new length, and the collection stays as it was. */
static void a_growing_collection_evicts_others(void **state)
{
    struct store_edit edit;
    struct store_stats stats;
    enum store_status status;
    char name[20];
    struct rig r;

    (void)state;
    rig_new(&r, 16 * MIB, "lru");
    for (unsigned i = 0; i < 300; i++) {
        snprintf(name, sizeof name, "other-%u", i);
        assert_int_equal(put(&r, name, 100000, ITEM_LIVE), STORE_OK);
    }
    assert_int_equal(put(&r, "k", 5000, ITEM_COLLECTION), STORE_OK);
    for (size_t len = 10000; len < 4 * MIB; len *= 2) {
        open_at(&r, "k", &edit);
        assert_int_equal(store_edit_resize(&edit, len, len), STORE_OK);
        assert_int_equal(store_edit_bytes(&edit)[4999], 7);
        store_edit_end(&edit);
    }
    store_stats(r.store, &stats);
    assert_true(stats.memory_bytes <= 16 * MIB);
    open_at(&r, "k", &edit);
    assert_int_equal(store_edit_resize(&edit, 9 * MIB, 9 * MIB), STORE_TOO_BIG);
    assert_true(edit.found);
    store_edit_end(&edit);
    rig_free(&r);

    rig_new(&r, 16 * MIB, NULL);
    assert_int_equal(put(&r, "k", 5000, ITEM_COLLECTION), STORE_OK);
    for (unsigned i = 0; i < 300; i++) {
        snprintf(name, sizeof name, "other-%u", i);
        put(&r, name, 100000, ITEM_LIVE);
    }
    open_at(&r, "k", &edit);
    status = store_edit_resize(&edit, 4 * MIB, 4 * MIB);
    assert_int_equal(status, STORE_NO_SPACE);
    assert_true(edit.found);
    assert_int_equal(store_edit_value(&edit).len, 5000);
    store_edit_end(&edit);
    rig_free(&r);
}

static void a_collection_can_grow_while_the_policy_changes(void **state)
{
    struct store_edit edit;
    struct rig r;

    (void)state;
    rig_new(&r, 64 * MIB, "s3fifo");
    assert_int_equal(put(&r, "k", 8200, ITEM_COLLECTION), STORE_OK);
    assert_true(store_set_policy(r.store, EVICT_ALLKEYS, evict_type_find("arc")));
    open_at(&r, "k", &edit);
    assert_int_equal(store_edit_resize(&edit, 10000, 10000), STORE_OK);
    store_edit_end(&edit);
    rig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_length_of_a_collection_decides_where_it_is_stored),
        cmocka_unit_test(a_collection_can_grow_and_shrink),
        cmocka_unit_test(a_collection_can_grow_while_the_policy_changes),
        cmocka_unit_test(a_growing_collection_evicts_others)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
