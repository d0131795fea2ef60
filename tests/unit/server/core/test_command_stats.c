/* test_command_stats.c - statistics for each command: buckets, percentiles, sums and resets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "server/core/stats/command_stats.h"

static void histogram_buckets_have_no_gaps(void **state)
{
    (void)state;
    for (unsigned bucket = 8; bucket + 1 < STATS_BUCKETS; bucket++) {
        uint64_t end = stats_bucket_end(bucket);

        assert_int_equal(stats_bucket(end - 1), bucket);
        assert_int_equal(stats_bucket(end), bucket + 1);
        assert_true(stats_bucket_end(bucket + 1) > end);
    }
    assert_int_equal(stats_bucket(0), 8);
    assert_int_equal(stats_bucket(UINT64_MAX), STATS_BUCKETS - 1);
}

/* The width of a bucket is at most a quarter of its lower end. */
static void buckets_are_narrow(void **state)
{
    (void)state;
    for (unsigned bucket = 9; bucket < STATS_BUCKETS; bucket++) {
        uint64_t from = stats_bucket_end(bucket - 1), to = stats_bucket_end(bucket);

        assert_true((to - from) * 4 <= from);
    }
}

static void percentiles_come_from_the_histogram(void **state)
{
    uint64_t histogram[STATS_BUCKETS] = {0};

    (void)state;
    assert_int_equal(stats_percentile(histogram, 50), 0);
    histogram[stats_bucket(1000)] = 90;
    histogram[stats_bucket(1000000)] = 10;
    assert_int_equal(stats_bucket(stats_percentile(histogram, 50)), stats_bucket(1000));
    assert_int_equal(stats_bucket(stats_percentile(histogram, 90)), stats_bucket(1000));
    assert_int_equal(stats_bucket(stats_percentile(histogram, 91)), stats_bucket(1000000));
    assert_int_equal(stats_bucket(stats_percentile(histogram, 100)), stats_bucket(1000000));
}

static struct stats *make(void)
{
    struct stats *f = stats_new();

    assert_non_null(f);
    return f;
}

/* Returns how often this subcommand was executed. */
static uint64_t calls_of(const struct stats *total, const char *name)
{
    uint64_t calls = 0;

    for (size_t i = 0; i < STATS_SUBCOMMANDS; i++)
        if (total->subcommands[i].name == name)
            calls += total->subcommands[i].stats.calls;
    return calls;
}

static void the_workers_are_added_up_and_a_reset_is_subtracted(void **state)
{
    static const char config_get[] = "config|get";
    const struct command *get = command_find(slice_of("get")), *config = command_find(slice_of("config"));
    struct stats *a = make(), *b = make(), *total = make(), *baseline = make();
    struct command_stats *row;

    (void)state;
    stats_end(a, get, get->name, ticks_now(), false, true);
    stats_end(a, get, get->name, ticks_now(), true, true);
    stats_count(&stats_of(b, get)->calls);
    stats_count(&stats_of(b, get)->rejected);
    stats_end(b, config, config_get, ticks_now(), false, false);
    stats_add(total, a);
    stats_add(total, b);
    row = stats_of(total, get);
    assert_int_equal(row->calls, 3);
    assert_int_equal(row->timed, 2);
    assert_int_equal(row->failed, 1);
    assert_int_equal(row->rejected, 1);
    assert_int_equal(calls_of(total, config_get), 1);
    assert_int_equal(stats_of(total, config)->calls, 0);

    stats_add(baseline, a);
    stats_add(baseline, b);
    stats_subtract(total, baseline);
    assert_int_equal(row->calls, 0);
    assert_int_equal(row->timed, 0);
    assert_int_equal(row->ns, 0);
    uint64_t *histogram = atomic_load(&row->histogram);
    for (unsigned i = 0; i < STATS_BUCKETS; i++)
        assert_int_equal(histogram[i], 0);
    stats_free(&a);
    stats_free(&b);
    stats_free(&total);
    stats_free(&baseline);
}

static void the_total_is_extrapolated(void **state)
{
    struct command_stats row = {.calls = 1000, .timed = 10, .ns = 5000};

    (void)state;
    assert_int_equal(stats_ns(&row), 500000);
    row = (struct command_stats){.calls = 3, .timed = 3, .ns = 7};
    assert_int_equal(stats_ns(&row), 7);
    row = (struct command_stats){.calls = 3};
    assert_int_equal(stats_ns(&row), 0);
}

/* If the table of subcommands is full, further ones are counted for their command. */
static void a_full_table_still_counts_each_call(void **state)
{
    static char names[STATS_SUBCOMMANDS + 5][16]; /* names are compared by their address */
    const struct command *config = command_find(slice_of("config"));
    struct stats *f = make();
    uint64_t calls = 0;

    (void)state;
    for (size_t i = 0; i < STATS_SUBCOMMANDS + 5; i++) {
        memcpy(names[i], "config|x", 9);
        stats_end(f, config, names[i], ticks_now(), false, false);
    }
    for (size_t i = 0; i < STATS_SUBCOMMANDS; i++)
        calls += f->subcommands[i].stats.calls;
    assert_int_equal(calls, STATS_SUBCOMMANDS);
    assert_int_equal(stats_of(f, config)->calls, 5);
    stats_free(&f);
}

