/* elements.h - changes an open list (access.h), in the same way for small and large lists. */
#ifndef CORRAL_COMMAND_COLLECTION_ELEMENTS_H
#define CORRAL_COMMAND_COLLECTION_ELEMENTS_H

#include "server/collection/list.h"
#include "server/command/collection/access.h"

enum list_end { LIST_LEFT, LIST_RIGHT };

/* Inserts an element at `place`. Returns false if the store refused it; w->status says why. */
bool elements_insert(struct writing *w, struct list_place place, struct slice text);
/* Adds an element at one end. Creates the list if there is none. */
bool elements_push(struct writing *w, enum list_end end, struct slice text);
/* Removes the n elements after `place`, which must exist. Afterwards, `place` is where they were. */
void elements_remove(struct writing *w, struct list_place *place, uint32_t n);
/* Replaces the element with this index. Returns false if the store refused it. This cannot happen if the new
 * element is not longer. */
bool elements_replace(struct writing *w, uint32_t number, struct slice text);
/* Call this before an element of this length is moved from one end of the list to the other. Then the push
 * succeeds even if the list already has its maximum size. */
void elements_turn(struct writing *w, size_t len);
/* Returns the place before the element with this index. */
static inline struct list_place elements_before(const struct writing *w, uint32_t number)
{
    return list_place_before(w->image, w->len, number);
}

/* Builds a new list from many elements, a whole chunk at a time. It is long, so do not initialise it. */
struct pushing {
    struct writing *w;
    uint32_t len, count;
    uint8_t elements[4072]; /* what fits into the longest chunk */
};
void pushing_begin(struct pushing *p, struct writing *w);
bool pushing_add(struct pushing *p, struct slice text);
/* Appends the collected elements to the list. Call it after the last one. Both return false if the store
 * refused them. */
bool pushing_flush(struct pushing *p);

/* Replies with an array of the first `count` elements from one end. The list must have that many. */
void elements_reply(struct exec *x, const uint8_t *image, size_t len, enum list_end end, uint32_t count);
/* Replies with the first element from one end, as a bulk string. Returns the element inside the output
 * buffer, where it is valid until more is written. */
struct slice elements_reply_one(struct exec *x, const uint8_t *image, size_t len, enum list_end end);
/* Removes the first `count` elements from one end. */
void elements_drop(struct writing *w, enum list_end end, uint32_t count);

/* Reads "left" or "right", in upper or lower case. Returns false for any other word. */
bool read_list_end(struct slice word, enum list_end *end);

#endif
