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
 *             reply: 4 the time in ms for which this node reports all changes without being asked again
 *             4 the redirect lease in ms, if the other node sends CONFIRM
 *   CONFIRM   no body. Its epoch says how many INVALID frames of this link have reached the clients
 *   RELAYED   no body, and no answer. It is sent once on a link. Its epoch is a first lease in ms
 *   DELIVERED no body. The empty answer leaves when all receipts that were open are confirmed
 *
 * A writer's reply waits for the CONFIRM, but only while the other node has a *tracking lease*. That lasts
 * for RECEIPTS_WAIT_MS after each WATCH or CONFIRM. The other node counts from the moment at which it sent a
 * WATCH that was answered, so its lease ends first. From then on, its clients drop their copies before they
 * get another reply. Nodes of 0.4.0 send no CONFIRM, and get no lease.
 *
 * An invalidation for a listener (tracking.h) takes two hops: to the reader's node, and from there over a
 * stream. So listeners also need a *redirect lease* from each node. It ends before any writer stops waiting
 * for an invalidation that this node may have to pass on: with the node's own tracking leases, with the one
 * under which an unconfirmed invalidation came or a link was lost, and when the stream would be given up.
 * tests/system/forms/redirect_model.py searches these rules.
 *
 * An invalidation also takes two hops if this node has relayed the read. So after RELAYED,
 * all clients of the other node need its redirect lease. */
#ifndef CORRAL_TRACKING_PEERS_H
#define CORRAL_TRACKING_PEERS_H

#include "server/core/batch.h"
#include "server/core/exec.h"
#include "server/core/post.h"

struct push;
struct receipt;

enum invalid_what { INVALID_READ, INVALID_PREFIXED, INVALID_ALL };

/* From now on, the node that sent this request gets invalidations. Returns false if memory is short; then the
 * request fails. */
bool nodes_listen(struct exec *x);
/* Sends a message with invalidations to a node. If `worker_msg` is NULL, all keys are invalid. */
void nodes_tell(struct push *push, const struct worker_msg *worker_msg);
/* This node has passed a read of the link's node on to a third one. */
void nodes_note_relayed(struct worker *worker, struct push *push);
/* Handles a CONFIRM. */
void nodes_confirm(struct worker *worker, struct session *link, uint64_t frames);
/* A message finds no session with this id. If that was a link, its node may not know yet that it has ended,
 * so the writer waits for the rest of the lease. */
void nodes_await_closed(struct worker *worker, uint64_t id);
/* Opens a receipt for messages that another node still delivers. It ends by itself after the time of a lease.
 * Returns NULL if memory is short. The caller gets no pin, and must hold no lock of a shard. */
struct receipt *nodes_open_receipt(struct worker *worker);
void nodes_close_receipt(struct worker *worker, uint64_t number);
/* The worker ends. */
void nodes_forget_all(struct worker *worker);
/* Returns true if no other node can have acknowledged a write without this node's CONFIRM. */
bool tracking_leases_last(const struct server *server);
/* The same for the third nodes of RELAYED. */
bool relayed_leases_last(const struct server *server);
/* Returns true if no node can have acknowledged a write before its redirected invalidation has come here. */
bool redirect_leases_last(const struct server *server);

#endif
