/* repack.h - changes the form of stored values between requests: packs them, or makes them plain again.
 *
 * A worker copies one value while it has the shard's lock, and runs zstd without the lock. Then it swaps the
 * result in, unless a client has changed the value in the meantime. For clients, copies on other nodes and
 * the eviction policy, this is not a write. Any worker may do this in any shard. */
#ifndef CORRAL_REPACK_H
#define CORRAL_REPACK_H

#include "server/store/store.h"

enum store_pack_need {
    PACK_NEED_NONE,
    PACK_NEED_SOON, /* the worker has stored enough values to begin, as soon as it has time */
    PACK_NEED_NOW   /* it has stored values that must not stay plain, see packing_note_stored() */
};
enum store_pack_need store_pack_need(const struct store_local *local);
/* Packs values that wait for it, for about `budget_us`, or as long as the need is PACK_NEED_NOW. Returns true
 * if there are more. Also call it from time to time without a need, for the values of other workers and for
 * new dictionaries. */
bool store_pack(struct store_local *local, instant now, unsigned budget_us);
/* Returns true if the worker has packed a long value lately. Each step of one takes longer than a request. */
bool store_packs_long_values(const struct store_local *local);

/* keep-memory counts packed bytes. So keys that are loaded or restored may fit only if they are packed, and
 * they come faster than the thread for dictionaries notices this. If the kept items use nearly all of
 * `limit`, the first function makes a dictionary at once, unless there is one. It returns store_packs(). The
 * second one also packs them. The caller must have no open edit. */
bool store_train_for_kept(struct store *store, uint64_t limit);
void store_fit_kept(struct store_local *local, instant now, uint64_t limit);

/* Makes the values plain that the worker's reads have chosen since the last call, and evicts items for them.
 * `goes_on` says whether the next reads choose more. Items that are never evicted stay packed. */
void store_thaw(struct store_local *local, instant now, bool goes_on);
/* Returns all time that the worker's reads have needed for unpacking. */
int64_t store_unpack_ns(const struct store_local *local);

/* Frees what the worker keeps for long values. A value that it has begun to pack stays as it is. */
void repack_free(struct store_local *local);

#endif
