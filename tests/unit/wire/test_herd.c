/* test_herd.c - a thousand clients of both protocols, on two workers, read protected keys. One of them has to
 * load each key.
 *
 * CORRAL_BIN   directory of corrald   bin */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/unit/support/manual_clock.h"
#include "tests/unit/support/spawn.h"

enum { RESP = 500, MEMCACHE = 500, CROWD = RESP + MEMCACHE, TEXT_MAX = 4096, MAX_WAIT_MS = 60000 };

static struct spawned node;
static int memcache_port;
static int control = -1; /* a connection for other requests */

/* ---- time ---- */

static int64_t now_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static void nap(void)
{
    nanosleep(&(struct timespec){0, 2000000}, NULL);
}

/* ---- connections ---- */

static int client(int port)
{
    int fd = spawn_connect(port);

    assert_true(fd >= 0);
    return fd;
}

static void say(int fd, const char *text)
{
    assert_true(spawn_send(fd, text, strlen(text)));
}

/* Reads until the text ends with `end`. */
static void hear(int fd, const char *end, char text[TEXT_MAX])
{
    size_t len = 0, end_len = strlen(end);

    do {
        ssize_t n = spawn_receive(fd, text + len, TEXT_MAX - 1 - len);

        assert_true(n > 0);
        len += (size_t)n;
        assert_true(len < TEXT_MAX - 1);
    } while (len < end_len || memcmp(text + len - end_len, end, end_len) != 0);
    text[len] = '\0';
}

static void expect(int fd, const char *reply)
{
    char text[TEXT_MAX];

    hear(fd, reply, text);
    assert_string_equal(text, reply);
}

static void ask(const char *request, const char *reply)
{
    say(control, request);
    expect(control, reply);
}

static bool is_silent(int fd)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};

    return poll(&p, 1, 0) == 0;
}

static int64_t figure(const char *section, const char *name)
{
    char text[TEXT_MAX], request[64];
    const char *at;

    snprintf(request, sizeof request, "INFO %s\r\n", section);
    say(control, request);
    hear(control, "\r\n\r\n", text);
    at = text;
    do {
        at = strstr(at + 1, name);
        assert_non_null(at);
    } while (strchr(":=", at[strlen(name)]) == NULL);
    return atoll(at + strlen(name) + 1);
}

static int64_t herd(const char *name)
{
    return figure("herd", name);
}

static void await(const char *name, int64_t value)
{
    int64_t until = now_ms() + MAX_WAIT_MS;

    while (herd(name) != value) {
        if (now_ms() > until)
            fail_msg("%s is %lld, not %lld", name, (long long)herd(name), (long long)value);
        nap();
    }
}

/* Advances the stopped clock meanwhile, but not beyond `latest_ms`. */
static void await_more(const char *name, int64_t least, int64_t latest_ms)
{
    int64_t until = now_ms() + MAX_WAIT_MS;

    while (herd(name) < least) {
        assert_true(now_ms() < until);
        if (manual_clock_now_ms() < latest_ms)
            manual_clock_advance(1);
        nap();
    }
}

static void nothing_is_left(void)
{
    await("herd_parked_now", 0);
    await("herd_rule0:parked_now", 0);
    assert_int_equal(figure("clients", "blocked_clients"), 0);
}

static void rule(const char *text)
{
    char request[256];

    snprintf(request, sizeof request, "CONFIG SET herd-protect \"%s\"\r\n", text);
    ask("CONFIG SET herd-protect \"\"\r\n", "+OK\r\n");
    ask(request, "+OK\r\n");
    ask("CONFIG RESETSTAT\r\n", "+OK\r\n");
    ask("FLUSHALL\r\n", "+OK\r\n");
}

/* ---- the crowd ---- */

static int crowd[CROWD];

static bool is_resp(unsigned i)
{
    return i < RESP;
}

static void gather(void)
{
    for (unsigned i = 0; i < CROWD; i++) {
        crowd[i] = client(is_resp(i) ? node.port : memcache_port);
        if (i % 100 == 0)
            ask("PING\r\n", "+PONG\r\n"); /* waits until these connections are accepted, because the backlog
                                             has no room for more */
    }
}

static void disperse(void)
{
    for (unsigned i = 0; i < CROWD; i++) {
        if (crowd[i] >= 0)
            close(crowd[i]);
        crowd[i] = -1;
    }
}

