/* dense_draft.h - collects the members of a dense collection (dense.h), and then writes it at once.
 *
 * A draft has room for the largest collection, with the widest cells. So adding a member moves nothing, and
 * each column of the image can be as narrow as its cells allow. It is long, so do not initialise or copy it.
 */
#ifndef CORRAL_DENSE_DRAFT_H
#define CORRAL_DENSE_DRAFT_H

#include "server/collection/dense.h"

struct dense_draft {
    struct dense head; /* of the image */
    struct dense_view view;
    double due; /* the earliest time at which a field expires */
    /* If the members are texts, those with the same tag form a list. The links are indexes plus 1. */
    uint16_t last_with_tag[UINT8_MAX + 1], earlier[DENSE_COUNT_MAX];
    uint16_t starts[DENSE_COUNT_MAX]; /* of the entries in `body` */
    uint8_t tags[DENSE_COUNT_MAX];
    uint16_t sizes[DENSE_COUNT_MAX];
    int64_t highs[DENSE_COUNT_MAX];
    double numbers[DENSE_COUNT_MAX];
    uint8_t body[DENSE_BODY_MAX];
};

/* `flags` are like in dense_make(). */
void dense_draft_begin(struct dense_draft *d, enum collection_kind kind, uint8_t flags);
/* Adds a new member. Nothing changes with COLLECTION_KNOWN, or with COLLECTION_FULL, which means that the
 * collection needs an index. */
enum collection_set dense_draft_add(struct dense_draft *d, struct slice member, struct slice value,
                                    double moment);
/* Returns NULL if the member does not exist. In a sorted set, the caller may change the score there. */
double *dense_draft_find(struct dense_draft *d, struct slice member);
/* The members of a sorted set come in the order in which they were added. */
static inline struct dense_walk dense_draft_walk(const struct dense_draft *d)
{
    return (struct dense_walk){.view = d->view};
}

/* Call this after the last change. Returns the length of the image, which dense_draft_write() then writes. */
size_t dense_draft_end(struct dense_draft *d);
void dense_draft_write(const struct dense_draft *d, uint8_t *image);

#endif
