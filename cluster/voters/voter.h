/* voter.h - the rules by which a voter lets only one node at a time serve a granule
 *
 * In the code, a *seat* is a voter. A few nodes of the cluster are voters. A node serves a granule only
 * while a majority of the voters has granted it this granule (serving_lease.h). Two majorities always have a
 * voter in common, and a voter grants a granule to only one node at a time. So two nodes never serve the same
 * granule. No file says when its grants end. So after a restart, it does not answer until
 * all its earlier grants have expired.
 *
 * Three terms are used here. A *lineage* identifies the items of a granule and how often they were handed
 * over. A voter *vouches* for a node if it knows that no other node has served the granule since. A *mark*
 * identifies a state of the voter's entry for a granule.
 *
 * Rules:
 * (1) While a grant is valid, no other node gets the granule. The only exception is the node to which the
 * holder itself has given it.
 * (2) A voter refuses a lineage for ever if it has already granted a later one, or the same one to another
 * node, unless that node withdraws its claim.
 * (3) A voter can vouch for a node only if its entry has not changed since the node served the granule.
 * Therefore, the node sends the mark that it got from the voter. The voter also vouches if the node gives
 * the same items a new lineage. This is necessary if another voter has granted a later lineage.
 * (4) A node with another list of voters gets nothing, because two majorities of different lists may have no
 * voter in common.
 * (5) A node may have standby copies of another node's items (failover.c). A voter vouches for them if it
 * vouches for the items, and if these still have the lineage under which they were copied. So the holder
 * makes all copies worthless by giving its items a new lineage. While such a node waits for the end of a
 * grant, nodes without copies do not get the granule. A node with outdated copies gets nothing.
 * (6) The voters can change (voter_record.h). While the record is joint, a voter of the new set does not know
 * yet which nodes serve. So it vouches *anew* only after a node has served under the joint record. When the
 * next record comes, all other vouches end.
 * (7) If the whole cluster stops, a voter puts its entries into its save-file. After the next start, it holds
 * these granules for the nodes that have saved their items. Without a vote file, it uses the entries once.
 * (8) If a holder returns while its heir asks, a voter sides with whichever asks first, for all granules of
 * that holder. So the same node gets a majority for each. The holder may have changes that the heir lacks,
 * and half of an atomic request must not survive. The first grant to an heir thus decides about its whole
 * replica: the holder gets nothing until the heir has withdrawn, or has had a lease of contact with the
 * voter to ask for the rest. If the heir stays silent, this ends after TAKEOVER_LEASES.
 * (9) The voters may be split so that neither gets a majority. An heir that gives up without having served
 * *withdraws* its claim, and the voter restores its former entry, as if the questions of the heir had been
 * lost. While the claim may be open, the voter gives the former holder no answer, because a refusal would
 * make that node drop its items.
 * (10) A voter with a vote file sends a grant only when the entry's holder and lineage are synced. After a
 * crash, it was then only paused for the others, and has missed some questions. A new vouch is written at
 * once, too, but no answer waits for it, because a file without it only claims less.
 *
 * The functions are pure: the caller passes the memory and the time. The clock may run too fast or too slow
 * by one part in VOTER_DRIFT at most. */
#ifndef CORRAL_VOTER_H
#define CORRAL_VOTER_H

#include <stdbool.h>
#include <stdint.h>

enum {
    VOTER_SET_MAX = 5,
    TAKEOVERS_MAX = 4,    /* at a time. The holders of further ones are kept out for only a lease */
    TAKEOVER_LEASES = 10, /* shorter than a holder waits for voters; see leases_wait.c */
    VOTER_DRIFT = 11      /* chronyd corrects a clock by making it up to one part in 12 slower or faster */
};

/* Identifies the items of a granule. A node that starts without items takes a number above all that it has
 * received, and adds its own name as `founder`. Each time another node gets the items, `gifts` rises by one.
 * The highest lineage wins. */
struct data_epoch {
    uint64_t number, founder; /* number 0: none */
    uint32_t transfers;
};
int data_epoch_compare(const struct data_epoch *, const struct data_epoch *);
/* Returns true if both lineages are about the same items, even if these belong to different nodes. */
static inline bool data_epoch_continues(const struct data_epoch *a, const struct data_epoch *b)
{
    return a->number == b->number && a->founder == b->founder;
}

