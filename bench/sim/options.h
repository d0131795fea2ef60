/* options.h - the command line options of corral-sim. */
#ifndef CORRAL_BENCH_SIM_OPTIONS_H
#define CORRAL_BENCH_SIM_OPTIONS_H

#include "bench/sim/report.h"

enum { POLICIES_MAX = 64, SIZES_MAX = REPORT_SIZES_MAX };

/* Among the policies, this stands for belady, or for beladysize if sizes count. */
extern const struct evict_type sim_optimum;

struct size_asked {
    double share;    /* fraction of the different keys or of their bytes; only used if it is above 0 */
    uint64_t amount; /* otherwise: number of bytes or objects */
};

struct sim_options {
    struct sim_trace_options trace;
    const struct evict_type *policies[POLICIES_MAX];
    unsigned policy_count;
    struct size_asked sizes[SIZES_MAX];
    unsigned size_count;
    bool has_sizes;    /* they are from --sizes or --maxmemory, and not the default */
    bool of_maxmemory; /* they are from --maxmemory */
    const char *by, *out;
    double packed, warm_up; /* see run.h. Negative: as the trace suggests */
    unsigned threads;
    char **paths;
    unsigned path_count;
    bool compares_traces; /* a path is a directory, so each file is a trace of its own */
    const struct workload *workloads[WORKLOADS]; /* instead of `paths` */
    unsigned workload_count;
    uint64_t seed;
};

/* Reads options and traces in any order. Moves the traces to the front of argv. If an option is wrong, prints
 * an error and exits with 2. */
void sim_options_read(struct sim_options *, int argc, char **argv);

#endif
