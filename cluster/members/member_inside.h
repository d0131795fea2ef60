/* member_inside.h - shared only by member.c, records.c, probe.c, exchange.c and belongs.c */
#ifndef CORRAL_MEMBER_INSIDE_H
#define CORRAL_MEMBER_INSIDE_H

#include "cluster/members/health.h"
#include "cluster/members/member.h"
#include "cluster/members/roster.h"
#include "cluster/members/rumours.h"

enum { SELF = 0, FLAPS_MAX = 8, MET_MAX = 8 };

struct suspicion {
    uint32_t member;
    int64_t since_us, until_us;
    unsigned wanted; /* number of confirmations for the least time */
    struct accusation by;
};

struct probe {
    bool active, asked;
    bool accused; /* the target became suspect on hard evidence before the probe ended */
    uint32_t member;
    struct node_id id;
    uint32_t seq;
    unsigned helpers, nacks;
    int64_t sent_us, answer_until_us, until_us;
};

/* A probe on behalf of another node, the asker. */
struct relay {
    struct address asker, target_address;
    struct node_id target;
    uint32_t seq, asker_seq;
    int64_t nack_us; /* when to report that there is no answer yet; NEVER_US after that */
    int64_t until_us;
};

enum session_kind { SESSION_PROBE, SESSION_ASKED, SESSION_SERVED };
struct gossip_session {
    uint64_t stream;
    enum session_kind kind;
    struct node_id target; /* only for SESSION_PROBE */
    uint32_t number, buckets;
    unsigned news;
    int64_t until_us;
};

struct membership {
    struct membership_options options;
    struct transport out;
    struct membership_hooks hooks;
    struct membership_counters counters;
    bool started, leaving;
    /* The records that arrive now are probably known to all others, so they are not passed on. */
    bool in_bulk;
    struct roster *roster;
    struct rumours *rumours;
    struct vitals vitals;
    uint64_t epoch_heard;
    struct health health;
    int64_t alarm_us;

    struct suspicion *suspicions;
    size_t suspicion_count, suspicion_room;
    int64_t suspicion_us; /* no suspicion ends before this time */

    struct probe probe;
    uint32_t seq;
    /* The common time by which all nodes count rounds, minus the clock of this node. */
    int64_t cluster_ahead_us;
    int64_t phase_us; /* when this node probes within a round */
    int64_t probe_us;
    unsigned spared; /* number of probes in a row that were left out */
    int64_t rtt_us, rtt_deviation_us;
    struct relay *relays;
    size_t relay_count;
    int64_t relay_us;

    int64_t gossip_us, gossiped_us;

    struct gossip_session *sessions;
    size_t session_count;
    uint32_t session_number;
    int64_t exchange_us, reconnect_us, session_us;
    unsigned age;    /* number of exchanges begun; stops at a small number */
    unsigned lonely; /* number of failed attempts to join */
    struct address *seeds;
    size_t seed_count;
    size_t likely; /* so many seeds, from the first one on, have current addresses */
    size_t likely_turn, other_turn;
    size_t likely_first;         /* so many likely seeds come before all others */
    bool likely_last;            /* the last seed was a likely one */
    bool has_contacted_seeds;    /* see contact_other_seeds() */
    size_t refusals;             /* number of seeds in a row that did not answer while this node was alone */
    struct address met[MET_MAX]; /* the nodes from membership_meet() whose clusters this node has to join */
    unsigned met_count;

    int64_t flaps[FLAPS_MAX];
    uint64_t dead_incarnation; /* the last incarnation in which other nodes declared this one dead */
    int64_t conflict_us;
    unsigned probation_level;
    int64_t probation_until_us, reap_us;
};

/* ---- member.c: time, random numbers, packets ---- */
int64_t member_now(const struct membership *);
uint64_t member_random(const struct membership *);
/* Returns a random member that is alive, not suspect and not `but`. Returns NO_MEMBER if it found none. */
uint32_t member_pick(const struct membership *, uint32_t but);
bool member_put_record(struct membership *, struct packet *, uint32_t member);
/* Fills the rest of the packet with news, and sends it. */
void member_send(struct membership *, struct packet *, const struct address *);
void member_arm(struct membership *);

/* ---- belongs.c ---- */
/* Returns true if the sender belongs to this cluster, so that its messages may be used. `messages` are those
 * of a datagram, or of the first packet on a stream. */
bool belongs_here(struct membership *, const struct message_sender *, struct slice messages, bool streamed);

/* ---- records.c: what this node knows about members ---- */
/* Merges a record from another node. Returns the number of changed records: 0 or 1. `exchanged`: the record
 * comes from a comparison of all records, so it may be outdated. */
unsigned records_told(struct membership *, const struct record *told, const struct accusation *by,
                      bool exchanged, const struct node_id *by_whom);
/* Call this when this node itself suspects a member. */
void records_accuse(struct membership *, uint32_t member, bool hard);
/* Stores the new record of this node with a higher incarnation, and sends it. */
void records_announce(struct membership *, struct record self);
void records_spread(struct membership *, uint32_t member);
bool records_remove(struct membership *, uint32_t member);
/* Called once in each period: repeats suspicions that only this node has. */
void records_repeat(struct membership *);
/* Ends suspicions and probation, and removes old records. */
void records_decide(struct membership *, int64_t now_us);
void records_flapped(struct membership *); /* this node was wrongly declared dead */
void records_slept(struct membership *, int64_t gap_us);

/* ---- probe.c ---- */
void probe_decide(struct membership *, int64_t now_us);
void probe_slept(struct membership *, int64_t now_us);
int64_t probe_next_us(const struct membership *);
void probe_pinged(struct membership *, const struct message_sender *, const struct message *,
                  uint64_t stream);
void probe_acked(struct membership *, const struct message_sender *, const struct message *, bool streamed);
void probe_nacked(struct membership *, const struct message *);
void probe_asked(struct membership *, const struct message_sender *, const struct message *);
void probe_strange(struct membership *, const struct message *);
void probe_unreachable(struct membership *, const struct address *);
void probe_refused(struct membership *, const struct node_id *);

/* ---- exchange.c ---- */
void exchange_decide(struct membership *, int64_t now_us);
int64_t exchange_next_us(const struct membership *);
/* Called for each message from a node of this cluster. */
void exchange_met(struct membership *, const struct message_sender *);
/* Called if the sender has a seed in common with this node. */
void exchange_related(struct membership *, const struct message_sender *);
void exchange_digest(struct membership *, const struct message_sender *, const struct digest *);
void exchange_message(struct membership *, uint64_t stream, const struct message_sender *, struct slice);
void exchange_ended(struct membership *, uint64_t stream, enum stream_end);
/* Opens a stream to send one probe. The answer comes as a message. */
void exchange_probe(struct membership *, uint32_t member, uint32_t seq);

#endif
