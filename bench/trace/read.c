/* read.c - converts the rows of a trace to requests.
 *
 *   keys     KEY                                   one per line
 *   csv      named columns, separated by commas, tabs or semicolons
 *   tr       TIME KEY SIZE [...]                   separated by blanks (webcachesim)
 *   lis      FIRST COUNT IGNORED NUMBER            separated by blanks (from the ARC paper)
 *   twitter  TIME,KEY,KEY-SIZE,VALUE-SIZE,CLIENT,OP,TTL
 *   ibm      TIME OP KEY [SIZE [FROM TO]]          separated by blanks (IBM's object store)
 *   msr      TIME,HOST,DISK,OP,OFFSET,SIZE,TOOK    host, disk and offset are the key (MSR Cambridge)
 *   weblog   the logs of nginx, Apache, HAProxy and others (weblog.c)
 *   json     one object on each line; the names of its members are known names of columns
 *   recording, monitor, watch                      the logs of cache servers (server_log.c)
 *   oracle   24 bytes: u32 time, u64 key, u32 size, i64 next use (libCacheSim)
 *   vscsi    32 bytes with size, block and time (CloudPhysics)
 *   keys32, keys64                                 binary keys of 4 or 8 bytes (cache2k, Caffeine)
 *
 * Rules:
 * 1. A key is identified by a hash of 64 bits. The probability that any two of n keys are confused is n^2 /
 *    2^65.
 * 2. If a row does not have the expected format, the reading ends with a message that names line, column and
 *    value.
 * 3. Empty lines, lines that begin with #, repeated headers, and the totals below a table are skipped.
 * 4. Logs contain other lines, too: messages of the server, and requests that make no sense. They are skipped
 *    and counted. */
#include "bench/trace/describe.h"
#include "bench/trace/ambiguity.h"
#include "bench/trace/heading.h"
#include "bench/trace/members.h"
#include "bench/trace/published.h"
#include "bench/trace/server_log.h"
#include "bench/trace/size.h"
#include "bench/trace/take.h"
#include "bench/trace/weblog.h"
#include "bench/trace/wrapped.h"
#include "server/base/encoding.h"
#include "server/base/escape.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* A row counts as empty if this number of fields are. */
enum { FIELDS_READ_MIN = 32 };

static uint64_t key_of_number(uint64_t number)
{
    return XXH3_64bits(&number, sizeof(number));
}

/* Returns true if this column may be empty. Deletions have only few columns, and IBM's traces also omit some
 * in other rows. */
static bool may_be_missing(const struct reader *r, enum column column, enum request_op op)
{
    return column != COLUMN_KEY && column != COLUMN_TIME && column != COLUMN_OP &&
           (r->format == FORMAT_IBM || op == REQUEST_DELETE || op == REQUEST_OTHER);
}

static bool has_digit(struct field f)
{
    for (size_t i = 0; i < f.len; i++)
        if (f.at[i] >= '0' && f.at[i] <= '9')
            return true;
    return false;
}

/* Public traces write "-" or -1 for a value that they lack. */
static bool is_unknown(struct field f)
{
    return field_is(f, "-") || field_is(f, "-1");
}

