/* drop_table.h - a hash table of the dropped groups, which threads read without a lock.
 *
 * Private to server/groups. Only one thread writes at a time. A thread that reads at the same time may
 * get wrong results, but it always terminates. groups.c makes sure that it then reads again.
 *
 * Each change takes a constant time, because the table grows and shrinks by linear hashing. Its addresses are
 * reserved from the start, and only the entries that exist use memory. */
#ifndef CORRAL_GROUPS_DROP_TABLE_H
#define CORRAL_GROUPS_DROP_TABLE_H

#include "server/groups/groups.h"

/* While drops of a group are open, `settled` contains this bit and their number. Otherwise, it contains the
 * groups_settled() at which the last one was settled. */
#define DROP_ENTRY_OPEN (UINT64_C(1) << 63)

enum { DROP_KEY_TAG = INT32_MAX };
struct drop_key {
    uint64_t name; /* hash of the group */
    uint32_t len;  /* length of the prefix, or DROP_KEY_TAG for a tag */
};

/* Entries refer to each other by their index in the table. 0: none. */
struct drop_entry {
    _Atomic uint64_t name;
    _Atomic uint64_t number;        /* number of the last drop */
    _Atomic uint64_t settled;       /* see DROP_ENTRY_OPEN */
    _Atomic uint64_t stale_from;    /* items that are newer than this drop and older than the last one */
    _Atomic int64_t stale_until_ms; /* are available as stale values until this time */
    _Atomic uint32_t next;          /* in the same bucket */
    uint32_t older, newer;          /* in the order of their last drops */
    uint32_t len : 31;
    bool is_hidden : 1;
    uint32_t keep_s, keep_if_room_s; /* see struct group_drop; rounded up to seconds */
};
static_assert(sizeof(struct drop_entry) == 64, "an entry is one cache line");

/* The noted prefixes of one length. */
struct drop_length {
    _Atomic uint32_t len;
    uint32_t entries;
    /* One bit for the last byte of each prefix, modulo 64. Most prefixes end with a separator, so a key is
     * seldom hashed in vain. */
    _Atomic uint64_t last_bytes;
};

struct drop_table {
    struct drop_entry *entries; /* from 1 to `len` */
    _Atomic uint32_t *buckets;
    _Atomic uint32_t len, buckets_len, lengths_len;
    _Atomic uint32_t tags;                            /* number of entries that are no prefixes */
    struct drop_length lengths[GROUPS_LENGTHS_NOTED]; /* shortest first */
    /* Hidden databases have a list of their own, because their entries need not be kept for some time. */
    struct drop_list {
        uint32_t oldest, newest, len;
    } lists[2];
    _Atomic uint32_t backed; /* number of entries that have memory */
    uint32_t addressed;      /* number of entries that have addresses */
};

/* Returns false if there are not enough free addresses. */
bool drop_table_init(struct drop_table *table, uint32_t entries_max);
void drop_table_destroy(struct drop_table *table);
uint64_t drop_table_bytes(const struct drop_table *table);

/* Provides the memory for more entries. Returns false if the system refuses it. */
bool drop_table_reserve(struct drop_table *table, uint32_t more);
bool drop_table_has_length(const struct drop_table *table, uint32_t len);
/* Returns the entry of a group, which is the newest one from now on. A new entry has the number 0. There must
 * be room for it and for its length. */
struct drop_entry *drop_table_touch(struct drop_table *table, struct drop_key key, uint8_t last_byte,
                                    bool is_hidden);
/* Returns NULL if the list is empty. */
struct drop_entry *drop_table_oldest(const struct drop_table *table, bool is_hidden);
/* Returns the next entry of the same list, or NULL. */
struct drop_entry *drop_table_newer(const struct drop_table *table, const struct drop_entry *entry);
/* This moves another entry, so all pointers to entries become invalid. Returns the next entry of the same
 * list, or NULL. */
struct drop_entry *drop_table_remove(struct drop_table *table, struct drop_entry *entry);
void drop_table_check(const struct drop_table *table);

/* Returns NULL if the group is not noted. Needs no lock. */
struct drop_entry *drop_table_find(const struct drop_table *table, uint64_t name);

#endif
