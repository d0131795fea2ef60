#include "server/nodes/remote/hints/hint_filter.h"

#include <xxhash.h>

#include "server/command/delete_guard.h"

enum { BITS_PER_KEY = 4 };

struct place {
    uint32_t index;
    uint64_t bits;
};

/* The next process must find the same place, because a filter can be saved (hints_file.h). */
static struct place place_of(uint8_t db, struct slice name)
{
    uint64_t hash = XXH3_64bits_withSeed(name.data, name.len, db);
    struct place place = {.index = (uint32_t)(hash >> 32) % HINT_FILTER_BLOCKS};

    for (unsigned i = 0; i < BITS_PER_KEY; i++, hash /= 64)
        place.bits |= UINT64_C(1) << hash % 64;
    return place;
}

void hint_filter_merge(struct hint_filter *filter, uint32_t index, uint64_t bits, struct delete_guard guard)
{
    struct hint_block *block = &filter->blocks[index % HINT_FILTER_BLOCKS];
    struct delete_guard merged = hint_block_guard(block);

    delete_guard_merge(&merged, &guard);
    *block = (struct hint_block){block->bits | bits, merged.locks_after, merged.values_after};
}

void hint_filter_add(struct hint_filter *filter, uint8_t db, struct slice name, struct delete_guard guard)
{
    struct place place = place_of(db, name);

    hint_filter_merge(filter, place.index, place.bits, guard);
}

bool hint_filter_find(const struct hint_filter *filter, uint8_t db, struct slice name,
                      struct delete_guard *guard)
{
    struct place place = place_of(db, name);

    *guard = hint_block_guard(&filter->blocks[place.index]);
    return (filter->blocks[place.index].bits & place.bits) == place.bits;
}