static void get(unsigned i, const char *key)
{
    char request[128];

    snprintf(request, sizeof request, is_resp(i) ? "GET %s\r\n" : "get %s\r\n", key);
    say(crowd[i], request);
}

static void all_get(const char *key)
{
    for (unsigned i = 0; i < CROWD; i++)
        get(i, key);
}

static const char *miss(unsigned i)
{
    return is_resp(i) ? "$-1\r\n" : "END\r\n";
}

/* Returns the client that got the miss. All others still wait. The statistics may know of the miss before the
 * other worker has sent it. */
static unsigned the_one(void)
{
    int64_t until = now_ms() + MAX_WAIT_MS;
    unsigned one = CROWD;

    while (one == CROWD) {
        assert_true(now_ms() < until);
        for (unsigned i = 0; i < CROWD; i++) {
            if (crowd[i] < 0 || is_silent(crowd[i]))
                continue;
            assert_int_equal(one, CROWD);
            one = i;
        }
    }
    expect(crowd[one], miss(one));
    return one;
}

/* All clients that are still connected, except for `but`, get the value. */
static void all_hear_value(const char *key, unsigned but)
{
    char reply[128];

    for (unsigned i = 0; i < CROWD; i++) {
        if (crowd[i] < 0 || i == but)
            continue;
        if (is_resp(i))
            snprintf(reply, sizeof reply, "$5\r\nvalue\r\n");
        else
            snprintf(reply, sizeof reply, "VALUE %s 0 5\r\nvalue\r\nEND\r\n", key);
        expect(crowd[i], reply);
    }
}

/* ---- tests ---- */

static void test_one_of_a_thousand_clients_loads_the_key(void **state)
{
    unsigned one;

    (void)state;
    rule("h:* park 600000 lease 600000");
    manual_clock_stop(); /* so that they come in one burst */
    all_get("h:1");
    await("herd_parked_now", CROWD - 1);
    one = the_one();
    assert_int_equal(herd("herd_fetches"), 1);
    if (is_resp(one)) {
        say(crowd[one], "SET h:1 value\r\n");
        expect(crowd[one], "+OK\r\n");
    } else {
        say(crowd[one], "set h:1 0 0 5\r\nvalue\r\n");
        expect(crowd[one], "STORED\r\n");
    }
    all_hear_value("h:1", one);
    nothing_is_left();
    assert_int_equal(herd("herd_fetches"), 1);
    assert_int_equal(herd("herd_fetches_avoided"), CROWD - 1);
    assert_int_equal(herd("herd_fills"), 1);
}

/* All clients read the key again and again. Each time it expires, one of them gets a miss. */
static void test_one_client_loads_the_key_after_each_expiry(void **state)
{
    enum { ENDINGS = 5, FETCH_MS = 20 };
    struct pollfd p[CROWD];
    unsigned misses = 0, one = 0;
    int64_t fetched_at = 0, until = now_ms() + MAX_WAIT_MS;

    (void)state;
    rule("h:* park 600000 lease 600000");
    all_get("h:2");
    for (unsigned i = 0; i < CROWD; i++)
        p[i] = (struct pollfd){.fd = crowd[i], .events = POLLIN};
    while (misses < ENDINGS || fetched_at != 0) {
        assert_true(now_ms() < until);
        if (fetched_at != 0 && now_ms() >= fetched_at) {
            /* the last value stays, because some clients still read it */
            ask(misses < ENDINGS ? "SET h:2 value PX 60\r\n" : "SET h:2 value\r\n", "+OK\r\n");
            fetched_at = 0;
            if (misses < ENDINGS)
                get(one, "h:2");
        }
        assert_true(poll(p, CROWD, 1) >= 0);
        for (unsigned i = 0; i < CROWD; i++) {
            char text[TEXT_MAX];

            if (!(p[i].revents & POLLIN))
                continue;
            hear(crowd[i], "\r\n", text);
            if (!is_resp(i) && strcmp(text, "END\r\n") != 0 && strstr(text, "\r\nEND\r\n") == NULL)
                hear(crowd[i], "END\r\n", text);
            if (strcmp(text, miss(i)) == 0) {
                assert_int_equal(fetched_at, 0); /* no other client is loading it */
                misses++;
                one = i;
                fetched_at = now_ms() + FETCH_MS;
            } else if (misses < ENDINGS || fetched_at != 0) {
                get(i, "h:2");
            }
        }
    }
    assert_int_equal(herd("herd_fetches"), ENDINGS);
    nothing_is_left();
}

