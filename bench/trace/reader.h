/* reader.h - the state of a trace reader: detect.c fills it in, and read.c uses it. */
#ifndef CORRAL_BENCH_TRACE_READER_H
#define CORRAL_BENCH_TRACE_READER_H

#include "bench/trace/input.h"
#include "bench/trace/order.h"
#include "bench/trace/read.h"

enum {
    HOSTS_SEEN = 4096,
    HOSTS_MANY = 50,      /* few servers have as many names as they have visitors */
    TIME_2001 = 978307200 /* in seconds since 1970. No duration is as long */
};

/* What the times show, as long as they may be the day numbers of a spreadsheet. */
struct days {
    bool are_possible, has_decimals, has_fallen;
    double lowest, highest;
};

/* The kinds of numbers that a column has had. They show whether 1.500 means 1500. */
struct points {
    bool none;      /* 900 */
    bool decimal;   /* 0.125, 1.5 */
    bool thousands; /* 1.500.000 */
    bool either;    /* 1.234, 1.500 */
    bool padded;    /* 1.500 */
};

struct reader {
    struct input *in;
    const char *file, *path; /* path: for messages. It also names the member of an archive */
    char member_path[512];
    unsigned members_read;
    const struct published *published; /* NULL unless the columns are those of a known trace */
    const char *guess;                 /* a sentence for the result, or NULL */
    bool is_key_uncertain;
    struct points time_points, ttl_points, cost_points;
    struct read_options options;
    enum format format;
    char separator; /* ' ' stands for any number of blanks */
    enum column columns[COLUMNS_MAX];
    unsigned column_count;
    unsigned fields_read;    /* of a row. The others are not even split */
    struct heading *heading; /* its count is 0 unless the file names its columns, and these names apply */
    char *earlier_members;   /* see reader_describe(); NULL before the second member of an archive */
    bool in_web_logs;        /* the key is a URL, or a method or a status decides which rows count */
    bool has_hosts, has_ttls;
    bool took_host, took_code; /* a row has used the column COLUMN_HOST, COLUMN_CODE */
    uint64_t server; /* if `host` names the server that wrote the log: the hash of this name. Otherwise 0 */
    struct days days;
    /* The column of the host may contain visitors. Then `hosts` has a bit for each value, to count them. */
    bool is_host_uncertain;
    uint64_t hosts[HOSTS_SEEN / 64];
    /* hash of the line with the column names, because files that were concatenated repeat this line */
    uint64_t header;
    size_t header_len;
    uint64_t time_unit, ttl_unit;       /* units per second; time_unit is 0 if it is unknown */
    uint64_t time_seconds, ttl_seconds; /* see `seconds` of struct column_name */
    uint64_t size_unit;                 /* bytes per unit, for sizes without a unit of their own */
    enum { TIMES_UNSEEN, TIMES_ARE_NUMBERS, TIMES_ARE_DATES } times_are;
    enum date_order date_order;
    bool silent; /* print no error messages, because this is only an attempt to detect the format */
    bool failed, has_sizes, has_times, has_costs;
    uint64_t line, passed_over, sizes; /* sizes: the sum of all rows */
    /* number of line ends within quotes, in the row that begins at `line` */
    uint64_t lines_within;
    struct request again; /* a row that counts as several requests */
    uint64_t times, first;
    struct order order;
    struct server_log *log; /* NULL unless this is the log of a cache server */
    struct recording_facts facts;
};

/* Names like "csv". */
extern const char *const format_names[FORMATS];

/* Returns the length of a record, or 0 if the format is text. */
unsigned record_bytes(enum format);
/* Detects the format by the first lines or bytes. They will be read again, except for lines that are not
 * requests. Prints an error and returns false if this fails. */
bool reader_detect(struct reader *);
/* Returns true if this line can be read as a row. The reader does not change. */
bool reader_accepts(const struct reader *, const char *line, size_t len);

#endif
