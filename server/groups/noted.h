/* noted.h - a hash table of the dropped groups, which threads read without a lock.
 *
 * Private to server/groups. Only one thread writes at a time. A thread that reads at the same time may
 * get wrong results, but it always terminates. groups.c makes sure that it then reads again. */
#ifndef CORRAL_GROUPS_NOTED_H
#define CORRAL_GROUPS_NOTED_H

#include "server/groups/groups.h"

/* Special values of `settled`, which otherwise contains the groups_settled() at which the drop was
 * settled. NOTED_OPEN: the drop is not settled yet. NOTED_FOR_GOOD: it never will be, because there was
 * no room to remember which node began it. */
#define NOTED_OPEN     (UINT64_MAX - 1)
#define NOTED_FOR_GOOD UINT64_MAX

enum { NOTED_TAG = UINT32_MAX };
struct noted {
    uint64_t name;       /* hash of the group */
    uint64_t number;     /* number of its last drop */
    uint64_t settled;    /* when this drop and all earlier ones were settled, see above */
    uint64_t stale_from; /* items that are newer than drop `stale_from` and older than the last drop */
    instant stale_until; /* are available as stale values until `stale_until` */
    uint32_t len;        /* length of the prefix, or NOTED_TAG for a tag */
    bool is_hidden;
    instant keep, keep_if_room; /* see struct group_drop */
};

enum { NOTED_PER_GROUP = 4, NOTED_MIN = 16, NOTED_MAX = GROUPS_MOST * NOTED_PER_GROUP };
_Static_assert(GROUPS_MOST + GROUPS_HIDDEN_MOST <= NOTED_MAX / 4 * 3, "a table always has free slots");
struct noted_slot {
    _Atomic uint64_t name, number, settled, stale_from; /* name 0: the slot is free */
    _Atomic int64_t stale_until_ms;
};
struct noted_table {
    _Atomic uint32_t mask, lengths_len;
    _Atomic uint32_t lengths[GROUPS_LENGTHS_MOST]; /* of prefixes, shortest first */
    struct noted_slot slots[NOTED_MAX];
};

/* The different lengths of all noted prefixes, shortest first. */
struct noted_lengths {
    uint32_t len, of[GROUPS_LENGTHS_MOST];
};
/* Adds a length if it is not in the list yet. Returns false if there are too many. */
bool noted_add_length(struct noted_lengths *lengths, uint32_t len);

/* The combined result of all drops that concern an item. The item was written after drop `since`. */
struct noted_fate {
    uint64_t since;
    uint64_t last, settled; /* the highest values of all these drops */
    int64_t stale_until_ms; /* 0: the item is gone */
};

void noted_fill(struct noted_table *table, const struct noted *groups, unsigned len);
bool noted_has(const struct noted_table *table, uint64_t name);
/* Changes `settled` of an existing group. Readers may use the table at the same time. */
void noted_settle(struct noted_table *table, uint64_t name, uint64_t settled);
/* Adds the information about one group to `fate`. */
void noted_look(const struct noted_table *table, uint64_t name, struct noted_fate *fate);

#endif
