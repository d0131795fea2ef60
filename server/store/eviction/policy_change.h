/* policy_change.h - hands the items of a shard from one eviction policy to the next, a few at a time.
 *
 * See policy_change.c. Private to server/store. The caller must hold the shard's lock. Items are identified
 * by their slots, because only linked policies take part. */
#ifndef CORRAL_POLICY_CHANGE_H
#define CORRAL_POLICY_CHANGE_H

#include "server/store/shard.h"

/* Allocates all memory for a change of the policy. `log_order` says that the old policy does not know the
 * order of all items. Returns false if there is not enough memory. Then there is nothing to free. */
bool policy_change_prepare(struct shard *s, struct policy_change *change, bool log_order);
/* Frees this memory and the old policy. */
void policy_change_abandon(struct policy_change *change);
/* Starts the change. s->type and s->policy must be the new ones, which do not know any item yet. */
void policy_change_begin(struct shard *s, const struct policy_change *prepared);
/* Hands over about `items` items. Returns true if a change was running. */
bool policy_change_step(struct shard *s, uint32_t items);

/* Returns true if the new policy does not know this item yet. */
static inline bool policy_change_waits(const struct shard *s, slot_id id)
{
    const uint64_t *handed = s->policy_change.handed;

    return __builtin_expect(handed != NULL, 0) && !(handed[id / 64] >> (id % 64) & 1);
}
/* If the item was not handed over yet, does this now. */
void policy_change_claim(struct shard *s, slot_id id);
/* Notes that the new policy already knows this item, because it was just stored. */
void policy_change_admitted(struct shard *s, slot_id id);
void policy_change_moved(struct shard *s, slot_id from, slot_id to);
/* Call these when an item that was not handed over yet is hit or removed. */
void policy_change_touch(struct shard *s, slot_id id);
void policy_change_drop(struct shard *s, const struct found *f);
/* Returns the item that the new policy wants to evict. If it does not know any yet, this first hands over
 * some. */
evict_id policy_change_victim(struct shard *s);
/* Returns the memory that the running change uses. */
uint64_t policy_change_bytes(const struct shard *s);
void policy_change_check(const struct shard *s);

#endif
