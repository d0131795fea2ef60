/* chain.h - a large list: a linked list of chunks, each with many elements. The chunks are pieces of a heap
 * (heap.h).
 *
 *   image    head | heap with the chunks
 *   chunk    before, after, count, from, to | free bytes | elements, one behind the other | free bytes
 *
 * There are free bytes on both sides of the elements, so pushing and popping at either end moves no other
 * element. A chunk has up to 4 KB, or contains one long element. A change in the middle moves at most half of
 * a chunk.
 *
 * The caller must hold the lock of the shard to change an image, and to read more than its head. */
#ifndef CORRAL_CHAIN_H
#define CORRAL_CHAIN_H

#include "server/collection/element.h"
#include "server/collection/heap.h"
#include "server/collection/list.h"
#include "server/collection/milestones.h"

struct chain {
    struct collection_head head;
    uint32_t count;
    uint32_t first, last; /* chunks; 0 if the list is empty */
    uint32_t bytes;       /* total length of all elements */
    uint32_t loosened;    /* freed bytes, since chain_tidy() last moved pieces */
    struct heap heap;
    struct milestones milestones; /* older versions of Corral send images without it */
};

struct chunk {
    uint32_t before, after; /* 0 if there is no neighbour */
    uint32_t count;
    uint32_t from, to; /* where the elements begin and end, counted from the end of this struct */
};

static inline const struct chain *chain_look(const uint8_t *image)
{
    return (const struct chain *)(const void *)image;
}
static inline const struct chunk *chain_chunk(const uint8_t *image, uint32_t chunk)
{
    return (const struct chunk *)(const void *)(image + chunk + HEAP_OVERHEAD);
}

/* Make a large list from the elements of a small one (list.h). chain_size() returns the length of the new
 * image. chain_make() writes it. `image` must be a multiple of 8. */
size_t chain_size(size_t run_len);
void chain_make(uint8_t *image, size_t size, const uint8_t *run, size_t run_len);
/* Converts a place in the small list to the same place in the large list that chain_make() has just made of
 * it. */
struct list_place chain_place(const uint8_t *image, struct list_place of_run);

/* Inserts an element at *place. Returns false if the image is too short. Then the elements have not changed,
 * and the caller must make the image longer, to chain_wants(). The call may change *place, which still names
 * the same position. */
bool chain_insert(uint8_t *image, struct list_place *place, const struct element *e);
/* Adds an element at the end if it fits behind those of the last chunk. This is the most common insertion,
 * and needs no place. */
bool chain_append(uint8_t *image, const struct element *e);
/* Adds `count` elements at the end, in a new chunk. Returns false if the image must be made longer,
 * to chain_wants_for_all(). */
bool chain_append_all(uint8_t *image, struct slice elements, uint32_t count);
size_t chain_wants_for_all(const uint8_t *image, struct slice elements);
/* Frees the unused end of the last chunk if the element does not fit there. A list that is appended with this
 * call before each element is as short as a copy by chain_arrive(). */
void chain_fit_last(uint8_t *image, const struct element *e);
/* Replaces the element behind `place` by `e`. Returns false and changes nothing if `e` is longer than the old
 * element and its chunk has no room for it. */
bool chain_replace(uint8_t *image, struct list_place place, const struct element *e);
/* Removes the n elements behind *place. There must be as many. *place then names the position where they
 * were. */
void chain_remove(uint8_t *image, struct list_place *place, uint32_t n);

/* Returns the image length that is needed to insert the element at an end of the list. In the middle, the
 * image may have to grow a second time. Returns 0 if the image would be longer than the limit. */
size_t chain_wants(const uint8_t *image, const struct element *e);
/* Work like the functions with the same names in hashed.h. Call chain_lengthen() after the image was made
 * longer. */
void chain_lengthen(uint8_t *image, size_t size);
size_t chain_could_be(const uint8_t *image);
void chain_shorten(uint8_t *image, size_t size);
/* Call this after changes, when no list_place is needed any more. It moves some chunks together, so that free
 * memory becomes contiguous. */
void chain_tidy(uint8_t *image);
/* See collection_scrub(). */
void chain_scrub(uint8_t *image);
/* chain_is_small() returns true if so few elements are left that the list should become a small one again.
 * chain_pack() writes this small list to `run` and returns its length. */
bool chain_is_small(const uint8_t *image);
size_t chain_pack(uint8_t *run, const uint8_t *image);

/* Work like collection_arrival_size() and collection_arrive(). */
size_t chain_arrival_size(const uint8_t *from, size_t len);
bool chain_arrive(uint8_t *to, size_t size, const uint8_t *from, size_t len, struct spent_pages *spent);

void chain_check(const uint8_t *image);

#endif
