/* kept_keys.h - which keys the options select for a replica, the journal and backups.
 *
 * If the option `keep` is set, it alone selects them. Otherwise, the policy noeviction selects all keys.
 * While the node runs, the caller holds options_lock. */
#ifndef CORRAL_KEPT_KEYS_H
#define CORRAL_KEPT_KEYS_H

#include "server/options/options.h"

/* Returns true if all keys are kept because of the policy. */
bool options_keep_by_policy(const struct options *o);
/* Returns the kept keys in the words of the option `keep`. The text is empty if there are none. */
const char *options_kept_keys(const struct options *o);
/* Returns how much of `memory` they may use. keep-memory applies only to keys that `keep` names. */
uint64_t options_kept_bytes_max(const struct options *o, uint64_t memory);
/* Returns true if the policy is noeviction only because a configuration for Redis names none. A request may
 * call this without the lock. */
bool options_assume_noeviction(const struct options *o);

#endif
