/* serving_lease.h - decides which granules this node may serve, from the replies of the voters (voter.h)
 *
 * A *tenure* is the time in which this node may serve a granule, so it is the node's serving lease. It
 * begins when a majority of the voters has granted the granule. If this node has kept items of the granule,
 * a majority must also vouch for them. The tenure ends when too few grants are still valid. The items stay,
 * but they may be served again only in a new tenure.
 *
 * Rules:
 * (1) A grant counts from the time at which the question was sent, and for a little less time than the voter
 * counts it.
 * (2) Before this node sends a question, counts an answer or sends a reply, it reads the clock and checks
 * whether the tenure has ended. Otherwise, a late answer could extend a tenure that has ended unnoticed.
 * (3) This node never asks again for a lineage that it has given away or released. The same items continue
 * under the next lineage, which has one more gift.
 * (4) A process accepts a gift only if it was meant for this process, and if it is higher than all lineages
 * whose items this process ever had. The reason is that the message may arrive late or twice. A lineage that
 * this process asked for but never got does not count, because other nodes had these items.
 * (5) A voter that has granted a later lineage refuses this one for ever, unless an heir withdraws that
 * lineage. So if a node serves a granule, and a majority vouches for its items, it renames them: it asks for
 * a lineage that is higher than all those it has received.
 * (6) If the voters change (voter_record.h), a tenure continues until its last lease ends. Meanwhile, this
 * node asks the voters of the new record. It says that it serves the granule only if these have granted it,
 * too. Otherwise, a voter could vouch because of a lease that nobody has prolonged.
 * (7) Only the process that has renamed items can prove that they are the same, with its marks. So if it ends
 * before a majority vouches for the new lineage, the next process continues the former one.
 *
 * The functions are pure: the caller passes the memory and the time. */
#ifndef CORRAL_SERVING_LEASE_H
#define CORRAL_SERVING_LEASE_H

#include "cluster/voters/voter_record.h"

/* Values that are the same for all granules. */
struct serving_lease_terms {
    uint64_t self;   /* the name that this process chose when it started (VOTER_NODE_BITS); not 0 */
    unsigned voters; /* number of voters: 1 to VOTERS_MAX */
    struct voter_sets sets;
    int64_t span_us; /* see serving_lease_span() */
    /* When this node got the present record of voters. Answers to questions that were sent until then do not
     * count. */
    int64_t adopted_us;
};
/* Returns how long a node may rely on a grant. */
int64_t serving_lease_span(int64_t lease_us);

/* The last answer of one voter. */
struct serving_lease_word {
    int64_t asked_us; /* when the question was sent */
    uint64_t mark;    /* the mark of the voter's entry (voter.h); valid until the lineage changes */
    enum { SAID_NOTHING, SAID_YES, SAID_HELD, SAID_PASSED } said;
    bool vouches; /* counts only while the grant is valid, like `anew` */
    bool anew;    /* see voter.h */
};

/* The state of one granule. All zeroes: this node has never asked for it. */
struct serving_lease {
    struct data_epoch data_epoch; /* the lineage that this node asks for; number 0: none */
    struct data_epoch highest;    /* the highest lineage that this process has received */
    struct data_epoch had;        /* the highest lineage whose items this process had, or was about to get */
    /* The items are standby copies, which were made under this lineage of another node. Number 0: they are
     * not. The caller sets this to 0 when the tenure has begun. */
    struct data_epoch copied;
    /* The lineage before a rename for which no majority has vouched yet. Number 0: there is no such rename.
     */
    struct data_epoch former;
    bool keeps;     /* there are items, here or at the node that gave the granule to this one */
    uint32_t items; /* changes whenever the kept items become invalid */
    bool serving;
    /* Number of tenures so far; a reply is valid only in the tenure in which its request was executed. */
    uint32_t count;
    int64_t since_us;     /* when the first voter granted this lineage or refused it for ever; 0: none has */
    int64_t bridge_us;    /* the end of the lease that the voters of the previous record have granted */
    int64_t undecided_us; /* since when the caller waits for absent voters (leases_wait.c); 0: it does not */
    struct serving_lease_word words[VOTERS_MAX];
};

/* Asks the voters for a granule of which this node has no items. Must not be called during a tenure. */
void serving_lease_begin(const struct serving_lease_terms *, struct serving_lease *);
/* Asks the voters for a granule of which this node has standby copies. `copied` is the lineage that the items
 * had when they were copied. Must not be called during a tenure. */
void serving_lease_take_over(const struct serving_lease_terms *, struct serving_lease *,
                             const struct data_epoch *copied);
