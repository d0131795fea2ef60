/* db_usage.h - how much memory each database uses, and how many of its items were evicted.
 *
 * The store has its own numbers for databases, because SWAPDB exchanges them, and because replicas are in
 * hidden ones. The *owner* of a database is the number that clients select. Figures and limits belong to
 * owners. */
#ifndef CORRAL_STORE_DB_USAGE_H
#define CORRAL_STORE_DB_USAGE_H

#include "server/store/store.h"

struct db_usage {
    uint64_t items, bytes;  /* of all items, including replicas */
    uint64_t kept_bytes;    /* without replicas */
    uint64_t replica_bytes; /* of the items in hidden databases */
    uint64_t evicted;
};

/* At first, each database has the owner with the same number. */
void store_set_owner(struct store *store, unsigned db, unsigned owner);
/* Writes the figures of each owner. */
void store_db_usage(struct store *store, struct db_usage out[STORE_DATABASES_MAX]);

#endif
