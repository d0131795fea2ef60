/* policy_file.h - compiles a user's policy with the machine's C compiler, and loads it.
 *
 * The program contains the headers that a policy may include. So it needs no checkout, and they always match
 * its code. */
#ifndef CORRAL_BENCH_SIM_POLICY_FILE_H
#define CORRAL_BENCH_SIM_POLICY_FILE_H

#include "server/evict/evict.h"

/* The source of example/car.c. */
extern const char policy_file_example[];

/* Returns the first policy that the file defines. Prints an error and returns NULL if this fails. */
const struct evict_type *policy_file_load(const char *path);

#endif
