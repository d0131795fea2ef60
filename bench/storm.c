/* storm.c - measures the latency of connected clients while many other clients reconnect at once with TLS.
 *
 *   storm PORT STAYING RETURNING SESSIONS
 *
 * STAYING clients send requests in turn, a thousand per second at fixed times. They do this for five seconds,
 * and then until RETURNING other clients have connected and received a reply to their PING. With SESSIONS =
 * 1, the other clients resume a TLS session with a ticket. They run in a thread with the lowest priority, so
 * that they do not delay the first clients within this program. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { STEP_US = 1000, QUIET_S = 5, SAMPLES_MAX = 200000, LOWEST = 19 };

struct client {
    SSL *ssl;
    int fd;
    bool asked;
};

static SSL_CTX *ctx;
static SSL_SESSION *session; /* the session that the returning clients resume, or NULL */
static struct sockaddr_in server = {.sin_family = AF_INET};
static int returning;
static _Atomic int back;
static _Atomic bool over;
static double took_s;

[[noreturn]] static void die(const char *what)
{
    perror(what);
    exit(1);
}

static double now(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

static void connect_client(struct client *c, int flags)
{
    int on = 1;

    if ((c->fd = socket(AF_INET, SOCK_STREAM | flags, 0)) < 0)
        die("socket (raise ulimit -n)");
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (connect(c->fd, (struct sockaddr *)&server, sizeof server) != 0 && errno != EINPROGRESS)
        die("connect");
    if ((c->ssl = SSL_new(ctx)) == NULL || SSL_set_fd(c->ssl, c->fd) != 1)
        die("SSL_new");
    SSL_set_connect_state(c->ssl);
}

/* Sends one request and waits for the reply. */
static void ask(SSL *ssl)
{
    char reply[64];

    if (SSL_write(ssl, "PING\r\n", 6) != 6 || SSL_read(ssl, reply, sizeof reply) <= 0)
        die("a client that stayed lost its connection");
}

/* ---- returning clients ---- */

/* Returns true if the client has reconnected. */
static bool go_on(struct client *c)
{
    char reply[64];
    int n;

    if (!c->asked) {
        if ((n = SSL_do_handshake(c->ssl)) != 1) {
            if (SSL_get_error(c->ssl, n) == SSL_ERROR_WANT_READ ||
                SSL_get_error(c->ssl, n) == SSL_ERROR_WANT_WRITE)
                return false;
            die("a handshake failed");
        }
        if (SSL_write(c->ssl, "PING\r\n", 6) != 6)
            die("SSL_write");
        c->asked = true;
    }
    return SSL_read(c->ssl, reply, sizeof reply) > 0;
}

static void *come_back(void *unused)
{
    struct client *all = calloc((size_t)returning, sizeof *all);
    struct epoll_event ready[256];
    int poll = epoll_create1(0);
    double began = now();

    if (all == NULL || poll < 0 || setpriority(PRIO_PROCESS, (id_t)syscall(SYS_gettid), LOWEST) != 0)
        die("storm");
    for (int i = 0; i < returning; i++) {
        struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLET, .data.ptr = &all[i]};

        connect_client(&all[i], SOCK_NONBLOCK);
        if (session != NULL)
            SSL_set_session(all[i].ssl, session);
        epoll_ctl(poll, EPOLL_CTL_ADD, all[i].fd, &event);
    }
    while (back < returning) {
        int n = epoll_wait(poll, ready, 256, 1000);

        for (int i = 0; i < n; i++) {
            struct client *c = ready[i].data.ptr;

            if (c->ssl == NULL || !go_on(c))
                continue;
            SSL_set_shutdown(c->ssl,
                             SSL_SENT_SHUTDOWN |
                                 SSL_RECEIVED_SHUTDOWN); /* otherwise the ticket would become invalid */
            SSL_free(c->ssl);                            /* the connection stays open */
            c->ssl = NULL;
            back++;
        }
    }
    took_s = now() - began;
    over = true;
    return unused;
}

/* ---- connected clients ---- */

static int compare(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;

    return (x > y) - (x < y);
}

/* The latency counts from the time when the request was due. */
static void measure(const char *when, struct client *clients, int len, bool in_storm)
{
    static double ms[SAMPLES_MAX];
    double began = now();
    int n = 0;

    while (n < SAMPLES_MAX && (in_storm ? !over : now() - began < QUIET_S)) {
        double due = began + n * STEP_US * 1e-6, early = due - now();

        if (early > 0)
            nanosleep(&(struct timespec){.tv_nsec = (long)(early * 1e9)}, NULL);
        ask(clients[n % len].ssl);
        ms[n++] = (now() - due) * 1e3;
    }
    qsort(ms, (size_t)n, sizeof *ms, compare);
    printf("%s: %d requests, p50 %.2f ms, p99 %.2f ms, worst %.2f ms\n", when, n, ms[n / 2], ms[n * 99 / 100],
           ms[n - 1]);
}

int main(int argc, char **argv)
{
    int staying = argc == 5 ? atoi(argv[2]) : 0;
    struct client *clients = calloc((size_t)staying + 1, sizeof *clients);
    pthread_t others;

    if (staying <= 0 || clients == NULL || (ctx = SSL_CTX_new(TLS_client_method())) == NULL) {
        fprintf(stderr, "storm PORT STAYING RETURNING SESSIONS\n");
        return 1;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    server.sin_port = htons((uint16_t)atoi(argv[1]));
    server.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    returning = atoi(argv[3]);
    for (int i = 0; i < staying; i++) {
        connect_client(&clients[i], 0);
        ask(clients[i].ssl);
    }
    if (atoi(argv[4]) == 1)
        session = SSL_get1_session(clients[0].ssl);
    measure("before", clients, staying, false);
    if (pthread_create(&others, NULL, come_back, NULL) != 0)
        die("pthread_create");
    measure("while they come back", clients, staying, true);
    pthread_join(others, NULL);
    printf("%d are back after %.1f s\n", returning, took_s);
    return 0;
}
