/* cluster_report.h - the statistics of the cluster, for INFO cluster and stats cluster. */
#ifndef CORRAL_CLUSTER_REPORT_H
#define CORRAL_CLUSTER_REPORT_H

#include "server/core/state.h"

struct cluster_figure {
    const char *name; /* without the prefix cluster_ */
    uint64_t value;
};
enum { CLUSTER_STATS_MAX = 208 };

/* Writes the statistics and returns how many there are; 0 if the node is in no cluster. `counters` are
 * those of the node. The report includes the ones whose name begins with a prefix in cluster_report.c. */
size_t cluster_stats(struct server *server, const struct counters *counters,
                     struct cluster_figure stats[CLUSTER_STATS_MAX]);

/* Writes the i-th line of text, in the form "name:text": the consistency, the voters, the members that
 * are missing, and the unserved slots. Returns false if there are no more lines. */
enum { CLUSTER_LINE_MAX = 400 };
bool cluster_line(struct server *server, size_t i, char *line, size_t len);

/* Returns true if a node serves every slot. CLUSTER INFO reports this as cluster_state. */
bool cluster_is_whole(struct server *server);
/* Returns true if no key can be read or written through this node. */
bool cluster_is_down(struct server *server, const struct routes *routes);

#endif
