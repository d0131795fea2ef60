/* test_adaptive.c - a full store with allkeys-adaptive has few misses where S3-FIFO or LRU have many.
 *
 * Each workload counts the misses of an application, which are its database queries. test_models.c checks the
 * exact rules of the policy. */
#include <math.h>
#include <stdio.h>

#include "server/evict/evict.h"
#include "tests/unit/support/store_rig.h"

/* About FITS values of VALUE bytes fit into the store. Rows are numbered from 1, all other keys from OTHER.
 */
enum { MIB = 1 << 20, VALUE = 1000, HUGE_VALUE = 4 * MIB, FITS = 7000, ROWS = 60000, OTHER = 1000000 };

typedef uint32_t workload(struct rig *r);

static struct key key_of(struct rig *r, char text[16], uint32_t k)
{
    return store_key(r->store, (struct slice){(uint8_t *)text, (size_t)snprintf(text, 16, "%u", k)});
}

/* A size of 0 deletes the key. */
static void put(struct rig *r, uint32_t k, size_t size)
{
    static const uint8_t bytes[HUGE_VALUE];
    char text[16];
    struct key key = key_of(r, text, k);
    struct store_edit e;

    store_edit_begin(r->store, r->local, &key, r->now, &e);
    if (size == 0)
        store_edit_drop(&e);
    else
        assert_int_equal(store_edit_put(&e, &(struct store_value){.head = {bytes, size}}), STORE_OK);
    store_edit_end(&e);
}

static bool misses(struct rig *r, uint32_t k)
{
    char text[16];
    struct key key = key_of(r, text, k);
    struct store_peek peek;

    return store_look(r->store, r->local, &key, r->now, true, &peek) == PEEK_MISS;
}

/* Reads a key, and stores it after a miss. Returns true after a miss. */
static bool load(struct rig *r, uint32_t k, size_t size)
{
    if (!misses(r, k))
        return false;
    put(r, k, size);
    return true;
}

/* Returns a row, by Zipf's law. */
static uint32_t any_row(struct rig *r)
{
    return (uint32_t)pow(ROWS, roll(r, 1 << 30) / (double)(1 << 30));
}

static uint32_t play(workload *w, const char *policy)
{
    struct store_config config = {.memory_max = 8 * MIB,
                                  .item_max = 2 * HUGE_VALUE,
                                  .shards = 1,
                                  .workers = 1,
                                  .scope = EVICT_ALLKEYS,
                                  .policy = evict_type_find(policy),
                                  .seed = 7};
    struct rig r = rig_open(&config);
    uint32_t missed = w(&r);

    rig_free(&r);
    return missed;
}

/* adaptive may have at most so many percent of the misses of the other policy. */
static void expect_at_most(workload *w, unsigned percent, const char *other)
{
    uint32_t ours = play(w, "adaptive"), theirs = play(w, other);

    print_message("misses: adaptive %u, %s %u\n", ours, other, theirs);
    assert_in_range(ours, 1, theirs * percent / 100);
}

/* ---- the small queue ---- */

/* Each release has its own keys, which fill half of the store. Returns the misses of the last one. */
static uint32_t deploy(struct rig *r, uint32_t releases)
{
    uint32_t missed = 0;

    for (uint32_t release = 0; release < releases; release++) {
        missed = 0;
        for (uint32_t i = 0; i < 4 * FITS; i++)
            missed += load(r, release * FITS + (uint32_t)(FITS * .55 * pow(roll(r, 100000) / 1e5, 3)), VALUE);
    }
    return missed;
}

static uint32_t first_deploy_when_full(struct rig *r)
{
    return deploy(r, 3);
}

static uint32_t later_deploy(struct rig *r)
{
    return deploy(r, 5);
}

static void keys_miss_only_once_after_a_deploy(void **state)
{
    (void)state;
    expect_at_most(first_deploy_when_full, 115, "lru");
    expect_at_most(later_deploy, 103, "lru");
}

/* Jobs store results, which are read once, `delay` jobs later. Nothing is stored after a miss. */
static uint32_t lost_results(struct rig *r, uint32_t delay)
{
    enum { JOBS = 20000, COUNTED = 5000 };
    uint32_t lost = 0;

    for (uint32_t job = 0; job < JOBS; job++) {
        for (unsigned i = 0; i < 10; i++)
            load(r, any_row(r), VALUE);
        put(r, OTHER + job, VALUE);
        lost += misses(r, OTHER + job - delay) && job >= JOBS - COUNTED;
    }
    return lost * 100 / COUNTED;
}

static uint32_t percent_lost_soon(struct rig *r)
{
    return lost_results(r, FITS / 20);
}

static uint32_t percent_lost_late(struct rig *r)
{
    return lost_results(r, FITS / 8);
}

static void misses_without_a_store_make_room_for_new_keys(void **state)
{
    (void)state;
    assert_in_range(play(percent_lost_soon, "s3fifo"), 90, 100);
    assert_in_range(play(percent_lost_soon, "adaptive"), 0, 15);
    assert_in_range(play(percent_lost_late, "adaptive"), 0, 30);
}

