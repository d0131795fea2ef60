/* curves.c - draws the misses by cache size, with one curve for each policy.
 *
 * The default policy, LRU, LFU and ARC always have the same colours and marks. Experiments get the colours
 * that are left. If another policy is recommended, it has the colour of the text. Policies that know the
 * future have dashed lines. All others are grey. The names are at one end of the curves, where these are
 * further apart, and are moved if they would overlap. If the pointer is at a size, the picture shows its
 * values. This uses only CSS, because a page without scripts can be stored and sent anywhere. */
#include "bench/sim/report_inside.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

enum { COLOURS = 4, NAME_HEIGHT = 13, POLICIES_SHOWN = 64, ROWS_MAX = 24, ROW_HEIGHT = 14, BOX_WIDTH = 148 };

struct curves {
    const struct sim_report *report;
    const struct shape *shape;
    enum measure measure;
    double low, high; /* lowest and highest value of the vertical axis */
    bool names_left;
    int box_width;
    double from;                      /* where the plot begins */
    double smallest, largest;         /* logarithms of the smallest and the largest size */
    const char *look[POLICIES_SHOWN]; /* CSS class of each policy */
};

struct label {
    unsigned policy;
    double at, shown; /* where the curve ends, and where its name is */
};

static unsigned policies_shown(const struct sim_report *r)
{
    return r->policies < POLICIES_SHOWN ? r->policies : POLICIES_SHOWN;
}

static double x_of(const struct curves *c, unsigned size)
{
    double log_size = log((double)cell_at(c->report, 0, size)->capacity);

    return c->from + on_axis(log_size, c->smallest, c->largest, plot_width(c->shape));
}

static double y_of(const struct curves *c, const struct cell *cell)
{
    return PICTURE_HEIGHT - BOTTOM - on_axis(cell_share(cell, c->measure), c->low, c->high, PLOT_HEIGHT);
}

/* Returns how many more pixels the longest name needs than that of a built-in policy. */
static int extra_width(const struct sim_report *r)
{
    enum { USUAL_LETTERS = 10, LETTER_WIDTH = 8 };
    size_t most = USUAL_LETTERS;

    for (unsigned p = 0; p < policies_shown(r); p++)
        most = strlen(policy_name(r, p)) > most ? strlen(policy_name(r, p)) : most;
    return (int)(most - USUAL_LETTERS) * LETTER_WIDTH;
}

static void choose_looks(struct curves *c)
{
    static const char *const colours[COLOURS] = {"c0", "c1", "c2", "c3"};
    const char *const marked[COLOURS] = {default_policy()->name, "lru", "lfu", "arc"};
    const struct cell *choice = report_choice(c->report);
    unsigned used = 0;

    for (unsigned p = 0; p < policies_shown(c->report); p++) {
        const struct cell *cell = cell_at(c->report, p, 0);
        bool is_chosen = is_experiment(cell->type) || (choice != NULL && choice->type == cell->type);

        c->look[p] = knows_future(cell) ? "future" : is_chosen ? "chosen" : "grey";
        for (unsigned i = 0; i < COLOURS; i++)
            if (strcmp(cell->type->name, marked[i]) == 0) {
                c->look[p] = colours[i];
                used |= 1u << i;
            }
    }
    for (unsigned p = 0; p < policies_shown(c->report); p++) {
        unsigned spare = (unsigned)__builtin_ctz(~used);

        if (spare < COLOURS && is_experiment(cell_at(c->report, p, 0)->type)) {
            c->look[p] = colours[spare];
            used |= 1u << spare;
        }
    }
}

/* Shades the sizes for which the trace is too short. */
static void write_uncertain_range(FILE *f, const struct curves *c)
{
    const struct sim_report *r = c->report;
    const struct cell *good;
    unsigned first = r->sizes;
    double left, right = x_of(c, r->sizes - 1);

    while (first > 0 && (good = good_cell_at(r, first - 1, MISSES)) != NULL && is_too_short_for(good))
        first--;
    if (first == r->sizes || r->sizes == 1 || r->trace->workload != NULL)
        return;
    left = first > 0 ? (x_of(c, first - 1) + x_of(c, first)) / 2 : x_of(c, 0);
    fprintf(f,
            "<rect class=\"doubt\" x=\"%.1f\" y=\"%d\" width=\"%.1f\" height=\"%d\"/><text class=\"ink\" "
            "x=\"%.1f\" "
            "y=\"%d\" text-anchor=\"end\">trace too short</text>\n",
            left, TOP, right - left, PLOT_HEIGHT, right - 4, TOP + 14);
}

