/* keys.h - the page /keys: the most used keys and the slow requests, as JSON.
 * This data contains names of keys. So this module connects to the node like a client, with the name and
 * password that the browser sends. If a user may not see the data as a client, the browser does not get it
 * either. */
#ifndef CORRAL_WEB_KEYS_H
#define CORRAL_WEB_KEYS_H

#include <sys/socket.h>

struct server;

enum keys_answer {
    KEYS_HERE,
    KEYS_NEED_PASSWORD, /* the browser has sent no password, or a wrong one */
    KEYS_NOT_FOR_YOU,   /* the node has no password, and the browser runs on another machine */
    KEYS_FAILED,
};

/* With KEYS_HERE, the caller frees `*json`. `authorization` is the HTTP header with this name, or NULL.
 * `host` is the name of the node in the request. */
enum keys_answer keys_write(struct server *server, const struct sockaddr *from, const char *host,
                            const char *authorization, char **json);

#endif
