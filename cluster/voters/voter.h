/* voter.h - the rules by which a voter lets only one node at a time serve a granule
 *
 * The voters are a lease service, like etcd's leases or CockroachDB's range leases, but without a leader or a
 * replicated log: each voter decides alone, and the node that asks counts the grants. A few nodes of the
 * cluster are voters. A node serves a granule only while a majority of them has granted it this granule
 * (serving_lease.h). Two majorities always have a voter in common, and a voter grants a granule to only one
 * node at a time. So two nodes never serve the same granule. The expiry times of grants are not stored on
 * disk. So after a restart, a voter does not answer until all its earlier grants must have expired.
 *
 * Three terms are used here. A *data epoch*, like Kafka's leader epoch, identifies the items of a granule and
 * counts their transfers. A voter *vouches* for a node if it knows that no other node has served the granule
 * since that node did. A *mark* is the version of the voter's entry for a granule.
 *
 * Rules:
 * (1) While a grant is valid, no other node gets the granule. The only exception is the node to which the
 * holder itself has transferred it.
 * (2) A voter refuses a data epoch for ever if it has already granted a later one, or the same one to another
 * node, unless that node withdraws its claim.
 * (3) A voter can vouch for a node only if its entry has not changed since the node served the granule.
 * Therefore, the node sends the mark that it got from the voter. The voter also vouches if the node raises
 * the data epoch of the same items. This is necessary if another voter has granted a later epoch.
 * (4) A node with another list of voters gets nothing, because two majorities of different lists may have no
 * voter in common.
 * (5) A standby has a replica of another node's items (failover.c). A voter vouches for the replica if it
 * vouches for the items, and if these still have the data epoch under which they were replicated. So the
 * holder fences all standbys by raising its data epoch. While a standby waits for a grant to expire, nodes
 * without a replica do not get the granule. A standby with a stale replica gets nothing.
 * (6) The voters can change (voter_record.h). While the record is joint, a voter of the new set does not know
 * yet which nodes serve. So it *revouches* only after a node has served under the joint record. When the
 * next record comes, all other vouches end.
 * (7) If the whole cluster stops, a voter puts its entries into its save-file. After the next start, it holds
 * these granules for the nodes that have saved their items. Without a vote file, it uses the entries once.
 * (8) If a holder returns during a failover to its standby, a voter sides with whichever asks first, for all
 * granules of that holder. So the same node gets a majority for each. This matters because the holder may
 * have changes that the standby lacks, and half of an atomic request must not survive. The first grant to a
 * standby thus decides about its whole replica: the holder gets nothing until the standby has withdrawn, or
 * has been in contact with the voter for a lease, in which it can ask for the rest. If the standby stays
 * silent, this ends after TAKEOVER_LEASES. After a fence, a voter also sides with only one of two standbys.
 * And if it has got only a part of a fence, standbys wait that long for the holder's other granules.
 * (9) In a split vote, neither node gets a majority. A standby that gives up without having served
 * *withdraws* its claim, and the voter restores its former entry, as if the standby's requests had been lost.
 * While the claim may be open, the voter does not answer the former holder, because a refusal would make that
 * node drop its items. While the grant to the standby runs, nodes without a replica get no refusal either.
 * (10) A voter with a vote file sends a grant only when the entry's holder and data epoch are synced to disk.
 * To the others, its crash then looks like a pause in which it has missed some requests. A new vouch is
 * written at once, too, but no answer waits for it, because a file without it only claims less.
 *
 * The functions are pure: the caller passes the memory and the time. The clock may run too fast or too slow
 * by one part in VOTER_DRIFT at most. */
#ifndef CORRAL_VOTER_H
#define CORRAL_VOTER_H

#include <stdint.h>

enum {
    VOTER_SET_MAX = 5,
    TAKEOVERS_MAX = 4,    /* at a time. The holders of further ones are kept out for only a lease */
    JOINT_LEASES = 6,     /* the longest time for which a joint record waits for failovers and revouches */
    TAKEOVER_LEASES = 10, /* shorter than a holder waits for voters; see leases_wait.c */
    VOTER_DRIFT = 11      /* chronyd corrects a clock by making it up to one part in 12 slower or faster */
};

/* A claim skips this many numbers for each fence in its manifest. So if two standbys split the voters,
 * the outdated one sees a higher number than its own, and withdraws (leases_wait.c). */
enum { NUMBERS_PER_FENCE = 64 };

/* Identifies one history of a granule's items. A node that starts without items takes a number above all that
 * it has received, and adds its own name as `founder`. Each time the items are transferred to another node,
 * `transfers` rises by one. The highest data epoch wins. */
