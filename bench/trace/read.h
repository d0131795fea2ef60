/* read.h - reads the requests of a trace in any supported format. */
#ifndef CORRAL_BENCH_TRACE_READ_H
#define CORRAL_BENCH_TRACE_READ_H

#include "bench/trace/names.h"
#include "server/traffic/recorded_trace.h"

struct request {
    uint64_t key;  /* a well mixed hash of the key's bytes */
    int64_t time;  /* in the trace's unit: reader_time_unit() */
    uint64_t size; /* bytes of key and value, or 0 if the trace does not contain sizes */
    uint64_t ttl;  /* in seconds, or 0 if there is none */
    /* cost of loading the key from its origin, in any unit; 0 if the trace does not contain costs */
    double cost;
    enum request_op op;
    /* Only for the logs of cache servers, see reader_facts(). They have no `ttl`. */
    enum traffic_op traffic;
    uint64_t ttl_ms, packed;
};

enum format {
    FORMAT_DETECT,
    FORMAT_KEYS,
    FORMAT_TABLE,
    FORMAT_TR,
    FORMAT_LIS,
    FORMAT_TWITTER,
    FORMAT_ORACLE,
    FORMAT_IBM,
    FORMAT_MSR,
    FORMAT_WEBLOG,
    FORMAT_JSON,
    FORMAT_RECORDING,
    FORMAT_MONITOR,
    FORMAT_WATCH,
    FORMAT_KEYS32,
    FORMAT_KEYS64,
    FORMAT_VSCSI,
    FORMATS
};

enum { COLUMNS_MAX = 128, NAMED_MAX = 16, OPS_MAX = 32 };

struct read_options {
    enum format format;
    /* of a table. If all are COLUMN_NONE, the first line of the file names the columns */
    enum column columns[COLUMNS_MAX];
    unsigned column_count;
    /* Columns or JSON members that the user has chosen by their names. The name "-" means none. */
    struct {
        struct field name;
        struct column_name meaning;
    } named[NAMED_MAX];
    unsigned named_count;
    bool has_other_files;               /* the requests will be sorted together with those of other files */
    uint64_t time_seconds, ttl_seconds; /* see `seconds` of struct column_name */
    uint64_t time_unit, ttl_unit;       /* number of units per second; 0: the trace says it */
    uint64_t size_unit;                 /* number of bytes per unit; 0: the trace says it */
    enum request_op ops[OPS_MAX]; /* the meaning of the numbers 0, 1, 2 ... in the column for the operation */
    unsigned op_count;
    bool with_size_0;      /* in the format oracleGeneral, records with size 0 are requests, too */
    bool with_all_traffic; /* in the log of a cache server, changes of TTLs and lookups come as REQUEST_OTHER
                            */
};

/* Each function parses the value of a command line option into a struct read_options. If it is wrong, prints
 * an error and returns false. The text must live as long as the options. */
bool read_columns(const char *text, void *options);   /* "time,key,-,size" or "key=name,ttl=-" */
bool read_format(const char *name, void *options);    /* "csv" */
bool read_time_unit(const char *name, void *options); /* "ms" */
bool read_ops(const char *text, void *options);       /* "put,get,delete" */
bool read_size_0(const char *text, void *options);    /* "skip", "count" */

struct reader;

/* Opens a trace, and detects its format unless it is given. Prints an error and returns NULL if this
 * fails. */
struct reader *reader_open(const char *path, const struct read_options *);
void reader_close(struct reader **);
/* Reads the next request. Returns false at the end. After an error, prints line, column and value, and
 * returns false. */
bool reader_next(struct reader *, struct request *);
bool reader_failed(const struct reader *);
/* Return the position of the last request: its line or record, and the column of its key. */
uint64_t reader_line(const struct reader *);
unsigned reader_key_column(const struct reader *);
/* Adds to the text in `to` what was guessed, what the key is, and which columns or members were used and left
 * out. If the text already describes another file, this one is only added if it differs. Call this after the
 * last request. */
enum { READING_TEXT_MAX = 4096 };
void reader_describe(const struct reader *, char to[READING_TEXT_MAX]);
double reader_progress(const struct reader *);    /* like input_progress() */
const char *reader_format(const struct reader *); /* "csv" */
bool reader_has_sizes(const struct reader *);     /* may become false while the trace is read */
/* Also true for JSON lines, where a member with an unknown name may be the size. */
bool reader_may_have_sizes(const struct reader *);
bool reader_has_urls(const struct reader *); /* the keys are URLs */
/* Returns NULL unless the trace is the log of a cache server. The facts are complete after the last request.
 */
const struct recording_facts *reader_facts(const struct reader *);
/* Returns true if the key may really be the id of a request, or a whole line of a log. It takes so many
 * requests without a repeated key to tell. */
enum { UNCERTAIN_KEYS_MIN = 100 };
bool reader_is_key_uncertain(const struct reader *);
bool reader_has_times(const struct reader *);
bool reader_has_costs(const struct reader *);
/* Returns the number of time units per second, or 0 if neither the format nor the name of the column says it.
 * Known after the first request. */
uint64_t reader_time_unit(const struct reader *);
/* These two are only valid after the whole trace was read. The first returns true if the times seem to be
 * durations, which say nothing about the order of the requests. The second returns true if the requests are
 * not in the order of their times. */
bool reader_has_durations(const struct reader *);
bool reader_has_disorder(const struct reader *);
/* Returns the number of skipped rows. These do not ask for a value: HEAD and similar operations, and records
 * of size 0. */
uint64_t reader_passed_over(const struct reader *);

#endif
