#include "server/net/listener.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/base/check.h"
#include "server/base/log.h"
#include "server/core/login/address_limit.h"
#include "server/core/login/memcache_auth.h"
#include "server/core/login/password.h"
#include "server/core/state.h"
#include "server/net/adopt.h"
#include "server/net/certificates.h"
#include "server/net/conn.h"
#include "server/net/file_limit.h"
#include "server/net/listener_inside.h"
#include "server/tls/channel.h"
#include "server/tls/identity.h"

enum {
    ACCEPTS_PER_TURN = 64,
    LOG_MS = 1000,
    PAUSE_MS = 100, /* after accept() failed because something was short */
    /* Additional connections above maxclients, for administrators who have to find out why the limit was
     * reached. */
    KEPT_PLACES = 4,
    /* If worker 0 has not finished a round for this long, other workers accept connections. For example, it
     * may run a script. */
    STANDS_STILL_MS = 250,
    ADDRESS_MAX = 160,
};

/* A process has only one server, so this can be static. */
static struct {
    pthread_mutex_t lock;    /* only one thread accepts at a time; lock it before options_lock */
    _Atomic int64_t seen_ms; /* when worker 0 last finished a round; 0: it does not accept */
} accepting = {.lock = PTHREAD_MUTEX_INITIALIZER};

const char *listener_dialect(enum dialect dialect)
{
    switch (dialect) {
    case DIALECT_RESP: return "resp";
    case DIALECT_MEMCACHE: return "memcached";
    case DIALECT_PEER: return "peer";
    }
    CHECK_UNREACHABLE();
}

/* ---- accepting ---- */

/* Normally, the workers get connections in turn. If another worker accepts in place of worker 0, it keeps
 * them all, because it does not know whether the others are busy, too. */
static void deal(struct listener *l, struct conn *c)
{
    if (l->acceptor->index != 0)
        worker_hand_over(l->acceptor, c);
    else
        worker_adopt(l->server->workers[l->next_worker++ % l->server->workers_len], c);
}

/* With inet_ntop() and snprintf(), two such addresses would need half of the instructions of a connection. */
static void describe_ipv4(const struct sockaddr_in *in, char text[ADDRESS_MAX])
{
    const uint8_t *ip = (const uint8_t *)&in->sin_addr;
    uint8_t *to = (uint8_t *)text;

    for (unsigned i = 0; i < 4; i++) {
        to += u64_to_text(to, ip[i]);
        *to++ = i < 3 ? '.' : ':';
    }
    to[u64_to_text(to, ntohs(in->sin_port))] = '\0';
}

static void describe(const struct sockaddr_storage *from, char text[ADDRESS_MAX])
{
    char ip[INET6_ADDRSTRLEN] = "?";

    if (from->ss_family == AF_INET) {
        describe_ipv4((const struct sockaddr_in *)from, text);
    } else if (from->ss_family == AF_INET6) {
        const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)from;
        inet_ntop(AF_INET6, &in6->sin6_addr, ip, sizeof ip);
        snprintf(text, ADDRESS_MAX, "[%s]:%u", ip, ntohs(in6->sin6_port));
    } else {
        snprintf(text, ADDRESS_MAX, "?:0");
    }
}

static void addresses(const struct listener *l, int fd, const struct sockaddr_storage *peer,
                      char remote[ADDRESS_MAX], char local[ADDRESS_MAX])
{
    struct sockaddr_storage own = l->own;
    socklen_t len = sizeof own;

    if (l->family == AF_UNIX) {
        snprintf(remote, ADDRESS_MAX, "%s:0", l->path);
        snprintf(local, ADDRESS_MAX, "%s:0", l->path);
        return;
    }
    if (own.ss_family == AF_UNSPEC)
        getsockname(fd, (struct sockaddr *)&own, &len);
    describe(peer, remote);
    describe(&own, local);
}

/* Why a connection is refused, in the words of each protocol. */
struct refusal {
    const char *resp, *memcache;
};
static const struct refusal too_many = {"-ERR max number of clients reached\r\n",
                                        "ERROR Too many open connections\r\n"};
static const struct refusal too_many_of_yours = {"-ERR max number of clients per address reached\r\n",
                                                 "ERROR Too many open connections from this address\r\n"};
