/* peer.h - the protocol that nodes use between each other on a data link: translates between frames and
 * structs. Pure.
 *
 * Numbers are little-endian. A frame consists of:
 *
 *   4 length of what follows   1 kind   1 dialect   1 database   1 flags   4 id   4 time   8 epoch   body
 *
 *   dialect  its highest bit is `has_locks`
 *   id     of the call. The asking node chooses it, and all frames about this call contain it
 *   time   in a REQUEST: the time until which executing it makes sense. With the flag PEER_BY_CLOCK, this is
 *          a time of the receiver's clock, otherwise the milliseconds that are left
 *          in its ANSWER: the time of the same clock when the answer was written
 *          in a PARKED: how long the request may have to wait; all bits are set if this is unknown
 *   epoch  of the sender's view of the cluster, in the lower 7 bytes. In an ANSWER, the highest byte is enum
 *          peer_knows, and in a REQUEST enum peer_marks. With `has_locks`, enum peer_lock replaces the epoch.
 *
 * The body of each kind:
 *
 *   REQUEST      8 asker   4 argc   4 bytes of data   argc * 4 bytes of each word   the words   the data
 *   TRANSACTION  for each part: 4 length   the body of a REQUEST
 *   BUNDLE       the same
 *   ANSWER       1 status, then the reply in the form that the client gets. After PEER_NOT_MINE, one more
 *                byte (PEER_CUT_OFF or PEER_BLOCKED) says that this may last. With PEER_OK_READS,
 *                a list follows the reply. For each key: 4 length   name. At the end: 4 length of the list
 *   ANSWER to a BUNDLE   1 status, then for each request: 4 length   1 status   the reply. After PEER_ALONE,
 *                the byte PEER_BORROWED says that the joint node has the key
 *   HELLO        4 version   16 cluster   20 node id   32 nonce
 *   CHALLENGE    4 version   20 node id   32 nonce   4 key id   32 proof   8 features   16 salt
 *   PROOF        4 key id   32 proof
 *   PARKED, FORGET   empty
 *   other kinds  see the headers that messages.def names
 *
 * The asker is a number that distinguishes the clients of one link. It has no meaning outside of this link.
 * Header fields that a kind does not use are 0. Each frame has exactly one valid encoding, and the decoder
 * refuses all others.
 *
 * During an upgrade of the cluster, nodes also talk to older versions, which close a link that brings an
 * unknown frame. So a node announces its features (enum peer_knows) in its CHALLENGE.
 *
 * Parts of the nonces are not random. They carry the clock and a mark for encryption, and in a HELLO the mark
 * "features", without which a node of 0.4.0 would not announce any. */
#ifndef CORRAL_PEER_H
#define CORRAL_PEER_H

#include "protocol/request.h"

enum {
    PEER_VERSION = 1,
    PEER_HEADER = 24,
    PEER_LENGTH = 4, /* the length field itself, which does not count in the length */
    PEER_CLUSTER_BYTES = 16,
    PEER_NODE_BYTES = 20,
    PEER_NONCE_BYTES = 32,
    PEER_PROOF_BYTES = 32,
    PEER_HELLO_BYTES = 4 + PEER_CLUSTER_BYTES + PEER_NODE_BYTES + PEER_NONCE_BYTES,
    PEER_SALT_BYTES = 16,
    PEER_CHALLENGE_BYTES =
        4 + PEER_NODE_BYTES + PEER_NONCE_BYTES + 4 + PEER_PROOF_BYTES + 8 + PEER_SALT_BYTES,
    PEER_PROOF_BODY_BYTES = 4 + PEER_PROOF_BYTES,
    PEER_GREETING_MAX = PEER_HEADER + PEER_CHALLENGE_BYTES, /* the longest frame of a handshake */
    PEER_REQUEST_HEAD = 16,
    PEER_FEED_BYTES = 25,
};
#define PEER_BODY_MAX ((size_t)1 << 30)
#define PEER_FOR_EVER UINT32_MAX /* in PARKED: the waiting time is unknown */
/* The id of an ANSWER that nobody has asked for. With PEER_CLOSING, it announces the end of the link.
 *
 * A FORGET with this id says that a client has disconnected, and `epoch` is the id of this client. */
