/* roster.h - the list of all members that this node knows, including itself, with their latest records
 *
 * Rules:
 * (1) A record is replaced by one with a higher incarnation, or by one with the same incarnation and a later
 * state. There is no other rule for merging. So all nodes that got the same records have the same list,
 * regardless of the order.
 * (2) A member keeps its index until it is removed.
 * (3) The number of members is limited. */
#ifndef CORRAL_ROSTER_H
#define CORRAL_ROSTER_H

#include "cluster/members/message.h"
#include "cluster/members/pings.h"

enum { NO_MEMBER = UINT32_MAX };

struct roster_member {
    struct record record;
    struct vitals vitals;
    struct voter_advert advert;
    int64_t changed_us;          /* when this node last saw a change of the state */
    int64_t unreliable_until_us; /* after it was suspect or dead; see may_have_been_cut_off() in records.c */
    int64_t vouched_us;          /* when this node last had a sign of life other than the answer to a probe */
    struct pings pings;
    uint64_t closed_incarnation; /* the last one whose port this node has found closed; 0: none */
    uint32_t session;            /* the last exchange in which the other node already knew this record */
    uint32_t suspicion;          /* index of its suspicion, if the member is suspect */
};

struct roster;

/* Returns a list that contains only `self`, or NULL if memory is short. `self` has the index 0 and is never
 * removed. */
struct roster *roster_new(const struct record *self, uint32_t max);
void roster_free(struct roster **);

/* Returns NO_MEMBER if the id is unknown. */
uint32_t roster_find(const struct roster *, const struct node_id *);
/* Adds a member whose id is not in the list yet. Returns NO_MEMBER if the list is full or memory is short. */
uint32_t roster_add(struct roster *, const struct record *);
/* Replaces the record of a member. */
void roster_set(struct roster *, uint32_t, const struct record *);
void roster_remove(struct roster *, uint32_t);
struct roster_member *roster_at(struct roster *, uint32_t); /* valid until the next roster_add() */
bool roster_news(const struct record *known, const struct record *told);

uint32_t roster_count(const struct roster *); /* includes members that are dead or have left */
/* Returns the highest index in use plus one. Not all indices below it are in use, see roster_used(). */
uint32_t roster_end(const struct roster *);
bool roster_used(const struct roster *, uint32_t);

/* The other members that are alive or suspect, sorted by id. */
uint32_t roster_live(const struct roster *);
uint32_t roster_live_at(const struct roster *, uint32_t place);
/* Returns the place that this node would have among them. */
uint32_t roster_place(const struct roster *);
bool roster_is_live(const struct roster *, uint32_t);

/* The digest is equal for all nodes that know the same living members with the same incarnations. */
void roster_digest(const struct roster *, struct digest *out);
unsigned roster_bucket(const struct node_id *); /* the bucket of the digest to which this id belongs */

#endif