struct data_epoch {
    uint64_t number, founder; /* number 0: none */
    uint32_t transfers;
};

static inline int data_epoch_compare(const struct data_epoch *a, const struct data_epoch *b)
{
    if (a->number != b->number)
        return a->number < b->number ? -1 : 1;
    if (a->founder != b->founder)
        return a->founder < b->founder ? -1 : 1;
    return a->transfers == b->transfers ? 0 : a->transfers < b->transfers ? -1 : 1;
}

/* Returns true if both data epochs stand for the same items, even if these were transferred in between. */
static inline bool data_epoch_continues(const struct data_epoch *a, const struct data_epoch *b)
{
    return a->number == b->number && a->founder == b->founder;
}

/* Returns true if a replica with the data epoch `copied` is current for a voter that has granted `granted`.
 * The voter may have missed the last transfers. That is safe, because each donor has stopped serving. */
static inline bool data_epoch_covers(const struct data_epoch *copied, const struct data_epoch *granted)
{
    return data_epoch_continues(copied, granted) && copied->transfers >= granted->transfers;
}

static inline struct data_epoch data_epoch_before_transfer(const struct data_epoch *transfer)
{
    return (struct data_epoch){transfer->number, transfer->founder, transfer->transfers - 1};
}

struct grant_request {
    unsigned granule;
    struct data_epoch data_epoch;
    bool serving; /* the asker serves the granule at this moment */
    /* The mark that the asker got from this voter for these items, also under an older epoch; 0: none. */
    uint64_t mark;
    /* If the asker is a standby: the data epoch of its replica. Number 0: none. */
    struct data_epoch copied;
};

struct grant_reply {
    bool granted;
    bool vouches;                 /* no other node has served the granule since the asker did */
    bool revouches;               /* the asker has also served it under the present, joint record of voters */
    struct data_epoch data_epoch; /* the granted epoch; after a refusal, the one that prevents the grant */
    uint64_t mark;                /* the mark of the granted entry */
    bool is_withheld; /* rule (8) or (9), or an old request. A refusal would make the node drop its items */
};

/* What an entry was before a standby got the granule. */
struct voter_former {
    struct data_epoch data_epoch;
    uint64_t holder, mark;
    int64_t until_us; /* when its grant ended; 0: it was released */
    bool vouches, revouches;
};

struct grant_entry {
    struct data_epoch data_epoch;
    uint64_t holder;  /* the random number by which the voter knows the process */
    uint64_t mark;    /* changes with each new data epoch or holder */
    int64_t until_us; /* end of the grant; 0: it was released */
    /* Until this time, the holder may still serve other items that were granted to it before. The reason is
     * that questions may arrive late, and that the asker may have got older items since. So after a release,
     * the voter still has to wait until this time. */
    int64_t before_us;
    bool vouches, revouches;
    bool held;              /* see voter_recall(). The caller may clear it */
    uint64_t change;        /* the number of the last change of holder or data epoch; see rule (10) */
    uint64_t restored_mark; /* the mark that came from the vote file; only for voter_check() */
    int64_t reserved_us;    /* until this time, only a node with a replica can become the holder */
    int64_t fenced_us;      /* until this time, standbys wait; see rule (8). The caller may clear it */
    int64_t ceded_us;       /* until this time, the holder does not get the granule back; see rule (8) */
    /* Not 0: the holder is a standby that has not reported that it serves. Its claim is open until then. */
    int64_t claim_us;
    struct voter_former former; /* valid if `claim_us` is not 0; see rule (9) */
};

/* A voter has sided with a standby against a holder; see rule (8). */
struct takeover {
    uint64_t holder, standby;
    int64_t heard_us;   /* the standby's last grant or renewal */
    int64_t contact_us; /* its last grant, or the first renewal after a silence */
    int64_t until_us;   /* 0: it has ended */
    bool follows_fence; /* see NUMBERS_PER_FENCE */
};

struct voter_state {
    struct grant_entry *entries;
    unsigned granules;
    uint64_t list; /* a hash of the record of voters */
    bool joint;
    int64_t lease_us, silent_until_us, latest_us;
    int64_t held_until_us; /* until then, granules that are `held` are not granted to other nodes */
    /* When a grant expires, only a node with a replica gets the granule for this long, because the standby
     * may learn of the death later than other nodes. The caller sets this after voter_start(). */
    int64_t standbys_us;
    /* The last time at which no standby could ask, because there was no quorum. `standbys_us` counts from
     * then at the earliest. The caller sets this. */
    int64_t no_quorum_us;
    struct takeover takeovers[TAKEOVERS_MAX];
    uint64_t mark, first_mark;
    bool is_durable;          /* a vote file may exist, so rule (10) applies */
    bool is_dirty;            /* some vote has changed since the last write began */
    uint64_t changes, synced; /* the numbers of the last change, and of the last one that is synced */
};

