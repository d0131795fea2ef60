/* transport.h - how cluster/ reaches the outside: datagrams, streams, one alarm, the time, random numbers
 *
 * All other code in cluster/ uses only these two tables of functions. real_transport.h implements them with
 * UDP and TCP. The simulator implements them with a simulated network and clock (tests/sim_cluster/world.h).
 * So it can test a day of failures in a second, and repeat each run exactly.
 *
 * Rules:
 * (1) Everything happens in one thread. The transport never calls its user from within a call by the user.
 * (2) Before the transport calls `alarm`, it delivers everything that has arrived by then.
 * (3) The transport encrypts and authenticates all messages, so it delivers only those of nodes in this
 * cluster.
 * (4) Times are in microseconds, on a clock of this node that never goes back. */
#ifndef CORRAL_TRANSPORT_H
#define CORRAL_TRANSPORT_H

#include <stdint.h>

#include "cluster/address.h"
#include "cluster/node_id.h"
#include "protocol/bytes.h"

enum {
    /* Bytes of content; with its envelope, it fits into the smallest MTU of IPv6. */
    DATAGRAM_MAX = 1152,
    STREAM_MESSAGE_MAX = 16384 /* bytes of one message on a stream */
};

/* The sender of a message, and the time at which the message reached this machine. The node may have read it
 * later. */
struct message_sender {
    struct address address;
    struct node_id id;
    int64_t arrived_us;
};

enum stream_end {
    STREAM_CLOSED,  /* the other node closed it after its last message */
    STREAM_REFUSED, /* no process listens on the port, so the other process has ended */
    STREAM_BROKEN   /* a timeout, no route, or invalid data */
};

/* The functions that cluster/ may call. */
struct transport {
    void *ctx;
    /* Sends at most DATAGRAM_MAX bytes. The datagram may be lost, delayed, repeated or overtaken by
     * others. */
    void (*send_datagram)(void *ctx, const struct address *to, struct slice bytes);
    /* Opens a stream and returns its number, or 0 if this is impossible. You can send at once. A stream
     * delivers whole messages in order, until it breaks. */
    uint64_t (*open_stream)(void *ctx, const struct address *to);
    /* Returns false if the stream has ended, or if it has too many unsent bytes. */
    bool (*send_stream)(void *ctx, uint64_t stream, struct slice message);
    /* Closes the stream after all sent messages are delivered. The user gets no more calls about this
     * stream. */
    void (*close_stream)(void *ctx, uint64_t stream);
    /* Sets the only alarm. A new call replaces the previous time. */
    void (*set_alarm)(void *ctx, int64_t at_us);
    int64_t (*now_us)(void *ctx);
    uint64_t (*random)(void *ctx);
};

/* The functions that the transport calls. If another node opens a stream, the first call about it is
 * `stream_message`. */
struct transport_user {
    void *owner;
    void (*datagram)(void *owner, const struct message_sender *from, struct slice bytes);
    /* The machine at this address reported that no process listens on the port. */
    void (*cannot_reach)(void *owner, const struct address *whom);
    void (*stream_message)(void *owner, uint64_t stream, const struct message_sender *from,
                           struct slice message);
    void (*stream_ended)(void *owner, uint64_t stream, enum stream_end why);
    void (*alarm)(void *owner);
};

/* For times on the clock of the transport. */
#define NEVER_US INT64_MAX

static inline int64_t sooner(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

#endif
