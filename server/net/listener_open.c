/* listener_open.c - opens the sockets that the options name. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/base/log.h"
#include "server/net/listener.h"
#include "server/net/listener_inside.h"
#include "server/net/socket_memory.h"
#include "server/net/unix_socket.h"
#include "server/options/announce.h"
#include "server/options/bind.h"

static void set(int fd, int level, int name, int value)
{
    setsockopt(fd, level, name, &value, sizeof value);
}

/* Accepted sockets inherit these settings from the listening socket. */
static void apply_keepalive(int fd, int seconds)
{
    set(fd, SOL_SOCKET, SO_KEEPALIVE, seconds > 0);
    if (seconds == 0)
        return;
    set(fd, IPPROTO_TCP, TCP_KEEPIDLE, seconds);
    set(fd, IPPROTO_TCP, TCP_KEEPINTVL, seconds >= 3 ? seconds / 3 : 1);
    set(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
}

void listeners_apply_keepalive(struct server *server)
{
    int seconds = option_live(&server->options, tcp_keepalive);

    for (unsigned i = 0; i < server->listeners_len; i++) {
        if (server->listeners[i]->family != AF_UNIX)
            apply_keepalive(server->listeners[i]->fd, seconds);
    }
}

/* A port, and the kind of connections that it accepts. */
struct door {
    const char *option; /* the option that sets the port */
    int port;           /* 0: not used */
    enum dialect dialect;
    bool redirects;
    bool only_tls;
    enum role role;
};

/* Takes over `fd` and `path`, also if it fails. */
static bool add_listener(struct server *server, int fd, int family, const struct door *door, char *path)
{
    struct listener **more = realloc(server->listeners, (server->listeners_len + 1) * sizeof *more);
    struct listener *l = calloc(1, sizeof *l);

    if (more != NULL)
        server->listeners = more;
    if (more == NULL || l == NULL) {
        free(l);
        free(path);
        close(fd);
        return false;
    }
    *l = (struct listener){.source.ready = listener_ready,
                           .server = server,
                           .fd = fd,
                           .dialect = door->dialect,
                           .redirects = door->redirects,
                           .only_tls = door->only_tls,
                           .role = door->role,
                           .family = family,
                           .path = path};
    server->listeners[server->listeners_len++] = l;
    return true;
}

static bool try_listen(int fd, const struct bind_address *a, int port, int backlog)
{
    struct sockaddr_storage at = bind_at_port(a, port);

    set(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    set(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    if (at.ss_family == AF_INET6)
        set(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1);
    return bind(fd, (const struct sockaddr *)&at, a->len) == 0 && listen(fd, backlog) == 0;
}

int listener_socket(const struct bind_address *a, int port, int backlog)
{
    int fd = socket(a->at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), why;

    if (fd < 0 || try_listen(fd, a, port, backlog))
        return fd;
    why = errno;
    close(fd);
    errno = why;
    return -1;
}

static void explain_tcp(char *err, size_t err_len, const char *host, const struct door *door, int why)
{
    if (why == EADDRINUSE)
        snprintf(err, err_len,
                 "%s %d on %s is taken: stop the program that listens there, or choose another with --%s",
                 door->option, door->port, host, door->option);
    else
        snprintf(err, err_len, "cannot listen on %s, %s %d: %s", host, door->option, door->port,
                 strerror(why));
}

static bool is_wildcard(const struct sockaddr_storage *at)
{
    if (at->ss_family == AF_INET)
        return ((const struct sockaddr_in *)at)->sin_addr.s_addr == htonl(INADDR_ANY);
    return IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *)at)->sin6_addr);
}

