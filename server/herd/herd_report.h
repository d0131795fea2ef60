/* herd_report.h - the statistics of herd protection, for INFO and `stats`.
 *
 * Call these functions inside a batch, because they use the rules. */
#ifndef CORRAL_HERD_REPORT_H
#define CORRAL_HERD_REPORT_H

#include "server/core/state.h"

struct herd_figure {
    const char *name;
    uint64_t value;
};
enum { HERD_STATS_MAX = 24 };

/* Gets the statistics for all keys. `counters` are those of the node. Returns their number. */
size_t herd_stats(struct server *server, const struct counters *counters,
                  struct herd_figure stats[HERD_STATS_MAX]);
/* Gets the statistics and the pattern of rule number i of herd-protect. Returns their number, or 0 if there
 * is no such rule. */
size_t herd_rule_stats(struct server *server, unsigned i, const char **pattern,
                       struct herd_figure stats[HERD_STATS_MAX]);
/* For CONFIG RESETSTAT: resets the statistics that are not in counters.def. */
void herd_reset(struct server *server);

#endif
