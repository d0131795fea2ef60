#include "server/web/metrics.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "config.h"
#include "server/aof/aof.h"
#include "server/command/operator/backup_status.h"
#include "server/command/operator/db_figures.h"
#include "server/command/operator/max_age.h"
#include "server/command/operator/why.h"
#include "server/core/stats/slow_requests.h"
#include "server/core/stats/statistics.h"
#include "server/core/hooks.h"
#include "server/core/protection.h"
#include "server/store/eviction/sample_queue.h"
#include "server/nodes/control/cluster_report.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/herd/advice.h"
#include "server/herd/herd_report.h"
#include "server/net/certificates.h"
#include "server/net/memory.h"
#include "server/net/overload.h"
#include "server/nodes/loss/losses.h"
#include "server/origin/origins.h"
#include "server/push/pubsub.h"
#include "server/push/tracking.h"
#include "server/tls/identity.h"

enum {
    LINE_MAX_BYTES = 1024,
    LABEL_MAX = 600, /* longer texts are cut */
};

__attribute__((format(printf, 2, 3))) static void say(struct out *to, const char *format, ...)
{
    char *line = (char *)out_room(to, LINE_MAX_BYTES);
    va_list args;
    int n;

    va_start(args, format);
    n = vsnprintf(line, LINE_MAX_BYTES, format, args);
    va_end(args);
    if (n >= LINE_MAX_BYTES) /* if the line does not fit, print nothing instead of a part of it */
        n = 0;
    out_commit(to, (uint8_t *)line + (n > 0 ? n : 0));
}

/* Prints the two comments that Prometheus needs before the values. */
static void head(struct out *to, const char *name, const char *type, const char *help)
{
    say(to, "# HELP corral_%s %s\n# TYPE corral_%s %s\n", name, help, name, type);
}

static void gauge(struct out *to, const char *name, const char *help, double value)
{
    head(to, name, "gauge", help);
    say(to, "corral_%s %.17g\n", name, value);
}

static void counter(struct out *to, const char *name, const char *help, double value)
{
    head(to, name, "counter", help);
    say(to, "corral_%s %.17g\n", name, value);
}

/* Escapes a text of users for the quotes of a label. Bytes that are not printable ASCII become \xff and so
 * on. */
static const char *label(const char *text, char out[LABEL_MAX])
{
    size_t len = 0;

    for (; *text != '\0' && len < LABEL_MAX - 6; text++) {
        unsigned char c = (unsigned char)*text;

        if (c == '"' || c == '\\')
            len += (size_t)snprintf(out + len, LABEL_MAX - len, "\\%c", c);
        else if (c < ' ' || c > '~')
            len += (size_t)snprintf(out + len, LABEL_MAX - len, "\\\\x%02x", c);
        else
            out[len++] = (char)c;
    }
    out[len] = '\0';
    return out;
}

/* ---- the process ---- */

static void process(struct server *server, struct out *to)
{
    struct rusage used;

    head(to, "build_info", "gauge", "Always 1. The label contains the version.");
    say(to, "corral_build_info{version=\"%s\"} 1\n", CORRAL_VERSION);
    say(to,
        "# HELP process_resident_memory_bytes Resident memory of the process.\n"
        "# TYPE process_resident_memory_bytes gauge\nprocess_resident_memory_bytes %llu\n",
        (unsigned long long)server_rss());
    say(to,
        "# HELP process_start_time_seconds Unix time at which the process was started.\n"
        "# TYPE process_start_time_seconds gauge\nprocess_start_time_seconds %.3f\n",
        (double)server->started.ms / 1000);
    if (getrusage(RUSAGE_SELF, &used) == 0)
        say(to,
            "# HELP process_cpu_seconds_total Processor time of the process, including system calls.\n"
            "# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total %.6f\n",
            (double)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) +
                (double)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6);
}

