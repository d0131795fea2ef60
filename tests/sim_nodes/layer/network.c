/* network.c - TCP and UDP between simulated hosts, with what Corral can observe of Linux.
 *
 * A stream socket keeps its packets in `out` until they have arrived in `in` of its peer. If the route is
 * cut, it tries again after a pause that doubles each time. If only the way back is cut, the packets arrive,
 * but are not acknowledged. A closed socket still sends what it has. The kernel of a frozen or dead process
 * goes on working. */
#include <errno.h>
#include <string.h>

#include <xxhash.h>

#include "tests/sim_nodes/layer/world.h"

enum {
    FIRST_FREE_PORT = 32768,
    FREE_PORTS = 28000,
    DATAGRAMS_MAX = 1024, /* that wait in one socket */
    PACKET_MAX = 64 * 1024,
    NS_PER_BYTE = 1,
};
#define FIRST_PAUSE     (200 * MS)
#define FIRST_SYN_PAUSE SECOND
#define LONGEST_PAUSE   (120 * SECOND)
#define MAX_WAIT        (900 * SECOND) /* without TCP_USER_TIMEOUT */

/* ---- packets ---- */

/* OpenSSL has random numbers of its own, so the hash of the run gets only the lengths from such a process. */
static bool uses_tls;

static struct net_packet *packet_new(enum packet_kind kind, const void *data, size_t len)
{
    struct net_packet *p = world_alloc(sizeof *p + len);

    *p = (struct net_packet){.kind = kind, .len = len};
    if (len > 0)
        memcpy(p->data, data, len);
    world_note(uses_tls ? len : XXH3_64bits(p->data, len));
    return p;
}

void packet_free(struct net_packet *packet)
{
    world_free(packet, sizeof *packet + packet->len);
}

static void packets_add(struct packets *list, struct net_packet *p)
{
    p->next = NULL;
    *(list->first != NULL ? &list->last->next : &list->first) = p;
    list->last = p;
    list->bytes += p->len;
    list->len++;
}

struct net_packet *packets_take(struct packets *list)
{
    struct net_packet *p = list->first;

    if (p != NULL) {
        list->first = p->next;
        list->bytes -= p->len - p->taken;
        list->len--;
    }
    return p;
}

static void packets_drop(struct packets *list)
{
    while (list->first != NULL)
        packet_free(packets_take(list));
}

/* ---- routes and ports ---- */

static int64_t trip(struct place from, struct place to, size_t bytes)
{
    int64_t latency = world->routes[from.host][to.host].latency;

    return latency + world_random(latency / 2) + (int64_t)bytes * NS_PER_BYTE;
}

static bool passes(struct place from, struct place to)
{
    const struct route *r = &world->routes[from.host][to.host];

    return r->cuts == 0 && (r->loss_percent == 0 || world_random(100) >= r->loss_percent);
}

/* Returns the listener or datagram socket with this address, or NULL. */
static struct file *bound_to(enum file_kind kind, struct place at)
{
    for (struct process *p = world->processes; p < world->processes + world->processes_len; p++) {
        for (unsigned i = 0; p->host == at.host && !p->has_ended && i < p->files_len; i++) {
            if (p->files[i] != NULL && p->files[i]->kind == kind && p->files[i]->own.port == at.port)
                return p->files[i];
        }
    }
    return NULL;
}

int net_bind(struct file *s, uint16_t port)
{
    if (port == 0)
        port = (uint16_t)(FIRST_FREE_PORT + world->hosts[s->own.host].next_port++ % FREE_PORTS);
    if (bound_to(s->kind == FILE_DATAGRAM ? FILE_DATAGRAM : FILE_LISTENER,
                 (struct place){s->own.host, port}) != NULL)
        return -EADDRINUSE;
    s->own.port = port;
    return 0;
}

/* ---- UDP ---- */

static void launch(struct net_packet *p, struct place from, struct place to)
{
    p->from = from;
    p->to = to;
    p->arrives = world->now + trip(from, to, p->len);
    world_plan(p->arrives, NULL, p);
}

void net_send_datagram(struct file *s, struct place to, const void *data, size_t len)
{
    launch(packet_new(PACKET_DATAGRAM, data, len), s->own, to);
}