static bool table_row(struct reader *r, const struct field *fields, unsigned n, struct request *q)
{
    struct field method = {"", 0}, status = {"", 0}, code = {"", 0};
    uint64_t key_size = 0, host = 0, query = 0;
    unsigned method_column = 0;
    bool ok = true, has_size = false;

    for (unsigned i = 0; ok && i < r->column_count; i++) {
        if (r->columns[i] == COLUMN_NONE)
            continue;
        if (r->format == FORMAT_JSON && fields[i].len == 0 && r->columns[i] != COLUMN_TIME)
            continue; /* objects may have different members */
        if (i >= n && may_be_missing(r, r->columns[i], q->op))
            continue;
        if (i >= n)
            return reader_complain(r, n, "the line ends before all columns were there", fields[n - 1]);
        if (r->published != NULL && is_unknown(fields[i])) {
            q->op = r->columns[i] == COLUMN_KEY && fields[i].len == 1 ? REQUEST_OTHER : q->op;
            if (r->columns[i] != COLUMN_KEY)
                continue;
        }
        if (r->published != NULL && r->columns[i] == COLUMN_SIZE && q->size > 0)
            continue;
        has_size |= r->columns[i] == COLUMN_SIZE && fields[i].len > 0;
        switch (r->columns[i]) {
        case COLUMN_TIME: ok = take_time(r, fields[i], i + 1, &q->time); break;
        case COLUMN_KEY: ok = take_key(r, fields[i], i + 1, &q->key); break;
        case COLUMN_URL: ok = take_url(r, fields[i], i + 1, q, &method); break;
        case COLUMN_HOST: ok = take_host(r, fields[i], i + 1, &host); break;
        case COLUMN_QUERY: ok = fields[i].len == 0 || take_key(r, fields[i], i + 1, &query); break;
        case COLUMN_CODE: code = fields[i]; break;
        case COLUMN_METHOD:
            method = fields[i].len > 0 ? fields[i] : method;
            method_column = i + 1;
            break;
        case COLUMN_STATUS: status = fields[i]; break;
        case COLUMN_SIZE: ok = take_size(r, fields[i], i + 1, r->size_unit, &q->size); break;
        case COLUMN_KEY_SIZE: ok = take_size(r, fields[i], i + 1, 1, &key_size); break;
        case COLUMN_OP: ok = take_op(r, fields[i], i + 1, &q->op); break;
        case COLUMN_TTL: ok = take_ttl(r, fields[i], i + 1, &q->ttl); break;
        case COLUMN_COUNT: ok = take_count(r, fields[i], i + 1, &r->times); break;
        case COLUMN_COST: ok = take_cost(r, fields[i], i + 1, &q->cost); break;
        case COLUMN_VISITOR:
        case COLUMN_LOGIN:
        case COLUMN_NONE:
        case COLUMN_KINDS: break;
        }
    }
    q->key += 3 * host + 5 * query; /* so that the order of these columns may differ between files */
    if (q->size > 0 && q->size + key_size <= UINT32_MAX)
        q->size += key_size;
    if (status.len == 0 && method.len > 0 && code.len == 3 && has_digit(code)) {
        status = code;
        r->took_code = true;
    }
    if (!ok || !r->in_web_logs || q->op == REQUEST_OTHER)
        return ok;
    take_answer(method, status, has_size, q);
    return q->op != REQUEST_OTHER || method_column == 0 || r->format == FORMAT_WEBLOG ||
           check_method(r, method, method_column, status);
}

static bool tr_row(struct reader *r, const struct field *fields, unsigned n, struct request *q)
{
    if (n < 3)
        return reader_complain(r, n, "TIME KEY SIZE is expected", fields[0]);
    return take_time(r, fields[0], 1, &q->time) && take_key(r, fields[1], 2, &q->key) &&
           take_size(r, fields[2], 3, 1, &q->size);
}

static bool lis_row(struct reader *r, const struct field *fields, unsigned n)
{
    if (n < 2 || field_number(fields[0], &r->first) != NUMBER_WHOLE)
        return reader_complain(r, 1, "FIRST COUNT is expected, the number of the first block and how many",
                               fields[0]);
    return take_count(r, fields[1], 2, &r->times);
}

static bool is_empty_row(const struct field *fields, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (fields[i].len > 0)
            return false;
    return true;
}

/* Returns true if the field is the sum of all sizes. If sizes have a unit like KB, they and their sum are
 * rounded. */
static bool is_sum(const struct reader *r, struct field f)
{
    uint64_t sum, off, most = r->size_unit > 1 ? r->size_unit + r->sizes / 1000 : 0;

    if (field_number(f, &sum) == NUMBER_NONE)
        return false;
    if (r->size_unit > 1 && !size_read(f, r->size_unit, r->separator == ',', &sum))
        return false;
    off = sum > r->sizes ? sum - r->sizes : r->sizes - sum;
    return off <= most;
}