/* Returns the distance between the highest and the lowest curve at this size. */
static double spread(const struct curves *c, unsigned size)
{
    double least = 1, most = 0;

    for (unsigned p = 0; p < c->report->policies; p++) {
        const struct cell *cell = cell_at(c->report, p, size);

        if (cell->done && !knows_future(cell)) {
            least = fmin(least, cell_share(cell, c->measure));
            most = fmax(most, cell_share(cell, c->measure));
        }
    }
    return most - least;
}

/* Chooses the vertical range. It begins at 0, unless all curves are in the upper half. Returns the distance
 * between the horizontal lines. */
static double choose_range(struct curves *c)
{
    const struct sim_report *r = c->report;
    double least = 1, most = 0;

    for (unsigned i = 0; i < r->policies * r->sizes; i++)
        if (r->cells[i].done) {
            least = fmin(least, cell_share(&r->cells[i], c->measure));
            most = fmax(most, cell_share(&r->cells[i], c->measure));
        }
    c->high = most;
    c->low = least > most / 2 ? least : 0;
    c->names_left = spread(c, 0) > 2 * spread(c, r->sizes - 1);
    c->from = c->names_left ? c->shape->margin : LEFT;
    return picture_range(&c->low, &c->high);
}

static void write_sizes(FILE *f, const struct curves *c)
{
    const struct sim_report *r = c->report;
    unsigned step = (r->sizes - 1) / c->shape->names + 1;
    char text[SIZE_TEXT_MAX];

    for (unsigned s = (r->sizes - 1) % step; s < r->sizes; s += step)
        fprintf(f,
                "<path class=\"rule\" d=\"M%.1f %dV%d\"/><text class=\"ink\" x=\"%.1f\" y=\"%d\" "
                "text-anchor=\"middle\">%s</text>\n",
                x_of(c, s), TOP, PICTURE_HEIGHT - BOTTOM, x_of(c, s), PICTURE_HEIGHT - BOTTOM + 18,
                size_text(r, cell_at(r, 0, s)->capacity, text));
    fprintf(f, "<text class=\"ink\" x=\"%d\" y=\"%d\" text-anchor=\"middle\">%s</text>\n",
            (int)c->from + plot_width(c->shape) / 2, PICTURE_HEIGHT - 8,
            r->run.of_maxmemory ? "maxmemory"
            : r->run.by_bytes   ? "cache size, bytes"
                                : "cache size, objects");
}

/* Each colour also has its own shape, for print and for readers who cannot distinguish the colours. */
static void write_mark(FILE *f, const char *look, double x, double y)
{
    static const char *const shapes[COLOURS] = {"m-3.5 0a3.5 3.5 0 1 0 7 0a3.5 3.5 0 1 0-7 0",
                                                "m-3.5-3.5h7v7h-7z", "m0-5l5 8.5h-10z",
                                                "m0-5.5l4.5 5.5l-4.5 5.5l-4.5-5.5z"};

    if (look[0] == 'c' && look[2] == '\0')
        fprintf(f, "<path class=\"dot %s\" d=\"M%.1f %.1f%s\"/>\n", look, x, y, shapes[look[1] - '0']);
}

static void write_curve(FILE *f, const struct curves *c, unsigned policy)
{
    const struct sim_report *r = c->report;

    fprintf(f, "<polyline class=\"curve %s\" points=\"", c->look[policy]);
    for (unsigned s = 0; s < r->sizes; s++)
        if (cell_at(r, policy, s)->done)
            fprintf(f, "%.1f,%.1f ", x_of(c, s), y_of(c, cell_at(r, policy, s)));
    fprintf(f, "\"/>\n");
    for (unsigned s = 0; s < r->sizes; s++)
        if (cell_at(r, policy, s)->done)
            write_mark(f, c->look[policy], x_of(c, s), y_of(c, cell_at(r, policy, s)));
    for (unsigned s = 0; s < r->sizes && r->sizes == 1; s++)
        if (cell_at(r, policy, s)->done)
            fprintf(f, "<circle class=\"dot %s\" r=\"3\" cx=\"%.1f\" cy=\"%.1f\"/>\n", c->look[policy],
                    x_of(c, s), y_of(c, cell_at(r, policy, s)));
}

