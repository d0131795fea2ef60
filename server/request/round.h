/* round.h - begins a round: handles the requests behind one that another node has to execute.
 *
 * Without this, a pipeline would wait for the network once for each request. So when the first request for
 * another node has its turn, the rest of its batch is examined, too. Requests for other nodes are sent at
 * once, and those for the same node in one frame, a *bundle*. Requests for this node are executed at once, so
 * they need not be parsed again. All replies wait in the client's queue (remote/ask/queue.h).
 *
 * Rules:
 * 1. Only requests with one key are handled before their turn. The first other request ends the round,
 *    because it could change the meaning of those behind it. So does a request that may wait for an element,
 *    and one for which the rights of the user are not obvious (permit_at_once()).
 * 2. Requests for the same key keep their order, although the other node may not execute one of them at once,
 *    for example because the key is just moving. That node then leaves out the later ones, too, and they are
 *    sent again, each at its turn. It can do this within a bundle, and for requests that are sent by
 *    themselves (inbound/pipeline_order.h). In all other cases, the later request ends the round: if the
 * earlier one is in a bundle that was sent already, if the node is of an older version, or if the key has
 * moved in between. Only quick requests are bundled, and none in memcached's binary protocol.
 * 3. This node executes only quick requests that no stage concerns, and only until it has to leave one for
 *    its turn. With standby copies, it executes none, because a reply may then depend on a change that other
 *    nodes must be told first (net/withheld.h).
 * 4. A push to a list, stream or sorted set is executed after the client's earlier writes, because a worker
 *    that gets the id of a job expects its data to exist. If these writes are in the bundle of the push, the
 *    other node keeps this order. Otherwise the push is *deferred*, and so are later requests for its key.
 *    The round goes on with other keys. At the turn of the first deferred request, those that need not wait
 *    any longer leave in one bundle for each node. A push does not wait for pushes to other keys, or for the
 *    trims and TTLs of these keys, because a fan-out would then take a round trip for each key. PUBLISH has
 *    no key, so by rule 1 it waits for all earlier writes. */
#ifndef CORRAL_ROUND_H
#define CORRAL_ROUND_H

#include "server/core/batch.h"

/* Call it in a cluster when `e` is the client's next request, and the client has no queue. If another node
 * has the key, the request may be the first one in the queue afterwards. Returns true if a near copy has
 * answered it instead. `modes` is what stages_modes() has returned. */
bool round_run(struct exec *x, struct entry *e, unsigned modes);
/* Call it when the first request of the client's queue was deferred. If `e` is that request, it is under way
 * afterwards, or has left the queue. */
void round_resume(struct exec *x, struct entry *e);

#endif
