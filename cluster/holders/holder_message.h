/* holder_message.h - messages about the table of holders: converts between bytes and structs
 *
 * A packet is a datagram or one message on a stream. It contains a single message. The type byte is at the
 * same place as in packets about members (message.h), and distinguishes them. Numbers are big-endian:
 *
 *   version:1  type:1  log2 of granules:1  and then
 *
 *   entries 32  flags:1 buckets:2 count:2 count * entry, holder ...      up to the end
 *   digest  33  16 * bucket:8
 *   claim   34  boots:8 granule:2 ...     "I own these granules. Please give them to me"
 *   given   35  boots:8 granule:2 ...     "I gave you these granules. Have you pulled all items?"
 *   pulled  36  boots:8 granule:2 ...     "I have pulled all items of these granules from you"
 *
 *   entry  = granule:2 version:8 holder:1 source:1    indices of the holders that follow; source 255: none
 *   holder = id:20 boots:8
 *   flags: 1 = last message, 2 = send your entries of these buckets, 4 = the sender has got the table
 *
 * `boots` is the number of times that a node was started: the sender of a claim, and the receiver of the
 * other two. So a message never concerns a wrong process.
 *
 * There is only one valid encoding for each message, and all others are refused: the granules ascend, and
 * the holders have the order in which the entries refer to them, without duplicates. */
#ifndef CORRAL_HOLDER_MESSAGE_H
#define CORRAL_HOLDER_MESSAGE_H

#include "cluster/holders/holders.h"
#include "protocol/bytes.h"

enum holder_message_type { HOLDER_ENTRIES = 32, HOLDER_DIGEST, HOLDER_CLAIM, HOLDER_GIVEN, HOLDER_PULLED };

enum { HOLDER_LAST = 1, HOLDER_ANSWER = 2, HOLDER_LEARNED = 4 };

/* Returns true for these messages and for those of grant_message.h. Returns false for those of message.h. */
bool holder_message_is(struct slice packet);

/* A message that was read. Its pointers point into the packet. */
struct holder_message {
    enum holder_message_type type;
    unsigned flags;                   /* entries only */
    uint16_t buckets;                 /* entries only: one bit for each bucket that the message is about */
    unsigned count;                   /* number of entries or granules */
    uint64_t bucket[HOLDERS_BUCKETS]; /* digest only */
    uint64_t boots;                   /* claim, given and pulled only */
    const uint8_t *items;
    const uint8_t *holders;
};
/* Returns false if the packet is invalid, or if the sender uses another number of granules. */
bool holder_message_read(struct slice packet, unsigned granules, struct holder_message *out);
/* Reads entry number i into `out`, and returns its granule. */
unsigned holder_message_entry(const struct holder_message *, unsigned i, struct held *out);
/* Returns granule number i of a claim, given or pulled message. */
unsigned holder_message_granule(const struct holder_message *, unsigned i);

/* A message that is being written into the memory of the caller. */
enum { HOLDER_HOLDERS_MAX = 64 };
struct holder_writer {
    uint8_t *bytes;
    size_t len, room;
    unsigned count, holder_count;
    struct node_process holders[HOLDER_HOLDERS_MAX];
};
void holder_write_entries(struct holder_writer *, uint8_t *room, size_t size, unsigned granules,
                          uint16_t buckets);
/* The granules must ascend. If the entry does not fit, writes nothing and returns false. */
bool holder_write_entry(struct holder_writer *, unsigned granule, const struct held *);
/* Completes the message and returns its bytes. */
struct slice holder_write_end(struct holder_writer *, unsigned flags);

struct slice holder_write_digest(uint8_t *room, size_t size, unsigned granules, const uint64_t *buckets);

/* Begins a claim, given or pulled message. Complete it with holder_write_end(w, 0). */
void holder_write_list(struct holder_writer *, uint8_t *room, size_t size, enum holder_message_type,
                       unsigned granules, uint64_t boots);
bool holder_write_granule(struct holder_writer *, unsigned granule);

#endif