/* Asks the voters for a granule that another node has handed over. Returns false if this node already serves
 * the granule, or if the offer is outdated. */
bool serving_lease_receive(struct serving_lease *, const struct data_epoch *);
/* Gives the items to another node. Returns the lineage for which that node has to ask; number 0: there are
 * no items. The caller must not send this lineage before the whole node has stopped serving the granule. */
struct data_epoch serving_lease_give(struct serving_lease *);
/* Like serving_lease_give(), for the next process of this node. */
struct data_epoch serving_lease_save(struct serving_lease *);
/* Gives the kept items a new lineage that is higher than all those that this node has received. If there is a
 * tenure, it continues. */
void serving_lease_rename(const struct serving_lease_terms *, struct serving_lease *);
/* Stops asking for the granule. The kept items become invalid. */
void serving_lease_drop(struct serving_lease *);
/* Lets other nodes try to get the granule. Returns the lineage that the voters may forget. From now on, this
 * node asks for the next lineage of the same items. Must not be called during a tenure. */
struct data_epoch serving_lease_release(struct serving_lease *);

/* The voters have changed. `before` are the terms until now. `places` says for each new voter which place it
 * had before, or VOTERS_MAX. The caller must then set `adopted_us` in the new terms. */
void serving_lease_adopt(const struct serving_lease_terms *before, struct serving_lease *,
                         const unsigned places[VOTERS_MAX], int64_t now_us);

/* Returns the voters that currently grant the granule and vouch for the items, with one bit for each. */
uint32_t serving_lease_vouched(const struct serving_lease_terms *, const struct serving_lease *,
                               int64_t now_us);
/* Returns true if so many voters vouch that another node can get the items. */
bool serving_lease_is_vouched(const struct serving_lease_terms *, const struct serving_lease *,
                              int64_t now_us);
/* Returns true if the tenure has just ended. The node must then stop serving the granule and must not send
 * replies. */
bool serving_lease_lapse(const struct serving_lease_terms *, struct serving_lease *, int64_t now_us);
/* Ends the serving lease although its grants are still valid. The items stay. */
void serving_lease_end(struct serving_lease *);
/* Returns when the tenure will end if no voter answers any more, or 0 outside of a tenure. */
int64_t serving_lease_until(const struct serving_lease_terms *, const struct serving_lease *);

struct grant_request serving_lease_question(const struct serving_lease_terms *, struct serving_lease *,
                                            unsigned granule, unsigned voter, int64_t now_us);
/* Handles the answer of a voter. `asked_us` is the time at which the question was sent. Returns true if a
 * tenure has just begun. */
bool serving_lease_answered(const struct serving_lease_terms *, struct serving_lease *, unsigned voter,
                            int64_t asked_us, const struct grant_reply *, int64_t now_us);
/* Returns the mark of a voter that already vouches, or 0 if this granule needs a question of its own. A
 * voter can renew all granules with marks in a single step, see voter_renew(). */
uint64_t serving_lease_mark(const struct serving_lease_terms *, const struct serving_lease *, unsigned voter);
/* Reports that the voter has renewed the granule in this way. Returns true if a tenure has just begun. */
bool serving_lease_renewed(const struct serving_lease_terms *, struct serving_lease *, unsigned voter,
                           int64_t asked_us, int64_t now_us);

enum serving_lease_advice {
    SERVING_LEASE_GO_ON,
    /* Call serving_lease_rename(): the tenure continues, but some voter will never grant this lineage. */
    SERVING_LEASE_RENAME,
    SERVING_LEASE_BEGIN, /* call serving_lease_begin(): too few voters will ever grant this lineage or vouch
                            for it */
    /* Call serving_lease_release(), and ask again later: other nodes may have as many grants, and wait for
       ours. */
    SERVING_LEASE_RELEASE
};
enum serving_lease_advice serving_lease_advice(const struct serving_lease_terms *,
                                               const struct serving_lease *, int64_t now_us);

/* Returns true if enough voters vouch for the kept items, but another one has granted a later lineage. Then
 * serving_lease_rename() can help. */
bool serving_lease_is_outbid(const struct serving_lease_terms *, const struct serving_lease *,
                             int64_t now_us);
/* Returns true if the kept items can never be served again, because too many voters know of another node. */
bool serving_lease_is_hopeless(const struct serving_lease_terms *, const struct serving_lease *);
/* Outside of a tenure: returns true if voters that do not answer could still let one begin. */
bool serving_lease_is_undecided(const struct serving_lease_terms *, const struct serving_lease *,
                                int64_t now_us);

/* Ends the process if the data is inconsistent. */
void serving_lease_check(const struct serving_lease_terms *, const struct serving_lease *);

#endif
