/* test_edit_write.c - writes into the middle of values, and compares the results with a plain array of
 * bytes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "server/store/blob.h"
#include "server/store/store.h"

enum { MIB = 1 << 20, ITEM_MAX = 4 * MIB, SMALL = 1000, LARGE = 300000 };

struct rig {
    struct store *store;
    struct store_local *local;
    struct key key;
    struct store_edit edit;
    instant now;
};

static struct rig rig_with_segments(uint64_t memory, const char *policy, uint32_t segment_bytes)
{
    struct store_config config = {.memory_max = memory,
                                  .item_max = ITEM_MAX,
                                  .workers = 1,
                                  .segment_bytes = segment_bytes,
                                  .scope = policy != NULL ? EVICT_ALLKEYS : EVICT_NOTHING,
                                  .policy = policy != NULL ? evict_type_find(policy) : NULL,
                                  .seed = 7};
    struct rig r = {.now = {1700000000000}};
    char err[200];

    r.store = store_new(&config, err, sizeof err);
    assert_non_null(r.store);
    r.local = store_local_new(r.store);
    assert_non_null(r.local);
    r.key = store_key(r.store, slice_of("key"));
    return r;
}

static struct rig rig_new(uint64_t memory, const char *policy)
{
    return rig_with_segments(memory, policy, 256 * 1024);
}

static void rig_free(struct rig *r)
{
    store_check(r->store);
    store_local_free(&r->local);
    store_free(&r->store);
}

static struct store_edit *begin(struct rig *r)
{
    store_edit_begin(r->store, r->local, &r->key, r->now, &r->edit);
    return &r->edit;
}

static struct slice bytes_of(uint8_t byte, size_t len)
{
    static uint8_t bytes[ITEM_MAX];

    memset(bytes, byte, len);
    return (struct slice){bytes, len};
}

static enum store_status write_byte(struct rig *r, size_t offset, uint8_t byte, size_t len)
{
    enum store_status status = store_edit_write(begin(r), offset, bytes_of(byte, len));

    store_edit_end(&r->edit);
    return status;
}

static void store_value(struct rig *r, size_t len, uint32_t flags, instant expires)
{
    struct store_value v = {.head = bytes_of('v', len), .flags = flags, .expires = expires};

    assert_int_equal(store_edit_put(begin(r), &v), STORE_OK);
    store_edit_end(&r->edit);
}

static void flags_expiry_and_the_rest_of_the_value_stay(void **state)
{
    static const size_t sizes[] = {1, SMALL, LARGE};
    struct rig r = rig_new(64 * MIB, "lru");

    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        for (size_t beyond = 0; beyond <= 10; beyond += 10) {
            size_t len = sizes[i], offset = len - 1 + beyond;
            struct store_edit *e;

            store_value(&r, len, 77, after(r.now, (span){5000}));
            e = begin(&r);
            uint64_t cas = store_edit_cas(e);
            store_edit_end(e);
            assert_int_equal(write_byte(&r, offset, 'w', 1), STORE_OK);
            e = begin(&r);
            assert_int_equal(store_edit_value(e).len, beyond > 0 ? len + 10 : len);
            assert_int_equal(store_edit_value(e).data[offset], 'w');
            if (len > 1)
                assert_int_equal(store_edit_value(e).data[len - 2], 'v');
            for (size_t k = len; k < offset; k++)
                assert_int_equal(store_edit_value(e).data[k], 0);
            assert_int_equal(e->flags, 77);
            assert_int_equal(e->expires.ms, r.now.ms + 5000);
            assert_true(e->cas > cas);
            store_edit_end(e);
        }
    }
    rig_free(&r);
}

static void a_missing_or_hidden_value_counts_as_empty(void **state)
{
    struct rig r = rig_new(64 * MIB, NULL);
    struct store_value stale = {.head = slice_of("old"), .flags = 5, .state = ITEM_STALE};
    struct store_edit *e;

    (void)state;
    assert_int_equal(write_byte(&r, 3, 'x', 1), STORE_OK);
    e = begin(&r);
    assert_true(slice_equals(store_edit_value(e), (struct slice){(const uint8_t *)"\0\0\0x", 4}));
    assert_int_equal(store_edit_put(e, &stale), STORE_OK);
    assert_int_equal(store_edit_write(e, 0, slice_of("n")), STORE_OK);
    assert_true(slice_equals(store_edit_value(e), slice_of("n")));
    assert_int_equal(e->flags, 0);
    assert_int_equal(e->state, ITEM_LIVE);
    store_edit_end(e);
    rig_free(&r);
}

/* The address of a value shows whether it was copied. */
static void a_value_of_the_same_length_stays_where_it_is(void **state)
{
    struct rig r = rig_new(64 * MIB, "adaptive");

    (void)state;
    for (size_t len = SMALL; len <= LARGE; len += LARGE - SMALL) {
        store_value(&r, len, 0, (instant){0});
        const uint8_t *at = store_edit_value(begin(&r)).data;
        assert_int_equal(store_edit_write(&r.edit, len / 2, slice_of("abc")), STORE_OK);
        assert_ptr_equal(store_edit_value(&r.edit).data, at);
        assert_memory_equal(at + len / 2 - 1, "vabcv", 5);
        store_edit_end(&r.edit);
    }
    rig_free(&r);
}

