#include "bench/trace/take.h"
#include "bench/trace/date_order.h"
#include "bench/trace/heading.h"
#include "bench/trace/size.h"
#include "bench/trace/weblog.h"
#include "server/base/escape.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

/* limit for the requests of one row. A typing error must not make the simulation run for days */
enum { REPEATS_MAX = 1000000 };

static void say(const struct reader *r, unsigned column, const char *what, struct field value)
{
    if (r->silent)
        return;
    fprintf(stderr, "%s: %s:%llu: ", program_invocation_short_name, LOG_STRING(r->path),
            (unsigned long long)r->line);
    if (r->format == FORMAT_JSON)
        fprintf(stderr, "member \"%s\": %s", LOG_STRING(r->heading->labels[column - 1].text), what);
    else
        fprintf(stderr, "column %u: %s", column, what);
    if (value.at != NULL)
        fprintf(stderr, ": \"%s\"", LOG_TEXT(((struct slice){(const uint8_t *)value.at, value.len})));
    fputc('\n', stderr);
}

bool reader_complain(struct reader *r, unsigned column, const char *what, struct field value)
{
    say(r, column, what, value);
    r->failed = true;
    return false;
}

bool reader_refuse(const struct reader *r, const char *format, ...)
{
    va_list args;

    if (input_failed(r->in))
        return false;
    fprintf(stderr, "%s: %s: ", program_invocation_short_name, LOG_STRING(r->path));
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
    return false;
}

/* ---- fields into what a request has ---- */

bool is_sheet_error(struct field f)
{
    static const char *const errors[] = {"#DIV/0!", "#N/A", "#NAME?", "#NULL!", "#NUM!", "#REF!", "#VALUE!"};

    for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++)
        if (f.len >= strlen(errors[i]) && memcmp(f.at, errors[i], strlen(errors[i])) == 0)
            return true;
    return false;
}

/* Returns true for numbers like "1.23457E+11". A spreadsheet has rounded them, so different numbers may now
 * look the same. */
static bool is_rounded(struct field f)
{
    uint64_t ignored;

    return f.len > 6 && f.at[1] == '.' && f.at[f.len - 3] == '+' && f.at[f.len - 4] == 'E' &&
           field_number(f, &ignored) != NUMBER_NONE;
}

bool take_key(struct reader *r, struct field f, unsigned column, uint64_t *key)
{
    if (f.len == 0)
        return reader_complain(r, column, "the key is empty", (struct field){NULL, 0});
    if (f.at[0] == '#' && is_sheet_error(f))
        return reader_complain(r, column, "a spreadsheet has an error in place of the key", f);
    if (is_rounded(f))
        return reader_complain(r, column, "a spreadsheet has rounded the key: format the column as text", f);
    *key = XXH3_64bits_withSeed(f.at, f.len, *key);
    return true;
}

bool take_url(struct reader *r, struct field f, unsigned column, struct request *q, struct field *method)
{
    struct field word, url;

    if (f.len == 0) {
        q->op = REQUEST_OTHER;
        return true;
    }
    if (weblog_request(f, &word, &url)) {
        *method = word;
        f = url;
    }
    r->has_hosts |= f.at[0] != '/' && memmem(f.at, f.len, "://", 3) != NULL;
    return take_key(r, f, column, &q->key);
}

bool is_ip_address(struct field f)
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr ignored;

    if (f.len >= sizeof(text))
        return false;
    memcpy(text, f.at, f.len);
    text[f.len] = '\0';
    return inet_pton(AF_INET, text, &ignored) == 1 || inet_pton(AF_INET6, text, &ignored) == 1;
}

bool is_server_name(struct field f)
{
    bool has_digit = false;

    for (size_t i = 0; i < f.len; i++) {
        if (f.at[i] == '.' || f.at[i] == ':')
            return false;
        has_digit |= isdigit((unsigned char)f.at[i]) != 0;
    }
    return has_digit;
}

