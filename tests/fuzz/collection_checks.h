/* collection_checks.h - sends a stored collection to another node, for the targets that store collections. */
#ifndef CORRAL_FUZZ_COLLECTION_CHECKS_H
#define CORRAL_FUZZ_COLLECTION_CHECKS_H

#include "server/collection/member_walk.h"
#include "server/collection/portable.h"
#include "tests/fuzz/target.h"

static inline void check_that_it_arrives(struct slice image)
{
    struct portable p = {.bytes = image};
    uint8_t *copy;
    size_t size;

    if (collection_is_dense(image.data)) {
        dense_check(image.data);
        HOLDS(portable_of(&p, image.data, 1, MEMBERS_ALL));
    }
    HOLDS((size = collection_arrival_size(p.bytes)) > 0);
    HOLDS(collection_arrive(copy = malloc(size), size, p.bytes, 1000));
    if (collection_is_kind(image.data[0]))
        HOLDS(collection_count(copy) == collection_count(image.data));
    free(copy);
    portable_free(&p);
}

#endif
