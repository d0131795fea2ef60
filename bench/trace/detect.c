/* detect.c - detects the format of a trace and the line where the requests begin.
 *
 * Rules:
 * 1. The options --format and --columns always apply.
 * 2. Otherwise, a line that names the columns decides, also if it is below a title or behind a #.
 * 3. Otherwise, the first line decides, unless the lines below it agree on another format.
 * 4. The result shows each guess. If the data speaks against a guess, the file is refused.
 * 5. So is a file whose named columns have two plausible readings, see ambiguity.c. */
#include "bench/trace/container.h"
#include "bench/trace/check_guess.h"
#include "bench/trace/choose.h"
#include "bench/trace/ambiguity.h"
#include "bench/trace/file_name.h"
#include "bench/trace/glance.h"
#include "bench/trace/heading.h"
#include "bench/trace/json.h"
#include "bench/trace/key_width.h"
#include "bench/trace/members.h"
#include "bench/trace/published.h"
#include "bench/trace/server_log.h"
#include "bench/trace/take.h"
#include "bench/trace/weblog.h"
#include "bench/trace/wrapped.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* The columns of known formats whose files do not name them. */
static const struct {
    enum format format;
    unsigned column_count;
    uint64_t time_unit;
    enum column columns[COLUMNS_MAX];
} known[] = {
    {FORMAT_TWITTER,
     7,
     1,
     {COLUMN_TIME, COLUMN_KEY, COLUMN_KEY_SIZE, COLUMN_SIZE, COLUMN_NONE, COLUMN_OP, COLUMN_TTL}},
    {FORMAT_IBM, 4, 1000, {COLUMN_TIME, COLUMN_OP, COLUMN_KEY, COLUMN_SIZE}},
    {FORMAT_MSR, 6, 10000000, {COLUMN_TIME, COLUMN_KEY, COLUMN_KEY, COLUMN_OP, COLUMN_KEY, COLUMN_SIZE}},
    {FORMAT_WEBLOG,
     WEBLOG_FIELDS,
     1,
     {[WEBLOG_HOST] = COLUMN_HOST,
      [WEBLOG_TIME] = COLUMN_TIME,
      [WEBLOG_REQUEST] = COLUMN_URL,
      [WEBLOG_STATUS] = COLUMN_STATUS,
      [WEBLOG_SIZE] = COLUMN_SIZE,
      [WEBLOG_METHOD] = COLUMN_METHOD,
      [WEBLOG_QUERY] = COLUMN_QUERY}},
};

static bool refuse(const struct reader *r, const char *what)
{
    return reader_refuse(r, "%s", what);
}

/* ---- logs ---- */

static const char no_json_key[] =
    "has JSON lines without a member 'key' or 'url': say which member is the key, as "
    "in --columns key=name";
static const char json_by_names[] = "has JSON lines, whose members --columns takes by name, as in --columns "
                                    "key=name,size=length";

/* Keys can begin with a brace, too, for example {user:1}:cart in a cluster. So the whole line must be an
 * object, unless it is too long for a glance. */
static bool is_json(const struct glance *g, unsigned i)
{
    struct field line = field_trim((struct field){g->lines[i].text, g->lines[i].len});
    char text[LINE_BYTES], *inner = text;

    memcpy(text, line.at, line.len);
    if (line.len > 0 && text[0] != '{')
        inner = unwrap_container(text, &line.len);
    if (line.len == 0 || inner[0] != '{')
        return false;
    return g->lines[i].len == LINE_BYTES || json_read(inner, line.len, NULL, NULL);
}

static bool is_weblog(const char *line, size_t len)
{
    struct field ignored[WEBLOG_FIELDS];
    char text[LINE_BYTES], *inner;

    len = len < LINE_BYTES ? len : LINE_BYTES;
    memcpy(text, line, len);
    inner = unwrap_weblog(text, &len);
    return weblog_split(inner, len, ignored);
}

/* The log of a container begins with the messages of its start, which can be longer than a glance. */
static bool is_weblog_further_on(const struct reader *r)
{
    const char *at;
    size_t len = input_peek(r->in, INPUT_PEEK_MAX, &at);
    unsigned lines = 0, requests = 0;

    for (size_t start = 0; start < len; lines++) {
        const char *end = memchr(at + start, '\n', len - start);
        size_t size = (end != NULL ? (size_t)(end - at) : len) - start;

        requests += is_weblog(at + start, size);
        start += size + 1;
    }
    return requests > lines / 2;
}

