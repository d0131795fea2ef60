/* ambiguity.c - looks for a second plausible reading of a trace.
 *
 * Rules:
 * 1. A name alone is no reason to refuse a trace. Its first rows must show that the result would differ.
 * 2. A few rows are no reason either, because logs contain the garbage of robots.
 * 3. A meaning that --columns decides is never questioned. */
#include "bench/trace/ambiguity.h"
#include "bench/trace/heading.h"
#include "bench/trace/size.h"
#include "bench/trace/take.h"
#include "bench/trace/weblog.h"
#include "server/base/escape.h"

#include <ctype.h>
#include <string.h>
#include <xxhash.h>

enum { NO_COLUMN = COLUMNS_MAX, NO_ROW = EXCERPT_ROWS, SLOTS = 8192 };

struct evidence {
    struct reader *r;
    const struct excerpt *e;
    unsigned used[COLUMN_KINDS]; /* the column with each meaning, or NO_COLUMN */
    unsigned key;                /* the column with the key or URL */
    /* the rows that have a key, and would count as requests */
    unsigned rows[EXCERPT_ROWS], count;
    /* for each of them, the previous row with the same key, or NO_ROW */
    unsigned before[EXCERPT_ROWS], repeats;
};

static struct field at(const struct evidence *v, unsigned column, unsigned row)
{
    return excerpt_field(v->e, column, row);
}

static const char *text_of(const struct evidence *v, unsigned column)
{
    return v->r->heading->labels[column].text;
}

static bool is_same(struct field a, struct field b)
{
    return a.len == b.len && memcmp(a.at, b.at, a.len) == 0;
}

static bool has_char(struct field f, char c)
{
    return memchr(f.at, c, f.len) != NULL;
}

/* `words` ends with NULL. */
static bool contains_any(const char *text, const char *const *words)
{
    for (; *words != NULL; words++)
        if (strcasestr(text, *words) != NULL)
            return true;
    return false;
}
#define CONTAINS_ANY(text, ...) contains_any(text, (const char *const[]){__VA_ARGS__, NULL})

/* Returns true for names like web-1.example.com and web-12.example.com. */
static bool differ_in_digits(struct field a, struct field b)
{
    for (size_t i = 0, j = 0;; i++, j++) {
        while (i < a.len && isdigit((unsigned char)a.at[i]))
            i++;
        while (j < b.len && isdigit((unsigned char)b.at[j]))
            j++;
        if (i == a.len || j == b.len || a.at[i] != b.at[j])
            return i == a.len && j == b.len;
    }
}

static bool is_many(unsigned part, unsigned whole)
{
    return part >= 3 && part > whole / 20;
}

/* Returns the URL without a method and a protocol around it. */
static struct field url_in(struct field f)
{
    struct field method, url;

    return weblog_request(f, &method, &url) ? url : f;
}

static struct field method_in(const struct evidence *v, unsigned row)
{
    struct field method, url;

    if (weblog_request(at(v, v->used[COLUMN_URL], row), &method, &url))
        return method;
    return at(v, v->used[COLUMN_METHOD], row);
}

static void find_requests(struct evidence *v)
{
    for (unsigned row = 0; row < v->e->rows; row++) {
        struct request q = {.op = REQUEST_READ};

        take_answer(method_in(v, row), at(v, v->used[COLUMN_STATUS], row), false, &q);
        if (q.op == REQUEST_READ && at(v, v->key, row).len > 0)
            v->rows[v->count++] = row;
    }
}

/* Finds the rows whose key has come before. The column `ignored` does not count as a part of the key. */
static void find_repeats(struct evidence *v, unsigned ignored)
{
    struct {
        uint64_t hash;
        unsigned row;
    } last[SLOTS] = {0};

    v->repeats = 0;
    for (unsigned i = 0; i < v->count; i++) {
        uint64_t hash = 0;

        for (unsigned c = 0; c < v->r->column_count; c++)
            if (c != ignored && is_part_of_key(v->r->columns[c])) {
                struct field part = url_in(at(v, c, v->rows[i]));

                hash = XXH3_64bits_withSeed(part.at, part.len, hash);
            }
        v->before[i] = last[hash % SLOTS].hash == hash ? last[hash % SLOTS].row : NO_ROW;
        v->repeats += v->before[i] != NO_ROW;
        last[hash % SLOTS].hash = hash;
        last[hash % SLOTS].row = v->rows[i];
    }
}

