/* unpack_ahead.h - unpacks long values in steps before they are read.
 *
 * A read unpacks its value at once, which takes about 0.2 ms for 100 KB. If the worker does this in advance,
 * it can serve other clients between the steps. A read uses the result only if it finds the same packed
 * bytes, so anything may happen to the key meanwhile. Each worker has its own values, and takes no shard's
 * lock. */
#ifndef CORRAL_UNPACK_AHEAD_H
#define CORRAL_UNPACK_AHEAD_H

#include "server/store/packing/plain_copies.h"
#include "server/store/store.h"

enum {
    UNPACK_AHEAD_MIN = 64 * 1024, /* for a shorter value, the steps would cost too much of its CPU time */
    UNPACK_AHEAD_IDLE_TICKS = 20,
};

/* Returns true if the worker has unpacked a long value lately. Otherwise, it is not worth looking for one. */
bool unpack_ahead_is_on(const struct store_local *local);
/* If a read of this key would have to unpack a long value, queues the value and returns its ticket. Later
 * tickets are higher. Returns 0 otherwise, or if the queue is full. This does not count as a read. */
uint64_t unpack_ahead_add(struct store_local *local, const struct key *key);
/* Does one step. Returns false instead if the values up to this ticket need none. */
bool unpack_ahead_step(struct store_local *local, uint64_t ticket);
/* Drops the values that no read has asked for. Call it regularly. */
void unpack_ahead_tick(struct store_local *local);

/* For a read of a long value without a plain copy. Returns the pinned result, if there is one. */
struct plain_copy unpack_ahead_find(struct store_local *local, const struct packed_value *packed);
void unpack_ahead_free(struct store_local *local);

#endif
