/* fuzz_list.c - the bytes of a list from another node are refused, or become a valid list that can be changed
 * and sent on. */
#include "server/collection/chain.h"
#include "tests/fuzz/target.h"

static void walk_both_ways(const uint8_t *image, size_t len)
{
    uint32_t count = collection_count(image), seen = 0;
    struct list_walk walk;
    struct slice text;
    struct element e;
    const uint8_t *at;

    list_walk_begin(&walk, image, len, list_place_before(image, len, 0), false);
    for (; (at = list_walk_step(&walk)) != NULL; seen++) {
        text = element_get(at, walk.digits);
        e = element_of(text);
        HOLDS(element_is(at, &e));
    }
    HOLDS(seen == count);
    list_walk_begin(&walk, image, len, list_place_before(image, len, count), true);
    while (list_walk_next(&walk, &text))
        seen--;
    HOLDS(seen == 0);
}

/* Removes the element in the middle. */
static void change(uint8_t *image, size_t len)
{
    uint32_t count = collection_count(image);
    struct list_place place = list_place_before(image, len, count / 2);

    if (collection_is_hashed(image)) {
        chain_check(image);
        chain_remove(image, &place, 1);
        chain_tidy(image);
        chain_check(image);
    } else {
        list_remove(image, &len, place, 1);
        HOLDS(count == 1 || list_is_valid(image, len));
    }
    HOLDS(collection_count(image) == count - 1);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    size_t size, again;
    uint8_t *image, *copy;

    if (len == 0 || in[0] != COLLECTION_LIST ||
        (size = collection_arrival_size((struct slice){in, len})) == 0)
        return 0;
    image = malloc(size > PACKED_MAX ? size : PACKED_MAX);
    HOLDS(collection_arrive(image, size, (struct slice){in, len}, 0));
    walk_both_ways(image, size);
    again = collection_arrival_size((struct slice){image, size});
    HOLDS(again > 0);
    copy = malloc(again);
    HOLDS(collection_arrive(copy, again, (struct slice){image, size}, 0));
    HOLDS(collection_count(copy) == collection_count(image));
    free(copy);
    change(image, size);
    free(image);
    return 0;
}
