/* regret_report.c - writes the comparison of many traces: the table, two CSV files, the plot and the page. */
#include "bench/sim/regret.h"
#include "bench/sim/report_inside.h"
#include "server/base/escape.h"

#include <math.h>

struct ranking {
    const struct regrets *all;
    struct regret_summary rows[POLICIES_MAX];
    unsigned count;
    int name_width;
};

static void rank(struct ranking *r, const struct regrets *all)
{
    *r = (struct ranking){
        .all = all, .count = all->options->policy_count, .name_width = (int)strlen("policy")};
    regrets_summarize(all, r->rows);
    for (unsigned i = 0; i < r->count; i++)
        r->name_width = (int)fmax(r->name_width, (double)strlen(r->rows[i].name));
}

static void write_legend(FILE *f, const struct regrets *all)
{
    fprintf(
        f,
        "Regret: how many more misses a policy has than the best of these, with the same trace and size.\n"
        "Bytes/item: its metadata, which is not deducted from the cache size.\n"
        "Traces: %u. Cases for each policy: %u.",
        all->traces, all->count);
    if (all->left_out > 0)
        fprintf(f, " Files that were left out because of errors, or have no reads: %u.", all->left_out);
    fputc('\n', f);
}

void regrets_table(const struct regrets *all)
{
    struct ranking r;

    rank(&r, all);
    printf("\n%-*s  mean regret  worst regret  miss ratio  ns/request  bytes/item  worst case\n",
           r.name_width, "policy");
    for (const struct regret_summary *s = r.rows; s < r.rows + r.count; s++)
        printf("%-*s  %10.1f%%  %11.1f%%  %10.4f  %10.0f  %10.1f  %s, %s\n", r.name_width, s->name,
               100 * s->mean, 100 * s->worst, s->miss_ratio, s->ns_per_request, s->bytes_per_item,
               LOG_STRING(basename(s->worst_case->trace)), s->worst_case->size);
    putchar('\n');
    write_legend(stdout, all);
    if (all->options->out == NULL)
        printf("--out DIR writes a plot and CSV files.\n");
}

/* ---- CSV ---- */

/* With "./" before it, a spreadsheet does not take a path for a formula. */
static void write_path(FILE *f, const char *path)
{
    fputs(strchr("=+-@\t\r", path[0]) != NULL ? "\"./" : "\"", f);
    for (; *path != '\0'; path++) {
        if (*path == '"')
            fputc('"', f);
        fputc(*path, f);
    }
    fputs("\"\n", f);
}

static void write_summary(FILE *f, const struct ranking *r)
{
    fputs("policy,mean_regret,worst_regret,mean_miss_ratio,ns_per_request,metadata_bytes_per_item,worst_size,"
          "worst_trace\n",
          f);
    for (const struct regret_summary *s = r->rows; s < r->rows + r->count; s++) {
        fprintf(f, "%s,%.6f,%.6f,%.6f,%.1f,%.2f,%llu,", s->name, s->mean, s->worst, s->miss_ratio,
                s->ns_per_request, s->bytes_per_item, (unsigned long long)s->worst_case->cells[0].capacity);
        write_path(f, s->worst_case->trace);
    }
}

static void write_cases(FILE *f, const struct ranking *r)
{
    fputs("policy,size,share,reads,misses,miss_ratio,byte_miss_ratio,regret,ns_per_request,metadata_bytes,"
          "items,by,trace\n",
          f);
    for (const struct regret_case *c = r->all->cases; c < r->all->cases + r->all->count; c++)
        for (unsigned p = 0; p < r->count; p++) {
            const struct cell *cell = &c->cells[p];

            fprintf(f, "%s,%llu,%.6f,%llu,%llu,%.6f,%.6f,%.6f,%.1f,%llu,%llu,%s,",
                    r->all->options->policies[p]->name, (unsigned long long)cell->capacity, c->share,
                    (unsigned long long)cell->reads, (unsigned long long)cell->misses, cell->ratio[MISSES],
                    cell->ratio[MISSED_BYTES], regret_of(c, p), cell->seconds * 1e9 / (double)c->requests,
                    (unsigned long long)cell->metadata_bytes, (unsigned long long)cell->items,
                    c->by_bytes ? "bytes" : "objects");
            write_path(f, c->trace);
        }
}

/* ---- the plot ---- */

enum {
    ROW_HEIGHT = 24,
    AXIS_WIDTH = 560,
    FIGURE_WIDTH = 72,
    FIGURES = 4,
    LETTER_WIDTH = 8,
    LABEL_WIDTH = 44
};

struct axis {
    double left, low, high;
};

/* Linear up to about 2%, and logarithmic beyond, because one loop can cause a regret of several hundred
 * percent. */
static double scaled(double regret)
{
    return asinh(regret / .02);
}

static double x_of(const struct axis *a, double regret)
{
    return a->left + on_axis(scaled(regret), scaled(a->low), scaled(a->high), AXIS_WIDTH);
}

static void begin_text(FILE *f, double x, unsigned row, const char *anchor)
{
    fprintf(f, "<text class=\"ink\" x=\"%.1f\" y=\"%u\" text-anchor=\"%s\">", x, row * ROW_HEIGHT + 16,
            anchor);
}