/* The item may get 4 more bytes before its value, if these could not be used otherwise. */
static void a_value_up_to_its_first_length_stays_where_it_is(void **state)
{
    struct rig r = rig_new(64 * MIB, "adaptive");
    const uint8_t *at;

    (void)state;
    store_value(&r, SMALL, 0, (instant){0});
    at = store_edit_value(begin(&r)).data;
    store_edit_end(&r.edit);
    for (size_t i = 0; i < 3 * SMALL; i++) {
        size_t len = i * 37 % (SMALL + 1);

        store_value(&r, len, 0, (instant){0});
        assert_in_range(store_edit_value(begin(&r)).data - at, 0, 4);
        assert_int_equal(store_edit_value(&r.edit).len, len);
        assert_int_equal(r.edit.flags, 0);
        store_edit_end(&r.edit);
        store_check(r.store);
    }
    rig_free(&r);
}

static void readers_of_a_large_value_keep_the_old_bytes(void **state)
{
    struct rig r = rig_new(64 * MIB, NULL);
    struct store_peek peek;

    (void)state;
    store_value(&r, LARGE, 0, (instant){0});
    assert_int_equal(store_peek(r.store, r.local, &r.key, r.now, true, &peek), PEEK_BLOB);
    assert_int_equal(write_byte(&r, 100, 'w', 1), STORE_OK);
    assert_int_equal(peek.value[100], 'v');
    assert_int_equal(store_edit_value(begin(&r)).data[100], 'w');
    assert_ptr_not_equal(store_edit_value(&r.edit).data, peek.value);
    store_edit_end(&r.edit);
    blob_unpin(&peek.blob);
    rig_free(&r);
}

static void growing_in_small_steps_copies_rarely(void **state)
{
    struct rig r = rig_new(64 * MIB, "adaptive");
    unsigned copies = 0;

    (void)state;
    store_value(&r, LARGE, 0, (instant){0});
    for (size_t len = LARGE; len < 2 * LARGE; len++) {
        const uint8_t *at = store_edit_value(begin(&r)).data;
        assert_int_equal(store_edit_write(&r.edit, len, slice_of("w")), STORE_OK);
        assert_int_equal(store_edit_value(&r.edit).len, len + 1);
        copies += store_edit_value(&r.edit).data != at;
        store_edit_end(&r.edit);
    }
    assert_true(copies <= 8);
    assert_int_equal(store_edit_value(begin(&r)).data[2 * LARGE - 1], 'w');
    assert_int_equal(store_edit_value(&r.edit).data[LARGE - 1], 'v');
    store_edit_end(&r.edit);
    rig_free(&r);
}

/* The segments are used more than once, so the gaps have held other bytes before. */
static void a_value_that_grows_in_the_log_is_copied_rarely(void **state)
{
    enum { STEP = 10, LONG = 30000 };
    struct rig r = rig_new(64 * MIB, "adaptive");
    unsigned copies = 0;

    (void)state;
    for (size_t len = SMALL; len < LONG; len += SMALL)
        store_value(&r, len, 0, (instant){0});
    store_edit_drop(begin(&r));
    store_edit_end(&r.edit);
    store_value(&r, SMALL, 0, (instant){0});
    for (size_t len = SMALL; len < LONG; len += STEP) {
        const uint8_t *at = store_edit_value(begin(&r)).data;

        assert_int_equal(store_edit_write(&r.edit, len + STEP - 1, slice_of("w")), STORE_OK);
        assert_int_equal(store_edit_value(&r.edit).len, len + STEP);
        assert_memory_equal(store_edit_value(&r.edit).data + len, "\0\0\0\0\0\0\0\0\0w", STEP);
        copies += store_edit_value(&r.edit).data != at;
        store_edit_end(&r.edit);
    }
    assert_in_range(copies, 1, 40);
    rig_free(&r);
}

