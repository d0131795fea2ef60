/* ghost_hits.h - what policy_adaptive.c learns from requests for keys that it has evicted (ghost hits).
 *
 * A ghost hit shows that the queue which evicted the key was too short. The queues evict at very different
 * rates, so the hits are compared in relation to the evicted bytes, as in ARC.
 *
 * Rules:
 * (1) A ghost hit of the small queue S enlarges S. The step is largest if the key was evicted just now. Older
 *     ghosts count less, because S would have to grow far to keep them. But they do count, or else S would
 *     never grow for keys that are all read after the same long delay.
 * (2) The step of (1) is multiplied by the share of the victims of the main queue M that do not return. If
 *     all of them return, as in a loop, M has no memory to spare.
 * (3) A ghost hit of M shrinks S. If M is full of keys that are no longer read, this never happens.
 * (4) A few items that reach the end of S with one hit are evicted as probes. One hit is enough for M if the
 *     probes return at least as often as the victims of M, and clearly more often than all victims of S. They
 *     do not if, for example, the application reads back each value that it has stored. */
#ifndef CORRAL_EVICT_GHOST_HITS_H
#define CORRAL_EVICT_GHOST_HITS_H

#include <stdint.h>

enum victim_kind {
    VICTIM_SMALL, /* from S */
    VICTIM_PROBE, /* from S, for rule (4) */
    VICTIM_MAIN   /* from M */
};

enum {
    GROW_ITEMS = 32,  /* the step of rule (1), in items of average weight */
    SHRINK_ITEMS = 8, /* the step of rule (3) */
    RECENT_PART = 20, /* a ghost counts a quarter after this part of the capacity was evicted behind it */
    BOOST_MAX = 16,   /* a step is at most this much larger because its queue evicts little */
    STEP_PART = 64,   /* a step is at most this part of the capacity */
    PROBES_PART = 16  /* probes are counted until they weigh this part of the capacity */
};

/* Counts items, and how many of them were requested. Halving all numbers makes older items count less. */
struct hit_rate {
    uint64_t weight, items, hits;
};

static inline void hit_rate_add(struct hit_rate *t, uint32_t weight)
{
    t->weight += weight;
    t->items++;
}

static inline void hit_rate_halve(struct hit_rate *t)
{
    *t = (struct hit_rate){t->weight / 2, (t->items + 1) / 2, t->hits / 2};
}

/* Returns true if `a` has hits, and at least `factor` times as many for each byte as `b`. */
static inline bool hit_rate_beats(const struct hit_rate *a, const struct hit_rate *b, double factor)
{
    return a->hits > 0 && (double)a->hits * (double)b->weight >= factor * (double)b->hits * (double)a->weight;
}

struct ghost_hits {
    uint64_t extra;              /* weight by which S may exceed its usual share */
    struct hit_rate small, main; /* the latest victims of each queue, over the same time */
    /* These two fade only while there are new victims of their kind, so they also describe a queue that
     * evicts little. */
    struct hit_rate main_lasting, probes;
};

static inline void ghost_hits_evicted(struct ghost_hits *g, enum victim_kind kind, uint32_t weight,
                                      uint64_t capacity)
{
    hit_rate_add(kind == VICTIM_MAIN ? &g->main : &g->small, weight);
    if (kind == VICTIM_MAIN) {
        hit_rate_add(&g->main_lasting, weight);
        if (g->main_lasting.weight > capacity)
            hit_rate_halve(&g->main_lasting);
    } else if (kind == VICTIM_PROBE) {
        hit_rate_add(&g->probes, weight);
        if (g->probes.weight > capacity / PROBES_PART)
            hit_rate_halve(&g->probes);
    }
    if (g->small.weight + g->main.weight > capacity) {
        hit_rate_halve(&g->small);
        hit_rate_halve(&g->main);
    }
}

/* Returns the weight of `items` average victims, multiplied by how rare the victims of this queue are. */
static inline uint64_t ghost_hits_step(const struct ghost_hits *g, const struct hit_rate *queue, double items,
                                       uint64_t capacity)
{
    uint64_t weight = g->small.weight + g->main.weight, victims = g->small.items + g->main.items;
    double boost = queue->weight * BOOST_MAX > weight ? (double)weight / (double)queue->weight : BOOST_MAX;
    double step = victims > 0 ? items * boost * (double)weight / (double)victims : 0;

    return step * STEP_PART < (double)capacity ? (uint64_t)(step + .5) : capacity / STEP_PART + 1;
}

/* S never gets more than nine tenths of the capacity. */
static inline void ghost_hits_fit(struct ghost_hits *g, uint64_t capacity)
{
    if (g->extra > capacity / 10 * 8)
        g->extra = capacity / 10 * 8;
}

/* Counts a ghost hit. `age` is the weight of the ghosts that were added after this one. */
static inline void ghost_hits_count(struct ghost_hits *g, enum victim_kind kind, uint64_t age,
                                    uint64_t capacity)
{
    const struct hit_rate *of_main = &g->main_lasting;

    if (kind == VICTIM_MAIN) {
        uint64_t step = ghost_hits_step(g, &g->main, SHRINK_ITEMS, capacity);

        g->main_lasting.hits++;
        g->extra -= step < g->extra ? step : g->extra;
        return;
    }
    g->small.hits++;
    g->probes.hits += kind == VICTIM_PROBE;
    if (of_main->hits > of_main->items)
        return;
    double recent = (double)(capacity + 1) / (double)(capacity + 1 + age * RECENT_PART);
    double spare = 1 - (double)of_main->hits / (double)(of_main->items + 1);

    g->extra += ghost_hits_step(g, &g->small, GROW_ITEMS * recent * recent * spare, capacity);
    ghost_hits_fit(g, capacity);
}

/* Rule (4). */
static inline bool ghost_hits_one_is_enough(const struct ghost_hits *g)
{
    return hit_rate_beats(&g->probes, &g->main_lasting, 1) && hit_rate_beats(&g->probes, &g->small, 1.25);
}

#endif
