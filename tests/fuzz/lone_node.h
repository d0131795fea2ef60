/* lone_node.h - the transport of a node that cannot reach any other. */
#ifndef CORRAL_FUZZ_LONE_NODE_H
#define CORRAL_FUZZ_LONE_NODE_H

#include "cluster/transport.h"
#include "tests/fuzz/target.h"

static int64_t now;
static uint64_t rng = 1;

static void send_datagram(void *ctx, const struct address *to, struct slice bytes)
{
    (void)ctx;
    (void)to;
    HOLDS(bytes.len <= DATAGRAM_MAX);
}
static uint64_t open_stream(void *ctx, const struct address *to)
{
    (void)ctx;
    (void)to;
    return ++rng;
}
static bool send_stream(void *ctx, uint64_t stream, struct slice message)
{
    (void)ctx;
    HOLDS(stream != 0 && message.len <= STREAM_MESSAGE_MAX);
    return true;
}
static void close_stream(void *ctx, uint64_t stream)
{
    (void)ctx;
    (void)stream;
}
static void set_alarm(void *ctx, int64_t at)
{
    (void)ctx;
    (void)at;
}
static int64_t now_us(void *ctx)
{
    (void)ctx;
    return now;
}
static uint64_t random_number(void *ctx)
{
    (void)ctx;
    return rng = rng * 6364136223846793005 + 1442695040888963407;
}

static const struct transport no_transport = {NULL,         send_datagram, open_stream, send_stream,
                                              close_stream, set_alarm,     now_us,      random_number};

#endif
