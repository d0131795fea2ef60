/* consistency.h - describes in words how consistent the cluster is now, for the log, INFO and the tool.
 * This includes which nodes are voters, and what to do if too few of them answer. */
#ifndef CORRAL_CONTROL_CONSISTENCY_H
#define CORRAL_CONTROL_CONSISTENCY_H

#include "cluster/cluster.h"
#include "server/nodes/control/state_file.h"

/* Returns the consistency that the cluster has now: "strict" or "available". */
const char *consistency_promise(const struct cluster_voters *voters);
/* Writes one sentence that says what is wrong and what to do. The text is empty if all is well. */
enum { CONSISTENCY_ADVICE_MAX = 600 };
void consistency_advice(const struct cluster_voters *voters, char text[CONSISTENCY_ADVICE_MAX]);
/* The same for disks on which nodes cannot write their state files. `path` and `own` are of this node. */
void consistency_disk_advice(const struct cluster_voters *voters, const char *path,
                             const struct state_written *own, char *text, size_t len);

/* consistency_lines() returns the number of lines for INFO. consistency_line() writes one of them, in the
 * form "name:text". */
size_t consistency_lines(const struct cluster_voters *voters);
void consistency_line(const struct cluster_voters *voters, size_t i, char *line, size_t len);

/* Two counters whose increase explains missing voters, and the times when they last increased. Begin with
 * zeros. */
struct consistency_signs {
    uint64_t refused, conflicts;
    int64_t refused_ms, conflicts_ms;
};
void consistency_add_signs(struct cluster_voters *voters, struct consistency_signs *signs, uint64_t refused,
                           uint64_t conflicts, int64_t now_ms);

/* What was last written to the log, what was seen last, and since when it has been so. Begin with zeros. */
struct consistency_log {
    struct cluster_voters told, seen;
    int64_t since_ms;
    int64_t zone_due_ms; /* when to warn of a zone with too many voters; 0: there is none */
};
/* Logs a change after it has lasted for `max_wait_ms`, because nodes that are just starting are not worth
 * a line. */
void consistency_log(struct consistency_log *log, const struct cluster_voters *now, int64_t now_ms,
                     int64_t max_wait_ms);

#endif
