/* slow.c - SLOWLOG and LATENCY: show slow requests, and how long commands take. */
#include <stdio.h>
#include <strings.h>

#include "server/core/stats/slow_requests.h"
#include "server/core/state.h"
#include "server/command/handlers.h"

/* ---- SLOWLOG ---- */

enum { SLOWLOG_SHOWN = 10 }; /* entries in the reply to SLOWLOG GET without a count */

static void reply_entry(struct exec *x, const struct slowlog_entry *entry)
{
    reply_array(x, 6);
    reply_integer(x, (int64_t)entry->id);
    reply_integer(x, entry->seconds);
    reply_integer(x, (int64_t)entry->us);
    reply_array(x, entry->words);
    for (unsigned i = 0; i < entry->words; i++)
        reply_bulk(x, entry->word[i]);
    reply_text(x, entry->address);
    reply_text(x, entry->name);
}

static void slowlog_get(struct exec *x, struct request *rq)
{
    struct slowlog *log = x->server->slow_requests->slowlog;
    const struct slowlog_entry *entry;
    int64_t most = SLOWLOG_SHOWN;
    size_t mark, n = 0;

    if (rq->argc > 3) {
        reply_error(x, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try SLOWLOG HELP.",
                    EXEC_QUOTED(rq->argv[1]));
        return;
    }
    if (rq->argc == 3 && (!slice_to_i64(rq->argv[2], &most) || most < -1)) {
        reply_error(x, "ERR count should be greater than or equal to -1");
        return;
    }
    mark = reply_array_open(x);
    for (entry = slowlog_lock(log); entry != NULL && (most < 0 || n < (size_t)most); entry = entry->next, n++)
        reply_entry(x, entry);
    slowlog_unlock(log);
    reply_array_close(x, mark, n);
}

static void slowlog_count(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_integer(x, (int64_t)slowlog_len(x->server->slow_requests->slowlog));
}

static void slowlog_forget(struct exec *x, struct request *rq)
{
    (void)rq;
    slowlog_reset(x->server->slow_requests->slowlog);
    reply_ok(x);
}

static const struct subcommand slowlog_subcommands[] = {
    {"get", "slowlog|get", -2, slowlog_get},
    {"len", "slowlog|len", 2, slowlog_count},
    {"reset", "slowlog|reset", 2, slowlog_forget},
    {0},
};

static const char *const slowlog_help[] = {
    "GET [<count>]",
    "    Returns the latest entries. The default is 10, and -1 means all.",
    "    An entry has its id, the Unix time, the microseconds, the request, and",
    "    the address and the name of the client.",
    "LEN",
    "    Returns the number of entries.",
    "RESET",
    "    Deletes all entries.",
    NULL,
};

const struct command_family slowlog_family = {"SLOWLOG", "slowlog|help", slowlog_subcommands, slowlog_help};

/* ---- LATENCY: events ---- */

static void latency_latest(struct exec *x, struct request *rq)
{
    struct latency_event event;
    size_t mark = reply_array_open(x), n = 0;

    (void)rq;
    for (enum latency_kind kind = 0; kind < LATENCY_KINDS; kind++) {
        if (!latency_look(x->server->slow_requests->latency, kind, &event))
            continue;
        reply_array(x, 4);
        reply_text(x, event.name);
        reply_integer(x, event.sample[event.samples - 1].seconds);
        reply_integer(x, event.sample[event.samples - 1].ms);
        reply_integer(x, event.ms_max);
        n++;
    }
    reply_array_close(x, mark, n);
}

/* Returns false if there is no event with this name. */
static bool look_at(struct exec *x, struct slice name, struct latency_event *event)
{
    enum latency_kind kind = latency_named(name);

    return kind != LATENCY_KINDS && latency_look(x->server->slow_requests->latency, kind, event);
}

static void latency_history(struct exec *x, struct request *rq)
{
    struct latency_event event;

    if (!look_at(x, rq->argv[2], &event)) {
        reply_array(x, 0);
        return;
    }
    reply_array(x, event.samples);
    for (unsigned i = 0; i < event.samples; i++) {
        reply_array(x, 2);
        reply_integer(x, event.sample[i].seconds);
        reply_integer(x, event.sample[i].ms);
    }
}

static void latency_forget(struct exec *x, struct request *rq)
{
    struct latency *latency = x->server->slow_requests->latency;
    int64_t n = 0;

    if (rq->argc == 2) {
        for (enum latency_kind kind = 0; kind < LATENCY_KINDS; kind++)
            n += latency_reset(latency, kind);
    }
    for (uint32_t i = 2; i < rq->argc; i++) {
        enum latency_kind kind = latency_named(rq->argv[i]);

        n += kind != LATENCY_KINDS && latency_reset(latency, kind);
    }
    reply_integer(x, n);
}

