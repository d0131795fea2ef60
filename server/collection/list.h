/* list.h - a list: elements in the order of insertion. Functions for reading lists, and for changing small
 * ones.
 *
 * A small list is a head of 4 bytes and the elements (element.h) one after the other. A large list is a chain
 * of chunks (chain.h). Both are changed at a place, which is a position between two elements. */
#ifndef CORRAL_LIST_H
#define CORRAL_LIST_H

#include "server/collection/collection.h"
#include "server/collection/element.h"

/* A position between two elements or at an end of the list. It becomes invalid when the list changes, unless
 * the changing function updates it. */
struct list_place {
    uint32_t chunk; /* 0 in a small list and in an empty one */
    uint32_t at;
    uint32_t number; /* of elements before this position */
};

/* Returns the place before the element with this number, counted from 0. If there are not so many elements,
 * returns the end of the list. */
struct list_place list_place_before(const uint8_t *image, size_t len, uint32_t number);

/* Reads the elements from a place on, forwards or backwards. */
struct list_walk {
    const uint8_t *image;
    size_t len;
    bool back;
    struct list_place place; /* where the walk continues */
    struct list_place found; /* the place before the element that was returned last */
    const uint8_t *base;     /* of the current chunk */
    uint32_t from, to, before, after;
    uint8_t digits[ELEMENT_DIGITS];
};
void list_walk_begin(struct list_walk *walk, const uint8_t *image, size_t len, struct list_place place,
                     bool back);
/* Returns the next element as it is stored, or NULL at the end. */
const uint8_t *list_walk_step(struct list_walk *walk);
/* Returns the text of the next element, which is valid until the next call. */
static inline bool list_walk_next(struct list_walk *walk, struct slice *element)
{
    const uint8_t *at = list_walk_step(walk);

    if (at == NULL)
        return false;
    *element = element_get(at, walk->digits);
    return true;
}

/* The following functions change a small list in place. The buffer has PACKED_MAX bytes. */
size_t list_make(uint8_t *run);
/* Returns false if the list is full and has to become a large one. */
bool list_insert(uint8_t *run, size_t *len, struct list_place place, const struct element *e);
/* The same for `count` elements that are added at the end. */
bool list_append_all(uint8_t *run, size_t *len, struct slice elements, uint32_t count);
/* Replaces the element behind `place`. Returns false and changes nothing if there is no room. */
bool list_replace(uint8_t *run, size_t *len, struct list_place place, const struct element *e);
void list_remove(uint8_t *run, size_t *len, struct list_place place, uint32_t n);

/* Returns true if these untrusted bytes are a small list. */
bool list_is_valid(const uint8_t *run, size_t len);
/* Returns true if these untrusted bytes are valid elements, and counts them. */
bool elements_are_valid(const uint8_t *at, size_t len, uint32_t *count);

#endif