static void certificate(struct server *server, struct out *to)
{
    struct tls_identity *identity = certificates_now(server);
    int64_t expiry;

    if (identity != NULL && tls_identity_expiry(identity, &expiry))
        gauge(to, "tls_certificate_expiry_timestamp_seconds",
              "Unix time at which the certificate in use expires, or one of its chain if that is earlier.",
              (double)expiry);
    tls_identity_drop(&identity);
}

/* ---- items and memory ---- */

static void memory(struct server *server, struct out *to)
{
    struct store_stats s;

    server_store_stats(server, &s);
    gauge(to, "memory_limit_bytes", "maxmemory, or the memory of the machine if maxmemory is 0.",
          (double)server_memory_limit(&server->options));
    gauge(to, "memory_used_bytes", "Memory that counts for maxmemory.", (double)server_used_memory(server));
    head(to, "store_bytes", "gauge", "Memory of the store, by its use.");
    say(to,
        "corral_store_bytes{part=\"segments\"} %llu\ncorral_store_bytes{part=\"index\"} %llu\n"
        "corral_store_bytes{part=\"policy\"} %llu\ncorral_store_bytes{part=\"large_values\"} %llu\n",
        (unsigned long long)s.segment_bytes, (unsigned long long)s.index_bytes,
        (unsigned long long)s.policy_bytes, (unsigned long long)s.blob_bytes);
    gauge(to, "items", "Number of keys.", (double)s.items);
    gauge(to, "items_expiring", "Number of keys with a time to live.", (double)s.items_expiring);
    gauge(to, "items_negative", "Number of keys that are known to be absent at the origin.",
          (double)s.negatives);
    gauge(to, "items_kept", "Number of keys that stay when memory is full (option keep).", (double)s.kept);
    gauge(to, "kept_bytes", "Memory of the kept keys (option keep).", (double)s.kept_bytes);
    gauge(to, "kept_limit_bytes", "How much memory the kept keys may use (option keep-memory).",
          (double)store_keep_max(server->store));
    gauge(to, "items_packed", "Number of keys whose values are compressed.", (double)s.packed);
    gauge(to, "packed_saved_bytes", "Memory that compression saves.",
          (double)(s.packed_plain_bytes - s.packed_bytes));
    gauge(to, "packed_backlog_bytes", "Memory with values that wait until a worker has time to pack them.",
          (double)s.pack_backlog_bytes);
    head(to, "packed_thawed_items_total", "counter",
         "Values that were decompressed again, because a worker was saturated.");
    say(to, "corral_packed_thawed_items_total %llu\n", (unsigned long long)s.thawed);
    head(to, "sampled_misses_total", "counter",
         "Misses of one key in 64, by the reason why the key is gone.");
    for (unsigned i = 0; i < REMOVAL_CAUSES; i++)
        say(to, "corral_sampled_misses_total{reason=\"%s\"} %llu\n", why_reason((enum removal_cause)i),
            (unsigned long long)s.misses[i]);
    counter(to, "items_stored_total", "New keys that were stored.", (double)s.items_total);
    counter(to, "items_evicted_total", "Items that were evicted to make room for others.", (double)s.evicted);
    counter(to, "items_expired_total", "Items that have expired.", (double)s.expired);
    counter(to, "items_dropped_total", "Items of dropped groups whose memory is free again.",
            (double)s.dropped);
    counter(to, "flushes_total", "How often a database was flushed.", (double)s.flushes);
}