/* CloudFront lets its users choose the fields, but weblog.c knows only their default positions. */
static bool has_other_fields(const struct glance *g)
{
    static const char start[] = "#Fields: date";
    static const char usual[] = "#Fields: date time x-edge-location sc-bytes c-ip cs-method cs(Host) "
                                "cs-uri-stem sc-status cs(Referer) cs(User-Agent) cs-uri-query";

    for (unsigned i = 0; i < g->count; i++) {
        const char *text = g->lines[i].text;

        if (g->lines[i].len < strlen(start) || memcmp(text, start, strlen(start)) != 0)
            continue;
        for (size_t at = 0; usual[at] != '\0'; at++)
            if (at == g->lines[i].len || (text[at] == '\t' ? ' ' : text[at]) != usual[at])
                return true;
    }
    return false;
}

/* Sets the format if this is the log of a web server, or has JSON lines with a key. Some of the first lines
 * may contain no request, for example because they are messages of the server. */
static void detect_log(struct reader *r, const struct glance *g)
{
    unsigned requests = 0, objects = 0;

    for (unsigned i = 0; i < g->count; i++) {
        requests += is_weblog(g->lines[i].text, g->lines[i].len);
        objects += is_json(g, i);
    }
    if (r->options.named_count == 0 && (requests > g->count / 4 || is_weblog_further_on(r)))
        r->format = FORMAT_WEBLOG;
    else if (objects > g->count / 4 && members_find(r))
        r->format = FORMAT_JSON;
}

/* ---- rows without names ---- */

/* Guesses the separator of a line. */
static char separator_of(const char *line, size_t len)
{
    if (memchr(line, ',', len) != NULL)
        return ',';
    if (memchr(line, '\t', len) != NULL)
        return '\t';
    return memchr(line, ';', len) != NULL ? ';' : ' ';
}

static bool is_number(struct field f)
{
    uint64_t ignored;

    return field_number(f, &ignored) != NUMBER_NONE;
}

static bool is_op(const struct row *row, unsigned i)
{
    enum request_op ignored;

    return i < row->count && name_op(row->fields[i], &ignored);
}

/* Returns FORMAT_TABLE for a table with unknown columns. */
static enum format format_of(const struct reader *r, const struct glance *g, unsigned i, char *separator)
{
    struct row row;
    bool has_seven;

    *separator = separator_of(g->lines[i].text, g->lines[i].len);
    glance_split(g, i, *separator, &row);
    /* the last column can be empty */
    has_seven = row.count == 7 || (row.count == 8 && row.fields[7].len == 0);
    if (row.count >= 3 && is_number(row.fields[0])) {
        if (row.fields[1].len > 5 && strncasecmp(row.fields[1].at, "REST.", 5) == 0)
            return FORMAT_IBM;
        if (has_seven && is_op(&row, 5))
            return FORMAT_TWITTER;
        if (has_seven && is_op(&row, 3) && is_number(row.fields[4]) && is_number(row.fields[5]))
            return FORMAT_MSR;
    }
    if (*separator != ' ')
        return FORMAT_TABLE;
    if (file_has_extension(r->path, ".lis") || (row.count == 4 && field_is(row.fields[2], "0")))
        return FORMAT_LIS;
    return row.count >= 3 ? FORMAT_TR : FORMAT_KEYS;
}

static bool has_numbers(const struct glance *g, unsigned i, char separator)
{
    struct row row;

    glance_split(g, i, separator, &row);
    return row.count >= 3 && is_number(row.fields[0]) && (is_number(row.fields[2]) || row.count > 3);
}

static bool has_letter(const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++)
        if (isalpha((unsigned char)text[i]) || (text[i] & 0x80))
            return true;
    return false;
}

/* A title is one text, perhaps with empty cells beside it. A line with several texts is more likely a request
 * with an error. */
static bool may_be_title(const struct glance *g, unsigned i, char separator)
{
    struct row row;
    unsigned texts = 0;

    glance_split(g, i, separator == ' ' ? ',' : separator, &row);
    for (unsigned f = 0; f < row.count; f++)
        texts += row.fields[f].len > 0;
    return texts == 1 && has_letter(g->lines[i].text, g->lines[i].len);
}

