/* test_hits_write_nothing.c - a hit must not write to any memory that other workers read.
 *
 * For this reason, several workers can serve the same keys without slowing each other down. The test
 * reads keys that were read before. Meanwhile, the index, the log and its tables are write-protected, so
 * a write would end this program. All locks of the shards are taken, so a read that needs one would wait
 * forever. The remaining data of the shards must be the same afterwards. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include <cmocka.h>

#include "server/store/store_inside.h"

enum { KEYS = 5000, MIB = 1 << 20, WORKERS = 4, A_MINUTE = 60 };

static const instant now = {.ms = 1000000000};

static struct key key_of(struct store *store, unsigned k, char text[32])
{
    int len = snprintf(text, 32, "key:%u", k);

    return store_key(store, (struct slice){(uint8_t *)text, (size_t)len});
}

static void fill(struct store *store, struct store_local *local)
{
    char text[32];

    for (unsigned k = 0; k < KEYS; k++) {
        struct key key = key_of(store, k, text);
        struct store_edit edit;

        store_edit_begin(store, local, &key, now, &edit);
        assert_int_equal(store_edit_put(&edit, &(struct store_value){.head = {(uint8_t *)key.data, key.len}}),
                         STORE_OK);
        store_edit_end(&edit);
    }
}

static void read_all(struct store *store, struct store_local *local)
{
    char text[32];

    for (unsigned k = 0; k < KEYS; k++) {
        struct key key = key_of(store, k, text);
        struct store_peek peek;

        assert_int_equal(store_peek(store, local, &key, now, true, &peek), PEEK_HIT);
        assert_memory_equal(peek.value, key.data, key.len);
        assert_true(store_peek_ok(&peek));
    }
}

static void protect(void *from, size_t bytes, int how)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);

    assert_int_equal(mprotect(from, (bytes + page - 1) / page * page, how), 0);
}

static void protect_shard(struct shard *s, int how)
{
    struct segment_log *log = &s->log;
    uint64_t shape = atomic_load(&s->index.shape);

    protect(s->index.buckets, shape_buckets(shape) * sizeof(struct bucket), how);
    protect(s->index.overflow, s->index.overflow_used * sizeof(struct bucket), how);
    protect(log->arena + log->segment_bytes, (size_t)(log->fresh - 1) * log->segment_bytes, how);
    protect(log->segments, log->fresh * sizeof *log->segments, how);
    protect(log->bases, log->fresh * sizeof *log->bases, how);
}

static void test_hits(void **state)
{
    struct store_config config = {.memory_max = 64 * MIB,
                                  .item_max = MIB,
                                  .workers = WORKERS,
                                  .seed = 7,
                                  .scope = EVICT_ALLKEYS,
                                  .policy = evict_type_find("adaptive")};
    char err[200] = "";
    struct store *store = store_new(&config, err, sizeof err), store_before;
    struct store_local *one, *other;
    struct shard *before;

    (void)state;
    assert_string_equal(err, "");
    one = store_local_new(store);
    other = store_local_new(store);
    fill(store, one);
    for (unsigned i = 0; i < EVICT_HITS_MAX + 1; i++)
        read_all(store, one); /* the hit bits have now reached their maximum */
    before = malloc(store->shards_len * sizeof *before);
    assert_non_null(before);

    alarm(A_MINUTE);
    for (unsigned i = 0; i < store->shards_len; i++) {
        pthread_mutex_lock(&store->shards[i].lock);
        protect_shard(&store->shards[i], PROT_READ);
    }
    memcpy(before, store->shards, store->shards_len * sizeof *before);
    memcpy(&store_before, store, sizeof *store);
    for (unsigned i = 0; i < 3; i++) {
        read_all(store, one);
        read_all(store, other);
    }
    assert_memory_equal(&store_before, store, sizeof *store);
    assert_memory_equal(before, store->shards, store->shards_len * sizeof *before);
    for (unsigned i = 0; i < store->shards_len; i++) {
        protect_shard(&store->shards[i], PROT_READ | PROT_WRITE);
        pthread_mutex_unlock(&store->shards[i].lock);
    }
    alarm(0);

    free(before);
    store_local_free(&one);
    store_local_free(&other);
    store_free(&store);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_hits)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
