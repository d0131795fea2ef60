/* test_new_keys.c - a full store keeps the keys that a request or a job has just written. */
#include <stdio.h>

#include "server/evict/evict.h"
#include "server/store/eviction/own_writes.h"
#include "tests/unit/support/store_rig.h"

/* About FITS values of VALUE bytes fit into the store. The numbers of keys begin at OLD, NEW and OTHER. */
enum { MIB = 1 << 20, VALUE = 2000, FITS = 3500, OLD = 0, NEW = 100000, OTHER = 200000 };

static struct rig rig_new(const struct evict_type *policy, enum evict_scope scope)
{
    struct store_config config = {.memory_max = 8 * MIB,
                                  .item_max = 64 * MIB,
                                  .shards = 1,
                                  .workers = 1,
                                  .scope = scope,
                                  .policy = policy,
                                  .seed = 7};

    return rig_open(&config);
}

static struct key key_of(struct rig *r, char text[16], uint32_t k)
{
    return store_key(r->store, (struct slice){(uint8_t *)text, (size_t)snprintf(text, 16, "%u", k)});
}

/* Newer keys expire sooner, so volatile-ttl chooses them first, too. */
static void put(struct rig *r, struct store_local *by, uint32_t k, size_t size)
{
    static const uint8_t bytes[4 * MIB];
    struct store_value v = {.head = {bytes, size}, .expires = {r->now.ms + 10000000 - k}};
    char text[16];
    struct key key = key_of(r, text, k);
    struct store_edit e;

    store_edit_begin(r->store, by, &key, r->now, &e);
    assert_int_equal(store_edit_put(&e, &v), STORE_OK);
    store_edit_end(&e);
}

static void put_all(struct rig *r, struct store_local *by, uint32_t first, uint32_t count)
{
    for (uint32_t k = first; k < first + count; k++)
        put(r, by, k, VALUE);
}

static bool look(struct rig *r, uint32_t k, bool is_read)
{
    char text[16];
    struct key key = key_of(r, text, k);
    struct store_peek peek;

    return store_look(r->store, r->local, &key, r->now, is_read, &peek) != PEEK_MISS;
}

static uint32_t count_of(struct rig *r, uint32_t first, uint32_t count)
{
    uint32_t there = 0;

    for (uint32_t k = first; k < first + count; k++)
        there += look(r, k, false);
    return there;
}

/* Reads the keys like an application that fills the cache after a miss. */
static void read_all(struct rig *r, uint32_t first, uint32_t count)
{
    for (uint32_t k = first; k < first + count; k++)
        if (!look(r, k, true))
            put(r, r->local, k, VALUE);
}

/* Each key is read often enough for the main queue. */
static struct rig rig_full(const struct evict_type *policy, enum evict_scope scope)
{
    struct rig r = rig_new(policy, scope);

    for (uint32_t first = OLD; first < OLD + FITS * 3 / 2; first += 50)
        read_all(&r, first, 200);
    return r;
}

static void miss_all(struct rig *r, uint32_t first, uint32_t count)
{
    for (uint32_t k = first; k < first + count; k++)
        assert_false(look(r, k, true));
}

static void tick(struct rig *r)
{
    while (store_tick(r->store, 0, r->now, 1000))
        ;
}

static void for_each_policy(void (*play)(struct rig *r))
{
    const struct evict_type *policy;

    for (size_t i = 0; (policy = evict_type_at(i)) != NULL; i++) {
        struct rig r = rig_full(policy, strcmp(policy->name, "ttl") == 0 ? EVICT_VOLATILE : EVICT_ALLKEYS);

        play(&r);
        rig_free(&r);
    }
}

/* ---- the writes of one request ---- */

static void play_long_request(struct rig *r)
{
    struct store_local *other = store_local_new(r->store);

    miss_all(r, NEW, FITS / 2);
    own_writes_begin(r->local);
    put_all(r, r->local, NEW, FITS / 2);
    put_all(r, other, OTHER, FITS);
    put_all(r, r->local, NEW, 100); /* spared items can be overwritten */
    tick(r);
    store_check(r->store);
    assert_int_equal(count_of(r, NEW, FITS / 2), FITS / 2);
    own_writes_end(r->local);
    tick(r);
    store_set_memory_max(r->store, 0);
    tick(r);
    assert_in_range(count_of(r, NEW, FITS / 2), 0, FITS / 4); /* now they can be evicted */
    store_local_free(&other);
}