/* A test for two rows with the same key, but different values in the column. */
typedef bool pair_test(const struct evidence *, unsigned column, unsigned row, unsigned before);

/* Returns true if the column would often tell requests apart that have the same key. */
static bool splits_keys(const struct evidence *v, unsigned column, pair_test *counts)
{
    unsigned splits = 0;

    for (unsigned i = 0; i < v->count; i++)
        splits += v->before[i] != NO_ROW &&
                  !is_same(url_in(at(v, column, v->rows[i])), url_in(at(v, column, v->before[i]))) &&
                  counts(v, column, v->rows[i], v->before[i]);
    return is_many(splits, v->repeats);
}

static bool have_same_size(const struct evidence *v, unsigned row, unsigned before)
{
    return is_same(at(v, v->used[COLUMN_SIZE], row), at(v, v->used[COLUMN_SIZE], before));
}

/* `meaning` is the word that --columns has for it. `other` is the option's value for the other reading. */
static bool refuse(const struct evidence *v, unsigned column, const char *suspicion, const char *meaning,
                   const char *other_meaning, const char *other)
{
    const char *name = LOG_STRING(text_of(v, column));

    return reader_refuse(v->r, "\"%s\" %s. If so, say --columns '%s=%s', and if not, --columns '%s=%s'", name,
                         suspicion, meaning, name, other_meaning, LOG_STRING(other));
}

/* ---- a column that was left out may belong to the key ---- */

/* These name another request or another computer. */
static bool is_about_others(const char *name)
{
    return CONTAINS_ANY(name, "refer", "redirect", "location", "upstream", "backend", "remote", "client",
                        "agent");
}

static bool is_query(const char *name, struct field f)
{
    if (f.len > 1 && f.at[0] == '?')
        return true;
    if (CONTAINS_ANY(name, "query.", "params.", "parameters.", "args."))
        return true; /* an object with a member for each parameter */
    return has_char(f, '=') && !has_char(f, ' ') &&
           CONTAINS_ANY(name, "query", "param", "arg", "qs", "search");
}

static bool are_queries(const struct evidence *v, unsigned column, unsigned row, unsigned before)
{
    return is_query(text_of(v, column), at(v, column, row)) ||
           is_query(text_of(v, column), at(v, column, before));
}

/* Returns the path with its query string, which is empty if this is no URL of a page. *host may be empty. */
static struct field split_url(struct field url, struct field *host)
{
    const char *end = url.at + url.len, *mark = memmem(url.at, url.len, "://", 3), *path;

    *host = (struct field){"", 0};
    if (url.len > 0 && url.at[0] == '/')
        return url;
    if (mark == NULL || (path = memchr(mark + 3, '/', (size_t)(end - mark - 3))) == NULL)
        return *host;
    *host = (struct field){mark + 3, (size_t)(path - mark - 3)};
    return (struct field){path, (size_t)(end - path)};
}

/* Proxies also log the URL at which they have asked one of their servers. */
static bool are_urls(const struct evidence *v, unsigned column, unsigned row, unsigned before)
{
    struct field host_a, a = split_url(url_in(at(v, column, row)), &host_a);
    struct field host_b, b = split_url(url_in(at(v, column, before)), &host_b);

    return a.len > 0 && b.len > 0 &&
           (!is_same(a, b) || (v->used[COLUMN_HOST] == NO_COLUMN && !differ_in_digits(host_a, host_b)));
}

static bool are_keys(const struct evidence *v, unsigned column, unsigned row, unsigned before)
{
    return at(v, column, row).len > 0 && at(v, column, before).len > 0;
}

/* The servers of one site send the same page for a URL, and different sites do not. */
static bool are_sites(const struct evidence *v, unsigned column, unsigned row, unsigned before)
{
    struct field host = at(v, column, row);

    return has_char(host, '.') && !is_ip_address(host) && !differ_in_digits(host, at(v, column, before)) &&
           (v->used[COLUMN_SIZE] == NO_COLUMN || !have_same_size(v, row, before));
}

static bool has_answers(const struct evidence *v)
{
    const struct heading *h = v->r->heading;

    for (unsigned c = 0; c < h->count; c++)
        if (h->labels[c].name.column == COLUMN_METHOD || h->labels[c].name.column == COLUMN_STATUS)
            return true;
    return false;
}

