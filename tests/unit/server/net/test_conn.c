/* test_conn.c - each reply goes to the client that has sent the request, even if clients disconnect. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <cmocka.h>

#include "tests/unit/support/spawn.h"

static void say(int fd, const char *text)
{
    assert_true(spawn_send(fd, text, strlen(text)));
}

static void expect(int fd, const char *wanted)
{
    char text[256];
    size_t len = 0;

    while (len < strlen(wanted)) {
        ssize_t n = spawn_receive(fd, text + len, strlen(wanted) - len);

        assert_true(n > 0);
        len += (size_t)n;
    }
    text[len] = '\0';
    assert_string_equal(text, wanted);
}

static struct spawned node;
static int memcache_port;
static char log_path[64];

static int start(void **state)
{
    char path[SPAWN_PATH_MAX], port[8], mc_port[8];

    (void)state;
    node.port = spawn_free_port();
    do
        memcache_port = spawn_free_port();
    while (memcache_port == node.port);
    snprintf(port, sizeof port, "%d", node.port);
    snprintf(mc_port, sizeof mc_port, "%d", memcache_port);
    snprintf(log_path, sizeof log_path, "/tmp/test_conn.%d", (int)getpid());
    char *argv[] = {path,    "--port",    port, "--memcache-port",
                    mc_port, "--threads", "1",  "--enable-debug-command",
                    "yes",   NULL};
    return spawn_find_corrald(path) && spawn_start(&node, argv, node.port, log_path) ? 0 : -1;
}

static int stop(void **state)
{
    (void)state;
    unlink(log_path);
    return spawn_stop(&node);
}

/* A request and the end of its connection arrive while the node sleeps. The node reads the request, and
 * notices the end when it replies. */