#define PEER_NO_CALL UINT32_MAX
/* A read may wait for a value that another client loads, but only while it holds up nothing else. Only the
 * node of its client can see that. It sets the first of these bits in the asker of each client, and gets the
 * second bit in the time of a PARKED, unless that is PEER_FOR_EVER: if the client sends another request, it
 * answers with FORGET, and the read is answered at once. */
#define PEER_ASKER_YIELDS  ((uint64_t)1 << 63)
#define PEER_PARKED_YIELDS ((uint32_t)1 << 31)
/* Set in the asker if a client with memcached's binary protocol has asked for the version. Then it is not one
 * of those that give up after half a second; see server/herd/max_wait.c. */
#define PEER_ASKER_VERSION ((uint64_t)1 << 62)
/* For a RESP client, the same bit stands for CLIENT POLLING ON. Nodes of 0.4.0 ignore it. */
#define PEER_ASKER_POLLS PEER_ASKER_VERSION
/* Two bits of the asker say which library the client uses, if this matters for how long a read may wait;
 * server/herd/max_wait.c. */
#define PEER_ASKER_LIBRARY_SHIFT 60
/* Four bits have a hash of the client's address, or 0; server/herd/loads/addresses.h. */
enum { PEER_ASKER_ADDRESS_SHIFT = 56, PEER_ADDRESS_HASHES = 16 };
/* All bits of an asker that are not the client's number. */
#define PEER_ASKER_FLAGS (UINT64_MAX << PEER_ASKER_ADDRESS_SHIFT)

enum peer_kind {
#define MESSAGE(name, kind, ...) PEER_##name = (kind),
#define FRAME                    MESSAGE
#include "protocol/messages.def"
};
enum { PEER_BUNDLE_MAX = 32 };

/* The features of a node. A CHALLENGE has room for 64. The lowest eight can change while a link is up, so
 * each ANSWER replaces them. */
enum peer_knows {
    PEER_KNOWS_BUNDLES = 1 | 16, /* it takes a BUNDLE now; only in an ANSWER */
    PEER_KNOWS_IN_ANSWER = 255,
    /* What every supported version announces. Nodes of 0.4.0 test these bits one by one. */
    PEER_KNOWS_BASICS = 0xffe4,
    PEER_IS_AFTER_0_4 = 1 << 16, /* it is newer than 0.4.0. The next release takes the next bit */
    PEER_FEATURES = PEER_KNOWS_BASICS | PEER_IS_AFTER_0_4 /* those of this version */
};

enum peer_dialect { PEER_RESP2, PEER_RESP3, PEER_TEXT, PEER_BINARY };

enum peer_flags {
    PEER_HOPS = 3,     /* mask: how often the request was forwarded */
    PEER_NO_TOUCH = 4, /* the request does not count as a use of the key for the eviction policy */
    /* in a MOVE: a running script waits for this JOIN, or a flush for this BACK. With PEER_LOCAL, and
     * without PEER_PART: a running script or transaction waits for this request */
    PEER_AWAITED = 4,
    /* concerns the items of this node, whichever node serves the keys: DBSIZE, FLUSHALL, PUBLISH */
    PEER_LOCAL = 8,
    PEER_BY_CLOCK = 16, /* `time` is a point in time: 32 bits of milliseconds, which wrap around */
    /* the request stores a value after a miss, and the miss came from a node that no longer serves the key */
    PEER_MISSED = 32,
    PEER_TRACKS = 64,  /* the asking client wants a message when the keys change */
    PEER_NOLOOP = 128, /* the client wants no messages about its own changes */
    PEER_FLAGS = 255,
};