/* Returns the misses of the ordinary traffic that follows a deploy. */
static uint32_t rows_after_a_deploy(struct rig *r)
{
    uint32_t missed = 0;

    deploy(r, 5);
    for (uint32_t i = 0; i < 40 * FITS; i++)
        missed += load(r, OTHER + any_row(r), VALUE) && i >= 20 * FITS;
    return missed;
}

static void the_small_queue_shrinks_again(void **state)
{
    (void)state;
    expect_at_most(rows_after_a_deploy, 102, "s3fifo");
}

/* ---- one hit ---- */

static uint32_t lost_sessions(struct rig *r)
{
    uint32_t lost = 0;

    for (uint32_t stored = 0; stored < 8 * FITS;)
        stored += load(r, any_row(r), VALUE);
    for (uint32_t k = OTHER; k < OTHER + 100; k++) {
        put(r, k, VALUE);
        assert_false(misses(r, k));
    }
    for (uint32_t stored = 0; stored < FITS / 3;)
        stored += load(r, any_row(r), VALUE);
    for (uint32_t k = OTHER; k < OTHER + 100; k++)
        lost += misses(r, k);
    return lost;
}

static void sessions_that_were_read_once_stay(void **state)
{
    (void)state;
    assert_in_range(play(lost_sessions, "s3fifo"), 90, 100);
    assert_in_range(play(lost_sessions, "adaptive"), 0, 10);
}

static uint32_t rows_that_are_read_back(struct rig *r)
{
    uint32_t missed = 0;

    for (uint32_t i = 0; i < 40 * FITS; i++) {
        uint32_t k = any_row(r);

        if (load(r, k, VALUE))
            missed += !misses(r, k) && i >= 20 * FITS;
    }
    return missed;
}

static void a_hit_that_every_key_gets_does_not_count(void **state)
{
    (void)state;
    expect_at_most(rows_that_are_read_back, 102, "s3fifo");
}

/* ---- sizes ---- */

static uint32_t rows_of_mixed_sizes(struct rig *r)
{
    static const uint32_t sizes[] = {50, 50, 100, 100, 300, 300, VALUE, 12 * VALUE};
    uint32_t missed = 0;

    for (uint32_t i = 0; i < 40 * FITS; i++) {
        uint32_t k = any_row(r);

        missed += load(r, k, sizes[k % 8]) && i >= 20 * FITS;
    }
    return missed;
}

static void small_values_stay_longer(void **state)
{
    (void)state;
    expect_at_most(rows_of_mixed_sizes, 70, "s3fifo");
}

static uint32_t rows_among_small_keys_that_never_return(struct rig *r)
{
    uint32_t missed = 0;

    for (uint32_t i = 0; i < 40 * FITS; i++) {
        missed += load(r, any_row(r), 2 * VALUE) && i >= 20 * FITS;
        load(r, OTHER + i, 100);
    }
    return missed;
}

static void small_values_that_nobody_reads_do_not_stay(void **state)
{
    (void)state;
    expect_at_most(rows_among_small_keys_that_never_return, 104, "s3fifo");
}

static uint32_t rows_beside_a_huge_value(struct rig *r)
{
    uint32_t missed = 0;

    for (uint32_t i = 0; i < 40 * FITS; i++) {
        missed += load(r, any_row(r), VALUE) && i >= 20 * FITS;
        if (i % 50 == 0)
            load(r, OTHER, HUGE_VALUE);
    }
    return missed;
}

/* Compared with this value, all rows are tiny. They must still earn their place in the main queue. */
static void one_huge_value_does_not_spoil_the_ranks(void **state)
{
    (void)state;
    expect_at_most(rows_beside_a_huge_value, 102, "s3fifo");
}

/* ---- deletes ---- */

static uint32_t popular_key_is_lost_after_a_delete(struct rig *r)
{
    for (unsigned i = 0; i < 4; i++)
        load(r, 1, VALUE);
    for (uint32_t k = OTHER; k < OTHER + 2 * FITS; k++)
        load(r, k, VALUE);
    assert_false(misses(r, 1));
    put(r, 1, 0);
    assert_true(load(r, 1, VALUE));
    for (uint32_t k = 2 * OTHER; k < 2 * OTHER + 2 * FITS; k++)
        load(r, k, VALUE);
    return misses(r, 1);
}

static void a_deleted_key_returns_to_the_main_queue(void **state)
{
    (void)state;
    assert_true(play(popular_key_is_lost_after_a_delete, "s3fifo"));
    assert_false(play(popular_key_is_lost_after_a_delete, "adaptive"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_miss_only_once_after_a_deploy),
        cmocka_unit_test(misses_without_a_store_make_room_for_new_keys),
        cmocka_unit_test(the_small_queue_shrinks_again),
        cmocka_unit_test(sessions_that_were_read_once_stay),
        cmocka_unit_test(a_hit_that_every_key_gets_does_not_count),
        cmocka_unit_test(small_values_stay_longer),
        cmocka_unit_test(small_values_that_nobody_reads_do_not_stay),
        cmocka_unit_test(one_huge_value_does_not_spoil_the_ranks),
        cmocka_unit_test(a_deleted_key_returns_to_the_main_queue),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
