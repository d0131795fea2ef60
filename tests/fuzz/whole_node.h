/* whole_node.h - a real node inside of a fuzz target, which plays the only other node of its cluster.
 *
 * Each input gets a new node, so that a saved input repeats its failure. The target runs the only worker turn
 * by turn, with the option self-check. There is no control thread: the routes are fixed. The node serves the
 * upper half of the slots, which has the keys a, d and e. The other node serves b, c and f. */
#ifndef CORRAL_FUZZ_WHOLE_NODE_H
#define CORRAL_FUZZ_WHOLE_NODE_H

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/base/log.h"
#include "server/net/overload.h"
#include "server/net/conn.h"
#include "server/nodes/control/control_inside.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/standby/standby.h"
#include "server/push/peer_streams.h"
#include "server/push/push.h"
#include "server/server.h"
#include "server/store/eviction/policy.h"
#include "server/worker.h"
#include "tests/fuzz/target.h"

#ifdef CORRAL_SANITIZED
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(from, len)   ((void)(from), (void)(len))
#define ASAN_UNPOISON_MEMORY_REGION(from, len) ((void)(from), (void)(len))
#endif

/* The bits of the first byte of an input. */
enum node_setup {
    SETUP_JOINT = 1,    /* the node is the joint node */
    SETUP_PULLS = 2,    /* the items of its slots are still at the other node */
    SETUP_STANDBY = 4,  /* it has the option standby */
    SETUP_SENTINEL = 8, /* it has a sentinel-port and a quorum */
};

enum { PORTS = 6 };

struct node {
    struct server *server;
    struct worker *worker;
    uint16_t other; /* index of the other node in the view */
};

/* The target's end of a connection. */
struct channel {
    int fd;
    bool is_closed; /* by the node */
    struct out in;  /* all that has arrived; `in.sent` bytes were handled */
};

static const struct node_id other_id = {{2}};
static int other_listener = -1;
static uint16_t other_port;

/* The Makefile puts this in place of ticks_calibrate(), which would wait 2 ms for each node. */
void __wrap_ticks_calibrate(void);
void __wrap_ticks_calibrate(void)
{
}

/* ---- starting and stopping ---- */

static inline int listen_on_free_port(uint16_t *port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);

    HOLDS(bind(fd, (struct sockaddr *)&address, len) == 0 && listen(fd, 16) == 0);
    HOLDS(getsockname(fd, (struct sockaddr *)&address, &len) == 0);
    *port = ntohs(address.sin_port);
    return fd;
}

/* Returns NULL if another process has taken one of the ports. */
static inline struct server *make_server(const uint16_t ports[PORTS], unsigned setup)
{
    char line[512], *argv[64], *rest = line;
    struct option_error error;
    struct options options;
    int argc = 0;

    snprintf(line, sizeof line,
             "corrald --bind 127.0.0.1 --port %u --cluster-port %u --cluster-link-port %u "
             "--cluster-client-port %u --memcache-port 0 --cluster-enabled yes --cluster-links clear "
             "--threads 1 --io-uring no --maxmemory 16mb --max-item-size 64kb --maxclients 16 "
             "--client-output-buffer-limit normal,1mb,0,0 --self-check yes --keep a* --standby %s "
             "--sentinel-port %u --sentinel-replica-port %u",
             ports[0], ports[1], ports[2], ports[3], setup & SETUP_STANDBY ? "kept" : "no",
             setup & SETUP_SENTINEL ? ports[4] : 0, setup & SETUP_SENTINEL ? ports[5] : 0);
    while (rest != NULL)
        argv[argc++] = strsep(&rest, " ");
    for (int i = 0; i < argc; i++)
        for (char *comma; (comma = strchr(argv[i], ',')) != NULL;)
            *comma = ' ';
    options_defaults(&options);
    options.policy_ok = policy_ok;
    HOLDS(options_parse_args(&options, argc, argv, &error) == OPTIONS_RUN);
    return server_new(&options);
}

