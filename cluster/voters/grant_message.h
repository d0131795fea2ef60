/* grant_message.h - messages between nodes and voters: converts between bytes and structs
 *
 * These are the lease RPCs, comparable to LeaseGrant and LeaseKeepAlive in etcd, but a node sends them to
 * each voter. voter.h explains data epochs and marks. A packet is a datagram with a single message. The type
 * byte is at the same place as in message.h and holder_message.h, and distinguishes them. All messages have
 * the same form. Numbers are big-endian:
 *
 *   version:1  type:1  log2 of granules:1  asker:8  asked:8  list:8  marks:8  item ...
 *   item = granule:2  flags:1  number:8  founder:8  transfers:4  mark:8
 *
 *   renew     64  list marks   "Please renew all granules for which you vouch, if these are their marks"
 *   ask       65  list item    "May I serve these granules?", or "I do not need them any more"
 *   fetch     66  item         to the donor: "What is the data epoch of these granules?"
 *   renewed   67  marks        answer to `renew`; marks 0: the marks differ, so the node has to ask for all
 *   answers   68  item         answer to `ask`
 *   given     69  item         answer to `fetch`; number 0: the node gets no items
 *   others    70  list         answer to `renew` and `ask` if the voter has this other list of voters
 *   take_over 71  list item    "May I serve these granules? I have a replica with this data epoch."
 *   offer     96  list item    "I have the items that a dead node has left of these granules."
 *   withdraw  97  list item    "I have claimed these data epochs as a standby, but never served them."
 *
 * The mark in `take_over` is the number of the new data epoch, whose founder is the asker. In `offer`, `list`
 * is the boots of the sender, and the mark is the fence count of the manifest (REPLICATION.md).
 *
 * `asker` is the process that asks, and `asked` is its clock at that time. Answers repeat both. Unused
 * fields are 0. There is only one valid encoding for each message, and all others are refused: the granules
 * ascend, and the numbers of a data epoch are small enough to be raised further. */
#ifndef CORRAL_GRANT_MESSAGE_H
#define CORRAL_GRANT_MESSAGE_H

#include "cluster/voters/voter.h"
#include "protocol/bytes.h"

enum grant_message_type {
    GRANT_RENEW = 64,
    GRANT_ASK,
    GRANT_FETCH,
    GRANT_RENEWED,
    GRANT_ANSWERS,
    GRANT_GIVEN,
    GRANT_OTHERS,
    GRANT_TAKE_OVER, /* 72 is retired */
    GRANT_OFFER = 96,
    GRANT_WITHDRAW
};

enum {
    GRANT_FLAG_SERVING = 1, /* ask: the asker serves the granule now */
    GRANT_RELEASED = 2,     /* ask: the asker does not need the granule any more */
    GRANT_UNUSED = 1,       /* offer: the sender is the donor, and its recipient has died */
    GRANT_FLAG_GRANTED = 1, /* answers */
    GRANT_FLAG_VOUCHES = 2, /* answers: no other node has served the granule since the asker did */
    GRANT_FLAG_REVOUCHES =
        4 /* answers: the asker has also served it since the voters began to change; see voter.h */
};

struct grant_item {
    unsigned granule, flags;
    struct data_epoch data_epoch;
    uint64_t mark;
};

struct grant_message {
    enum grant_message_type type;
    uint64_t asker, list, marks;
    int64_t asked_us;
    unsigned count;
    const uint8_t *items; /* inside the packet; read them with grant_message_item() */
};

/* Returns true for these messages, and for later types that this version does not know. */
bool grant_message_is(struct slice packet);
/* Returns false if the packet is invalid, or if the sender uses another number of granules. */
bool grant_message_read(struct slice packet, unsigned granules, struct grant_message *out);
struct grant_item grant_message_item(const struct grant_message *, unsigned i);

/* A message that is being written into the memory of the caller. */
struct grant_writer {
    uint8_t *bytes;
    size_t len, room;
    unsigned count;
};
/* Begins a message. Add its items with grant_write_item(). */
void grant_write(struct grant_writer *, uint8_t *room, size_t size, unsigned granules,
                 const struct grant_message *);
/* The granules must ascend. If the item does not fit, writes nothing and returns false. */
bool grant_write_item(struct grant_writer *, const struct grant_item *);
static inline struct slice grant_written(const struct grant_writer *w)
{
    return (struct slice){w->bytes, w->len};
}

#endif
