#include "server/tool/record/record_report.h"

#include <math.h>
#include <poll.h>
#include <unistd.h>

#include "server/base/escape.h"

static const char *const server_names[] = {
    [RECORD_CORRAL] = "corral", [RECORD_REDIS] = "redis", [RECORD_MEMCACHED] = "memcached"};

static const struct record_probe_result *result_of(const struct recorder *r, size_t i)
{
    return record_probe_result(r->streams[i].probe);
}

static const struct record_figures *last_figures(const struct recorder *r, size_t i)
{
    return &result_of(r, i)->history.at[result_of(r, i)->history.len - 1];
}

/* A Corral that has never been full may not have begun to pack, so it cannot tell. */
static double packed_share(const struct recorder *r, struct record_bytes bytes)
{
    if (r->setup.server != RECORD_CORRAL || bytes.plain == 0)
        return 0;
    return bytes.plain > bytes.stored || last_figures(r, 0)->evicted > 0 || !r->packs
               ? bytes.stored / bytes.plain
               : 0;
}

struct recording_facts record_report_facts(const struct recorder *r)
{
    struct recording_facts facts = {.unrecorded = r->unrecorded,
                                    .sample = r->sample,
                                    .reads_written = (double)record_file_counts(r->setup.file).reads,
                                    .reads = (double)record_file_counts(r->setup.file).reads_of_all_keys};
    struct record_bytes bytes = {0, 0};
    double counted = 0;

    snprintf(facts.server, sizeof facts.server, "%s", server_names[r->setup.server]);
    for (size_t i = 0; i < r->count; i++) {
        counted += record_history_sum_requests(&result_of(r, i)->history, &facts);
        if (!r->streams[i].is_replica)
            record_history_sum_memory(&result_of(r, i)->history, &facts, &bytes);
        facts.field_reads += (double)r->streams[i].sink.field_reads;
        facts.wholesale += (double)r->streams[i].sink.wholesale;
        if (r->setup.server != RECORD_MEMCACHED) /* its figures contain these */
            facts.lost += (double)r->streams[i].sink.lost;
    }
    facts.maxmemory /= facts.nodes;
    facts.fixed /= facts.nodes;
    facts.yield /= facts.nodes;
    facts.reserved /= facts.nodes;
    facts.hidden_deletes = fmax(facts.hidden_deletes - (double)r->streams[0].watch.deletes, 0);
    if (r->setup.server == RECORD_MEMCACHED)
        facts.false_reads = fmax(facts.reads - counted - facts.hidden_deletes - facts.missed_deletes, 0);
    facts.packed = packed_share(r, bytes);
    return facts;
}

/* ---- texts ---- */

void record_report_start(const struct recorder *r)
{
    fprintf(stderr, "Recording %s (%s", LOG_STRING(r->name), server_names[r->setup.server]);
    if (r->count > 1)
        fprintf(stderr, ", %zu nodes", r->count);
    fprintf(stderr, ") for %.0f s. Ctrl-C ends it sooner.\n", r->seconds);
    if (r->setup.server == RECORD_MEMCACHED) {
        fprintf(stderr, "The server spends CPU time on a log line for each request. It drops lines that it "
                        "cannot send in time.\n");
        return;
    }
    fprintf(stderr,
            "The server spends CPU time on sending each request here, so a saturated one slows down.\n");
    if (r->setup.looks_up)
        fprintf(stderr, "Each node also gets up to %d lookups of sizes and TTLs a second.\n",
                RECORD_LOOKUPS_PER_S);
}

static void print_counts(FILE *f, const struct recorder *r)
{
    struct record_counts counts = record_file_counts(r->setup.file);

    fprintf(f, "%llu reads, %llu writes and %llu deletes", (unsigned long long)counts.reads,
            (unsigned long long)counts.writes, (unsigned long long)counts.deletes);
}

