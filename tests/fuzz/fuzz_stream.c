/* fuzz_stream.c - the bytes of a stream from another node are refused, or become a valid stream that can be
 * read, changed and sent on. */
#include "server/collection/stream_group.h"
#include "tests/fuzz/target.h"

static void read_both_ways(const uint8_t *image)
{
    uint32_t count = collection_count(image), seen = 0;
    struct slice field, value;
    struct stream_walk walk;

    stream_walk_begin(&walk, image, (struct stream_id){0, 0}, false);
    for (; stream_walk_next(&walk); seen++)
        while (walk.pairs > 0)
            stream_walk_pair(&walk, &field, &value);
    HOLDS(seen == count);
    stream_walk_begin(&walk, image, STREAM_ID_MAX, true);
    while (stream_walk_next(&walk))
        seen--;
    HOLDS(seen == 0);
}

/* Removes the last entry, and the first consumer of each group. */
static void change(uint8_t *image)
{
    uint32_t count = collection_count(image);
    const struct stream_group *g = NULL;

    HOLDS(count == 0 || stream_remove(image, stream_end_id(image, true)));
    HOLDS(count == 0 || collection_count(image) == count - 1);
    while ((g = stream_group_next(image, g)) != NULL) {
        struct stream_group *group = stream_group_find(image, stream_group_name(g));
        const struct stream_consumer *c = stream_consumer_next(image, g, NULL);

        HOLDS(group == g);
        if (c != NULL)
            stream_consumer_remove(image, group, stream_consumer_find(image, g, stream_consumer_name(c)));
    }
    stream_check(image);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    size_t size, again;
    uint8_t *image, *copy;

    if (len == 0 || in[0] != COLLECTION_STREAM ||
        (size = collection_arrival_size((struct slice){in, len})) == 0)
        return 0;
    image = malloc(size);
    HOLDS(collection_arrive(image, size, (struct slice){in, len}, 0));
    stream_check(image);
    read_both_ways(image);
    again = collection_arrival_size((struct slice){image, size});
    HOLDS(again > 0 && again <= size);
    copy = malloc(again);
    HOLDS(collection_arrive(copy, again, (struct slice){image, size}, 0));
    HOLDS(collection_count(copy) == collection_count(image));
    free(copy);
    change(image);
    free(image);
    return 0;
}
