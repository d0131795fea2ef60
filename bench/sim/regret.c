#include "bench/sim/regret.h"
#include "bench/sim/report_inside.h"

#include <math.h>
#include <stdlib.h>

static uint64_t fewest_misses(const struct cell *cells, unsigned count)
{
    const struct cell *best = cells;

    for (const struct cell *c = cells; c < cells + count; c++)
        if (knows_future(c) == knows_future(best) ? c->misses < best->misses : knows_future(best))
            best = c;
    return best->misses;
}

bool regrets_add(struct regrets *all, const char *path, const struct sim_report *r)
{
    struct regret_case *more = realloc(all->cases, (all->count + r->sizes) * sizeof(more[0]));

    if (more == NULL)
        return false;
    all->cases = more;
    for (unsigned s = 0; s < r->sizes; s++) {
        struct regret_case c = {.trace = path,
                                .by_bytes = r->run.by_bytes,
                                .weight = 1.0 / r->sizes,
                                .requests = r->trace->requests};
        char text[SIZE_TEXT_MAX];

        if ((c.cells = calloc(r->policies, sizeof(c.cells[0]))) == NULL)
            return false;
        for (unsigned p = 0; p < r->policies; p++)
            c.cells[p] = *cell_at(r, p, s);
        c.fewest_misses = fewest_misses(c.cells, r->policies);
        c.share = size_share(r, c.cells[0].capacity);
        snprintf(c.size, sizeof(c.size), "%s%s", size_text(r, c.cells[0].capacity, text),
                 c.by_bytes ? "" : " objects");
        all->cases[all->count++] = c;
    }
    all->traces++;
    return true;
}

void regrets_clear(struct regrets *all)
{
    for (unsigned i = 0; i < all->count; i++)
        free(all->cases[i].cells);
    free(all->cases);
    *all = (struct regrets){0};
}

double regret_of(const struct regret_case *c, unsigned policy)
{
    return ((double)c->cells[policy].misses - (double)c->fewest_misses) / fmax((double)c->fewest_misses, 1);
}

/* Time and memory are totals, because the fixed costs of tiny caches would dominate a mean. */
static struct regret_summary summarize(const struct regrets *all, unsigned policy)
{
    struct regret_summary s = {
        .name = all->options->policies[policy]->name, .policy = policy, .worst_case = all->cases};
    double seconds = 0, requests = 0, bytes = 0, items = 0;

    for (const struct regret_case *c = all->cases; c < all->cases + all->count; c++) {
        const struct cell *cell = &c->cells[policy];

        s.mean += regret_of(c, policy) * c->weight / all->traces;
        s.miss_ratio += cell->ratio[MISSES] * c->weight / all->traces;
        if (regret_of(c, policy) > regret_of(s.worst_case, policy))
            s.worst_case = c;
        seconds += cell->seconds;
        requests += (double)c->requests;
        bytes += (double)cell->metadata_bytes;
        items += (double)cell->items;
    }
    s.worst = regret_of(s.worst_case, policy);
    s.ns_per_request = seconds * 1e9 / requests;
    s.bytes_per_item = bytes / fmax(items, 1);
    return s;
}

static int best_first(const void *a, const void *b)
{
    const struct regret_summary *x = a, *y = b;

    return x->mean < y->mean ? -1 : x->mean > y->mean ? 1 : (int)x->policy - (int)y->policy;
}

void regrets_summarize(const struct regrets *all, struct regret_summary rows[POLICIES_MAX])
{
    for (unsigned p = 0; p < all->options->policy_count; p++)
        rows[p] = summarize(all, p);
    qsort(rows, all->options->policy_count, sizeof(rows[0]), best_first);
}
