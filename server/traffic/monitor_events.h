/* monitor_events.h - says what a request that MONITOR shows does to its keys. Corral also shows the requests
 * of memcached clients.
 *
 * MONITOR shows no replies. So a write is taken as done, and a read has no size. */
#ifndef CORRAL_MONITOR_EVENTS_H
#define CORRAL_MONITOR_EVENTS_H

#include "server/traffic/monitor_line.h"
#include "server/traffic/traffic.h"

/* Gives the sink the events of the request, and returns their number. */
size_t monitor_events(const struct monitor_line *, struct traffic_sink *);

#endif