static bool is_word_for_total(struct field f)
{
    static const char *const words[] = {
        "total",          "totals", "sum",  "grand total", "summe", "gesamt", "gesamtsumme", "totale",
        "gesamtergebnis", "somme",  "suma", "totaal",      "summa", "Итого",  "合計",        "合计"};

    f.len -= f.len > 0 && f.at[f.len - 1] == ':';
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (field_is(f, words[i]))
            return true;
    return false;
}

/* Returns true for the last line of a table if it contains the sum of all sizes, or a word like "Total". A
 * last key may have the size of all others together, but not below many rows. */
static bool is_total(const struct reader *r, const struct field *fields, unsigned n)
{
    enum { MANY = 100 };
    bool sum = false, incomplete = false, named;
    unsigned first = 0;

    if (!input_is_over(r->in))
        return false;
    while (first < n && fields[first].len == 0)
        first++;
    named = first < n && is_word_for_total(fields[first]);
    for (unsigned i = 0; i < r->column_count && i < n; i++) {
        sum |= r->columns[i] == COLUMN_SIZE && r->sizes > 0 && is_sum(r, fields[i]);
        incomplete |= r->columns[i] == COLUMN_TIME && !has_digit(fields[i]);
        incomplete |= (r->columns[i] == COLUMN_KEY || r->columns[i] == COLUMN_OP) && fields[i].len == 0;
    }
    return sum ? named || incomplete || r->line > MANY : named && incomplete;
}

static bool take_row(struct reader *r, const struct field *fields, unsigned n, struct request *q)
{
    bool ok = table_row(r, fields, n, q);

    r->sizes += q->size;
    r->passed_over += ok && q->op == REQUEST_OTHER;
    return ok && q->op != REQUEST_OTHER;
}

static bool log_line(struct reader *r, char *line, size_t len, struct request *q)
{
    struct field fields[COLUMNS_MAX];

    line = r->format == FORMAT_JSON ? unwrap_container(line, &len) : unwrap_weblog(line, &len);
    if (r->format == FORMAT_JSON ? members_split(r, line, len, fields) : weblog_split(line, len, fields))
        return take_row(r, fields, r->column_count, q);
    r->passed_over++;
    return false;
}

static bool is_log(const struct reader *r)
{
    return r->format == FORMAT_WEBLOG || r->format == FORMAT_JSON;
}

/* Returns false if the row contains no request. r->failed is then set if this is an error. */
static bool text_row(struct reader *r, char *line, size_t len, struct request *q)
{
    struct field fields[COLUMNS_MAX];
    unsigned n;

    *q = (struct request){.op = REQUEST_READ};
    r->times = 1;
    if (is_log(r))
        return log_line(r, line, len, q);
    n = fields_split(line, len, r->format == FORMAT_KEYS ? '\n' : r->separator, fields, r->fields_read);
    if (fields[0].len == 0 && is_empty_row(fields, n))
        return false;
    switch (r->format) {
    case FORMAT_KEYS: return take_key(r, fields[0], 1, &q->key);
    case FORMAT_TR: return tr_row(r, fields, n, q);
    case FORMAT_LIS: return lis_row(r, fields, n);
    default: break;
    }
    if (is_total(r, fields, n))
        return false;
    return take_row(r, fields, n, q);
}

static bool is_remark(const char *line, size_t len)
{
    return line[0] == '#' && !is_sheet_error((struct field){line, len});
}

/* Files that were concatenated repeat the line with the column names and the byte order mark. */
static bool is_header_again(const struct reader *r, const char *line, size_t len)
{
    return len == r->header_len && XXH3_64bits(line, len) == r->header;
}

bool reader_accepts(const struct reader *r, const char *line, size_t len)
{
    char text[8192];
    struct reader trial = *r;
    struct request ignored;

    if (len > sizeof(text))
        return true;
    memcpy(text, line, len);
    trial.silent = true;
    return text_row(&trial, text, len, &ignored) || trial.passed_over > r->passed_over;
}

