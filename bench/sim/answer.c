/* answer.c - writes the recommendation in two sentences: the best policy and cache size, and what twice the
 * memory would bring.
 *
 * The recommended size is at the bend of the lowest curve. There, the cache has most of the possible benefit
 * for little memory (Satopää, Albrecht, Irwin, Raghavan: "Finding a 'Kneedle' in a Haystack", 2011; but with
 * linear sizes, because memory is paid by its size). If policies differ by less than half a percent, they
 * count as equal. Then the first one in the table is recommended. The table begins with the default
 * policy.
 *
 * Every curve has a bend, even if all its sizes are too small. So a size at which most reads miss is not
 * recommended while a larger one does better. */
#include "bench/sim/report_inside.h"

#include <math.h>
#include <string.h>

static const double EQUAL = 1.005, MOST = .5;

double cell_share(const struct cell *c, enum measure m)
{
    return m == MISSES ? c->miss_ratio : m == MISSED_BYTES ? c->byte_miss_ratio : c->work_ratio;
}

bool has_measure(const struct sim_report *r, enum measure m)
{
    return m == MISSES || (m == MISSED_BYTES ? r->trace->has_sizes : r->trace->has_costs);
}

enum measure main_measure(const struct sim_report *r)
{
    return r->trace->has_costs ? ORIGIN_WORK : MISSES;
}

double size_share(const struct sim_report *r, uint64_t size)
{
    double whole = r->by_bytes ? (double)r->trace->footprint : (double)r->trace->unique;

    return whole > 0 ? (double)size * r->sample / whole : 0;
}

const char *bytes_text(uint64_t bytes, char to[SIZE_TEXT_MAX])
{
    static const char *const units[] = {"bytes", "KiB", "MiB", "GiB", "TiB"};
    double v = (double)bytes;
    unsigned u = 0;

    for (; v >= 1024 && u < 4; u++)
        v /= 1024;
    snprintf(to, SIZE_TEXT_MAX, v < 10 && u > 0 ? "%.2f %s" : "%.0f %s", v, units[u]);
    return to;
}

const char *size_text(const struct sim_report *r, uint64_t size, char to[SIZE_TEXT_MAX])
{
    if (r->by_bytes)
        return bytes_text(size, to);
    snprintf(to, SIZE_TEXT_MAX, "%llu", (unsigned long long)size);
    return to;
}

static bool can_be_had(const struct cell *c)
{
    return c->done && !knows_future(c);
}

double best_at(const struct sim_report *r, unsigned size, enum measure m)
{
    double best = 2;

    for (unsigned p = 0; p < r->policies; p++)
        if (can_be_had(cell_at(r, p, size)) && cell_share(cell_at(r, p, size), m) < best)
            best = cell_share(cell_at(r, p, size), m);
    return best;
}

bool is_best(const struct sim_report *r, unsigned policy, unsigned size, enum measure m)
{
    const struct cell *c = cell_at(r, policy, size);

    return can_be_had(c) && cell_share(c, m) <= best_at(r, size, m);
}

static bool is_good(const struct sim_report *r, unsigned policy, unsigned size, enum measure m)
{
    const struct cell *c = cell_at(r, policy, size);

    return can_be_had(c) && cell_share(c, m) <= best_at(r, size, m) * EQUAL;
}

static unsigned bend(const struct sim_report *r, enum measure m)
{
    double most = 0, least = 2, largest = (double)cell_at(r, 0, r->sizes - 1)->capacity, height = -1;
    unsigned at = 0;

    for (unsigned s = 0; s < r->sizes; s++) {
        double share = best_at(r, s, m);

        most = share > most ? share : most;
        least = share < least ? share : least;
    }
    for (unsigned s = 0; s < r->sizes && most > least; s++) {
        double saved = (most - best_at(r, s, m)) / (most - least);
        double above = saved - (double)cell_at(r, 0, s)->capacity / largest;

        if (above > height) {
            height = above;
            at = s;
        }
    }
    while (at + 1 < r->sizes && best_at(r, at, m) > MOST && best_at(r, at, m) > least * EQUAL)
        at++;
    return at;
}

/* Returns true if nearly every read misses with every policy and size. This is the case if no key comes
 * twice, or if the keys repeat in a loop that is larger than the largest cache. */
static bool nothing_helps(const struct sim_report *r, enum measure m)
{
    double best = 2;

    for (unsigned s = 0; s < r->sizes; s++)
        best = best_at(r, s, m) < best ? best_at(r, s, m) : best;
    return best >= .995 && best <= 1;
}

const struct cell *report_choice(const struct sim_report *r)
{
    enum measure m = main_measure(r);
    unsigned size = bend(r, m);

    if (r->trace->reads == 0 || r->trace->workload != NULL || nothing_helps(r, m))
        return NULL;
    for (unsigned p = 0; p < r->policies; p++)
        if (is_good(r, p, size, m))
            return cell_at(r, p, size);
    return NULL;
}

static unsigned good_at(const struct sim_report *r, unsigned policy, enum measure m, const bool *covered)
{
    unsigned good = 0;

    for (unsigned s = 0; s < r->sizes; s++)
        good += !covered[s] && is_good(r, policy, s, m);
    return good;
}

/* Begins with the recommended policy. Then it adds the policy that is good at most of the remaining sizes,
 * until all sizes are covered. */