/* In the log of a web server, `key` may be the client's API key. */
static bool may_be_url(const struct evidence *v, unsigned column)
{
    if (v->r->heading->labels[column].name.column != COLUMN_URL &&
        !CONTAINS_ANY(text_of(v, column), "url", "uri", "request", "target"))
        return false;
    return v->used[COLUMN_URL] != NO_COLUMN || (strcasecmp(text_of(v, v->key), "key") == 0 && has_answers(v));
}

/* `object` may be the type of the object. Beside any other key, `object` and `id` are rarely the key. */
static bool may_be_key(const struct evidence *v, unsigned column)
{
    const struct column_name *name = &v->r->heading->labels[column].name;

    return name->column == COLUMN_KEY && v->used[COLUMN_KEY] != NO_COLUMN &&
           (strcasecmp(text_of(v, v->key), "object") == 0 ||
            (!name->is_vague && strcasecmp(text_of(v, column), "object") != 0));
}

static bool check_key(const struct evidence *v, unsigned c)
{
    const struct read_options *o = &v->r->options;
    bool has_urls = v->used[COLUMN_URL] != NO_COLUMN;
    const char *name = text_of(v, c);

    if (is_about_others(name))
        return true;
    if (has_urls && !is_decided(o, COLUMN_QUERY) && splits_keys(v, c, are_queries))
        return refuse(v, c, "may be the query string, which belongs to the key", "query", "query",
                      v->used[COLUMN_QUERY] != NO_COLUMN ? text_of(v, v->used[COLUMN_QUERY]) : "-");
    if (has_urls && !is_decided(o, COLUMN_HOST) && v->used[COLUMN_HOST] == NO_COLUMN &&
        !v->r->heading->labels[c].name.may_be_visitor && CONTAINS_ANY(name, "host", "domain", "site") &&
        splits_keys(v, c, are_sites))
        return refuse(v, c, "may name the web site, which belongs to the key", "host", "host", "-");
    if (is_decided(o, COLUMN_KEY))
        return true;
    if (may_be_url(v, c) && splits_keys(v, c, are_urls))
        return refuse(v, c, "may be the URL that a cache would use as the key", "url",
                      has_urls ? "url" : "key", text_of(v, v->key));
    if (may_be_key(v, c) && splits_keys(v, c, are_keys))
        return refuse(v, c, "may be the key", "key", "key", text_of(v, v->key));
    return true;
}

/* ---- `host` may not belong to the key ---- */

static bool is_from_logstash(const struct heading *h)
{
    for (unsigned c = 0; c < h->count; c++)
        if (strcmp(h->labels[c].text, "@version") == 0)
            return true;
    return false;
}

/* Returns false for hosts that take_host() leaves out, and for the names that health checks use. */
static bool is_name(const struct evidence *v, struct field host)
{
    return host.len > 1 && !field_is(host, "localhost") && !(v->r->is_host_uncertain && is_ip_address(host));
}

static bool are_servers(const struct evidence *v, unsigned column, unsigned row, unsigned before)
{
    struct field a = at(v, column, row), b = at(v, column, before);

    if (!is_name(v, a) || !is_name(v, b))
        return false;
    return (!has_char(a, '.') && !has_char(b, '.')) ||
           (have_same_size(v, row, before) && (differ_in_digits(a, b) || is_from_logstash(v->r->heading)));
}

static bool are_visitors(const struct evidence *v, unsigned column, unsigned row, unsigned before)
{
    return is_name(v, at(v, column, row)) && is_name(v, at(v, column, before)) &&
           have_same_size(v, row, before);
}

/* Counts up to `most` different values. */
static unsigned count_hosts(const struct evidence *v, unsigned column, unsigned most)
{
    struct field hosts[HOSTS_MANY + 1];
    unsigned count = 0;

    for (unsigned i = 0; i < v->count && count < most; i++) {
        struct field host = at(v, column, v->rows[i]);
        unsigned known = 0;

        while (known < count && !is_same(hosts[known], host))
            known++;
        if (known == count && is_name(v, host))
            hosts[count++] = host;
    }
    return count;
}