/* After a process has ended, its connections block a plain bind() for a minute. */
static bool has_lingering_connections(const struct bind_address *a, int port)
{
    struct sockaddr_storage at = bind_at_port(a, port);
    int fd = socket(at.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool has_some;

    if (fd < 0)
        return false;
    if (at.ss_family == AF_INET6)
        set(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1);
    has_some = bind(fd, (const struct sockaddr *)&at, a->len) != 0 && errno == EADDRINUSE;
    close(fd);
    return has_some;
}

static bool is_port_taken, has_predecessor;

bool listeners_found_predecessor(void)
{
    return has_predecessor;
}

bool listeners_found_port_taken(void)
{
    return is_port_taken;
}

enum opened { OPENED, OPENED_NOT_HERE /* the machine does not have this address */, OPENED_FAILED };

static enum opened open_tcp(struct server *server, const struct bind_address *a, const struct door *door,
                            char *err, size_t err_len)
{
    static const char *const roles[] = {"", " role=replica", " role=sentinel"};
    const struct options *o = &server->options;
    int fd, why;

    if (door->port == 0)
        return OPENED;
    has_predecessor |= has_lingering_connections(a, door->port);
    if ((fd = listener_socket(a, door->port, o->tcp_backlog)) < 0) {
        why = errno;
        is_port_taken = why == EADDRINUSE;
        explain_tcp(err, err_len, a->text, door, why);
        return why == EADDRNOTAVAIL || why == EAFNOSUPPORT ? OPENED_NOT_HERE : OPENED_FAILED;
    }
    apply_keepalive(fd, option_live(o, tcp_keepalive));
    if (door->dialect != DIALECT_PEER)
        set(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, SOCKET_UNSENT_MAX);
    if (!add_listener(server, fd, a->at.ss_family, door, NULL)) {
        snprintf(err, err_len, "out of memory");
        return OPENED_FAILED;
    }
    if (!is_wildcard(&a->at))
        server->listeners[server->listeners_len - 1]->own = bind_at_port(a, door->port);
    log_event(LOG_LEVEL_NOTICE, "listening", "addr=%s port=%d protocol=%s%s%s", a->text, door->port,
              listener_dialect(door->dialect), door->only_tls ? " tls=1" : "", roles[door->role]);
    return OPENED;
}

static bool open_unix(struct server *server, enum dialect dialect, const struct unix_socket *s, char *err,
                      size_t err_len)
{
    int fd;

    if (s->path[0] == '\0')
        return true;
    if ((fd = unix_socket_open(s, err, err_len)) < 0)
        return false;
    if (!add_listener(server, fd, AF_UNIX, &(struct door){.dialect = dialect}, strdup(s->path))) {
        snprintf(err, err_len, "out of memory");
        return false;
    }
    log_event(LOG_LEVEL_NOTICE, "listening", "path=%s protocol=%s", s->path, listener_dialect(dialect));
    return true;
}

static bool open_unix_sockets(struct server *server, char *err, size_t err_len)
{
    const struct options *o = &server->options;
    const struct unix_socket resp = {"unixsocket", o->unixsocket, o->unixsocketgroup, o->unixsocketperm,
                                     o->tcp_backlog},
                             memcache = {"memcache-unixsocket", o->memcache_unixsocket,
                                         o->memcache_unixsocketgroup, o->memcache_unixsocketperm,
                                         o->tcp_backlog};

    return open_unix(server, DIALECT_RESP, &resp, err, err_len) &&
           open_unix(server, DIALECT_MEMCACHE, &memcache, err, err_len);
}

static enum opened open_ports(struct server *server, const struct bind_address *a, char *err, size_t err_len)
{
    const struct options *o = &server->options;
    bool cluster = server->control != NULL, only_tls = o->port == 0 && o->tls_port != 0;
    const struct door doors[] = {
        {"port", o->port, DIALECT_RESP, false, false, ROLE_MASTER},
        {"memcache-port", o->memcache_port, DIALECT_MEMCACHE, false, false, ROLE_MASTER},
        {"tls-port", o->tls_port, DIALECT_RESP, false, true, ROLE_MASTER},
        {"memcache-tls-port", o->memcache_tls_port, DIALECT_MEMCACHE, false, true, ROLE_MASTER},
        {"cluster-client-port", cluster ? announce_client_port(o) : 0, DIALECT_RESP, true, only_tls,
         ROLE_MASTER},
        {"sentinel-port", o->sentinel_port, DIALECT_RESP, false, only_tls, ROLE_SENTINEL},
        {"sentinel-replica-port", announce_replica_port(o), DIALECT_RESP, false, only_tls, ROLE_REPLICA},
        {"cluster-link-port", cluster ? announce_link_port(o) : 0, DIALECT_PEER, false, false, ROLE_MASTER},
    };
    enum opened opened = OPENED;

    if (a->at.ss_family == AF_UNSPEC) {
        snprintf(err, err_len, "%s is no address of this machine", a->text);
        return OPENED_NOT_HERE;
    }
    for (size_t i = 0; i < sizeof doors / sizeof *doors && opened == OPENED; i++)
        opened = open_tcp(server, a, &doors[i], err, err_len);
    return opened;
}

/* Whether a missing address is an error depends on the other addresses, so this is checked after all of them
 * were tried. */
static bool open_addresses(struct server *server, const struct bind_list *list, char *err, size_t err_len)
{
    bool *there = calloc(list->len + 1, sizeof *there), ok = there != NULL;

    for (size_t i = 0; i < list->len && ok; i++) {
        enum opened opened = open_ports(server, &list->addresses[i], err, err_len);

        there[i] = opened == OPENED;
        ok = opened != OPENED_FAILED;
    }
    for (size_t i = 0; i < list->len && ok; i++) {
        const char *addr = list->addresses[i].text;

        if (there[i])
            continue;
        snprintf(err, err_len, "cannot listen on %s: this machine does not have that address", addr);
        if ((ok = bind_can_miss(list, i, there)))
            log_event(LOG_LEVEL_NOTICE, "address_skipped", "addr=%s reason=\"%s\"", addr, err);
    }
    free(there);
    return ok;
}

bool listeners_open(struct server *server, char *err, size_t err_len)
{
    const struct options *o = &server->options;
    struct bind_list list;
    bool ok = bind_read(o->bind, &list, err, err_len) && open_addresses(server, &list, err, err_len);

    bind_free(&list);
    ok = ok && open_unix_sockets(server, err, err_len);
    if (ok && server->listeners_len == 0) {
        snprintf(err, err_len,
                 "nothing to listen on: set bind, port, memcache-port, unixsocket or memcache-unixsocket");
        ok = false;
    }
    return ok;
}
