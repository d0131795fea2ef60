/* trace.c - reads a trace, replaces its keys by numbers, sorts the requests by time if necessary, and then
 * collects the sizes, times to live and reuse of each key.
 *
 * A column exists only if one of its values is not 0. So a trace without times to live needs no memory for
 * them. */
#include "bench/sim/by_time.h"
#include "bench/sim/column.h"
#include "bench/sim/fills.h"
#include "bench/sim/replay.h"
#include "bench/sim/time_unit.h"
#include "bench/sim/trace.h"
#include "server/base/escape.h"
#include "server/base/pages.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

struct known {
    uint64_t last; /* number of the last request + 1, or 0 if there was none */
    uint32_t size, largest, ttl, cost;
    uint32_t reads;
};

struct __attribute__((packed)) slot {
    uint64_t hash;
    uint32_t key; /* its number, or 0 if the slot is free */
};

/* The data of the keys is prefetched this many requests ahead, because it rarely fits into the CPU's cache.
 */
enum { AHEAD = 32 };

enum { KEYS, SIZES, OPS, TIMES, TTLS, COSTS, PACKED, NEXT, PARTS };
static const uint8_t widths[PARTS] = {4, 4, 1, 8, 4, 4, 1, 4};

/* A column may use this fraction of the memory before it moves to a file. The keys have the rest. */
enum { PARTS_OF_MEMORY = 32 };

static const double COST_SCALE_MAX = 1e18;

/* The sizes or costs that reads state themselves, and the number of reads that inherit theirs. */
struct stated {
    double sum, others;
};

struct loading {
    struct sim_trace trace; /* must be the first field, because callers have a pointer to it */
    struct column_store parts[PARTS];
    const struct sim_trace_options *options;
    struct read_options read;
    struct slot *slots; /* a hash table with open addressing */
    size_t table_size;
    bool too_many;                 /* more keys than an evict_id can count */
    bool no_sizes;                 /* some sizes were invalid */
    bool may_have_sizes, has_urls; /* see reader_may_have_sizes() and reader_has_urls() */
    bool no_times;                 /* some files have none */
    bool lost_times;               /* there is no room for them */
    bool disorder;                 /* some requests are older than those before them */
    int64_t latest;                /* the highest time so far */
    double cost_scale;             /* the lowest power of ten that makes all costs whole numbers */
    double highest_cost;
    struct stated sizes[2], costs[2]; /* [1]: of the sample; [0]: of the other keys */
    uint64_t memory_max;
    uint64_t threshold; /* keys with a hash below this value belong to the sample */
    double next_word;   /* when to print the next progress message */
};