static void test_a_client_that_disconnects_returns_its_lease(void **state)
{
    unsigned first, second;

    (void)state;
    rule("h:* park 600000 lease 600000");
    all_get("h:3");
    await("herd_parked_now", CROWD - 1);
    first = the_one();
    close(crowd[first]);
    crowd[first] = -1;
    await("herd_fetches", 2);
    await("herd_parked_now", CROWD - 2);
    second = the_one();
    ask("SET h:3 value\r\n", "+OK\r\n");
    all_hear_value("h:3", second);
    assert_int_equal(herd("herd_fetches"), 2);
    crowd[first] = client(is_resp(first) ? node.port : memcache_port);
    nothing_is_left();
}

/* If the client with the lease hangs, the others wait 1.5 times as long as earlier fills have taken. */
static void test_leases_are_short_if_loads_are_quick(void **state)
{
    char request[64];
    int64_t from;

    (void)state;
    rule("q:* park 600000");
    manual_clock_stop();
    for (unsigned i = 0; i < 10; i++) {
        snprintf(request, sizeof request, "GET q:quick%u\r\n", i);
        ask(request, "$-1\r\n");
        manual_clock_advance(1);
        snprintf(request, sizeof request, "SET q:quick%u 1\r\n", i);
        ask(request, "+OK\r\n");
    }
    from = manual_clock_now_ms();
    all_get("q:4");
    await("herd_parked_now", CROWD - 1);
    await_more("herd_fetches", 12, from + 500);
    /* A lease that has expired is not counted if the node removes its item before the next client asks. */
    await_more("herd_leases_expired", 1, INT64_MAX);
    assert_in_range(herd("herd_fetches"), 12,
                    30); /* after each lease that expires, the next one is twice as long */
    ask("SET q:4 value\r\n", "+OK\r\n");
    nothing_is_left();
}

static void test_after_a_flush_or_delete_one_more_client_loads(void **state)
{
    unsigned first, second, third;

    (void)state;
    rule("h:* park 600000 lease 600000");
    all_get("h:5");
    await("herd_parked_now", CROWD - 1);
    first = the_one();
    ask("FLUSHALL\r\n", "+OK\r\n");
    await("herd_fetches", 2);
    await("herd_parked_now", CROWD - 2);
    second = the_one();
    ask("DEL h:5\r\n", ":0\r\n");
    await("herd_fetches", 3);
    await("herd_parked_now", CROWD - 3);
    third = the_one();
    /* Only the third of these equal values must have been loaded after the delete. */
    for (unsigned i = 0, late = first; i < 2; i++, late = second) {
        say(crowd[late], is_resp(late) ? "SET h:5 value\r\n" : "set h:5 0 0 5\r\nvalue\r\n");
        expect(crowd[late], is_resp(late) ? "$-1\r\n" : "NOT_STORED\r\n");
    }
    say(crowd[third], is_resp(third) ? "SET h:5 value\r\n" : "set h:5 0 0 5\r\nvalue\r\n");
    expect(crowd[third], is_resp(third) ? "+OK\r\n" : "STORED\r\n");
    get(first, "h:5");
    get(second, "h:5");
    all_hear_value("h:5", third);
    nothing_is_left();
}

static void test_waiting_requests_are_answered_in_order(void **state)
{
    enum { QUEUE = 12 };

    (void)state;
    rule("h:* park 600000 lease 600000");
    ask("GET h:q\r\n", "$-1\r\n");
    for (unsigned i = 0; i < QUEUE; i++) { /* of both protocols, and so on both workers */
        get(i % 2 == 0 ? i : RESP + i, "h:q");
        await("herd_parked_now", i + 1);
    }
    close(crowd[4]);
    crowd[4] = -1;
    await("herd_parked_now", QUEUE - 1);
    for (unsigned i = 0; i < QUEUE; i++) {
        unsigned next = i % 2 == 0 ? i : RESP + i;

        if (crowd[next] < 0)
            continue;
        ask("DEL h:q\r\n", ":0\r\n");
        expect(crowd[next], miss(next));
        await("herd_parked_now", QUEUE - (i < 4 ? 2 : 1) - (int64_t)i);
    }
}

static void test_disconnected_waiters_leave_nothing_behind(void **state)
{
    (void)state;
    rule("h:* park 600000 lease 600000");
    all_get("h:6");
    await("herd_parked_now", CROWD - 1);
    disperse();
    nothing_is_left();
    gather();
}

