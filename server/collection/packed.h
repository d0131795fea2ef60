/* packed.h - a small collection: a head of 4 bytes, and the members one after the other (entry.h). They are
 * in the order in which they were added, or in the order of sorted.h. A search reads all members before the
 * one that it wants, so there are only few of them. */
#ifndef CORRAL_PACKED_H
#define CORRAL_PACKED_H

#include "server/collection/collection.h"

enum { PACKED_HEAD = sizeof(struct collection_head), PACKED_COUNT_MAX = 128 };

/* Writes an empty collection and returns its length. */
size_t packed_make(uint8_t *run, enum collection_kind kind);

/* These two functions change a collection in place, and update *len. The buffer has PACKED_MAX bytes. An
 * existing member keeps its position unless its score changes. PACKED_FULL means that nothing has changed,
 * and that the collection must become a large one (hashed.h). */
enum packed_set { PACKED_NEW, PACKED_KNOWN, PACKED_FULL };
enum packed_set packed_set(uint8_t *run, size_t *len, struct slice member, struct slice value);
/* Returns false if the member does not exist. */
bool packed_remove(uint8_t *run, size_t *len, struct slice member);

/* For filling a collection at once. packed_append() adds a new member at the end, even if it belongs
 * elsewhere, and returns false if there is no room. packed_sort() then puts the first `count` members in
 * order. In a set, these must be integers. */
bool packed_append(uint8_t *run, size_t *len, struct slice member, struct slice value);
void packed_sort(uint8_t *run, uint32_t count);

/* Writes all members of a large collection into a small one, and returns its length. hashed_is_small() must
 * have returned true. */
size_t packed_from_hashed(uint8_t *run, const uint8_t *image);

/* Returns true if these untrusted bytes are a small collection without duplicate members. */
bool packed_is_valid(const uint8_t *run, size_t len);

#endif
