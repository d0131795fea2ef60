/* trial.h - tests a user's policy with events that a node has, but most traces do not: deletes, values that
 * change their size, items that change their id, a new capacity, and a change of the policy in a full cache.
 */
#ifndef CORRAL_BENCH_SIM_TRIAL_H
#define CORRAL_BENCH_SIM_TRIAL_H

#include "bench/sim/checked.h"

/* Prints an error and returns false if the policy cannot be used. */
bool trial_passes(const struct checked_type *);

#endif