static void write_axis(FILE *f, const struct axis *a, unsigned rows)
{
    static const double percents[] = {-50, -20, -5, 0, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1e3, 1e4, 1e5};
    double last = -LABEL_WIDTH;

    for (size_t i = 0; i < sizeof(percents) / sizeof(percents[0]); i++) {
        double regret = percents[i] / 100, x = x_of(a, regret);

        if (regret < a->low || regret > a->high || x < last + LABEL_WIDTH)
            continue;
        fprintf(f, "<path class=\"rule\" d=\"M%.1f %dv%u\"/>", x, ROW_HEIGHT, rows * ROW_HEIGHT);
        begin_text(f, x, rows + 1, "middle");
        fprintf(f, "%g%%</text>\n", percents[i]);
        last = x;
    }
    begin_text(f, a->left + AXIS_WIDTH / 2, rows + 2, "middle");
    fputs("more misses than the best policy: a dot for each trace and size, a diamond for the mean</text>\n",
          f);
}

static void write_row(FILE *f, const struct ranking *r, const struct axis *a, unsigned i)
{
    const struct regret_summary *s = &r->rows[i];
    const double figures[FIGURES] = {100 * s->mean, 100 * s->worst, s->ns_per_request, s->bytes_per_item};
    unsigned y = (i + 1) * ROW_HEIGHT + ROW_HEIGHT / 2;

    begin_text(f, a->left - 12, i + 1, "end");
    fprintf(f, "%s</text><path class=\"rule\" d=\"M%.1f %uh%d\"/>\n", s->name, a->left, y, AXIS_WIDTH);
    for (const struct regret_case *c = r->all->cases; c < r->all->cases + r->all->count; c++) {
        fprintf(f, "<circle class=\"dot c0\" opacity=\".4\" r=\"3.5\" cx=\"%.1f\" cy=\"%u\"><title>",
                x_of(a, regret_of(c, s->policy)), y);
        page_write_escaped(f, LOG_STRING(c->trace));
        fprintf(f, ", %s: %.1f%%</title></circle>\n", c->size, 100 * regret_of(c, s->policy));
    }
    fprintf(f, "<path class=\"dot c1\" d=\"M%.1f %um0-8l6 8l-6 8l-6-8z\"/>\n", x_of(a, s->mean), y);
    for (unsigned k = 0; k < FIGURES; k++) {
        begin_text(f, a->left + AXIS_WIDTH + (k + 1) * FIGURE_WIDTH, i + 1, "end");
        fprintf(f, "%.1f%s</text>\n", figures[k], k < 2 ? "%" : "");
    }
}

static void write_plot(FILE *f, const struct ranking *r)
{
    static const char *const headings[FIGURES] = {"mean", "worst", "ns/request", "bytes/item"};
    struct axis a = {.left = r->name_width * LETTER_WIDTH + 16, .high = .05};

    for (unsigned i = 0; i < r->all->count; i++)
        for (unsigned p = 0; p < r->count; p++) {
            a.low = fmin(a.low, regret_of(&r->all->cases[i], p));
            a.high = fmax(a.high, regret_of(&r->all->cases[i], p));
        }
    picture_begin_sized(f, "regret of each policy", (int)a.left + AXIS_WIDTH + FIGURES * FIGURE_WIDTH + 4,
                        (int)(r->count + 3) * ROW_HEIGHT);
    write_axis(f, &a, r->count);
    for (unsigned k = 0; k < FIGURES; k++) {
        begin_text(f, a.left + AXIS_WIDTH + (k + 1) * FIGURE_WIDTH, 0, "end");
        fprintf(f, "%s</text>\n", headings[k]);
    }
    for (unsigned i = 0; i < r->count; i++)
        write_row(f, r, &a, i);
    fputs("</svg>\n", f);
}

/* ---- files ---- */

static void write_page(FILE *f, const struct ranking *r)
{
    page_write_head(f, "Eviction policies over many traces");
    write_plot(f, r);
    page_begin_table(f, "Regret");
    fputs("<tr><th>policy<th>mean regret<th>worst regret<th>miss ratio<th>ns/request<th>bytes/item<th>worst "
          "case\n",
          f);
    for (const struct regret_summary *s = r->rows; s < r->rows + r->count; s++) {
        fprintf(f, "<tr><th scope=\"row\">%s<td>%.1f%%<td>%.1f%%<td>%.4f<td>%.0f<td>%.1f<td>", s->name,
                100 * s->mean, 100 * s->worst, s->miss_ratio, s->ns_per_request, s->bytes_per_item);
        page_write_escaped(f, LOG_STRING(basename(s->worst_case->trace)));
        fprintf(f, ", %s\n", s->worst_case->size);
    }
    fputs("</table></div>\n<p class=\"small\">", f);
    write_legend(f, r->all);
    fputs("</p></html>\n", f);
}

bool regrets_write(const struct regrets *all, const char *dir)
{
    static const struct {
        const char *name;
        void (*write)(FILE *, const struct ranking *);
    } files[] = {{"report.html", write_page},
                 {"regret.svg", write_plot},
                 {"summary.csv", write_summary},
                 {"traces.csv", write_cases}};
    struct ranking r;

    rank(&r, all);
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        FILE *f = report_file_create(dir, files[i].name);

        if (f == NULL)
            return false;
        files[i].write(f, &r);
        if (!report_file_close(f, dir, files[i].name))
            return false;
    }
    return true;
}
