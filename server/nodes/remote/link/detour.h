/* detour.h - finds a detour over a third node, if another node lives but cannot be reached from here.
 *
 * Rules:
 * 1. Only the node of the client chooses a detour, and forwarding nodes do not. So a request takes at most
 *    one more hop, and never runs in a circle.
 * 2. The detour depends on the node and the worker, so the load is spread. It does not depend on the request,
 *    because a fill must take the same way as its miss (ask/remote_misses.h). */
#ifndef CORRAL_DETOUR_H
#define CORRAL_DETOUR_H

#include "server/core/exec.h"

/* Sent with a request with several keys that takes a detour: the asked node has none of the keys, and must
 * ask their holder. A request that a home passes on to the joint node has this number, too. */
enum { HOPS_BY_ANOTHER = 1 };

/* Returns which member to ask for the keys of `holder`: the holder itself, or another node. `failures`
 * counts the failed attempts, so that repeated ones try other nodes. */
uint16_t detour_to(struct worker *w, uint16_t holder, unsigned failures);
/* The same if the link to the holder is to be avoided, although it does not count as bad. */
uint16_t detour_around(struct worker *w, uint16_t holder, unsigned failures);

#endif
