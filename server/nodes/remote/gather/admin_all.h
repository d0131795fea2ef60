/* admin_all.h - CLIENT LIST, KILL, UNBLOCK, PAUSE, UNPAUSE and TRACKING REDIRECT for the whole cluster.
 *
 * As in everywhere.h, the other members execute the request for themselves. Then this node runs its handler,
 * and merges the replies. For TRACKING, they only look for the client that is to get the invalidations.
 *
 * Rules:
 * 1. The request succeeds if all living members have answered. For PAUSE, and for KILL without an id or an
 *    address, they must also serve all keys, so that no other node still does. If a node fails, the request
 *    waits until this is true. If that takes too long, the client gets an error, although some nodes may
 *    have executed the request.
 * 2. Ids are unique (core/clients.h). So a request for one id needs no other node if this one has given out
 *    the id, and otherwise only the answer of the node that has the client.
 * 3. Nodes of 0.4.0 do not accept these requests, and are left out. Programs for that version send the
 *    command to each node, and must not get an error during an upgrade.
 * 4. A transaction cannot wait for other nodes, so it must not contain such a CLIENT request. */
#ifndef CORRAL_ADMIN_ALL_H
#define CORRAL_ADMIN_ALL_H

#include "server/core/command.h"

/* Returns true if this request of a client at `port` needs other nodes. */
bool admin_all_concerns(const struct exec *x, const struct command *command, const struct request *rq);
/* Returns true if some requests of this command do. */
bool admin_all_knows(const struct command *command);
/* Returns true if other nodes may send this request as their part of one. */
bool admin_all_is_part(const struct command *command, const struct request *rq);

/* Like several_nodes_ready() and several_nodes_end(). */
bool admin_all_ready(struct exec *x, const struct command *command, struct request **rq);
void admin_all_end(struct exec *x, const struct command *command);

#endif
