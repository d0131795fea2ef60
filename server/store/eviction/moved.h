/* moved.h - what the store offers for items that move to another node, or to the save-file and back.
 *
 * An *unevictable* item is one that the store never evicts: a kept one, any item with noeviction, and one
 * without an expiry if only expiring items are evicted. Such an item must not move to a node without room for
 * it. */
#ifndef CORRAL_STORE_MOVED_H
#define CORRAL_STORE_MOVED_H

#include "server/store/store.h"

/* What eviction knows about an item, as a combination of bits. Nodes send these bits to each other. */
enum store_rank {
    RANK_HITS = 3,    /* mask: the hit bits */
    RANK_FETCHED = 4, /* a read has found the item since it was stored */
    RANK_MAIN = 8     /* it is in the policy's main queue */
};

/* Returns the rank of the item that was found or is in its grace. */
uint8_t store_edit_rank(struct store_edit *edit);

/* Returns true if an item with this key is an unevictable one. `expires` says whether it has an expiry. */
bool store_is_unevictable(const struct store *store, unsigned db, struct slice name, bool expires);
/* The same for a key whose item is not at hand, so that its expiry is unknown. Such a key must never be lost
 * in silence: if its item cannot be reached, a read fails instead of missing. */
static inline bool store_may_be_unevictable(const struct store *store, unsigned db, struct slice name)
{
    return store_is_unevictable(store, db, name, false);
}
/* Returns true if this holds for some key of a client, whether it exists or not. */
bool store_spares_keys(const struct store *store);
/* Returns true if the policy spares keys that are not kept, and so have no valid replica. */
bool store_spares_unkept_keys(const struct store *store);
/* Returns true if the store may have unevictable items beside others. */
bool store_has_both_kinds(const struct store *store);
/* Returns how many more bytes of unevictable items fit if all other items are evicted, and if the store may
 * exceed its limit by `beyond`. keep-memory does not count. The caller must have no open edit. */
uint64_t store_room_for_unevictable(struct store *store, uint64_t beyond);
/* Returns true if they fill keep-memory or the whole store. The caller must have no open edit. */
bool store_is_full_of_unevictable(struct store *store);

/* Like store_walk_kept(), but also visits the other unevictable items of clients. */
uint64_t store_walk_unevictable(struct store_local *local, uint64_t cursor, instant now,
                                void (*visit)(void *arg, struct store_edit *edit), void *arg);

/* Notes for CORRAL WHY that the item of this key was lost on its way to this node. */
void store_note_lost_key(struct store *store, const struct key *key, instant now);

/* Raises keep-memory by so many percent, while this node has the keys of another one. 0 ends this. */
void store_stretch_keep(struct store *store, unsigned percent);

/* A kept item that moves is also in a hidden database for a while: in the replica of its previous node, or as
 * a retained item. That copy of a large item must not take the room of other writes. So it does not count for
 * keep-memory until store_forget_duplicates() sees that the item has not moved for STORE_DUPLICATE_MS. */
enum { STORE_DUPLICATE_MS = 60 * 1000 };
void store_expect_duplicate(struct store *store, uint64_t hash, uint64_t bytes, instant now);
void store_forget_duplicates(struct store *store, instant now);

/* A large kept item that the joint node borrows for one request must not make other writes fail. So for a few
 * seconds, it does not count for keep-memory. One thread calls store_forget_borrowed() regularly. */
void store_expect_borrowed(struct store *store, uint64_t bytes);
void store_forget_borrowed(struct store *store, instant steady);

/* Returns true if the store has a dictionary for its values. */
bool store_packs(const struct store *store);
/* With PACK_WHEN_FULL, begins to pack without waiting until the store is full. */
void store_pack_early(struct store *store);

#endif
