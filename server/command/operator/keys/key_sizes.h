/* key_sizes.h - finds the largest keys and prefixes of each database, for INFO prefixes and NODES KEYS.
 *
 * This takes a few milliseconds, however many keys there are. Small items are estimated from a random sample.
 * Large ones (store/usage/large_items.h) are sampled in proportion to their size, so the largest ones count
 * exactly. Replicas do not count. */
#ifndef CORRAL_KEY_SIZES_H
#define CORRAL_KEY_SIZES_H

#include "server/command/operator/keys/key_groups.h"
#include "server/store/store.h"

enum { LARGEST_KEYS = 10 }; /* of each database */

struct key_sizes {
    /* Both lists are in the order of the databases. Each row of `keys` is one key. */
    struct key_group *prefixes, *keys;
    size_t prefixes_len, keys_len;
};

/* `random` chooses the sample. Returns false if there is not enough memory. Call key_sizes_free() in any
 * case. */
bool key_sizes_find(struct key_sizes *out, struct store *store, uint64_t random, instant now);
void key_sizes_free(struct key_sizes *sizes);

#endif
