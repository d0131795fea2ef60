/* own_client.c - creates a pair of connected sockets, and gives one of them to a worker. */
#include "server/web/own_client.h"

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>

#include "server/core/state.h"
#include "server/net/adopt.h"

enum { MAX_WAIT_MS = 300 /* health checks have to wait during this time */ };

static void describe(const struct sockaddr *from, char *text, size_t len)
{
    char ip[INET6_ADDRSTRLEN] = "?", port[8] = "0";
    bool six = from->sa_family == AF_INET6;

    getnameinfo(from, six ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in), ip, sizeof ip, port,
                sizeof port, NI_NUMERICHOST | NI_NUMERICSERV);
    snprintf(text, len, six ? "[%s]:%s" : "%s:%s", ip, port);
}

redisContext *own_client(struct server *server, const struct sockaddr *from, enum standing standing)
{
    char address[INET6_ADDRSTRLEN + 16];
    const struct timeval max_wait = {.tv_usec = MAX_WAIT_MS * 1000};
    redisContext *node;
    struct conn *c;
    int ends[2];

    describe(from, address, sizeof address);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return NULL;
    if ((node = redisConnectFd(ends[0])) == NULL || redisSetTimeout(node, max_wait) != REDIS_OK ||
        fcntl(ends[1], F_SETFL, O_NONBLOCK) != 0 ||
        (c = conn_new(DIALECT_RESP, ends[1], address, "http-port", clock_steady())) == NULL) {
        if (node != NULL)
            redisFree(node);
        else
            close(ends[0]);
        return NULL;
    }
    c->session.standing = standing;
    atomic_fetch_add_explicit(&server->clients, 1, memory_order_relaxed);
    worker_hand_over(server->workers[0], c);
    return node;
}
