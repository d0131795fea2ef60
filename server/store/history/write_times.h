/* write_times.h - remembers when keys were written, so that a late delete can spare what is newer.
 *
 * Only the store of a cluster does this. A timestamp in every item would cost too much memory, so there are
 * two kinds of records:
 *
 * 1. An item that may be a lock contains the time at which its key was created. This is a small item that a
 *    script or a command like SET NX has created. It keeps this time through all changes and moves, in
 *    replicas, and in save-files.
 * 2. A small table has the keys that were last created or replaced. If it has forgotten a key, a late delete
 *    removes the newer value, which only costs a miss. */
#ifndef CORRAL_WRITE_TIMES_H
#define CORRAL_WRITE_TIMES_H

#include "server/store/store.h"

/* While this is on, all new keys of this worker may be locks, as with store_value.may_be_lock. */
void store_expect_locks(struct store_local *local, bool on);
/* Returns when the key was created if its item may be a lock. Otherwise, ms is 0. */
instant store_edit_created(struct store_edit *edit);
/* The same for the item that a scan has passed to its callback, but not for a copy of that struct. */
instant scan_created(const struct scan_item *item);
/* Returns when the key was last created or replaced. ms 0: this is unknown. */
instant store_edit_replaced(const struct store_edit *edit);

/* ---- for the store ---- */

struct found;
struct item_plan;

/* Returns NULL if memory is short. */
struct write_times *write_times_new(void);
void write_times_free(struct write_times *times);
/* Call these before and after a value is stored. `f` is the old item. */
void write_times_plan(const struct store_edit *e, const struct store_value *v, const struct found *f,
                      struct item_plan *plan);
void write_times_note(const struct store_edit *e, const struct store_value *v, bool existed);

#endif