/* A client waits for one of two keys. When it gets its reply, the other key exists. So the client never had a
 * miss of this key, and its next SET is not a late fill. */
static void test_a_client_without_a_miss_is_never_late(void **state)
{
    int holder = client(node.port), other = client(node.port);

    (void)state;
    rule("a:* park 0 lease 600000; b:* park 600000 lease 600000");
    manual_clock_stop(); /* one burst */
    say(holder, "GET a:1\r\nGET b:1\r\n");
    expect(holder, "$-1\r\n$-1\r\n");
    say(other, "MGET a:1 b:1\r\n");
    await("herd_parked_now", 1);
    say(holder, "SET a:1 one\r\nSET b:1 two\r\n");
    expect(holder, "+OK\r\n+OK\r\n");
    expect(other, "*2\r\n$3\r\none\r\n$3\r\ntwo\r\n");
    say(other, "SET a:1 new\r\n");
    expect(other, "+OK\r\n");
    assert_int_equal(herd("herd_late_fills"), 0);
    close(holder);
    close(other);
    nothing_is_left();
}

enum { BIG = 65536, BIG_REPLY = BIG + sizeof "$65536\r\n\r\n" - 1 };

/* Returns a number from the client's line in CLIENT LIST. */
static int64_t client_field(int64_t id, const char *name)
{
    char text[TEXT_MAX], request[64];
    const char *at;

    snprintf(request, sizeof request, "CLIENT LIST ID %lld\r\n", (long long)id);
    say(control, request);
    hear(control, "\n\r\n", text);
    at = strstr(text, name);
    assert_non_null(at);
    return atoll(at + strlen(name));
}

/* Returns how many bytes of replies the system has not taken yet. */
static int64_t unread(int64_t id)
{
    return client_field(id, " omem=");
}

/* Returns the size of all replies so far. */
static int64_t produced(int64_t id)
{
    return client_field(id, " tot-net-out=") + unread(id);
}

/* Asks for the large value until this client has more than so many bytes of unread replies, and the system
 * has taken all that it can take. Each reply is awaited, so that `bytes` is exceeded by one reply at most. */
static void leave_unread(int fd, int64_t id, int64_t bytes)
{
    enum { CERTAIN = 20 };
    int64_t until = now_ms() + MAX_WAIT_MS, expected = produced(id), last = -1;

    for (unsigned same = 0; same < CERTAIN; nap()) {
        int64_t now;

        assert_true(now_ms() < until);
        if (produced(id) != expected)
            continue;
        now = unread(id);
        same = now == last ? same + 1 : 0;
        last = now;
        if (now > bytes)
            continue;
        say(fd, "GET big\r\n");
        expected += BIG_REPLY;
        same = 0;
    }
}

/* The first waiting client has more unread replies than allowed. So the node does not execute its read, and
 * continues with the next client. The allowance soon grows to NEARLY, and then stays for 10 s: see
 * backlog.h. */
static void test_a_client_that_does_not_read_delays_no_other(void **state)
{
    enum { LIMIT = 4 << 20, NEARLY = LIMIT - LIMIT / 8 };
    static char value[BIG + 64];
    int holder = client(node.port), first = client(node.port), second = client(node.port);
    char text[TEXT_MAX];
    int64_t id;

    (void)state;
    rule("h:* park 600000 lease 600000");
    ask("CONFIG SET client-output-buffer-limit 4mb\r\n", "+OK\r\n");
    snprintf(value, sizeof value, "*3\r\n$3\r\nSET\r\n$3\r\nbig\r\n$%d\r\n%0*d\r\n", BIG, BIG, 0);
    ask(value, "+OK\r\n");
    say(holder, "GET h:20\r\n");
    expect(holder, "$-1\r\n");
    say(first, "CLIENT ID\r\n");
    hear(first, "\r\n", text);
    id = atoll(text + 1);
    leave_unread(first, id, NEARLY - BIG_REPLY);
    manual_clock_stop();
    say(first, "GET big\r\nGET big\r\nGET h:20\r\n");
    await("herd_parked_now", 1);
    assert_true(unread(id) > NEARLY);
    say(second, "GET h:20\r\n");
    await("herd_parked_now", 2);
    close(holder);
    expect(second, "$-1\r\n"); /* long before its wait would end */
    close(first);
    close(second);
    ask("CONFIG SET client-output-buffer-limit 256mb\r\n", "+OK\r\n");
    nothing_is_left();
}

