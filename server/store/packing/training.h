/* training.h - makes the dictionaries of the store, and frees those that no item needs any more.
 *
 * While packing is on, a thread looks at a random sample of the values from time to time. It makes a
 * dictionary as soon as packing saves more memory than it needs. It replaces the dictionary if another one
 * would make the values of the sample at least a tenth smaller, and also after a day, because a dictionary
 * contains pieces of values that may have been deleted since. The sample is taken from all values, not only
 * from new ones, because afterwards all of them are packed with the new dictionary.
 *
 * At the same time, each of the largest prefixes of keys gets a dictionary of its own, if this makes its
 * values much smaller. */
#ifndef CORRAL_TRAINING_H
#define CORRAL_TRAINING_H

#include "server/store/store_inside.h"

void training_init(struct store *store);
void training_destroy(struct store *store); /* call this before the shards are destroyed */

/* Each worker's part of the store must be known while it exists. Returns false if there is not enough memory.
 */
bool training_add(struct store_local *local);
void training_remove(struct store_local *local);

/* Returns true if the kept items use nearly all of `limit`. */
bool training_keep_is_short(const struct store *store, uint64_t limit);

#endif
