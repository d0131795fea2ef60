/* slot_waits.h - what other nodes wait for before they serve their slots, for `corral status`. */
#ifndef CORRAL_TOOL_SLOT_WAITS_H
#define CORRAL_TOOL_SLOT_WAITS_H

#include <hiredis/hiredis.h>
#include <stdio.h>

/* Some waits are known only to the next holder of a slot. Prints those that the first node in this reply to
 * NODES does not know: the longest for each reason. `nodes` may be NULL. */
void slot_waits_print(FILE *to, const redisReply *nodes);

#endif
