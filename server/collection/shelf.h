/* shelf.h - an array of heap pieces (heap.h), sorted by the stream ID at their beginning.
 *
 *   struct shelf   where the table is, and which part of it is used
 *   the table      a piece with the offsets of the others
 *
 * A stream keeps its entries in such pieces, and a consumer group its pending entries. Most changes are at
 * the ends, where they are cheap. A change in the middle moves the offsets behind it. */
#ifndef CORRAL_SHELF_H
#define CORRAL_SHELF_H

#include "server/collection/heap.h"
#include "server/collection/stream_id.h"

struct shelf {
    uint32_t table; /* 0 if there is no table yet */
    uint32_t from, len;
};

/* The beginning of each piece. The piece contains no lower ID. */
struct shelf_piece {
    uint8_t first[STREAM_ID_BYTES];
};

static inline uint32_t shelf_at(const uint8_t *image, const struct shelf *s, uint32_t number)
{
    uint32_t piece;

    memcpy(&piece, image + s->table + HEAP_OVERHEAD + (size_t)(s->from + number) * sizeof piece,
           sizeof piece);
    return piece;
}

/* Returns the number of pieces that begin with this ID or a lower one. Only the last one of these can contain
 * the ID. */
uint32_t shelf_find(const uint8_t *image, const struct shelf *s, struct stream_id id);

/* Inserts a piece before the one that now has this number. Returns false if the image has to grow by
 * shelf_wants() first. */
bool shelf_insert(uint8_t *image, struct heap *heap, struct shelf *s, uint32_t number, uint32_t piece);
size_t shelf_wants(const struct shelf *s);
/* Replaces the piece with this number. */
void shelf_set(uint8_t *image, const struct shelf *s, uint32_t number, uint32_t piece);
/* Removes `count` pieces from the array, but does not free them. */
void shelf_remove(uint8_t *image, struct heap *heap, struct shelf *s, uint32_t number, uint32_t count);
/* Overwrites the unused parts of the table with zeros. */
void shelf_scrub(uint8_t *image, const struct shelf *s);

#endif
