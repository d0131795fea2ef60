/* cluster.h - the interface of cluster/: which nodes live, and which node serves which keys
 *
 * This is the control plane, which Redis Cluster runs over its cluster bus. Unlike there, a node can be
 * required to have a lease from a quorum before it serves keys (rule 6, and voter.h).
 *
 * This module combines membership (member.h), the table of holders (holders.h) and views (view.h). It is the
 * only user of the transport, and passes each received message to the right part. It does no input or output
 * itself, so the simulator can run it, too.
 *
 * Rules:
 * (1) All calls come from one thread.
 * (2) Placement computes the owner of a granule from the living members. The holder is the node that serves
 * the granule. It stays the holder until it has given the granule to the owner, or until it is dead.
 * (3) When a holder gives a granule away, it first publishes a view in which the other node is the holder.
 * It tells the other node only after `publish` has returned, because from then on all its threads follow the
 * new view. So two living nodes that can reach each other never serve the same granule.
 * (4) If two nodes have different table entries for a granule, the entry with the higher version wins. For
 * equal versions, the entry with the lower node id wins. So all nodes that got the same entries have the
 * same table.
 * (5) The epoch never falls, and it rises with each change that clients can see. Each node adopts the
 * highest epoch that it receives.
 * (6) A strict node serves its granules only while a majority of the voters allows it. It also needs their
 * permission to take the granules of a dead node. So two nodes never serve the same granule, even if they
 * cannot reach each other. */
#ifndef CORRAL_CLUSTER_H
#define CORRAL_CLUSTER_H

#include "cluster/holders/holders.h"
#include "cluster/members/member.h"
#include "cluster/voters/paxos.h"
#include "cluster/view.h"
#include "cluster/manifest.h"

struct cluster;

enum { SOURCE_AWAITED = NOBODY - 1 };

/* The state that a node publishes. It never changes. `view` is pinned. */
struct cluster_state {
    const struct view *view;
    uint16_t self; /* index in view->members; NOBODY after this node has left */
    /* For each granule that this node holds: the member that still has items of it, or NOBODY. It is this
     * node if the remaining items are only in a replica here, and SOURCE_AWAITED if the standby of a dead
     * donor may still offer some. */
    const uint16_t *source;
    bool pulls_from_standby; /* some of these members have the items only in a replica */
    /* For each granule: a number that changes when the items that this node has kept become invalid. If this
     * node gets a granule back and the number is still the same, no other node has served the granule in the
     * meantime, and the kept items are valid. NULL: kept items are never valid. */
    const uint32_t *items_id;
    uint16_t losses[GRANULES_MAX]; /* the loss count of each granule; see holders.h */
};

enum cluster_cause {
    CLUSTER_MEMBERS, /* a member joined, left or changed, or this node took granules of dead nodes */
    CLUSTER_CLAIMED, /* this node got granules */
    CLUSTER_YIELDED, /* this node gave granules to other nodes */
    CLUSTER_LAPSED,  /* too few voters still allow this node to serve some of its granules */
    CLUSTER_PULLED,  /* all items of some granules have arrived */
    CLUSTER_TOLD     /* other nodes moved granules between them, or a later epoch was received */
};
const char *cluster_cause_name(enum cluster_cause);

#define CLUSTER_COUNTERS(X)                                                                                  \
    X(publications, "views that were published")                                                             \
    X(publications_failed, "views that were not made because there was no memory")                           \
    X(claims_made, "requests for granules of other nodes, including repeated ones")                          \
    X(claims_refused, "requests for granules of this node that it refused for the moment")                   \
    X(yields, "granules that this node gave to their owners")                                                \
    X(gains, "granules that other nodes gave to this one")                                                   \
    X(takeovers, "granules taken because their holder was dead, or because they had none")                   \
    X(lost, "granules lost because another node had a newer entry")                                          \
    X(gifts_lost, "granules taken without their items, because too few voters confirmed them")               \
    X(pulls_given_up, "granules whose previous holder went away before all their items had arrived")         \
    X(leases_begun, "how often a majority of the voters allowed this node to serve a granule")               \
    X(leases_ended, "how often such a lease expired")                                                        \
    X(vote_syncs, "how often the vote file was written or removed")                                          \
    X(votes_restored, "granules whose votes were read from the vote file at the start")                      \
    X(seats_other_list, "requests from nodes with another list of voters")                                   \
    X(entries_told, "entries of the table sent to other nodes")                                              \
    X(entries_news, "received entries that were new")                                                        \
    X(table_digests, "digests of the table that were sent")                                                  \
    X(table_exchanges_begun, "exchanges of entries that this node started")                                  \
    X(table_exchanges_served, "exchanges of entries that other nodes started")                               \
    X(table_sessions_refused, "streams refused because there were too many")                                 \
    X(table_sessions_expired, "streams closed because they took too long")                                   \
    X(table_packets_bad, "packets about the table that are invalid or use other rules")

