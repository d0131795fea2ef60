/* test_shadow.c - compares shadows with complete simulations, and auto with the best of its candidates.
 *
 * Some tests use public traces. test_traces.c says where they must be. */
#include "tests/unit/support/traces.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

enum { KEYS = 3000, REQUESTS = 60000 };

static uint64_t rng = 88172645463325252u;

static uint32_t roll(uint32_t sides)
{
    rng ^= rng << 13;
    rng ^= rng >> 7;
    rng ^= rng << 17;
    return (uint32_t)(((rng >> 32) * sides) >> 32);
}

static uint64_t salt; /* each value gives another sample */

static uint64_t hash_of(uint32_t key)
{
    uint64_t x = (key + salt + 1) * UINT64_C(0x9E3779B97F4A7C15);

    x = (x ^ x >> 32) * UINT64_C(0xD6E8FEB86659FD93);
    x = (x ^ x >> 29) * UINT64_C(0xBF58476D1CE4E5B9);
    return x ^ x >> 32;
}

static struct trace *open_trace(const char *name, enum trace_format format)
{
    const char *dir = getenv("CORRAL_TRACES");
    char path[4096];

    snprintf(path, sizeof(path), "%s/%s", dir != NULL ? dir : "../shared/traces", name);
    if (access(path, R_OK) != 0) {
        print_message("no %s: set CORRAL_TRACES to where the traces are\n", path);
        return NULL;
    }
    return trace_read(path, format);
}

/* Returns mostly popular keys, and sometimes a part of a scan. */
static uint32_t next_key(unsigned i)
{
    if (i % 10000 < 1500)
        return 1 + i % KEYS;
    return 1 + (uint32_t)((uint64_t)roll(KEYS) * roll(KEYS) / KEYS * roll(KEYS) / KEYS);
}

static uint32_t weight_of(uint32_t key, unsigned i)
{
    return 1 + key % 5 + (i / 20000) % 2; /* sometimes a key is overwritten with another weight */
}

/* Sends a request to the real cache, and reports the result to the shadows. */
static bool ask(struct replay *real, struct shadows *all, uint32_t key, uint32_t weight)
{
    struct shadow_item item = {.hash = hash_of(key), .weight = weight};
    bool hit = replay_get(real, key, weight);

    shadows_count_reads(all, 1);
    if (hit) {
        shadows_hit(all, &item, 0);
        return true;
    }
    shadows_missed(all, &item, 0);
    if (replay_holds(real, key))
        shadows_stored(all, &item, 0);
    return false;
}

static void drop(struct replay *real, struct shadows *all, uint32_t key)
{
    (void)replay_drop(real, key);
    shadows_dropped(all, hash_of(key));
}

/* The shadows of a small cache see all keys. So they must be exact, no matter which policy the real cache
 * has. */
static void shadows_of_small_caches_see_all_keys(void **state)
{
    static uint64_t hashes[KEYS + 1];
    const struct evict_type *type;

    (void)state;
    for (uint32_t key = 1; key <= KEYS; key++)
        hashes[key] = hash_of(key);
    for (size_t i = 0; (type = evict_type_at(i)) != NULL; i++) {
        struct shadow_kind kind = {type, SHADOW_EVICTS_ALL, 1};
        struct shadows *all = shadows_new(&kind, 1, 2000, 1);
        struct replay *real = replay_new(evict_type_find("clock"), 700, KEYS, 1, REPLAY_WEIGHTS);
        struct replay *whole = replay_new(type, 500, KEYS, 1, REPLAY_WEIGHTS);
        struct shadow_stats f;
        unsigned misses = 0;

        replay_set_hashes(real, hashes);
        replay_set_hashes(whole, hashes);
        shadows_set_capacity(all, 0, 500);
        for (unsigned r = 0; r < REQUESTS; r++) {
            uint32_t key = next_key(r), weight = weight_of(key, r);
            if (r % 97 == 0) {
                drop(real, all, key);
                (void)replay_drop(whole, key);
            }
            (void)ask(real, all, key, weight);
            misses += !replay_get(whole, key, weight);
            if (r % 5000 == 0)
                shadows_check(all);
        }
        shadows_stats(all, 0, &f);
        assert_true(shadows_rate(all) == 1 && f.reads == REQUESTS && f.error == 0);
        if (strcmp(type->name, "random") == 0)
            assert_true(fabs(f.misses - misses) < REQUESTS / 100.);
        else if (f.misses != misses)
            fail_msg("%s: the shadow misses %.0f, the whole %u", type->name, f.misses, misses);
        replay_free(&real);
        replay_free(&whole);
        shadows_free(&all);
    }
}