/* Quotes can also be part of a key, for example in a search for 24" screens. If two lines could also be
 * separate rows, they are not joined, because otherwise a request would be lost. */
static bool is_one_row(const struct reader *r, const char *row, size_t len)
{
    enum { LINES_MAX = 16 };
    const char *end = row + len, *stop;
    unsigned lines = 0, rows = 0;

    for (const char *at = row; at < end; at = stop + 1) {
        stop = memchr(at, '\n', (size_t)(end - at));
        stop = stop != NULL ? stop : end;
        rows += reader_accepts(r, at, (size_t)(stop - at) - (stop > at && stop[-1] == '\r'));
        if (++lines > LINES_MAX || rows > 1)
            return false;
    }
    return true;
}

/* In a table, a key in quotes may contain line ends. */
static size_t take_rest_of_row(struct reader *r, const char *line, size_t len)
{
    /* looks only at this number of bytes, which are already in the buffer, because reading more could move
     * the line */
    enum { BEHIND = INPUT_PEEK_MAX / 2 };
    const char *behind, *end;
    size_t there = input_peek(r->in, BEHIND, &behind);
    size_t row = fields_row_length(line, len, (size_t)(behind - line) + there, r->separator);

    end = line + row;
    if (row <= len || (end == behind + there && there == BEHIND) || !is_one_row(r, line, row))
        return len;
    for (const char *at = line + len; (at = memchr(at, '\n', (size_t)(end - at))) != NULL; at++)
        r->lines_within++;
    input_skip(r->in, (size_t)(end - behind) + (end < behind + there));
    return row - (end[-1] == '\r');
}

static bool next_text_row(struct reader *r)
{
    char *line;
    /* kept: the length without blanks at the end. In a file with tabs, these can be empty columns */
    size_t mark, len, kept;

    do {
        r->times = 0;
        if (r->failed || !input_line(r->in, &line, &len))
            return false;
        r->line += 1 + r->lines_within;
        r->lines_within = 0;
        mark = encoding_mark(line, len);
        line += mark;
        len -= mark;
        if (r->format != FORMAT_KEYS && !is_log(r) && memchr(line, '"', len) != NULL)
            len = take_rest_of_row(r, line, len);
        for (kept = len; kept > 0 && (line[kept - 1] == ' ' || line[kept - 1] == '\t');)
            kept--;
    } while (kept == 0 || is_remark(line, kept) || is_header_again(r, line, kept) ||
             !text_row(r, line, r->separator == '\t' ? len : kept, &r->again));
    return true;
}

/* The binary formats: the length of a record, and the offset and length of its fields. The byte order of a
 * key does not matter. */
static const struct record_format {
    unsigned bytes;
    struct place {
        unsigned at, len;
    } key, time, size;
    uint64_t time_unit;
} records[FORMATS] = {
    [FORMAT_ORACLE] = {24, .key = {4, 8}, .time = {0, 4}, .size = {12, 4}, .time_unit = 1},
    [FORMAT_VSCSI] = {32, .key = {16, 8}, .time = {24, 8}, .size = {4, 4}, .time_unit = 1000000},
    [FORMAT_KEYS32] = {4, .key = {0, 4}},
    [FORMAT_KEYS64] = {8, .key = {0, 8}},
};

unsigned record_bytes(enum format format)
{
    return records[format].bytes;
}

static uint64_t number_at(const char *record, struct place place)
{
    uint64_t number = 0;

    if (place.len == 8)
        memcpy(&number, record + place.at, 8);
    else if (place.len == 4)
        memcpy(&number, record + place.at, 4);
    return number;
}

