/* db_map.h - maps that say in which parts of a shard's index each database has items.
 *
 * All databases share one index. A scan of one database uses its map to skip the buckets that only
 * contain items of others. The map has one bit for each stretch of the scan order (index.h). It has about
 * as many bits as there are buckets.
 *
 * Rules:
 * (1) If a bucket contains an item of the database, a bit is set in the stretch of this bucket.
 * (2) A bit may also be set if there is no such item any more. A scan that finds nothing there clears the
 *     bit.
 * (3) If a database has no bits, its items may be in any bucket. This is so for the database with most of
 *     the items, because it has items in every bucket anyway. It also happens when there was not enough
 *     memory.
 *
 * A shard whose items are all in database 0 has no maps and needs no memory for them. */
#ifndef CORRAL_DB_MAP_H
#define CORRAL_DB_MAP_H

#include "server/store/index.h"

struct shard;

struct db_map {
    uint64_t *bits;
    uint32_t set;    /* number of set bits */
    uint32_t tidied; /* db_maps_maintain() continues here to look for bits that are set without an item */
    uint8_t depth;   /* the map has 2^depth bits */
};
enum { DB_MAPS_NO_MAIN = STORE_DATABASES_MAX };
struct db_maps {
    uint16_t main; /* the database without bits, because it had most of the items. Or DB_MAPS_NO_MAIN */
    struct db_map of[STORE_DATABASES_MAX];
};

/* Call this after a new item was counted and added to the index. */
void db_maps_add(struct shard *s, uint8_t db, uint64_t hash);
/* Returns true if db_maps_add() must be called for items of this database. */
static inline bool db_maps_want(const struct db_maps *maps, uint8_t db)
{
    return __builtin_expect(maps != NULL, 0) ? maps->main != db : db != 0;
}
void db_maps_forget(struct shard *s);
/* Call this after a bucket was split in two. */
void db_maps_split(struct shard *s, uint32_t one, uint32_t other);
/* Moves *position forward to the next place that may contain an item of the database. Returns false if
 * there is none up to the end. */
bool db_maps_next(const struct shard *s, uint8_t db, uint32_t *position);
/* Notes that the database has no items in this bucket. */
void db_maps_none(struct shard *s, uint8_t db, const struct stretch *bucket);
/* Creates maps for databases that need one, and clears some bits that are set without an item. Returns
 * true if there is more to do. */
bool db_maps_maintain(struct shard *s);
void db_maps_check(struct shard *s);

#endif
