/* names.h - the names that columns and operations have in common traces. */
#ifndef CORRAL_BENCH_TRACE_NAMES_H
#define CORRAL_BENCH_TRACE_NAMES_H

#include "bench/trace/fields.h"

/* The meaning of a column in a table. In the other formats, the columns are fixed. */
enum column {
    COLUMN_NONE,
    COLUMN_TIME,
    COLUMN_KEY,
    COLUMN_URL,  /* a key in the log of a web server, also as in "GET /page HTTP/1.1" */
    COLUMN_HOST, /* these two are a part of the key, and may be empty */
    COLUMN_QUERY,
    COLUMN_METHOD, /* of HTTP */
    COLUMN_STATUS,
    COLUMN_CODE, /* the status, if the row has a method and no other status */
    /* These two only tell what a column named `host` means, see choose.c. */
    COLUMN_VISITOR,
    COLUMN_LOGIN,
    COLUMN_SIZE,
    COLUMN_KEY_SIZE, /* added to the size */
    COLUMN_OP,
    COLUMN_TTL,
    COLUMN_COUNT, /* the row counts as this number of requests */
    /* the cost of loading the key from its origin, for example in milliseconds, rows or cents */
    COLUMN_COST,
    COLUMN_KINDS
};

static inline bool is_part_of_key(enum column column)
{
    return column == COLUMN_KEY || column == COLUMN_URL || column == COLUMN_HOST || column == COLUMN_QUERY;
}

struct column_name {
    enum column column;
    unsigned rank; /* if two columns have the same meaning, the one with the lower rank is used */
    /* The unit in the name of the column, or 0 if there is none. For names like "time_ms" and "ttl (s)":
     * units per second. For "size (KB)": bytes per unit. */
    uint64_t unit;
    uint64_t seconds;      /* per unit, for minutes, hours and days. `unit` is then 1. Otherwise 0 */
    bool has_unknown_unit; /* as in "ttl (weeks)" */
    bool is_named;         /* --columns has given the column this meaning */
    bool in_web_logs;      /* the name has this meaning only if there is a COLUMN_URL, too */
    bool may_be_visitor;   /* in the Common Log Format, `host` is the client */
    bool was_url;          /* its name is one for a URL, but --columns has decided about the key */
    bool is_vague;         /* `id` may identify the request, and `request` may be the operation */
};

/* Finds the meaning of a column name. Upper and lower case are equal, and words may be separated by blanks, _
 * or -. "-" is COLUMN_NONE. */
bool name_column(struct field, struct column_name *);
/* Returns the number of units per second, for example 1000 for "ms", or 0 if the unit is unknown. Sets
 * *seconds like the field of struct column_name. */
uint64_t name_time_unit(struct field, uint64_t *seconds);

enum request_op {
    REQUEST_READ,
    REQUEST_WRITE,
    REQUEST_DELETE,
    REQUEST_OTHER /* HEAD and similar operations, which do not ask for a value */
};

/* Recognises names like "get" or "REST.PUT.OBJECT". */
bool name_op(struct field, enum request_op *);

#endif
