/* building.h - fills an empty hash, set or sorted set with many members at once.
 *
 * The result has the same members, order and encoding as after a writing_set() for each member, but the work
 * that keeps a collection usable between two additions is done only once:
 *
 *   dense.h    The members are collected in a draft, from which the image is written at the end.
 *   hashed.h   Entries are appended. The index gets its final size before they are linked into it, and the
 *              tree is built from the sorted entries.
 *
 * Until building_end(), the image of the writing must not be used. */
#ifndef CORRAL_COMMAND_COLLECTION_BUILDING_H
#define CORRAL_COMMAND_COLLECTION_BUILDING_H

#include "server/collection/dense_draft.h"
#include "server/command/collection/access.h"

/* It is long, so do not initialise or copy it. */
struct building {
    struct writing *w;
    bool has_repeats; /* a member was added twice, so the collection must be discarded */
    uint32_t indexed; /* of a large one: the last entry that is in the index, for hashed_index() */
    struct dense_draft draft;
};

/* `w` has no members, and the journal needs no steps for it. If a call is refused, w->status says why. */
void building_begin(struct building *b, struct writing *w);
/* Adds a member that the collection does not have. A repeated one is noticed by building_end() at the latest.
 */
void building_add_until(struct building *b, struct slice member, struct slice value, double moment);
static inline void building_add(struct building *b, struct slice member, struct slice value)
{
    building_add_until(b, member, value, COLLECTION_NEVER);
}
/* Like building_add(), but does nothing if building_find() would find the member. */
void building_offer(struct building *b, struct slice member, struct slice value);
/* Lets building_find() see all members that were added so far. */
void building_index(struct building *b);
/* Returns NULL if the member does not exist. In a sorted set, the result points to the bytes of its score,
 * which the caller may change. While the collection is small, this needs no building_index(). */
uint8_t *building_find(struct building *b, struct slice member);
static inline bool building_is_small(const struct building *b)
{
    return b->w->made == NULL;
}
static inline bool building_is_empty(const struct building *b)
{
    return building_is_small(b) && b->draft.view.count == 0;
}
/* Ends the building of a collection that will only be walked (member_walk.h), and then discarded. */
void building_stop(struct building *b);
/* Makes the collection ready for all other functions. Returns false if it was refused, or has repeats. */
bool building_end(struct building *b);

/* If `w` has no collection yet, and the request has more than a few members, builds it from the first of
 * them. They begin at argument 2, as in SADD, HSET or ZADD. Returns how many it has added. */
uint32_t building_from_request(struct writing *w, const struct request *rq);

#endif
