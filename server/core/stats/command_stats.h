/* command_stats.h - statistics for each command: calls, time, and errors.
 *
 * Rules:
 * (1) Each worker has its own tables, and only this worker writes to them. To read the statistics, add the
 * tables of all workers with relaxed loads.
 * (2) Calls, rejected calls and failed calls are counted exactly.
 * (3) Time is measured so that it costs little. The end of one request is the beginning of the next one. In a
 * batch of at least STATS_SHORT requests, short commands (CMD_FAST or CMD_BRIEF, with few words) are only
 * timed in one of STATS_SAMPLE batches. The total time is estimated from these.
 * (4) Still, every request that is slower than the limits is noticed. A batch without single times is timed
 * as a whole. If it exceeds a limit, the requests in the next batches are timed one by one.
 * (5) Counters are never set to 0. A reset remembers the current sums, which are then subtracted. */
#ifndef CORRAL_COMMAND_STATS_H
#define CORRAL_COMMAND_STATS_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "server/base/ticks.h"
#include "server/core/command.h"

enum {
    STATS_SHORT = 8, /* in batches with fewer requests, each request is timed */
    /* Of the longer batches, one in this many is timed like that, too; a power of two. */
    STATS_SAMPLE = 16,
    STATS_WORDS = 16, /* a request with more words always counts as long */
    /* For example "config|get"; if the table is full, further ones are counted for their command. */
    STATS_SUBCOMMANDS = 256,
    /* Number of buckets in a histogram: four for each power of two, up to 2^40 ns. */
    STATS_BUCKETS = 160,
};

struct command_stats {
    uint64_t calls;    /* executed, successfully or not */
    uint64_t timed;    /* how many of these calls were timed */
    uint64_t ns;       /* the time of these timed calls */
    uint64_t rejected; /* refused before they were executed */
    uint64_t failed;   /* executed, but the reply was an error */
    /* Of the times in ns; NULL until a request was timed while latency-tracking was on. */
    _Atomic(uint64_t *) histogram;
};

struct subcommand_stats {
    _Atomic(const char *) name; /* static text, for example "config|get"; NULL: free */
    struct command_stats stats;
};

/* The statistics of one worker, or the sum of all workers. */
struct stats {
    uint64_t clock; /* when the last timed request ended, or when the batch began */
    uint64_t batch_began;
    uint64_t batch_known;        /* ticks of the batch that belong to requests with a time of their own */
    bool one_by_one;             /* time each request of this batch */
    unsigned attention;          /* for how many more batches each request is timed */
    uint32_t rng;                /* the state of the random number generator */
    const struct command *first; /* the first row of the command table */
    struct command_stats *rows;  /* one for each command */
    struct subcommand_stats subcommands[STATS_SUBCOMMANDS];
    uint64_t waits[STATS_BUCKETS]; /* of requests that waited until another client had loaded the value */
};

/* Returns NULL if memory is short. */
struct stats *stats_new(void);
void stats_free(struct stats **stats);

/* ---- called by the worker for each request ---- */

/* If `every` is true, each request of the batch is timed. */
void stats_batch_begin(struct stats *f, unsigned requests, bool every);
/* Begins a batch in a protocol whose commands are not in the table. The batch is timed as a whole. */
static inline void stats_batch_whole(struct stats *f)
{
    f->one_by_one = false;
    f->batch_known = 0;
    f->batch_began = ticks_now();
}
/* Returns the time in ns of the requests that were not timed one by one, or 0 if all were. */
uint64_t stats_batch_end(const struct stats *f);
/* Call this if a batch was slower than a limit, and it is unknown which request was slow. Then each request
 * of the next batches is timed. */
void stats_look_closer(struct stats *f);

static inline struct command_stats *stats_of(struct stats *f, const struct command *command)
{
    return &f->rows[command - f->first];
}

/* Returns true if this request has to be timed. */
static inline bool stats_times(const struct stats *f, const struct command *command, uint32_t words)
{
    return f->one_by_one || !(command->flags & (CMD_FAST | CMD_BRIEF)) || words > STATS_WORDS;
}

/* Returns the time at which a request begins: the end of the one before, or now. */
static inline uint64_t stats_begin(const struct stats *f)
{
    return f->one_by_one ? f->clock : ticks_now();
}

/* Increments a counter. Only the worker that owns the table may call this. */
static inline void stats_count(uint64_t *figure)
{
    __atomic_store_n(figure, *figure + 1, __ATOMIC_RELAXED);
}

/* Records the time of a request, and returns it in ns. `name` is command->name or the name of its subcommand.
 * Any other name is ignored. This happens after an EXEC, when `name` is the last command inside it. */
uint64_t stats_end(struct stats *f, const struct command *command, const char *name, uint64_t began,
                   bool failed, bool tracking);

/* Adds time to a request that has already been recorded, because its reply took longer. */
void stats_went_on(struct stats *f, const struct command *command, const char *name, uint64_t ns);

/* Records how long a request has waited for a value, in ms. */
void stats_waited(struct stats *f, int64_t ms);

/* ---- for reading the statistics ---- */

/* Adds the durations of all commands and waits to `sum`. */
void stats_durations(const struct stats *f, uint64_t sum[STATS_BUCKETS]);

/* Adds `one` to `total`. Leaves out histograms for which there is no memory. */
void stats_add(struct stats *total, const struct stats *one);
/* Subtracts `since` from `total`. The results are never below zero. */
void stats_subtract(struct stats *total, const struct stats *since);

/* Gets the i-th command. Subcommands like "config|get" follow behind the commands. Returns its name, or NULL
 * if there is none. */
const char *stats_row(const struct stats *f, size_t i, const struct command_stats **row);
static inline size_t stats_rows(void)
{
    return command_count() + STATS_SUBCOMMANDS;
}
/* Estimates the time of all calls from those that were timed. */
uint64_t stats_ns(const struct command_stats *row);
/* stats_bucket() returns the bucket for a duration. stats_bucket_end() returns the first duration that is
 * too long for a bucket. */
unsigned stats_bucket(uint64_t ns);
uint64_t stats_bucket_end(unsigned bucket);
/* Returns the time in ns within which `percent` of the requests were finished. The result is exact to a
 * quarter of a power of two. */
uint64_t stats_percentile(const uint64_t histogram[STATS_BUCKETS], double percent);

#endif