static inline void publish_fixed_routes(struct node *n, unsigned setup)
{
    enum { GRANULES = GRANULES_DEFAULT };
    struct view_member members[2] = {{.id = *control_self(n->server->control),
                                      .incarnation = 1 << 16,
                                      .state = VIEW_ACTIVE,
                                      .weight = 1,
                                      .link_port = other_port,
                                      .ip_bytes = 4,
                                      .ip = {127, 0, 0, 1},
                                      .zone = "",
                                      .hostname = ""}};
    uint16_t holders[GRANULES], source[GRANULES];
    struct view_parts parts = {.epoch = 1,
                               .rules = {GRANULES, HEADROOM_DEFAULT},
                               .members = members,
                               .member_count = 2,
                               .holders = holders};
    struct cluster_state state = {.source = source};
    enum view_fault fault;

    members[1] = members[0];
    members[1].id = other_id;
    for (unsigned g = 0; g < GRANULES; g++)
        holders[g] = g < GRANULES / 2;
    holders[0] = !(setup & SETUP_JOINT);
    HOLDS((state.view = view_new(&parts, &fault)) != NULL);
    state.self = view_find(state.view, &members[0].id);
    n->other = view_find(state.view, &other_id);
    for (unsigned g = 0; g < GRANULES; g++)
        source[g] = (setup & SETUP_PULLS) && g >= GRANULES / 2 ? n->other : NOBODY;
    publish_routes(n->server->control, &state, CLUSTER_MEMBERS, NULL);
    n->server->modes &= ~(unsigned)SERVER_BEHIND; /* the other node answers no question about rules */
    view_unpin(&state.view);
}

/* Runs the worker until it has nothing to do. */
static inline void node_run(struct node *n)
{
    struct worker *w = n->worker;

    for (unsigned turns = 0, idle = 0; turns < 100 && idle < 2; turns++) {
        int events = loop_wait(w->loop, 0);

        worker_turn(w, events);
        idle = events > 0 || links_wait(w->links) || push_waits(w) || w->touched != NULL ? 0 : idle + 1;
        links_send(w->links);
    }
}

/* Runs the periodic work, too. Otherwise it never runs, so that the speed of the machine does not matter. */
static inline void node_tick(struct node *n)
{
    n->worker->next_tick_ms = 0;
    worker_turn(n->worker, 0);
    n->worker->next_tick_ms = INT64_MAX;
    node_run(n);
}

static inline struct node node_start(unsigned setup)
{
    static uint16_t ports[PORTS];
    struct node n = {0};
    sigset_t signals;

    log_set_level(LOG_LEVEL_NOTHING);
    if (other_listener < 0)
        other_listener = listen_on_free_port(&other_port);
    pthread_sigmask(SIG_SETMASK, NULL, &signals);
    for (unsigned tries = 0; ports[0] == 0 || (n.server = make_server(ports, setup)) == NULL; tries++) {
        HOLDS(tries < 10);
        for (unsigned i = 0; i < PORTS; i++)
            close(listen_on_free_port(&ports[i]));
    }
    pthread_sigmask(SIG_SETMASK, &signals, NULL); /* the node has blocked those that stop the fuzzer */
    n.worker = n.server->workers[0];
    n.worker->next_tick_ms = INT64_MAX;
    n.server->modes |= SERVER_CLUSTER;
    n.server->serving.strict = true;
    n.server->control->has_quorum = setup & SETUP_SENTINEL;
    struct clock_sample from;
    clock_sample_now(&from);
    serving_extend(&n.server->serving, &from, 3600 * INT64_C(1000000));
    HOLDS(standby_start(n.server));
    post_set_me(n.worker);
    worker_look_at_clock(n.worker);
    worker_set_limits(n.worker);
    publish_fixed_routes(&n, setup);
    node_run(&n);
    return n;
}

