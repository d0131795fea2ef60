#include "server/tool/advise/advise_judge.h"

#include <math.h>

#include "server/traffic/sizing.h"

enum { SAMPLED_READS_MIN = 5000 };
static const double WORTH_A_CHANGE = .92, GROWTH_MAX = .05, KEPT_SHARE_MAX = .8, HEADROOM = 1.25;

struct window {
    const struct advise_moment *from, *to;
    double scale; /* the keys that each sampled one stands for */
};

#define GAIN(window, what) ((window).to->what - (window).from->what)

/* Returns the second half of the reads until this moment, or a little more. */
static struct window half_before(const struct advise_watch *w, const struct advise_moment *to)
{
    const struct advise_moment *from = w->history;

    while (from + 1 < to && from[1].reads <= (w->history->reads + to->reads) / 2)
        from++;
    return (struct window){from, to, ldexp(1, (int)w->halvings)};
}

static double share_of_reads(struct window in, double sampled)
{
    return sampled * in.scale / fmax(GAIN(in, reads), 1);
}

static double counted_in(struct window in)
{
    return GAIN(in, misses) / fmax(GAIN(in, reads), 1) + share_of_reads(in, GAIN(in, sampled.field_misses));
}

/* The nodes count the misses of all keys. So the sample only has to show how a cache differs from them, which
 * removes most of its error. */
static double misses_in(struct window in, unsigned cache)
{
    double real = GAIN(in, sampled.key_misses) + GAIN(in, sampled.field_misses);
    double simulated = GAIN(in, sampled.caches[cache].misses), counted = counted_in(in);

    return fmin(
        simulated < real ? counted * simulated / real : counted + share_of_reads(in, simulated - real), 1);
}

/* A policy goes on learning when its cache is full. What the last doubling of the time has changed is about
 * what all further ones would change together. But the simulation of the node itself has nothing left to
 * learn once it is as good as the node. */
static struct advise_estimate estimate(struct window late, struct window early, unsigned cache)
{
    double misses = misses_in(late, cache),
           uncertainty = share_of_reads(late, GAIN(late, sampled.caches[cache].uncertain));
    double excess = misses - counted_in(late), learnt = misses_in(early, cache) - counted_in(early) - excess;

    if (late.to->fill_levels[cache % ADVISE_SIZES] >= 1)
        uncertainty = fmax(uncertainty, cache == SIZE_NOW ? fmin(learnt, excess) : learnt);
    uncertainty = fmin(uncertainty, misses);
    return (struct advise_estimate){misses, uncertainty > sizing_tolerance(misses) ? uncertainty : 0};
}

static bool is_possible(const struct advise_watch *w, unsigned size)
{
    for (const struct watched_node *n = w->nodes; size < SIZE_NOW && n < w->nodes + w->count; n++)
        if (advise_room(n, n->policy, size) < SIZING_ROOM_MIN ||
            n->figures.kept > KEPT_SHARE_MAX * n->figures.kept_max * advise_scale(size))
            return false;
    return true;
}

static struct advise_row make_row(const struct advise_watch *w, struct window late, unsigned size)
{
    struct window early = half_before(w, late.from);
    struct advise_row row = {.is_possible = is_possible(w, size), .usual = estimate(late, early, size)};

    row.best = row.usual;
    for (unsigned policy = 1; policy < w->policy_count && row.usual.uncertainty == 0; policy++) {
        struct advise_estimate rival = estimate(late, early, policy * ADVISE_SIZES + size);

        if (rival.uncertainty == 0 &&
            rival.misses < fmin(row.best.misses, WORTH_A_CHANGE * row.usual.misses - sizing_tolerance(0))) {
            row.best = rival;
            row.best_policy = policy;
        }
    }
    return row;
}

/* If the traffic has not even filled a smaller cache, it says nothing about the keys for which that has no
 * room. */
static bool is_safe(const struct advise_watch *w, const struct advise_judgement *j, unsigned size)
{
    const struct advise_row *row = &j->rows[size];
    bool holds_all = true;

    if (!row->is_possible || row->best.uncertainty > 0)
        return false;
    if (size >= SIZE_NOW)
        return true;
    for (size_t i = 0; i < w->count; i++) {
        double room = advise_room(&w->nodes[i], w->policies[row->best_policy], size);

        if (room <= SIZING_ROOM_MIN)
            return false;
        holds_all &= room >= HEADROOM * w->nodes[i].figures.memory.used;
    }
    /* With other scopes, a full node refuses writes. */
    return w->scope == SHADOW_EVICTS_ALL && sizing_is_nearly_as_good(row->best.misses, j->counted) &&
           (holds_all || w->history[w->moments - 1].fill_levels[size] >= 1);
}

static unsigned choose(const struct advise_watch *w, const struct advise_judgement *j)
{
    unsigned chosen = SIZE_NOW;
    double least = 1;

    for (unsigned size = ADVISE_SIZES; size-- > 0;) {
        if (!is_safe(w, j, size))
            continue;
        least = fmin(least, j->rows[size].best.misses);
        if (sizing_is_nearly_as_good(j->rows[size].best.misses, least))
            chosen = size;
    }
    return chosen;
}

/* Returns the time until a cache has been full for half of all the time. */
static double seconds_until_warm(struct window late, double level, double gain)
{
    return late.to->seconds + (level < 1 && gain > 0 ? 2 * (1 - level) / gain * GAIN(late, seconds) : 0);
}

/* Also sets `seconds_more`. */
static enum advise_verdict verdict_of(struct window late, struct advise_judgement *j)
{
    if (GAIN(late, reads) == 0)
        return ADVISE_IDLE;
    if (GAIN(late, sampled.reads) < SAMPLED_READS_MIN) {
        j->seconds_more = j->seconds * (SAMPLED_READS_MIN / fmax(GAIN(late, sampled.reads), 1) - 1);
        return ADVISE_FEW_READS;
    }
    if (GAIN(late, evicted) == 0 && GAIN(late, used) > GROWTH_MAX * late.to->used) {
        j->seconds_more =
            seconds_until_warm(late, late.to->used / late.to->room, GAIN(late, used) / late.to->room);
        return ADVISE_NODES_FILLING;
    }
    for (unsigned size = SIZE_HALF; size <= SIZE_TWICE; size++)
        if (j->rows[size].is_possible && j->rows[size].usual.uncertainty > 0)
            j->seconds_more = fmax(j->seconds_more, seconds_until_warm(late, late.to->fill_levels[size],
                                                                       GAIN(late, fill_levels[size])));
    if (j->seconds_more > 0)
        return ADVISE_MODEL_COLD;
    j->seconds_more =
        seconds_until_warm(late, late.to->fill_levels[SIZE_NOW], GAIN(late, fill_levels[SIZE_NOW]));
    return fabs(j->rows[SIZE_NOW].usual.misses - j->counted) > sizing_tolerance(j->counted) ? ADVISE_MISMATCH
                                                                                            : ADVISE_READY;
}

struct advise_judgement advise_judge(const struct advise_watch *w)
{
    struct window late = half_before(w, &w->history[w->moments - 1]);
    struct advise_judgement j = {.seconds = late.to->seconds,
                                 .counted = counted_in(late),
                                 .of_fields = share_of_reads(late, GAIN(late, sampled.field_misses)),
                                 .reads_per_s = GAIN(late, reads) / fmax(GAIN(late, seconds), .001)};

    for (unsigned size = 0; size < ADVISE_SIZES; size++)
        j.rows[size] = make_row(w, late, size);
    j.verdict = verdict_of(late, &j);
    j.chosen = choose(w, &j);
    return j;
}
