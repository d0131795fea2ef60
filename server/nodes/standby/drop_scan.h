/* drop_scan.h - applies any number of INVALIDATEs to a replica, by one scan over its items.
 *
 * It works like SCAN followed by DEL, for many prefixes and tags at once. The store notes a drop of a group
 * in constant time, but has room for only some thousand entries (groups/groups.h). A scan needs no such room,
 * so no replica has to be deleted for lack of it. */
#ifndef CORRAL_DROP_SCAN_H
#define CORRAL_DROP_SCAN_H

#include "server/core/state.h"
#include "server/groups/groups.h"

struct drop_scan;

/* `owner` is that of the replica's hidden databases. Returns NULL if memory is short. */
struct drop_scan *drop_scan_new(struct server *server, unsigned owner);
void drop_scan_free(struct drop_scan **scan);

/* Call it before the first step. Returns false if memory is short. */
bool drop_scan_add(struct drop_scan *scan, const struct group_drop *drop);
/* Deletes the items of these groups in the next part of the store. Returns false when all are deleted.
 * No other thread may write to the replica until then. */
bool drop_scan_step(struct drop_scan *scan, struct store_local *local);

#endif