static void the_writes_of_a_request_stay_until_it_ends(void **state)
{
    (void)state;
    for_each_policy(play_long_request);
}

static void play_too_long_request(struct rig *r)
{
    own_writes_begin(r->local);
    put_all(r, r->local, NEW, 2 * FITS);
    own_writes_end(r->local);
    assert_in_range(count_of(r, NEW, 2 * FITS), FITS * 3 / 4, FITS * 5 / 4);
}

static void a_request_may_write_more_than_fits(void **state)
{
    (void)state;
    for_each_policy(play_too_long_request);
}

static void play_change_of_policy(struct rig *r)
{
    own_writes_begin(r->local);
    put_all(r, r->local, NEW, FITS / 2);
    assert_true(store_set_policy(r->store, EVICT_ALLKEYS, evict_type_find(roll(r, 2) ? "lru" : "s3fifo")));
    store_check(r->store);
    own_writes_end(r->local);
    put_all(r, r->local, OTHER, FITS);
    store_check(r->store);
    own_writes_begin(r->local);
    put_all(r, r->local, NEW, FITS / 2);
    store_flush(r->store);
    own_writes_end(r->local);
    assert_int_equal(count_of(r, NEW, FITS / 2), 0);
}

static void spared_items_follow_a_new_policy_and_a_flush(void **state)
{
    (void)state;
    for_each_policy(play_change_of_policy);
}

static void play_large_values(struct rig *r)
{
    for (uint32_t k = NEW; k < NEW + 5; k++) {
        miss_all(r, k, 1);
        put(r, r->local, k, 2 * MIB);
        assert_true(look(r, k, false));
    }
}

static void a_large_value_is_not_evicted_for_itself(void **state)
{
    (void)state;
    for_each_policy(play_large_values);
}

/* ---- jobs that warm the cache ---- */

static const char *const with_small_queue[] = {"s3fifo", "clock2q", "adaptive"};

static void a_job_can_warm_a_full_cache(void **state)
{
    (void)state;
    for (unsigned i = 0; i < sizeof with_small_queue / sizeof *with_small_queue; i++) {
        struct rig r = rig_full(evict_type_find(with_small_queue[i]), EVICT_ALLKEYS);

        for (uint32_t k = OLD; k < OLD + FITS * 3 / 2; k++) /* the old keys were in use until now */
            for (unsigned n = 0; n < 3 && look(&r, k, false); n++)
                look(&r, k, true);
        put_all(&r, r.local, NEW, FITS * 2 / 5);
        assert_int_equal(count_of(&r, NEW, FITS * 2 / 5), FITS * 2 / 5);
        rig_free(&r);
    }
}

static void a_scan_does_not_count_as_warming(void **state)
{
    (void)state;
    for (unsigned i = 0; i < sizeof with_small_queue / sizeof *with_small_queue; i++) {
        struct rig r = rig_full(evict_type_find(with_small_queue[i]), EVICT_ALLKEYS);

        read_all(&r, NEW, 2 * FITS);
        assert_in_range(count_of(&r, OLD, FITS * 2), FITS * 4 / 5, FITS);
        rig_free(&r);
    }
}

static void endless_writes_that_nobody_reads_do_not_keep_their_room(void **state)
{
    enum { POPULAR = FITS * 3 / 4, ROUNDS = 6 };

    (void)state;
    for (unsigned i = 0; i < sizeof with_small_queue / sizeof *with_small_queue; i++) {
        struct rig r = rig_full(evict_type_find(with_small_queue[i]), EVICT_ALLKEYS);
        uint32_t junk = OTHER;

        for (uint32_t n = 0; n < ROUNDS * POPULAR; n++) {
            read_all(&r, NEW + roll(&r, POPULAR), 1);
            put(&r, r.local, junk++, VALUE);
            put(&r, r.local, junk++, VALUE);
            read_all(&r, NEW + roll(&r, POPULAR), 1);
        }
        assert_in_range(count_of(&r, NEW, POPULAR), POPULAR * 9 / 10, POPULAR);
        rig_free(&r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_writes_of_a_request_stay_until_it_ends),
        cmocka_unit_test(a_request_may_write_more_than_fits),
        cmocka_unit_test(spared_items_follow_a_new_policy_and_a_flush),
        cmocka_unit_test(a_large_value_is_not_evicted_for_itself),
        cmocka_unit_test(a_job_can_warm_a_full_cache),
        cmocka_unit_test(a_scan_does_not_count_as_warming),
        cmocka_unit_test(endless_writes_that_nobody_reads_do_not_keep_their_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