static void replies_to_a_closed_connection_are_dropped(void **state)
{
    struct linger at_once = {.l_onoff = 1, .l_linger = 0};
    int sleeper = spawn_connect(node.port), other = spawn_connect(node.port);

    (void)state;
    say(other, "SET secret hush\r\n");
    expect(other, "+OK\r\n");
    for (unsigned i = 0; i < 3; i++) {
        int leaver = spawn_connect(node.port);

        say(leaver, "PING\r\n");
        expect(leaver, "+PONG\r\n");
        say(sleeper, "DEBUG SLEEP 0.3\r\n");
        usleep(100 * 1000);
        say(leaver, "GET secret\r\n");
        setsockopt(leaver, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
        close(leaver); /* this closes the connection with a reset */
        say(other, "PING\r\n");
        expect(sleeper, "+OK\r\n");
        expect(other, "+PONG\r\n");
    }
    close(sleeper);
    close(other);
}

/* Returns the number of the node's socket for this client. */
static int socket_of(int client)
{
    char text[1024] = "", *number;

    say(client, "CLIENT INFO\r\n");
    while (strstr(text, "\n\r\n") == NULL)
        assert_true(spawn_receive(client, text + strlen(text), sizeof text - strlen(text) - 1) > 0);
    assert_non_null(number = strstr(text, " fd="));
    return atoi(number + 4);
}

/* Returns true if the node wants to know about events of this socket. */
static bool is_watched(int number)
{
    char command[128];

    snprintf(command, sizeof command, "cat /proc/%d/fdinfo/* | grep -q '^tfd: *%d '", (int)node.pid, number);
    return system(command) == 0;
}

/* If the node starts a program, that one has the sockets of all clients for a moment. So the system would
 * still report events of a socket that the node has closed. */
static void closed_connections_cause_no_events(void **state)
{
    int leaver = spawn_connect(node.port), other = spawn_connect(node.port), number = socket_of(leaver);
    int process = (int)syscall(SYS_pidfd_open, node.pid, 0);
    int shared = (int)syscall(SYS_pidfd_getfd, process, number, 0);

    (void)state;
    assert_true(is_watched(number));
    close(leaver);
    for (unsigned i = 0; i < 1000 && is_watched(number); i++) {
        say(other, "PING\r\n");
        expect(other, "+PONG\r\n");
    }
    assert_false(is_watched(number));
    close(shared);
    close(process);
    close(other);
}

enum { LARGE = 20000000 };

static void send_large(int fd)
{
    static char value[LARGE];

    memset(value, 'x', sizeof value);
    assert_true(spawn_send(fd, value, sizeof value));
    say(fd, "\r\n");
}

static void skip_large(int fd)
{
    static char text[65536];

    for (size_t left = LARGE; left > 0;) {
        ssize_t n = spawn_receive(fd, text, left < sizeof text ? left : sizeof text);

        assert_true(n > 0);
        left -= (size_t)n;
    }
}

/* The client reads its first reply only after it has sent the next request. Both are longer than a socket can
 * hold. */
static void a_client_can_write_a_pipeline_before_it_reads(void **state)
{
    int resp = spawn_connect(node.port), memcache = spawn_connect(memcache_port);

    (void)state;
    say(resp, "*3\r\n$3\r\nSET\r\n$3\r\nold\r\n$20000000\r\n");
    send_large(resp);
    expect(resp, "+OK\r\n");
    say(resp, "GET old\r\n*3\r\n$3\r\nSET\r\n$3\r\nnew\r\n$20000000\r\n");
    send_large(resp);
    expect(resp, "$20000000\r\n");
    skip_large(resp);
    expect(resp, "\r\n+OK\r\n");
    say(memcache, "get old\r\nset old 0 0 20000000\r\n");
    send_large(memcache);
    expect(memcache, "VALUE old 0 20000000\r\n");
    skip_large(memcache);
    expect(memcache, "\r\nEND\r\nSTORED\r\n");
    say(resp, "DEL old new\r\n");
    expect(resp, ":2\r\n");
    close(resp);
    close(memcache);
}

enum { NAMES = 20000, LONG = 1000 };

static char long_value[LONG + 1];

static void expect_long_values(int fd, unsigned n, const char *head)
{
    char part[201] = {0};

    memcpy(part, long_value, sizeof part - 1);
    while (n-- > 0) {
        expect(fd, head);
        for (size_t at = 0; at < LONG; at += sizeof part - 1)
            expect(fd, part);
        expect(fd, "\r\n");
    }
}

static void ask_for_many(int fd, const char *verb)
{
    static char request[2 * NAMES + 32];
    size_t at = (size_t)snprintf(request, sizeof request, "%s", verb);

    for (unsigned i = 0; i < NAMES; i++, at += 2)
        memcpy(request + at, " a", 2);
    memcpy(request + at, " z\r\n", 5);
    say(fd, request);
}

/* The values are longer than a socket can hold. MGET reads them all at one moment, whereas memcached's get
 * reads the last ones only when the client has the first ones. Messages must not get between them. */
static void many_values_are_added_while_the_client_reads(void **state)
{
    int resp = spawn_connect(node.port), memcache = spawn_connect(memcache_port);
    int other = spawn_connect(node.port);
    char c = 0;

    (void)state;
    memset(long_value, 'a', LONG);
    say(other, "SET a ");
    say(other, long_value);
    say(other, "\r\nSET z old\r\n");
    expect(other, "+OK\r\n+OK\r\n");

    say(resp, "HELLO 3\r\nCLIENT TRACKING ON\r\n");
    while (c != '+')
        assert_int_equal(spawn_receive(resp, &c, 1), 1);
    expect(resp, "OK\r\n");
    ask_for_many(resp, "MGET");
    expect(resp, "*20001\r\n");
    say(other, "SET z new\r\n");
    expect(other, "+OK\r\n");
    expect_long_values(resp, NAMES, "$1000\r\n");
    expect(resp, "$3\r\nold\r\n>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nz\r\n");

    ask_for_many(memcache, "get");
    expect_long_values(memcache, 1, "VALUE a 0 1000\r\n");
    say(other, "SET z newer\r\n");
    expect(other, "+OK\r\n");
    expect_long_values(memcache, NAMES - 1, "VALUE a 0 1000\r\n");
    expect(memcache, "VALUE z 0 5\r\nnewer\r\nEND\r\n");
    close(resp);
    close(memcache);
    close(other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replies_to_a_closed_connection_are_dropped),
        cmocka_unit_test(closed_connections_cause_no_events),
        cmocka_unit_test(a_client_can_write_a_pipeline_before_it_reads),
        cmocka_unit_test(many_values_are_added_while_the_client_reads),
    };
    return cmocka_run_group_tests(tests, start, stop);
}
