/* tracking_peers.h - client tracking for clients of other nodes that read keys of this node.
 *
 * If another node sends a request with PEER_TRACKS, it becomes one of the clients that track the keys
 * (tracking.h). It is represented by the link from which the request came. A node can also register prefixes,
 * for its clients in BCAST mode. It gets the invalidations over the same link. So they arrive after the
 * replies that were sent before them. The node then tells its own clients: remote/copies/tracked.h.
 *
 *   INVALID   1 what: enum invalid_what   8 the client that changed the keys, as its own node
 *             numbers it, or 0
 *             the keys as an array in RESP; no keys with INVALID_ALL
 *   WATCH     the prefixes as an array in RESP; empty: no change
 *             reply: 4 the time in ms for which this node reports all changes without being asked again */
#ifndef CORRAL_TRACKING_PEERS_H
#define CORRAL_TRACKING_PEERS_H

#include "server/core/batch.h"
#include "server/core/exec.h"
#include "server/core/post.h"

struct push;

enum invalid_what { INVALID_READ, INVALID_PREFIXED, INVALID_ALL };

/* From now on, the node that sent this request gets invalidations. Returns false if memory is short; then the
 * request fails. */
bool nodes_listen(struct exec *x);
/* Sends a message with invalidations to a node. If `worker_msg` is NULL, all keys are invalid. */
void nodes_tell(struct push *push, const struct worker_msg *worker_msg);

#endif