static double seconds(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

static size_t home_of(size_t size, uint64_t hash)
{
    return (hash * UINT64_C(0x9E3779B97F4A7C15)) >> 20 & (size - 1);
}

static struct slot *slot_of(struct slot *slots, size_t size, uint64_t hash)
{
    size_t i = home_of(size, hash);

    while (slots[i].key != 0 && slots[i].hash != hash)
        i = (i + 1) & (size - 1);
    return &slots[i];
}

/* Maximum load of the hash table, in tenths. */
enum { LOAD = 7 };

/* Returns the memory that is needed while a table of `size` is filled from one of half the size, with the
 * memory for `struct known` that its keys will need. */
static uint64_t bytes_to_grow(size_t size)
{
    return (size + size / 2) * sizeof(struct slot) + size * LOAD / 10 * sizeof(struct known);
}

static bool grow_table(struct loading *l)
{
    size_t size = l->table_size == 0 ? 1 << 14 : l->table_size * 2;
    struct slot *slots;

    if (bytes_to_grow(size) > l->options->memory_max / PARTS_OF_MEMORY * (PARTS_OF_MEMORY - PARTS + 1))
        return false;
    if ((slots = pages_calloc_huge(size * sizeof(slots[0]))) == NULL)
        return false;
    for (size_t i = 0; i < l->table_size; i++)
        if (l->slots[i].key != 0)
            *slot_of(slots, size, l->slots[i].hash) = l->slots[i];
    free(l->slots);
    l->slots = slots;
    l->table_size = size;
    return true;
}

/* Returns the number of a key, or 0 if there is not enough memory. */
static uint32_t number_of(struct loading *l, uint64_t hash)
{
    struct slot *slot;

    if ((size_t)l->trace.unique * 10 >= l->table_size * LOAD && !grow_table(l))
        return 0;
    slot = slot_of(l->slots, l->table_size, hash);
    if (slot->key != 0)
        return slot->key;
    if (l->trace.unique + 1 >= 1u << 28) { /* the limit of an evict_id */
        l->too_many = true;
        return 0;
    }
    *slot = (struct slot){hash, ++l->trace.unique};
    return l->trace.unique;
}

/* Copies the lowest bytes of the value, so this only works with little endian, like the format oracleGeneral.
 */
static inline bool put(struct loading *l, unsigned part, uint64_t value)
{
    return (value == 0 && l->parts[part].size == 0) ||
           column_put(&l->parts[part], l->trace.requests, &value, widths[part],
                      l->options->memory_max / PARTS_OF_MEMORY);
}

/* Times are only necessary for times to live, and if the requests have to be sorted. Otherwise, a lack of
 * room is no error. */
static bool put_time(struct loading *l, int64_t time)
{
    l->disorder |= time < l->latest;
    l->latest = time > l->latest ? time : l->latest;
    if (!l->lost_times && !put(l, TIMES, (uint64_t)time)) {
        l->lost_times = true;
        column_free(&l->parts[TIMES]);
    }
    return !l->lost_times || (!l->disorder && l->parts[TTLS].size == 0 && !l->trace.is_server_log);
}

/* The column contains floats until make_costs_whole() knows all of them. */
static bool put_cost(struct loading *l, double cost)
{
    float rounded = (float)cost;
    uint32_t bits;

    if (cost == 0)
        return put(l, COSTS, 0);
    while (l->cost_scale < COST_SCALE_MAX &&
           fabs(cost * l->cost_scale - round(cost * l->cost_scale)) > cost * l->cost_scale * 1e-9)
        l->cost_scale *= 10;
    l->highest_cost = fmax(l->highest_cost, cost);
    memcpy(&bits, &rounded, sizeof(bits));
    return put(l, COSTS, bits);
}

static uint64_t packed_share(const struct request *q)
{
    if (q->packed == 0 || q->size == 0)
        return 0;
    return (uint64_t)fmax(round(SIM_PACKED_PLAIN * fmin((double)q->packed / (double)q->size, 1)), 1);
}

static bool keep(struct loading *l, const struct request *q)
{
    uint32_t key = number_of(l, q->key);
    bool is_log = l->trace.is_server_log;
    uint64_t ttl = is_log ? q->ttl_ms / SIM_TICK_MS + (q->ttl_ms % SIM_TICK_MS > 0) : q->ttl;

    if (key == 0 || !put(l, KEYS, key) || !put(l, SIZES, q->size) ||
        !put(l, OPS, is_log ? (unsigned)q->traffic : (unsigned)q->op) ||
        !put(l, TTLS, ttl < UINT32_MAX ? ttl : 0) || !put_cost(l, q->cost) ||
        !put(l, PACKED, packed_share(q)) || !put_time(l, q->time))
        return false;
    l->trace.requests++;
    return true;
}

static void add_stated(struct stated *s, double value)
{
    s->sum += value;
    s->others += value == 0;
}

static bool keep_if_sampled(struct loading *l, const struct request *q)
{
    bool is_sampled = q->key * UINT64_C(0xD1342543DE82EF95) <= l->threshold;

    l->trace.rows_all++;
    l->trace.reads_all += q->op == REQUEST_READ;
    if (q->op == REQUEST_READ && l->threshold != UINT64_MAX) {
        add_stated(&l->sizes[is_sampled], (double)q->size);
        add_stated(&l->costs[is_sampled], q->cost);
    }
    return !is_sampled || keep(l, q);
}

static void say_progress(struct loading *l, const struct reader *r, const char *path, double since)
{
    double now = seconds(), done = reader_progress(r);

    if (l->options->quiet || now < l->next_word || isatty(STDERR_FILENO) == 0)
        return;
    l->next_word = now + .5;
    fprintf(stderr, "\rreading %s: %.1f M requests, %.2f M keys", LOG_STRING(path),
            (double)l->trace.rows_all / 1e6, (double)l->trace.unique / 1e6);
    if (done > 0)
        fprintf(stderr, ", %.0f %%, %.0f s left ", done * 100, (now - since) * (1 - done) / done);
}

static void complain_of_memory(const struct loading *l, const struct reader *r, const char *path,
                               uint64_t line)
{
    fprintf(stderr, "corral-sim: %s:%llu: column %u: %s after %u distinct keys and %llu requests: ",
            strcmp(path, "-") == 0 ? "stdin" : LOG_STRING(path), (unsigned long long)line,
            reader_key_column(r), l->too_many ? "too many keys" : "memory is short", l->trace.unique,
            (unsigned long long)l->trace.rows_all);
    if (!l->too_many)
        fprintf(stderr, "raise --memory (%.0f MiB), or ", (double)l->options->memory_max / (1 << 20));
    fprintf(stderr, "look at a share of the keys with --sample %g\n", l->options->sample / 100);
}

/* Files without requests contain no time unit. */
static bool note_time_unit(struct loading *l, const struct reader *r, const char *path)
{
    uint64_t unit = reader_time_unit(r);

    if (unit == 0 || l->trace.requests == 0)
        return true;
    if (l->trace.time_unit > 0 && l->trace.time_unit != unit) {
        fprintf(stderr, "corral-sim: %s: has times in %s, and the files before it in %s\n", LOG_STRING(path),
                time_unit_name(unit), time_unit_name(l->trace.time_unit));
        return false;
    }
    l->trace.time_unit = unit;
    return true;
}

/* Durations in a column `time` say nothing about the order of the requests. */
static void note_times(struct loading *l, const struct reader *r, const char *path)
{
    if (reader_has_durations(r)) {
        fprintf(stderr,
                "corral-sim: %s: its times are in no order, and most of them are small. So they are taken "
                "for durations, and the rows keep their order. If they are times, set --time-unit\n",
                strcmp(path, "-") == 0 ? "stdin" : LOG_STRING(path));
        l->no_times = true;
    }
    l->no_times |= !reader_has_times(r);
}

/* The logs of several nodes can be read together. The times of each recording begin with 0, so it cannot. */
static bool fits_earlier_files(const struct loading *l, const struct reader *r, const char *path)
{
    const struct sim_trace *t = &l->trace;
    const char *fault = NULL;

    if (strcmp(reader_format(r), "recording") == 0 || strcmp(t->format, "recording") == 0)
        fault = "a file of corral record cannot be read together with others";
    else if (t->has_sizes != reader_has_sizes(r) || t->has_costs != reader_has_costs(r) ||
             t->is_server_log != (reader_facts(r) != NULL))
        fault = "has other columns than the files before it";
    if (fault != NULL)
        fprintf(stderr, "corral-sim: %s: %s\n", LOG_STRING(path), fault);
    return fault == NULL;
}

static void note_facts(struct sim_trace *t, const struct recording_facts *facts)
{
    struct recording_facts before = t->facts;

    if (facts == NULL)
        return;
    t->facts = *facts;
    t->facts.lost += before.lost;
    t->facts.wholesale += before.wholesale;
}

static bool has_plausible_keys(const struct sim_trace *t, const struct reader *r, const char *path)
{
    if (!reader_is_key_uncertain(r) || t->requests < UNCERTAIN_KEYS_MIN ||
        t->unique < t->requests - t->requests / 200)
        return true;
    fprintf(stderr, "corral-sim: %s: hardly any key comes twice, so %s\n", LOG_STRING(path),
            strcmp(reader_format(r), "keys") == 0
                ? "a line is probably more than a key: say which column it is, as in --columns -,key, or "
                  "confirm it with --format keys"
                : "`id` probably identifies the request: name the right column or member, as in --columns "
                  "key=product");
    return false;
}

/* Returns false if memory is short. */
static bool read_requests(struct loading *l, struct reader *r, const char *path)
{
    double since = seconds();
    struct request batch[AHEAD];
    uint64_t lines[AHEAD];
    unsigned n;

    do {
        if (l->trace.rows_all % 65536 < AHEAD)
            say_progress(l, r, path, since);
        for (n = 0; n < AHEAD && reader_next(r, &batch[n]); n++) {
            lines[n] = reader_line(r);
            if (l->slots != NULL)
                __builtin_prefetch(&l->slots[home_of(l->table_size, batch[n].key)]);
        }
        for (unsigned i = 0; i < n; i++)
            if (!keep_if_sampled(l, &batch[i])) {
                complain_of_memory(l, r, path, lines[i]);
                return false;
            }
    } while (n == AHEAD);
    return true;
}

static bool read_one(struct loading *l, const char *path, bool first)
{
    struct reader *r = reader_open(path, &l->read);
    bool ok = r != NULL;

    if (!ok)
        return false;
    if (first) {
        l->trace.has_sizes = reader_has_sizes(r);
        l->trace.has_costs = reader_has_costs(r);
        l->trace.is_server_log = reader_facts(r) != NULL;
        snprintf(l->trace.format, sizeof(l->trace.format), "%s", reader_format(r));
    } else {
        ok = fits_earlier_files(l, r, path);
    }
    ok = ok && read_requests(l, r, path) && !reader_failed(r) && has_plausible_keys(&l->trace, r, path) &&
         note_time_unit(l, r, path);
    if (ok)
        note_times(l, r, path);
    l->no_sizes |= ok && !reader_has_sizes(r);
    l->may_have_sizes |= reader_may_have_sizes(r);
    l->has_urls |= reader_has_urls(r);
    if (ok)
        reader_describe(r, l->trace.reading);
    l->trace.passed_over += reader_passed_over(r);
    note_facts(&l->trace, reader_facts(r));
    reader_close(&r);
    if (!l->options->quiet && isatty(STDERR_FILENO))
        fprintf(stderr, "\r\033[K");
    return ok;
}

static int more_first(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

    return (x < y) - (x > y);
}

/* Converts the times to the unit of the TTLs, and drops fractions. */
static void convert_times(struct sim_trace *t)
{
    int64_t first = INT64_MAX, last = 0, unit;

    for (uint64_t i = 0; t->time_unit == 0 && i < t->requests; i++) {
        first = t->times[i] < first ? t->times[i] : first;
        last = t->times[i] > last ? t->times[i] : last;
    }
    t->unit_guessed = t->time_unit == 0;
    if (t->unit_guessed)
        t->time_unit = time_unit_guess(first, last);
    unit = t->is_server_log ? SIM_TICK_MS : (int64_t)t->time_unit;
    for (uint64_t i = 0; unit > 1 && i < t->requests; i++)
        t->times[i] /= unit;
}

/* Policies count costs in whole numbers. 0.002 and 0.3 become 2 and 300, so that the unit does not matter. */
static void make_costs_whole(struct loading *l)
{
    uint32_t *costs = l->trace.costs;

    while (l->highest_cost * l->cost_scale >= UINT32_MAX)
        l->cost_scale /= 10;
    for (uint64_t i = 0; costs != NULL && i < l->trace.requests; i++) {
        float cost;

        memcpy(&cost, &costs[i], sizeof(cost));
        costs[i] = cost > 0 ? (uint32_t)fmin(fmax(round(cost * l->cost_scale), 1), UINT32_MAX) : 0;
    }
}

/* Adds what a request inherits from earlier ones of its key, for example the size. */
static void know(struct sim_trace *t, uint64_t i, struct known *k, struct sim_step *sums)
{
    enum sim_op op = t->ops != NULL ? t->ops[i] : SIM_READ;

    if (t->sizes != NULL) {
        k->size = t->sizes[i] > 0 ? t->sizes[i] : k->size;
        t->sizes[i] = k->size > 0 ? k->size : 1;
        t->footprint += t->sizes[i] > k->largest ? t->sizes[i] - k->largest : 0;
        if (t->packed != NULL && t->sizes[i] > k->largest)
            t->footprint_by_packed[t->packed[i]] += t->sizes[i] - k->largest;
        k->largest = t->sizes[i] > k->largest ? t->sizes[i] : k->largest;
    }
    if (t->ttls != NULL && !t->is_server_log) {
        k->ttl = t->ttls[i] > 0 || op == SIM_WRITE ? t->ttls[i] : k->ttl;
        t->ttls[i] = k->ttl;
    }
    if (t->costs != NULL) {
        k->cost = t->costs[i] > 0 ? t->costs[i] : k->cost;
        t->costs[i] = k->cost;
    }
    if (sim_is_read(op)) {
        sums->reads++;
        sums->first_reads += k->last == 0;
        sums->read_cost += k->cost;
        t->has_costs |= k->cost > 0;
        sums->read_bytes += t->sizes != NULL ? t->sizes[i] : 1;
        k->reads += k->reads < UINT32_MAX;
        if (k->last > 0)
            t->reuse[63 - __builtin_clzll(i + 1 - k->last)]++;
    }
    if (op != SIM_EXPIRE && op != SIM_NOTHING)
        k->last = i + 1;
}

/* A 304 and the answer to HEAD do not tell the size of a page. So each page begins with the first size that
 * the log has for it. If there is none, it gets the median of the other pages. Uses `popularity` as scratch
 * space. */
static void know_first_sizes(struct sim_trace *t, struct known *known)
{
    uint32_t *sizes = t->popularity, count = 0, median;

    for (uint64_t i = 0; i < t->requests; i++)
        if (known[t->keys[i]].size == 0 && t->sizes[i] > 0)
            sizes[count++] = known[t->keys[i]].size = t->sizes[i];
    if (count == 0 || count == t->unique)
        return;
    qsort(sizes, count, sizeof(sizes[0]), more_first);
    median = sizes[count / 2];
    for (uint32_t key = 1; key <= t->unique; key++)
        known[key].size = known[key].size > 0 ? known[key].size : median;
    snprintf(t->size_text, sizeof(t->size_text),
             "The log has no size for %u of the keys, for example because of status 304. They get the median "
             "size, %u bytes.",
             t->unique - count, median);
}

/* Nearly all keys have only a few reads. It is much faster to count those than to sort them. */
static void sort_popularity(struct sim_trace *t)
{
    enum { FEW = 256 };
    uint32_t keys_with[FEW] = {0}, n = 0;

    for (uint32_t i = 0; i < t->unique; i++)
        if (t->popularity[i] < FEW)
            keys_with[t->popularity[i]]++;
        else
            t->popularity[n++] = t->popularity[i];
    qsort(t->popularity, n, sizeof(t->popularity[0]), more_first);
    for (uint32_t reads = FEW; reads-- > 0;)
        while (keys_with[reads]-- > 0)
            t->popularity[n++] = reads;
}

static bool know_all(struct sim_trace *t, bool has_urls)
{
    struct known *known = pages_calloc_huge(((size_t)t->unique + 1) * sizeof(known[0]));

    if (known == NULL || (t->idle_reads = calloc((size_t)t->unique + 1, 1)) == NULL) {
        free(known);
        return false;
    }
    t->footprint = t->sizes != NULL ? 0 : t->unique;
    t->has_costs = false;
    if (has_urls && t->sizes != NULL)
        know_first_sizes(t, known);
    for (unsigned step = 1; step <= SIM_STEPS; step++) {
        t->steps[step] = t->steps[step - 1];
        for (uint64_t i = sim_step_begin(t, step - 1), end = sim_step_begin(t, step); i < end; i++) {
            if (i + AHEAD < t->requests)
                __builtin_prefetch(&known[t->keys[i + AHEAD]]);
            know(t, i, &known[t->keys[i]], &t->steps[step]);
        }
    }
    t->reads = t->steps[SIM_STEPS].reads;
    for (uint32_t key = 1; key <= t->unique; key++) {
        t->popularity[key - 1] = known[key].reads;
        if (known[key].last <= t->requests / 2)
            t->idle_reads[key] = known[key].reads < UINT8_MAX ? (uint8_t)known[key].reads : UINT8_MAX;
    }
    free(known);
    sort_popularity(t);
    return true;
}

/* Returns the column, or NULL if all its values are 0. */
static void *column_of(struct loading *l, unsigned part)
{
    return l->parts[part].size > 0 ? l->parts[part].at : NULL;
}

/* If the last values of a column are 0, they may not be there yet. */
static bool complete(struct loading *l, unsigned part)
{
    static const uint64_t zero;

    return l->parts[part].used == l->trace.requests * widths[part] ||
           column_put(&l->parts[part], l->trace.requests - 1, &zero, widths[part],
                      l->memory_max / PARTS_OF_MEMORY);
}

/* Returns the total size or cost of all reads, from that of the sample. Reads that state none get the
 * average. */
static double sum_of_all(const struct sim_trace *t, const struct stated stated[2], double unit,
                         uint64_t in_sample)
{
    double taken_over = (double)in_sample - stated[1].sum * unit;
    double average =
        stated[1].others > 0 ? taken_over / stated[1].others : (double)in_sample / fmax((double)t->reads, 1);

    return (double)in_sample + stated[0].sum * unit + stated[0].others * average;
}

/* The recorder may have taken a sample, too. Its facts are about the whole file, so they do not apply to a
 * part of it. */
static void estimate_all_reads(struct loading *l)
{
    static const struct stated none[2];
    struct sim_trace *t = &l->trace;
    const struct sim_step *sums = &t->steps[SIM_STEPS];
    double recorded = t->facts.sample > 0 ? t->facts.sample : 1, more = 1 / recorded;

    t->is_edited = t->facts.server[0] != '\0' && t->facts.reads_written != (double)t->reads_all;
    if (t->is_edited)
        t->facts.hits = t->facts.misses = 0;
    else if (t->facts.reads_written > 0)
        more = fmax(t->facts.reads / t->facts.reads_written, 1);
    t->reads_all -= (uint64_t)fmin((double)t->false_reads / t->sample, (double)(t->reads_all - t->reads));
    t->read_bytes_all =
        more * (t->has_sizes ? sum_of_all(t, l->sizes, 1, sums->read_bytes) : (double)t->reads_all);
    t->read_cost_all = sum_of_all(t, t->has_costs ? l->costs : none, l->cost_scale, sums->read_cost);
    t->reads_all = (uint64_t)round(more * (double)t->reads_all);
    t->sample *= recorded;
}

static bool complete_all(struct loading *l)
{
    bool is_log = l->trace.is_server_log;

    if (l->no_sizes)
        column_free(&l->parts[SIZES]);
    for (unsigned i = 0; i < PARTS; i++) {
        bool is_needed = (i == TIMES && (l->parts[TTLS].size > 0 || is_log)) || (i == OPS && is_log);

        if ((l->parts[i].size > 0 || is_needed) && !complete(l, i))
            return false;
    }
    return true;
}

static bool finish(struct loading *l)
{
    struct sim_trace *t = &l->trace;

    t->is_sorted = l->disorder && !l->no_times;
    if (!complete_all(l) || (t->is_sorted && !sort_by_time(l->parts, widths, PARTS, TIMES, t->requests,
                                                           l->memory_max / PARTS_OF_MEMORY)))
        return false;
    t->keys = column_of(l, KEYS);
    t->sizes = column_of(l, SIZES);
    t->ops = column_of(l, OPS);
    t->ttls = column_of(l, TTLS);
    t->costs = column_of(l, COSTS);
    t->packed = column_of(l, PACKED);
    t->times = column_of(l, TIMES);
    make_costs_whole(l);
    t->popularity = malloc(((size_t)t->unique + 1) * sizeof(t->popularity[0]));
    if (t->popularity == NULL || (t->is_server_log && !fills_find(t)))
        return false;
    if (t->ttls != NULL) {
        convert_times(t);
    } else {
        column_free(&l->parts[TIMES]);
        t->times = NULL;
    }
    if (!know_all(t, l->has_urls))
        return false;
    t->has_sizes = t->sizes != NULL;
    if (!t->has_sizes && l->may_have_sizes)
        snprintf(t->size_text, sizeof(t->size_text),
                 "No sizes were found, so all keys count as equally large.");
    if (!t->has_costs)
        t->costs = NULL;
    estimate_all_reads(l);
    return true;
}

static struct loading *begin_loading(const struct sim_trace_options *o)
{
    struct loading *l = calloc(1, sizeof(*l));

    if (l == NULL)
        return NULL;
    l->options = o;
    l->read = o->read;
    l->read.with_all_traffic = true;
    l->trace.sample = o->sample;
    l->cost_scale = 1;
    l->memory_max = o->memory_max;
    l->threshold = o->sample >= 1 ? UINT64_MAX : (uint64_t)(o->sample * 18446744073709551615.0);
    return l;
}

/* Returns the finished trace. Frees it and returns NULL if `ok` is false, or if it is unusable. */
static struct sim_trace *end_loading(struct loading *l, bool ok, const char *name)
{
    const struct sim_trace_options *o = l->options;
    struct sim_trace *t;

    if (ok && l->trace.requests == 0) {
        fprintf(stderr, "corral-sim: there is no request in %s%s\n", LOG_STRING(name),
                o->sample < 1 ? " whose key is in the sample" : "");
        ok = false;
    }
    free(l->slots);
    if (ok && !finish(l)) {
        fprintf(stderr,
                "corral-sim: not enough memory for %llu requests: look at a share of the keys with --sample "
                "%g\n",
                (unsigned long long)l->trace.requests, o->sample / 100);
        ok = false;
    }
    t = &l->trace;
    if (!ok)
        sim_trace_free(&t);
    return t;
}

struct sim_trace *sim_trace_read(char *const *paths, unsigned count, const struct sim_trace_options *o)
{
    struct loading *l = begin_loading(o);
    bool ok = true;

    if (l == NULL)
        return NULL;
    l->read.has_other_files = count > 1;
    for (unsigned i = 0; ok && i < count; i++)
        ok = read_one(l, paths[i], i == 0);
    return end_loading(l, ok, paths[0]);
}

struct sim_trace *sim_trace_generate(const struct workload *w, uint64_t seed,
                                     const struct sim_trace_options *o)
{
    struct loading *l = begin_loading(o);
    struct generator *g;
    struct request q;
    bool ok;

    if (l == NULL)
        return NULL;
    l->trace.workload = w;
    l->trace.seed = seed;
    strcpy(l->trace.format, "synthetic");
    ok = (g = generator_new(w, seed)) != NULL;
    while (ok && generator_next(g, &q))
        ok = keep_if_sampled(l, &q);
    if (!ok)
        fprintf(stderr, "corral-sim: not enough memory for the workload %s: raise --memory\n", w->name);
    generator_free(&g);
    return end_loading(l, ok, w->name);
}

bool sim_trace_look_ahead(struct sim_trace *t)
{
    struct loading *l = (struct loading *)(void *)t;
    size_t spill = l->memory_max / PARTS_OF_MEMORY;
    uint32_t *last = malloc(((size_t)t->unique + 1) * sizeof(last[0]));

    if (t->requests >= REPLAY_NEVER) {
        fprintf(stderr, "corral-sim: belady works only with up to 2^32 requests\n");
        free(last);
        return false;
    }
    if (last == NULL || !column_make(&l->parts[NEXT], t->requests * sizeof(t->next[0]), spill)) {
        fprintf(stderr, "corral-sim: not enough memory for belady: leave it out with --policies, or look at "
                        "a share of the keys with --sample 0.01\n");
        free(last);
        return false;
    }
    t->next = (uint32_t *)(void *)l->parts[NEXT].at;
    memset(last, 0xff, ((size_t)t->unique + 1) * sizeof(last[0])); /* sets all entries to REPLAY_NEVER */
    for (uint64_t i = t->requests; i-- > 0;) {
        t->next[i] = last[t->keys[i]];
        if (t->ops == NULL || t->ops[i] <= SIM_LOOK)
            last[t->keys[i]] = (uint32_t)i;
    }
    free(last);
    return true;
}

void sim_trace_free(struct sim_trace **tp)
{
    struct loading *l = (struct loading *)(void *)*tp;

    if (l == NULL)
        return;
    for (unsigned i = 0; i < PARTS; i++)
        column_free(&l->parts[i]);
    free(l->trace.popularity);
    free(l->trace.idle_reads);
    free(l);
    *tp = NULL;
}
