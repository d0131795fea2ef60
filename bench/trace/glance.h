/* glance.h - looks at the first lines of a trace, so that its format can be detected. */
#ifndef CORRAL_BENCH_TRACE_GLANCE_H
#define CORRAL_BENCH_TRACE_GLANCE_H

#include "bench/trace/reader.h"

enum { LINES = 12, LINE_BYTES = 4096 };

/* The first lines that are not blank. They are copies, because splitting a line changes it. */
struct glance {
    struct {
        char text[LINE_BYTES];
        size_t len, start; /* start: offset of the line in the file */
        uint64_t number;
    } lines[LINES];
    unsigned count;
};

struct row {
    char text[LINE_BYTES];
    struct field fields[COLUMNS_MAX];
    unsigned count;
};

void glance_take(const struct reader *, struct glance *);
/* Returns true if line i begins with a #. */
bool glance_is_remark(const struct glance *, unsigned i);
/* Returns the number of the first line from i on that is not a comment, or `count` if there is none. */
unsigned glance_next_row(const struct glance *, unsigned i);
void glance_split(const struct glance *, unsigned i, char separator, struct row *);
/* Skips all lines up to line i, because they are not requests. An empty line remains of line i. */
void glance_pass(struct reader *, const struct glance *, unsigned i);

/* header.c: finds the line with the names of the columns. If there is one, sets the columns of the reader,
 * skips the line and returns true. */
bool header_find(struct reader *, const struct glance *);

#endif