static void test_the_waiting_time_is_limited(void **state)
{
    (void)state;
    rule("w:* park 2000 lease 600000");
    manual_clock_stop();
    all_get("w:7");
    await("herd_parked_now", CROWD - 1);
    manual_clock_advance(2001);
    for (unsigned i = 0; i < CROWD; i++)
        expect(crowd[i], miss(i));
    assert_int_equal(herd("herd_fetches"), CROWD);
    assert_int_equal(herd("herd_fetches_avoided"), 0);
    nothing_is_left();
}

/* With park 0, every client gets a miss. */
static void test_misses_without_a_wait_count_as_loads(void **state)
{
    (void)state;
    rule("w:* park 0 lease 600000");
    all_get("w:8");
    for (unsigned i = 0; i < CROWD; i++)
        expect(crowd[i], miss(i));
    assert_int_equal(herd("herd_fetches"), CROWD);
    nothing_is_left();
}

static void test_limits(void **state)
{
    (void)state;
    rule("h:* park 600000 lease 600000");
    ask("CONFIG SET herd-waiters-per-key 5 herd-waiters-max 7\r\n", "+OK\r\n");
    for (unsigned i = 0; i < 10; i++)
        get(i, "h:8");
    await("herd_parked_now", 5);
    await("herd_waiters_refused", 4);
    for (unsigned i = 10; i < 15; i++)
        get(i, "h:9");
    await("herd_parked_now", 7);
    await("herd_waiters_refused", 6);
    ask("CONFIG SET herd-waiters-per-key 5000 herd-waiters-max 10000\r\n", "+OK\r\n");
    disperse();
    nothing_is_left();
}

/* If clients never store the keys of a prefix, other clients no longer wait for them. When clients store them
 * again, the others wait again. */
static void test_requests_stop_waiting_if_no_client_stores(void **state)
{
    char request[64];
    int64_t stopped;

    (void)state;
    stopped = herd("herd_prefixes_stopped");
    rule("nobody:* park 30 lease 600000");
    for (unsigned i = 0; i < 10; i++) {
        snprintf(request, sizeof request, "nobody:%u", i);
        get(0, request);
        expect(crowd[0], miss(0));
        get(1, request);
        expect(crowd[1], miss(1));
    }
    assert_int_equal(herd("herd_parking_stopped"), 1);
    assert_int_equal(herd("herd_prefixes_stopped"), stopped + 1);
    assert_in_range(herd("herd_parked"), 1, 9);
    assert_int_equal(herd("herd_parked") + herd("herd_not_parked"), 10);
    for (unsigned i = 0; i < 10; i++) {
        snprintf(request, sizeof request, "SET nobody:%u 1\r\n", i);
        ask(request, "+OK\r\n");
    }
    assert_int_equal(herd("herd_prefixes_stopped"), stopped);
}

/* If two clients waited for each other, neither would get a value. */
static void test_awaited_clients_do_not_wait(void **state)
{
    (void)state;
    rule("h:* park 600000 lease 600000");
    say(crowd[0], "GET h:a\r\n");
    expect(crowd[0], "$-1\r\n");
    say(crowd[1], "GET h:b\r\nGET h:a\r\n");
    expect(crowd[1], "$-1\r\n");
    await("herd_parked_now", 1); /* nobody waits for its own key */
    say(crowd[0], "GET h:b\r\nGET h:a\r\nMGET h:a h:b\r\n");
    expect(crowd[0], "$-1\r\n$-1\r\n*2\r\n$-1\r\n$-1\r\n");
    say(crowd[0], "SET h:a 1\r\n");
    expect(crowd[0], "+OK\r\n");
    expect(crowd[1], "$1\r\n1\r\n");
    say(crowd[0], "SET h:b 1\r\n"); /* now this client loads nothing any more */
    expect(crowd[0], "+OK\r\n");
    manual_clock_stop(); /* one burst */
    say(crowd[1], "GET h:c\r\n");
    expect(crowd[1], "$-1\r\n");
    say(crowd[0], "GET h:c\r\n");
    await("herd_parked_now", 1);
    say(crowd[1], "SET h:c 2\r\n");
    expect(crowd[1], "+OK\r\n");
    expect(crowd[0], "$1\r\n2\r\n");
}

