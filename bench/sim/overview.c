#include "bench/sim/overview.h"

#include <limits.h>
#include <math.h>
#include <string.h>

#include "bench/sim/report_inside.h"

/* The table has room for one cache size, and takes the one that is nearest to this share of the data. */
static const double TABLE_SHARE = 0.1;

static double share_at(const struct sim_report *r, unsigned size)
{
    return size_share(r, cell_at(r, 0, size)->capacity);
}

static unsigned table_size(const struct sim_report *r)
{
    unsigned best = 0;

    for (unsigned s = 1; s < r->sizes; s++)
        if (fabs(log(share_at(r, s) / TABLE_SHARE)) < fabs(log(share_at(r, best) / TABLE_SHARE)))
            best = s;
    return best;
}

/* If the table shows 100.0% for all policies, none is the winner. */
static bool wins(const struct sim_report *r, unsigned policy, unsigned size)
{
    return is_best(r, policy, size, MISSES) && cell_at(r, policy, size)->ratio[MISSES] < .9995;
}

static void write_caption(FILE *f, const struct overview *o)
{
    const struct sim_report *r = o->reports[0];

    fprintf(f, "Miss ratios on synthetic workloads (%llu reads each, seed %llu",
            (unsigned long long)r->trace->reads_all, (unsigned long long)r->trace->seed);
    if (r->trace->sample < 1)
        fprintf(f, ", a sample of %.3g of the keys", r->trace->sample);
    if (r->run.packed < 1)
        fprintf(f, ", values compressed to %.3g", r->run.packed);
    fputc(')', f);
}

/* Says what the columns mean, with `between` after each sentence. */
static void write_legend(FILE *f, const struct overview *o, const char *between)
{
    bool has_oracle = false;

    for (unsigned p = 0; p < o->reports[0]->policies; p++)
        has_oracle |= knows_future(cell_at(o->reports[0], p, 0));
    fprintf(f, "The cache size is a share of all data. Corral's default is %s.%s", default_policy()->name,
            between);
    if (has_oracle)
        fprintf(f, "The optimum (Belady) knows the future. With mixed sizes, it is an approximation.%s",
                between);
}

/* ---- the terminal ---- */

static int column_width(const struct overview *o, unsigned policy)
{
    enum { WIDTH_MIN = 7 };
    int len = (int)strlen(o->policies[policy]->name);

    return len > WIDTH_MIN ? len : WIDTH_MIN;
}

static void print_row(const struct overview *o, const struct sim_report *r)
{
    unsigned size = table_size(r);

    printf("%-8s %5.3g%% ", r->name, 100 * share_at(r, size));
    for (unsigned p = 0; p < r->policies; p++) {
        printf(" %*.1f%%", column_width(o, p) - 1, 100 * cell_at(r, p, size)->ratio[MISSES]);
        fputs(wins(r, p, size) ? "*" : p + 1 < r->policies ? " " : "", stdout);
    }
    putchar('\n');
}

void overview_table(const struct overview *o)
{
    write_caption(stdout, o);
    printf("\n\nworkload  cache");
    for (unsigned p = 0; p < o->reports[0]->policies; p++)
        printf("  %*s", column_width(o, p), o->policies[p]->name);
    putchar('\n');
    for (unsigned i = 0; i < o->count; i++)
        print_row(o, o->reports[i]);
    printf("\n* lowest of those that do not know the future\n");
    write_legend(stdout, o, "\n");
    putchar('\n');
    for (unsigned i = 0; i < o->count; i++)
        printf("%-8s  %s\n", o->reports[i]->name, o->reports[i]->trace->workload->description);
}

/* ---- the page ---- */

static void write_table(FILE *f, const struct overview *o)
{
    page_begin_table(f, "Miss ratios");
    fputs("<tr><th>workload</th><th>cache</th>", f);
    for (unsigned p = 0; p < o->reports[0]->policies; p++)
        fprintf(f, "<th>%s</th>", o->policies[p]->name);
    for (unsigned i = 0; i < o->count; i++) {
        const struct sim_report *r = o->reports[i];
        unsigned size = table_size(r);

        fprintf(f, "</tr>\n<tr><th scope=\"row\">%s</th><td>%.3g%%</td>", r->name, 100 * share_at(r, size));
        for (unsigned p = 0; p < r->policies; p++)
            fprintf(f, "<td%s>%.1f%%</td>", wins(r, p, size) ? " class=\"best\"" : "",
                    100 * cell_at(r, p, size)->ratio[MISSES]);
    }
    fputs("</tr></table></div>\n", f);
}

static void write_page(FILE *f, const struct overview *o)
{
    page_write_head(f, "Eviction policies");
    fputs("<p class=\"answer\">", f);
    write_caption(f, o);
    fputs("</p>\n", f);
    write_table(f, o);
    fputs("<p class=\"small\">", f);
    write_legend(f, o, " ");
    fputs("To choose a policy, replay your own traffic: <code>corral-sim TRACE</code></p>\n", f);
    for (unsigned i = 0; i < o->count; i++) {
        const struct sim_report *r = o->reports[i];

        fprintf(f, "<h2><a style=\"color:inherit\" href=\"%s/report.html\">%s</a>: %s</h2>\n", r->name,
                r->name, r->trace->workload->description);
        page_write_curves(f, r, MISSES);
    }
    fputs("</html>\n", f);
}

bool overview_write(const struct overview *o, const char *dir)
{
    FILE *f = report_file_create(dir, "report.html");
    char path[PATH_MAX];
    bool ok;

    if (f == NULL)
        return false;
    write_page(f, o);
    ok = report_file_close(f, dir, "report.html");
    for (unsigned i = 0; ok && i < o->count; i++) {
        snprintf(path, sizeof path, "%s/%s", dir, o->reports[i]->name);
        ok = report_write(o->reports[i], path);
    }
    return ok;
}
