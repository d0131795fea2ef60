/* args.h - parses the command line of corral-load or corral-sim by a table with one row for each option. */
#ifndef CORRAL_BENCH_LOAD_ARGS_H
#define CORRAL_BENCH_LOAD_ARGS_H

#include <stdint.h>

struct arg_row {
    const char *name;
    const char *argument; /* NULL: the option has no value */
    const char *help;     /* NULL: the help leaves the option out */
    /* At most one of these gets the value: */
    bool *flag;
    const char **text;
    const char **secret; /* a copy, because the original is hidden in the list of processes */
    uint32_t *u32;       /* numbers may be written like sizes, for example 10k */
    uint64_t *u64;
    int *integer;
    double *real;
    bool (*take)(const char *value, void *into); /* prints an error and returns false if the value is wrong */
    void *into;
    double min, max;     /* for numbers. max 0: 2^63 */
    const char *choices; /* with spaces between them. *u32 gets the position of the value among them */
};

struct arg_table {
    const char *program;     /* error messages begin with this name */
    const char *intro;       /* the help before the options */
    void (*more_help)(void); /* prints the help after them. May be NULL */
    struct arg_row rows[48];
};

/* Parses the command line, and answers --help and --version. Moves all words that are not options to the
 * front of argv, and returns their number. Like all functions here, prints an error and exits with 2 if
 * something is wrong. */
int args_read(const struct arg_table *table, int argc, char **argv);
[[noreturn]] __attribute__((format(printf, 1, 2))) void arg_error(const char *format, ...);
double arg_real(const char *name, const char *text, double min, double max);

#endif
