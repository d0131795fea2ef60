/* servers.h - names and servers for tests. The test chooses the addresses of a name, and is itself the
 * server: it decides when to read and what to answer. Include it in only one file of a program, because it
 * defines getaddrinfo(). */
#ifndef CORRAL_TESTS_ORIGIN_SERVERS_H
#define CORRAL_TESTS_ORIGIN_SERVERS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <arpa/inet.h>
#include <errno.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server/origin/backend.h"
#include "server/origin/lookup.h"

enum { MAX_WAIT_MS = 20000, ADDRESSES_MAX = 4 };

/* ---- names ---- */

/* The addresses of "name". The name server of "silent" does not answer. */
static const char *addresses[ADDRESSES_MAX];
static _Atomic unsigned asked;
static sem_t silence, silenced;

static struct addrinfo *address(const char *ip, const char *port, struct addrinfo *next)
{
    struct addrinfo *a = calloc(1, sizeof *a + sizeof(struct sockaddr_in));
    struct sockaddr_in *at = (struct sockaddr_in *)(a + 1);

    *at = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(port))};
    assert_int_equal(inet_pton(AF_INET, ip, &at->sin_addr), 1);
    *a = (struct addrinfo){.ai_family = AF_INET,
                           .ai_socktype = SOCK_STREAM,
                           .ai_addr = (struct sockaddr *)at,
                           .ai_addrlen = sizeof *at,
                           .ai_next = next};
    return a;
}

int getaddrinfo(const char *restrict name, const char *restrict port, const struct addrinfo *restrict hints,
                struct addrinfo **restrict found)
{
    (void)hints;
    *found = NULL;
    asked++;
    if (strcmp(name, "silent") == 0) {
        sem_wait(&silence);
        sem_post(&silenced);
        return EAI_AGAIN;
    }
    if (strcmp(name, "name") != 0)
        return EAI_NONAME;
    for (int i = ADDRESSES_MAX - 1; i >= 0; i--) {
        if (addresses[i] != NULL)
            *found = address(addresses[i], port, *found);
    }
    return 0;
}

void freeaddrinfo(struct addrinfo *found)
{
    while (found != NULL) {
        struct addrinfo *next = found->ai_next;

        free(found);
        found = next;
    }
}

/* ---- waiting ---- */

static struct loop *loop;
static struct timers timers;

static void turn(void)
{
    loop_run(loop, loop_wait(loop, 1));
    timers_run(&timers, clock_steady());
}

#define UNTIL(true)                                                                                          \
    for (int64_t began = clock_steady().ms; !(true); turn())                                                 \
    assert_true(clock_steady().ms - began < MAX_WAIT_MS)

/* ---- the servers ---- */

static int port;

/* Binds the port, or a free one if it is 0. */
static int bind_port(const char *ip)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    socklen_t len = sizeof at;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), on = 1;

    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
    assert_int_equal(inet_pton(AF_INET, ip, &at.sin_addr), 1);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, len), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
    port = ntohs(at.sin_port);
    return fd;
}

/* Accepts no connections. A test needs its port at several addresses, so it is reserved at all of them. */
static int bind_at(const char *ip)
{
    static int reservation = -1;

    if (port == 0) {
        close(reservation);
        reservation = bind_port("0.0.0.0");
    }
    return bind_port(ip);
}

static int listen_at(const char *ip)
{
    int fd = bind_at(ip);

    assert_int_equal(listen(fd, 16), 0);
    return fd;
}

static int accept_from(int listener)
{
    int fd = -1;

    UNTIL((fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK)) >= 0);
    return fd;
}

/* Waits until the whole text has arrived. */
static void hears_text(int fd, const char *wanted)
{
    char got[1024] = "";
    size_t len = 0;

    for (int64_t began = clock_steady().ms; len < strlen(wanted); turn()) {
        ssize_t more = recv(fd, got + len, strlen(wanted) - len, 0);

        if (more == 0 || clock_steady().ms - began > MAX_WAIT_MS)
            fail_msg("got %s, and waited for: %s", got, wanted);
        len += more > 0 ? (size_t)more : 0;
    }
    assert_string_equal(got, wanted);
}

static void is_closed(int fd)
{
    char rest[1024];
    ssize_t n = 0;

    UNTIL((n = recv(fd, rest, sizeof rest, 0)) == 0 || (n < 0 && errno == ECONNRESET));
}

static void says(int fd, const char *text)
{
    assert_int_equal(send(fd, text, strlen(text), MSG_NOSIGNAL), strlen(text));
}

/* ---- the origin ---- */

static struct origin_rules *rules;
static struct backend *backend;

struct wanted {
    struct origin_call call; /* must be the first member */
    unsigned ended;
    enum answer_kind kind;
    char said[128];
};

static void on_ended(struct origin_call *call, const struct answer *answer)
{
    struct wanted *w = (struct wanted *)call;

    w->ended++;
    w->kind = answer->kind;
    if (answer->kind == ANSWER_VALUE)
        snprintf(w->said, sizeof w->said, "%.*s", (int)answer->value.len, (const char *)answer->value.data);
    else
        snprintf(w->said, sizeof w->said, "%s", answer->why != NULL ? answer->why : "");
}

static void use(const char *url, int timeout_ms)
{
    static const struct options options = {
        .max_item_size = 1000, .origin_ca_file = "", .origin_cert_file = "", .origin_key_file = ""};
    char text[256], err[256];

    snprintf(text, sizeof text, url, port);
    snprintf(text + strlen(text), sizeof text - strlen(text), " timeout %d", timeout_ms);
    rules = origin_rules_new(text, err, sizeof err);
    assert_non_null(rules);
    backend = backend_new(&rules->rules[0], loop, &timers, &options);
    assert_non_null(backend);
}

static void want(struct wanted *w, enum call_kind kind, const char *key)
{
    *w = (struct wanted){
        .call = {.kind = kind, .key = slice_of(key), .value = slice_of("v"), .ended = on_ended}};
    backend_start(backend, &w->call);
}

static void ends(struct wanted *w, enum answer_kind kind, const char *said)
{
    UNTIL(w->ended > 0);
    assert_int_equal(w->ended, 1);
    assert_string_equal(w->said, said);
    assert_int_equal(w->kind, kind);
}

static int open_all(void **state)
{
    (void)state;
    port = 0;
    asked = 0;
    memset(addresses, 0, sizeof addresses);
    addresses[0] = "127.0.0.1";
    loop = loop_new();
    return loop != NULL ? 0 : -1;
}

static int close_all(void **state)
{
    (void)state;
    backend_free(&backend);
    origin_rules_free(&rules);
    assert_false(timers_some(&timers));
    timers_free(&timers);
    loop_free(&loop);
    return 0;
}

#endif
