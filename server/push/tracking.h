/* tracking.h - client tracking: remembers which clients have copies of which keys (CLIENT TRACKING).
 *
 * The behaviour is that of redis 7.0. If a client drops a key when it gets an invalidation, it never keeps an
 * old value after a write, a delete, an expiry or an eviction. This is guaranteed by four rules:
 * (1) The key is added to the table before it is read.
 * (2) After that, the store reports every change, under the lock of the shard.
 * (3) The writer's reply waits until the invalidation is in the client's buffer (receipts.h), behind the
 *     reply that contains the value.
 * (4) If a key cannot be added, or an invalidation cannot be sent, because of limits or memory, then
 * "everything is invalid" is sent instead.
 *
 * A key is removed from the table when its invalidation was sent. If the table is full, the oldest keys are
 * removed, and their clients also get invalidations. The limits are tracking-table-max-keys and
 * tracking-table-max-memory. */
#ifndef CORRAL_TRACKING_H
#define CORRAL_TRACKING_H

#include "server/core/command.h"
#include "server/core/exec.h"
#include "server/core/post.h"

struct tracking;
struct tracking_prefix;
struct push;

/* Call this before the workers start. Also installs the hooks in changes.h. Returns NULL if memory is
 * short. */
struct tracking *tracking_new(struct server *server);
void tracking_free(struct tracking **tracking);

/* Begins tracking for the client of `x`. Before this, the caller fills in push->tracking, except the field
 * `on`. */
void tracking_on(struct exec *x, struct push *push);
void tracking_off(struct server *server, struct push *push);
/* Adds a prefix for a client in BCAST mode. Returns false if there are too many. */
bool tracking_add_prefix(struct exec *x, struct push *push, struct slice prefix);
/* Returns prefix number i of a client. */
struct slice tracking_prefix_name(const struct push *push, uint32_t i);
/* Sorts the prefixes by their bytes, because they are shown in this order. */
void tracking_sort_prefixes(struct push *push);

/* Call these two before and after a command of a client that uses tracking, or of a node that asks for such a
 * client (tracking_peers.h). */
void tracking_before(struct exec *x, const struct command *command, const struct request *rq);
/* Returns true for a command whose keys a client may track. */
bool tracking_is_read(const struct command *command, const struct request *rq);
/* Returns true if the keys that the client reads now have to be added to the table. */
bool tracking_wants(const struct exec *x);
/* These three are for a single key, which another node may serve. tracking_note() adds the key and the client
 * to the table. tracking_is_noted() returns true if they are still there. tracking_repeat() sends the client
 * another invalidation. */
void tracking_note(struct exec *x, struct slice name);
bool tracking_is_noted(const struct exec *x, struct slice name);
void tracking_repeat(struct exec *x, struct slice name);
/* Tells the client to drop all its copies. */
void tracking_repeat_all(struct exec *x);
/* Adds a name to a list of struct tracked_request. peer_next_part() reads such a list. */
void tracking_list_add(struct out *list, struct slice name);
/* Returns the list of the keys that scripts of the current request have read. It fails if it gets too long.
 */
struct out *tracking_script_reads(struct push *push);
/* Clears push->tracking.request. */
void tracking_end_request(struct push *push);
void tracking_after(struct exec *x, const struct command *command);

/* Call this after a batch if worker->bcast is not empty. Sends the changed keys to the clients in BCAST
 * mode. */
void tracking_flush(struct worker *worker);

/* ---- changes at other nodes ---- */

/* Call this when a key has changed at another node. The client `but` gets no invalidation. Only a worker may
 * call this, and must then call push_flush(). */
void tracking_heard(struct server *server, struct slice name, post_address but);
/* Like tracking_heard(), for several keys and for clients in BCAST mode. The keys must be sorted by their
 * bytes, and each must begin with a prefix of tracking_wide(). */
void tracking_heard_all(struct server *server, struct slice *names, size_t len, post_address but);
/* Returns the prefixes of the clients in BCAST mode that need the changes of all nodes, as an array in RESP.
 * Returns NULL if memory is short. The version changes when these prefixes change. */
struct blob *tracking_wide(struct tracking *tracking);
uint64_t tracking_wide_version(const struct tracking *tracking);
/* Notes the version that all other nodes have, or 0. With an older one, they do not report all changes. */
void tracking_wide_confirm(struct tracking *tracking, uint64_t version);
bool tracking_wide_is_confirmed(const struct tracking *tracking);
/* A *listener* gets the invalidations of a client of another node, through peer_streams.h. Like a client in
 * BCAST mode, it makes this node keep tracking leases with all others, so that it drops its copies if one of
 * them falls silent. */
void tracking_add_listener(struct server *server);
void tracking_remove_listener(struct server *server);
bool tracking_has_listeners(const struct tracking *tracking);
/* Returns true if at least one client uses tracking or listens, or if there are keys in the table. */
bool tracking_is_used(const struct tracking *tracking);

/* Call this when the limits of the table have changed. Removes keys until the table is within the limits. */
void tracking_look_at_limit(struct server *server);
/* Call this regularly. Frees some of the keys that a flush has removed from the table. */
void tracking_tick(struct server *server);

struct tracking_stats {
    uint64_t clients, keys, items, prefixes, bytes;
};
void tracking_stats(const struct tracking *tracking, struct tracking_stats *out);

#endif
