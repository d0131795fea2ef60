/* maint_notifications.h - tells clients to go to another node before this one stops.
 *
 * Clients that have sent CLIENT MAINT_NOTIFICATIONS ON get this message when the node begins to move its keys
 * to other nodes:
 *
 *   MOVING   a number, the same for all    seconds    "address:port" of another node, or null
 *
 * This is redis's protocol. The client connects to the address. It waits for the replies to its pending
 * requests, and then sends nothing more to this node. After the given number of seconds, new connections use
 * the configured address again. The address is null for clients that do not want one. After half of the time,
 * they connect to the configured address again. */
#ifndef CORRAL_MAINT_NOTIFICATIONS_H
#define CORRAL_MAINT_NOTIFICATIONS_H

#include "server/core/state.h"

/* Converts a value of moving-endpoint-type to a number for session.moving. Returns false if there is no such
 * value. */
bool moving_find(struct slice word, uint8_t *moving);
/* Call this regularly. If the node is about to stop, tells all clients that do not know it yet. */
void moving_tick(struct worker *worker);

#endif
