/* message.h - messages of membership: converts between bytes and structs
 *
 * A packet is a datagram or one message on a stream. It consists of a version byte and one or more messages.
 * Numbers are big-endian:
 *
 *   ping      1  seq:4 target:20 epoch:8 voters:4 table:8 time:8   "Are you there, and are you target?"
 *   ack       2  seq:4 epoch:8 voters:4 table:8    "Yes"
 *   nack      3  seq:4                             "I probed the node for you, and got no answer yet"
 *   relay     4  seq:4 target:20 address           "Please probe target for me"
 *   stranger  5  seq:4 target:20                   "I am at this address now, and I am not target"
 *   record    6  id:20 incarnation:8 state:1 probation:1 weight:2 zone address services
 *                and for a suspect: accusers:1 hard:1 accuser:8 ...
 *   digest    7  live:4 32 * bucket:8
 *   sync      8  buckets:4 flags:1                 flags: 1 = last message, 2 = send your records, too
 *   seed      9  address                           "My cluster has a seed there"
 *
 *   zone = len:1 and up to 15 letters, digits and ._:/-
 *   address = 4 or 6, 4 or 16 bytes, port:2
 *   services = port:2 client:2 memcache:2 link:2 hostname
 *   hostname = len:1 and up to 63 letters, digits and ._-
 *
 * Older versions refuse packets with a seed message, so such packets contain no other messages. There is
 * only one valid encoding for each struct, and all others are refused. */
#ifndef CORRAL_MESSAGE_H
#define CORRAL_MESSAGE_H

#include "cluster/transport.h"

enum { MESSAGE_VERSION = 1, DIGEST_BUCKETS = 32, ACCUSERS_MAX = 3, ZONE_MAX = 15, HOSTNAME_MAX = 63 };

/* The ports at which a node serves clients and other nodes, at the IP address of its record; 0: the service
 * is off. The host name has at most 63 bytes, so that records stay small in the packets. */
struct services {
    uint16_t port, client_port, memcache_port, link_port;
    char hostname[HOSTNAME_MAX + 1]; /* "": none */
};

/* If two records have the same incarnation, the later state in this list wins. */
enum member_state { MEMBER_ALIVE, MEMBER_SUSPECT, MEMBER_DEAD, MEMBER_LEFT };

/* What a node knows about a member. It may come from any node. */
struct record {
    struct node_id id;
    uint64_t incarnation; /* boots << 16 | refutations; only the member itself raises it */
    struct address address;
    uint16_t weight;
    uint8_t state;     /* enum member_state */
    uint8_t probation; /* 0: not on probation; k: on its k-th probation, so it is a member but owns nothing */
    char zone[ZONE_MAX + 1];
    struct services services;
};
/* Return false if the text is too long or has invalid characters. */
bool zone_valid(const char *);
bool hostname_valid(const char *);

/* The nodes that suspect a member. If bit i of `hard` is set, accuser i found that the port is closed. */
struct accusation {
    uint8_t count, hard;
    uint64_t accuser[ACCUSERS_MAX]; /* the first 8 bytes of their ids */
};

/* Values that change too often for records. `table` is equal for all nodes with the same table of holders. */
struct vitals {
    uint64_t epoch, table;
    uint32_t voters; /* identifies the list of voters; 0: the node serves without leases (binding.c) */
};
/* What the member has said about itself as a possible voter (voters/leases_lead.c). */
struct voter_advert {
    uint64_t boots, list;
    int64_t at_us; /* 0: nothing */
    uint8_t flags;
    uint64_t seeds;   /* the hash of its first seeds; 0: its version does not tell */
    uint64_t history; /* see voters/history_id.h */
};
enum { VITALS_BOUND = 2 }; /* a bit of `voters`: the node serves only what the voters allow */

struct digest {
    uint32_t live;
    uint64_t bucket[DIGEST_BUCKETS];
};

enum message_type {
    MESSAGE_PING = 1,
    MESSAGE_ACK,
    MESSAGE_NACK,
    MESSAGE_RELAY,
    MESSAGE_STRANGER,
    MESSAGE_RECORD,
    MESSAGE_DIGEST,
    MESSAGE_SYNC,
    MESSAGE_SEED
};

struct message {
    enum message_type type;
    uint32_t seq;           /* ping, ack, nack, relay, stranger */
    struct node_id target;  /* ping, relay, stranger */
    struct address address; /* relay, seed */
    struct vitals vitals;   /* ping, ack */
    uint64_t time_us;       /* ping: the common time by which all nodes count rounds */
    union {
        struct {
            struct record record;
            struct accusation accusation;
        };
        struct digest digest;
        struct {
            uint32_t buckets;
            bool last, answer;
        } sync;
    };
};

/* A packet that is being written into the memory of the caller. */
struct packet {
    uint8_t *bytes;
    size_t len, room;
};
void packet_begin(struct packet *, uint8_t *room, size_t size);
/* If the message does not fit, writes nothing and returns false. */
bool packet_put(struct packet *, const struct message *);

/* Removes the version byte from the slice. Returns false if the version is not supported. */
bool packet_open(struct slice *);
/* Reads a message and removes it from the slice. Returns false if the message is invalid. The rest of the
 * slice is useless then. */
bool packet_take(struct slice *, struct message *out);

#endif
