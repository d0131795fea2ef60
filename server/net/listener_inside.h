/* listener_inside.h - struct listener, which only listener.c and listener_open.c use. */
#ifndef CORRAL_LISTENER_INSIDE_H
#define CORRAL_LISTENER_INSIDE_H

#include <sys/socket.h>

#include "server/core/state.h"

struct listener {
    struct loop_source source; /* must be the first member, because the loop passes a pointer to it */
    struct server *server;
    int fd;
    enum dialect dialect;
    bool redirects; /* true for cluster-client-port: the node answers MOVED instead of forwarding requests */
    bool only_tls;
    enum role role;
    int family;
    struct sockaddr_storage own; /* where all its clients connect; AF_UNSPEC: it has several addresses */
    bool paused;
    int64_t resume_ms, next_log_ms;
    char *path;              /* of a Unix socket; its file is removed at the end */
    struct worker *acceptor; /* the worker that accepts at the moment: usually worker 0 */
    unsigned next_worker;
};

/* The loop calls it if a connection is waiting. */
void listener_ready(struct loop_source *source, unsigned events);
/* Returns the name of the protocol for the log. */
const char *listener_dialect(enum dialect dialect);

#endif
