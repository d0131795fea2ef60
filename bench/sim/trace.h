/* trace.h - a whole trace in memory, with its keys replaced by consecutive numbers.
 *
 * Keys are converted once to numbers from 1 on. After that, each lookup in a simulation is an array access. A
 * request takes 4 to 25 bytes, and twice as many while the trace is sorted by time. If there are many
 * requests, they go to a deleted temporary file in TMPDIR that is mapped into memory. So a trace may be
 * larger than the memory, but its keys must fit: they need about 20 bytes each. */
#ifndef CORRAL_BENCH_SIM_TRACE_H
#define CORRAL_BENCH_SIM_TRACE_H

#include "bench/sim/workload.h"
#include "bench/trace/read.h"

struct sim_trace {
    uint64_t requests;   /* rows */
    uint64_t reads;      /* the rows that are reads. Miss ratios refer to them */
    uint64_t read_bytes; /* the total size of all reads, or 1 for each without sizes */
    uint64_t rows_all;   /* these two: before sampling */
    uint64_t reads_all;
    uint32_t unique; /* the keys are 1..unique */
    bool has_sizes, has_costs;
    bool is_sorted;       /* the requests were not in the order of their times */
    uint64_t passed_over; /* rows that do not ask for a value */
    uint64_t time_unit;   /* time units per second in the file; 0 if there are no times to live */
    bool unit_guessed;    /* neither the trace nor an option contained the unit */
    uint32_t *keys;       /* one for each request, like the arrays below */
    uint32_t *sizes;      /* at least 1; NULL without sizes */
    uint8_t *ops;         /* enum request_op; NULL if all are reads */
    uint32_t *costs;      /* cost of loading the key, the last known value; NULL without costs */
    int64_t *times;       /* seconds; NULL without times to live */
    uint32_t *ttls;       /* in seconds; for a read, the last value of the key; NULL without */
    /* index of the next request for the same key, or REPLAY_NEVER; see sim_trace_look_ahead() */
    uint32_t *next;
    uint64_t footprint;              /* the sum of the largest size of each key; `unique` without sizes */
    char format[64];                 /* the detected format */
    char key_text[KEY_TEXT_MAX];     /* see reader_describe_key() */
    char size_text[160];             /* says which sizes are missing, or is empty */
    const struct workload *workload; /* NULL unless the trace is synthetic */
    uint64_t seed;
    /* data for the pictures: */
    /* number of reads, by the log2 of the requests since the previous request for the same key */
    uint64_t reuse[64];
    uint32_t *popularity; /* number of reads of each key, in descending order */
};

struct sim_trace_options {
    struct read_options read;
    double sample;       /* fraction of the keys to keep, chosen by their hash; 1 for all */
    uint64_t memory_max; /* limit in bytes for the keys and for requests that are not in a file */
    bool quiet;
};

/* Reads one or several files one after the other. Prints an error and returns NULL if this fails. */
struct sim_trace *sim_trace_read(char *const *paths, unsigned count, const struct sim_trace_options *);
/* The same for a synthetic workload. */
struct sim_trace *sim_trace_generate(const struct workload *, uint64_t seed,
                                     const struct sim_trace_options *);
/* Fills in `next`. Prints an error and returns false if there are too many requests or if there is not enough
 * memory. */
bool sim_trace_look_ahead(struct sim_trace *);
void sim_trace_free(struct sim_trace **);

#endif