struct cluster_counters {
#define X(name, help) uint64_t name;
    CLUSTER_COUNTERS(X)
#undef X
};

/* How a node has got a new record of voters. See voters/leases_history.c. */
enum voters_cause {
    VOTERS_FOLLOW,           /* in the same cluster */
    VOTERS_ARE_FOREIGN,      /* another record with the same number has won (voters_replace()) */
    VOTERS_OF_OTHER_HISTORY, /* this node gives up its own history */
    VOTERS_OF_TWO_HISTORIES  /* both may have acknowledged writes, so all nodes drop their items */
};

struct cluster_hooks {
    void *owner;
    /* Publishes a new state. It must return only when the whole node follows the new state. The only
     * exception are changes that `let_go` has already prepared. `state` is valid only during the call: pin
     * the view to keep it, and copy the rest. `about` is the member whose change caused this, or NULL. */
    void (*publish)(void *owner, const struct cluster_state *state, enum cluster_cause cause,
                    const struct node_id *about);
    /* Reports changes of members for the log; see member.h. */
    void (*changed)(void *owner, enum member_event, const struct record *);
    /* Called often if this node uses serving leases. For each granule, `until_us` is the time until which
     * this node may serve it if no more messages arrive, on the clock of the transport. 0: it may not serve
     * the granule. May be NULL. */
    void (*leased)(void *owner, const int64_t *until_us);
    /* Called before this node gives granules away. `granules` is true for each of them. The function returns
     * when the whole node has stopped serving them. If this would take too long for some granules, the
     * function sets them to false, or returns false for all. This node then keeps these granules until
     * another node claims them again. May be NULL. */
    bool (*let_go)(void *owner, bool *granules);
    /* Returns false if a draining node that has given away all granules should stay for a moment. May be
     * NULL. */
    bool (*may_leave)(void *owner);
    /* Returns true if borrowed keys of a draining node are going home, which needs leases. May be NULL. */
    bool (*returns_keys)(void *owner);
    /* Returns true if this node will save its items when it has left. May be NULL. */
    bool (*saves)(void *owner);
    /* This node serves a granule without some or all of its earlier items. `had_holder` is false after a
     * start of the whole cluster. Returns true if kept keys may be among them. May be NULL. */
    bool (*lost)(void *owner, unsigned granule, bool had_holder);
    /* A failed node had items of a granule, and this node gets only those that have a replica. May be NULL.
     */
    void (*failed_over)(void *owner, unsigned granule);
    /* The voters have changed. May be NULL. */
    void (*voters)(void *owner, const struct voters_record *, enum voters_cause);
    /* Returns false if no client has tried to change a key since the start. May be NULL. */
    bool (*has_written)(void *owner);
    bool (*has_items)(void *owner); /* may be NULL */
    /* Writes to the disk what this node must know after a restart as a voter. When it is written, call
     * cluster_remembered() with the same number. NULL: there is no state file. Then this node votes only as
     * long as the voters are those of cluster-seeds. */
    void (*remember)(void *owner, const struct voters_memory *, uint64_t save);
    /* These three are for the option standby (REPLICATION.md), and are all NULL without it. manifest_entry()
     * returns false if this node has no manifest of the dead process that lists the granule. Otherwise it
     * closes the replica. takes_over() reports how this node uses that replica from now on; the replica may
     * not exist. fence_count() returns the highest fence count that this donor has sent with items. */
    bool (*manifest_entry)(void *owner, const struct node_process *dead, unsigned granule,
                           struct manifest_entry *out);
    void (*takes_over)(void *owner, unsigned granule, const struct node_process *dead, enum promotion);
    uint32_t (*fence_count)(void *owner, const struct node_process *donor);
};

/* What a node has found of its vote file (voters/leases_sync.c). */
struct vote_file {
    bool has_writer;      /* the owner calls cluster_vote_task() */
    bool may_exist;       /* also if it cannot be read, or if a crash may bring it back */
    const uint8_t *bytes; /* vote_file_bytes() of them, valid until cluster_start(); or NULL */
    uint64_t
        valid_from; /* only this start of the node and later ones have written valid votes; 0: none has */
};

