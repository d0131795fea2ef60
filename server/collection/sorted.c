#include "server/collection/sorted.h"

#include "server/collection/hashed.h"
#include "server/collection/order.h"

uint32_t sorted_before(const uint8_t *image, const struct sorted_place *place)
{
    return collection_is_hashed(image) ? order_before(image, hashed_order(image), place)
                                       : dense_before(image, place);
}

void sorted_walk_begin(struct sorted_walk *walk, const uint8_t *image, uint32_t rank, bool back)
{
    uint32_t count = collection_count(image);

    walk->image = image;
    walk->back = back;
    walk->ahead = 0;
    if (collection_is_hashed(image))
        order_walk_begin(walk, hashed_order(image), rank);
    else
        dense_walk_begin(&walk->dense, image, rank < count ? rank + back : back ? 0 : count);
}

bool sorted_walk_next(struct sorted_walk *walk, struct slice *member, struct slice *value)
{
    if (collection_is_hashed(walk->image))
        return order_walk_next(walk, member, value);
    return walk->back ? dense_walk_back(&walk->dense, member, value)
                      : dense_walk_next(&walk->dense, member, value);
}

bool sorted_at(const uint8_t *image, uint32_t rank, struct slice *member, struct slice *value)
{
    struct sorted_walk walk;

    if (rank >= collection_count(image))
        return false;
    if (!collection_is_hashed(image)) {
        dense_at(image, rank, member, value);
        return true;
    }
    sorted_walk_begin(&walk, image, rank, false);
    return order_walk_next(&walk, member, value);
}
