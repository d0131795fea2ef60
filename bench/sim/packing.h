/* packing.h - decides which part of its size each item takes in the simulation (docs/MEMORY.md).
 *
 * A recording has an estimate for each value. A node may pack better, because it has several dictionaries, or
 * worse, because it is busy. So all estimates are raised to the power that makes the items in the simulated
 * node as small as the real node has reported. One share for all items would not do: a policy that prefers
 * small items keeps those that pack well, so the node's average is wrong for a larger cache. */
#ifndef CORRAL_BENCH_SIM_PACKING_H
#define CORRAL_BENCH_SIM_PACKING_H

#include "bench/sim/run.h"

/* Sets `packed` and `packed_power` for a recording. Other traces get no packing. */
void packing_as_recorded(const struct sim_trace *, struct sim_run_options *);

#endif
