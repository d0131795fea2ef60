/* picture.c - functions for all pictures, and the two pictures about the trace itself.
 *
 * The colours follow the reader's preference for a light or dark page. */
#include "bench/sim/report_inside.h"

#include <math.h>

static const char style[] =
    "<style>.ink,.name{fill:#222;font:12px system-ui,sans-serif}.rule,.lead{stroke:#ddd;fill:none}"
    ".curve{fill:none;stroke-width:1.2;stroke-linejoin:round;stroke:#c3c3c3}.dot{fill:#c3c3c3}.name.grey{"
    "fill:#707070}"
    ".curve.chosen{stroke:#222;stroke-width:1.8}.dot.chosen{fill:#222}"
    ".curve.future{stroke:#777;stroke-dasharray:5 4}.name.future{fill:#707070}.dot.future{fill:#777}"
    ".c0,.c1,.c2,.c3{stroke-width:2.8}.name{stroke:none}.dot{stroke:none}"
    ".name.c0,.name.c1,.name.c2,.name.c3{font-weight:600}"
    ".curve.c0{stroke:#0060c0}.name.c0,.dot.c0{fill:#0060c0}"
    ".curve.c1{stroke:#c85000}.name.c1,.dot.c1{fill:#c85000}"
    ".curve.c2{stroke:#00805a}.name.c2,.dot.c2{fill:#00805a}"
    ".curve.c3{stroke:#a03a9a}.name.c3,.dot.c3{fill:#a03a9a}"
    ".choice{fill:#fff;stroke:#222;stroke-width:2.8}.doubt{fill:#888;opacity:.14}"
    ".strip{fill:transparent}.values{visibility:hidden;pointer-events:none}.at:hover "
    ".values{visibility:visible}"
    ".pointer{stroke:#888}.box{fill:#fff;stroke:#bbb}.bar{fill:#0060c0}"
    "@media(prefers-color-scheme:dark){.ink,.name{fill:#ddd}.rule,.lead{stroke:#3a3d3f}"
    ".curve{stroke:#5a5e61}.dot{fill:#5a5e61}.name.grey,.name.future{fill:#8a8e91}.curve.chosen{stroke:#ddd}."
    "dot.chosen{"
    "fill:#ddd}"
    ".choice{fill:#181a1b;stroke:#ddd}"
    ".curve.c0{stroke:#6db3ff}.name.c0,.dot.c0,.bar{fill:#6db3ff}"
    ".curve.c1{stroke:#ff9a57}.name.c1,.dot.c1{fill:#ff9a57}"
    ".curve.c2{stroke:#3fd0a0}.name.c2,.dot.c2{fill:#3fd0a0}"
    ".curve.c3{stroke:#e08bdb}.name.c3,.dot.c3{fill:#e08bdb}.box{fill:#222526;stroke:#555}}</style>\n";

const struct shape shape_wide = {.width = 900, .margin = 168, .names = 8},
                   shape_narrow = {.width = 420, .margin = 106, .names = 4};

double on_axis(double value, double low, double high, double pixels)
{
    return high > low ? (value - low) / (high - low) * pixels : pixels / 2;
}

void picture_begin(FILE *f, const char *label, const struct shape *shape)
{
    picture_begin_sized(f, label, shape->width, PICTURE_HEIGHT);
}

void picture_begin_sized(FILE *f, const char *label, int width, int height)
{
    fprintf(
        f,
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 %d %d\" role=\"img\" aria-label=\"%s\">\n%s",
        width, height, label, style);
}

double picture_range(double *low, double *high)
{
    static const double steps[] = {.001, .002, .005, .01, .02, .05, .1, .2};
    enum { STEPS = sizeof(steps) / sizeof(steps[0]), LINES_MAX = 6 };
    unsigned i = 0;

    while (i + 1 < STEPS && (*high - *low) / steps[i] > LINES_MAX)
        i++;
    *low = floor(*low / steps[i] + 1e-9) * steps[i];
    *high = ceil(*high / steps[i] - 1e-9) * steps[i];
    if (*high <= *low)
        *high = *low + steps[i];
    return steps[i];
}

