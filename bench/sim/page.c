/* page.c - the report as an HTML page: the recommendation, the curves, then all numbers.
 *
 * The page contains its pictures. It has no scripts and loads nothing from the network. */
#include "bench/sim/report_inside.h"

#include <stdlib.h>

static void escape(FILE *f, const char *text, const char *before_percent)
{
    for (; *text != '\0'; text++)
        switch (*text) {
        case '<': fputs("&lt;", f); break;
        case '>': fputs("&gt;", f); break;
        case '&': fputs("&amp;", f); break;
        case ' ': fputs(text[1] == '%' ? before_percent : " ", f); break;
        default: fputc(*text, f);
        }
}

static void write_escaped(FILE *f, const char *text)
{
    escape(f, text, "&nbsp;");
}

/* The result is also valid in SVG, which has no &nbsp;. */
void page_write_escaped(FILE *f, const char *text)
{
    escape(f, text, " ");
}

void page_write_head(FILE *f, const char *title)
{
    fputs("<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" "
          "content=\"width=device-width\"><title>",
          f);
    write_escaped(f, title);
    fputs(" - corral-sim</title><style>body{font:15px/1.5 system-ui,sans-serif;max-width:62rem;margin:1.5rem "
          "auto;padding:0 "
          "1rem;color:#222;background:#fff}h1{font-size:1rem;font-weight:600;margin:0;color:#666}"
          ".answer{font-size:1.45rem;line-height:1.4;margin:.4rem 0 .8rem;max-width:54rem}.small{color:#666}"
          "h2{font-size:1.15rem;margin:2rem 0 .3rem}table{border-collapse:collapse;"
          "font-variant-numeric:tabular-nums}td,th{padding:.2rem .6rem;text-align:right;border-bottom:1px "
          "solid "
          "#ddd}th:first-child{text-align:left}.best{font-weight:700;color:#0060c0}.wide{overflow-x:auto}"
          ".warning{border-left:4px solid "
          "#c85000;padding-left:.8rem;white-space:pre-line}pre{background:#8882;padding:.5rem "
          ".8rem;width:fit-content;user-select:all}"
          "summary{cursor:pointer;margin:.4rem 0}"
          "th:first-child{position:sticky;left:0;background:#fff}"
          "svg{width:100%;height:auto;overflow:visible}.narrow{display:none}"
          "@media(max-width:640px){.narrow{display:block}.broad{display:none}.answer{font-size:1.2rem}}@"
          "media(prefers-color-scheme:dark){body{color:#ddd;background:#181a1b}"
          "h1,.small{color:#9a9ea1}td,th{border-color:#3a3d3f}th:first-child{background:#181a1b}.best{color:#"
          "6db3ff}}</style>\n<h1>",
          f);
    write_escaped(f, title);
    fputs("</h1>\n", f);
}

/* Writes the plain text of `write` between two tags, unless it is empty. */
static void write_text(FILE *f, const struct sim_report *r, void (*write)(FILE *, const struct sim_report *),
                       const char *before, const char *after)
{
    char *plain = NULL;
    size_t len;
    FILE *text = open_memstream(&plain, &len);

    if (text == NULL)
        return;
    write(text, r);
    if (fclose(text) == 0 && len > 0) {
        fputs(before, f);
        write_escaped(f, plain);
        fprintf(f, "%s\n", after);
    }
    free(plain);
}

static void write_advice(FILE *f, const struct sim_report *r)
{
    struct advice_table table;

    advice_make_table(r, &table);
    write_text(f, r, report_answer, "<p class=\"answer\">", "</p>");
    write_text(f, r, advice_write_warnings, "<p class=\"warning\">", "</p>");
    if (table.rows > 0)
        page_begin_table(f, "Memory against miss ratio");
    for (unsigned row = 0; row < table.rows; row++) {
        fputs(row > 0 && row == table.chosen ? "<tr class=\"best\">" : "<tr>", f);
        for (unsigned c = 0; c < table.columns; c++)
            fprintf(f, row == 0 || c == 0 ? "<th>%s</th>" : "<td>%s</td>", table.text[row][c]);
        fputs(row + 1 < table.rows ? "</tr>\n" : "</tr></table></div>\n", f);
    }
    write_text(f, r, advice_write_notes, "<p class=\"small\">", "</p>");
    if (table.chosen == 0)
        return;
    fprintf(f, "<p>%s</p>", advice_settings_heading(r));
    write_text(f, r, advice_write_settings, "<pre>", "</pre>");
}

/* Wide tables can be scrolled, also with the keyboard. */
void page_begin_table(FILE *f, const char *label)
{
    fprintf(f, "<div class=\"wide\" role=\"region\" tabindex=\"0\" aria-label=\"%s\"><table>", label);
}

static void write_matrix(FILE *f, const struct sim_report *r, enum measure m, const char *title)
{
    char text[SIZE_TEXT_MAX];

    page_begin_table(f, title);
    fprintf(f, "<tr><th>policy</th>");
    for (unsigned s = 0; s < r->sizes; s++)
        fprintf(f, "<th>%s<br><small>%.2f %%</small></th>", size_text(r, cell_at(r, 0, s)->capacity, text),
                100 * size_share(r, cell_at(r, 0, s)->capacity));
    fprintf(f, "</tr>\n");
    for (unsigned p = 0; p < r->policies; p++) {
        fprintf(f, "<tr><th scope=\"row\">%s</th>", policy_name(r, p));
        for (unsigned s = 0; s < r->sizes; s++)
            if (cell_at(r, p, s)->done)
                fprintf(f, "<td%s>%.4f</td>", is_best(r, p, s, m) ? " class=\"best\"" : "",
                        cell_share(cell_at(r, p, s), m));
            else
                fprintf(f, "<td>-</td>");
        fprintf(f, "</tr>\n");
    }
    fprintf(f, "</table></div>\n");
}

