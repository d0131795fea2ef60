/* key_groups.h - groups a sample of keys by prefixes that tell an operator what they are.
 *
 * Rules, for the keys of one database:
 * 1. A prefix ends with the first ':'.
 * 2. If nearly all keys of a group have the same next part, for example the name of the application or the
 *    ":1:" of Django, this says nothing about them. So their prefixes go on to the next ':', unless there
 * would be very many.
 * 3. Keys without a further ':' form a group if several begin with the same characters, apart from a number.
 * 4. Such a key is a group of its own if it is large and takes a hundredth of the memory, for example a
 * queue. */
#ifndef CORRAL_KEY_GROUPS_H
#define CORRAL_KEY_GROUPS_H

#include <stddef.h>
#include <stdint.h>

enum { KEY_GROUP_NAME = 96 };

struct key_group {
    uint8_t name[KEY_GROUP_NAME];
    uint8_t len, db;
    bool is_key;   /* `name` is a whole key, and not a prefix */
    bool is_large; /* in a sample: see rule 4 */
    double items, bytes;
    double read; /* items that a client has read since they were stored */
};

/* Each row of `sample` is a key, with the items and bytes that it stands for. Sorts it, writes the groups to
 * `out`, and returns their number, which is at most `len`. They are in the order of the databases, and of
 * their bytes. */
size_t key_groups_make(struct key_group *sample, size_t len, struct key_group *out);
/* Adds up the groups that have the same name in different databases, and returns the new number. They are in
 * the order of their bytes. */
size_t key_groups_merge(struct key_group *groups, size_t len);

#endif