static void databases(struct server *server, struct out *to)
{
    static const struct {
        const char *name, *type, *help;
        size_t offset;
    } rows[] = {
        {"database_hits_total", "counter", "Reads that found their key, by database.",
         offsetof(struct db_figures, hits)},
        {"database_misses_total", "counter", "Reads that did not find their key, by database.",
         offsetof(struct db_figures, misses)},
        {"database_evicted_total", "counter", "Items that were evicted, by database.",
         offsetof(struct db_figures, evicted)},
        {"database_bytes", "gauge", "Memory of the items of a database, including kept keys and replicas.",
         offsetof(struct db_figures, bytes)},
        {"database_kept_bytes", "gauge", "Memory of the kept keys of a database, without replicas.",
         offsetof(struct db_figures, kept_bytes)},
        {"database_reserved_bytes", "gauge", "The db-reserved-memory of a database, or 0.",
         offsetof(struct db_figures, limits.reserved)},
        {"database_limit_bytes", "gauge", "The db-maxmemory of a database, or 0.",
         offsetof(struct db_figures, limits.max)},
        {"database_kept_limit_bytes", "gauge", "The db-keep-memory of a database, or 0.",
         offsetof(struct db_figures, limits.kept_max)},
    };
    struct db_figures all[STORE_DATABASES_MAX];
    unsigned len = db_figures_get(server, all);

    if (len == 0) /* so that the metrics exist on an empty node, too */
        all[len++] = (struct db_figures){.db = 0};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        head(to, rows[i].name, rows[i].type, rows[i].help);
        for (const struct db_figures *f = all; f < all + len; f++) {
            const uint64_t *value = (const void *)((const char *)f + rows[i].offset);

            say(to, "corral_%s{db=\"%u\"} %llu\n", rows[i].name, f->db, (unsigned long long)*value);
        }
    }
}

static void clients(struct server *server, struct out *to)
{
    struct tracking_stats tracking;

    tracking_stats(server->tracking, &tracking);
    gauge(to, "clients", "Number of connected clients.",
          atomic_load_explicit(&server->clients, memory_order_relaxed));
    gauge(to, "clients_limit", "The option maxclients.", option_live(&server->options, maxclients));
    gauge(to, "clients_waiting", "Clients with a request that waits.",
          atomic_load_explicit(&server->blocked, memory_order_relaxed));
    gauge(to, "clients_tracking", "Clients that use CLIENT TRACKING.", (double)tracking.clients);
    gauge(to, "clients_subscribed", "Clients with subscriptions.", (double)pubsub_clients(server->pubsub));
    gauge(to, "clients_memory_bytes", "Memory of unfinished requests and unread replies.",
          (double)server_client_bytes(server));
}

/* ---- requests ---- */

/* The upper limits of the histogram, as powers of two in nanoseconds: 16 us, 66 us, ... 4.3 s. */
static const unsigned bounds[] = {14, 16, 18, 20, 22, 24, 26, 28, 30, 32};

static void histogram(struct out *to, const char *command, const struct command_stats *row)
{
    const uint64_t *buckets = atomic_load_explicit(&row->histogram, memory_order_relaxed);
    uint64_t sum = 0;
    unsigned at = 0;

    if (buckets == NULL)
        return;
    for (size_t i = 0; i < sizeof bounds / sizeof *bounds; i++) {
        uint64_t bound = UINT64_C(1) << bounds[i];

        while (at < STATS_BUCKETS && stats_bucket_end(at) <= bound)
            sum += buckets[at++];
        say(to, "corral_command_duration_seconds_bucket{command=\"%s\",le=\"%.9g\"} %llu\n", command,
            (double)bound / 1e9, (unsigned long long)sum);
    }
    while (at < STATS_BUCKETS)
        sum += buckets[at++];
    say(to, "corral_command_duration_seconds_bucket{command=\"%s\",le=\"+Inf\"} %llu\n", command,
        (unsigned long long)sum);
    say(to, "corral_command_duration_seconds_sum{command=\"%s\"} %.9g\n", command, (double)row->ns / 1e9);
    say(to, "corral_command_duration_seconds_count{command=\"%s\"} %llu\n", command, (unsigned long long)sum);
}

