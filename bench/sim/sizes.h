/* sizes.h - chooses the cache sizes to simulate. */
#ifndef CORRAL_BENCH_SIM_SIZES_H
#define CORRAL_BENCH_SIM_SIZES_H

#include "bench/sim/options.h"

/* Returns true if the sizes are values of maxmemory. This is the default for a recording that knows the
 * server's. */
bool sizes_are_maxmemory(const struct sim_options *, const struct sim_trace *);
/* Writes at most SIZES_MAX sizes for the whole trace, in ascending order and without duplicates. Returns
 * their number. */
unsigned sizes_choose(const struct sim_options *, const struct sim_trace *, const struct sim_run_options *,
                      uint64_t *sizes);

#endif
