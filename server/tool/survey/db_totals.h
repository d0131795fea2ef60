/* db_totals.h - the figures of each database for `corral status`, added up over the nodes. */
#ifndef CORRAL_TOOL_DB_TOTALS_H
#define CORRAL_TOOL_DB_TOTALS_H

#include "server/tool/node.h"

enum { DB_TOTALS_MAX = 256 };

/* See command/operator/db_figures.h. */
struct db_totals {
    unsigned db;
    double hits, misses, recent_hits, recent_misses, evicted;
    double bytes, kept_bytes;
    double reserved_memory, maxmemory, keep_memory;
};

/* Reads the result of node_texts_ask(), which may be NULL. Returns the number of databases that are in use.
 */
unsigned db_totals_read(const redisReply *nodes, struct db_totals out[DB_TOTALS_MAX]);
/* Prints a table, unless there is only one database without limits. Warns if the nodes have different limits.
 */
void db_totals_print(const redisReply *nodes);

#endif
