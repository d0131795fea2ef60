#include "server/tool/advise/advise_tool.h"

#include <math.h>
#include <poll.h>
#include <signal.h>

#include "server/base/clock.h"
#include "server/base/escape.h"
#include "server/tool/advise/advise_judge.h"
#include "server/traffic/sizing.h"

enum { READ_MS = 20, PROGRESS_MS = 30 * 1000, WATCH_MS_MAX = 600 * 1000 };

/* ---- texts ---- */

static void write_time(FILE *f, double seconds)
{
    if (seconds < 120)
        fprintf(f, "%.0fs", ceil(seconds));
    else
        fprintf(f, seconds < 7200 ? "%.0fm" : "%.0fh", ceil(seconds / (seconds < 7200 ? 60 : 3600)));
}

static void write_obstacle(FILE *f, const struct advise_judgement *j)
{
    static const char *const texts[] = {[ADVISE_IDLE] = "no key was read",
                                        [ADVISE_FEW_READS] = "there were too few reads",
                                        [ADVISE_NODES_FILLING] = "the cache is still filling",
                                        [ADVISE_MODEL_COLD] = "the simulated caches have not warmed up",
                                        [ADVISE_MISMATCH] =
                                            "the simulation does not match the counted misses"};

    fprintf(f, "There is no advice yet, because %s.", texts[j->verdict]);
    if (j->verdict != ADVISE_IDLE) {
        fprintf(f, " It must watch about ");
        write_time(f, j->seconds_more);
        fprintf(f, " longer: --seconds ");
        write_time(f, j->seconds + j->seconds_more);
    }
    fprintf(f, "\n");
}

static double megabytes(const struct watched_node *n, unsigned size)
{
    return ceil(n->figures.memory.maxmemory * advise_scale(size) / (1 << 20));
}

static bool are_equally_large(const struct advise_watch *w)
{
    for (size_t i = 1; i < w->count; i++)
        if (w->nodes[i].figures.memory.maxmemory != w->nodes[0].figures.memory.maxmemory)
            return false;
    return true;
}

static void print_table(const struct advise_watch *w, const struct advise_judgement *j)
{
    struct advice_table table = {
        .rows = 1, .columns = 5, .text = {{"maxmemory", "", "best policy", "its misses", "DB queries/s"}}};

    snprintf(table.text[0][1], ADVICE_TEXT_MAX, "misses with %s (now)",
             w->scope == SHADOW_EVICTS_NONE ? "noeviction" : w->policies[0]->name);
    for (unsigned size = 0; size < ADVISE_SIZES; size++) {
        const struct advise_row *row = &j->rows[size];
        char(*text)[ADVICE_TEXT_MAX] = table.text[table.rows];

        if (!row->is_possible)
            continue;
        snprintf(text[0], ADVICE_TEXT_MAX, "%s%.0fmb", size == SIZE_NOW ? "(now) " : "",
                 megabytes(w->nodes, size));
        sizing_misses_text(row->usual.misses, row->usual.uncertainty, text[1]);
        snprintf(text[2], ADVICE_TEXT_MAX, "%s",
                 w->scope == SHADOW_EVICTS_NONE ? "-" : w->policies[row->best_policy]->name);
        sizing_misses_text(row->best.misses, row->best.uncertainty, text[3]);
        sizing_queries_text(row->best.misses * j->reads_per_s, text[4]);
        if (size == j->chosen && j->verdict == ADVISE_READY)
            table.chosen = table.rows;
        table.rows++;
    }
    sizing_write_table(stdout, &table);
}

static void print_notes(const struct advise_watch *w, const struct advise_judgement *j)
{
    char text[ADVICE_TEXT_MAX];

    printf("The %s counted %s misses in %.0f reads a second.", w->count > 1 ? "nodes" : "node",
           sizing_misses_text(j->counted, 0, text), j->reads_per_s);
    if (j->of_fields > 0)
        printf(" This includes %s for missing fields of hashes.", sizing_misses_text(j->of_fields, 0, text));
    printf("\nThe figures are from %.3g%% of the keys, in the second half of %.0f s. Other hours may need "
           "more memory.\n",
           ldexp(100, -(int)w->halvings), j->seconds);
    if (!are_equally_large(w))
        printf("The sizes are those of %s. The other nodes change by the same factor.\n",
               node_label(&w->nodes->node));
    else if (w->count > 1)
        printf("Each of the %zu nodes has this maxmemory.\n", w->count);
    if (!w->nodes->figures.is_packed && w->nodes->figures.evicted == 0)
        printf("No values are compressed yet. If they compress, the smaller sizes miss less.\n");
}

