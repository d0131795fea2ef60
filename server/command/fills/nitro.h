/* nitro.h - recognises how the framework Nitro invalidates a cached value.
 *
 * It sends `SET key null` without a TTL, and reads this value as a miss. The fence would take that for a
 * fill, so it could accept a load from before the change. It would not see the following misses either. So
 * the request counts as a delete, which Nitro cannot tell apart from its own way.
 *
 * A wrong guess only evicts a key that a rule names as a copy. */
#ifndef CORRAL_NITRO_H
#define CORRAL_NITRO_H

#include "server/herd/protect.h"

bool nitro_delete_slow(struct exec *x, const struct key *key, struct slice value);

/* Call this for a SET without options. Returns true if it has deleted the key instead. */
static inline bool nitro_delete(struct exec *x, const struct key *key, struct slice value)
{
    return value.len == strlen("null") && protect_on(x) && nitro_delete_slow(x, key, value);
}

#endif
