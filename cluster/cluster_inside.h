/* cluster_inside.h - internal structs and functions of cluster.c, holder_gossip.c, claims.c and leases.c */
#ifndef CORRAL_CLUSTER_INSIDE_H
#define CORRAL_CLUSTER_INSIDE_H

#include "cluster/cluster.h"
#include "cluster/granule/granule.h"
#include "cluster/holders/holder_message.h"
#include "cluster/members/rumours.h"
#include "server/base/prefetch.h"

enum { TABLE_SESSIONS_MAX = 16 };

enum table_session_kind { TABLE_ASKED, TABLE_LEARNING, TABLE_SERVED };
struct table_session {
    uint64_t stream;
    enum table_session_kind kind;
    int64_t until_us;
};

struct cluster {
    struct cluster_options options;
    struct cluster_hooks hooks;
    struct cluster_counters counters;
    struct transport out;
    struct membership *members;
    struct transport_user member_user;
    struct node_id self;
    uint16_t weight; /* the real weight; this node announces it after it has got the table */
    bool started, draining, left;
    int64_t drained_us; /* when cluster_drain() was called */
    /* For cluster_take_changes(). Set by granule_activate(), by a request for a view, and by a round in which
     * an active granule is changing. Code that changes a granule at another time has to set it. */
    bool has_changes;

    struct cluster_state state;
    struct view_member *parts; /* the members of the next view, sorted by id */
    uint32_t parts_room;
    uint16_t holders[GRANULES_MAX];       /* the holders in the next view, for each granule */
    uint64_t all_live[GRANULES_MAX / 64]; /* bits: served, and no dead source; outdated while `dirty` */
    uint16_t source[GRANULES_MAX], next_source[GRANULES_MAX];
    uint64_t epoch;
    /* The reason for the next view. While `dirty` is set, this node sends no table entries. Otherwise, other
     * nodes would follow them before this node does. */
    bool dirty, about_known;
    enum cluster_cause cause;
    struct node_id about;
    int64_t member_us, publish_us, published_us, alarm_us;
    int64_t members_us, owners_us; /* last change of the set of living members; last change of any owner */

    struct holders *table;
    struct granule *granules;
    uint64_t active[GRANULES_MAX / 64];   /* the set of those that this node wants, serves or transfers */
    uint64_t changing[GRANULES_MAX / 64]; /* those for which it waits, or has more to do than to renew */
    uint32_t gives;                       /* granules that have a recipient */
    /* holder_gossip.c */
    struct rumours *news; /* granules with a new entry */
    int64_t news_us, spread_us;
    int64_t quiet_us; /* until this time, tables may differ because news is still on its way */
    struct table_session sessions[TABLE_SESSIONS_MAX];
    unsigned session_count;
    int64_t session_us, digest_us;
    bool returned_known;
    struct node_id returned; /* a node that has come back; its table is compared first */
    bool learned;
    /* At least half of the nodes that this node knows are dead for it, or were until recently. */
    bool cut_off;
    unsigned empty_answers; /* how many nodes were asked for the table, but had not got it themselves */
    int64_t ask_us;
    /* claims.c */
    bool to_tell;
    unsigned wanting; /* number of granules that this node owns, but does not hold */
    int64_t claim_us, claimed_us, given_us;
    /* A claim for granule 0 that had to wait is tried again at retry_us, until it is repeated. */
    struct node_process claimer;
    int64_t retry_us, retry_until_us;
    struct leases *leases; /* leases.c; NULL: there are no voters */
};

static inline unsigned granules_of(const struct cluster *c)
{
    return c->options.rules.granules;
}

static inline bool granule_set_has(const uint64_t *set, unsigned g)
{
    return set[g / 64] >> g % 64 & 1;
}

static inline void granule_set_add(uint64_t *set, unsigned g)
{
    set[g / 64] |= UINT64_C(1) << g % 64;
}

/* Call this when a granule needs more than renewals, or scans will skip it. Only rounds undo it. */
static inline void granule_activate(struct cluster *c, unsigned g)
{
    granule_set_add(c->active, g);
    granule_set_add(c->changing, g);
    c->has_changes = true;
}

/* A quick test. Returns false if the entry in the table of holders is known to name no dead process. */
static inline bool granule_may_name_dead(const struct cluster *c, unsigned g)
{
    return c->dirty || !granule_set_has(c->all_live, g);
}

/* Scans mostly wait for memory, so this also prefetches the leases that follow. */
static inline unsigned first_in_word(const struct cluster *c, uint64_t word, uint64_t bits)
{
    uint64_t ahead = bits & (bits - 1);

    ahead &= ahead - 1;
    ahead &= ahead - 1;
    if (ahead != 0)
        prefetch_lines(&c->granules[word * 64 + (unsigned)__builtin_ctzll(ahead)].is_served, 3);
    return (unsigned)word * 64 + (unsigned)__builtin_ctzll(bits);
}

