#include "bench/trace/server_log.h"
#include "bench/trace/take.h"
#include "bench/trace/wrapped.h"
#include "server/base/encoding.h"
#include "server/traffic/monitor_events.h"
#include "server/traffic/watch_events.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

struct server_log {
    struct traffic_sink sink;
    struct monitor_line line;
    struct watch_decoder watch;
    struct request *requests; /* of the current line */
    size_t count, given, room;
    bool has_title, is_over;
};

static struct slice slice_of_line(const char *text, size_t len)
{
    return (struct slice){(const uint8_t *)text, len};
}

/* A spreadsheet may have added quotes and separators. */
static bool is_title(const char *text, size_t len)
{
    struct field f = field_trim((struct field){text, len});

    while (f.len > 0 && strchr("\",;\t ", f.at[f.len - 1]) != NULL)
        f.len--;
    if (f.len > 0 && f.at[0] == '"')
        f = (struct field){f.at + 1, f.len - 1};
    return field_is(f, RECORDING_TITLE);
}

enum format server_log_detect(const struct glance *g)
{
    for (unsigned i = 0; i < g->count; i++) {
        char copy[LINE_BYTES];
        size_t len = g->lines[i].len;
        const char *text = unwrap_server_log(memcpy(copy, g->lines[i].text, len), &len);
        struct slice line = slice_of_line(text, len);

        if (is_title(g->lines[i].text, g->lines[i].len))
            return FORMAT_RECORDING;
        if (monitor_line_begins(line))
            return FORMAT_MONITOR;
        if (watch_line_begins(line))
            return FORMAT_WATCH;
    }
    return FORMAT_DETECT;
}

static enum request_op request_op_of(enum traffic_op op)
{
    switch (op) {
    case TRAFFIC_GET:
    case TRAFFIC_MISS: return REQUEST_READ;
    case TRAFFIC_SET:
    case TRAFFIC_ADD:
    case TRAFFIC_REPLACE:
    case TRAFFIC_CHANGE: return REQUEST_WRITE;
    case TRAFFIC_DELETE: return REQUEST_DELETE;
    default: return REQUEST_OTHER;
    }
}

static void add_request(struct reader *r, struct request q)
{
    struct server_log *log = r->log;

    q.op = request_op_of(q.traffic);
    if (q.op == REQUEST_OTHER && !r->options.with_all_traffic)
        return;
    if (log->count == log->room) {
        struct request *more = realloc(log->requests, (2 * log->room + 16) * sizeof(q));

        if (more == NULL) {
            r->failed = r->failed ||
                        !reader_complain(r, 1, "not enough memory for this line", (struct field){NULL, 0});
            return;
        }
        log->requests = more;
        log->room = 2 * log->room + 16;
    }
    log->requests[log->count++] = q;
}

static void take_event(void *arg, const struct traffic_event *e)
{
    add_request(arg, (struct request){.key = XXH3_64bits_withSeed(e->key.data, e->key.len, e->db),
                                      .time = e->time_us / 1000,
                                      .size = e->size,
                                      .ttl_ms = e->ttl_ms,
                                      .traffic = e->op});
}

bool server_log_open(struct reader *r, const struct glance *g)
{
    if ((r->log = calloc(1, sizeof(*r->log))) == NULL)
        return false;
    r->log->sink = (struct traffic_sink){.take = take_event,
                                         .arg = r,
                                         .lost = (uint64_t)r->facts.lost, /* in earlier files of an archive */
                                         .wholesale = (uint64_t)r->facts.wholesale};
    r->column_count = 0;
    r->options.time_unit = r->time_unit = 1000;
    r->separator = ',';
    for (unsigned i = g->count; i-- > 0;) { /* the first line that names the columns decides */
        const char *text = g->lines[i].text, *name = memmem(text, g->lines[i].len, "key", 3);

        while (name != NULL && name > text && strchr("\" ", name[-1]) != NULL)
            name--;
        if (name != NULL && name > text && name[-1] != '\0' && strchr(",;\t|", name[-1]) != NULL)
            r->separator = name[-1];
    }
    return true;
}

void server_log_close(struct reader *r)
{
    if (r->log == NULL)
        return;
    monitor_line_clear(&r->log->line);
    free(r->log->requests);
    free(r->log);
}

/* ---- rows of corral record ---- */

