/* overview.h - compares the policies across several synthetic workloads, in one table and on one page. */
#ifndef CORRAL_BENCH_SIM_OVERVIEW_H
#define CORRAL_BENCH_SIM_OVERVIEW_H

#include "bench/sim/report.h"

struct overview {
    const struct sim_report *reports[WORKLOADS]; /* with all their cells done */
    unsigned count;
    const struct evict_type *const *policies; /* as the user has named them */
};

/* Prints the table to stdout. */
void overview_table(const struct overview *overview);
/* Writes report.html into the directory, and the report of each workload into a subdirectory. Prints an error
 * and returns false if this fails. */
bool overview_write(const struct overview *overview, const char *dir);

#endif
