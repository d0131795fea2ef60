/* dense.h - a hash, set or sorted set with up to about a thousand members, in as few bytes as possible.
 *
 *   head | body | tags | highs | sizes | numbers | only with COLLECTION_TIMED: the earliest time (8) | free
 *
 * dense_view.h explains the parts. A change moves the bytes behind it, so the length is limited. If a new
 * cell is too wide for its column, the whole image is written again. Only images in blobs have free bytes.
 *
 * The members are in the order in which they were added, unless this is a sorted set or an ordered set
 * (collection_is_ordered()). The image need not be aligned. It never leaves the process: see portable.h. */
#ifndef CORRAL_DENSE_H
#define CORRAL_DENSE_H

#include "server/collection/dense_view.h"

enum { DENSE_COUNT_MAX = 1024, DENSE_SORTED_MAX = 128, DENSE_BODY_MAX = 32 * 1024 };

struct dense {
    struct collection_head head;
    uint16_t body;        /* its length */
    uint8_t member_width; /* of the integers, with their tag. 0: the members are texts */
    uint8_t size_width : 4, number_width : 4;
};

/* Returns true if a collection with so many members and such a long body should be dense. Beside long
 * entries, an index costs little. */
static inline bool dense_suits(uint8_t kind, size_t count, size_t body)
{
    enum { LONG_ENTRY = 96 };

    return count <= (kind == COLLECTION_SORTED ? DENSE_SORTED_MAX : DENSE_COUNT_MAX) &&
           body <= PACKED_MAX + LONG_ENTRY * count && body <= DENSE_BODY_MAX;
}

static inline struct dense dense_head(const uint8_t *image)
{
    struct dense h;

    memcpy(&h, image, sizeof h);
    return h;
}

static inline void dense_view_of(struct dense_view *v, const uint8_t *image)
{
    struct dense h = dense_head(image);

    v->count = h.head.packed_count;
    v->kind = h.head.kind;
    v->has_integers = h.member_width != 0;
    v->has_lengths = v->kind == COLLECTION_HASH && !v->has_integers;
    v->high_width = (uint8_t)(h.member_width - v->has_integers);
    v->size_width = h.size_width;
    v->number_width = h.number_width;
    v->body = image + sizeof h;
    v->body_len = h.body;
    v->tags = v->body + h.body;
    v->highs = v->tags + v->count;
    v->sizes = v->highs + v->count * v->high_width;
    v->numbers = v->sizes + v->count * v->size_width;
}

static inline size_t dense_length_for(struct dense h)
{
    size_t row = (h.member_width != 0 ? h.member_width : 1u) + h.size_width + h.number_width;

    return sizeof h + h.body + h.head.packed_count * row +
           (h.head.flags & COLLECTION_TIMED ? sizeof(double) : 0);
}
/* Returns the length without the free bytes. */
static inline size_t dense_length(const uint8_t *image)
{
    return dense_length_for(dense_head(image));
}

/* Writes an empty collection and returns its length. It takes over the flags that describe the encoding. */
size_t dense_make(uint8_t *image, enum collection_kind kind, uint8_t flags);

/* Adds or changes a member. `moment` is the time at which a field expires. *room is the length of the image
 * with its free bytes. COLLECTION_FULL means that nothing has changed. *room then is the length that the
 * image needs, or 0 if the collection must get an index (hashed.h). The arguments must not point into the
 * image. */
enum collection_set dense_set(uint8_t *image, size_t *room, struct slice member, struct slice value,
                              double moment);
/* Like dense_set(), but the field exists, and keeps its value. */
enum collection_set dense_set_moment(uint8_t *image, size_t *room, struct slice field, double moment);
/* Returns false if the member does not exist. */
bool dense_remove(uint8_t *image, struct slice member);
/* Removes `count` members from the one with this index on. */
void dense_remove_range(uint8_t *image, uint32_t first, uint32_t count);

/* Work like the functions of collection.h with the same names. */
bool dense_find_until(const uint8_t *image, struct slice member, struct slice *value, double *moment);
uint32_t dense_overdue(const uint8_t *image, double now);
double dense_next_due(const uint8_t *image, struct slice *field);
void dense_shift_moments(uint8_t *image, double ms);
/* Removes the column of times if no field expires. */
void dense_forget_moments(uint8_t *image);

/* Begins a walk at the member with this index, which may be the number of members. */
static inline void dense_walk_begin(struct dense_walk *walk, const uint8_t *image, uint32_t index)
{
    dense_view_of(&walk->view, image);
    walk->next = (struct dense_place){index, index != 0 ? dense_sizes_between(&walk->view, 0, index) : 0};
}
/* Finds the member with this index. The results are valid until this thread calls the function again. */
void dense_at(const uint8_t *image, uint32_t index, struct slice *member, struct slice *value);
/* Works like sorted_before(). */
struct sorted_place;
uint32_t dense_before(const uint8_t *image, const struct sorted_place *place);

/* Returns hashed_size() for the rest of this walk, and for one more entry with so many bytes. */
size_t dense_hashed_size(struct dense_walk walk, size_t more);

/* Like hashed_scan(), but visits about `wanted` members. Each of the two functions notices a cursor of the
 * other one, so a scan is complete even if the layout changes. */
uint64_t dense_scan(const uint8_t *image, uint64_t cursor, size_t wanted,
                    void (*visit)(void *arg, struct slice member, struct slice value), void *arg);

/* Stops the process if the image is inconsistent. */
void dense_check(const uint8_t *image);

#endif