/* Log shippers write the name of the server into `host`, and the Common Log Format has the visitor there. */
static bool check_host(struct evidence *v)
{
    unsigned c = v->used[COLUMN_HOST], hosts;
    struct field first;

    if (c == NO_COLUMN || !v->r->heading->labels[c].name.may_be_visitor || v->count == 0)
        return true;
    hosts = count_hosts(v, c, HOSTS_MANY + 1);
    first = at(v, c, v->rows[0]);
    if (hosts == 1 && is_server_name(first))
        v->r->server = XXH3_64bits(first.at, first.len);
    find_repeats(v, c);
    if (splits_keys(v, c, are_servers) ||
        (v->r->is_host_uncertain && hosts > HOSTS_MANY && splits_keys(v, c, are_visitors)))
        return refuse(v, c, "belongs to the key only if it names the web site, and not a server or a visitor",
                      "host", "host", "-");
    return true;
}

/* ---- a column that was left out may say which rows are reads ---- */

static bool has_statuses(const struct evidence *v, unsigned column)
{
    unsigned good = 0, bad = 0;

    for (unsigned i = 0; i < v->count; i++) {
        struct field f = at(v, column, v->rows[i]);
        uint64_t code;

        if (f.len != 3 || field_number(f, &code) != NUMBER_WHOLE)
            continue;
        good += code == 200 || code == 304;
        bad += code > 200 && code != 304 && code < 600 && code % 100 < 32 && (code % 100 > 0 || code > 300);
    }
    return bad > 0 && good > v->count / 3 && good + bad > v->count * 9 / 10;
}

static bool has_operations(const struct evidence *v, unsigned column)
{
    unsigned reads = 0, others = 0;

    for (unsigned i = 0; i < v->count && i < 2 * (reads + others) + 20; i++) {
        struct field f = at(v, column, v->rows[i]);
        enum request_op op;

        if (name_op(f, &op)) {
            reads += op == REQUEST_READ || (v->r->in_web_logs && field_is(f, "head"));
            others += op != REQUEST_READ && !(v->r->in_web_logs && field_is(f, "head"));
        }
    }
    return reads > 0 && others > 0 && reads + others > v->count * 2 / 3;
}

/* Without this check, the user would only learn that the trace has no request. */
static bool check_status(const struct evidence *v)
{
    unsigned c = v->used[COLUMN_STATUS], words = 0;

    for (unsigned row = 0; c != NO_COLUMN && row < v->e->rows; row++) {
        struct field f = at(v, c, row);

        if (f.len > 0 && isdigit((unsigned char)f.at[0]))
            return true;
        words += f.len > 0 && at(v, v->key, row).len > 0;
    }
    return words <= v->e->rows / 2 ||
           reader_refuse(
               v->r, "\"%s\" has no HTTP status like 200: say --columns status=NAME, or --columns status=-",
               LOG_STRING(text_of(v, c)));
}

static bool check_reads(const struct evidence *v, unsigned c, bool has_methods)
{
    const struct read_options *o = &v->r->options;
    const char *word = v->r->in_web_logs ? "method" : "op";

    if (v->r->in_web_logs && v->used[COLUMN_STATUS] == NO_COLUMN && !is_decided(o, COLUMN_STATUS) &&
        has_statuses(v, c))
        return refuse(v, c, "may be the HTTP status, which decides whether a row counts", "status", "status",
                      "-");
    if (!has_methods && v->used[COLUMN_OP] == NO_COLUMN && !is_decided(o, COLUMN_OP) &&
        !is_decided(o, COLUMN_METHOD) && has_operations(v, c))
        return refuse(v, c, "may say which rows are reads", word, word, "-");
    return true;
}

/* ---- sizes and times to live ---- */

/* Returns 0 if the column has no sizes. */
static double mean_size(const struct evidence *v, unsigned column)
{
    uint64_t unit = v->r->heading->labels[column].name.unit, bytes;
    double sum = 0, count = 0;

    for (unsigned i = 0; i < v->count; i++)
        if (size_read(at(v, column, v->rows[i]), unit > 0 ? unit : 1, true, &bytes)) {
            sum += (double)bytes;
            count++;
        }
    return count > 0 ? sum / count : 0;
}

/* `size` and `bytes` may also be the size of the request, or of a part of the object. A difference that the
 * headers of an answer can explain is no reason to refuse a trace. */
