/* hint_filter.h - remembers any number of failed deletes in 3 MB, when there is no room for their hints.
 *
 * This is a blocked Bloom filter. Each block has the latest guard of its keys. No key is forgotten, but
 * the fuller it is, the more other keys match, too: about 3% with a million keys. These become misses. */
#ifndef CORRAL_HINT_FILTER_H
#define CORRAL_HINT_FILTER_H

#include "server/core/exec.h"

enum { HINT_FILTER_BLOCKS = 1 << 17 };

struct hint_filter {
    struct hint_block {
        uint64_t bits;
        instant locks_after, values_after;
    } blocks[HINT_FILTER_BLOCKS];
};

/* `db` is the client's number of the database. */
void hint_filter_add(struct hint_filter *filter, uint8_t db, struct slice name, struct delete_guard guard);
/* Returns false if the key was never added. */
bool hint_filter_find(const struct hint_filter *filter, uint8_t db, struct slice name,
                      struct delete_guard *guard);
/* Adds all keys of a block of another filter. */
void hint_filter_merge(struct hint_filter *filter, uint32_t index, uint64_t bits, struct delete_guard guard);

static inline struct delete_guard hint_block_guard(const struct hint_block *block)
{
    return (struct delete_guard){.locks_after = block->locks_after, .values_after = block->values_after};
}

#endif
