/* begun.h - remembers which node began a drop of groups, until all nodes have noted the drop.
 *
 * Private to server/groups. The caller must hold its lock. */
#ifndef CORRAL_BEGUN_H
#define CORRAL_BEGUN_H

#include "server/groups/groups.h"

enum { BEGUN_BUCKETS = 256 };

struct begun_drop {
    struct begun_drop *next, *prev;               /* in the order in which they began */
    struct begun_drop *bucket_next, *bucket_prev; /* of the same bucket */
    uint64_t by;                                  /* see group_drop.begun_by */
    instant keep, keep_if_room;
    unsigned len;
    uint64_t names[]; /* of the entries */
};

struct begun {
    struct begun_drop *oldest;
    struct begun_drop *cursor; /* where the search for overdue drops continues, or NULL */
    uint32_t names;            /* of all drops */
    struct begun_drop *buckets[BEGUN_BUCKETS];
};

/* Adds a drop, whose names the caller has to fill in. Returns NULL if memory is short. */
struct begun_drop *begun_add(struct begun *begun, const struct group_drop *drop);
/* Returns one of the drops that `by` has begun, or NULL. */
struct begun_drop *begun_find(const struct begun *begun, uint64_t by);
/* Frees the drop. */
void begun_remove(struct begun *begun, struct begun_drop *drop);

#endif
