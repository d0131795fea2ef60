/* building.h - fills an empty hash, set or sorted set with many members at once.
 *
 * The result has the same members, order and encoding as after a writing_set() for each member, but the work
 * that keeps a collection usable between two additions is done only once:
 *
 *   small (packed.h)   Members are appended, and sorted at the end. A temporary hash table finds them.
 *   large (hashed.h)   Entries are appended. The index gets its final size before they are linked into it,
 *                      and the tree is built from the sorted entries.
 *
 * Until building_end(), the members can only be counted, and walked with collection_next(). */
#ifndef CORRAL_COMMAND_COLLECTION_BUILDING_H
#define CORRAL_COMMAND_COLLECTION_BUILDING_H

#include "server/collection/packed.h"
#include "server/command/collection/access.h"

struct building {
    struct writing *w;
    bool has_repeats;  /* a member was added twice, so the collection must be discarded */
    uint32_t indexed;  /* of a large one: the last entry that is in the index, for hashed_index() */
    uint32_t integers; /* of a small set: the number of members before the first one that is not an integer */
    uint16_t slots[4 * PACKED_COUNT_MAX]; /* of a small one: the offset of each member by its hash, or 0 */
};

/* `w` has no members, and the journal needs no steps for it. If a call is refused, w->status says why. */
void building_begin(struct building *b, struct writing *w);
/* Adds a member that the collection does not have. A repeated one is noticed by building_end() at the latest.
 */
void building_add(struct building *b, struct slice member, struct slice value);
/* Lets building_find() see all members that were added so far. */
void building_index(struct building *b);
/* Returns NULL if the member does not exist. In a sorted set, the result points to the bytes of its score,
 * which the caller may change. While the collection is small, this needs no building_index(). */
uint8_t *building_find(struct building *b, struct slice member);
static inline bool building_is_small(const struct building *b)
{
    return b->w->made == NULL;
}
/* Makes the collection ready for all other functions. Returns false if it was refused, or has repeats. */
bool building_end(struct building *b);

#endif
