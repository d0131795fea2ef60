/* member.h - membership: which nodes are in the cluster, and which of them live (SWIM with Lifeguard)
 *
 * In each period, a node probes one other node. If it gets no answer, neither directly nor with the help of
 * other nodes, it suspects the node. The suspect node can object. If it does not, it is declared dead. News
 * travels with the probes, and in extra packets while there is any. From time to time, a node compares its
 * records with those of a random node, to find news that was lost.
 *
 * Rules:
 * (1) All calls come from one thread, and everything outside is reached through transport.h.
 * (2) Only a node itself raises its incarnation number, and only a higher number ends the states suspect,
 * dead and left.
 * (3) If a node was paused, it does not blame other nodes for missing answers during that time.
 * (4) A node tries to reach failed members as long as it knows them, and seeds for ever.
 * (5) The size of everything is limited, and refused requests are counted.
 * cluster/DESIGN.md says what Corral adds to SWIM. */
#ifndef CORRAL_MEMBER_H
#define CORRAL_MEMBER_H

#include "cluster/members/message.h"
#include "cluster/members/pings.h"

struct membership;

/* All times are in microseconds. Use membership_lan() for the defaults. */
struct membership_options {
    int64_t probe_period_us;
    int64_t answer_min_us; /* the minimum time to wait for a direct answer */
    /* Number of nodes that are asked for help if there is no direct answer; at most 8. */
    unsigned helpers;
    unsigned suspicion_mult;     /* a suspect has at least mult * max(1, log10 n) * period to object */
    unsigned suspicion_max_mult; /* the longest time to object, as a multiple of the minimum time */
    /* If this number of further nodes suspect the same node, it has the shortest time to object. Below
     * ACCUSERS_MAX. */
    unsigned confirmations;
    int64_t hard_min_us; /* the minimum time to object if two nodes found that the port is closed */
    unsigned health_max;
    int64_t gossip_period_us; /* between rounds of gossip, while there is news */
    unsigned gossip_fanout;
    unsigned retransmit_mult; /* each piece of news is sent mult * ceil(log10(n + 1)) times */
    int64_t exchange_period_us;
    int64_t reconnect_period_us; /* between attempts to reach a failed member or a seed */
    int64_t dead_keep_us, left_keep_us;
    /* A node goes on probation if it was wrongly declared dead flap_limit times within this time. */
    int64_t flap_window_us;
    unsigned flap_limit; /* at most 8 */
    int64_t probation_first_us, probation_max_us;
    uint32_t members_max;
    unsigned relays_max, sessions_max, seeds_max;
};
struct membership_options membership_lan(void);

/* The description of this node. */
struct membership_self {
    struct node_id id;
    uint64_t boots; /* how often this node has been started, including this time; must rise */
    struct address address;
    uint16_t weight; /* 0: this node owns nothing */
    char zone[ZONE_MAX + 1];
    struct services services;
};

enum member_event {
    MEMBER_JOINED,    /* was not known before */
    MEMBER_RESTARTED, /* is a new process, so it holds nothing */
    MEMBER_UPDATED,   /* has another address, weight, zone or probation */
    MEMBER_SUSPECTED,
    MEMBER_REFUTED, /* was suspect, and has objected */
    MEMBER_FAILED,
    MEMBER_REVIVED, /* had failed or left, and the same process is back */
    MEMBER_WENT,    /* left as planned */
    MEMBER_REMOVED, /* was forgotten, after a long time or on request */
    MEMBER_CONFLICT /* another process claims to be this node */
};
const char *member_event_name(enum member_event);
const char *member_state_name(enum member_state);

struct membership_hooks {
    void *owner;
    /* The function may read data of this module, but must not change it. */
    void (*changed)(void *owner, enum member_event, const struct record *);
    /* For an owner that needs the transport's only alarm itself. NULL: this module sets that alarm. */
    void (*set_alarm)(void *owner, int64_t at_us);
};

#define MEMBERSHIP_COUNTERS(X)                                                                               \
    X(probes, "probes that were started")                                                                    \
    X(probes_spared, "probes left out because other packets of the node had arrived")                        \
    X(probes_failed, "probes without a reply")                                                               \
    X(probes_void, "probes given up because this node itself had been frozen")                               \
    X(answers_relayed, "probes with a reply only through another node")                                      \
    X(answers_streamed, "probes with a reply only over TCP")                                                 \
    X(relays, "probes made for other nodes")                                                                 \
    X(relays_refused, "such probes refused because there were too many")                                     \
    X(nacks, "reports to other nodes that such a probe got no reply")                                        \
    X(suspicions, "suspicions, of this node and of others")                                                  \
    X(refutations, "how often this node objected to a suspicion")                                            \
    X(hard_evidence, "closed ports of other nodes")                                                          \
    X(failures_declared, "nodes that this node declared dead")                                               \
    X(stalls, "how often this node was frozen for a moment")                                                 \
    X(probations, "how often this node put itself on probation")                                             \
    X(gossip_packets, "packets sent only for gossip")                                                        \
    X(exchanges_begun, "exchanges of records that this node started")                                        \
    X(exchanges_served, "exchanges of records that other nodes started")                                     \
    X(sessions_refused, "streams refused because there were too many")                                       \
    X(sessions_expired, "streams closed because they took too long")                                         \
    X(reconnects, "attempts to reach a failed node or a seed")                                               \
    X(packets_bad, "packets that are invalid or have another version")                                       \
    X(strangers, "pings for another node that had this address before")                                      \
    X(other_seeds, "messages ignored because their cluster has the same name and key, but other seeds")      \
    X(members_refused, "nodes refused because the cluster is full")                                          \
    X(conflicts, "records about this node that another process wrote")

