/* retention.h - retains the kept items that this node has sent away, until the recipient confirms them.
 *
 * Redis's MIGRATE also deletes a key only after the target has acknowledged it. Here, the recipient confirms
 * only when its standby has the item too, and no client sees the item at this node meanwhile. If the
 * recipient crashes earlier, the retained item is the only copy left (cluster/REPLICATION.md).
 *
 * Rules:
 * 1. A retained item is in a hidden database, and has a NOTE_RETAINED. The note may also stand for a missing
 *    key.
 * 2. This node's standby keeps its copy as long as the item is retained. A new standby gets a copy, too,
 *    unless the item comes from a replica.
 * 3. Before a key arrives here again, its retained item is dropped.
 *
 * Call these functions inside the gate. Those up to retention_drop() also need the lock of the key. */
#ifndef CORRAL_RETENTION_H
#define CORRAL_RETENTION_H

#include "protocol/peer.h"
#include "server/nodes/handover/wire_item.h"
#include "server/nodes/locations/move_notes.h"

struct retention;
struct journal_reader;

/* Returns NULL if memory is short. */
struct retention *retention_new(void);
void retention_free(struct retention **retention);

/* Returns the lock of a key. It is taken before the locks of shards, and after that of a pull. */
pthread_mutex_t *retention_lock(const struct server *server, const struct key *key);

/* Returns true if the key was retained for a move of this kind. */
bool retention_has(struct server *server, const struct key *key, enum peer_kind kind);
/* Returns the key under which the store has its retained item. */
struct key retention_key(const struct server *server, const struct key *key);

/* Turns the item of an open edit into a retained item, and ends the edit. There may be no item. */
void retention_take(struct server *server, struct store_edit *edit, enum peer_kind kind);
/* Retains an item that comes from a replica. `wire_item` is NULL if there is none. */
void retention_put(struct server *server, struct store_local *local, const struct key *key,
                   const struct wire_item *wire_item, enum peer_kind kind);
/* Notes that the item is in the answer to this move. */
void retention_ships(struct server *server, const struct key *key, uint64_t process, uint64_t move);
/* Lets clients see the item again, because it has not arrived. */
void retention_restore(struct server *server, struct store_local *local, const struct key *key);
/* Drops the item, if there is one. For a guest, this also removes its note. */
void retention_drop(struct server *server, struct store_local *local, const struct key *key);

/* The same without the lock, for a key that is about to arrive. */
void retention_make_way(struct server *server, struct store_local *local, const struct key *key);
/* This process has finished all moves below `floor`, but those up to `last_uncertain` may have failed. Drops
 * the items of the others, and lets the worker's answer wait until that is committed. */
void retention_confirm(struct worker *w, uint64_t process, uint64_t floor, uint64_t last_uncertain);

/* Sends this node's own retained items to a new standby, because the full sync leaves them out. The gate must
 * be closed. Returns false if memory is short. */
bool retention_record_all(struct server *server, struct store_local *local,
                          struct journal_reader *standby_node);
/* Returns true if some retained item comes from a dead node's replica. Such items are not replicated. */
bool retention_has_taken_over(struct server *server);

/* Calls retention_drop() for the items whose NOTE_RETAINED `wanted` selects. Takes their locks itself. */
void retention_drop_some(struct server *server, struct store_local *local, notes_filter *wanted, void *arg);
/* The same for the keys whose NOTE_AWAY it selects. They no longer count as away. */
void retention_forget_stays(struct server *server, struct store_local *local, notes_filter *wanted,
                            void *arg);

#endif
