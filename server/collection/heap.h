/* heap.h - manages the memory inside of a large image. Pieces of it can be allocated and freed, and the image
 * can grow and shrink at its end. The pieces refer to each other by offsets.
 *
 *   | the image's own head, which contains struct heap | piece | piece | ... | end (4) |
 *
 *   used piece    size + 2 flags (4) | its bytes
 *   free piece    size + 2 flags (4) | next (4) | previous (4) | ... | size (4)
 *
 * Sizes are multiples of 4 and at least 16. Neighbouring free pieces are joined at once. Free pieces are kept
 * in lists by size: one list for each size below 64 bytes, then one for each power of two. So an allocation
 * checks only a few pieces.
 *
 * heap_slide() removes fragmentation in small steps: it moves used pieces down over the free piece before
 * them. In the end, all free memory is at the end of the image and can be cut off. */
#ifndef CORRAL_HEAP_H
#define CORRAL_HEAP_H

#include <stddef.h>
#include <stdint.h>

enum { HEAP_LISTS = 38, HEAP_PIECE_MIN = 16, HEAP_OVERHEAD = 4, HEAP_END = 4 };

struct heap {
    uint32_t first; /* offset of the first piece. All offsets are counted from the beginning of the image */
    uint32_t size;  /* of the whole image */
    uint32_t free;  /* total size of the free pieces */
    uint32_t sweep; /* the piece at which heap_slide() continues, or 0 for the first piece */
    uint64_t lists_used;
    uint32_t lists[HEAP_LISTS];
};

/* Returns the size of a piece for this number of bytes. */
static inline size_t heap_cost(size_t bytes)
{
    size_t size = (bytes + HEAP_OVERHEAD + 3) & ~(size_t)3;

    return size < HEAP_PIECE_MIN ? HEAP_PIECE_MIN : size;
}

/* `image` is the beginning of the image and must be a multiple of 8. `size` is its length, a multiple of 4.
 * Behind `first`, there must be room for at least one piece. */
void heap_make(uint8_t *image, struct heap *heap, uint32_t first, uint32_t size);

/* Allocates a piece and returns its offset. Its bytes begin HEAP_OVERHEAD behind this offset. Returns 0 if
 * the image has to grow first. Growing by heap_cost(bytes) is always enough. */
uint32_t heap_take(uint8_t *image, struct heap *heap, size_t bytes);
void heap_give(uint8_t *image, struct heap *heap, uint32_t piece);
/* Returns how many bytes fit into a used piece. */
uint32_t heap_room(const uint8_t *image, uint32_t piece);
/* Makes a piece longer or shorter without moving it. Returns false if there is not enough free memory behind
 * it. */
bool heap_resize(uint8_t *image, struct heap *heap, uint32_t piece, size_t bytes);

/* Call this after the image was made longer. The new length must be a multiple of 4, and at least
 * HEAP_PIECE_MIN more than the old one. */
void heap_lengthen(uint8_t *image, struct heap *heap, uint32_t size);
/* Returns the number of free bytes at the end of the image. */
uint32_t heap_loose_end(const uint8_t *image, const struct heap *heap);
/* Returns a length of at least `least` to which the image can be cut now, or 0 if this is not worth the
 * effort. */
size_t heap_could_be(const uint8_t *image, const struct heap *heap, size_t least);
/* Cuts off this number of bytes, a multiple of 4. The free bytes that remain at the end must be 0 or at least
 * HEAP_PIECE_MIN. */
void heap_shorten(uint8_t *image, struct heap *heap, uint32_t bytes);

/* Moves pieces with a total of about `bytes` down into free memory, and calls `moved` for each one. A piece
 * that is much larger than the free piece before it does not move. */
void heap_slide(uint8_t *image, struct heap *heap, uint32_t bytes,
                void (*moved)(uint8_t *image, uint32_t from, uint32_t to));

/* Finds the next used piece. Set *at to 0 before the first call. *at is then the offset of the piece. */
bool heap_next(const uint8_t *image, const struct heap *heap, uint32_t *at);

/* These three overwrite unused bytes with zeros, see collection_scrub(): any range, the bytes of a used piece
 * behind the first `used` ones, and all free pieces. They write nothing where there are only zeros. */
void heap_scrub_bytes(uint8_t *bytes, size_t len);
void heap_scrub_rest(uint8_t *image, uint32_t piece, size_t used);
void heap_scrub_free(uint8_t *image, const struct heap *heap);

/* Like heap_next(), for untrusted bytes, in which the pieces should begin at `first`. Returns -1 if the bytes
 * are invalid. */
int heap_next_checked(const uint8_t *image, size_t size, uint32_t first, uint32_t *at, uint32_t *bytes);

/* Finds the bytes of the piece at an offset in untrusted bytes. Returns false if there is no valid piece. */
bool heap_piece_checked(const uint8_t *image, size_t size, uint32_t piece, const uint8_t **bytes,
                        uint32_t *len);
/* Notes that the piece at this offset will not be read again. `spent` may be NULL. */
struct spent_pages;
void heap_spend_checked(const uint8_t *image, size_t size, uint32_t piece, struct spent_pages *spent);
/* The same for all free pieces, as far as the pieces from `first` on are valid. */
void heap_spend_free(const uint8_t *image, size_t size, uint32_t first, struct spent_pages *spent);

/* Stops the process if the heap is inconsistent. */
void heap_check(const uint8_t *image, const struct heap *heap);

#endif