/* Like a value that stays in the buffer of its request, this one does not begin with its blob. */
static void a_large_value_grows_into_the_rounding_of_its_blob(void **state)
{
    enum { AT = 30 };
    struct rig r = rig_new(64 * MIB, "adaptive");
    struct blob *blob = blob_new(AT + LARGE);
    struct store_value v = {.head = {memset(blob->data + AT, 'v', LARGE), LARGE}, .backing = blob};
    size_t len = blob_room(blob) - AT;

    (void)state;
    assert_int_equal(store_edit_put(begin(&r), &v), STORE_OK);
    blob_unpin(&blob);
    for (size_t at = LARGE; at < 2 * LARGE; at++) {
        assert_int_equal(store_edit_write(&r.edit, at, slice_of("v")), STORE_OK);
        assert_true(at >= len || store_edit_value(&r.edit).data == v.head.data);
    }
    assert_true(slice_equals(store_edit_value(&r.edit), bytes_of('v', 2 * LARGE)));
    store_edit_end(&r.edit);
    rig_free(&r);
}

static void a_large_value_that_grows_evicts_only_others(void **state)
{
    enum { STEP = 50000, MOST = 3 * MIB };
    struct rig r = rig_new(8 * MIB, "fifo");
    struct key first = r.key;

    (void)state;
    store_value(&r, LARGE, 0, (instant){0});
    for (unsigned i = 0; i < 15; i++) {
        r.key = store_key(r.store, (struct slice){(const uint8_t *)&i, sizeof i});
        store_value(&r, LARGE, 0, (instant){0});
    }
    r.key = first;
    for (size_t len = LARGE; len < MOST; len += STEP) {
        assert_int_equal(write_byte(&r, len, 'v', STEP), STORE_OK);
        assert_true(slice_equals(store_edit_value(begin(&r)), bytes_of('v', len + STEP)));
        store_edit_end(&r.edit);
        store_check(r.store);
    }
    rig_free(&r);
}

static void a_value_that_outgrows_the_log_leaves_it_despite_room_behind_it(void **state)
{
    enum { LONG = 120000, MORE = 20000 };
    struct rig r = rig_with_segments(256 * MIB, "lru", MIB);
    struct key first = r.key;

    (void)state;
    store_value(&r, LONG, 0, (instant){0});
    r.key = store_key(r.store, slice_of("neighbour"));
    store_value(&r, LONG, 0, (instant){0});
    store_edit_drop(begin(&r));
    store_edit_end(&r.edit);
    r.key = first;
    assert_int_equal(write_byte(&r, LONG, 'v', MORE), STORE_OK);
    assert_true(slice_equals(store_edit_value(begin(&r)), bytes_of('v', LONG + MORE)));
    store_edit_end(&r.edit);
    rig_free(&r);
}

static void a_refusal_changes_nothing(void **state)
{
    struct rig r = rig_new(4 * MIB, NULL);
    struct store_edit *e;

    (void)state;
    store_value(&r, SMALL, 0, (instant){0});
    assert_int_equal(write_byte(&r, ITEM_MAX, 'w', 1), STORE_TOO_BIG);
    assert_int_equal(write_byte(&r, SIZE_MAX, 'w', 1), STORE_TOO_BIG);
    assert_int_equal(write_byte(&r, SIZE_MAX - 10, 'w', 100), STORE_TOO_BIG);
    assert_int_equal(write_byte(&r, 3 * MIB + MIB / 2, 'w', 1), STORE_NO_SPACE);
    e = begin(&r);
    assert_true(slice_equals(store_edit_value(e), bytes_of('v', SMALL)));
    store_edit_end(e);
    rig_free(&r);
}

static void count_change(void *arg, void *by, uint8_t db, struct slice name, struct store_change change)
{
    (void)by;
    (void)db;
    (void)name;
    assert_int_equal(change.kind, CHANGE_WRITTEN);
    ++*(unsigned *)arg;
}