static inline void node_stop(struct node *n)
{
    /* The other node never answers, so do not wait until it has the end of its stream. */
    node_tick(n);
    if (n->server->peer_streams != NULL)
        peer_streams_follow(n->server, &(struct view){.members = n->worker->routes.routes->view->members},
                            NOBODY, clock_steady());
    server_stop(n->server, true);
    worker_run(n->worker);
    standby_stop(n->server);
    server_free(&n->server);
    post_set_me(NULL);
    for (int fd; (fd = accept(other_listener, NULL, NULL)) >= 0;)
        close(fd);
}

/* ---- connections ---- */

/* A connection that the node has closed takes nothing. */
static inline void channel_send(const struct channel *c, struct slice bytes)
{
    (void)send(c->fd, bytes.data, bytes.len, MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* Sends a frame, and lets the node read it. Meanwhile, the rest of its input buffer is poisoned, so that ASan
 * notices a read beyond the body. */
static inline void channel_send_frame(const struct channel *c, struct node *n, const struct peer_header *h,
                                      struct slice body)
{
    size_t used = PEER_HEADER + body.len < WORKER_INPUT_BYTES ? PEER_HEADER + body.len : WORKER_INPUT_BYTES;
    struct worker *w = n->worker;
    struct out frame = {0};

    out_commit(&frame, peer_put_header(out_room(&frame, PEER_HEADER), h, body.len));
    out_append(&frame, body.data, body.len);
    channel_send(c, (struct slice){frame.data, frame.len});
    out_free(&frame);
    ASAN_POISON_MEMORY_REGION(w->input + used, WORKER_INPUT_BYTES - used);
    loop_run(w->loop, loop_wait(w->loop, 0));
    ASAN_UNPOISON_MEMORY_REGION(w->input, WORKER_INPUT_BYTES);
}

/* Reads once, without waiting. Returns false if nothing has arrived. */
static inline bool channel_read(struct channel *c)
{
    uint8_t bytes[16 * 1024];
    ssize_t len = recv(c->fd, bytes, sizeof bytes, MSG_DONTWAIT);

    if (len > 0)
        out_append(&c->in, bytes, (size_t)len);
    else
        c->is_closed |= len == 0 || errno != EAGAIN;
    return len > 0;
}

/* Runs the node, and reads all that it sends. */
static inline void channel_receive(struct channel *c, struct node *n)
{
    for (node_run(n); channel_read(c); node_run(n))
        while (channel_read(c))
            ;
}

/* Returns the bytes that were not handled yet. */
static inline struct slice channel_rest(const struct channel *c)
{
    return c->in.len > 0 ? (struct slice){c->in.data + c->in.sent, c->in.len - c->in.sent} : slice_of("");
}

/* Returns false if no further frame has arrived. The node must never send a malformed one. */
static inline bool channel_next_frame(struct channel *c, struct peer_header *h, struct slice *body)
{
    struct slice rest = channel_rest(c);
    enum peer_cut cut = peer_cut(rest.data, rest.len, h, body);

    HOLDS(cut != PEER_BROKEN);
    if (cut == PEER_FRAME)
        c->in.sent += PEER_HEADER + body->len;
    return cut == PEER_FRAME;
}

static inline void channel_close(struct channel *c)
{
    close(c->fd);
    out_free(&c->in);
}

/* Connects to the node without a listener. */
static inline struct channel node_connect(struct node *n, enum dialect dialect)
{
    struct conn *conn;
    int fds[2];

    HOLDS(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
    HOLDS((conn = conn_new(dialect, fds[0], "127.0.0.1:1", "127.0.0.1:2", n->worker->steady)) != NULL);
    conn->session.standing = STANDING_LOCAL;
    n->server->clients += dialect != DIALECT_PEER;
    HOLDS(conn_open(conn, n->worker));
    timers_cancel(&n->worker->timers, &conn->timer); /* on a busy machine, a handshake may take long */
    return (struct channel){.fd = fds[1]};
}

static inline struct handshake_self other_self(const struct node *n)
{
    struct handshake_self self = handshake_self_of(n->server, n->worker->steady);

    self.id = other_id;
    return self;
}

/* Opens a link from the other node to this one. */
static inline struct channel node_link_in(struct node *n)
{
    struct channel c = node_connect(n, DIALECT_PEER);
    struct handshake_self self = other_self(n);
    struct handshake handshake = {.other = *control_self(n->server->control)};
    uint8_t frame[PEER_GREETING_MAX], *end = frame;
    struct peer_header h;
    struct slice body;

    handshake_begin(&handshake, &self, &end);
    channel_send(&c, (struct slice){frame, (size_t)(end - frame)});
    channel_receive(&c, n);
    end = frame;
    HOLDS(channel_next_frame(&c, &h, &body));
    HOLDS(handshake_challenged(&handshake, &self, &h, body, &end) == HANDSHAKE_OK);
    channel_send(&c, (struct slice){frame, (size_t)(end - frame)});
    node_run(n);
    return c;
}

/* Waits for a frame of the handshake, because TCP may deliver it a little later. */
static inline void channel_await_frame(struct channel *c, struct node *n, struct peer_header *h,
                                       struct slice *body)
{
    for (channel_receive(c, n); !channel_next_frame(c, h, body); channel_receive(c, n)) {
        HOLDS(!c->is_closed);
        poll(&(struct pollfd){c->fd, POLLIN, 0}, 1, 1);
    }
}

/* Lets the node open its link to the other one. If that lacks basic features, the node refuses it. */
static inline struct channel node_link_out(struct node *n, uint64_t features)
{
    struct link *l = links_to(n->worker->links, n->other);
    struct handshake_self self = other_self(n);
    struct handshake handshake = {0};
    uint8_t frame[PEER_GREETING_MAX], *end = frame;
    struct channel c = {0};
    struct peer_header h;
    struct slice body;

    self.features = features;
    timers_cancel(&n->worker->timers, &l->timer); /* on a busy machine, a handshake may take long */
    HOLDS(poll(&(struct pollfd){other_listener, POLLIN, 0}, 1, 10000) == 1);
    HOLDS((c.fd = accept(other_listener, NULL, NULL)) >= 0);
    setsockopt(c.fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    /* Otherwise, closed connections would use up the ports of the machine. */
    setsockopt(c.fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
    channel_await_frame(&c, n, &h, &body);
    HOLDS(handshake_greeted(&handshake, &self, &h, body, &end) == HANDSHAKE_OK);
    channel_send(&c, (struct slice){frame, (size_t)(end - frame)});
    while (l->state == LINK_GREETING)
        node_run(n);
    if (link_is_up(l)) {
        channel_await_frame(&c, n, &h, &body);
        HOLDS(handshake_proven(&handshake, &self, &h, body) == HANDSHAKE_OK);
    }
    HOLDS(link_is_up(l) == ((features & PEER_KNOWS_BASICS) == PEER_KNOWS_BASICS));
    return c;
}

/* ---- inputs ---- */

/* After its first byte, an input consists of steps: 1 kind   1 argument   1 length   body. The length 255
 * means all the rest. A fuzzer would seldom find the lengths and ids of whole frames. */
struct input_step {
    uint8_t kind, argument;
    struct slice body;
};

static inline bool next_step(struct slice *input, struct input_step *step)
{
    size_t len;

    if (input->len < 3)
        return false;
    len = input->data[2] < 255 && input->data[2] < input->len - 3 ? input->data[2] : input->len - 3;
    *step = (struct input_step){input->data[0], input->data[1], {input->data + 3, len}};
    *input = (struct slice){input->data + 3 + len, input->len - 3 - len};
    return true;
}

#endif
