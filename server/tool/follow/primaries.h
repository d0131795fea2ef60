/* primaries.h - notices that another server has become the primary one, although the old one still runs.
 *
 * The old server knows nothing about this, so the markers of the command still come back. Therefore, each
 * round opens a new connection to each host of the URL, and asks which server answers there. Each host has a
 * thread, because looking up its name can take long. A single IP address or Unix socket is not asked. */
#ifndef CORRAL_FOLLOW_PRIMARIES_H
#define CORRAL_FOLLOW_PRIMARIES_H

#include "server/tool/follow/postgres.h"

/* Call this for each new connection. Forgets earlier answers. `url` must stay valid. Returns the number of
 * hosts that will be asked. */
unsigned primaries_watch(const char *url);

/* Asks all hosts. Never waits. */
void primaries_ask(void);
/* Returns true if each host has answered the last question, or has failed. */
bool primaries_have_answered(void);

/* Returns the address of a primary server whose POSTGRES_STARTED is not `started`, or NULL. If a host does
 * not answer any more, its last answer counts, until it refuses a connection. */
const char *primaries_other(const char *started);
/* Returns true if the server `started` does not answer, and another primary server does. */
bool primaries_have_replaced(const char *started);
/* Returns the address of a host that does not answer, or NULL. */
const char *primaries_silent(void);

#endif
