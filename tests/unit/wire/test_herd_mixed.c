/* test_herd_mixed.c - a thousand clients of all protocols read the same missing key. Some know leases, and a
 * herd-protect rule protects the others. One client loads the key, and the last plain reader may reload it.
 *
 * Each client behaves like a program that needs the value: it reads the key, loads and stores it if it has
 * to, and tries again if another client is loading it.
 *
 * CORRAL_BIN   directory of corrald   bin */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/unit/support/spawn.h"

enum { CROWD = 1000, REPLY = 256, FETCH_MS = 30, RETRY_MS = 5, MAX_WAIT_MS = 60000 };
#define PARK_MS 15000 /* after this time, each client loads the key itself */
/* A lease lasts longer than a fetch, even on a slow machine. But the others must not wait long for a dead
 * client. */
#ifdef CORRAL_SANITIZED
#define LEASE_MS 6000
#else
#define LEASE_MS 1500
#endif
#define TEXT(number)    TEXT_OF(number)
#define TEXT_OF(number) #number

enum kind { PLAIN_GET, GETLEASE, TEXT_GET, MG, LEASE_GET };
enum doing { ASKING, FETCHING, STORING, RESTING, DONE, DEAD };

struct client {
    enum kind kind;
    enum doing doing;
    int fd;
    int64_t until; /* FETCHING, RESTING */
    uint64_t token;
    char reply[REPLY];
    size_t len;
};

static struct spawned node;
static int text_port;
static struct client crowd[CROWD];
static int arrivals = -1; /* epoll: poll() would look at all connections again for each few replies */
static unsigned fetches, reloads, stores, done, deaths_wanted;
static const char *key;

static int64_t now_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* ---- requests ---- */

