/* server_check.h - compares the simulation of a recording with what the server has reported: its misses, its
 * keys and their sizes. */
#ifndef CORRAL_BENCH_SIM_SERVER_CHECK_H
#define CORRAL_BENCH_SIM_SERVER_CHECK_H

#include "bench/sim/report.h"

enum { OBJECTION_MAX = 320 };

bool has_counted_misses(const struct sim_trace *);
double counted_misses(const struct sim_trace *);
/* Returns the room that the items of the server would need in Corral, or 0 if this is unknown. */
double server_room(const struct sim_trace *, const struct evict_type *);

/* Returns true if the simulation cannot be trusted, and writes sentences that say why. */
bool server_objects(const struct sim_report *, char why[OBJECTION_MAX]);
/* Returns false if the trace cannot show that this cache serves the traffic as well as the server does. */
bool server_can_become(const struct sim_report *, const struct cell *);
/* Writes the figures of both. */
void server_write_comparison(FILE *, const struct sim_report *);

#endif
