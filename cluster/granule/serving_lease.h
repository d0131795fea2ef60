/* serving_lease.h - decides which granules this node may serve, from the replies of the voters (voter.h)
 *
 * A *serving lease* is the time in which this node may serve a granule, like a range lease in CockroachDB. It
 * is not stored in a replicated log: the node itself counts the grants of the voters. The lease begins when a
 * majority has granted the granule. If this node already has items of the granule, a majority must also vouch
 * for them. The lease ends when too few grants are still valid. The items stay, but they may be served again
 * only under a new lease.
 *
 * Rules:
 * (1) A grant counts from the time at which the question was sent, and for a little less time than the voter
 * counts it.
 * (2) Before this node sends a question, counts an answer or sends a reply, it reads the clock and checks
 * whether the lease has expired. Otherwise, a late answer could extend a lease that has expired unnoticed.
 * (3) This node never asks again for a data epoch that it has transferred or released. The same items
 * continue under the next epoch, whose `transfers` is higher by one.
 * (4) A process accepts a transfer only if it was meant for this process, and if its data epoch is higher
 * than all those whose items this process ever had. The reason is that the message may arrive late or twice.
 * An epoch that this process asked for but never got does not count, because other nodes had these items.
 * (5) A voter that has granted a later data epoch refuses this one for ever, unless a standby withdraws the
 * later one. So if a node serves a granule, and a majority vouches for its items, it raises their data epoch
 * above all those that it has received (serving_lease_raise_epoch()).
 * (6) If the voters change (voter_record.h), a lease continues until the grants of the previous record
 * expire. Meanwhile, this node asks the voters of the new record. It says that it serves the granule only if
 * these have granted it, too. Otherwise, a voter could vouch because of a lease that nobody has renewed.
 * (7) Only the process that has raised a data epoch can prove, with its marks, that the items are the same.
 * So if it ends before a majority vouches for the new epoch, the next process continues the former one.
 *
 * The functions are pure: the caller passes the memory and the time. */
#ifndef CORRAL_SERVING_LEASE_H
#define CORRAL_SERVING_LEASE_H

#include "cluster/granule/states.h"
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
    /* Above the numbers of all data epochs from before a loss of the voters. New ones must be higher still,
     * or an earlier holder would refuse their transfer (rule 4). */
    uint64_t lost_epochs;
};
/* Returns how long a node may rely on a grant. */
int64_t serving_lease_span(int64_t lease_us);

/* The last answer of one voter. */
struct lease_answer {
    int64_t asked_us; /* when the question was sent */
    uint64_t mark;    /* the mark of the voter's entry (voter.h); valid until the data epoch changes */
    enum { SAID_NOTHING, SAID_YES, SAID_HELD, SAID_PASSED } said;
    bool vouches;   /* counts only while the grant is valid, like `revouches` */
    bool revouches; /* see voter.h */
};

/* The state of one granule. All zeroes: this node has never asked for it. */
struct serving_lease {
    enum granule_state state;
    uint32_t items_id; /* changes whenever the kept items become invalid */
    /* When the first voter granted this epoch or refused it for ever. In LEASE_IDLE: since when the caller
     * wants the granule. 0: not yet. */
    int64_t since_us;
    struct data_epoch data_epoch; /* the data epoch that this node asks for; number 0: none */
    int64_t bridge_us; /* the end of the lease that the voters of the previous record have granted */
    struct lease_answer answers[VOTERS_MAX];
    struct data_epoch highest; /* the highest one that this process has received */
    struct data_epoch had;     /* the highest one whose items this process had, or was about to get */
    struct data_epoch copied;  /* only during a takeover: the data epoch of the replica */
    /* After the data epoch was raised: the previous one, until a majority vouches for the new one. Otherwise
     * number 0. */
    struct data_epoch former;
    /* Number of leases so far. A reply is valid only under the lease in which its request was executed. */
    uint32_t count;
    int64_t asks_from_us; /* time of the last transfer or takeover; earlier questions are void */
    int64_t undecided_us; /* since when the caller waits for absent voters (leases_wait.c); 0: it does not */
};

static inline bool lease_runs(const struct serving_lease *lease)
{
    return lease->state == LEASE_SERVING || lease->state == LEASE_TAKEN_OVER;
}

static inline bool lease_is_takeover(const struct serving_lease *lease)
{
    return lease->state == LEASE_ASKS_WITH_REPLICA || lease->state == LEASE_TAKEN_OVER;
}

/* The items may also be in a replica, or still at the donor. */
static inline bool lease_has_items(const struct serving_lease *lease)
{
    return lease->state != LEASE_IDLE && lease->state != LEASE_ASKS_EMPTY;
}

static inline bool lease_has_own_items(const struct serving_lease *lease)
{
    return lease_has_items(lease) && !lease_is_takeover(lease);
}