static const struct {
    const char *policy;
    double scale;
} said[] = {{"lru", 1}, {"s3fifo", 1}, {"arc", 1}, {"sieve", 1}, {"lru", .5}, {"lru", 2}};
enum { SAID = sizeof(said) / sizeof(said[0]) };

/* Returns how many hit ratios are wrong by more than the reported error. */
static unsigned count_wrong(const struct trace *t, uint64_t capacity, const double exact[SAID], double max)
{
    struct shadow_kind kinds[SAID];
    unsigned wrong = 0;

    for (unsigned k = 0; k < SAID; k++)
        kinds[k] = (struct shadow_kind){evict_type_find(said[k].policy), SHADOW_EVICTS_ALL, said[k].scale};
    struct shadows *all = shadows_new(kinds, SAID, 2048, 1);
    struct replay *real = replay_new(kinds[0].type, capacity, t->unique, 1, 0);
    for (unsigned k = 0; k < SAID; k++)
        shadows_set_capacity(all, k, capacity);
    for (size_t r = 0; r < t->requests; r++)
        (void)ask(real, all, t->keys[r], 1);
    shadows_check(all);
    for (unsigned k = 0; k < SAID; k++) {
        struct shadow_stats f;
        shadows_stats(all, k, &f);
        print_message("%-6s x%-3g R=1/%-2.0f said %.4f +- %.4f, is %.4f\n", said[k].policy, said[k].scale,
                      1 / shadows_rate(all), f.hit_ratio, f.error, exact[k]);
        assert_true(shadows_rate(all) < 1 && f.error > 0 && f.error < .05);
        assert_true(fabs(f.hit_ratio - exact[k]) < max);
        wrong += fabs(f.hit_ratio - exact[k]) > f.error;
    }
    replay_free(&real);
    shadows_free(&all);
    return wrong;
}

/* In six of seven samples, the hit ratios must be correct within the reported error. Block traces with
 * loops are worse: if a cache is slightly too small for a loop, it has many more misses, and so does its
 * shadow. */
static void estimates_are_within_their_error(void **state)
{
    enum { SAMPLES = 3 };
    static const struct {
        const char *name;
        enum trace_format format;
        uint64_t capacity;
        double max; /* highest acceptable error of a hit ratio */
        bool counts;
    } cells[] = {{"scarab_recs.txt.zst", TRACE_KEYS, 25836, .015, true},
                 {"arc_oltp.txt.zst", TRACE_KEYS, 18688, .015, true},
                 {"cloudphysics_w92.tr.zst", TRACE_TIME_KEY_SIZE, 4897, .05, false}};
    unsigned wrong = 0, all = 0;

    (void)state;
    for (unsigned c = 0; c < sizeof(cells) / sizeof(cells[0]); c++) {
        struct trace *t = open_trace(cells[c].name, cells[c].format);
        double exact[SAID];
        if (t == NULL)
            skip();
        for (unsigned k = 0; k < SAID; k++)
            exact[k] = 1 - replay_miss_ratio(t, evict_type_find(said[k].policy),
                                             (uint64_t)((double)cells[c].capacity * said[k].scale), false);
        for (unsigned sample = 1; sample <= SAMPLES; sample++) {
            salt = sample * UINT64_C(1000003);
            unsigned here = count_wrong(t, cells[c].capacity, exact, cells[c].max);
            wrong += cells[c].counts ? here : 0;
            all += cells[c].counts ? (unsigned)SAID : 0;
        }
        trace_free(&t);
    }
    salt = 0;
    print_message("%u of %u outside the error said\n", wrong, all);
    assert_true(wrong * 6 <= all); /* if one sample is bad, all its hit ratios are wrong together */
}

