/* dropped.h - finds and removes the items of dropped groups (groups/groups.h). No client may see them any
 * more.
 *
 * Many of these functions also check for items of flushed databases (flushed.h). Private to server/store.
 * The caller must hold the shard's lock, unless a function says otherwise. Only call them while
 * shard_hides() returns true. */
#ifndef CORRAL_DROPPED_H
#define CORRAL_DROPPED_H

#include "server/store/flushed.h"

/* Returns true if the item of this slot was dropped or flushed. It may still be available to readers that
 * accept stale values. */
bool dropped_has(const struct shard *s, slot_id id, const uint8_t *item, const struct item_shape *shape);
/* Returns true if the item is hidden, because it may be older than the limit on its age (aged.c). */
bool dropped_hides(const struct shard *s, const uint8_t *key, const struct item_shape *shape);
enum dropped {
    DROPPED_NOT,
    DROPPED_STALE, /* readers that accept stale values may still get the item */
    DROPPED_TAKEN, /* the item has been removed, and observers were informed */
    /* readers do not find the item now, but perhaps later, see aged.c. The item may also have changed
       meanwhile */
    DROPPED_HIDDEN,
};
/* Removes the item if it was dropped or flushed. If the result is DROPPED_STALE, *until is the time at
 * which the stale item will be removed. */
enum dropped dropped_take(struct shard *s, const struct found *f, instant *until);
/* Returns the number of the last drop that concerns the item, or 0 if there is none. */
uint64_t dropped_by(const struct shard *s, const struct found *f);
/* Like dropped_take(), for readers. They call it without the lock, for an item that they have found under
 * this key. */
enum dropped dropped_found(struct shard *s, const struct key *key, const uint8_t *item,
                           const struct item_shape *shape, instant now);
/* Call this when planning a new item. It notes in the item that all drops until now do not concern it. */
void dropped_mark(const struct shard *s, struct item_plan *plan);

/* Looks at about `items` items and removes the dropped ones. Returns true if the walk may go on at once. This
 * frees the memory of items for which no client asks. */
bool dropped_step(struct shard *s, uint32_t items);
/* Removes at least one dropped item, if a short search is likely to find one, and does. Returns true if an
 * item was removed. */
bool dropped_make_room(struct shard *s);
/* The same with a longer search, for a shard that can evict nothing. If it fails, the walk hurries. */
enum { DROPPED_SEARCH_MAX = 64 * 1024 }; /* items; a few ms */
bool dropped_search(struct shard *s);
/* Removes an item that the policy has chosen, if it was dropped. Otherwise returns false. */
bool dropped_evict(struct shard *s, const struct found *f);

/* Forgets some drops from which no items are left. Returns true if there may be more. Worker 0 calls this now
 * and then, without holding any lock. */
bool dropped_tidy(struct store *store);

#endif