/* Finds the first request. If two lines below the first one have the same format, the first line should have
 * it, too. If not, it is a title, or contains an error that will be reported later. */
static unsigned first_request(const struct reader *r, const struct glance *g, enum format *format,
                              char *separator)
{
    unsigned first = glance_next_row(g, 0), next;

    *format = format_of(r, g, first, separator);
    if (*format != FORMAT_KEYS && *format != FORMAT_TABLE)
        return first;
    for (unsigned i = glance_next_row(g, first + 1); i < g->count; i = next) {
        char one, two;
        enum format likely = format_of(r, g, i, &one);

        next = glance_next_row(g, i + 1);
        if (next < g->count && likely != FORMAT_KEYS && likely != FORMAT_TABLE &&
            likely == format_of(r, g, next, &two) && one == two && has_numbers(g, i, one) &&
            has_numbers(g, next, two)) {
            *format = likely;
            *separator = one;
            return may_be_title(g, first, one) ? i : first;
        }
    }
    return first;
}

/* Detects lines with a time and a key. If they were read as keys, no key would ever come twice. */
static bool is_time_and_key(const struct glance *g)
{
    uint64_t last = 0, now;
    unsigned steps = 0;

    for (unsigned i = glance_next_row(g, 0); i < g->count; i = glance_next_row(g, i + 1)) {
        struct row row;

        glance_split(g, i, ' ', &row);
        if (row.count != 2 || field_number(row.fields[0], &now) == NUMBER_NONE || now < last)
            return false;
        steps += now > last;
        last = now;
    }
    return steps >= 3;
}

static bool has_several_words(const struct glance *g, unsigned i)
{
    for (const char *separator = " \t,;|"; *separator != '\0'; separator++)
        if (memchr(g->lines[i].text, *separator, g->lines[i].len) != NULL)
            return true;
    return false;
}

static void take_known(struct reader *r)
{
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
        if (known[i].format == r->format) {
            memcpy(r->columns, known[i].columns, sizeof(r->columns));
            r->column_count = known[i].column_count;
            r->time_unit = known[i].time_unit;
        }
}

/* Detects an object or an array that begins with this line, and does not end with it. */
static bool is_long_json(const struct glance *g, unsigned i)
{
    const char *text = g->lines[i].text;

    return (g->lines[i].len == 1 && strchr("{[", text[0]) != NULL) ||
           (g->lines[i].len > 1 && memcmp(text, "[{", 2) == 0);
}

static bool check_guess(struct reader *r)
{
    bool is_tr = r->format == FORMAT_TR;
    const char *objection;
    char text[256];

    if (file_has_extension(r->path, is_tr ? ".tr" : ".lis"))
        return true;
    r->guess =
        is_tr
            ? "Guessed the columns time,key,size (see --columns)."
            : "Guessed that column 1 is the first block, and column 2 the number of blocks (see --columns).";
    if ((objection = check_guessed_columns(r)) == NULL)
        return true;
    snprintf(text, sizeof(text),
             "looks like %s, but %s: say which is which, as in --columns time,key,-,size, or confirm it with "
             "--format %s",
             is_tr ? "TIME KEY SIZE" : "BLOCK COUNT 0 NUMBER", objection, format_names[r->format]);
    return refuse(r, text);
}

static bool detect_rows(struct reader *r, const struct glance *g)
{
    unsigned first = first_request(r, g, &r->format, &r->separator), title = glance_next_row(g, 0);

    if (is_long_json(g, title))
        return refuse(r, "has JSON, but not one object on each line: take - as the trace, and jq -c '.[]' "
                         "before a pipe");
    if (r->format == FORMAT_TABLE && is_json(g, title))
        return refuse(r, no_json_key);
    if (r->format == FORMAT_TABLE)
        return refuse(r, "a table whose first line names no column 'key': say which is which, as in "
                         "--columns time,key,-,size, or by name, as in --columns key=product. Several "
                         "columns can be the key: --columns key,key");
    if (r->format == FORMAT_KEYS && is_time_and_key(g))
        return refuse(r, "has two words a line, and the first may be a time: say --columns time,key, or "
                         "--format keys if both together are the key");
    if (first > title)
        glance_pass(r, g, first - 1);
    take_known(r);
    r->is_key_uncertain = r->format == FORMAT_KEYS && has_several_words(g, g->count - 1);
    r->guess = r->is_key_uncertain ? "Guessed that each whole line is a key (see --columns)." : NULL;
    return (r->format != FORMAT_TR && r->format != FORMAT_LIS) || check_guess(r);
}