struct membership_counters {
#define X(name, help) uint64_t name;
    MEMBERSHIP_COUNTERS(X)
#undef X
};

/* Returns NULL if memory is short, or if the options, the zone or the host name are invalid. */
struct membership *membership_new(const struct membership_options *, const struct membership_self *,
                                  struct transport, struct membership_hooks);
void membership_free(struct membership **);
/* Returns the functions that the transport has to call. */
struct transport_user membership_user(struct membership *);

/* Starts probing and answering. */
void membership_start(struct membership *);
/* Replaces the seeds: the addresses at which this node looks for the cluster. Only the first seeds_max are
 * used. The first `likely` ones are asked before the others, because those may be outdated. */
void membership_seeds(struct membership *, const struct address *, size_t count, size_t likely);
/* Joins the cluster of the node at this address, even if that node has other seeds. */
void membership_meet(struct membership *, const struct address *);
/* The node at this address knows a member that this one has missed. Compares the records with it at once. */
void membership_catch_up(struct membership *, const struct address *);
/* Returns true if there are seeds other than this node. */
bool membership_seeks(const struct membership *);
/* Returns true if a member lives at each likely seed that has the same kind of address as this node. */
bool membership_has_all_seeds(const struct membership *);
/* Looks for a node of this cluster at this address now, and not only at the next regular attempt. */
void membership_contact(struct membership *, const struct address *);
/* Tells the other nodes that this one leaves. When membership_gone() returns true, the process can end. */
void membership_leave(struct membership *);
bool membership_gone(const struct membership *);
/* Nobody sends news to a node that has left, but it still forwards the last requests of its clients. So it
 * compares what it knows with another node this often. */
enum { MEMBER_FOLLOW_US = 200 * 1000 };

/* Sets the values that are sent with each probe. */
void membership_tell_vitals(struct membership *, struct vitals);
/* Returns the highest epoch that this node has received; 0: none. */
uint64_t membership_epoch_heard(const struct membership *);
void membership_set_weight(struct membership *, uint16_t weight);
/* Reports a reply on the data link, `age_us` ago. The node needs no probe for one period after it. */
void membership_vouch(struct membership *, const struct node_id *, int64_t age_us);
/* Reports that the data link was reset or refused. This counts as hard evidence by one observer. */
void membership_link_refused(struct membership *, const struct node_id *);
/* Returns true if its machine has refused a datagram, so the member is not merely frozen or cut off. */
bool membership_port_was_closed(const struct membership *, const struct node_id *);
/* Pings a node whose data link is silent, to tell a busy node from a frozen one or a bad network. Unlike a
 * probe, this never makes the node suspect. Call it again and again. */
struct ping_report membership_ping(struct membership *, const struct node_id *);
/* Removes a member that has failed or left. Returns false if there is none with this id. */
bool membership_forget(struct membership *, const struct node_id *);

/* Returns the next member, including this node, or NULL after the last one. *cursor starts at 0. The result
 * is valid until the next event. */
const struct record *membership_next(const struct membership *, uint32_t *cursor);
/* Declares `r`, and loops over these members. The outer loop runs once, so `break` works. */
#define FOR_EACH_MEMBER(r, members)                                                                          \
    for (uint32_t cursor_ = 0; cursor_ != UINT32_MAX; cursor_ = UINT32_MAX)                                  \
        for (const struct record *r; (r = membership_next(members, &cursor_)) != NULL;)
/* Returns NULL if the node is unknown. `out` may be NULL. */
const struct record *membership_find(const struct membership *, const struct node_id *, struct vitals *out);
const struct record *membership_own_record(const struct membership *);
/* Returns the living node at this address, or NULL. */
const struct record *membership_living_at(const struct membership *, const struct address *at);
/* Returns the advert about a member, which the caller may change, or NULL if the node is unknown. */
struct voter_advert *membership_advert(const struct membership *, const struct node_id *);
/* Returns the number of members that are alive or suspect. It includes this node, unless it has left. */
uint32_t membership_live(const struct membership *);
/* Returns a random time between 3/4 and 5/4 of `us`, so that the nodes do not all act at the same moment. */
int64_t member_jitter(const struct membership *, int64_t us);
unsigned membership_health(const struct membership *); /* 0: all is well (health.h) */
const struct membership_counters *membership_counters(const struct membership *);
/* Ends the process if the data is inconsistent. For tests. */
void membership_check(const struct membership *);

#endif
