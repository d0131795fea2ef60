/* round.h - begins a round: handles the requests behind one that another node has to execute.
 *
 * Without this, a pipeline would wait for the network once for each request. So when the first request for
 * another node has its turn, the rest of its batch is examined, too. Requests for other nodes are sent at
 * once, and those for the same node in one frame, a *bundle*. Requests for this node are executed at once, so
 * they need not be parsed again. All replies wait in the client's queue (remote/ask/queue.h).
 *
 * Rules:
 * 1. Only requests with one key are handled before their turn. The first other request ends the round,
 *    because it could change the meaning of those behind it. So does a request that may wait for an element.
 * 2. Only quick requests are bundled, and none in memcached's binary protocol. If the other node cannot
 *    execute one at once, for example because its key is just moving, it leaves it out, and also those behind
 *    it that have the same key. They are sent again, each at its turn. So once a bundle is sent, no later
 *    request for one of its keys is.
 * 3. This node executes only quick requests that no stage concerns, and only until it has to leave one for
 *    its turn. With standby copies, it executes none, because a reply may then depend on a change that other
 *    nodes must be told first (net/withheld.h). */
#ifndef CORRAL_ROUND_H
#define CORRAL_ROUND_H

#include "server/client/batch.h"

/* Call it in a cluster when `e` is the client's next request, and the client has no queue. If another node
 * has the key, the request may be the first one in the queue afterwards. Returns true if a near copy has
 * answered it instead. `modes` is what stages_modes() has returned. */
bool round_run(struct exec *x, struct entry *e, unsigned modes);

#endif