/* ---- text or records ---- */

/* Detects the format oracleGeneral of libCacheSim. It stores when each key comes next, or -1 or the largest
 * number for "never". Other binary data rarely has such values at this position. */
static bool looks_like_oracle(const struct reader *r)
{
    enum { RECORD = 24, NEXT = 16, RECORDS = 100 };
    const char *at;
    size_t len = input_peek(r->in, (size_t)RECORD * RECORDS, &at);

    for (size_t i = 0; i + RECORD <= len; i += RECORD) {
        int64_t next;

        memcpy(&next, at + i + NEXT, sizeof(next));
        if (next < -2 || (next >= INT64_C(1) << 48 && next != INT64_MAX))
            return false;
    }
    return true;
}

/* Each record of VMware's vscsiStats has a SCSI command and the version 1. */
static bool looks_like_vscsi(const char *at, size_t len)
{
    enum { RECORD = 32, VERSION = 13 };

    for (size_t i = 0; i + RECORD <= len; i += RECORD)
        if (memcmp(at + i + VERSION, "\0\0\1", 3) != 0 || at[i + VERSION - 1] == 0)
            return false;
    return len >= 2 * RECORD;
}

static bool refuse_bytes(const struct reader *r)
{
    const char *at;
    size_t len = input_peek(r->in, INPUT_PEEK_MAX, &at), i = 0;
    char why[256];

    while (i + 1 < len && ((unsigned char)at[i] >= ' ' || (at[i] != '\0' && strchr("\t\r\n", at[i]) != NULL)))
        i++;
    snprintf(why, sizeof(why),
             "is neither text, for its byte %zu is 0x%02x, nor records of oracleGeneral. If it has only "
             "binary keys, say --format keys32 or keys64",
             i + 1, (unsigned)(unsigned char)at[i]);
    return refuse(r, why);
}

static bool is_utf32(const struct reader *r)
{
    const char *at;

    return input_peek(r->in, 4, &at) == 4 &&
           (memcmp(at, "\xff\xfe\0\0", 4) == 0 || memcmp(at, "\0\0\xfe\xff", 4) == 0);
}

/* Such text would otherwise pass for binary keys. */
static bool is_utf16_without_mark(const char *at, size_t len)
{
    size_t i = 0;

    while (i + 1 < len && i < 32 && (at[i] == '\0') != (at[i + 1] == '\0') &&
           (at[i] == '\0') == (at[0] == '\0'))
        i += 2;
    return i == 32;
}

static bool detect_records(struct reader *r)
{
    const char *at;
    size_t len = input_peek(r->in, INPUT_PEEK_MAX, &at);
    unsigned width;

    if (container_begins(at, len))
        return refuse(r, "is an archive inside an archive: unpack the outer one");
    if (is_utf32(r))
        return refuse(r, "is UTF-32: take - as the trace, and iconv -f UTF-32 -t UTF-8 before a pipe");
    if (file_has_extension(r->path, ".trc.bin")) { /* the name that cache2k uses */
        r->format = FORMAT_KEYS32;
    } else if (looks_like_vscsi(at, len)) {
        r->format = FORMAT_VSCSI;
    } else if (looks_like_oracle(r)) {
        r->format = FORMAT_ORACLE;
    } else if (is_utf16_without_mark(at, len)) {
        return refuse(r, "looks like UTF-16 without a byte-order mark: save it as UTF-8");
    } else if ((width = key_width_guess(at, len)) > 0) {
        r->format = width == 4 ? FORMAT_KEYS32 : FORMAT_KEYS64;
        r->guess = width == 4 ? "Guessed that every 4 bytes are a key (see --format)."
                              : "Guessed that every 8 bytes are a key (see --format).";
    }
    return r->format != FORMAT_DETECT || refuse_bytes(r);
}

