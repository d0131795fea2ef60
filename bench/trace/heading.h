/* heading.h - the names of a table's columns, or of the members of JSON lines, as the file spells them. */
#ifndef CORRAL_BENCH_TRACE_HEADING_H
#define CORRAL_BENCH_TRACE_HEADING_H

#include "bench/trace/reader.h"

#include <stdio.h>

enum { LABEL_BYTES = 128, MEMBERS_SEEN = 4096 };

struct label {
    char text[LABEL_BYTES + 1];
    struct column_name name; /* what it may mean. The reader's `columns` say whether it is used */
    uint64_t member;         /* in JSON lines: the hash of the name */
};

/* Label i belongs to column i of the reader. */
struct heading {
    struct label labels[COLUMNS_MAX];
    unsigned count;
    bool has_more; /* some names did not fit */
    /* in JSON lines: a hash table with the hashes of the names that were seen, see members.c */
    uint64_t seen[MEMBERS_SEEN];
    unsigned seen_count;
};

/* Finds the meaning of a name. What --columns says about it overrides the common names. */
struct label label_of(const struct read_options *, struct field text);
/* Returns true if --columns says which column has this meaning, or that none has it. */
bool is_decided(const struct read_options *, enum column);
/* Prints an error and returns false if --columns names a column that the trace does not have. */
bool heading_has_named(const struct reader *);
/* Writes which columns were used for what, and which were left out. */
void heading_describe(const struct reader *, FILE *);

#endif
