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
 * (3) A ghost hit of M shrinks S. If M is full of keys that nobody reads any more, this never happens.
 * (4) One hit in S is evidence that a key is popular only if such victims return clearly more often than
 *     those of M. They do not if, for example, the application reads back each value that it has stored. */
#ifndef CORRAL_EVICT_GHOST_HITS_H
#define CORRAL_EVICT_GHOST_HITS_H

#include <stdbool.h>
#include <stdint.h>

enum victim_kind {
    VICTIM_SMALL,    /* from S */
    VICTIM_HIT_ONCE, /* from S, although rule (4) could have saved it */
    VICTIM_MAIN      /* from M */
};

enum {
    GROW_ITEMS = 32,  /* the step of rule (1), in items of average weight */
    SHRINK_ITEMS = 8, /* the step of rule (3) */
    RECENT_PART = 20, /* a ghost counts a quarter after this part of the capacity was evicted behind it */
    BOOST_MAX = 16,   /* a step is at most this much larger because its queue evicts little */
    STEP_PART = 64,   /* a step is at most this part of the capacity */
    HIT_ONCE_PART = 8 /* the victims of rule (4) are counted over this part of the capacity */
};

/* Counts some items, and how many of them were requested. Halving all numbers makes older items count less.
 */
struct tally {
    uint64_t weight, items, hits;
};

static inline void tally_add(struct tally *t, uint32_t weight)
{
    t->weight += weight;
    t->items++;
}

static inline void tally_halve(struct tally *t)
{
    *t = (struct tally){t->weight / 2, (t->items + 1) / 2, t->hits / 2};
}

/* Returns true if `a` has at least `factor` times as many hits for each byte as `b`, or if either is empty.
 */
static inline bool tally_outdoes(const struct tally *a, const struct tally *b, double factor)
{
    return b->weight == 0 ||
           (double)a->hits * (double)b->weight >= factor * (double)b->hits * (double)a->weight;
}

struct ghost_hits {
    uint64_t extra;              /* weight by which S may exceed its usual share */
    struct tally all;            /* the latest victims of both queues */
    uint64_t all_from_main;      /* the part of all.weight that M has evicted */
    struct tally main, hit_once; /* these fade only while there are new victims of their kind */
};

static inline void ghost_hits_evicted(struct ghost_hits *g, enum victim_kind kind, uint32_t weight,
                                      uint64_t capacity)
{
    tally_add(&g->all, weight);
    if (kind == VICTIM_MAIN) {
        g->all_from_main += weight;
        tally_add(&g->main, weight);
        if (g->main.weight > capacity)
            tally_halve(&g->main);
    } else if (kind == VICTIM_HIT_ONCE) {
        tally_add(&g->hit_once, weight);
        if (g->hit_once.weight > capacity / HIT_ONCE_PART)
            tally_halve(&g->hit_once);
    }
    if (g->all.weight > capacity) {
        tally_halve(&g->all);
        g->all_from_main /= 2;
    }
}

/* Returns the weight of `items` average victims, multiplied by how rare the victims of one queue are. This
 * queue has evicted `evicted` of g->all.weight. */
static inline uint64_t ghost_hits_step(const struct ghost_hits *g, double items, uint64_t evicted,
                                       uint64_t capacity)
{
    double all = (double)g->all.weight;
    double boost = evicted * BOOST_MAX > g->all.weight ? all / (double)evicted : BOOST_MAX;
    double step = g->all.items > 0 ? items * boost * all / (double)g->all.items : 0;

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
    if (kind == VICTIM_MAIN) {
        uint64_t step = ghost_hits_step(g, SHRINK_ITEMS, g->all_from_main, capacity);

        g->main.hits++;
        g->extra -= step < g->extra ? step : g->extra;
        return;
    }
    g->hit_once.hits += kind == VICTIM_HIT_ONCE;
    if (g->main.hits > g->main.items)
        return;
    double recent = (double)(capacity + 1) / (double)(capacity + 1 + age * RECENT_PART);
    double spare = 1 - (double)g->main.hits / (double)(g->main.items + 1);

    g->extra +=
        ghost_hits_step(g, GROW_ITEMS * recent * recent * spare, g->all.weight - g->all_from_main, capacity);
    ghost_hits_fit(g, capacity);
}

/* Rule (4). */
static inline bool ghost_hits_trust_one_hit(const struct ghost_hits *g)
{
    return tally_outdoes(&g->hit_once, &g->main, 1.5);
}

#endif