bool take_host(struct reader *r, struct field f, unsigned column, uint64_t *key)
{
    if (f.len == 0 || (r->is_host_uncertain && is_ip_address(f)))
        return true;
    if (r->server != 0 && is_server_name(f))
        return XXH3_64bits(f.at, f.len) == r->server ||
               reader_complain(
                   r, column,
                   "a second name that may be a server or a web site: say --columns host=- for servers, or "
                   "--columns host=host for sites",
                   f);
    if (r->is_host_uncertain) {
        uint64_t bit = XXH3_64bits(f.at, f.len) % HOSTS_SEEN;

        r->hosts[bit / 64] |= UINT64_C(1) << bit % 64;
    }
    r->has_hosts = r->took_host = true;
    return take_key(r, f, column, key);
}

/* Accepts "200 OK", too. */
static bool is_code(struct field status, uint64_t code)
{
    const char *blank = memchr(status.at, ' ', status.len);
    uint64_t number;

    status.len = blank != NULL ? (size_t)(blank - status.at) : status.len;
    return field_number(status, &number) == NUMBER_WHOLE && number == code;
}

/* Servers log control characters with a backslash. Some of them answer such garbage with status 200. */
bool check_method(struct reader *r, struct field method, unsigned column, struct field status)
{
    bool is_odd = false;

    for (size_t i = 0; i < method.len; i++) {
        unsigned char c = (unsigned char)method.at[i];

        if (c < ' ' || c == '\\')
            return true;
        is_odd |= !isalpha(c) && c != '-' && c != '_';
    }
    return !is_odd || !is_code(status, 200) ||
           reader_complain(r, column, "a method like GET is expected", method);
}

/* Caches such as Varnish and nginx store answers to GET, and use them for HEAD, too. A redirect would have
 * the same key as the page behind it, and errors are mostly requests of robots for many different pages.
 *
 * The answer to HEAD and a 304 have no body, but some servers log the size of their headers. */
void take_answer(struct field method, struct field status, bool has_size, struct request *q)
{
    bool is_head = field_is(method, "head"), is_304 = is_code(status, 304);

    if ((method.len > 0 && !is_head && !field_is(method, "get")) ||
        (status.len > 0 && !is_304 && !is_code(status, 200)))
        q->op = REQUEST_OTHER;
    if (is_head || is_304)
        q->size = 0;
    else if (has_size && status.len > 0 && q->size == 0)
        q->size = 1; /* an empty page, because 0 means that the size is unknown */
}

/* Prints the order of the dates, because a user who knows the trace notices at once if it is wrong. */
static void set_date_order(struct reader *r, enum date_order order)
{
    r->date_order = order;
    if (order != ORDER_UNKNOWN && !r->silent)
        fprintf(stderr, "%s: %s: its dates have the %s first\n", program_invocation_short_name,
                LOG_STRING(r->path), order == DAY_FIRST ? "day" : "month");
}

static enum date take_date(struct reader *r, struct field f, unsigned column, int64_t *time)
{
    enum date_order order = field_date_order(f);
    enum date date;

    if (r->date_order == ORDER_UNKNOWN && order != ORDER_UNKNOWN)
        set_date_order(r, order);
    date = field_date(f, r->date_order, time);
    if (date == DATE_ORDER && r->silent)
        return DATE_OK;
    if (date == DATE_ORDER && r->date_order == ORDER_UNKNOWN) {
        set_date_order(r, date_order_find(r, column));
        date = field_date(f, r->date_order, time);
    }
    return date == DATE_OK && order != ORDER_UNKNOWN && order != r->date_order ? DATE_ORDER : date;
}

/* Refuses numbers like 1.500 if their point may well separate thousands. A program that pads its decimals
 * with zeros would not write 900 in the same column. */
