/* ambiguity.h - refuses a trace whose named columns can be read in two ways that give different results. */
#ifndef CORRAL_BENCH_TRACE_AMBIGUITY_H
#define CORRAL_BENCH_TRACE_AMBIGUITY_H

#include "bench/trace/excerpt.h"

/* Both functions return false after they have printed both readings, and the option that decides. */

/* Call this when the columns are chosen. */
bool ambiguity_check_columns(struct reader *, const struct excerpt *);
/* Call this after the last row of a file. */
bool ambiguity_check_times(const struct reader *);

#endif
