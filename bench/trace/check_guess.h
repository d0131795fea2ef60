/* check_guess.h - checks a guess about columns without names against the first 64 KB. */
#ifndef CORRAL_BENCH_TRACE_CHECK_GUESS_H
#define CORRAL_BENCH_TRACE_CHECK_GUESS_H

#include "bench/trace/reader.h"

/* For FORMAT_TR and FORMAT_LIS: returns why the guess is probably wrong, or NULL. */
const char *check_guessed_columns(const struct reader *);

#endif
