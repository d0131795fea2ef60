/* answer.c - writes the recommendation in two sentences: the best policy and cache size, and what twice the
 * memory would bring.
 *
 * The recommended size is the smallest one whose misses are within a tenth of the fewest. The bend of a curve
 * is no such size: if popularity follows Zipf's law, each doubling of the memory saves about the same number
 * of misses, so the bend depends only on the sizes that were simulated.
 *
 * For a recording, only those sizes count that server_check.h accepts.
 *
 * If policies differ by less than half a percent, they count as equal. Then the first one in the table is
 * recommended. The table begins with the default policy. */
#include "bench/sim/node_memory.h"
#include "bench/sim/report_inside.h"
#include "bench/sim/server_check.h"

#include <math.h>
#include <string.h>

static const double EQUAL = 1.005;
static const double UNCERTAINTY_MAX = .015, WORTH_DOUBLING = .02;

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
    const struct sim_trace *t = r->trace;
    double whole = r->run.by_bytes ? (double)t->footprint : (double)t->unique;

    if (r->run.of_maxmemory)
        return node_room(t, default_policy(), (double)size) /
               node_room_for_all(t, default_policy(), r->run.packed);
    return whole > 0 ? (double)size * t->sample / whole : 0;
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
    if (r->run.by_bytes)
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

const struct cell *good_cell_at(const struct sim_report *r, unsigned size, enum measure m)
{
    for (unsigned p = 0; p < r->policies; p++)
        if (can_be_had(cell_at(r, p, size)) &&
            cell_share(cell_at(r, p, size), m) <= best_at(r, size, m) * EQUAL)
            return cell_at(r, p, size);
    return NULL;
}

/* If most reads miss, the hits are what counts. */
static bool is_nearly_as_good(double share, double least)
{
    return share <= least + .1 * fmin(least, 1 - least) + .002;
}

static double lowest_share(const struct sim_report *r, enum measure m)
{
    double least = 2;

    for (unsigned s = 0; s < r->sizes; s++)
        least = fmin(least, best_at(r, s, m));
    return least;
}

/* Returns true if nearly every read misses with every policy and size. This is the case if no key comes
 * twice, or if the keys repeat in a loop that is larger than the largest cache. */
static bool nothing_helps(const struct sim_report *r, enum measure m)
{
    return lowest_share(r, m) >= .995 && lowest_share(r, m) <= 1;
}

/* Returns NULL if the trace is no recording, or if none of the sizes is safe. */
static const struct cell *choice_for_server(const struct sim_report *r)
{
    const struct cell *choice = NULL;
    double least = 1;

    for (unsigned s = r->sizes; has_counted_misses(r->trace) && s-- > 0;) {
        const struct cell *c = good_cell_at(r, s, MISSES);

        if (c == NULL || !server_can_become(r, c))
            continue;
        least = fmin(least, c->ratio[MISSES]);
        if (sizing_is_nearly_as_good(c->ratio[MISSES], least))
            choice = c;
    }
    return choice;
}

const struct cell *report_choice(const struct sim_report *r)
{
    enum measure m = main_measure(r);
    double least = lowest_share(r, m);

    if (r->cells[0].reads == 0 || r->trace->workload != NULL || nothing_helps(r, m) || least > 1)
        return NULL;
    if (choice_for_server(r) != NULL)
        return choice_for_server(r);
    for (unsigned s = 0; s < r->sizes; s++)
        if (is_nearly_as_good(best_at(r, s, m), least))
            return good_cell_at(r, s, m);
    return NULL;
}

bool is_uncertain(const struct cell *c)
{
    return c->uncertainty > fmin(UNCERTAINTY_MAX, sizing_tolerance(c->ratio[MISSES]));
}

bool is_too_short_for(const struct cell *c)
{
    return c->late_uncertainty > UNCERTAINTY_MAX || is_far_from_warm(c);
}

bool is_far_from_warm(const struct cell *c)
{
    return c->late_uncertainty > sizing_tolerance(c->ratio[MISSES]);
}

static bool is_contradicted(const struct sim_report *r)
{
    char ignored[OBJECTION_MAX];

    return server_objects(r, ignored);
}

static bool is_unchecked_recording(const struct sim_report *r)
{
    return r->trace->facts.server[0] != '\0' && !has_counted_misses(r->trace);
}

static const struct cell *doubled(const struct sim_report *r)
{
    return r->doubled != NULL && r->doubled->done ? r->doubled : NULL;
}

enum verdict report_verdict(const struct sim_report *r)
{
    const struct cell *choice = report_choice(r), *twice = doubled(r);
    enum measure m = main_measure(r);