static void commands(struct server *server, struct out *to)
{
    struct stats *all = slow_requests_stats(server);
    size_t rows = stats_rows();
    const struct command_stats *row;
    const char *name;

    if (all == NULL)
        return;
    head(to, "command_calls_total", "counter", "Requests of redis clients that were executed, by command.");
    for (size_t i = 0; i < rows; i++) {
        if ((name = stats_row(all, i, &row)) != NULL && row->calls > 0)
            say(to, "corral_command_calls_total{command=\"%s\"} %llu\n", name,
                (unsigned long long)row->calls);
    }
    head(to, "command_failures_total", "counter", "Requests that got an error, by command.");
    for (size_t i = 0; i < rows; i++) {
        if ((name = stats_row(all, i, &row)) != NULL && row->calls + row->rejected > 0)
            say(to, "corral_command_failures_total{command=\"%s\"} %llu\n", name,
                (unsigned long long)(row->failed + row->rejected));
    }
    head(to, "command_duration_seconds", "histogram",
         "Durations of requests. In long pipelines, only one batch in sixteen is timed.");
    for (size_t i = 0; i < rows; i++) {
        if ((name = stats_row(all, i, &row)) != NULL && row->timed > 0)
            histogram(to, name, row);
    }
    stats_free(&all);
}

/* A script chooses the first word of its errors, and may take it from a key or a value. This page needs no
 * login, so it names only the server's own codes. */
static bool is_own_code(const char *code)
{
    static const char *const codes[] = {"BUSY",       "BUSYGROUP", "BUSYKEY",    "CLUSTERDOWN", "CROSSSLOT",
                                        "DENIED",     "ERR",       "EXECABORT",  "INVALIDOBJ",  "MISCONF",
                                        "MOVED",      "NOAUTH",    "NOGROUP",    "NOPERM",      "NOPROTO",
                                        "NOREPLICAS", "NOSCRIPT",  "NOTBUSY",    "OOM",         "ORIGIN",
                                        "TRYAGAIN",   "UNBLOCKED", "UNKILLABLE", "WRONGPASS",   "WRONGTYPE"};

    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        if (strcmp(codes[i], code) == 0)
            return true;
    }
    return false;
}

static void errors(struct server *server, struct out *to)
{
    struct error_stats *e = &server->errors;
    uint64_t others = 0;

    head(to, "errors_total", "counter",
         "Errors that redis clients got, by code. Codes that only scripts use count as other.");
    LOCKED(&e->lock);
    for (unsigned i = 0; i < e->len; i++) {
        if (is_own_code(e->rows[i].code))
            say(to, "corral_errors_total{code=\"%s\"} %llu\n", e->rows[i].code,
                (unsigned long long)e->rows[i].count);
        else
            others += e->rows[i].count;
    }
    if (others > 0)
        say(to, "corral_errors_total{code=\"other\"} %llu\n", (unsigned long long)others);
}

static void counters(const struct counters *c, struct out *to)
{
#define COUNTER(name, help) counter(to, #name "_total", help, (double)c->name);
#include "server/metrics/counters.def"
#undef COUNTER
}

/* ---- herds, origins, the cluster ---- */

struct meaning {
    const char *group, *name;
    bool is_total;
    const char *help;
};

static const struct meaning meanings[] = {
#define GAUGE(group, name, help) {#group, #name, false, help},
#define TOTAL(group, name, help) {#group, #name, true, help},
#include "server/web/metrics.def"
/* clang-format off */
#define X(name, help) {"cluster", #name, true, "Placement of keys: " help "."},
    CLUSTER_COUNTERS(X)
#undef X
#define X(name, help) {"cluster", #name, true, "Membership: " help "."},
    MEMBERSHIP_COUNTERS(X)
#undef X
#define X(name, help) {"cluster", "transport_" #name, true, "Traffic of cluster-port: " help "."},
    REAL_COUNTERS(X)
#undef X
    /* clang-format on */
};

static const struct meaning *meaning_of(const char *group, const char *name)
{
    static const struct meaning missing = {.help = "This metric has no row in metrics.def."};

    for (size_t i = 0; i < sizeof meanings / sizeof *meanings; i++) {
        if (strcmp(meanings[i].name, name) == 0 && strcmp(meanings[i].group, group) == 0)
            return &meanings[i];
    }
    return &missing;
}

struct metric {
    char name[128], help[400];
    const char *type;
};

/* Describes the metric GROUP_NAME. With `as_counter`, describes TOTALS_NAME_total instead, or returns false
 * if the value is no total. Dashboards depend on GROUP_NAME, so it is a gauge even for a total: some parsers
 * append _total to the name of a counter. The counter needs another prefix, because OpenMetrics treats X and
 * X_total as one family. */
