/* belady.h - policies that know the future, so only a simulator can use them. */
#ifndef CORRAL_BENCH_SIM_BELADY_H
#define CORRAL_BENCH_SIM_BELADY_H

#include "server/evict/evict.h"

/* A replay with one of them needs REPLAY_FUTURE, and a call of replay_know() before every request. */
extern const struct evict_type sim_belady, sim_beladysize;

/* If a trace has requests that the policy does not see, for example deletes, set the index of the current
 * request as the next use of this key, which no trace has. */
enum { BELADY_NOW = 0 };

#endif
