/* report.h - writes the results of a simulation: first a short answer, then text, CSV, JSON, SVG and HTML. */
#ifndef CORRAL_BENCH_SIM_REPORT_H
#define CORRAL_BENCH_SIM_REPORT_H

#include "bench/sim/run.h"

#include <stdio.h>

enum { REPORT_SIZES_MAX = 64 };

struct sim_report {
    const struct sim_trace *trace;
    const char *name; /* of the trace */
    struct sim_run_options run;
    double read_seconds, run_seconds;
    unsigned policies, sizes;
    const struct cell *cells; /* [policy * sizes + size]; the sizes are in ascending order */
    /* the recommended cell, simulated again with twice the memory; NULL if it was not simulated */
    const struct cell *doubled;
    const struct cell *as_recorded; /* the maxmemory and the policy of a recorded Corral, or NULL */
};

/* Corral's default is the first row of policies.def. */
static inline const struct evict_type *default_policy(void)
{
    return evict_type_at(0);
}

/* Returns the recommended cell: the best policy, at the smallest size that is nearly as good as any. Returns
 * NULL if all simulated policies know the future, if the trace is synthetic or has no reads, or if no policy
 * helps. */
const struct cell *report_choice(const struct sim_report *);
/* Returns true for the cells that the advice may show: the best and the usual policy at each size. */
bool report_advises_on(const struct sim_report *, const struct cell *);
/* Writes two sentences: a comparison of the recommended policy with lru, and what twice the memory would
 * bring. */
void report_answer(FILE *f, const struct sim_report *);

/* For a sample of the keys: returns the largest error of all cells. */
double report_widest_error(const struct sim_report *, enum measure);

/* Prints to stdout what the trace contains, and how it was read. */
void report_describe_trace(const struct sim_report *);
/* Prints this and the table to stdout. */
void report_table(const struct sim_report *);
/* Writes report.csv, report.json, report.html and the pictures as .svg into a directory, which is created if
 * necessary. Prints an error and returns false if this fails. */
bool report_write(const struct sim_report *, const char *dir);

#endif