struct cluster_options {
    struct membership_options membership;
    struct placement_rules rules;
    uint8_t identity[VIEW_CLUSTER_BYTES];
    /* The first epoch. The Unix time in seconds is a good value: a cluster changes less than once per
     * second, so the epoch does not fall when the whole cluster is restarted. It also fits into the 31 bits
     * that some clients have for it. */
    uint64_t epoch;
    int64_t settle_us; /* granules are claimed only after the members have been the same for this time */
    /* A node that has seeds but finds no other node waits for this time before it takes all granules. */
    int64_t alone_us;
    int64_t claim_max_wait_us; /* an unanswered claim is repeated after this time */
    /* The first voters (voter.h): an odd number, and the same on all nodes. A strict node serves only the
     * granules that a majority of the voters allows. This does not apply while any other node serves without
     * leases. If there are no voters, a strict node behaves like any other. */
    struct address voters[VOTER_SET_MAX]; /* port 0: not known yet, see cluster_voter_found() */
    unsigned voter_count;
    uint64_t voter_names;        /* a hash of the configured names of the voters; 0: they have no names */
    struct voters_memory memory; /* what `remember` has written before; zeroes: nothing */
    struct vote_file vote_file;
    bool strict;
    /* No other nodes are known: this node serves at once, and becomes strict when others join. */
    bool alone;
    int64_t lease_us; /* duration of a serving lease; the same on all nodes */
    int64_t opens_us; /* no node of this cluster has served anything before this time; 0: unknown */
};
struct cluster_options cluster_lan(void);

/* Returns NULL if memory is short or the options are invalid. */
struct cluster *cluster_new(const struct cluster_options *, const struct membership_self *, struct transport,
                            struct cluster_hooks);
void cluster_free(struct cluster **);
struct transport_user cluster_user(struct cluster *);
void cluster_start(struct cluster *);
/* Returns the membership, for these tasks: setting seeds, reporting replies and refusals on data links,
 * forgetting nodes, looking at members. The caller must not set the weight, because this module does it. */
struct membership *cluster_membership(struct cluster *);
/* Returns the state that was published last. */
const struct cluster_state *cluster_state(const struct cluster *);

/* Sets the address of a voter after its name was looked up. At any time, the name must belong to only one
 * node. */
void cluster_voter_found(struct cluster *, unsigned voter, const struct address *);
/* Reports which of these names belong to several nodes now, with one bit for each. */
void cluster_set_ambiguous_seeds(struct cluster *, uint32_t seeds);
/* Returns true if this node is a voter, and none of the first seeds lives. Their names should then be looked
 * up often, because they begin a second cluster if they return without files and no voter finds them. */
bool cluster_misses_seeds(const struct cluster *);

void cluster_remembered(struct cluster *, uint64_t save);
/* The result of the last attempt to write the state file. */
enum cluster_disk {
    CLUSTER_DISK_WORKS,
    CLUSTER_DISK_IS_FULL, /* the file was written, but only into space that was reserved for this */
    CLUSTER_DISK_FAILS    /* it was not written, so this node cannot take part in a change of the voters */
};
void cluster_disk_is(struct cluster *, enum cluster_disk);

enum vote_task { VOTES_IDLE, VOTES_WRITE, VOTES_REMOVE };
/* Call it after each batch of events, and at least once a second. Returns what must be done to the vote file
 * now, and fills `bytes` for a write. No other task begins until cluster_vote_task_done() reports that this
 * one is durable, or has failed. `protects_keys` is false in a plain cache. */
enum vote_task cluster_vote_task(struct cluster *, bool protects_keys, uint8_t *bytes);
void cluster_vote_task_done(struct cluster *, bool ok);
/* Returns CLUSTER_DISK_IS_FULL after a failed write, and CLUSTER_DISK_FAILS to get the voter replaced. */
enum cluster_disk cluster_vote_disk(const struct cluster *);

/* An operator says that a majority of the voters has stopped for good. This node and others become voters,
 * and all keys are lost. If a lost voter still runs, it may serve old keys. Returns false if this node asks
 * no voters, if a majority of them answers, or if the node stops. */
bool cluster_voters_are_lost(struct cluster *);

/* Reports whether some keys are kept. Only then does this node wait for the return of nodes that have
 * vanished without a valid standby (granule/leases_wait.c). */