static void test_a_request_for_several_keys_gets_one_reply(void **state)
{
    (void)state;
    rule("h:* park 600000 lease 600000");
    manual_clock_stop(); /* one burst */
    ask("SET h:x X\r\n", "+OK\r\n");
    ask("GET h:y\r\n", "$-1\r\n");
    ask("CONFIG RESETSTAT\r\n", "+OK\r\n");
    say(crowd[0], "MGET h:x h:y h:x\r\n");
    say(crowd[RESP], "gets h:x h:y\r\n");
    say(crowd[RESP + 1], "get h:x h:y h:x\r\n");
    say(crowd[RESP + 2], "mg h:y v\r\nmn\r\n");
    say(crowd[RESP + 3], "gat 100 h:x h:y\r\n");
    await("herd_parked_now", 5);
    ask("SET h:y Y\r\n", "+OK\r\n");
    expect(crowd[0], "*3\r\n$1\r\nX\r\n$1\r\nY\r\n$1\r\nX\r\n");
    expect(crowd[RESP + 1], "VALUE h:x 0 1\r\nX\r\nVALUE h:y 0 1\r\nY\r\nVALUE h:x 0 1\r\nX\r\nEND\r\n");
    expect(crowd[RESP + 2], "VA 1\r\nY\r\nMN\r\n");
    expect(crowd[RESP + 3], "VALUE h:x 0 1\r\nX\r\nVALUE h:y 0 1\r\nY\r\nEND\r\n");
    assert_int_equal(figure("stats", "keyspace_hits"), 3 + 2 + 3 + 1 + 2);
    assert_int_equal(figure("stats", "keyspace_misses"), 0);
    nothing_is_left();
}

/* The client first waits, and then takes leases. So each key is loaded once. */
static void test_requests_for_several_keys_wait_before_they_take_leases(void **state)
{
    bool first_waits;

    (void)state;
    rule("h:* park 600000 lease 600000");
    manual_clock_stop(); /* one burst */
    ask("GET h:held\r\n", "$-1\r\n");
    say(crowd[0], "MGET h:free1 h:held h:free2\r\n");
    say(crowd[RESP], "get h:free1 h:held h:free2\r\n");
    await("herd_parked_now", 2);
    assert_int_equal(herd("herd_fetches"), 1);
    ask("SET h:held 1\r\n", "+OK\r\n");
    await("herd_fetches",
          3); /* one of the clients got both leases, and the other one waits for the first key */
    await("herd_parked_now", 1);
    while ((first_waits = is_silent(crowd[0])) && is_silent(crowd[RESP]))
        nap();
    ask("MSET h:free1 2 h:free2 3\r\n", "+OK\r\n");
    if (first_waits) {
        expect(crowd[RESP], "VALUE h:held 0 1\r\n1\r\nEND\r\n");
        expect(crowd[0], "*3\r\n$1\r\n2\r\n$1\r\n1\r\n$1\r\n3\r\n");
    } else {
        expect(crowd[0], "*3\r\n$-1\r\n$1\r\n1\r\n$-1\r\n");
        expect(crowd[RESP],
               "VALUE h:free1 0 1\r\n2\r\nVALUE h:held 0 1\r\n1\r\nVALUE h:free2 0 1\r\n3\r\nEND\r\n");
    }
    assert_int_equal(herd("herd_fetches"), 3);
    nothing_is_left();
}

/* A hundred clients read the same twenty keys. One client loads all of them. */
static void test_many_clients_ask_for_many_keys(void **state)
{
    enum { MANY = 100, KEYS = 20 };
    char request[1024] = "MGET", key[32];

    (void)state;
    rule("h:* park 600000 lease 600000");
    manual_clock_stop(); /* one burst */
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, " h:many%u", i);
        strcat(request, key);
    }
    strcat(request, "\r\n");
    for (unsigned i = 0; i < MANY; i++)
        say(crowd[i], request);
    await("herd_parked_now", MANY - 1);
    assert_int_equal(herd("herd_fetches"), KEYS);
    for (unsigned i = KEYS; i-- > 0;) {
        snprintf(request, sizeof request, "SET h:many%u 1\r\n", i);
        ask(request, "+OK\r\n");
    }
    await("herd_parked_now", 0);
    assert_int_equal(herd("herd_fetches"), KEYS);
    nothing_is_left();
}

