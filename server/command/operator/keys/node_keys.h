/* node_keys.h - the lines of NODES KEYS: the hot keys, large keys and prefixes of this node, by database.
 *
 *   hot    <db> <requests per second> 1      0           <name>
 *   large  <db> <bytes>               1      0           <name>
 *   prefix <db> <bytes>               <keys> <read keys> <name>
 *
 * Names are escaped as in the log. Those of prefixes, and those that were cut, end with '*'. */
#ifndef CORRAL_NODE_KEYS_H
#define CORRAL_NODE_KEYS_H

#include "server/core/exec.h"

/* Implements NODES KEYS START, after which the node counts requests for a few seconds. */
void node_keys_start(struct exec *x);
/* Appends the lines. Each begins with a newline. */
void node_keys_write(struct exec *x, struct out *text);

#endif