    if (choice == NULL || is_contradicted(r) || is_unchecked_recording(r))
        return NO_VERDICT;
    if (has_counted_misses(r->trace) && !server_can_become(r, choice)) {
        const struct cell *largest = cell_at(r, 0, r->sizes - 1);

        return largest->evicted > 0 && !is_far_from_warm(largest) ? TOO_SMALL : TOO_SHORT;
    }
    if (twice != NULL && twice->capacity > cell_at(r, 0, r->sizes - 1)->capacity &&
        cell_share(choice, m) - cell_share(twice, m) > WORTH_DOUBLING)
        return TOO_SMALL;
    if (!has_counted_misses(r->trace) && is_far_from_warm(choice))
        return TOO_SHORT;
    return is_too_short_for(choice) || (twice != NULL && is_too_short_for(twice)) ? AT_LEAST : ENOUGH;
}

/* A policy may prefer small items, so their number counts if the cache was full. */
uint64_t cell_maxmemory(const struct sim_report *r, const struct cell *c)
{
    const struct sim_trace *t = r->trace;
    double all = node_room_for_all(t, c->type, r->run.packed),
           room = all * size_share(r, c->capacity) / r->run.packed;

    if (r->run.of_maxmemory)
        return c->capacity;
    if (r->run.by_bytes && t->has_sizes && c->evicted > 0)
        room = (double)c->capacity + (double)c->items / t->sample * node_item_overhead(t, c->type);
    return node_maxmemory(t, c->type, fmin(room, all));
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
    const char *all = r->run.by_bytes ? "all bytes" : "all keys";
    double share = size_share(r, size);
    char text[SIZE_TEXT_MAX];

    fprintf(f, "%s%s (", size_text(r, size, text), r->run.by_bytes ? "" : size == 1 ? " object" : " objects");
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
    if (size_share(r, largest) < .999)
        fprintf(f, " Larger caches may help: try --sizes curve.");
}

static void write_maxmemory(FILE *f, const struct sim_report *r, const struct cell *c)
{
    static const char *const texts[] = {
        [TOO_SMALL] = "Choose a larger cache: --sizes curve shows how large. This one needs a maxmemory of",
        [AT_LEAST] = "Set maxmemory to at least",
        [ENOUGH] = "Set maxmemory to"};
    enum verdict verdict = report_verdict(r);

    if (verdict == TOO_SHORT) {
        fprintf(f, " The trace is too short to tell how much memory is enough, so there is no advice.");
        return;
    }
    fprintf(f, " %s %llumb%s%s%s.", texts[verdict], (unsigned long long)(cell_maxmemory(r, c) >> 20),
            r->trace->facts.nodes > 1 ? " on each node" : "",
            r->trace->has_sizes ? "" : " if a key and its value take 1 KB",
            verdict == AT_LEAST ? ": the trace is too short to tell whether more would help" : "");
}

static void write_doubled(FILE *f, const struct sim_report *r, double now)
{
    double then = cell_share(r->doubled, main_measure(r));

    if (now > 0 && then < now * .99)
        fprintf(f, " Twice the memory would leave %.1f %%, another %.0f %% less.", 100 * then,
                100 * (1 - then / now));
    else if (!is_too_short_for(r->doubled))
        fprintf(f, " Twice the memory would change almost nothing.");
}

void report_answer(FILE *f, const struct sim_report *r)
{
    enum measure m = main_measure(r);
    const struct cell *choice = report_choice(r), *lru;
    double now;

    if (r->trace->workload != NULL)
        fprintf(f, "A synthetic workload (seed %llu): %s.", (unsigned long long)r->trace->seed,
                r->trace->workload->description);
    else if (is_contradicted(r))
        fprintf(f, "The simulation does not match the recorded server, so there is no advice.");
    else if (r->trace->reads > 0 && r->cells[0].done && r->cells[0].reads == 0)
        fprintf(f, "All reads are in the warm-up: try --warm-up 0.");
    else if (r->trace->reads > 0 && nothing_helps(r, m))
        write_no_choice(f, r, cell_at(r, 0, r->sizes - 1)->capacity);
    else if (is_unchecked_recording(r))
        fprintf(f, "The simulation cannot be compared with the recorded server, so there is no advice.");
    if (report_verdict(r) == NO_VERDICT)
        return;
    now = cell_share(choice, m);
    fprintf(f, "With ");
    write_size(f, r, choice->capacity);
    fprintf(f, " take %s: %.1f %% %s", choice->type->name, 100 * now, what_is_counted(m));
    lru = lru_beside(r, choice);
    if (lru == choice)
        fprintf(f, r->policies > 1 ? ", and no other simulated policy does better" : "");
    else if (lru != NULL && now < cell_share(lru, m) * .995)
        fprintf(f, ", %.0f %% less than with lru", 100 * (1 - now / cell_share(lru, m)));
    else if (lru != NULL)
        fprintf(f, ", the same as with lru");
    fprintf(f, ".");
    if (doubled(r) != NULL)
        write_doubled(f, r, now);
    write_maxmemory(f, r, choice);
}
