/* inbound.h - executes the requests that other nodes forward to this one over their data links.
 *
 * A connection to the cluster-link-port (DIALECT_PEER) carries frames. After the other node has proven its
 * identity, each REQUEST is executed as if its client were connected to this node, with the protocol,
 * protocol version and database that the frame names. The reply is sent back in an ANSWER. Several frames are
 * prefetched and executed as one batch, like the requests of a client.
 *
 * Frames are independent of each other: if one has to wait, those behind it must continue. So each frame is
 * executed in the session of a *remote request*. This is a connection without a socket, and each link always
 * has one ready. If the request has to wait, it keeps this session and a copy of its frame, and the link gets
 * a new session for the next frames. Later, the request is woken and executed again like any waiting
 * connection, and its answer is sent over the link. The misses that are remembered for plain clients
 * (herd/protect.h) move to the session that executes the next frame.
 *
 * Rules:
 * 1. Until the other node has proven its identity, a link gets at most PEER_GREETING_MAX bytes of memory,
 *    plus what TLS needs for its handshake, and at most two seconds. If there are more than
 *    cluster-strangers-max such links, the oldest ones are closed. Others are never refused.
 * 2. A remote request ends with its link, at the latest. At most cluster-guests-max requests wait for each
 *    link.
 * 3. Each REQUEST gets exactly one answer, unless the link ends or the asking node drops the request.
 * 4. If this node does not serve the key of a frame, the frame is forwarded (ask/forward.h) or answered
 *    with NOT_MINE. It is never executed here.
 * 5. The requests of a client for one key are executed in their order, also if some of them are refused and
 *    sent again (round_order.h). */
#ifndef CORRAL_INBOUND_H
#define CORRAL_INBOUND_H

#include "server/core/batch.h"

struct conn;
struct worker;

/* Returns the state of this module for one worker, or NULL if memory is short. Release it with free(). */
struct inbound_state *inbound_state_new(void);

/* In a cluster, call it at the end of each turn of the worker's event loop. Closes the oldest links
 * without a proven identity if there are too many, and ends links whose key was removed. */
void inbound_turn(struct worker *worker);
/* Returns true if the worker must not sleep, because inbound_turn() is unpacking values for reads. */
bool inbound_has_work(const struct worker *worker);

/* ---- for connections, which call these through core/hooks.h ---- */

/* Begins with an incoming link. Returns false if memory is short. */
bool inbound_open(struct conn *link);
/* Called when the link closes. Closes its waiting requests, too. */
void inbound_close(struct conn *link);
/* Returns true if no request of this link is waiting. */
bool inbound_is_idle(const struct conn *link);
/* Does for connections of DIALECT_PEER what dispatch() does for clients. */
enum dispatch_status inbound_dispatch(struct worker *w, struct dispatch_input *in);
/* For tests: aborts if the states of the link and its requests contradict each other. Also calls
 * conn_check() for the requests. */
void inbound_check(const struct conn *link);
/* Calls `visit` for each waiting request of a link. `visit` must not close any of them. */
void inbound_each(struct conn *link, void (*visit)(struct conn *request));

/* Continues a remote request that was woken. Returns false if it has been answered and should be closed. */
bool inbound_request_resume(struct conn *request);
/* Called when a remote request closes, for any reason. If it has no answer yet, for example because
 * maxmemory-clients has closed it, the asking node learns that its outcome is unknown. */
void inbound_request_leave(struct conn *request);
/* Tells the asking node that the request has to wait for `ms`. */
void inbound_request_waits(struct conn *request, uint32_t ms);
/* Call this when the request x->asked has waited at the gate. Returns true if the other node has given up
 * meanwhile. The request must then not be executed, and needs no reply. */
bool inbound_has_become_late(struct exec *x);

#endif