/* Marks the recommended policy and size. */
static void write_choice(FILE *f, const struct curves *c)
{
    const struct sim_report *r = c->report;
    const struct cell *choice = report_choice(r);
    unsigned at = choice != NULL ? (unsigned)(choice - r->cells) : 0;

    if (report_verdict(r) != NO_VERDICT && c->measure == main_measure(r))
        fprintf(f, "<circle class=\"choice %s\" r=\"6\" cx=\"%.1f\" cy=\"%.1f\"/>\n",
                at / r->sizes < POLICIES_SHOWN ? c->look[at / r->sizes] : "grey", x_of(c, at % r->sizes),
                y_of(c, choice));
}

/* ---- names ---- */

static int higher_first(const void *a, const void *b)
{
    const struct label *x = a, *y = b;

    return x->at != y->at ? (x->at > y->at) - (x->at < y->at)
                          : (x->policy > y->policy) - (x->policy < y->policy);
}

/* Moves names that would overlap. They form a block around the average position of the ends of their
 * curves. */
static void move_apart(struct label *labels, unsigned n)
{
    double bottom = PICTURE_HEIGHT - BOTTOM, room = fmin(NAME_HEIGHT, (bottom - TOP) / n);
    struct block {
        unsigned from, count;
        /* sum of the positions of the curve ends, each minus the height of the names above it in the block */
        double sum, top;
    } blocks[POLICIES_SHOWN];
    unsigned count = 0;

    for (unsigned i = 0; i < n; i++) {
        blocks[count++] = (struct block){i, 1, labels[i].at, labels[i].at};
        for (struct block *last = &blocks[count - 1]; count > 1; last--, count--) {
            struct block *above = last - 1;

            if (above->top + above->count * room <= last->top)
                break;
            above->sum += last->sum - last->count * above->count * room;
            above->count += last->count;
            above->top = fmax(TOP, fmin(above->sum / above->count, bottom - (above->count - 1) * room));
        }
    }
    for (unsigned b = 0; b < count; b++)
        for (unsigned i = 0; i < blocks[b].count; i++)
            labels[blocks[b].from + i].shown = blocks[b].top + i * room;
}

static const char *label_of(const struct curves *c, unsigned policy, char to[SIZE_TEXT_MAX])
{
    if (cell_at(c->report, policy, 0)->type != default_policy())
        return policy_name(c->report, policy);
    snprintf(to, SIZE_TEXT_MAX, "%s (default)", default_policy()->name);
    return c->shape->names == shape_narrow.names ? "default" : to;
}

static void write_names(FILE *f, const struct curves *c)
{
    const struct sim_report *r = c->report;
    struct label labels[POLICIES_SHOWN] = {{0}};
    unsigned n = 0, size = c->names_left ? 0 : r->sizes - 1;
    double x = x_of(c, size), way = c->names_left ? -1 : 1;
    char text[SIZE_TEXT_MAX];

    for (unsigned p = 0; p < policies_shown(r); p++)
        if (cell_at(r, p, size)->done)
            labels[n++] = (struct label){p, y_of(c, cell_at(r, p, size)), 0};
    qsort(labels, n, sizeof(labels[0]), higher_first);
    move_apart(labels, n);
    for (unsigned i = 0; i < n; i++) {
        fprintf(f,
                "<path class=\"lead\" d=\"M%.1f %.1fL%.1f %.1f\"/><text class=\"name %s\" x=\"%.1f\" "
                "y=\"%.1f\" text-anchor=\"%s\">%s</text>\n",
                x + 3 * way, labels[i].at, x + 20 * way, labels[i].shown, c->look[labels[i].policy],
                x + 31 * way, labels[i].shown + 4, c->names_left ? "end" : "start",
                label_of(c, labels[i].policy, text));
        write_mark(f, c->look[labels[i].policy], x + 24 * way, labels[i].shown);
    }
}

/* ---- values under the pointer ---- */

