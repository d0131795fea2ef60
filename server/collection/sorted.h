/* sorted.h - a sorted set: members with scores, ordered by score and then by their bytes.
 *
 * The score is the value of a member: the 8 bytes of a double, never NaN. In a dense set, the members are
 * stored in order. Any other set has a tree besides the index (order.h). All functions use ranks, which count
 * from 0. For a range of scores, callers first find the ranks at which it begins and ends. */
#ifndef CORRAL_SORTED_H
#define CORRAL_SORTED_H

#include "server/collection/dense.h"

static inline double score_of(struct slice value)
{
    double score;

    memcpy(&score, value.data, sizeof score);
    return score;
}

/* A position between members. `by` says which fields are compared. If members are equal to these fields, the
 * position is before or behind all of them. */
struct sorted_place {
    enum { SORTED_BY_BOTH, SORTED_BY_SCORE, SORTED_BY_MEMBER, SORTED_BY_NOTHING } by;
    bool behind;
    double score;
    struct slice member;
};

static inline bool sorted_is_before(struct slice member, struct slice value, const struct sorted_place *place)
{
    if (place->by == SORTED_BY_BOTH || place->by == SORTED_BY_SCORE) {
        double score = score_of(value);

        if (score != place->score)
            return score < place->score;
    }
    if (place->by == SORTED_BY_BOTH || place->by == SORTED_BY_MEMBER) {
        int order = slice_compare(&member, &place->member);

        if (order != 0)
            return order < 0;
    }
    return place->behind;
}

/* Returns how many members are before this place. For the place of a member, this is its rank. */
uint32_t sorted_before(const uint8_t *image, const struct sorted_place *place);

/* Reads the members from a rank on, forwards or backwards. The image must not change between the calls.
 * A score is valid until the next call for this walk. */
enum { SORTED_TRAIL = 64 };
struct sorted_walk {
    const uint8_t *image;
    bool back;
    uint32_t ahead; /* number of places in `trail`. The last one is the next member */
    union {
        uint32_t trail[SORTED_TRAIL];
        struct dense_walk dense;
    };
};
void sorted_walk_begin(struct sorted_walk *walk, const uint8_t *image, uint32_t rank, bool back);
bool sorted_walk_next(struct sorted_walk *walk, struct slice *member, struct slice *value);
/* Finds the member with this rank. Returns false if there are not so many members. The results are valid
 * until this thread calls it again. */
bool sorted_at(const uint8_t *image, uint32_t rank, struct slice *member, struct slice *value);

#endif
