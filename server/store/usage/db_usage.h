/* db_usage.h - how much memory each database uses and may use, and how many of its items were evicted.
 *
 * The store has its own numbers for databases, because SWAPDB exchanges them, and because replicas are in
 * hidden ones. The *owner* of a database is the number that clients select. Figures and limits belong to
 * owners. */
#ifndef CORRAL_STORE_DB_USAGE_H
#define CORRAL_STORE_DB_USAGE_H

#include "server/store/store.h"

/* In bytes. 0: not set. */
struct db_limits {
    uint64_t reserved, max; /* for the items that are not kept, see eviction/shares.h */
    uint64_t kept_max;      /* like keep-memory, but without replicas */
};

struct db_usage {
    uint64_t items, bytes;                 /* of all items, including replicas */
    uint64_t kept_bytes;                   /* without replicas */
    uint64_t replica_items, replica_bytes; /* of the items in hidden databases */
    uint64_t evicted;
    struct db_limits limits;
    instant kept_full; /* when a write last found no room in kept_max, or 0 if none has since it was set */
};

/* At first, each database has the owner with the same number. Unless `db` is hidden, the caller must have no
 * open edit. */
void store_set_owner(struct store *store, unsigned db, unsigned owner);
uint8_t store_owner_of(const struct store *store, unsigned db);
/* Sets the limits of each owner. `memory` is maxmemory. Only one thread at a time may call this, and it must
 * call it again after a change to a policy for which shares_suit() is true. Returns false if there is not
 * enough memory. */
bool store_set_db_limits(struct store *store, const struct db_limits limits[STORE_DATABASES_MAX],
                         uint64_t memory);
/* Writes the figures of each owner. */
void store_db_usage(struct store *store, struct db_usage out[STORE_DATABASES_MAX]);

#endif
