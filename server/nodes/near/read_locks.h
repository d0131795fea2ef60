/* read_locks.h - delays writes for a moment, so that a transaction can read busy keys of several nodes.
 *
 * The locks only help the transaction to finish. It validates its reads in any case (snapshot/snapshot.h), so
 * a lock may be refused, expire or be ignored without harm.
 *
 * A lock covers the first cell of its key in filter/change_times.h, and delays all writes that would change
 * this cell. Otherwise, writes of other keys would make a large transaction fail again and again.
 *
 * Any thread may call these functions. `now` is the time of the steady clock. */
#ifndef CORRAL_READ_LOCKS_H
#define CORRAL_READ_LOCKS_H

#include <stddef.h>

#include "server/base/clock.h"

enum { READ_LOCKS_MAX = 1024, READ_LOCKS_WAITERS_MAX = 1024 };

struct read_locks;

/* Returns NULL if memory is short. */
struct read_locks *read_locks_new(void);
void read_locks_free(struct read_locks **locks);

/* Locks the keys with these hashes. Returns false if there are too many locks, or if memory is short. */
bool read_locks_take(struct read_locks *locks, uint64_t token, const uint64_t *hashes, size_t count,
                     instant now, span length);
/* Ends the locks with this token. Returns how many waiters can go on, and writes them to `woken`. */
size_t read_locks_release(struct read_locks *locks, uint64_t token, instant now,
                          uint64_t woken[READ_LOCKS_WAITERS_MAX]);
/* Returns until when transactions should take no new locks. Writers so get about twice as much time as
 * readers, even if these never stop. */
instant read_locks_backoff(const struct read_locks *locks);

/* Two quick checks, which take no mutex. They may also count locks that have expired. */
bool read_locks_some(const struct read_locks *locks);
bool read_locks_cover(const struct read_locks *locks, uint64_t hash);
/* Returns true if a write of this key should wait. Nothing wakes the waiter if the lock expires, or if too
 * many wait, so it has to look again from time to time. */
bool read_locks_wait(struct read_locks *locks, uint64_t hash, uint64_t waiter, instant now);

#endif
