#include "server/collection/sorted.h"

#include "server/collection/hashed.h"
#include "server/collection/order.h"
#include "server/collection/packed.h"

static_assert((int)SORTED_TRAIL >= (int)PACKED_COUNT_MAX, "a small set is on the trail as a whole");

uint32_t sorted_before(const uint8_t *image, size_t len, const struct sorted_place *place)
{
    struct slice member, value;
    uint32_t at = 0, before = 0;

    if (collection_is_hashed(image))
        return order_before(image, hashed_order(image), place);
    while (collection_next(image, len, &at, &member, &value) && sorted_is_before(member, value, place))
        before++;
    return before;
}

void sorted_walk_begin(struct sorted_walk *walk, const uint8_t *image, size_t len, uint32_t rank, bool back)
{
    uint32_t count = collection_count(image), at = 0, before = 0;
    struct slice member, value;

    walk->image = image;
    walk->back = back;
    walk->ahead = 0;
    if (collection_is_hashed(image)) {
        order_walk_begin(walk, hashed_order(image), rank);
        return;
    }
    if (rank >= count)
        return;
    walk->ahead = back ? rank + 1 : count - rank;
    for (uint32_t i = 0; i < rank + back; i++, before = at) { /* the next entry is the one behind `before` */
        collection_next(image, len, &at, &member, &value);
        if (back)
            walk->trail[i] = before;
    }
    if (!back)
        walk->trail[0] = at;
}

/* Only a walk backwards needs the trail, because each entry says where the next one begins, but not where the
 * previous one begins. */
static bool packed_walk_next(struct sorted_walk *walk, struct slice *member, struct slice *value)
{
    uint32_t at;

    if (walk->ahead == 0)
        return false;
    walk->ahead--;
    at = walk->trail[walk->back ? walk->ahead : 0];
    collection_next(walk->image, PACKED_MAX, &at, member, value);
    if (!walk->back)
        walk->trail[0] = at;
    return true;
}

bool sorted_walk_next(struct sorted_walk *walk, struct slice *member, struct slice *value)
{
    return collection_is_hashed(walk->image) ? order_walk_next(walk, member, value)
                                             : packed_walk_next(walk, member, value);
}

bool sorted_at(const uint8_t *image, size_t len, uint32_t rank, struct slice *member, struct slice *value)
{
    struct sorted_walk walk;

    sorted_walk_begin(&walk, image, len, rank, false);
    return sorted_walk_next(&walk, member, value);
}