/* These may miss a granule that is added during the loop. Do not leave them with `break`. */
#define FOR_EACH_IN(c, bits_of_word, g)                                                                      \
    for (uint64_t word = 0, bits; word * 64 < granules_of(c) && (bits = (bits_of_word), true); word++)       \
        for (unsigned g; bits != 0 && (g = first_in_word(c, word, bits), true); bits &= bits - 1)
#define FOR_EACH_ACTIVE(c, g)   FOR_EACH_IN (c, (c)->active[word], g)
#define FOR_EACH_CHANGING(c, g) FOR_EACH_IN (c, (c)->changing[word], g)
/* Also visits those for which granule_may_name_dead() is true. */
#define FOR_EACH_OR_DEAD(c, set, g)                                                                          \
    FOR_EACH_IN (c, (c)->dirty ? UINT64_MAX : (set)[word] | ~(c)->all_live[word], g)

/* ---- cluster.c ---- */
int64_t cluster_now(const struct cluster *);
void cluster_arm(struct cluster *);
/* Requests a new view at once. If there are several reasons, the first one is reported. */
void cluster_changed(struct cluster *, enum cluster_cause, const struct node_id *about);
/* Requests a new view with a short delay. Use this only if no table entry has changed. */
void cluster_publish_soon(struct cluster *);
/* Publishes a view if anything has changed. Returns false if this is not possible now. No table entry may be
 * sent then. */
bool cluster_settled(struct cluster *);
/* Returns this process as a holder. */
struct node_process cluster_self(const struct cluster *);
bool cluster_is_self(const struct cluster *, const struct node_process *);

enum holder_life { HOLDER_LIVES, HOLDER_DEAD, HOLDER_UNKNOWN };
enum holder_life cluster_life(const struct cluster *, const struct node_process *);
/* Returns true if each granule has the same owner in both views. */
bool cluster_owners_alike(const struct view *, const struct view *);
/* Returns true if the set of living members has been the same for a while. */
bool cluster_is_calm(const struct cluster *, int64_t now_us);
void cluster_tell_vitals(struct cluster *);
void cluster_send(struct cluster *, const struct node_id *to, struct slice datagram);

/* ---- holder_gossip.c: sends the table of holders to other nodes ---- */
void spread_start(struct cluster *);
/* Empties the table, and gets it from other nodes as after the start. */
void spread_forget_table(struct cluster *);
/* Marks an entry as new, so that it is sent to other nodes. */
void spread_news(struct cluster *, unsigned granule);
/* Handles entries and digests from another node. `stream` is 0 for a datagram. */
void spread_message(struct cluster *, const struct message_sender *, uint64_t stream,
                    const struct holder_message *);
/* Returns true if this node accepts messages on the stream. Otherwise, it closes the stream. */
bool spread_accepts(struct cluster *, uint64_t stream);
void spread_ended(struct cluster *, uint64_t stream);
void spread_close(struct cluster *, uint64_t stream);
/* Reports the hash of another node's table. */
void spread_seen(struct cluster *, const struct node_id *, uint64_t hash);
void spread_returned(struct cluster *, const struct node_id *);
void spread_decide(struct cluster *, int64_t now_us);
int64_t spread_next_us(const struct cluster *);

/* ---- claims.c: moves granules between nodes ---- */
/* Takes all granules that this node owns and that no living node holds. Returns true if the table has
 * changed. */
bool claims_take(struct cluster *, const struct view *);
/* A node with serving leases must not simply take such a granule. claims_wants() returns true if the node
 * should ask the voters for it. claims_won() takes the granule after they have granted it.
 * `source` is NULL unless this node has claimed the granule through a failover. */
bool claims_wants(const struct cluster *, unsigned granule, bool calm);
bool claims_are_calm(const struct cluster *, int64_t now_us);
void claims_won(struct cluster *, unsigned granule, const struct node_process *source);
/* Raises the versions of all entries of this node. This is necessary if a node returns that was dead for
 * this side of a partition, the larger one, because it may have taken the same granules. */
void claims_insist(struct cluster *);
/* Handles an entry from another node that has replaced the entry `was`. */
void claims_told(struct cluster *, unsigned granule, const struct held *was);
/* Returns true if granules with their items are on the way to or from this node. */
bool claims_are_open(const struct cluster *);
void claims_message(struct cluster *, const struct message_sender *, const struct holder_message *);
/* Calls failover_follow() for each granule, and fills `next_source`. */
void claims_sources(struct cluster *, const struct view *);
/* Called after each new view. */
void claims_seen(struct cluster *);
void claims_decide(struct cluster *, int64_t now_us);
/* Called after a view was published: sends the changes to the nodes that are concerned. */
void claims_tell(struct cluster *);
int64_t claims_next_us(const struct cluster *);