/* Handles the line "sep=;", which Excel writes. */
static void take_separator_line(struct reader *r, struct glance *g)
{
    if (g->count > 0 && g->lines[0].len == 5 && strncasecmp(g->lines[0].text, "sep=", 4) == 0) {
        glance_pass(r, g, 0);
        glance_take(r, g);
    }
}

static bool is_number_or_date(struct field f)
{
    int64_t ignored;

    return is_number(f) || field_date(f, ORDER_UNKNOWN, &ignored) != DATE_NONE;
}

/* Returns true if the line contains only words, and at least one of them is above a column of numbers or
 * dates. */
static bool is_heading(const struct reader *r, const struct glance *g, unsigned line, char separator)
{
    struct row heading, row;
    unsigned numbers[COLUMNS_MAX] = {0}, rows = 0;
    bool above_numbers = false;

    glance_split(g, line, separator, &heading);
    for (unsigned i = glance_next_row(g, line + 1); i < g->count; i = glance_next_row(g, i + 1), rows++) {
        glance_split(g, i, separator, &row);
        for (unsigned c = 0; c < row.count; c++)
            numbers[c] += is_number_or_date(row.fields[c]);
    }
    for (unsigned c = 0; c < heading.count; c++) {
        struct field f = heading.fields[c];

        if (is_number_or_date(f) || (r->columns[c] == COLUMN_OP && is_op(&heading, c)))
            return false;
        above_numbers |= numbers[c] == rows && has_letter(f.at, f.len);
    }
    return above_numbers && heading.count > 1 && rows > 0;
}

/* What speaks for a separator, the most important first. */
struct fitness {
    bool regular;      /* all rows have the same number of fields, and some have the given columns */
    unsigned accepted; /* number of rows that have the given columns */
    unsigned fields;
};

static struct fitness fitness_of(const struct reader *r, const struct glance *g, unsigned first,
                                 char separator)
{
    struct reader trial = *r;
    struct fitness f = {.regular = true};

    trial.separator = separator;
    trial.ttl_unit = r->ttl_unit > 0 ? r->ttl_unit : 1; /* a line with names may still change the units */
    trial.size_unit = r->size_unit > 0 ? r->size_unit : 1;
    for (unsigned i = first; i < g->count; i = glance_next_row(g, i + 1)) {
        struct row row;

        glance_split(g, i, separator, &row);
        f.regular &= row.count > 1 && (i == first || row.count == f.fields);
        f.fields = row.count > f.fields ? row.count : f.fields;
        f.accepted += reader_accepts(&trial, g->lines[i].text, g->lines[i].len);
    }
    f.regular &= f.accepted > 0;
    return f;
}

static bool is_fitter(struct fitness a, struct fitness b)
{
    if (a.regular != b.regular)
        return a.regular;
    return a.accepted != b.accepted ? a.accepted > b.accepted : a.fields > b.fields;
}

/* Finds the separator for the given columns. Texts may contain each of them, and numbers may contain commas.
 * Blanks are in texts and dates, so they only separate columns if nothing else does. */
static char find_separator(const struct reader *r, const struct glance *g)
{
    static const char separators[] = "\t,;|";
    unsigned first = glance_next_row(g, 0), second = glance_next_row(g, first + 1);
    unsigned from = second < g->count ? second : first; /* the first one may be a heading */
    struct fitness best = fitness_of(r, g, from, ' ');
    char separator = ' ';

    best.regular = false;
    for (const char *s = separators; *s != '\0'; s++) {
        struct fitness f = fitness_of(r, g, from, *s);

        if (f.fields > 1 && is_fitter(f, best)) {
            best = f;
            separator = *s;
        }
    }
    return separator;
}

/* Skips a heading with unknown names, also if it is below a title. */
static void pass_heading(struct reader *r, const struct glance *g)
{
    unsigned line = glance_next_row(g, 0), next = glance_next_row(g, line + 1);

    r->separator = find_separator(r, g);
    if (next < g->count && r->separator != ' ' && may_be_title(g, line, r->separator))
        line = next;
    if (is_heading(r, g, line, r->separator))
        glance_pass(r, g, line);
}

