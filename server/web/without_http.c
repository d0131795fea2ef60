/* without_http.c - replaces the other files of this folder if ./configure has found no libmicrohttpd.
 * The option http-port then leads to an error message. The Makefile chooses the files. */
#include <stdio.h>

#include "server/core/state.h"
#include "server/web/web.h"

bool web_open(struct server *server, char *err, size_t err_len)
{
    if (server->options.http_port == 0)
        return true;
    snprintf(err, err_len,
             "http-port: this corrald was built without it; install libmicrohttpd-dev, run ./configure, "
             "and build it again");
    return false;
}

bool web_start(struct server *server)
{
    (void)server;
    return true;
}

void web_begin(struct server *server)
{
    (void)server;
}

void web_close(struct server *server)
{
    (void)server;
}