/* Returns true if copies that were made under this lineage are current for a voter that has granted
 * `granted`. It may not have heard of the last gifts, but whoever made a gift has stopped serving. */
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
    /* The mark that the asker got from this voter for these items, also under an older lineage; 0: none. */
    uint64_t mark;
    /* If the asker has standby copies of the items: the lineage that the items had then. Number 0: none. */
    struct data_epoch copied;
};

struct grant_reply {
    bool granted;
    bool vouches;                 /* no other node has served the granule since the asker did */
    bool anew;                    /* the asker has also served it under the present, joint record of voters */
    struct data_epoch data_epoch; /* the granted lineage; if none was granted, the one that prevents it */
    uint64_t mark;                /* the mark of the granted entry */
    bool is_withheld; /* by rule (8) or (9). Send no answer, because a refusal makes a node drop its items */
};

/* What an entry was before an heir got the granule. */
struct voter_former {
    struct data_epoch data_epoch;
    uint64_t holder, mark;
    int64_t until_us; /* when its grant ended; 0: it was released */
    bool vouches, anew;
};

struct grant_entry {
    struct data_epoch data_epoch;
    uint64_t holder;  /* the random number by which the voter knows the process */
    uint64_t mark;    /* changes with each new lineage or holder */
    int64_t until_us; /* end of the grant; 0: it was released */
    /* Until this time, the holder may still serve other items that were granted to it before. The reason is
     * that questions may arrive late, and that the asker may have got older items since. So after a release,
     * the voter still has to wait until this time. */
    int64_t before_us;
    int64_t reserved_us; /* until this time, only a node with standby copies can become the holder */
    int64_t ceded_us;    /* until this time, the holder does not get the granule back; see rule (8) */
    bool vouches, anew;
    bool held; /* see voter_recall() */
    /* Not 0: the holder is an heir that has not said that it serves. Its claim is open until then. */
    int64_t claim_us;
    struct voter_former former; /* valid if `claim_us` is not 0; see rule (9) */
    uint64_t change;            /* the number of the last change of the holder or lineage; see rule (10) */
    uint64_t restored_mark;     /* the mark that came from the vote file; only for voter_check() */
};

/* A voter has sided with a standby against a holder; see rule (8). */
struct takeover {
    uint64_t holder, standby;
    int64_t heard_us;   /* the standby's last grant or renewal */
    int64_t contact_us; /* its last grant, or the first renewal after a silence */
    int64_t until_us;   /* 0: it has ended */
};

struct voter_state {
    struct grant_entry *entries;
    unsigned granules;
    uint64_t list; /* a hash of the record of voters */
    bool joint;
    int64_t lease_us, silent_until_us, latest_us;
    int64_t held_until_us; /* until then, granules that are `held` are not granted to other nodes */
    /* When a grant runs out, only a node with copies gets the granule for so long, because an heir may learn
     * of the death later than others. The caller sets this after voter_start(). */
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
    bool vouches, anew;
};

/* What a stopped voter keeps of an entry. */
struct voter_kept {
    struct data_epoch data_epoch;
    uint64_t holder;
    bool vouches, anew;
    bool held; /* the holder has not released the granule, so it may have saved its items */
};

/* `entries` must have room for all granules. `dice` are 64 random bits, which must differ after each
 * start. */
void voter_start(struct voter_state *, struct grant_entry *entries, unsigned granules, uint64_t list,
                 int64_t lease_us, uint64_t rng, int64_t now_us);

/* The voters have changed. `list` is the hash of the new record. */
void voter_adopt(struct voter_state *, uint64_t list, bool joint);
/* Call it after voter_adopt() if the joint record follows record 0 and has the same voters. No vouch ends. */
void voter_keep_vouches(struct voter_state *);

/* Forgets all entries, and is silent as after a start. */
void voter_start_over(struct voter_state *, int64_t now_us);
/* Forgets all entries before the first answer. */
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

/* Reports that some node serves the granule now, so no node has to wait for a saved one. */
void voter_on_served(struct voter_state *, unsigned granule);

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
/* Reports that the asker does not need this lineage any more. The asker must never ask for it again, because
 * this message may arrive late. */
void voter_release(struct voter_state *, uint64_t asker, unsigned granule, const struct data_epoch *);
/* Reports that the asker has never served under this lineage, and never will. See rule (9). */
void voter_withdraw(struct voter_state *, uint64_t asker, unsigned granule, const struct data_epoch *,
                    int64_t now_us);
/* Adds a mark to a sum of marks. The order of the marks makes no difference. */
uint64_t voter_add_mark(uint64_t marks, uint64_t mark);
/* Ends the process if the data is inconsistent. */
void voter_check(const struct voter_state *);

#endif
