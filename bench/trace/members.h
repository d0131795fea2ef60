/* members.h - reads JSON lines as rows of a table. The names of their members say what the columns are. */
#ifndef CORRAL_BENCH_TRACE_MEMBERS_H
#define CORRAL_BENCH_TRACE_MEMBERS_H

#include "bench/trace/reader.h"

/* Sets the heading and the columns of the reader by the names in the next 64 KB. Returns false if none of
 * them is a key. */
bool members_find(struct reader *);
/* Finds a field for each label of the heading, and adds labels for new members. Returns false if the line is
 * no object. */
bool members_split_all(struct reader *, char *line, size_t len, struct field fields[COLUMNS_MAX]);
/* Call this when the columns are chosen. Moves the used ones to the front, in an order that is the same for
 * all files. */
void members_arrange(struct reader *);
/* Finds the fields of the used columns. Those that the line does not contain are empty. Returns false if the
 * line contains no key. */
bool members_split(struct reader *, char *line, size_t len, struct field *fields);

#endif