static const struct refusal protected = {
    "-DENIED Corral is running in protected mode because protected mode is enabled and no password is set "
    "for the default user. In this mode connections are only accepted from the loopback interface. To "
    "connect "
    "from other machines do one of these: 1) set a password, with 'CONFIG SET requirepass' from the node's "
    "own machine or 'requirepass' in its configuration file; 2) if nobody else can reach the node, turn this "
    "mode off, with 'CONFIG SET protected-mode no' from the node's own machine or 'protected-mode no' in its "
    "configuration file.\r\n",
    "ERROR protected mode: no password is set, so only clients on the node's own machine are served; set "
    "memcache-auth-file for this port alone, or requirepass for redis clients, too. protected-mode no would "
    "open both ports to everybody\r\n"};

/* A password from memcache-auth-file does not protect the redis port, which serves the same keys. */
static bool is_guarded(const struct listener *l, const char *remote)
{
    if (l->dialect != DIALECT_MEMCACHE)
        return server_password_set(l->server);
    return memcache_auth_needed(l->server) || memcache_is_trusted(l->server, remote);
}

static void turn_away(struct listener *l, int fd, const struct refusal *refusal)
{
    const char *text = l->dialect == DIALECT_MEMCACHE ? refusal->memcache : refusal->resp;

    if (l->dialect != DIALECT_PEER && !l->only_tls &&
        send(fd, text, strlen(text), MSG_NOSIGNAL | MSG_DONTWAIT) < 0)
        log_event(LOG_LEVEL_VERBOSE, "turned_away", "reason=%s", strerror(errno));
    close(fd);
}

/* Clients at a Unix socket may use some connections above maxclients. Root and the user of the node may use
 * as many again, because an application may use the Unix socket, too. */
static bool has_reached(const struct listener *l, enum standing standing, uint32_t limit)
{
    return atomic_load_explicit(&l->server->clients, memory_order_relaxed) >=
           limit + (l->family == AF_UNIX ? KEPT_PLACES : 0) + (standing == STANDING_OWNER ? KEPT_PLACES : 0);
}

static void say_failed(struct listener *l, int why)
{
    int64_t now = l->acceptor->ticks_ms;

    if (now >= l->next_log_ms) {
        l->next_log_ms = now + LOG_MS;
        log_event(LOG_LEVEL_WARNING, "accept_failed",
                  "reason=\"%s\": raise the limit of open files, or lower maxclients", strerror(why));
    }
}

/* Returns NULL if the client may connect. Only one thread at a time adds clients, so the limits are never
 * exceeded. */
static const struct refusal *refusal_for(struct listener *l, const char *remote, enum standing standing,
                                         uint32_t from_there)
{
    struct server *server = l->server;
    struct counters *counters = &l->acceptor->counters;
    uint32_t per_address = (uint32_t)option_live(&server->options, maxclients_per_address);

    if (has_reached(l, standing, (uint32_t)option_live(&server->options, maxclients))) {
        counter_add(counters, connections_rejected, 1);
        return &too_many;
    }
    if (has_reached(l, standing, file_limit_clients_now(l->acceptor))) {
        counter_add(counters, no_file_rejected, 1);
        say_failed(l, EMFILE);
        return &too_many;
    }
    if (option_live(&server->options, protected_mode) && standing == STANDING_REMOTE &&
        !is_guarded(l, remote)) {
        refused_clients_note(
            server, l->dialect == DIALECT_MEMCACHE ? REFUSED_PROTECTED_MEMCACHED : REFUSED_PROTECTED_RESP,
            remote, l->acceptor->steady);
        counter_add(counters, protected_mode_rejected, 1);
        return &protected;
    }
    if (per_address > 0 && from_there > per_address) {
        counter_add(counters, address_limit_rejected, 1);
        return &too_many_of_yours;
    }
    return NULL;
}

/* Accepts a connection at the port for links. The limits for clients do not apply here. The other side must
 * still prove that it is a node of the cluster (inbound/inbound.h, which also has the limits for links). */
static void welcome_link(struct listener *l, int fd, const struct sockaddr_storage *from)
{
    char remote[ADDRESS_MAX], local[ADDRESS_MAX];
    struct conn *c;

    addresses(l, fd, from, remote, local);
    if ((c = conn_new(DIALECT_PEER, fd, remote, local, l->acceptor->now)) != NULL)
        deal(l, c);
}

