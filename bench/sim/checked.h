/* checked.h - wraps a user's policy, and checks each call against the rules of evict.h.
 *
 * A violation is explained, and ends the program with exit code 1 (violation.h). */
#ifndef CORRAL_BENCH_SIM_CHECKED_H
#define CORRAL_BENCH_SIM_CHECKED_H

#include "server/evict/evict.h"

struct checked_type {
    struct evict_type type; /* the wrapper. Only a replay can be its host */
    const struct evict_type *inner;
};

/* Prints an error and returns false if the description of the policy is incomplete. */
bool checked_wrap(struct checked_type *, const struct evict_type *inner);

#endif