/* In oracleGeneral, gets that found no value in Twitter's traces have size 0. libCacheSim skips them, too. */
static bool next_record(struct reader *r, struct request *q)
{
    const struct record_format *f = &records[r->format];
    const char *at;
    char fault[128];

    for (;; r->passed_over++) {
        size_t got = input_peek(r->in, f->bytes, &at);

        r->line++;
        if (got == 0 || input_failed(r->in))
            return false;
        if (got < f->bytes) {
            snprintf(
                fault, sizeof(fault),
                "the file ends in the middle of a record of %u bytes (line and column are record and byte)",
                f->bytes);
            return reader_complain(r, (unsigned)got, fault, (struct field){NULL, 0});
        }
        *q = (struct request){.key = key_of_number(number_at(at, f->key)),
                              .time = (int64_t)(number_at(at, f->time) & INT64_MAX / 2),
                              .size = number_at(at, f->size)};
        input_skip(r->in, f->bytes);
        if (q->size > 0 || f->size.len == 0 || r->options.with_size_0)
            return true;
    }
}

static bool next_in_file(struct reader *r, struct request *q)
{
    if (r->log != NULL)
        return server_log_next(r, q);
    if (record_bytes(r->format) > 0) {
        if (!next_record(r, q))
            return false;
        order_add(&r->order, q->time);
        return true;
    }
    while (r->times == 0) { /* a row can stand for 0 requests */
        if (!next_text_row(r))
            return false;
        order_add(&r->order, r->again.time);
    }
    r->times--;
    if (r->format == FORMAT_LIS)
        r->again.key = key_of_number(r->first++);
    *q = r->again;
    return true;
}

/* Detects the format of a file, or of a member of an archive. */
static bool begin_file(struct reader *r)
{
    const struct read_options *o = &r->options;

    r->path = r->file;
    if (input_member(r->in) != NULL) {
        snprintf(r->member_path, sizeof(r->member_path), "%s/%s", r->file, input_member(r->in));
        r->path = r->member_path;
        r->members_read++;
    }
    r->format = o->format;
    memcpy(r->columns, o->columns, sizeof(r->columns));
    r->column_count = o->column_count;
    r->time_unit = o->time_unit;
    r->ttl_unit = o->ttl_unit;
    r->size_unit = o->size_unit;
    r->time_seconds = o->time_seconds;
    r->ttl_seconds = o->ttl_seconds;
    r->fields_read = o->column_count > FIELDS_READ_MIN ? o->column_count : FIELDS_READ_MIN;
    memset(r->heading, 0, sizeof(*r->heading));
    if (!reader_detect(r))
        return false;
    if (record_bytes(r->format) > 0)
        r->time_unit = records[r->format].time_unit;
    r->time_unit = o->time_unit > 0 ? o->time_unit : r->time_unit;
    r->ttl_unit = r->ttl_unit > 0 ? r->ttl_unit : 1;
    r->size_unit = r->size_unit > 0 ? r->size_unit : 1;
    r->has_sizes = r->has_times = r->format == FORMAT_TR || records[r->format].size.len > 0 || r->log != NULL;
    for (unsigned i = 0; i < r->column_count; i++) {
        r->has_sizes |= r->columns[i] == COLUMN_SIZE;
        r->has_costs |= r->columns[i] == COLUMN_COST;
        r->has_times |= r->columns[i] == COLUMN_TIME;
        r->in_web_logs |=
            r->columns[i] == COLUMN_URL || r->columns[i] == COLUMN_METHOD || r->columns[i] == COLUMN_STATUS;
        if (r->columns[i] != COLUMN_NONE && i >= r->fields_read)
            r->fields_read = i + 1;
    }
    r->days.are_possible = r->has_times && r->time_unit == 0 && r->published == NULL &&
                           (r->format == FORMAT_TABLE || r->format == FORMAT_JSON);
    return true;
}

/* Checks what only the whole file can show. */
static bool end_file(struct reader *r)
{
    r->failed =
        reader_failed(r) || !ambiguity_check_times(r) || (r->format == FORMAT_JSON && !heading_has_named(r));
    return !r->failed;
}

