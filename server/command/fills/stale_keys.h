/* stale_keys.h - evicts keys at the end of a transaction, a script or another atomic request.
 *
 * Such a request executes a stale fill like any other, so that its later commands see the value. No other
 * client can read the key before it is evicted. */
#ifndef CORRAL_STALE_KEYS_H
#define CORRAL_STALE_KEYS_H

#include "server/core/state.h"

/* Returns false if memory is short. */
bool stale_keys_add(struct exec *x, const struct key *key);
/* Call this before other workers may use the keys again. */
void stale_keys_evict(struct exec *x);

#endif