static bool metric_of(const char *group, const char *name, const char *totals, bool as_counter,
                      struct metric *out)
{
    const struct meaning *meaning = meaning_of(group, name);

    out->type = as_counter ? "counter" : "gauge";
    if (as_counter)
        snprintf(out->name, sizeof out->name, "%s_%s_total", totals, name);
    else
        snprintf(out->name, sizeof out->name, "%s_%s", group, name);
    if (meaning->is_total && !as_counter)
        snprintf(out->help, sizeof out->help, "%s For rates, use corral_%s_%s_total.", meaning->help, totals,
                 name);
    else
        snprintf(out->help, sizeof out->help, "%s", meaning->help);
    return meaning->is_total || !as_counter;
}

static bool ends_with(const char *text, const char *end)
{
    size_t len = strlen(text), end_len = strlen(end);

    return len >= end_len && strcmp(text + len - end_len, end) == 0;
}

/* Prints the k-th value for all rules of herd-protect. */
static void herd_rows(struct server *server, size_t k, const char *figure, struct out *to)
{
    struct herd_figure stats[HERD_STATS_MAX];
    const struct meaning *meaning = meaning_of("herd_rule", figure);
    bool is_time = ends_with(figure, "_ms"), is_gauge = !meaning->is_total;
    const char *pattern;
    char text[LABEL_MAX], name[128];

    snprintf(name, sizeof name, "herd_rule_%.*s%s", (int)(strlen(figure) - (is_time ? 3 : 0)), figure,
             is_time    ? "_seconds"
             : is_gauge ? ""
                        : "_total");
    head(to, name, is_gauge ? "gauge" : "counter", meaning->help);
    for (unsigned i = 0; herd_rule_stats(server, i, &pattern, stats) > 0; i++)
        say(to, "corral_%s{rule=\"%s\"} %.17g\n", name, label(pattern, text),
            (double)stats[k].value / (is_time ? 1000 : 1));
}

static void herds(struct server *server, const struct counters *c, struct out *to)
{
    struct herd_figure stats[HERD_STATS_MAX];
    const char *pattern;
    size_t n = herd_stats(server, c, stats);
    struct advice_kind kind;
    uint64_t old_values = 0;

    for (size_t i = 0; i < n; i++) {
        if (strcmp(stats[i].name, "herd_parked_now") == 0)
            gauge(to, "herd_parked_now", "Requests that wait until another client has stored the key.",
                  (double)stats[i].value);
    }
    /* Prometheus needs all samples with the same name together. So the loop over the rules runs once for each
     * name. */
    n = herd_rule_stats(server, 0, &pattern, stats);
    for (size_t k = 0; k < n; k++)
        herd_rows(server, k, stats[k].name, to);
    for (unsigned i = 0; advice_get(server, i, &kind); i++)
        old_values += kind.cause.reason == ADVICE_OLD_VALUES ? kind.values : 0;
    counter(to, "herd_old_values_total",
            "Values of keys without a rule that were loaded before a delete and stored after it. "
            "corral status names the keys.",
            (double)old_values);
}

/* Prints one value for all origins, or for all limits of max-age. */
struct figure_row {
    struct out *to;
    const char *what, *totals; /* see metric_of() */
    bool as_counter;
    unsigned nth, at; /* position of the wanted value, and of the next one that row_figure() gets */
    unsigned i;
    char name[LABEL_MAX]; /* the first value */
    bool found;
};

static void row_figure(void *arg, const char *name, const char *value)
{
    struct figure_row *row = arg;
    struct metric metric;
    char *end;

    if (row->at == 0)
        label(value, row->name);
    if (row->at++ != row->nth)
        return;
    row->found = true;
    (void)strtod(value, &end);
    if (*value == '\0' || *end != '\0')
        return; /* this is a word, not a number */
    if (!metric_of(row->what, name, row->totals, row->as_counter, &metric))
        return;
    if (row->i == 0)
        head(row->to, metric.name, metric.type, metric.help);
    say(row->to, "corral_%s{%s=\"%s\"} %s\n", metric.name, row->what, row->name, value);
}