/* What the vote file has of an entry. */
struct vote {
    struct data_epoch data_epoch; /* number 0: no entry */
    uint64_t holder, mark;
    bool vouches, revouches;
};

/* What a stopped voter keeps of an entry. */
struct voter_kept {
    struct data_epoch data_epoch;
    uint64_t holder;
    bool vouches, revouches;
    bool held; /* the holder has not released the granule, so it may have saved its items */
};

/* `entries` must have room for all granules. `rng` is 64 random bits, which must differ after each start. */
void voter_start(struct voter_state *, struct grant_entry *entries, unsigned granules, uint64_t list,
                 int64_t lease_us, uint64_t rng, int64_t now_us);

/* The voters have changed. `list` is the hash of the new record. */
void voter_adopt(struct voter_state *, uint64_t list, bool joint);
/* Call it after voter_adopt() if the joint record follows record 0 and has the same voters. No vouch ends. */
void voter_keep_vouches(struct voter_state *);

/* Forgets all entries, and is silent as after a start. */
void voter_start_over(struct voter_state *, int64_t now_us);
/* Forgets all entries before the first answer, or when the node joins the voters again. */
void voter_forget(struct voter_state *);

struct vote voter_vote(const struct voter_state *, unsigned granule);
/* Uses a vote from the file, directly after the start. No other process may have voted since it was written.
 * `is_behind`: it was written under the previous record of voters. */
void voter_restore(struct voter_state *, unsigned granule, const struct vote *, bool is_behind);
/* Call it before all votes are written. When they are synced, pass the result to voter_end_sync(). */
uint64_t voter_begin_sync(struct voter_state *);
void voter_end_sync(struct voter_state *, uint64_t change);
/* Reports that the vote file is removed, and that no crash can bring it back. */
void voter_drop_file(struct voter_state *);
/* Returns false if a grant of this granule must not be sent yet. */
bool voter_is_synced(const struct voter_state *, unsigned granule);

/* Returns what a voter saves about this granule when it stops as planned. Afterwards, the voter must not
 * answer any question. */
struct voter_kept voter_keep(const struct voter_state *, unsigned granule);
/* Uses this again. Call it directly after the start, with the same list of voters, and never twice with the
 * same data. A node that has saved its items gets this time to ask for them. Other nodes do not get the
 * granule before. An entry from the vote file stays, because the save-file may be older. */
void voter_recall(struct voter_state *, unsigned granule, const struct voter_kept *kept, int64_t hold_us);

/* The names of all processes of one node have the same upper half. */
#define VOTER_NODE_BITS (UINT64_MAX << 32)

/* Reports that this process asks for granules. It then also asks for all that it has saved. So those that are
 * held for its node stay so only for the time of a lease, in case some of its questions are lost. */
void voter_on_return(struct voter_state *, uint64_t asker, int64_t now_us);

/* Reports that no process had a grant from this voter before this time. So the voter can answer from then
 * on. This has no effect if the voter was started later. */
void voter_opens(struct voter_state *, int64_t at_us);

enum voter_hearing { VOTER_HEARS, VOTER_IS_SILENT, VOTER_KNOWS_OTHERS };
/* Returns whether the voter answers a node with this list of voters. If not, the message of that node must
 * be ignored. */
enum voter_hearing voter_hears(const struct voter_state *, uint64_t list, int64_t now_us);
/* Answers a question about one granule. */
struct grant_reply voter_ask(struct voter_state *, uint64_t asker, const struct grant_request *,
                             int64_t now_us);
/* Renews all granules for which the voter vouches to this asker. `marks` is the sum of their marks, see
 * voter_add_mark(). If the voter has other marks, changes nothing and returns false. */
bool voter_renew(struct voter_state *, uint64_t asker, uint64_t marks, int64_t now_us);
/* Reports that the asker does not need this data epoch any more. The asker must never ask for it again,
 * because this message may arrive late. */
void voter_release(struct voter_state *, uint64_t asker, unsigned granule, const struct data_epoch *);
/* Reports that the asker has never served under this data epoch, and never will. See rule (9). If the
 * claim is not open any more, this works like a release. */
void voter_withdraw(struct voter_state *, uint64_t asker, unsigned granule, const struct data_epoch *,
                    int64_t now_us);
/* Adds a mark to a sum of marks. The order of the marks makes no difference. */
uint64_t voter_add_mark(uint64_t marks, uint64_t mark);
/* Ends the process if the data is inconsistent. */
void voter_check(const struct voter_state *);

#endif