static void test_binary_gets_wait(void **state)
{
    static const char request[] = "\x80\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x07"
                                  "\x00\x00\x00\x00\x00\x00\x00\x00h:z";
    char reply[28 + 5];
    size_t len = 0;
    int fd;

    (void)state;
    rule("h:* park 600000 lease 600000");
    manual_clock_stop(); /* one burst */
    ask("GET h:z\r\n", "$-1\r\n");
    fd = client(memcache_port);
    assert_true(spawn_send(fd, request, sizeof request - 1));
    await("herd_parked_now", 1);
    ask("SET h:z value\r\n", "+OK\r\n");
    while (len < sizeof reply) {
        ssize_t n = spawn_receive(fd, reply + len, sizeof reply - len);

        assert_true(n > 0);
        len += (size_t)n;
    }
    assert_memory_equal(reply + 28, "value", 5);
    close(fd);
}

static void test_requests_in_a_transaction_do_not_wait(void **state)
{
    (void)state;
    rule("h:* park 600000 lease 600000");
    ask("GET h:t\r\n", "$-1\r\n");
    say(crowd[0], "MULTI\r\nGET h:t\r\nEXEC\r\n");
    expect(crowd[0], "+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n");
}

static void await_expiry(const char *key)
{
    char text[TEXT_MAX], request[64];

    snprintf(request, sizeof request, "EXISTS %s\r\n", key);
    do {
        nap();
        say(control, request);
        hear(control, "\r\n", text);
    } while (strcmp(text, ":0\r\n") != 0);
}

static void test_other_clients_get_the_old_value_during_the_grace(void **state)
{
    (void)state;
    rule("h:* park 600000 lease 600000 grace 60000");
    ask("SET h:g old PX 30\r\n", "+OK\r\n");
    await_expiry("h:g");
    ask("GET h:g\r\n", "$-1\r\n");
    say(crowd[0], "GET h:g\r\nMGET h:g h:g\r\n");
    expect(crowd[0], "$3\r\nold\r\n*2\r\n$3\r\nold\r\n$3\r\nold\r\n");
    say(crowd[RESP], "get h:g\r\nmg h:g v\r\n");
    expect(crowd[RESP], "VALUE h:g 0 3\r\nold\r\nEND\r\nVA 3 Z X\r\nold\r\n");
    assert_int_equal(herd("herd_stale_served"), 5);
    ask("SET h:g new\r\n", "+OK\r\n");
    say(crowd[0], "GET h:g\r\n");
    expect(crowd[0], "$3\r\nnew\r\n");
}

static void test_no_client_gets_an_expired_value_without_a_grace(void **state)
{
    (void)state;
    rule("q:* park 600000 lease 600000");
    ask("GET q:1\r\n", "$-1\r\n");
    say(crowd[0], "MULTI\r\nGET q:1\r\nEXEC\r\n");
    expect(crowd[0], "+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n");
    ask("SET q:1 old PX 30\r\n", "+OK\r\n");
    await_expiry("q:1");
    ask("GET q:1\r\n", "$-1\r\n");
    get(1, "q:1");
    await("herd_parked_now", 1);
    say(crowd[1], "PING\r\n"); /* this client uses the connection for another request, so it cannot wait */
    expect(crowd[1], "$-1\r\n+PONG\r\n");
}

static void test_one_reader_refreshes_early(void **state)
{
    enum { TTL_MS = 4000, FETCH_MS = 400 };
    int64_t from;
    char text[TEXT_MAX];

    (void)state;
    rule("h:* park 600000 lease 600000 early on");
    manual_clock_stop();
    ask("GET h:e\r\n", "$-1\r\n");
    manual_clock_advance(FETCH_MS);
    ask("SET h:e value PX 4000\r\n", "+OK\r\n");
    from = manual_clock_now_ms();
    do {
        manual_clock_advance(5);
        say(crowd[0], "GET h:e\r\n");
        hear(crowd[0], "\r\n", text);
    } while (strcmp(text, "$-1\r\n") != 0);
    assert_true(manual_clock_now_ms() - from < TTL_MS);
    for (unsigned i = 1; i < 5; i++) { /* the others still get the value */
        get(i, "h:e");
        expect(crowd[i], "$5\r\nvalue\r\n");
    }
    assert_int_equal(herd("herd_early_refreshes"), 1);
    say(crowd[0], "SET h:e again PX 60000\r\n");
    expect(crowd[0], "+OK\r\n");
    get(1, "h:e");
    expect(crowd[1], "$5\r\nagain\r\n");
}