/* The members of an archive are the parts of one trace, so they must be alike. */
static bool next_member(struct reader *r)
{
    struct reader before = *r;

    if (!end_file(r) || !input_next_member(r->in))
        return false;
    if (r->earlier_members == NULL && (r->earlier_members = calloc(1, READING_TEXT_MAX)) == NULL) {
        r->failed = true;
        return reader_refuse(r, "not enough memory");
    }
    describe_file(r, r->earlier_members);
    server_log_close(r);
    *r = (struct reader){.in = before.in,
                         .file = before.file,
                         .options = before.options,
                         .heading = before.heading,
                         .earlier_members = r->earlier_members,
                         .members_read = before.members_read,
                         .passed_over = before.passed_over,
                         .order = before.order,
                         .date_order = before.date_order,
                         .facts = before.facts};
    r->failed = !begin_file(r);
    if (!r->failed &&
        (r->format != before.format || r->format == FORMAT_RECORDING || r->published != before.published ||
         r->has_sizes != before.has_sizes || r->has_times != before.has_times ||
         r->has_costs != before.has_costs || (r->time_unit > 0 && r->time_unit != before.time_unit))) {
        fprintf(stderr,
                "%s: %s: does not continue the trace in the files before it: unpack the archive, and name "
                "its files or their directory\n",
                program_invocation_short_name, LOG_STRING(r->path));
        r->failed = true;
    }
    return !r->failed;
}

bool reader_next(struct reader *r, struct request *q)
{
    while (!next_in_file(r, q))
        if (!next_member(r))
            return false;
    return true;
}

struct reader *reader_open(const char *path, const struct read_options *o)
{
    struct reader *r = calloc(1, sizeof(*r));

    if (r == NULL)
        return NULL;
    r->file = strcmp(path, "-") == 0 ? "stdin" : path;
    r->options = *o;
    if ((r->heading = malloc(sizeof(*r->heading))) == NULL || (r->in = input_open(path)) == NULL ||
        !begin_file(r))
        reader_close(&r);
    return r;
}

void reader_close(struct reader **rp)
{
    if (*rp == NULL)
        return;
    input_close(&(*rp)->in);
    server_log_close(*rp);
    free((*rp)->heading);
    free((*rp)->earlier_members);
    free(*rp);
    *rp = NULL;
}

bool reader_failed(const struct reader *r)
{
    return r->failed || input_failed(r->in);
}
uint64_t reader_line(const struct reader *r)
{
    return r->line;
}
unsigned reader_key_column(const struct reader *r)
{
    for (unsigned i = 0; i < r->column_count; i++)
        if (r->columns[i] == COLUMN_KEY || r->columns[i] == COLUMN_URL)
            return i + 1;
    return r->format == FORMAT_TR ? 2 : 1;
}
double reader_progress(const struct reader *r)
{
    return input_progress(r->in);
}
const char *reader_format(const struct reader *r)
{
    return r->published != NULL ? r->published->name : format_names[r->format];
}
bool reader_has_sizes(const struct reader *r)
{
    return r->has_sizes;
}
bool reader_may_have_sizes(const struct reader *r)
{
    return r->has_sizes || r->format == FORMAT_JSON;
}
bool reader_has_urls(const struct reader *r)
{
    return r->in_web_logs;
}
const struct recording_facts *reader_facts(const struct reader *r)
{
    return r->log != NULL ? &r->facts : NULL;
}
bool reader_is_key_uncertain(const struct reader *r)
{
    return r->is_key_uncertain;
}
bool reader_has_times(const struct reader *r)
{
    return r->has_times;
}
bool reader_has_costs(const struct reader *r)
{
    return r->has_costs;
}
uint64_t reader_time_unit(const struct reader *r)
{
    return r->time_unit;
}
/* Only a column that the file itself calls `time` may contain something else. Times since 1970
 * are no durations. */
bool reader_has_durations(const struct reader *r)
{
    return (r->format == FORMAT_TABLE || r->format == FORMAT_JSON) && r->options.column_count == 0 &&
           r->options.time_unit == 0 && r->times_are == TIMES_ARE_NUMBERS && r->order.lowest < TIME_2001 &&
           !is_decided(&r->options, COLUMN_TIME) && order_is_of_durations(&r->order);
}
bool reader_has_disorder(const struct reader *r)
{
    return order_is_broken(&r->order) && !reader_has_durations(r);
}
uint64_t reader_passed_over(const struct reader *r)
{
    return r->passed_over;
}
