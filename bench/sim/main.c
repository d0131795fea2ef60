/* main.c - corral-sim: simulates the eviction policies with a trace, and reports the misses of each policy at
 * each cache size.
 *
 * The policies are the same code that a node uses (server/evict/), so the results are valid for a node. */
#include "bench/sim/belady.h"
#include "bench/sim/node_memory.h"
#include "bench/sim/options.h"
#include "bench/sim/overview.h"
#include "bench/sim/packing.h"
#include "bench/sim/regret.h"
#include "bench/sim/sizes.h"
#include "bench/sim/trace_files.h"
#include "server/base/escape.h"
#include "server/base/machine.h"
#include "server/base/process/standard_streams.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

static double now(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

/* Returns the memory of the machine, or less if a container or the shell has a limit. */
static uint64_t memory_there(void)
{
    uint64_t bytes = machine_memory("").bytes;
    struct rlimit limit;

    if (getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur < bytes)
        bytes = limit.rlim_cur;
    return bytes;
}

static bool wants_future(const struct sim_options *o)
{
    for (unsigned i = 0; i < o->policy_count; i++)
        if (o->policies[i] == &sim_belady || o->policies[i] == &sim_beladysize ||
            o->policies[i] == &sim_optimum)
            return true;
    return false;
}

/* Prints an error and returns false if some results are missing. */
static bool check_complete(const struct sim_report *r)
{
    for (unsigned i = 0; i < r->policies * r->sizes; i++)
        if (!r->cells[i].done) {
            fprintf(stderr,
                    "corral-sim: there was not enough memory for some results: use fewer --threads, or "
                    "--sample 0.1\n");
            return false;
        }
    return true;
}

/* Returns the name of the trace without its folder. Special characters are replaced, so that a terminal, a
 * page and JSON can show it. */
static char *shown_name(const char *path, unsigned count)
{
    const char *slash = strrchr(path, '/');
    char *name = NULL;
    size_t len;
    FILE *f = open_memstream(&name, &len);

    if (f == NULL)
        return NULL;
    escape_print(f, slice_of(strcmp(path, "-") == 0 ? "stdin" : slash != NULL ? slash + 1 : path), false);
    if (count > 1)
        fprintf(f, " and %u more", count - 1);
    return fclose(f) == 0 ? name : NULL;
}

/* A trace with its results. */
struct simulation {
    struct sim_trace *trace;
    char *name;
    struct cell *cells, doubled, as_recorded;
    struct sim_report report;
};

static void simulation_clear(struct simulation *s)
{
    sim_trace_free(&s->trace);
    free(s->name);
    free(s->cells);
}

/* Only the cells in the advice are worth a second simulation. */
static void check_history(struct simulation *s)
{
    const struct sim_report *r = &s->report;
    struct cell *cells[2 * SIZES_MAX];
    unsigned n = 0;

    for (unsigned i = 0; i < r->policies * r->sizes && n < 2 * SIZES_MAX; i++)
        if (report_advises_on(r, &s->cells[i]))
            cells[n++] = &s->cells[i];
    sim_check_history(s->trace, cells, n, &r->run);
}

/* Returns a cell of the table, or simulates it into `spare`. */
static const struct cell *find_or_run(const struct simulation *s, struct cell *spare,
                                      const struct sim_run_options *run)
{
    for (unsigned i = 0; run == &s->report.run && i < s->report.policies * s->report.sizes; i++)
        if (s->cells[i].type == spare->type && s->cells[i].capacity == spare->capacity &&
            report_advises_on(&s->report, &s->cells[i]))
            return &s->cells[i];
    sim_run(s->trace, spare, 1, run);
    sim_check_history(s->trace, &spare, 1, run);
    return spare;
}

/* The advice needs two more cells: the recorded node, to check the simulation, and twice the recommended
 * size. */
static void run_extras(const struct sim_options *o, struct simulation *s)
{
    const struct recording_facts *facts = &s->trace->facts;
    const struct sim_run_options *run = &s->report.run;
    struct sim_run_options as_recorded = *run;
    const struct cell *choice;

    as_recorded.by_bytes = as_recorded.of_maxmemory = true;
    if (o->packed > 0)
        packing_as_recorded(s->trace, &as_recorded);
    as_recorded.warm_up = .5;
    s->as_recorded = (struct cell){.type = node_policy(s->trace), .capacity = (uint64_t)facts->maxmemory};
    if (s->as_recorded.type != NULL && facts->maxmemory > 0 && facts->hits + facts->misses > 0) {
        bool is_same = run->of_maxmemory && o->packed < 0 && run->warm_up == as_recorded.warm_up;

        s->report.as_recorded = find_or_run(s, &s->as_recorded, is_same ? run : &as_recorded);
    }
    if ((choice = report_choice(&s->report)) == NULL)
        return;
    s->doubled = (struct cell){.type = choice->type, .capacity = choice->capacity * 2};
    s->report.doubled = find_or_run(s, &s->doubled, run);
}

/* Published results count all requests, so there is no warm-up for sizes in their terms. A recording begins
 * in the middle of the traffic, so it always gets one. */
static struct sim_run_options run_options(const struct sim_options *o, const struct sim_trace *t)
{
    bool of_maxmemory = sizes_are_maxmemory(o, t);
    bool is_cold = t->workload != NULL || (o->has_sizes && !of_maxmemory && t->facts.server[0] == '\0');

    struct sim_run_options run = {.by_bytes = of_maxmemory ||
                                              (o->by != NULL ? strcmp(o->by, "bytes") == 0 : t->has_sizes),
                                  .of_maxmemory = of_maxmemory,
                                  .packed = o->packed,
                                  .warm_up = o->warm_up >= 0 ? o->warm_up
                                             : is_cold       ? 0
                                                             : .5,
                                  .threads = o->threads,
                                  .quiet = o->trace.quiet};

    if (o->packed < 0)
        packing_as_recorded(t, &run);
    return run;
}

/* Simulates each policy at each size. Returns false if memory is short. */
static bool run_cells(const struct sim_options *o, struct simulation *s, double read_seconds)
{
    const struct sim_trace *t = s->trace;
    struct sim_run_options run = run_options(o, t);
    const struct evict_type *optimum = run.by_bytes && t->has_sizes ? &sim_beladysize : &sim_belady;
    uint64_t sizes[SIZES_MAX] = {0};
    unsigned size_count = sizes_choose(o, t, &run, sizes), count = o->policy_count * size_count;
    double start = now();

    if ((s->cells = calloc(count, sizeof(s->cells[0]))) == NULL)
        return false;
    if (run.by_bytes && !run.of_maxmemory && !t->has_sizes)
        fprintf(stderr, "corral-sim: this trace has no sizes, so every object counts as 1\n");
    for (unsigned i = 0; i < count; i++) {
        const struct evict_type *type = o->policies[i / size_count];

        s->cells[i] =
            (struct cell){.type = type == &sim_optimum ? optimum : type, .capacity = sizes[i % size_count]};
    }
    sim_run(t, s->cells, count, &run);
    s->report = (struct sim_report){.trace = t,
                                    .name = s->name != NULL ? s->name : "trace",
                                    .run = run,
                                    .read_seconds = read_seconds,
                                    .run_seconds = now() - start,
                                    .policies = o->policy_count,
                                    .sizes = size_count,
                                    .cells = s->cells};
    if (o->compares_traces) /* there will be no advice */
        return true;
    check_history(s);
    run_extras(o, s);
    return true;
}

/* `workload` is NULL for the files of the command line. Returns false if there is no report. */
static bool simulate(const struct sim_options *o, const struct workload *workload, struct simulation *s)
{
    double start = now(), took;

    s->name = workload != NULL ? strdup(workload->name) : shown_name(o->paths[0], o->path_count);
    s->trace = workload != NULL ? sim_trace_generate(workload, o->seed, &o->trace)
                                : sim_trace_read(o->paths, o->path_count, &o->trace);
    took = now() - start;
    return s->trace != NULL && (!wants_future(o) || sim_trace_look_ahead(s->trace)) && run_cells(o, s, took);
}

static bool report_one(const struct sim_options *o)
{
    struct simulation s = {0};
    bool ok = simulate(o, o->workload_count > 0 ? o->workloads[0] : NULL, &s);

    if (ok) {
        report_table(&s.report);
        ok = check_complete(&s.report);
        ok = (o->out == NULL || report_write(&s.report, o->out)) && ok;
    }
    simulation_clear(&s);
    return ok;
}

static bool report_workloads(const struct sim_options *o)
{
    struct simulation all[WORKLOADS] = {0};
    struct overview overview = {.count = o->workload_count, .policies = o->policies};
    bool ok = true;

    for (unsigned i = 0; ok && i < overview.count; i++) {
        ok = simulate(o, o->workloads[i], &all[i]) && check_complete(&all[i].report);
        overview.reports[i] = &all[i].report;
    }
    if (ok)
        overview_table(&overview);
    ok = ok && (o->out == NULL || overview_write(&overview, o->out));
    for (unsigned i = 0; i < overview.count; i++)
        simulation_clear(&all[i]);
    return ok;
}

/* Only one trace is in memory at a time. */
static bool add_trace(struct regrets *all, char *path)
{
    struct sim_options o = *all->options;
    struct simulation s = {0};
    bool ok;

    o.paths = &path;
    o.path_count = 1;
    ok = simulate(&o, NULL, &s) && check_complete(&s.report);
    if (ok) {
        s.report.name = LOG_STRING(path);
        report_describe_trace(&s.report);
        fflush(stdout);
        ok = s.cells[0].reads > 0 && regrets_add(all, path, &s.report);
    }
    if (!ok)
        fprintf(stderr, "corral-sim: %s is left out of the comparison\n", LOG_STRING(path));
    simulation_clear(&s);
    return ok;
}

/* A file that cannot be read does not stop the others, but the result is a failure. */
static bool report_traces(const struct sim_options *o)
{
    struct trace_files files = {0};
    struct regrets all = {.options = o};
    bool ok = true;

    for (unsigned i = 0; ok && i < o->path_count; i++)
        ok = trace_files_add(&files, o->paths[i]);
    for (unsigned i = 0; ok && i < files.count; i++)
        all.left_out += !add_trace(&all, files.paths[i]);
    if (ok && all.traces == 0) {
        fprintf(stderr, "corral-sim: %s is a directory without a usable trace\n", LOG_STRING(o->paths[0]));
        ok = false;
    }
    if (ok) {
        regrets_table(&all);
        ok = (o->out == NULL || regrets_write(&all, o->out)) && all.left_out == 0;
    }
    regrets_clear(&all);
    trace_files_clear(&files);
    return ok;
}

int main(int argc, char **argv)
{
    struct sim_options o = {
        .trace = {.sample = 1}, .packed = -1, .warm_up = -1, .seed = 1, .threads = machine_cores("")};

    standard_streams_open();
    o.trace.memory_max = memory_there() / 4 * 3;
    sim_options_read(&o, argc, argv);
    if (o.compares_traces)
        return !report_traces(&o);
    return !(o.workload_count > 1 ? report_workloads(&o) : report_one(&o));
}
