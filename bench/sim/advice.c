/* advice.c - answers an operator's question: a small table of memory against miss ratio, what its figures
 * mean, why they may be wrong, and the lines for a configuration file. */
#include "bench/sim/node_memory.h"
#include "bench/sim/report_inside.h"
#include "bench/sim/server_check.h"

#include <math.h>
#include <string.h>

/* ---- the table ---- */

/* Returns the policy of the recorded node or the default one, or r->policies if it was not simulated. */
static unsigned usual_policy(const struct sim_report *r)
{
    const struct evict_type *usual = node_policy(r->trace) != NULL ? node_policy(r->trace) : default_policy();
    unsigned p = 0;

    while (p < r->policies && !(cell_at(r, p, 0)->type == usual && cell_at(r, p, 0)->done))
        p++;
    return p;
}

bool report_advises_on(const struct sim_report *r, const struct cell *c)
{
    unsigned at = (unsigned)(c - r->cells);

    return c->done &&
           (at / r->sizes == usual_policy(r) || c == good_cell_at(r, at % r->sizes, main_measure(r)));
}

static bool is_size_of_node(const struct sim_report *r, const struct cell *c, double times)
{
    return r->run.of_maxmemory && (double)c->capacity == times * r->trace->facts.maxmemory;
}

/* Chooses the sizes of the rows, and returns their number. Of sizes that need the same maxmemory, the largest
 * stands for all. If there are too many, the one goes that is nearest to its neighbours. */
static unsigned choose_rows(const struct sim_report *r, const struct cell *rows[REPORT_SIZES_MAX])
{
    const struct cell *choice = report_choice(r);
    unsigned n = 0;

    for (unsigned s = 0; s < r->sizes; s++) {
        const struct cell *c = good_cell_at(r, s, main_measure(r));

        if (c == NULL ||
            (n > 0 && rows[n - 1] == choice && cell_maxmemory(r, c) <= cell_maxmemory(r, choice)))
            continue;
        while (n > 0 && cell_maxmemory(r, c) <= cell_maxmemory(r, rows[n - 1]))
            n--;
        rows[n++] = c;
    }
    for (; n > ADVICE_ROWS_MAX; n--) {
        double least = INFINITY;
        unsigned drop = 0;

        for (unsigned i = 1; i + 1 < n; i++) {
            double gap = (double)cell_maxmemory(r, rows[i + 1]) / (double)cell_maxmemory(r, rows[i - 1]);

            if (gap < least && rows[i] != choice && !is_size_of_node(r, rows[i], 1) &&
                !is_size_of_node(r, rows[i], 2)) {
                least = gap;
                drop = i;
            }
        }
        memmove(rows + drop, rows + drop + 1, (n - drop - 1) * sizeof(rows[0]));
    }
    return n;
}

const char *misses_text(const struct cell *c, char to[ADVICE_TEXT_MAX])
{
    return sizing_misses_text(c->ratio[MISSES], is_uncertain(c) ? c->uncertainty : 0, to);
}

static void make_row(const struct sim_report *r, const struct cell *c, char text[][ADVICE_TEXT_MAX])
{
    unsigned usual = usual_policy(r), size = (unsigned)(c - r->cells) % r->sizes;

    snprintf(text[0], ADVICE_TEXT_MAX, "%s%llumb", is_size_of_node(r, c, 1) ? "(now) " : "",
             (unsigned long long)(cell_maxmemory(r, c) >> 20));
    if (usual < r->policies)
        misses_text(cell_at(r, usual, size), (++text)[0]);
    snprintf(text[1], ADVICE_TEXT_MAX, "%s", c->type->name);
    if (main_measure(r) == ORIGIN_WORK)
        snprintf(text[2], ADVICE_TEXT_MAX, "%.1f%%", 100 * c->ratio[ORIGIN_WORK]);
    else
        misses_text(c, text[2]);
    sizing_queries_text(c->ratio[MISSES] * (double)r->trace->reads_all / fmax(r->trace->facts.seconds, 1),
                        text[3]);
}