static bool check_point(struct reader *r, struct field f, unsigned column, struct points *seen)
{
    const char *point = memchr(f.at, '.', f.len), *end = f.at + f.len;

    if (point == NULL) {
        seen->none |= f.at[0] != '0';
    } else if (memrchr(f.at, '.', f.len) != point) {
        seen->thousands = true;
    } else if (end - point == 4 && point > f.at && point - f.at <= 3 && f.at[0] != '0') {
        seen->either = true;
        seen->padded |= end[-1] == '0';
    } else {
        seen->decimal = true;
    }
    if (!seen->either || seen->decimal ||
        !(r->separator == ';' || seen->thousands || (seen->none && seen->padded)))
        return true;
    return reader_complain(
        r, column,
        "the points in this column may separate thousands or decimals: write its numbers like 1250 or 1.2500",
        f);
}

/* Spreadsheets store a time as the number of days since 1900. The range is that of the years 2000 to 2050. A
 * time without a date is a fraction of one day. */
static void note_days(struct days *d, struct field f, bool is_first)
{
    enum { DAY_2000 = 36526, DAY_2050 = 54789 };
    double days;

    d->has_decimals |= field_real(f, &days) == NUMBER_DECIMALS;
    d->are_possible = days < 1 || (days >= DAY_2000 && days < DAY_2050);
    d->has_fallen |= days < d->highest;
    d->lowest = is_first ? days : fmin(d->lowest, days);
    d->highest = fmax(d->highest, days);
}

/* Converts minutes, hours or days. Spreadsheets round them, so the result is the nearest second. */
static uint64_t in_seconds(struct field f, uint64_t seconds)
{
    double value;

    field_real(f, &value);
    return (uint64_t)fmin(round(value * (double)seconds), 0x1p63);
}

/* If one time is a date, all must be dates. Only half of the range is accepted, so that a time to live can be
 * added to any time. */
bool take_time(struct reader *r, struct field f, unsigned column, int64_t *time)
{
    uint64_t v;
    enum number number = field_number(f, &v);
    enum date date = DATE_NONE;

    if (number == NUMBER_EITHER && r->separator == ';')
        return reader_complain(r, column, "a time that has thousands or decimals: write it without a comma",
                               f);
    if (number != NUMBER_NONE && !check_point(r, f, column, &r->time_points))
        return false;
    if (number != NUMBER_NONE && r->time_seconds > 0)
        v = in_seconds(f, r->time_seconds);
    if (number != NUMBER_NONE && r->days.are_possible)
        note_days(&r->days, f, r->times_are == TIMES_UNSEEN);
    if (number != NUMBER_NONE && v <= INT64_MAX / 2) {
        *time = (int64_t)v;
    } else if (number != NUMBER_NONE || (date = take_date(r, f, column, time)) == DATE_NONE) {
        return reader_complain(r, column, "a time is expected, as a number or like 2024-01-31 12:00:00", f);
    } else if (date == DATE_ORDER) {
        return reader_complain(r, column,
                               r->date_order == ORDER_UNKNOWN
                                   ? "is the day first, or the month? Write dates like 2024-01-31"
                                   : "some dates have the day first, and others the month",
                               f);
    }
    if (r->times_are == TIMES_UNSEEN) {
        r->times_are = date == DATE_OK ? TIMES_ARE_DATES : TIMES_ARE_NUMBERS;
        if (date == DATE_OK)
            r->time_unit = 1;
        r->days.are_possible &= date != DATE_OK;
    }
    if ((r->times_are == TIMES_ARE_DATES) != (date == DATE_OK))
        return reader_complain(r, column, "some times are dates, and others numbers", f);
    return true;
}

/* Returns what is wrong with a size, or NULL if it is valid. In a file with commas as separators, a comma
 * cannot begin decimals. */
