/* excerpt.h - the first rows of a table or of JSON lines, with all their columns. They will be read again. */
#ifndef CORRAL_BENCH_TRACE_EXCERPT_H
#define CORRAL_BENCH_TRACE_EXCERPT_H

#include "bench/trace/reader.h"

enum { EXCERPT_ROWS = 2000 };

struct excerpt {
    unsigned rows;
    struct field fields[COLUMNS_MAX][EXCERPT_ROWS];
    char text[INPUT_EXCERPT_MAX];
};

/* Adds the members that JSON lines have to the reader's heading. Returns NULL if there is not enough memory.
 * The caller frees the result with free(). */
struct excerpt *excerpt_take(struct reader *);

/* The field is empty if the row lacks it, and if the column is COLUMNS_MAX. */
static inline struct field excerpt_field(const struct excerpt *e, unsigned column, unsigned row)
{
    return column < COLUMNS_MAX && e->fields[column][row].len > 0 ? e->fields[column][row]
                                                                  : (struct field){"", 0};
}

#endif
