/* record_stream.h - reads the requests of one node with MONITOR or memcached's watch, and writes them to the
 * trace. */
#ifndef CORRAL_TOOL_RECORD_STREAM_H
#define CORRAL_TOOL_RECORD_STREAM_H

#include "server/tool/record/record_probe.h"
#include "server/traffic/monitor_line.h"
#include "server/traffic/watch_events.h"

struct record_clock {
    bool is_set;
    int64_t offset_ms; /* from a node's clock to the time in the trace */
};

struct record_stream {
    const struct record_setup *setup;
    struct node node;
    struct record_probe *probe;
    long long client_id;
    bool is_replica; /* of Redis. Only its reads count, because its master shows the writes */
    uint8_t *buffer; /* begins with an incomplete line */
    size_t held, room;
    uint64_t bytes; /* all that the server has sent */
    bool is_behind; /* more has arrived than one read takes */
    struct record_clock clock, *common_clock;
    char *host; /* owns the address of a replica; otherwise NULL */
    struct monitor_line line;
    struct watch_decoder watch;
    struct traffic_sink sink;
    char why[VALUE_MAX]; /* set if a function returns false */
};

/* Connects the stream and its probe. The server sends nothing yet. Call record_stream_free() in any case. */
bool record_stream_open(struct record_stream *, const struct record_setup *, struct node);
/* Sends MONITOR or watch. */
bool record_stream_begin(struct record_stream *);
int record_stream_fd(const struct record_stream *);
/* Call this if the socket is readable. Returns false if the stream has ended. */
bool record_stream_read(struct record_stream *);
/* Tells the server to stop sending. */
void record_stream_end(struct record_stream *);
void record_stream_free(struct record_stream *);

#endif
