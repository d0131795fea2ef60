/* voter_record.h - the record that says which nodes are the voters, and how it may change
 *
 * The voters change by joint consensus, as in Raft, but each step is chosen with Paxos instead of being
 * written to a log.
 *
 * A cluster begins with record 0: the voters are the first nodes in cluster-seeds, and any process at their
 * addresses may vote once it is admitted (leases_bootstrap.c). All later records name the voters by their
 * node ids. A set of voters is never replaced at once. Between two sets, there is a *joint* record, which
 * contains the old set and the new one. While it is valid, a majority of each of them is needed for
 * everything. So any two nodes with a serving lease have a voter in common, also if they know different
 * records.
 *
 * paxos.h has the rules by which the voters choose the next record. */
#ifndef CORRAL_VOTER_RECORD_H
#define CORRAL_VOTER_RECORD_H

#include "cluster/address.h"
#include "cluster/node_id.h"
#include "cluster/voters/voter.h"
#include "protocol/bytes.h"

enum { VOTERS_MAX = 2 * VOTER_SET_MAX }; /* a joint record can have twice as many */

/* The voters of a record as two sets, with one bit for each voter. */
struct voter_sets {
    uint32_t now;
    uint32_t old;    /* 0: the record is not joint */
    uint32_t vacant; /* places that will never answer, such as those with an unknown_voter */
};
/* Returns true if these voters are a majority of one set. */
bool voters_are_majority(uint32_t set, uint32_t yes);
/* Returns true if these voters are enough for a decision: a majority of each set. */
bool voters_are_enough(const struct voter_sets *, uint32_t yes);

enum { VOTER_NOW = 1, VOTER_OLD = 2 };
static const struct node_id unknown_voter;
struct voter {
    struct node_id id; /* no node can vote in the place of an unknown_voter */
    struct address at; /* its last known address; port 0: not known */
    uint8_t sets;      /* VOTER_NOW, VOTER_OLD or both */
};
struct voters_record {
    uint64_t number;
    unsigned count;
    struct voter voter[VOTERS_MAX];
};

struct voter_sets voters_sets(const struct voters_record *);
static inline bool voters_are_joint(const struct voters_record *r)
{
    return voters_sets(r).old != 0;
}
/* Returns true if this joint record follows record 0, and has the same voters. */
static inline bool voters_only_get_ids(const struct voters_record *r)
{
    return r->number == 1 && voters_sets(r).old == voters_sets(r).now;
}
/* Returns the place of this node among the voters, or `count` if it is none. */
unsigned voters_find(const struct voters_record *, const struct node_id *);
/* Returns a hash of the whole record. Nodes and voters compare it, so that only those with the same record
 * work together. */
uint64_t voters_hash(const struct voters_record *);
/* Returns true if this record replaces the other one. Records of one cluster differ by their number. Only if
 * two clusters meet, the numbers can be equal. Then the hash decides, so that one of them gives way. */
bool voters_replace(const struct voters_record *, const struct voters_record *known);

/* If most voters are lost for good, somebody has to say so. Then the number rises by this step, which never
 * happens otherwise. */
#define VOTERS_LOST_STEP (UINT64_C(1) << 32)
static inline uint64_t voters_number_after_loss(const struct voters_record *r)
{
    return (r->number / VOTERS_LOST_STEP + 1) * VOTERS_LOST_STEP;
}
/* Returns true if this has happened between the two records. Then no node knows which items are current. */
static inline bool voters_were_lost(const struct voters_record *r, const struct voters_record *before)
{
    return r->number / VOTERS_LOST_STEP > before->number / VOTERS_LOST_STEP;
}

/* Returns the joint record that leads from `r` to the new set. There are `count` new voters, at most
 * VOTER_SET_MAX. `r` must not be joint. */
struct voters_record voters_joint(const struct voters_record *r, const struct voter *now, unsigned count);
/* Returns the record that follows a joint one. */
struct voters_record voters_final(const struct voters_record *joint);
/* Returns true if `next` may follow `r`. */
bool voters_may_follow(const struct voters_record *r, const struct voters_record *next);

/* Returns false if this can be no record. Record 0 has no voters here, because cluster-seeds names them. */
bool voters_are_valid(const struct voters_record *);

/* The record as bytes: number:8 count:1, and for each voter sets:1 id:20 ip:16 port:2. */
enum { VOTER_BYTES = 1 + NODE_ID_BYTES + 16 + 2, VOTERS_BYTES_MAX = 9 + VOTERS_MAX * VOTER_BYTES };
size_t voters_write(const struct voters_record *, uint8_t *to);
/* Removes the record from the slice. Returns false if it is invalid. */
bool voters_read(struct slice *from, struct voters_record *);

#endif
