/* web.h - the HTTP server for monitoring: a page for people, /metrics, /healthz and /readyz.
 * It uses libmicrohttpd, which has its own threads. The statistics contain no names of keys and no passwords,
 * so users need not log in. /keys contains names of keys: see keys.h. */
#ifndef CORRAL_WEB_H
#define CORRAL_WEB_H

#include <stddef.h>

struct server;

/* Listens at http-port on all addresses of `bind`. Returns true if this worked, or if http-port is off.
 * Otherwise `err` contains the reason. */
bool web_open(struct server *server, char *err, size_t err_len);
/* Begins to answer requests. Call it when the process has gone to the background, because threads do not
 * survive that step. Returns false if a thread cannot be started. */
bool web_start(struct server *server);
/* The node now serves clients, so /readyz may say so. */
void web_begin(struct server *server);
/* Stops the server, if it was started. */
void web_close(struct server *server);

#endif
