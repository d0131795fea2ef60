/* keep_all.h - with noeviction and without the option `keep`, all keys are kept.
 *
 * For the journal, replicas and backups, this is the same as `keep *`. But the keys may still be copies from
 * a database, so they get the same protection against stampedes as a cache, and the simulated caches see
 * them. */
#ifndef CORRAL_STORE_KEEP_ALL_H
#define CORRAL_STORE_KEEP_ALL_H

#include "server/store/store.h"

/* Keeps all keys until the next call of store_set_keep(). Returns false if memory is short. */
bool store_keep_by_policy(struct store *store, uint64_t bytes);
/* Returns true during this time. */
bool store_keeps_by_policy(const struct store *store);
/* Like store_keeps(), but only for keys that the option `keep` names. */
bool store_keeps_by_name(const struct store *store, unsigned db, struct slice name);
/* Returns true if all keys are kept, by the policy or by `keep *`. */
bool store_keeps_all(const struct store *store);

#endif