void cluster_set_keeps_keys(struct cluster *, bool keeps_keys);
/* Returns for how many granules it waits in this way. */
unsigned cluster_awaited_granules(const struct cluster *);
/* Counts the slots that nobody serves, for each WAIT of granule/states.def. */
enum { WAIT_REASONS = 12 };
struct unserved_slots {
    unsigned count;
    int64_t left_us; /* until the last of these waits ends; 0: no limit is known */
};
void cluster_unserved(const struct cluster *, struct unserved_slots by_reason[WAIT_REASONS]);
/* Reports that this node has flushed a database. */
void cluster_flushed(struct cluster *);

/* Returns false if cluster_manifest() and cluster_is_recovering() have the same results as at the last call,
 * and nothing new waits for cluster_on_manifest_acked(). Call it between events, and not from a hook. */
bool cluster_take_changes(struct cluster *);
/* Computes the manifest. Only the granules that get a bit in `filled` are written; the others are empty. */
void cluster_manifest(const struct cluster *, struct manifest_entry *, uint64_t filled[GRANULES_MAX / 64]);
/* Reports that all in-sync standbys have that manifest. Nothing may have changed since it was computed. */
void cluster_on_manifest_acked(struct cluster *);
/* Returns true if the other voters would accept the manifest after a crash of this node. */
bool cluster_manifest_counts(const struct cluster *);
/* Returns true if this node has or needs items of a dead node, which its manifest cannot cover. */
bool cluster_is_recovering(const struct cluster *);
/* Reports that all items of this granule have been moved out of the replica. */
void cluster_brought(struct cluster *, uint16_t granule);

/* Fences the standbys: raises the data epochs of all granules of this node, so that no existing replica can
 * be promoted. cluster_has_raised_epochs() returns true when a quorum knows the new epochs. */
void cluster_raise_epochs(struct cluster *);
bool cluster_has_raised_epochs(const struct cluster *);
/* Like cluster_raise_epochs(), but lets the serving leases end, and transfers the granules to this node
 * itself. No voter learns the new data epochs before cluster_on_manifest_acked(). */
void cluster_transfer_to_self(struct cluster *);
/* `needs_replica`: min-replicas-to-write is set. `defers_fence`: the last valid replica gets no new
 * manifests, so this node must not change what it holds. */
void cluster_set_replication(struct cluster *, bool needs_replica, bool defers_fence);

/* Whether this node needs the permission of the voters to serve, and if not, why. */
enum cluster_binding {
    CLUSTER_UNASKED, /* no, because it is not strict */
    CLUSTER_BOUND,   /* yes: it serves only what a majority of the voters allows */
    CLUSTER_ALONE,   /* no, because there has never been another node */
    CLUSTER_MIXED,   /* no, because other nodes serve without leases */
    CLUSTER_BINDS    /* not yet: all nodes use leases now, but this one still waits for some of its own */
};
/* What a node without any state waits for. See voters/leases_bootstrap.c. */
enum cluster_start { START_IS_DONE, START_AWAITS_SEEDS, START_HAS_UNCLEAR_SEEDS };
enum voter_status {
    VOTER_STATUS_ANSWERS,
    VOTER_STATUS_SILENT, /* the node of the voter lives, but does not answer; perhaps it was just started */
    VOTER_STATUS_ABSENT,
    VOTER_STATUS_OTHER_LIST, /* the voter has another list of voters, or another lease_us */
    VOTER_STATUS_DISK_FAILS  /* it does not answer, and cannot write its state file */
};
struct cluster_voter {
    struct address at;   /* port 0: not known yet */
    struct address name; /* what advice calls a voter that does not answer. The caller sets it */
    enum voter_status state;
    bool known;
    struct node_id node; /* valid if `known` */
};
struct cluster_voters {
    enum cluster_binding binding;
    enum cluster_start start;
    unsigned without;   /* number of other nodes that serve without leases */
    struct node_id one; /* one of these nodes */
    unsigned voters, answering;
    /* Number of voters that vouch for every granule which this node serves. If it serves none: number of
     * voters that answer. */
    unsigned vouching;
    /* Some voters live, but do not vouch. So a single crash could make the items of this node invalid, and
     * their replica, too. */
    bool fragile;
    struct cluster_voter voter[VOTERS_MAX];
    bool enough; /* a majority of the voters answers */
    bool joint;  /* the voters are changing, and `voter` has both the old and the new ones */
    /* If this node stopped, the others would have no majority of the voters, and it cannot hand its vote
     * over. */
    bool needed;
    /* The number of nodes that have reported a full or failing disk, this one included, and one of the others
     * (port 0: none). `disks_failing` of them cannot write their state files at all. */
    unsigned disks_bad, disks_failing;
    struct address bad_disk_at;
    /* A zone that has a majority of the voters although the zones would allow better, and its number of
     * voters. 0: there is none. */
    char crowded_zone[ZONE_MAX + 1];
    unsigned crowded_voters;
    bool are_too_few; /* there are enough nodes for five voters, but fewer vote */
    /* cluster_voters() sets these two to false. The caller has to set them from the counters of the
     * transport and of membership. */
    bool strangers; /* nodes with another cluster name or secret send packets to this node */
    bool doubled;   /* another node claims to be this one */
};
void cluster_voters(const struct cluster *, struct cluster_voters *);
/* Returns true if a majority of the voters answers this node. */
bool cluster_hears_voters(const struct cluster *);
/* Returns true if a majority has answered questions that this node sent at this time or later. */
bool cluster_heard_voters_since(const struct cluster *, int64_t at_us);
/* Like cluster_hears_voters(), but also true if this node needs no leases, or the voters just changed. */
bool cluster_has_quorum(const struct cluster *);
/* Returns true if the members of the present view include a majority of the voters. */
bool cluster_view_has_quorum(const struct cluster *);
/* Returns true if only members of the present view have asked this node for leases during this time. */
bool cluster_grants_only_to_members(const struct cluster *, int64_t span_us);
/* Returns true if this node is the holder of some granule, but reaches no majority of the voters. It may have
 * lost them before its first lease. */
