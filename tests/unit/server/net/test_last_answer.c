/* test_last_answer.c - a stopping node closes each connection together with a reply, unless the client has
 * disconnected before.
 *
 * The test starts a whole server without its threads. It takes the place of the worker, and is also the
 * client. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <arpa/inet.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "server/core/post.h"
#include "server/core/state.h"
#include "server/net/adopt.h"
#include "server/net/conn.h"
#include "server/net/overload.h"
#include "server/server.h"
#include "server/worker.h"

enum { TRIES = 100 };

static char dir[32], socket_path[48];
static struct server *server;
static struct worker *w;
static int client, served; /* the two ends of its connection */
static unsigned looks,
    stands; /* how often the node looks at the socket before it closes it, and before which look it freezes */
static bool tried_to_close;

static void ask(void)
{
    assert_int_equal(send(client, "PING\r\n", 6, MSG_NOSIGNAL), 6);
}

static void expect_answer(void)
{
    char text[7];

    assert_int_equal(recv(client, text, sizeof text, MSG_WAITALL), 7);
    assert_memory_equal(text, "+PONG\r\n", 7);
}

/* The kernel delays a packet by up to 0.2 s. If the node freezes for longer, the client gets the reply, and
 * sends its next request. */
static void stand_still(void)
{
    struct pollfd asked = {.fd = served, .events = POLLIN};
    int off = 0, on = 1;

    assert_int_equal(setsockopt(served, IPPROTO_TCP, TCP_CORK, &off, sizeof off), 0);
    expect_answer();
    ask();
    assert_int_equal(poll(&asked, 1, -1), 1);
    assert_int_equal(setsockopt(served, IPPROTO_TCP, TCP_CORK, &on, sizeof on), 0);
}

/* Replaces the function of the C library. */
int ioctl(int fd, unsigned long request, ...)
{
    va_list more;
    void *what;

    va_start(more, request);
    what = va_arg(more, void *);
    va_end(more);
    if (fd == served && ++looks == stands)
        stand_still();
    tried_to_close |= fd == served && request == SIOCOUTQNSD;
    return (int)syscall(SYS_ioctl, fd, request, what);
}

static int open_server(void **state)
{
    struct options options;

    (void)state;
    options_defaults(&options);
    options.port = options.memcache_port = 0;
    options.threads = 1;
    options.maxmemory = 64 << 20;
    snprintf(dir, sizeof dir, "/tmp/test_last.XXXXXX");
    assert_non_null(mkdtemp(dir));
    snprintf(socket_path, sizeof socket_path, "%s/socket", dir);
    free(options.unixsocket);
    options.unixsocket = strdup(socket_path); /* the server needs an address */
    if ((server = server_new(&options)) == NULL)
        return -1;
    w = server->workers[0];
    post_set_me(w);
    worker_look_at_clock(w);
    worker_set_limits(w);
    w->last_call = true;
    return 0;
}

static int close_server(void **state)
{
    (void)state;
    server_free(&server);
    unlink(socket_path);
    return rmdir(dir);
}

static void connect_client(void)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof at;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    struct conn *c;

    assert_int_equal(bind(listener, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &len), 0);
    client = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(client, (struct sockaddr *)&at, sizeof at), 0);
    served = accept4(listener, NULL, NULL, SOCK_NONBLOCK);
    assert_true(served >= 0);
    close(listener);
    c = conn_new(DIALECT_RESP, served, "client", "server", w->steady);
    assert_non_null(c);
    atomic_fetch_add_explicit(&server->clients, 1, memory_order_relaxed);
    worker_adopt(w, c);
}

static void turn(void)
{
    loop_run(w->loop, loop_wait(w->loop, -1));
}

/* The test process may freeze, too. Then there is one more request. */
static void asks_until_let_go(void)
{
    char more;

    for (unsigned i = 0; w->conns != NULL && i < TRIES; i++) {
        turn();
        expect_answer();
        if (w->conns != NULL)
            ask();
    }
    assert_null(w->conns);
    assert_int_equal(recv(client, &more, 1, 0), 0);
    close(client);
}

static void the_connection_is_closed_together_with_the_reply(void **state)
{
    (void)state;
    stands = 0;
    connect_client();
    ask();
    asks_until_let_go();
}

static void a_client_that_got_only_the_reply_is_served_again(void **state)
{
    (void)state;
    for (unsigned before = 1; before <= 2; before++) {
        looks = 0;
        stands = before;
        connect_client();
        ask();
        turn();
        assert_true(looks >= stands);
        asks_until_let_go();
    }
}

static void send_text(const char *text)
{
    assert_int_equal(send(client, text, strlen(text), MSG_NOSIGNAL), strlen(text));
}

static void begin_to_wait(const char *request)
{
    stands = 0;
    tried_to_close = false;
    connect_client();
    send_text(request);
    turn();
    assert_int_equal(w->conns->session.parked, PARK_WAITING);
    assert_false(tried_to_close);
}

static void expect_last_reply(const char *reply)
{
    char text[32];

    assert_true(tried_to_close);
    assert_int_equal(recv(client, text, strlen(reply), MSG_WAITALL), strlen(reply));
    assert_memory_equal(text, reply, strlen(reply));
    close(client);
    while (w->conns != NULL) /* only if the test process has frozen */
        turn();
}

/* A request that was forwarded to another node is woken in the same way. */
static void the_reply_to_a_woken_request_closes_the_connection(void **state)
{
    int waiting_client, waiting_served, pusher;

    (void)state;
    begin_to_wait("BLPOP jobs 0\r\n");
    waiting_client = client;
    waiting_served = served;
    connect_client();
    send_text("RPUSH jobs a\r\n");
    pusher = client;
    client = waiting_client;
    served = waiting_served;
    worker_turn(w, loop_wait(w->loop, -1));
    close(pusher);
    expect_last_reply("*2\r\n$4\r\njobs\r\n$1\r\na\r\n");
}

static void the_reply_after_a_timeout_closes_the_connection(void **state)
{
    (void)state;
    begin_to_wait("BLPOP jobs 0.01\r\n");
    while (w->conns != NULL && w->conns->session.parked != PARK_NOT)
        worker_turn(w, loop_wait(w->loop, 1));
    expect_last_reply("*-1\r\n");
}

/* Its client expects no reply, and may be sending a request at this moment. */
static void a_push_message_does_not_close_the_connection(void **state)
{
    char text[3];

    (void)state;
    stands = 0;
    tried_to_close = false;
    connect_client();
    w->conns->session.modes |= SESSION_MONITOR;
    out_append(conn_push_buffer(w->conns), "+\r\n", 3);
    conn_call_last(w->conns);
    conn_flush(w->conns);
    assert_false(tried_to_close);
    w->conns->session.modes = 0;
    ask();
    turn();
    assert_int_equal(recv(client, text, sizeof text, MSG_WAITALL), 3);
    expect_last_reply("+PONG\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_connection_is_closed_together_with_the_reply),
        cmocka_unit_test(a_client_that_got_only_the_reply_is_served_again),
        cmocka_unit_test(the_reply_to_a_woken_request_closes_the_connection),
        cmocka_unit_test(the_reply_after_a_timeout_closes_the_connection),
        cmocka_unit_test(a_push_message_does_not_close_the_connection),
    };

    return cmocka_run_group_tests(tests, open_server, close_server);
}