/* After an EXEC, `name` is the last command inside it, and must be ignored. */
static void unknown_names_are_not_subcommands(void **state)
{
    const struct command *config = command_find(slice_of("config"));
    struct stats *f = make();

    (void)state;
    stats_end(f, config, "get", ticks_now(), false, false);
    stats_end(f, config, "configs|get", ticks_now(), false, false);
    assert_int_equal(stats_of(f, config)->calls, 2);
    stats_free(&f);
}

static void wait_ns(int64_t ns)
{
    int64_t from = clock_ticks_ns();

    while (clock_ticks_ns() - from < ns)
        ;
}

/* The time of requests that were timed one by one is not included in the time of the batch. */
static void a_batch_is_reported_without_requests_that_were_reported(void **state)
{
    const struct command *keys = command_find(slice_of("keys"));
    struct stats *f = make();
    uint64_t began, known, rest;
    int64_t from_ns;

    (void)state;
    from_ns = clock_ticks_ns();
    stats_batch_whole(f);
    wait_ns(1000000);
    began = stats_begin(f);
    wait_ns(20000000);
    known = stats_end(f, keys, keys->name, began, false, false);
    rest = stats_batch_end(f);
    assert_true(known >= 19000000);
    assert_true(rest >= 900000);
    assert_true(rest + known <= (uint64_t)(clock_ticks_ns() - from_ns) / 100 * 101);
    stats_free(&f);
}

static void slow_commands_and_some_batches_are_timed(void **state)
{
    const struct command *get = command_find(slice_of("get")), *keys = command_find(slice_of("keys"));
    struct stats *f = make();
    unsigned one_by_one = 0;

    (void)state;
    stats_batch_begin(f, STATS_SHORT - 1, false);
    assert_true(stats_times(f, get, 2));
    for (unsigned i = 0; i < 1600; i++) {
        stats_batch_begin(f, 32, false);
        one_by_one += f->one_by_one;
        assert_true(stats_times(f, keys, 2));
        assert_true(stats_times(f, get, STATS_WORDS + 1));
    }
    assert_in_range(one_by_one, 1600 / STATS_SAMPLE / 2, 1600 / STATS_SAMPLE * 2);
    stats_batch_begin(f, 32, true);
    assert_true(stats_times(f, get, 2));
    assert_int_equal(stats_batch_end(f), 0);
    stats_look_closer(f);
    stats_batch_begin(f, 32, false);
    assert_true(stats_times(f, get, 2));
    stats_free(&f);
}

static void durations_include_the_time_that_requests_have_waited(void **state)
{
    struct stats *f = make();
    const struct command *get = command_find(slice_of("get"));
    uint64_t durations[STATS_BUCKETS] = {0};

    (void)state;
    stats_batch_begin(f, 1, false);
    for (unsigned i = 0; i < 90; i++)
        stats_end(f, get, get->name, stats_begin(f), false, true);
    for (unsigned i = 0; i < 10; i++)
        stats_waited(f, 400);
    stats_durations(f, durations);
    assert_in_range(stats_percentile(durations, 99), 400000000, 500000000);
    assert_true(stats_percentile(durations, 50) < 400000000);
    stats_free(&f);
}

/* The measured time must lie between the differences of two inner and two outer clock readings. The error of
 * the calibration is much smaller than one percent. */
static void ticks_are_converted_to_the_right_time(void **state)
{
    int64_t outer, inner, inner_ns, outer_ns;
    uint64_t from, ns;

    (void)state;
    ticks_calibrate();
    outer = clock_ticks_ns();
    from = ticks_now();
    inner = clock_ticks_ns();
    wait_ns(20000000);
    inner_ns = clock_ticks_ns() - inner;
    ns = ticks_to_ns(ticks_between(from, ticks_now()));
    outer_ns = clock_ticks_ns() - outer;
    assert_true(ns >= (uint64_t)inner_ns / 100 * 99);
    assert_true(ns <= (uint64_t)outer_ns / 100 * 101);
    assert_int_equal(ticks_between(5, 3), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(histogram_buckets_have_no_gaps),
        cmocka_unit_test(buckets_are_narrow),
        cmocka_unit_test(percentiles_come_from_the_histogram),
        cmocka_unit_test(the_workers_are_added_up_and_a_reset_is_subtracted),
        cmocka_unit_test(the_total_is_extrapolated),
        cmocka_unit_test(a_full_table_still_counts_each_call),
        cmocka_unit_test(unknown_names_are_not_subcommands),
        cmocka_unit_test(a_batch_is_reported_without_requests_that_were_reported),
        cmocka_unit_test(slow_commands_and_some_batches_are_timed),
        cmocka_unit_test(durations_include_the_time_that_requests_have_waited),
        cmocka_unit_test(ticks_are_converted_to_the_right_time),
    };

    return cmocka_run_group_tests_name("figures", tests, NULL, NULL);
}