static void test_wrong_rules_change_nothing(void **state)
{
    (void)state;
    rule("h:* park 5");
    ask("CONFIG SET herd-protect \"h:* prk 5\"\r\n",
        "-ERR CONFIG SET failed (possibly related to argument "
        "'herd-protect') - rule 1: 'prk' is none of park, "
        "lease, grace, early, reload, lock, pool, addresses, deletes and fetches\r\n");
    ask("CONFIG GET herd-protect\r\n", "*2\r\n$12\r\nherd-protect\r\n$10\r\nh:* park 5\r\n");
}

/* This is the last test: waiting clients get a miss before the node ends. */
static void test_a_stopping_node_answers_waiting_clients(void **state)
{
    (void)state;
    rule("h:* park 600000 lease 600000");
    all_get("h:end");
    await("herd_parked_now", CROWD - 1);
    close(control);
    control = -1;
    assert_int_equal(spawn_stop(&node), 0);
    for (unsigned i = 0; i < CROWD; i++) {
        char byte;

        expect(crowd[i], miss(i));
        assert_int_equal(spawn_receive(crowd[i], &byte, 1), 0);
    }
}

/* ---- setup ---- */

/* Each test begins with new connections and a running clock. */
static int fresh(void **state)
{
    (void)state;
    manual_clock_run();
    disperse();
    if (control >= 0)
        close(control);
    control = client(node.port);
    gather();
    return 0;
}

static int start(void **state)
{
    char program[SPAWN_PATH_MAX], port[16], memcache[16];
    struct rlimit files;
    char *argv[] = {program, "--port", port, "--memcache-port", memcache, "--threads", "2", NULL};

    (void)state;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
    files.rlim_cur = files.rlim_max < 4096 ? files.rlim_max : 4096;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
    manual_clock_install();
    assert_true(spawn_find_corrald(program));
    snprintf(port, sizeof port, "%d", spawn_free_port());
    memcache_port = spawn_free_port();
    snprintf(memcache, sizeof memcache, "%d", memcache_port);
    if (!spawn_start(&node, argv, atoi(port), "/dev/null"))
        return -1;
    memset(crowd, -1, sizeof crowd);
    return 0;
}

static int finish(void **state)
{
    (void)state;
    disperse();
    if (control >= 0)
        close(control);
    spawn_stop(&node);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_one_of_a_thousand_clients_loads_the_key, fresh),
        cmocka_unit_test_setup(test_one_client_loads_the_key_after_each_expiry, fresh),
        cmocka_unit_test_setup(test_a_client_that_disconnects_returns_its_lease, fresh),
        cmocka_unit_test_setup(test_leases_are_short_if_loads_are_quick, fresh),
        cmocka_unit_test_setup(test_after_a_flush_or_delete_one_more_client_loads, fresh),
        cmocka_unit_test_setup(test_waiting_requests_are_answered_in_order, fresh),
        cmocka_unit_test_setup(test_disconnected_waiters_leave_nothing_behind, fresh),
        cmocka_unit_test_setup(test_a_client_without_a_miss_is_never_late, fresh),
        cmocka_unit_test_setup(test_a_client_that_does_not_read_delays_no_other, fresh),
        cmocka_unit_test_setup(test_the_waiting_time_is_limited, fresh),
        cmocka_unit_test_setup(test_misses_without_a_wait_count_as_loads, fresh),
        cmocka_unit_test_setup(test_limits, fresh),
        cmocka_unit_test_setup(test_requests_stop_waiting_if_no_client_stores, fresh),
        cmocka_unit_test_setup(test_awaited_clients_do_not_wait, fresh),
        cmocka_unit_test_setup(test_a_request_for_several_keys_gets_one_reply, fresh),
        cmocka_unit_test_setup(test_requests_for_several_keys_wait_before_they_take_leases, fresh),
        cmocka_unit_test_setup(test_many_clients_ask_for_many_keys, fresh),
        cmocka_unit_test_setup(test_binary_gets_wait, fresh),
        cmocka_unit_test_setup(test_requests_in_a_transaction_do_not_wait, fresh),
        cmocka_unit_test_setup(test_other_clients_get_the_old_value_during_the_grace, fresh),
        cmocka_unit_test_setup(test_no_client_gets_an_expired_value_without_a_grace, fresh),
        cmocka_unit_test_setup(test_one_reader_refreshes_early, fresh),
        cmocka_unit_test_setup(test_wrong_rules_change_nothing, fresh),
        cmocka_unit_test_setup(test_a_stopping_node_answers_waiting_clients, fresh),
    };
    return cmocka_run_group_tests(tests, start, finish);
}