void picture_shares(FILE *f, double low, double high, double step, double from, const struct shape *shape)
{
    bool on_the_left = from <= LEFT;

    for (double share = low; share < high + step / 2; share += step) {
        double y = PICTURE_HEIGHT - BOTTOM - on_axis(share, low, high, PLOT_HEIGHT);

        fprintf(f,
                "<path class=\"rule\" d=\"M%.1f %.1fh%d\"/><text class=\"ink\" x=\"%.1f\" y=\"%.1f\" "
                "text-anchor=\"%s\">%.3g %%</text>\n",
                from, y, plot_width(shape), on_the_left ? from - 6 : from + plot_width(shape) + 6, y + 4,
                on_the_left ? "end" : "start", fabs(100 * share));
    }
}

void reuse_write(FILE *f, const struct sim_report *r, const struct shape *shape)
{
    const struct sim_trace *t = r->trace;
    unsigned bins = 1;
    uint64_t most = 1;
    double low = 0, top, step;

    for (unsigned i = 0; i < 64; i++) {
        if (t->reuse[i] > 0)
            bins = i + 1;
        if (t->reuse[i] > most)
            most = t->reuse[i];
    }
    picture_begin(f, "requests between two uses of a key", shape);
    top = (double)most / (double)(t->reads > 0 ? t->reads : 1);
    step = picture_range(&low, &top);
    picture_shares(f, low, top, step, LEFT, shape);
    for (unsigned i = 0; i < bins; i++) {
        double wide = (double)plot_width(shape) / bins;
        double share = (double)t->reuse[i] / (double)(t->reads > 0 ? t->reads : 1);
        double high = on_axis(share, 0, top, PLOT_HEIGHT);

        fprintf(f,
                "<rect class=\"bar\" x=\"%.1f\" y=\"%.1f\" width=\"%.1f\" height=\"%.1f\"><title>%llu and "
                "more: %llu reads</title></rect>",
                LEFT + wide * i + 1, PICTURE_HEIGHT - BOTTOM - high, wide - 2, high, 1ULL << i,
                (unsigned long long)t->reuse[i]);
        if (i % (bins / shape->names + 1) == 0)
            fprintf(f, "<text class=\"ink\" x=\"%.1f\" y=\"%d\" text-anchor=\"middle\">%llu</text>",
                    LEFT + wide * (i + .5), PICTURE_HEIGHT - BOTTOM + 18, 1ULL << i);
    }
    fprintf(f,
            "\n<text class=\"ink\" x=\"%d\" y=\"%d\" text-anchor=\"middle\">requests since the key's last "
            "use</text></svg>\n",
            (LEFT + shape->width - shape->margin) / 2, PICTURE_HEIGHT - 8);
}

/* Both axes are logarithmic, so a power law is a straight line. */
void popularity_write(FILE *f, const struct sim_report *r, const struct shape *shape)
{
    const struct sim_trace *t = r->trace;
    double most = log10(fmax(t->popularity[0], 10)), ranks = log10(fmax(t->unique, 10));

    picture_begin(f, "reads of a key by its rank", shape);
    for (unsigned i = 0; i <= (unsigned)most; i++) {
        double y = PICTURE_HEIGHT - BOTTOM - on_axis(i, 0, most, PLOT_HEIGHT);

        fprintf(f,
                "<path class=\"rule\" d=\"M%d %.1fH%d\"/><text class=\"ink\" x=\"%d\" y=\"%.1f\" "
                "text-anchor=\"end\">1e%u</text>\n",
                LEFT, y, shape->width - shape->margin, LEFT - 6, y + 4, i);
    }
    for (unsigned i = 0; i <= (unsigned)ranks; i++)
        fprintf(f, "<text class=\"ink\" x=\"%.1f\" y=\"%d\" text-anchor=\"middle\">1e%u</text>",
                LEFT + on_axis(i, 0, ranks, plot_width(shape)), PICTURE_HEIGHT - BOTTOM + 18, i);
    fprintf(f, "<polyline class=\"curve c0\" points=\"");
    for (double rank = 1; rank <= t->unique; rank = ceil(rank * 1.08 + .01)) {
        uint32_t reads = t->popularity[(uint32_t)rank - 1];

        if (reads > 0)
            fprintf(f, "%.1f,%.1f ", LEFT + on_axis(log10(rank), 0, ranks, plot_width(shape)),
                    PICTURE_HEIGHT - BOTTOM - on_axis(log10(reads), 0, most, PLOT_HEIGHT));
    }
    fprintf(
        f,
        "\"/>\n<text class=\"ink\" x=\"%d\" y=\"%d\" text-anchor=\"middle\">rank of the key</text></svg>\n",
        (LEFT + shape->width - shape->margin) / 2, PICTURE_HEIGHT - 8);
}