enum { GRAPH_ROWS = 4, GRAPH_COLUMNS = 80 };

static uint32_t lowest(const struct latency_event *event, unsigned from, uint32_t *highest)
{
    uint32_t low = UINT32_MAX;

    *highest = 0;
    for (unsigned i = from; i < event->samples; i++) {
        if (event->sample[i].ms < low)
            low = event->sample[i].ms;
        if (event->sample[i].ms > *highest)
            *highest = event->sample[i].ms;
    }
    return low;
}

/* Draws columns of # for the newest samples. Their height is relative to the lowest and the highest of these
 * samples. */
static void latency_graph(struct exec *x, struct request *rq)
{
    char text[(GRAPH_ROWS + 2) * (GRAPH_COLUMNS + 1) + 256];
    struct latency_event event;
    uint32_t low, high;
    unsigned from;
    size_t len;

    if (!look_at(x, rq->argv[2], &event)) {
        reply_error(x, "ERR No samples available for event '%.*s'", EXEC_QUOTED(rq->argv[2]));
        return;
    }
    from = event.samples > GRAPH_COLUMNS ? event.samples - GRAPH_COLUMNS : 0;
    low = lowest(&event, from, &high);
    len = (size_t)snprintf(text, sizeof text, "%s - high %u ms, low %u ms (all time high %u ms)\n",
                           event.name, high, low, event.ms_max);
    memset(text + len, '-', GRAPH_COLUMNS);
    len += GRAPH_COLUMNS;
    text[len++] = '\n';
    for (unsigned row = GRAPH_ROWS; row-- > 0; text[len++] = '\n') {
        for (unsigned i = from; i < event.samples; i++) {
            uint64_t height =
                high > low ? (uint64_t)(event.sample[i].ms - low) * (GRAPH_ROWS - 1) / (high - low) : 0;

            text[len++] = height > row ? '#' : height == row ? '_' : ' ';
        }
    }
    reply_verbatim(x, (struct slice){(const uint8_t *)text, len});
}

static void say_event(struct out *out, const struct latency_event *event)
{
    uint64_t sum = 0;
    int64_t seconds = event->sample[event->samples - 1].seconds - event->sample[0].seconds;

    for (unsigned i = 0; i < event->samples; i++)
        sum += event->sample[i].ms;
    out_format(out, "%s: %u spikes over the limit, %llu ms on average, %u ms at worst", event->name,
               event->samples, (unsigned long long)(sum / event->samples), event->ms_max);
    if (event->samples > 1)
        out_format(out, ", one every %.1f s", (double)seconds / (event->samples - 1));
    out_format(out, ".\n");
}

static void latency_doctor(struct exec *x, struct request *rq)
{
    struct slow_requests *w = x->server->slow_requests;
    struct latency_event event;
    struct out text = {0};
    bool seen[LATENCY_KINDS] = {false}, any = false;

    (void)rq;
    for (enum latency_kind kind = 0; kind < LATENCY_KINDS; kind++) {
        seen[kind] = latency_look(w->latency, kind, &event);
        any |= seen[kind];
        if (seen[kind])
            say_event(&text, &event);
    }
    if (atomic_load_explicit(&w->latency_ns, memory_order_relaxed) == UINT64_MAX)
        out_format(&text,
                   "Nothing is watched: CONFIG SET latency-monitor-threshold <milliseconds> turns it on.\n");
    else if (!any)
        out_format(&text, "Nothing took longer than latency-monitor-threshold since it was set.\n");
    if (seen[LATENCY_COMMAND])
        out_format(&text, "Commands took long that have many arguments or search all keys (KEYS, MSET, "
                          "FLUSHALL): SLOWLOG GET shows them.\n");
    if (seen[LATENCY_FAST_COMMAND])
        out_format(&text,
                   "Commands that are usually quick took long. Either their values are very large, or the "
                   "machine made the node wait: look for other processes, too many threads, and swapping.\n");
    if (seen[LATENCY_EXPIRE_CYCLE])
        out_format(&text, "Background work took long, although it works in steps of less than a millisecond: "
                          "the machine made the node wait.\n");
    reply_written(x, &text);
}

/* ---- LATENCY HISTOGRAM ---- */

static bool has_histogram(const struct command_stats *row)
{
    return row != NULL && row->calls > 0 &&
           atomic_load_explicit(&row->histogram, memory_order_relaxed) != NULL;
}

