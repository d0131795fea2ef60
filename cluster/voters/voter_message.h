/* voter_message.h - messages about the record of voters (voter_record.h): converts between bytes and structs
 *
 * The types continue those of grant_message.h. All messages have the same form. Numbers are big-endian:
 *
 *   version:1  type:1  flags:1  list:8  round:8 leader:8  round:8 leader:8  record
 *
 *   here      74  list seeds history   "This is my record, and my state"; also the answer to itself
 *   promise   75  list ballot       "Please take part in no lower ballot than this one"
 *   promised  76  list ballot ballot record   "I promise this." The second ballot and the record are what the
 *                                   voter has already accepted
 *   accept    77  list ballot record   "Please accept this record as the next one"
 *   accepted  78  list ballot       "I have accepted it"
 *   refused   79  list ballot       "I have promised this higher ballot"
 *
 * `list` is the hash of the sender's present record. The record is left out if it is that of cluster-seeds.
 * `seeds` is the hash of its first seeds. It takes the place of the first leader, which older versions set to
 * 0 and ignore. In the same way, `history` (history_id.h) takes the place of the second leader.
 * Its three unused bits carry the sender's rank.
 */
#ifndef CORRAL_VOTER_MESSAGE_H
#define CORRAL_VOTER_MESSAGE_H

#include "cluster/voters/paxos.h"

enum voter_message_type {
    VOTER_HERE = 74,
    VOTER_PROMISE,
    VOTER_PROMISED,
    VOTER_ACCEPT,
    VOTER_ACCEPTED,
    VOTER_REFUSED
};

/* The state of a node, in VOTER_HERE. */
enum {
    NODE_ASKS = 1,     /* please answer */
    NODE_IS_READY = 2, /* the node can be a voter: its silence after the start is over */
    NODE_STOPS = 4,
    /* the node has no state file or cannot write it, so it cannot be a voter of later records */
    NODE_FORGETS = 8,
    NODE_MOVES = 16, /* granules or borrowed keys are on the way to or from the node */
    /* its disk is full or fails. Without NODE_FORGETS, it still writes its state file */
    NODE_DISK_IS_BAD = 32,
    NODE_NEEDS_VOTE_FILE = 64, /* as a voter; it can also write its state file, and does not stop */
    NODE_MAY_SUBSTITUTE = 128  /* see leases_seeds.c */
};

/* What a node brings along if it meets another cluster; see leases_merge.c. */
enum merge_rank {
    RANK_MEMBER, /* of a cluster that it does not give up */
    RANK_NEW,
    RANK_GAVE_WAY, /* like a new node, but its seeds name only itself */
    /* The ranks of unattached nodes, from the lowest on. */
    RANK_EMPTY,
    RANK_HAS_ITEMS,
    RANK_HAS_VOTERS /* its state file names other voters */
};

struct voter_message {
    enum voter_message_type type;
    enum merge_rank rank;
    uint8_t flags;
    uint64_t list, seeds, history;
    struct ballot ballot, accepted;
    struct voters_record record; /* number 0: none */
};

enum { VOTER_MESSAGE_MAX = 3 + 5 * 8 + VOTERS_BYTES_MAX };
/* Returns the number of bytes. */
size_t voter_message_write(const struct voter_message *, uint8_t room[VOTER_MESSAGE_MAX]);
/* Returns false if the packet is invalid. */
bool voter_message_read(struct slice packet, struct voter_message *);

#endif
