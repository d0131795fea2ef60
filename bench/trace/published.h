/* published.h - recognises the tables of public traces by their header, or by the form of their rows. */
#ifndef CORRAL_BENCH_TRACE_PUBLISHED_H
#define CORRAL_BENCH_TRACE_PUBLISHED_H

#include "bench/trace/glance.h"

struct published {
    const char *name, *title;
    const char *columns;      /* as for --columns. A second size applies if the first is unknown */
    const char *header, *row; /* regular expressions, or NULL */
};

/* If this is such a table, sets the columns of the reader, skips the header, and returns true. */
bool published_find(struct reader *, const struct glance *);

#endif