static void print_settings(const struct advise_watch *w, const struct advise_judgement *j)
{
    unsigned policy = j->rows[j->chosen].best_policy;
    bool is_open = j->chosen + 1 == ADVISE_SIZES || j->rows[j->chosen + 1].best.uncertainty > 0;

    printf("\nLines for corral.conf, for the marked row%s:\n\n",
           is_open ? ". More memory may help further" : "");
    for (size_t i = 0; i < (are_equally_large(w) ? 1 : w->count); i++) {
        if (!are_equally_large(w))
            printf("# only for %s\n", node_label(&w->nodes[i].node));
        printf("maxmemory %.0fmb\n", megabytes(&w->nodes[i], j->chosen));
    }
    if (policy > 0)
        sizing_write_policy(stdout, w->policies[policy]->name);
    else
        printf("maxmemory-policy %s\n", LOG_STRING(w->setting));
}

/* Returns true if there is advice. */
static bool conclude(struct advise_watch *w)
{
    struct advise_judgement j = advise_judge(w);
    double curve[ADVISE_SIZES];

    if (j.verdict > ADVISE_FEW_READS) {
        print_table(w, &j);
        print_notes(w, &j);
    }
    if (j.verdict != ADVISE_READY) {
        write_obstacle(stdout, &j);
        return false;
    }
    print_settings(w, &j);
    for (unsigned size = 0; size < ADVISE_SIZES; size++)
        curve[size] = j.rows[size].usual.misses;
    advise_watch_publish(w, curve);
    return true;
}

/* ---- watching ---- */

static volatile sig_atomic_t is_interrupted;

static void interrupt(int number)
{
    (void)number;
    is_interrupted = true;
}

/* Without --seconds, it goes on only while an answer is in reach. */
static bool is_done(const struct advise_watch *w, const struct arg *seconds, int64_t left_ms)
{
    struct advise_judgement j = advise_judge(w);

    if (!seconds->is_set &&
        (j.verdict == ADVISE_READY || j.verdict == ADVISE_IDLE || 1000 * j.seconds_more > (double)left_ms))
        return true;
    if (j.verdict != ADVISE_READY)
        write_obstacle(stderr, &j);
    return false;
}

static bool watch(struct advise_watch *w, const struct arg *seconds)
{
    int64_t end_ms = w->start_ms + (seconds->is_set ? seconds->ms : WATCH_MS_MAX),
            next_ms = w->start_ms + PROGRESS_MS;

    signal(SIGINT, interrupt);
    signal(SIGTERM, interrupt);
    fprintf(stderr, "Watching %zu node%s for %s", w->count, w->count > 1 ? "s" : "",
            seconds->is_set ? "" : "up to ");
    write_time(stderr, (double)(end_ms - w->start_ms) / 1000);
    fprintf(stderr, ". Ctrl-C ends it sooner.\n");
    for (int64_t now_ms; !is_interrupted && (now_ms = clock_ticks_ms()) < end_ms; poll(NULL, 0, READ_MS)) {
        if (!advise_watch_read(w, false))
            return false;
        if (now_ms < next_ms)
            continue;
        if (is_done(w, seconds, end_ms - now_ms))
            return true;
        next_ms += PROGRESS_MS;
    }
    return advise_watch_read(w, true);
}

static bool read_policies(const char *text, const struct evict_type *rivals[ADVISE_POLICIES_MAX])
{
    char name[ADVICE_TEXT_MAX];

    for (unsigned n = 0; *text != '\0'; n++) {
        size_t len = strcspn(text, ",");

        snprintf(name, sizeof name, "%.*s", (int)len, text);
        text += len + (text[len] == ',');
        if (n + 1 == ADVISE_POLICIES_MAX) {
            fprintf(stderr, "corral: advise: --policies takes at most %u names\n", n);
            return false;
        }
        rivals[n] = strcmp(name, "default") == 0 ? evict_type_at(0) : evict_type_find(name);
        if (rivals[n] == NULL || strcmp(name, "ttl") == 0) {
            fprintf(stderr,
                    "corral: advise: there is no policy allkeys-%s to compare. Write, for example, "
                    "--policies lru,arc\n",
                    LOG_STRING(name));
            return false;
        }
    }
    return true;
}

int do_advise(struct node *node, const struct args *args)
{
    const struct evict_type *rivals[ADVISE_POLICIES_MAX] = {NULL};
    struct advise_watch w = {.count = 0};
    bool ok;

    if (!read_policies(args->advise_policies.text, rivals))
        return 1;
    signal(SIGPIPE, SIG_IGN);
    ok = advise_watch_open(&w, node, rivals) && watch(&w, &args->advise_seconds) && conclude(&w);
    advise_watch_close(&w);
    return !ok;
}