static const char *size_fault(const struct reader *r, struct field f, uint64_t unit, uint64_t *size)
{
    enum number number = field_number(f, size);

    if (f.at[0] == '-')
        return "a size cannot be negative";
    if ((unit > 1 || number == NUMBER_NONE || number == NUMBER_DECIMALS) &&
        !size_read(f, unit, r->separator == ',', size))
        return "a size is expected, bytes as a whole number or like 1.5 KB";
    if ((r->in_web_logs || r->published != NULL) && *size > UINT32_MAX)
        *size = UINT32_MAX; /* a download. It is larger than the cache */
    if (*size > UINT32_MAX)
        return "a size beyond 4 GiB, which no node stores: take out such rows";
    return NULL;
}

bool take_size(struct reader *r, struct field f, unsigned column, uint64_t unit, uint64_t *size)
{
    const char *fault = f.len > 0 ? size_fault(r, f, unit, size) : NULL;

    if (fault == NULL)
        return true;
    *size = 0;
    if (unit == 1 || r->silent || r->options.column_count > 0)
        return reader_complain(r, column, fault, f);
    say(r, column, "all sizes are left out, as this one cannot be used", f);
    r->columns[column - 1] = COLUMN_NONE;
    r->has_sizes = false;
    return true;
}

bool take_op(struct reader *r, struct field f, unsigned column, enum request_op *op)
{
    uint64_t number;

    if (name_op(f, op))
        return true;
    if (field_number(f, &number) != NUMBER_WHOLE)
        return reader_complain(r, column, "an operation is expected: get, set, delete or the like", f);
    if (number >= r->options.op_count)
        return reader_complain(
            r, column, "an operation that is a number: say what 0, 1, 2 ... mean, as in --ops put,get,delete",
            f);
    *op = r->options.ops[number];
    return true;
}

/* -1 is allowed, because redis returns it for a key that does not expire. Fractions of a second are rounded
 * up to one second. */
bool take_ttl(struct reader *r, struct field f, unsigned column, uint64_t *ttl)
{
    enum number number;

    if (f.len == 0 || (f.at[0] == '-' && field_is(f, "-1")))
        return true;
    number = field_number(f, ttl);
    if (number == NUMBER_NONE || (number == NUMBER_EITHER && r->separator == ';'))
        return reader_complain(r, column, "a time to live is expected, as a number", f);
    *ttl += number == NUMBER_DECIMALS;
    if (r->ttl_seconds > 0 && *ttl > 0)
        *ttl = (uint64_t)fmax((double)in_seconds(f, r->ttl_seconds), 1);
    r->has_ttls |= *ttl > 0;
    *ttl = *ttl / r->ttl_unit + (*ttl % r->ttl_unit > 0);
    return check_point(r, f, column, &r->ttl_points);
}

/* Where semicolons separate the columns, 1.250 and 1,250 may both mean a little more than one, or more than a
 * thousand. */
static bool has_two_meanings(const struct reader *r, struct field f, double value)
{
    return r->separator == ';' && value >= 1 && f.len > 4 && f.len < 8 &&
           strchr(".,", f.at[f.len - 4]) != NULL && isdigit((unsigned char)f.at[f.len - 2]) &&
           isdigit((unsigned char)f.at[f.len - 3]);
}

/* Only the proportions of the costs matter, so any unit is allowed. Writes have no cost, because they do not
 * load a value from the origin. */
bool take_cost(struct reader *r, struct field f, unsigned column, double *cost)
{
    if (f.len == 0)
        return true;
    if (field_real(f, cost) == NUMBER_NONE || *cost >= UINT32_MAX)
        return reader_complain(r, column, "a cost is expected, as a number below 2^32", f);
    if (has_two_meanings(r, f, *cost))
        return reader_complain(r, column,
                               "a cost that has thousands or decimals: write it like 1250 or 1.2500", f);
    return check_point(r, f, column, &r->cost_points);
}

bool take_count(struct reader *r, struct field f, unsigned column, uint64_t *count)
{
    enum number number = field_number(f, count);

    return (number != NUMBER_NONE && number != NUMBER_DECIMALS && *count <= REPEATS_MAX) ||
           reader_complain(r, column, "a count is expected, at most a million", f);
}
