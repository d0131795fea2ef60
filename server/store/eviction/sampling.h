/* sampling.h - sends a sample of the store's requests to the shadows, and follows the policy that they
 * recommend.
 *
 * Private to server/store. The functions for other folders are in store.h.
 *
 * Each worker writes its reads and edits of sampled keys into a ring of its own. The ring is emptied into
 * the shadows when it is full, and with each tick. This needs the lock of the shadows. A thread that also
 * needs the lock of a shard takes that one first, and takes no other lock after the lock of the shadows.
 * Each shard has a flag that says whether samples are wanted. So without shadows and sample_queue.h, they
 * cost nothing: reads check the flag together with those of the policy. */
#ifndef CORRAL_SAMPLING_H
#define CORRAL_SAMPLING_H

#include "server/store/store_inside.h"

bool sampling_init(struct store *store);
void sampling_destroy(struct store *store);
/* Replaces the shadows by new, empty ones. If neither `first` nor `curve` is set, there are none
 * afterwards. If `first` is set, the shadows choose the policy from now on, beginning with this one.
 * Returns false if there is not enough memory. Then nothing has changed. */
bool sampling_rebuild(struct store *store, const struct evict_type *first, bool curve, uint32_t items);
/* Call this when the shadows or the reader of sample_queue.h have come or gone. */
void sampling_tell_shards(struct store *store);

/* Reports a read of a key that was found or not found. The caller has no lock. */
void sampling_hit(struct store_local *local, const struct key *key, uint64_t weight, instant expires,
                  instant now);
void sampling_missed(struct store_local *local, const struct key *key, instant now);
/* Call these only if s->sampled is true. The caller must hold the shard's lock. */
void sampling_stored(struct store_edit *e, uint64_t weight, instant expires);
void sampling_expires(struct store_edit *e, uint64_t weight, instant expires);
void sampling_touched(struct store_edit *e, uint64_t weight, instant expires);
void sampling_dropped(const struct store_edit *e);
void sampling_resized(struct store_local *local, struct shard *s, const struct key *key);
void sampling_flushed(struct store *store, unsigned db); /* STORE_ALL_DATABASES: all of them */

/* Computes the capacities of the shadows from those of the shards. Worker 0 calls this with each tick. */
void sampling_measure(struct store *store);
/* Changes the policy of the shard if the shadows recommend another one. The caller must hold the shard's
 * lock. */
void sampling_follow(struct store *store, struct shard *s);
void sampling_check(struct store *store);

#endif
