/* view.h - an unchanging picture of the cluster: the members, and the owner and holder of each granule
 *
 * Each view has an epoch. A change of the cluster creates a new view and leaves the old one as it is. So any
 * number of threads can read a view without a lock, and each keeps it in memory by a pin. If two views have
 * the same hash, they are equal except for the epoch.
 *
 * Rules:
 * (1) The owner of a granule follows from the members, by placement.h.
 * (2) The holder is the node that serves the granule. It is the owner, unless `holders` in struct view_parts
 * says otherwise.
 * (3) The members are sorted by id. */
#ifndef CORRAL_VIEW_H
#define CORRAL_VIEW_H

#include "cluster/placement.h"
#include "protocol/bytes.h"

enum {
    VIEW_CLUSTER_BYTES = 16,
    VIEW_MEMBERS_MAX = PLACEMENT_NODES_MAX,
};

enum view_state {
    VIEW_ACTIVE,  /* owns granules according to its weight */
    VIEW_LEAVING, /* owns nothing, but serves what it still holds */
    VIEW_FAILED,  /* owns and serves nothing; stays in the list until it returns or is forgotten */
};

struct view_member {
    struct node_id id;
    uint64_t incarnation;
    enum view_state state;
    uint16_t weight; /* 0: a member that owns nothing */
    uint16_t cluster_port, client_port, port, memcache_port, link_port;
    uint8_t ip_bytes; /* 4 or 16 */
    uint8_t ip[16];
    const char *zone;     /* "": also a zone; message.h says which characters are allowed */
    const char *hostname; /* "": none; message.h says which characters are allowed */
};

struct view {
    uint8_t cluster[VIEW_CLUSTER_BYTES];
    uint64_t epoch;
    struct placement_rules rules;
    size_t member_count;
    const struct view_member *members;
    /* For each granule: the index of a member, or NOBODY. */
    const uint16_t *owner, *holder;
    size_t moving; /* number of granules whose holder is not their owner */
    uint64_t hash; /* of everything in the view except the epoch */
};

enum view_fault {
    VIEW_OK,
    VIEW_NO_MEMORY,
    VIEW_BAD_RULES,  /* invalid number of granules, or invalid headroom */
    VIEW_BAD_MEMBER, /* a member has an invalid value, or there are too many members */
    VIEW_TWICE,      /* two members have the same id */
    VIEW_BAD_HOLDER, /* a holder is not a member, or has failed */
};

/* The data from which view_new() makes a view. view_new() copies it. */
struct view_parts {
    uint8_t cluster[VIEW_CLUSTER_BYTES];
    uint64_t epoch;
    struct placement_rules rules;
    const struct view_member *members; /* in any order */
    size_t member_count;
    /* For each granule: an index in `members`, or NOBODY. NULL: each owner holds its granules. */
    const uint16_t *holders;
    const struct view *previous; /* may be NULL; its owners are reused if they are still right */
};

/* Returns a view with one pin, which belongs to the caller. If the parts are invalid or memory is short,
 * returns NULL and sets `fault`. */
const struct view *view_new(const struct view_parts *parts, enum view_fault *fault);

const struct view *view_pin(const struct view *view);
void view_unpin(const struct view **view);

/* Compares the ids of two members, for qsort() and bsearch(). */
int view_member_compare(const void *a, const void *b);
/* Returns the index of a member, or NOBODY if it is not in the view. */
uint16_t view_find(const struct view *view, const struct node_id *id);
/* Returns true if this member has not failed. For NOBODY, returns false. */
static inline bool view_lives(const struct view *view, uint16_t member)
{
    return member != NOBODY && view->members[member].state != VIEW_FAILED;
}

/* Ends the process if the view is inconsistent. For tests. */
void view_check(const struct view *view);

#endif
