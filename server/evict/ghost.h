/* ghost.h - remembers which keys were evicted, in the exact order of their eviction.
 *
 * This is for policies that compare the lengths of their ghost lists (ARC). An entry needs about 15
 * bytes. It contains only 40 bits of the key's hash. So with a million entries, one lookup in a million
 * finds the entry of a different key. If each entry also has a stamp (LIRS), it needs 8 more bytes. */
#ifndef CORRAL_EVICT_GHOST_H
#define CORRAL_EVICT_GHOST_H

#include <stddef.h>
#include <stdint.h>

struct ghost;

struct ghost *ghost_new(void);         /* returns NULL if there is not enough memory */
struct ghost *ghost_new_stamped(void); /* the same, but for ghost_push_stamped() */
void ghost_free(struct ghost **);
/* Adds a key as the newest entry. If there is not enough memory, this replaces the oldest entry. The key
 * must not be in the list yet. All bits of the hash must be well mixed. */
void ghost_push(struct ghost *, uint64_t hash, uint32_t weight);
/* Like ghost_push(), and stores a stamp in the entry. The stamp must not be lower than that of the newest
 * entry. */
void ghost_push_stamped(struct ghost *, uint64_t hash, uint32_t weight, uint64_t stamp);
/* Returns the stamp of the oldest entry, or UINT64_MAX if there is none. */
uint64_t ghost_oldest_stamp(const struct ghost *);
bool ghost_has(const struct ghost *, uint64_t hash);
/* Loads the memory that the other functions will need for this hash. */
void ghost_prefetch(const struct ghost *, uint64_t hash);
/* Removes one key. Returns false if it was not in the list. */
bool ghost_take(struct ghost *, uint64_t hash);
/* Removes the oldest entry. Returns false if there is none. */
bool ghost_drop_oldest(struct ghost *);
uint64_t ghost_count(const struct ghost *);
/* Returns the total weight of all entries. A weight above 512 Ki is rounded by up to two millionths.
 * Adding and removing an entry use the same rounded weight. */
uint64_t ghost_weight(const struct ghost *);
size_t ghost_bytes(const struct ghost *);
void ghost_check(const struct ghost *);

#endif
