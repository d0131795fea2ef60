/* flushes.h - remembers which databases a node has flushed while it transferred a granule.
 *
 * The marks work like tombstones, but each covers a whole database of a granule. A recipient pulls no more
 * items of a flushed database, because its donor may not have executed the flush. Its standby must not pull
 * them either after a failover, so the manifest lists these databases. The items of the other databases stay
 * protected. A donor that takes a granule back uses the same marks for the flushes that it has missed. */
#ifndef CORRAL_FLUSHES_H
#define CORRAL_FLUSHES_H

#include "cluster/placement.h"
#include "server/store/store.h"

enum { FLUSHES_ROW_BYTES = GRANULES_MAX / 8 };

struct flushes {
    uint8_t rows[STORE_DATABASES_MAX][FLUSHES_ROW_BYTES]; /* a bit for each database and granule */
    uint8_t any[FLUSHES_ROW_BYTES];                       /* the union of all rows */
};

static inline bool flushes_have(const struct flushes *f, unsigned db, unsigned granule)
{
    return f->rows[db][granule / 8] >> granule % 8 & 1;
}

static inline bool flushes_have_any(const struct flushes *f, unsigned granule)
{
    return f->any[granule / 8] >> granule % 8 & 1;
}

void flushes_add(struct flushes *flushes, unsigned db, unsigned granule);
void flushes_forget(struct flushes *flushes, unsigned granule);

#endif