static enum standing standing_of(int fd, const struct sockaddr_storage *from)
{
    struct ucred who;
    socklen_t len = sizeof who;

    if (!address_is_local(from))
        return STANDING_REMOTE;
    if (from->ss_family == AF_UNIX && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &len) == 0 &&
        (who.uid == 0 || who.uid == geteuid()))
        return STANDING_OWNER;
    return STANDING_LOCAL;
}

/* If TLS is on, any client may use it, except at a Unix socket. Returns false if memory is short. */
static bool may_encrypt(const struct listener *l, struct conn *c)
{
    struct tls_identity *identity;

    if (l->family == AF_UNIX || !tls_is_wanted(&l->server->options))
        return true;
    identity = certificates_now(l->server);
    c->tls = tls_accept(identity, c->session.fd, l->only_tls);
    tls_identity_drop(&identity);
    return c->tls != NULL;
}

/* Accepts a new connection and gives it to a worker, or refuses it. */
static void welcome(struct listener *l, int fd, const struct sockaddr_storage *from)
{
    struct server *server = l->server;
    char remote[ADDRESS_MAX], local[ADDRESS_MAX];
    uint32_t from_there;
    struct address_count *peer = address_limit_enter(server->address_limit, from, &from_there);
    enum standing standing = standing_of(fd, from);
    const struct refusal *refusal;
    struct conn *c;

    addresses(l, fd, from, remote, local);
    if ((refusal = refusal_for(l, remote, standing, from_there)) != NULL) {
        address_limit_leave(&peer);
        turn_away(l, fd, refusal);
        return;
    }
    if ((c = conn_new(l->dialect, fd, remote, local, l->acceptor->steady)) == NULL || !may_encrypt(l, c)) {
        address_limit_leave(&peer);
        if (c != NULL)
            conn_close(c);
        return;
    }
    c->peer = peer;
    c->session.redirects = l->redirects;
    c->session.role = l->role;
    c->session.standing = standing;
    counter_add(&l->acceptor->counters, connections_received, 1);
    atomic_fetch_add_explicit(&server->clients, 1, memory_order_relaxed);
    deal(l, c);
}

/* A connection is waiting, but there is no free file descriptor for it. If it stayed in the queue, the client
 * would wait in vain, and the loop would report the connection again and again. So this function closes the
 * spare descriptor, accepts the connection, tells the client the reason and closes it. Returns 0, or the
 * error if this failed, too. EAGAIN means that no connection was waiting: accept() reports the lack of
 * descriptors first. */
