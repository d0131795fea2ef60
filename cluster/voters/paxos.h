/* paxos.h - how the voters choose the next record (voter_record.h), while several nodes may want different
 * ones
 *
 * This is Paxos, with one decision for each number of a record. A node that wants a change takes a ballot and
 * asks the voters of the present record twice: first for a promise, and then to accept the next record. When
 * enough voters have accepted it, it is chosen, and nothing else can be chosen for this number.
 *
 * Rules:
 * (1) A voter takes part only if it has the present record. It writes its promise, or what it has accepted,
 * to the disk before it answers. (2) A voter accepts no ballot that is lower than one that it has promised.
 * (3) If any voter has already accepted a record, the new ballot must continue with that record. If there are
 * several, the one with the highest ballot counts. So a change whose leader has died is finished by the next
 * one.
 *
 * The functions are pure. test_paxos.c plays them with lost and late messages. */
#ifndef CORRAL_PAXOS_H
#define CORRAL_PAXOS_H

#include "cluster/voters/voter_record.h"

struct ballot {
    uint64_t round;  /* 0: none */
    uint64_t leader; /* a number of the node that has begun the ballot, so no two ballots are equal */
};
int ballot_compare(const struct ballot *, const struct ballot *);

/* What a voter remembers about the choice of the next record. All zeroes: nothing. A voter forgets it when it
 * gets a record with a higher number. */
struct choice {
    struct ballot promised, accepted;
    struct voters_record next; /* valid if accepted.round > 0 */
};
/* For each of the first seeds: the voter that this node has seen there. All zeroes: none. */
struct seed_voters {
    uint64_t list; /* a hash of these seeds */
    struct node_id voter[VOTER_SET_MAX];
};
/* What a voter has to keep over a restart. `list` is a hash of the record. */
struct voters_memory {
    struct voters_record record;
    uint64_t list;
    struct choice choice;
    struct seed_voters seeds;
    uint64_t history; /* see history_id.h */
};
/* Returns false if the voter has promised a higher ballot. */
bool paxos_promise(struct choice *, const struct ballot *);
bool paxos_accept(struct choice *, const struct ballot *, const struct voters_record *next);

/* A change, for the node that leads it. */
struct proposal {
    struct ballot ballot;
    struct voter_sets sets;      /* the voters of the present record */
    uint32_t promised, accepted; /* the voters that have said yes */
    struct ballot before;        /* the highest ballot for which a voter has already accepted a record */
    struct voters_record next;   /* what this node wants, or that record */
    bool asks;                   /* enough voters have promised, so they are asked to accept `next` */
};
/* Begins a ballot that is higher than `highest`, the highest one that this node knows. */
void proposal_begin(struct proposal *, const struct voter_sets *, const struct ballot *highest,
                    uint64_t leader, const struct voters_record *wanted);
/* Counts the promise of a voter. `said` is what it remembers. */
void proposal_promised(struct proposal *, unsigned voter, const struct choice *said);
/* Counts that a voter has accepted `next`. Returns true if it is chosen now. */
bool proposal_accepted(struct proposal *, unsigned voter);

#endif
