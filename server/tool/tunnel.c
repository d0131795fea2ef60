#include "server/tool/tunnel.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <openssl/crypto.h>

#include "server/tls/channel.h"

enum { MAX_WAIT_MS = 5000, PIPE_BYTES = 64 * 1024 };

struct tls_trust tunnel_trust = {.ca_file = "", .cert_file = "", .key_file = ""};

/* Buffer for one direction. */
struct pipe {
    size_t from, to;
    bool ended; /* no more bytes will arrive */
    char bytes[PIPE_BYTES];
};

struct tunnel {
    struct tls_channel *tls;
    int server, local;
    struct pipe out, in; /* to the server, and from it */
};

static bool has_room(const struct pipe *pipe)
{
    return !pipe->ended && pipe->to < PIPE_BYTES;
}

static bool has_some(const struct pipe *pipe)
{
    return pipe->from < pipe->to;
}

static bool is_later(ssize_t n)
{
    return n < 0 && (errno == EAGAIN || errno == EINTR);
}

/* Call this after reading n bytes into the buffer. */
static void fill(struct pipe *pipe, ssize_t n)
{
    pipe->to += n > 0 ? (size_t)n : 0;
    pipe->ended = n <= 0 && !is_later(n);
}

/* Call this after writing n bytes from the buffer. Returns false if the receiver has closed the connection,
 * or if everything is written and no more bytes will arrive. */
static bool drain(struct pipe *pipe, ssize_t n)
{
    if (n <= 0 && !is_later(n))
        return false;
    pipe->from += n > 0 ? (size_t)n : 0;
    if (pipe->from == pipe->to)
        pipe->from = pipe->to = 0;
    return has_some(pipe) || !pipe->ended;
}

static bool move_out(struct tunnel *t)
{
    struct pipe *p = &t->out;

    if (has_room(p))
        fill(p, recv(t->local, p->bytes + p->to, PIPE_BYTES - p->to, 0));
    return has_some(p) ? drain(p, tls_write(t->tls, &(struct iovec){p->bytes + p->from, p->to - p->from}, 1))
                       : !p->ended;
}

static bool move_in(struct tunnel *t)
{
    struct pipe *p = &t->in;

    if (has_room(p))
        fill(p, tls_read(t->tls, p->bytes + p->to, PIPE_BYTES - p->to));
    return has_some(p) ? drain(p, send(t->local, p->bytes + p->from, p->to - p->from, MSG_NOSIGNAL))
                       : !p->ended;
}

static struct pollfd wait_for(int fd, bool input, bool output)
{
    return (struct pollfd){.fd = input || output ? fd : -1,
                           .events = (short)((input ? POLLIN : 0) | (output ? POLLOUT : 0))};
}

/* hiredis notices the end when it reads. If its socket were closed at once, a write would raise SIGPIPE. */
static void hang_up(struct tunnel *t)
{
    struct pollfd end = {.fd = t->local, .events = POLLIN};
    ssize_t n;

    shutdown(t->local, SHUT_WR);
    while ((n = recv(t->local, t->out.bytes, PIPE_BYTES, 0)) > 0 || is_later(n))
        poll(&end, 1, -1);
    close(t->local);
}

static void *run(void *arg)
{
    struct tunnel *t = arg;

    while (move_out(t) && move_in(t)) {
        struct pollfd fds[] = {wait_for(t->server, has_room(&t->in), has_some(&t->out)),
                               wait_for(t->local, has_room(&t->out), has_some(&t->in))};

        if (!tls_has_more(t->tls) || !has_room(&t->in))
            poll(fds, 2, -1);
    }
    tls_free(&t->tls);
    close(t->server);
    hang_up(t);
    free(t);
    return NULL;
}

static bool shake_hands(struct tls_channel *tls, int server, char *why, size_t why_len)
{
    struct pollfd ready = {.fd = server};

    for (;;) {
        switch (tls_shake_hands(tls)) {
        case TLS_OPEN: return true;
        case TLS_WANTS_READ: ready.events = POLLIN; break;
        case TLS_WANTS_WRITE: ready.events = POLLOUT; break;
        case TLS_IS_PLAIN:
        case TLS_GONE: snprintf(why, why_len, "the node closed the connection"); return false;
        case TLS_FAILED: snprintf(why, why_len, "%s", tls_failure(tls)); return false;
        }
        if (poll(&ready, 1, MAX_WAIT_MS) == 0) {
            snprintf(why, why_len, "the node did not answer with TLS");
            return false;
        }
    }
}

static bool become_quick(int fd)
{
    return fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK) == 0;
}

int tunnel_open(int server, const char *host, char *why, size_t why_len)
{
    static struct tls_identity *identity;
    struct tunnel *t = calloc(1, sizeof *t);
    int ends[2] = {-1, -1};
    pthread_t thread;

    snprintf(why, why_len, "out of memory");
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL); /* tunnels may still run while the program exits */
    if (identity == NULL)
        identity = tls_trust_new(&tunnel_trust, why, why_len);
    if (t == NULL || identity == NULL || !become_quick(server) ||
        (t->tls = tls_connect(identity, server, host)) == NULL ||
        !shake_hands(t->tls, server, why, why_len) ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        goto fail;
    t->server = server;
    t->local = ends[1];
    if (become_quick(ends[1]) && pthread_create(&thread, NULL, run, t) == 0) {
        pthread_detach(thread);
        return ends[0];
    }
    close(ends[0]);
    close(ends[1]);
fail:
    if (t != NULL)
        tls_free(&t->tls);
    free(t);
    close(server);
    return -1;
}