unsigned worth_choosing(const struct sim_report *r, enum measure m, unsigned *policies, unsigned room)
{
    bool covered[REPORT_SIZES_MAX] = {false};
    const struct cell *choice = report_choice(r);
    unsigned n = 0;

    while (n < room) {
        unsigned best = choice != NULL ? (unsigned)(choice - r->cells) / r->sizes : 0;

        for (unsigned p = 0; p < r->policies && n > 0; p++)
            if (good_at(r, p, m, covered) > good_at(r, best, m, covered))
                best = p;
        if (choice == NULL || (n > 0 && good_at(r, best, m, covered) == 0))
            break;
        for (unsigned s = 0; s < r->sizes; s++)
            covered[s] = covered[s] || is_good(r, best, s, m);
        policies[n++] = best;
    }
    return n;
}

static const struct cell *lru_beside(const struct sim_report *r, const struct cell *choice)
{
    for (unsigned i = 0; i < r->policies * r->sizes; i++)
        if (r->cells[i].done && r->cells[i].capacity == choice->capacity &&
            strcmp(r->cells[i].type->name, "lru") == 0)
            return &r->cells[i];
    return NULL;
}

static const char *what_is_counted(enum measure m)
{
    return m == ORIGIN_WORK ? "of the origin's work is left" : "of reads miss";
}

/* Writes a text like "64 MiB (1 % of all bytes)". */
static void write_size(FILE *f, const struct sim_report *r, uint64_t size)
{
    const char *all = r->by_bytes ? "all bytes" : "all keys";
    double share = size_share(r, size);
    char text[SIZE_TEXT_MAX];

    fprintf(f, "%s%s (", size_text(r, size, text), r->by_bytes ? "" : size == 1 ? " object" : " objects");
    if (share > 1)
        fprintf(f, "more than %s)", all);
    else
        fprintf(f, "%.3g %% of %s)", 100 * share, all);
}

static void write_no_choice(FILE *f, const struct sim_report *r, uint64_t largest)
{
    fprintf(f, "No policy helps: up to ");
    write_size(f, r, largest);
    fprintf(f, " nearly 100 %% %s.", what_is_counted(main_measure(r)));
    if (size_share(r, largest) < 1)
        fprintf(f, " Larger caches may help: try --sizes curve.");
}

/* Writes how large the option `maxmemory` of a node must be for this cache. Each item needs some bytes
 * besides its key and value (docs/OPERATIONS.md#memory), and the node itself takes 4 MB, and 1 MB for each
 * thread. */
static void write_maxmemory(FILE *f, const struct sim_report *r, const struct cell *c, bool is_advice)
{
    enum { KB = 1 << 10, MB = 1 << 20, NODE_MB = 8 };
    const struct sim_trace *t = r->trace;
    double bytes = (t->has_sizes ? (double)t->footprint / t->unique : KB) * r->packed;
    double items = r->by_bytes ? (double)c->capacity / bytes : (double)c->capacity,
           all = t->unique / r->sample;
    double extra = (c->type->linked ? 29 : 19) + (t->ttls != NULL ? 4 : 0);

    items = items < all ? items : all;
    fprintf(f, " %s %.0fmb%s.", is_advice ? "Set maxmemory to" : "This one needs a maxmemory of",
            ceil(items * (bytes + extra) / MB) + NODE_MB,
            t->has_sizes ? "" : " if a key and its value take 1 KB");
}

void report_answer(FILE *f, const struct sim_report *r)
{
    enum measure m = main_measure(r);
    const struct cell *choice = report_choice(r), *lru;
    double now, then;
    bool is_too_small;

    if (r->trace->workload != NULL)
        fprintf(f, "A synthetic workload (seed %llu): %s.", (unsigned long long)r->trace->seed,
                r->trace->workload->description);
    else if (r->trace->reads > 0 && nothing_helps(r, m))
        write_no_choice(f, r, cell_at(r, 0, r->sizes - 1)->capacity);
    if (choice == NULL)
        return;
    now = cell_share(choice, m);
    fprintf(f, "With ");
    write_size(f, r, choice->capacity);
    fprintf(f, " take %s: %.1f %% %s", choice->type->name, 100 * now, what_is_counted(m));
    lru = lru_beside(r, choice);
    if (lru == choice)
        fprintf(f, r->policies > 1 ? ", and no other of these does better" : "");
    else if (lru != NULL && now < cell_share(lru, m) * .995)
        fprintf(f, ", %.0f %% less than with lru", 100 * (1 - now / cell_share(lru, m)));
    else if (lru != NULL)
        fprintf(f, ", as with lru");
    fprintf(f, ".");
    then = r->doubled != NULL && r->doubled->done ? cell_share(r->doubled, m) : -1;
    if (then >= 0 && now > 0 && then < now * .99)
        fprintf(f, " Twice the memory would leave %.1f %%, another %.0f %% less.", 100 * then,
                100 * (1 - then / now));
    else if (then >= 0)
        fprintf(f, " Twice the memory would change almost nothing.");
    is_too_small = now > MOST && then >= 0 && then < now * .99;
    if (is_too_small)
        fprintf(f, " Choose a larger cache: --sizes curve shows how large.");
    write_maxmemory(f, r, choice, !is_too_small);
}
