/* own_writes.h - keeps what a request has written from being evicted before the request ends.
 *
 * Most policies evict new items first. So a script could lose the lock that it has just set, an MSET its
 * first keys, and a large value could be evicted to make room for itself.
 *
 * (1) While a request runs, each shard knows the hashes of the keys that it has written there.
 * (2) If the policy chooses such an item, the item is *spared*: it moves to a queue of the log that no policy
 *     sees (QUEUE_SPARED), and the policy chooses again. This works in the same way for all policies.
 * (3) After the request, spared items return to the policy as new items, a few at a time.
 * (4) If nothing else is left to evict, the request has written more than fits. Its oldest items are then
 *     evicted after all, because a request that stopped half way would be worse.
 * (5) Keys that an atomic request has claimed (base/gate.h) are spared, too, although it may only read them.
 *     Otherwise the writes of other workers could make them disappear in the middle of a transaction.
 *
 * The end of a request takes no lock. It only changes the number of the worker's request, and each shard
 * notices this later. */
#ifndef CORRAL_STORE_OWN_WRITES_H
#define CORRAL_STORE_OWN_WRITES_H

#include "server/store/store.h"

/* Call these around a request that may write several keys. The calls may be nested. */
void own_writes_begin(struct store_local *local);
void own_writes_end(struct store_local *local);

/* For rule 5. Call it before the workers start. */
struct gate;
void own_writes_spare_claims(struct store *store, const struct gate *gate);

/* ---- for the store itself ---- */

struct found;
struct own_keys;
struct shard;

/* What a worker knows about its request. */
struct own_writes {
    unsigned depth;           /* 0: its writes are not noted */
    bool has_large_sets;      /* some sets have so much memory that they must free it at the end */
    _Atomic uint64_t request; /* increases at the end of each request */
    struct own_keys *sets;    /* one for each shard */
};

/* Returns false if there is not enough memory. own_writes_free() is necessary in any case. */
bool own_writes_init(struct store_local *local);
void own_writes_free(struct store_local *local);

/* Notes that the request has written the key of this edit. Call it only between begin and end. */
void own_writes_note(const struct store_edit *e);
/* Like own_writes_begin() and own_writes_note(). The caller may call own_writes_end() while the edit is open.
 */
void own_writes_begin_with(const struct store_edit *e);

/* The remaining functions need the lock of the shard. */

/* Returns true if a running request has written this victim of the policy, which was therefore spared. */
bool own_writes_spare(struct shard *s, const struct found *victim);
/* The same for a victim whose key is claimed. */
bool own_writes_spare_claimed(struct shard *s, const struct found *victim);
/* Returns a few spared items to the policy, if their requests have ended. Returns true if there were any. */
bool own_writes_return(struct shard *s);
/* Returns all of them, also those of running requests and of keep_spare(). */
void own_writes_return_all(struct shard *s);
/* Stops sparing the items of the running requests. */
void own_writes_give_up(struct shard *s);

#endif