/* More flags of a REQUEST. Nodes ignore those that they do not know. */
enum peer_marks {
    /* One of the last PEER_BUNDLE_MAX frames on this link is a REQUEST of the same client for the same key.
     * If the latest such request was not executed at once, this one must not be executed: see PEER_ALONE. */
    PEER_FOLLOWS = 1,
    PEER_WANTS_READS = 2, /* the asking node understands PEER_OK_READS; also in a TRANSACTION */
    PEER_PART = 4,        /* the client's request has more keys, at other nodes */
    PEER_NO_BUDGET = 8,   /* the client has waited long enough for unavailable keys; also in a TRANSACTION */
    PEER_WATCHES = 16,    /* the client has sent WATCH, so it relies on what it reads; also in a BUNDLE */
    /* The first frame of a client's round on this link, and each further one; also in a BUNDLE or
     * TRANSACTION. They replace PEER_FOLLOWS: server/nodes/inbound/round_order.h. */
    PEER_BEGINS_ROUND = 32,
    PEER_IN_ROUND = 64,
    /* a late delete, whose guard replaces the epoch (guard_wire.h); also in a TRANSACTION */
    PEER_GUARDED = 128,
};

/* Which locks a request has; server/nodes/remote/locks/locking.h. A guard takes the place of this. */
enum peer_lock : uint64_t {
    PEER_LOCK_TOKEN = (UINT64_C(1) << 51) - 1, /* mask */
    /* See locks/recovery.h for these two. With the first, the request has no locks. */
    PEER_LOCK_GIVEN_UP = UINT64_C(1) << 51,
    PEER_LOCK_COMMITS = UINT64_C(1) << 52,
    PEER_LOCK_ENDS = UINT64_C(1) << 53, /* this is the node's whole share, so it frees the keys afterwards */
    /* Mask: what happens if the locks have ended when the frame arrives. 0: it is executed without them. */
    PEER_LOCK_TERMS = UINT64_C(3) << 54,
    PEER_LOCK_RESTARTS = UINT64_C(1) << 54, /* it counts as late */
    PEER_LOCK_NEEDED = UINT64_C(2) << 54,   /* it gets an error */
    PEER_LOCK_REPEATS = UINT64_C(3) << 54,  /* the same, and also if PEER_LOCK_ENDS has come before */
};

/* See ANSWER. Unknown values count as PEER_CUT_OFF. */
enum { PEER_CUT_OFF = 1, PEER_BLOCKED /* the request has waited for a lock that waits for a failed node */ };
enum { PEER_BORROWED = 1 /* see ANSWER to a BUNDLE */ };

enum peer_status {
    PEER_OK,
    PEER_NOT_MINE,   /* this node does not serve the key, and has not executed the request */
    PEER_OVERLOADED, /* not executed */
    PEER_CLOSING,    /* not executed */
    PEER_LOST,       /* forwarded to another node, and the connection was lost: may have been executed */
    PEER_LATE,       /* the request arrived after it had timed out: not executed */
    PEER_TOO_LONG,   /* executed, but the reply is longer than the limit for clients */
    /* not executed, because this request of a bundle may have to wait, or because the request could overtake
     * an earlier one: send it by itself */
    PEER_ALONE,
    /* Like PEER_OK, with a list of the keys that scripts have read. It is empty if they were too many. */
    PEER_OK_READS,
    PEER_STATUSES
};

struct peer_header {
    uint32_t length; /* of everything behind the first four bytes */
    uint8_t kind, dialect, db, flags;
    bool has_locks; /* the keys are locked for this request. Only for nodes with PEER_IS_AFTER_0_4 */
    uint32_t id, time_ms;
    uint64_t epoch;
    union {
        uint8_t knows; /* in an ANSWER */
        uint8_t marks; /* in a REQUEST */
    };
};

/* Returns the bits of enum peer_knows that a node must have announced to get such a message. */
uint64_t peer_needs(enum peer_kind kind);

/* Returns the length of the body. */
static inline size_t peer_body(const struct peer_header *h)
{
    return h->length - (PEER_HEADER - PEER_LENGTH);
}

/* `head` must have PEER_HEADER bytes. Returns false if this is not the header of a frame. */
bool peer_header_decode(const uint8_t *head, struct peer_header *out);
/* Writes PEER_HEADER bytes and returns the first byte behind them. The length field is computed from `body`,
 * the length of the body. */
