/* record_figures.h - what a server says about its memory, hits and CPU time while it is recorded. */
#ifndef CORRAL_TOOL_RECORD_FIGURES_H
#define CORRAL_TOOL_RECORD_FIGURES_H

#include "server/tool/node_sizing.h"
#include "server/traffic/recorded_trace.h"

struct record_figures {
    /* These count since the server's start. */
    double hits, misses, near_hits, deletes, missed_deletes, commands, cpu_seconds, evicted;
    double dropped;               /* lines that the server could not send */
    double maxmemory, keys, held; /* held: the bytes of its items */
    /* Only Corral has these. */
    struct sizing_node memory;
    double item_bytes, saved_bytes; /* keys and values as they are stored, and what packing has saved */
    double origins;
    char policy[RECORDING_NAME_MAX];
};

/* Sends INFO, or `stats` to memcached. Returns false if the server refuses or does not answer, and sets
 * `why`. */
bool record_figures_ask(struct node *, bool is_memcached, struct record_figures *, char why[VALUE_MAX]);

/* The figures of one node, from the start to the end of the recording. When the array is full, every second
 * entry is dropped. */
enum { RECORD_HISTORY = 64 };
struct record_history {
    struct record_figures at[RECORD_HISTORY];
    unsigned len, thinned; /* thinned: how often entries were dropped */
};

void record_history_add(struct record_history *, const struct record_figures *);
/* Adds the requests of this node to the facts, and returns how many reads it has counted. */
double record_history_sum_requests(const struct record_history *, struct recording_facts *);
/* Adds its memory and keys. `bytes` sums up its items, to calculate `packed`. */
struct record_bytes {
    double stored, plain;
};
void record_history_sum_memory(const struct record_history *, struct recording_facts *,
                               struct record_bytes *bytes);

#endif