/* The sample depends on the number of items. So the memory and the rate do, too. */
static void the_number_of_sampled_keys_is_limited(void **state)
{
    enum { MANY = 400000, ITEMS = 256 };
    struct shadow_kind kinds[] = {{evict_type_find("lru"), SHADOW_EVICTS_ALL, 1},
                                  {evict_type_find("s3fifo"), SHADOW_EVICTS_ALL, 1},
                                  {evict_type_find("s3fifo"), SHADOW_EVICTS_ALL, 4}};
    struct shadows *all = shadows_new(kinds, 3, ITEMS, 1);
    struct shadow_stats f;
    uint64_t bytes = shadows_bytes(all);

    (void)state;
    for (unsigned i = 0; i < 3; i++)
        shadows_set_capacity(all, i, 100000);
    for (unsigned i = 0; i < MANY; i++) {
        struct shadow_item item = {.hash = hash_of(i), .weight = 1};
        shadows_missed(all, &item, 0);
        shadows_stored(all, &item, 0);
        if (i % 20000 == 0)
            shadows_check(all);
        for (unsigned k = 0; k < 2; k++)
            assert_true(shadows_items(all, k) <= ITEMS + 1);
        assert_true(shadows_items(all, 2) <= 4 * (ITEMS + 1));
    }
    shadows_stats(all, 0, &f);
    assert_true(f.full && f.items > ITEMS / 4);
    assert_true(fabs(shadows_rate(all) * 100000 - (double)f.items) < 2);
    assert_true(shadows_bytes(all) < 2 * bytes + 65536);
    /* If the cache is smaller, a larger part of its keys can be in the sample. */
    double rate = shadows_rate(all);
    for (unsigned i = 0; i < 3; i++)
        shadows_set_capacity(all, i, 1000);
    for (unsigned i = 0; i < 20; i++)
        shadows_age(all, .5);
    assert_true(shadows_rate(all) > rate);
    shadows_check(all);
    shadows_free(&all);
}

/* A policy needs some memory even when it remembers nothing. This memory must not be scaled up to the
 * size of a large cache. */
static double overhead_at(const char *policy, uint32_t items)
{
    struct shadow_kind kind = {evict_type_find(policy), SHADOW_EVICTS_ALL, 1};
    struct shadows *all = shadows_new(&kind, 1, 2 * items, 1);
    double overhead;

    assert_non_null(all);
    shadows_set_capacity(all, 0, (uint64_t)items * 540);
    for (uint32_t key = 1; key <= 10 * items; key++) {
        struct shadow_item item = {.hash = hash_of(key), .weight = 540};

        shadows_missed(all, &item, 0);
        shadows_stored(all, &item, 0);
    }
    overhead = shadows_overhead(all, 0);
    shadows_free(&all);
    return overhead;
}

static void small_shadows_show_the_overhead_of_a_policy(void **state)
{
    static const char *const names[] = {"s3fifo", "adaptive", "arc", "twoq", "wtinylfu", "lru", "sieve"};

    (void)state;
    for (unsigned i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        double small = overhead_at(names[i], 150), large = overhead_at(names[i], 16 * 150);

        print_message("%-9s %.4f of a small one, %.4f of a large one\n", names[i], small, large);
        assert_true(small >= 0 && small < large + .03);
    }
}

static void misses_of_expired_keys_do_not_count(void **state)
{
    struct shadow_kind kind = {evict_type_find("lru"), SHADOW_EVICTS_ALL, 1};
    struct shadows *all = shadows_new(&kind, 1, 256, 1);
    struct shadow_item item = {.hash = hash_of(1), .weight = 1, .expires = 100};
    struct shadow_stats f;

    (void)state;
    shadows_set_capacity(all, 0, 10);
    shadows_stored(all, &item, 0);
    shadows_hit(all, &item, 99);
    shadows_missed(all, &item, 100);
    shadows_stats(all, 0, &f);
    assert_true(f.reads == 1 && f.misses == 0 && f.items == 0);
    shadows_stored(all, &item, 50);
    item.expires = 200;
    shadows_expiry_changed(all, &item);
    shadows_hit(all, &item, 150);
    shadows_stats(all, 0, &f);
    assert_true(f.reads == 2 && f.misses == 0 && f.items == 1);
    shadows_free(&all);
}

