/* standby.h - second copies of keys, so that they stay available if their node dies.
 *
 * Each granule has an *heir*: another node that keeps copies of its items. If the holder dies, the heir
 * serves the granule with these copies. A copy may be missing, but it is never older than the last value of
 * which a client knows.
 *
 * Rules:
 * (1) The heir begins a *session* with the holder, which has a random number, and then asks for copies, page
 * by page. The holder marks each item that it copies.
 * (2) Before any client learns that a marked item has changed, the heir deletes its copy (near/voids.h).
 * Whatever changes the item, the store reports it. All replies that depend on the change wait for this.
 * (3) If the heir does not answer in time, the holder ends the session. It gives its items a new lineage, and
 * the replies wait until a majority of the voters knows this lineage (cluster/seats/heirs.c). The copies are
 * then worth nothing, because the voters would not accept the old lineage from the heir.
 * (4) The heir's copies count only with the present lineage of the items. If this node gets a granule, it
 * tells the lineage only after all earlier changes are settled. The heir may have copies from before other
 * nodes served the granule, and these are older than what clients have read there.
 * (5) An heir whose session has ended deletes all copies of this holder, and begins a new session.
 * (6) If a client prolongs the life of a marked item, its copy stays, and the heir gets the new time soon.
 * Until then, the copy ends too early. It never ends too late, so no expired item comes back.
 * (7) The copies are in databases that no client can select. If the heir gets the granule, it moves them to
 * the databases of the clients: at once if a request needs the key, and all others in the background.
 * (8) The heir may have no room for a copy, although its item has a mark now. It reports how many it lacks,
 * and asks for all items again from time to time.
 *
 * These are the bodies of the calls (protocol/peer.h). Numbers are little-endian, and the number in front of
 * each field is its length in bytes:
 *
 *   COPY   8 session   8 cursor   1 what: bits of enum copy_what
 *          with COPY_NAMED, for each item: 1 database   2 length   name
 *          with COPY_CLOCK: 8 the time by the heir's clock of items
 *                           8 copies for which the heir had no room; older versions leave this out
 *          answer: 8 next cursor, 0 at the end   for each item: a parcel (handover/parcel.h)
 *   VOID   8 session   changes in the form of near/voids.h
 *          answer: nothing; the copies do not exist any more */
#ifndef CORRAL_STANDBY_H
#define CORRAL_STANDBY_H

#include "protocol/peer.h"
#include "server/client/exec.h"
#include "server/groups/groups.h"

struct holder;
struct node_id;
struct protection;
struct routes;

/* Call the first one before the workers start, and the second one after they have ended. It does nothing if
 * the option standby is off. Returns false if memory is short. */
bool standby_init(struct server *server);
void standby_free(struct server *server);

/* Call these in each turn of each worker, and regularly. standby_turn() returns true if it has more to do. */
bool standby_turn(struct worker *worker);
void standby_tick(struct worker *worker);

/* Call the first one before a database or a group of keys is dropped, and one of the others afterwards.
 * `drop` is NULL if nothing was dropped after all. */
void standby_before_drop(struct server *server);
void standby_flushed(struct server *server, int db);
void standby_dropped(struct server *server, const struct group_drop *drop);

/* This node has got the key's granule as its heir. Moves the copy of this key to where clients find it. */
void standby_bring(struct worker *worker, const struct key *key);

void standby_protection(struct server *server, struct protection *out);

/* ---- for the control thread, see cluster/seats/heirs.c ---- */

/* Call it after new routes were published. */
void standby_after(struct server *server, const struct routes *before, const struct routes *now);
uint64_t standby_session(struct server *server, const struct holder *holder);
bool standby_has_heir(struct server *server, const struct node_id *heir, uint64_t session);
void standby_heir_knows(struct server *server, const struct node_id *heir, const bool *granules);
void standby_known(struct server *server, const struct holder *holder);
void standby_inherits(struct server *server, unsigned granule, const struct holder *holder);
/* Returns true if some heirs have not answered. The control thread then gives all items a new lineage, and
 * calls standby_struck() when a majority of the voters knows it. */
bool standby_must_strike(struct server *server);
void standby_struck(struct server *server);
/* Returns how many keys of this node have a copy, in percent. Granules that no node serves lower the
 * result. */
unsigned standby_percent(struct server *server, const struct routes *routes);

#endif
