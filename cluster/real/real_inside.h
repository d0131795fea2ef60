/* real_inside.h - shared only by real_transport.c, real_udp.c, real_tcp.c and real_dns.c */
#ifndef CORRAL_REAL_INSIDE_H
#define CORRAL_REAL_INSIDE_H

#include "cluster/real/real_transport.h"

#include <sys/socket.h>
#include <netinet/in.h>

enum { STREAM_FRAME_MAX = STREAM_MESSAGE_MAX + FRAME_OVERHEAD, TICK_MS = 1000 };

struct real_stream;
struct real_resolver;

struct real_transport {
    struct real_options options;
    struct transport_user user;
    struct real_counters counters;
    struct frames *frames;
    struct address address;
    sa_family_t family;
    int epoll_fd, udp_fd, listen_fd, timer_fd;
    int64_t alarm_us, tick_us; /* when to check next whether streams have timed out */
    uint32_t lost_before;      /* the previous value of SO_RXQ_OVFL */
    struct real_stream *streams;
    uint32_t stream_generation;
    bool in_turn;
    bool deaf; /* accepts no streams, because there were no file descriptors left */
    struct real_resolver *resolver;
    void (*seeds_found)(void *owner, const struct address *, size_t);
    void *seeds_owner;
};

/* The sources of epoll events. Stream i has the number REAL_STREAM + i, with its generation in the upper 32
 * bits. */
enum { REAL_UDP, REAL_LISTEN, REAL_TIMER, REAL_RESOLVER, REAL_STREAM };

int64_t real_now_us(void);
void real_arm(struct real_transport *);
bool real_watch(struct real_transport *, int fd, uint32_t events, uint64_t what);

/* Writes an address of the given family, and returns its length. */
socklen_t real_to_sockaddr(sa_family_t, const struct address *, struct sockaddr_storage *);
bool real_from_sockaddr(const struct sockaddr_storage *, struct address *);

bool real_udp_open(struct real_transport *);
void real_udp_send(void *ctx, const struct address *, struct slice);
void real_udp_drain(struct real_transport *);

bool real_tcp_open(struct real_transport *);
void real_tcp_free(struct real_transport *);
uint64_t real_tcp_connect(void *ctx, const struct address *);
bool real_tcp_send(void *ctx, uint64_t stream, struct slice);
void real_tcp_close(void *ctx, uint64_t stream);
void real_tcp_accept(struct real_transport *);
void real_tcp_event(struct real_transport *, uint64_t what, uint32_t events);
/* Ends streams that have timed out, and reports ended ones. */
void real_tcp_tick(struct real_transport *, int64_t now_us);

void real_resolver_free(struct real_transport *);
void real_resolver_event(struct real_transport *);

#endif