/* If a client stores a value after a miss, this is not another use of the key. Any other store is. */
static void the_store_after_a_miss_is_not_a_second_use(void **state)
{
    struct shadow_kind kind = {evict_type_find("lru"), SHADOW_EVICTS_ALL, 1};
    struct shadows *all = shadows_new(&kind, 1, 256, 1);
    struct shadow_item a = {.hash = hash_of(1), .weight = 1}, b = {.hash = hash_of(2), .weight = 1},
                       c = {.hash = hash_of(3), .weight = 1};
    struct shadow_stats f;

    (void)state;
    shadows_set_capacity(all, 0, 2);
    shadows_stored(all, &a, 0);
    /* the real cache does not have `a`. So this counts as a use, and the next store is the fill */
    shadows_missed(all, &a, 0);
    shadows_stored(all, &b, 0);
    shadows_stored(all, &a, 0); /* the fill: b stays the newest */
    shadows_stored(all, &c, 0);
    shadows_missed(all, &b, 0);
    shadows_stats(all, 0, &f);
    assert_true(f.reads == 2 && f.misses == 0); /* both were in the shadow when they were read */
    shadows_missed(all, &a, 0);
    shadows_stats(all, 0, &f);
    assert_true(f.misses == 1);
    shadows_check(all);
    shadows_free(&all);
}

static void items_that_cannot_be_evicted_stay(void **state)
{
    struct shadow_kind kinds[] = {{evict_type_find("lru"), SHADOW_EVICTS_NONE, 1},
                                  {evict_type_find("lru"), SHADOW_EVICTS_EXPIRING, 1}};
    struct shadows *all = shadows_new(kinds, 2, 256, 1);

    (void)state;
    for (unsigned i = 0; i < 2; i++)
        shadows_set_capacity(all, i, 100);
    for (uint32_t key = 0; key < 300; key++) {
        struct shadow_item item = {.hash = hash_of(key), .weight = 1, .expires = key % 2 ? 1000 : 0};
        shadows_stored(all, &item, 0);
    }
    shadows_check(all);
    for (uint32_t key = 0; key < 300; key++) {
        struct shadow_item item = {.hash = hash_of(key)};
        shadows_missed(all, &item, 0);
    }
    struct shadow_stats none, expiring;
    shadows_stats(all, 0, &none);
    shadows_stats(all, 1, &expiring);
    assert_true(none.misses == 200 && none.items == 100);         /* only the first hundred items fit */
    assert_true(expiring.misses == 200 && expiring.items == 100); /* the first hundred without an expiry */
    shadows_flushed_db(all, 1);
    assert_true(shadows_items(all, 0) == 100);
    shadows_flushed_db(all, 0);
    assert_true(shadows_items(all, 0) == 0 && shadows_items(all, 1) == 0);
    shadows_check(all);
    shadows_free(&all);
}

/* If the policy of one shadow changes, the others keep their figures. */
static void a_new_policy_resets_only_its_own_shadow(void **state)
{
    struct shadow_kind kinds[] = {{evict_type_find("lru"), SHADOW_EVICTS_ALL, 1},
                                  {evict_type_find("lru"), SHADOW_EVICTS_ALL, 1}};
    struct shadows *all = shadows_new(kinds, 2, 256, 1);
    struct shadow_item item = {.hash = hash_of(1), .weight = 1};
    struct shadow_stats old, fresh;

    (void)state;
    for (unsigned i = 0; i < 2; i++)
        shadows_set_capacity(all, i, 100);
    for (unsigned i = 0; i < 300; i++) {
        if (i == 200) {
            kinds[1].type = evict_type_find("lfu");
            assert_true(shadows_set_kind(all, 1, &kinds[1]));
        }
        shadows_count_reads(all, 1);
        shadows_hit(all, &item, 0);
    }
    shadows_age(all, .5);
    shadows_stats(all, 0, &old);
    shadows_stats(all, 1, &fresh);
    assert_true(old.reads == 150 && old.all_reads == 150 && old.misses == .5);
    assert_true(fresh.reads == 50 && fresh.all_reads == 50 && fresh.misses == .5);
    shadows_check(all);
    shadows_free(&all);
}

/* ---- auto ---- */