static int turn_away_without_file(struct listener *l)
{
    struct server *server = l->server;
    int fd, why;

    if (server->spare_fd < 0)
        return EMFILE;
    close(server->spare_fd);
    fd = accept4(l->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    why = fd >= 0 ? 0 : errno;
    if (fd >= 0) {
        counter_add(&l->acceptor->counters, no_file_rejected, 1);
        turn_away(l, fd, &too_many);
    }
    server->spare_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    return why;
}

/* Stops accepting for a while, because the loop would otherwise report the waiting connection without end. */
static void pause_accepting(struct listener *l)
{
    loop_change(l->server->workers[0]->loop, l->fd, 0, &l->source);
    l->paused = true;
    l->resume_ms = l->acceptor->ticks_ms + PAUSE_MS;
    if (l->server->spare_fd < 0)
        l->server->spare_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
}

/* Handles a failure of accept(). Returns true if the caller should continue to accept. */
static bool go_on_after(struct listener *l, int why)
{
    if (why == EINTR || why == ECONNABORTED)
        return true;
    if ((why == EMFILE || why == ENFILE) && l->dialect != DIALECT_PEER) {
        int still = turn_away_without_file(l);

        if (still == EAGAIN)
            return false;
        say_failed(l, why);
        if (still == 0)
            return true;
    } else if (why == EMFILE || why == ENFILE || why == ENOBUFS || why == ENOMEM) {
        say_failed(l, why); /* a link waits, because idle clients may soon make room for it */
    } else {
        return false;
    }
    pause_accepting(l);
    return false;
}

/* The caller must hold accepting.lock. */
static void take_some(struct listener *l, struct worker *acceptor)
{
    l->acceptor = acceptor;
    for (int i = 0; i < ACCEPTS_PER_TURN; i++) {
        struct sockaddr_storage peer = {0};
        socklen_t len = sizeof peer;
        int fd = accept4(l->fd, (struct sockaddr *)&peer, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);

        if (fd >= 0 && l->dialect == DIALECT_PEER) {
            welcome_link(l, fd, &peer);
            if (!file_limit_is_near(fd))
                continue;
            pause_accepting(l); /* the workers have yet to close strangers or idle clients */
            return;
        }
        if (fd >= 0) {
            welcome(l, fd, &peer);
            continue;
        }
        if (!go_on_after(l, errno))
            return;
    }
}

void listener_ready(struct loop_source *source, unsigned events)
{
    struct listener *l = (struct listener *)source;

    (void)events;
    LOCKED(&accepting.lock);
    take_some(l, l->server->workers[0]);
}

void listeners_stand_in(struct worker *w)
{
    int64_t seen_ms = atomic_load_explicit(&accepting.seen_ms, memory_order_relaxed);

    if (seen_ms == 0 || w->ticks_ms - seen_ms < STANDS_STILL_MS ||
        pthread_mutex_trylock(&accepting.lock) != 0)
        return;
    for (unsigned i = 0; i < w->server->listeners_len; i++) {
        if (!w->server->listeners[i]->paused)
            take_some(w->server->listeners[i], w);
    }
    pthread_mutex_unlock(&accepting.lock);
}

/* The administrator who turned protected mode off may have thought of only one of the ports. */
void listeners_look(struct server *server)
{
    const struct options *o = &server->options;

    for (unsigned i = 0; i < server->listeners_len && !o->protected_mode && o->requirepass[0] == '\0'; i++) {
        const struct listener *l = server->listeners[i];
        struct sockaddr_storage own = {0};
        socklen_t len = sizeof own;
        char address[ADDRESS_MAX];

        if (l->dialect == DIALECT_PEER || l->role == ROLE_SENTINEL ||
            getsockname(l->fd, (struct sockaddr *)&own, &len) != 0 || address_is_local(&own) ||
            (l->dialect == DIALECT_MEMCACHE && server->memcache_auth != NULL))
            continue;
        describe(&own, address);
        log_event(LOG_LEVEL_WARNING, "open_to_all",
                  "addr=%s protocol=%s: protected-mode is off and there is no password, so everybody who can "
                  "reach this port may do anything",
                  address, listener_dialect(l->dialect));
    }
}

bool listeners_start(struct server *server)
{
    for (unsigned i = 0; i < server->listeners_len; i++) {
        struct listener *l = server->listeners[i];

        if (!loop_add(server->workers[0]->loop, l->fd, LOOP_READ, &l->source))
            return false;
    }
    listeners_look(server);
    return true;
}

void listeners_resume(struct server *server)
{
    int64_t now = server->workers[0]->ticks_ms;

    atomic_store_explicit(&accepting.seen_ms, now, memory_order_relaxed);
    LOCKED(&accepting.lock);
    for (unsigned i = 0; i < server->listeners_len; i++) {
        struct listener *l = server->listeners[i];

        if (!l->paused || now < l->resume_ms)
            continue;
        l->paused = false;
        loop_change(server->workers[0]->loop, l->fd, LOOP_READ, &l->source);
    }
}

/* ---- stopping ---- */

void listeners_take_rest(struct server *server)
{
    for (unsigned i = 0; i < server->listeners_len; i++) {
        struct listener *l = server->listeners[i];
        unsigned before;

        do {
            before = l->next_worker;
            listener_ready(&l->source, 0);
        } while (l->next_worker != before);
    }
}

void listeners_close(struct server *server)
{
    atomic_store_explicit(&accepting.seen_ms, 0, memory_order_relaxed);
    pthread_mutex_lock(&accepting.lock);
    pthread_mutex_lock(&server->options_lock); /* CONFIG SET tcp-keepalive may be using the listeners */
    for (unsigned i = 0; i < server->listeners_len; i++) {
        struct listener *l = server->listeners[i];

        if (l->path != NULL)
            /* Remove the file before the socket is closed. After that, another node could already have
             * created its own file there. */
            unlink(l->path);
        loop_remove(server->workers[0]->loop, l->fd);
        close(l->fd);
        free(l->path);
        free(l);
    }
    free(server->listeners);
    server->listeners = NULL;
    server->listeners_len = 0;
    pthread_mutex_unlock(&server->options_lock);
    pthread_mutex_unlock(&accepting.lock);
}
