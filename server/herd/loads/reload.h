/* reload.h - the last reader that has waited for a value loads it once more.
 *
 * Many applications delete a key before they commit the change, or read from a replica that lags. Then the
 * first load brings the old row. With Redis, the last load of the stampede corrects that. So the last waiter
 * gets the miss that Redis would have given it, while all others get the first value.
 *
 * Rules:
 * 1. There is no reload if the last waiter came right after a reader that got a miss, so a burst costs one
 *    query.
 * 2. There is none after a store with NX, because the first such value stays in Redis, too.
 * 3. The chosen request also misses its other keys that were filled while it waited. With a rule, so does the
 *    rest of its pipeline.
 * 4. The reload counts as a fetch, so stale_sets.h judges its value like any other. */
#ifndef CORRAL_RELOAD_H
#define CORRAL_RELOAD_H

#include "server/herd/protect.h"

struct known;

/* Call this when a plain read has joined the queue of its key, under the lock of the shard. */
void reload_note_waiter(struct exec *x, const struct known *known);
/* Call this before a loaded value is stored in a missing key. Returns true if a waiter will reload it. */
bool reload_choose(struct exec *x, const struct key *key, const struct known *known,
                   const struct fetching_by *by, const struct fetching_value *value);

bool reload_send_slow(struct exec *x, const struct key *key);
/* Call this if an ordinary read has found a value. Returns true if the client must get a miss. */
static inline bool reload_send(struct exec *x, const struct key *key)
{
    return __builtin_expect(x->woken, 0) && reload_send_slow(x, key);
}
/* Returns true if this request or its pipeline has got such a miss. */
bool reload_was_sent(const struct exec *x);

/* Readers that poll are in no queue, so one of those that came late reloads the key. Returns how long such a
 * reader has waited at most, or 0 if the value that has come within `waited_ms` needs no reload. */
int64_t reload_late_ms(const struct exec *x, const struct key *key, const struct known *known,
                       int64_t took_ms, int64_t waited_ms);
/* Sends this client to reload the key. Returns false if it must not get a miss. */
bool reload_send_now(struct exec *x, const struct key *key, const struct known *known);

#endif
