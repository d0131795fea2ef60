/* advise_watch.h - reads the sample of each node with CORRAL SAMPLE, and keeps the history of all counts. */
#ifndef CORRAL_ADVISE_WATCH_H
#define CORRAL_ADVISE_WATCH_H

#include "server/tool/node_list.h"
#include "server/tool/node_sizing.h"
#include "server/traffic/cache_model.h"

/* The cache of a policy and a size has the number policy * ADVISE_SIZES + size. Policy 0 is that of the
 * nodes. */
enum {
    SIZE_HALF = 1,
    SIZE_NOW,
    SIZE_TWICE,
    ADVISE_SIZES = 5,
    ADVISE_POLICIES_MAX = MODEL_CACHES_MAX / ADVISE_SIZES
};

static inline double advise_scale(unsigned size)
{
    return .25 * (1 << size);
}

/* From INFO. */
struct node_figures {
    double reads, misses, requests_per_s, evicted, granules;
    double keys, kept, kept_max;
    struct sizing_node memory;
    bool is_packed;
};

struct watched_node {
    struct node node;
    struct node_figures figures;
    const struct evict_type *policy;
    struct cache_model *model;
    bool is_started;
};

/* The sums of all nodes at one moment. */
struct advise_moment {
    double seconds, reads, misses, evicted, used, room;
    struct model_counts sampled;
    double fill_levels[ADVISE_SIZES]; /* of the emptiest node, with policy 0 */
};

struct advise_watch {
    struct listed_members members;
    struct watched_node *nodes;
    size_t count;
    char setting[VALUE_MAX]; /* maxmemory-policy */
    enum shadow_scope scope;
    const struct evict_type *policies[ADVISE_POLICIES_MAX];
    unsigned policy_count, halvings;
    int64_t start_ms;
    struct advise_moment *history;
    size_t moments;
};

/* These print an error and return false if a node fails. Call advise_watch_close() in any case. `rivals` are
 * the policies to compare, and end with NULL. */
bool advise_watch_open(struct advise_watch *, struct node *first, const struct evict_type *const *rivals);
/* Replays the new events. Adds a moment to the history if one is due, or if this is the last call. If the
 * sample turns out to be too large, the history begins again. */
bool advise_watch_read(struct advise_watch *, bool is_last);
/* Gives the nodes the curve for their status pages. */
void advise_watch_publish(struct advise_watch *, const double miss_ratios[ADVISE_SIZES]);
void advise_watch_close(struct advise_watch *);

/* Returns the room that the node would have with this policy and size. */
double advise_room(const struct watched_node *, const struct evict_type *, unsigned size);

#endif