static void figure_rows(struct server *server, const char *what, const char *totals,
                        bool (*stats)(struct server *, unsigned, origin_figure_visit *, void *),
                        struct out *to)
{
    for (int as_counter = 0; as_counter <= 1; as_counter++) {
        struct figure_row row = {
            .to = to, .what = what, .totals = totals, .as_counter = as_counter, .nth = 1, .found = true};

        for (; row.found; row.nth++) {
            row.found = false;
            for (row.i = 0; row.at = 0, stats(server, row.i, row_figure, &row); row.i++)
                ;
        }
    }
}

/* Prints how many slots each node serves, as far as this node knows. */
static void nodes(struct server *server, struct out *to)
{
    const struct routes *r = routes_pin_current(server);
    unsigned *slots = r != NULL ? calloc(r->view->member_count + 1, sizeof *slots) : NULL;

    for (unsigned slot = 0; slots != NULL && slot < SLOTS; slot++) {
        uint16_t holder = routes_holder(r, slot) == ROUTE_HERE ? r->self : routes_holder(r, slot);

        slots[holder < r->view->member_count ? holder : r->view->member_count]++;
    }
    if (slots != NULL)
        head(to, "cluster_node_slots", "gauge", "Slots that each node serves, as far as this node knows.");
    for (size_t i = 0; slots != NULL && i < r->view->member_count; i++) {
        const struct view_member *m = &r->view->members[i];
        char address[ADDRESS_TEXT_MAX], id[NODE_ID_TEXT + 1] = "";

        node_id_to_text(&m->id, id);
        routes_address(m, address);
        say(to, "corral_cluster_node_slots{node=\"%s\",addr=\"%s\",self=\"%d\"} %u\n", id, address,
            i == r->self, slots[i]);
    }
    if (slots != NULL)
        gauge(to, "cluster_slots_unserved", "Slots that no node serves.", slots[r->view->member_count]);
    free(slots);
    routes_unpin(&r);
}

/* If mrc-enabled is set, or corral advise has run, prints the expected hit ratio for other sizes of memory.
 */
static void curve(struct server *server, struct out *to)
{
    struct store_shadow_report r;
    double advised[STORE_CURVE_POINTS];

    store_shadow_report(server->store, &r);
    if (!r.curve && !sample_queue_curve(server->store, advised))
        return;
    head(to, "mrc_hit_ratio", "gauge", "Estimated hit ratio if the node had so many times its memory.");
    for (unsigned i = 0; i < STORE_CURVE_POINTS; i++)
        say(to, "corral_mrc_hit_ratio{times=\"%g\"} %.6g\n", .25 * (1 << i),
            r.curve ? r.points[i].stats.hit_ratio : advised[i]);
}

static bool is_counted_elsewhere(const char *name)
{
    for (size_t i = 0; i < counters_count(); i++) {
        if (strcmp(counters_name(i), name) == 0)
            return true;
    }
    return false;
}

static void cluster(struct server *server, const struct counters *c, struct out *to)
{
    struct cluster_figure stats[CLUSTER_STATS_MAX];
    size_t n = cluster_stats(server, c, stats);
    struct metric metric;

    if (n > 0)
        gauge(to, "cluster_whole", "1 if every slot is served by a node, otherwise 0.",
              cluster_is_whole(server));
    for (size_t i = 0; i < n; i++) {
        if (is_counted_elsewhere(stats[i].name))
            continue;
        for (int as_counter = 0; as_counter <= 1; as_counter++) {
            if (!metric_of("cluster", stats[i].name, "control", as_counter, &metric))
                continue;
            head(to, metric.name, metric.type, metric.help);
            say(to, "corral_%s %llu\n", metric.name, (unsigned long long)stats[i].value);
        }
    }
}

