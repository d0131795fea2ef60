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

enum sim_op {
    SIM_READ = REQUEST_READ, /* stores the key if it misses */
    SIM_WRITE = REQUEST_WRITE,
    SIM_DELETE = REQUEST_DELETE,
    /* Only the log of a cache server has the others, see fills.h. */
    SIM_LOOK,    /* a read that stores nothing */
    SIM_FILL,    /* stores the key if it is missing */
    SIM_REWRITE, /* the same, but also renews the TTL of a key that is there */
    SIM_CHANGE,  /* a write that keeps the TTL */
    SIM_REPLACE, /* a write to a key that is there */
    SIM_EXPIRE,  /* sets the TTL of a key that is there */
    SIM_NOTHING
};

static inline bool sim_is_read(enum sim_op op)
{
    return op == SIM_READ || op == SIM_LOOK;
}

enum {
    SIM_TICK_MS =
        100, /* the unit of times and TTLs in the log of a cache server. Other traces have seconds */
    SIM_PACKED_PLAIN = 255,
    SIM_STEPS = 1000 /* a warm-up ends after one of these equal parts of a trace */
};

/* The sums of all requests before a step. */
struct sim_step {
    uint64_t reads, read_bytes, read_cost;
    uint64_t first_reads; /* reads that are the first request for their key */
};

struct sim_trace {
    uint64_t requests; /* rows */
    uint64_t reads;    /* the rows that are reads. Miss ratios refer to them */
    uint64_t lookups;  /* the rows that the recorder has added */
    double sample;     /* the fraction of the keys that the trace contains */
    uint64_t rows_all; /* these four: before sampling */
    uint64_t reads_all;
    double read_bytes_all, read_cost_all; /* without sizes, each read has 1 byte */
    struct sim_step steps[SIM_STEPS + 1];
    uint8_t
        *idle_reads; /* by key: its reads, up to 255, if the second half of the trace does not use it; or 0 */
    bool is_server_log;
    double seen_misses;     /* in such a log: the share of the later reads that have visibly missed */
    double seen_part_fills; /* those of them that a write of a part of the value has followed */
    double census_growth;   /* the share of the bytes in the census that collections have gained unseen */
    uint64_t false_reads;   /* see hidden_deletes.h */
    bool is_edited;         /* a recording has not the number of reads that its facts say */
    struct recording_facts facts;
    uint32_t unique; /* the keys are 1..unique */
    bool has_sizes, has_costs;
    bool is_sorted;       /* the requests were not in the order of their times */
    uint64_t passed_over; /* rows that do not ask for a value */
    uint64_t time_unit;   /* time units per second in the file; 0 if there are no times to live */
    bool unit_guessed;    /* neither the trace nor an option contained the unit */
    uint32_t *keys;       /* one for each request, like the arrays below */
    uint32_t *sizes;      /* at least 1; NULL without sizes */
    uint8_t *ops;         /* enum sim_op; NULL if all are reads */
    /* the size of the packed item, in 255ths of the plain size; NULL unless a recording has it */
    uint8_t *packed;
    uint64_t footprint_by_packed[SIM_PACKED_PLAIN + 1];
    uint32_t *costs; /* cost of loading the key, the last known value; NULL without costs */
    int64_t *times;  /* seconds or ticks; NULL without times to live */
    uint32_t *ttls;  /* in the same unit; for a read, the last value of the key; NULL without */
    /* index of the next request for the same key, or REPLAY_NEVER; see sim_trace_look_ahead() */
    uint32_t *next;
    uint64_t footprint;              /* the sum of the largest size of each key; `unique` without sizes */
    char format[64];                 /* the detected format */
    char reading[READING_TEXT_MAX];  /* see reader_describe() */
    char size_text[160];             /* says which sizes are missing, or is empty */
    const struct workload *workload; /* NULL unless the trace is synthetic */
    uint64_t seed;
    /* data for the pictures: */
    /* number of reads, by the log2 of the requests since the previous request for the same key */
    uint64_t reuse[64];
    uint32_t *popularity; /* number of reads of each key, in descending order */
};

/* Returns the index of the first request of a step. */
static inline uint64_t sim_step_begin(const struct sim_trace *t, unsigned step)
{
    return t->requests * step / SIM_STEPS;
}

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
