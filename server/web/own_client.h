/* own_client.h - connections of the HTTP thread to its own node, like those of a client. */
#ifndef CORRAL_OWN_CLIENT_H
#define CORRAL_OWN_CLIENT_H

#include <hiredis/hiredis.h>
#include <sys/socket.h>

#include "server/core/session.h"

struct server;

/* `from` is the browser's address, for the log and CLIENT LIST. With STANDING_ITSELF, the connection may do
 * everything, so send only requests on it that reveal nothing to the browser. Returns NULL on failure. */
redisContext *own_client(struct server *server, const struct sockaddr *from, enum standing standing);

#endif
