#include "server/traffic/sizing.h"

#include <math.h>
#include <string.h>

unsigned sizing_index_bytes(bool is_linked)
{
    return is_linked ? 23 : 13;
}

double sizing_usable_share(bool has_queues, bool is_linked)
{
    return 1 - (has_queues ? 1 / 128.0 : is_linked ? 1 / 36.0 : 1 / 12.0);
}

/* A part of the overhead grows with the items: the reserve for compaction, plain copies of compressed values,
 * and what the allocator wastes around these copies and around blobs. Anything beyond that, for example the
 * buffers of clients, counts as fixed. */
struct sizing_line sizing_line_of(const struct sizing_node *n)
{
    const double megabyte = 1 << 20, idle = (3.25 + fmax(n->threads, 1)) * megabyte;
    const double reserve = SIZING_SLACK + 1 / 40.0; /* the most for a policy with lists */
    double overhead = n->maxmemory - n->room, used = fmax(n->used, 1), blobs = fmin(n->blobs, used);
    double most = (used - blobs) * reserve / (1 - reserve) + SIZING_COPY_COST * n->plain_copies + blobs / 2;
    double growing = fmin(fmax(overhead - idle - n->kept, 0), most);

    return (struct sizing_line){overhead - growing, used / (used + growing)};
}

/* Plain copies and reserves are limited to shares of maxmemory, so they grow no faster than that. Both lines
 * meet at the present size, and they differ only for small nodes. */
struct sizing_line sizing_line_above(struct sizing_line line, double maxmemory)
{
    double rest = fmax(maxmemory - line.fixed, 0), yield = 1 - (1 - line.yield) * rest / fmax(maxmemory, 1);

    return (struct sizing_line){maxmemory - rest * line.yield / yield, yield};
}

double sizing_room_at_least(double room, double maxmemory)
{
    enum { MAXMEMORY_MIN = 10 << 20 };

    return fmax(room, maxmemory >= MAXMEMORY_MIN ? SIZING_ROOM_MIN : 0);
}

/* This leaves a margin to the promised accuracy, which is a fifth of the misses or 0.3 points. */
double sizing_tolerance(double miss_ratio)
{
    return fmax(.15 * miss_ratio, .0015);
}

/* If most reads miss, the hits are what counts. */
bool sizing_is_nearly_as_good(double miss_ratio, double least)
{
    return miss_ratio <= least + .1 * fmin(least, 1 - least) + .0001;
}

const char *sizing_misses_text(double miss_ratio, double uncertainty, char to[ADVICE_TEXT_MAX])
{
    int digits = miss_ratio > 0 && miss_ratio < .01 ? 2 : 1;

    if (uncertainty > 0)
        snprintf(to, ADVICE_TEXT_MAX, "%.*f%% to %.*f%%", digits, 100 * (miss_ratio - uncertainty), digits,
                 100 * miss_ratio);
    else
        snprintf(to, ADVICE_TEXT_MAX, "%.*f%%", digits, 100 * miss_ratio);
    return to;
}

const char *sizing_queries_text(double per_second, char to[ADVICE_TEXT_MAX])
{
    snprintf(to, ADVICE_TEXT_MAX, "%.*f", per_second > 0 && per_second < 10, per_second);
    return to;
}

void sizing_write_table(FILE *f, const struct advice_table *table)
{
    int widths[ADVICE_COLUMNS_MAX] = {0};

    for (unsigned row = 0; row < table->rows; row++)
        for (unsigned c = 0; c < table->columns; c++)
            widths[c] = (int)fmax(widths[c], (double)strlen(table->text[row][c]));
    for (unsigned row = 0; row < table->rows; row++) {
        fputs(row == 0 ? "\n " : row == table->chosen ? ">" : " ", f);
        for (unsigned c = 0; c < table->columns; c++)
            fprintf(f, "%*s", widths[c] + (c > 0 ? 3 : 1), table->text[row][c]);
        fputc('\n', f);
    }
    if (table->rows > 0)
        fputc('\n', f);
}

void sizing_write_policy(FILE *f, const char *name)
{
    if (strcmp(name, "wtinylfu-doorkeeper") == 0)
        fprintf(f, "maxmemory-policy allkeys-wtinylfu\nwtinylfu-doorkeeper yes\n");
    else
        fprintf(f, "maxmemory-policy %s-%s\n", strcmp(name, "ttl") == 0 ? "volatile" : "allkeys", name);
}
