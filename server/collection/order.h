/* order.h - keeps the members of a large sorted set in order: a search tree. The entries in the heap are its
 * nodes.
 *
 *   entry      next entry in the same bucket (4) | left (4) | right (4) | members in this subtree (4) | the
 *              bytes of entry.h
 *
 * The tree is balanced by weight: neither side of a node has more than three times as many members as the
 * other. So even the largest tree has at most 61 levels, and finding a rank is as fast as finding a member.
 * We decided against a B-tree: it would save some cache misses, but its nodes would be additional pieces that
 * must be split, joined and moved. */
#ifndef CORRAL_ORDER_H
#define CORRAL_ORDER_H

#include "server/collection/heap.h"
#include "server/collection/sorted.h"

enum { ORDER_LINKS = 12 };

/* `root` is 0 for an empty tree. Functions that change the tree return the new root. */
uint32_t order_add(uint8_t *image, uint32_t root, uint32_t piece);
uint32_t order_remove(uint8_t *image, uint32_t root, uint32_t piece);
/* Moves an entry to the place for its new score. Call it before the score in the entry changes. */
uint32_t order_move(uint8_t *image, uint32_t root, uint32_t piece, double score);
/* For sorting entries of any layout. `piece` is the offset of an entry, counted from some `base`. */
struct order_entry {
    double score;
    uint32_t piece;
    uint8_t tag; /* for the caller */
};
/* Sorts by the scores, and then by the members, whose bytes (entry.h) begin at base + piece. `spare` has room
 * for half of the entries. If they are in order already, this takes linear time. */
void order_sort(struct order_entry *entries, uint32_t count, struct order_entry *spare, const uint8_t *base,
                int (*compare_members)(struct slice a, struct slice b));
int order_compare_bytes(struct slice a, struct slice b);
/* Returns a score by which integers can be sorted. Large ones may get the same score, so
 * collection_compare_integers() must decide between them. */
static inline double order_score_of_integer(struct slice integer)
{
    int64_t number = 0;

    (void)slice_to_i64(integer, &number);
    return (double)number;
}
/* Builds the tree of many entries at once, which is much faster than adding them one by one. Sorts the array
 * in place, and needs room for half as many entries behind it. */
uint32_t order_build(uint8_t *image, struct order_entry *entries, uint32_t count);
/* Corrects the links after an entry was moved in the heap. The bytes of the entry are already at `to`. */
uint32_t order_moved(uint8_t *image, uint32_t root, uint32_t from, uint32_t to);

uint32_t order_before(const uint8_t *image, uint32_t root, const struct sorted_place *place);
void order_walk_begin(struct sorted_walk *walk, uint32_t root, uint32_t rank);
bool order_walk_next(struct sorted_walk *walk, struct slice *member, struct slice *value);

/* Stops the process if the tree is not sorted or not balanced. Returns the number of members. */
uint32_t order_check(const uint8_t *image, uint32_t root);

#endif
