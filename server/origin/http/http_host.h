/* http_host.h - finds the addresses of an HTTP origin, and passes them to libcurl.
 * libcurl can look up a name itself. But if a request is cancelled during the lookup, libcurl waits for the
 * result: half a minute if the name server does not answer, and all other origins wait, too. So libcurl gets
 * the addresses from this module. They are used for a minute, or until a request fails. Then the module looks
 * them up again, and uses the old ones until the new ones are known. */
#ifndef CORRAL_ORIGIN_HTTP_HOST_H
#define CORRAL_ORIGIN_HTTP_HOST_H

#include "server/base/loop.h"

struct http_host;

/* The loop calls done() after each lookup. `why` is NULL if there is an address, and the reason if there is
 * none. `name` is copied. Returns NULL if memory is short. */
struct http_host *http_host_new(const char *name, int port, struct loop *loop,
                                void (*done)(void *arg, const char *why), void *arg);
void http_host_free(struct http_host **host);
/* Returns the addresses in the form of CURLOPT_RESOLVE. They are valid until the next turn of the loop. If it
 * returns NULL, *why is the reason. If *why is NULL, too, a lookup is running, and done() will be called. */
const char *http_host_addresses(struct http_host *host, const char **why);
/* A request has failed, so the name may belong to another machine by now. `host` may be NULL. */
void http_host_refresh_soon(struct http_host *host);

#endif
