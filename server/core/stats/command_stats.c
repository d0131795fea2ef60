#include "server/core/stats/command_stats.h"

#include <stdlib.h>
#include <string.h>

enum {
    CLOSER_BATCHES = 64,
    BUCKET_BITS = 2, /* four buckets per power of two */
    NS_BITS = STATS_BUCKETS >> BUCKET_BITS,
};

struct stats *stats_new(void)
{
    struct stats *f = calloc(1, sizeof *f);

    if (f == NULL || (f->rows = calloc(command_count(), sizeof *f->rows)) == NULL) {
        free(f);
        return NULL;
    }
    f->first = command_at(0);
    return f;
}

void stats_free(struct stats **stats)
{
    struct stats *f = *stats;

    *stats = NULL;
    if (f == NULL)
        return;
    for (size_t i = 0; i < command_count(); i++)
        free(atomic_load_explicit(&f->rows[i].histogram, memory_order_relaxed));
    for (size_t i = 0; i < STATS_SUBCOMMANDS; i++)
        free(atomic_load_explicit(&f->subcommands[i].stats.histogram, memory_order_relaxed));
    free(f->rows);
    free(f);
}

/* ---- buckets ---- */

unsigned stats_bucket(uint64_t ns)
{
    const uint64_t most = (UINT64_C(1) << NS_BITS) - 1;
    unsigned top;

    if (ns > most)
        ns = most;
    if (ns < 1 << BUCKET_BITS)
        ns = 1 << BUCKET_BITS;
    top = 63 - (unsigned)__builtin_clzll(ns);
    return top << BUCKET_BITS | (unsigned)(ns >> (top - BUCKET_BITS) & ((1 << BUCKET_BITS) - 1));
}

uint64_t stats_bucket_end(unsigned bucket)
{
    unsigned top = bucket >> BUCKET_BITS;
    uint64_t part = (bucket & ((1 << BUCKET_BITS) - 1)) + 1;

    if (top < BUCKET_BITS)
        return 1 << BUCKET_BITS;
    return (UINT64_C(1) << top) + (part << (top - BUCKET_BITS));
}

uint64_t stats_percentile(const uint64_t histogram[STATS_BUCKETS], double percent)
{
    uint64_t total = 0, seen = 0;
    unsigned last = 0;

    for (unsigned i = 0; i < STATS_BUCKETS; i++)
        total += histogram[i];
    for (unsigned i = 0; i < STATS_BUCKETS; i++) {
        if (histogram[i] == 0)
            continue;
        seen += histogram[i];
        last = i;
        if ((double)seen >= (double)total * percent / 100)
            break;
    }
    return total > 0 ? stats_bucket_end(last) - 1 : 0;
}

/* ---- for the worker that owns the table ---- */

void stats_batch_begin(struct stats *f, unsigned requests, bool every)
{
    f->one_by_one = every || requests < STATS_SHORT;
    if (!f->one_by_one && f->attention > 0) {
        f->attention--;
        f->one_by_one = true;
        /* Chosen at random, because the requests of a client may repeat in the same rhythm as the batches. */
    } else if (!f->one_by_one) {
        f->rng = f->rng * 1664525 + 1013904223;
        f->one_by_one = (f->rng >> 16) % STATS_SAMPLE == 0;
    }
    f->batch_known = 0;
    f->clock = f->batch_began = ticks_now();
}

uint64_t stats_batch_end(const struct stats *f)
{
    if (f->one_by_one)
        return 0;
    return ticks_to_ns(ticks_between(f->batch_began + f->batch_known, ticks_now()));
}

void stats_look_closer(struct stats *f)
{
    f->attention = CLOSER_BATCHES;
}

/* Returns the row of a subcommand. `name` is compared by its address. Returns NULL if the table is full. */
static struct command_stats *subcommand_row(struct stats *f, const char *name)
{
    size_t at = (size_t)((uintptr_t)name * UINT64_C(0x9e3779b97f4a7c15) >> 32) % STATS_SUBCOMMANDS;

    for (size_t i = 0; i < STATS_SUBCOMMANDS; i++) {
        struct subcommand_stats *sub = &f->subcommands[(at + i) % STATS_SUBCOMMANDS];
        const char *there = atomic_load_explicit(&sub->name, memory_order_relaxed);

        if (there == NULL)
            atomic_store_explicit(&sub->name, name, memory_order_relaxed);
        if (there == NULL || there == name)
            return &sub->stats;
    }
    return NULL;
}

static void store_sum(uint64_t *figure, uint64_t n)
{
    __atomic_store_n(figure, *figure + n, __ATOMIC_RELAXED);
}

static uint64_t *histogram_of(struct command_stats *row)
{
    uint64_t *h = atomic_load_explicit(&row->histogram, memory_order_relaxed);

    if (h == NULL && (h = calloc(STATS_BUCKETS, sizeof *h)) != NULL)
        /* Pairs with the acquire load in row_add(), so that other threads see the zeros of the new
         * histogram. */
        atomic_store_explicit(&row->histogram, h, memory_order_release);
    return h;
}

static bool is_subcommand(const char *name, const struct command *command)
{
    size_t len;

    if (name == command->name)
        return false;
    len = strlen(command->name);
    return strncmp(name, command->name, len) == 0 && name[len] == '|';
}