static void auto_follows_the_traffic(void **state)
{
    enum { CACHE = 1000, LOOP = 1100, LENGTH = 200000 };
    struct replay *r = replay_new(&replay_auto, CACHE, 100000, 1, 0);
    struct auto_stats f;
    unsigned misses = 0;

    (void)state;
    /* a loop that is slightly too large for the cache: lirs keeps most of it */
    for (unsigned i = 0; i < LENGTH; i++)
        misses += !replay_get(r, 1 + i % LOOP, 1);
    auto_stats(replay_autos(r), &f);
    assert_true(misses < LENGTH / 3); /* s3fifo (the first policy) and lru would miss nearly all reads */
    assert_true(f.switches > 0 && f.before != NULL && f.margin > .05 && f.reads > 0);
    /* each key is used again soon after its first use, and then never again */
    for (unsigned i = 0; i < LENGTH; i++)
        (void)replay_get(r, 1 + i / 30 + roll(900), 1);
    auto_stats(replay_autos(r), &f);
    print_message("now %s, before %s\n", f.now->name, f.before->name);
    assert_true(f.now != evict_type_find("lirs") && f.now != evict_type_find("lfu"));
    replay_check(r);
    replay_free(&r);
}

static void auto_notices_that_sizes_differ(void **state)
{
    enum { ROWS = 20000, LENGTH = 300000 };
    static const uint32_t sizes[] = {100, 100, 100, 400, 400, 400, 3000, 30000};
    struct replay *r = replay_new(&replay_auto, 10000000, ROWS, 1, REPLAY_WEIGHTS);
    struct auto_stats f;

    (void)state;
    for (unsigned i = 0; i < LENGTH; i++) {
        uint32_t key = 1 + roll(1 + roll(ROWS));

        (void)replay_get(r, key, sizes[key % 8]);
    }
    auto_stats(replay_autos(r), &f);
    assert_true(f.now == evict_type_find("gdsf") || f.now == evict_type_find("adaptive"));
    replay_check(r);
    replay_free(&r);
}

/* The limits: 2 % more misses than the best candidate on average, 5 % for each trace, and 4 % more than
 * LRU. */
static void auto_has_few_more_misses_than_the_best_policy(void **state)
{
    static const struct {
        const char *name;
        enum trace_format format;
    } files[] = {{"cloudphysics_w92.tr.zst", TRACE_TIME_KEY_SIZE},
                 {"orm_busy.txt.zst", TRACE_KEYS},
                 {"scarab_recs.txt.zst", TRACE_KEYS},
                 {"arc_oltp.txt.zst", TRACE_KEYS},
                 {"fixtures/lirs_sprite.txt.zst", TRACE_KEYS},
                 {"wiki_upload_a.tr.zst", TRACE_TIME_KEY_SIZE}};
    double sum = 0;
    unsigned cells = 0;

    (void)state;
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        struct trace *t = open_trace(files[i].name, files[i].format);
        if (t == NULL)
            skip();
        for (unsigned share = 100; share >= 10; share /= 10) {
            uint64_t capacity = t->unique / share;
            double best = 1, lru = replay_miss_ratio(t, evict_type_find("lru"), capacity, false);
            double got = replay_miss_ratio(t, &replay_auto, capacity, false);
            for (unsigned c = 0; c < AUTO_CANDIDATES; c++)
                best = fmin(best, replay_miss_ratio(t, auto_candidate(c), capacity, false));
            print_message("%-30s %6llu auto %.4f best %.4f %+.2f%%\n", files[i].name,
                          (unsigned long long)capacity, got, best, 100 * (got - best) / best);
            assert_true(got <= best * 1.05 && got <= lru * 1.04);
            sum += (got - best) / best;
            cells++;
        }
        trace_free(&t);
    }
    assert_true(sum / cells <= .02);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shadows_of_small_caches_see_all_keys),
        cmocka_unit_test(estimates_are_within_their_error),
        cmocka_unit_test(the_number_of_sampled_keys_is_limited),
        cmocka_unit_test(small_shadows_show_the_overhead_of_a_policy),
        cmocka_unit_test(misses_of_expired_keys_do_not_count),
        cmocka_unit_test(the_store_after_a_miss_is_not_a_second_use),
        cmocka_unit_test(items_that_cannot_be_evicted_stay),
        cmocka_unit_test(a_new_policy_resets_only_its_own_shadow),
        cmocka_unit_test(auto_follows_the_traffic),
        cmocka_unit_test(auto_notices_that_sizes_differ),
        cmocka_unit_test(auto_has_few_more_misses_than_the_best_policy),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
