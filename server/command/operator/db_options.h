/* db_options.h - checks and applies db-reserved-memory, db-maxmemory and db-keep-memory.
 *
 * These options depend on maxmemory and maxmemory-policy, so call the functions for changes of those, too.
 * The caller holds options_lock. */
#ifndef CORRAL_DB_OPTIONS_H
#define CORRAL_DB_OPTIONS_H

#include "server/core/state.h"

/* Both return NULL, or the reason why the options are refused. The first one changes nothing. */
const char *db_options_check(const struct server *server);
const char *db_options_apply(struct server *server);
/* Returns how many databases have a reservation or a db-maxmemory. */
unsigned db_options_shares(const struct options *o);
/* Returns a number that is the same for nodes with the same options, and 0 if none is set. */
uint32_t db_options_digest(const struct options *o);

#endif