static struct command_stats *row_of(struct stats *f, const struct command *command, const char *name)
{
    struct command_stats *sub = is_subcommand(name, command) ? subcommand_row(f, name) : NULL;

    return sub != NULL ? sub : stats_of(f, command);
}

uint64_t stats_end(struct stats *f, const struct command *command, const char *name, uint64_t began,
                   bool failed, bool tracking)
{
    struct command_stats *row = row_of(f, command, name);
    uint64_t now = ticks_now(), ns = ticks_to_ns(ticks_between(began, now));
    uint64_t *histogram;

    f->clock = now;
    f->batch_known += ticks_between(began, now);
    stats_count(&row->calls);
    stats_count(&row->timed);
    store_sum(&row->ns, ns);
    if (failed)
        stats_count(&row->failed);
    if (tracking && (histogram = histogram_of(row)) != NULL)
        stats_count(&histogram[stats_bucket(ns)]);
    return ns;
}

void stats_went_on(struct stats *f, const struct command *command, const char *name, uint64_t ns)
{
    struct command_stats *row = row_of(f, command, name);

    /* If only some calls are timed, stats_ns() multiplies their time. This time is already complete. */
    if (row->calls > 0)
        store_sum(&row->ns, (uint64_t)((double)ns * (double)row->timed / (double)row->calls));
}

void stats_waited(struct stats *f, int64_t ms)
{
    stats_count(&f->waits[stats_bucket(ms > 0 ? (uint64_t)ms * 1000000 : 0)]);
}

/* ---- sums ---- */

static void add_histogram(const uint64_t *one, uint64_t sum[STATS_BUCKETS])
{
    for (unsigned i = 0; one != NULL && i < STATS_BUCKETS; i++)
        sum[i] += __atomic_load_n(&one[i], __ATOMIC_RELAXED);
}

void stats_durations(const struct stats *f, uint64_t sum[STATS_BUCKETS])
{
    for (size_t i = 0; i < command_count(); i++)
        add_histogram(atomic_load_explicit(&f->rows[i].histogram, memory_order_acquire), sum);
    add_histogram(f->waits, sum);
}

static void row_add(struct command_stats *total, const struct command_stats *one)
{
    uint64_t *mine, *theirs = atomic_load_explicit(&one->histogram, memory_order_acquire);

    total->calls += __atomic_load_n(&one->calls, __ATOMIC_RELAXED);
    total->timed += __atomic_load_n(&one->timed, __ATOMIC_RELAXED);
    total->ns += __atomic_load_n(&one->ns, __ATOMIC_RELAXED);
    total->rejected += __atomic_load_n(&one->rejected, __ATOMIC_RELAXED);
    total->failed += __atomic_load_n(&one->failed, __ATOMIC_RELAXED);
    if (theirs != NULL && (mine = histogram_of(total)) != NULL)
        add_histogram(theirs, mine);
}

static uint64_t less(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

static void row_subtract(struct command_stats *from, const struct command_stats *since)
{
    uint64_t *left = atomic_load_explicit(&from->histogram, memory_order_relaxed);
    const uint64_t *gone = atomic_load_explicit(&since->histogram, memory_order_relaxed);

    from->calls = less(from->calls, since->calls);
    from->timed = less(from->timed, since->timed);
    from->ns = less(from->ns, since->ns);
    from->rejected = less(from->rejected, since->rejected);
    from->failed = less(from->failed, since->failed);
    for (unsigned i = 0; left != NULL && gone != NULL && i < STATS_BUCKETS; i++)
        left[i] = less(left[i], gone[i]);
}

/* Calls `change` for each row of `total`, with the row of `by` for the same command. */
static void change_rows(struct stats *total, const struct stats *by,
                        void (*change)(struct command_stats *, const struct command_stats *))
{
    for (size_t i = 0; i < command_count(); i++)
        change(&total->rows[i], &by->rows[i]);
    for (size_t i = 0; i < STATS_SUBCOMMANDS; i++) {
        const struct subcommand_stats *sub = &by->subcommands[i];
        const char *name = atomic_load_explicit(&sub->name, memory_order_relaxed);
        struct command_stats *row = name != NULL ? subcommand_row(total, name) : NULL;

        if (row != NULL)
            change(row, &sub->stats);
    }
}

void stats_add(struct stats *total, const struct stats *one)
{
    change_rows(total, one, row_add);
}

void stats_subtract(struct stats *total, const struct stats *since)
{
    change_rows(total, since, row_subtract);
}

const char *stats_row(const struct stats *f, size_t i, const struct command_stats **row)
{
    size_t sub = i - command_count();

    *row = i < command_count() ? &f->rows[i] : &f->subcommands[sub].stats;
    return i < command_count() ? command_at(i)->name
                               : atomic_load_explicit(&f->subcommands[sub].name, memory_order_relaxed);
}

/* Uses floating point, because the product may not fit into an integer. The result is exact enough. */
uint64_t stats_ns(const struct command_stats *row)
{
    if (row->timed == 0 || row->timed == row->calls)
        return row->ns;
    return (uint64_t)((double)row->ns / (double)row->timed * (double)row->calls);
}
