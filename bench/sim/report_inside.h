/* report_inside.h - shared by the files that write a report: report.c writes the files, page.c the HTML page,
 * curves.c and picture.c its pictures, answer.c the recommendation at its beginning, and advice.c the table
 * and the warnings below it. */
#ifndef CORRAL_BENCH_SIM_REPORT_INSIDE_H
#define CORRAL_BENCH_SIM_REPORT_INSIDE_H

#include "bench/sim/belady.h"
#include "bench/sim/report.h"
#include "server/traffic/sizing.h"

#include <stdio.h>
#include <string.h>

static inline const struct cell *cell_at(const struct sim_report *r, unsigned policy, unsigned size)
{
    return &r->cells[policy * r->sizes + size];
}
static inline const char *policy_name(const struct sim_report *r, unsigned policy)
{
    return cell_at(r, policy, 0)->type->name;
}
/* Returns true for a policy with other parameters or from a file, which no node has. */
static inline bool is_experiment(const struct evict_type *type)
{
    return strpbrk(type->name, ":.") != NULL;
}
static inline bool knows_future(const struct cell *c)
{
    return c->type == &sim_belady || c->type == &sim_beladysize;
}

static inline double cell_share(const struct cell *c, enum measure m)
{
    return c->ratio[m];
}
/* Returns true if the trace contains the necessary data. */
bool has_measure(const struct sim_report *r, enum measure m);
/* Returns the measure by which policies are compared: the cost of the origin if the trace contains costs,
 * otherwise the misses. */
enum measure main_measure(const struct sim_report *r);

enum { SIZE_TEXT_MAX = 32 };
const char *bytes_text(uint64_t bytes, char to[SIZE_TEXT_MAX]); /* "64 MiB" */
/* Returns bytes as text, or a number like "1000" for objects. */
const char *size_text(const struct sim_report *r, uint64_t size, char to[SIZE_TEXT_MAX]);
/* Returns the size as a fraction of all keys or bytes. */
double size_share(const struct sim_report *r, uint64_t size);
/* Returns the lowest value at this size among policies that a real cache can use, or 2 if there is none. */
double best_at(const struct sim_report *r, unsigned size, enum measure m);
/* Returns true if this policy has that lowest value. */
bool is_best(const struct sim_report *r, unsigned policy, unsigned size, enum measure m);

/* Returns the policy to take at this size: the first one that is as good as the best. NULL if there is none.
 */
const struct cell *good_cell_at(const struct sim_report *r, unsigned size, enum measure m);
/* Returns the maxmemory that a node needs for this cache. */
uint64_t cell_maxmemory(const struct sim_report *r, const struct cell *c);
/* Returns true if a warm cache may have clearly fewer misses than this one. */
bool is_uncertain(const struct cell *c);
/* Returns true if a warm-up does not change that, because the trace is too short. */
bool is_too_short_for(const struct cell *c);
/* Returns true if the trace is so short that no advice can rest on this cell. */
bool is_far_from_warm(const struct cell *c);

enum verdict {
    NO_VERDICT, /* there is no choice, or it cannot be trusted */
    TOO_SHORT,  /* the trace cannot show that any of the sizes is enough */
    TOO_SMALL,  /* a larger cache than all that were simulated is clearly better */
    AT_LEAST,   /* the trace is too short to tell how much more memory helps */
    ENOUGH
};
enum verdict report_verdict(const struct sim_report *r);

/* advice.c */
const char *misses_text(const struct cell *c, char to[ADVICE_TEXT_MAX]);
void advice_make_table(const struct sim_report *r, struct advice_table *);
/* Each function writes lines of plain text, or nothing. */
void advice_write_notes(FILE *f, const struct sim_report *r);    /* what the figures mean */
void advice_write_warnings(FILE *f, const struct sim_report *r); /* why they may be wrong */
void advice_write_settings(FILE *f, const struct sim_report *r); /* for a configuration file */
const char *advice_settings_heading(const struct sim_report *r);

/* A picture is scaled to the width of the page, including its text. So there is a narrow version for
 * phones. */
struct shape {
    int width;
    int margin;     /* for the names of the curves */
    unsigned names; /* how many names fit on the horizontal axis */
};
extern const struct shape shape_wide, shape_narrow;

/* In curves.c: writes one picture as SVG. */
void curves_write(FILE *f, const struct sim_report *r, enum measure m, const struct shape *shape);

/* picture.c */
enum { PICTURE_HEIGHT = 440, LEFT = 56, TOP = 16, BOTTOM = 46 };
enum { PLOT_HEIGHT = PICTURE_HEIGHT - TOP - BOTTOM };
static inline int plot_width(const struct shape *shape)
{
    return shape->width - LEFT - shape->margin;
}
void picture_begin(FILE *f, const char *label, const struct shape *shape);
void picture_begin_sized(FILE *f, const char *label, int width, int height);
/* Converts a value between `low` and `high` to a position on an axis with this number of pixels. */
double on_axis(double value, double low, double high, double pixels);
/* Makes the range a little larger, so that it begins and ends with a round number. Returns the distance
 * between the horizontal lines. */
double picture_range(double *low, double *high);
/* Draws horizontal lines with labels in percent. The labels are on the left or, if the plot begins at `from`,
 * behind its right end. */
void picture_shares(FILE *f, double low, double high, double step, double from, const struct shape *shape);
/* Two pictures: how many requests are between two reads of the same key, and how often the most popular keys
 * are read. */
void reuse_write(FILE *f, const struct sim_report *r, const struct shape *shape);
void popularity_write(FILE *f, const struct sim_report *r, const struct shape *shape);

/* page.c */
void page_write(FILE *f, const struct sim_report *r);
void page_write_escaped(FILE *f, const char *text);
void page_write_head(FILE *f, const char *title);
void page_begin_table(FILE *f, const char *label);
void page_write_curves(FILE *f, const struct sim_report *r, enum measure m);

/* In report.c. The first one also creates the directory. Both print an error if they fail, the second one
 * also if an earlier write has failed. */
FILE *report_file_create(const char *dir, const char *name);
bool report_file_close(FILE *f, const char *dir, const char *name);

#endif