static bool check_size(const struct evidence *v, unsigned c)
{
    enum { HEADERS_MAX = 1024 };
    unsigned used = v->used[COLUMN_SIZE];
    double one, other;

    if (used == NO_COLUMN || v->r->heading->labels[c].name.column != COLUMN_SIZE ||
        (v->r->heading->labels[c].name.in_web_logs && !v->r->in_web_logs) ||
        (strcasecmp(text_of(v, used), "size") != 0 && strcasecmp(text_of(v, used), "bytes") != 0) ||
        is_decided(&v->r->options, COLUMN_SIZE))
        return true;
    one = mean_size(v, used);
    other = mean_size(v, c);
    return other <= 2 * one + HEADERS_MAX ||
           refuse(v, c, "may be the size of the values", "size", "size", text_of(v, used));
}

/* DynamoDB and other stores have the time of expiry in `ttl`. */
static bool check_ttl(const struct evidence *v)
{
    unsigned c = v->used[COLUMN_TTL], dates = 0;
    const struct column_name *name;

    if (c == NO_COLUMN)
        return true;
    name = &v->r->heading->labels[c].name;
    if (name->has_unknown_unit)
        return refuse(v, c,
                      "has an unknown unit, which may mean seconds (the others are ms, min, h and days)",
                      "ttl_s", "ttl", "-");
    for (unsigned i = 0; i < v->count; i++) {
        uint64_t ttl;

        dates +=
            field_number(at(v, c, v->rows[i]), &ttl) != NUMBER_NONE && ttl > TIME_2001 && ttl < INT32_MAX;
    }
    return name->unit > 0 || !is_many(dates, v->count) ||
           refuse(v, c, "looks like times of expiry, but must be a number of seconds to live", "ttl_s", "ttl",
                  "-");
}

static bool has_methods(const struct evidence *v)
{
    for (unsigned i = 0; i < v->count; i++)
        if (method_in(v, v->rows[i]).len > 0)
            return true;
    return false;
}

bool ambiguity_check_columns(struct reader *r, const struct excerpt *e)
{
    struct evidence v = {.r = r, .e = e, .key = reader_key_column(r) - 1};
    bool with_methods;

    for (unsigned kind = 0; kind < COLUMN_KINDS; kind++)
        v.used[kind] = NO_COLUMN;
    for (unsigned c = 0; c < r->column_count; c++)
        v.used[r->columns[c]] = c;
    find_requests(&v);
    with_methods = has_methods(&v);
    if (v.used[COLUMN_STATUS] == NO_COLUMN && v.used[COLUMN_CODE] != NO_COLUMN &&
        has_statuses(&v, v.used[COLUMN_CODE])) {
        v.used[COLUMN_STATUS] = v.used[COLUMN_CODE];
        if (!with_methods)
            r->columns[v.used[COLUMN_CODE]] = COLUMN_STATUS;
        v.count = 0;
        find_requests(&v);
    }
    find_repeats(&v, NO_COLUMN);
    for (unsigned c = 0; c < r->heading->count; c++)
        if (r->columns[c] == COLUMN_NONE &&
            !(check_key(&v, c) && check_reads(&v, c, with_methods) && check_size(&v, c)))
            return false;
    return check_status(&v) && check_ttl(&v) && check_host(&v);
}

/* ---- times ---- */

/* Without times to live, only the order of the rows matters. Sorting ignores decimals, which is harmless only
 * if the unit is a second or less. */
static bool may_be_days(const struct reader *r)
{
    enum { DAYS_MAX = 3 * 366 };
    const struct days *d = &r->days;
    bool needs_sorting = d->has_fallen || r->options.has_other_files || r->members_read > 1;

    if (!d->are_possible || d->highest - d->lowest > DAYS_MAX)
        return false;
    if (d->highest < 1) /* times of one day, or durations */
        return d->has_decimals && r->has_ttls;
    return r->has_ttls || (d->has_decimals && needs_sorting);
}

bool ambiguity_check_times(const struct reader *r)
{
    if (may_be_days(r))
        return reader_refuse(
            r, "its times may be seconds, or the day numbers of a spreadsheet: say --time-unit s or "
               "--time-unit days");
    if (r->has_ttls && reader_has_durations(r))
        return reader_refuse(r, "its times look like durations, but its times to live need real times: say "
                                "--columns time=NAME or --columns ttl=-, or confirm them with --time-unit");
    return true;
}