/* A log gets a line every ten seconds. */
void record_report_progress(const struct recorder *r, double seconds)
{
    bool is_terminal = isatty(STDERR_FILENO);

    if (!is_terminal && (int64_t)seconds % 10 != 0)
        return;
    fprintf(stderr, "%s%.0f of %.0f s: ", is_terminal ? "\r" : "", seconds, r->seconds);
    print_counts(stderr, r);
    fputs(is_terminal ? "\033[K" : "\n", stderr);
}

struct cpu_use {
    double seconds, commands;
};

static void add_cpu_use(struct cpu_use *sum, const struct record_figures *from,
                        const struct record_figures *to)
{
    sum->seconds += to->cpu_seconds - from->cpu_seconds;
    sum->commands += to->commands - from->commands;
}

/* Returns false if a node does not answer. */
static bool add_cpu_totals(const struct recorder *r, struct cpu_use *sum, int sign)
{
    struct record_figures now;

    for (size_t i = 0; i < r->count; i++) {
        if (!record_probe_figures(r->streams[i].probe, &now))
            return false;
        sum->seconds += sign * now.cpu_seconds;
        sum->commands += sign * now.commands;
    }
    return true;
}

static void print_cpu_time(const struct recorder *r)
{
    enum { COMMANDS_MIN = 1000, AFTERWARDS_MS = 1000 };
    struct cpu_use during = {0, 0}, afterwards = {0, 0};

    for (size_t i = 0; i < r->count; i++)
        add_cpu_use(&during, result_of(r, i)->history.at, last_figures(r, i));
    if (during.commands < 10 * COMMANDS_MIN)
        return;
    if (!add_cpu_totals(r, &afterwards, -1) || poll(NULL, 0, AFTERWARDS_MS) < 0 ||
        !add_cpu_totals(r, &afterwards, 1))
        afterwards.commands = 0;
    printf("It used %.1f microseconds of CPU time for each command", 1e6 * during.seconds / during.commands);
    if (afterwards.commands >= COMMANDS_MIN)
        printf(", and %.1f in the second after the recording",
               1e6 * afterwards.seconds / afterwards.commands);
    printf(".\n");
}

static void print_cost(const struct recorder *r)
{
    double bytes = 0, lookups = 0, backlog = 0;
    char sent[VALUE_MAX], buffered[VALUE_MAX];

    for (size_t i = 0; i < r->count; i++) {
        bytes += (double)r->streams[i].bytes;
        lookups += (double)result_of(r, i)->lookups;
        backlog = result_of(r, i)->backlog_max > backlog ? result_of(r, i)->backlog_max : backlog;
    }
    human(bytes, sent);
    human(backlog, buffered);
    if (r->setup.server == RECORD_MEMCACHED)
        printf("The server sent %s.\n", sent);
    else
        printf("The server sent %s, buffered up to %s of it, and looked up %.0f keys.\n", sent, buffered,
               lookups);
    print_cpu_time(r);
}

void record_report_end(const struct recorder *r, const struct recording_facts *facts, double seconds)
{
    const char *refusal = result_of(r, 0)->lookups_refused;

    printf("%s has ", LOG_STRING(r->path));
    print_counts(stdout, r);
    printf(" of %.0f s", seconds);
    if (r->sample < 1)
        printf(", for %g%% of the keys", 100 * r->sample);
    printf(".\n");
    print_cost(r);
    if (facts->census_keys > 0)
        printf("A census of %.0f random keys shows that the trace has %.0f%% of the server's data.\n",
               facts->census_keys, 100 * (1 - facts->unused));
    if (refusal[0] != '\0')
        printf("Keys that were only read have no size, because the server refused the lookups: %s\n",
               LOG_STRING(refusal));
    if (facts->lost > 0)
        printf("%.0f lines are missing, because the server dropped or truncated them.\n", facts->lost);
    if (facts->hidden_deletes > 0)
        printf(
            "%.0f deletes count as reads, because memcached has not logged them. corral-sim infers them.\n",
            facts->hidden_deletes);
    printf("To see how much memory this traffic needs, run: corral-sim %s\n", LOG_STRING(r->path));
}