static void write_values(FILE *f, const struct curves *c, unsigned size)
{
    const struct sim_report *r = c->report;
    double x = x_of(c, size), left = size > 0 ? (x_of(c, size - 1) + x) / 2 : x - 20,
           right = size + 1 < r->sizes ? (x_of(c, size + 1) + x) / 2 : x + 20;
    double box = x > c->from + plot_width(c->shape) / 2.0 ? x - c->box_width - 12 : x + 12;
    struct label rows[POLICIES_SHOWN] = {{0}};
    unsigned n = 0, shown;
    char text[SIZE_TEXT_MAX];

    for (unsigned p = 0; p < policies_shown(r); p++)
        if (cell_at(r, p, size)->done)
            rows[n++] = (struct label){p, cell_share(cell_at(r, p, size), c->measure), 0};
    qsort(rows, n, sizeof(rows[0]), higher_first);
    shown = n < ROWS_MAX ? n : ROWS_MAX;
    fprintf(f,
            "<g class=\"at\"><rect class=\"strip\" x=\"%.1f\" y=\"%d\" width=\"%.1f\" height=\"%d\"/>"
            "<g class=\"values\"><path class=\"pointer\" d=\"M%.1f %dV%d\"/>",
            left, TOP, right - left, PLOT_HEIGHT, x, TOP, PICTURE_HEIGHT - BOTTOM);
    for (unsigned i = 0; i < n; i++)
        fprintf(f, "<circle class=\"dot %s\" r=\"3\" cx=\"%.1f\" cy=\"%.1f\"/>", c->look[rows[i].policy], x,
                y_of(c, cell_at(r, rows[i].policy, size)));
    fprintf(f,
            "<rect class=\"box\" x=\"%.1f\" y=\"%d\" width=\"%d\" height=\"%u\" rx=\"4\"/>"
            "<text class=\"ink\" x=\"%.1f\" y=\"%d\">%s (%.3g %%)</text>",
            box, TOP + 4, c->box_width, (shown + 1) * ROW_HEIGHT + 10, box + 8, TOP + 20,
            size_text(r, cell_at(r, 0, size)->capacity, text),
            100 * size_share(r, cell_at(r, 0, size)->capacity));
    for (unsigned i = 0; i < shown; i++)
        fprintf(
            f,
            "<text class=\"name %s\" x=\"%.1f\" y=\"%u\">%s</text><text class=\"ink\" x=\"%.1f\" y=\"%u\" "
            "text-anchor=\"end\">%.2f %%</text>",
            c->look[rows[i].policy], box + 8, TOP + 20 + (i + 1) * ROW_HEIGHT, policy_name(r, rows[i].policy),
            box + c->box_width - 8, TOP + 20 + (i + 1) * ROW_HEIGHT, 100 * rows[i].at);
    fprintf(f, "</g></g>\n");
}

void curves_write(FILE *f, const struct sim_report *r, enum measure m, const struct shape *shape)
{
    static const char *const labels[MEASURES] = {"misses by cache size", "missed bytes by cache size",
                                                 "the origin's work by cache size"};
    /* The grey curves come first, so that they do not cover the others. */
    static const char *const order[] = {"grey", "future", "chosen", "c3", "c2", "c1", "c0"};
    int extra = extra_width(r);
    struct shape wider = {shape->width + extra, shape->margin + extra, shape->names};
    struct curves c = {.report = r, .shape = &wider, .box_width = BOX_WIDTH + extra, .measure = m};
    double step;

    c.smallest = log((double)cell_at(r, 0, 0)->capacity);
    c.largest = log((double)cell_at(r, 0, r->sizes - 1)->capacity);
    choose_looks(&c);
    step = choose_range(&c);
    picture_begin(f, labels[m], &wider);
    picture_shares(f, c.low, c.high, step, c.from, &wider);
    write_sizes(f, &c);
    write_uncertain_range(f, &c);
    for (size_t i = 0; i < sizeof(order) / sizeof(order[0]); i++)
        for (unsigned p = 0; p < policies_shown(r); p++)
            if (strcmp(c.look[p], order[i]) == 0)
                write_curve(f, &c, p);
    write_choice(f, &c);
    write_names(f, &c);
    for (unsigned s = 0; s < r->sizes; s++)
        write_values(f, &c, s);
    fprintf(f, "</svg>\n");
}
