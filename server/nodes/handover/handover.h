/* handover.h - moves the items of a granule from its previous node to the one that serves it now.
 *
 * This is slot migration in Redis Cluster. There, the old node pushes the keys, and gives up the slot at the
 * end. Here, the new node serves at once, and pulls the keys afterwards.
 *
 * The granule itself moves first (holders/holders.h). As soon as the routes say HERE, only this node serves
 * it, and the previous node forwards requests to this one. Then the items follow: an item moves at once when
 * a request needs it, and all others move in the background, beginning with the kept and the used ones.
 *
 * Rules:
 * 1. If the key of a request is not here, the request waits until the key is settled (pulls.h). So no item is
 *    missed, and an arriving item never overwrites what was written or deleted here.
 * 2. Each TAKE is a move (move.h). If this node has no room for an unevictable item, the item stays at the
 *    previous node, its granule stays open, and requests for its key get an error.
 * 3. If the previous node fails, its keys are misses.
 * 4. If a node still has items of a granule that it does not serve any more, and no other node asks for them,
 *    it drops them. This happens at the latest before it serves the granule again.
 *
 * These are the bodies of the calls (protocol/peer.h). Numbers are little-endian, and the number in front of
 * each field is its length in bytes:
 *   TAKE   2 keys   each: 1 database   2 length of the key   key
 *          answer, for each key: as in move.h
 *   BATCH  8 cursor   1 enum pass   2 maximum number of keys   [8 boots   128 a bit for each granule]
 *          answer: 8 next cursor, 0 at the end   2 keys   each as above
 *
 * Only a source with standby gets the part in brackets. It refuses the BATCH if these are not its boots, or
 * if it does not know yet that the asking node has these granules. */
#ifndef CORRAL_HANDOVER_H
#define CORRAL_HANDOVER_H

#include "protocol/peer.h"
#include "server/base/gate.h"
#include "server/core/exec.h"
#include "server/core/hooks.h"
#include "server/nodes/control/routes.h"

struct cluster_kept;
struct handover;
struct command;

/* Call the first one before the workers start, and the second one after they have ended. The first one
 * returns false if memory is short. */
bool handover_init(struct server *server);
void handover_free(struct server *server);
/* Adds what the option standby needs. Returns false if memory is short. */
bool handover_init_standby(struct server *server);

/* ---- workers ---- */

/* Call it before a request with keys of this node is executed, within a batch that uses routes. Returns
 * false if some key has not arrived yet; the request then waits, or was refused. */
bool handover_ready(struct exec *x, const struct command *command, const struct request *rq);
/* Where a key is, from the best case to the worst one. */
enum handover_key {
    HANDOVER_HERE,  /* or it has no item, or another node serves it */
    HANDOVER_COMES, /* after its last key, the request must call handover_park() and return without a reply */
    HANDOVER_UNREACHABLE, /* see handover_limit_write() */
    HANDOVER_LATE,        /* the request has timed out waiting for an unevictable item */
    HANDOVER_NO_ROOM      /* the item stays at the previous node */
};
/* Like handover_ready(), but for one key. Set `reads` for a plain read, such as GET. If it has waited in
 * vain, it misses the key, which may still arrive. An unevictable key is HANDOVER_LATE instead. */
enum handover_key handover_look_for(struct exec *x, struct slice name, bool reads);
/* Call it for a write that must wait for its key, but not for long if the donor is silent. Returns
 * HANDOVER_UNREACHABLE after cluster-hold-ms. After a long outage, it gives up the old value instead. */
enum handover_key handover_limit_write(struct exec *x, struct slice name);
void handover_park(struct exec *x, span most);
/* Returns false if the key may have to come from a node that is suspected, or that cannot be reached. */
bool handover_source_works(struct worker *worker, struct slice name);
/* Returns true if this node has got the key from the source of its granule, or has stopped waiting for it. */
bool handover_has_had(struct worker *worker, const struct key *key);

/* Call it before a database of the store is flushed, or CHANGES_ALL_DATABASES. No more of its items are then
 * accepted from previous nodes, because they would appear again after the flush. */
void handover_flush(struct server *server, int db);
/* Returns true if this node may have items of granules that it does not serve. Any thread may call it. */
bool handover_has_leftovers(const struct server *server);
/* The same for items that no node is going to pull. They remain after a fault, until they are swept. */
bool handover_has_outdated(const struct server *server);
/* Continues the background work. Call it regularly. */
void handover_tick(struct worker *worker);

/* Called before the first routes: there are items from a save-file. `items_id` has a number for each granule
 * that identifies them (see cluster_state), or 0 if they must be dropped. */
void handover_recall(struct server *server, const uint32_t *items_id, unsigned granules);
/* Called after control_stop(). The save-file lacks the granules that this node has lost but not swept yet.
 * Their kept items are set aside, as in a sweep. */
void handover_set_unsaved_aside(struct server *server, const struct cluster_kept *saved);

/* ---- for the control thread, around routes_publish() ---- */

/* Finds granules that return to this node while it still has old items of them. They are closed in `next`
 * until these items are dropped. */
void handover_before(struct server *server, const struct routes *before, struct routes *next);
/* Remembers which granules have moved away, and wakes the clients that wait for keys of these granules. */
void handover_after(struct server *server, const struct routes *before, const struct routes *now);
/* Drops some old items of granules that have returned. With `all`, also those of granules that other nodes
 * serve; set it if no other node still pulls items from here. Call it only while all workers use the
 * latest routes. */
enum sweep_result handover_sweep(struct server *server, struct store_local *local, bool all);
/* Marks the granule's leftovers in this database for the sweep. The granule stays closed until then. */
void handover_flush_leftovers(struct server *server, unsigned db, unsigned granule);
/* Removes the granules that still have old items, because their next holder would pull those items.
 * Returns false if none is left. */
bool handover_lets_go(const struct server *server, bool *granules);
/* Returns true if the granule has returned, and its old items in this database have not been dropped yet. */
bool handover_has_old_items(const struct server *server, unsigned db, unsigned granule);

#endif