static void land(struct net_packet *p)
{
    bool arrives = passes(p->from, p->to);
    struct file *s = arrives ? bound_to(FILE_DATAGRAM, p->to) : NULL;

    if (s != NULL && s->in.len < DATAGRAMS_MAX) {
        packets_add(p->kind == PACKET_DATAGRAM ? &s->in : &s->errors, p);
        file_changed(s);
        return;
    }
    if (arrives && s == NULL && p->kind == PACKET_DATAGRAM)
        launch(packet_new(PACKET_UNREACHABLE, NULL, 0), p->to, p->from);
    packet_free(p);
}

/* ---- TCP ---- */

static void plan(struct file *s, int64_t at)
{
    if (!s->is_due)
        world_plan(at, s, NULL);
    s->is_due = true;
}

static void queue(struct file *s, struct net_packet *p)
{
    p->arrives = world->now + trip(s->own, s->other, p->len);
    packets_add(&s->out, p);
    s->last_sent = world->now;
    if (s->unacked_since == 0)
        s->unacked_since = world->now;
    plan(s, p->arrives);
}

/* The socket sends nothing more. What it has received can still be read. */
static void die(struct file *s, int error)
{
    if (s->is_dead)
        return;
    s->is_dead = true;
    s->connects = false;
    s->error = error;
    s->unacked_since = 0;
    packets_drop(&s->out);
    file_changed(s);
}

static void die_and_tell(struct file *s, int error)
{
    die(s, error);
    if (s->peer != NULL && s->out.first == NULL)
        queue(s, packet_new(PACKET_RESET, NULL, 0));
}

static void try_later(struct file *s)
{
    int64_t end = s->unacked_since + (s->user_timeout != 0 ? s->user_timeout : MAX_WAIT);
    int64_t longest = s->longest_pause != 0 ? s->longest_pause : LONGEST_PAUSE;

    if (s->is_dead) { /* a reset is sent only once */
        packets_drop(&s->out);
    } else if (world->now >= end) {
        die(s, ETIMEDOUT);
    } else {
        s->pause = s->pause == 0 ? (s->connects ? FIRST_SYN_PAUSE : FIRST_PAUSE) : 2 * s->pause;
        s->pause = s->pause < longest ? s->pause : longest;
        plan(s, world->now + s->pause < end ? world->now + s->pause : end);
    }
}

static void is_acknowledged(struct file *s)
{
    s->last_ack = world->now;
    s->pause = 0;
    s->unacked_since = s->out.first != NULL ? world->now : 0;
}

void net_connect(struct file *s, struct place to)
{
    if (s->own.port == 0)
        (void)net_bind(s, 0);
    s->other = to;
    s->connects = true;
    s->unacked_since = world->now;
    plan(s, world->now + trip(s->own, to, 0) + trip(to, s->own, 0));
}

static void shake_hands(struct file *s)
{
    struct file *listener = bound_to(FILE_LISTENER, s->other), *peer, **last;

    if (!passes(s->own, s->other) || !passes(s->other, s->own)) {
        try_later(s);
        return;
    }
    if (listener == NULL) {
        die(s, ECONNREFUSED);
        return;
    }
    s->peer = peer = file_new(FILE_STREAM);
    peer->own = s->other;
    peer->other = s->own;
    peer->peer = s;
    peer->alias = s->alias;
    for (last = &listener->backlog; *last != NULL;)
        last = &(*last)->backlog;
    *last = peer;
    s->connects = false;
    is_acknowledged(s);
    file_changed(s);
    file_changed(listener);
}

struct file *net_accept(struct file *listener)
{
    struct file *s = listener->backlog;

    if (s != NULL)
        listener->backlog = s->backlog;
    return s;
}

static void receive(struct file *s, struct net_packet *p)
{
    if (p->kind == PACKET_DATA && !s->is_dead && !s->is_closed) {
        packets_add(&s->in, p);
        file_changed(s);
        return;
    }
    if (p->kind == PACKET_RESET)
        die(s, ECONNRESET);
    else if (p->kind == PACKET_DATA || s->is_dead)
        die_and_tell(s, ECONNRESET);
    s->has_fin |= p->kind == PACKET_FIN;
    file_changed(s);
    packet_free(p);
}

static void transmit(struct file *s)
{
    if (!passes(s->own, s->other)) {
        try_later(s);
        return;
    }
    while (s->out.first != NULL && s->out.first->arrives <= world->now)
        receive(s->peer, packets_take(&s->out));
    if (world->routes[s->other.host][s->own.host].cuts == 0)
        is_acknowledged(s);
    if (s->out.first != NULL)
        plan(s, s->out.first->arrives);
    else if (s->unacked_since != 0)
        try_later(s);
    file_changed(s);
}

