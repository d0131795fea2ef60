/* run.h - simulates every policy at every cache size with one trace, on all cores. */
#ifndef CORRAL_BENCH_SIM_RUN_H
#define CORRAL_BENCH_SIM_RUN_H

#include "bench/sim/trace.h"
#include "server/evict/evict.h"

/* Three ways to compare policies. Each is a fraction of the value that there would be without a cache. */
enum measure { MISSES, MISSED_BYTES, ORIGIN_WORK, MEASURES };

struct cell {
    const struct evict_type *type;
    uint64_t capacity; /* in bytes or objects of the whole trace, or a maxmemory */
    /* results, without the warm-up: */
    uint64_t reads, misses, expired; /* expired: misses because the key had expired. `misses` includes them */
    uint64_t read_bytes, miss_bytes; /* sizes from the trace, or 1 for each read if there are none */
    uint64_t miss_cost;              /* costs from the trace */
    /* corrected if only a sample of the keys was simulated. ORIGIN_WORK is 0 without costs */
    double ratio[MEASURES];
    double error[MEASURES];  /* for a sample: 1.96 standard errors, otherwise 0 */
    uint64_t metadata_bytes; /* the memory of the policy at the end */
    /* The part of the miss ratio that a cache with a longer history might not have, see run.c. */
    double uncertainty;
    double late_uncertainty; /* the same for the second half of the trace, even without a warm-up */
    uint64_t evicted, items; /* items: in the cache at the end; 0 if they were not counted */
    double packed;  /* for a single cell with packed_power: the part of their size that these items take */
    double seconds; /* CPU time */
    bool done;      /* false if there was not enough memory */
};

struct sim_run_options {
    bool by_bytes;     /* weights are bytes; otherwise, each weight is 1 */
    bool of_maxmemory; /* capacities are values of maxmemory, and weights are what an item takes in a node */
    double packed;     /* the part of its size that an item takes */
    /* If this is not 0, each item has its own part, which is raised to this power, and `packed` is their
     * average. */
    double packed_power;
    double warm_up; /* the share of the requests at the beginning that is not counted */
    double skip;    /* the share of the requests at the beginning that is left out altogether */
    unsigned threads;
    bool quiet;
};

/* Simulates the cells on several threads, which share the trace. */
void sim_run(const struct sim_trace *, struct cell *cells, unsigned count, const struct sim_run_options *);
/* Policies that count uses go on learning long after the cache is full. So this simulates finished cells
 * again with half as much history, and raises their uncertainty by what that costs. It does nothing without a
 * warm-up. */
void sim_check_history(const struct sim_trace *, struct cell *const *cells, unsigned count,
                       const struct sim_run_options *);

#endif
