/* fuzz_collection.c - the bytes of a hash or set from another node are refused, or become a valid collection
 * that can be changed and sent on. */
#include "server/collection/hashed.h"
#include "server/collection/field_ttls.h"
#include "tests/fuzz/target.h"

static void use(uint8_t *image, size_t len)
{
    (void)collection_next_due(image, len);
    uint32_t count = collection_count(image), at = 0, seen = 0;
    struct slice member, value, found;

    while (collection_next(image, len, &at, &member, &value)) {
        HOLDS(collection_find(image, len, member, &found) && slice_equals(found, value));
        seen++;
    }
    HOLDS(seen == count);
    (void)collection_encoding(image);
    (void)collection_type(image[0]);
}

/* Removes the first member and adds it again. */
static void change(uint8_t *image, size_t len)
{
    struct slice member, value;
    uint8_t score[sizeof(double)];
    uint32_t at = 0;
    uint8_t *copy;

    HOLDS(collection_next(image, len, &at, &member, &value));
    copy = malloc(member.len + 1);
    if (member.len > 0)
        memcpy(copy, member.data, member.len);
    member.data = copy;
    value.len = image[0] == COLLECTION_SORTED ? sizeof score : 0;
    if (value.len > 0)
        value.data = memcpy(score, value.data, sizeof score);
    if (collection_is_hashed(image)) {
        HOLDS(hashed_remove(image, member) && !hashed_remove(image, member));
        HOLDS(hashed_set(image, member, value) == HASHED_NEW);
        hashed_check(image);
    } else {
        HOLDS(packed_remove(image, &len, member) && !packed_remove(image, &len, member));
        HOLDS(packed_set(image, &len, member, value) == PACKED_NEW && packed_is_valid(image, len));
    }
    free(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    size_t size = collection_arrival_size((struct slice){in, len}), again;
    double moments[PACKED_COUNT_MAX];
    uint8_t *image, *copy;

    if (size == 0 || in[0] == COLLECTION_LIST || in[0] == COLLECTION_STREAM) /* fuzz_list.c, fuzz_stream.c */
        return 0;
    image = malloc(size > PACKED_MAX ? size : PACKED_MAX);
    if (collection_arrive(image, size, (struct slice){in, len}, 0)) {
        again = collection_arrival_size((struct slice){image, size});
        HOLDS(again > 0);
        copy = malloc(again);
        HOLDS(collection_arrive(copy, again, (struct slice){image, size}, 1000));
        HOLDS(collection_count(copy) == collection_count(image));
        free(copy);
        if (!collection_is_hashed(image))
            size = moments_part(image, size, moments);
        use(image, size);
        change(image, size);
    }
    free(image);
    return 0;
}