void advice_make_table(const struct sim_report *r, struct advice_table *table)
{
    const struct cell *rows[REPORT_SIZES_MAX], *choice = report_choice(r);
    char(*head)[ADVICE_TEXT_MAX] = table->text[0];
    unsigned usual = usual_policy(r), n;

    *table = (struct advice_table){.columns = usual < r->policies ? 4 : 3};
    if (choice == NULL)
        return;
    strcpy(head[0], "maxmemory");
    if (usual < r->policies)
        snprintf((++head)[0], ADVICE_TEXT_MAX, "misses with %s (%s)", policy_name(r, usual),
                 node_policy(r->trace) != NULL ? "now" : "default");
    strcpy(head[1], "best policy");
    strcpy(head[2], main_measure(r) == ORIGIN_WORK ? "its origin work" : "its misses");
    if (r->trace->facts.seconds > 0)
        strcpy(table->text[0][table->columns++], "DB queries/s");
    n = choose_rows(r, rows);
    for (unsigned i = 0; i < n; i++) {
        make_row(r, rows[i], table->text[i + 1]);
        if (rows[i] == choice && report_verdict(r) >= AT_LEAST)
            table->chosen = i + 1;
    }
    table->rows = n + 1;
}

/* ---- texts ---- */

void advice_write_notes(FILE *f, const struct sim_report *r)
{
    const struct recording_facts *facts = &r->trace->facts;

    if (r->run.warm_up > 0)
        fprintf(f, "The first %.3g%% of the trace warms up the cache, and is not counted.\n",
                100 * r->run.warm_up);
    if (facts->nodes > 1)
        fprintf(f, "Each of the %.0f nodes has this maxmemory.\n", facts->nodes);
    server_write_comparison(f, r);
}

static void warn_of_length(FILE *f, const struct sim_report *r)
{
    const struct cell *rows[REPORT_SIZES_MAX];
    unsigned n = report_choice(r) != NULL ? choose_rows(r, rows) : 0, usual = usual_policy(r), told = 0;

    if (n > 0 && r->run.warm_up < .5 && is_uncertain(rows[n - 1]))
        fprintf(f, "A warm cache may hit the first read of a key, so some misses are a range. Try --warm-up "
                   "50%%.\n");
    for (unsigned i = 0; i < n; i++) {
        unsigned size = (unsigned)(rows[i] - r->cells) % r->sizes;

        if (is_too_short_for(rows[i]) || (usual < r->policies && is_too_short_for(cell_at(r, usual, size))))
            fprintf(f, "%s %llumb", told++ == 0 ? "The trace is too short for" : ",",
                    (unsigned long long)(cell_maxmemory(r, rows[i]) >> 20));
    }
    if (told > 0)
        fprintf(
            f,
            ": the simulated cache had not warmed up yet.\n"
            "The table shows a range for a cache that has run for longer. Record for longer to narrow it.\n");
}

void advice_write_warnings(FILE *f, const struct sim_report *r)
{
    const struct recording_facts *facts = &r->trace->facts;
    char why[OBJECTION_MAX];

    warn_of_length(f, r);
    if (facts->lost > 0)
        fprintf(f, "%.0f lines are missing, because they were dropped or truncated.\n", facts->lost);
    if (facts->wholesale > 0)
        fprintf(f,
                "%.0f requests such as FLUSHALL or INVALIDATE PREFIX are not simulated, so there may be more "
                "misses.\n",
                facts->wholesale);
    if (facts->hidden_deletes > 0)
        fprintf(f, "memcached showed %.0f deletes as reads. They were inferred from the misses after them.\n",
                facts->hidden_deletes);
    if (r->trace->is_edited)
        fprintf(f, "The recording was cut or changed, so it cannot be checked against what the server has "
                   "counted.\n");
    if (server_objects(r, why))
        fprintf(f, "Do not rely on these figures. %s\n", why);
}

const char *advice_settings_heading(const struct sim_report *r)
{
    return report_verdict(r) == AT_LEAST
               ? "Lines for corral.conf, for the marked row. You may need more memory than this:"
               : "Lines for corral.conf, for the marked row:";
}

void advice_write_settings(FILE *f, const struct sim_report *r)
{
    const struct cell *choice = report_choice(r);
    const char *name = choice->type->name;

    fprintf(f, "maxmemory %llumb\n", (unsigned long long)(cell_maxmemory(r, choice) >> 20));
    if (is_experiment(choice->type))
        fprintf(f, "# No node has %s until you build it in: see bench/sim/POLICIES.md\n", name);
    else
        sizing_write_policy(f, name);
}
