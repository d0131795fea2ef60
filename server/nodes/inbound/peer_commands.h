/* peer_commands.h - decides which commands other nodes may send to this one.
 *
 * Data links carry requests for clients that another node has authenticated, and that node has proven that
 * it knows the cluster's key. So a link only needs commands on keys, commands that concern all nodes, and
 * published messages. An attacker who has stolen the cluster's key must not get control over the node as
 * well. So commands that change options, stop the node or show passwords are refused, also inside a
 * transaction. Only the rules about keys, for example herd-protect, may be changed. Of CLIENT, only the
 * subcommands that concern all nodes are accepted (remote/gather/admin_all.h). */
#ifndef CORRAL_PEER_COMMANDS_H
#define CORRAL_PEER_COMMANDS_H

#include "server/core/batch.h"
#include "server/core/command.h"

bool peer_command_is_for_nodes(const struct command *command, const struct request *rq);
/* Checks the request of a frame, in any protocol. Returns false if it was refused; the refusal is
 * answered, counted and logged. */
bool peer_command_allowed(struct exec *x, const struct entry *e);

#endif