uint8_t *peer_put_header(uint8_t *p, const struct peer_header *header, size_t body);

enum peer_cut {
    PEER_FRAME, /* a complete frame */
    /* the beginning of a frame. header->length is the length of the frame, or 0 if it is not known yet */
    PEER_MORE,
    PEER_BROKEN /* not a frame */
};
/* Reads the frame at the beginning of the data. */
enum peer_cut peer_cut(const uint8_t *data, size_t len, struct peer_header *header, struct slice *body);

/* Return the length of a REQUEST's body, and write it. The caller provides the room. */
size_t peer_request_size(const struct request *rq);
uint8_t *peer_put_request(uint8_t *p, const struct request *rq, uint64_t asker);
/* Decodes the body of a REQUEST. The words and the data point into the body. Returns PARSE_DONE,
 * PARSE_ARGV_FULL if argv is too small (then argc is the needed size), or PARSE_BROKEN if the body is
 * wrong. */
enum parse_status peer_request_decode(struct slice body, struct request *rq, uint64_t *asker);
/* Appends one part to the body of a TRANSACTION or BUNDLE. The part needs PEER_LENGTH bytes more than the
 * body of a REQUEST. */
uint8_t *peer_put_part(uint8_t *p, const struct request *rq, uint64_t asker);
/* Writes what comes before a reply in the answer to a BUNDLE. */
enum { PEER_RESULT_HEAD = 5 };
void peer_put_result(uint8_t *p, enum peer_status status, size_t reply);
/* Cuts the next part off the body of a TRANSACTION, of a BUNDLE, or of the reply to a BUNDLE. Returns false
 * if there is none, or if it is incomplete. */
bool peer_next_part(struct slice *body, struct slice *part);
/* Cuts the list of keys off the end of a reply with PEER_OK_READS. Returns false if there is none. */
bool peer_cut_reads(struct slice *reply, struct slice *reads);

struct peer_hello {
    uint32_t version;
    uint8_t cluster[PEER_CLUSTER_BYTES], node[PEER_NODE_BYTES], nonce[PEER_NONCE_BYTES];
};
struct peer_challenge {
    uint32_t version;
    uint8_t node[PEER_NODE_BYTES], nonce[PEER_NONCE_BYTES];
    uint32_t key;
    uint8_t proof[PEER_PROOF_BYTES];
    uint64_t features;
    uint8_t salt[PEER_SALT_BYTES];
};
struct peer_proof {
    uint32_t key;
    uint8_t proof[PEER_PROOF_BYTES];
};
/* Writes the current time of this node's clock into a random nonce. */
void peer_nonce_put_clock(uint8_t nonce[PEER_NONCE_BYTES], uint32_t clock_ms);
uint32_t peer_nonce_clock(const uint8_t nonce[PEER_NONCE_BYTES]);
/* A node announces with this mark that it encrypts the link if the other node does, too. The proofs include
 * the nonces, so an attacker between the nodes cannot remove the mark. */
void peer_nonce_put_seal(uint8_t nonce[PEER_NONCE_BYTES]);
bool peer_nonce_seals(const uint8_t nonce[PEER_NONCE_BYTES]);
/* With this mark in its HELLO, a node asks for a CHALLENGE with features. */
void peer_nonce_ask_features(uint8_t nonce[PEER_NONCE_BYTES]);
bool peer_nonce_asks_features(const uint8_t nonce[PEER_NONCE_BYTES]);
/* Write complete frames. The caller provides PEER_GREETING_MAX bytes. */
uint8_t *peer_put_hello(uint8_t *p, const struct peer_hello *hello);
uint8_t *peer_put_challenge(uint8_t *p, const struct peer_challenge *challenge);
uint8_t *peer_put_proof(uint8_t *p, const struct peer_proof *proof);
/* Decode the bodies of these frames. The caller knows the kind from the header. Return false if the body is
 * wrong. */
bool peer_hello_decode(struct slice body, struct peer_hello *out);
bool peer_challenge_decode(struct slice body, struct peer_challenge *out);
bool peer_proof_decode(struct slice body, struct peer_proof *out);

#endif
