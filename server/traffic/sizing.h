/* sizing.h - what corral-sim and `corral advise` share: the memory model of a node, when a prediction can be
 * trusted, and the table of their advice. */
#ifndef CORRAL_SIZING_H
#define CORRAL_SIZING_H

#include <stdio.h>

/* If compaction is expensive, it gets up to this share of the log in addition (store/room.c). */
#define SIZING_SLACK (6 / 64.0)
/* The allocator rounds a plain copy up by at most a quarter. */
#define SIZING_COPY_COST 1.25

/* Returns the bytes that the index and the policy need for each item. */
unsigned sizing_index_bytes(bool is_linked);
/* Returns the share of the log that live items can use. The rest waits for compaction (store/room.c). */
double sizing_usable_share(bool has_queues, bool is_linked);

/* From the INFO of a node. `room` and `used` are for the items that are not kept, and their index. */
struct sizing_node {
    double maxmemory, room, used, kept, blobs, plain_copies, threads;
};
/* Up to its present maxmemory, this node has a room of (maxmemory - fixed) * yield. */
struct sizing_line {
    double fixed, yield;
};
struct sizing_line sizing_line_of(const struct sizing_node *);
/* Returns the line for sizes above the present maxmemory. */
struct sizing_line sizing_line_above(struct sizing_line, double maxmemory);

/* The log has a minimum size (shard_room_min()), even if the node then exceeds its maxmemory. */
enum { SIZING_ROOM_MIN = 1 << 20 };
/* Raises the room to this size, unless maxmemory is too small for any prediction. */
double sizing_room_at_least(double room, double maxmemory);

/* Returns how far a miss ratio may be off. The database feels the misses, so one point matters at 99% hits,
 * but hardly at 70%. */
double sizing_tolerance(double miss_ratio);
/* Returns true if a running cache can go from `least` to this miss ratio without a clear loss. */
bool sizing_is_nearly_as_good(double miss_ratio, double least);

enum { ADVICE_ROWS_MAX = 8, ADVICE_COLUMNS_MAX = 5, ADVICE_TEXT_MAX = 64 };
/* Memory against miss ratio. The first row has the headings. There are no rows if there is no advice. */
struct advice_table {
    unsigned rows, columns, chosen; /* chosen: the recommended row, or 0 */
    char text[1 + ADVICE_ROWS_MAX][ADVICE_COLUMNS_MAX][ADVICE_TEXT_MAX];
};

/* Writes "4.2%", or "3.0% to 4.2%" if `uncertainty` is not 0. */
const char *sizing_misses_text(double miss_ratio, double uncertainty, char to[ADVICE_TEXT_MAX]);
const char *sizing_queries_text(double per_second, char to[ADVICE_TEXT_MAX]);
void sizing_write_table(FILE *, const struct advice_table *);
/* Writes the lines of a configuration file that choose this policy. */
void sizing_write_policy(FILE *, const char *name);

#endif
