/* test_hot_blob.c - readers pin a large value without the lock, and it never changes while they have it. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "server/store/store.h"

enum { VALUE_BYTES = 40000, WRITES = 20000, READERS = 2 };

static const instant now = {1700000000000};
static struct store *store;
static struct store_local *writer;
static struct key key;
static _Atomic bool is_over;
static _Atomic unsigned torn;

static int set_up(void **state)
{
    struct store_config config = {.memory_max = 64 << 20,
                                  .item_max = 1 << 20,
                                  .shards = 1,
                                  .workers = 1,
                                  .segment_bytes = 256 * 1024,
                                  .scope = EVICT_ALLKEYS,
                                  .policy = evict_type_find("clock")};
    char err[200];

    (void)state;
    assert_non_null(store = store_new(&config, err, sizeof err));
    assert_non_null(writer = store_local_new(store));
    key = store_key(store, slice_of("image"));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    store_local_free(&writer);
    store_free(&store);
    return blob_bytes_total() != 0;
}

/* Replaces the value, overwrites it in place, or deletes it. */
static void change(unsigned number)
{
    static uint8_t bytes[VALUE_BYTES];
    struct store_value value = {.head = {memset(bytes, (int)number, sizeof bytes), sizeof bytes}};
    struct store_edit edit;

    store_edit_begin(store, writer, &key, now, &edit);
    if (number % 5 < 2)
        assert_int_equal(store_edit_put(&edit, &value), STORE_OK);
    else if (number % 5 < 4)
        assert_int_equal(store_edit_write(&edit, 0, value.head), STORE_OK);
    else
        store_edit_drop(&edit);
    store_edit_end(&edit);
}

static void a_read_does_not_wait_for_the_shard(void **state)
{
    struct key other = store_key(store, slice_of("other"));
    struct store_local *reader = store_local_new(store);
    struct store_peek peek;
    struct store_edit edit;

    (void)state;
    change(0);
    store_edit_begin(store, writer, &other, now, &edit);
    alarm(60); /* ends a deadlock */
    assert_int_equal(store_peek(store, reader, &key, now, true, &peek), PEEK_BLOB);
    alarm(0);
    store_edit_end(&edit);
    blob_unpin(&peek.blob);
    store_local_free(&reader);
}

static void *keep_reading(void *unused)
{
    struct store_local *reader = store_local_new(store);
    struct store_peek peek;

    while (!is_over) {
        if (store_peek(store, reader, &key, now, true, &peek) != PEEK_BLOB)
            continue;
        if (peek.len != VALUE_BYTES || peek.value[0] != peek.value[VALUE_BYTES / 2])
            torn++;
        blob_unpin(&peek.blob);
    }
    store_local_free(&reader);
    return unused;
}

static void a_pinned_value_is_whole(void **state)
{
    pthread_t readers[READERS];

    (void)state;
    for (unsigned i = 0; i < READERS; i++)
        assert_int_equal(pthread_create(&readers[i], NULL, keep_reading, NULL), 0);
    for (unsigned i = 0; i < WRITES; i++) {
        change(i);
        if (i % 200 == 0)
            store_flush(store);
    }
    is_over = true;
    for (unsigned i = 0; i < READERS; i++)
        pthread_join(readers[i], NULL);
    assert_int_equal(torn, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_read_does_not_wait_for_the_shard, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_pinned_value_is_whole, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
