/* parameters.h - makes variants of policies, such as s3fifo:small=0.05:promote=1. */
#ifndef CORRAL_BENCH_SIM_PARAMETERS_H
#define CORRAL_BENCH_SIM_PARAMETERS_H

#include "server/evict/evict.h"

#include <stdio.h>

enum { PARAMETERS_MAX = 32, VARIANT_NAME_MAX = 128 };

struct variant {
    struct evict_type type;
    struct evict_parameter parameters[PARAMETERS_MAX + 1];
    char name[VARIANT_NAME_MAX]; /* has no character that CSV, JSON or HTML would have to escape */
};

/* Copies a policy under another name, and applies settings like ":small=0.05:promote=1", which may be empty.
 * Prints an error and returns false if one is wrong. */
bool variant_make(struct variant *, const struct evict_type *base, const char *name, const char *settings);
/* Writes a line for each parameter. */
void parameters_list(FILE *f, const struct evict_type *);

#endif
