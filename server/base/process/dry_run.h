/* dry_run.h - asks the installed program whether it could start a node with a command line. */
#ifndef CORRAL_DRY_RUN_H
#define CORRAL_DRY_RUN_H

#include <stddef.h>
#include <sys/types.h>

struct program {
    const char *path;
    char *const *argv, *const *env;
    int folder; /* in which it runs; -1: the current one */
};

/* Runs the program with --check-config behind its other arguments. `node` is the process that the new node
 * would replace. Returns false if the new node could not start; `err` then contains one line with the reason.
 * The program gets a minute. */
bool dry_run(const struct program *program, pid_t node, char *err, size_t err_len);

#endif
