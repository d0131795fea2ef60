/* standby.h - the option standby: synchronous primary-backup replication.
 *
 * Another node, the *standby*, has a replica of this node's keys, and takes over if this node crashes. Unlike
 * in Redis Cluster, a write of a kept key is acknowledged only when the in-sync standby has it, and an
 * outdated replica is never promoted. cluster/REPLICATION.md explains the protocol and its terms. Each node
 * has both roles:
 *
 *   as a holder    feed.c              the connection to one standby, and its unconfirmed messages
 *                  replication.c       chooses standbys, gets them in sync, replaces and fences them
 *                  manifest_send.c     keeps the manifest and the notes consistent with the routes
 *                  async_copy.c        copies the keys that are not kept
 *                  protection_state.c  says whether the kept keys are protected
 *                  transitions.c       checks the states of feeds, fences and replicas
 *   as a standby   replica.c           a thread that applies the feeds of other nodes
 *                  drops.c             applies FLUSHALL and INVALIDATE to the replicas
 *                  drop_scan.c         applies INVALIDATEs for which the store has no room
 *                  promotion.c         promotes a replica when its holder is dead
 *
 * Worker 0 does the holder's work. The standby's work has a thread of its own, because a script may wait for
 * a node whose answer waits for this standby. */
#ifndef CORRAL_STANDBY_H
#define CORRAL_STANDBY_H

#include "cluster/manifest.h"
#include "server/core/hooks.h"
#include "server/core/state.h"

struct handshake;
struct protection;
struct routes;

/* These do nothing if the option standby is off. The first two return false if memory or threads are short.
 * Call standby_init() before the workers exist, and standby_stop() after they have ended. */
bool standby_init(struct server *server);
bool standby_start(struct server *server);
void standby_stop(struct server *server);
void standby_free(struct server *server);

/* ---- workers ---- */

/* Each worker calls the first one before it waits for events, and the second one regularly. standby_turn()
 * returns true if the worker must not sleep. */
bool standby_turn(struct worker *worker);
void standby_tick(struct worker *worker);
/* Returns true if this worker must not end yet, because replies may still wait for it. */
bool standby_is_needed(const struct worker *worker);

/* Another node wants to feed this one. Takes the socket away from the link, which the caller then closes. */
void standby_adopt(struct conn *link, const struct handshake *handshake, struct slice body);

/* ---- the functions of core/hooks.h ---- */

void standby_flushed(struct server *server, int db, bool is_local);
bool standby_has_flushed(struct server *server, unsigned db, unsigned granule, enum transfer_role role);
bool standby_drops(struct server *server, const struct group_drop *drop);
void standby_dropped(struct server *server, const struct group_drop *drop);
bool standby_replicates(const struct server *server, struct slice name);
bool standby_is_silent(struct worker *worker);
void standby_bring(struct worker *worker, const struct key *key);
void standby_retain(struct worker *worker, const struct key *key);
void standby_mark_source_stale(struct server *server, unsigned granule);
void standby_on_no_room(struct server *server);
/* An item of a hidden database has expired. Its shard is locked. */
void standby_on_hidden_expiry(struct server *server, uint8_t db, struct slice name);
void standby_on_missing_note(struct server *server, const struct key *key);
void standby_protection(struct server *server, struct protection *out);
unsigned standby_percent(struct server *server, const struct routes *routes);

bool standby_update_manifest(struct server *server, const struct manifest_news *news);
enum fence_task standby_fence_task(struct server *server);
void standby_fenced(struct server *server);
bool standby_manifest_entry(struct server *server, const struct node_process *dead, unsigned granule,
                            struct manifest_entry *out);
void standby_takes_over(struct server *server, unsigned granule, const struct node_process *dead,
                        enum promotion promotion);

/* The control thread calls these before and after handover_before(). */
void standby_before_routes(struct server *server, const struct routes *next);
void standby_opens(struct server *server, const struct routes *next);
/* For a node that stops: says whether other nodes still rely on it as their standby. */
enum departure standby_departure(struct server *server);

#endif