bool cluster_is_stranded(const struct cluster *);
/* Returns true if this node needs leases to serve. It does not need them while some node serves without. */
bool cluster_is_bound(const struct cluster *);

const struct cluster_counters *cluster_counters(const struct cluster *);
/* Returns false while a change waits for the next view. */
bool cluster_is_published(const struct cluster *);
/* Returns true if this node has got the table of holders. Before that its weight is 0, so it owns nothing. */
bool cluster_learned(const struct cluster *);

/* Gives all granules to other nodes, and then leaves. Call cluster_gone() repeatedly to find out when this
 * is done. */
void cluster_drain(struct cluster *);
/* Leaves at once. All items of this node are lost. */
void cluster_leave(struct cluster *);
bool cluster_gone(const struct cluster *);
/* Returns true if this node has left, and the nodes that go on have no majority of the voters without it. */
bool cluster_took_majority(const struct cluster *);
/* Returns true if the same holds for nodes that this one has declared dead. They may only be cut off. */
bool cluster_may_have_taken_majority(const struct cluster *);
/* Returns true if a stopping node has to wait, because granules with their items are on the way to or from
 * it, or because other nodes need its vote to move theirs. */
bool cluster_is_moving(struct cluster *);

/* What a node keeps in a file if the whole cluster stops (granule/leases_save.c). Use it only once. */
struct cluster_kept {
    struct node_id id;
    uint64_t list;            /* a hash of the record of voters */
    unsigned place, granules; /* which of the first voters this node was; their number: none */
    struct kept_granule {
        struct voter_kept voter;
        struct data_epoch items; /* number 0: no items */
    } granule[];
};
size_t cluster_kept_bytes(unsigned granules);
/* Returns true if this node has left, and cluster_keep() will let it save its items. */
bool cluster_will_save(const struct cluster *);
/* Call it after cluster_gone(), when this node serves nothing any more, and sends and receives no messages.
 * The caller frees the result. Returns NULL if the items must not be saved, because other nodes live and take
 * their granules, or if memory is short. */
struct cluster_kept *cluster_keep(struct cluster *);
/* Call it before cluster_start(). Takes over `kept`. For each granule with valid items, `items_id` gets the
 * number by which struct cluster_state identifies them, otherwise 0. */
void cluster_recall(struct cluster *, struct cluster_kept *kept, uint32_t *items_id);

/* Reports that all items of this granule have arrived from the previous holder, or that this holder has
 * ended. */
void cluster_pulled(struct cluster *, uint16_t granule);
/* Returns the number of granules whose items other nodes still pull from this one. cluster_drain() waits for
 * them. */
uint32_t cluster_pulled_from(const struct cluster *);
void cluster_check(const struct cluster *);

#endif
