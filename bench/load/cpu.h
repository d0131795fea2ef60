/* cpu.h - measures the CPU time of another process. */
#ifndef CORRAL_BENCH_LOAD_CPU_H
#define CORRAL_BENCH_LOAD_CPU_H

#include <stdint.h>
#include <sys/types.h>

struct cpu_reading {
    int64_t total_ns;   /* all threads, including those that have ended */
    int64_t user_ticks; /* units of 10 ms, so only used to split the total */
    int64_t system_ticks;
};

struct cpu_spent {
    double total_ns;
    double user_ns; /* a part of the total, in proportion to the ticks */
    double system_ns;
};

/* Returns false if the process does not exist or may not be read. */
bool cpu_read(pid_t pid, struct cpu_reading *out);
struct cpu_spent cpu_between(const struct cpu_reading *before, const struct cpu_reading *after);

#endif
