/* args.h - parses a command line by a table with one row for each option. One function receives the
 * values. */
#ifndef CORRAL_BENCH_LOAD_ARGS_H
#define CORRAL_BENCH_LOAD_ARGS_H

#include <stdint.h>

struct arg_row {
    int id; /* at least 256, so that it differs from all letters */
    const char *name;
    const char *argument; /* NULL: the option has no value */
    const char *help;
};

struct arg_table {
    const char *program; /* error messages and the help begin with this name */
    const struct arg_row *rows;
    int count;
};

/* Called for each option, in order. `value` is NULL if the option has none. */
typedef void arg_handler(void *into, int id, const char *name, const char *value);

/* Parses the command line. If it does not fit the table, prints an error and exits with 2. Moves all words
 * that are not options to the end of argv, and returns the index of the first one. */
int args_read(const struct arg_table *table, int argc, char **argv, arg_handler *take, void *into);
/* For programs that accept only options: prints an error and exits with 2 if there are other words. */
void args_no_more(int argc, char **argv, int from);
void args_print_help(const struct arg_table *table, const char *purpose);

/* The following functions also print an error and exit with 2 if the value is wrong. */
__attribute__((format(printf, 1, 2))) _Noreturn void arg_error(const char *format, ...);
/* returns a copy, and hides the original in the list of processes */
const char *arg_secret(const char *text);
/* also accepts 10k and 5m */
uint64_t arg_number(const char *name, const char *text, uint64_t min, uint64_t max);
double arg_real(const char *name, const char *text, double max); /* at least 0 */

#endif
