/* groups.h - remembers which groups of keys were dropped, and in which order.
 *
 * A group is all keys of a database that begin with the same bytes, or that have the same tag. Deleting
 * its keys one by one would take longer the more keys there are. So a drop only notes the name of the
 * group and a number, which increases with each drop. A thread that finds an item checks whether the last
 * drop that concerns the item came after the item was written. For this purpose, each item that is
 * written after a drop contains the number of the last drop before it. store/dropped.h describes this. It
 * also frees the memory of the dropped items, and then the entry of the group can be removed.
 *
 * In a cluster, all nodes note a drop, and each one gives it its own number. Until all nodes have noted
 * it, a node may send an item to another node that has already noted the drop, and this item may be older
 * than the drop. So a drop is *open* until the node that began it reports that all nodes have noted it
 * (groups_settle()). Items that were requested from another node after that are newer than the drop.
 *
 * To find the prefixes that concern a key, the beginning of the key is hashed once for each length of a
 * noted prefix. Groups are identified by 64 bits. If these are equal for two groups, both are treated as
 * the same group. This is safe, because a cache may forget items.
 *
 * Any thread may call these functions. Looking up an item writes nothing, and takes no lock unless the
 * entries change at that moment. */
#ifndef CORRAL_GROUPS_H
#define CORRAL_GROUPS_H

#include "protocol/bytes.h"
#include "server/base/clock.h"

enum {
    /* Limits of one drop. Nodes of earlier versions have room for no more. */
    GROUPS_PER_DROP_MAX = 4096,
    GROUPS_LENGTHS_MAX = 24, /* different lengths of prefixes */
    /* Limits of all entries. Their number grows with the memory, because a walk through all items must pay
     * off for a fixed share of entries (store/dropped.c). */
    GROUPS_MEMORY_PER_ENTRY = 1024,
    GROUPS_NOTED_MAX = 4 << 20,
    /* Hidden databases have room of their own. A replica has two, and repeats each drop in both. */
    GROUPS_HIDDEN_FACTOR = 2,
    GROUPS_LENGTHS_NOTED = 256, /* a key is hashed at most this often */
};

enum group_kind { GROUP_PREFIX, GROUP_TAG };

struct groups;

struct group_drop {
    enum group_kind kind;
    uint8_t db;
    bool is_hidden; /* no client can select `db` */
    const struct slice *names;
    unsigned len;
    instant keep;         /* keep the entries at least until then */
    instant keep_if_room; /* the same, unless there are many entries */
    instant now;          /* by the clock that is used for the expiry of items */
    uint32_t stale_ms;    /* for this time, readers that accept stale values still get the dropped items */
    /* identifies this drop on all nodes that have to note it. 0: only this node has to note it */
    uint64_t begun_by;
    const char *who; /* for CORRAL WHY: which groups, and which client has dropped them. NULL: not known */
};

/* groups_set_memory() must never get more than `memory_max`. Returns NULL if there is not enough memory. */
struct groups *groups_new(uint64_t seed, uint64_t memory_max);
void groups_free(struct groups **groups);
/* Sets the size of the store, which limits the number of entries. */
void groups_set_memory(struct groups *groups, uint64_t bytes);
/* Returns that limit. Hidden databases have more room beside it. */
uint32_t groups_limit(const struct groups *groups);
/* Returns the memory that the entries use. It is not part of the heap. */
uint64_t groups_bytes(const struct groups *groups);
void groups_check(struct groups *groups);

/* Returns the 64 bits that items contain instead of the name of a tag. They are the same on all nodes. */
uint64_t group_tag(struct slice name);

/* Notes that all keys of these groups were dropped. Returns the number of the drop. If there are too many
 * entries, it adds none of these groups and returns 0. */
uint64_t groups_drop(struct groups *groups, const struct group_drop *drop);

/* A key, and the tags in the format in which its item contains them. */
struct grouped {
    uint8_t db;
    struct slice key;
    const uint8_t *tags;
    unsigned tags_len;
};
/* Returns the number of the last drop that concerns the key or its tags, or 0 if no such drop is noted. */
uint64_t groups_last(struct groups *groups, const struct grouped *item);
/* For an item that was written after drop `since` and has been dropped since then. Returns until when
 * readers that accept stale values may get it, or 0 if it is gone. If its groups are dropped again, this
 * time does not become longer. */
instant groups_stale_until(struct groups *groups, const struct grouped *item, uint64_t since);

/* All nodes have noted the drops that `begun_by` had begun. */
void groups_settle(struct groups *groups, uint64_t begun_by);
/* Returns the number of the last drop that this node knows. */
uint64_t groups_number(const struct groups *groups);
/* Returns the lower half of what that was just before this time; see drop_times.h. */
uint32_t groups_number_before(struct groups *groups, instant steady);
/* See drop_times_of(). */
instant groups_time_of(struct groups *groups, uint64_t number);
/* Returns a number that increases each time a drop is settled. */
uint64_t groups_settled(const struct groups *groups);
/* Returns true if no drop has been open since groups_settled() returned `settled`. */
bool groups_are_calm(struct groups *groups, uint64_t settled);
/* Returns true if the item is concerned by a drop that was still open when groups_settled() returned
 * `settled`. */
bool groups_open_at(struct groups *groups, const struct grouped *item, uint64_t settled);
/* How far the store has removed the items of dropped groups. */
struct groups_swept {
    uint64_t number; /* no items are left from drops up to this number, except for stale values */
    /* No stale value that is left ends earlier than this. 0: none is left */
    instant spared_until;
};
/* Removes some entries from which no items are left, oldest first. Entries that must be kept longer stay. A
 * drop that is still open after that time counts as settled. Returns true if there may be more to remove. */
bool groups_forget(struct groups *groups, struct groups_swept swept, instant now);
/* Returns true if a group of this kind is noted. */
bool groups_have(const struct groups *groups, enum group_kind kind);
/* Returns true if a drop was refused because there were too many entries, or if this may happen soon. Then
 * dropped items should be removed at full speed, so that entries can be removed. */
bool groups_want_room(const struct groups *groups);
/* Returns true if one drop can have so many groups when there are no other entries. */
bool groups_fit_at_all(enum group_kind kind, const struct slice *names, unsigned len);

#endif