/* redis stores only two digits of each duration. So it names a bucket after the largest duration that it
 * cannot distinguish from the bucket's end. */
static int64_t bucket_name_us(uint64_t end_ns)
{
    return (int64_t)((end_ns + (end_ns >> 7) - 1) / 1000);
}

enum { BUCKET_FIRST_NS = 1024, LOG_BUCKETS = 31 };

/* Replies with the number of calls below each power of two. Only some calls are timed, so the numbers are
 * scaled up to all calls. */
static void reply_histogram(struct exec *x, const char *name, const struct command_stats *row)
{
    const uint64_t *h = atomic_load_explicit(&row->histogram, memory_order_relaxed);
    uint64_t below[LOG_BUCKETS] = {0}, total = 0, before = 0;
    size_t shown = 0;
    unsigned bucket = 0;

    for (unsigned i = 0; i < LOG_BUCKETS; i++) {
        uint64_t end = (uint64_t)BUCKET_FIRST_NS << i;

        for (; bucket < STATS_BUCKETS && stats_bucket_end(bucket) <= end; bucket++)
            total += h[bucket];
        below[i] = total;
        shown += total > (i > 0 ? below[i - 1] : 0);
    }
    reply_text(x, name);
    reply_map(x, 2);
    reply_text(x, "calls");
    reply_integer(x, (int64_t)row->calls);
    reply_text(x, "histogram_usec");
    reply_map(x, shown);
    for (unsigned i = 0; i < LOG_BUCKETS; before = below[i++]) {
        if (below[i] == before)
            continue;
        reply_integer(x, bucket_name_us((uint64_t)BUCKET_FIRST_NS << i));
        reply_integer(x, below[i] == total
                             ? (int64_t)row->calls
                             : (int64_t)((double)below[i] / (double)total * (double)row->calls));
    }
}

/* Returns true if the client has asked for this command. The name of a command also selects its subcommands.
 * Without names, all commands are selected. */
static bool is_asked_for(const struct request *rq, const char *name)
{
    size_t parent = strcspn(name, "|");

    if (rq->argc == 2)
        return true;
    for (uint32_t i = 2; i < rq->argc; i++) {
        struct slice word = rq->argv[i];

        if (slice_is(word, name))
            return true;
        if (word.len == parent && name[parent] == '|' &&
            strncasecmp((const char *)word.data, name, parent) == 0)
            return true;
    }
    return false;
}

static size_t each_asked_for(struct exec *x, const struct request *rq, const struct stats *all, bool reply)
{
    size_t n = 0;

    for (size_t i = 0; i < command_count() + STATS_SUBCOMMANDS; i++) {
        const struct subcommand_stats *sub = &all->subcommands[i < command_count() ? 0 : i - command_count()];
        const struct command_stats *row = i < command_count() ? &all->rows[i] : &sub->stats;
        const char *name = i < command_count() ? command_at(i)->name
                                               : atomic_load_explicit(&sub->name, memory_order_relaxed);

        if (!has_histogram(row) || name == NULL || !is_asked_for(rq, name))
            continue;
        n++;
        if (reply)
            reply_histogram(x, name, row);
    }
    return n;
}

static void latency_histogram(struct exec *x, struct request *rq)
{
    struct stats *all = slow_requests_stats(x->server);

    if (all == NULL) {
        reply_error(x, "ERR out of memory");
        return;
    }
    reply_map(x, each_asked_for(x, rq, all, false));
    each_asked_for(x, rq, all, true);
    stats_free(&all);
}

static const struct subcommand latency_subcommands[] = {
    {"doctor", "latency|doctor", 2, latency_doctor},
    {"graph", "latency|graph", 3, latency_graph},
    {"histogram", "latency|histogram", -2, latency_histogram},
    {"history", "latency|history", 3, latency_history},
    {"latest", "latency|latest", 2, latency_latest},
    {"reset", "latency|reset", -2, latency_forget},
    {0},
};

static const char *const latency_help[] = {
    "DOCTOR",
    "    Describes what was slow, and what you can do.",
    "GRAPH <event>",
    "    Draws the samples of an event.",
    "HISTOGRAM [<command> ...]",
    "    Returns a histogram of the durations of commands, in microseconds.",
    "HISTORY <event>",
    "    Returns the samples of an event: Unix time and milliseconds.",
    "LATEST",
    "    Returns the latest and the slowest sample of each event.",
    "RESET [<event> ...]",
    "    Deletes the samples of these events, or of all.",
    NULL,
};

const struct command_family latency_family = {"LATENCY", "latency|help", latency_subcommands, latency_help};
