/* workload.h - built-in synthetic workloads, for comparing policies without a trace.
 *
 * Each one isolates an access pattern on which policies differ. None is a model of real traffic. All requests
 * are reads, and the same seed gives the same requests. */
#ifndef CORRAL_BENCH_SIM_WORKLOAD_H
#define CORRAL_BENCH_SIM_WORKLOAD_H

#include "bench/trace/read.h"

enum { WORKLOADS = 5 };

struct generator;

struct workload {
    const char *name, *description;
    uint32_t (*next_key)(struct generator *g);
    bool has_sizes;
};

extern const struct workload workloads[WORKLOADS];

/* Returns NULL if memory is short. */
struct generator *generator_new(const struct workload *workload, uint64_t seed);
void generator_free(struct generator **generator);
/* Makes the next request. Returns false at the end. */
bool generator_next(struct generator *generator, struct request *out);

#endif
