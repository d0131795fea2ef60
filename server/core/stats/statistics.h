/* statistics.h - adds the counters of all workers, and counts errors by their code. */
#ifndef CORRAL_STATISTICS_H
#define CORRAL_STATISTICS_H

#include "server/core/state.h"
#include "server/store/usage/db_usage.h"

/* Adds the counters of all workers since the last CONFIG RESETSTAT. Takes no lock for the workers' counters,
 * so the result may be slightly out of date. */
void server_counters(struct server *server, struct counters *out);
/* Gets the statistics of the store. Where it makes sense, they start at the last CONFIG RESETSTAT. */
void server_store_stats(struct server *server, struct store_stats *out);
/* The same for each database. */
void server_db_usage(struct server *server, struct db_usage out[STORE_DATABASES_MAX]);
/* Counts an error reply. `text` begins with the error code. */
void server_count_error(struct server *server, struct slice text);
/* Returns the number of all error replies. */
uint64_t server_errors_total(struct server *server);
/* For CONFIG RESETSTAT: starts the counters and the statistics of the store again from zero. */
void statistics_reset(struct server *server);
/* Adds the counters of all workers since the start of the node. */
void statistics_sum(struct server *server, struct counters *out);

#endif
