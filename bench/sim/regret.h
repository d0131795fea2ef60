/* regret.h - compares policies over many traces.
 *
 * The regret of a policy is how many more misses it has than the best of the compared policies, with the same
 * trace and cache size. Policies that know the future do not count as the best. Each trace has the same
 * weight in a mean. */
#ifndef CORRAL_BENCH_SIM_REGRET_H
#define CORRAL_BENCH_SIM_REGRET_H

#include "bench/sim/options.h"

/* The results of all policies for one trace at one size. */
struct regret_case {
    const char *trace; /* its path */
    char size[48];
    bool by_bytes;
    double share, weight; /* weight: 1 / the number of sizes of this trace */
    uint64_t requests, fewest_misses;
    struct cell *cells; /* by policy */
};

struct regrets {
    const struct sim_options *options;
    struct regret_case *cases;
    unsigned count, traces, left_out;
};

struct regret_summary {
    const char *name;
    unsigned policy;
    double mean, worst, miss_ratio, ns_per_request, bytes_per_item;
    const struct regret_case *worst_case;
};

/* Keeps the results of a trace, and the pointer to its path. Returns false if memory is short. */
bool regrets_add(struct regrets *, const char *path, const struct sim_report *);
void regrets_clear(struct regrets *);
double regret_of(const struct regret_case *, unsigned policy);
/* Writes a row for each policy, with the lowest mean regret first. There must be at least one case. */
void regrets_summarize(const struct regrets *, struct regret_summary rows[POLICIES_MAX]);

/* In regret_report.c. The first prints the table to stdout. The second writes summary.csv, traces.csv,
 * regret.svg and report.html. If this fails, it prints an error and returns false. */
void regrets_table(const struct regrets *);
bool regrets_write(const struct regrets *, const char *dir);

#endif
