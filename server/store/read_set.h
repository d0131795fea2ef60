/* read_set.h - finds out whether several keys had the values that were read at one moment.
 *
 * Note each key before it is read, and ask after the last one. This compares the seqlocks of the buckets, so
 * writers do nothing for it, and readers still write no shared memory. A change of another key in the same
 * bucket counts as a conflict, too. */
#ifndef CORRAL_STORE_READ_SET_H
#define CORRAL_STORE_READ_SET_H

#include "server/store/store.h"

struct read_mark {
    const _Atomic uint32_t *bucket;
    const _Atomic uint64_t *shape;
    uint32_t version, generation;
};

enum { READ_SET_FEW = 128 };
struct read_set {
    struct read_mark *marks;
    uint32_t len;
    struct read_mark few[READ_SET_FEW];
};

/* Makes room for so many keys. Returns false if memory is short. */
bool read_set_begin(struct read_set *set, uint32_t keys);
void read_set_note(struct read_set *set, const struct store *store, const struct key *keys, uint32_t count);
/* Frees the set. Returns true if no key has changed since it was noted. */
bool read_set_end(struct read_set *set);

#endif