static void observers_are_told_about_each_write(void **state)
{
    struct rig r = rig_new(64 * MIB, NULL);
    unsigned heard = 0;
    struct store_observer observer = {.changed = count_change, .arg = &heard};

    (void)state;
    store_observe(r.store, &observer);
    assert_int_equal(write_byte(&r, 0, 'a', 10), STORE_OK);
    assert_int_equal(write_byte(&r, 5, 'b', 1), STORE_OK);
    assert_int_equal(write_byte(&r, 5, 'c', LARGE), STORE_OK);
    assert_int_equal(write_byte(&r, 5, 'd', 1), STORE_OK);
    assert_int_equal(heard, 4);
    assert_int_equal(write_byte(&r, ITEM_MAX, 'w', 1), STORE_TOO_BIG);
    assert_int_equal(heard, 4);
    rig_free(&r);
}

static uint32_t roll(uint64_t *rng, uint32_t n)
{
    *rng ^= *rng << 13;
    *rng ^= *rng >> 7;
    *rng ^= *rng << 17;
    return (uint32_t)((*rng >> 20) % n);
}

/* Compares the value with a plain array, for all sizes from an empty value to a large blob. */
static void random_writes_agree_with_an_array(void **state)
{
    struct rig r = rig_new(64 * MIB, "arc");
    uint8_t *model = calloc(1, ITEM_MAX);
    uint64_t rng = 88172645463325252u;
    size_t len = 0;

    (void)state;
    for (unsigned i = 0; i < 20000; i++) {
        size_t offset = roll(&rng, 20) == 0 ? roll(&rng, 400000) : roll(&rng, (uint32_t)len + 50);
        size_t n = roll(&rng, 50) == 0 ? roll(&rng, 40000) : roll(&rng, 20);
        uint8_t byte = (uint8_t)roll(&rng, 256);
        struct store_peek peek = {0};

        if (roll(&rng, 200) == 0) {
            store_edit_drop(begin(&r));
            store_edit_end(&r.edit);
            memset(model, 0, len);
            len = 0;
            continue;
        }
        if (roll(&rng, 10) == 0 && store_peek(r.store, r.local, &r.key, r.now, true, &peek) != PEEK_BLOB)
            peek.blob = NULL;
        assert_int_equal(write_byte(&r, offset, byte, n), STORE_OK);
        blob_unpin(&peek.blob);
        memset(model + offset, byte, n);
        len = offset + n > len ? offset + n : len;
        assert_int_equal(store_edit_value(begin(&r)).len, len);
        assert_true(memcmp(store_edit_value(&r.edit).data, model, len) == 0);
        store_edit_end(&r.edit);
    }
    free(model);
    rig_free(&r);
}

/* With so many keys, every slot of a bucket is used. The last one has its bit in another place. */
static void a_value_is_fetched_only_from_its_last_write_on(void **state)
{
    enum { KEYS = 2000 };
    struct rig r = rig_new(64 * MIB, "lru");
    struct store_peek peek;

    (void)state;
    for (uint32_t number = 0; number < KEYS; number++) {
        r.key = store_key(r.store, (struct slice){(const uint8_t *)&number, sizeof number});
        assert_int_equal(write_byte(&r, 0, 'a', 10), STORE_OK);
        store_peek(r.store, r.local, &r.key, r.now, true, &peek);
        assert_false(peek.fetched);
        store_peek(r.store, r.local, &r.key, r.now, true, &peek);
        assert_true(peek.fetched);
        assert_int_equal(write_byte(&r, 0, 'b', 10), STORE_OK);
        store_peek(r.store, r.local, &r.key, r.now, true, &peek);
        assert_false(peek.fetched);
    }
    rig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(flags_expiry_and_the_rest_of_the_value_stay),
        cmocka_unit_test(a_missing_or_hidden_value_counts_as_empty),
        cmocka_unit_test(a_value_of_the_same_length_stays_where_it_is),
        cmocka_unit_test(a_value_up_to_its_first_length_stays_where_it_is),
        cmocka_unit_test(readers_of_a_large_value_keep_the_old_bytes),
        cmocka_unit_test(growing_in_small_steps_copies_rarely),
        cmocka_unit_test(a_value_that_grows_in_the_log_is_copied_rarely),
        cmocka_unit_test(a_large_value_grows_into_the_rounding_of_its_blob),
        cmocka_unit_test(a_large_value_that_grows_evicts_only_others),
        cmocka_unit_test(a_value_that_outgrows_the_log_leaves_it_despite_room_behind_it),
        cmocka_unit_test(a_refusal_changes_nothing),
        cmocka_unit_test(observers_are_told_about_each_write),
        cmocka_unit_test(random_writes_agree_with_an_array),
        cmocka_unit_test(a_value_is_fetched_only_from_its_last_write_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
