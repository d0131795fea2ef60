/* member_walk.h - reads all members of a hash, set or sorted set, in both layouts. */
#ifndef CORRAL_MEMBER_WALK_H
#define CORRAL_MEMBER_WALK_H

#include "server/collection/dense.h"
#include "server/collection/hashed.h"

/* The image must not change during the walk. A walk may be copied. */
struct members {
    const uint8_t *hashed; /* NULL if the image is dense */
    uint32_t at;
    bool is_timed;
    double now;
    double moment; /* when the field expires that was found last */
    struct dense_walk dense;
};

/* The walk skips the fields that have expired at `now`. With MEMBERS_ALL, it skips none. `image` may be NULL
 * if there are no members. */
#define MEMBERS_ALL (-COLLECTION_NEVER)
static inline void members_begin(struct members *m, const uint8_t *image, double now)
{
    m->hashed = image != NULL && collection_is_hashed(image) ? image : NULL;
    m->at = 0;
    m->is_timed = image != NULL && (image[1] & COLLECTION_TIMED);
    m->now = now;
    m->moment = COLLECTION_NEVER;
    if (image != NULL && m->hashed == NULL)
        dense_walk_begin(&m->dense, image, 0);
    else
        m->dense = (struct dense_walk){0};
}

/* The results are valid until the next call for this walk. */
[[gnu::always_inline]] static inline bool members_next(struct members *m, struct slice *member,
                                                       struct slice *value)
{
    while (m->hashed != NULL ? hashed_next(m->hashed, &m->at, member, value)
                             : dense_walk_next(&m->dense, member, value)) {
        if (__builtin_expect(!m->is_timed, 1))
            return true;
        m->moment = m->hashed != NULL ? hashed_moment(m->hashed, m->at) : dense_walk_moment(&m->dense);
        if (m->moment > m->now)
            return true;
    }
    return false;
}

#endif