static void say(struct client *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void say(struct client *c, const char *format, ...)
{
    char text[REPLY];
    va_list args;
    int len;

    va_start(args, format);
    len = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    c->len = 0;
    c->reply[0] = '\0';
    assert_true(spawn_send(c->fd, text, (size_t)len));
}

static void ask(struct client *c)
{
    switch (c->kind) {
    case PLAIN_GET: say(c, "GET %s\r\n", key); break;
    case GETLEASE: say(c, "GETLEASE %s WAIT 10000\r\n", key); break;
    case TEXT_GET: say(c, "get %s\r\n", key); break;
    case MG: say(c, "mg %s v N30\r\n", key); break;
    case LEASE_GET: say(c, "lease-get %s\r\n", key); break;
    }
    c->doing = ASKING;
}

static void store(struct client *c)
{
    switch (c->kind) {
    case PLAIN_GET: say(c, "SET %s value EX 100\r\n", key); break;
    case GETLEASE: say(c, "SETLEASE %s %llu value EX 100\r\n", key, (unsigned long long)c->token); break;
    case TEXT_GET: say(c, "set %s 0 100 5\r\nvalue\r\n", key); break;
    case MG: say(c, "ms %s 5 T100\r\nvalue\r\n", key); break;
    case LEASE_GET:
        say(c, "lease-set %s %llu 0 100 5\r\nvalue\r\n", key, (unsigned long long)c->token);
        break;
    }
    stores++;
    c->doing = STORING;
}

/* ---- replies ---- */

static bool ends(const struct client *c, const char *end)
{
    size_t n = strlen(end);

    return c->len >= n && strcmp(c->reply + c->len - n, end) == 0;
}

static bool is_whole(const struct client *c)
{
    const char *at;

    if (!ends(c, "\r\n"))
        return false;
    if (c->doing == STORING)
        return true;
    switch (c->kind) {
    case PLAIN_GET: return ends(c, "$-1\r\n") || ends(c, "value\r\n");
    case GETLEASE: return (at = strstr(c->reply, "lease-ms\r\n:")) != NULL && strstr(at + 11, "\r\n") != NULL;
    case TEXT_GET:
    case LEASE_GET: return ends(c, "END\r\n");
    case MG: return strncmp(c->reply, "VA", 2) != 0 || strstr(strstr(c->reply, "\r\n") + 2, "\r\n") != NULL;
    }
    return false;
}

/* Returns true if the client has to load the key, with or without a lease. */
static bool is_sent(struct client *c)
{
    unsigned long long token = 0;
    const char *at;

    switch (c->kind) {
    case PLAIN_GET: return strcmp(c->reply, "$-1\r\n") == 0;
    case TEXT_GET: return strcmp(c->reply, "END\r\n") == 0;
    case MG: return strcmp(c->reply, "VA 0 W\r\n\r\n") == 0;
    case GETLEASE:
        if ((at = strstr(c->reply, "token\r\n:")) != NULL)
            token = strtoull(at + 8, NULL, 10);
        break;
    case LEASE_GET:
        if (strncmp(c->reply, "LVALUE ", 7) == 0)
            token = strtoull(strchr(c->reply + 7, ' '), NULL, 10);
        break;
    }
    c->token = token;
    return token > 1;
}

static bool has_stored(const struct client *c)
{
    return ends(c, "OK\r\n") || strcmp(c->reply, "STORED\r\n") == 0 || strcmp(c->reply, "HD\r\n") == 0;
}

static void finish(struct client *c, enum doing how)
{
    c->doing = how;
    done++;
    if (how == DEAD) {
        close(c->fd);
        c->fd = -1;
    }
}

static void heard(struct client *c)
{
    if (c->doing == STORING && has_stored(c)) {
        finish(c, DONE);
    } else if (c->doing == STORING) { /* its lease has ended */
        c->doing = RESTING;
        c->until = now_ms();
    } else if (strstr(c->reply, "value\r\n") != NULL &&
               (c->kind != GETLEASE || strstr(c->reply, "live") != NULL)) {
        finish(c, DONE);
    } else if (is_sent(c)) {
        if (stores > 0 && reloads == 0 && (c->kind == PLAIN_GET || c->kind == TEXT_GET))
            reloads++;
        else
            fetches++;
        c->doing = FETCHING;
        c->until = now_ms() + FETCH_MS;
        if (fetches <= deaths_wanted)
            finish(c, DEAD);
    } else {
        assert_true(c->kind == MG || c->kind == LEASE_GET || c->kind == GETLEASE);
        c->doing = RESTING;
        c->until = now_ms() + RETRY_MS;
    }
}

static void hear(struct client *c)
{
    ssize_t n = spawn_receive(c->fd, c->reply + c->len, sizeof c->reply - 1 - c->len);

    assert_true(n > 0);
    c->len += (size_t)n;
    c->reply[c->len] = '\0';
    if (is_whole(c))
        heard(c);
}

/* ---- the crowd ---- */

static void gather(const char *name)
{
    static const enum kind kinds[] = {PLAIN_GET, GETLEASE, TEXT_GET, MG,
                                      PLAIN_GET, GETLEASE, TEXT_GET, LEASE_GET};

    key = name;
    fetches = reloads = stores = done = 0;
    arrivals = epoll_create1(EPOLL_CLOEXEC);
    assert_true(arrivals >= 0);
    for (unsigned i = 0; i < CROWD; i++) {
        struct client *c = &crowd[i];

        *c = (struct client){.kind = kinds[i % 8]};
        c->fd = spawn_connect(c->kind == PLAIN_GET || c->kind == GETLEASE ? node.port : text_port);
        assert_true(c->fd >= 0);
        assert_int_equal(epoll_ctl(arrivals, EPOLL_CTL_ADD, c->fd,
                                   &(struct epoll_event){.events = EPOLLIN, .data.ptr = c}),
                         0);
    }
}

static void disperse(void)
{
    close(arrivals);
    for (unsigned i = 0; i < CROWD; i++) {
        if (crowd[i].fd >= 0)
            close(crowd[i].fd);
    }
}

static void run_timers(void)
{
    int64_t now = now_ms();

    for (unsigned i = 0; i < CROWD; i++) {
        struct client *c = &crowd[i];

        if (c->doing == FETCHING && now >= c->until)
            store(c);
        else if (c->doing == RESTING && now >= c->until)
            ask(c);
    }
}

/* Client `first` sends the first request. Returns when all clients have the value. */
static void run(unsigned first)
{
    struct epoll_event arrived[64];
    int64_t limit = now_ms() + MAX_WAIT_MS;

    for (unsigned i = 0; i < CROWD; i++)
        ask(&crowd[(first + i) % CROWD]);
    while (done < CROWD) {
        int n = epoll_wait(arrivals, arrived, 64, 2);

        assert_true(n >= 0);
        for (int i = 0; i < n; i++)
            hear(arrived[i].data.ptr);
        run_timers();
        if (now_ms() > limit)
            fail_msg("%u of %u have the value, after %u fetches", done, CROWD, fetches);
    }
}

/* ---- tests ---- */

/* Each death costs the time of a lease. If all took longer, this program or the node may not have run for so
 * long that a living client lost its lease, too. Then this begins again, with another key. */
static void crowd_at(const char *name, unsigned first, unsigned deaths)
{
    char other[16];
    int64_t began;

    deaths_wanted = deaths;
    for (unsigned tries = 1; tries <= 10; tries++) {
        snprintf(other, sizeof other, "%s:%u", name, tries);
        gather(other);
        began = now_ms();
        run(first);
        disperse();
        if (fetches == 1 + deaths ||
            (now_ms() - began < (int64_t)(1 + deaths) * LEASE_MS && now_ms() - began < PARK_MS))
            break;
    }
    assert_int_equal(fetches, 1 + deaths);
}

/* The protocol of the first client does not matter. */
static void test_one_client_loads_the_key(void **state)
{
    (void)state;
    if (node.pid == 0)
        skip();
    crowd_at("h:1", 0, 0);
    crowd_at("h:2", 1, 0);
    crowd_at("h:3", 2, 0);
    crowd_at("h:4", 3, 0);
    crowd_at("h:5", 7, 0);
}

static void test_one_more_client_loads_for_each_that_dies(void **state)
{
    (void)state;
    if (node.pid == 0)
        skip();
    crowd_at("h:6", 0, 1);
    crowd_at("h:7", 1, 1);
    crowd_at("h:8", 3, 2);
    crowd_at("h:9", 7, 3);
}

static int start(void **state)
{
    struct rlimit files = {.rlim_cur = 4096, .rlim_max = 4096};
    static char path[SPAWN_PATH_MAX];
    char ports[2][16];
    struct rlimit now;

    (void)state;
    if (getrlimit(RLIMIT_NOFILE, &now) == 0 && now.rlim_cur < files.rlim_cur &&
        now.rlim_max >= files.rlim_cur) {
        files.rlim_max = now.rlim_max;
        setrlimit(RLIMIT_NOFILE, &files);
    }
    if (!spawn_find_corrald(path))
        return 0; /* the tests are skipped */
    for (int tries = 0; tries < 5; tries++) {
        int port = spawn_free_port();

        text_port = spawn_free_port();
        snprintf(ports[0], sizeof ports[0], "%d", port);
        snprintf(ports[1], sizeof ports[1], "%d", text_port);
        if (port != text_port &&
            spawn_start(&node,
                        (char *[]){path, "--port", ports[1], "--memcache-port", ports[0], "--threads", "2",
                                   "--herd-protect", "h:* park " TEXT(PARK_MS) " lease " TEXT(LEASE_MS),
                                   "--lease-default-ms", TEXT(LEASE_MS), "--lease-min-ms", TEXT(LEASE_MS),
                                   "--lease-max-ms", TEXT(LEASE_MS), NULL},
                        port, "/dev/null")) {
            text_port = port;
            node.port = atoi(ports[1]);
            return 0;
        }
    }
    return -1;
}

static int stop(void **state)
{
    (void)state;
    return spawn_stop(&node) == 0 ? 0 : -1;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_client_loads_the_key),
        cmocka_unit_test(test_one_more_client_loads_for_each_that_dies),
    };

    return cmocka_run_group_tests(tests, start, stop);
}