static void journal_file(struct server *server, struct out *to)
{
    struct aof_report r = aof_report(server->aof);

    gauge(to, "aof_enabled", "1 if appendonly is on, otherwise 0.", r.is_on);
    gauge(to, "aof_failing", "1 while writes of kept keys are refused because of the disk, otherwise 0.",
          r.failure[0] != '\0');
    gauge(to, "aof_size_bytes", "Size of the file of appendonly.", (double)r.size);
    gauge(to, "aof_backlog_bytes", "Changes that wait for the file of appendonly.", (double)r.backlog);
    counter(to, "aof_syncs_total", "Syncs of the file of appendonly.", (double)r.syncs);
    counter(to, "aof_sync_seconds_total", "Time that these syncs took.", (double)r.sync_ns / 1e9);
    counter(to, "aof_late_syncs_total",
            "Times that replies waited for a late sync, with appendfsync everysec.", (double)r.late_syncs);
    counter(to, "aof_rewrites_total", "Times that a new file of appendonly was completed.",
            (double)r.compactions);
    gauge(to, "aof_rewrite_failures", "How often in a row a new file of appendonly could not be written.",
          (double)r.compaction_failures);
}

static void backups(struct server *server, struct out *to)
{
    struct backup_status s = backup_status_get(server);

    gauge(to, "backup_failing", "1 if the last backup has failed, otherwise 0.", s.has_failed);
    gauge(to, "backup_overdue", "1 if no backup has succeeded within backup-max-age, otherwise 0.",
          s.is_overdue);
    gauge(to, "backup_last_success_timestamp_seconds", "Unix time of the last backup, or 0 if none is known.",
          (double)(s.succeeded.ms / 1000));
    if (s.max_age_s == 0 || s.expected_since.ms == 0)
        return;
    gauge(to, "backup_max_age_seconds", "The option backup-max-age.", s.max_age_s);
    gauge(to, "backup_expected_since_timestamp_seconds", "Unix time since which backup-max-age has been set.",
          (double)(s.expected_since.ms / 1000));
}

static void protection(struct server *server, struct out *to)
{
    struct protection p;

    if (server->standby == NULL)
        return;
    hooks.protection(server, &p);
    gauge(to, "kept_protected", "1 if a crash of this node would lose no change of a kept key, otherwise 0.",
          p.gap == GAP_NONE);
    head(to, "kept_unprotected_seconds", "gauge",
         "For how long the kept keys have had no valid replica. The label is the present reason, or none.");
    say(to, "corral_kept_unprotected_seconds{reason=\"%s\"} %.3f\n", protection_word(p.gap),
        p.gap == GAP_NONE ? 0 : (double)protection_age_ms(&p, clock_steady()) / 1000);
}

static void kept_losses(struct server *server, struct out *to)
{
    struct losses *losses = control_losses(server);
    struct loss_stats stats;

    if (losses == NULL)
        return;
    stats = losses_stats(losses);
    counter(to, "kept_keys_lost_total", "Kept keys that this node had to drop, or that did not reach it.",
            (double)stats.keys);
    counter(to, "kept_slots_lost_total", "Slots that this node had to serve without their kept keys.",
            (double)stats.slots);
    counter(to, "kept_keys_set_aside_total", "Lost kept keys that were written to a file.",
            (double)stats.keys_set_aside);
    gauge(to, "kept_loss_reported", "1 from a loss of kept keys until an operator clears the report.",
          stats.is_reported);
}

void metrics_write(struct server *server, struct out *to)
{
    struct counters c;

    server_counters(server, &c);
    process(server, to);
    certificate(server, to);
    memory(server, to);
    databases(server, to);
    journal_file(server, to);
    backups(server, to);
    protection(server, to);
    kept_losses(server, to);
    clients(server, to);
    commands(server, to);
    errors(server, to);
    counters(&c, to);
    herds(server, &c, to);
    figure_rows(server, "origin", "origin_rule", origins_stats, to);
    figure_rows(server, "follow", "follow_rule", follow_stats, to);
    cluster(server, &c, to);
    nodes(server, to);
    curve(server, to);
}
