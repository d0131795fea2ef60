/* prefix_sizes.h - estimates which prefixes of keys have the most items and use the most memory, for the
 * dictionaries (training.h).
 *
 * The estimate comes from a random sample of the items, so it takes about a millisecond even if there are
 * millions. If there are few items, all of them are counted.
 * The prefix of a key ends at its first ':'. If nearly all keys have the same one, for example the name of
 * the application, it ends at the next ':'. */
#ifndef CORRAL_PREFIX_SIZES_H
#define CORRAL_PREFIX_SIZES_H

#include "server/store/store.h"

enum { PREFIX_SIZES_MAX = 20, PREFIX_SIZES_NAME = 64 };

struct prefix_size {
    char name[PREFIX_SIZES_NAME]; /* may be cut. Empty: the keys without a ':' */
    size_t name_len;
    double items, bytes;
};

/* Writes the prefixes to `out`, beginning with the one that has the most bytes, and returns their number.
 * `bytes_of` says how many bytes of an item count. If it returns 0, the item does not count. `all` gets the
 * bytes of all prefixes. `random` chooses the sample. Returns 0 if there is not enough memory. */
unsigned prefix_sizes(struct store *store, uint64_t (*bytes_of)(const struct scan_item *item),
                      uint64_t random, instant now, struct prefix_size out[PREFIX_SIZES_MAX], double *all);

#endif
