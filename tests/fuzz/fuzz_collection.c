/* fuzz_collection.c - the bytes of a hash or set from another node are refused, or become a valid collection
 * that can be changed and sent on. */
#include "tests/fuzz/collection_checks.h"

static void use(const uint8_t *image)
{
    uint32_t count = collection_count(image), seen = 0;
    struct slice member, value, found;
    struct members m;

    (void)collection_next_due(image);
    for (members_begin(&m, image, MEMBERS_ALL); members_next(&m, &member, &value);) {
        HOLDS(collection_find(image, member, &found) && slice_equals(found, value));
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
    struct members m;
    uint8_t *copy;

    members_begin(&m, image, MEMBERS_ALL);
    HOLDS(members_next(&m, &member, &value));
    copy = malloc(member.len + 1);
    if (member.len > 0)
        memcpy(copy, member.data, member.len);
    member.data = copy;
    value.len = image[0] == COLLECTION_SORTED ? sizeof score : 0;
    if (value.len > 0)
        value.data = memcpy(score, value.data, sizeof score);
    if (collection_is_hashed(image)) {
        HOLDS(hashed_remove(image, member) && !hashed_remove(image, member));
        HOLDS(hashed_set(image, member, value) == COLLECTION_NEW);
        hashed_check(image);
    } else {
        HOLDS(dense_remove(image, member) && !dense_remove(image, member));
        HOLDS(dense_set(image, &len, member, value, COLLECTION_NEVER) != COLLECTION_KNOWN);
        dense_check(image);
    }
    free(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    size_t size = collection_arrival_size((struct slice){in, len});
    uint8_t *image;

    if (size == 0 || in[0] == COLLECTION_LIST || in[0] == COLLECTION_STREAM) /* fuzz_list.c, fuzz_stream.c */
        return 0;
    image = malloc(size);
    if (collection_arrive(image, size, (struct slice){in, len}, 0)) {
        check_that_it_arrives((struct slice){image, size});
        use(image);
        change(image, size);
    }
    free(image);
    return 0;
}
