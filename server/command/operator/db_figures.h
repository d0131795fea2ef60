/* db_figures.h - the figures of each database, and advice if one database harms another.
 *
 * Worker 0 follows the trends. Any thread may ask for figures and advice. */
#ifndef CORRAL_DB_FIGURES_H
#define CORRAL_DB_FIGURES_H

#include "server/store/usage/db_usage.h"

struct server;
struct db_trends;

/* Returns NULL if memory is short. */
struct db_trends *db_trends_new(void);
void db_trends_free(struct db_trends **trends);
void db_trends_tick(struct server *server, instant steady);

struct db_figures {
    unsigned db;
    uint64_t hits, misses, evicted;      /* since the start, or since CONFIG RESETSTAT */
    uint64_t recent_hits, recent_misses; /* in about the last half minute */
    uint64_t bytes;                      /* includes the next two */
    uint64_t kept_bytes, replica_bytes;
    struct db_limits limits;
};

/* Writes the figures of the databases that have limits, or are or were in use, and returns their number. */
unsigned db_figures_get(struct server *server, struct db_figures out[STORE_DATABASES_MAX]);

enum { DB_ADVICE_KINDS = 4, DB_ADVICE_MAX = 256 };
/* Returns false if there is no advice of this kind. */
bool db_advice(struct server *server, unsigned kind, char text[DB_ADVICE_MAX]);

#endif