/* Checks the transition against states.def. The caller uses it to leave LEASE_TAKEN_OVER and
 * LEASE_ASKS_WITH_FILE. */
void serving_lease_enter(struct serving_lease *, enum granule_state);
/* Asks the voters for a granule of which this node has no items. Must not be called during a lease. */
void serving_lease_begin(const struct serving_lease_terms *, struct serving_lease *);
/* Asks the voters for a granule of which this node has a replica. `copied` is the data epoch of that replica.
 * Must not be called during a lease. */
void serving_lease_take_over(const struct serving_lease_terms *, struct serving_lease *,
                             const struct data_epoch *copied, int64_t now_us);
/* Asks the voters for a granule that another process has handed over, directly (LEASE_ASKS_WITH_ITEMS) or in
 * a file. Returns false if this node already serves the granule, or if the offer is outdated. */
bool serving_lease_receive(struct serving_lease *, enum granule_state, const struct data_epoch *,
                           int64_t now_us);
/* Transfers the items to another node. Returns the data epoch for which the recipient has to ask; number 0:
 * there are no items. The caller must not send it before the whole node has stopped serving the granule. */
struct data_epoch serving_lease_give(struct serving_lease *);
/* Like serving_lease_give(), for the next process of this node. */
struct data_epoch serving_lease_save(struct serving_lease *);
/* Raises the data epoch of the kept items above all those that this node has received. A running lease
 * continues. */
void serving_lease_raise_epoch(const struct serving_lease_terms *, struct serving_lease *);
/* Stops asking for the granule. The kept items become invalid. */
void serving_lease_drop(struct serving_lease *);
/* Lets other nodes try to get the granule. Returns the data epoch that the voters may forget. From now on,
 * this node asks for the next epoch of the same items. Must not be called during a lease. */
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
/* Returns true if the lease has just expired. The node must then stop serving the granule and must not send
 * replies. */
bool serving_lease_lapse(const struct serving_lease_terms *, struct serving_lease *, int64_t now_us);
/* Ends the serving lease although its grants are still valid. The items stay. */
void serving_lease_end(struct serving_lease *);
/* Returns when the lease will expire if no voter answers any more, or 0 if there is no lease. */
int64_t serving_lease_until(const struct serving_lease_terms *, const struct serving_lease *);
/* A quick test for the usual case that both have the same grants, so that this time is the same. */
bool serving_leases_end_alike(const struct serving_lease_terms *, const struct serving_lease *,
                              const struct serving_lease *);

struct grant_request serving_lease_question(const struct serving_lease_terms *, struct serving_lease *,
                                            unsigned granule, unsigned voter, int64_t now_us);
/* Handles the answer of a voter. `asked_us` is the time at which the question was sent. Returns true if a
 * lease has just begun. */
bool serving_lease_answered(const struct serving_lease_terms *, struct serving_lease *, unsigned voter,
                            int64_t asked_us, const struct grant_reply *, int64_t now_us);
/* Returns the mark of a voter that already vouches, or 0 if this granule needs a question of its own. A
 * voter can renew all granules with marks in a single step, see voter_renew(). */
static inline uint64_t serving_lease_mark(const struct serving_lease_terms *terms,
                                          const struct serving_lease *lease, unsigned voter)
{
    const struct lease_answer *answer = &lease->answers[voter];

    return answer->vouches && (terms->sets.old == 0 || answer->revouches) ? answer->mark : 0;
}

/* Reports that the voter has renewed the granule in this way. Returns true if a lease has just begun. */
bool serving_lease_renewed(const struct serving_lease_terms *, struct serving_lease *, unsigned voter,
                           int64_t asked_us, int64_t now_us);

enum serving_lease_advice {
    SERVING_LEASE_GO_ON,
    /* Call serving_lease_begin(): too few voters will ever grant this data epoch or vouch for it. */
    SERVING_LEASE_BEGIN,
    /* Call serving_lease_release(), and ask again later: the vote may be split. */
    SERVING_LEASE_RELEASE
};
enum serving_lease_advice serving_lease_advice(const struct serving_lease_terms *,
                                               const struct serving_lease *, int64_t now_us);

/* Returns true if enough voters vouch for the kept items, but another one has granted a later data epoch.
 * Then serving_lease_raise_epoch() can help. */
bool serving_lease_is_outbid(const struct serving_lease_terms *, const struct serving_lease *,
                             int64_t now_us);
/* Returns true if the kept items can never be served again, because too many voters know of another node. */
bool serving_lease_is_hopeless(const struct serving_lease_terms *, const struct serving_lease *);
/* Only while there is no lease: returns true if voters that do not answer could still let one begin. */
bool serving_lease_is_undecided(const struct serving_lease_terms *, const struct serving_lease *,
                                int64_t now_us);

/* Ends the process if the data is inconsistent. */
void serving_lease_check(const struct serving_lease_terms *, const struct serving_lease *);

#endif
