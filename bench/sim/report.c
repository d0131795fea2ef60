/* report.c - writes the table for the terminal, the results as CSV and JSON, and the directory with all
 * files. */
#include "bench/sim/report_inside.h"
#include "bench/sim/time_unit.h"

#include <errno.h>
#include <jansson.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static void print_matrix(const struct sim_report *r, const char *title, enum measure m)
{
    enum { ACROSS = 10 };
    char text[SIZE_TEXT_MAX];
    int width = 12;

    for (unsigned p = 0; p < r->policies; p++)
        width = (int)fmax(width, (double)strlen(policy_name(r, p)));
    for (unsigned from = 0; from < r->sizes; from += ACROSS) {
        unsigned to = from + ACROSS < r->sizes ? from + ACROSS : r->sizes;

        printf("\n%-*s", width, title);
        for (unsigned s = from; s < to; s++)
            printf(" %10s", size_text(r, cell_at(r, 0, s)->capacity, text));
        printf("\n%-*s", width, "");
        for (unsigned s = from; s < to; s++)
            printf(" %9.2f%%", 100 * size_share(r, cell_at(r, 0, s)->capacity));
        printf("\n");
        for (unsigned p = 0; p < r->policies; p++) {
            printf("%-*s", width, policy_name(r, p));
            for (unsigned s = from; s < to; s++) {
                const struct cell *c = cell_at(r, p, s);

                if (c->done)
                    printf("    %.4f%c", cell_share(c, m), is_best(r, p, s, m) ? '*' : ' ');
                else
                    printf("  no memory");
            }
            printf("\n");
        }
    }
    if (r->trace->sample < 1 && m != MISSES)
        printf("these have an error of up to %.4f in 95 of 100 samples\n", report_widest_error(r, m));
}

static void print_advice(const struct sim_report *r)
{
    struct advice_table table;

    advice_make_table(r, &table);
    sizing_write_table(stdout, &table);
    advice_write_notes(stdout, r);
    advice_write_warnings(stdout, r);
    if (table.chosen == 0)
        return;
    printf("\n%s\n\n", advice_settings_heading(r));
    advice_write_settings(stdout, r);
}

enum { SAMPLED_OBJECTS_MIN = 256 };

double report_widest_error(const struct sim_report *r, enum measure m)
{
    double most = 0;

    for (unsigned i = 0; i < r->policies * r->sizes; i++)
        most = fmax(most, r->cells[i].error[m]);
    return most;
}

static double total_requests(const struct sim_report *r)
{
    return (double)r->trace->requests * r->policies * r->sizes;
}

/* Returns how many objects of average size fit into the smallest simulated cache, for the sample. */
static double fewest_objects(const struct sim_report *r)
{
    return size_share(r, cell_at(r, 0, 0)->capacity) * r->trace->unique;
}

void report_describe_trace(const struct sim_report *r)
{
    const struct sim_trace *t = r->trace;
    char text[SIZE_TEXT_MAX];

    printf("%s: %s, %llu requests (%llu reads), %u distinct keys", r->name, t->format,
           (unsigned long long)(t->requests - t->lookups), (unsigned long long)t->reads, t->unique);
    if (t->has_sizes)
        printf(", %s", bytes_text(t->footprint, text));
    if (t->is_sorted && !t->is_server_log)
        printf(", sorted by time");
    if (t->ttls != NULL && !t->is_server_log)
        printf(t->unit_guessed ? ", times probably in %s" : ", times in %s", time_unit_name(t->time_unit));
    if (t->passed_over > 0)
        printf(", %llu rows without a value passed over", (unsigned long long)t->passed_over);
    printf("\n");
    if (t->reading[0] != '\0')
        printf("%s\n", t->reading);
    if (t->size_text[0] != '\0')
        printf("%s\n", t->size_text);
    if (r->run.packed < 1)
        printf("values are packed: each item takes %.3g of its size\n", r->run.packed);
    if (r->trace->sample < 1)
        printf("a sample of %.3g of the keys; 95 of 100 such samples come within %.4f or less of the whole "
               "trace\n",
               r->trace->sample, report_widest_error(r, MISSES));
    if (r->trace->sample < 1 && fewest_objects(r) < SAMPLED_OBJECTS_MIN)
        printf("the smallest cache is simulated with only %.0f objects: below about %d, its error is larger "
               "than that\n",
               fewest_objects(r), SAMPLED_OBJECTS_MIN);
}

void report_table(const struct sim_report *r)
{
    const struct sim_trace *t = r->trace;
    uint64_t expired = 0;
    double cpu = 0;

    report_describe_trace(r);
    printf("\n");
    report_answer(stdout, r);
    printf("\n");
    print_advice(r);
    print_matrix(r, "miss ratio", MISSES);
    if (t->has_sizes)
        print_matrix(r, "by bytes", MISSED_BYTES);
    if (t->has_costs)
        print_matrix(r, "origin work", ORIGIN_WORK);
    for (unsigned i = 0; i < r->policies * r->sizes; i++) {
        expired += r->cells[i].expired;
        cpu += r->cells[i].seconds;
    }
    printf("\n* lowest of those that do not know the future");
    if (t->ttls != NULL && r->cells[0].reads > 0)
        printf("; misses of expired keys: %.4f of reads, mean of all cells",
               (double)expired / ((double)r->cells[0].reads * r->policies * r->sizes));
    printf("\nread in %.2f s; %.0f M simulated requests in %.2f s on %u threads, %.1f M/s per core\n",
           r->read_seconds, total_requests(r) / 1e6, r->run_seconds, r->run.threads,
           cpu > 0 ? total_requests(r) / cpu / 1e6 : 0);
}

/* ---- files ---- */

