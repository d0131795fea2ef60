/* feed_wire.h - the replication protocol: the connection from a holder to its standby, and its messages.
 *
 * FEED and STATUS correspond to Redis's PSYNC and REPLCONF ACK. But here the holder opens the connection, and
 * positions are message numbers instead of byte offsets.
 *
 * The connection begins as a data link with one frame, FEED (protocol/peer.h). Numbers are little-endian, and
 * the number in front of each field is its length in bytes:
 *
 *   FEED       8 session   8 boots of the holder   8 bytes of its kept keys   1 enum feed_start
 *   then       8 length of the body   1 enum feed_kind   8 number   8 time   8 other time   body
 *
 * The holder numbers its RECORDS and MANIFESTs from 1. `time` is the sender's clock of items. The holder's
 * `other time` is a lower bound for how far the standby's clock is ahead. The standby sends a STATUS in
 * answer to the FEED, and whenever bytes arrive. It contains the last number that the standby has applied,
 * and the last time that it has read. After a reconnect, the holder resumes after that number.
 *
 *   STATUS     1 enum feed_status   1 whether it wants no more copies   8 copies for which it had no room
 *              1 enum feed_feature   8 copies that it has, or FEED_UNCOUNTED
 *   MANIFEST   4 fence count   8 host   1 is_second   [2 SCRIPT_HOST_FOLLOWS   8 host]
 *              then for each granule with an entry:
 *              2 granule   8 number   8 founder   4 transfers   1 has_items   28 source   28 recipient
 *              [2 FLUSHES_FOLLOW, then for each flushed database: 1 database   128 a bit for each granule]
 *
 * Only a standby with FEED_KNOWS_SCRIPT_HOSTS gets the second host. A holder of 0.4.0 sends the flushes only
 * to one with FEED_KNOWS_FLUSHES. */
#ifndef CORRAL_FEED_WIRE_H
#define CORRAL_FEED_WIRE_H

#include "cluster/placement.h"
#include "cluster/manifest.h"
#include "server/base/loop.h"
#include "server/core/out.h"
#include "server/nodes/handover/flushes.h"

enum feed_kind { FEED_RECORDS = 1, FEED_MANIFEST, FEED_BEAT, FEED_DISMISS, FEED_STATUS };

enum feed_start {
    FEED_RESUMES,
    FEED_IS_NEW,
    FEED_IS_NEW_UNFENCED /* the holder defers a fence, so it may rely on an earlier replica */
};

enum feed_status {
    FEED_GOES_ON,
    FEED_OVER,    /* the standby does not know the session, or has closed the replica for a failover */
    FEED_DELETED, /* it has deleted the replica */
    FEED_NO_ROOM  /* the same, for lack of memory */
};

enum feed_feature { FEED_KNOWS_FLUSHES = 1, FEED_KNOWS_SCRIPT_HOSTS = 2 };

enum { FEED_HEAD = 33, FEED_STATUS_BYTES = 19 };
#define FEED_UNCOUNTED UINT64_MAX

struct feed_message {
    enum feed_kind kind;
    uint64_t number;
    int64_t time_ms, other_ms;
    struct slice body;
};

struct manifest {
    uint32_t fence_count;
    uint64_t host;        /* of the guests that belong to granule 0 */
    uint64_t script_host; /* 0: the holder has none */
    struct manifest_entry granules[GRANULES_MAX];
    struct flushes flushes;
};

void manifest_put(struct out *out, const struct manifest *manifest, bool is_second, unsigned features);
/* Returns false if the bytes are malformed. */
bool manifest_take(struct slice bytes, struct manifest *manifest);

struct feed_wire {
    struct loop_source source; /* must be the first member */
    struct loop *loop;         /* NULL: there is no connection */
    int fd;
    struct tls_channel *tls;
    unsigned listens_to;
    struct out out, in; /* `in.sent` bytes were handled */
    struct blob *large; /* receives the next message instead of `in`, and has exactly its length; or NULL */
    size_t large_len;
};

/* Takes over the socket, also if it returns false. Set source.ready before. */
bool feed_wire_open(struct feed_wire *wire, struct loop *loop, int fd, struct tls_channel *tls);
void feed_wire_close(struct feed_wire *wire);

/* Appends the head of a message, whose body has m->body.len bytes. */
void feed_put_head(struct out *out, const struct feed_message *m);
/* Sends what the socket accepts. Returns false if the connection has failed. */
bool feed_wire_send(struct feed_wire *wire);

enum feed_read { FEED_READ_NOTHING, FEED_READ_SOME, FEED_READ_FAILED };
/* Reads once. The messages of earlier calls become invalid. */
enum feed_read feed_wire_receive(struct feed_wire *wire);
/* Returns true if TLS has taken more bytes out of the socket, which the loop does not report. */
bool feed_wire_has_more(const struct feed_wire *wire);
/* Removes the first message from `bytes`. Returns false if it is not complete. */
bool feed_cut(struct slice *bytes, struct feed_message *m);
bool feed_wire_next(struct feed_wire *wire, struct feed_message *m);

/* Call it after feed_wire_next() has returned false. Returns the length of the body of the message that has
 * begun to arrive in `in`, or 0. */
uint64_t feed_wire_expected(const struct feed_wire *wire);
/* Lets that message arrive in a buffer of its own, which need not grow. Returns false if memory is short. */
bool feed_wire_expect_large(struct feed_wire *wire);
/* Returns this buffer, which the caller unpins, or NULL if there is no complete message in it. */
struct blob *feed_wire_next_large(struct feed_wire *wire, struct feed_message *m);

#endif