/* ---- leases_merge.c: this node finds another cluster ---- */
/* Returns true if this node must neither send nor take entries of the table yet. merge_ask() ends this. */
bool merge_withholds_table(const struct cluster *);
void merge_ask(struct cluster *);
/* Returns true if this node must not own granules yet, because it knows no voters that could grant them. */
bool merge_lacks_voters(const struct cluster *);

/* ---- leases_loss.c: granules that go on without their items ---- */
/* This node will not get the items that this process has of the granule. */
void loss_give_up_on(struct cluster *, unsigned granule, const struct node_process *process);
/* This node gets the items that a failed process had of the granule from a replica. */
void loss_use_replica(struct cluster *, unsigned granule);
/* Raises the loss count in this node's entry, if its present items began with a loss. */
void loss_announce(struct cluster *, unsigned granule);

/* ---- leases.c: permission of the voters to serve granules ---- */
/* Checks whether this node needs leases from now on, or no longer needs them (binding.c). */
void leases_bind(struct cluster *);
bool leases_new(struct cluster *);
void leases_free(struct cluster *);
void leases_start(struct cluster *);
/* A forgotten voter can be replaced at once. A voter with record 0 asks its first peers for their record. */
void leases_on_member(struct cluster *, enum member_event, const struct record *);
/* Tells the voters that this node stops. */
void leases_drain(struct cluster *);
/* Called for each message of another node. If the node has another record of voters, sends it that of this
 * node. */
void leases_saw(struct cluster *, const struct message_sender *, const struct vitals *theirs);
/* Returns the value of `voters` in the vitals of this node (message.h). */
uint32_t leases_vitals(const struct cluster *);
/* Returns true if no majority has answered for a while. */
bool leases_lost_quorum(const struct cluster *);
/* Returns true if this node may serve the granule, provided that it is the holder. */
bool leases_allow(const struct cluster *, unsigned granule);
/* Like leases_allow() if this node needs leases, but reads the clock. After a pause, messages come before
 * timers. */
bool leases_allow_now(const struct cluster *, unsigned granule);
/* Returns true if the granule can be given away now. If not, this will soon be possible, and the other node
 * will repeat its claim. */
bool leases_may_yield(const struct cluster *, unsigned granule);
/* Returns false if the other node has other voters in its cluster-seeds. They would not vouch for the items
 * of this node. It soon gets the voters of this one (voter_record.h). */
bool leases_agree(const struct cluster *, const struct node_id *other);
/* Returns true if the other nodes would lose their leases if this node left now, but not if it leaves a
 * moment later. */
bool leases_need_us(struct cluster *);
/* Returns true if this node needs leases, and the option standby is on. */
bool standbys_exist(const struct cluster *);
/* Returns true if no transfer may begin; see cluster_set_replication(). */
bool fence_is_deferred(const struct cluster *);
/* The next five are in failover.c. This one returns true if this node is claiming the granule with the items
 * of a dead node, or is about to. */
bool failover_will_claim(const struct cluster *, unsigned granule);
/* Returns true if a pull outlasts the lapse of its lease. The workers then remember which keys have arrived
 * or were deleted, and go on if the voters confirm the same items. */
bool failover_keep_source(const struct cluster *, unsigned granule);
/* Returns true if this node still has to move items of the granule out of a replica. */
bool failover_is_promoting(const struct cluster *, unsigned granule);
/* Advances the pull, the give and the promotion if the other node has died or returned, or time is up. */
void failover_follow(struct cluster *, unsigned granule);
/* Returns true if this node has a replica with which it can claim the granule. */
bool leases_may_take_over(const struct cluster *, unsigned granule);
/* Returns true if this node has the items of the granule from a file, and no other node serves it. */
bool leases_saved(const struct cluster *, unsigned granule);
/* Called when this node leaves: decides whether its items will be saved. */
void leases_leave(struct cluster *);
/* Returns the value of `items_id` in struct cluster_state. */
const uint32_t *leases_items_id(struct cluster *);
/* Hands the granule over to another process. */
void leases_yield(struct cluster *, unsigned granule, const struct node_process *to);
/* Another process has handed the granule over. If this node was asking the voters for it without these items,
 * it stops asking. */
void leases_given(struct cluster *, unsigned granule);
/* Returns true if neither this node `moves` granules nor another one that needs its vote for this. */
bool adverts_all_rest(struct cluster *, bool moves);
/* Returns false if the packet is not a valid message from or to a voter. */
bool leases_message(struct cluster *, const struct message_sender *, struct slice packet);
/* Starts the next round of questions in a moment. */
void leases_soon(struct cluster *);
void leases_decide(struct cluster *, int64_t now_us);
int64_t leases_next_us(const struct cluster *);
void leases_check(const struct cluster *);

#endif
