/* frame.h - encrypts and authenticates the packets between nodes, and accepts each packet only once
 *
 *   version:1 key id:4 sender:20 salt:8 counter:8 encrypted content tag:16
 *
 * The cipher is XChaCha20-Poly1305 (libsodium). The nonce consists of the salt, the counter and the first 8
 * bytes of the sender. The salt is random in each process, so no nonce is used twice. The tag also protects
 * some data that is not sent: the identity of the cluster and, on a stream, the challenge that the accepting
 * node has sent, the direction of the message and its number.
 *
 * Rules:
 * (1) A packet cannot be opened if it comes from another cluster, if its key is not in the ring, or if it
 * was changed on the way. Even a common key does not allow two clusters to open each other's packets.
 * (2) A datagram can be opened only once. The counters of a sender must rise, but the last 64 may arrive in
 * any order.
 * (3) The messages of a stream can be opened only once, in their order, and on this stream.
 * (4) A packet that cannot be opened changes nothing. */
#ifndef CORRAL_FRAME_H
#define CORRAL_FRAME_H

#include "cluster/keyring.h"
#include "cluster/transport.h"

enum {
    FRAME_VERSION = 1,
    FRAME_OVERHEAD = 1 + 4 + NODE_ID_BYTES + 8 + 8 + 16,
    FRAME_WINDOW = 64,
    CHALLENGE_BYTES = 16
};

/* Created together with the cluster. A cluster with another generation is a different cluster. */
struct cluster_identity {
    uint8_t id[16];
    uint32_t generation;
};

enum frame_verdict {
    FRAME_GOOD,
    FRAME_SHORT,
    FRAME_OTHER_VERSION,
    FRAME_UNKNOWN_KEY,
    FRAME_FORGED,   /* changed on the way, or from another cluster: this node cannot tell the difference */
    FRAME_REPLAYED, /* received before, or too old for the window */
    FRAME_OURS,     /* sent by this node itself */
    FRAME_VERDICTS
};

struct frames;

/* Returns NULL if memory is short. The ring must live as long as the result, and its keys may change.
 * `counter` must be higher than all counters that this node has ever used. The wall clock in microseconds
 * meets this condition, unless it was set back. `senders` is the number of nodes whose counters are
 * remembered. If there are more nodes, an old packet might be accepted a second time. */
struct frames *frames_new(const struct keyring *, const struct cluster_identity *, const struct node_id *self,
                          uint64_t counter, uint32_t senders);
void frames_free(struct frames **);
/* Returns the id of the last key, other than the one in use, with which a valid frame was sealed. Returns 0
 * if there was none since the last call. */
uint32_t frames_take_other_key(struct frames *);

/* Writes content.len + FRAME_OVERHEAD bytes and returns their number. Returns 0 if there is no key. */
size_t frame_seal(struct frames *, struct slice content, uint8_t *out);
/* Writes at most frame.len - FRAME_OVERHEAD bytes. */
enum frame_verdict frame_open(struct frames *, struct slice frame, uint8_t *out, size_t *len,
                              struct node_id *sender);

/* One end of a stream. At first, everything is zero except the challenge and `opener`, which is true at the
 * end that has opened the stream. */
struct frame_stream {
    uint8_t challenge[CHALLENGE_BYTES];
    bool opener;
    uint64_t sent, received;
};
void frame_challenge(uint8_t challenge[CHALLENGE_BYTES]);
size_t frame_seal_on(struct frames *, struct frame_stream *, struct slice content, uint8_t *out);
enum frame_verdict frame_open_on(struct frames *, struct frame_stream *, struct slice frame, uint8_t *out,
                                 size_t *len, struct node_id *sender);

#endif