/* Uses the columns from the command line. The table may also name them. */
static void detect_given(struct reader *r, const struct glance *g)
{
    struct reader named = *r;

    r->format = FORMAT_TABLE;
    if (header_find(&named, g)) {
        r->separator = named.separator;
        r->line = named.line;
        r->header = named.header;
        r->header_len = named.header_len;
        for (unsigned i = 0; i < r->column_count && i < r->heading->count; i++)
            if (r->heading->labels[i].name.column == r->columns[i])
                choose_unit(r, &r->heading->labels[i].name);
        r->heading->count = 0;
    } else if (glance_next_row(g, 0) < g->count) {
        pass_heading(r, g);
    }
}

/* Checks the columns that were chosen by their names against the first rows. */
static bool settle_columns(struct reader *r)
{
    struct excerpt *e = excerpt_take(r);
    bool ok;

    if (e == NULL)
        return refuse(r, "not enough memory");
    choose_by_values(r, e);
    ok = (r->format == FORMAT_JSON || heading_has_named(r)) && ambiguity_check_columns(r, e);
    free(e);
    for (unsigned i = 0; i < r->column_count; i++)
        if (r->columns[i] != COLUMN_NONE)
            choose_unit(r, &r->heading->labels[i].name);
    if (r->format == FORMAT_JSON)
        members_arrange(r);
    return ok;
}

static bool detect_text(struct reader *r, struct glance *g)
{
    bool is_table, has_names = r->options.named_count > 0;
    unsigned first;

    glance_take(r, g);
    if (r->format == FORMAT_DETECT && r->column_count == 0 && !has_names)
        r->format = server_log_detect(g);
    if (r->format == FORMAT_RECORDING || r->format == FORMAT_MONITOR || r->format == FORMAT_WATCH)
        return server_log_open(r, g) || refuse(r, "not enough memory");
    if (r->format == FORMAT_DETECT && r->column_count == 0)
        detect_log(r, g);
    if (r->format == FORMAT_WEBLOG && has_other_fields(g))
        return refuse(r, "does not begin with the default fields of CloudFront: say which is which, as in "
                         "--columns -,-,-,size,-,-,key,key");
    if (r->options.column_count > 0 &&
        (r->format == FORMAT_JSON || (r->format == FORMAT_DETECT && g->count > 0 && is_json(g, 0))))
        return refuse(r, json_by_names);
    if (r->format == FORMAT_JSON)
        return r->column_count > 0 || members_find(r) ? settle_columns(r) : refuse(r, no_json_key);
    is_table = r->format == FORMAT_DETECT || r->format == FORMAT_TABLE || r->format == FORMAT_TWITTER;
    take_separator_line(r, g);
    if (is_table && r->column_count > 0) {
        detect_given(r, g);
        return true;
    }
    if (is_table && r->options.op_count == 0 && !has_names && published_find(r, g))
        return true;
    if (is_table && header_find(r, g)) {
        r->format = FORMAT_TABLE;
        return settle_columns(r);
    }
    if (has_names)
        return refuse(r,
                      "has no key in the columns or members that it names: say which it is, as in --columns "
                      "key=name, or list the columns, as in --columns time,key,-,size");
    first = glance_next_row(g, 0);
    if (is_table && first < g->count)
        return detect_rows(r, g);
    r->format = is_table ? FORMAT_KEYS : r->format;
    r->separator = first < g->count ? separator_of(g->lines[first].text, g->lines[first].len) : ' ';
    take_known(r);
    return true;
}

static bool is_lfs_pointer(const struct reader *r)
{
    static const char start[] = "version https://git-lfs.";
    const char *at;

    return input_peek(r->in, strlen(start), &at) >= strlen(start) && memcmp(at, start, strlen(start)) == 0;
}

bool reader_detect(struct reader *r)
{
    const char *at;
    struct glance *g;
    bool ok;

    if (input_peek(r->in, 1, &at) == 0)
        return refuse(r, "is empty");
    if (is_lfs_pointer(r))
        return refuse(r, "is only a Git LFS pointer: download the trace with git lfs pull");
    if (record_bytes(r->format) > 0)
        return true;
    if (!input_is_text(r->in) && r->format == FORMAT_DETECT)
        return detect_records(r);
    g = malloc(sizeof(*g));
    ok = g != NULL && detect_text(r, g);
    free(g);
    return ok;
}
