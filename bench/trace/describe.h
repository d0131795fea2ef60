/* describe.h - says how a trace was read, so that the user can notice a mistake. */
#ifndef CORRAL_BENCH_TRACE_DESCRIBE_H
#define CORRAL_BENCH_TRACE_DESCRIBE_H

#include "bench/trace/reader.h"

/* Like reader_describe(), but only for the current member of an archive. */
void describe_file(const struct reader *, char to[READING_TEXT_MAX]);

#endif
