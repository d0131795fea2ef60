/* granule.h - all that this node knows about one granule, except its entry in the table of holders */
#ifndef CORRAL_GRANULE_H
#define CORRAL_GRANULE_H

#include "cluster/manifest.h"
#include "cluster/granule/serving_lease.h"

/* A granule that this node has transferred, with the first process that asked for its data epoch. */
struct yielded {
    struct data_epoch data_epoch;
    uint32_t items_id; /* of the serving lease that has ended */
    struct node_process to;
    uint64_t process;
};

/* The last time that this node had to do without items of a granule; see leases_loss.c. */
struct granule_loss {
    uint32_t items_id; /* of the serving lease that lacks them */
    bool is_pending;   /* this node has not served since */
    bool had_holder, is_counted;
};

/* The basis on which this node claims the granule of a dead node. */
struct claim {
    int64_t since_us;
    struct node_process dead;
    struct manifest_entry manifest_entry;
    bool has_replica; /* false: the donor that had transferred the granule to it still has all items */
    bool is_transfer; /* no node has died; see failover_receive() */
    bool may_resume;  /* withdrawn before a decision; repeat it if this node wins a part of the replica */
};

/* A standby gives a failed claim up within this time, and then repeats its withdrawal for as long. */
enum { WITHDRAWAL_LEASES = 3 };

/* What failover.c and manifest.c know about one granule. */
struct failover {
    struct data_epoch transfer; /* with which this node has got the granule */
    struct claim claim;         /* only during a takeover */
    struct claim offer;         /* from the donor that had transferred the granule to the dead node */
    /* The data epochs of the last replica and of the last offer that the voters have refused. A node that was
     * wrongly declared dead may leave a better replica later. */
    struct data_epoch refused, refused_offer;
    /* These two identify the replica that this node has offered last. */
    struct data_epoch offered;
    uint32_t offered_fence_count;
    struct node_process predecessor; /* the dead node whose replica `promotion` refers to */
    uint32_t items_id;               /* of the serving lease to which the promotion belongs */
    struct data_epoch withdrawn;     /* of the last claim that this node has given up */
    struct data_epoch announced;     /* the last data epoch that all in-sync standbys have confirmed */
    struct node_process stale_donor; /* was absent during a flush, so its offer is refused */
    int64_t withdraws_us;            /* until when it repeats the withdrawal */
    enum promotion promotion;
    /* These are independent of the states, and can run at the same time. 0: not so. */
    int64_t replica_found_us; /* since when this node could claim the granule with a replica */
    int64_t outbid_us;        /* since when some voter has a later data epoch than the one that is served */
    int64_t holder_died_us;   /* since when the holder is dead */
};

static const struct node_process no_process;

/* The fields that scans read are adjacent, from the end of `failover` to the first answers in `lease`. */
struct granule {
    struct node_process source;    /* still has items that this node has to pull */
    struct node_process recipient; /* still has to pull items from this node */
    struct node_process tell;      /* will get the entry of the granule after the next view is published */
    struct node_process done;      /* will be told that this node has pulled all items */
    struct yielded yielded;
    int64_t backoff_us; /* after a split vote, this node does not ask until then */
    struct failover failover;
    struct data_epoch released; /* the voters have yet to learn of this release */
    struct granule_loss loss;
    bool is_claimed;             /* the holder has not answered the last claim of this node yet */
    bool is_served;              /* the table and the next view know that the lease runs */
    bool must_announce_transfer; /* some in-sync standby does not know of `yielded` yet */
    enum wait_reason wait;       /* of the last round; valid until wait_us */
    int64_t wait_us;
    enum pull_state pull;
    enum give_state give;
    struct serving_lease lease;
    int64_t donor_died_us;     /* when PULL_AWAITS_OFFER began */
    int64_t recipient_died_us; /* when GIVE_AWAITS_SUCCESSOR began */
};

struct cluster;

/* Returns true if the time is not up yet, and records what the granule waits for. */
bool granule_waits(struct granule *, enum wait_reason, int64_t until_us, int64_t now_us);
/* Stops asking for the granule, and tells the voters in the next round. */
void granule_release(struct cluster *, unsigned granule);
/* These two check the transition against states.def. */
void pull_enter(struct granule *, enum pull_state);
void give_enter(struct granule *, enum give_state);
/* A pull or a give may be ended in any state. */
void pull_begin(struct cluster *, unsigned granule, const struct node_process *donor);
void pull_end(struct granule *);
void give_begin(struct cluster *, unsigned granule, enum give_state state,
                const struct node_process *recipient);
void give_end(struct cluster *, unsigned granule);

#endif