/* Writes one picture for screens and one for phones. The page shows only one of them. */
void page_write_curves(FILE *f, const struct sim_report *r, enum measure m)
{
    fprintf(f, "<div class=\"broad\">");
    curves_write(f, r, m, &shape_wide);
    fprintf(f, "</div><div class=\"narrow\">");
    curves_write(f, r, m, &shape_narrow);
    fprintf(f, "</div>\n");
}

static void write_picture(FILE *f, const struct sim_report *r,
                          void (*write)(FILE *f, const struct sim_report *r, const struct shape *shape))
{
    fprintf(f, "<div class=\"broad\">");
    write(f, r, &shape_wide);
    fprintf(f, "</div><div class=\"narrow\">");
    write(f, r, &shape_narrow);
    fprintf(f, "</div>\n");
}

static void write_reuse_table(FILE *f, const struct sim_report *r)
{
    const struct sim_trace *t = r->trace;

    fprintf(f, "<details><summary>as a table</summary>");
    page_begin_table(f, "Reuse");
    fprintf(f, "<tr><th>requests since the last use</th><th>reads</th><th>share</th></tr>\n");
    for (unsigned i = 0; i < 64; i++)
        if (t->reuse[i] > 0)
            fprintf(f, "<tr><th scope=\"row\">%llu to %llu</th><td>%llu</td><td>%.2f %%</td></tr>\n",
                    1ULL << i, (2ULL << i) - 1, (unsigned long long)t->reuse[i],
                    100 * (double)t->reuse[i] / (double)t->reads);
    fprintf(f, "</table></div></details>\n");
}

/* Shows the ranks 1, 2, 5, 10 and so on, and the last one. */
static void write_popularity_table(FILE *f, const struct sim_report *r)
{
    static const uint64_t steps[] = {1, 2, 5};
    const struct sim_trace *t = r->trace;
    uint64_t rank = 1, tens = 1;

    fprintf(f, "<details><summary>as a table</summary>");
    page_begin_table(f, "Popularity");
    fprintf(f, "<tr><th>rank of the key</th><th>its reads</th></tr>\n");
    for (unsigned i = 1; rank <= t->unique; i++) {
        fprintf(f, "<tr><th scope=\"row\">%llu</th><td>%u</td></tr>\n", (unsigned long long)rank,
                t->popularity[rank - 1]);
        tens *= i % 3 == 0 ? 10 : 1;
        if (rank == t->unique)
            break;
        rank = steps[i % 3] * tens < t->unique ? steps[i % 3] * tens : t->unique;
    }
    fprintf(f, "</table></div></details>\n");
}

static void write_facts(FILE *f, const struct sim_report *r)
{
    const struct sim_trace *t = r->trace;
    char text[SIZE_TEXT_MAX];

    fprintf(f, "<p class=\"small\">%llu requests (%llu reads) of %u distinct keys, read as %s",
            (unsigned long long)(t->requests - t->lookups), (unsigned long long)t->reads, t->unique,
            t->format);
    if (t->has_sizes)
        fprintf(f, "; all keys together %s", bytes_text(t->footprint, text));
    fputs(". ", f);
    page_write_escaped(f, t->reading);
    if (t->size_text[0] != '\0')
        fprintf(f, " %s", t->size_text);
    if (r->trace->sample < 1)
        fprintf(f,
                " A sample of %.3g of the keys: 95 of 100 such samples come within %.4f or less of the whole "
                "trace.",
                r->trace->sample, report_widest_error(r, MISSES));
    fprintf(f, "</p>\n");
}

static bool has_future(const struct sim_report *r)
{
    for (unsigned p = 0; p < r->policies; p++)
        if (knows_future(cell_at(r, p, 0)))
            return true;
    return false;
}

void page_write(FILE *f, const struct sim_report *r)
{
    static const struct {
        enum measure measure;
        const char *title;
    } parts[] = {{ORIGIN_WORK, "Work of the origin, compared with no cache"},
                 {MISSES, "Reads that miss"},
                 {MISSED_BYTES, "Bytes that miss"}};

    page_write_head(f, r->name);
    write_advice(f, r);
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
        if (has_measure(r, parts[i].measure)) {
            fprintf(f, "<h2>%s</h2>\n", parts[i].title);
            page_write_curves(f, r, parts[i].measure);
        }
    fprintf(f,
            "<p class=\"small\">%s%s Move the pointer "
            "over the picture to see the values. The tables below contain them too, with the lowest at each "
            "size in bold.</p>\n",
            r->trace->workload != NULL ? ""
                                       : "The coloured curves are Corral's default, LRU, LFU and ARC. The "
                                         "ring marks the recommendation.",
            has_future(r) ? " Dashed lines know the future, so they show the best possible result." : "");
    write_facts(f, r);
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
        if (has_measure(r, parts[i].measure)) {
            fprintf(f, "<h2>%s: all figures</h2>\n", parts[i].title);
            write_matrix(f, r, parts[i].measure, parts[i].title);
        }
    fprintf(f, "<h2>Reuse</h2><p>How many requests ago was a key last used when it is read again? First uses "
               "are not shown.</p>\n");
    write_picture(f, r, reuse_write);
    write_reuse_table(f, r);
    fprintf(f, "<h2>Popularity</h2><p>Reads of each key, most popular first.</p>\n");
    write_picture(f, r, popularity_write);
    write_popularity_table(f, r);
    fprintf(f, "</html>\n");
}
