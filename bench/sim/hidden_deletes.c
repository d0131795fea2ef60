#include "bench/sim/hidden_deletes.h"
#include "bench/sim/fills.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

enum { GAPS = 256 }; /* four for each doubling of the rows between two requests */

struct key {
    uint64_t row; /* of its last request, counted from 1 */
    int64_t expires;
};

struct search {
    double after_hit[GAPS], after_write[GAPS], unfilled; /* misses, which the first pass counts */
    /* The second pass changes these hits, and this share of the unfilled misses. */
    unsigned gaps_of_deletes;
    double share, owed;
};

static void make_delete(struct sim_trace *t, uint64_t i)
{
    t->ops[i] = TRAFFIC_DELETE;
    t->false_reads++;
}

static void on_unfilled(struct sim_trace *t, struct search *s, uint64_t i)
{
    s->unfilled++;
    if ((s->owed += s->share) < 1)
        return;
    s->owed--;
    make_delete(t, i);
}

static void on_pair(struct sim_trace *t, struct search *s, const struct key *k, uint64_t i)
{
    uint64_t last = k->row - 1;
    unsigned gap;

    if (t->ops[last] == TRAFFIC_MISS && (t->ops[i] != TRAFFIC_SET || t->times[i] - t->times[last] > FILL_MS))
        on_unfilled(t, s, last);
    if (t->ops[i] != TRAFFIC_MISS || (k->expires > 0 && t->times[i] >= k->expires - MEMCACHED_CLOCK_MS))
        return;
    gap = (unsigned)(4 * log2((double)(i - last)));
    s->after_write[gap] += t->ops[last] == TRAFFIC_SET;
    s->after_hit[gap] += t->ops[last] == TRAFFIC_GET;
    if (t->ops[last] == TRAFFIC_GET && gap < s->gaps_of_deletes)
        make_delete(t, last);
}

static void walk(struct sim_trace *t, struct search *s, struct key *keys)
{
    memset(keys, 0, ((size_t)t->unique + 1) * sizeof(keys[0]));
    for (uint64_t i = 0; i < t->requests; i++) {
        struct key *k = &keys[t->keys[i]];

        if (k->row > 0)
            on_pair(t, s, k, i);
        k->row = i + 1;
        if (t->ops[i] == TRAFFIC_SET && t->ttls != NULL)
            k->expires = t->ttls[i] > 0 ? t->times[i] + (int64_t)t->ttls[i] * SIM_TICK_MS : 0;
    }
    for (uint32_t key = 1; key <= t->unique; key++)
        if (keys[key].row > 0 && t->ops[keys[key].row - 1] == TRAFFIC_MISS)
            on_unfilled(t, s, keys[key].row - 1);
}

/* A miss directly after a write shows how long an eviction takes. Keys with a hit stay longer than that. */
static unsigned gaps_of_deletes(const struct sim_trace *t, const struct search *s, double deletes)
{
    double evictions = 0;
    unsigned gap = 0;

    for (unsigned i = 0; i < GAPS; i++)
        evictions += s->after_write[i];
    for (evictions = t->facts.evicted > 0 ? evictions / 2 : INFINITY; gap < GAPS; gap++)
        if ((deletes -= s->after_hit[gap]) < 0 || (evictions -= s->after_write[gap]) < 0)
            break;
    return gap;
}

bool hidden_deletes_find(struct sim_trace *t)
{
    double sample = t->sample * (t->facts.sample > 0 ? t->facts.sample : 1);
    struct search s = {.share = 0};
    struct key *keys;

    if (t->facts.hidden_deletes + t->facts.missed_deletes == 0)
        return true;
    if ((keys = malloc(((size_t)t->unique + 1) * sizeof(keys[0]))) == NULL)
        return false;
    walk(t, &s, keys);
    s.gaps_of_deletes = gaps_of_deletes(t, &s, t->facts.hidden_deletes * sample);
    s.share = fmin(t->facts.missed_deletes * sample / fmax(s.unfilled, 1), 1);
    walk(t, &s, keys);
    free(keys);
    return true;
}
