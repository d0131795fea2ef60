/* round.h - begins a round: handles the requests behind one that another node has to execute.
 *
 * Without this, a pipeline would wait for the network once for each request. So when the first request for
 * another node has its turn, those behind it are examined, too. Requests for other nodes are sent at once,
 * and quick ones for the same node in one frame, a *bundle*. Requests for this node are executed at once, so
 * they need not be parsed again. All replies wait in the client's queue (remote/ask/queue.h).
 *
 * Rules:
 * 1. A round takes requests with one key; MGET, DEL and their relatives, of which each node gets one part;
 *    plain transactions whose keys one node has (round_several.c); and those of rule 9. The first other
 *    request ends the round, because it could change the meaning of those behind it. So does a request that
 *    may wait for an element, and one that the user has no right to. A script with one key may push, so it
 *    shares no round with transactions or requests with parts.
 *    With CLIENT TRACKING, a round takes only commands with one key, each in a frame of its own.
 * 2. Requests for the same key keep their order, although the other node may not execute one of them at once,
 *    for example because the key is just moving. That node then leaves out the later ones, too
 *    (inbound/round_order.h), and they are sent again at the turn of the first one (round_turn.c). If the key
 *    has moved in between, the later request ends the round.
 * 3. This node executes only quick requests with one key that no stage concerns, and only until it has to
 *    leave a key for its turn. With standby copies, it executes none, because a reply may then depend on a
 *    change that other nodes must be told first (net/withheld.h).
 * 4. A push to a list, stream or sorted set is executed after the client's earlier writes, because a worker
 *    that gets the id of a job expects its data to exist. If these writes go to the node of the push, that
 *    node keeps this order. Otherwise the push is *deferred*, and so are later requests for its key.
 *    The round goes on with other keys. At the turn of the first deferred request, those that need not wait
 *    any longer leave together. A push does not wait for pushes to other keys, or for the removals and TTLs
 *    of these keys, because a fan-out would then take a round trip for each key. PUBLISH has no key, so by
 *    rule 1 it waits for all earlier writes.
 * 5. A round has at most BATCH_EXTENDED requests and ROUND_KEYS keys, and takes about 1 MB of input
 *    (net/window.h). Each node stops after ROUND_REPLY_BYTES of replies. If the clients use much memory
 *    (overload_is_far()), a round ends with its batch.
 * 6. A node whose link is not working only gets requests with one key from among the first
 *    BATCH of a round. It keeps their order within a bundle, and among those that are sent by themselves
 *    (inbound/pipeline_order.h).
 * 7. A write of one key may release a lock, so it ends a round in which a transaction or a request with
 *    several keys writes. Pushes (rule 4), trims, and further writes of the round's keys do not.
 * 8. No client may notice that the nodes work in parallel. So a round goes to only one node, which keeps its
 *    order, unless its keys are locked, or it only reads and is validated afterwards (round_span.c).
 *    Rules 4 and 7 matter if a node fails meanwhile, and in the two cases in which a round reaches all nodes
 *    without locks: a key has an origin, or a node is of 0.4.0.
 * 9. A round that goes to one node also takes the *whole* requests for it (round_whole.c): SINTER, LMOVE and
 *    the like, and scripts with several or undeclared keys. If that node has to fetch a key, it leaves the
 *    rest out. So after this, a round takes one whole request, and each further round up to twice as many.
 */
#ifndef CORRAL_ROUND_H
#define CORRAL_ROUND_H

#include "server/core/batch.h"

/* Call it in a cluster when `e` is the client's next request, and the client has no queue. If another node
 * has a key, the request may be the first one in the queue afterwards. Returns true if it needs no stages,
 * because it has its reply or waits. `modes` is what stages_modes() has returned. */
bool round_run(struct exec *x, struct entry *e, unsigned modes);
/* The same if the client has a queue. */
bool round_continue(struct exec *x, struct entry *e);

#endif