FILE *report_file_create(const char *dir, const char *name)
{
    char path[4096];
    FILE *f;

    /* If a parent cannot be made, the last mkdir() fails, too, and reports it. */
    snprintf(path, sizeof(path), "%s", dir);
    for (char *slash = strchr(path, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0777);
        *slash = '/';
    }
    if (mkdir(dir, 0777) != 0 && errno != EEXIST) {
        fprintf(stderr, "corral-sim: %s: %s\n", dir, strerror(errno));
        return NULL;
    }
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    f = fopen(path, "w");
    if (f == NULL)
        fprintf(stderr, "corral-sim: %s: %s\n", path, strerror(errno));
    return f;
}

bool report_file_close(FILE *f, const char *dir, const char *name)
{
    bool ok = ferror(f) == 0;

    ok = fclose(f) == 0 && ok;
    if (!ok)
        fprintf(stderr, "corral-sim: %s/%s could not be written\n", dir, name);
    return ok;
}

static void write_csv(FILE *f, const struct sim_report *r)
{
    fprintf(f, "policy,size,share,reads,misses,expired,miss_ratio,byte_miss_ratio,error,evicted,ns_per_"
               "request,origin_work\n");
    for (unsigned i = 0; i < r->policies * r->sizes; i++) {
        const struct cell *c = &r->cells[i];

        if (c->done)
            fprintf(f, "%s,%llu,%.6f,%llu,%llu,%llu,%.6f,%.6f,%.6f,%llu,%.1f,%.6f\n", c->type->name,
                    (unsigned long long)c->capacity, size_share(r, c->capacity), (unsigned long long)c->reads,
                    (unsigned long long)c->misses, (unsigned long long)c->expired, c->ratio[MISSES],
                    c->ratio[MISSED_BYTES], c->error[MISSES], (unsigned long long)c->evicted,
                    c->seconds * 1e9 / (double)r->trace->requests, c->ratio[ORIGIN_WORK]);
    }
}

static json_t *json_of_cell(const struct sim_report *r, const struct cell *c)
{
    return json_pack("{ss sI sf sf sf sI sI sI sf sI sf}", "policy", c->type->name, "size",
                     (json_int_t)c->capacity, "miss_ratio", c->ratio[MISSES], "byte_miss_ratio",
                     c->ratio[MISSED_BYTES], "error", c->error[MISSES], "misses", (json_int_t)c->misses,
                     "expired", (json_int_t)c->expired, "evicted", (json_int_t)c->evicted, "origin_work",
                     c->ratio[ORIGIN_WORK], "maxmemory", (json_int_t)cell_maxmemory(r, c), "miss_ratio_least",
                     c->ratio[MISSES] - c->uncertainty);
}

static void write_json(FILE *f, const struct sim_report *r)
{
    const struct sim_trace *t = r->trace;
    json_t *cells = json_array(), *node = NULL, *all;

    for (unsigned i = 0; i < r->policies * r->sizes; i++)
        if (r->cells[i].done)
            json_array_append_new(cells, json_of_cell(r, &r->cells[i]));
    if (r->as_recorded != NULL && r->as_recorded->done)
        node = json_pack("{ss sI sf sf}", "policy", r->as_recorded->type->name, "maxmemory",
                         (json_int_t)t->facts.maxmemory, "counted",
                         t->facts.misses / (t->facts.hits + t->facts.misses), "simulated",
                         r->as_recorded->ratio[MISSES]);
    all = json_pack("{ss ss sI sI sI sI ss sf sf sf so so*}", "trace", r->name, "format", t->format,
                    "requests", (json_int_t)t->requests, "reads", (json_int_t)t->reads, "keys",
                    (json_int_t)t->unique, "footprint", (json_int_t)t->footprint, "by",
                    r->run.by_bytes ? "bytes" : "objects", "sample", t->sample, "warm_up", r->run.warm_up,
                    "packed", r->run.packed, "cells", cells, "node", node);
    json_dumpf(all, f, JSON_INDENT(1) | JSON_REAL_PRECISION(6));
    fputc('\n', f);
    json_decref(all);
}

/* ---- writing the report ---- */

static void write_miss_ratio(FILE *f, const struct sim_report *r)
{
    curves_write(f, r, MISSES, &shape_wide);
}
static void write_byte_miss_ratio(FILE *f, const struct sim_report *r)
{
    curves_write(f, r, MISSED_BYTES, &shape_wide);
}
static void write_origin_work(FILE *f, const struct sim_report *r)
{
    curves_write(f, r, ORIGIN_WORK, &shape_wide);
}
static void write_reuse(FILE *f, const struct sim_report *r)
{
    reuse_write(f, r, &shape_wide);
}
static void write_popularity(FILE *f, const struct sim_report *r)
{
    popularity_write(f, r, &shape_wide);
}

bool report_write(const struct sim_report *r, const char *dir)
{
    static const struct {
        const char *name;
        void (*write)(FILE *f, const struct sim_report *r);
        enum measure needs;
    } files[] = {
        {"report.csv", write_csv, MISSES},
        {"report.json", write_json, MISSES},
        {"report.html", page_write, MISSES},
        {"miss_ratio.svg", write_miss_ratio, MISSES},
        {"reuse.svg", write_reuse, MISSES},
        {"popularity.svg", write_popularity, MISSES},
        {"byte_miss_ratio.svg", write_byte_miss_ratio, MISSED_BYTES},
        {"origin_work.svg", write_origin_work, ORIGIN_WORK},
    };

    for (unsigned i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        FILE *f;

        if (!has_measure(r, files[i].needs))
            continue;
        if ((f = report_file_create(dir, files[i].name)) == NULL)
            return false;
        files[i].write(f, r);
        if (!report_file_close(f, dir, files[i].name))
            return false;
    }
    return true;
}