void net_handle(const struct event *event)
{
    struct file *s = event->file;

    if (event->packet != NULL) {
        land(event->packet);
        return;
    }
    s->is_due = false;
    if (s->connects)
        shake_hands(s);
    else if (s->out.first != NULL || s->unacked_since != 0)
        transmit(s);
}

static size_t room_to_send(const struct file *s)
{
    size_t used = s->out.bytes + (s->peer != NULL ? s->peer->in.bytes : 0);

    return used < world->socket_buffer ? world->socket_buffer - used : 0;
}

/* An error is reported once. After that, the socket is like one that has ended. */
static int take_error(struct file *s, int otherwise)
{
    int error = s->error;

    s->error = 0;
    return error != 0 ? error : otherwise;
}

ssize_t net_send(struct file *s, const void *data, size_t len)
{
    size_t room = room_to_send(s), sent = 0;

    if (s->is_dead || s->has_sent_fin)
        return -take_error(s, EPIPE);
    if (s->connects || room == 0)
        return -EAGAIN;
    uses_tls |= len >= 3 && memcmp(data, "\x16\x03", 2) == 0; /* the record of a handshake */
    for (len = len < room ? len : room; sent < len;) {
        /* now and then, even a short request arrives in two pieces */
        bool splits = world_random(64) == 0 && !world->keeps_writes_whole;
        size_t most = splits ? 1 + (size_t)world_random((int64_t)len) : PACKET_MAX;
        size_t size = len - sent < most ? len - sent : most;

        queue(s, packet_new(PACKET_DATA, (const uint8_t *)data + sent, size));
        sent += size;
    }
    return (ssize_t)sent;
}

ssize_t net_receive(struct file *s, void *to, size_t room)
{
    size_t len = 0;

    if (s->in.first == NULL)
        return s->is_dead ? -take_error(s, 0) : s->has_fin ? 0 : -EAGAIN;
    for (struct net_packet *p; len < room && (p = s->in.first) != NULL;) {
        size_t size = p->len - p->taken < room - len ? p->len - p->taken : room - len;

        memcpy((uint8_t *)to + len, p->data + p->taken, size);
        len += size;
        p->taken += size;
        s->in.bytes -= size;
        if (p->taken == p->len)
            packet_free(packets_take(&s->in));
    }
    file_changed(s->peer);
    return (ssize_t)len;
}

ssize_t net_peek(struct file *s, void *to, size_t room)
{
    if (s->in.first == NULL || room == 0)
        return net_receive(s, to, 0);
    memcpy(to, s->in.first->data + s->in.first->taken, 1);
    return 1;
}

void net_shut_down(struct file *s)
{
    if (s->peer != NULL && !s->is_dead && !s->has_sent_fin)
        queue(s, packet_new(PACKET_FIN, NULL, 0));
    s->has_sent_fin = true;
}

void net_close(struct file *s)
{
    s->is_closed = true;
    for (struct file *waiting; s->kind == FILE_LISTENER && (waiting = net_accept(s)) != NULL;) {
        waiting->resets_at_close = true;
        net_close(waiting);
    }
    if (s->kind == FILE_STREAM && !s->is_dead && (s->connects || s->resets_at_close || s->in.first != NULL))
        die_and_tell(s, 0);
    else if (s->kind == FILE_STREAM)
        net_shut_down(s);
    packets_drop(&s->in);
    packets_drop(&s->errors);
    if (s->peer != NULL)
        file_changed(s->peer);
}

void net_reset(struct file *s)
{
    die(s, ECONNRESET);
    if (s->peer != NULL)
        die(s->peer, ECONNRESET);
}

uint32_t net_events(const struct file *s)
{
    uint32_t events = s->in.first != NULL ? EPOLLIN : 0;

    if (s->kind == FILE_LISTENER)
        return s->backlog != NULL ? EPOLLIN : 0;
    if (s->kind == FILE_DATAGRAM)
        return events | EPOLLOUT | (s->errors.first != NULL ? EPOLLERR : 0);
    if (s->is_dead)
        return EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLHUP | (s->error != 0 ? EPOLLERR : 0);
    if (s->has_fin)
        events |= EPOLLIN | EPOLLRDHUP | (s->has_sent_fin ? EPOLLHUP : 0);
    return s->peer != NULL && room_to_send(s) >= world->socket_buffer / 3 ? events | EPOLLOUT : events;
}