static bool take_traffic_op(struct reader *r, struct field f, enum traffic_op *op)
{
    for (*op = 0; *op < TRAFFIC_OPS; ++*op)
        if (field_is(f, traffic_op_names[*op]))
            return true;
    return reader_complain(r, 2, "an operation of corral record is expected: get, set, delete or the like",
                           f);
}

/* Also returns true after an error, if the line names the columns in another order. */
static bool is_header(struct reader *r, const struct field *f, unsigned count)
{
    static const char *const names[] = {"time_ms", "op", "key", "size", "ttl_ms", "packed"};
    unsigned named = 0, wrong = count;

    if (f[0].len > 0 && f[0].at[0] >= '0' && f[0].at[0] <= '9')
        return false;
    for (unsigned i = count; i-- > 0;) {
        named += field_is(f[i], names[i]);
        wrong = field_is(f[i], names[i]) || f[i].len == 0 ? wrong : i;
    }
    if (named >= 2 && wrong < count)
        reader_complain(r, wrong + 1, "a recording has the columns time_ms,op,key,size,ttl_ms,packed",
                        f[wrong]);
    return named >= 2;
}

static void recorded_row(struct reader *r, char *line, size_t len)
{
    enum { TIME, OP, KEY, SIZE, TTL, PACKED, FIELDS };
    struct field f[FIELDS] = {{"", 0}, {"", 0}, {"", 0}, {"", 0}, {"", 0}, {"", 0}};
    struct request q = {.key = 0};
    unsigned n;

    if (line[line[0] == '"' && len > 1] == '#' && !is_sheet_error((struct field){line, len})) {
        if (is_title(line, len) && r->log->has_title)
            reader_complain(r, 1, "a second recording begins here: simulate one at a time",
                            (struct field){NULL, 0});
        r->log->has_title |= is_title(line, len);
        recording_read_fact(&r->facts, slice_of_line(line, len));
        return;
    }
    n = fields_split(line, len, r->separator, f, FIELDS);
    if (!r->log->has_title || f[TIME].len + f[OP].len + f[KEY].len == 0 || is_header(r, f, FIELDS))
        return;
    if (n < FIELDS && input_is_over(r->in)) { /* the recorder was killed, or the disk was full */
        r->passed_over++;
        return;
    }
    if (take_time(r, f[TIME], TIME + 1, &q.time) && take_traffic_op(r, f[OP], &q.traffic) &&
        take_key(r, f[KEY], KEY + 1, &q.key) && take_size(r, f[SIZE], SIZE + 1, 1, &q.size) &&
        take_ttl(r, f[TTL], TTL + 1, &q.ttl_ms) && take_size(r, f[PACKED], PACKED + 1, 1, &q.packed))
        add_request(r, q);
}

/* ---- lines ---- */

static void read_line(struct reader *r, char *line, size_t len)
{
    struct server_log *log = r->log;
    bool is_used;

    if (r->format == FORMAT_RECORDING) {
        recorded_row(r, line, len);
        return;
    }
    line = unwrap_server_log(line, &len);
    if (len == 0)
        return;
    if (r->format == FORMAT_WATCH) {
        is_used = watch_events(&log->watch, slice_of_line(line, len), &log->sink);
    } else if (monitor_line_read(&log->line, (uint8_t *)line, len)) {
        is_used = monitor_events(&log->line, &log->sink) > 0;
    } else { /* the last line is usually cut off. Others are damaged */
        log->sink.lost += monitor_line_begins(slice_of_line(line, len)) && !input_is_over(r->in);
        is_used = false;
    }
    r->passed_over +=
        !is_used && !field_is((struct field){line + (line[0] == '+'), len - (line[0] == '+')}, "ok");
    r->facts.lost = (double)log->sink.lost;
    r->facts.wholesale = (double)log->sink.wholesale;
}

bool server_log_next(struct reader *r, struct request *q)
{
    struct server_log *log = r->log;
    char *line;
    size_t len, mark;

    while (log->given == log->count && !log->is_over && !r->failed) {
        log->given = log->count = 0;
        log->is_over = !input_long_line(r->in, &line, &len);
        if (log->is_over) {
            watch_events_end(&log->watch, &log->sink);
            break;
        }
        r->line++;
        mark = encoding_mark(line, len);
        while (len > mark && (line[len - 1] == ' ' || (line[len - 1] == '\t' && r->separator != '\t')))
            len--;
        if (len > mark)
            read_line(r, line + mark, len - mark);
    }
    if (log->given == log->count || r->failed)
        return false;
    *q = log->requests[log->given++];
    return true;
}
